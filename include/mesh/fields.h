/* Field tables: one description of a C struct, from which the library converts it to and from a term.
 * MESH_FIELDS (mesh/actor.h) writes one from the names of the members. By hand, it is an array of rows:
 *
 *     static const mesh_field device_fields[] = {
 *         MESH_FIELD(struct device, model), MESH_STRUCT(struct device, place, place_fields),
 *         MESH_ARRAY(struct device, sensors, sensor_count, sensor_fields), {0}};
 *
 * As the `fields` of a mesh_module, a table saves and restores the state. Give each member a row: MESH_UNSAVED marks
 * one that is left out on purpose. In a pattern, the hole ~m takes a struct:
 *
 *     mesh_match(message, "{:move, ~m}", mesh_struct(place_fields, &place));
 *
 *     member                    term
 *     a struct                  a map with atom keys; binary keys are read too
 *     any integer type          an integer
 *     float, double             a float, or :infinity, :neg_infinity or :nan; an integer is read too
 *     bool                      true or false
 *     char[N]                   a binary of fewer than N bytes, none of them NUL
 *     const char *, mesh_bytes  a binary; the first without NUL. Assign, and never free (mesh/actor.h)
 *     char *                    a binary without NUL, or nil for NULL. The struct owns it: malloc and free. It is not
 *                               for MESH_FIELDS
 *     mesh_term                 any term, or nil if empty. In MESH_FIELDS it is assigned too. In a table that is
 *                               written by hand, the struct owns it: mesh_term_keep and mesh_term_release
 *     an enum (MESH_ENUM)       an atom; a binary is read too
 *     a fixed array             a list of its length; a saved list may be shorter
 *     an array of arrays        a list of such lists; char[N][M] is a list of binaries
 *     an array with a count     a list. Elements from the count on are ignored, and own nothing
 *     a MESH_LIST               a list
 *
 * What a handler or task reads into a const char *, mesh_bytes or MESH_LIST lasts until it returns (mesh/actor.h). On a
 * plain thread, and in a state without `fields`, the struct owns it until the next read or mesh_struct_free.
 *
 * A read replaces all listed members. A missing field gets its default, which is zero unless the table has a
 * MESH_DEFAULT. An unknown field is kept and written back at the top of a module's state, and in a struct with a
 * MESH_REST. Elsewhere it makes the read fail, as do a wrong type, an unknown enum value, a number that is out of
 * range, and a string or list that is too long. Only the key __struct__, which Elixir adds to its structs, is ignored.
 * A number is rounded to fit a float or double, except in a state or a row (docs/reference/types.md#rounding).
 *
 * A read allocates up to 1 GiB for the members that are assigned.
 *
 * Define tables at file scope, and end each with {0}. The macros are for C. The functions are thread-safe. */
#ifndef MESH_FIELDS_H
#define MESH_FIELDS_H

#include <limits.h>

#include <mesh/term.h>

