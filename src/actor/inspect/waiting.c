/* Collects the suspended coroutines from all workers of a node.
 *
 * Only a coroutine's own worker writes its wait state, without locks. So the caller defers a callback to every worker,
 * which copies that state into its own part between two handlers. The last worker wakes the caller, which joins the
 * parts. The query is reference-counted, so a caller that times out leaves it to the remaining workers. */
#include "actor/inspect/reports.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/completion.h"

enum { ON_ID_MAX = 64 };

/* One worker's response. For each record, `bytes` has the process's id and then the id of its callee. */
struct waiting_part {
    struct deferred deferred; /* must be first */
    struct waiting_query *query;
    struct waiting_record *records;
    size_t count;
    char *bytes;
    size_t len_bytes;
    bool failed; /* memory has run out */
};

struct waiting_record {
    uint64_t number;
    const struct class *class; /* the process's class, or NULL for a task */
    /* The callee's class, to which this holds a reference; NULL if the wait is not a call. */
    const struct class *on_class;
    uint64_t since_ns;
    uint32_t queued; /* messages in the process's mailbox */
    uint16_t id_len, on_id_len;
    uint8_t wait; /* enum wait_kind */
};

struct waiting_query {
    struct completion answered;
    uint32_t count;
    struct waiting_part part[];
};

/* ---- On the workers ---- */

static size_t waiting_on_id_len(const struct coroutine *c)
{
    if (c->wait != WAIT_CALL)
        return 0;
    return c->on_route->id.len < ON_ID_MAX ? c->on_route->id.len : ON_ID_MAX;
}

static void waiting_record_coroutine(struct waiting_part *p, struct waiting_record *n, const struct coroutine *c)
{
    struct actor *a = c->self.actor;
    *n = (struct waiting_record){.since_ns = c->since_ns, .wait = c->wait, .on_id_len = (uint16_t)waiting_on_id_len(c)};
    if (a != NULL) {
        n->number = actor_number(a);
        n->class = a->class;
        n->queued = actor_queued(a);
        n->id_len = a->id_len;
        memcpy(p->bytes + p->len_bytes, actor_id(a), n->id_len);
        p->len_bytes += n->id_len;
    }
    if (c->wait == WAIT_CALL) {
        n->on_class = c->on_route->class;
        class_hold(n->on_class);
        memcpy(p->bytes + p->len_bytes, c->on_route->id.data, n->on_id_len);
        p->len_bytes += n->on_id_len;
    }
}

static void waiting_fill(struct waiting_part *p, struct worker *w)
{
    size_t count = 0, len_bytes = 0;
    coroutine_arm_waits(w);
    LIST_FOR_EACH (const struct coroutine, c, &w->waiting, waiting) {
        count++;
        len_bytes += waiting_on_id_len(c) + (c->self.actor != NULL ? c->self.actor->id_len : 0);
    }
    if (count == 0)
        return;
    p->records = calloc(count, sizeof *p->records);
    p->bytes = malloc(len_bytes + 1);
    p->failed = p->records == NULL || p->bytes == NULL;
    if (p->failed)
        return;
    LIST_FOR_EACH (const struct coroutine, c, &w->waiting, waiting)
        waiting_record_coroutine(p, &p->records[p->count++], c);
}

static void waiting_destroy_query(void *query)
{
    struct waiting_query *g = query;
    for (uint32_t i = 0; i < g->count; i++) {
        for (size_t k = 0; k < g->part[i].count; k++)
            class_release(g->part[i].records[k].on_class);
        free(g->part[i].records);
        free(g->part[i].bytes);
    }
    free(g);
}

static void waiting_on_query(struct worker *w, struct deferred *p)
{
    struct waiting_part *part = (struct waiting_part *)p;
    waiting_fill(part, w);
    completion_finish(&part->query->answered);
}

/* ---- The caller ---- */

/* Asks all workers, and waits for their parts. Always sets *query, which the caller releases. */
static int waiting_ask(struct runtime *rt, struct waiting_query **query)
{
    struct waiting_query *g = *query = must_calloc(1, sizeof *g + rt->worker_count * sizeof g->part[0]);
    g->count = rt->worker_count;
    completion_init(&g->answered, g->count, waiting_destroy_query, g);
    for (uint32_t i = 0; i < rt->worker_count; i++) {
        g->part[i].query = g;
        g->part[i].deferred.deliver = waiting_on_query;
        worker_defer(&rt->workers[i], &g->part[i].deferred);
    }
    if (!completion_wait(&g->answered, clock_now_ns() + WAITING_TIMEOUT_MS * NS_PER_MS))
        return MESH_ETIMEOUT;
    for (uint32_t i = 0; i < g->count; i++)
        if (g->part[i].failed)
            return MESH_ENOMEM;
    return MESH_OK;
}

