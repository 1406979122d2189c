/* The sorted table of cluster-wide names, and the resolution of clashes when merging partitions have registered the
 * same name for two processes. */
#include "net/otp/global_state.h"

#include <assert.h>
#include <stdlib.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"

struct global_name {
    mesh_term name, pid, method; /* owned copies; method is the function that resolves a name clash */
    uint64_t monitor;            /* the number of the monitor on the process; 0 if the process is local */
};

/* ---- the table --------------------------------------------------------------------------------------------------- */

/* Returns whether the table has the name. Sets *at to its position, or to where it would be inserted. */
static bool global_names_search(const struct global *g, mesh_term name, size_t *at)
{
    size_t low = 0, high = g->name_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = mesh_term_compare(name, g->names[middle]->name);
        if (order == 0) {
            *at = middle;
            return true;
        }
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    *at = low;
    return false;
}

static void global_names_release(struct global_name *n)
{
    mesh_term_release(&n->name);
    mesh_term_release(&n->pid);
    mesh_term_release(&n->method);
    free(n);
}

static void global_names_remove(struct global *g, size_t at, bool demonitor)
{
    struct global_name *n = g->names[at];
    if (demonitor)
        monitor_drop(g, n->pid, n->monitor);
    global_names_release(n);
    g->name_count--;
    memmove(&g->names[at], &g->names[at + 1], (g->name_count - at) * sizeof *g->names);
}

/* Allocates an entry with copies of the terms. Returns NULL if out of memory. */
static struct global_name *global_name_make(mesh_term name, mesh_term pid, mesh_term method)
{
    struct global_name *n = must_calloc(1, sizeof *n);
    if (mesh_term_keep(name, &n->name) == MESH_OK && mesh_term_keep(pid, &n->pid) == MESH_OK &&
        mesh_term_keep(method, &n->method) == MESH_OK)
        return n;
    global_names_release(n);
    return NULL;
}

/* Monitors the process of a name. If its node is not connected, the monitor is lost, and global_monitor_names sends it
 * again once the node connects. */
static void global_names_monitor(struct global *g, struct global_name *n)
{
    const mesh_bytes node = service_node(n->pid);
    n->monitor = monitor_put(g, n->pid);
    if (!global_is_self(g, node) && !global_is_member(g, node) && !g->closing)
        g->service->actions->connect(g->service->context, node);
}

void name_insert(struct global *g, mesh_term name, mesh_term pid, mesh_term method)
{
    uint64_t number;
    size_t at;
    const mesh_bytes node = service_node(pid);
    if (service_type(pid) != MESH_TYPE_PID || !names_valid_node(node))
        return;
    name_delete(g, name);
    if (service_is_own(g->service, pid, &number) ? !g->config.alive(g->config.context, number)
                                                 : global_is_self(g, node))
        return; /* the process is dead or belongs to an earlier incarnation */
    global_names_search(g, name, &at);
    struct global_name *n = g->name_count < GLOBAL_NAMES_MAX ? global_name_make(name, pid, method) : NULL;
    if (!n) {
        limit_reached(g->service->limits, LIMIT_GLOBAL);
        return;
    }
    global_names_monitor(g, n);
    if (g->name_count == g->name_cap)
        ARRAY_MUST_GROW(g->names, g->name_cap, 16); /* the table has at most GLOBAL_NAMES_MAX names */
    memmove(&g->names[at + 1], &g->names[at], (g->name_count - at) * sizeof *g->names);
    g->names[at] = n;
    g->name_count++;
}

void name_delete(struct global *g, mesh_term name)
{
    size_t at;
    if (global_names_search(g, name, &at))
        global_names_remove(g, at, true);
}

bool global_whereis(const struct global *g, mesh_term name, mesh_term *pid)
{
    size_t at;
    if (!global_names_search(g, name, &at))
        return false;
    *pid = g->names[at]->pid;
    return true;
}

bool name_of_pid(const struct global *g, mesh_term pid)
{
    for (size_t i = 0; i < g->name_count; i++)
        if (mesh_term_equal(g->names[i]->pid, pid))
            return true;
    return false;
}

void name_monitor_down(struct global *g, uint64_t ref)
{
    for (size_t i = 0; i < g->name_count; i++)
        if (g->names[i]->monitor == ref) {
            global_names_remove(g, i, false);
            return;
        }
}

