/* The local lock table of the global name server. A lock is {Resource, Requester}: one requester at a time holds a
 * resource, through one or more processes. */
#include "net/otp/global_state.h"

#include <assert.h>
#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"

struct lock_acquirer {
    struct lock_acquirer *next;
    mesh_term pid;    /* an owned copy of the pid that holds the lock */
    uint64_t monitor; /* identifies the monitor on that process; 0 if the process is local */
};

struct global_lock {
    struct global_lock *next;
    mesh_term resource, requester; /* owned copies of the two parts of the lock's id */
    struct lock_acquirer *acquirers;
};

/* A whereis query that is deferred while the lock `global` is held, because the names may be about to change. */
struct lock_whereis_query {
    struct lock_whereis_query *next;
    char peer[NAME_MAX_BYTES + 1];
    mesh_term query; /* {whereis, Name, {From, Tag}}; owned */
};

/* ---- monitors ---------------------------------------------------------------------------------------------------- */

static void global_locks_send_monitor(struct global *g, enum control_kind kind, mesh_term pid, uint64_t ref)
{
    const struct service *s = g->service;
    LOCAL_BUF(own);
    LOCAL_BUF(reference);
    int error = service_put_pid(s, &own, g->config.server);
    if (!error)
        error = global_put_ref(g, &reference, ref);
    const struct control c = {.kind = kind, .from = mesh_buf_term(&own), .to = pid, .ref = mesh_buf_term(&reference)};
    service_emit(s, service_node(pid), error, &c);
}

/* Monitors a remote process and returns the reference number. Returns 0 for a local process. */
uint64_t monitor_put(struct global *g, mesh_term pid)
{
    uint64_t number;
    if (service_is_own(g->service, pid, &number))
        return 0;
    global_locks_send_monitor(g, CONTROL_MONITOR, pid, ++g->last_ref);
    return g->last_ref;
}

void monitor_drop(struct global *g, mesh_term pid, uint64_t ref)
{
    if (ref)
        global_locks_send_monitor(g, CONTROL_DEMONITOR, pid, ref);
}

/* ---- the table --------------------------------------------------------------------------------------------------- */

static struct global_lock **global_locks_find(const struct global *g, mesh_term resource)
{
    struct global_lock **at = (struct global_lock **)&g->locks;
    while (*at && !mesh_term_equal((*at)->resource, resource))
        at = &(*at)->next;
    return at;
}

static bool global_locks_is_global(mesh_term resource)
{
    return mesh_match(resource, ":global") == MESH_OK;
}

bool lock_can_set(const struct global *g, mesh_term id)
{
    mesh_term resource, requester;
    if (mesh_match(id, "{~t, ~t}", &resource, &requester) != MESH_OK)
        return false;
    const struct global_lock *lock = *global_locks_find(g, resource);
    return !lock || mesh_term_equal(lock->requester, requester);
}

/* Removes a lock that has no acquirers. */
static void global_lock_remove(struct global *g, struct global_lock **at)
{
    struct global_lock *lock = *at;
    assert(lock->acquirers == NULL && g->lock_count > 0);
    *at = lock->next;
    g->lock_count--;
    mesh_term_release(&lock->resource);
    mesh_term_release(&lock->requester);
    free(lock);
}

static struct global_lock *global_lock_make(struct global *g, mesh_term resource, mesh_term requester)
{
    struct global_lock *lock = g->lock_count < GLOBAL_LOCKS_MAX ? must_calloc(1, sizeof *lock) : NULL;
    if (!lock)
        return NULL;
    if (mesh_term_keep(resource, &lock->resource) != MESH_OK ||
        mesh_term_keep(requester, &lock->requester) != MESH_OK) {
        mesh_term_release(&lock->resource);
        free(lock);
        return NULL;
    }
    lock->next = g->locks;
    g->locks = lock;
    g->lock_count++;
    return lock;
}

static struct lock_acquirer **global_locks_find_acquirer(struct global_lock *lock, mesh_term pid)
{
    struct lock_acquirer **at = &lock->acquirers;
    while (*at && !mesh_term_equal((*at)->pid, pid))
        at = &(*at)->next;
    return at;
}

static void global_locks_whereis_reply(struct global *g, mesh_bytes peer, mesh_term query)
{
    struct service_call call = {.request = query};
    mesh_term name = {0}, pid;
    LOCAL_BUF(value);
    (void)mesh_match(query, "{_, ~t, {~t, ~t}}", &name, &call.from, &call.tag);
    int built = global_whereis(g, name, &pid) ? mesh_put_term(&value, pid) : mesh_build(&value, ":undefined");
    service_reply(g->service, peer, g->config.server, &call, built, &value);
}

/* Frees the deferred whereis queries, and answers them if `reply` is set. */
static void global_locks_end_whereis(struct global *g, bool reply)
{
    while (g->whereis) {
        struct lock_whereis_query *w = g->whereis;
        g->whereis = w->next;
        assert(g->whereis_count > 0);
        g->whereis_count--;
        if (reply)
            global_locks_whereis_reply(g, mesh_str(w->peer), w->query);
        mesh_term_release(&w->query);
        free(w);
    }
}

/* Removes an acquirer. Returns false if it was the last one and the lock was freed. */
static bool global_locks_remove_acquirer(struct global *g, struct global_lock **lock_at, struct lock_acquirer **at,
                                         bool down)
{
    struct global_lock *lock = *lock_at;
    struct lock_acquirer *acquirer = *at;
    *at = acquirer->next;
    mesh_term_release(&acquirer->pid);
    free(acquirer);
    if (lock->acquirers)
        return true;
    bool global = global_locks_is_global(lock->resource);
    global_lock_remove(g, lock_at);
    if (global) {
        g->lock_down = down;
        global_locks_end_whereis(g, true);
    }
    return false;
}