#ifdef __cplusplus
extern "C" {
#endif

#define MESH_FIELDS_MAX_ROWS 256 /* maximum number of rows in a table */
#define MESH_FIELDS_MAX_DEPTH 16 /* maximum nesting of tables */

/* The kind of a row in a field table. The numbers are part of the ABI. Internal. */
enum mesh_field_kind {
    MESH_FIELD_END_,
    MESH_FIELD_INT_,
    MESH_FIELD_UINT_,
    MESH_FIELD_FLOAT_,
    MESH_FIELD_BOOL_,
    MESH_FIELD_CHARS_,
    MESH_FIELD_STRING_,
    MESH_FIELD_TERM_,
    MESH_FIELD_ENUM_,
    MESH_FIELD_STRUCT_,
    MESH_FIELD_REST_,
    MESH_FIELD_DEFAULT_,
    MESH_FIELD_RENAMED_,
    MESH_FIELD_DROPPED_,
    MESH_FIELD_CONVERT_,
    MESH_FIELD_UNSAVED_,
    MESH_FIELD_TEXT_, /* a const char *. This kind and the next two are copied */
    MESH_FIELD_BYTES_,
    MESH_FIELD_VIEW_, /* a mesh_term. Also the count_kind of a MESH_REST or MESH_UNSAVED that is copied */
    MESH_FIELD_CLIENT_,
    MESH_FIELD_REQUESTER_,
    MESH_FIELD_LIST_,   /* used only as a count_kind: marks the single row of a MESH_LIST */
    MESH_FIELD_HANDLE_, /* used only as a count_kind: marks the single, unsaved row of the handle for a later reply */
    MESH_FIELD_INNER_,  /* used only as a count_kind: marks the single row of an array inside another array */
};

/* The last row of MESH_FIELDS has the struct's tag as its name, a probe as its `convert`, and one of these as its
 * count_kind. The probe gets memory that is aligned like the struct, and longer by that alignment and 32 bytes. It
 * fails if it cannot tell. The numbers are part of the ABI. Internal. */
enum mesh_probe_kind {
    MESH_PROBE_PADDING_, /* the probe zeroes the struct's padding */
    MESH_PROBE_COUNTS_,  /* at the offsets of some members, the probe stores the number of members from there on */
};

/* A conversion for MESH_CONVERT: sets members of the struct `object` from value, which is valid until it returns. It
 * runs after the other fields are read, possibly on a copy of the struct, and must change only listed members. It may
 * run more than once. Any result but MESH_OK makes the read fail. */
typedef int (*mesh_convert_fn)(void *object, mesh_term value);

/* A row of a field table. Create it with one of the macros below; the members are private. */
typedef struct mesh_field {
    const char *name;
    uint8_t kind;        /* an enum mesh_field_kind; for an array, the kind of its elements */
    uint8_t count_size;  /* the size in bytes of an array's count member; 0 if there is none */
    uint8_t count_kind;  /* whether the count is signed */
    uint32_t owner_size; /* the size of the struct that has the member; 0 if the row names no struct */
    uint32_t offset;
    uint32_t size;                   /* the size of the member, or of an array's element */
    uint32_t capacity, count_offset; /* an array's capacity, and the offset of its count member */
    uint32_t name_count;             /* the number of an enum's names; in a MESH_UNSAVED, the code of its type */
    const void *details;             /* a struct's table, an enum's names, or a default value */
    mesh_convert_fn convert;
    const char *owner_name;      /* the name of the struct that has the member; NULL if the row names no struct */
    uint32_t align, owner_align; /* the alignments of the member (0 if unknown) and of its struct */
} mesh_field;

/* Replaces the content of buf with the map of a struct, like the pattern "~m". After an error buf is empty.
 * value: from mesh_struct.
 * why: may be NULL; after an error it receives the reason, which names the field.
 * Errors: MESH_EINVAL (the table does not fit the struct, or no term can represent a member: a char[N] without
 * NUL, a count above the capacity, an enum value without a name), MESH_ETOOBIG, MESH_ENOMEM. */
MESH_API int mesh_struct_build(mesh_buf *buf, mesh_arg value, mesh_reason *why);

/* Reads a map into a struct, like the pattern "~m". Frees the strings and terms that the struct owned before, so a
 * struct with such members must be zeroed or valid. After an error the struct is unchanged.
 * value, why: as for mesh_struct_build.
 * Errors: MESH_ENOMATCH, MESH_EINVAL (the table does not fit the struct, or the struct is const), MESH_ENOMEM. */
MESH_API int mesh_struct_read(mesh_term term, mesh_arg value, mesh_reason *why);

/* Like mesh_struct_read, for the payload of a live client. It also accepts the other JSON that a typed route does, such
 * as 3.0 for an integer, and a string of digits for one of 64 bits (docs/reference/arguments.md). */
MESH_API int mesh_payload_read(mesh_term payload, mesh_arg value, mesh_reason *why);

/* Frees the strings and terms that a struct owns, and zeroes its listed members. Its copies share some of that
 * memory, so call it after their last use.
 * value: from mesh_struct; ignored if the table does not fit the struct, or the struct is const. */
MESH_API void mesh_struct_free(mesh_arg value);

#ifdef __cplusplus
}
#endif

