/* mesh_reply and mesh_replyf. They lie below node/api/ because typed actors reply through them. Any thread. */
#include <mesh/messages.h>
#include <mesh/process.h>

#include "actor/runtime/call/ticket.h"
#include "actor/runtime/handler/check_arguments.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "base/term/local_buf.h"
#include "base/util/hot_path.h"

static OFF_PATH int reply_check_and_send(mesh_from from, const uint8_t *data, size_t len, void *owner)
{
    const mesh_term value = {data, len, owner};
    const struct message *m = from.call;
    int rc = m == NULL ? MESH_EINVAL : check_term_argument(message_runtime(m), "mesh_reply", "value", value);
    if (rc != MESH_OK)
        return diagnosis_result("mesh_reply", rc);
    rc = ticket_answer(from, value);
    struct coroutine *c = coroutine_here();
    if (c == NULL || c->current != m || m->kind != MESSAGE_CALL ||
        ticket_value(c->current) != from.ticket - TICKET_OPEN)
        return rc; /* this is not the running call, the only one for which a late reply can be told from a second one */
    if (rc == MESH_EREPLIED && c->has_replied)
        hazard_report(c, HAZARD_SECOND_REPLY, NULL);
    c->has_replied = c->has_replied || rc == MESH_OK;
    return rc;
}

int mesh_reply(mesh_from from, mesh_term value)
{
    const struct message *m = from.call;
    const bool is_short = m != NULL && check_is_short(message_runtime(m), value);
    if (__builtin_expect(is_short && ticket_answer_fast(from, value.data, value.len) == MESH_OK, 1))
        return MESH_OK;
    return reply_check_and_send(from, value.data, value.len, value.owner);
}

int mesh_replyf_args(struct mesh_pattern *site, mesh_from from, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return rc == MESH_OK ? mesh_reply(from, mesh_buf_term(&buf)) : rc;
}
