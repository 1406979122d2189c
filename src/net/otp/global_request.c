/* Local requests to the global name server, issued by the registrar. Name changes run one at a time, under the lock
 * `global` on all known nodes. */
#include "net/otp/global_state.h"

#include <assert.h>
#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/log/limits.h"
#include "base/util/retry_policy.h"

static void global_request_free(struct global_request *r)
{
    mesh_term_release(&r->name);
    mesh_term_release(&r->pid);
    multilock_fini(&r->multilock);
    free(r);
}

static void global_request_remove(struct global *g, struct global_request **at)
{
    struct global_request *r = *at;
    *at = r->next;
    assert(g->request_count > 0);
    g->request_count--;
    global_request_free(r);
}

/* Releases any lock, and retries after a random delay. As in OTP, its bound starts at 1/8 s and doubles up to 8 s. */
static void global_request_retry(struct global *g, struct global_request *r)
{
    static const struct retry_policy retry = {.first_ms = 125, .max_ms = 8000};
    multilock_release(g, &r->multilock);
    r->wake_ms = g->now_ms + 1 + global_random(g, retry_delay_ms(&retry, ++r->tries, 0));
}

/* Returns whether the names of all connected nodes are known. Until then a name could be registered twice, and the
 * merge would kill one of the processes. A silent node is awaited for GLOBAL_STEP_MS only. */
static bool global_request_knows_all_names(const struct global *g)
{
    for (const struct peer_state *p = g->peers; p; p = p->next)
        if (p->up && !p->known && g->now_ms < p->up_ms + GLOBAL_STEP_MS)
            return false;
    return true;
}

/* Returns whether the lock covers all currently known nodes. */
static bool global_request_covers(const struct global *g, const struct multilock *multilock)
{
    for (const struct peer_state *p = g->peers; p; p = p->next)
        if (p->known && !multilock_find(multilock, mesh_str(p->name)))
            return false;
    return true;
}

static int global_request_prepare(struct global *g, struct global_request *r)
{
    LOCAL_BUF(pid);
    const int error = service_put_pid(g->service, &pid, g->config.registrar);
    r->multilock.pid = g->config.registrar;
    return error ? error : multilock_start(g, &r->multilock, mesh_buf_term(&pid), MULTILOCK_REST, NULL);
}

/* Returns whether a name change is allowed: a name has one process, and a process one name. A full table allows no new
 * name, because it may have dropped names that are taken. */
static bool global_request_allowed(const struct global *g, const struct global_request *r)
{
    mesh_term pid;
    return r->pid.len == 0 ||
           (g->name_count < GLOBAL_NAMES_MAX && !global_whereis(g, r->name, &pid) && !name_of_pid(g, r->pid));
}

static void global_request_end_change(struct global *g, struct global_request *r, bool yes)
{
    assert(r == g->requests && !r->ended);
    multilock_release(g, &r->multilock);
    r->ended = true;
    r->yes = yes;
}

/* Applies the change locally and sends it to the other nodes. The lock is held on all of them. */
static void global_request_change(struct global *g, struct global_request *r)
{
    int built;
    if (!global_request_covers(g, &r->multilock)) {
        global_request_retry(g, r);
        return;
    }
    if (!global_request_allowed(g, r)) {
        global_request_end_change(g, r, false);
        return;
    }
    LOCAL_BUF(message);
    if (r->pid.len == 0) {
        name_delete(g, r->name);
        built = mesh_build(&message, "{:unregister, ~t}", r->name);
    } else {
        name_insert(g, r->name, r->pid, names_default_method());
        built = mesh_build(&message, "{:register, ~t, ~t, ~t}", r->name, r->pid, names_default_method());
    }
    if (built != MESH_OK)
        global_request_end_change(g, r, false);
    else if (multilock_broadcast(g, &r->multilock, mesh_buf_term(&message)) == MULTILOCK_DONE)
        global_request_end_change(g, r, true);
}

static void global_request_advance(struct global *g, struct global_request *r, enum multilock_result result)
{
    if (result == MULTILOCK_PENDING)
        return;
    if (result == MULTILOCK_FAILED)
        global_request_retry(g, r);
    else if (r->multilock.step == MULTILOCK_BROADCAST)
        global_request_end_change(g, r, true);
    else
        global_request_change(g, r);
}

