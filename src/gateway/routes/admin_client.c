/* The client of mesh_admin: see admin_client.h. A waiting call occupies a thread, so a fixed number of tasks share the
 * list of nodes with the calling thread. */
#include "gateway/routes/admin_client.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/process.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/os/os_clock.h"

enum { ADMIN_CLIENT_RELAY_MS = 1000 }; /* the extra time that a relayed call gets */
enum { ADMIN_CLIENT_HOPS_MAX = 5, VIEW_TASKS_MAX = 63, VIEW_SERVICE_TASKS_MAX = 7 };

int admin_client_error_of(mesh_bytes name)
{
    for (int error = 1; error <= MESH_EREFUSED; error++)
        if (bytes_equal_text(name, mesh_error_name(error)))
            return error;
    return MESH_ESYSTEM;
}

bool admin_client_is_undefined(mesh_term value)
{
    return value.len > 0 && mesh_match(value, "{:EXIT, {:undef, _}}") == MESH_OK;
}

static int admin_client_fail(const struct admin_request *request, struct admin_failure *f, enum admin_cause cause,
                             int error, mesh_reason *why)
{
    f->cause = cause;
    f->error = error;
    (void)request->explain(request, f, why);
    return error;
}

/* Calls f->node through a relaying node, which is blamed if it does not answer. Returns MESH_ENOPROCESS if a direct
 * call is safe and may succeed. That is so if the relay is overloaded, lacks the link or the permission, or accepts no
 * message of this size, which only a read-only function can send. */
static int admin_client_relay(const struct admin_request *request, struct admin_failure *f, mesh_buf *value)
{
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    mesh_term relayed;
    int error;
    int rc = mesh_build(&args, "[~s, ~s, ~t, ~u]", f->node, request->function, request->args, request->timeout_ms);
    rc = rc ? rc
            : mesh_rpc(request->node, request->through, ADMIN_MODULE, "ask", mesh_buf_term(&args),
                       request->timeout_ms + ADMIN_CLIENT_RELAY_MS, &reply);
    if (rc != MESH_OK && rc != MESH_ECRASHED) {
        f->node = request->through;
        return rc;
    }
    if (rc != MESH_OK || mesh_match(mesh_buf_term(&reply), "{~i, ~t}", &error, &relayed) != MESH_OK ||
        mesh_match(relayed, "{:error, %{error: :MESH_EDENIED}}") == MESH_OK || error == MESH_ETOOBIG ||
        (error == MESH_ECRASHED && mesh_match(relayed, ":toobig") == MESH_OK))
        return MESH_ENOPROCESS;
    rc = mesh_put_term(value, relayed);
    return rc ? rc : error;
}

static int admin_client_send(const struct admin_request *request, struct admin_failure *f, mesh_buf *value)
{
    if (request->store != NULL)
        return mesh_store_admin(request->store, request->function, request->args, value, &f->store_error);
    const bool is_relayed = request->through != NULL && strcmp(request->through, f->node) != 0;
    const int rc = is_relayed ? admin_client_relay(request, f, value) : MESH_ENOPROCESS;
    return rc != MESH_ENOPROCESS ? rc
                                 : mesh_rpc(request->node, f->node, ADMIN_MODULE, request->function, request->args,
                                            request->timeout_ms, value);
}

int admin_client_call(const struct admin_request *request, const char *node, mesh_buf *value, mesh_reason *why)
{
    struct admin_failure f = {.node = node};
    mesh_buf_fini(value);
    const int rc = admin_client_send(request, &f, value);
    const mesh_term reply = f.reason = mesh_buf_term(value);
    if (rc == MESH_OK &&
        mesh_match(reply, "{:error, %{error: ~a, text: ~b, reason: ~t}}", &f.name, &f.text, &f.reason) != MESH_OK)
        return MESH_OK;
    if (rc == MESH_OK)
        return admin_client_fail(request, &f, ADMIN_REFUSED, admin_client_error_of(f.name), why);
    if (rc != MESH_ECRASHED)
        return admin_client_fail(request, &f, ADMIN_NO_REPLY, rc, why);
    if (admin_client_is_undefined(reply))
        return admin_client_fail(request, &f, ADMIN_UNDEFINED, MESH_EINVAL, why);
    if (mesh_match(reply, "{:EXIT, {:system_limit, _}}") == MESH_OK)
        return admin_client_fail(request, &f, ADMIN_OVERLOADED, MESH_EBUSY, why);
    return admin_client_fail(request, &f, ADMIN_RAISED, rc, why);
}

