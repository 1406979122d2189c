/* Blocking API for cluster-wide names (net/otp/global.h). The caller waits until a change is applied on all nodes or
 * rejected.
 *
 * Waiters are listed in junction->name_waiters by request token. A waiter that times out cancels its request. Either
 * nothing has changed yet, or the change is already applied locally and propagates without the waiter. */
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/scheduler/task.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "node/otp/services.h"

/* A thread that waits for a name change. The struct lives on that thread's stack. */
struct junction_name_waiter {
    struct list in;
    uint64_t token;
    bool ended, yes;
};

void names_done(void *context, uint64_t token, bool yes)
{
    struct junction *j = context;
    pthread_mutex_lock(&j->lock);
    LIST_FOR_EACH_SAFE (struct junction_name_waiter, n, &j->name_waiters, in) {
        if (n->token != token)
            continue;
        list_unlink(&n->in);
        n->ended = true;
        n->yes = yes;
        pthread_cond_broadcast(&j->changed);
    }
    pthread_mutex_unlock(&j->lock);
}

/* Cancels a pending request and removes its waiter. Returns `why`, or MESH_OK if the change took effect. */
static int names_cancel(struct junction *j, struct junction_name_waiter *n, int why)
{
    pthread_mutex_lock(&j->services_lock);
    bool withdrawn = global_cancel(j->system.global, n->token, clock_now_ms());
    pthread_mutex_lock(&j->lock);
    list_remove(&n->in);
    if (!n->ended && !withdrawn)
        n->ended = n->yes = true; /* the change is applied locally, and is propagating */
    pthread_mutex_unlock(&j->lock);
    pthread_mutex_unlock(&j->services_lock);
    return n->ended ? MESH_OK : why;
}

static int names_await(struct junction *j, struct junction_name_waiter *n, uint32_t timeout_ms)
{
    const uint64_t until_ns = timeout_ms == MESH_NEVER ? UINT64_MAX : clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    int rc = MESH_OK;
    pthread_mutex_lock(&j->lock);
    while (!n->ended && rc == MESH_OK)
        rc = junction_wait(j, until_ns);
    pthread_mutex_unlock(&j->lock);
    return rc == MESH_OK ? MESH_OK : names_cancel(j, n, rc);
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

/* Looks up a name; requires services_lock. A local incumbent may have exited before global is notified. Its name is
 * then removed here, so that a supervisor that has seen the exit finds the name free. */
static bool names_find(struct junction *j, mesh_term name, mesh_pid *pid)
{
    mesh_term found;
    if (!global_whereis(j->system.global, name, &found))
        return false;
    mesh_reader r = mesh_reader_of(found);
    if (mesh_read_pid(&r, pid) != MESH_OK)
        return false;
    const uint64_t number = runtime_number(&j->node->runtime, pid);
    if (number == 0 || route_is_alive(&j->node->runtime, number))
        return true;
    global_process_exited(j->system.global, number);
    return false;
}

struct junction_name_change {
    struct junction *junction;
    mesh_term name, pid; /* an empty pid means unregister */
    uint32_t timeout_ms;
    int rc;
};

static int names_submit(struct junction *j, const struct junction_name_change *w, uint64_t token)
{
    mesh_pid incumbent;
    int rc;
    pthread_mutex_lock(&j->services_lock);
    (void)names_find(j, w->name, &incumbent);
    if (w->pid.len > 0)
        rc = global_register(j->system.global, w->name, w->pid, token, clock_now_ms());
    else
        rc = global_unregister(j->system.global, w->name, token, clock_now_ms());
    pthread_mutex_unlock(&j->services_lock);
    return rc;
}

static void names_run(void *arg)
{
    struct junction_name_change *w = arg;
    struct junction *j = w->junction;
    struct junction_name_waiter n = {.ended = false};
    pthread_mutex_lock(&j->lock);
    n.token = ++j->last_name_token;
    list_append(&j->name_waiters, &n.in);
    pthread_mutex_unlock(&j->lock);
    w->rc = names_submit(j, w, n.token);
    if (w->rc == MESH_OK)
        w->rc = names_await(j, &n, w->timeout_ms);
    else
        names_done(j, n.token, false);
    if (w->rc == MESH_OK && !n.yes)
        w->rc = MESH_EEXISTS;
}

static int names_wait_for(struct junction_name_change *w)
{
    if (w->timeout_ms == 0)
        w->timeout_ms = MESH_DEFAULT_TIMEOUT_MS;
    int rc = task_blocking(&w->junction->node->runtime, names_run, w);
    return rc == MESH_OK ? w->rc : rc;
}

int junction_whereis(struct junction *j, mesh_term name, mesh_pid *pid)
{
    mesh_pid found;
    pthread_mutex_lock(&j->services_lock);
    const bool is = names_find(j, name, &found);
    pthread_mutex_unlock(&j->services_lock);
    if (is)
        *pid = found;
    return is ? MESH_OK : MESH_ENOPROCESS;
}

int junction_register(struct junction *j, mesh_term name, const mesh_pid *pid, uint32_t timeout_ms)
{
    const struct runtime *rt = &j->node->runtime;
    if (strcmp(pid->node, rt->name) == 0 && !route_is_alive(&j->node->runtime, runtime_number(rt, pid)))
        return MESH_ENOPROCESS;
    LOCAL_BUF(term);
    int rc = mesh_put_pid(&term, pid);
    struct junction_name_change w = {
        .junction = j, .name = name, .pid = mesh_buf_term(&term), .timeout_ms = timeout_ms};
    return rc == MESH_OK ? names_wait_for(&w) : rc;
}

int junction_unregister(struct junction *j, mesh_term name, uint32_t timeout_ms)
{
    struct junction_name_change w = {.junction = j, .name = name, .timeout_ms = timeout_ms};
    mesh_pid pid;
    int rc = junction_whereis(j, name, &pid);
    return rc == MESH_OK ? names_wait_for(&w) : rc;
}
