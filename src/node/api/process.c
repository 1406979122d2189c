/* The functions of mesh/process.h. They validate their arguments and forward to the runtime. */
#include <mesh/process.h>

#include <mesh/cpp_support.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/cast.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/ending.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/typed/scratch.h"
#include "actor/state/state.h"
#include "base/util/clock.h"
#include "node/api/check.h"
#include "node/core/node.h"

/* The longest delay, which is 30 years. A longer one is a time since 1970 that was passed by mistake. */
#define API_PROCESS_DELAY_MAX_MS (UINT64_C(10958) * 86400000)

mesh_node *mesh_process_node(const mesh_process *self)
{
    return self->runtime->owner;
}

mesh_node *mesh_node_here(void)
{
    const struct thread_slot *thread = thread_slot_current();
    return thread != NULL && thread->running != NULL ? thread->running->worker->runtime->owner : NULL;
}

mesh_process *mesh_process_here(void)
{
    const struct thread_slot *thread = thread_slot_current();
    struct coroutine *c = thread != NULL ? thread->running : NULL;
    return c != NULL && c->self.actor != NULL ? &c->self : NULL;
}

/* Returns the process of self, or NULL in a task that has outlived its handler, whose handle may by now be that of any
 * other process. */
static struct actor *api_process_identify(const mesh_process *self, const char *function)
{
    const struct coroutine *caller = state_pins_caller();
    struct actor *a = self->actor;
    if (caller == NULL || (a != NULL && (self == &caller->self || state_pins_is_task_of(caller, a))))
        return a;
    (void)check_is_foreign(self, function);
    return NULL;
}

void mesh_self(const mesh_process *self, mesh_pid *pid)
{
    const struct actor *a = api_process_identify(self, __func__);
    if (a != NULL)
        runtime_pid(self->runtime, actor_number(a), pid);
    else
        *pid = (mesh_pid){0};
}

mesh_bytes mesh_id(const mesh_process *self)
{
    struct actor *a = api_process_identify(self, __func__);
    return a != NULL ? (mesh_bytes){actor_id(a), a->id_len} : mesh_str("");
}

const char *mesh_id_text(const mesh_process *self)
{
    struct actor *a = api_process_identify(self, __func__);
    return a != NULL && strlen(actor_id(a)) == a->id_len ? actor_id(a) : "";
}

const char *mesh_capability(const mesh_process *self)
{
    const struct actor *a = api_process_identify(self, __func__);
    return a != NULL && !a->class->capability->supervised ? a->class->capability->name : "";
}

uint32_t mesh_shard(const mesh_process *self)
{
    const struct actor *a = api_process_identify(self, __func__);
    return a != NULL ? a->shard : 0;
}

uint64_t mesh_epoch(const mesh_process *self)
{
    struct actor *a = api_process_identify(self, __func__);
    return a != NULL ? epochs_token(self->runtime, a) : 0;
}

int mesh_raise_epoch(mesh_process *self, uint64_t above)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || self->actor == NULL || above >= EPOCH_LIMIT - 1)
        return MESH_EINVAL;
    if (callback_may(self, OPERATION_RELATE))
        epochs_raise_token(self->runtime, self->actor, above + 1);
    return MESH_OK;
}

/* Makes a durable step fail whatever its callback returns, with the reason {tag, remedy}. Otherwise a logout that
 * ignores an error would report success, and leave its session valid. */
static void api_process_doom_step(mesh_process *self, const char *tag, const char *remedy)
{
    if (self->coroutine->step == NULL)
        return;
    (void)mesh_cpp_crash(self, tag, NULL, remedy);
    self->requests.roll_back = true;
}

