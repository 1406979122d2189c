/* Queries to live local processes. A query is a system message (runtime/sys.h) and waits its turn in the mailbox. A
 * process that does not reply within LIVE_TIMEOUT_MS counts as busy. Its reply may arrive after the caller has given
 * up, so the caller and each pending reply hold a reference to the query. */
#include "admin/living.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/wait.h"
#include "runtime/classes.h"
#include "runtime/route.h"
#include "runtime/runtime.h"
#include "runtime/served.h"
#include "runtime/signals.h"

enum { LIVING_MS = 500 };

/* One process's reply in a batch of size queries. */
struct living_weight {
    struct living_question *question;
    uint64_t bytes;
};

struct living_question {
    pthread_mutex_t lock; /* protects the fields below; a leaf lock */
    pthread_cond_t answered;
    unsigned shares;
    bool has_answer;
    int error;
    mesh_buf answer;
    struct living_weight weights[]; /* used instead of `answer`; each holds a reference */
};

static struct living_question *living_question_create(size_t weights)
{
    struct living_question *q = must_calloc(1, sizeof *q + weights * sizeof q->weights[0]);
    wait_init_cond(&q->answered);
    pthread_mutex_init(&q->lock, NULL);
    mesh_buf_init(&q->answer);
    q->shares = 2;
    return q;
}

/* Drops references. Requires the lock, and releases it. */
static void living_question_leave(struct living_question *q, unsigned shares)
{
    q->shares -= shares;
    const bool last = q->shares == 0;
    pthread_mutex_unlock(&q->lock);
    if (!last)
        return;
    mesh_buf_fini(&q->answer);
    pthread_cond_destroy(&q->answered);
    pthread_mutex_destroy(&q->lock);
    free(q);
}

static void living_on_answer(void *context, int error, const mesh_result *result)
{
    struct living_question *q = context;
    pthread_mutex_lock(&q->lock);
    q->error = error != MESH_OK ? error : mesh_buf_append(&q->answer, result->value.data, result->value.len);
    q->has_answer = true;
    pthread_cond_signal(&q->answered);
    living_question_leave(q, 1);
}

int living_ask_number(struct runtime *rt, uint64_t number, mesh_term request, uint32_t timeout_ms, mesh_buf *answer)
{
    struct living_question *q = living_question_create(0);
    const struct signal signal = {.kind = MESSAGE_SYSTEM, .context = q, .term = request};
    const uint64_t until = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    const int rc = served_send_to_pid(rt, NULL, number, &signal, living_on_answer);
    pthread_mutex_lock(&q->lock);
    while (rc == MESH_OK && !q->has_answer && clock_now_ns() < until)
        wait_for_change(&q->answered, &q->lock, until);
    int error = rc != MESH_OK ? rc : q->has_answer ? q->error : MESH_ETIMEOUT;
    mesh_buf_clear(answer);
    if (error == MESH_OK)
        error = mesh_buf_append(answer, q->answer.data, q->answer.len);
    living_question_leave(q, rc == MESH_OK ? 1 : 2);
    return error;
}

static void living_read(struct living *living, mesh_term answer)
{
    mesh_term state;
    if (mesh_match(answer, "{:ok, ~t, ~u}", &state, &living->since_ms) == MESH_OK &&
        mesh_match(state, ":no_snapshot") != MESH_OK)
        (void)mesh_put_term(&living->state, state); /* the state stays unknown if out of memory */
}

static void living_ask(struct runtime *rt, uint64_t number, struct living *living)
{
    static const uint8_t look[] = {119, 9, 'm', 'e', 's', 'h', '_', 'l', 'o', 'o', 'k'};
    mesh_buf answer;
    mesh_buf_init(&answer);
    const int error = living_ask_number(
        rt, number, (mesh_term){.data = look, .len = sizeof look, .owner = MESH_TERM_SOUND}, LIVING_MS, &answer);
    living->busy = error == MESH_ETIMEOUT;
    living->alive = living->busy || error == MESH_OK;
    if (error == MESH_OK)
        living_read(living, mesh_buf_term(&answer));
    mesh_buf_fini(&answer);
}

uint64_t living_number(struct runtime *rt, const mesh_store_key *key)
{
    struct class *class;
    return runtime_class_here(rt, key->module, key->capability, &class) == MESH_OK ? route_number(rt, class, key->id)
                                                                                   : 0;
}

void living_look(struct runtime *rt, const struct process_argument *process, struct living *living)
{
    const uint64_t number =
        living_number(rt, &(mesh_store_key){process->capability.text, process->module.text, process->id});
    *living = (struct living){.alive = false};
    mesh_buf_init(&living->state);
    if (number != 0)
        living_ask(rt, number, living);
}

static void living_on_weight(void *context, int error, const mesh_result *result)
{
    struct living_weight *weight = context;
    struct living_question *q = weight->question;
    pthread_mutex_lock(&q->lock);
    weight->bytes = error == MESH_OK ? result->value.len : 0;
    if (q->shares == 2)
        pthread_cond_signal(&q->answered);
    living_question_leave(q, 1);
}

void living_weigh(struct runtime *rt, const uint64_t *numbers, size_t count, uint64_t *bytes)
{
    static const uint8_t get_state[] = {119, 9, 'g', 'e', 't', '_', 's', 't', 'a', 't', 'e'};
    struct signal signal = {.kind = MESSAGE_SYSTEM, .term = {get_state, sizeof get_state, MESH_TERM_SOUND}};
    struct living_question *q = living_question_create(count);
    unsigned unasked = 0;
    q->shares = 1 + (unsigned)count;
    for (size_t i = 0; i < count; i++) {
        q->weights[i].question = q;
        signal.context = &q->weights[i];
        unasked += served_send_to_pid(rt, NULL, numbers[i], &signal, living_on_weight) != MESH_OK;
    }
    const uint64_t until = clock_now_ns() + (uint64_t)LIVING_MS * 1000000;
    pthread_mutex_lock(&q->lock);
    q->shares -= unasked;
    while (q->shares > 1 && clock_now_ns() < until)
        wait_for_change(&q->answered, &q->lock, until);
    for (size_t i = 0; i < count; i++)
        bytes[i] = q->weights[i].bytes;
    living_question_leave(q, 1);
}

void living_log_end(struct runtime *rt, const struct process_argument *process, const char *how)
{
    log_write(&rt->log, MESH_LOG_INFO, "process terminated by operator",
              log_name("module", mesh_str(process->module.text)),
              log_name("capability", mesh_str(process->capability.text)), log_bytes("id", process->id),
              log_name("how", mesh_str(how)));
}
