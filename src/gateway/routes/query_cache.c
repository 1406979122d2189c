/* Execution and caching of dashboard queries. Each query runs as a task of the node, on a helper thread, because it
 * waits for other nodes and encodes terms recursively (gather.c).
 *
 * The mutex protects the result list and all unfinished results. A finished result is immutable. No callback runs with
 * the mutex held. */
#include "gateway/routes/query_cache.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/cluster.h>
#include <mesh/pattern.h>
#include <mesh/process.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/os_clock.h"
#include "gateway/routes/admin_client.h"
#include "gateway/routes/gather.h"

struct query_result {
    struct query_cache *cache;
    struct query_result *next;
    atomic_uint refs; /* one each for the list, the running task and every notified waiter */
    bool done;
    bool stale; /* a mutation completed since the query began; do not reuse */
    uint64_t done_ms;
    struct query_waiter *waiters; /* emptied on completion */
    const struct admin_route *route;
    mesh_buf args;
    unsigned status; /* the task writes status and json before done is set */
    mesh_buf json;
};

struct query_cache {
    mesh_node *node;
    pthread_mutex_t lock;        /* protects the fields below */
    char target[MESH_NAME_SIZE]; /* the node to query first */
    struct query_result *results;
    size_t count;
    size_t running; /* unfinished queries, including mutations */
};

