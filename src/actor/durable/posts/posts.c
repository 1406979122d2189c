/* The sending side of posts (exactly-once casts between durable processes). posts_receive.c is the receiving side.
 *
 * A post is a row (posts_rows.h). In memory, posts are queued per receiver in the order of their numbers. Followers may
 * be in flight behind the head of a queue, but only the outcome of the head is acted on: any other post is sent again.
 * After a failure the queue backs off exponentially, or for the time that the receiver names. If the receiver is absent
 * or overloaded, the queue also waits in its throttle (posts_throttle.h). */
#include "actor/durable/posts/posts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/posts/posts_throttle.h"
#include "actor/durable/posts/saved_casts.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/retry_policy.h"

enum {
    POSTS_IN_FLIGHT_MAX = 256, /* the most heads of queues that a process has in flight */
    /* Once this many reserved posts wait for one receiver, a typed module's further posts use marks instead. */
    POSTS_BACKLOG = 64,
    /* The same threshold for a process that has used marks before, and so already has permanent rows. */
    POSTS_BACKLOG_AGAIN = 4,
    POSTS_DOUBLINGS = 9, /* maximum doublings of the back-off */
    /* The maximum doublings if the store may be the cause, so that posts resume soon after an outage. */
    POSTS_DOUBLINGS_SHORT = 6,
    POSTS_PAUSE_MS = 10, /* the length of the first back-off */
    /* The longest pause, whatever delay the receiver asks for, since an operator may shorten that delay. */
    POSTS_PAUSE_MAX_MS = 30000,
    POSTS_WAITING_MS = 1000, /* a post that pauses this long is reported as waiting */
};

/* ---- Rows ---- */

static const struct store_row *posts_row(const struct rows *rows, uint64_t number)
{
    uint8_t name[POSTS_NUMBER_BYTES];
    return rows_find(rows, STORE_POST, posts_number_name(number, name));
}

/* Returns why a post was returned, if the handler has not accepted that yet. Such a post is never sent again. */
static uint8_t posts_saved_return(const struct rows *rows, uint64_t number)
{
    uint8_t name[POSTS_NUMBER_BYTES];
    struct letter_attempt attempt;
    if (rows_count(rows, STORE_ATTEMPT) == 0)
        return LETTER_NOT_RETURNED;
    (void)delivery_read_row(rows, LETTER_OUTGOING, posts_number_name(number, name), 0, &attempt);
    return attempt.returned;
}

static int posts_drop(struct rows *rows, uint64_t number)
{
    uint8_t name[POSTS_NUMBER_BYTES];
    return delivery_drop_letter(rows, LETTER_OUTGOING, posts_number_name(number, name));
}

static struct posts *posts_of(const struct coroutine *c)
{
    struct gate *g = c->step->gate;
    if (g->process.posts == NULL)
        g->process.posts = posts_create(&g->runtime->durable->throttles, actor_number(c->self.actor));
    return g->process.posts;
}

static struct posts_queue *posts_queue_of(struct runtime *rt, struct posts *p, const struct posts_view *v)
{
    char key[POSTS_KEY_BYTES];
    return posts_get_queue(p, rt->key, (mesh_bytes){key, posts_key(key, v->capability, v->module, v->id)});
}

/* ---- Pauses ---- */

/* Whether an attempt has failed for a reason that no outage of the store causes. */
static bool posts_is_persistent_error(uint64_t event)
{
    return event == POSTS_COMPLETED + MESH_ENOCAPABILITY || event == POSTS_COMPLETED + MESH_ENOMODULE ||
           event == POSTS_COMPLETED + MESH_EDENIED || event == POSTS_COMPLETED + MESH_ECRASHED;
}

