/* Dispatcher for control messages, and the small services net_kernel, rex and the group leader. */
#include "net/otp/system.h"

#include <assert.h>

#include "base/term/local_buf.h"
#include "base/util/bytes.h"

static uint64_t system_number_of(const struct system *sys, unsigned which)
{
    return sys->config.first_pid + which;
}

static bool system_deliver(struct system *sys, mesh_bytes peer, const struct control *c)
{
    return sys->config.deliver(sys->config.context, peer, c);
}

/* ---- lifecycle --------------------------------------------------------------------------------------------------- */

/* Implements global:resolve_it(Method, Name, Pid, Pid2), which decides a name clash when partitions merge. The merging
 * node with the lower name calls it here, because Pid2 is a process of this node. If Pid2 no longer has the name, Pid
 * wins. */
static enum spawn_outcome system_resolve_it(void *context, const struct spawn_call *call, mesh_buf *result)
{
    struct system *sys = context;
    mesh_term method, name, a, b, incumbent;
    if (mesh_match(call->args, "[~t, ~t, ~t, ~t]", &method, &name, &a, &b) != MESH_OK ||
        service_type(a) != MESH_TYPE_PID || service_type(b) != MESH_TYPE_PID ||
        !global_is_member(sys->global, call->peer))
        return SPAWN_UNDEF;
    const bool clashes = global_whereis(sys->global, name, &incumbent) && mesh_term_equal(incumbent, b);
    const int rc = clashes ? global_resolve(sys->global, method, name, a, b, result) : mesh_put_term(result, a);
    return rc == MESH_OK ? SPAWN_RETURN : SPAWN_UNDEF;
}

void system_init(struct system *sys, const struct system_config *config)
{
    const struct spawn_function resolve = {"global", "resolve_it", 4, system_resolve_it, sys};
    *sys = (struct system){.config = *config};
    sys->service = (struct service){config->actions, config->context, config->creation, "", config->limits};
    memcpy(sys->service.self, config->self.data, config->self.len);
    sys->spawn = (struct spawn){.service = &sys->service,
                                .unlocked_table = config->unlocked_table,
                                .next_pid = config->next_pid,
                                .defer = config->defer,
                                .context = config->context};
    int rc = spawn_table_add(&sys->spawn.table, config->functions, config->function_count);
    rc = rc ? rc : spawn_table_add(&sys->spawn.table, &resolve, 1);
    assert(rc == MESH_OK);
    (void)rc;
    const struct global_config global = {.service = &sys->service,
                                         .server = system_number_of(sys, SYSTEM_SERVER),
                                         .locker = system_number_of(sys, SYSTEM_LOCKER),
                                         .registrar = system_number_of(sys, SYSTEM_REGISTRAR),
                                         .ref_word = config->ref_word,
                                         .seed = config->seed,
                                         .overlapping = config->overlapping,
                                         .deliver = config->deliver,
                                         .alive = config->alive,
                                         .is_protected = config->is_protected,
                                         .done = config->done,
                                         .context = config->context};
    sys->global = global_create(&global);
}

void system_fini(struct system *sys)
{
    global_destroy(sys->global);
    spawn_fini(&sys->spawn);
}

/* ---- small services ---------------------------------------------------------------------------------------------- */

static void system_to_net_kernel(struct system *sys, mesh_bytes peer, mesh_term message)
{
    struct service_call call;
    mesh_bytes node;
    if (!service_is_call(message, &call) || mesh_match(call.request, "{:is_auth, ~a}", &node) != MESH_OK)
        return;
    LOCAL_BUF(yes);
    const int built = mesh_build(&yes, ":yes");
    service_reply(&sys->service, peer, system_number_of(sys, SYSTEM_NET_KERNEL), &call, built, &yes);
}

/* Answers rpc:sbcast, whose caller waits for every node without a timeout. Returns false for any other message. */
static bool system_on_sbcast(struct system *sys, mesh_bytes peer, mesh_term message)
{
    const mesh_bytes self = service_self(&sys->service);
    struct control c = {.kind = CONTROL_SEND_NAME};
    if (mesh_match(message, "{~t, {:sbcast, ~t, ~t}}", &c.from, &c.to, &c.message) != MESH_OK ||
        service_type(c.from) != MESH_TYPE_PID)
        return false;
    LOCAL_BUF(reply);
    const bool delivered = service_type(c.to) == MESH_TYPE_ATOM && system_deliver(sys, peer, &c);
    const int built = delivered ? mesh_build(&reply, "{:rex, ~a, ~a}", self, self)
                                : mesh_build(&reply, "{:rex, ~a, {:nonexisting_name, ~t}}", self, c.to);
    service_send(&sys->service, peer, system_number_of(sys, SYSTEM_REX), c.from, built, &reply);
    return true;
}

static void system_to_rex(struct system *sys, mesh_bytes peer, mesh_term message)
{
    const uint64_t rex = system_number_of(sys, SYSTEM_REX);
    struct service_call call;
    mesh_term from, request;
    if (mesh_match(message, "{~t, :features_request}", &from) == MESH_OK && service_type(from) == MESH_TYPE_PID) {
        LOCAL_BUF(reply);
        const int built = mesh_build(&reply, "{:features_reply, ~a, [:erpc]}", service_self(&sys->service));
        service_send(&sys->service, peer, rex, from, built, &reply);
    } else if (service_is_call(message, &call)) {
        spawn_rex_call(&sys->spawn, peer, rex, &call);
    } else if (mesh_match(message, "{:\"$gen_cast\", ~t}", &request) == MESH_OK) {
        spawn_rex_cast(&sys->spawn, peer, request);
    } else if (!system_on_sbcast(sys, peer, message)) {
        spawn_rex_info(&sys->spawn, peer, rex, message);
    }
}

