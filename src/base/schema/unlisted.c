/* Finds unlisted members: see unlisted.h. If the gap between two listed members is too long to be padding, it contains
 * an unlisted one. For a shorter gap, the check asks a probe that MESH_FIELDS has compiled. */
#include "base/schema/unlisted.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/fields/method.h"
#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "base/util/reason.h"

/* The bytes after the struct that a probe may use: see enum mesh_probe_kind. */
enum { UNLISTED_TRAILER_BYTES = 32 };

/* The bytes of a listed member. The name is "" for bytes of a class that belong to no member, and NULL for the end. */
struct unlisted_span {
    const char *name;
    size_t begin, end;
    size_t align; /* the member's alignment, or 0 if it is unknown */
};

struct unlisted_struct {
    const mesh_field *rows;
    const char *name;
    size_t size, align;
    /* The members' alignments are not used, for example because they may belong to an inner struct or union, which has
     * padding of its own. */
    bool hides_alignment;
    const uint8_t *members; /* an image of the struct in which only the padding is 0; NULL if the padding is unknown */
    mesh_reason places;     /* the places of the unlisted members, such as "after price" */
};

/* ---- Gaps ---- */

/* Returns the number of members that a row lists, which is 2 for an array with a count, and sets their spans. */
static size_t unlisted_spans_of(const mesh_field *row, struct unlisted_span spans[2])
{
    const size_t bytes = (size_t)row->size * (fields_is_array(row) ? row->capacity : 1);
    spans[0] = (struct unlisted_span){row->name, row->offset, row->offset + bytes, row->align};
    spans[1] = (struct unlisted_span){row->name, row->count_offset, (size_t)row->count_offset + row->count_size, 0};
    return row->owner_size == 0 || row->kind == MESH_FIELD_DEFAULT_ ? 0 : row->count_size == 0 ? 1 : 2;
}

/* Returns the first listed member that ends after `offset`, or else the end of the struct. */
static struct unlisted_span unlisted_next(const struct unlisted_struct *s, size_t offset)
{
    struct unlisted_span next = {NULL, s->size, s->size, s->align}, spans[2];
    for (const mesh_field *row = s->rows; row->kind != MESH_FIELD_END_; row++)
        for (size_t i = unlisted_spans_of(row, spans); i-- > 0;)
            if (spans[i].end > offset && spans[i].begin < next.begin)
                next = spans[i];
    return next;
}

/* Whether a row names a part of a member, as in place.floor, or begins where another does, as in a union. */
static bool unlisted_has_inner_rows(const mesh_field *rows)
{
    struct unlisted_span spans[2];
    for (const mesh_field *row = rows; row->kind != MESH_FIELD_END_; row++) {
        if (unlisted_spans_of(row, spans) == 0 || row->name[0] == '\0')
            continue;
        if (strchr(row->name, '.') != NULL)
            return true;
        for (const mesh_field *other = rows; other != row; other++)
            if (unlisted_spans_of(other, spans) > 0 && other->name[0] != '\0' && other->offset == row->offset)
                return true;
    }
    return false;
}

/* Whether the bytes from `begin` up to a listed member cannot all be padding. A member whose alignment is unknown may
 * have any that its offset and its struct allow. */
static bool unlisted_has_member(const struct unlisted_struct *s, size_t begin, const struct unlisted_span *next)
{
    const bool is_known = next->align != 0 && !s->hides_alignment;
    const size_t align = is_known ? next->align : min_u64(next->begin & -next->begin, s->align);
    for (size_t at = begin; s->members != NULL && at < next->begin; at++)
        if (s->members[at] != 0)
            return true;
    return s->members == NULL && next->begin > begin && next->begin - begin >= align;
}

static void unlisted_add_place(struct unlisted_struct *s, const char *after)
{
    const bool is_first = after == NULL || after[0] == '\0';
    reason_write(&s->places, "%s%s%s%s", s->places.text, s->places.text[0] != '\0' ? " or " : "",
                 is_first ? "at its start" : "after ", is_first ? "" : after);
}

