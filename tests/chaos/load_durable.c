/* The parts of the load that only durable accounts get: repeated keys, probes and the audit of the tallies. See
 * load.h. */
#include <time.h>

#include "base/clock.h"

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

/* ---- the audit --------------------------------------------------------------------------------------------------- */

/* Reads the tally of an account, and then the account. Returns whether all its posts and reminders are handled. */
static bool read_tally(struct load *l, uint32_t id)
{
    char name[TALLY_ID_SIZE];
    struct tally_record t = {.read = true};
    const mesh_request tally = tally_request(mesh_str(l->ids[id].name), name), account = load_request(l, id);
    mesh_result counts, value = {0};
    const bool read = mesh_callf(l->nodes[0], &tally, &counts, ":read") == MESH_OK &&
                      mesh_match(counts.value, "{:ok, ~i, ~i, ~i, ~i, ~i}", &t.posts, &t.misplaced, &t.repeated,
                                 &t.reminders, &t.reminder_sum) == MESH_OK &&
                      mesh_callf(l->nodes[0], &account, &value, "{:read, 0}") == MESH_OK &&
                      mesh_match(value.value, "{:ok, ~i, _, _, _, _, _}", &t.updates) == MESH_OK;
    mesh_result_release(&counts);
    mesh_result_release(&value);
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
            return; /* each further one would take the timeout of a call */
    }
}