#ifndef __cplusplus
// clang-format off

/* mesh_arg mesh_struct(const mesh_field *fields, T *pointer)
 * Pairs a struct with its table, as the argument of ~m. A table for a struct of another size causes MESH_EINVAL; a
 * void * is not checked. */
#define mesh_struct(fields, ...)                                                                                       \
    mesh_arg_struct_(fields, (__VA_ARGS__), MESH_TARGET_SIZE_((__VA_ARGS__)), MESH_STRUCT_ARG_TYPE_((__VA_ARGS__)))

/* ---- Rows for members. T is the struct's type. A member of an unsuitable type does not compile ---- */

/* A number, bool, char[N], const char * or mesh_bytes, or a fixed array of one of these with up to two dimensions. The
 * member may also be a char * or a mesh_term. */
#define MESH_FIELD(T, member) {MESH_FIELD_ROW_(T, member, __typeof__(MESH_OF_(T, member)))}

/* An enum, as an atom. names is an array of strings, indexed by value; NULL marks a gap. Only the strings are
 * saved, so a renamed constant keeps its string. */
#define MESH_ENUM(T, member, names) {MESH_ROW_(T, member, MESH_OF_(T, member)), MESH_NAMES_(MESH_OF_(T, member), names)}

/* A nested struct, with its own table; also a MESH_LIST (mesh/actor.h). */
#define MESH_STRUCT(T, member, fields)                                                                                 \
    {MESH_ROW_(T, member, MESH_OF_(T, member)), MESH_TABLE_(MESH_OF_(T, member), fields)}

/* MESH_ARRAY(T, member, count): an array of a type that MESH_FIELD takes, with at most one dimension; the integer
 * member `count`, which has no row of its own, has its length.
 * MESH_ARRAY(T, member, count, fields): an array of structs.
 * MESH_ENUM_ARRAY(T, member, count, names): an array of enums. */
#define MESH_ARRAY(T, member, ...)                                                                                     \
    MESH_THIRD_(__VA_ARGS__, MESH_STRUCT_ARRAY_, MESH_SCALAR_ARRAY_, 0)(T, member, __VA_ARGS__)
#define MESH_ENUM_ARRAY(T, member, count, names)                                                                       \
    {MESH_ARRAY_ROW_(T, member, count), MESH_NAMES_(MESH_OF_(T, member)[0], names)}

/* A mesh_term that keeps the unknown fields as a map, so that they are written back. The struct owns it. */
#define MESH_REST(T, member)                                                                                           \
    {MESH_ROW_(T, member, MESH_OF_(T, member)), .kind = _Generic(&MESH_OF_(T, member), mesh_term *: MESH_FIELD_REST_)}

/* A member of any type that is left out on purpose, such as a cache or a timer. In a state, it is zero after each
 * restore, and its strings and lists are copied unless the program has allocated them (mesh/actor.h). A module whose
 * struct has a member without a row cannot be registered. In a table that is written by hand, a member that fits into
 * the struct's padding is not found. An array with over four dimensions counts as an unknown type. */
#define MESH_UNSAVED(T, member)                                                                                        \
    {MESH_ROW_(T, member, __typeof__(MESH_OF_(T, member))), MESH_UNSAVED_AS_(__typeof__(MESH_OF_(T, member)))}

/* The value of a listed member whose field is missing; in a module's state, also its value before init. member may be
 * a path such as place.floor, but not an array or a mesh_term. A string is copied. */
#define MESH_DEFAULT(T, member, value)                                                                                 \
    {MESH_ROW_(T, member, MESH_OF_(T, member)), .kind = MESH_FIELD_DEFAULT_ + 0 * MESH_KIND_(MESH_OF_(T, member)),     \
     .details = &(const __typeof__(MESH_OF_(T, member))){value}}

/* ---- Rows for versions ---- */

/* The member in the row before this one had another name. Both names are read. The old one is still written, so that
 * earlier versions of the program find the value. */
#define MESH_RENAMED(old_name) {.name = (old_name), .kind = MESH_FIELD_RENAMED_}

