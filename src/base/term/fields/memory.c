/* Manages the memory of the strings, terms and lists that the library copies for a struct: see memory.h. */
#include "base/term/fields/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/actor.h>

#include "base/containers/arena.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/hash_table.h"
#include "base/util/threads/lock.h"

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

/* The live allocations that the library has made for struct members. A member that points elsewhere, such as to a
 * literal, must not be freed. The set stores hashes instead of addresses, so that a leak checker still finds leaks. */
static struct hash_table fields_owned_table;
static struct spin fields_owned_lock; /* leaf lock for fields_owned_table */

static void *fields_allocate_owned(size_t size)
{
    void *value = must_malloc(size);
    struct hash_node *entry = must_calloc(1, sizeof *entry);
    entry->hash = hash_table_hash_address(value);
    spin_lock(&fields_owned_lock);
    hash_table_must_add(&fields_owned_table, entry);
    spin_unlock(&fields_owned_lock);
    return value;
}

/* Removes an address from the set of owned values. Returns true if it was there; the caller then frees the memory. */
static bool fields_disown(const void *address)
{
    spin_lock(&fields_owned_lock);
    struct hash_node *entry = hash_table_find(&fields_owned_table, hash_table_hash_address(address));
    if (entry != NULL)
        hash_table_remove(&fields_owned_table, entry);
    spin_unlock(&fields_owned_lock);
    free(entry);
    return entry != NULL;
}

static bool fields_release_value(struct fields_visitor *v, const mesh_field *row, void *at)
{
    const void *value = row->kind == MESH_FIELD_STRUCT_ ? ((struct fields_list *)at)->header : *(const void **)at;
    if (value == NULL || !fields_disown(value))
        return false;
    if (row->kind == MESH_FIELD_STRUCT_)
        fields_visit(row->details, at, v);
    free((void *)value);
    return false;
}

void fields_release_owned(const mesh_field *fields, void *object)
{
    fields_visit_value(&(mesh_field){.kind = MESH_FIELD_STRUCT_, .details = fields}, object,
                       &(struct fields_visitor){.visit = fields_release_value, .wanted = FIELDS_COPIED});
}

/* The header before a list's elements, if the library has allocated them. It records how many elements fit. */
struct fields_header {
    _Alignas(FIELDS_ALIGN) const struct fields_list *owner;
    size_t capacity;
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
    *header = (struct fields_header){list, capacity};
    bytes_put((uint8_t *)(header + 1), list->items, list->count * element_size);
    list->header = header;
    list->items = header + 1;
}

/* Inside a handler, an emptied list gets new memory instead of reusing the old, which a copy of it may still use. */
void *mesh_list_append(void *any_list, size_t element_size)
{
    struct fields_list *list = any_list;
    const size_t capacity = fields_capacity(list);
    struct arena **memory = list->count == 0 || list->count >= capacity ? fields_host_memory(list) : NULL;
    if (list->count >= capacity || memory != NULL) {
        const void *old = memory == NULL ? list->header : NULL;
        const size_t wanted = 2 * list->count + 4, size = sizeof(struct fields_header) + wanted * element_size;
        fields_adopt(list, memory != NULL ? arena_must_allocate(memory, size) : fields_allocate_owned(size), wanted,
                     element_size);
        if (old != NULL && fields_disown(old))
            free((void *)old);
    }
    return (char *)list->items + list->count++ * element_size;
}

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
    bool owns; /* each value gets an allocation of its own, instead of a part of the free range */
};

static bool fields_may_write(const struct fields_mover *m)
{
    return m->owns || (m->missing == 0 && m->low != NULL);
}

/* Allocates size bytes for a list or a string. If they do not fit, adds them to m->missing and returns NULL. */
static void *fields_take(struct fields_mover *m, size_t size, bool is_list)
{
    if (m->owns)
        return fields_allocate_owned(size);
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
    if (fields_is_within(m->lists, list->header) && list->count - 1 < fields_capacity(list))
        return true;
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
    return true;
}

/* Copies the data that one member points to. A const char *, a mesh_bytes and a mesh_term are handled alike, since each
 * begins with the pointer, and the last two continue with the length. */
static bool fields_move(struct fields_visitor *v, const mesh_field *row, void *at)
{
    struct fields_mover *m = (struct fields_mover *)v;
    if (row->kind == MESH_FIELD_STRUCT_)
        return fields_move_list(m, row->details, at);
    mesh_term value = {0};
    memcpy(&value, at, row->size);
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
static struct fields_mover fields_mover_to(uint8_t *memory, size_t size, mesh_bytes dead)
{
    return (struct fields_mover){.visitor = {.visit = fields_move, .wanted = FIELDS_COPIED},
                                 .low = memory,
                                 .high = memory != NULL ? memory + size : NULL,
                                 .dead = dead};
}

size_t fields_measure(const mesh_field *row, void *at)
{
    struct fields_mover m = fields_mover_to(NULL, 0, (mesh_bytes){0});
    fields_visit_value(row, at, &m.visitor);
    return m.missing;
}

void fields_relocate(const mesh_field *row, void *at, uint8_t *memory, size_t size)
{
    struct fields_mover m = fields_mover_to(memory, size, (mesh_bytes){0});
    fields_visit_value(row, at, &m.visitor);
    assert(m.missing == 0);
}

void fields_own(const mesh_field *fields, void *object)
{
    struct fields_mover m = fields_mover_to(NULL, 0, (mesh_bytes){0});
    m.owns = true;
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
    struct fields_mover m = fields_mover_to(b->low, (size_t)(b->high - b->low), dead);
    m.lists = (mesh_bytes){b->bytes, (size_t)(b->low - b->bytes)};
    m.visitor.skipped = (mesh_bytes){b->high, (size_t)(b->bytes + b->size - b->high)};
    fields_visit(fields, state, &m.visitor);
    b->low = m.low;
    b->high = m.high;
    *dangling = m.dangling != NULL ? m.dangling : *dangling;
    return m.missing == 0;
}

int fields_keep_state(const mesh_field *fields, void *state, mesh_bytes dead, const char **dangling)
{
    struct fields_block **tail = fields_tail(fields, state), *old = *tail,
                        none = {.low = none.bytes, .high = none.bytes};
    const bool fits = fields_fill(fields, state, old != NULL ? old : &none, dead, dangling);
    if (fits && (old == NULL || old->size <= FIELDS_SHRINK_BYTES || ++old->handlers % FIELDS_SHRINK_EVERY != 0))
        return MESH_OK;
    struct fields_mover m = fields_mover_to(NULL, 0, dead);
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
        fields_clear(fields, state, true);
    }
    free(old);
    return b != NULL ? MESH_OK : MESH_ENOMEM;
}

void fields_release_state(const mesh_field *fields, void *state)
{
    fields_clear(fields, state, true);
    if ((fields_pointers(fields) & FIELDS_COPIED) == 0)
        return;
    void **tail = fields_tail(fields, state);
    free(*tail);
    *tail = NULL;
}
