/* Manages the memory of the strings, terms and lists that the library copies for a struct: see memory.h. */
#include "base/term/fields/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/actor.h>

#include "base/containers/arena.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

enum {
    FIELDS_ALIGN = _Alignof(max_align_t),
    FIELDS_SHRINK_BYTES = 4096, /* only a state whose data block is larger than this is considered for shrinking */
    FIELDS_SHRINK_EVERY = 16,   /* the number of handler calls between two checks for unused space */
};

static size_t fields_round_up(size_t size, size_t multiple)
{
    return (size + multiple - 1) / multiple * multiple;
}

/* ---- Values that a struct owns ---- */

struct fields_releaser {
    struct fields_visitor visitor; /* must be first */
    struct list *scope;
    mesh_bytes object;
};

static bool fields_release_value(struct fields_visitor *v, const mesh_field *row, void *at)
{
    const struct fields_releaser *r = (struct fields_releaser *)v;
    const void *value = row->kind == MESH_FIELD_STRUCT_ ? ((struct fields_list *)at)->header : *(const void **)at;
    if (value != NULL && r->scope != NULL)
        return pieces_give_to(r->scope, value, r->object);
    struct piece *piece = value != NULL ? pieces_take(value) : NULL;
    if (piece != NULL && row->kind == MESH_FIELD_STRUCT_)
        fields_visit(row->details, at, v);
    pieces_free(piece);
    return false;
}

void fields_release_owned(const mesh_field *fields, void *object, struct list *scope)
{
    struct fields_releaser r = {
        {.visit = fields_release_value, .wanted = FIELDS_COPIED}, scope, {object, fields_size(fields)}};
    fields_visit_value(&(mesh_field){.kind = MESH_FIELD_STRUCT_, .details = fields}, object, &r.visitor);
}

/* ---- Lists ---- */

/* The header before a list's elements, if the library has allocated them. It records how many elements fit. */
struct fields_header {
    _Alignas(FIELDS_ALIGN) const struct fields_list *owner;
    uint32_t capacity;
    uint32_t pushes; /* since the elements were allocated; it wraps around */
};

/* Returns the capacity of a list, or 0 unless the library allocated its elements for this same list. The check is
 * needed because the program may copy another list into it, or point it at any array. */
static size_t fields_capacity(const struct fields_list *list)
{
    const struct fields_header *header = list->header;
    return header != NULL && header + 1 == list->items && header->owner == list ? header->capacity : 0;
}

/* Copies a list's elements into the memory that follows header, and makes the list point there. */
static void fields_adopt(struct fields_list *list, struct fields_header *header, size_t capacity, size_t element_size)
{
    *header = (struct fields_header){list, (uint32_t)min_u64(capacity, UINT32_MAX), 0};
    bytes_put((uint8_t *)(header + 1), list->items, list->count * element_size);
    list->header = header;
    list->items = header + 1;
    list->pushes = 0;
}

/* Gives a list new memory, unless it is empty and on a plain thread, which would never free the old. The old memory
 * stays valid, since a copy of the list may still use it. is_own: it is the list's own, and has room unless full. */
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

/* Only the list for which the memory was allocated appends to it, and only its latest version: a variable may be
 * assigned an earlier copy of itself, whose next element another copy already has. */
void *mesh_list_append(void *any_list, size_t element_size)
{
    struct fields_list *list = any_list;
    const size_t capacity = fields_capacity(list);
    const bool is_own = capacity > 0 && list->pushes == ((const struct fields_header *)list->header)->pushes;
    if (!is_own || list->count - 1 >= capacity - 1) /* also if the list is empty */
        fields_make_room(list, element_size, is_own);
    list->pushes = ++((struct fields_header *)list->header)->pushes;
    return (char *)list->items + list->count++ * element_size;
}

/* ---- Walking ---- */

void fields_visit(const mesh_field *fields, void *object, struct fields_visitor *v)
{
    const char *outer = v->member;
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        uint64_t count;
        const unsigned pointers = fields_row_pointers(row);
        const bool may_skip = pointers == FIELDS_COPIED && row->kind != MESH_FIELD_STRUCT_;
        if ((pointers & v->wanted) == 0)
            continue;
        char *at = fields_values(row, object, &count);
        if (row->count_size != 0 && count > row->capacity) /* skipped here; saving the struct reports the bad count */
            continue;
        v->member = fields_is_list(row) ? outer : row->name;
        for (; count > 0; count--, at += row->size)
            if (!may_skip || !fields_is_within(v->skipped, *(const void **)(void *)at))
                fields_visit_value(row, at, v);
    }
    v->member = outer;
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