int mesh_stop(mesh_process *self, mesh_term reason)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL)
        return MESH_EINVAL;
    int rc = check_term_argument(self->runtime, "mesh_stop", "reason", reason);
    if (rc != MESH_OK || !callback_may(self, OPERATION_REQUEST))
        return rc;
    const char *remedy = ending_check_stop(self);
    if (remedy != NULL) {
        api_process_doom_step(self, "stop_refused", remedy);
        return diagnosis_explain(__func__, MESH_EINVAL, "%s", remedy);
    }
    rc = process_set_reason(self, reason);
    if (rc == MESH_OK)
        self->requests.stop = true;
    return rc;
}

int mesh_forget(mesh_process *self)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || self->actor == NULL)
        return MESH_EINVAL;
    if (!state_may_delete(self->runtime, self->actor))
        return scratch_note_effect(diagnosis_explain(__func__, MESH_EINVAL, "the node's store has no `forget`"));
    if (self->callback == IN_HANDLER && (self->requests.notes & NOTED_FETCH) != 0 && actor_is_typed(self->actor)) {
        api_process_doom_step(self, "forget_refused", "the step has a fetch; forget when the response arrives");
        return diagnosis_refuse_unsent_fetch(__func__);
    }
    if (callback_may(self, OPERATION_REQUEST))
        self->requests.forget = self->requests.stop = true;
    else
        (void)diagnosis_result(__func__, MESH_ECONTEXT);
    return MESH_OK;
}

int mesh_checkpoint(mesh_process *self)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || self->actor == NULL || self->actor->class->module->ops.snapshot == NULL)
        return diagnosis_explain(__func__, MESH_EINVAL, "it needs snapshots: list the fields of the state");
    if (callback_may(self, OPERATION_REQUEST))
        self->requests.checkpoint = true;
    else
        (void)diagnosis_result(__func__, MESH_ECONTEXT);
    return MESH_OK;
}

int mesh_exit(mesh_node *node, const mesh_pid *pid, mesh_term reason)
{
    if (!is_live(node) || pid == NULL || reason.data == NULL)
        return diagnosis_send_result(__func__, check_error(node));
    int rc = check_term_argument(&node->runtime, "mesh_exit", "reason", reason);
    return rc == MESH_OK ? signal_exit(&node->runtime, pid, reason) : diagnosis_send_result(__func__, rc);
}

int mesh_send(mesh_node *node, const mesh_pid *pid, mesh_term message)
{
    if (!is_live(node) || pid == NULL)
        return diagnosis_send_result(__func__, check_error(node));
    struct runtime *rt = &node->runtime;
    if (check_is_sound(rt, message) &&
        cast_to_pid(rt, runtime_number(rt, pid), MESSAGE_INFO, (mesh_bytes){message.data, message.len}))
        return MESH_OK;
    const int rc = check_term_argument(rt, "mesh_send", "message", message);
    return diagnosis_send_result(__func__, rc == MESH_OK ? signal_info(rt, pid, message, SEND_ONE_WAY) : rc);
}

uint64_t mesh_now_ms(void)
{
    return clock_wall_ms();
}

uint64_t mesh_from_system_ms(uint64_t system_ms)
{
    return clock_from_system_ms(system_ms);
}

int mesh_monitor(mesh_process *self, const mesh_pid *pid, mesh_ref *ref)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || pid == NULL || ref == NULL)
        return MESH_EINVAL;
    if (callback_may(self, OPERATION_RELATE))
        return signal_monitor(self, pid, ref);
    runtime_make_ref(self->runtime, runtime_ref(self->runtime), ref);
    return MESH_OK;
}

int mesh_demonitor(mesh_process *self, const mesh_ref *ref)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || ref == NULL)
        return MESH_EINVAL;
    return callback_may(self, OPERATION_RELATE) ? signal_demonitor(self, ref) : MESH_OK;
}

int mesh_link(mesh_process *self, const mesh_pid *pid)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || pid == NULL)
        return MESH_EINVAL;
    return callback_may(self, OPERATION_RELATE) ? signal_link(self, pid) : MESH_OK;
}

int mesh_unlink(mesh_process *self, const mesh_pid *pid)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || pid == NULL)
        return MESH_EINVAL;
    return callback_may(self, OPERATION_RELATE) ? signal_unlink(self, pid) : MESH_OK;
}

