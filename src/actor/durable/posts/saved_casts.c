/* The rows of saved casts, and what a process does for its outbox: see saved_casts.h. */
#include "actor/durable/posts/saved_casts.h"

#include <stdlib.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/delivery.h"
#include "actor/durable/durable.h"
#include "actor/durable/pending_output.h"
#include "actor/durable/posts/cast_outbox.h"
#include "actor/durable/posts/cast_parking.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/durable/undo.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/typed/scratch.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

enum {
    SAVED_CASTS_MOVE_MS = 250,    /* the longest time that a moving process waits for answers */
    SAVED_CASTS_REPORTS_MAX = 16, /* the most waiting casts that one step reports */
};

static uint64_t saved_casts_process(const struct step *s)
{
    return actor_number(s->coroutine->self.actor);
}

static struct cast_outbox *saved_casts_outbox(struct step *s)
{
    if (s->gate->outbox == NULL)
        s->gate->outbox = cast_outbox_create(s->gate->runtime, gate_id(s->gate), saved_casts_process(s));
    return s->gate->outbox;
}

static struct cast_outbox_stream *saved_casts_first_of(const struct list *streams)
{
    return list_is_empty(streams) ? NULL : container_of(streams->next, struct cast_outbox_stream, link);
}

static mesh_request saved_casts_request_of(const struct cast_outbox_stream *stream, const struct cast_outbox_item *item)
{
    return (mesh_request){.capability = stream->capability,
                          .module = stream->module,
                          .id = stream->id,
                          .payload = item->payload,
                          .init_arg = item->init_arg};
}

/* ---- Adding ---- */

int saved_casts_check_room(const struct step *s)
{
    if (rows_count(s->gate->rows, STORE_POST) < POSTS_MAX)
        return MESH_OK;
    limit_reached(s->gate->runtime->limits, LIMIT_POSTS);
    return scratch_note_effect(diagnosis_explain(
        "", MESH_ELIMIT, "%s", "too many of the process's saved casts have not arrived; use mesh_cast_wait"));
}

int saved_casts_add(struct step *s, const mesh_request *request, uint64_t address, const mesh_trace *trace,
                    struct cast_outbox_item **item)
{
    struct gate *g = s->gate;
    struct posts_view v = posts_view_of(request, trace);
    if (step_check_room(s) != MESH_OK)
        return MESH_ELIMIT;
    struct cast_outbox *o = saved_casts_outbox(s);
    const uint64_t number = o->newest = max_u64(o->newest, posts_cast_number_at(clock_wall_ms())) + 1;
    struct cast_outbox_item *made =
        cast_outbox_prepare(o, address, posts_random_id(g->version.activation + number), number, &v);
    const int rc = made != NULL ? posts_write(gate_rows(g), number, &v) : MESH_ENOMEM;
    if (rc == MESH_OK)
        *item = made;
    else if (made != NULL)
        cast_outbox_commit(NULL, made, false);
    return rc;
}

struct saved_casts_output {
    struct pending_output output; /* must be the first member */
    struct cast_outbox_item *item;
    struct cast_outbox_stream *retiring; /* if item is NULL, the stream that retires after the save */
};

static void saved_casts_on_saved(struct worker *w, struct pending_output *out, int outcome)
{
    const struct saved_casts_output output = *(struct saved_casts_output *)out;
    free(out);
    if (output.item != NULL) {
        cast_outbox_commit(w, output.item, outcome == MESH_OK);
        return;
    }
    struct cast_outbox *o = output.retiring->outbox; /* the gate's reference keeps the outbox alive */
    spin_lock(&o->lock);
    output.retiring->expected--;
    output.retiring->has_mark = outcome == MESH_OK;
    cast_outbox_review(output.retiring);
    spin_unlock(&o->lock);
    if (outcome == MESH_OK)
        cast_outbox_send(o, w);
}

static void saved_casts_add_output(struct step *s, struct cast_outbox_item *item, struct cast_outbox_stream *retiring)
{
    struct saved_casts_output *out = must_calloc(1, sizeof *out);
    *out = (struct saved_casts_output){{.emit = saved_casts_on_saved}, item, retiring};
    gate_add_output(s->gate, &out->output, sizeof *out);
}

int saved_casts_add_last(struct step *s, const mesh_request *request, const mesh_trace *trace)
{
    struct cast_outbox_item *item;
    const int rc = saved_casts_add(s, request, output_address_of_request(request), trace, &item);
    if (rc == MESH_OK)
        saved_casts_add_output(s, item, NULL);
    return rc;
}