/* Returns the back-off after a failure, and doubles the next one. */
static uint64_t posts_back_off_ms(struct posts_queue *queue, uint64_t event)
{
    const uint32_t max = posts_is_persistent_error(event) ? POSTS_DOUBLINGS : POSTS_DOUBLINGS_SHORT;
    const struct retry_policy retry = {.first_ms = POSTS_PAUSE_MS, .max_ms = (uint32_t)POSTS_PAUSE_MS << max};
    const uint64_t delay_ms = retry_delay_ms(&retry, queue->failures + 1U, 0);
    queue->failures += queue->failures < POSTS_DOUBLINGS;
    return delay_ms;
}

static void posts_pause(struct coroutine *c, struct posts_queue *queue, uint64_t delay_ms)
{
    struct worker *w = c->worker;
    queue->state = POSTS_QUEUE_PAUSED;
    queue->window = 0;
    queue->retry_ns = worker_clock(w) + min_u64(delay_ms, POSTS_PAUSE_MAX_MS) * NS_PER_MS;
    timers_signal_at(w, queue->retry_ns, actor_number(c->self.actor), MESSAGE_POSTS, queue->hashed.hash);
}

/* Logs a post that keeps failing, and saves since when and why, for `mesh letters` and the metrics. */
static void posts_report_waiting(struct coroutine *c, uint64_t number, const struct posts_view *v, int error,
                                 const char *reason)
{
    struct runtime *rt = c->self.runtime;
    uint8_t space[POSTS_NUMBER_BYTES];
    const mesh_bytes name = posts_number_name(number, space);
    struct letter_attempt attempt;
    if (delivery_read_row(c->step->gate->rows, LETTER_OUTGOING, name, 0, &attempt) &&
        strcmp(attempt.reason, reason) == 0)
        return;
    attempt.history.since_ms = attempt.history.since_ms != 0 ? attempt.history.since_ms : clock_wall_ms();
    snprintf(attempt.reason, sizeof attempt.reason, "%s", reason);
    /* Without memory, the next failure saves the row. */
    (void)delivery_put_row(c->step->gate->rows, LETTER_OUTGOING, name, &attempt);
    log_limited(&rt->log, &rt->durable->log_posts, clock_now_ns(), MESH_LOG_WARN, "a post waits for its receiver",
                log_name("capability", v->capability), log_name("module", v->module), log_bytes("id", v->id),
                log_bytes("error", mesh_str(reason)), log_name("from_module", c->step->gate->class->module_name),
                log_bytes("from_id", gate_id(c->step->gate).id),
                log_bytes("hint", mesh_str(diagnosis_hint(error, term_nil()))));
}

void posts_report_row(struct coroutine *c, uint64_t number, int error)
{
    const struct store_row *row = posts_row(c->step->gate->rows, number);
    struct posts_view v;
    if (row != NULL && posts_read(row, &v) == MESH_OK)
        posts_report_waiting(c, number, &v, error, mesh_error_name(error));
}

/* Pauses a queue whose head has failed. `cause` is the error, from which due_jitter_ms decides whether to add
 * jitter. */
static void posts_back_off(struct coroutine *c, struct posts_queue *queue, int cause, uint64_t delay_ms)
{
    const uint64_t post[] = {actor_number(c->self.actor), queue->first->number};
    posts_pause(c, queue, due_jitter_ms(c->self.runtime, cause, (mesh_bytes){post, sizeof post}, delay_ms));
}

/* Whether the throttle holds a head back. The queue then backs off as if it had sent a copy. */
static bool posts_is_throttled(struct coroutine *c, struct posts_queue *queue, const struct posts_view *v)
{
    struct posts *p = c->step->gate->process.posts;
    if (queue->is_released) {
        queue->is_released = false;
        if (queue->has_waited)
            posts_throttle_leave(p->throttles, &queue->waiter);
        return false;
    }
    const struct posts_hold hold = posts_throttle_admit(p->throttles, c->worker, &queue->waiter);
    if (hold.error == MESH_OK)
        return false;
    p->has_waited = queue->has_waited = true;
    const uint64_t delay_ms = posts_back_off_ms(queue, POSTS_COMPLETED + (uint64_t)hold.error);
    const bool lasts = queue->failures == POSTS_DOUBLINGS;
    if (lasts)
        posts_report_waiting(c, queue->first->number, v, hold.error, mesh_error_name(hold.error));
    /* MESH_EBUSY adds jitter. That is needed because only one of the queues whose pauses end together can send a
     * probe. */
    posts_back_off(c, queue, MESH_EBUSY, lasts ? max_u64(delay_ms, hold.pause_ms) : delay_ms);
    return true;
}

