/* Finds members that a saved struct's field table does not list. They show as gaps between the listed members that are
 * larger than padding. */
#include "actor/runtime/hazards/diagnosis.h"

#include <stdlib.h>
#include <string.h>

#include <mesh/fields.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/fields/fields.h"
#include "base/util/alloc.h"
#include "base/util/log/log.h"
#include "base/util/reason.h"

/* The byte range that a listed member occupies in its struct. */
struct unlisted_span {
    const char *name;
    size_t begin, end, align;
};

/* Returns the first listed member that ends after `offset`, or else the end of the struct. */
static struct unlisted_span unlisted_next(const mesh_field *rows, size_t offset)
{
    struct unlisted_span next = {NULL, rows->owner_size, rows->owner_size, rows->owner_align};
    for (const mesh_field *row = rows; row->kind != MESH_FIELD_END_; row++) {
        const size_t bytes = (size_t)row->size * (fields_is_array(row) ? row->capacity : 1);
        const struct unlisted_span spans[] = {
            {row->name, row->offset, row->offset + bytes, row->align},
            {row->name, row->count_offset, (size_t)row->count_offset + row->count_size, row->count_size}};
        for (size_t i = 0; i < 2 && row->kind != MESH_FIELD_DEFAULT_; i++)
            if (spans[i].end > offset && spans[i].begin < next.begin)
                next = spans[i];
    }
    return next;
}

/* Appends the position of a gap to the text in *gaps, by naming the member before it. */
static void unlisted_add_gap(const struct unlisted_span *before, mesh_reason *gaps)
{
    const bool is_first = before->name == NULL || before->name[0] == '\0';
    reason_write(gaps, "%s%s%s%s", gaps->text, gaps->text[0] != '\0' ? ", or " : "",
                 is_first ? "the first member" : "the member after ", is_first ? "" : before->name);
}

/* Describes the gaps between the listed members in *gaps. Unless `all` is set, skips those that may be padding. */
static void unlisted_describe_gaps(const mesh_field *rows, bool all, mesh_reason *gaps)
{
    struct unlisted_span last = {0};
    do {
        const struct unlisted_span next = unlisted_next(rows, last.end);
        if (next.begin >= last.end + (all ? 1 : next.align))
            unlisted_add_gap(&last, gaps);
        last = next;
    } while (last.name != NULL);
}

/* Reports the gaps in one struct. is_incomplete: the compiler has counted more members than the rows list. */
static void unlisted_check_rows(const struct coroutine *c, const mesh_field *rows, bool is_incomplete)
{
    mesh_reason gap = {""};
    while (rows->kind != MESH_FIELD_END_ && rows->owner_name == NULL)
        rows++;
    if (rows->kind == MESH_FIELD_END_ || fields_is_list(rows))
        return;
    unlisted_describe_gaps(rows, false, &gap);
    if (is_incomplete && gap.text[0] == '\0')
        unlisted_describe_gaps(rows, true, &gap);
    if (is_incomplete || gap.text[0] != '\0')
        hazard_report_in(c, HAZARD_UNLISTED_MEMBER, log_name("type", mesh_str(rows->owner_name)), gap.text);
}

/* Whether a struct has bytes that are neither padding nor listed. MESH_FIELDS supplies a `convert` function that clears
 * the padding, if the compiler supports that. */
static bool unlisted_is_incomplete(const mesh_field *rows)
{
    const mesh_field *end = rows;
    while (end->kind != MESH_FIELD_END_)
        end++;
    if (fields_tag(rows) == NULL || end->convert == NULL)
        return false;
    while (rows->owner_size == 0) /* a row without a member */
        rows++;
    uint8_t *bytes = memset(must_malloc(end->owner_size), 0xff, end->owner_size);
    const bool is_known = end->convert(bytes, (mesh_term){0}) == MESH_OK;
    size_t at = 0;
    while (at < end->owner_size && (bytes[at] == 0 || unlisted_next(rows, at).begin <= at))
        at = bytes[at] == 0 ? at + 1 : unlisted_next(rows, at).end;
    free(bytes);
    return is_known && at < end->owner_size;
}

static void unlisted_check_shape(const struct coroutine *c, const mesh_shape_details *details)
{
    if (details->list_members == NULL)
        return;
    mesh_field *rows = must_calloc(MESH_FIELDS_MAX_ROWS, sizeof *rows);
    unlisted_check_rows(c, rows, details->list_members(rows));
    free(rows);
}

OFF_PATH void unlisted_check(const struct coroutine *c, enum type_graph_form form, const void *type)
{
    struct type_graph graph;
    type_graph_init_schema(&graph, form, type);
    for (const struct type_graph_node *n = &graph.root; n != NULL; n = n->next) {
        if (n->form == TYPE_GRAPH_TABLE)
            unlisted_check_rows(c, n->data, unlisted_is_incomplete(n->data));
        else if (n->form == TYPE_GRAPH_SHAPE)
            unlisted_check_shape(c, &((const mesh_shape *)n->data)->details);
    }
    type_graph_fini(&graph);
}

void unlisted_check_state(const struct coroutine *c)
{
    struct module *module = (struct module *)actor_module(c->self.actor);
    const mesh_module_details *details = mesh_module_details_(module->declared.shape);
    if (c->self.actor->class->capability->supervised ||
        atomic_exchange_explicit(&module->has_checked_members, true, memory_order_relaxed))
        return;
    if (module->declared.fields != NULL)
        unlisted_check(c, TYPE_GRAPH_TABLE, module->declared.fields);
    else if (details != NULL && details->state != NULL)
        unlisted_check(c, TYPE_GRAPH_SHAPE, details->state);
}
