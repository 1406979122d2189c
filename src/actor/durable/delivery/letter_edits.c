/* Retrying and dropping the letters of a process: see letter_edits.h. */
#include "actor/durable/delivery/letter_edits.h"

#include <mesh/pattern.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/fetch_record.h"
#include "actor/durable/delivery/letters.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/posts/saved_casts.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"

enum letter_action { LETTER_RETRY, LETTER_DROP, LETTER_DELETE };

struct letter_edit {
    struct rows *rows;
    enum letter_action action;
    struct letter_ref ref;
    const char *outcome;
};

/* ---- Decoding ---- */

static bool letter_edits_begin(mesh_term edit, enum letter_action *action, struct item_cursor *refs)
{
    mesh_term list;
    if (mesh_match(edit, "{:retry, ~t}", &list) == MESH_OK)
        *action = LETTER_RETRY;
    else if (mesh_match(edit, "{:drop, ~t}", &list) == MESH_OK)
        *action = LETTER_DROP;
    else if (mesh_match(edit, "{:delete, ~t}", &list) == MESH_OK)
        *action = LETTER_DELETE;
    else
        return false;
    *refs = items_of(list);
    return refs->left > 0 && refs->left <= LETTER_EDITS_MAX;
}

/* Decodes and validates the next letter of an edit. A post's attempt row at its receiver can only be retried, because
 * the post belongs to its sender. */
static bool letter_edits_next(struct item_cursor *refs, enum letter_action action, struct letter_ref *ref)
{
    mesh_term term;
    if (!items_next(refs, &term) || mesh_match(term, "{~u, ~b, ~u}", &ref->part, &ref->name, &ref->subject) != MESH_OK)
        return false;
    return ref->name.len < LETTER_NAME_BYTES &&
           (ref->part == STORE_POST || ref->part == STORE_REMINDER || ref->part == STORE_CRON ||
            ref->part == STORE_FETCH || ref->part == STORE_DEAD_LETTER ||
            (ref->part == STORE_ATTEMPT && action == LETTER_RETRY));
}

bool letter_edits_is_valid(mesh_term edit)
{
    enum letter_action action;
    struct letter_ref ref;
    struct item_cursor refs = {0};
    bool valid = letter_edits_begin(edit, &action, &refs);
    while (valid && refs.left > 0)
        valid = letter_edits_next(&refs, action, &ref);
    return valid;
}

/* ---- One letter ---- */

static int letter_edits_end_delay(struct letter_edit *e, enum letter_kind kind)
{
    struct letter_attempt attempt;
    e->outcome = "done";
    if (!delivery_read_row(e->rows, kind, e->ref.name, e->ref.subject, &attempt) || attempt.history.delay_ms == 0)
        return MESH_OK;
    attempt.history.delay_ms = 0;
    return delivery_put_row(e->rows, kind, e->ref.name, &attempt);
}

static int letter_edits_delete(struct letter_edit *e, enum letter_kind kind)
{
    e->outcome = "done";
    return delivery_drop_letter(e->rows, kind, e->ref.name);
}

static int letter_edits_take_back(struct letter_edit *e, const struct store_row *row)
{
    struct letter_attempt attempt;
    struct posts_view post;
    (void)delivery_read_row(e->rows, LETTER_OUTGOING, e->ref.name, 0, &attempt);
    e->outcome = attempt.returned != LETTER_NOT_RETURNED ? "returning" : "unreadable";
    if (attempt.returned != LETTER_NOT_RETURNED || !letter_is_term(row->value) || posts_read(row, &post) != MESH_OK)
        return MESH_OK;
    if (post.stream != 0) /* a saved cast is never returned to its sender */
        return letter_edits_delete(e, LETTER_OUTGOING);
    e->outcome = "done";
    post.crashes = POSTS_DROPPED;
    return posts_write(e->rows, posts_number_of(e->ref.name), &post);
}

static int letter_edits_apply_dead(struct letter_edit *e, const struct store_row *row)
{
    struct letter_dead dead = {.died_ms = 0};
    const bool readable = letter_decode_dead(row->value, &dead) == MESH_OK;
    if (dead.died_ms != e->ref.subject)
        return MESH_OK;
    if (e->action != LETTER_RETRY)
        return letter_edits_delete(e, LETTER_DEAD);
    e->outcome = readable ? "done" : "unreadable";
    if (!readable)
        return MESH_OK;
    const int rc = delivery_drop_row(e->rows, LETTER_DEAD, e->ref.name);
    const struct store_row due = {row->part, row->name, row->value, STORE_DUE_AT_ONCE};
    return rc == MESH_OK ? rows_put(e->rows, &due) : rc;
}

