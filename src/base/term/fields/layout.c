/* The layout of a struct's pointers: see layout.h. */
#include "base/term/fields/layout.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/fields/memory.h"
#include "base/util/alloc.h"

static void layout_add_value(struct layout **layout, const mesh_field *row, size_t offset, const char *member);

static void layout_add(struct layout **layout, struct layout_slot slot)
{
    const uint32_t count = *layout != NULL ? (*layout)->count : 0;
    const size_t size = sizeof **layout + (count + 1) * sizeof slot;
    struct layout *l = *layout = alloc_must(realloc(*layout, size), 1, size);
    if (count == 0)
        *l = (struct layout){0};
    l->slots[l->count++] = slot;
    if (slot.elements != NULL) {
        l->exposes_pointers |= slot.kind == LAYOUT_LIST || slot.elements->exposes_pointers;
        l->exposes_unsaved |= slot.elements->exposes_unsaved;
    }
}

static struct layout *layout_of_value(const mesh_field *row, const char *member)
{
    struct layout *layout = NULL;
    layout_add_value(&layout, row, 0, member);
    return layout;
}

static void layout_add_table(struct layout **layout, const mesh_field *fields, size_t offset)
{
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if ((fields_row_pointers(row) & FIELDS_KEPT) == 0)
            continue;
        if (fields_is_array(row))
            layout_add(layout, (struct layout_slot){(uint32_t)offset, LAYOUT_ARRAY, row, row->name,
                                                    layout_of_value(row, row->name)});
        else
            layout_add_value(layout, row, offset + row->offset, row->name);
    }
}

static void layout_add_unsaved(struct layout **layout, const mesh_field *row, size_t offset, const char *member)
{
    const mesh_field value = fields_unsaved_value(row);
    struct layout *inner = layout_of_value(&value, member);
    layout_add(layout, (struct layout_slot){(uint32_t)offset, LAYOUT_UNSAVED, row, member, NULL});
    (*layout)->exposes_unsaved |= inner != NULL && (inner->exposes_pointers || inner->exposes_unsaved);
    layout_destroy(inner);
}

static void layout_add_value(struct layout **layout, const mesh_field *row, size_t offset, const char *member)
{
    const mesh_field *table = row->details;
    if ((fields_row_pointers(row) & FIELDS_KEPT) == 0)
        return;
    if (row->kind == MESH_FIELD_UNSAVED_) {
        layout_add_unsaved(layout, row, offset, member);
    } else if (row->kind != MESH_FIELD_STRUCT_) {
        layout_add(layout, (struct layout_slot){(uint32_t)offset, LAYOUT_VALUE, row, member, NULL});
    } else if (!fields_is_list(table)) {
        layout_add_table(layout, table, offset);
    } else {
        layout_add(layout,
                   (struct layout_slot){(uint32_t)offset, LAYOUT_LIST, table, member, layout_of_value(table, member)});
        (*layout)->exposes_unsaved |= (fields_pointers(table) & FIELDS_CACHED) != 0;
    }
}

struct layout *layout_create(const mesh_field *fields)
{
    struct layout *layout = NULL;
    layout_add_table(&layout, fields, 0);
    if (layout != NULL) {
        layout->fields = fields;
        layout->tail_offset = (uint32_t)fields_tail_offset(fields);
    }
    return layout;
}

void layout_destroy(struct layout *layout)
{
    for (uint32_t i = 0; layout != NULL && i < layout->count; i++)
        layout_destroy(layout->slots[i].elements);
    free(layout);
}

/* ---- Testing many pointers ----
 *
 * SSE2, which every x86-64 has, compares only signed 32-bit numbers. A pointer is in a range of under 2 GiB if the high
 * half of its distance from the start is 0, and the low half is below the length. Adding INT32_MIN to each half turns
 * both into signed comparisons. A carry between the halves leaves the low one positive, which fails its test. */

typedef uint64_t layout_words __attribute__((vector_size(16)));
typedef int32_t layout_halves __attribute__((vector_size(16)));

static ON_PATH layout_halves layout_find_outside(const char *at, size_t stride, layout_words bias, layout_halves last)
{
    uint64_t first, second;
    memcpy(&first, at, sizeof first);
    memcpy(&second, at + stride, sizeof second);
    return (layout_halves)((layout_words){first, second} + bias) > last;
}

size_t layout_count_within(const char *first, size_t count, size_t stride, mesh_bytes range)
{
    if (range.len - 1 >= INT32_MAX)
        return 0;
    const uint64_t offset = UINT64_C(0x8000000080000000) - (uintptr_t)range.data;
    const int32_t low = INT32_MIN + (int32_t)(range.len - 1);
    const layout_words bias = {offset, offset};
    const layout_halves last = {low, INT32_MIN, low, INT32_MIN}; /* both architectures are little-endian */
    size_t left = count;
    for (; left >= LAYOUT_GROUP; left -= LAYOUT_GROUP, first += LAYOUT_GROUP * stride) {
        layout_halves outside = {0};
#pragma GCC unroll 8
        for (size_t i = 0; i < LAYOUT_GROUP; i += 2)
            outside |= layout_find_outside(first + i * stride, stride, bias, last);
        if ((((layout_words)outside)[0] | ((layout_words)outside)[1]) != 0)
            break;
    }
    return count - left;
}
