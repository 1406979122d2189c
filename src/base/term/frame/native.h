/* Copies the arguments and the result of a typed C method (mesh/actor.h) to and from frames (frame.h).
 *
 * A method's tables are compiled once into its *plan*: a signature, and a list of copy operations for each direction.
 * Adjacent numbers become one copy. If that copy is all, the value is *flat*, and its frame needs no writing: the head
 * is stored just before the value. All functions are thread-safe. */
#ifndef BASE_TERM_FRAME_NATIVE_H
#define BASE_TERM_FRAME_NATIVE_H

#include <mesh/describe.h>

#include "base/term/frame/frame.h"
#include "base/util/bytes.h"

struct arena;

enum { NATIVE_SHORT_BYTES = 48 };

enum native_op_kind {
    NATIVE_END,
    NATIVE_WORDS,  /* a copy of 8 to 16 bytes */
    NATIVE_HALVES, /* a copy of 4 to 7 bytes */
    NATIVE_COPY,   /* any other copy */
    NATIVE_BOOL,
    NATIVE_ENUM,
    NATIVE_CHARS,
    NATIVE_TEXT,
    NATIVE_BYTES,
    NATIVE_TERM,
    NATIVE_FIXED, /* this kind and the next two are followed by the operations of one element */
    NATIVE_COUNTED,
    NATIVE_LIST,
};

struct native_op {
    uint8_t kind;
    bool is_flat, has_gaps; /* for an array: whether an element is flat, and has gaps, as in struct native_part */
    uint16_t span;          /* the distance to the next operation of this sequence */
    uint32_t offset, size;  /* the value's offset in its object, and its size; for an array, the size of one element */
    uint32_t count_offset;  /* for NATIVE_COUNTED: the offset of the array's count */
    uint32_t fixed_bytes;   /* for an array: the fixed_bytes of one element, as in struct native_part */
    const mesh_field *row;
};

/* One part of a plan: how to copy a method's arguments, or its result. The *object* of the arguments begins after their
 * mesh_frame_. */
struct native_part {
    const struct native_op *ops; /* the copy operations; NULL if this part is never sent as a frame */
    uint32_t size;               /* the size of the object, up to the end of its last value */
    uint32_t flat_limit;         /* for a flat part, the smallest max_bytes that its frames fit; otherwise UINT32_MAX */
    uint32_t fixed_bytes; /* the size of the values in a frame, without the content of strings, terms and arrays */
    uint32_t base, ratio; /* the bound on the term's size, as in struct frame_part (signature.h) */
    bool is_short;        /* the part has only numbers and bools, which take 1 to NATIVE_SHORT_BYTES bytes */
    bool has_gaps;        /* the operations skip some bytes of the object, which a reader zeroes */
    bool has_lists;
    bool has_pointers; /* the part has lists, or strings or terms that are not arrays of chars */
};

struct native_plan {
    uint32_t number; /* the number of the method's type; 0 if the method uses terms */
    struct native_part arguments, result;
    /* The previous plan; all plans are linked, since a plan outlasts a plugin that is unloaded. */
    const struct native_plan *older;
};

/* Returns the plan of a method, which it compiles at the first use. The method need not have been checked. */
const struct native_plan *native_compile(const mesh_typed_method_ *method);

static ON_PATH const struct native_plan *native_plan_of(const mesh_typed_method_ *method)
{
    /* Acquire: pairs with the release in native_compile. */
    const struct native_plan *plan = __atomic_load_n(&method->slot->plan, __ATOMIC_ACQUIRE);
    return __builtin_expect(plan != NULL, 1) ? plan : native_compile(method);
}

static ON_PATH bool native_is_flat(const struct native_part *part)
{
    return part->flat_limit != UINT32_MAX;
}

/* Returns the frame of a flat object whose head is stored just before it. */
static ON_PATH mesh_term native_in_place(const struct native_part *part, const void *object)
{
    return (mesh_term){(const uint8_t *)object - FRAME_HEAD_BYTES, FRAME_HEAD_BYTES + part->size, MESH_TERM_SOUND};
}

static ON_PATH void native_zero(void *object, size_t size)
{
    static const uint8_t zeros[COPY_FEW_MAX];
    if (size <= sizeof zeros)
        copy_few(object, zeros, size);
    else
        memset(object, 0, size);
}

/* Copies the bytes of an operation that is a copy or a bool. Most take two moves, which may overlap. */
static ON_PATH void native_copy(const struct native_op *op, uint8_t *to, const uint8_t *from)
{
    const size_t size = op->size;
    if (op->kind == NATIVE_WORDS) {
        __builtin_memcpy(to, from, sizeof(uint64_t));
        __builtin_memcpy(to + size - sizeof(uint64_t), from + size - sizeof(uint64_t), sizeof(uint64_t));
    } else if (op->kind == NATIVE_HALVES) {
        __builtin_memcpy(to, from, sizeof(uint32_t));
        __builtin_memcpy(to + size - sizeof(uint32_t), from + size - sizeof(uint32_t), sizeof(uint32_t));
    } else if (op->kind == NATIVE_BOOL) {
        *to = *from != 0;
    } else {
        copy_bytes(to, from, size);
    }
}