/* ---- Casts that have arrived ---- */

static void saved_casts_drop_row(struct step *s, uint64_t number)
{
    uint8_t name[POSTS_NUMBER_BYTES];
    if (number != 0 && delivery_drop_letter(s->gate->rows, LETTER_OUTGOING, posts_number_name(number, name)) != MESH_OK)
        s->gate->outbox->has_stray_rows = true; /* the next load will send that cast again */
}

static void saved_casts_drop_items(struct step *s, struct cast_outbox_item *done)
{
    for (struct cast_outbox_item *next; done != NULL; done = next) {
        next = done->next;
        saved_casts_drop_row(s, done->number);
        free(done);
    }
}

/* A drained stream has no cast outside `done`, so this step deletes its last row, and the stream can retire. */
void saved_casts_drop_done(struct step *s)
{
    struct cast_outbox *o = s->gate->outbox;
    struct list drained;
    if (o == NULL)
        return;
    list_init(&drained);
    spin_lock(&o->lock);
    struct cast_outbox_item *done = o->done;
    o->done = NULL;
    for (struct cast_outbox_stream *stream;
         (stream = saved_casts_first_of(&o->in_state[CAST_OUTBOX_DRAINED])) != NULL;) {
        stream->is_retiring = true;
        stream->expected = 1;
        stream->failures = 0;
        list_unlink(&stream->link);
        list_append(&drained, &stream->link);
    }
    spin_unlock(&o->lock);
    saved_casts_drop_items(s, done);
    for (struct cast_outbox_stream *stream; (stream = saved_casts_first_of(&drained)) != NULL;) {
        const bool retires = stream->has_mark && !stream->is_in_doubt && !o->has_stray_rows;
        spin_lock(&o->lock);
        stream->has_mark = retires;
        stream->expected = retires ? 1 : 0;
        cast_outbox_review(stream);
        spin_unlock(&o->lock);
        if (retires)
            saved_casts_add_output(s, NULL, stream);
    }
}

/* ---- Receivers that are not durable ---- */

/* Selects the leading casts of a stream for which the receiver has room, and adds the deletions of their rows to
 * `changed`. Sets stream->predecessor to the number of the last one. */
static int saved_casts_plan_plain(struct worker *w, struct cast_outbox_stream *stream, struct rows *changed)
{
    struct cast_outbox *o = stream->outbox;
    uint8_t name[POSTS_NUMBER_BYTES];
    int rc = MESH_OK;
    spin_lock(&o->lock);
    const struct cast_outbox_item *item = stream->first;
    for (int i = 0; i < CAST_OUTBOX_WINDOW && item != NULL && item->is_cast && rc == MESH_OK; i++, item = item->next) {
        const mesh_request request = saved_casts_request_of(stream, item);
        spin_unlock(&o->lock);
        const bool has_room = output_has_room_for(o->runtime, w, &request);
        if (has_room)
            rc = rows_drop_uncached(changed, STORE_POST, posts_number_name(item->number, name));
        spin_lock(&o->lock);
        if (!has_room)
            break;
        stream->predecessor = item->number;
    }
    spin_unlock(&o->lock);
    return rc;
}

static void saved_casts_send_plain(struct worker *w, struct cast_outbox_stream *stream, bool is_deleted)
{
    struct cast_outbox *o = stream->outbox;
    spin_lock(&o->lock);
    const struct cast_outbox_item *item;
    while (is_deleted && (item = stream->first) != NULL && item->is_cast && item->number <= stream->predecessor) {
        const mesh_request request = saved_casts_request_of(stream, item);
        spin_unlock(&o->lock);
        output_send_request(o->runtime, w, &request, tracing_from_copy(&item->trace));
        spin_lock(&o->lock);
        cast_outbox_pop(stream);
        stream->failures = 0;
    }
    stream->error = MESH_EBUSY;
    if (stream->predecessor != 0 && is_deleted)
        cast_outbox_resume(stream);
    else
        cast_outbox_pause(stream);
    spin_unlock(&o->lock);
}

/* Waits until the saves of the finished steps have ended. False: the wait of a blocking function has timed out. */
static bool saved_casts_await_saves(struct gate *g, struct worker *w, struct coroutine *c)
{
    if (w != NULL)
        gate_wait(g, w, c);
    return w != NULL || gate_wait_in_thread(g, NULL, 0) == MESH_OK;
}

