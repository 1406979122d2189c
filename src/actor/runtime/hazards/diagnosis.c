/* The method and the cause of a callback's failure: see diagnosis.h. */
#include "actor/runtime/hazards/diagnosis.h"

#include <dlfcn.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/ending.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/arena.h"
#include "base/term/frame/frame.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "base/util/threads/simulation.h"

/* ---- The method ---- */

/* Sets *name to the atom that a message is, or begins with. If takes_string is set, a string also counts as a name. */
static void diagnosis_read_name(mesh_term message, bool takes_string, mesh_bytes *name)
{
    mesh_reader r = mesh_reader_of(message);
    uint32_t count = 1;
    if (mesh_read_tuple(&r, &count) != MESH_OK)
        (void)mesh_read_list(&r, &count);
    if (count > 0 && mesh_read_atom_named(&r, "nil") != MESH_OK && mesh_read_atom(&r, name) != MESH_OK && takes_string)
        (void)mesh_read_binary(&r, name);
}

void diagnosis_find_method(mesh_term message, bool takes_string, mesh_bytes *name)
{
    if (frame_is(message)) {
        *name = frame_method_name(frame_number(message));
        return;
    }
    diagnosis_read_name(message, takes_string, name);
    const bool is_of_fetch = bytes_equal((mesh_bytes){name->data, min_u64(name->len, 5)}, mesh_str("fetch"));
    if (mesh_match(message, "{:reminder, _, _, _, ~t}", &message) == MESH_OK ||
        (is_of_fetch && mesh_match(message, "{_, ~b, _, ~t}", &(mesh_bytes){0}, &message) == MESH_OK))
        diagnosis_read_name(message, false, name);
    else if (mesh_match(message, "{:event, %{}, ~b, _}", name) != MESH_OK)
        (void)mesh_match(message, "{:request, %{}, ~b, _}", name);
}

void diagnosis_note_method(struct coroutine *c, const char *callback, mesh_term message)
{
    mesh_bytes name = mesh_str(callback);
    if (message.len > 0)
        diagnosis_find_method(message, actor_is_typed(c->self.actor) && strcmp(callback, "handle_info") != 0, &name);
    c->diagnosis.method_len = (uint8_t)min_u64(name.len, sizeof c->diagnosis.method);
    memcpy(c->diagnosis.method, name.data, c->diagnosis.method_len);
    c->self.requests.notes |= NOTED_METHOD;
}

mesh_bytes diagnosis_method(const struct coroutine *c)
{
    return (mesh_bytes){c->diagnosis.method,
                        (c->self.requests.notes & NOTED_METHOD) != 0 ? c->diagnosis.method_len : 0};
}

/* ---- The cause ---- */

/* Starts recording a function's error in the running coroutine, and returns that. Returns NULL outside a process. */
static struct coroutine *diagnosis_begin(const char *function, int error)
{
    struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.actor == NULL)
        return NULL;
    c->diagnosis.is_reported =
        (c->self.requests.notes & NOTED_CAUSE) != 0 && c->diagnosis.is_reported && c->diagnosis.error == error;
    c->self.requests.notes |= NOTED_CAUSE;
    c->diagnosis.error = error;
    c->diagnosis.function = function;
    c->diagnosis.why[0] = '\0';
    return c;
}

OFF_PATH int diagnosis_explain(const char *function, int error, const char *format, ...)
{
    struct coroutine *c = diagnosis_begin(function, error);
    if (c != NULL)
        REASON_FORMAT(c->diagnosis.why, format);
    return error;
}

OFF_PATH bool diagnosis_adopt(const char *function, int error)
{
    struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.actor == NULL || (c->self.requests.notes & NOTED_CAUSE) == 0 ||
        c->diagnosis.error != error || c->diagnosis.function[0] != '\0')
        return false;
    c->diagnosis.function = function;
    return true;
}

/* Reports a hazard for the recorded error, and marks the error so that it causes no second report. */
static void diagnosis_report(struct coroutine *c, enum hazard hazard, mesh_log_field place, const char *detail)
{
    c->diagnosis.is_reported = true;
    hazard_report_in(c, hazard, place, detail);
}

static OFF_PATH int diagnosis_note_error(const char *function, int error, bool needs_durable)
{
    if (diagnosis_adopt(function, error))
        return error;
    struct coroutine *c = diagnosis_begin(function, error);
    if (c != NULL && error == MESH_ECONTEXT && callback_is_last(&c->self))
        diagnosis_report(c, HAZARD_WORK_IN_TERMINATE, log_name("function", mesh_str(function)), NULL);
    if (c == NULL || !needs_durable || c->self.actor->class->durable)
        return error;
    diagnosis_report(c, HAZARD_NOT_DURABLE, log_name("method", diagnosis_method(c)), function);
    return diagnosis_explain(function, error, "it needs a durable process: %s",
                             hazard_remedy(HAZARD_NOT_DURABLE, &actor_module(c->self.actor)->declared));
}

