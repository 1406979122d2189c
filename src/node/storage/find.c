/* Queries by tag: see find.h.
 *
 * Each query runs in a task of its own, because a read of the store cannot be interrupted: the caller stops waiting at
 * its deadline, and the task ends when the store responds. Queries count as calls to durable processes, so that a
 * stalled store cannot make them take all stacks. */
#include "node/storage/find.h"

#include <stdlib.h>

#include <mesh/table.h>

#include "actor/durable/step.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/state/stored/load_slots.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/half_quota.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/siphash.h"
#include "net/otp/service.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"

enum {
    FIND_PAGE_BYTES = 256 << 10, /* a page ends with the match that brings it to this size */
    FIND_RETRY_MS = 20,          /* the pause before a retry, while no node holds a shard */
    FIND_WARN_MS = 3600 * 1000,
};

/* ---- Reading a page ---- */

struct find_page {
    uint32_t limit;
    size_t max_bytes;
    bool more, has_other_kind;
    struct item_list matches;
    mesh_buf cursor, scratch;
    int rc;
};

static void find_on_match(void *context, const struct store_tagged *found)
{
    struct find_page *p = context;
    p->more = p->matches.count == p->limit || p->matches.all.len >= p->max_bytes;
    if (p->more || p->rc != MESH_OK)
        return;
    int rc = mesh_key_to_term(found->value, &p->scratch);
    if (rc == MESH_OK)
        ITEMS_ADD(&p->matches, "{~b, ~t}", found->id, mesh_buf_term(&p->scratch));
    if (rc == MESH_OK && (p->matches.count == p->limit || p->matches.all.len >= p->max_bytes))
        rc = find_query_write_cursor(found, &p->cursor);
    p->rc = rc;
}

static int find_build_page(struct find_page *p, const char *name, mesh_buf *page)
{
    mesh_term matches;
    LOCAL_BUF(next);
    int rc = p->more ? mesh_put_binary(&next, mesh_buf_bytes(&p->cursor)) : mesh_put_nil(&next);
    rc = rc ? rc : items_list(&p->matches, &matches);
    if (rc == MESH_OK && p->has_other_kind)
        return mesh_build(page, "%{node: ~s, matches: ~t, next: ~t, warning: ~s}", name, matches, mesh_buf_term(&next),
                          FIND_WARNING);
    return rc ? rc : mesh_build(page, "%{node: ~s, matches: ~t, next: ~t}", name, matches, mesh_buf_term(&next));
}

/* Logs that a tag has values of another kind than its query, at most once an hour. That is no error, since a tag may
 * mix kinds on purpose, such as numbers and :unknown. */
static void find_warn(struct mesh_node *node, const struct find_query *q)
{
    const uint64_t module = siphash13((struct siphash_key){0, 0}, q->module, strlen(q->module));
    const uint64_t tag = siphash13((struct siphash_key){module, 0}, q->tag, strlen(q->tag));
    const uint64_t hash = tag + clock_now_ns() / NS_PER_MS / FIND_WARN_MS;
    const size_t slot = tag % (sizeof node->warned_tags / sizeof *node->warned_tags);
    if (atomic_exchange_explicit(&node->warned_tags[slot], hash, memory_order_relaxed) != hash)
        log_write(&node->runtime.log, MESH_LOG_WARN, "a tag has values of another kind than its query",
                  log_name("capability", mesh_str(q->capability)), log_name("module", mesh_str(q->module)),
                  log_name("tag", mesh_str(q->tag)), log_bytes("remedy", mesh_str(FIND_REMEDY)));
}