/* Saves `changed` ahead of the running step. A task borrows the step that awaits it for that. */
static int saved_casts_save_ahead(struct gate *g, const struct coroutine *c, struct rows *changed)
{
    struct step *s = c->step != NULL ? c->step : step_borrow(g);
    const int rc = s != NULL ? gate_save_ahead(g, s->coroutine->worker, changed) : MESH_EBUSY;
    if (s != NULL && c->step == NULL)
        step_lend(s);
    return rc;
}

/* The streams are first moved to a local list, so that no other thread removes an item from them. */
void saved_casts_hand_over(struct gate *g, struct worker *w, struct coroutine *c)
{
    struct cast_outbox *o = g->outbox;
    struct list plain;
    int rc = MESH_OK;
    list_init(&plain);
    spin_lock(&o->lock);
    list_prepend_all(&plain, &o->in_state[CAST_OUTBOX_PLAIN]);
    spin_unlock(&o->lock);
    if (list_is_empty(&plain))
        return;
    struct rows *changed = rows_create(g->runtime->key);
    LIST_FOR_EACH (struct cast_outbox_stream, stream, &plain, link)
        rc = rc == MESH_OK ? saved_casts_plan_plain(w, stream, changed) : rc;
    const bool is_deleted = rc == MESH_OK && rows_are_changed(changed) && saved_casts_await_saves(g, w, c) &&
                            saved_casts_save_ahead(g, c, changed) == MESH_OK && saved_casts_await_saves(g, w, c) &&
                            !gate_is_stale(g);
    rows_free(changed);
    for (struct cast_outbox_stream *stream; (stream = saved_casts_first_of(&plain)) != NULL;)
        saved_casts_send_plain(w, stream, is_deleted);
}

/* ---- Casts that cannot arrive ---- */

/* Turns the oldest cast of a rejected stream into a dead letter. The next cast is sent only after that is committed,
 * because it would hide the receiver's record of a refusal. May suspend. */
static void saved_casts_give_up(struct step *s, struct cast_outbox_stream *stream)
{
    struct cast_outbox *o = stream->outbox;
    const struct cast_outbox_item *item = stream->first;
    const mesh_request request = saved_casts_request_of(stream, item);
    const char *reason = stream->error == MESH_EREFUSED ? "its receiver has given it up" : mesh_strerror(stream->error);
    if (item->is_cast)
        dead_letters_add_cast(s->coroutine, &request, reason);
    saved_casts_drop_row(s, item->number);
    const int rc = step_commit_rows(s);
    spin_lock(&o->lock);
    stream->is_in_doubt = stream->is_in_doubt || rc != MESH_OK;
    cast_outbox_pop(stream);
    cast_outbox_resume(stream);
    spin_unlock(&o->lock);
}

/* Ends the pauses that are over, and reports the casts that have waited long. */
static void saved_casts_end_pauses(struct step *s, bool ends_all)
{
    struct cast_outbox *o = s->gate->outbox;
    struct {
        uint64_t number;
        int error;
    } waiting[SAVED_CASTS_REPORTS_MAX];
    uint32_t count = 0;
    const uint64_t now_ns = clock_now_ns();
    spin_lock(&o->lock);
    if (ends_all || o->resume_ns <= now_ns) {
        o->resume_ns = UINT64_MAX;
        LIST_FOR_EACH_SAFE (struct cast_outbox_stream, stream, &o->in_state[CAST_OUTBOX_PAUSED], link) {
            if (!ends_all && stream->retry_ns > now_ns) {
                o->resume_ns = min_u64(o->resume_ns, stream->retry_ns);
                continue;
            }
            if (stream->failures == CAST_OUTBOX_DOUBLINGS && stream->first != NULL && count < SAVED_CASTS_REPORTS_MAX) {
                waiting[count].number = stream->first->number;
                waiting[count++].error = stream->error;
            }
            cast_outbox_resume(stream);
        }
    }
    const bool sets_timer = o->resume_ns < o->timer_ns || o->timer_ns <= now_ns;
    const uint64_t timer_ns = o->timer_ns = sets_timer ? o->resume_ns : o->timer_ns;
    spin_unlock(&o->lock);
    if (sets_timer && timer_ns != UINT64_MAX)
        timers_signal_at(s->coroutine->worker, timer_ns, saved_casts_process(s), MESSAGE_POSTS, 0);
    for (uint32_t i = 0; i < count; i++)
        posts_report_row(s->coroutine, waiting[i].number, waiting[i].error);
}

