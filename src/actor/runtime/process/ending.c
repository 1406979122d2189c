/* The outcome of each way in which a process ends, and the errors that do not count as crashes while it ends: see
 * ending.h. */
#include "actor/runtime/process/ending.h"

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/clock.h"

/* The outcome of each cause for which a process ends. A test compares this table with the manual. */
const struct ending_rule ending_rules[ENDING_CAUSES] = {
    /* clang-format off */
    [ENDING_STOP]             = {MESH_OK,        COUNT_STOPS,        ENDING_DROPS,      RESTART_NEVER, NULL},
    [ENDING_EXIT]             = {MESH_ECRASHED,  COUNT_STOPS,        ENDING_DROPS,      RESTART_NEVER, NULL},
    [ENDING_PASSIVATION]      = {MESH_OK,        COUNT_PASSIVATIONS, ENDING_HAS_SAVED,  RESTART_NEVER, "passivation"},
    [ENDING_MOVE]             = {MESH_EMOVED,    COUNT_STOPS,        ENDING_HANDS_OVER, RESTART_ON_NEXT_HOLDER, "move"},
    [ENDING_SHUTDOWN]         = {MESH_ESTOPPING, COUNT_STOPS,        ENDING_SAVES,      RESTART_ON_NEXT_HOLDER, "stop"},
    [ENDING_LINK_ENDED]       = {MESH_OK,        COUNT_STOPS,        ENDING_SAVES,      RESTART_AT_ONCE, "link"},
    [ENDING_LINK_FAILED]      = {MESH_ECRASHED,  COUNT_STOPS,        ENDING_LOSES,      RESTART_AFTER_CRASH, NULL},
    [ENDING_CRASH]            = {MESH_ECRASHED,  COUNT_CRASHES,      ENDING_LOSES,      RESTART_AFTER_CRASH, NULL},
    [ENDING_TYPED_CRASH]      = {MESH_OK,        COUNT_CRASHES,      ENDING_LOSES,      RESTART_AFTER_CRASH, NULL},
    [ENDING_FAILED_START]     = {MESH_EINIT,     COUNT_CRASHES,      ENDING_LOSES,      RESTART_AFTER_CRASH, NULL},
    [ENDING_REFUSED_START]    = {MESH_OK,        COUNT_REFUSED,      ENDING_LOSES,      RESTART_ON_NEXT_HOLDER, NULL},
    [ENDING_FAILED_ATTEMPT]   = {MESH_OK,        COUNT_CRASHES,      ENDING_LOSES,      RESTART_AFTER_CRASH, NULL},
    [ENDING_ROLL_BACK]        = {MESH_OK,        COUNT_STOPS,        ENDING_LOSES,      RESTART_AT_ONCE, "roll_back"},
    [ENDING_DISCARDED_STEP]   = {MESH_OK,        COUNT_STOPS,        ENDING_LOSES,      RESTART_AFTER_CRASH, NULL},
    [ENDING_INTERRUPTED_STEP] = {MESH_OK,        COUNT_STOPS,        ENDING_LOSES,      RESTART_ON_NEXT_HOLDER, NULL},
    /* clang-format on */
};

bool ending_has_begun(const struct runtime *rt, const struct actor *a)
{
    return atomic_load_explicit(&rt->stopping, memory_order_relaxed) || !atomic_load(&actor_shard(a)->held);
}

/* Whether the process is about to end, so that a crash now loses a state that should have been saved. That is so if its
 * shard has left, its node or capability is shutting down, or a linked process has ended in an orderly way. */
static bool ending_is_near(const struct runtime *rt, struct actor *a)
{
    const bool leaves = capability_is_closing(a->class->capability) || ending_has_begun(rt, a);
    const struct message *signal = leaves ? NULL : process_find_exit(a);
    return leaves || (signal != NULL && !signal->interrupts);
}

void ending_note_cast(const struct runtime *rt, const struct actor *a, struct message *m)
{
    if (m->kind == MESSAGE_CAST && m->code == CAST_PLAIN && ending_has_begun(rt, a))
        m->code = CAST_TOO_LATE;
}

/* Whether rc is an error that C handlers typically return in order to crash. Listing too many errors is safe: the
 * resulting loss is reported. */
static bool ending_blames_program(int rc)
{
#define ENDING_ERROR(name, text) MESH_##name,
    static const int known[] = {MESH_OK, MESH_ERRORS(ENDING_ERROR)};
#undef ENDING_ERROR
    static const int mistakes[] = {MESH_EINVAL,   MESH_ENOMATCH, MESH_ETOOBIG, MESH_ECONTEXT, MESH_ENOROW,
                                   MESH_EBADTERM, MESH_EBADNAME, MESH_EBADID,  MESH_EBADURL,  MESH_EBADHEADER,
                                   MESH_EBADCRON, MESH_EBADJSON, MESH_EREFUSED};
    for (size_t i = 0; i < sizeof mistakes / sizeof *mistakes; i++)
        if (rc == mistakes[i])
            return true;
    return (size_t)rc >= sizeof known / sizeof *known;
}