/* Copies bytes and a NUL to *end and advances it. Returns the copy. */
static const char *waiting_append(char **end, const void *data, size_t len)
{
    char *at = *end;
    bytes_to_text(at, (mesh_bytes){data, len});
    *end = at + len + 1;
    return at;
}

/* Appends the module's name and then the capability's, for which mesh_wait has no field. */
static const char *waiting_append_name(char **end, const struct class *class)
{
    if (class == NULL)
        return NULL;
    const char *module = waiting_append(end, class->module->ops.name, strlen(class->module->ops.name));
    waiting_append(end, class->capability->name, strlen(class->capability->name));
    return module;
}

const char *waiting_capability_of(const char *module)
{
    return module != NULL ? module + strlen(module) + 1 : NULL;
}

static void waiting_write_wait(struct runtime *rt, mesh_wait *wait, const struct waiting_record *n, const char *bytes,
                               uint64_t now_ns, char **end)
{
    runtime_pid(rt, n->number, &wait->pid);
    wait->module = waiting_append_name(end, n->class);
    wait->id = (mesh_bytes){waiting_append(end, bytes, n->id_len), n->id_len};
    wait->on = n->wait == WAIT_CALL ? "call" : n->wait == WAIT_TASK ? "await" : "blocking";
    wait->on_module = waiting_append_name(end, n->on_class);
    wait->on_id = (mesh_bytes){waiting_append(end, bytes + n->id_len, n->on_id_len), n->on_id_len};
    wait->since_ms = duration_ms_between(n->since_ns, now_ns);
}

static size_t waiting_name_size(const struct class *class)
{
    return class != NULL ? strlen(class->module->ops.name) + 1 + strlen(class->capability->name) + 1 : 0;
}

/* Returns the size of the result in bytes, and sets the number of waits. */
static size_t waiting_measure(const struct waiting_query *g, size_t *count)
{
    size_t size = sizeof(mesh_waits);
    *count = 0;
    for (uint32_t i = 0; i < g->count; i++) {
        const struct waiting_part *p = &g->part[i];
        *count += p->count;
        size += p->len_bytes;
        for (size_t k = 0; k < p->count; k++)
            size += sizeof(mesh_wait) + waiting_name_size(p->records[k].class) +
                    waiting_name_size(p->records[k].on_class) + 2;
    }
    return size;
}

static int waiting_join(struct runtime *rt, const struct waiting_query *g, mesh_waits **waits)
{
    size_t count;
    mesh_waits *all = malloc(waiting_measure(g, &count));
    if (all == NULL)
        return MESH_ENOMEM;
    all->count = 0;
    all->wait = (mesh_wait *)(all + 1);
    char *end = (char *)&all->wait[count];
    uint64_t now_ns = clock_now_ns();
    for (uint32_t i = 0; i < g->count; i++) {
        const char *bytes = g->part[i].bytes;
        for (size_t k = 0; k < g->part[i].count; k++) {
            const struct waiting_record *n = &g->part[i].records[k];
            waiting_write_wait(rt, &all->wait[all->count++], n, bytes, now_ns, &end);
            bytes += n->id_len + n->on_id_len;
        }
    }
    *waits = all;
    return MESH_OK;
}

int waiting_list(struct runtime *rt, mesh_waits **waits)
{
    struct waiting_query *g;
    int rc = waiting_ask(rt, &g);
    rc = rc ? rc : waiting_join(rt, g, waits);
    completion_release(&g->answered);
    return rc;
}

int waiting_mailboxes(struct runtime *rt, void (*visit)(void *context, uint64_t number, uint32_t messages),
                      void *context)
{
    struct waiting_query *g;
    const int rc = waiting_ask(rt, &g);
    for (uint32_t i = 0; i < g->count && rc == MESH_OK; i++) {
        const struct waiting_part *p = &g->part[i];
        for (size_t k = 0; k < p->count; k++)
            if (p->records[k].queued > 0)
                visit(context, p->records[k].number, p->records[k].queued);
    }
    completion_release(&g->answered);
    return rc;
}
