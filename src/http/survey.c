/* Execution and caching of dashboard queries. Each query runs as a task of the node, on a blocking thread, because it
 * waits for other nodes and encodes terms recursively (fanout.c).
 *
 * The mutex protects the result list and all unfinished results. A finished result is immutable. No callback runs with
 * the mutex held. */
#include "http/survey.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/cluster.h>
#include <mesh/pattern.h>
#include <mesh/process.h>

#include "http/exchange.h"
#include "http/survey_work.h"

static const char survey_too_many[] = "too many concurrent dashboard queries";

struct query_result {
    struct query_cache *survey;
    struct query_result *next;
    atomic_uint holders; /* one each for the list, the running task and every notified waiter */
    bool done;
    bool stale; /* a mutation completed since the query began; do not reuse */
    uint64_t done_ms;
    struct survey_guest *guests; /* emptied on completion */
    const struct admin_route *question;
    mesh_buf args;
    unsigned status; /* the task writes status and json before done is set */
    mesh_buf json;
};

struct query_cache {
    mesh_node *node;
    pthread_mutex_t lock;        /* protects the fields below */
    char target[MESH_NAME_SIZE]; /* the node to query first */
    struct query_result *findings;
    size_t count;
    size_t under_way; /* unfinished queries, including mutations */
};

