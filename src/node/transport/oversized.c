/* Handling of oversized incoming messages. Only the receiver limits the size of replies and signals. A local or remote
 * process that waits for the message's effect gets an error, where the protocol allows:
 *
 *    erpc call                SPAWN_REPLY with the reason system_limit
 *    GenServer.call           DOWN with the reason toobig for the caller's monitor, which is also removed locally
 *    mesh_rpc                 {badrpc, toobig}
 *    reply to a local call    the call fails with the reason toobig
 *    exit reason              replaced with toobig
 *    a C node's call          MESH_ETOOBIG
 *    a C node's reply         MESH_ENOREPLY, because the call was handled; an error loses only its reason
 *    any other message        dropped and counted
 *
 * If a message is within the limit but the node had no room for it, the reason is system_limit instead of toobig. */
#include <assert.h>

#include "actor/runtime/classes.h"
#include "base/term/local_buf.h"
#include "net/distribution/net.h"
#include "net/remote/remote.h"
#include "node/core/calls/relay.h"
#include "node/core/wire/compact.h"
#include "node/core/wire/envelope.h"
#include "node/transport/junction.h"

static bool oversized_fail(struct junction_peer *p, struct worker *w, struct envelope *e)
{
    struct membership *m = p->junction->node->membership;
    assert(p->kind == CLUSTER_C && p->member != NULL);
    if (e->op == ENVELOPE_CALL)
        relay_reject(m, p->member, e->number, MESH_ETOOBIG);
    if (e->op == ENVELOPE_CAST)
        discard_message(&p->junction->node->runtime, NULL, CLASS_UNLISTED, DISCARD_CAST, DISCARD_LIMIT);
    if (e->op == ENVELOPE_REPLY) {
        e->error = e->error != MESH_OK ? e->error : MESH_ENOREPLY;
        e->value = (mesh_term){0};
        relay_handle_reply(p->member, w, e);
    }
    return e->op == ENVELOPE_CALL || e->op == ENVELOPE_CAST || e->op == ENVELOPE_REPLY;
}

bool oversized_handle_envelope(struct junction_peer *p, struct worker *w, mesh_term message)
{
    struct envelope e;
    return envelope_read((mesh_bytes){message.data, message.len}, message.len, &e) == MESH_OK &&
           oversized_fail(p, w, &e);
}

bool oversized_handle_compact(struct junction_peer *p, struct worker *w, mesh_bytes prefix)
{
    struct envelope e;
    if (compact_is_signal(prefix)) {
        const bool is_cast = *(const uint8_t *)prefix.data == COMPACT_SIGNAL_CAST;
        discard_message(&p->junction->node->runtime, NULL, CLASS_UNLISTED, is_cast ? DISCARD_CAST : DISCARD_INFO,
                        DISCARD_LIMIT);
        return true;
    }
    return compact_read_head(prefix, &e) == MESH_OK && oversized_fail(p, w, &e);
}

static void oversized_send(struct junction_peer *p, const struct control *c)
{
    (void)link_send_or_close(p->junction, mesh_str(net_link_peer(p->link)), c, SENDER_SERVICES, false);
}

static void oversized_refuse_spawn(struct junction_peer *p, const struct control *c)
{
    const struct control reply = {
        .kind = CONTROL_SPAWN_REPLY, .ref = c->ref, .to = c->from, .result = mesh_constant(":system_limit")};
    oversized_send(p, &reply);
}

static void oversized_refuse_call(struct junction_peer *p, const struct control *c, const struct service_call *call,
                                  mesh_term reason)
{
    const mesh_term watch = service_monitor_ref(call);
    const struct control down = {
        .kind = CONTROL_DOWN, .from = c->to, .to = call->from, .ref = watch, .message = reason};
    LOCAL_BUF(reply);
    if (watch.len > 0)
        oversized_send(p, &down);
    /* Only rpc gets a reply; other callers without a monitor time out. */
    else if (mesh_match(c->to, ":rex") == MESH_OK && mesh_build(&reply, "{:badrpc, ~t}", reason) == MESH_OK)
        service_reply_term(&p->junction->system.service, mesh_str(net_link_peer(p->link)), PIDS_SERVICES + SYSTEM_REX,
                           call, mesh_buf_term(&reply));
}

/* Replaces an oversized reply with a failure. Returns false for any other message. */
static bool oversized_fail_reply(const struct junction_peer *p, const struct control *c, struct control *instead,
                                 mesh_term reason, mesh_buf *buf)
{
    mesh_term tag;
    uint64_t number = 0;
    if (mesh_match(c->message, "{~t, _}", &tag) != MESH_OK ||
        !service_is_own(&p->junction->system.service, c->to, &number))
        return false;
    *instead = *c;
    if ((uint32_t)number == PIDS_CALLERS || (uint32_t)number == PIDS_ELIXIR) {
        const int rc = mesh_build(buf, "{~t, {:badrpc, ~t}}", tag, reason);
        instead->message = mesh_buf_term(buf);
        return rc == MESH_OK;
    }
    if (service_type(tag) != MESH_TYPE_REF)
        return false;
    instead->kind = CONTROL_DOWN;
    instead->ref = tag;
    instead->message = reason;
    return true;
}

bool oversized_replace(struct junction_peer *p, const struct control *c, bool is_oversized, struct control *instead,
                       mesh_buf *buf)
{
    const mesh_term reason = is_oversized ? mesh_constant(":toobig") : mesh_constant(":system_limit");
    struct service_call call;
    switch (c->kind) {
    case CONTROL_SPAWN:
        oversized_refuse_spawn(p, c);
        return false;
    case CONTROL_SEND:
    case CONTROL_SEND_NAME:
    case CONTROL_SEND_ALIAS:
        if (oversized_fail_reply(p, c, instead, reason, buf))
            return true;
        if (!service_is_call(c->message, &call)) {
            remote_discard(&p->junction->node->runtime, c->message, DISCARD_LIMIT);
            return false;
        }
        oversized_refuse_call(p, c, &call, reason);
        *instead = (struct control){.kind = CONTROL_DEMONITOR, .from = call.from, .to = c->to};
        instead->ref = service_monitor_ref(&call);
        return instead->ref.len > 0;
    default: /* an exit signal: replace its reason */
        *instead = *c;
        instead->message = reason;
        return true;
    }
}
