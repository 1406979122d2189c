/* The presence of a process's clients: see presence.h. */
#include "actor/live/presence.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "actor/live/clients.h"
#include "actor/live/join_data.h"
#include "actor/live/outlet.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

enum {
    PRESENCE_MAX_CLIENTS = 1 << 14, /* keeps a presence state within MESH_TERM_MAX_ELEMENTS */
    PRESENCE_MANY_CLIENTS = 16,     /* from this many clients on, batches pause and a gateway keeps the state */
    PRESENCE_MIN_PAUSE_NS = 50000000,
    PRESENCE_PAUSE_PER_CLIENT_NS = 100000, /* about ten times the cost of a write to a socket */
    PRESENCE_WRAPPING_BYTES = 64,          /* an upper bound of the bytes that a message adds around an entry */
};

/* The parts of presence messages in which an entry appears: the state, and the joins or leaves of the next diff. */
enum presence_part { PRESENCE_STATE = 1, PRESENCE_JOINS = 2, PRESENCE_LEAVES = 4 };

struct presence_entry {
    struct list link;
    uint64_t number;   /* orders the entries that have the same key */
    uint64_t version;  /* the number of the client's earlier entries that were sent */
    mesh_bytes key;    /* the client's presence key; points into `bytes` */
    mesh_term meta;    /* the metadata with its phx_ref; points into `bytes` */
    unsigned parts;    /* a set of enum presence_part */
    bool is_previewed; /* the entry was sent to its own client ahead of the batch */
    uint8_t bytes[];
};

struct presence {
    struct list entries;
    size_t count;          /* the length of `entries` */
    size_t clients, bytes; /* the number and size of the entries that have not left */
    uint64_t next_number;
    uint64_t pause_ends_ns;
    mesh_term state; /* the owned term of presence_state; its data is NULL if it was not built since the last batch */
    enum { PRESENCE_IDLE, PRESENCE_SIGNALLED, PRESENCE_TIMED } batch;
};

/* ---- Entries ---- */

static bool presence_is_ref_key(mesh_term key)
{
    mesh_reader r = mesh_reader_of(key);
    mesh_bytes name;
    if (mesh_read_binary(&r, &name) == MESH_OK)
        return bytes_equal_text(name, "phx_ref") || bytes_equal_text(name, "phx_ref_prev");
    return mesh_read_atom_named(&r, "phx_ref") == MESH_OK || mesh_read_atom_named(&r, "phx_ref_prev") == MESH_OK;
}

int presence_put_metadata(mesh_buf *out, mesh_term map, uint32_t more)
{
    mesh_reader r = mesh_reader_of(map);
    mesh_term key, value;
    uint32_t count = 0, kept = 0;
    LOCAL_BUF(pairs);
    int rc = mesh_read_map(&r, &count);
    while (rc == MESH_OK && count-- > 0 && mesh_read_term(&r, &key) == MESH_OK &&
           mesh_read_term(&r, &value) == MESH_OK) {
        if (!presence_is_ref_key(key)) {
            rc = mesh_buf_append(&pairs, key.data, key.len + value.len);
            kept++;
        }
    }
    rc = rc ? rc : mesh_put_map(out, kept + more);
    return rc ? rc : mesh_buf_append(out, pairs.data, pairs.len);
}

/* Appends a phx_ref made of the client's id and the entry's version. Ids are random, so a client that joins another
 * activation of the process meets no ref of its old state again. */
static int presence_put_ref(mesh_buf *out, const char *key, uint64_t id, uint64_t version)
{
    char ref[48];
    (void)snprintf(ref, sizeof ref, "%" PRIu64 ".%" PRIu64, id, version);
    const int rc = mesh_put_atom(out, mesh_str(key));
    return rc ? rc : mesh_put_binary(out, mesh_str(ref));
}

/* Whether a subject needs the prefix "~" as a presence key. Older releases of phoenix.js look keys up in plain objects,
 * and throw if they find an inherited property. */
static bool presence_needs_escape(mesh_bytes subject)
{
    static const char *const inherited[] = {"__proto__",        "__defineGetter__", "__defineSetter__",
                                            "__lookupGetter__", "__lookupSetter__", "constructor",
                                            "hasOwnProperty",   "isPrototypeOf",    "propertyIsEnumerable",
                                            "toLocaleString",   "toString",         "valueOf"};
    for (size_t i = 0; i < sizeof inherited / sizeof *inherited; i++)
        if (bytes_equal_text(subject, inherited[i]))
            return true;
    return bytes_have_prefix(subject, "~");
}

