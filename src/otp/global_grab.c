/* Acquisition of one global lock on several nodes. Each step queries its nodes in parallel and waits for all replies. A
 * refusal fails the attempt, and del_lock goes to every node that granted the lock or still may. Those replies are not
 * awaited: a process's requests are served in order, and the next request uses a new reference. */
#include "otp/global_state.h"

#include <stdlib.h>

#include "base/array.h"

/* Encodes the requesting pid into buf. */
static mesh_term grab_own_pid(const struct global *g, const struct grab *grab, mesh_buf *buf)
{
    mesh_buf_init(buf); /* a pid has at most 277 bytes */
    return service_put_pid(g->service, buf, grab->pid) == MESH_OK ? mesh_buf_term(buf) : (mesh_term){NULL, 0, NULL};
}

int grab_start(struct global *g, struct grab *grab, mesh_term resource, mesh_term requester)
{
    mesh_buf id;
    mesh_buf_init(&id);
    int error = mesh_build(&id, "{~t, ~t}", resource, requester);
    if (!error)
        error = mesh_term_keep(mesh_buf_term(&id), &grab->id);
    mesh_buf_fini(&id);
    grab->count = 0;
    grab->step = GRAB_IDLE;
    grab->since_ms = g->now_ms;
    return error;
}

void grab_add(struct grab *grab, mesh_bytes node, enum grab_step step)
{
    if (grab_has(grab, node))
        return;
    if (grab->count == grab->cap)
        ARRAY_MUST_GROW(grab->nodes, grab->cap, 8); /* at most GLOBAL_PEERS_MAX + 1 */
    struct grab_node *n = &grab->nodes[grab->count++];
    *n = (struct grab_node){.step = step};
    memcpy(n->name, node.data, node.len);
}

static struct grab_node *grab_find(const struct grab *grab, mesh_bytes node)
{
    for (size_t i = 0; i < grab->count; i++) {
        struct grab_node *n = &grab->nodes[i];
        if (name_equals(n->name, node))
            return n;
    }
    return NULL;
}

bool grab_has(const struct grab *grab, mesh_bytes node)
{
    return grab_find(grab, node) != NULL;
}

static void grab_unlock(struct global *g, struct grab *grab, struct grab_node *n, mesh_term pid)
{
    mesh_buf request;
    if (n->answer != GRAB_ASKED && n->answer != GRAB_YES)
        return;
    n->answer = GRAB_NEW;
    if (global_is_self(g, mesh_str(n->name))) {
        lock_del(g, grab->id, pid);
        return;
    }
    mesh_buf_init(&request);
    if (mesh_build(&request, "{:del_lock, ~t}", grab->id) == MESH_OK)
        global_ask(g, mesh_str(n->name), "global_name_server", grab->pid, ++g->last_ref, mesh_buf_term(&request));
    else
        g->service->actions->disconnect(g->service->context, mesh_str(n->name));
    mesh_buf_fini(&request);
}

/* Unlocks the boss node last, so that the next holder finds the other nodes unlocked. */
void grab_release(struct global *g, struct grab *grab)
{
    mesh_buf buf;
    if (grab->step == GRAB_IDLE)
        return;
    const mesh_term pid = grab_own_pid(g, grab, &buf);
    grab->step = GRAB_IDLE;
    grab->ref = 0;
    for (int boss = 0; boss <= 1; boss++)
        for (size_t i = 0; i < grab->count; i++)
            if ((grab->nodes[i].step == GRAB_BOSS) == boss)
                grab_unlock(g, grab, &grab->nodes[i], pid);
    grab->count = 0;
    mesh_buf_fini(&buf);
    mesh_term_release(&grab->id);
}

void grab_fini(struct grab *grab)
{
    mesh_term_release(&grab->id);
    free(grab->nodes);
    *grab = (struct grab){0};
}