/* A field that was removed: it is skipped, and not written back. */
#define MESH_DROPPED(old_name) {.name = (old_name), .kind = MESH_FIELD_DROPPED_}

/* A field that a mesh_convert_fn reads. If a member has the same name, the function also gets the values that the
 * member wrote, and must not convert them again (docs/reference/types.md#conversions). If none has, the field is not
 * written, and after a roll-back the function gets the earlier version's default. With the name NULL, it gets the whole
 * term if that is not a map. */
#define MESH_CONVERT(old_name, function) {.name = (old_name), .kind = MESH_FIELD_CONVERT_, .convert = (function)}

/* The helpers of the macros. Internal. */
static inline mesh_arg mesh_arg_struct_(const mesh_field *fields, const void *data, size_t size,
                                        enum mesh_arg_type type)
{
    const mesh_field *row = fields;
    while (row != NULL && row->kind != MESH_FIELD_END_ && row->owner_size == 0)
        row++;
    const bool fits = row != NULL && data != NULL && (size == 0 || row->owner_size == 0 || row->owner_size == size);
    return (mesh_arg){.type = fits ? type : MESH_ARG_NONE, .as.object = {fields, data}};
}

#pragma GCC system_header /* keeps the steps of the macros out of gcc's messages */

#define MESH_NOT_VOID_(p) _Generic(p, void *: (char *)0, const void *: (const char *)0, default: (p))
#define MESH_TARGET_SIZE_(p)                                                                                           \
    (_Generic(p, void *: 0, const void *: 0, default: sizeof *MESH_NOT_VOID_(p)) +                                     \
     MESH_REQUIRE_(__builtin_classify_type(*MESH_NOT_VOID_(p)) != 5, "mesh_struct got the address of a pointer"))
#define MESH_STRUCT_ARG_TYPE_(p)                                                                                       \
    _Generic(MESH_NOT_VOID_(p), const __typeof__(*MESH_NOT_VOID_(p)) *: MESH_ARG_STRUCT, default: MESH_ARG_TO_STRUCT)

#define MESH_OF_(T, member) (((T *)0)->member)
#define MESH_THIRD_(a, b, c, ...) c
#define MESH_REQUIRE_(condition, text) (0 * sizeof(struct { _Static_assert(condition, text); int unused; }))
#define MESH_PLACE_(T, member, at, alignment)                                                                          \
    .name = #member, .owner_size = sizeof(T), .offset = at, .owner_name = #T, .align = alignment,                      \
    .owner_align = __alignof__(T)
#define MESH_ROW_(T, member, element)                                                                                  \
    MESH_PLACE_(T, member, offsetof(T, member), __alignof__(MESH_OF_(T, member))), .size = sizeof(element)

/* X(type, kind) for the types that may also be the elements of a fixed array. */
#define MESH_INTEGER_TYPES_(X)                                                                                         \
    X(signed char, MESH_FIELD_INT_) X(short, MESH_FIELD_INT_) X(int, MESH_FIELD_INT_) X(long, MESH_FIELD_INT_)         \
    X(long long, MESH_FIELD_INT_) X(unsigned char, MESH_FIELD_UINT_) X(unsigned short, MESH_FIELD_UINT_)               \
    X(unsigned, MESH_FIELD_UINT_) X(unsigned long, MESH_FIELD_UINT_) X(unsigned long long, MESH_FIELD_UINT_)
#define MESH_PLAIN_TYPES_(X)                                                                                           \
    MESH_INTEGER_TYPES_(X) X(float, MESH_FIELD_FLOAT_) X(double, MESH_FIELD_FLOAT_) X(bool, MESH_FIELD_BOOL_)          \
    X(const char *, MESH_FIELD_TEXT_) X(mesh_bytes, MESH_FIELD_BYTES_)
#define MESH_CHAR_KIND_ (CHAR_MIN < 0 ? MESH_FIELD_INT_ : MESH_FIELD_UINT_)
#define MESH_IF_POINTER_(T, kind) T *: kind,