static void global_request_begin(struct global *g, struct global_request *r)
{
    r->wake_ms = 0;
    if (!global_request_knows_all_names(g))
        return; /* the next tick tries again */
    if (!global_locker_reaches_all(g) || global_request_prepare(g, r) != MESH_OK)
        global_request_retry(g, r);
    else
        global_request_advance(g, r, multilock_run(g, &r->multilock));
}

/* Starts the oldest request if it is due, and reports those that have completed. `done` may modify the list. */
static void global_request_run(struct global *g)
{
    for (struct global_request *r = g->requests; r; r = g->requests) {
        if (!r->ended && r->multilock.step == MULTILOCK_IDLE && r->wake_ms <= g->now_ms)
            global_request_begin(g, r);
        if (!r->ended)
            return;
        const uint64_t token = r->token;
        const bool yes = r->yes;
        global_request_remove(g, &g->requests);
        g->config.done(g->config.context, token, yes);
    }
}

int global_register(struct global *g, mesh_term name, mesh_term pid, uint64_t token, uint64_t now_ms)
{
    global_begin(g, now_ms);
    if (g->closing)
        return MESH_EBUSY;
    if (g->request_count >= GLOBAL_REQUESTS_MAX || (pid.len > 0 && g->name_count >= GLOBAL_NAMES_MAX))
        return limit_refuse(g->service->limits, LIMIT_GLOBAL, MESH_EBUSY);
    struct global_request *r = must_calloc(1, sizeof *r);
    r->token = token;
    if (mesh_term_keep(name, &r->name) != MESH_OK || (pid.len > 0 && mesh_term_keep(pid, &r->pid) != MESH_OK)) {
        global_request_free(r);
        return MESH_ENOMEM;
    }
    struct global_request **at = &g->requests;
    while (*at)
        at = &(*at)->next;
    *at = r;
    g->request_count++;
    global_request_run(g);
    return MESH_OK;
}

int global_unregister(struct global *g, mesh_term name, uint64_t token, uint64_t now_ms)
{
    return global_register(g, name, (mesh_term){NULL, 0, NULL}, token, now_ms); /* an empty pid unregisters */
}

bool global_cancel(struct global *g, uint64_t token, uint64_t now_ms)
{
    global_begin(g, now_ms);
    for (struct global_request **at = &g->requests; *at; at = &(*at)->next) {
        if ((*at)->token != token)
            continue;
        if ((*at)->multilock.step == MULTILOCK_BROADCAST)
            return false;
        multilock_release(g, &(*at)->multilock);
        global_request_remove(g, at);
        global_request_run(g);
        return true;
    }
    return false;
}

/* Returns the request that awaits replies, or NULL. Requests run one at a time, so it is always the oldest. */
static struct global_request *global_request_running(const struct global *g)
{
    return g->requests && g->requests->multilock.step != MULTILOCK_IDLE ? g->requests : NULL;
}

void request_on_reply(struct global *g, mesh_bytes node, uint64_t ref, mesh_term value)
{
    struct global_request *r = global_request_running(g);
    if (!r || r->multilock.ref != ref)
        return;
    global_request_advance(g, r, multilock_on_reply(g, &r->multilock, node, mesh_match(value, "true") == MESH_OK));
    global_request_run(g);
}

void request_node_down(struct global *g, mesh_bytes node)
{
    struct global_request *r = global_request_running(g);
    if (r)
        global_request_advance(g, r, multilock_node_down(g, &r->multilock, node));
    global_request_run(g);
}

void request_tick(struct global *g)
{
    struct global_request *r = global_request_running(g);
    if (r && g->now_ms >= r->multilock.since_ms + GLOBAL_STEP_MS) {
        limit_reached(g->service->limits, LIMIT_GLOBAL);
        if (r->multilock.step == MULTILOCK_BROADCAST) /* the change is made; only unresponsive nodes lack it */
            global_request_end_change(g, r, true);
        else
            global_request_retry(g, r);
    }
    global_request_run(g);
}

void requests_fini(struct global *g)
{
    while (g->requests)
        global_request_remove(g, &g->requests);
}
