/* The layout of a struct's pointers: see layout.h. */
#include "base/term/fields/layout.h"

#include <stdlib.h>
#if defined(__x86_64__)
#include <smmintrin.h>
#else
#include <arm_neon.h>
#endif

#include "base/term/fields/memory.h"
#include "base/util/alloc.h"
#include "base/util/load.h"

static void layout_add_value(struct layout **layout, const mesh_field *row, size_t offset, const char *member);

static void layout_add(struct layout **layout, struct layout_slot slot)
{
    const uint32_t count = *layout != NULL ? (*layout)->count : 0;
    const size_t size = sizeof **layout + (count + 1) * sizeof slot;
    struct layout *l = *layout = must_realloc(*layout, size);
    if (count == 0)
        *l = (struct layout){0};
    slot.is_flat = slot.kind == LAYOUT_LIST;
    for (uint32_t i = 0; slot.elements != NULL && i < slot.elements->count; i++)
        slot.is_flat &= slot.elements->slots[i].kind == LAYOUT_VALUE;
    l->slots[l->count++] = slot;
    l->exposes_unsaved |= slot.elements != NULL && slot.elements->exposes_unsaved;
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
            layout_add(layout, (struct layout_slot){(uint32_t)offset, LAYOUT_ARRAY, false, row, row->name,
                                                    layout_of_value(row, row->name)});
        else
            layout_add_value(layout, row, offset + row->offset, row->name);
    }
}

static void layout_add_unsaved(struct layout **layout, const mesh_field *row, size_t offset, const char *member)
{
    const mesh_field value = fields_unsaved_value(row);
    layout_add(layout, (struct layout_slot){(uint32_t)offset, LAYOUT_UNSAVED, false, row, member, NULL});
    (*layout)->exposes_unsaved |= (fields_row_pointers(&value) & FIELDS_IN_LIST) != 0;
}

static void layout_add_value(struct layout **layout, const mesh_field *row, size_t offset, const char *member)
{
    const mesh_field *table = row->details;
    if ((fields_row_pointers(row) & FIELDS_KEPT) == 0)
        return;
    if (row->kind == MESH_FIELD_UNSAVED_) {
        layout_add_unsaved(layout, row, offset, member);
    } else if (row->kind != MESH_FIELD_STRUCT_) {
        layout_add(layout, (struct layout_slot){(uint32_t)offset, LAYOUT_VALUE, false, row, member, NULL});
    } else if (!fields_is_list(table)) {
        layout_add_table(layout, table, offset);
    } else {
        layout_add(layout, (struct layout_slot){(uint32_t)offset, LAYOUT_LIST, false, table, member,
                                                layout_of_value(table, member)});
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
 * A pointer is in a range of up to 4 GiB if the high half of its distance from the start is 0, and the low half is
 * below the length. So the maximum of each half decides for a whole group, and takes one instruction for two pointers.
 */

typedef uint64_t layout_words __attribute__((vector_size(16)));

#if defined(__x86_64__)
#define LAYOUT_VECTORS __attribute__((target("sse4.1")))
#define LAYOUT_HAS_VECTORS __builtin_cpu_supports("sse4.1")
#define LAYOUT_MAX(a, b) _mm_max_epu32((__m128i)(a), (__m128i)(b))
#else
#define LAYOUT_VECTORS
#define LAYOUT_HAS_VECTORS true
#define LAYOUT_MAX(a, b) vmaxq_u32((uint32x4_t)(a), (uint32x4_t)(b))
#endif

static LAYOUT_VECTORS size_t layout_test_groups(const uint8_t *at, size_t count, size_t stride, mesh_bytes range)
{
    const layout_words start = {(uintptr_t)range.data, (uintptr_t)range.data}, last = {range.len - 1, range.len - 1};
    size_t left = count, offsets[8] = {0};
#pragma GCC unroll 8
    for (size_t i = 1; i < 8; i++) {
        offsets[i] = i * stride;
        /* Without this barrier, the compiler would compute each address from the previous one. */
        __asm__("" : "+r"(offsets[i]));
    }
    for (; left >= LAYOUT_GROUP; left -= LAYOUT_GROUP) {
        layout_words most = last;
#pragma GCC unroll 4
        for (size_t round = 0; round < LAYOUT_GROUP / 8; round++, at += 8 * stride) {
            /* Without this barrier, the compiler would want a register for each offset in the group. */
            __asm__("" : "+r"(at));
#pragma GCC unroll 4
            for (size_t i = 0; i < 8; i += 2) {
                const layout_words pair = {load_le64(at + offsets[i]), load_le64(at + offsets[i + 1])};
                most = (layout_words)LAYOUT_MAX(most, pair - start);
            }
        }
        most ^= last;
        if ((most[0] | most[1]) != 0)
            break;
    }
    return count - left;
}

size_t layout_count_within(const char *first, size_t count, size_t stride, mesh_bytes range)
{
    return range.len - 1 <= UINT32_MAX && LAYOUT_HAS_VECTORS
               ? layout_test_groups((const uint8_t *)first, count, stride, range)
               : 0;
}