/* One match beyond the limit tells whether another page follows. */
int find_read_page(struct store *store, const struct find_query *query, struct mesh_node *node, const char *name,
                   mesh_buf *page)
{
    struct find_page p = {.limit = query->limit, .max_bytes = FIND_PAGE_BYTES};
    if (store == NULL || store_cannot_read_tables(store) != NULL)
        return MESH_ENOSTORE;
    if (node != NULL)
        p.max_bytes = min_u64(p.max_bytes, node->runtime.options.max_message / 4);
    items_init(&p.matches);
    mesh_buf_init(&p.cursor);
    mesh_buf_init(&p.scratch);
    int rc = find_merge_page(store, query, find_on_match, &p, &p.has_other_kind);
    if (node != NULL && p.has_other_kind)
        find_warn(node, query);
    if (node != NULL && rc == MESH_ELIMIT)
        rc = limit_refuse(node->runtime.limits, LIMIT_TAG_FORMS, rc);
    rc = rc ? rc : p.rc;
    rc = rc ? rc : find_build_page(&p, name, page);
    mesh_buf_fini(&p.scratch);
    mesh_buf_fini(&p.cursor);
    items_fini(&p.matches);
    return rc;
}

/* ---- The task of a query ---- */

struct find_job {
    _Atomic uint32_t refs; /* one reference for the task, and one for a caller that waits */
    struct mesh_node *node;
    uint64_t deadline_ns;
    bool forwards;
    mesh_done_fn done; /* the completion callback; NULL if a caller waits instead */
    void *context;
    mesh_buf term, request; /* the query, and the request that passes it to other nodes */
    mesh_buf page;
    int rc; /* the result of reading the store */
    struct find_query query;
};

static void find_release(struct find_job *job)
{
    /* Acquire-release: the other owner's accesses happen before the free. */
    if (atomic_fetch_sub_explicit(&job->refs, 1, memory_order_acq_rel) > 1)
        return;
    mesh_buf_fini(&job->term);
    mesh_buf_fini(&job->request);
    mesh_buf_fini(&job->page);
    free(job);
}

/* Returns the time to the deadline, rounded up; 0 if it has passed. */
static uint32_t find_remaining_ms(const struct find_job *job)
{
    const uint64_t now_ns = clock_now_ns();
    return job->deadline_ns > now_ns ? (uint32_t)((job->deadline_ns - now_ns - 1) / NS_PER_MS + 1) : 0;
}

static void find_read_on_thread(void *arg)
{
    struct find_job *job = arg;
    job->rc = find_read_page(job->node->durable.store, &job->query, job->node, job->node->runtime.name, &job->page);
}

/* Answers the query from this node's store. MESH_EMOVED: this node is in a cluster, and holds no shard of the
 * capability. */
static int find_read_here(struct find_job *job)
{
    struct mesh_node *node = job->node;
    struct runtime *rt = &node->runtime;
    struct cluster_view view;
    struct class *class;
    if (node->membership != NULL &&
        (!membership_placement(node->membership, job->query.capability, &view, NULL) || view.held == 0))
        return MESH_EMOVED;
    int rc = runtime_class_here(rt, job->query.module, job->query.capability, &class);
    if (rc != MESH_OK || !class->durable)
        return rc != MESH_OK ? rc : MESH_ENOTDURABLE;
    struct load_slot slot = load_slots_prepare(rt, coroutine_here(), node->durable.store, false);
    if (!load_slots_try(&slot))
        load_slots_await(&slot);
    rc = find_remaining_ms(job) > 0 ? task_blocking_as(HELPER_STORE, find_read_on_thread, job) : MESH_ETIMEOUT;
    load_slots_release(&slot);
    return rc ? rc : job->rc;
}

/* Decodes the reply of a peer. MESH_ENOMATCH: the reply has an unknown form, or says that the peer does not know the
 * request. */