/* A visitor that copies a struct's lists into the start of a free memory range, and its strings into the end. Members
 * may share a string, so a string that lies inside a list's elements is copied out too. Once the range is full, the
 * mover writes nothing and only adds up sizes, since a list that was not copied may be read-only. */
struct fields_mover {
    struct fields_visitor visitor; /* must be the first field */
    uint8_t *low, *high;           /* the bounds of the free range */
    size_t missing;                /* the number of bytes that did not fit into the free range */
    mesh_bytes lists;              /* the memory of the lists that were copied earlier, and need no new copy */
    mesh_bytes dead;
    const char *dangling;
    const struct pieces_place *place; /* if set, each value becomes a piece, instead of a part of the free range */
};

static bool fields_may_write(const struct fields_mover *m)
{
    return m->place != NULL || (m->missing == 0 && m->low != NULL);
}

/* Allocates size bytes for a list or a string. If they do not fit, adds them to m->missing and returns NULL. */
static void *fields_take(struct fields_mover *m, size_t size, bool is_list)
{
    if (m->place != NULL)
        return pieces_allocate(size, *m->place);
    if (m->missing > 0 || size > (uintptr_t)m->high - (uintptr_t)m->low) {
        m->missing += size;
        return NULL;
    }
    return is_list ? (m->low += size) - size : (m->high -= size);
}

static bool fields_dangles(struct fields_mover *m, const void *pointer)
{
    if (fields_is_within(m->dead, pointer))
        m->dangling = m->visitor.member;
    return fields_is_within(m->dead, pointer);
}

static bool fields_move_list(struct fields_mover *m, const mesh_field *row, struct fields_list *list)
{
    const bool may_point = row->kind >= MESH_FIELD_STRUCT_; /* otherwise the elements need no visit */
    if (fields_is_within(m->lists, list->header) && list->count - 1 < fields_capacity(list))
        return may_point;
    if (list->count == 0 || fields_dangles(m, list->items)) {
        if (fields_may_write(m))
            *list = (struct fields_list){0};
        return false;
    }
    const size_t capacity = list->count + list->count / 4;
    struct fields_header *header =
        fields_take(m, sizeof *header + fields_round_up(capacity * row->size, FIELDS_ALIGN), true);
    if (header != NULL)
        fields_adopt(list, header, capacity, row->size);
    return may_point;
}

static bool fields_move(struct fields_visitor *v, const mesh_field *row, void *at);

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

static OFF_PATH bool fields_move_unsaved(struct fields_visitor *v, const mesh_field *row, void *at)
{
    const struct fields_visitor outer = *v;
    v->visit = fields_move_temporary;
    fields_visit_unsaved(row, at, v);
    *v = outer;
    return false;
}

/* Copies the data that one member points to. A const char *, a mesh_bytes and a mesh_term are handled alike, since each
 * begins with the pointer, and the last two continue with the length. */
static bool fields_move(struct fields_visitor *v, const mesh_field *row, void *at)
{
    struct fields_mover *m = (struct fields_mover *)v;
    if (row->kind == MESH_FIELD_STRUCT_)
        return fields_move_list(m, row->details, at);
    if (row->kind == MESH_FIELD_UNSAVED_)
        return fields_move_unsaved(v, row, at);
    mesh_term value = {0};
    memcpy(&value.data, at, sizeof value.data);
    if (row->kind != MESH_FIELD_TEXT_)
        memcpy(&value.len, (char *)at + sizeof value.data, sizeof value.len);
    if (row->kind == MESH_FIELD_TEXT_ || value.len > 0)
        value.len = fields_dangles(m, value.data)   ? 0
                    : row->kind == MESH_FIELD_TEXT_ ? mesh_str((const char *)value.data).len
                                                    : value.len;
    char *copy = value.len > 0 ? fields_take(m, value.len + 1, false) : NULL;
    if (copy != NULL)
        bytes_to_text(copy, (mesh_bytes){value.data, value.len});
    const void *empty = row->size == sizeof value ? NULL : ""; /* an empty term gets NULL, which stands for nil */
    if (fields_may_write(m))
        memcpy(at, &(mesh_term){copy != NULL ? (void *)copy : empty, value.len, NULL}, row->size);
    return false;
}

/* Returns a mover that copies into memory, or that only measures if memory is NULL. */
static struct fields_mover fields_mover_to(uint8_t *memory, size_t size, mesh_bytes dead, unsigned wanted)
{
    return (struct fields_mover){.visitor = {.visit = fields_move, .wanted = wanted},
                                 .low = memory,
                                 .high = memory != NULL ? memory + size : NULL,
                                 .dead = dead};
}