void saved_casts_settle(struct step *s)
{
    struct cast_outbox *o = s->gate->outbox;
    if (o == NULL)
        return;
    for (struct cast_outbox_stream *rejected = NULL; !gate_is_stale(s->gate); saved_casts_give_up(s, rejected)) {
        spin_lock(&o->lock);
        o->is_signalled = false;
        rejected = saved_casts_first_of(&o->in_state[CAST_OUTBOX_REJECTED]);
        spin_unlock(&o->lock);
        if (rejected == NULL)
            break;
    }
    if (gate_is_stale(s->gate))
        return;
    saved_casts_hand_over(s->gate, s->coroutine->worker, s->coroutine);
    saved_casts_drop_done(s);
    saved_casts_end_pauses(s, false);
    cast_outbox_send(o, s->coroutine->worker);
}

void saved_casts_reload(struct step *s)
{
    struct cast_outbox *o = s->gate->outbox;
    uint8_t name[POSTS_NUMBER_BYTES];
    if (o == NULL)
        return;
    spin_lock(&o->lock);
    for (struct hash_node *node = NULL; (node = hash_table_iterate(&o->streams, node)) != NULL;) {
        struct cast_outbox_stream *stream = container_of(node, struct cast_outbox_stream, hashed);
        for (struct cast_outbox_item *item = stream->first; item != NULL; item = item->next)
            item->is_cast =
                item->is_cast && rows_find(s->gate->rows, STORE_POST, posts_number_name(item->number, name)) != NULL;
        if (!stream->is_retiring)
            cast_outbox_review(stream);
    }
    spin_unlock(&o->lock);
    saved_casts_end_pauses(s, true);
    cast_outbox_send(o, s->coroutine->worker);
}

/* ---- The start and the end of an activation ---- */

static int saved_casts_compare(const void *a, const void *b)
{
    const uint64_t x = posts_number_of((*(const struct store_row *const *)a)->name);
    const uint64_t y = posts_number_of((*(const struct store_row *const *)b)->name);
    return (x > y) - (x < y);
}

static void saved_casts_unseal(struct step *s, const struct store_row *seal)
{
    struct posts_view v;
    (void)posts_read(seal, &v);
    struct cast_outbox_stream *retiring =
        cast_outbox_unseal(s->gate->outbox, output_address_of_id(v.capability, v.module, v.id), &v);
    if (retiring != NULL)
        saved_casts_add_output(s, NULL, retiring);
    saved_casts_drop_row(s, posts_number_of(seal->name));
}

/* Queues the loaded rows of casts. This must not fail: a cast that is left out would be overtaken, and then taken for a
 * duplicate. With a shared store, the activation that has saved them may still run, so this one commits a write before
 * it sends. */
static void saved_casts_queue_rows(struct step *s, const struct store_row **rows, uint32_t count)
{
    struct cast_outbox *o = saved_casts_outbox(s);
    uint32_t seals = 0;
    qsort((void *)rows, count, sizeof *rows, saved_casts_compare);
    while (seals < count && posts_is_seal_number(posts_number_of(rows[seals]->name)))
        seals++;
    const bool writes_first = seals > 0 || store_is_shared(s->gate->runtime->durable->store);
    for (uint32_t i = seals; i < count; i++) {
        struct posts_view v;
        (void)posts_read(rows[i], &v);
        o->newest = posts_number_of(rows[i]->name);
        struct cast_outbox_item *item =
            cast_outbox_prepare(o, output_address_of_id(v.capability, v.module, v.id), 0, o->newest, &v);
        if (item == NULL)
            abort();
        if (writes_first)
            saved_casts_add_output(s, item, NULL);
        else
            cast_outbox_commit(s->coroutine->worker, item, true);
    }
    if (!writes_first)
        return;
    for (uint32_t i = 0; i < seals; i++)
        saved_casts_unseal(s, rows[i]);
    if (o->has_stray_rows || (seals == 0 && rows_put(s->gate->rows, rows[0]) != MESH_OK))
        s->void_error = MESH_ENOMEM;
    else
        (void)step_commit_rows(s); /* without memory, the casts are sent after the step's own save */
}