static int find_read_reply(mesh_term reply, mesh_buf *page)
{
    static const int errors[] = {MESH_ENOCAPABILITY, MESH_ENOMODULE, MESH_ENOTDURABLE, MESH_ENOSTORE,
                                 MESH_EDENIED,       MESH_ESYSTEM,   MESH_ETIMEOUT,    MESH_EBUSY,
                                 MESH_ESUSPENDED,    MESH_ENOMEM,    MESH_ESTOPPING,   MESH_ELIMIT};
    char text[SERVICE_ERROR_SIZE];
    mesh_term found;
    mesh_bytes name;
    mesh_buf_clear(page);
    if (mesh_match(reply, "{:ok, ~t}", &found) == MESH_OK)
        return mesh_put_term(page, found);
    if (mesh_match(reply, "{:error, ~a}", &name) != MESH_OK)
        return MESH_ENOMATCH;
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
        if (bytes_equal(name, service_error(errors[i], text)))
            return errors[i];
    return MESH_ENOMATCH;
}

/* Passes the query to one peer. MESH_EMOVED: the peer cannot answer now. MESH_ENOMATCH: the peer can never answer, for
 * example because it is a BEAM node. */
static int find_ask(struct find_job *job, const char *peer)
{
    const struct call_server to = {
        .name = mesh_str("mesh"), .node = mesh_str(peer), .message = mesh_buf_term(&job->request)};
    const uint32_t timeout_ms = find_remaining_ms(job);
    mesh_result result;
    if (timeout_ms == 0)
        return MESH_ETIMEOUT;
    int rc = call_server_run(&job->node->runtime, &to, timeout_ms, &result);
    rc = rc ? rc : find_read_reply(result.value, &job->page);
    result_release(&result);
    if (rc == MESH_ENOCAPABILITY || rc == MESH_ELOST || rc == MESH_ESTOPPING)
        return MESH_EMOVED;
    return rc == MESH_ENOPROCESS || rc == MESH_ECRASHED ? MESH_ENOMATCH : rc;
}

/* Asks the nodes of the capability in turn, beginning with an arbitrary one, until one answers. MESH_EMOVED: none has
 * answered, but one may do so later. */
static int find_ask_peers(struct find_job *job)
{
    const int if_unknown = membership_is_discovering(job->node->membership) ? MESH_EMOVED : MESH_ENOCAPABILITY;
    mesh_names *names;
    mesh_buf_clear(&job->request);
    int rc = mesh_build(&job->request, "{:find_here, ~t}", mesh_buf_term(&job->term));
    rc = rc ? rc : membership_nodes_for(job->node->membership, job->query.capability, &names);
    if (rc != MESH_OK)
        return rc;
    int otherwise = names->count > 0 ? MESH_ENOSTORE : if_unknown;
    rc = MESH_ENOMATCH;
    for (size_t i = 0; i < names->count && (rc == MESH_EMOVED || rc == MESH_ENOMATCH); i++) {
        const char *peer = names->name[(job->deadline_ns / NS_PER_MS + i) % names->count];
        rc = strcmp(peer, job->node->runtime.name) != 0 ? find_ask(job, peer) : MESH_EMOVED;
        otherwise = rc == MESH_EMOVED ? rc : otherwise;
    }
    free(names);
    return rc == MESH_EMOVED || rc == MESH_ENOMATCH ? otherwise : rc;
}

static int find_answer(struct find_job *job)
{
    for (;;) {
        int rc = find_read_here(job);
        if (rc == MESH_EMOVED && job->forwards)
            rc = find_ask_peers(job);
        if (rc != MESH_EMOVED || !job->forwards)
            return rc;
        if (atomic_load_explicit(&job->node->runtime.stopping, memory_order_relaxed))
            return MESH_ESTOPPING;
        rc = find_remaining_ms(job) > 0 ? task_sleep(FIND_RETRY_MS) : MESH_ETIMEOUT;
        if (rc != MESH_OK)
            return rc;
    }
}

static int find_run_task(mesh_node *node, void *arg)
{
    struct find_job *job = arg;
    const int rc = find_answer(job);
    if (job->done != NULL)
        job->done(job->context, rc, &(mesh_result){.value = mesh_buf_term(&job->page)});
    half_quota_release(&node->runtime.on_durable);
    find_release(job);
    return rc;
}

/* ---- Starting a query ---- */

/* Creates the job of a query. After MESH_OK, *created has one reference, and counts in the quota of calls to durable
 * processes. That quota is larger with is_service, so that user code cannot use it all. */