static bool global_locks_acquirer_add(struct global *g, struct global_lock *lock, mesh_term pid)
{
    size_t count = 0;
    struct lock_acquirer **at = &lock->acquirers;
    for (; *at; at = &(*at)->next, count++)
        if (mesh_term_equal((*at)->pid, pid))
            return true;
    mesh_term copy;
    if (count >= GLOBAL_ACQUIRERS_MAX || mesh_term_keep(pid, &copy) != MESH_OK) {
        limit_reached(g->service->limits, LIMIT_GLOBAL);
        return false;
    }
    struct lock_acquirer *acquirer = must_calloc(1, sizeof *acquirer);
    acquirer->pid = copy;
    acquirer->monitor = monitor_put(g, pid);
    *at = acquirer;
    return true;
}

bool lock_set(struct global *g, mesh_term id, mesh_term pid)
{
    mesh_term resource, requester;
    if (mesh_match(id, "{~t, ~t}", &resource, &requester) != MESH_OK)
        return false;
    struct global_lock *lock = *global_locks_find(g, resource);
    if (lock)
        return mesh_term_equal(lock->requester, requester) && global_locks_acquirer_add(g, lock, pid);
    lock = global_lock_make(g, resource, requester);
    if (!lock) {
        limit_reached(g->service->limits, LIMIT_GLOBAL);
        return false;
    }
    if (global_locks_acquirer_add(g, lock, pid))
        return true;
    assert(g->locks == lock);
    global_lock_remove(g, &g->locks);
    return false;
}

void lock_del(struct global *g, mesh_term id, mesh_term pid)
{
    mesh_term resource, requester;
    if (mesh_match(id, "{~t, ~t}", &resource, &requester) != MESH_OK)
        return;
    struct global_lock **at = global_locks_find(g, resource);
    if (!*at || !mesh_term_equal((*at)->requester, requester))
        return;
    struct lock_acquirer **acquirer = global_locks_find_acquirer(*at, pid);
    if (*acquirer) {
        monitor_drop(g, (*acquirer)->pid, (*acquirer)->monitor);
        global_locks_remove_acquirer(g, at, acquirer, false);
    }
}

/* Removes from all locks the acquirers for which `gone` returns true, and returns their number. */
static size_t global_locks_remove_if(struct global *g, bool (*gone)(const struct lock_acquirer *a, const void *arg),
                                     const void *arg)
{
    size_t taken = 0;
    for (struct global_lock **at = &g->locks; *at;) {
        struct lock_acquirer **acquirer = &(*at)->acquirers;
        bool stays = true;
        while (stays && *acquirer) {
            if (gone(*acquirer, arg)) {
                stays = global_locks_remove_acquirer(g, at, acquirer, true);
                taken++;
            } else {
                acquirer = &(*acquirer)->next;
            }
        }
        if (stays)
            at = &(*at)->next;
    }
    return taken;
}

static bool global_locks_has_monitor(const struct lock_acquirer *acquirer, const void *ref)
{
    return acquirer->monitor == *(const uint64_t *)ref;
}

static bool global_locks_is_of_node(const struct lock_acquirer *acquirer, const void *node)
{
    return bytes_equal(service_node(acquirer->pid), *(const mesh_bytes *)node);
}

bool lock_monitor_down(struct global *g, uint64_t ref)
{
    return global_locks_remove_if(g, global_locks_has_monitor, &ref) > 0;
}

void lock_node_down(struct global *g, mesh_bytes node)
{
    global_locks_remove_if(g, global_locks_is_of_node, &node);
}

static const struct global_lock *global_locks_main(const struct global *g)
{
    const struct global_lock *lock = g->locks;
    while (lock && !global_locks_is_global(lock->resource))
        lock = lock->next;
    return lock;
}

bool lock_global_is_set(const struct global *g)
{
    return global_locks_main(g) != NULL;
}

/* Returns whether the lock under which a name change was sent is still held. The change may arrive after the locking
 * node has disconnected. The lock is identified by the process `acquirer` or, if that is empty, by `requester`. */
bool lock_is_still_set(const struct global *g, mesh_term acquirer, mesh_term requester)
{
    const struct global_lock *lock = global_locks_main(g);
    if (!lock)
        return !g->lock_down;
    if (acquirer.len > 0)
        return *global_locks_find_acquirer((struct global_lock *)lock, acquirer) != NULL;
    return mesh_term_equal(lock->requester, requester);
}

void lock_whereis(struct global *g, mesh_bytes peer, mesh_term query)
{
    mesh_term copy;
    if (!lock_global_is_set(g) || g->whereis_count >= GLOBAL_WHEREIS_MAX || mesh_term_keep(query, &copy) != MESH_OK) {
        global_locks_whereis_reply(g, peer, query);
        return;
    }
    struct lock_whereis_query *w = must_calloc(1, sizeof *w);
    memcpy(w->peer, peer.data, peer.len);
    w->query = copy;
    w->next = g->whereis;
    g->whereis = w;
    g->whereis_count++;
}

void locks_fini(struct global *g)
{
    global_locks_end_whereis(g, false);
    while (g->locks)
        global_locks_remove_acquirer(g, &g->locks, &g->locks->acquirers, false);
}