size_t fields_measure(const mesh_field *row, void *at)
{
    struct fields_mover m = fields_mover_to(NULL, 0, (mesh_bytes){0}, FIELDS_COPIED);
    fields_visit_value(row, at, &m.visitor);
    return m.missing;
}

void fields_relocate(const mesh_field *row, void *at, uint8_t *memory, size_t size)
{
    struct fields_mover m = fields_mover_to(memory, size, (mesh_bytes){0}, FIELDS_COPIED);
    fields_visit_value(row, at, &m.visitor);
    assert(m.missing == 0);
}

void fields_own(const mesh_field *fields, void *object, struct pieces_place place)
{
    struct fields_mover m = fields_mover_to(NULL, 0, (mesh_bytes){0}, FIELDS_COPIED);
    m.place = &place;
    fields_visit_value(&(mesh_field){.kind = MESH_FIELD_STRUCT_, .details = fields}, object, &m.visitor);
}

/* ---- States ---- */

struct fields_block {
    uint8_t *low, *high; /* the bounds of the block's free range */
    size_t size, handlers;
    _Alignas(FIELDS_ALIGN) uint8_t bytes[];
};

/* If the struct's size is a multiple of FIELDS_ALIGN, the total is too, since the struct may need that alignment. */
size_t fields_size_with_tail(size_t size)
{
    return fields_round_up(size, sizeof(void *)) + (size % FIELDS_ALIGN == 0 ? FIELDS_ALIGN : sizeof(void *));
}

void *fields_tail(const mesh_field *fields, void *object)
{
    return (char *)object + fields_round_up(fields_size(fields), sizeof(void *));
}

/* Copies a state's strings and lists into its block b, unless they are there already. Returns false if b fills up. */
static bool fields_fill(const mesh_field *fields, void *state, struct fields_block *b, mesh_bytes dead,
                        const char **dangling)
{
    struct fields_mover m = fields_mover_to(b->low, (size_t)(b->high - b->low), dead, FIELDS_KEPT);
    m.lists = (mesh_bytes){b->bytes, (size_t)(b->low - b->bytes)};
    m.visitor.skipped = (mesh_bytes){b->high, (size_t)(b->bytes + b->size - b->high)};
    fields_visit(fields, state, &m.visitor);
    b->low = m.low;
    b->high = m.high;
    *dangling = m.dangling != NULL ? m.dangling : *dangling;
    return m.missing == 0;
}

mesh_bytes fields_block_bytes(const void *block)
{
    const struct fields_block *b = block;
    return b != NULL ? (mesh_bytes){b->bytes, b->size} : (mesh_bytes){0};
}

static bool fields_empty_unsaved(struct fields_visitor *v, const mesh_field *row, void *at)
{
    (void)v;
    if (row->kind == MESH_FIELD_UNSAVED_)
        memset(at, 0, row->size);
    return false;
}

void fields_empty_state(const mesh_field *fields, void *state)
{
    fields_clear(fields, state, true);
    fields_visit(fields, state, &(struct fields_visitor){.visit = fields_empty_unsaved, .wanted = FIELDS_CACHED});
}

int fields_keep_state(const mesh_field *fields, void *state, mesh_bytes dead, const char **dangling)
{
    struct fields_block **tail = fields_tail(fields, state), *old = *tail,
                        none = {.low = none.bytes, .high = none.bytes};
    const bool fits = fields_fill(fields, state, old != NULL ? old : &none, dead, dangling);
    if (fits && (old == NULL || old->size <= FIELDS_SHRINK_BYTES || ++old->handlers % FIELDS_SHRINK_EVERY != 0))
        return MESH_OK;
    struct fields_mover m = fields_mover_to(NULL, 0, dead, FIELDS_KEPT);
    fields_visit(fields, state, &m.visitor);
    if (fits && m.missing > old->size / 4)
        return MESH_OK;
    const size_t size = m.missing + m.missing / 2;
    struct fields_block *b = *tail = malloc(sizeof *b + size);
    if (b != NULL) {
        *b = (struct fields_block){.low = b->bytes, .high = b->bytes + size, .size = size};
        const bool is_whole = fields_fill(fields, state, b, dead, dangling);
        assert(is_whole);
    } else {
        fields_empty_state(fields, state);
    }
    free(old);
    return b != NULL ? MESH_OK : MESH_ENOMEM;
}

void fields_release_state(const mesh_field *fields, void *state)
{
    fields_clear(fields, state, true);
    if ((fields_pointers(fields) & FIELDS_KEPT) == 0)
        return;
    void **tail = fields_tail(fields, state);
    free(*tail);
    *tail = NULL;
}
