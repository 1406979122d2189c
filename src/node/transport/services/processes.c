/* Connects remote process support (net/remote/remote.h) to the network links.
 *
 * A plain message to a pid bypasses the services and their lock. Messages to names, and signals that may need a noproc
 * reply, go through the services. */
#include "actor/runtime/scheduler/thread_slot.h"
#include "net/groups/groups.h"
#include "net/remote/remote.h"
#include "node/core/leaving.h"
#include "node/services/rights.h"
#include "node/storage/find.h"
#include "node/transport/services/services.h"

static int processes_on_send(void *context, mesh_bytes peer, const struct control *message, uint64_t sender)
{
    return link_send_or_close(context, peer, message, sender != 0 ? sender : SENDER_SERVICES,
                              sender == PIDS_GROUPS || control_is_relation(message->kind));
}

static bool processes_on_admit(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank)
{
    struct net_link *link = net_find(((struct junction *)context)->net, peer);
    if (link == NULL)
        return true;
    const bool is_admitted = net_admit(link, bytes, rank);
    net_link_release(link);
    return is_admitted;
}

static bool processes_on_may_call(void *context, mesh_bytes peer, mesh_bytes capability)
{
    const struct junction *j = context;
    return rights_may_call(j->node->rights, peer, capability);
}

static bool processes_on_enter_call(void *context)
{
    return leaving_begin_rpc(((struct junction *)context)->node);
}

static void processes_on_leave_call(void *context)
{
    leaving_end_rpc(((struct junction *)context)->node);
}

void processes_begin(struct junction *j)
{
    const struct remote_ops ops = {.send = processes_on_send,
                                   .admit = processes_on_admit,
                                   .connect = link_dial,
                                   .on_exit = services_on_exit,
                                   .may_call = processes_on_may_call,
                                   .find = find_serve,
                                   .enter_call = processes_on_enter_call,
                                   .leave_call = processes_on_leave_call};
    j->node->remote = remote_create(&j->node->runtime, &ops, j, NULL);
}

void processes_become_visible(struct junction *j, const char *pubsub)
{
    const struct groups_transport transport = {processes_on_send, link_disconnect, j};
    groups_connect(j->node->groups, &transport, pubsub);
}

bool processes_deliver(struct junction *j, mesh_bytes peer, const struct control *message)
{
    uint64_t number = 0;
    const bool is_own = service_is_own(&j->system.service, message->to, &number);
    if ((!is_own || (uint32_t)number == PIDS_GROUPS || number == PIDS_TOPICS) &&
        groups_deliver(j->node->groups, thread_slot_current()->worker, peer, is_own ? number : 0, message))
        return true;
    if (message->kind == CONTROL_SEND && is_own) {
        if ((uint32_t)number == PIDS_CALLERS)
            rpc_on_reply(j, peer, number, message->message);
        else if ((uint32_t)number == PIDS_ELIXIR)
            elixir_message(j, number, message->message);
        if ((uint32_t)number == PIDS_CALLERS || (uint32_t)number == PIDS_ELIXIR)
            return true;
    }
    return remote_deliver(j->node->remote, thread_slot_current()->worker, peer, message);
}

bool processes_try_deliver(struct junction *j, mesh_bytes peer, const struct control *message)
{
    uint64_t number;
    return message->kind == CONTROL_SEND && service_is_own(&j->system.service, message->to, &number) &&
           ((uint32_t)number >= PIDS_GROUPS || number == PIDS_CLIENT) && processes_deliver(j, peer, message);
}