static const char *api_process_timer_function(bool repeats)
{
    return repeats ? "mesh_send_every" : "mesh_send_after";
}

int mesh_cpp_start_timer(mesh_node *node, uint64_t ms, bool repeats, const mesh_pid *pid, mesh_term message,
                         mesh_timer *timer)
{
    const char *function = api_process_timer_function(repeats);
    if (ms > API_PROCESS_DELAY_MAX_MS)
        return scratch_note_send(diagnosis_explain(function, MESH_EINVAL, "the delay is over 30 years: pass no date"));
    if (!is_live(node) || pid == NULL || (repeats && ms == 0))
        return diagnosis_send_result(function, check_error(node));
    int rc = check_term_argument(&node->runtime, function, "message", message);
    const uint64_t number = runtime_number(&node->runtime, pid);
    if (rc == MESH_OK && number == 0)
        rc = MESH_ENOPROCESS;
    if (rc == MESH_OK)
        rc = reload_timers_send_after(&node->runtime, (struct timers_delay){ms, repeats}, number, message, timer);
    return diagnosis_send_result(function, rc);
}

int mesh_cpp_take_timer(mesh_node *node, mesh_timer timer)
{
    if (!is_live(node) || reload_timers_hold(&node->runtime, timer))
        return MESH_OK;
    return diagnosis_explain("mesh_timer", MESH_ECONTEXT, "%s",
                             "a handle is not saved: set the timer again in after_restore, or use self.remind");
}

static int api_process_start_timer(mesh_node *node, uint64_t ms, bool repeats, const mesh_pid *pid, mesh_term message,
                                   mesh_timer *timer)
{
    mesh_timer set = {0};
    const int rc = mesh_cpp_start_timer(node, ms, repeats, pid, message, &set);
    if (rc != MESH_OK || timer == NULL)
        return rc;
    if (!reload_timers_hold(&node->runtime, set))
        return scratch_note_effect(
            diagnosis_explain(api_process_timer_function(repeats), MESH_ECONTEXT, "%s",
                              "a handle is not saved: set the timer again in .restore, pass NULL, or use mesh_remind"));
    *timer = set;
    return MESH_OK;
}

int mesh_send_after(mesh_node *node, uint64_t delay_ms, const mesh_pid *pid, mesh_term message, mesh_timer *timer)
{
    return api_process_start_timer(node, delay_ms, false, pid, message, timer);
}

int mesh_send_every(mesh_node *node, uint64_t interval_ms, const mesh_pid *pid, mesh_term message, mesh_timer *timer)
{
    return api_process_start_timer(node, interval_ms, true, pid, message, timer);
}

int mesh_cancel_timer(mesh_node *node, mesh_timer timer)
{
    return !is_live(node) ? check_error(node) : reload_timers_cancel(&node->runtime, timer);
}

int mesh_spawn(mesh_node *node, mesh_task_fn fn, void *arg, mesh_task **task)
{
    return !is_live(node) || fn == NULL ? check_error(node) : task_spawn(&node->runtime, fn, arg, task);
}

int mesh_spawn_service(mesh_node *node, mesh_task_fn fn, void *arg, mesh_task **task)
{
    return !is_live(node) || fn == NULL ? check_error(node) : task_spawn_service(&node->runtime, fn, arg, task);
}

int mesh_await(mesh_task *task, uint32_t timeout_ms, int *value)
{
    return task == NULL ? MESH_EINVAL : task_await(task, timeout_ms, value);
}

void mesh_detach(mesh_task *task)
{
    if (task != NULL)
        task_drop(task);
}

int mesh_release_all(void)
{
    return scratch_release_all();
}

int mesh_blocking(mesh_node *node, void (*fn)(void *arg), void *arg)
{
    return !is_live(node) || fn == NULL ? check_error(node) : task_blocking_as(task_helper_kind(), fn, arg);
}
