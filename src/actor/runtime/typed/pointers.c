/* The checks of the pointers in a state or a result.
 *
 * A pointer to a local variable is always detected. A node with guard_states also reports hazards. To detect pointers
 * to table rows and results that are no longer valid, it keeps a limited number of these until the callback returns. */
#include "actor/runtime/typed/pointers.h"

#include <dlfcn.h>

#include <mesh/messages.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/leftovers.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/arena.h"
#include "base/containers/stack.h"
#include "base/term/fields/kept.h"
#include "base/term/fields/memory.h"
#include "base/term/fields/method.h"
#include "base/term/local_buf.h"
#include "base/term/pattern.h"
#include "base/util/log/log.h"

enum { POINTERS_VIEWS_MAX = 256 }; /* the most rows and results tracked per callback; bugs show in the first few */

/* ---- Rows and results ---- */

struct pointers_view {
    struct pointers_view *next;
    mesh_bytes bytes;
    /* For a cursor's current row, the cursor's number + 1; 0 if the row or result is no longer valid. */
    uint64_t cursor;
};

static bool pointers_may_track(const struct coroutine *c)
{
    return c->scratch != NULL && c->scratch->tracks_views && c->scratch->view_count < POINTERS_VIEWS_MAX;
}

static void pointers_track(struct scratch *s, mesh_bytes bytes, uint64_t cursor)
{
    struct pointers_view *view = arena_must_allocate(&s->memory, sizeof *view);
    *view = (struct pointers_view){s->views, bytes, cursor};
    s->views = view;
    s->view_count++;
}

static const struct pointers_view *pointers_find(const struct coroutine *c, const void *address)
{
    const struct pointers_view *view = c->scratch != NULL ? c->scratch->views : NULL;
    while (view != NULL && !fields_is_within(view->bytes, address))
        view = view->next;
    return view;
}

mesh_bytes pointers_lend_row(struct coroutine *c, uint64_t cursor, mesh_bytes row)
{
    if (module_is_typed_c(&actor_module(c->self.actor)->declared))
        return scanned_rows_add(&scratch_of(c)->rows, cursor, row);
    for (struct pointers_view *view = c->scratch != NULL ? c->scratch->views : NULL; view != NULL; view = view->next)
        if (view->cursor == cursor + 1)
            view->cursor = 0;
    if (row.len > 0 && pointers_may_track(c)) {
        row.data = scratch_copy(c, (mesh_term){.data = row.data, .len = row.len}).data;
        pointers_track(c->scratch, row, cursor + 1);
    }
    return row;
}

bool pointers_is_lent(const struct coroutine *c, const void *address)
{
    return pointers_find(c, address) != NULL ||
           (c->scratch != NULL && arena_contains(c->scratch->rows.memory, address));
}

void pointers_retire(struct coroutine *c, mesh_bytes value)
{
    if (pointers_may_track(c))
        pointers_track(c->scratch, value, 0);
}

/* ---- Checks ---- */

struct pointers_check {
    struct fields_visitor visitor; /* must be first */
    const struct coroutine *coroutine;
    mesh_bytes dead;
    const char *dangling;
    bool checks_strings;
    const char *in_rows; /* a member that points to a row which may have been overwritten */
};

static void pointers_report(const struct pointers_check *check, enum hazard hazard)
{
    hazard_report_in(check->coroutine, hazard, log_name("member", mesh_str(check->visitor.member)), NULL);
}

bool pointers_is_temporary(const void *address)
{
    const struct coroutine *c = coroutine_here();
    const struct scratch *s = c->scratch;
    return kept_contains(s->block, address) || fields_is_within(s->argument, address) ||
           (c->self.callback == IN_HANDLER && c->current != NULL && message_body_contains(c->current, address)) ||
           fields_is_within(pointers_dead_stack(c, c->stack->top), address) || arena_contains(s->memory, address) ||
           arena_contains(s->rows.memory, address) || result_list_contains(c->results, address) ||
           leftovers_contain(s->leftovers, address);
}

/* Each word of an unsaved member of an unknown type may be a pointer. A pointer into the state's block is not reported,
 * since the program may set it anew in each handler. */