struct query_cache *survey_create(mesh_node *node, const char *target)
{
    struct query_cache *s = calloc(1, sizeof *s);
    if (s == NULL)
        abort();
    s->node = node;
    snprintf(s->target, sizeof s->target, "%s", target != NULL ? target : mesh_node_name(node));
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

void survey_destroy(struct query_cache *s)
{
    while (s->findings != NULL) {
        struct query_result *f = s->findings;
        s->findings = f->next;
        finding_release(f);
    }
    pthread_mutex_destroy(&s->lock);
    free(s);
}

/* ---- Results ---- */

unsigned finding_status(const struct query_result *f)
{
    return f->status;
}

mesh_bytes finding_json(const struct query_result *f)
{
    return mesh_buf_bytes(&f->json);
}

void finding_release(struct query_result *f)
{
    /* acq_rel: the thread that frees the result sees all accesses by the other owners. */
    if (atomic_fetch_sub_explicit(&f->holders, 1, memory_order_acq_rel) > 1)
        return;
    mesh_buf_fini(&f->args);
    mesh_buf_fini(&f->json);
    free(f);
}

static struct query_result *survey_hold(struct query_result *f)
{
    atomic_fetch_add_explicit(&f->holders, 1, memory_order_relaxed); /* relaxed: a reference already exists */
    return f;
}

static struct query_result *survey_make(struct query_cache *s, const struct admin_route *question, mesh_buf *args)
{
    struct query_result *f = calloc(1, sizeof *f);
    if (f == NULL)
        abort();
    f->survey = s;
    f->question = question;
    mesh_buf_init(&f->args);
    mesh_buf_init(&f->json);
    if (mesh_buf_append(&f->args, args->data, args->len) != MESH_OK)
        abort(); /* small: limited by the size of the request headers */
    mesh_buf_fini(args);
    atomic_init(&f->holders, 1);
    return f;
}

/* Marks the result as done and notifies its waiters. The caller must own a reference. */
static void survey_end(struct query_result *f)
{
    struct query_cache *s = f->survey;
    pthread_mutex_lock(&s->lock);
    struct survey_guest *guest = f->guests;
    f->guests = NULL;
    f->done = true;
    s->under_way--;
    for (struct query_result *other = s->findings; other != NULL && f->question->changes; other = other->next)
        other->stale = true;
    f->done_ms = http_now_ms();
    pthread_mutex_unlock(&s->lock);
    while (guest != NULL) {
        struct survey_guest *next = guest->next; /* the callback may free the waiter */
        guest->finding = survey_hold(f);
        guest->done(guest);
        guest = next;
    }
}

static void survey_refuse(struct query_result *f, int error, const char *message)
{
    struct http_refusal refusal;
    refusal_set(&refusal, error, message);
    /* 409 Conflict: the state of the process prevents the operation; the node is healthy. */
    f->status = error == MESH_ENOPROCESS || error == MESH_ESTUCK ? 409 : refusal.status;
    mesh_buf_clear(&f->json);
    (void)refusal_write(&refusal, (mesh_term){NULL, 0, NULL}, &f->json);
}

/* ---- The result list; accessed under the mutex ---- */

static bool survey_is_over(const struct query_result *f, uint64_t now_ms)
{
    return f->done && now_ms - f->done_ms >= SURVEY_KEPT_MS;
}

/* Unlinks expired results and returns them as a list, to be released after unlocking. */
static struct query_result *survey_take_old(struct query_cache *s)
{
    const uint64_t now_ms = http_now_ms();
    struct query_result *old = NULL;
    for (struct query_result **at = &s->findings; *at != NULL;) {
        struct query_result *f = *at;
        if (!survey_is_over(f, now_ms)) {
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

static struct query_result *survey_find(const struct query_cache *s, const struct admin_route *question, const mesh_buf *args)
{
    for (struct query_result *f = s->findings; f != NULL; f = f->next)
        if (!f->stale && f->question == question && f->args.len == args->len &&
            memcmp(f->args.data, args->data, args->len) == 0)
            return f;
    return NULL;
}

static void survey_release_all(struct query_result *f)
{
    while (f != NULL) {
        struct query_result *next = f->next;
        finding_release(f);
        f = next;
    }
}

/* A standalone node has no periodic tick, and samples its history only when it is queried. */
static void survey_keep_history(mesh_node *node)
{
    mesh_cluster_stats cluster = {.size = sizeof cluster};
    mesh_buf args, value;
    mesh_buf_init(&args);
    mesh_buf_init(&value);
    if (mesh_cluster_stats_read(node, &cluster) == MESH_EINVAL && mesh_build(&args, "[1]") == MESH_OK)
        (void)mesh_rpc(node, mesh_node_name(node), "mesh_admin", "history", mesh_buf_term(&args), SURVEY_ALL_MS,
                       &value);
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
}

void survey_sweep(struct query_cache *s)
{
    survey_keep_history(s->node);
    pthread_mutex_lock(&s->lock);
    struct query_result *old = survey_take_old(s);
    pthread_mutex_unlock(&s->lock);
    survey_release_all(old);
}

/* ---- Queries ---- */

static void survey_work_aside(void *arg)
{
    struct query_result *f = arg;
    struct query_cache *s = f->survey;
    struct survey_work work = {.node = s->node, .question = f->question, .args = mesh_buf_term(&f->args)};
    struct http_refusal refusal = {.status = 0};
    pthread_mutex_lock(&s->lock);
    memcpy(work.target, s->target, sizeof work.target);
    pthread_mutex_unlock(&s->lock);
    const int rc = survey_do(&work, &f->json, &refusal);
    f->status = 200;
    if (rc != MESH_OK)
        survey_refuse(f, rc, refusal.message.text);
    pthread_mutex_lock(&s->lock);
    memcpy(s->target, work.target, sizeof s->target);
    pthread_mutex_unlock(&s->lock);
}

static int survey_run(mesh_node *node, void *arg)
{
    struct query_result *f = arg;
    const int rc = mesh_blocking(node, survey_work_aside, f);
    if (rc != MESH_OK)
        survey_refuse(f, rc, NULL);
    survey_end(f);
    finding_release(f);
    return MESH_OK;
}

/* Starts the query's task, which takes over the caller's reference. */
static void survey_start(struct query_cache *s, struct query_result *f)
{
    pthread_mutex_lock(&s->lock);
    const bool room = ++s->under_way <= SURVEY_AT_ONCE;
    pthread_mutex_unlock(&s->lock);
    const int rc = room ? mesh_spawn(s->node, survey_run, f, NULL) : MESH_EBUSY;
    if (rc == MESH_OK)
        return;
    survey_refuse(f, rc, room ? NULL : survey_too_many);
    survey_end(f);
    finding_release(f);
}

static void survey_answer(struct survey_guest *guest, struct query_result *f)
{
    guest->finding = f;
    guest->done(guest);
}

/* Mutations bypass the cache. */
static void survey_change(struct query_cache *s, const struct admin_route *question, mesh_buf *args, struct survey_guest *guest)
{
    struct query_result *f = survey_make(s, question, args);
    guest->next = NULL;
    f->guests = guest;
    survey_start(s, f);
}

/* Finds or creates the result for a query; requires the mutex. Returns a new result that the caller must start, or sets
 * *cached to a finished one, or sets *full. Unless *cached or *full is set, the waiter has been enqueued. */
static struct query_result *survey_join(struct query_cache *s, const struct admin_route *question, mesh_buf *args,
                                   struct survey_guest *guest, struct query_result **known, bool *full)
{
    struct query_result *f = survey_find(s, question, args);
    const bool is_new = f == NULL;
    *known = NULL;
    *full = is_new && s->count >= SURVEY_MAX;
    if (*full)
        return NULL;
    if (is_new) {
        f = survey_make(s, question, args);
        f->next = s->findings;
        s->findings = survey_hold(f);
        s->count++;
    }
    if (f->done) {
        *known = survey_hold(f);
        return NULL;
    }
    guest->next = f->guests;
    f->guests = guest;
    return is_new ? f : NULL;
}

void survey_ask(struct query_cache *s, const struct admin_route *question, mesh_buf *args, struct survey_guest *guest)
{
    struct query_result *known;
    bool full;
    if (question->changes) {
        survey_change(s, question, args, guest);
        return;
    }
    pthread_mutex_lock(&s->lock);
    struct query_result *old = survey_take_old(s);
    struct query_result *fresh = survey_join(s, question, args, guest, &known, &full);
    pthread_mutex_unlock(&s->lock);
    survey_release_all(old);
    if (full) {
        known = survey_make(s, question, args);
        survey_refuse(known, MESH_EBUSY, survey_too_many);
    }
    mesh_buf_fini(args);
    if (known != NULL)
        survey_answer(guest, known);
    else if (fresh != NULL)
        survey_start(s, fresh);
}
