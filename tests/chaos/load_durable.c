/* The parts of the load that only durable accounts get: repeated keys, probes and the audits of tags and tallies. See
 * load.h. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"

#include "chaos/modules/ledger.h"
#include "load.h"
#include "tally.h"

enum { LOAD_REPEAT_PERCENT = 25, LOAD_AUDIT_PAUSE_NS = 100000000 };

/* ---- choosing calls ---------------------------------------------------------------------------------------------- */

static bool is_probed(struct load *l, uint32_t id)
{
    return atomic_load(&l->ids[id].updated_ns) < atomic_load(&l->probe_ns);
}

enum call_kind load_choose_durable_kind(struct load *l)
{
    const bool quiet = atomic_load(&l->quiet);
    if (load_random(l) % 100 < (quiet ? 50 : LOAD_REPEAT_PERCENT) && l->key_count > 0)
        return CALL_REPEAT;
    if (quiet || load_random(l) % 100 < l->options.read_percent)
        return CALL_READ;
    return load_random(l) % 2 == 0 ? CALL_ADD_KEYED : CALL_ADD;
}

void load_assign_key(struct load *l, struct call_record *r)
{
    if (r->kind == CALL_ADD_KEYED)
        l->keys[l->key_count++ % LOAD_KEYS_MAX] = history_token(&l->history, r);
    if (r->kind != CALL_REPEAT)
        return;
    const uint32_t known = l->key_count < LOAD_KEYS_MAX ? l->key_count : LOAD_KEYS_MAX;
    const uint32_t age = atomic_load(&l->quiet) ? 0 : load_random(l) % known;
    r->repeats = l->keys[(l->key_count - 1 - age) % LOAD_KEYS_MAX];
    r->id = l->history.calls[r->repeats - 1].id;
}

enum call_kind load_choose_urgent_kind(struct load *l, uint32_t id, enum call_kind otherwise)
{
    if (atomic_exchange(&l->ids[id].wants_update, false))
        return CALL_ADD_KEYED;
    return is_probed(l, id) ? CALL_ADD : otherwise;
}

/* ---- probes ------------------------------------------------------------------------------------------------------ */

void load_probe(struct load *l)
{
    atomic_store(&l->probe_ns, clock_now_ns());
}

bool load_is_served(struct load *l)
{
    uint32_t id = 0;
    while (id < l->id_count && !is_probed(l, id))
        id++;
    return id == l->id_count;
}

bool load_is_urgent(struct load *l, uint32_t id)
{
    return is_probed(l, id) || atomic_load(&l->ids[id].wants_update);
}

/* ---- the audits -------------------------------------------------------------------------------------------------- */

/* Reads the tags of a module's accounts into `balances`. */
static void read_tags(struct load *l, const char *module, int64_t *balances)
{
    const mesh_query query = {.capability = "accounts", .module = module, .tag = LEDGER_TAG};
    mesh_found page;
    int error = mesh_find(l->nodes[0], &query, &page);
    for (; error == MESH_OK && page.count > 0; error = mesh_find_next(l->nodes[0], &page)) {
        for (const mesh_tagged *found = page.match; found < page.match + page.count; found++) {
            uint32_t id = 0;
            while (id < l->id_count && strcmp(l->ids[id].name, found->id.data) != 0)
                id++;
            if (id < l->id_count && strcmp(load_module(l, id), module) == 0 && balances[id] == 0)
                balances[id] = ledger_tagged_balance(found->value);
            else
                l->wrong_tags++;
            l->tags++;
        }
    }
    if (error)
        fprintf(stderr, "chaos: the query for tags fails: %s\n", mesh_error_name(error));
    mesh_found_release(&page);
}

/* Returns the value of an account, or -1. */
static int64_t read_value(struct load *l, uint32_t id)
{
    const mesh_request account = load_request(l, id);
    mesh_result reply;
    int64_t value = -1;
    if (mesh_callf(l->nodes[0], &account, &reply, "{:read, 0}") == MESH_OK)
        (void)mesh_match(reply.value, "{:ok, ~i, _, _, _, _, _}", &value);
    mesh_result_release(&reply);
    return value;
}

/* An update whose caller has given up may follow the audit, so an account that differs is read once more. As in
 * history_missing, an account whose audits have all failed has no value to compare. */
void load_audit_tags(struct load *l)
{
    enum { REREADS_MAX = 8, UNREAD = -1 };
    int64_t *tagged = must_calloc(l->id_count, sizeof *tagged), *audited = must_calloc(l->id_count, sizeof *audited);
    read_tags(l, "Account", tagged);
    if (l->options.posts)
        read_tags(l, "ShortLived", tagged);
    for (uint32_t id = 0; id < l->id_count; id++)
        audited[id] = UNREAD;
    for (const struct call_record *r = l->history.calls; r < l->history.calls + l->history.call_count; r++)
        if (r->kind == CALL_AUDIT && call_succeeded(r))
            audited[r->id] = r->value;
    for (uint32_t id = 0; id < l->id_count; id++) {
        if (!ledger_is_kept(mesh_str(l->ids[id].name)))
            l->wrong_tags += tagged[id] != 0;
        else if (audited[id] != UNREAD && tagged[id] != audited[id])
            l->wrong_tags += l->wrong_tags >= REREADS_MAX || tagged[id] != read_value(l, id);
    }
    free(audited);
    free(tagged);
}

/* Reads the tally of an account, and then the account. Returns whether all its posts and reminders are handled. */
static bool read_tally(struct load *l, uint32_t id)
{
    char name[TALLY_ID_SIZE];
    struct tally_record t = {.read = true};
    const mesh_request tally = tally_request(mesh_str(l->ids[id].name), name);
    mesh_result counts;
    const bool read = mesh_callf(l->nodes[0], &tally, &counts, ":read") == MESH_OK &&
                      mesh_match(counts.value, "{:ok, ~i, ~i, ~i, ~i, ~i}", &t.posts, &t.misplaced, &t.repeated,
                                 &t.reminders, &t.reminder_sum) == MESH_OK &&
                      (t.updates = read_value(l, id)) != -1;
    mesh_result_release(&counts);
    t.updates = load_is_posting(l, id) ? t.updates : 0;
    if (read)
        l->history.tallies[id] = t;
    return read && t.posts >= t.updates && t.reminders >= t.posts;
}

void load_audit_tallies(struct load *l, uint32_t timeout_ms)
{
    const struct timespec pause = {0, LOAD_AUDIT_PAUSE_NS};
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    for (uint32_t id = 0; id < l->id_count; id++) {
        while (!read_tally(l, id) && clock_now_ns() < until_ns)
            nanosleep(&pause, NULL);
        if (!l->history.tallies[id].read)
            return; /* each further tally would cost another call timeout */
    }
}