/* Appends a client's presence key. The keys of different subjects and of anonymous clients never collide. */
static int presence_append_key(mesh_buf *out, const mesh_client *who)
{
    char anonymous[24];
    if (who->subject.len == 0)
        return mesh_buf_append(out, anonymous, (size_t)snprintf(anonymous, sizeof anonymous, "~%" PRIu64, who->id));
    const int rc = presence_needs_escape(who->subject) ? mesh_buf_append(out, "~", 1) : MESH_OK;
    return rc ? rc : mesh_buf_append(out, who->subject.data, who->subject.len);
}

/* Creates a client's entry. Returns NULL if memory runs out. */
static struct presence_entry *presence_create_entry(const struct audience_client *client, mesh_term metadata,
                                                    uint64_t version)
{
    mesh_client who = {0};
    LOCAL_BUF(bytes);
    int rc = clients_read_client(audience_term_of(client), &who);
    rc = rc ? rc : presence_append_key(&bytes, &who);
    const size_t key_len = bytes.len;
    rc = rc ? rc
            : presence_put_metadata(&bytes, metadata.data != NULL ? metadata : mesh_constant("%{}"),
                                    version > 0 ? 2 : 1);
    rc = rc ? rc : presence_put_ref(&bytes, "phx_ref", who.id, version);
    if (rc == MESH_OK && version > 0)
        rc = presence_put_ref(&bytes, "phx_ref_prev", who.id, version - 1);
    struct presence_entry *e = rc == MESH_OK ? malloc(sizeof *e + bytes.len) : NULL;
    if (e == NULL)
        return NULL;
    *e = (struct presence_entry){.version = version,
                                 .key = {e->bytes, key_len},
                                 .meta = {e->bytes + key_len, bytes.len - key_len, MESH_TERM_SOUND},
                                 .parts = PRESENCE_JOINS};
    memcpy(e->bytes, bytes.data, bytes.len);
    return e;
}

static void presence_free_entry(struct presence *p, struct presence_entry *e)
{
    list_unlink(&e->link);
    p->count--;
    free(e);
}

static size_t presence_bytes_of(const struct presence_entry *e)
{
    return e != NULL ? e->key.len + e->meta.len + PRESENCE_WRAPPING_BYTES : 0;
}

static bool presence_was_sent(const struct presence_entry *e)
{
    return e->parts == PRESENCE_STATE || e->is_previewed;
}

/* ---- Messages ---- */

static int presence_compare(const void *one, const void *other)
{
    const struct presence_entry *a = *(struct presence_entry *const *)one, *b = *(struct presence_entry *const *)other;
    const int order = bytes_compare(a->key, b->key);
    return order != 0 ? order : (a->number > b->number) - (a->number < b->number);
}

/* Appends %{key => %{metas: [meta, …]}} for entries that are sorted. */
static int presence_put_entries(mesh_buf *out, struct presence_entry *const *entries, size_t count)
{
    uint32_t keys = 0;
    for (size_t i = 0; i < count; i++)
        keys += i == 0 || !bytes_equal(entries[i]->key, entries[i - 1]->key);
    int rc = mesh_put_map(out, keys);
    for (size_t at = 0, end = 0; at < count && rc == MESH_OK;) {
        while (end < count && bytes_equal(entries[end]->key, entries[at]->key))
            end++;
        rc = mesh_put_binary(out, entries[at]->key);
        rc = rc ? rc : mesh_put_map(out, 1);
        rc = rc ? rc : mesh_put_atom(out, mesh_str("metas"));
        rc = rc ? rc : mesh_put_list(out, (uint32_t)(end - at));
        for (; at < end; at++)
            rc = rc ? rc : mesh_put_term(out, entries[at]->meta);
        rc = rc ? rc : mesh_put_empty(out);
    }
    return rc;
}

static int presence_put_part(mesh_buf *out, struct presence *p, enum presence_part part)
{
    struct presence_entry **entries = calloc(p->count + 1, sizeof(struct presence_entry *));
    size_t count = 0;
    if (entries == NULL)
        return MESH_ENOMEM;
    LIST_FOR_EACH (struct presence_entry, e, &p->entries, link)
        if ((e->parts & part) != 0)
            entries[count++] = e;
    qsort(entries, count, sizeof(struct presence_entry *), presence_compare);
    const int rc = presence_put_entries(out, entries, count);
    free(entries);
    return rc;
}

static int presence_build_state(struct presence *p)
{
    if (p->state.data != NULL)
        return MESH_OK;
    LOCAL_BUF(state);
    const int rc = presence_put_part(&state, p, PRESENCE_STATE);
    return rc ? rc : mesh_term_keep(mesh_buf_term(&state), &p->state);
}