int diagnosis_result(const char *function, int rc)
{
    return rc == MESH_OK ? rc : diagnosis_note_error(function, rc, false);
}

int diagnosis_durable_result(const char *function, int rc)
{
    return rc == MESH_OK ? rc : diagnosis_note_error(function, rc, true);
}

int diagnosis_effect_result(const char *function, int rc)
{
    return scratch_note_effect(diagnosis_durable_result(function, rc));
}

int diagnosis_send_result(const char *function, int rc)
{
    return rc == MESH_OK ? rc : scratch_note_send(diagnosis_note_error(function, rc, false));
}

int diagnosis_refuse_unsent_fetch(const char *function)
{
    return scratch_note_effect(diagnosis_explain(
        function, MESH_ECONTEXT, "%s", "a forgotten process sends no fetch; forget it when the response arrives"));
}

static bool diagnosis_is_in_message(const struct coroutine *c, const void *address)
{
    return c->current != NULL && message_body_contains(c->current, address);
}

/* Whether an address may point into the current message, or into the scratch memory with copies of its strings. */
static bool diagnosis_is_input(const struct coroutine *c, const void *address)
{
    return diagnosis_is_in_message(c, address) || (c->scratch != NULL && arena_contains(c->scratch->memory, address));
}

bool diagnosis_may_quote(const void *at)
{
    const struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.actor == NULL)
        return state_pins_caller_capability() == NULL;
    return c->self.callback == IN_HANDLER && c->current != NULL && c->current->kind == MESSAGE_CALL &&
           diagnosis_is_in_message(c, at);
}

/* An empty id that the handler has read from its message is the sender's mistake, and is not reported. */
OFF_PATH int diagnosis_check_request(const mesh_request *r, int rc)
{
    struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.actor == NULL || r == NULL)
        return rc;
    const bool is_empty = rc == MESH_EBADID && r->id.len == 0 && !diagnosis_is_input(c, r->id.data);
    if ((is_empty || rc == MESH_EINVAL || rc == MESH_EBADTERM) && !c->diagnosis.is_reported)
        diagnosis_report(c, HAZARD_INVALID_REQUEST, log_name("to_module", mesh_str(r->module)), mesh_strerror(rc));
    return rc;
}

/* A missing capability may only mean that its last node has left. So it is reported only outside a cluster, or in a
 * test without faults. */
OFF_PATH int diagnosis_check_receiver(const mesh_request *r, int rc)
{
    struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.actor == NULL)
        return rc;
    const struct runtime *rt = c->self.runtime;
    const bool is_intact = rt->routing.take == NULL || (rt->simulation != NULL && !rt->simulation->has_faults);
    if (rc == MESH_ENOMODULE)
        diagnosis_report(c, HAZARD_UNKNOWN_MODULE, log_name("to_module", mesh_str(r->module)), NULL);
    else if (rc == MESH_ENOCAPABILITY && is_intact && !runtime_is_leaving(rt) && !ending_has_begun(rt, c->self.actor))
        diagnosis_report(c, HAZARD_UNKNOWN_MODULE, log_name("to_capability", mesh_str(r->capability)), NULL);
    return rc;
}

/* Dereferences bytes.data only if it points into a loaded binary, as a literal does. Other pointers may be invalid. */
void diagnosis_check_bytes(const struct coroutine *c, const char *member, mesh_bytes bytes)
{
    if (bytes.len == 0 && bytes.data != NULL && c->self.actor->class->is_checked &&
        dladdr(bytes.data, &(Dl_info){0}) != 0 && *(const char *)bytes.data != '\0')
        hazard_report_in(c, HAZARD_TEXT_AS_BYTES, log_name("member", mesh_str(member)), NULL);
}

void diagnosis_check_ignored(struct coroutine *c, bool has_changed)
{
    const struct diagnosis *d = &c->diagnosis;
    if ((c->self.requests.notes & (NOTED_CAUSE | NOTED_REFUSAL)) != NOTED_CAUSE || d->is_reported ||
        hazard_is_of_class(&actor_module(c->self.actor)->declared))
        return;
    const bool is_of_value = d->error == MESH_EBADID || d->error == MESH_EBADNAME || d->error == MESH_ETOOBIG;
    if (d->error == MESH_EINVAL || d->error == MESH_EBADTERM || d->error == MESH_ECONTEXT || d->error == MESH_ECYCLE ||
        d->error == MESH_ENOMODULE || (is_of_value && has_changed))
        diagnosis_report(c, HAZARD_IGNORED_ERROR, log_name("function", mesh_str(d->function)),
                         d->why[0] != '\0' ? d->why : mesh_strerror(d->error));
}