static int find_create(struct mesh_node *node, mesh_term query, bool is_service, struct find_job **created)
{
    struct runtime *rt = &node->runtime;
    struct find_job *job = calloc(1, sizeof *job);
    if (job == NULL)
        return MESH_ENOMEM;
    atomic_init(&job->refs, 1);
    job->node = node;
    mesh_buf_init(&job->term);
    mesh_buf_init(&job->request);
    mesh_buf_init(&job->page);
    int rc = find_query_read(query, &job->query);
    rc = rc ? rc : mesh_put_term(&job->term, query);
    const uint32_t max = rt->options.max_suspended + (is_service ? TASK_SERVICES_MARGIN : 0);
    if (rc == MESH_OK && !half_quota_acquire(&rt->on_durable, max))
        rc = limit_refuse(rt->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
    if (rc != MESH_OK) {
        find_release(job);
        return rc;
    }
    job->deadline_ns = clock_now_ns() + job->query.timeout_ms * NS_PER_MS;
    *created = job;
    return MESH_OK;
}

int find_serve(struct runtime *rt, mesh_term query, bool forwards, mesh_done_fn done, void *context)
{
    struct find_job *job;
    const int rc = find_create(rt->owner, query, true, &job);
    if (rc != MESH_OK)
        return rc;
    job->forwards = forwards;
    job->done = done;
    job->context = context;
    if (task_start_unless_stopping(rt, NULL, find_run_task, job))
        return MESH_OK;
    half_quota_release(&rt->on_durable);
    find_release(job);
    return MESH_ESTOPPING;
}

struct find_wait {
    struct find_job *job;
    struct mesh_task *task;
    int rc;
};

static void find_await(void *arg)
{
    struct find_wait *wait = arg;
    const int rc = task_await(wait->task, (uint32_t)max_u64(find_remaining_ms(wait->job), 1), &wait->rc);
    if (rc == MESH_OK)
        wait->task = NULL;
    else
        wait->rc = rc;
}

/* Waits for a query's job. Like a load, the wait does not count as an effect of a durable handler, and so does not end
 * its step. A handler on another node in this program cannot be resumed by this node, so it waits on a helper
 * thread. */
static int find_wait_for(struct find_wait *wait, struct coroutine *c)
{
    struct runtime *rt = &wait->job->node->runtime;
    int rc = MESH_OK;
    step_begin_load(c);
    if (c != NULL && c->self.runtime != rt)
        rc = task_blocking(c->self.runtime, find_await, wait);
    else
        find_await(wait);
    step_end_load(c);
    if (wait->task != NULL)
        task_drop(wait->task);
    return rc ? rc : wait->rc;
}

int find_run(struct mesh_node *node, mesh_term query, mesh_buf *page)
{
    struct coroutine *c = coroutine_here();
    struct find_job *job;
    const bool is_service = task_helper_kind() == HELPER_SERVICE;
    int rc = c != NULL && c->must_not_suspend ? MESH_ECONTEXT : find_create(node, query, is_service, &job);
    if (rc != MESH_OK)
        return rc;
    struct find_wait wait = {.job = job};
    job->forwards = true;
    if (c != NULL && c->deadline_ns != 0)
        job->deadline_ns = min_u64(job->deadline_ns, c->deadline_ns);
    atomic_store_explicit(&job->refs, 2, memory_order_relaxed); /* no other thread knows the job yet */
    rc = task_spawn_without_effect(&node->runtime, find_run_task, job, &wait.task);
    if (rc == MESH_OK) {
        rc = find_wait_for(&wait, c);
    } else {
        half_quota_release(&node->runtime.on_durable);
        atomic_store_explicit(&job->refs, 1, memory_order_relaxed);
    }
    mesh_buf_clear(page);
    rc = rc ? rc : mesh_put_term(page, mesh_buf_term(&job->page));
    find_release(job);
    return rc;
}