/* `to` is the id of the receiving client, or 0 for all clients. */
static int presence_build_state_event(mesh_buf *body, uint64_t to, mesh_term state)
{
    return mesh_build(body, "{:event, ~u, \"presence_state\", ~t}", to, state);
}

static int presence_build_diff_event(mesh_buf *body, uint64_t to, mesh_term joins, mesh_term leaves)
{
    return mesh_build(body, "{:event, ~u, \"presence_diff\", %{joins: ~t, leaves: ~t}}", to, joins, leaves);
}

/* Sends a change of the presence state to all accepted clients. Nothing is held for pending clients, which get a later
 * state instead. */
static void presence_broadcast(struct coroutine *c, int built, const mesh_buf *body)
{
    struct audience *r = audience_of(c->self.actor);
    const int rc = built ? built : clients_check_size(c->self.runtime, mesh_buf_term(body));
    LIST_FOR_EACH (struct outlet, o, &r->outlets, link) {
        o->has_presence = false;
        if (o->joined > 0)
            outlet_send(c, c->worker, o, rc, body);
    }
}

static void presence_send_preview(struct coroutine *c, struct worker *w, struct audience_client *client)
{
    LOCAL_BUF(joins);
    LOCAL_BUF(body);
    int rc = presence_put_entries(&joins, &client->entry, 1);
    rc = rc ? rc : presence_build_diff_event(&body, client->hashed.hash, mesh_buf_term(&joins), mesh_constant("%{}"));
    outlet_send(c, w, client->outlet, rc, &body);
    client->entry->is_previewed = true;
}

void presence_send_state(struct coroutine *c, struct worker *w, struct audience_client *client)
{
    struct presence *p = audience_of(c->self.actor)->presence;
    struct outlet *o = client->outlet;
    const uint64_t id = client->hashed.hash;
    if (p == NULL)
        return;
    const bool is_kept = o->joined >= PRESENCE_MANY_CLIENTS;
    LOCAL_BUF(body);
    int rc = presence_build_state(p);
    if (rc == MESH_OK && !is_kept)
        rc = presence_build_state_event(&body, id, p->state);
    else if (rc == MESH_OK)
        rc = o->has_presence ? mesh_build(&body, "{:presence, ~u}", id)
                             : mesh_build(&body, "{:presence, ~u, ~t}", id, p->state);
    o->has_presence = is_kept;
    outlet_send(c, w, o, rc, &body);
    if (clock_now_ns() < p->pause_ends_ns)
        presence_send_preview(c, w, client);
}

/* ---- Batches ---- */

/* Applies the batch to the state. Returns false if its changes have cancelled each other. */
static bool presence_apply_batch(struct presence *p)
{
    bool has_changed = false;
    LIST_FOR_EACH_SAFE (struct presence_entry, e, &p->entries, link) {
        has_changed = has_changed || e->parts != PRESENCE_STATE;
        if ((e->parts & PRESENCE_LEAVES) != 0)
            presence_free_entry(p, e);
        else
            e->parts = PRESENCE_STATE;
    }
    assert(p->count == p->clients);
    mesh_term_release(&p->state);
    p->batch = PRESENCE_IDLE;
    return has_changed;
}

static uint64_t presence_pause_ns(size_t clients)
{
    if (clients < PRESENCE_MANY_CLIENTS)
        return 0;
    return max_u64((uint64_t)clients * PRESENCE_PAUSE_PER_CLIENT_NS, PRESENCE_MIN_PAUSE_NS);
}

static void presence_send_batch(struct coroutine *c, struct presence *p)
{
    LOCAL_BUF(joins);
    LOCAL_BUF(leaves);
    LOCAL_BUF(body);
    int rc = presence_put_part(&joins, p, PRESENCE_JOINS);
    rc = rc ? rc : presence_put_part(&leaves, p, PRESENCE_LEAVES);
    rc = rc ? rc : presence_build_diff_event(&body, 0, mesh_buf_term(&joins), mesh_buf_term(&leaves));
    c->self.requests.access = ACCESS_READS; /* the state is unchanged, so a durable step needs no snapshot */
    if (presence_apply_batch(p))
        presence_broadcast(c, rc, &body);
    p->pause_ends_ns = clock_now_ns() + presence_pause_ns(p->clients);
}