/* If the recorded error differs from rc, the callback has handled that error, so it is not kept as the cause. */
OFF_PATH void diagnosis_note_failure(struct coroutine *c, const char *callback, mesh_term message, int rc)
{
    if ((c->self.requests.notes & NOTED_CAUSE) == 0 || c->diagnosis.error != rc)
        c->diagnosis = (struct diagnosis){.error = c->self.reason.data == NULL ? rc : MESH_OK, .function = ""};
    diagnosis_note_method(c, callback, message);
    c->self.requests.notes |= NOTED_FAILURE;
}

const char *diagnosis_hint(int error, mesh_term reason)
{
    static const char *const hints[] = {
        [MESH_ENOMATCH] = "correct the pattern or the sender, or refuse a message that does not match",
        [MESH_ENOMODULE] = "correct the module's name, or register it on each node of that capability",
        [MESH_ENOCAPABILITY] = "correct the capability's name, or start a node that has it",
        [MESH_ECYCLE] = "use the process's own state directly, or make one call of the cycle a cast or a post",
        [MESH_EBADID] = "refuse an empty or overlong id before you use it",
        [MESH_EREFUSED] = "only a typed method can refuse; another handler replies {:error, reason}",
        [MESH_ENOROW] = "handle the missing row; in C++, use get in place of at"};
    if (mesh_match(reason, "{:cpp_exception, _}") == MESH_OK)
        return "catch the exception, or decline the message with mesh::refuse or mesh::roll_back";
    if (mesh_match(reason, "{:points_to_local_variable, _}") == MESH_OK)
        return "make a string with mesh_textf and a list with mesh_push, whose memory outlasts the method";
    if (mesh_match(reason, "{:refusal_not_returned, _}") == MESH_OK)
        return "write: return mesh_refusef(status, reason)";
    if (mesh_match(reason, "{:unknown_method, _}") == MESH_OK || mesh_match(reason, ":unknown_method") == MESH_OK)
        return "define the method, and list it in MESH_METHODS; one for live clients takes a mesh::client or a "
               "mesh::requester";
    return error > 0 && (size_t)error < sizeof hints / sizeof *hints && hints[error] != NULL ? hints[error] : "";
}

/* Whether a failure's reason says that the message had a string in place of its method. Such a string names no method,
 * and so may be data. */
static bool diagnosis_is_stray_string(mesh_term reason)
{
    (void)mesh_match(reason, "{:refused, ~t}", &reason);
    return mesh_match(reason, "{:unknown_method, ~b}", &(mesh_bytes){0}) == MESH_OK;
}

OFF_PATH void diagnosis_log(const struct coroutine *c, struct log_limit *limit, const char *text, mesh_term reason)
{
    const struct diagnosis *d = &c->diagnosis;
    const bool has_cause = (c->self.requests.notes & NOTED_FAILURE) != 0 && d->error != MESH_OK;
    const char *why = d->why[0] != '\0' ? d->why : mesh_strerror(d->error);
    struct actor *a = c->self.actor;
    char printed[512];
    struct logger *log = &c->self.runtime->log;
    if (!log_enabled(log, MESH_LOG_WARN) || !log_admit(log, limit, clock_now_ns(), MESH_LOG_WARN, text))
        return;
    mesh_log_field fields[] = {
        log_name("module", a->class->module_name),
        log_name("capability", a->class->capability_name),
        log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}),
        log_bytes("reason", mesh_str(mesh_inspect_text(reason, printed, sizeof printed))),
        log_name("method", diagnosis_is_stray_string(reason) ? mesh_str("") : diagnosis_method(c)),
        log_name("function", mesh_str(has_cause ? d->function : "")),
        log_bytes("why", mesh_str(has_cause ? why : "")),
        log_bytes("hint", mesh_str(diagnosis_hint(has_cause ? d->error : MESH_OK, reason)))};
    log_emit_filled(log, MESH_LOG_WARN, text, fields, sizeof fields / sizeof *fields);
}

void diagnosis_log_unknown_method(const struct coroutine *c)
{
    const struct class *class = c->self.actor->class;
    const struct simulation *test = c->self.runtime->simulation;
    if ((class->is_checked && class->reloadable) || (test != NULL && test->is_strict))
        diagnosis_log(c, &c->self.runtime->log_bad_values, "typed actor refused a message",
                      mesh_constant(":unknown_method"));
}
