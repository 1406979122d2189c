/* A *plan* is a field table that has been compiled for conversion: each member's encoded key and operation, a bound on
 * the size of the term, and an image of the struct with its defaults.
 *
 * A plan only makes the usual case fast. The general writer and reader (write.c, read.c) define every result and error,
 * and take over wherever a value is unusual, or a table has no plan. Plans are never freed, and only their `json_types`
 * changes, so any thread may use them. */
#ifndef BASE_TERM_FIELDS_PLAN_H
#define BASE_TERM_FIELDS_PLAN_H

#include "base/term/fields/fields.h"
#include "base/term/text/chunk.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"

/* X(operation, type) for each integer. Both halves are ordered by size. */
#define FIELDS_INTEGER_OPS(X)                                                                                          \
    X(FIELDS_OP_I8, int8_t)                                                                                            \
    X(FIELDS_OP_I16, int16_t)                                                                                          \
    X(FIELDS_OP_I32, int32_t)                                                                                          \
    X(FIELDS_OP_I64, int64_t)                                                                                          \
    X(FIELDS_OP_U8, uint8_t)                                                                                           \
    X(FIELDS_OP_U16, uint16_t)                                                                                         \
    X(FIELDS_OP_U32, uint32_t)                                                                                         \
    X(FIELDS_OP_U64, uint64_t)

/* The same list, for all types whose terms have a bounded size. */
#define FIELDS_BOUNDED_OPS(X)                                                                                          \
    FIELDS_INTEGER_OPS(X) X(FIELDS_OP_FLOAT, float) X(FIELDS_OP_DOUBLE, double) X(FIELDS_OP_BOOL, bool)

enum fields_op {
#define FIELDS_OP_NAME(op, type) op,
    FIELDS_BOUNDED_OPS(FIELDS_OP_NAME) FIELDS_OP_TEXT,
#undef FIELDS_OP_NAME
    FIELDS_OP_BYTES,
    FIELDS_OP_CHARS,
    FIELDS_OP_ENUM,
    FIELDS_OP_OTHER, /* a scalar that is left to the general code */
    FIELDS_OP_STRUCT,
    FIELDS_OP_ARRAY,
    FIELDS_OP_END, /* the operation of the final step, which follows the last member */
};

enum { FIELDS_BOUNDED_BYTES = 14 }; /* the space that the writer needs for a number or a bool */

/* The plan of one member. */
struct fields_step {
    /* The eight bytes that end at the encoded key's end, and a mask of those that belong to the key. */
    uint64_t tail, tail_mask;
    const uint8_t *key; /* the atom under which the member is written, followed by a chunk of padding */
    uint32_t key_len;
    uint32_t offset;
    uint32_t room; /* the output space that all later steps need, without the contents of strings, arrays and structs */
    uint8_t op, element; /* the enum fields_op of the whole member, and that of one value or element */
    uint8_t index;       /* the index of the member's row in the table */
    bool is_readable;    /* the key is ASCII, and names no other row. Otherwise `tail` matches nothing */
    const mesh_field *row;
    const struct fields_plan *nested;
};

struct fields_plan {
    const mesh_field *table;
    const struct fields_row_copy *copies; /* the rows as they were compiled; NULL if the table cannot change */
    /* The struct's images for fields_plan_reset: one with the defaults, and a mask of the bytes that the table does not
     * list. They are NULL if the struct is large or owns memory. */
    const uint8_t *blank, *unlisted;
    const mesh_field *rest;           /* the MESH_REST row, or NULL */
    _Atomic(const void *) json_types; /* a cache for node/api/http/json.c, which only a constant plan may have */
    uint32_t size;                    /* the size of the struct */
    uint32_t room;                    /* the output space that the map's header and all steps need */
    uint32_t count;    /* the number of steps, not counting the final FIELDS_OP_END, which matches no key */
    uint8_t pointers;  /* the result of fields_pointers */
    bool is_bare;      /* see fields_is_bare; the only step's key is not written */
    bool is_sound;     /* the written term is valid, whatever the struct holds */
    bool is_constant;  /* the tables and all their names are permanent */
    bool converts;     /* this table or a nested one has a MESH_CONVERT */
    bool names_module; /* a row has the name __struct__ */
    struct fields_step steps[];
};

/* Returns the plan of a table, which is compiled at its first use. The table need not have been checked, since only a
 * valid one gets a plan. Returns NULL for an invalid table, for a key that is empty or not a short atom, or once the
 * memory for plans is used up. The result describes the table only as long as that stays unchanged. It takes no lock
 * and allocates nothing. */
