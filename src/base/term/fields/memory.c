/* Manages the memory of the strings, terms and lists that the library copies for a struct: see memory.h. */
#include "base/term/fields/memory.h"

#include <assert.h>
#include <string.h>

#include <mesh/actor.h>

#include "base/containers/arena.h"
#include "base/term/fields/mover.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

static size_t fields_round_up(size_t size, size_t multiple)
{
    return (size + multiple - 1) / multiple * multiple;
}

/* ---- Values that a struct owns ---- */

enum { FIELDS_RELEASE_BATCH = 32 };

struct fields_releaser {
    struct fields_visitor visitor; /* must be first */
    struct list *scope;
    mesh_bytes object;
    size_t count;
    const void **values; /* up to FIELDS_RELEASE_BATCH strings and terms, which are freed together */
};

static OFF_PATH void fields_release_list(const mesh_field *row, struct fields_list *list, struct fields_visitor *v)
{
    struct piece *piece = list->header != NULL ? pieces_take(list->header) : NULL;
    if (piece != NULL)
        fields_visit(row->details, list, v);
    pieces_free(piece);
}

static bool fields_release_value(struct fields_visitor *v, const mesh_field *row, void *at)
{
    struct fields_releaser *r = (struct fields_releaser *)v;
    if (row->kind == MESH_FIELD_STRUCT_) {
        fields_release_list(row, at, v);
        return false;
    }
    r->values[r->count] = *(const void **)at;
    r->count += r->values[r->count] != NULL; /* NULL is not counted, so that an empty struct takes no lock */
    if (r->count == FIELDS_RELEASE_BATCH) {
        r->count = 0;
        pieces_release(r->values, FIELDS_RELEASE_BATCH);
    }
    return false;
}

static bool fields_give_value(struct fields_visitor *v, const mesh_field *row, void *at)
{
    const struct fields_releaser *r = (struct fields_releaser *)v;
    const void *value = row->kind == MESH_FIELD_STRUCT_ ? ((struct fields_list *)at)->header : *(const void **)at;
    return value != NULL && pieces_give_to(r->scope, value, r->object);
}

void fields_release_owned(const mesh_field *fields, void *object, struct list *scope)
{
    const void *values[FIELDS_RELEASE_BATCH];
    struct fields_releaser r = {
        .visitor = {.visit = scope != NULL ? fields_give_value : fields_release_value, .wanted = FIELDS_COPIED},
        .scope = scope,
        .object = {object, fields_size(fields)},
        .values = values};
    fields_visit_value(&(mesh_field){.kind = MESH_FIELD_STRUCT_, .details = fields}, object, &r.visitor);
    if (r.count > 0)
        pieces_release(values, r.count);
}

/* ---- Lists ---- */

/* Copies a list's elements into the memory that follows header, and makes the list point there. */
static void fields_adopt(struct fields_list *list, struct fields_header *header, size_t capacity, size_t element_size)
{
    *header =
        (struct fields_header){.owner = list, .capacity = min_u64(capacity, FIELDS_CAPACITY_MAX) & FIELDS_CAPACITY_MAX};
    bytes_put((uint8_t *)(header + 1), list->items, list->count * element_size);
    list->header = header;
    list->items = header + 1;
    list->pushes = 0;
}

/* Gives a list new memory for an append. The old memory stays valid, since a copy of the list may still use it. An
 * emptied list on a plain thread keeps its memory instead, because that thread would never free it. is_own means that
 * the current memory was allocated for this list, which may append to it unless it is full. */
static OFF_PATH void fields_make_room(struct fields_list *list, size_t element_size, bool is_own)
{
    const size_t wanted = 2 * list->count + 4, size = sizeof(struct fields_header) + wanted * element_size;
    struct arena **memory = fields_host_memory(list);
    if (memory != NULL) {
        fields_adopt(list, arena_must_allocate(memory, size), wanted, element_size);
        return;
    }
    const struct pieces_place place = fields_host_place(list);
    const void *old = list->header;
    const bool is_emptied = is_own && list->count == 0;
    if (is_emptied && place.scope == NULL)
        return;
    fields_adopt(list, pieces_allocate(size, place), wanted, element_size);
    if (is_emptied)
        (void)pieces_give_to(place.scope, old, (mesh_bytes){NULL, SIZE_MAX});
    else if (old != NULL)
        pieces_note_move(old, list->header, is_own);
}