static bool global_names_is_of_node(const struct global_name *n, mesh_bytes node)
{
    return bytes_equal(service_node(n->pid), node);
}

void name_node_down(struct global *g, mesh_bytes node)
{
    size_t left = 0;
    for (size_t i = 0; i < g->name_count; i++) {
        if (global_names_is_of_node(g->names[i], node))
            global_names_release(g->names[i]);
        else
            g->names[left++] = g->names[i];
    }
    g->name_count = left;
}

void global_process_exited(struct global *g, uint64_t number)
{
    uint64_t own;
    size_t left = 0;
    for (size_t i = 0; i < g->name_count; i++) {
        if (service_is_own(g->service, g->names[i]->pid, &own) && own == number)
            global_names_release(g->names[i]);
        else
            g->names[left++] = g->names[i];
    }
    g->name_count = left;
}

/* Applies [{insert, {Name, Pid, Method}}, {delete, Name}, ...], received under the lock of `requester`. */
void names_apply(struct global *g, mesh_term ops, mesh_term requester)
{
    const mesh_term no_acquirer = {NULL, 0, NULL};
    mesh_term op, name, pid, method;
    for (struct item_cursor at = items_of(ops); items_next(&at, &op);) {
        if (mesh_match(op, "{:insert, {~t, ~t, ~t}}", &name, &pid, &method) == MESH_OK) {
            if (lock_is_still_set(g, no_acquirer, requester))
                name_insert(g, name, pid, method);
            else
                name_delete(g, name);
        } else if (mesh_match(op, "{:delete, ~t}", &name) == MESH_OK) {
            name_delete(g, name);
        }
    }
}

/* Appends the table as [{Name, Pid, Method}, ...]. */
int names_put(const struct global *g, mesh_buf *out)
{
    LOCAL_ITEMS(list);
    for (size_t i = 0; i < g->name_count; i++)
        ITEMS_ADD(&list, "{~t, ~t, ~t}", g->names[i]->name, g->names[i]->pid, g->names[i]->method);
    return items_finish(&list, out);
}

void names_fini(struct global *g)
{
    for (size_t i = 0; i < g->name_count; i++)
        global_names_release(g->names[i]);
    free(g->names);
}

/* ---- methods ----------------------------------------------------------------------------------------------------- */

/* The encodings of OTP's three functions that resolve name clashes. Each name carries such a function, and this node
 * can run only these. */
static const uint8_t global_method_exit[] = "\161\167\6global\167\20random_exit_name\141\3";
static const uint8_t global_method_notify[] = "\161\167\6global\167\22random_notify_name\141\3";
static const uint8_t global_method_all[] = "\161\167\6global\167\17notify_all_name\141\3";

static bool global_names_is_method(mesh_term method, const uint8_t *bytes, size_t size)
{
    return method.len == size - 1 && memcmp(method.data, bytes, size - 1) == 0;
}

mesh_term names_default_method(void)
{
    return (mesh_term){global_method_exit, sizeof global_method_exit - 1, NULL};
}

/* A signal that is queued until the target's node connects. */
struct global_queued_signal {
    struct global_queued_signal *next;
    enum control_kind kind;
    mesh_term pid, message; /* owned copies of the target and of the message or exit reason */
};

enum { QUEUED_SIGNALS_MAX = 64 }; /* the most signals that wait for one node */

static void global_names_free_signal(struct global_queued_signal *queued)
{
    mesh_term_release(&queued->pid);
    mesh_term_release(&queued->message);
    free(queued);
}

void names_clear_signals(struct peer_state *p)
{
    while (p->queued) {
        struct global_queued_signal *queued = p->queued;
        p->queued = queued->next;
        global_names_free_signal(queued);
    }
}

static void global_names_queue_signal(struct global *g, enum control_kind kind, mesh_term pid, mesh_term message)
{
    struct peer_state *p = peer_get(g, service_node(pid));
    size_t count = 0;
    for (const struct global_queued_signal *queued = p ? p->queued : NULL; queued; queued = queued->next)
        count++;
    if (!p || count >= QUEUED_SIGNALS_MAX || g->closing) {
        if (!g->closing)
            limit_reached(g->service->limits, LIMIT_GLOBAL);
        return;
    }
    struct global_queued_signal *queued = must_calloc(1, sizeof *queued);
    queued->kind = kind;
    if (mesh_term_keep(pid, &queued->pid) != MESH_OK || mesh_term_keep(message, &queued->message) != MESH_OK) {
        global_names_free_signal(queued);
        return;
    }
    queued->next = p->queued;
    p->queued = queued;
    g->service->actions->connect(g->service->context, mesh_str(p->name));
}