struct query_cache *query_cache_create(mesh_node *node, const char *target)
{
    struct query_cache *s = must_calloc(1, sizeof *s);
    s->node = node;
    snprintf(s->target, sizeof s->target, "%s", target != NULL ? target : mesh_node_name(node));
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

static void query_cache_release_all(struct query_result *f)
{
    while (f != NULL) {
        struct query_result *next = f->next;
        query_result_release(f);
        f = next;
    }
}

void query_cache_destroy(struct query_cache *s)
{
    query_cache_release_all(s->results);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

/* ---- Results ---- */

unsigned query_result_status(const struct query_result *result)
{
    return result->status;
}

mesh_bytes query_result_json(const struct query_result *result)
{
    return mesh_buf_bytes(&result->json);
}

void query_result_release(struct query_result *result)
{
    /* acq_rel: the thread that frees the result sees all accesses by the other owners. */
    if (atomic_fetch_sub_explicit(&result->refs, 1, memory_order_acq_rel) > 1)
        return;
    mesh_buf_fini(&result->args);
    mesh_buf_fini(&result->json);
    free(result);
}

static struct query_result *query_result_retain(struct query_result *f)
{
    atomic_fetch_add_explicit(&f->refs, 1, memory_order_relaxed); /* relaxed: a reference already exists */
    return f;
}

static struct query_result *query_result_create(struct query_cache *s, const struct admin_route *route,
                                                const mesh_buf *args)
{
    struct query_result *f = must_calloc(1, sizeof *f);
    f->cache = s;
    f->route = route;
    mesh_buf_init(&f->args);
    mesh_buf_init(&f->json);
    if (mesh_buf_append(&f->args, args->data, args->len) != MESH_OK)
        abort(); /* the arguments are small, since the size of the request head limits them */
    atomic_init(&f->refs, 1);
    return f;
}

/* Marks the result as done and notifies its waiters. Takes over the caller's reference. */
static void query_complete(struct query_result *f)
{
    struct query_cache *s = f->cache;
    pthread_mutex_lock(&s->lock);
    struct query_waiter *waiter = f->waiters;
    f->waiters = NULL;
    f->done = true;
    s->running--;
    for (struct query_result *other = s->results; other != NULL && f->route->mutates; other = other->next)
        other->stale = true;
    f->done_ms = os_now_ms();
    pthread_mutex_unlock(&s->lock);
    while (waiter != NULL) {
        struct query_waiter *next = waiter->next; /* the callback may free the waiter */
        waiter->result = query_result_retain(f);
        waiter->done(waiter);
        waiter = next;
    }
    query_result_release(f);
}

static void query_fail(struct query_result *f, int error, const char *message)
{
    struct http_refusal refusal;
    refusal_set(&refusal, error, message);
    /* 409 Conflict: the state of the process prevents the operation; the node is healthy. */
    f->status = error == MESH_ENOPROCESS || error == MESH_ESTUCK ? 409 : refusal.status;
    mesh_buf_clear(&f->json);
    (void)refusal_write(&refusal, (mesh_term){NULL, 0, NULL}, false, &f->json);
}

/* ---- The result list; accessed under the mutex ---- */

/* Unlinks expired results and returns them as a list, to be released after unlocking. */
static struct query_result *query_cache_take_expired(struct query_cache *s)
{
    const uint64_t now_ms = os_now_ms();
    struct query_result *old = NULL;
    for (struct query_result **at = &s->results; *at != NULL;) {
        struct query_result *f = *at;
        if (!f->done || now_ms - f->done_ms < QUERY_CACHE_TTL_MS) {
            at = &f->next;
            continue;
        }
        *at = f->next;
        f->next = old;
        old = f;
        s->count--;
    }
    return old;
}

static struct query_result *query_cache_find(const struct query_cache *s, const struct admin_route *route,
                                             const mesh_buf *args)
{
    for (struct query_result *f = s->results; f != NULL; f = f->next)
        if (!f->stale && f->route == route && bytes_equal(mesh_buf_bytes(&f->args), mesh_buf_bytes(args)))
            return f;
    return NULL;
}

/* A standalone node has no periodic tick, and samples its history only when it is queried. */
static void query_sample_history(mesh_node *node)
{
    mesh_cluster_stats cluster = {.size = sizeof cluster};
    LOCAL_BUF(value);
    if (mesh_cluster_stats_read(node, &cluster) == MESH_EINVAL)
        (void)mesh_rpc(node, mesh_node_name(node), ADMIN_MODULE, "history", mesh_constant("[1]"), QUERY_ALL_TIMEOUT_MS,
                       &value);
}

void query_cache_sweep(struct query_cache *s)
{
    query_sample_history(s->node);
    pthread_mutex_lock(&s->lock);
    struct query_result *old = query_cache_take_expired(s);
    pthread_mutex_unlock(&s->lock);
    query_cache_release_all(old);
}

/* ---- Queries ---- */

static void query_run_blocking(void *arg)
{
    struct query_result *f = arg;
    struct query_cache *s = f->cache;
    struct gather_job work = {.node = s->node, .route = f->route, .args = mesh_buf_term(&f->args)};
    mesh_reason why = {""};
    char first[MESH_NAME_SIZE];
    pthread_mutex_lock(&s->lock);
    memcpy(first, s->target, sizeof first);
    pthread_mutex_unlock(&s->lock);
    memcpy(work.target, first, sizeof work.target);
    const int rc = gather_run(&work, &f->json, &why);
    f->status = 200;
    if (rc != MESH_OK)
        query_fail(f, rc, why.text);
    pthread_mutex_lock(&s->lock);
    if (strcmp(s->target, first) == 0) /* otherwise another query has replaced the target meanwhile */
        memcpy(s->target, work.target, sizeof s->target);
    pthread_mutex_unlock(&s->lock);
}

static int query_run(mesh_node *node, void *arg)
{
    struct query_result *f = arg;
    const int rc = mesh_blocking(node, query_run_blocking, f);
    if (rc != MESH_OK)
        query_fail(f, rc, NULL);
    query_complete(f);
    return MESH_OK;
}

/* Starts the query's task, or fails the query at a limit. Takes over the caller's reference. */
static void query_start(struct query_cache *s, struct query_result *f, bool is_cache_full)
{
    pthread_mutex_lock(&s->lock);
    const bool room = ++s->running <= QUERY_MAX_RUNNING && !is_cache_full;
    pthread_mutex_unlock(&s->lock);
    const int rc = room ? mesh_spawn_service(s->node, query_run, f, NULL) : MESH_EBUSY;
    if (rc == MESH_OK)
        return;
    query_fail(f, rc, room ? NULL : "too many concurrent dashboard queries");
    query_complete(f);
}

/* A mutation never enters the list, so each one runs. */
void query_cache_submit(struct query_cache *s, const struct admin_route *route, const mesh_buf *args,
                        struct query_waiter *waiter)
{
    pthread_mutex_lock(&s->lock);
    struct query_result *old = query_cache_take_expired(s);
    struct query_result *found = query_cache_find(s, route, args);
    struct query_result *f = found != NULL ? found : query_result_create(s, route, args);
    const bool is_done = f->done, is_full = s->count >= QUERY_CACHE_MAX;
    if (found == NULL && !route->mutates && !is_full) {
        f->next = s->results;
        s->results = query_result_retain(f);
        s->count++;
    }
    if (is_done) {
        waiter->result = query_result_retain(f);
    } else {
        waiter->next = f->waiters;
        f->waiters = waiter;
    }
    pthread_mutex_unlock(&s->lock);
    query_cache_release_all(old);
    if (found == NULL)
        query_start(s, f, is_full && !route->mutates);
    else if (is_done)
        waiter->done(waiter);
}