/* ---- Sending ---- */

static void posts_notify(struct runtime *rt, struct worker *w, uint64_t process, uint64_t event, uint64_t ref)
{
    const struct signal signal = {.kind = MESSAGE_POSTS, .event = event, .subject = ref};
    /* This fails only if no process needs the event. */
    (void)signal_push(rt, w, process, &signal);
}

static void posts_count_retry(const struct coroutine *c)
{
    stats_count(worker_stats(c->worker, class_index_of(c->self.actor->class)), COUNT_POST_RETRIES);
}

/* Describes the next copy of a post. If it is the first, the receiver need not write a marker (attempts.h). */
static struct posts_copy posts_copy_of(const struct posts_item *item, uint64_t predecessor)
{
    return (struct posts_copy){item->number, predecessor, item->is_untried};
}

/* Sends followers until the queue's window is full. Reserved posts are never followers. */
static void posts_send_followers(struct coroutine *c, struct posts_queue *queue)
{
    struct posts *p = c->step->gate->process.posts;
    for (struct posts_item *item; (item = posts_window_next(p, queue)) != NULL; queue->newest_sent = item) {
        const struct store_row *row = posts_row(c->step->gate->rows, item->number);
        struct posts_view v;
        if (posts_read(row, &v) != MESH_OK || v.tag != 0 || !posts_window_enter(c->step->gate, item, row->value.len))
            return;
        const struct posts_copy copy = posts_copy_of(item, queue->newest_sent->number);
        if (posts_send_copy(c->worker, c->self.actor, copy, &v) != MESH_OK) {
            posts_window_leave(p, item);
            posts_count_retry(c);
            return;
        }
    }
}

static void posts_send(struct coroutine *c, struct posts_queue *queue)
{
    struct worker *w = c->worker;
    struct actor *a = c->self.actor;
    struct posts_view v;
    const uint64_t number = queue->first->number;
    const bool is_returned = posts_saved_return(c->step->gate->rows, number) != LETTER_NOT_RETURNED;
    int rc = posts_read(posts_row(c->step->gate->rows, number), &v);
    if (rc == MESH_OK && !is_returned && posts_is_throttled(c, queue, &v))
        return;
    queue->state = POSTS_QUEUE_IN_FLIGHT;
    c->step->gate->process.posts->in_flight++;
    if (is_returned) {
        posts_notify(w->runtime, w, actor_number(a), POSTS_REFUSED, number);
        return;
    }
    if (rc == MESH_OK)
        rc = posts_send_copy(w, a, posts_copy_of(queue->first, 0), &v);
    if (rc != MESH_OK) {
        posts_notify(w->runtime, w, actor_number(a), POSTS_COMPLETED + (uint64_t)rc, number);
        return;
    }
    queue->newest_sent = queue->first;
    posts_send_followers(c, queue);
}

static void posts_send_ready(struct coroutine *c)
{
    struct posts *p = c->step->gate->process.posts;
    while (p->ready != NULL && p->in_flight < POSTS_IN_FLIGHT_MAX) {
        struct posts_queue *queue = p->ready;
        p->ready = queue->next;
        if (p->ready == NULL)
            p->ready_last = &p->ready;
        posts_send(c, queue);
    }
}

/* Sends the posts of the queue whose steps are saved, as far as it may. Frees an empty queue. While other queues wait
 * for their turn, a window is not refilled, so that its queue becomes idle. */
