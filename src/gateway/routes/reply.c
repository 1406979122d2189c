/* HTTP status codes and JSON bodies for error responses. */
#include "gateway/routes/reply.h"

#include <stdio.h>

#include "base/json/print.h"

/* Maps a library error to an HTTP status: 4xx for invalid requests and overload, 500 for a failure in the process, and
 * 502 to 504 for unavailable nodes and timeouts. */
static unsigned reply_status(int error)
{
    static const uint16_t statuses[] = {
        [MESH_OK] = 200,         [MESH_EINVAL] = 400,    [MESH_EBADTERM] = 400,
        [MESH_EBADNAME] = 400,   [MESH_EBADID] = 400,    [MESH_ENOTDURABLE] = 400,
        [MESH_EDENIED] = 403,    [MESH_ENOMODULE] = 404, [MESH_ENOCAPABILITY] = 404,
        [MESH_ENOROW] = 404,     [MESH_ETOOBIG] = 413,   [MESH_EBUSY] = 429,
        [MESH_ESUSPENDED] = 429, [MESH_ELIMIT] = 429,    [MESH_EBACKOFF] = 429,
        [MESH_ENOCLIENTS] = 501, [MESH_ELOST] = 502,     [MESH_ESTOPPING] = 503,
        [MESH_ESTOPPED] = 503,   [MESH_ENOQUORUM] = 503, [MESH_ENOMEM] = 503,
        [MESH_EMOVED] = 503,     [MESH_ENOTSAVED] = 503, [MESH_ETIMEOUT] = 504,
    };
    return (size_t)error < sizeof statuses / sizeof *statuses && statuses[error] != 0 ? statuses[error] : 500;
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
