/* A simulated BEAM node with live clients: see beam.h. A client's pid and reference carry its index, and the tag of a
 * call is `:join`, or the number of a push. */
#include "simulated/property/product/beam.h"

#include "actor/live/clients.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "net/remote/remote_state.h"
#include "node/core/node.h"

#define BEAM "beam@test"

static int (*send_to_c_node)(void *context, mesh_bytes peer, const struct control *message, uint64_t sender);
static bool (*admit_to_c_node)(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank);

static struct push {
    mesh_done_fn done;
    void *context;
} pushes[OPS_MAX];
static uint32_t push_count; /* the number of pushes in all seeds so far */

static mesh_pid pid_of(const struct client *c)
{
    return (mesh_pid){.number = c->index, .creation = 1, .node = BEAM};
}

static mesh_ref ref_of(const struct client *c)
{
    return (mesh_ref){.count = 1, .words = {c->index}, .creation = 1, .node = BEAM};
}

/* ---- From the C nodes ---- */

static int error_named(mesh_bytes name)
{
    char text[SERVICE_ERROR_SIZE];
    for (int error = 1; error < MESH_ERROR_SLOTS; error++)
        if (error != MESH_EMOVED && bytes_equal(name, service_error(error, text)))
            return error;
    run_fail("a BEAM client gets an unknown error");
}

/* Converts the reply that a BEAM client gets for a push back into the handler's reply, and completes the push. */
static void on_pushed(const struct push *push, mesh_term value)
{
    mesh_term status, reason;
    mesh_bytes name;
    LOCAL_BUF(refusal);
    if (mesh_match(value, "{:error, {:refused, ~t, ~t}}", &status, &reason) == MESH_OK) {
        EXPECT_OK(mesh_match(status, "nil") == MESH_OK ? mesh_build(&refusal, "{:error, ~t}", reason)
                                                       : mesh_build(&refusal, "{:error, ~t, ~t}", status, reason));
        value = mesh_buf_term(&refusal);
    } else if (mesh_match(value, "{:error, ~a}", &name) == MESH_OK) {
        push->done(push->context, error_named(name), NULL);
        return;
    }
    push->done(push->context, MESH_OK, &(mesh_result){.value = value});
}

static void on_message(struct client *c, mesh_term message)
{
    mesh_term value;
    mesh_bytes name;
    uint32_t push;
    if (mesh_match(message, "{~u, ~t}", &push, &value) == MESH_OK) {
        on_pushed(&pushes[push], value);
    } else if (c->has_left) {
        return;
    } else if (mesh_match(message, "{:join, {:ok, ~t}}", &value) == MESH_OK) {
        run_note(USES_BEAM_CLIENTS);
        browsers_on_joined(c, value);
    } else if (mesh_match(message, "{:mesh_event, _, ~b, ~t}", &name, &value) == MESH_OK) {
        browsers_on_event(c, name, value);
    } else if (mesh_match(message, "{:mesh_ended, _, {:lost, ~a}}", &name) == MESH_OK) {
        EXPECT(c->state == CLIENT_LISTENS, "the join op%u is lost before its reply", c->op->number);
        browsers_on_ended(c, MESH_JOIN_LOST, error_named(name));
    } else {
        EXPECT_OK(mesh_match(message, "{:join, {:error, ~t}}", &value));
        browsers_on_ended(c, MESH_JOIN_REFUSED,
                          mesh_match(value, "~a", &name) == MESH_OK ? error_named(name) : MESH_OK);
    }
}

static int on_send(void *context, mesh_bytes peer, const struct control *message, uint64_t sender)
{
    mesh_pid to = {.number = 0};
    if (!bytes_equal_text(peer, BEAM))
        return send_to_c_node(context, peer, message, sender);
    EXPECT_OK(mesh_match(message->to, "~p", &to));
    struct client *c = browsers_at((uint32_t)to.number);
    if (message->kind == CONTROL_MONITOR)
        EXPECT_OK(mesh_match(message->ref, "~r", &c->monitor));
    else if (message->kind == CONTROL_SEND)
        on_message(c, message->message);
    return MESH_OK;
}

