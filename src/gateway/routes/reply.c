/* HTTP status codes and JSON bodies for error responses. */
#include "gateway/routes/reply.h"

#include <stdio.h>

#include "base/json/print.h"

/* Maps a library error to an HTTP status: 4xx for invalid requests and overload, 500 for a failure in the process, and
 * 502 to 504 for unavailable nodes and timeouts. */
static unsigned reply_status(int error)
{
    switch (error) {
    case MESH_OK:
        return 200;
    case MESH_EINVAL:
    case MESH_EBADTERM:
    case MESH_EBADNAME:
    case MESH_EBADID:
    case MESH_ENOTDURABLE:
        return 400;
    case MESH_EDENIED:
        return 403;
    case MESH_ENOMODULE:
    case MESH_ENOCAPABILITY:
    case MESH_ENOROW:
        return 404;
    case MESH_ETOOBIG:
        return 413;
    case MESH_EBUSY:
    case MESH_ESUSPENDED:
    case MESH_ELIMIT:
    case MESH_EBACKOFF:
        return 429;
    case MESH_ENOCLIENTS:
        return 501;
    case MESH_ELOST:
        return 502;
    case MESH_ESTOPPING:
    case MESH_ESTOPPED:
    case MESH_ENOQUORUM:
    case MESH_ENOMEM:
    case MESH_EMOVED:
    case MESH_ENOTSAVED:
        return 503;
    case MESH_ETIMEOUT:
        return 504;
    default:
        return 500;
    }
}

void refusal_make(struct http_refusal *refusal, unsigned status, const char *name, const char *message)
{
    refusal->status = status;
    refusal->name = name;
    snprintf(refusal->message.text, sizeof refusal->message.text, "%s", message);
}

void refusal_set(struct http_refusal *refusal, int error, const char *message)
{
    refusal_make(refusal, reply_status(error), mesh_error_name(error),
                 message != NULL && message[0] != '\0' ? message : mesh_strerror(error));
}

static const char reply_long_poll[] = "HTTP_LONGPOLL";

void refusal_make_long_poll(struct http_refusal *refusal)
{
    refusal_make(refusal, 404, reply_long_poll,
                 "Mesh has no long polling, so this client stays disconnected: remove its option longPollFallbackMs");
}

int refusal_write(const struct http_refusal *refusal, mesh_term reason, bool is_plain, mesh_buf *out)
{
    if (refusal->name == reply_long_poll)
        return JSON_PUT_LINE(out, "%{error: ~s, message: ~s, status: ~s}", refusal->name, refusal->message.text,
                             refusal->message.text);
    if (reason.len > 0 && JSON_PUT_LINE(out, "%{error: ~s, message: ~s, reason: {~a, ~t}}", refusal->name,
                                        refusal->message.text, is_plain ? "plain" : "term", reason) == MESH_OK)
        return MESH_OK;
    return JSON_PUT_LINE(out, "%{error: ~s, message: ~s}", refusal->name, refusal->message.text);
}