static void posts_advance(struct coroutine *c, struct posts_queue *queue)
{
    struct posts *p = c->step->gate->process.posts;
    if (queue->first == NULL) {
        posts_drop_queue(p, queue);
    } else if (queue->state == POSTS_QUEUE_IN_FLIGHT || queue->first->weight > 0) {
        p->in_flight += queue->state != POSTS_QUEUE_IN_FLIGHT; /* a follower has become the head */
        queue->state = POSTS_QUEUE_IN_FLIGHT;
        if (p->ready == NULL)
            posts_send_followers(c, queue);
    } else if (queue->state == POSTS_QUEUE_IDLE && queue->first->step <= p->saved && !queue->first->returned) {
        queue->state = POSTS_QUEUE_READY;
        queue->next = NULL;
        *p->ready_last = queue;
        p->ready_last = &queue->next;
    }
    posts_send_ready(c);
}

/* Ends the pause of the queue with this hash, if it is released or its time has come. A timer may be that of an earlier
 * pause. */
static void posts_end_pause(struct coroutine *c, uint64_t hash, bool is_released)
{
    const uint64_t now_ns = worker_clock(c->worker);
    struct hash_node *next = hash_table_find(&c->step->gate->process.posts->queues, hash);
    while (next != NULL) {
        struct posts_queue *queue = container_of(next, struct posts_queue, hashed);
        next = hash_table_find_next(next);
        if (queue->state != POSTS_QUEUE_PAUSED || (now_ns < queue->retry_ns && !is_released))
            continue;
        queue->is_released = is_released;
        queue->state = POSTS_QUEUE_IDLE;
        posts_advance(c, queue);
    }
}

/* ---- Steps ---- */

struct posts_step {
    struct pending_output output; /* must be the first member */
    uint64_t process, step;
};

static void posts_on_step_done(struct worker *w, struct pending_output *out, int outcome)
{
    const struct posts_step *step = (struct posts_step *)out;
    if (outcome == MESH_OK)
        posts_notify(w->runtime, w, step->process, POSTS_SAVED, step->step);
    free(out);
}

void posts_end_step(struct coroutine *c)
{
    struct posts *p = c->step->gate->process.posts;
    if (!posts_are_fresh(p))
        return;
    struct posts_step *step = must_calloc(1, sizeof *step);
    *step = (struct posts_step){{.emit = posts_on_step_done}, actor_number(c->self.actor), p->step++};
    p->fresh = false;
    gate_add_output(c->step->gate, &step->output, sizeof *step);
}

static void posts_handle_saved(struct coroutine *c, uint64_t step)
{
    struct posts *p = c->step->gate->process.posts;
    p->saved = step;
    while (p->steps != NULL && p->steps->step <= step) {
        struct posts_item *item = p->steps;
        struct posts_queue *queue = item->queue;
        p->steps = item->next_step;
        if (p->steps == NULL)
            p->steps_last = &p->steps;
        if (item->returned)
            posts_pop(p, queue);
        posts_advance(c, queue);
    }
}

/* Whether a new post uses a reservation instead of a mark. A typed module's post does, unless its receiver has a
 * backlog, which needs a window of followers. In another module, all posts after a reserved one do, since the module
 * may have been `.short_lived` before. */
static bool posts_is_reserved(struct coroutine *c, const struct posts_queue *queue)
{
    struct gate *g = c->step->gate;
    if (g->class->module->ops.short_lived)
        return true;
    if (!actor_is_typed(c->self.actor))
        return g->process.posts->reserved != 0;
    const uint32_t backlog = posts_mark_of(g->rows, (mesh_bytes){0}).number == 0 ? POSTS_BACKLOG : POSTS_BACKLOG_AGAIN;
    uint32_t ahead = 0;
    const struct posts_item *item = queue->first;
    for (; item != NULL && item->is_reserved && ahead < backlog; item = item->next)
        ahead++;
    return item == NULL && ahead < backlog;
}

/* Gives a new post its number, and a reserved one its tag. After a reserved post, all numbers are above POSTS_RESERVED
 * too, because a lower one would overtake it at the next load. No row keeps the last reserved number, so those numbers
 * follow the clock. That keeps an operator's edit from matching a later post. Errors: MESH_ENOMEM. */