#define MESH_INTEGER_KIND_(value) _Generic(&(value), MESH_INTEGER_TYPES_(MESH_IF_POINTER_) char *: MESH_CHAR_KIND_)
#define MESH_KIND_(value)                                                                                              \
    _Generic(&(value), MESH_PLAIN_TYPES_(MESH_IF_POINTER_) char *: MESH_CHAR_KIND_,                                    \
        char(*)[sizeof(value)]: MESH_FIELD_CHARS_, char **: MESH_FIELD_STRING_, mesh_term *: MESH_FIELD_TERM_)

/* The *leaf* of a type is the type without its array dimensions; a char[N] counts as a leaf. MESH_ELEMENT_OF_
 * removes one dimension, if there is one. MESH_LEAF_KIND_ is 0 for an unsuitable type; its further arguments give the
 * kinds of further types. */
#define MESH_SAME_(A, B) __builtin_types_compatible_p(A, B)
#define MESH_ELEMENT_OF_(type) __typeof__(**__builtin_choose_expr(MESH_SAME_(type, char[]) ||                          \
    MESH_SAME_(type, MESH_DECAYED_(type)) || MESH_SAME_(type, _Atomic MESH_DECAYED_(type)), (type **)0, (type *)0))
#define MESH_DECAYED_(type) __typeof__((void)0, *(type *)0)
#define MESH_LEAF_KIND_(leaf, ...)                                                                                     \
    _Generic((leaf *)0, MESH_PLAIN_TYPES_(MESH_IF_POINTER_) __VA_ARGS__ char *: MESH_CHAR_KIND_,                       \
        char (*)[]: MESH_FIELD_CHARS_, default: 0)

/* Parts of a row. MESH_EXTENT_ is for a type and its element, which are the same unless it is an array. An element that
 * is no leaf is described like a struct, by the table `inner`, which MESH_INNER_ makes from the parts of its row. */
#define MESH_EXTENT_(type, element)                                                                                    \
    .size = sizeof(element), .capacity = MESH_SAME_(type, element) ? 0 : sizeof(type) / sizeof(element)
#define MESH_ELEMENTS_(is_leaf, leaf_kind, leaf_table, inner)                                                          \
    .kind = is_leaf ? leaf_kind : MESH_FIELD_STRUCT_, .details = __builtin_choose_expr(is_leaf, leaf_table, inner)