/* Sends a signal to a local or remote process. */
static void global_names_send_signal(struct global *g, enum control_kind kind, mesh_term pid, mesh_term message)
{
    const struct service *s = g->service;
    const mesh_bytes node = service_node(pid);
    const bool is_local = global_is_self(g, node);
    if (!is_local && !global_is_member(g, node)) {
        global_names_queue_signal(g, kind, pid, message);
        return;
    }
    LOCAL_BUF(from);
    const int built = service_put_pid(s, &from, g->config.server);
    const struct control c = {.kind = kind, .from = mesh_buf_term(&from), .to = pid, .message = message};
    if (built == MESH_OK && !is_local)
        s->actions->send(s->context, node, &c);
    else if (built == MESH_OK)
        (void)g->config.deliver(g->config.context, service_self(s), &c);
}

static void global_names_notify_process(struct global *g, enum control_kind kind, mesh_term pid, int built,
                                        const mesh_buf *message)
{
    if (built == MESH_OK)
        global_names_send_signal(g, kind, pid, mesh_buf_term(message));
}

void global_monitor_names(struct global *g, mesh_bytes peer)
{
    for (size_t i = 0; i < g->name_count; i++)
        if (global_names_is_of_node(g->names[i], peer))
            g->names[i]->monitor = monitor_put(g, g->names[i]->pid);
}

/* Sends the queued signals of a newly connected node. */
void name_node_up(struct global *g, struct peer_state *p)
{
    assert(p->up);
    for (const struct global_queued_signal *queued = p->queued; queued; queued = queued->next)
        global_names_send_signal(g, queued->kind, queued->pid, queued->message);
    names_clear_signals(p);
}

static bool global_names_is_protected(const struct global *g, mesh_term pid, mesh_term rival)
{
    uint64_t number;
    return g->config.is_protected != NULL && service_is_own(g->service, pid, &number) &&
           !global_is_self(g, service_node(rival)) &&
           g->config.is_protected(g->config.context, number, service_node(rival));
}

int global_resolve(struct global *g, mesh_term method, mesh_term name, mesh_term a, mesh_term b, mesh_buf *winner)
{
    const bool a_wins = bytes_compare(service_node(a), service_node(b)) < 0 && !global_names_is_protected(g, b, a);
    const mesh_term kept = a_wins ? a : b, loser = a_wins ? b : a;
    LOCAL_BUF(message);
    if (global_names_is_method(method, global_method_exit, sizeof global_method_exit)) {
        global_names_notify_process(g, CONTROL_EXIT2, loser, mesh_build(&message, ":kill"), &message);
        return mesh_put_term(winner, kept);
    }
    if (global_names_is_method(method, global_method_notify, sizeof global_method_notify)) {
        global_names_notify_process(g, CONTROL_SEND, loser, mesh_build(&message, "{:global_name_conflict, ~t}", name),
                                    &message);
        return mesh_put_term(winner, kept);
    }
    if (global_names_is_method(method, global_method_all, sizeof global_method_all)) {
        global_names_notify_process(g, CONTROL_SEND, a,
                                    mesh_build(&message, "{:global_name_conflict, ~t, ~t}", name, b), &message);
        global_names_notify_process(g, CONTROL_SEND, b,
                                    mesh_build(&message, "{:global_name_conflict, ~t, ~t}", name, a), &message);
    }
    return mesh_put_atom(winner, mesh_str("none"));
}

/* ---- name exchange ----------------------------------------------------------------------------------------------- */

static void global_names_op_insert(struct item_list *list, mesh_term name, mesh_term pid, mesh_term method)
{
    ITEMS_ADD(list, "{:insert, {~t, ~t, ~t}}", name, pid, method);
}

