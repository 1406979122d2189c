/* Forwarding of deadlock probes between C nodes, when a chain of waiting calls (actor/runtime/call/deadlock.h) crosses
 * nodes.
 *
 * A probe is routed to the callee's node like a request. If a request would have to wait for its shard, the probe is
 * dropped instead, because its sender probes again. */
#include "node/core/calls/probes.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "node/core/calls/relay.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/wire/probe_message.h"

enum { PROBES_HOPS_MAX = 4 }; /* the most times that a probe is forwarded in search of one process */

/* Sends a probe to a peer. Errors are ignored, since a lost probe is repeated. */
static void probes_transmit(struct node_link *to, const struct probe_message *message)
{
    LOCAL_BUF(out);
    struct block *block = NULL;
    if (probe_message_write(message, &out) == MESH_OK)
        block = block_copy(out.data, out.len);
    if (block != NULL) {
        (void)to->m->transport.ops->send(to->peer, (mesh_bytes){block->bytes, out.len}, block,
                                         (struct send_options){0});
        block_release(block);
    }
}

void probes_send(void *context, const struct class *class, mesh_bytes id, const struct deadlock_probe *q)
{
    struct membership *m = context;
    if (q->hops >= PROBES_HOPS_MAX)
        return;
    struct node_link *to = relay_find_link(m, class, id);
    if (to == NULL)
        return;
    struct probe_message message = {
        .capability = class->capability_name, .module = class->module_name, .id = id, .probe = *q};
    message.probe.hops++;
    probes_transmit(to, &message);
    link_drop(to);
}

void probes_send_to_server(void *context, const struct route *r, const struct deadlock_probe *q)
{
    struct membership *m = context;
    const struct remote_hooks *remote = &m->runtime->remote;
    const mesh_pid *pid = r->server->pid;
    struct node_link *to = pid != NULL && remote->put_call_id != NULL ? relay_find_node(m, mesh_str(pid->node)) : NULL;
    if (to == NULL)
        return;
    struct probe_message message = {.server = pid->number};
    LOCAL_BUF(call_id);
    message.probe = *q;
    if (remote->put_call_id(remote->context, r->remote_call, &call_id) == MESH_OK) {
        message.call_id = mesh_buf_term(&call_id);
        probes_transmit(to, &message);
    }
    link_drop(to);
}

static void probes_follow_to_server(struct runtime *rt, const struct probe_message *message)
{
    const struct remote_hooks *remote = &rt->remote;
    uint64_t from = 0, ref = 0;
    if (remote->find_call_monitor == NULL || !remote->find_call_monitor(remote->context, message->call_id, &from, &ref))
        return;
    struct deadlock_probe *q = must_calloc(1, sizeof *q);
    *q = message->probe;
    q->from = from;
    q->ref = ref;
    deadlock_follow_to(rt, message->server, q);
}

static void probes_follow(struct membership *m, const struct probe_message *message)
{
    struct class *class;
    if (relay_find_class(m, message->module, message->capability, &class) != MESH_OK)
        return;
    struct deadlock_probe *q = must_calloc(1, sizeof *q);
    *q = message->probe;
    deadlock_follow(m->runtime, class, message->id, q);
}

int probes_receive(struct node_link *from, mesh_bytes bytes)
{
    struct probe_message message;
    int rc = probe_message_read(bytes, &message);
    if (rc != MESH_OK)
        return rc;
    if (message.server != 0)
        probes_follow_to_server(from->m->runtime, &message);
    else
        probes_follow(from->m, &message);
    return MESH_OK;
}