/* A list appends in place only if its memory was allocated for it, and it is the latest version of that list. A
 * variable may have been assigned an earlier copy of itself, and another copy then already uses the next element. */
void *mesh_list_append(void *any_list, size_t element_size)
{
    struct fields_list *list = any_list;
    const size_t capacity = fields_capacity(list);
    struct fields_header *header = (struct fields_header *)list->header;
    const bool is_own = capacity > 0 && list->pushes == header->pushes;
    if (is_own && list->count == 0 && header->is_vacant) {
        header->is_vacant = false;
    } else if (!is_own || list->count - 1 >= capacity - 1) {
        /* The list is full or empty, or the memory is not its own. */
        fields_make_room(list, element_size, is_own);
        header = (struct fields_header *)list->header;
    }
    list->pushes = ++header->pushes;
    return (char *)list->items + list->count++ * element_size;
}

/* ---- Walking ---- */

/* Values of one type, `stride` bytes apart. */
struct fields_column {
    char *first;
    size_t count, stride;
};

/* The number of elements whose members are visited together, so that they stay in the CPU's cache. */
enum { FIELDS_VISIT_BATCH = 64 };

static void fields_visit_members(const mesh_field *fields, struct fields_column structs, struct fields_visitor *v);

static void fields_visit_column(const mesh_field *row, struct fields_column c, struct fields_visitor *v)
{
    if (row->kind != MESH_FIELD_STRUCT_) {
        const mesh_bytes skipped = fields_row_pointers(row) == FIELDS_COPIED ? v->skipped : (mesh_bytes){0};
        for (; c.count > 0; c.count--, c.first += c.stride)
            if (skipped.len == 0 || !fields_is_within(skipped, *(const void **)(void *)c.first))
                (void)v->visit(v, row, c.first);
    } else if (fields_is_list(row->details)) {
        for (; c.count > 0; c.count--, c.first += c.stride)
            fields_visit_value(row, c.first, v);
    } else {
        for (size_t batch; c.count > 0; c.count -= batch, c.first += batch * c.stride) {
            batch = min_u64(c.count, FIELDS_VISIT_BATCH);
            fields_visit_members(row->details, (struct fields_column){c.first, batch, c.stride}, v);
        }
    }
}

/* Visits the members of several structs, one member in all of them before the next. So their table is interpreted only
 * once. */
static void fields_visit_members(const mesh_field *fields, struct fields_column structs, struct fields_visitor *v)
{
    const char *outer = v->member;
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if ((fields_row_pointers(row) & v->wanted) == 0)
            continue;
        v->member = fields_is_list(row) ? outer : row->name;
        if (!fields_is_array(row)) {
            fields_visit_column(row, (struct fields_column){structs.first + row->offset, structs.count, structs.stride},
                                v);
            continue;
        }
        for (size_t i = 0; i < structs.count; i++) {
            uint64_t count;
            char *at = fields_values(row, structs.first + i * structs.stride, &count);
            if (at != NULL && (row->count_size == 0 || count <= row->capacity)) /* the writer reports a bad count */
                fields_visit_column(row, (struct fields_column){at, count, row->size}, v);
        }
    }
    v->member = outer;
}

void fields_visit(const mesh_field *fields, void *object, struct fields_visitor *v)
{
    fields_visit_members(fields, (struct fields_column){object, 1, 0}, v);
}

void fields_visit_value(const mesh_field *row, void *at, struct fields_visitor *v)
{
    if (row->kind != MESH_FIELD_STRUCT_)
        (void)v->visit(v, row, at);
    else if (!fields_is_list(row->details) || v->visit(v, row, at))
        fields_visit(row->details, at, v);
}

void fields_visit_unsaved(const mesh_field *row, void *at, struct fields_visitor *v)
{
    const mesh_field value = fields_unsaved_value(row);
    for (size_t offset = 0; value.size > 0 && offset < row->size; offset += value.size)
        fields_visit_value(&value, (char *)at + offset, v);
}

/* ---- Copying ---- */

/* Returns the capacity for a copy of a list. The result does not depend on the list's own address, so it is the same
 * when the list is measured and when it is copied. */
static size_t fields_plan_capacity(const struct fields_mover *m, const struct fields_list *list, size_t element_size)
{
    const struct fields_header *header = list->header;
    const size_t before = m->spare_bytes > 0 && header != NULL && header + 1 == list->items ? header->capacity : 0;
    return max_u64(list->count + list->count / 4, min_u64(before, m->spare_bytes / element_size));
}

