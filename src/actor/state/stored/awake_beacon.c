/* The stored beacon of an awake process: see awake_beacon.h. */
#include "actor/state/stored/awake_beacon.h"

#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/ties/ties.h"
#include "actor/state/awake.h"
#include "actor/state/state.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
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

/* If the beacon's time is in the future, it comes from another clock. The difference then wraps around, and so reads as
 * long ago. */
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

/* ---- Starts and ends ---- */

/* The effect of an activation's start on the beacon. */
enum awake_beacon_start {
    AWAKE_BEACON_CREATED,
    AWAKE_BEACON_INHERITED, /* an earlier activation has left the beacon, or the store has failed */
    AWAKE_BEACON_COUNTED,   /* the beacon was inherited, and the start counts as a restart */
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
    return old.data != NULL &&
           awake_beacon_write(awake_beacon_restarted(awake_beacon_read(old), clock_wall_ms()), value) == MESH_OK;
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

/* Applies `edit` to the process's stored beacon, and logs a failure. Returns the result of store_adapter_edit_row. */
static int awake_beacon_edit(struct coroutine *c, struct actor *a, store_adapter_edit_fn edit)
{
    struct store *store = store_of(&c->self.runtime->state->store);
    const mesh_store_key key = state_key_of(a);
    user_begin(c->worker);
    const int rc = store_adapter_edit_row(store, &key, STORE_AWAKE, edit);
    process_after_user(c);
    if (rc != MESH_OK && rc != MESH_EEXISTS)
        state_report_failure(c, a, "cannot save whether process is awake", rc);
    return rc;
}

static bool awake_beacon_is_stored(const struct coroutine *c)
{
    return c->self.actor->class->state_ops == &state_store_ops && store_of(&c->self.runtime->state->store) != NULL;
}

/* A MESSAGE_WAKE with a body comes from a beacon in memory, and does not count as a restart. */
bool awake_beacon_on_start(struct coroutine *c, const struct message *m)
{
    struct actor *a = c->self.actor;
    struct runtime *rt = c->self.runtime;
    const bool is_wake = m->kind == MESSAGE_WAKE, is_restart = is_wake && m->body.data == NULL;
    const bool is_marked = a->class->module->ops.awake;
    if (!ties_can_be_saved(rt, a) && awake_load_ties(rt, a) != MESH_OK)
        state_report_failure(c, a, "cannot save whether process is awake", MESH_ENOMEM);
    const bool had_beacon = message_has_trait(m, NEEDS_MODULE) && awake_clear(rt, a);
    if (is_wake && !is_restart && !had_beacon)
        return false;
    if (!is_marked && (had_beacon || (is_restart && !a->class->durable)))
        ties_note_inherited(rt, a);
    if (!awake_beacon_is_stored(c) || (!is_marked && !is_restart))
        return true;
    const int rc = awake_beacon_edit(c, a, is_restart ? awake_beacon_count_restart : awake_beacon_set);
    if (is_restart && rc == MESH_EEXISTS)
        return false;
    if (is_restart || rc != MESH_OK)
        relations_of(a)->awake_start = is_restart ? AWAKE_BEACON_COUNTED : AWAKE_BEACON_INHERITED;
    return true;
}

/* Returns whether and when an ended process restarts. One that has never run is not restarted after a failure. */
static enum ending_restart awake_beacon_restart_of(const struct process_ending *e, const struct actor *a)
{
    const enum ending_restart restart = ending_rules[e->cause].restart;
    const bool has_run = !actor_is_tentative(a) && (e->started || awake_beacon_start_of(a) != AWAKE_BEACON_CREATED);
    return restart == RESTART_AFTER_CRASH && !has_run ? RESTART_NEVER : restart;
}

/* Whether the last snapshot of a process that is not durable may have ties. */
static bool awake_beacon_has_saved_ties(const struct runtime *rt, const struct actor *a)
{
    return ties_if_any(a) != NULL && !a->class->durable && a->class->state_ops->load != NULL &&
           ties_can_be_saved(rt, a) && (ties_are_inherited(a) || actor_has_flag(a, ACTOR_SAVED));
}

/* Updates the beacon in memory. Returns whether the process has ended for good. */
static bool awake_beacon_end_in_memory(struct coroutine *c, enum ending_restart restart)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const enum ending_cause cause = c->ending->cause;
    const bool is_marked = a->class->module->ops.awake;
    const uint64_t later_ns = clock_now_ns() + AWAKE_AFTER_CRASH_MS * NS_PER_MS;
    const uint64_t due_ns = cause == ENDING_PASSIVATION ? ties_first_due_ns(a) : UINT64_MAX;
    if (due_ns != UINT64_MAX) {
        awake_set(c, due_ns);
    } else if (restart == RESTART_NEVER) {
        (void)awake_clear(rt, a);
    } else if (cause == ENDING_LINK_ENDED && (is_marked || ties_exist(a))) {
        /* Each start may make a link that ends the process again, so a quick restart is delayed. If the shard is
         * leaving too, the beacon goes with it. */
        const bool waits = is_marked ? shard_has_just_started(a) : ties_have_begun_since(a, tick_now());
        awake_set(c, waits && !is_marked ? later_ns : 0);
        if (!waits)
            (void)process_wake_next(c, MESSAGE_WAKE, term_nil());
        else if (is_marked)
            rt->kinds.restart_awake(rt, AWAKE_AFTER_CRASH_MS);
    } else if (restart == RESTART_AFTER_CRASH && !is_marked &&
               (cause == ENDING_FAILED_START ? ties_are_inherited(a) : awake_beacon_has_saved_ties(rt, a))) {
        awake_set(c, later_ns);
    }
    return restart == RESTART_NEVER && due_ns == UINT64_MAX;
}

