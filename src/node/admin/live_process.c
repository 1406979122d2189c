/* Queries to live local processes. A query is a system message (actor/runtime/process/sys.c) and waits its turn in the
 * mailbox. A process that does not reply within LIVE_TIMEOUT_MS counts as busy. Its reply may arrive after the caller
 * has given up, so the caller and each pending reply hold a reference to the query. */
#include "node/admin/live_process.h"

#include <stdlib.h>

#include "actor/runtime/call/incoming.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/completion.h"

enum { LIVE_TIMEOUT_MS = 500 };

struct live_query {
    struct completion done;
    int error;
    mesh_buf answer;
};

static void live_query_destroy(void *object)
{
    struct live_query *q = object;
    mesh_buf_fini(&q->answer);
    free(q);
}

static void live_on_reply(void *context, int error, const mesh_result *result)
{
    struct live_query *q = context;
    q->error = error != MESH_OK ? error : mesh_buf_append(&q->answer, result->value.data, result->value.len);
    completion_finish(&q->done);
}

int live_send_query(struct runtime *rt, uint64_t number, mesh_term request, uint32_t timeout_ms, mesh_buf *answer)
{
    struct live_query *q = must_calloc(1, sizeof *q);
    mesh_buf_init(&q->answer);
    completion_init(&q->done, 1, live_query_destroy, q);
    const struct signal signal = {.kind = MESSAGE_SYSTEM, .context = q, .term = request};
    const uint64_t until_ns = clock_now_ns() + timeout_ms * NS_PER_MS;
    int rc = incoming_send_to_pid(rt, NULL, number, &signal, live_on_reply);
    if (rc != MESH_OK)
        completion_finish(&q->done);
    else
        rc = completion_wait(&q->done, until_ns) ? q->error : MESH_ETIMEOUT;
    mesh_buf_clear(answer);
    rc = rc ? rc : mesh_buf_append(answer, q->answer.data, q->answer.len);
    completion_release(&q->done);
    return rc;
}

static void live_query_state(struct runtime *rt, uint64_t number, struct live_process *live)
{
    mesh_term state;
    LOCAL_BUF(answer);
    const int error = live_send_query(rt, number, mesh_constant(":mesh_look"), LIVE_TIMEOUT_MS, &answer);
    live->busy = error == MESH_ETIMEOUT;
    live->alive = live->busy || error == MESH_OK;
    if (error == MESH_OK && mesh_match(mesh_buf_term(&answer), "{:ok, ~t, ~u}", &state, &live->since_ms) == MESH_OK &&
        mesh_match(state, ":no_snapshot") != MESH_OK)
        (void)mesh_put_term(&live->state, state); /* the state stays unknown if out of memory */
}

uint64_t live_number(struct runtime *rt, const mesh_store_key *key)
{
    struct class *class;
    return runtime_class_here(rt, key->module, key->capability, &class) == MESH_OK ? route_number(rt, class, key->id)
                                                                                   : 0;
}

void live_inspect(struct runtime *rt, const struct process_argument *process, struct live_process *live)
{
    const uint64_t number =
        live_number(rt, &(mesh_store_key){process->capability.text, process->module.text, process->id});
    *live = (struct live_process){.alive = false};
    mesh_buf_init(&live->state);
    if (number != 0)
        live_query_state(rt, number, live);
}

/* A batch of size queries. */
struct live_sizes {
    struct completion done;
    struct live_size {
        struct completion *done;
        _Atomic uint64_t bytes; /* relaxed: it publishes nothing else, and live_measure may miss a late reply */
    } of[LIVE_MEASURE_MAX];
};

static void live_on_size(void *context, int error, const mesh_result *result)
{
    struct live_size *size = context;
    atomic_store_explicit(&size->bytes, error == MESH_OK ? result->value.len : 0, memory_order_relaxed);
    completion_finish(size->done);
}

void live_measure(struct runtime *rt, const uint64_t *numbers, size_t count, uint64_t *bytes)
{
    struct signal signal = {.kind = MESSAGE_SYSTEM, .term = mesh_constant(":get_state")};
    struct live_sizes *sizes = must_calloc(1, sizeof *sizes);
    completion_init(&sizes->done, count, free, sizes);
    for (size_t i = 0; i < count; i++) {
        sizes->of[i].done = &sizes->done;
        signal.context = &sizes->of[i];
        if (incoming_send_to_pid(rt, NULL, numbers[i], &signal, live_on_size) != MESH_OK)
            completion_finish(&sizes->done);
    }
    (void)completion_wait(&sizes->done, clock_now_ns() + LIVE_TIMEOUT_MS * NS_PER_MS);
    for (size_t i = 0; i < count; i++)
        bytes[i] = atomic_load_explicit(&sizes->of[i].bytes, memory_order_relaxed);
    completion_release(&sizes->done);
}

void live_log_end(struct runtime *rt, const struct process_argument *process, const char *how)
{
    log_write(&rt->log, MESH_LOG_INFO, "process terminated by operator",
              log_name("module", mesh_str(process->module.text)),
              log_name("capability", mesh_str(process->capability.text)), log_bytes("id", process->id),
              log_name("how", mesh_str(how)));
}
