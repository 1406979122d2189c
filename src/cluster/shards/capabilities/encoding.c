/* Encodes and decodes a node's table of capabilities in `table` and `hello`. Later releases may extend an entry. */
#include "base/placement/ring.h"
#include "base/util/bytes.h"
#include "cluster/shards/state.h"

enum { ENTRY_ELEMENTS = 14 }; /* the number of elements in the tuple that encodes one capability */

static void capabilities_put_placement(struct writer *w, enum mesh_strategy strategy, uint32_t shards)
{
    writer_must(mesh_put_atom(&w->buf, mesh_str(ring_strategy_name(strategy))));
    writer_must(mesh_put_uint(&w->buf, shards));
}

/* Encodes one capability of this node's table. The placement (strategy and shard count) appears twice, and only the
 * second counts: a node of 0.6 may have another one in the first place. */
static void capabilities_put_entry(struct writer *w, const struct cluster_entry *e)
{
    const struct cluster_cap *cap = e->capability;
    const char *state = e->leaving ? "leaving" : cap->proof.outside ? "proving" : "active";
    writer_item(w, F_ENTRIES, ENTRY_ELEMENTS);
    writer_must(mesh_put_binary(&w->buf, capability_name(cap)));
    capabilities_put_placement(w, cap->own.strategy, e->shards);
    writer_must(mesh_put_uint(&w->buf, e->weight));
    writer_must(mesh_put_atom(&w->buf, mesh_str(state)));
    writer_must(mesh_put_uint(&w->buf, e->store));
    writer_must(mesh_put_uint(&w->buf, e->since_ms));
    writer_must(mesh_put_uint(&w->buf, e->proof_state.group));
    writer_must(mesh_put_uint(&w->buf, e->proof_state.term));
    writer_must(mesh_put_uint(&w->buf, e->proof_state.status));
    writer_must(mesh_put_uint(&w->buf, e->durable && e->store != 0));
    writer_must(mesh_put_uint(&w->buf, cap->seniority));
    capabilities_put_placement(w, cap->own.strategy, e->shards);
}

void capabilities_put_entries(struct cluster *c, struct writer *w)
{
    const struct member *self = &c->members[SELF];
    writer_number(w, F_COUNTER, self->counter);
    if (self->store != NULL)
        writer_bytes(w, F_STORE, mesh_str(self->store));
    stamps_put_session(c, w);
    for (uint32_t i = 0; i < self->entry_count; i++)
        capabilities_put_entry(w, &self->entries[i]);
    writer_end_list(w, F_ENTRIES);
}

void capabilities_send_table(struct cluster *c)
{
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_TABLE);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    capabilities_put_entries(c, &w);
    action_send(c, NO_MEMBER, &w);
}

/* Returns the strategy with this name. An unknown name counts as MESH_CUSTOM. */
static enum mesh_strategy capabilities_strategy_named(mesh_bytes name)
{
    for (int which = MESH_CAPPED; which < MESH_CUSTOM; which++)
        if (bytes_equal_text(name, ring_strategy_name((enum mesh_strategy)which)))
            return (enum mesh_strategy)which;
    return MESH_CUSTOM;
}

static void capabilities_read_placement(struct items *it, struct cluster_entry *entry, int *error)
{
    entry->strategy = (uint8_t)capabilities_strategy_named(items_atom(it, error));
    entry->shards = (uint32_t)items_number(it, RING_SHARDS_MAX, error);
}

static int capabilities_read_entry(struct cluster *c, struct items *it, uint32_t arity, struct cluster_entry *entry)
{
    int error = MESH_OK;
    const mesh_bytes name = items_bytes(it, &error);
    *entry = (struct cluster_entry){0};
    capabilities_read_placement(it, entry, &error);
    const uint32_t weight = (uint32_t)items_number(it, RING_WEIGHT_MAX, &error);
    const mesh_bytes state = items_atom(it, &error);
    entry->store = items_number(it, UINT64_MAX, &error);
    entry->since_ms = items_number(it, UINT64_MAX, &error);
    entry->proof_state.group = items_number(it, UINT64_MAX, &error);
    entry->proof_state.term = (uint32_t)items_number(it, UINT32_MAX, &error);
    entry->proof_state.status = (uint8_t)items_number(it, PROOF_REFUTED, &error);
    entry->durable = items_number(it, 1, &error) == 1;
    entry->seniority = items_number(it, SENIORITY_NONE, &error);
    capabilities_read_placement(it, entry, &error);
    items_close(it, arity, ENTRY_ELEMENTS, &error);
    if (error || !capabilities_valid_name(name) || entry->shards == 0 || weight == 0)
        return MESH_EBADTERM;
    struct cluster_cap *cap = capability_get(c, name);
    if (cap == NULL)
        return MESH_ELIMIT;
    entry->capability = cap;
    entry->weight = (uint8_t)weight;
    /* A node of 0.6 says `excluded` for `active` if its placement is not the chosen one. */
    entry->leaving = !bytes_equal_text(state, "active") && !bytes_equal_text(state, "excluded");
    return MESH_OK;
}

/* Replaces a peer's table with a newer one. Entries beyond CLUSTER_CAPABILITIES_MAX known capabilities are ignored. */
int capabilities_receive_table(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct items it = message_items(m, F_ENTRIES);
    uint32_t count = 0, arity;
    int error = MESH_OK;
    if (message_number(m, F_COUNTER) <= c->members[slot].counter)
        return MESH_OK;
    if (it.remaining > CLUSTER_ENTRIES_MAX)
        return MESH_EBADTERM;
    struct cluster_entry *entries = must_calloc(it.remaining + 1, sizeof *entries);
    while (message_items_next(&it, ENTRY_ELEMENTS, &arity, &error)) {
        struct cluster_entry entry;
        error = capabilities_read_entry(c, &it, arity, &entry);
        if (error == MESH_OK && !capabilities_add_entry(entries, &count, entry))
            error = MESH_EBADTERM;
        if (error == MESH_ELIMIT)
            error = MESH_OK;
    }
    if (error) {
        capabilities_drop_entries(entries, count);
        return error;
    }
    c->members[slot].counter = message_number(m, F_COUNTER);
    capabilities_set_store(&c->members[slot], message_bytes(m, F_STORE));
    stamps_receive_session(c, slot, m);
    if (count > 0 && c->members[slot].entry_count == 0)
        fencing_peer_serves(c);
    for (uint32_t i = 0; i < count; i++)
        takers_note_entry(c, entries[i].capability, slot);
    capabilities_set_entries(c, &c->members[slot], entries, count);
    return MESH_OK;
}