void saved_casts_resume(struct step *s)
{
    const struct rows *all = s->gate->rows;
    const uint32_t posts = rows_count(all, STORE_POST);
    const struct store_row **rows = posts > 0 ? must_calloc(posts, sizeof *rows) : NULL;
    uint32_t count = 0;
    for (const struct store_row *row = NULL; posts > 0 && (row = rows_next(all, STORE_POST, row)) != NULL;) {
        struct posts_view v;
        if (posts_is_cast_number(posts_number_of(row->name)) && posts_read(row, &v) == MESH_OK && v.stream != 0)
            rows[count++] = row;
    }
    if (cast_parking_adopt(s->gate, saved_casts_process(s), count))
        cast_outbox_send(s->gate->outbox, s->coroutine->worker);
    else if (count > 0)
        saved_casts_queue_rows(s, rows, count);
    free((void *)rows);
}

/* Waits briefly for the answers to the copies in flight, before a move. A stream with a copy in flight gets no seal.
 * Also, if the next holder runs 0.6, it sends none of the remaining rows. */
static void saved_casts_await_answers(struct step *s)
{
    struct coroutine *c = s->coroutine;
    const uint64_t until_ns = clock_now_ns() + SAVED_CASTS_MOVE_MS * NS_PER_MS;
    do {
        saved_casts_hand_over(s->gate, c->worker, c);
        cast_outbox_send(s->gate->outbox, c->worker);
        while (cast_outbox_is_in_flight(s->gate->outbox))
            if (clock_now_ns() >= until_ns || step_pause(c->worker, c, NULL, &(uint64_t){NS_PER_MS}) != MESH_OK)
                return;
        saved_casts_drop_done(s);
    } while (gate_has_output(s->gate) && step_commit_rows(s) == MESH_OK);
}

static bool saved_casts_needs_seal(const struct cast_outbox_stream *stream)
{
    if (stream->is_retiring)
        return stream->has_mark;
    return !stream->is_in_doubt && stream->in_flight == 0 && (stream->has_mark || stream->first != NULL);
}

/* Stops the outbox, and adds the seals to the step. A stream that drains meanwhile keeps its last rows, which is safe.
 * Without memory, a mark stays. */
static void saved_casts_seal(struct step *s)
{
    struct cast_outbox *o = s->gate->outbox;
    uint64_t number = POSTS_CASTS;
    uint8_t space[MESSAGE_INLINE];
    spin_lock(&o->lock);
    o->is_sealed = true;
    spin_unlock(&o->lock);
    saved_casts_drop_done(s);
    spin_lock(&o->lock); /* the lock is needed because an answer can free a stream */
    for (struct hash_node *node = NULL; !o->has_stray_rows && (node = hash_table_iterate(&o->streams, node)) != NULL;) {
        const struct cast_outbox_stream *stream = container_of(node, struct cast_outbox_stream, hashed);
        const mesh_request seal = {.capability = stream->capability,
                                   .module = stream->module,
                                   .id = stream->id,
                                   .payload = process_atom_term("sealed", space)};
        struct posts_view v = posts_view_of(&seal, NULL);
        v.stream = stream->tag;
        if (saved_casts_needs_seal(stream))
            (void)posts_write(gate_rows(s->gate), ++number, &v);
    }
    spin_unlock(&o->lock);
}

/* Whether the store is healthy enough for seals. A seal only spares it a mark, which is not worth waiting for the end
 * of an outage. */
static bool saved_casts_may_seal(const struct gate *g)
{
    return store_read_condition(g->runtime->durable->store, &(mesh_reason){0}) == STORE_UNTROUBLED;
}

/* A process that has stopped is loaded again at once, because a parked outbox gets no seals. The signal for that is a
 * POSTS_RETRY for the outbox, so the new activation is dormant. */
void saved_casts_leave(struct gate *g, struct coroutine *c)
{
    const enum ending_cause cause = c->ending->cause;
    struct step step;
    struct savepoint begun;
    if (!cast_outbox_has_streams(g->outbox, false))
        return;
    if (cause == ENDING_STOP && g->process.has_parked &&
        !atomic_load_explicit(&g->runtime->stopping, memory_order_relaxed)) {
        /* Without memory, the agenda wakes the process instead. */
        (void)process_wake_next(c, MESSAGE_POSTS, (mesh_term){0});
    } else if ((cause == ENDING_STOP || cause == ENDING_MOVE || cause == ENDING_SHUTDOWN) && saved_casts_may_seal(g) &&
               step_open_last(&step, &begun, c)) {
        if (cause == ENDING_MOVE)
            saved_casts_await_answers(&step);
        saved_casts_seal(&step);
        step_end_last(&step);
    }
}