/* These copy the values of a short part (is_short) to and from a frame, and cannot fail. The values take the part's
 * fixed_bytes. */
static ON_PATH void native_write_short(const struct native_part *part, const uint8_t *object, uint8_t *values)
{
    for (const struct native_op *op = part->ops; op->kind != NATIVE_END; op++) {
        const size_t size = op->size;
        PATH_ASSUME(size <= NATIVE_SHORT_BYTES);
        native_copy(op, values, object + op->offset);
        values += size;
    }
}

static ON_PATH void native_read_short(const struct native_part *part, const uint8_t *values, uint8_t *object)
{
    PATH_ASSUME(part->size <= NATIVE_SHORT_BYTES);
    native_zero(object, part->size);
    for (const struct native_op *op = part->ops; op->kind != NATIVE_END; op++) {
        const size_t size = op->size;
        PATH_ASSUME(size <= NATIVE_SHORT_BYTES);
        native_copy(op, object + op->offset, values);
        values += size;
    }
}

/* Replaces the content of `out` with the frame of an object. Returns false, and empties `out`, if the caller must write
 * the term instead: the part has no frames, a value is invalid, the frame does not fit, or memory is short. */
bool native_write(const struct native_part *part, uint32_t head, const void *object, size_t max_bytes, mesh_buf *out);

/* Ranges of memory that the writer of a frame must not read. */
struct native_ranges {
    mesh_bytes dead; /* invalid memory; a string, term or list that points into it makes the writer fail */

    /* The first mesh_bytes that fills most of `shared`, with the NUL after it, is not written. Its place in the frame
     * is an *inset*, whose offset and content the writer sets. */
    mesh_bytes shared;
    size_t inset_at;
    mesh_bytes inset_content;
};

/* Like native_write, but does not read the memory that `ranges` describes. */
bool native_write_around(const struct native_part *part, uint32_t head, const void *object, size_t max_bytes,
                         mesh_buf *out, struct native_ranges *ranges);

/* The memory for the lists that native_read makes. With `copies`, it also gets the strings and terms, which otherwise
 * point into the frame. */
struct native_memory {
    struct arena **arena;
    bool copies;
    size_t list_bytes;                    /* the bytes allocated for lists so far */
    const uint8_t *inset, *inset_content; /* the place and the content of the frame's inset; NULL if it has none */
};

/* Reads a valid frame of the part's type into an object. `memory` may be NULL unless the part has lists or the frame
 * has an inset. Returns false, with the object in any state, if the caller must read the term instead: a value does not
 * fit its member, or memory is short. */
bool native_read(const struct native_part *part, mesh_bytes frame, void *object, struct native_memory *memory);

/* Returns the frame of a method's arguments if they are flat, and thus are a frame already, and if it fits max_bytes.
 * Otherwise the result's data is NULL. */
static ON_PATH mesh_term native_find_message(const mesh_frame_ *arguments, size_t max_bytes)
{
    const struct native_plan *plan = __atomic_load_n(&arguments->method->slot->plan, __ATOMIC_ACQUIRE);
    const bool is_there =
        plan != NULL && arguments->head != 0 && !arguments->is_unfit && plan->arguments.flat_limit <= max_bytes;
    return is_there ? native_in_place(&plan->arguments, arguments + 1) : (mesh_term){0};
}

/* Like native_write_around, for a method's arguments, with FRAME_TAG_MESSAGE. `ranges` may be NULL. */
static ON_PATH bool native_write_arguments(const mesh_frame_ *arguments, size_t max_bytes, mesh_buf *out,
                                           struct native_ranges *ranges)
{
    const struct native_plan *plan = native_plan_of(arguments->method);
    const uint32_t head = frame_head(FRAME_TAG_MESSAGE, plan->number);
    if (__builtin_expect(arguments->is_unfit, 0))
        return false;
    return ranges == NULL ? native_write(&plan->arguments, head, arguments + 1, max_bytes, out)
                          : native_write_around(&plan->arguments, head, arguments + 1, max_bytes, out, ranges);
}

/* Sets *message to the frame of a method's arguments, which lies in `arguments` or in `space`. Returns false in the
 * same cases as native_write. */
static ON_PATH bool native_write_message(const mesh_frame_ *arguments, size_t max_bytes, mesh_buf *space,
                                         mesh_term *message)
{
    if ((*message = native_find_message(arguments, max_bytes)).data != NULL)
        return true;
    if (!native_write_arguments(arguments, max_bytes, space, NULL))
        return false;
    *message = (mesh_term){space->data, space->len, MESH_TERM_SOUND};
    return true;
}

#endif