/* Adds to s->places the first gap that contains an unlisted member or, with `any`, every gap. */
static void unlisted_find_gaps(struct unlisted_struct *s, bool any)
{
    struct unlisted_span last = {0};
    do {
        const struct unlisted_span next = unlisted_next(s, last.end);
        if (any ? next.begin > last.end : unlisted_has_member(s, last.end, &next))
            unlisted_add_place(s, last.name);
        last = next;
    } while (last.name != NULL && (any || s->places.text[0] == '\0'));
}

/* ---- C ---- */

static size_t unlisted_count_from(const struct unlisted_struct *s, size_t offset)
{
    struct unlisted_span spans[2];
    size_t count = 0;
    for (const mesh_field *row = s->rows; row->kind != MESH_FIELD_END_; row++)
        for (size_t i = unlisted_spans_of(row, spans); i-- > 0;)
            count += spans[i].begin >= offset;
    return count;
}

/* Finds the last listed member from which to the struct's end the compiler has counted more members than the rows list,
 * and adds it to s->places. */
static void unlisted_compare_counts(struct unlisted_struct *s, const uint8_t *counts)
{
    const char *after = NULL;
    for (struct unlisted_span at = unlisted_next(s, 0); at.name != NULL; at = unlisted_next(s, at.end))
        if (counts[at.begin] > unlisted_count_from(s, at.begin))
            after = at.name;
    if (after != NULL)
        unlisted_add_place(s, after);
}

static void unlisted_probe(struct unlisted_struct *s, const mesh_field *end)
{
    const bool counts = end->count_kind == MESH_PROBE_COUNTS_;
    const size_t align = max_u64(s->align, _Alignof(max_align_t)), size = s->size + align + UNLISTED_TRAILER_BYTES;
    uint8_t *memory = must_malloc(align + size);
    uint8_t *bytes = memset(memory + -(uintptr_t)memory % align, counts ? 0 : 0xff, size);
    const bool is_known = end->convert(bytes, (mesh_term){0}) == MESH_OK;
    s->members = is_known && !counts ? bytes : NULL;
    unlisted_find_gaps(s, false);
    if (is_known && counts && s->places.text[0] == '\0')
        unlisted_compare_counts(s, bytes);
    s->members = NULL;
    free(memory);
}

static int unlisted_check_table(const mesh_field *rows, mesh_reason *why)
{
    const mesh_field *owner = rows, *end = rows;
    while (owner->kind != MESH_FIELD_END_ && owner->owner_name == NULL)
        owner++;
    while (end->kind != MESH_FIELD_END_)
        end++;
    if (owner == end || fields_is_list(rows))
        return MESH_OK;
    struct unlisted_struct s = {rows, owner->owner_name, owner->owner_size, owner->owner_align, .places = {""}};
    s.hides_alignment = end->convert != NULL || unlisted_has_inner_rows(rows); /* a probe needs no alignments */
    if (end->convert != NULL)
        unlisted_probe(&s, end);
    else
        unlisted_find_gaps(&s, false);
    if (s.places.text[0] == '\0')
        return MESH_OK;
    return reason_set(why, MESH_EINVAL,
                      "%.100s has an unlisted member %.100s, whose value would be lost: %s; if neither can name it, "
                      "set .on_purpose = \"" UNLISTED_MARKER "\"",
                      s.name, s.places.text,
                      end->convert != NULL ? "add it to MESH_FIELDS, or leave it out there with (MESH_UNSAVED, name)"
                                           : "give it a row of MESH_FIELD, or leave it out with one of MESH_UNSAVED");
}

/* ---- C++ ---- */

static int unlisted_check_class(mesh_members_fn list_members, mesh_reason *why)
{
    if (list_members == NULL)
        return MESH_OK;
    mesh_field *rows = must_calloc(MESH_FIELDS_MAX_ROWS, sizeof *rows);
    const bool has_more = list_members(rows);
    struct unlisted_struct s = {rows, rows->owner_name, rows->owner_size, rows->owner_align, .places = {""}};
    s.hides_alignment = unlisted_has_inner_rows(rows);
    unlisted_find_gaps(&s, false);
    if (has_more && s.places.text[0] == '\0')
        unlisted_find_gaps(&s, true);
    free(rows);
    if (!has_more && s.places.text[0] == '\0')
        return MESH_OK;
    return reason_set(why, MESH_EINVAL,
                      "%.100s has an unlisted member%s%.100s, whose value would be lost: add it to MESH_FIELDS, or a "
                      "table to MESH_TABLES, or leave it out with MESH_UNSAVED; if none can name it, add the setting "
                      "mesh::on_purpose(\"" UNLISTED_MARKER "\")",
                      s.name, s.places.text[0] != '\0' ? " " : "", s.places.text);
}