static void pointers_check_unsaved(const struct pointers_check *check, const mesh_field *row, const void *at)
{
    const void *const *words = at;
    for (size_t i = 0; row->align >= sizeof(void *) && i < row->size / sizeof(void *); i++)
        if (pointers_is_temporary(words[i]) && !kept_contains(check->coroutine->scratch->block, words[i]))
            pointers_report(check, HAZARD_UNSAVED_POINTER);
}

static bool pointers_check_copied(struct fields_visitor *v, const mesh_field *row, void *at)
{
    struct pointers_check *check = (struct pointers_check *)v;
    if (row->kind == MESH_FIELD_UNSAVED_) {
        if (row->count_kind != MESH_FIELD_VIEW_)
            pointers_check_unsaved(check, row, at);
        return false;
    }
    const mesh_bytes *value = at; /* a list has the same first two members */
    if (row->kind != MESH_FIELD_TEXT_ && value->len == 0)
        return false;
    const struct pointers_view *view = pointers_find(check->coroutine, *(const void **)at);
    if (view != NULL && view->cursor == 0)
        pointers_report(check, HAZARD_ENDED_VIEW);
    const struct scratch *s = check->coroutine->scratch;
    if (s != NULL && scanned_rows_is_stale(&s->rows, *(const void **)at))
        check->in_rows = v->member;
    if (fields_is_within(check->dead, *(const void **)at))
        check->dangling = v->member;
    return check->dangling == NULL;
}

static bool pointers_is_static(const void *address)
{
    return dladdr(address, &(Dl_info){0}) != 0;
}

static bool pointers_check_one_owned(struct fields_visitor *v, const mesh_field *row, void *at)
{
    const struct pointers_check *check = (const struct pointers_check *)v;
    const mesh_term *term = at;
    if (row->kind == MESH_FIELD_STRING_) {
        if (check->checks_strings && pointers_is_static(*(char **)at))
            pointers_report(check, HAZARD_STATIC_STRING);
    } else if (row->kind != MESH_FIELD_STRUCT_ && term->len > 0 &&
               (term->owner == NULL || term->owner == MESH_TERM_SOUND) && !pattern_is_constant(term->data) &&
               !pointers_is_static(term->data)) {
        pointers_report(check, HAZARD_KEPT_VIEW);
    }
    return false;
}

static int pointers_fail(struct coroutine *c, const char *mistake, const char *name)
{
    LOCAL_BUF(reason);
    const int rc = mesh_build(&reason, "{~a, ~a}", mistake, name);
    return rc == MESH_OK ? process_fail_with(&c->self, mesh_buf_term(&reason)) : rc;
}

int pointers_crash(struct coroutine *c, const char *name)
{
    return pointers_fail(c, "points_to_local_variable", name);
}

int pointers_check_result(struct coroutine *c, const mesh_field *row, void *result, mesh_bytes dead)
{
    struct pointers_check check = {
        .visitor = {.visit = pointers_check_copied, .wanted = FIELDS_COPIED, .member = "result"},
        .coroutine = c,
        .dead = dead};
    fields_visit_value(row, result, &check.visitor);
    if (check.dangling != NULL)
        return pointers_crash(c, check.dangling);
    return check.in_rows != NULL ? pointers_fail(c, "points_into_long_scan", check.in_rows) : MESH_OK;
}

int pointers_check_state(struct coroutine *c, const mesh_field *fields, void *state, mesh_bytes dead)
{
    const struct scratch *s = c->scratch;
    if (!s->tracks_views && s->rows.rings == NULL)
        return MESH_OK;
    struct pointers_check check = {
        .visitor = {.visit = pointers_check_copied, .wanted = FIELDS_COPIED | (s->tracks_views ? FIELDS_OPAQUE : 0)},
        .coroutine = c,
        .dead = dead};
    fields_visit(fields, state, &check.visitor);
    return check.in_rows != NULL ? mesh_crashf(&c->self, "{:points_into_long_scan, ~a}", check.in_rows) : MESH_OK;
}

void pointers_check_owned(const struct coroutine *c, const mesh_field *fields, const void *state, bool checks_strings)
{
    struct pointers_check check = {.visitor = {.visit = pointers_check_one_owned, .wanted = FIELDS_OWNED},
                                   .coroutine = c,
                                   .checks_strings = checks_strings};
    fields_visit(fields, (void *)state, &check.visitor);
}