void presence_on_tick(struct coroutine *c)
{
    struct presence *p = audience_of(c->self.actor)->presence;
    if (p == NULL || p->batch == PRESENCE_IDLE)
        return;
    if (clock_now_ns() >= p->pause_ends_ns) {
        presence_send_batch(c, p);
    } else if (p->batch == PRESENCE_SIGNALLED) {
        p->batch = PRESENCE_TIMED;
        timers_signal_at(c->worker, p->pause_ends_ns, actor_number(c->self.actor), MESSAGE_CLIENTS, 0);
    }
}

/* Schedules the next batch by a signal or, if there is no memory for that, by a timer. If there is no worker to set the
 * timer either, the next change tries again. */
static void presence_schedule(struct coroutine *c, struct worker *w, struct presence *p)
{
    const struct signal tick = {.kind = MESSAGE_CLIENTS, .code = CLIENTS_TICK};
    if (p->batch != PRESENCE_IDLE)
        return;
    if (signal_push(c->self.runtime, w, actor_number(c->self.actor), &tick) == MESH_OK) {
        p->batch = PRESENCE_SIGNALLED;
    } else if (w != NULL) {
        p->batch = PRESENCE_TIMED;
        timers_signal_at(w, p->pause_ends_ns, actor_number(c->self.actor), MESSAGE_CLIENTS, 0);
    }
}

/* ---- Changes ---- */

/* Removes an entry. If a remaining client has received it (is_known), the next diff lists it as a leave. */
static void presence_remove(struct presence *p, struct presence_entry *e, bool is_known)
{
    p->clients--;
    p->bytes -= presence_bytes_of(e);
    if (is_known)
        e->parts = (e->parts & PRESENCE_STATE) | PRESENCE_LEAVES;
    else
        presence_free_entry(p, e);
}

/* Returns the process's presence, and creates it if necessary. Returns NULL if the module does not use presence. */
static struct presence *presence_of(struct actor *a)
{
    struct audience *r = audience_of(a);
    if (r->presence == NULL && actor_module(a)->ops.presence) {
        r->presence = must_calloc(1, sizeof *r->presence);
        list_init(&r->presence->entries);
    }
    return r->presence;
}

/* The presence state may take at most half of max_message, since one diff may both remove and add all of it. */
int presence_track(struct coroutine *c, struct worker *w, struct audience_client *client, mesh_term metadata)
{
    struct runtime *rt = c->self.runtime;
    struct presence *p = presence_of(c->self.actor);
    struct presence_entry *old = client->entry;
    if (p == NULL)
        return MESH_OK;
    struct presence_entry *e =
        presence_create_entry(client, metadata, old != NULL ? old->version + presence_was_sent(old) : 0);
    if (e == NULL)
        return MESH_ENOMEM;
    if ((old == NULL && p->clients >= PRESENCE_MAX_CLIENTS) ||
        p->bytes - presence_bytes_of(old) + presence_bytes_of(e) > rt->options.max_message / 2) {
        free(e);
        return limit_refuse(rt->limits, LIMIT_CLIENTS, MESH_ELIMIT);
    }
    if (old != NULL)
        presence_remove(p, old, presence_was_sent(old));
    client->entry = e;
    e->number = p->next_number++;
    list_append(&p->entries, &e->link);
    p->count++;
    p->clients++;
    p->bytes += presence_bytes_of(e);
    presence_schedule(c, w, p);
    return MESH_OK;
}

void presence_untrack(struct coroutine *c, struct worker *w, struct audience_client *client)
{
    struct presence *p = audience_of(c->self.actor)->presence;
    if (client->entry == NULL)
        return;
    presence_remove(p, client->entry, client->entry->parts == PRESENCE_STATE);
    client->entry = NULL;
    presence_schedule(c, w, p);
}

void presence_destroy(struct presence *p)
{
    if (p == NULL)
        return;
    LIST_FOR_EACH_SAFE (struct presence_entry, e, &p->entries, link)
        free(e);
    mesh_term_release(&p->state);
    free(p);
}

/* Whether presence starts or ends, the clients get an empty state. If it starts, its first batch then adds them all. */
void presence_on_reload(struct coroutine *c)
{
    struct audience *r = audience_of(c->self.actor);
    if (actor_module(c->self.actor)->ops.presence == (r->presence != NULL))
        return;
    LOCAL_BUF(body);
    presence_broadcast(c, presence_build_state_event(&body, 0, mesh_constant("%{}")), &body);
    presence_destroy(r->presence);
    r->presence = NULL;
    LIST_FOR_EACH_SAFE (struct audience_client, client, &r->joined, link) {
        client->entry = NULL;
        const int rc = presence_track(c, c->worker, client, join_data_get(client, JOIN_DATA_PRESENCE));
        if (rc != MESH_OK)
            audience_end(c, c->worker, client, rc);
    }
}