const struct fields_plan *fields_plan_of(const mesh_field *fields);

/* Returns zeroed memory that is never freed, for data that belongs to a constant plan. Returns NULL if the memory for
 * plans is used up. */
void *fields_plan_allocate(size_t size);

/* Returns the operation for one value of a member, a parameter or a result. */
static inline enum fields_op fields_op_of(const mesh_field *row)
{
    switch (row->kind) {
    case MESH_FIELD_INT_:
        return (enum fields_op)(FIELDS_OP_I8 + __builtin_ctz(row->size));
    case MESH_FIELD_UINT_:
        return (enum fields_op)(FIELDS_OP_U8 + __builtin_ctz(row->size));
    case MESH_FIELD_FLOAT_:
        return row->size == sizeof(float) ? FIELDS_OP_FLOAT : FIELDS_OP_DOUBLE;
    case MESH_FIELD_BOOL_:
        return FIELDS_OP_BOOL;
    case MESH_FIELD_TEXT_:
        return FIELDS_OP_TEXT;
    case MESH_FIELD_BYTES_:
        return FIELDS_OP_BYTES;
    case MESH_FIELD_CHARS_:
        return FIELDS_OP_CHARS;
    case MESH_FIELD_ENUM_:
        return FIELDS_OP_ENUM;
    default:
        return row->kind == MESH_FIELD_STRUCT_ ? FIELDS_OP_STRUCT : FIELDS_OP_OTHER;
    }
}

/* Copies a struct, and gives the listed members their defaults. `to` may equal `from`. The plan must have images. */
static ON_PATH void fields_plan_reset(const struct fields_plan *plan, void *to, const void *from)
{
    const uint8_t *old = from, *blank = plan->blank, *unlisted = plan->unlisted;
    const size_t size = plan->size;
    size_t at = 0;
    for (; at + 8 <= size; at += 8)
        store_le64((uint8_t *)to + at, (load_le64(old + at) & load_le64(unlisted + at)) | load_le64(blank + at));
    for (; at < size; at++)
        ((uint8_t *)to)[at] = (old[at] & unlisted[at]) | blank[at];
}

/* Whether the term of `len` bytes that a plan, which may be NULL, has written needs no validation. */
static inline bool fields_plan_is_sound(const struct fields_plan *plan, size_t len)
{
    return plan != NULL && plan->is_sound && len <= MESH_TERM_MAX_ELEMENTS; /* a term has no more elements than bytes */
}

/* Appends a struct like fields_write. Returns false, with the content of `out` unchanged, for any kind of error. */
bool fields_plan_write(const struct fields_plan *plan, const void *object, mesh_term rest, mesh_buf *out);

/* Like fields_write and fields_read_value, for a caller that has the plan. If it is NULL, no plan is used at all. */
int fields_write_by(const struct fields_plan *plan, const mesh_field *fields, const void *object, mesh_term rest,
                    mesh_buf *out, struct fields_fault *fault);
int fields_read_by(const struct fields_plan *plan, const mesh_field *row, void *at, mesh_reader *r,
                   struct fields_input *in, struct fields_fault *fault);

/* Like fields_set_defaults, without any plan. */
int fields_set_each_default(const mesh_field *fields, void *object);

/* Reads a member that may be unaligned. */
#define FIELDS_LOAD(type, at) (*(type *)__builtin_memcpy(&(type){0}, at, sizeof(type)))

/* Returns the name of an enum's value, or NULL if it has none. */
static inline const char *fields_enum_name(const mesh_field *row, const void *at)
{
    const uint64_t value =
        row->size == sizeof(uint32_t) ? FIELDS_LOAD(uint32_t, at) : fields_load(at, row->size, false);
    return value < row->name_count ? ((const char *const *)row->details)[value] : NULL;
}

/* Returns the highest valid count of an array whose elements begin at `first`. */
static inline uint32_t fields_max_count(const mesh_field *row, const char *first)
{
    return !fields_is_list(row) ? row->capacity : first != NULL ? MESH_BUF_MAX_BYTES : 0;
}

/* These are parts of the general writer. fields_write_one writes one value of a row. fields_write_rest writes the pairs
 * of the map `rest`, and adds their number to *pairs. */
int fields_write_one(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault);
int fields_write_rest(mesh_term rest, uint32_t *pairs, mesh_buf *out, struct fields_fault *fault);

#endif