static int posts_assign_number(struct coroutine *c, bool is_reserved, struct posts_view *v, uint64_t *number)
{
    struct gate *g = c->step->gate;
    struct posts *p = g->process.posts;
    *number = posts_mark_of(g->rows, (mesh_bytes){0}).number + 1;
    if (is_reserved || p->reserved != 0 || *number > POSTS_RESERVED)
        *number = p->reserved = max_u64(*number, max_u64(p->reserved, posts_reserved_number_at(clock_wall_ms())) + 1);
    if (!is_reserved)
        return posts_put_mark(g->rows, (mesh_bytes){0}, (struct posts_mark){*number, false});
    v->tag = posts_random_id(g->version.activation + *number);
    return MESH_OK;
}

int posts_add(struct coroutine *c, const mesh_request *request)
{
    struct posts *p = posts_of(c);
    struct rows *rows = gate_rows(c->step->gate);
    struct posts_view v = posts_view_of(request, tracing_of(c));
    if (p->count >= POSTS_MAX)
        return limit_refuse(c->self.runtime->limits, LIMIT_POSTS, MESH_ELIMIT);
    if (step_check_room(c->step) != MESH_OK)
        return MESH_ELIMIT;
    uint64_t number;
    struct posts_queue *queue = posts_queue_of(c->self.runtime, p, &v);
    int rc = posts_assign_number(c, posts_is_reserved(c, queue), &v, &number);
    if (rc == MESH_OK)
        rc = posts_write(rows, number, &v);
    if (rc != MESH_OK)
        return rc; /* an empty queue stays until the next post or the end of the process */
    struct posts_item *item = posts_append(p, queue, number);
    item->is_untried = true;
    item->is_reserved = v.tag != 0;
    posts_await_step(p, item);
    return MESH_OK;
}

/* ---- Loading ---- */

