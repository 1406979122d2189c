/* The stored beacon of a running `.awake` process: see awake_beacon.h. */
#include "actor/state/awake_beacon.h"

#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/state/state.h"
#include "actor/state/store_adapter.h"
#include "base/util/clock.h"
#include "base/util/retry_policy.h"
#include "store/store.h"

/* ---- The value ---- */

struct awake_beacon awake_beacon_read(mesh_bytes value)
{
    struct awake_beacon beacon;
    const mesh_term term = {.data = value.data, .len = value.len};
    const bool valid = value.data != NULL && mesh_match(term, "{~u, ~u}", &beacon.restarts, &beacon.at_ms) == MESH_OK;
    return valid ? beacon : (struct awake_beacon){0};
}

int awake_beacon_write(struct awake_beacon beacon, mesh_buf *value)
{
    return mesh_build(value, "{~u, ~u}", beacon.restarts, beacon.at_ms);
}

static uint64_t awake_beacon_interval_ms(struct awake_beacon b)
{
    static const struct retry_policy retry = {.first_ms = 1000, .max_ms = AWAKE_DELAY_MAX_MS};
    return b.restarts < AWAKE_FREE_RESTARTS ? 0 : retry_delay_ms(&retry, b.restarts - AWAKE_FREE_RESTARTS + 1, 0);
}

/* A time in the future comes from another clock. The difference then wraps around, which reads as long ago. */
uint64_t awake_beacon_delay_ms(struct awake_beacon beacon, uint64_t now_ms)
{
    const uint64_t interval_ms = awake_beacon_interval_ms(beacon), passed_ms = now_ms - beacon.at_ms;
    return passed_ms < interval_ms ? interval_ms - passed_ms : 0;
}

struct awake_beacon awake_beacon_restarted(struct awake_beacon beacon, uint64_t now_ms)
{
    const bool is_quick = now_ms - beacon.at_ms < awake_beacon_interval_ms(beacon) + AWAKE_STABLE_MS;
    return (struct awake_beacon){is_quick ? beacon.restarts + 1 : 1, now_ms};
}

bool awake_beacon_stays(const struct coroutine *c, struct actor *a)
{
    return !c->self.requests.stop && (atomic_load_explicit(&c->self.runtime->stopping, memory_order_relaxed) ||
                                      !shard_is_held(a->class->capability, a->shard));
}

/* ---- Processes that are not durable ---- */

/* The effect of an activation's start on the beacon. */
enum awake_beacon_start {
    AWAKE_BEACON_CREATED,
    AWAKE_BEACON_INHERITED, /* an earlier activation has left it, or the store has failed */
    AWAKE_BEACON_COUNTED,   /* likewise, and the start counts as a restart */
};

static enum awake_beacon_start awake_beacon_start_of(const struct actor *a)
{
    return a->relations != NULL ? (enum awake_beacon_start)a->relations->awake_start : AWAKE_BEACON_CREATED;
}

/* The next four functions are of the type store_adapter_edit_fn. */

static bool awake_beacon_set(mesh_bytes old, mesh_buf *value)
{
    return old.data == NULL && awake_beacon_write((struct awake_beacon){0}, value) == MESH_OK;
}

static bool awake_beacon_count_restart(mesh_bytes old, mesh_buf *value)
{
    return awake_beacon_write(awake_beacon_restarted(awake_beacon_read(old), clock_wall_ms()), value) == MESH_OK;
}

static bool awake_beacon_clear_count(mesh_bytes old, mesh_buf *value)
{
    return awake_beacon_read(old).restarts > 0 && awake_beacon_write((struct awake_beacon){0}, value) == MESH_OK;
}

static bool awake_beacon_delete(mesh_bytes old, mesh_buf *value)
{
    (void)value;
    return old.data != NULL;
}

/* Returns the result of store_adapter_edit_row, and has logged a failure. */
static int awake_beacon_edit(struct coroutine *c, struct actor *a, store_adapter_edit_fn edit)
{
    struct store *store = store_of(&c->self.runtime->state->store);
    if (store == NULL)
        return MESH_OK;
    const mesh_store_key key = state_key_of(a);
    user_begin(c->worker);
    const int rc = store_adapter_edit_row(store, &key, STORE_AWAKE, edit);
    process_after_user(c);
    if (rc != MESH_OK && rc != MESH_EEXISTS)
        state_report_failure(c, a, "cannot save whether process is awake", rc);
    return rc;
}

/* The MESSAGE_WAKE of a handover has a body, and is no restart. */
void awake_beacon_on_start(struct coroutine *c, struct actor *a)
{
    if (!a->class->module->ops.awake)
        return;
    if (c->current->kind == MESSAGE_WAKE && c->current->body.data == NULL) {
        relations_of(a)->awake_start = AWAKE_BEACON_COUNTED;
        awake_beacon_edit(c, a, awake_beacon_count_restart);
    } else if (awake_beacon_edit(c, a, awake_beacon_set) != MESH_OK) {
        relations_of(a)->awake_start = AWAKE_BEACON_INHERITED;
    }
}

/* Whether a process that was running has crashed, or has failed to restart. */
static bool awake_beacon_has_crashed(const struct coroutine *c, const struct actor *a)
{
    return c->ending != NULL && c->ending->counter == COUNT_CRASHES && !actor_is_tentative(a) &&
           (c->ending->started || awake_beacon_start_of(a) != AWAKE_BEACON_CREATED);
}

/* A process whose start was refused has not touched its beacon. */
bool awake_beacon_on_end(struct coroutine *c, struct actor *a)
{
    if (!a->class->module->ops.awake || actor_is_fresh(a) || awake_beacon_has_crashed(c, a))
        return true;
    if (!awake_beacon_stays(c, a))
        awake_beacon_edit(c, a, awake_beacon_delete);
    else if (awake_beacon_start_of(a) == AWAKE_BEACON_COUNTED)
        awake_beacon_edit(c, a, awake_beacon_clear_count);
    return true;
}

void awake_beacon_after_end(struct runtime *rt, struct actor *a, const struct message *failed,
                            const struct message *refused)
{
    (void)failed, (void)refused;
    if (a->class->module->ops.awake && store_of(&rt->state->store) != NULL &&
        awake_beacon_has_crashed(coroutine_here(), a))
        rt->kinds.restart_awake(rt, AWAKE_AFTER_CRASH_MS);
}
