/* Who asks what, and who gets the same answer: see survey.h. An answer is made by a task of the node, on a helper
 * thread of it, since the answers of nodes are waited for and terms are written by recursion (survey_work.c).
 *
 * The lock is for the list and for what is not done yet; the answer of one that is done never changes. Nothing is
 * called with it held. */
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

static const char survey_too_many[] = "too many different questions are asked at once";

struct finding {
    struct survey *survey;
    struct finding *next;
    atomic_uint holders; /* the list, each guest who has it, and the task that makes it */
    bool done;
    bool stale; /* a change was made since it was asked: nobody else gets it */
    uint64_t done_ms;
    struct survey_guest *guests; /* until it is done */
    const struct question *question;
    mesh_buf args;
    unsigned status; /* these two are written by the task, before it is done */
    mesh_buf json;
};

struct survey {
    mesh_node *node;
    pthread_mutex_t lock;        /* below */
    char target[MESH_NAME_SIZE]; /* whom to ask first */
    struct finding *findings;
    size_t count;
    size_t under_way; /* findings that are not done, those of changes too */
};

struct survey *survey_create(mesh_node *node, const char *target)
{
    struct survey *s = calloc(1, sizeof *s);
    if (s == NULL)
        abort(); /* our own small sizes */
    s->node = node;
    snprintf(s->target, sizeof s->target, "%s", target != NULL ? target : mesh_node_name(node));
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

void survey_destroy(struct survey *s)
{
    while (s->findings != NULL) {
        struct finding *f = s->findings;
        s->findings = f->next;
        finding_release(f);
    }
    pthread_mutex_destroy(&s->lock);
    free(s);
}

/* ---- findings ---------------------------------------------------------------------------------------------------- */

unsigned finding_status(const struct finding *f)
{
    return f->status;
}

mesh_bytes finding_json(const struct finding *f)
{
    return mesh_buf_bytes(&f->json);
}

void finding_release(struct finding *f)
{
    /* Acquire and release: whoever frees it sees that all others have done with it. */
    if (atomic_fetch_sub_explicit(&f->holders, 1, memory_order_acq_rel) > 1)
        return;
    mesh_buf_fini(&f->args);
    mesh_buf_fini(&f->json);
    free(f);
}

static struct finding *survey_hold(struct finding *f)
{
    atomic_fetch_add_explicit(&f->holders, 1, memory_order_relaxed); /* of somebody who holds it */
    return f;
}

static struct finding *survey_make(struct survey *s, const struct question *question, mesh_buf *args)
{
    struct finding *f = calloc(1, sizeof *f);
    if (f == NULL)
        abort();
    f->survey = s;
    f->question = question;
    mesh_buf_init(&f->args);
    mesh_buf_init(&f->json);
    if (mesh_buf_append(&f->args, args->data, args->len) != MESH_OK)
        abort(); /* it came in the head of a request */
    mesh_buf_fini(args);
    atomic_init(&f->holders, 1);
    return f;
}

/* Tells all who wait for it. The caller is a holder. */
static void survey_end(struct finding *f)
{
    struct survey *s = f->survey;
    pthread_mutex_lock(&s->lock);
    struct survey_guest *guest = f->guests;
    f->guests = NULL;
    f->done = true;
    s->under_way--;
    for (struct finding *other = s->findings; other != NULL && f->question->changes; other = other->next)
        other->stale = true;
    f->done_ms = http_now_ms();
    pthread_mutex_unlock(&s->lock);
    while (guest != NULL) {
        struct survey_guest *next = guest->next; /* a guest is gone when it was told */
        guest->finding = survey_hold(f);
        guest->done(guest);
        guest = next;
    }
}

static void survey_refuse(struct finding *f, int error, const char *message)
{
    struct http_refusal refusal;
    refusal_set(&refusal, error, message);
    /* Neither is a fault of the node: the process is not in a state for what was asked. */
    f->status = error == MESH_ENOPROCESS || error == MESH_ESTUCK ? 409 : refusal.status;
    mesh_buf_clear(&f->json);
    (void)refusal_write(&refusal, (mesh_term){NULL, 0, NULL}, &f->json);
}

/* ---- the list: with the lock ------------------------------------------------------------------------------------- */

static bool survey_is_over(const struct finding *f, uint64_t now_ms)
{
    return f->done && now_ms - f->done_ms >= SURVEY_KEPT_MS;
}

/* Takes those out that nobody will get any more, to be released without the lock. */
static struct finding *survey_take_old(struct survey *s)
{
    const uint64_t now_ms = http_now_ms();
    struct finding *old = NULL;
    for (struct finding **at = &s->findings; *at != NULL;) {
        struct finding *f = *at;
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

static struct finding *survey_find(const struct survey *s, const struct question *question, const mesh_buf *args)
{
    for (struct finding *f = s->findings; f != NULL; f = f->next)
        if (!f->stale && f->question == question && f->args.len == args->len &&
            memcmp(f->args.data, args->data, args->len) == 0)
            return f;
    return NULL;
}

static void survey_release_all(struct finding *f)
{
    while (f != NULL) {
        struct finding *next = f->next;
        finding_release(f);
        f = next;
    }
}

/* A node without a cluster has no tick of its own: it takes its samples when it is asked for them. */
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

void survey_sweep(struct survey *s)
{
    survey_keep_history(s->node);
    pthread_mutex_lock(&s->lock);
    struct finding *old = survey_take_old(s);
    pthread_mutex_unlock(&s->lock);
    survey_release_all(old);
}

/* ---- asking ------------------------------------------------------------------------------------------------------ */

static void survey_work_aside(void *arg)
{
    struct finding *f = arg;
    struct survey *s = f->survey;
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
    struct finding *f = arg;
    const int rc = mesh_blocking(node, survey_work_aside, f);
    if (rc != MESH_OK)
        survey_refuse(f, rc, NULL);
    survey_end(f);
    finding_release(f);
    return MESH_OK;
}

/* Has a finding made; the caller's share of it is the task's from here on. */
static void survey_start(struct survey *s, struct finding *f)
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

static void survey_answer(struct survey_guest *guest, struct finding *f)
{
    guest->finding = f;
    guest->done(guest);
}

/* What changes something is nobody else's answer. */
static void survey_change(struct survey *s, const struct question *question, mesh_buf *args, struct survey_guest *guest)
{
    struct finding *f = survey_make(s, question, args);
    guest->next = NULL;
    f->guests = guest;
    survey_start(s, f);
}

/* With the lock. What it returns is to be made, by the caller; *known: what there is already. Neither: the guest waits
 * with others, or there is no room. */
static struct finding *survey_join(struct survey *s, const struct question *question, mesh_buf *args,
                                   struct survey_guest *guest, struct finding **known, bool *full)
{
    struct finding *f = survey_find(s, question, args);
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

void survey_ask(struct survey *s, const struct question *question, mesh_buf *args, struct survey_guest *guest)
{
    struct finding *known;
    bool full;
    if (question->changes) {
        survey_change(s, question, args, guest);
        return;
    }
    pthread_mutex_lock(&s->lock);
    struct finding *old = survey_take_old(s);
    struct finding *fresh = survey_join(s, question, args, guest, &known, &full);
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
