/* The functions for calls that wait for a deferred reply, and those behind mesh_answer and mesh_refuse_callf. */
#include <mesh/actor.h>
#include <mesh/cpp_support.h>

#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/process_admit.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/term/fields/fields.h"
#include "base/term/local_buf.h"

bool mesh_is_waiting(mesh_from from)
{
    return ticket_is_waiting(from);
}

int mesh_allow_repeat(mesh_process *self)
{
    if (self == NULL || self->actor == NULL)
        return MESH_EINVAL;
    struct message *m = self->callback == IN_HANDLER ? self->coroutine->current : NULL;
    if (m == NULL || m->kind != MESSAGE_CALL || message_is_post(m))
        return MESH_OK;
    const int rc = m->handed ? process_copy_init_arg(self->coroutine->worker, m) : MESH_OK;
    if (rc == MESH_OK)
        deferred_reply_allow_repeat(self->actor, m);
    return rc;
}

/* A value that cannot be sent fails the running method, since the program need not check the result. */
static int api_waiting_result(const char *function, int rc)
{
    return rc == MESH_OK || rc == MESH_EREPLIED ? MESH_OK : scratch_note_send(diagnosis_result(function, rc));
}

int mesh_answer_frame(mesh_handle_ handle, const mesh_frame_ *frame)
{
    const mesh_field *row = &frame->method->result;
    struct fields_fault fault;
    mesh_reason why;
    LOCAL_BUF(value);
    int rc = frame->is_unfit ? fields_fail(&fault, MESH_EINVAL, "an integer does not fit the result") : MESH_OK;
    if (rc == MESH_OK && row->kind != MESH_FIELD_END_)
        rc = fields_write_value(row, frame->result, &value, &fault);
    if (fields_explain(&fault, rc, &why) != MESH_OK)
        return scratch_note_send(diagnosis_explain("mesh_answer", rc, "%s", why.text));
    const mesh_term term = value.len > 0 ? mesh_buf_term(&value) : (mesh_term){0};
    if (handle.caller == MESH_CALLER_CLIENT_)
        rc = mesh_cpp_reply_to_client(NULL, &handle.from, MESH_CPP_ACCEPTS, term);
    else
        rc = mesh_reply(handle.from, term.len > 0 ? term : mesh_constant(":ok"));
    return api_waiting_result("mesh_answer", rc);
}

int mesh_refuse_callf_args(struct mesh_pattern *site, mesh_handle_ handle, int status, const char *pattern,
                           const mesh_arg *args, size_t count)
{
    LOCAL_BUF(reason);
    int rc = mesh_build_compiled(site, NULL, &reason, pattern, args, count);
    if (rc == MESH_OK && ticket_is_waiting(handle.from))
        rc = (handle.caller == MESH_CALLER_CLIENT_ ? mesh_cpp_reply_to_client : mesh_cpp_refuse_with_status)(
            NULL, &handle.from, status >= 400 && status <= 599 ? status : 0, mesh_buf_term(&reason));
    return api_waiting_result("mesh_refuse_callf", rc);
}