/* Records the changes that each side must apply after a name clash between the peer's entry and `ours`. */
static void global_names_record_winner(struct peer_state *p, mesh_term name, mesh_term pid, mesh_term method,
                                       const struct global_name *ours, mesh_term winner)
{
    if (mesh_term_equal(winner, pid) || mesh_match(winner, "{:badrpc, _}") == MESH_OK) {
        global_names_op_insert(&p->ops, name, pid, method);
    } else if (mesh_term_equal(winner, ours->pid)) {
        global_names_op_insert(&p->res, name, ours->pid, ours->method);
    } else {
        ITEMS_ADD(&p->ops, "{:delete, ~t}", name);
        ITEMS_ADD(&p->res, "{:delete, ~t}", name);
    }
}

/* Asks the node that runs ours->pid to resolve a name clash. Returns false if no request was sent. */
static bool global_names_request_resolution(struct global *g, struct peer_state *p, mesh_term name, mesh_term pid,
                                            const struct global_name *ours)
{
    const mesh_bytes node = service_node(ours->pid);
    if (!global_is_member(g, node))
        return false;
    LOCAL_BUF(request);
    if (mesh_build(&request, "{:call, :global, :resolve_it, [~t, ~t, ~t, ~t], :user}", ours->method, name, pid,
                   ours->pid) != MESH_OK)
        return false;
    assert(p == g->locking);
    p->clash_ref = ++g->last_ref;
    p->clash_ms = g->now_ms;
    bytes_to_text(p->clash_node, node);
    global_send_call(g, node, "rex", g->config.server, p->clash_ref, mesh_buf_term(&request));
    return true;
}

/* Compares one of the peer's names with the local table. Returns false if it must wait for another node's reply. */
static bool global_names_compare_one(struct global *g, struct peer_state *p, mesh_term name, mesh_term pid,
                                     mesh_term method)
{
    static const uint8_t badrpc[] = "\150\2\167\6badrpc\167\10nodedown";
    size_t at;
    if (!global_names_search(g, name, &at)) {
        global_names_op_insert(&p->ops, name, pid, method);
        return true;
    }
    const struct global_name *ours = g->names[at];
    if (mesh_term_equal(ours->pid, pid) || bytes_compare(service_self(g->service), mesh_str(p->name)) > 0)
        return true; /* there is no clash, or the peer has the lower node name and so resolves it */
    if (!global_is_self(g, service_node(ours->pid))) {
        if (global_names_request_resolution(g, p, name, pid, ours))
            return false;
        global_names_record_winner(p, name, pid, method, ours, (mesh_term){badrpc, sizeof badrpc - 1, NULL});
        return true;
    }
    LOCAL_BUF(winner);
    if (global_resolve(g, ours->method, name, pid, ours->pid, &winner) == MESH_OK)
        global_names_record_winner(p, name, pid, method, ours, mesh_buf_term(&winner));
    return true;
}

/* Reads the next of the peer's names. */
static bool global_names_next(struct item_cursor *at, mesh_term *name, mesh_term *pid, mesh_term *method)
{
    mesh_term element;
    return items_next(at, &element) && mesh_match(element, "{~t, ~t, ~t}", name, pid, method) == MESH_OK;
}

/* Continues comparing the peer's names with the local table. Returns true when p->ops and p->res are complete. */
bool names_compare(struct global *g, struct peer_state *p)
{
    mesh_term name, pid, method;
    assert(p->locked && p->clash_ref == 0);
    if (!p->comparing)
        p->uncompared = items_of(p->names);
    p->comparing = true;
    for (struct item_cursor at = p->uncompared; global_names_next(&at, &name, &pid, &method); p->uncompared = at)
        if (!global_names_compare_one(g, p, name, pid, method))
            return false;
    return true;
}

/* Records the winner that another node has chosen for a name clash, and continues comparing the peer's names. Returns
 * true when all are compared. */
bool names_on_clash_reply(struct global *g, struct peer_state *p, mesh_term winner)
{
    mesh_term name, pid, method;
    size_t at;
    assert(p->comparing && p->clash_ref != 0);
    p->clash_ref = 0;
    if (global_names_next(&p->uncompared, &name, &pid, &method)) {
        if (global_names_search(g, name, &at))
            global_names_record_winner(p, name, pid, method, g->names[at], winner);
        else
            global_names_op_insert(&p->ops, name, pid, method); /* the local entry has been removed meanwhile */
    }
    return names_compare(g, p);
}
