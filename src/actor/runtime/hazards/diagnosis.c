/* The method and the cause of a callback's failure: see diagnosis.h. */
#include "actor/runtime/hazards/diagnosis.h"

#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/runtime.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "base/util/threads/simulation.h"

/* ---- The method ---- */

/* Sets *name to the atom that a message is, or begins with. Only in a typed call is a string a name, and not data. */
static void diagnosis_read_name(mesh_term message, bool takes_string, mesh_bytes *name)
{
    mesh_reader r = mesh_reader_of(message);
    uint32_t count = 1;
    if (mesh_read_tuple(&r, &count) != MESH_OK)
        (void)mesh_read_list(&r, &count);
    if (count > 0 && mesh_read_atom_named(&r, "nil") != MESH_OK && mesh_read_atom(&r, name) != MESH_OK && takes_string)
        (void)mesh_read_binary(&r, name);
}

/* Reminders and fetches carry the program's message, and the calls of clients have a name. */
static void diagnosis_find_method(mesh_term message, bool takes_string, mesh_bytes *name)
{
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

/* Begins the record of an error. Returns NULL outside a process. */
static struct coroutine *diagnosis_begin(const char *function, int error)
{
    struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.actor == NULL)
        return NULL;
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

static OFF_PATH int diagnosis_note_error(const char *function, int error, bool needs_durable)
{
    const struct coroutine *c = diagnosis_begin(function, error);
    if (c != NULL && error == MESH_ECONTEXT && callback_is_last(&c->self))
        hazard_report_in(c, HAZARD_WORK_IN_TERMINATE, log_name("function", mesh_str(function)), NULL);
    if (c == NULL || !needs_durable || c->self.actor->class->durable)
        return error;
    hazard_report(c, HAZARD_NOT_DURABLE, function);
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

/* The callback has handled a recorded error that is not its result. */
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
        [MESH_ENOROW] = "handle the missing row; in C++, use get in place of at"};
    if (mesh_match(reason, "{:cpp_exception, _}") == MESH_OK)
        return "catch the exception, or decline the message with mesh::refuse or mesh::roll_back";
    if (mesh_match(reason, "{:unknown_method, _}") == MESH_OK || mesh_match(reason, ":unknown_method") == MESH_OK)
        return "define the method, and list it in MESH_METHODS; one for live clients takes a mesh::client or a "
               "mesh::requester";
    return error > 0 && (size_t)error < sizeof hints / sizeof *hints && hints[error] != NULL ? hints[error] : "";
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
    mesh_log_field fields[] = {log_name("module", a->class->module_name),
                               log_name("capability", a->class->capability_name),
                               log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}),
                               log_bytes("reason", mesh_str(mesh_inspect_text(reason, printed, sizeof printed))),
                               log_name("method", diagnosis_method(c)),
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