/* A timer that has crashed its process is dropped from the saved ties, since it would crash it again after each
 * restart. */
void awake_beacon_on_end(struct coroutine *c)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const struct ending_rule *rule = &ending_rules[c->ending->cause];
    const bool is_marked = a->class->module->ops.awake;
    const enum ending_restart restart = is_marked ? awake_beacon_restart_of(c->ending, a) : rule->restart;
    const bool drops = rule->state == ENDING_DROPS && !actor_is_fresh(a) && !c->self.requests.forget;
    if (awake_beacon_has_saved_ties(rt, a) && (drops || ties_has_crashed(a)))
        state_drop_saved_ties(c, a, drops);
    const bool is_final = awake_beacon_end_in_memory(c, restart);
    if (!awake_beacon_is_stored(c))
        return;
    if (is_final && (is_marked || awake_beacon_start_of(a) == AWAKE_BEACON_COUNTED))
        awake_beacon_edit(c, a, awake_beacon_delete);
    else if (restart == RESTART_AFTER_CRASH && is_marked)
        rt->kinds.restart_awake(rt, AWAKE_AFTER_CRASH_MS);
    else if (restart != RESTART_AFTER_CRASH && awake_beacon_start_of(a) == AWAKE_BEACON_COUNTED)
        awake_beacon_edit(c, a, is_marked || ties_exist(a) ? awake_beacon_clear_count : awake_beacon_delete);
}

/* ---- Beacons that an earlier release has saved as states ---- */

/* Each failed restart of a durable process has raised the stored version, so any number up to UINT32_MAX is accepted.
 * That is far below any epoch that contains a time. */
bool stray_beacon_is_possible(mesh_term state, uint64_t epoch)
{
    const mesh_term nil = term_nil();
    return epoch <= UINT32_MAX && bytes_equal((mesh_bytes){state.data, state.len}, (mesh_bytes){nil.data, nil.len});
}

int stray_beacon_start(struct coroutine *c, mesh_term state, bool may_be_stray)
{
    if (!may_be_stray) /* MESH_ENOPROCESS from `restore` would run `init`, and lose the snapshot */
        return callback_start(c, IN_START, &state) == MESH_OK ? MESH_OK : MESH_EINIT;
    if (reload_try_start(c, IN_START, state) == MESH_OK)
        return MESH_OK;
    process_log(c->self.runtime, MESH_LOG_WARN, "saved state is a stray nil; starting with init", c->self.actor,
                payload_term(&c->self.reason));
    payload_drop(&c->self.reason);
    state_pins_reset(c->self.runtime, c->self.actor);
    return MESH_ENOPROCESS;
}
