/* Outgoing remote function calls, sent as a gen_call to the peer's rex process, which all OTP versions support.
 *
 *    request  {'$gen_call', {Pid, N}, {call, Module, Function, Args, user}}
 *    reply    {N, Value}, or {N, {badrpc, Reason}}
 *
 * `user` gives the function its own node's group leader. With one on this node, OTP's logger would drop its events.
 *
 * A call to the local node uses the same messages, so it reaches only the remotely callable functions. */
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "node/otp/services.h"

/* A pending call on the waiting thread's stack. In junction->calls, under junction->lock. */
struct rpc_call {
    struct list in;
    const char *target;
    uint32_t number;
    bool ended;
    int error;
    mesh_buf *value;
};

static struct rpc_call *rpc_find(struct junction *j, mesh_bytes target, uint32_t number)
{
    LIST_FOR_EACH (struct rpc_call, call, &j->calls, in)
        if (call->number == number && bytes_equal_text(target, call->target))
            return call;
    return NULL;
}

static void rpc_end(struct junction *j, struct rpc_call *call, int error)
{
    list_unlink(&call->in);
    call->ended = true;
    call->error = error;
    pthread_cond_broadcast(&j->changed);
}

bool rpc_read(uint64_t pid, mesh_term message, bool *ok, mesh_term *value)
{
    int64_t tag;
    mesh_term result;
    if (mesh_match(message, "{~i, ~t}", &tag, &result) != MESH_OK || tag != (int64_t)(pid >> 32))
        return false;
    *ok = mesh_match(result, "{:badrpc, ~t}", value) != MESH_OK;
    if (*ok)
        *value = result;
    return true;
}

void rpc_on_reply(struct junction *j, mesh_bytes peer, uint64_t number, mesh_term message)
{
    mesh_term value;
    bool ok;
    if (!rpc_read(number, message, &ok, &value))
        return;
    pthread_mutex_lock(&j->lock);
    struct rpc_call *call = rpc_find(j, peer, (uint32_t)(number >> 32));
    if (call != NULL) {
        int rc = mesh_put_term(call->value, value);
        rpc_end(j, call, rc != MESH_OK ? rc : ok ? MESH_OK : MESH_ECRASHED);
    }
    pthread_mutex_unlock(&j->lock);
}

void rpc_fail(struct junction *j, const char *name, int error)
{
    pthread_mutex_lock(&j->lock);
    LIST_FOR_EACH_SAFE (struct rpc_call, call, &j->calls, in)
        if (name == NULL || strcmp(call->target, name) == 0)
            rpc_end(j, call, error);
    pthread_mutex_unlock(&j->lock);
}

int rpc_write(struct junction *j, uint64_t pid, const char *module, const char *function, mesh_term args, mesh_buf *out)
{
    LOCAL_BUF(from);
    const int rc = service_put_pid(&j->system.service, &from, pid);
    return rc ? rc
              : mesh_build(out, "{:\"$gen_call\", {~t, ~i}, {:call, ~a, ~a, ~t, :user}}", mesh_buf_term(&from),
                           (int64_t)(pid >> 32), mesh_str(module), mesh_str(function), args);
}

/* Sends a request to rex. link is NULL for the local node. */
static int rpc_send_call(struct junction *j, struct net_link *link, uint32_t number, mesh_term message,
                         bool housekeeping, uint32_t wait_ms)
{
    LOCAL_BUF(from);
    int rc = service_put_pid(&j->system.service, &from, (uint64_t)number << 32 | PIDS_CALLERS);
    const struct control c = {
        .kind = CONTROL_SEND_NAME, .from = mesh_buf_term(&from), .to = mesh_constant(":rex"), .message = message};
    if (rc == MESH_OK && link != NULL)
        rc = link_send_control(link, &c, SENDER_SERVICES, SEND_CALL, housekeeping, wait_ms);
    else if (rc == MESH_OK)
        services_message(j, mesh_str(j->node->runtime.name), &c);
    return rc == MESH_ENOPROCESS ? MESH_ELOST : rc;
}

/* Waits for the reply, unless sending has failed with the error rc. The call has left the list on return. */
static int rpc_await(struct junction *j, struct rpc_call *call, int rc, uint64_t until_ns)
{
    pthread_mutex_lock(&j->lock);
    while (!call->ended && rc == MESH_OK)
        rc = junction_wait(j, until_ns);
    if (!call->ended)
        rpc_end(j, call, rc);
    pthread_mutex_unlock(&j->lock);
    return call->error;
}

static uint32_t rpc_left_ms(uint64_t until_ns)
{
    const uint64_t now_ns = clock_now_ns();
    return until_ns > now_ns ? (uint32_t)((until_ns - now_ns + 999999) / 1000000) : 1;
}

/* Connects to target. *link is a counted reference, or NULL for the local node. */
static int rpc_connect(struct junction *j, const char *target, uint32_t timeout_ms, struct net_link **link)
{
    *link = NULL;
    if (strcmp(target, j->node->runtime.name) == 0)
        return MESH_OK;
    int rc = junction_connect(j, target, timeout_ms);
    if (rc == MESH_OK)
        *link = net_find(j->net, mesh_str(target));
    return rc == MESH_OK && *link == NULL ? MESH_ELOST : rc;
}

int junction_rpc(struct junction *j, const char *target, const char *module, const char *function, mesh_term args,
                 uint32_t timeout_ms, mesh_buf *value)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    const bool housekeeping = strcmp(module, "mesh_admin") == 0; /* a node also asks its peers while it stops */
    struct rpc_call call = {.target = target, .value = value};
    struct net_link *link;
    int rc = rpc_connect(j, target, timeout_ms, &link);
    if (rc != MESH_OK)
        return rc;
    pthread_mutex_lock(&j->lock);
    call.number = ++j->last_call;
    list_append(&j->calls, &call.in);
    bool stopping = j->stopping;
    pthread_mutex_unlock(&j->lock);
    LOCAL_BUF(message);
    rc = stopping ? MESH_ESTOPPING
                  : rpc_write(j, (uint64_t)call.number << 32 | PIDS_CALLERS, module, function, args, &message);
    if (rc == MESH_OK)
        rc = rpc_send_call(j, link, call.number, mesh_buf_term(&message), housekeeping, rpc_left_ms(until_ns));
    if (link != NULL)
        net_link_release(link);
    return rpc_await(j, &call, rc, until_ns);
}
