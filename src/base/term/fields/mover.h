/* The copying of a single string, term or list, which memory.c and kept.c share. Only they include this header. */
#ifndef BASE_TERM_FIELDS_MOVER_H
#define BASE_TERM_FIELDS_MOVER_H

#include <string.h>

#include "base/term/fields/memory.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"

enum { FIELDS_ALIGN = _Alignof(max_align_t), FIELDS_CAPACITY_MAX = INT32_MAX };

/* The header before a list's elements, if the library has allocated them. It records how many elements fit. */
struct fields_header {
    _Alignas(FIELDS_ALIGN) const struct fields_list *owner;
    uint32_t capacity : 31;
    uint32_t is_vacant : 1; /* a handler has ended with the list empty, so no copy of it uses these elements */
    uint32_t pushes;        /* the number of appends since the elements were allocated; it wraps around */
};

/* Returns the capacity of a list, or 0 unless the library allocated its elements for this same list. The check is
 * needed because the program may copy another list into it, or point it at any array. */
static inline size_t fields_capacity(const struct fields_list *list)
{
    const struct fields_header *header = list->header;
    return header != NULL && header + 1 == list->items && header->owner == list ? header->capacity : 0;
}

/* A visitor that copies a struct's lists into the start of a free memory range, and its strings into the end. Members
 * may share a string, so a string that lies inside a list's elements is copied out too. Once the range is full, the
 * mover writes nothing and only adds up sizes, since a list that was not copied may be read-only. */
struct fields_mover {
    struct fields_visitor visitor; /* must be the first field */
    uint8_t *low, *high;           /* the bounds of the free range; NULL if the mover only measures */
    size_t missing;                /* the number of bytes that did not fit into the free range */
    mesh_bytes lists;              /* the memory of the lists that were copied earlier, and need no new copy */
    mesh_bytes dead;
    const char *dangling;
    const char *empty;  /* the text to which empty strings are made to point */
    size_t spare_bytes; /* a list keeps its capacity up to this size */
    /* If set, each value is allocated as a piece (pieces.h), and not from the free range. */
    struct pieces_series *pieces;
};

/* Whether a list has elements, and they are in the memory that needs no new copy. */
static inline bool fields_is_list_kept(const struct fields_mover *m, const struct fields_list *list)
{
    return fields_is_within(m->lists, list->header) && list->count - 1 < fields_capacity(list);
}

/* Copies a list with elements of the type `row`, unless it is kept. Returns whether it has elements to visit. */
bool fields_move_list(struct fields_mover *m, const mesh_field *row, struct fields_list *list);

static ON_PATH bool fields_may_write(const struct fields_mover *m)
{
    return m->pieces != NULL || (m->missing == 0 && m->low != NULL);
}

/* Allocates size bytes for a list or a string. If they do not fit, adds them to m->missing and returns NULL. */
static ON_PATH void *fields_take(struct fields_mover *m, size_t size, bool is_list)
{
    if (m->pieces != NULL)
        return pieces_allocate_next(m->pieces, size);
    if (m->missing > 0 || size > (uintptr_t)m->high - (uintptr_t)m->low) {
        m->missing += size;
        return NULL;
    }
    return is_list ? (m->low += size) - size : (m->high -= size);
}

static ON_PATH bool fields_dangles(struct fields_mover *m, const void *pointer)
{
    if (fields_is_within(m->dead, pointer))
        m->dangling = m->visitor.member;
    return fields_is_within(m->dead, pointer);
}

/* Copies the data of a const char *, a mesh_bytes or a mesh_term. They are handled alike, since each begins with the
 * pointer, and the last two continue with the length. */
static ON_PATH void fields_move_value(struct fields_mover *m, const mesh_field *row, void *at)
{
    const bool is_text = row->kind == MESH_FIELD_TEXT_, is_term = row->size == sizeof(mesh_term);
    const char *data;
    size_t len = 0;
    memcpy(&data, at, sizeof data);
    if (!is_text)
        memcpy(&len, (char *)at + sizeof data, sizeof len);
    if (is_text || len > 0)
        len = fields_dangles(m, data) ? 0 : is_text ? mesh_str(data).len : len;
    char *copy = len > 0 ? fields_take(m, len + 1, false) : NULL;
    if (copy != NULL) {
        copy_bytes(copy, data, len);
        copy[len] = '\0';
    } else if (!fields_may_write(m)) {
        return;
    }
    const mesh_term value = {copy != NULL ? (void *)copy : is_term ? NULL : (const void *)m->empty, len, NULL};
    if (is_text)
        memcpy(at, &value, sizeof data);
    else if (is_term) /* an empty term gets NULL, which stands for nil */
        memcpy(at, &value, sizeof value);
    else
        memcpy(at, &value, sizeof(mesh_bytes));
}

/* Copies the data that an unsaved member points to, if that memory ends with the handler. */
void fields_move_unsaved(struct fields_mover *m, const mesh_field *row, void *at);

#endif