static bool on_admit(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank)
{
    if (!bytes_equal_text(peer, BEAM))
        return admit_to_c_node(context, peer, bytes, rank);
    return !run.has[FAULT_SLOW_LINK] || run.phase != PHASE_FAULTS || !run_one_in(12);
}

void beam_connect(struct node *node)
{
    if (run.has[USES_STANDALONE])
        return;
    struct remote_ops *ops = &node->handle->remote->ops;
    send_to_c_node = ops->send;
    admit_to_c_node = ops->admit;
    ops->send = on_send;
    ops->admit = on_admit;
}

/* ---- To the C nodes ---- */

static void send_to_mesh(const struct client *c, const mesh_buf *message)
{
    const struct control control = {
        .kind = CONTROL_SEND_NAME, .to = mesh_constant(":mesh"), .message = mesh_buf_term(message)};
    EXPECT(remote_deliver(c->node->handle->remote, NULL, mesh_str(BEAM), &control), "a node has no server");
}

void beam_join(struct client *c, const mesh_request *to)
{
    const mesh_pid pid = pid_of(c);
    const mesh_ref ref = ref_of(c);
    LOCAL_BUF(message);
    EXPECT_OK(mesh_build(&message, "{:\"$gen_call\", {~p, :join}, {:join, ~r, ~a, ~a, ~b, ~t, %{timeout: ~u}}}", &pid,
                         &ref, to->capability, to->module, to->id, to->payload, to->timeout_ms));
    send_to_mesh(c, &message);
}

void beam_push(const struct client *c, const mesh_request *to, mesh_done_fn done, void *context)
{
    const mesh_pid pid = pid_of(c);
    const mesh_ref ref = ref_of(c);
    const uint32_t number = push_count++ % OPS_MAX;
    LOCAL_BUF(message);
    pushes[number] = (struct push){done, context};
    EXPECT_OK(mesh_build(&message, "{:\"$gen_call\", {~p, ~u}, {:push, ~r, \"do\", ~t, %{timeout: ~u}}}", &pid, number,
                         &ref, to->payload, to->timeout_ms));
    send_to_mesh(c, &message);
}

static void forget(struct client *c)
{
    c->has_left = true;
    if (c->state != CLIENT_ENDED)
        browsers_on_ended(c, MESH_JOIN_LEFT, MESH_OK);
}

static void send_leave(struct client *c)
{
    const mesh_ref ref = ref_of(c);
    LOCAL_BUF(message);
    forget(c);
    EXPECT_OK(mesh_build(&message, "{:\"$gen_cast\", {:leave, ~r}}", &ref));
    send_to_mesh(c, &message);
}

static void send_down(struct client *c)
{
    LOCAL_BUF(ref);
    forget(c);
    EXPECT_OK(mesh_put_ref(&ref, &c->monitor));
    const struct control down = {.kind = CONTROL_DOWN, .ref = mesh_buf_term(&ref), .message = mesh_constant(":normal")};
    (void)remote_deliver(c->node->handle->remote, NULL, mesh_str(BEAM), &down);
}

/* Breaks the BEAM node's link. A join that the C node has not monitored yet may outlast the link, so its client sends a
 * leave after the failed call. */
static void break_link(const struct node *node)
{
    remote_peer_down(node->handle->remote, NULL, mesh_str(BEAM));
    struct client *c;
    for (uint32_t index = 0; (c = browsers_at(index)) != NULL; index++) {
        if (c->is_beam && c->node == node && !c->has_left && c->monitor.count == 0)
            send_leave(c);
        else if (c->is_beam && c->node == node)
            forget(c);
    }
}

void beam_leave(struct client *c)
{
    if (run.has[FAULT_CUT] && run_one_in(3))
        break_link(c->node);
    else if (c->monitor.count > 0 && run_one_in(2))
        send_down(c);
    else
        send_leave(c);
}