#define MESH_INNER_(member, type, ...)                                                                                 \
    ((const mesh_field[]){{.name = #member, .owner_size = sizeof(type), .count_kind = MESH_FIELD_INNER_, __VA_ARGS__}, \
                          {0}})
/* MESH_ELEMENTS_ for an element with at most one dimension. */
#define MESH_FLAT_ELEMENTS_(member, element, leaf, leaf_kind, leaf_table)                                              \
    MESH_ELEMENTS_(MESH_SAME_(element, leaf), leaf_kind, leaf_table,                                                   \
                   MESH_INNER_(member, element, MESH_EXTENT_(element, leaf), .kind = leaf_kind, .details = leaf_table))

#define MESH_FIELD_ROW_(T, member, type)                                                                               \
    MESH_FIELD_PARTS_(T, member, type, MESH_ELEMENT_OF_(type), MESH_ELEMENT_OF_(MESH_ELEMENT_OF_(type)))
#define MESH_FIELD_PARTS_(T, member, type, element, leaf)                                                              \
    MESH_PLACE_(T, member, offsetof(T, member), __alignof__(MESH_OF_(T, member))), MESH_EXTENT_(type, element),        \
    MESH_FLAT_ELEMENTS_(member, element, leaf, MESH_OWNED_KIND_(type, leaf), NULL),                                    \
    .count_kind = MESH_REQUIRE_(MESH_OWNED_KIND_(type, leaf), "MESH_FIELD cannot take the type of " #member)
#define MESH_OWNED_KIND_(type, leaf)                                                                                   \
    _Generic((type *)0, char **: MESH_FIELD_STRING_, mesh_term *: MESH_FIELD_TERM_, default: MESH_LEAF_KIND_(leaf, ))

/* The type in an unsaved member's row. A struct's table is found only if mesh/actor.h defines MESH_SLOTS_EXIST_. The
 * code of a leaf that is copied is its kind plus 256 times its size, and that of any other is 0. */
#define MESH_UNSAVED_AS_(type) MESH_UNSAVED_WITH_(MESH_ELEMENT_OF_(MESH_ELEMENT_OF_(MESH_ELEMENT_OF_(type))))
#define MESH_UNSAVED_WITH_(type)                                                                                       \
    .kind = MESH_FIELD_UNSAVED_, .name_count = MESH_COPIED_CODE_(type), .details = MESH_SLOT_OF_(type),                \
    .count_kind = _Generic(MESH_SLOT_OF_(type), void *: MESH_COPIED_CODE_(type), default: 1) ? MESH_FIELD_VIEW_ : 0
#define MESH_CODES_(T, kind) T *: kind + 256 * sizeof(T), T (*)[]: kind + 256 * sizeof(T),
#define MESH_COPIED_CODE_(type)                                                                                        \
    _Generic((type *)0, MESH_CODES_(const char *, MESH_FIELD_TEXT_) MESH_CODES_(mesh_bytes, MESH_FIELD_BYTES_)         \
        MESH_CODES_(mesh_term, MESH_FIELD_VIEW_) default: 0)
#define MESH_SLOT_OF_(type) _Generic((type *)0, MESH_WITH_SLOTS_(MESH_IF_SLOT_, ~) default: (void *)0)
#define MESH_WITH_SLOTS_(f, type) MESH_THIRD_OF_(MESH_SLOTS_EXIST_, MESH_NO_SLOTS_, MESH_NO_SLOTS_, ~)(f, type)
#define MESH_THIRD_OF_(...) MESH_THIRD_(__VA_ARGS__)
#define MESH_NO_SLOTS_(f, type)

#define MESH_NAMES_(value, names)                                                                                      \
    .kind = MESH_FIELD_ENUM_ + 0 * MESH_INTEGER_KIND_(value),                                                          \
    .details = _Generic(&(names)[0], const char *const *: (names), const char **: (names)),                            \
    .name_count = sizeof(names) / sizeof(names)[0]
#define MESH_TABLE_(value, fields)                                                                                     \
    .kind = MESH_FIELD_STRUCT_ + MESH_REQUIRE_(__builtin_classify_type(value) == 12, "the member is not a struct"),    \
    .details = _Generic(&(fields)[0], const mesh_field *: (fields), mesh_field *: (fields))

#define MESH_ARRAY_ROW_(T, member, count)                                                                              \
    MESH_ROW_(T, member, MESH_OF_(T, member)[0]),                                                                      \
        .capacity = sizeof MESH_OF_(T, member) / sizeof MESH_OF_(T, member)[0] +                                       \
                    MESH_REQUIRE_(!__builtin_types_compatible_p(__typeof__(MESH_OF_(T, member)),                       \
                                                                __typeof__(&MESH_OF_(T, member)[0])),                  \
                                  "the member is not an array"),                                                       \
        .count_offset = offsetof(T, count), .count_size = sizeof MESH_OF_(T, count),                                   \
        .count_kind = MESH_INTEGER_KIND_(MESH_OF_(T, count))
#define MESH_SCALAR_ARRAY_(T, member, count)                                                                           \
    {MESH_ARRAY_ROW_(T, member, count), MESH_COUNTED_(member, __typeof__(MESH_OF_(T, member)[0]))}
#define MESH_COUNTED_(member, element)                                                                                 \
    MESH_FLAT_ELEMENTS_(member, element, MESH_ELEMENT_OF_(element), MESH_KIND_(*(MESH_ELEMENT_OF_(element) *)0), NULL)
#define MESH_STRUCT_ARRAY_(T, member, count, fields)                                                                   \
    {MESH_ARRAY_ROW_(T, member, count), MESH_TABLE_(MESH_OF_(T, member)[0], fields)}

// clang-format on

#endif

#endif
