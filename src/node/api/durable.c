/* The functions of mesh/durable.h and mesh/cron.h (posts and reminders). They validate their arguments and forward to
 * src/actor/durable. */
#include <mesh/cron.h>
#include <mesh/durable.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/step.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/calendar/cron.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/quote.h"
#include "base/util/reason.h"
#include "node/api/check.h"
#include "node/core/node.h"

#define API_DURABLE_LAST_MS UINT64_C(253402300800000) /* 1 January 10000 */

/* A reminder's time in this range is a mistake: it is a delay, or is given in seconds. A lower time means "at once". */
#define API_DURABLE_DELAY_MIN_MS UINT64_C(10)
#define API_DURABLE_DELAY_MAX_MS UINT64_C(100000000000)

int mesh_post(mesh_process *self, const mesh_request *request)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    struct term_fault fault;
    int rc = check_in_step(self);
    if (rc == MESH_OK)
        rc = check_request(self->runtime->owner, "mesh_post", request, &fault);
    if (rc == MESH_OK)
        rc = check_module_name(request->module);
    if (rc == MESH_OK)
        rc = check_name(request->capability);
    if (rc == MESH_OK)
        rc = schemas_admit_saving(self->coroutine, request->module, request->payload, false);
    if (rc == MESH_OK && callback_may(self, OPERATION_SAVE_MESSAGE))
        rc = posts_add(self->coroutine, request);
    /* Only a standalone node checks the receiver; in a cluster, the post would just wait for it. */
    if (rc == MESH_OK && self->actor->class->is_checked && self->runtime->routing.take == NULL)
        (void)diagnosis_check_receiver(
            request, runtime_class_here(self->runtime, request->module, request->capability, &(struct class *){NULL}));
    return rc == MESH_OK ? rc : diagnosis_check_request(request, diagnosis_effect_result(__func__, rc));
}

/* Whether a reminder is to be set; *rc is the result for the caller. If the check of types refuses a reminder that a
 * start only sets again, that is no error: the saved reminder stays, and the process serves calls. */
static bool api_durable_may_remind(mesh_process *self, const char *name, mesh_term message, int *rc)
{
    struct coroutine *c = self->coroutine;
    const bool is_repeat =
        callback_is_start(&c->self) && rows_find(c->step->gate->rows, STORE_REMINDER, mesh_str(name)) != NULL;
    *rc = schemas_admit_saving(c, NULL, message, is_repeat);
    if (*rc != MESH_ENOMATCH || !is_repeat)
        return *rc == MESH_OK && callback_may(self, OPERATION_SAVE_MESSAGE);
    payload_drop(&self->reason);
    *rc = MESH_OK;
    return false;
}

static int api_durable_check_reminder(mesh_process *self, const char *function, const char *name, bool has_schedule,
                                      mesh_term message)
{
    int rc = check_in_step(self);
    if (rc == MESH_OK)
        rc = has_schedule ? check_name(name) : MESH_EINVAL;
    return rc ? rc : check_term_argument(self->runtime, function, "message", message);
}

/* Refuses a reminder whose time looks like a delay. That is also logged, since a plain handler that ignores the error
 * would lose its reminder unnoticed. */
static int api_durable_refuse_delay(mesh_process *self, const char *name, uint64_t at_ms)
{
    static const char hint[] = "pass milliseconds since 1970, such as mesh_now_ms() + delay_ms, or 0 for at once";
    struct runtime *rt = self->runtime;
    log_limited(&rt->log, &rt->log_bad_values, clock_now_ns(), MESH_LOG_WARN, "time of a reminder looks like a delay",
                log_name("module", self->actor->class->module_name), log_name("reminder", mesh_str(name)),
                log_number("at_ms", (int64_t)at_ms), log_bytes("hint", mesh_str(hint)));
    return scratch_note_effect(diagnosis_explain("mesh_remind", MESH_EINVAL, "%s", hint));
}

