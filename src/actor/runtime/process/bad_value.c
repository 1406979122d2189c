/* Detects that a handler has failed because of a bad value from a client, such as an empty id.
 *
 * The client gets a refusal with an HTTP status, and the failure counts as no crash. Even a plain process survives it,
 * or one client could crash a process for all others. mesh_roll_back requests the same treatment. */
#include "actor/runtime/process/bad_value.h"

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/failure.h"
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

/* Returns the HTTP status for refusing a client whose handler returned rc, or 0 if its value is not to blame. A plain C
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
    } else if (!is_of_client || !bad_value_build_refusal(c, rc, refusal)) {
        return false;
    }
    uint8_t space[MESSAGE_INLINE];
    const mesh_term reason = process_reason_of(c, rc, space);
    tracing_fail(c, rc, reason);
    diagnosis_log(c, &rt->log_bad_values, "handler failed; message refused", reason);
    return true;
}
