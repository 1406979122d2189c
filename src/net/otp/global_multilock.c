/* Acquisition of one global lock on several nodes. Each step queries its nodes in parallel and waits for all replies. A
 * refusal fails the attempt, and del_lock goes to every node that granted the lock or still may. Those replies are not
 * awaited: a process's requests are served in order, and the next request uses a new reference. */
#include "net/otp/global_state.h"

#include <assert.h>
#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/util/array.h"

/* Encodes the pid that requests the lock into buf. Returns an empty term if out of memory. */
static mesh_term multilock_own_pid(const struct global *g, const struct multilock *multilock, mesh_buf *buf)
{
    return service_put_pid(g->service, buf, multilock->pid) == MESH_OK ? mesh_buf_term(buf)
                                                                       : (mesh_term){NULL, 0, NULL};
}

struct multilock_node *multilock_find(const struct multilock *multilock, mesh_bytes node)
{
    for (size_t i = 0; i < multilock->count; i++) {
        struct multilock_node *n = &multilock->nodes[i];
        if (bytes_equal_text(node, n->name))
            return n;
    }
    return NULL;
}

static void multilock_add(struct multilock *multilock, mesh_bytes node, enum multilock_step step)
{
    if (multilock_find(multilock, node))
        return;
    assert(multilock->count <= GLOBAL_PEERS_MAX);
    if (multilock->count == multilock->cap)
        ARRAY_MUST_GROW(multilock->nodes, multilock->cap, 8);
    struct multilock_node *n = &multilock->nodes[multilock->count++];
    *n = (struct multilock_node){.step = step};
    bytes_put((uint8_t *)n->name, node.data, node.len);
}

/* Prepares to take the lock `global` on all known nodes, which must be connected. own_step is the step that locks this
 * node and `partner`, which may be NULL. */
int multilock_start(struct global *g, struct multilock *multilock, mesh_term requester, enum multilock_step own_step,
                    const struct peer_state *partner)
{
    const char *boss = g->service->self;
    LOCAL_BUF(id);
    assert(multilock->step == MULTILOCK_IDLE && multilock->id.len == 0);
    multilock->count = 0;
    multilock->since_ms = g->now_ms;

    for (const struct peer_state *p = g->peers; p; p = p->next)
        if (p->known && strcmp(p->name, boss) > 0) /* atoms are ordered bytewise */
            boss = p->name;
    multilock_add(multilock, mesh_str(boss), MULTILOCK_BOSS);
    multilock_add(multilock, service_self(g->service), own_step);
    if (partner)
        multilock_add(multilock, mesh_str(partner->name), own_step);
    for (const struct peer_state *p = g->peers; p; p = p->next)
        if (p->known)
            multilock_add(multilock, mesh_str(p->name), MULTILOCK_REST);

    const int error = mesh_build(&id, "{:global, ~t}", requester);
    return error ? error : mesh_term_keep(mesh_buf_term(&id), &multilock->id);
}

static void multilock_unlock(struct global *g, struct multilock *multilock, struct multilock_node *n, mesh_term pid)
{
    if (n->answer != MULTILOCK_REQUESTED && n->answer != MULTILOCK_YES)
        return;
    n->answer = MULTILOCK_NEW;
    if (global_is_self(g, mesh_str(n->name))) {
        lock_del(g, multilock->id, pid);
        return;
    }
    LOCAL_BUF(request);
    if (mesh_build(&request, "{:del_lock, ~t}", multilock->id) == MESH_OK)
        global_send_call(g, mesh_str(n->name), "global_name_server", multilock->pid, ++g->last_ref,
                         mesh_buf_term(&request));
    else
        g->service->actions->disconnect(g->service->context, mesh_str(n->name));
}

/* Releases the lock on all nodes. The node that is locked first (the boss) is unlocked last, so that the next acquirer
 * finds the others unlocked. */
void multilock_release(struct global *g, struct multilock *multilock)
{
    LOCAL_BUF(buf);
    if (multilock->step == MULTILOCK_IDLE)
        return;
    const mesh_term pid = multilock_own_pid(g, multilock, &buf);
    multilock->step = MULTILOCK_IDLE;
    multilock->ref = 0;
    for (int boss = 0; boss <= 1; boss++)
        for (size_t i = 0; i < multilock->count; i++)
            if ((multilock->nodes[i].step == MULTILOCK_BOSS) == boss)
                multilock_unlock(g, multilock, &multilock->nodes[i], pid);
    multilock->count = 0;
    mesh_term_release(&multilock->id);
}

void multilock_fini(struct multilock *multilock)
{
    mesh_term_release(&multilock->id);
    free(multilock->nodes);
    *multilock = (struct multilock){0};
}

