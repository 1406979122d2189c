/* Detects that a handler has failed because of a bad value from a client, such as an empty id.
 *
 * Such a failure refuses only that message, or one client could crash a process for all others. A durable process
 * undoes the step, and any other process keeps what the handler has changed. A durable handler can request the same
 * treatment with mesh_roll_back. */
#include "actor/runtime/process/callback.h"

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/json/annotation.h"
#include "base/term/local_buf.h"

/* Whether this error can only be caused by an invalid value. */
static bool bad_value_is_certain(int rc)
{
    return rc == MESH_ETOOBIG || rc == MESH_EBADID || rc == MESH_EBADNAME || rc == MESH_EBADJSON;
}

/* Returns the HTTP status for refusing a message whose handler returned rc, or 0 if the process should crash. A plain C
 * handler returns most errors in order to crash, but a typed method returns every error that it does not catch. */
static unsigned bad_value_status_of(struct actor *a, int rc)
{
    static const uint16_t statuses[] = {
        [MESH_EBADID] = 400,   [MESH_EBADNAME] = 400,   [MESH_EBADTERM] = 400, [MESH_EINVAL] = 400,
        [MESH_ENOMATCH] = 400, [MESH_ECYCLE] = 400,     [MESH_ENOROW] = 404,   [MESH_ETOOBIG] = 413,
        [MESH_ELIMIT] = 429,   [MESH_EBUSY] = 429,      [MESH_EBACKOFF] = 429, [MESH_ESUSPENDED] = 429,
        [MESH_EBADURL] = 400,  [MESH_EBADHEADER] = 400, [MESH_EEXISTS] = 409,  [MESH_ENOREPLY] = 500,
        [MESH_ECRASHED] = 500, [MESH_EINIT] = 500,      [MESH_EBADJSON] = 400, [MESH_EBADCRON] = 400,
        [MESH_ENOZONE] = 400};
    const bool is_listed = rc > 0 && (size_t)rc < sizeof statuses / sizeof *statuses;
    return is_listed && (bad_value_is_certain(rc) || actor_is_typed(a)) ? statuses[rc] : 0;
}

/* Builds the error reply for a client. It names only the error, since the full reason may hold private data. */
static bool bad_value_build_refusal(struct coroutine *c, int rc, mesh_buf *refusal)
{
    const mesh_term reason = payload_term(&c->self.reason);
    unsigned status = bad_value_status_of(c->self.actor, rc);
    const char *name =
        mesh_match(reason, ":join_data_too_large") == MESH_OK ? "join_data_too_large" : mesh_error_name(rc);
    if (rc == MESH_ECRASHED && status != 0 && c->self.reason.data != NULL) {
        const bool is_refused = mesh_match(reason, "{:refused, _}") == MESH_OK;
        name = is_refused ? "refused" : "bad_result";
        status = is_refused || mesh_match(reason, "{:bad_result, _}") == MESH_OK ? 400 : 0;
    }
    return status != 0 && mesh_build(refusal, "{:error, ~u, %{reason: ~s}}", status, name) == MESH_OK;
}

/* Builds the error reply for mesh_roll_back. It has an HTTP status only if the caller is a gateway client or route. */
static bool bad_value_build_roll_back(const struct coroutine *c, const struct message *m, mesh_buf *refusal)
{
    const unsigned status = c->self.requests.status;
    mesh_term reason;
    if (mesh_match(payload_term(&c->self.reason), "{:refused, ~t}", &reason) != MESH_OK)
        return false;
    if (status == 0 || !(m->client || ticket_wants_status(m)))
        return mesh_build(refusal, "{:error, ~t}", reason) == MESH_OK;
    return mesh_build(refusal, "{:error, ~u, ~t}", status, reason) == MESH_OK &&
           (m->client || annotation_set(refusal) == MESH_OK);
}

/* Whether to treat rc as caused by a client's invalid value, although m is not from a client: any message may relay
 * such a value. A process without clients usually crashes instead, which resets its state and timers. A fetch with
 * invalid arguments also only fails the message, because a crash would abort the process's open streams. */
static bool bad_value_is_passed_on(const struct coroutine *c, const struct message *m, int rc)
{
    struct actor *a = c->self.actor;
    const unsigned status = bad_value_status_of(a, rc);
    if ((m != NULL && m->conflict) || !actor_is_typed(a))
        return false;
    if (actor_has_clients(a))
        return status != 0 && status < 429; /* a status of 429 or above means a limit, or another process's failure */
    const bool has_fetches = actor_has_transfers(a) || (c->step != NULL && c->step->undo != NULL);
    const bool is_of_fetch = has_fetches && (rc == MESH_EEXISTS || rc == MESH_EBADURL || rc == MESH_EBADHEADER);
    return (bad_value_is_certain(rc) || is_of_fetch) && m != NULL && message_has_trait(m, IS_REQUEST) &&
           (a->class->durable || c->self.requests.access == ACCESS_READS);
}

bool bad_value_explains(struct coroutine *c, const struct message *m, int rc, mesh_buf *refusal)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const bool is_of_client =
        (m != NULL ? m->client : c->step->is_of_client) || (actor_has_clients(a) && rt->clients.handles_leave(a));
    if (c->self.requests.roll_back) {
        if (!a->class->durable || m == NULL || !bad_value_build_roll_back(c, m, refusal))
            return false;
        if (m->kind == MESSAGE_CALL) /* the caller gets the refusal, so nothing is logged */
            return true;
    } else if (is_of_client ? !bad_value_build_refusal(c, rc, refusal) : !bad_value_is_passed_on(c, m, rc)) {
        return false;
    }
    uint8_t space[MESSAGE_INLINE];
    const mesh_term reason = process_reason_of(c, rc, space);
    tracing_fail(c, rc, reason);
    diagnosis_log(c, &rt->log_bad_values, "handler failed; message refused", reason);
    return true;
}

bool bad_value_fail_message(struct coroutine *c, struct message *m, int rc)
{
    uint8_t space[MESSAGE_INLINE];
    LOCAL_BUF(refusal);
    /* A timer's handler often sets the next timer, and may have failed first. So crash: the restart sets one. */
    const bool ends_chain = m->kind == MESSAGE_INFO && m->from_timer && m->is_chained;
    if (ends_chain || !bad_value_explains(c, m, rc, &refusal))
        return false;
    /* Cancel a requested stop, unless the process was started only for a client that it has now refused. */
    if (!actor_is_tentative(c->self.actor) || actor_has_deferred(c->self.actor))
        c->self.requests.stop = false;
    c->self.requests.checkpoint = false;
    if (m->client)
        ticket_answer_on(c->self.runtime, c->worker, (mesh_from){m, ticket_value(m)}, mesh_buf_term(&refusal));
    else if (m->kind == MESSAGE_CALL)
        ticket_fail(c->self.runtime, c->worker, m, MESH_ECRASHED, process_reason_of(c, rc, space));
    payload_drop(&c->self.reason);
    return true;
}