static int posts_compare(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* Queues the posts that are in the process's rows. If `confirmed` is set, they need not wait for the save of the
 * running step. */
static void posts_queue_rows(struct coroutine *c, bool confirmed)
{
    const struct rows *rows = c->step->gate->rows;
    const uint32_t count = rows_count(rows, STORE_POST);
    if (count == 0)
        return;
    /* This must not fail: a post that is left out would be overtaken, and then dropped as a duplicate. */
    uint64_t *numbers = must_calloc(count, sizeof *numbers);
    uint32_t n = 0;
    for (const struct store_row *row = NULL; (row = rows_next(rows, STORE_POST, row)) != NULL;)
        numbers[n++] = posts_number_of(row->name);
    qsort(numbers, count, sizeof *numbers, posts_compare);
    struct posts *p = posts_of(c);
    if (numbers[count - 1] > POSTS_RESERVED && numbers[count - 1] > p->reserved)
        p->reserved = numbers[count - 1];
    for (uint32_t i = 0; i < count; i++) {
        struct posts_view v;
        if (posts_read(posts_row(rows, numbers[i]), &v) != MESH_OK || v.stream != 0)
            continue;
        struct posts_item *item = posts_append(p, posts_queue_of(c->worker->runtime, p, &v), numbers[i]);
        /* A reserved post is delivered only after its nonce is saved. */
        item->is_untried = posts_phase_of(&v) == POSTS_RESERVING;
        item->is_reserved = v.tag != 0;
        if (!confirmed)
            posts_await_step(p, item);
    }
    for (struct hash_node *node = NULL; (node = hash_table_iterate(&p->queues, node)) != NULL;)
        posts_advance(c, container_of(node, struct posts_queue, hashed));
    free(numbers);
}

void posts_resume(struct coroutine *c)
{
    posts_queue_rows(c, !store_is_shared(c->worker->runtime->durable->store));
}

/* The steps keep their numbers, because a POSTS_SAVED may be in the mailbox. The completion of an earlier send is as
 * good as that of the new one, if it is of the same phase. */
void posts_reload(struct coroutine *c)
{
    struct posts *old = c->step->gate->process.posts;
    if (old == NULL)
        return;
    struct posts *p = c->step->gate->process.posts = posts_create(old->throttles, old->process);
    p->step = old->step;
    p->saved = old->saved;
    p->reserved = old->reserved;
    posts_free(old);
    posts_queue_rows(c, true);
}

/* ---- Acknowledgements and failures ---- */

/* Whether no later attempt can succeed. */
static bool posts_is_final(uint64_t event)
{
    return event == POSTS_REFUSED || event == POSTS_COMPLETED + MESH_EINVAL ||
           event == POSTS_COMPLETED + MESH_ETOOBIG || event == POSTS_COMPLETED + MESH_EBADNAME;
}

static uint8_t posts_return_reason(const struct rows *rows, uint64_t number, uint64_t event, const struct posts_view *v)
{
    const uint8_t saved = v->returned != LETTER_NOT_RETURNED ? v->returned : posts_saved_return(rows, number);
    if (saved != LETTER_NOT_RETURNED)
        return saved;
    if (event == POSTS_REFUSED)
        return v->crashes == POSTS_DROPPED ? LETTER_DROPPED : LETTER_CRASHED;
    return event == POSTS_COMPLETED + MESH_ETOOBIG ? LETTER_TOO_BIG : LETTER_NOT_DURABLE;
}

struct posts_returned {
    struct posts_queue *queue; /* the queue whose head is the returned post */
    mesh_term info;
};

static int posts_end_return(struct step *s, void *letter)
{
    struct posts_item *item = ((struct posts_returned *)letter)->queue->first;
    const int rc = posts_drop(s->gate->rows, item->number);
    item->returned = rc == MESH_OK;
    if (item->returned)
        posts_await_step(s->gate->process.posts, item);
    return rc;
}

static int posts_postpone_return(struct step *s, void *letter, uint64_t wait_ms)
{
    posts_pause(s->coroutine, ((struct posts_returned *)letter)->queue, wait_ms);
    return MESH_OK;
}

static int posts_give_up_return(struct step *s, void *letter)
{
    const struct posts_returned *returned = letter;
    const int rc = dead_letters_add(s->coroutine, returned->info, (mesh_bytes){0}, (mesh_term){0});
    return rc == MESH_OK ? posts_end_return(s, letter) : rc;
}

/* Logs the return of a post, because a plain handle_info that ignores unknown infos would drop it without a trace. */
static void posts_log_return(const struct gate *g, const struct posts_view *v, uint8_t reason)
{
    const char *hint = reason == LETTER_NOT_DURABLE ? "make the receiver's module durable"
                                                    : "the sender must undo it in handle_returned";
    log_limited(&g->runtime->log, &g->runtime->durable->log_returns, clock_now_ns(), MESH_LOG_WARN,
                "post returned to its sender", log_name("module", g->class->module_name),
                log_bytes("id", gate_id(g).id), log_name("to_module", v->module), log_bytes("to_id", v->id),
                log_name("reason", mesh_str(letter_return_atom(reason))), log_bytes("hint", mesh_str(hint)));
}

/* Returns the head of the queue to the sender's handler, as a {:returned, ...} info message. Not inlined: its buffer
 * would enlarge the frame of every acknowledgement. */
__attribute__((noinline)) static enum fate posts_return(struct coroutine *c, struct message *m,
                                                        struct posts_queue *queue, const struct posts_view *v)
{
    static const struct letter_ops ops = {
        .handled = posts_end_return, .postponed = posts_postpone_return, .given_up = posts_give_up_return};
    struct posts_item *item = queue->first;
    uint8_t name[POSTS_NUMBER_BYTES], tag[POSTS_NUMBER_BYTES];
    struct delivery_message message = {.kind = LETTER_OUTGOING,
                                       .name = posts_number_name(item->number, name),
                                       /* The number of a reserved post can recur, so its tag identifies it. */
                                       .content = v->tag != 0 ? posts_number_name(v->tag, tag) : (mesh_bytes){0},
                                       .trace = v->trace,
                                       .returned = posts_return_reason(c->step->gate->rows, item->number, m->event, v),
                                       .undeliverable = durable_is_forgotten(c->self.actor)
                                                            ? "the sender was forgotten"
                                                            : dead_letters_lack_of_handler(c->self.actor, true)};
    /* Only the first attempt to return the post is logged. */
    if (posts_saved_return(c->step->gate->rows, item->number) == LETTER_NOT_RETURNED)
        posts_log_return(c->step->gate, v, message.returned);
    LOCAL_BUF(info);
    message.error = mesh_build(&info, "{:returned, ~a, {~b, ~b, ~b}, ~t}", letter_return_atom(message.returned),
                               v->capability, v->module, v->id, v->payload);
    message.term = mesh_buf_term(&info);
    return deliver_traced(c->step, m, &message, &ops, &(struct posts_returned){queue, message.term});
}

/* Backs off after a send that failed or has an unknown outcome. */
static void posts_fail(struct coroutine *c, const struct message *m, struct posts_queue *queue, struct posts_view *v)
{
    const int error = m->event > POSTS_COMPLETED ? (int)(m->event - POSTS_COMPLETED) : MESH_ENOMEM;
    const uint64_t number = queue->first->number;
    char reason[LETTER_REASON_SIZE];
    uint64_t delay_ms = posts_back_off_ms(queue, m->event);
    mesh_bytes text;
    if (mesh_match(message_term(m), "{:retry_in, ~u, ~b}", &delay_ms, &text) != MESH_OK || text.len == 0)
        text = mesh_str(mesh_error_name(error));
    snprintf(reason, sizeof reason, "%.*s", (int)min_u64(text.len, sizeof reason), (const char *)text.data);
    posts_count_retry(c);
    if (queue->failures == POSTS_DOUBLINGS || delay_ms >= POSTS_WAITING_MS)
        posts_report_waiting(c, number, v, error, reason);
    if (error == MESH_ECRASHED && v->crashes < POSTS_CRASHES) {
        v->crashes++;
        (void)posts_write(c->step->gate->rows, number, v); /* if out of memory, the crash is not counted */
    }
    posts_back_off(c, queue, error, delay_ms);
}

/* Passes the outcome of a head to the receiver's throttle. A head that is sent again at once keeps its turn. */
static void posts_update_throttle(struct coroutine *c, struct posts_queue *queue, uint64_t event)
{
    struct posts *p = c->step->gate->process.posts;
    queue->is_released = event == POSTS_NONCE || event == POSTS_SKIPPED;
    if (posts_is_not_taken(event)) {
        p->has_waited = queue->has_waited = true;
        posts_throttle_on_refusal(p->throttles, c->worker, &queue->waiter, (int)(event - POSTS_COMPLETED));
    } else if (!queue->is_released) {
        posts_throttle_on_answer(p->throttles, c->worker, queue->hashed.hash);
    }
}

/* Whether a reply answers an earlier phase of its post. The reply to the current phase is then still to come. */
static bool posts_is_outdated(uint64_t event, enum posts_phase phase)
{
    return (event == POSTS_NONCE && phase != POSTS_RESERVING) ||
           (event == POSTS_COMPLETED && phase != POSTS_DELIVERING);
}

/* Moves a reserved post to its next phase, which is sent when the running step is saved. */
static int posts_end_phase(struct coroutine *c, const struct message *m, struct posts_queue *queue, struct posts_view v)
{
    const uint64_t number = queue->first->number;
    int rc = MESH_OK;
    if (m->event == POSTS_NONCE)
        rc = mesh_match(message_term(m), "{_, ~u}", &v.nonce);
    else
        v.returned = posts_return_reason(c->step->gate->rows, number, m->event, &v);
    if (rc == MESH_OK)
        rc = posts_write(c->step->gate->rows, number, &v);
    if (rc == MESH_OK) {
        queue->failures = 0;
        posts_await_step(c->step->gate->process.posts, queue->first);
    }
    return rc;
}

static int posts_end_delivery(struct coroutine *c, const struct message *m, struct posts_queue *queue, size_t bytes)
{
    const int rc = posts_drop(c->step->gate->rows, queue->first->number);
    if (rc == MESH_OK) {
        if (m->body.data != NULL) /* the acknowledgement is :more */
            posts_window_widen(c->step->gate, queue, bytes);
        else
            queue->window = 0;
        queue->failures = 0;
        posts_pop(c->step->gate->process.posts, queue);
        posts_advance(c, queue);
    }
    return rc;
}

/* Handles the outcome of the head of a queue, and consumes m. */
static enum fate posts_complete_head(struct coroutine *c, struct message *m, struct posts_queue *queue,
                                     struct posts_view *v)
{
    const bool is_final = posts_is_final(m->event);
    const bool must_release = is_final && v->tag != 0 && posts_phase_of(v) == POSTS_DELIVERING;
    bool advanced = false;
    c->step->gate->process.posts->in_flight--;
    queue->state = POSTS_QUEUE_IDLE;
    posts_update_throttle(c, queue, m->event);
    if (m->event != POSTS_COMPLETED)
        posts_window_interrupt(queue);
    if (m->event == POSTS_SKIPPED) {
        posts_count_retry(c);
        posts_advance(c, queue);
        advanced = true;
    } else if (m->event == POSTS_NONCE || must_release) {
        advanced = posts_end_phase(c, m, queue, *v) == MESH_OK;
    } else if (is_final) {
        posts_send_ready(c);
        return posts_return(c, m, queue, v);
    } else if (m->event == POSTS_COMPLETED) {
        advanced = posts_end_delivery(c, m, queue, v->payload.len + v->init_arg.len) == MESH_OK;
    }
    if (!advanced)
        posts_fail(c, m, queue, v);
    posts_send_ready(c);
    message_unref(c->self.runtime, c->worker, m);
    return ACTOR_KEPT;
}

static enum fate posts_handle_completion(struct runtime *rt, struct coroutine *c, struct message *m)
{
    struct posts *p = c->step->gate->process.posts;
    const struct store_row *row = posts_row(c->step->gate->rows, m->subject);
    struct posts_view v;
    struct posts_queue *queue = row != NULL && posts_read(row, &v) == MESH_OK ? posts_queue_of(rt, p, &v) : NULL;
    struct posts_item *item = queue != NULL ? queue->first : NULL;
    /* The post has been sent, so this search ends within a window of the head. */
    while (item != NULL && item->number != m->subject)
        item = item->next;
    if (item != NULL) {
        const bool was_follower = item->weight > 0;
        posts_window_leave(p, item);
        if (m->event != POSTS_NONCE && m->event != POSTS_SKIPPED && !posts_is_not_taken(m->event))
            item->is_untried = false;
        if (item == queue->first && queue->state == POSTS_QUEUE_IN_FLIGHT &&
            !posts_is_outdated(m->event, posts_phase_of(&v)))
            return posts_complete_head(c, m, queue, &v);
        if (was_follower) {
            posts_count_retry(c);
            posts_window_interrupt(queue);
        }
    }
    message_unref(rt, c->worker, m);
    return ACTOR_KEPT;
}

enum fate posts_handle_event(struct runtime *rt, struct coroutine *c, struct message *m)
{
    if (m->event == POSTS_RETRY && m->subject == 0)
        saved_casts_settle(c->step);
    if (c->step->gate->process.posts != NULL && m->event >= POSTS_REFUSED)
        return posts_handle_completion(rt, c, m);
    if (c->step->gate->process.posts != NULL && m->event == POSTS_SAVED)
        posts_handle_saved(c, m->subject);
    else if (c->step->gate->process.posts != NULL)
        posts_end_pause(c, m->subject, m->event == POSTS_RELEASED);
    message_unref(rt, c->worker, m);
    return ACTOR_KEPT;
}