/* Sends set_lock to all nodes of a step. */
static void multilock_request(struct global *g, struct multilock *multilock, enum multilock_step step)
{
    assert(step >= MULTILOCK_BOSS && step <= MULTILOCK_REST);
    LOCAL_BUF(buf);
    const mesh_term pid = multilock_own_pid(g, multilock, &buf);
    LOCAL_BUF(request);
    int built = mesh_build(&request, "{:set_lock, ~t}", multilock->id);
    multilock->ref = ++g->last_ref;
    for (size_t i = 0; i < multilock->count; i++) {
        struct multilock_node *n = &multilock->nodes[i];
        if (n->step != step || n->answer != MULTILOCK_NEW)
            continue;
        if (global_is_self(g, mesh_str(n->name))) {
            n->answer = pid.len > 0 && lock_set(g, multilock->id, pid) ? MULTILOCK_YES : MULTILOCK_NO;
        } else if (built != MESH_OK) {
            n->answer = MULTILOCK_NO;
        } else {
            n->answer = MULTILOCK_REQUESTED;
            global_send_call(g, mesh_str(n->name), "global_name_server", multilock->pid, multilock->ref,
                             mesh_buf_term(&request));
        }
    }
}

/* Returns the result of a step. A refusal counts only after all nodes have replied. */
static enum multilock_result multilock_state(const struct multilock *multilock, enum multilock_step step)
{
    enum multilock_result result = MULTILOCK_DONE;
    for (size_t i = 0; i < multilock->count; i++) {
        const struct multilock_node *n = &multilock->nodes[i];
        if (n->step != step && step != MULTILOCK_BROADCAST)
            continue;
        if (n->answer == MULTILOCK_REQUESTED)
            return MULTILOCK_PENDING;
        if (n->answer == MULTILOCK_NO)
            result = MULTILOCK_FAILED;
    }
    return result;
}

enum multilock_result multilock_run(struct global *g, struct multilock *multilock)
{
    assert(multilock->id.len > 0 && multilock->step != MULTILOCK_HELD);
    if (multilock->step == MULTILOCK_IDLE) {
        multilock->step = MULTILOCK_BOSS;
        if (!lock_can_set(g, multilock->id)) {
            multilock_release(g, multilock);
            return MULTILOCK_FAILED;
        }
        multilock_request(g, multilock, MULTILOCK_BOSS);
    }
    for (;;) {
        enum multilock_result result = multilock_state(multilock, multilock->step);
        if (result == MULTILOCK_FAILED)
            multilock_release(g, multilock);
        if (result != MULTILOCK_DONE || multilock->step == MULTILOCK_BROADCAST)
            return result;
        if (multilock->step < MULTILOCK_HELD)
            multilock->step++;
        if (multilock->step == MULTILOCK_HELD) {
            multilock->ref = 0;
            return MULTILOCK_DONE;
        }
        multilock->since_ms = g->now_ms;
        multilock_request(g, multilock, multilock->step);
    }
}

/* Sends a request to all other locked nodes while the lock is held. MULTILOCK_DONE means that all have replied. */
enum multilock_result multilock_broadcast(struct global *g, struct multilock *multilock, mesh_term request)
{
    assert(multilock->step == MULTILOCK_HELD);
    multilock->step = MULTILOCK_BROADCAST;
    multilock->since_ms = g->now_ms;
    multilock->ref = ++g->last_ref;
    for (size_t i = 0; i < multilock->count; i++) {
        struct multilock_node *n = &multilock->nodes[i];
        if (n->answer != MULTILOCK_YES || global_is_self(g, mesh_str(n->name)))
            continue;
        n->answer = MULTILOCK_REQUESTED;
        global_send_call(g, mesh_str(n->name), "global_name_server", multilock->pid, multilock->ref, request);
    }
    return multilock_state(multilock, MULTILOCK_BROADCAST);
}

enum multilock_result multilock_on_reply(struct global *g, struct multilock *multilock, mesh_bytes node, bool yes)
{
    struct multilock_node *n = multilock_find(multilock, node);
    if (!n || n->answer != MULTILOCK_REQUESTED)
        return MULTILOCK_PENDING;
    n->answer = yes || multilock->step == MULTILOCK_BROADCAST ? MULTILOCK_YES : MULTILOCK_NO;
    return multilock_run(g, multilock);
}

enum multilock_result multilock_node_down(struct global *g, struct multilock *multilock, mesh_bytes node)
{
    struct multilock_node *n = multilock->step != MULTILOCK_IDLE ? multilock_find(multilock, node) : NULL;
    if (!n)
        return MULTILOCK_PENDING;
    const bool pending = n->answer == MULTILOCK_REQUESTED;
    n->answer = MULTILOCK_GONE;
    return pending ? multilock_run(g, multilock) : MULTILOCK_PENDING;
}