/* Sends set_lock to all nodes of a step. */
static void grab_ask(struct global *g, struct grab *grab, enum grab_step step)
{
    mesh_buf request, buf;
    const mesh_term pid = grab_own_pid(g, grab, &buf);
    mesh_buf_init(&request);
    int built = mesh_build(&request, "{:set_lock, ~t}", grab->id);
    grab->ref = ++g->last_ref;
    for (size_t i = 0; i < grab->count; i++) {
        struct grab_node *n = &grab->nodes[i];
        if (n->step != step || n->answer != GRAB_NEW)
            continue;
        if (global_is_self(g, mesh_str(n->name))) {
            n->answer = pid.len > 0 && lock_set(g, grab->id, pid) ? GRAB_YES : GRAB_NO;
        } else if (built != MESH_OK) {
            n->answer = GRAB_NO;
        } else {
            n->answer = GRAB_ASKED;
            global_ask(g, mesh_str(n->name), "global_name_server", grab->pid, grab->ref, mesh_buf_term(&request));
        }
    }
    mesh_buf_fini(&request);
    mesh_buf_fini(&buf);
}

/* Returns the result of a step. A refusal counts only after all nodes have replied. */
static enum grab_result grab_state(const struct grab *grab, enum grab_step step)
{
    enum grab_result result = GRAB_DONE;
    for (size_t i = 0; i < grab->count; i++) {
        const struct grab_node *n = &grab->nodes[i];
        if (n->step != step && step != GRAB_ACT)
            continue;
        if (n->answer == GRAB_ASKED)
            return GRAB_WAITS;
        if (n->answer == GRAB_NO)
            result = GRAB_FAILED;
    }
    return result;
}

enum grab_result grab_run(struct global *g, struct grab *grab)
{
    if (grab->step == GRAB_IDLE) {
        grab->step = GRAB_BOSS;
        if (!lock_can_set(g, grab->id)) {
            grab_release(g, grab);
            return GRAB_FAILED;
        }
        grab_ask(g, grab, GRAB_BOSS);
    }
    for (;;) {
        enum grab_result result = grab_state(grab, grab->step);
        if (result == GRAB_FAILED)
            grab_release(g, grab);
        if (result != GRAB_DONE || grab->step == GRAB_ACT)
            return result;
        if (grab->step < GRAB_HELD)
            grab->step++;
        if (grab->step == GRAB_HELD) {
            grab->ref = 0;
            return GRAB_DONE;
        }
        grab->since_ms = g->now_ms;
        grab_ask(g, grab, grab->step);
    }
}

/* Sends a request to all other locked nodes while the lock is held. MULTILOCK_DONE means that all have replied. */
enum grab_result grab_act(struct global *g, struct grab *grab, mesh_term request)
{
    grab->step = GRAB_ACT;
    grab->since_ms = g->now_ms;
    grab->ref = ++g->last_ref;
    for (size_t i = 0; i < grab->count; i++) {
        struct grab_node *n = &grab->nodes[i];
        if (n->answer != GRAB_YES || global_is_self(g, mesh_str(n->name)))
            continue;
        n->answer = GRAB_ASKED;
        global_ask(g, mesh_str(n->name), "global_name_server", grab->pid, grab->ref, request);
    }
    return grab_state(grab, GRAB_ACT);
}

enum grab_result grab_answered(struct global *g, struct grab *grab, mesh_bytes node, bool yes)
{
    struct grab_node *n = grab_find(grab, node);
    if (!n || n->answer != GRAB_ASKED)
        return GRAB_WAITS;
    n->answer = yes || grab->step == GRAB_ACT ? GRAB_YES : GRAB_NO;
    return grab_run(g, grab);
}

enum grab_result grab_node_down(struct global *g, struct grab *grab, mesh_bytes node)
{
    struct grab_node *n = grab->step != GRAB_IDLE ? grab_find(grab, node) : NULL;
    if (!n)
        return GRAB_WAITS;
    const bool asked = n->answer == GRAB_ASKED;
    n->answer = GRAB_GONE;
    return asked ? grab_run(g, grab) : GRAB_WAITS;
}