int admin_client_follow(const struct admin_request *request, char at[MESH_NAME_SIZE], mesh_buf *value, mesh_reason *why)
{
    mesh_bytes node;
    int rc = MESH_OK;
    for (int hops = 1; rc == MESH_OK && request->store == NULL; hops++) {
        if (mesh_match(mesh_buf_term(value), "{:ok, %{node: ~b}}", &node) != MESH_OK || node.len == 0 ||
            node.len >= MESH_NAME_SIZE || bytes_equal_text(node, at))
            break;
        bytes_to_text(at, node);
        if (hops == ADMIN_CLIENT_HOPS_MAX)
            return admin_client_fail(request, &(struct admin_failure){.node = at}, ADMIN_REDIRECTED, MESH_EMOVED, why);
        rc = admin_client_call(request, at, value, why);
    }
    return rc;
}

/* ---- All nodes ---- */

struct view_node *view_add(struct view *view, mesh_bytes name, bool beam)
{
    struct view_node *n = &view->nodes[view->count++];
    *n = (struct view_node){.beam = beam};
    bytes_to_text(n->name, (mesh_bytes){name.data, name.len < sizeof n->name ? name.len : sizeof n->name - 1});
    mesh_buf_init(&n->value);
    return n;
}

int view_list(struct view *view, mesh_term info)
{
    mesh_term links, link;
    mesh_bytes name, kind;
    *view = (struct view){.nodes = NULL};
    if (mesh_match(info, "%{name: ~b, links: ~t}", &name, &links) != MESH_OK)
        return MESH_EBADTERM;
    struct item_cursor at = items_of(links);
    view->nodes = calloc((size_t)at.left + 1, sizeof *view->nodes);
    if (view->nodes == NULL)
        return MESH_ENOMEM;
    view_add(view, name, false);
    while (items_next(&at, &link)) {
        if (mesh_match(link, "%{name: ~b, kind: ~a}", &name, &kind) != MESH_OK)
            return MESH_EBADTERM;
        view_add(view, name, !bytes_equal_text(kind, "c"));
    }
    return at.rc == MESH_OK ? MESH_OK : MESH_EBADTERM;
}

void view_fini(struct view *view)
{
    for (size_t i = 0; i < view->count; i++)
        mesh_buf_fini(&view->nodes[i].value);
    free(view->nodes);
}

struct admin_client_round {
    struct view *view;
    const struct admin_request *request;
    atomic_size_t next; /* index of the next node; relaxed, because mesh_await publishes the results */
};

static int admin_client_work(mesh_node *node, void *arg)
{
    struct admin_client_round *r = arg;
    (void)node;
    for (size_t i; (i = atomic_fetch_add_explicit(&r->next, 1, memory_order_relaxed)) < r->view->count;) {
        struct view_node *n = &r->view->nodes[i];
        if (n->beam || n->silent)
            continue;
        n->error = admin_client_call(r->request, n->name, &n->value, &n->why);
        n->answered = n->error == MESH_OK;
        n->at_ns = os_now_ns();
    }
    return MESH_OK;
}

void view_call(struct view *view, const struct admin_request *request)
{
    struct admin_client_round round = {.view = view, .request = request};
    const size_t max = request->is_service ? VIEW_SERVICE_TASKS_MAX : VIEW_TASKS_MAX;
    mesh_task *tasks[VIEW_TASKS_MAX];
    size_t count = 0;
    while (count < max && count + 1 < view->count &&
           (request->is_service ? mesh_spawn_service : mesh_spawn)(request->node, admin_client_work, &round,
                                                                   &tasks[count]) == MESH_OK)
        count++;
    (void)admin_client_work(request->node, &round);
    while (count > 0)
        (void)mesh_await(tasks[--count], 0, NULL);
}