bool ending_excuses(const struct coroutine *c, int rc)
{
    const struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const bool wants_crash = requests_fail_handler(&c->self.requests) || c->self.is_terminated ||
                             (rc == MESH_ECRASHED && c->self.reason.data != NULL);
    if (wants_crash || rc == MESH_EREPLIED || ending_blames_program(rc))
        return false;
    if (rc == MESH_ETIMEOUT) /* only a closing capability explains a timeout: it delays the timers that send replies */
        return capability_is_closing(a->class->capability);
    if (ending_is_near(rt, a) || actor_has_flag(a, ACTOR_ENDING))
        return true;
    return (rc == MESH_ESTOPPING || rc == MESH_ENOCAPABILITY) && runtime_is_leaving(rt) &&
           !a->class->capability->supervised; /* the callee is ending because this node leaves */
}

const char *ending_check_stop(const struct mesh_process *self)
{
    struct runtime *rt = self->runtime;
    struct actor *a = self->actor;
    const struct module *module = actor_module(a);
    if (!a->class->durable || !module_is_durable_by_default(module) || self->requests.forget ||
        self->requests.checkpoint)
        return NULL;
    const char *remedy =
        hazard_is_of_class(&module->declared)
            ? "call self.forget() instead to delete the state; or add mesh::durable to keep it, or mesh::durable(false)"
            : "call mesh_forget instead to delete the state; or set .durable = true to keep it, or .durable = false";
    log_limited(&rt->log, &rt->log_errors, clock_now_ns(), MESH_LOG_ERROR,
                "stop refused, since the store would keep the state", log_name("module", a->class->module_name),
                log_name("capability", a->class->capability_name),
                log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}), log_bytes("remedy", mesh_str(remedy)));
    return remedy;
}

void ending_discard_state(struct coroutine *c, enum discard_cause cause)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const struct class *class = a->class;
    const bool ends_with_node = class->state_ops->in_memory && capability_is_closing(class->capability) &&
                                atomic_load_explicit(&rt->discards.has_stop, memory_order_relaxed);
    const mesh_store_key key = {class->capability->name, class->module->ops.name, {actor_id(a), a->id_len}};
    c->self.is_settled = true;
    if (cause == DISCARD_CRASH_IN_ENDING && !ends_with_node)
        discard_state(rt, cause, &key);
    else
        discard(rt, c->worker, DISCARD_STATE, ends_with_node ? DISCARD_LAST_NODE : cause);
}

enum discard_cause ending_crash_cause(const struct coroutine *c)
{
    return ending_is_near(c->self.runtime, c->self.actor) ? DISCARD_CRASH_IN_ENDING : DISCARD_CRASH;
}

void ending_account_state(struct coroutine *c, enum ending_cause cause)
{
    struct actor *a = c->self.actor;
    const struct module *module = actor_module(a);
    const enum ending_state outcome = ending_rules[cause].state;
    const bool has_checkpoint = actor_has_fact(a, ACTOR_HAS_CHECKPOINT) && !c->self.requests.forget;
    if (a->class->durable || a->class->capability->supervised || actor_is_tentative(a) || module->ops.state_size == 0 ||
        (outcome == ENDING_DROPS && has_checkpoint))
        c->self.is_settled = true;
    else if (module->ops.snapshot == NULL || a->class->state_ops->put == NULL)
        ending_discard_state(c, DISCARD_NO_SNAPSHOTS);
    else if (outcome == ENDING_LOSES)
        ending_discard_state(c, ending_crash_cause(c));
    else if (outcome == ENDING_DROPS)
        ending_discard_state(c, DISCARD_ON_PURPOSE);
}

enum discard_cause ending_mailbox_cause(const struct coroutine *c, enum ending_cause cause, int error)
{
    if (cause == ENDING_FAILED_START && (c->self.requests.notes & NOTED_FAILURE) == 0) /* the load failed, not init */
        return DISCARD_NOT_SAVED;
    if (cause == ENDING_FAILED_START)
        return ending_excuses(c, c->refused) ? DISCARD_INTERRUPTED : DISCARD_FAILED_START;
    if (error == MESH_ECRASHED && ending_is_near(c->self.runtime, c->self.actor))
        return DISCARD_CRASH_IN_ENDING;
    return cause == ENDING_EXIT ? DISCARD_ON_PURPOSE : discard_cause_of(error);
}