bool fields_move_list(struct fields_mover *m, const mesh_field *row, struct fields_list *list)
{
    if (fields_is_list_kept(m, list))
        return true;
    if (list->count == 0 || fields_dangles(m, list->items)) {
        if (fields_may_write(m))
            *list = (struct fields_list){0};
        return false;
    }
    if (list->items == NULL) /* writing the struct reports the bad count */
        return false;
    const size_t capacity = fields_plan_capacity(m, list, row->size);
    struct fields_header *header =
        fields_take(m, sizeof *header + fields_round_up(capacity * row->size, FIELDS_ALIGN), true);
    if (header != NULL)
        fields_adopt(list, header, capacity, row->size);
    return true;
}

static bool fields_move(struct fields_visitor *v, const mesh_field *row, void *at)
{
    struct fields_mover *m = (struct fields_mover *)v;
    const mesh_field *elements = row->details;
    if (row->kind == MESH_FIELD_STRUCT_) /* numbers need no visit */
        return fields_move_list(m, elements, at) && elements->kind >= MESH_FIELD_STRUCT_;
    if (row->kind == MESH_FIELD_UNSAVED_)
        fields_move_unsaved(m, row, at);
    else if (!fields_is_within(v->skipped, *(const void **)at))
        fields_move_value(m, row, at);
    return false;
}

/* Takes the place of fields_move within an unsaved member. A list that the library has allocated is always copied. */
static bool fields_move_temporary(struct fields_visitor *v, const mesh_field *row, void *at)
{
    const struct fields_list *list = at;
    const bool moves = row->kind == MESH_FIELD_UNSAVED_ ||
                       (row->kind == MESH_FIELD_STRUCT_ &&
                        (uintptr_t)list->header + sizeof(struct fields_header) == (uintptr_t)list->items) ||
                       fields_host_is_temporary(*(const void **)at);
    return moves && fields_move(v, row, at);
}

/* Only the walk in kept.c calls this. That walk does not use the visitor's function, so it can be overwritten here. */
OFF_PATH void fields_move_unsaved(struct fields_mover *m, const mesh_field *row, void *at)
{
    m->visitor.visit = fields_move_temporary;
    m->visitor.wanted = FIELDS_KEPT;
    fields_visit_unsaved(row, at, &m->visitor);
}

/* Returns a mover that copies into memory, or that only measures if memory is NULL. */
static struct fields_mover fields_mover_to(uint8_t *memory, size_t size)
{
    return (struct fields_mover){.visitor = {.visit = fields_move, .wanted = FIELDS_COPIED},
                                 .low = memory,
                                 .high = memory != NULL ? memory + size : NULL,
                                 .empty = ""};
}

/* Copies the data that a value of any kind points to. The kinds before MESH_FIELD_STRUCT_ have no such data. */
static void fields_move_any(const mesh_field *row, void *at, struct fields_mover *m)
{
    if (row->kind >= MESH_FIELD_STRUCT_)
        fields_visit_value(row, at, &m->visitor);
}

size_t fields_measure(const mesh_field *row, void *at)
{
    struct fields_mover m = fields_mover_to(NULL, 0);
    fields_move_any(row, at, &m);
    return m.missing;
}

void fields_relocate(const mesh_field *row, void *at, uint8_t *memory, size_t size)
{
    struct fields_mover m = fields_mover_to(memory, size);
    fields_move_any(row, at, &m);
    assert(m.missing == 0);
}

void fields_own(const mesh_field *fields, void *object, struct pieces_place place)
{
    struct fields_mover m = fields_mover_to(NULL, 0);
    struct pieces_series pieces = {.place = place};
    m.pieces = &pieces;
    fields_visit_value(&(mesh_field){.kind = MESH_FIELD_STRUCT_, .details = fields}, object, &m.visitor);
    pieces_end_series(&pieces);
}

/* ---- Tails ---- */

/* If the struct's size is a multiple of FIELDS_ALIGN, the total is too, since the struct may need that alignment. */
size_t fields_size_with_tail(size_t size)
{
    return fields_round_up(size, sizeof(void *)) + (size % FIELDS_ALIGN == 0 ? FIELDS_ALIGN : sizeof(void *));
}

size_t fields_tail_offset(const mesh_field *fields)
{
    return fields_round_up(fields_size(fields), sizeof(void *));
}

void *fields_tail(const mesh_field *fields, void *object)
{
    return (char *)object + fields_tail_offset(fields);
}