/* Answers a request of Erlang's I/O protocol and discards its output. The writer blocks until it receives a reply. */
static void system_to_leader(struct system *sys, mesh_bytes peer, mesh_term message)
{
    mesh_term from, as, request;
    if (mesh_match(message, "{:io_request, ~t, ~t, ~t}", &from, &as, &request) != MESH_OK ||
        service_type(from) != MESH_TYPE_PID)
        return;
    const bool output = mesh_match(request, "{:put_chars, _, _}") == MESH_OK ||
                        mesh_match(request, "{:put_chars, _, _, _, _}") == MESH_OK ||
                        mesh_match(request, "{:put_chars, _}") == MESH_OK;
    LOCAL_BUF(reply);
    const int built = output ? mesh_build(&reply, "{:io_reply, ~t, :ok}", as)
                             : mesh_build(&reply, "{:io_reply, ~t, {:error, :enotsup}}", as);
    service_send(&sys->service, peer, system_number_of(sys, SYSTEM_LEADER), from, built, &reply);
}

/* ---- dispatch ---------------------------------------------------------------------------------------------------- */

/* Returns the service with this name or pid, or SYSTEM_PIDS if there is none. */
static unsigned system_find_service(const struct system *sys, mesh_term to)
{
    uint64_t number;
    if (service_is_own(&sys->service, to, &number))
        return number - sys->config.first_pid < SYSTEM_PIDS ? (unsigned)(number - sys->config.first_pid) : SYSTEM_PIDS;
    if (mesh_match(to, ":net_kernel") == MESH_OK)
        return SYSTEM_NET_KERNEL;
    if (mesh_match(to, ":rex") == MESH_OK)
        return SYSTEM_REX;
    if (mesh_match(to, ":global_name_server") == MESH_OK)
        return SYSTEM_SERVER;
    return SYSTEM_PIDS;
}

/* Handles an unlink and acknowledges it immediately, so that the peer can link again. */
static void system_on_unlink(struct system *sys, mesh_bytes peer, const struct control *c, unsigned which)
{
    const struct control ack = {.kind = CONTROL_UNLINK_ACK, .id = c->id, .from = c->to, .to = c->from};
    if (!bytes_equal(service_node(c->to), service_self(&sys->service)))
        return; /* the target is not a local process */
    if (which == SYSTEM_PIDS)
        system_deliver(sys, peer, c);
    sys->service.actions->send(sys->service.context, peer, &ack);
}

void system_message(struct system *sys, mesh_bytes peer, const struct control *c, uint64_t now_ms)
{
    uint64_t number;
    if (c->kind == CONTROL_SPAWN) {
        spawn_request(&sys->spawn, peer, c);
        return;
    }
    const unsigned which = system_find_service(sys, c->to);
    switch (c->kind) {
    case CONTROL_SEND:
    case CONTROL_SEND_NAME:
    case CONTROL_SEND_ALIAS:
        if (which == SYSTEM_NET_KERNEL)
            system_to_net_kernel(sys, peer, c->message);
        else if (which == SYSTEM_REX)
            system_to_rex(sys, peer, c->message);
        else if (which == SYSTEM_LEADER)
            system_to_leader(sys, peer, c->message);
        else if (which != SYSTEM_PIDS)
            global_message(sys->global, peer, c->message, now_ms);
        else
            system_deliver(sys, peer, c);
        break;
    case CONTROL_MONITOR:
    case CONTROL_LINK:
        /* Services live as long as the node, so monitors and links on them need not be tracked. */
        if (which == SYSTEM_PIDS && !system_deliver(sys, peer, c))
            service_noproc(&sys->service, peer, c);
        break;
    case CONTROL_DEMONITOR:
        if (!service_is_own(&sys->service, c->to, &number) || !spawn_abandon(&sys->spawn, peer, number, c->ref))
            system_deliver(sys, peer, c);
        break;
    case CONTROL_UNLINK:
        system_on_unlink(sys, peer, c, which);
        break;
    case CONTROL_GROUP_LEADER:
        break;
    default:
        if (which == SYSTEM_SERVER && c->kind == CONTROL_DOWN)
            global_monitor_down(sys->global, c, now_ms);
        else if (which == SYSTEM_PIDS)
            system_deliver(sys, peer, c);
        break;
    }
}

void system_peer_up(struct system *sys, mesh_bytes peer, enum system_peer kind, uint64_t now_ms)
{
    global_monitor_names(sys->global, peer);
    if (kind != SYSTEM_HIDDEN)
        global_peer_up(sys->global, peer, kind == SYSTEM_MESH, now_ms);
}

void system_peer_down(struct system *sys, mesh_bytes peer, uint64_t now_ms)
{
    spawn_peer_down(&sys->spawn, peer);
    global_peer_down(sys->global, peer, now_ms);
}

void system_tick(struct system *sys, uint64_t now_ms)
{
    global_tick(sys->global, now_ms);
}