int mesh_remind(mesh_process *self, const char *name, uint64_t at_ms, uint64_t every_ms, mesh_term message)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    const bool has_schedule = at_ms < API_DURABLE_LAST_MS && every_ms < API_DURABLE_LAST_MS;
    int rc = api_durable_check_reminder(self, __func__, name, has_schedule, message);
    if (rc == MESH_OK && at_ms >= API_DURABLE_DELAY_MIN_MS && at_ms < API_DURABLE_DELAY_MAX_MS)
        return api_durable_refuse_delay(self, name, at_ms);
    if (rc == MESH_OK && api_durable_may_remind(self, name, message, &rc))
        rc = reminders_set(self->coroutine, mesh_str(name), at_ms, every_ms, message);
    return diagnosis_effect_result(__func__, rc);
}

int mesh_remind_every(mesh_process *self, const char *name, uint64_t every_ms, mesh_term message)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    const bool has_schedule = every_ms > 0 && every_ms < API_DURABLE_LAST_MS - mesh_now_ms();
    int rc = api_durable_check_reminder(self, __func__, name, has_schedule, message);
    if (rc == MESH_OK && api_durable_may_remind(self, name, message, &rc))
        rc = reminders_set_every(self->coroutine, mesh_str(name), every_ms, message);
    return diagnosis_effect_result(__func__, rc);
}

int mesh_remind_cron(mesh_process *self, const char *name, const char *expression, const char *zone, mesh_term message)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    int rc = api_durable_check_reminder(self, __func__, name, expression != NULL && zone != NULL, message);
    if (rc == MESH_OK && api_durable_may_remind(self, name, message, &rc))
        rc = reminders_set_cron(self->coroutine, mesh_str(name), mesh_str(expression), mesh_str(zone), message);
    return diagnosis_effect_result(__func__, rc);
}

int mesh_cron_next(const char *expression, const char *zone, uint64_t after_ms, uint64_t *at_ms, mesh_reason *why)
{
    if (expression == NULL || zone == NULL || at_ms == NULL || after_ms >= API_DURABLE_LAST_MS)
        return reason_set(why, MESH_EINVAL, "an argument is NULL, or the time is after the year 9999");
    return cron_advance(mesh_str(expression), mesh_str(zone), 0, after_ms, at_ms, &(uint64_t){0}, why);
}

uint64_t mesh_reminder_due_ms(const mesh_process *self)
{
    return mesh_attempt(self) > 0 ? self->coroutine->step->delivery->due_ms : 0;
}

int mesh_cancel_reminder(mesh_process *self, const char *name)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    int rc = check_in_step(self);
    if (rc == MESH_OK)
        rc = check_name(name);
    if (rc == MESH_OK && callback_may(self, OPERATION_SAVE_MESSAGE))
        rc = reminders_cancel(self->coroutine, mesh_str(name));
    return diagnosis_effect_result(__func__, rc);
}

/* A commit also confirms the process (actor_confirm). A process that only a client has started would otherwise be
 * erased if the handler refuses the call after the commit. */
int mesh_commit(mesh_process *self)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || self->actor == NULL)
        return diagnosis_result(__func__, MESH_EINVAL);
    struct coroutine *c = self->coroutine;
    int rc = MESH_OK;
    if (c->step != NULL)
        rc = c == coroutine_here() && !c->must_not_suspend ? step_commit(c->step) : MESH_ECONTEXT;
    if (rc == MESH_OK && c == coroutine_here() && self->callback == IN_HANDLER)
        actor_confirm(self->actor);
    return scratch_note_effect(diagnosis_result(__func__, rc));
}

int mesh_attempt_key(mesh_process *self, char key[MESH_ATTEMPT_KEY_SIZE])
{
    uint8_t bytes[LETTER_KEY_BYTES];
    _Static_assert(MESH_ATTEMPT_KEY_SIZE == 2 * sizeof bytes + 1, "two digits for each byte, and a NUL");
    int rc = key != NULL ? check_in_step(self) : MESH_EINVAL;
    if (rc == MESH_OK)
        rc = delivery_read_key(self->coroutine, bytes);
    if (rc == MESH_OK)
        key[quote_hex(bytes, sizeof bytes, key).len] = '\0';
    return diagnosis_durable_result(__func__, rc);
}

int mesh_retry_after(mesh_process *self, uint32_t delay_ms)
{
    const int rc = check_in_step(self);
    return diagnosis_durable_result(__func__, rc == MESH_OK ? delivery_request_retry(self->coroutine, delay_ms) : rc);
}