/* ---- Types and modules ---- */

int unlisted_check_type(enum type_graph_form form, const void *type, mesh_reason *why)
{
    struct type_graph graph;
    int rc = MESH_OK;
    type_graph_init(&graph, form, type);
    for (const struct type_graph_node *n = &graph.root; n != NULL && rc == MESH_OK; n = n->next) {
        const mesh_shape *shape = n->data;
        if (n->form == TYPE_GRAPH_TABLE)
            rc = unlisted_check_table(n->data, why);
        else if (n->form == TYPE_GRAPH_SHAPE && shape->kind == MESH_SHAPE_STRUCT_)
            rc = unlisted_check_class(shape->details.list_members, why);
    }
    type_graph_fini(&graph);
    return rc;
}

struct unlisted_tables {
    int rc;
    mesh_reason *why;
};

static void unlisted_on_table(void *context, const mesh_table_shape *table)
{
    struct unlisted_tables *all = context;
    if (all->rc == MESH_OK && table->key != NULL)
        all->rc = unlisted_check_type(TYPE_GRAPH_ROW, (const mesh_shape *[]){table->key, table->value}, all->why);
}

int unlisted_check_module(const mesh_module *module, bool saves_nothing, mesh_reason *why)
{
    const mesh_module_details *details = mesh_module_details_(module->shape);
    if (module_is_typed_c(module))
        return unlisted_check_type(TYPE_GRAPH_MODULE, module, why);
    if (details == NULL)
        return module->fields != NULL ? unlisted_check_type(TYPE_GRAPH_TABLE, module->fields, why) : MESH_OK;
    struct unlisted_tables all = {unlisted_check_type(TYPE_GRAPH_SHAPE, module->shape, why), why};
    if (all.rc == MESH_OK && !saves_nothing)
        all.rc = unlisted_check_class(module->shape->details.list_members, why);
    if (all.rc == MESH_OK && details->state != NULL)
        all.rc = unlisted_check_type(TYPE_GRAPH_SHAPE, details->state, why);
    /* An error is ignored here: a constructor that throws makes each start of a process fail instead. */
    if (details->tables != NULL)
        (void)details->tables(unlisted_on_table, &all);
    return all.rc;
}

/* ---- Members that are left out on purpose ---- */

static bool unlisted_node_has_unsaved(const struct type_graph_node *n)
{
    if (n->form == TYPE_GRAPH_SHAPE)
        return (((const mesh_shape *)n->data)->details.flags & MESH_SHAPE_UNSAVED_) != 0;
    for (const mesh_field *row = n->data; n->form == TYPE_GRAPH_TABLE && row->kind != MESH_FIELD_END_; row++)
        if (row->kind == MESH_FIELD_UNSAVED_)
            return true;
    return false;
}

static bool unlisted_type_has_unsaved(enum type_graph_form form, const void *type)
{
    struct type_graph graph;
    type_graph_init(&graph, form, type);
    bool has_unsaved = graph.problem != NULL;
    for (const struct type_graph_node *n = &graph.root; n != NULL && !has_unsaved; n = n->next)
        has_unsaved = unlisted_node_has_unsaved(n);
    type_graph_fini(&graph);
    return has_unsaved;
}

bool unlisted_has_unsaved(const mesh_module *module)
{
    const mesh_module_details *details = mesh_module_details_(module->shape);
    if (details == NULL)
        return module->fields != NULL && unlisted_type_has_unsaved(TYPE_GRAPH_TABLE, module->fields);
    const mesh_shape_details *own = &module->shape->details;
    return (own->flags & MESH_SHAPE_UNSAVED_) != 0 || (own->list_members != NULL && details->tables == NULL) ||
           (details->state != NULL && unlisted_type_has_unsaved(TYPE_GRAPH_SHAPE, details->state));
}