/* A retry leaves a claimed fetch unchanged, because its attempt may be in progress, and a changed row would use that
 * attempt up. */
static int letter_edits_apply_fetch(struct letter_edit *e, const struct store_row *row)
{
    struct fetch_record f;
    const bool readable = fetch_record_decode(row->value, &f) == MESH_OK;
    if (e->ref.subject != (readable ? f.since_ms : 0))
        return MESH_OK;
    if (e->action != LETTER_RETRY)
        return letter_edits_delete(e, LETTER_FETCH);
    e->outcome = !readable ? "unreadable" : f.is_claimed ? "sending" : "done";
    if (!readable || f.is_claimed)
        return MESH_OK;
    e->ref.subject = row->due_ms;
    const struct store_row due = {row->part, row->name, row->value, STORE_DUE_AT_ONCE};
    const int rc = letter_edits_end_delay(e, LETTER_FETCH);
    return rc != MESH_OK || fetch_record_has_response(&f) ? rc : rows_put(e->rows, &due);
}

static int letter_edits_apply_one(struct letter_edit *e)
{
    e->outcome = "gone";
    if (e->ref.part == STORE_ATTEMPT)
        return letter_edits_end_delay(e, LETTER_INCOMING);
    const struct store_row *row = rows_find(e->rows, e->ref.part, e->ref.name);
    if (row == NULL || rows_is_anchor(row) || (rows_is_reminder(row) && row->due_ms != e->ref.subject))
        return MESH_OK;
    if (row->part == STORE_DEAD_LETTER)
        return letter_edits_apply_dead(e, row);
    if (row->part == STORE_FETCH)
        return letter_edits_apply_fetch(e, row);
    if (row->part == STORE_POST && e->action == LETTER_DROP)
        return letter_edits_take_back(e, row);
    const enum letter_kind kind = row->part == STORE_POST ? LETTER_OUTGOING : LETTER_REMINDER;
    return e->action == LETTER_RETRY ? letter_edits_end_delay(e, kind) : letter_edits_delete(e, kind);
}

int letter_edits_apply(struct rows *rows, mesh_term edit, mesh_buf *result)
{
    struct letter_edit e = {.rows = rows};
    struct item_cursor refs = {0};
    mesh_buf_clear(result);
    int rc = letter_edits_begin(edit, &e.action, &refs) ? mesh_put_list(result, refs.left) : MESH_EBADTERM;
    while (rc == MESH_OK && refs.left > 0) {
        rc = letter_edits_next(&refs, e.action, &e.ref) ? letter_edits_apply_one(&e) : MESH_EBADTERM;
        rc = rc == MESH_OK ? mesh_put_atom(result, mesh_str(e.outcome)) : rc;
    }
    return rc == MESH_OK ? mesh_put_empty(result) : rc;
}

/* ---- In a step ---- */

/* The process waits for the save, and only then acts on the edit. Otherwise it could send the successor of a deleted
 * post, whose deletion is then refused: the receiver would take that post for a duplicate. */
enum fate letter_edits_handle(struct coroutine *c, struct message *m)
{
    struct gate *g = c->step->gate;
    LOCAL_BUF(result);
    step_track_call(c->step, m);
    const int rc = letter_edits_apply(g->rows, message_term(m), &result);
    if (rc == MESH_OK)
        ticket_answer_on(c->self.runtime, c->worker, (mesh_from){m, ticket_value(m)}, mesh_buf_term(&result));
    else
        ticket_fail(c->self.runtime, c->worker, m, rc, (mesh_term){0});
    message_unref(c->self.runtime, c->worker, m);
    if (step_commit_rows(c->step) == MESH_ENOMEM)
        return step_fail(c->step, STEP_CRASH, NULL, MESH_ENOMEM);
    if (gate_is_stale(g))
        return ACTOR_KEPT; /* the process's next message will end the activation */
    posts_reload(c);
    saved_casts_reload(c->step);
    const struct signal tick = {.kind = MESSAGE_FETCH}; /* this signal ends the transfer of a deleted fetch */
    if (actor_has_transfers(c->self.actor))
        (void)signal_push(c->self.runtime, c->worker, actor_number(c->self.actor), &tick);
    return ACTOR_KEPT;
}
