/* The parts of MESH_FIELDS (mesh/actor.h): the check and the row of each member, and the search for members that are
 * not listed. Each macro's comment says what it expands to. Internal. */
#ifndef MESH_DETAIL_MEMBERS_H
#define MESH_DETAIL_MEMBERS_H

#include <mesh/detail/macros.h>

#ifndef __cplusplus

#pragma GCC system_header /* keeps the steps of the macros out of gcc's messages */
// clang-format off

/* The function tag_probe_, which tells a member without a row from padding (enum mesh_probe_kind). */
#if defined(__clang__)
/* The initializers after a designator fill the following members, and then each add an element to the array. Clang
 * rejects braces around the value of an _Atomic, so a union stands in for a struct with one, and reveals nothing. */
#define MESH_PROBE_KIND_ MESH_PROBE_COUNTS_
#define MESH_PROBE_(tag, ...)                                                                                          \
    _Pragma("clang diagnostic push") _Pragma("clang diagnostic ignored \"-Weverything\"")                              \
    static inline int tag##_probe_(void *mesh_bytes_, mesh_term mesh_none_)                                            \
    {                                                                                                                  \
        typedef struct tag mesh_struct_;                                                                               \
        typedef union { char mesh_none_; MESH_MAP_(MESH_PROBED_, MESH_STAND_IN_, __VA_ARGS__) } mesh_union_;           \
        typedef __typeof__(*__builtin_choose_expr(MESH_MAP_(MESH_PROBED_, MESH_ATOMIC_, __VA_ARGS__) 0,                \
                                                  (mesh_union_ *)0, (mesh_struct_ *)0)) mesh_probed_;                  \
        MESH_MAP_(MESH_PROBED_, MESH_COUNT_FROM_, __VA_ARGS__) return MESH_OK;                                         \
    }                                                                                                                  \
    _Pragma("clang diagnostic pop")
/* f##NAME_(m) for a member that is a value or a struct, and f##ROW_(m) for one with MESH_UNSAVED. */
#define MESH_PROBED_(f, m) MESH_BY_FORM_(m, MESH_PROBED_LIST_, MESH_NOTHING_, MESH_PROBED_NAME_)(f, m)
#define MESH_PROBED_NAME_(f, m) f##NAME_(m)
#define MESH_PROBED_LIST_(f, m) MESH_APPLY_(MESH_PROBED_OTHER_, (f, MESH_LIST_ m))
#define MESH_PROBED_OTHER_(f, T, ...)                                                                                  \
    MESH_BY_TYPE_(T, f##NAME_, MESH_NOTHING_, MESH_NOTHING_, MESH_IF_UNSAVED_(T, f##ROW_))(__VA_ARGS__)
#define MESH_IF_UNSAVED_(T, f) MESH_SECOND_(MESH_ROW_IS_##T, MESH_PICK_2_, ~)(f, MESH_NOTHING_, ~, ~)
#define MESH_ROW_IS_MESH_UNSAVED ~, MESH_PICK_1_,
#define MESH_STAND_IN_NAME_(m) char m;
#define MESH_STAND_IN_ROW_(m)
#define MESH_ATOMIC_NAME_(m)
#define MESH_ATOMIC_ROW_(m) __builtin_types_compatible_p(__typeof__(MESH_OF_(mesh_struct_, m)),                        \
    _Atomic(__typeof__(0, MESH_OF_(mesh_struct_, m)))) ||
#define MESH_COUNT_FROM_NAME_(m) ((uint8_t *)mesh_bytes_)[__builtin_offsetof(mesh_struct_, m)] =                       \
    130 - sizeof((mesh_probed_[]){[0].m = {0}, MESH_TWICE_(MESH_8_(MESH_8_({0})))}) / sizeof(mesh_probed_);
#define MESH_COUNT_FROM_ROW_(m)
#define MESH_TWICE_(...) __VA_ARGS__, __VA_ARGS__
#define MESH_8_(...) MESH_TWICE_(MESH_TWICE_(MESH_TWICE_(__VA_ARGS__)))
#elif __has_builtin(__builtin_clear_padding)
/* After an array of structs, gcc before 14.2 clears the wrong bytes. It does not in a union, but there it emits a store
 * for each element, which only a small struct can afford. The padding of the trailer shows whether it was right. */
#define MESH_PROBE_KIND_ MESH_PROBE_PADDING_
#define MESH_PROBE_(tag, ...)                                                                                          \
    static inline int tag##_probe_(void *mesh_bytes_, mesh_term mesh_none_ MESH_UNUSED_)                               \
    {                                                                                                                  \
        struct mesh_probed_ { struct tag mesh_object_; _Alignas(16) char mesh_trailer_; };                             \
        union mesh_exact_ { struct mesh_probed_ mesh_all_; };                                                          \
        __builtin_clear_padding(__builtin_choose_expr(sizeof(struct tag) <= 4096, (union mesh_exact_ *)mesh_bytes_,    \
                                                      (struct mesh_probed_ *)mesh_bytes_));                            \
        return ((char *)mesh_bytes_)[sizeof(struct mesh_probed_) - 1] == 0 ? MESH_OK : MESH_EINVAL;                    \
    }
#else
#define MESH_PROBE_KIND_ MESH_PROBE_PADDING_
#define MESH_PROBE_(tag, ...)                                                                                          \
    static inline int tag##_probe_(void *mesh_bytes_ MESH_UNUSED_, mesh_term mesh_none_ MESH_UNUSED_)                  \
    {                                                                                                                  \
        return MESH_EINVAL;                                                                                            \
    }
#endif

/* (MESH_UNSAVED, name) does not name a type, and C cannot go from a type to its table. So each MESH_FIELDS and
 * MESH_LIST fills the *slot* that __COUNTER__ selects, and MESH_UNSAVED compares its member's type with those of the
 * first 200. Filling a slot completes its struct, defines its pointer, and gives its array a length, by which it counts
 * as filled. That array exists only as a declaration. */
#define MESH_FILL_SLOT_(tag, n) MESH_FILL_SLOT_AT_(tag, n)
#define MESH_FILL_SLOT_AT_(tag, n)                                                                                     \
    struct mesh_slot_##n##_ { struct tag *type; };                                                                     \
    _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic ignored \"-Wredundant-decls\"")                             \
    extern char mesh_slot_mark_##n##_[2] MESH_UNUSED_; _Pragma("GCC diagnostic pop")                                   \
    static const mesh_field *const mesh_slot_table_##n##_ MESH_UNUSED_ = tag##_fields
#define MESH_SLOTS_10_(f, x, n)                                                                                        \
    f(x, n##0) f(x, n##1) f(x, n##2) f(x, n##3) f(x, n##4) f(x, n##5) f(x, n##6) f(x, n##7) f(x, n##8) f(x, n##9)
#define MESH_SLOTS_5_(f, x, a, b, c, d, e) MESH_SLOTS_10_(f, x, a) MESH_SLOTS_10_(f, x, b) MESH_SLOTS_10_(f, x, c)     \
    MESH_SLOTS_10_(f, x, d) MESH_SLOTS_10_(f, x, e)
#define MESH_SLOTS_(f, x) MESH_SLOTS_5_(f, x,, 1, 2, 3, 4) MESH_SLOTS_5_(f, x, 5, 6, 7, 8, 9)                          \
    MESH_SLOTS_5_(f, x, 10, 11, 12, 13, 14) MESH_SLOTS_5_(f, x, 15, 16, 17, 18, 19)
#define MESH_EMPTY_SLOT_(unused, n) struct mesh_slot_##n##_; extern char mesh_slot_mark_##n##_[];                      \
    struct mesh_no_slot_##n##_ { struct mesh_no_slot_##n##_ *type; };                                                  \
    static const mesh_field *const mesh_slot_table_##n##_ MESH_UNUSED_;
MESH_SLOTS_(MESH_EMPTY_SLOT_, ~)

/* The types of all slots differ, also of the empty ones, so one _Generic selects among them. */
#define MESH_SLOT_TYPE_(n) __typeof__(*_Generic(&mesh_slot_mark_##n##_, char (*)[1]: (struct mesh_no_slot_##n##_ *)0,  \
    default: (struct mesh_slot_##n##_ *)0)->type)
#define MESH_IF_SLOT_(unused, n)                                                                                       \
    MESH_SLOT_TYPE_(n) *: &mesh_slot_table_##n##_, MESH_SLOT_TYPE_(n) (*)[]: &mesh_slot_table_##n##_,
#define MESH_SLOTS_EXIST_ ~, ~, MESH_SLOTS_

/* The checks of one argument of MESH_FIELDS. They define its type, that type without one and two of its dimensions, its
 * leaf (mesh/fields.h), and the leaf's kind. */
#define MESH_MEMBER_CHECK_(tag, m) MESH_BY_FORM_(m, MESH_LISTED_CHECK_, MESH_NOTHING_, MESH_NAMED_CHECK_)(tag, m)
#define MESH_MEMBER_TYPE_(tag, m)                                                                                      \
    enum { tag##_##m##_end_ = __builtin_offsetof(struct tag, m) + 1 };                                                 \
    MESH_CHECK_(tag##_has_##m##_, tag##_##m##_end_, "struct " #tag " must be defined, with a member " #m)              \
    typedef __typeof__(((struct tag *)0)->m) tag##_##m##_member_;                                                      \
    typedef MESH_ELEMENT_OF_(tag##_##m##_member_) tag##_##m##_outer_;                                                  \
    typedef MESH_ELEMENT_OF_(tag##_##m##_outer_) tag##_##m##_inner_;                                                   \
    typedef MESH_ELEMENT_OF_(tag##_##m##_inner_) tag##_##m##_leaf_;
#define MESH_NAMED_CHECK_(tag, m)                                                                                      \
    MESH_MEMBER_TYPE_(tag, m)                                                                                          \
    enum { tag##_##m##_kind_ = MESH_LEAF_KIND_(tag##_##m##_leaf_, mesh_term *: MESH_FIELD_VIEW_,) };                   \
    MESH_CHECK_(tag##_##m##_is_, tag##_##m##_kind_, #tag "." #m ": use a number, bool, char[N], const char *, "        \
        "mesh_bytes, mesh_term or an array of one, with up to 3 dimensions; write (struct its_tag, " #m ") for a "     \
        "struct, and (MESH_UNSAVED, " #m ") to leave it out")
#define MESH_LISTED_CHECK_(tag, m) MESH_APPLY_(MESH_OTHER_CHECK_, (tag, MESH_LIST_ m))
#define MESH_OTHER_CHECK_(tag, T, ...)                                                                                 \
    MESH_BY_TYPE_(T, MESH_STRUCT_CHECK_, MESH_NOTHING_, MESH_NOTHING_, MESH_NOTHING_)(tag, T, __VA_ARGS__)
#define MESH_STRUCT_CHECK_(tag, T, m)                                                                                  \
    MESH_MEMBER_TYPE_(tag, m)                                                                                          \
    MESH_CHECK_(tag##_##m##_is_, MESH_SAME_(tag##_##m##_leaf_, T),                                                     \
        #tag "." #m " is no " #T ", nor an array of them with up to 3 dimensions")

/* The row of one argument of MESH_FIELDS, and a comma. Some rows of mesh/fields.h have no type, and MESH_REST is copied
 * here. Those macros are selected like types. */
#define MESH_MEMBER_(tag, m) MESH_BY_FORM_(m, MESH_LISTED_MEMBER_, MESH_NOTHING_, MESH_NAMED_MEMBER_)(tag, m)
#define MESH_NAMED_MEMBER_(tag, m) MESH_MEMBER_ROW_(tag, m, tag##_##m, tag##_##m##_kind_, NULL),
#define MESH_LISTED_MEMBER_(tag, m) MESH_APPLY_(MESH_OTHER_MEMBER_, (tag, MESH_LIST_ m))
#define MESH_OTHER_MEMBER_(tag, T, ...)                                                                                \
    MESH_BY_TYPE_(T, MESH_STRUCT_MEMBER_, MESH_VERSION_ROW_, MESH_REST_ROW_, MESH_TYPED_ROW_)(tag, T, __VA_ARGS__),
#define MESH_IS_MESH_RENAMED ~, MESH_PICK_2_,
#define MESH_IS_MESH_DROPPED ~, MESH_PICK_2_,
#define MESH_IS_MESH_CONVERT ~, MESH_PICK_2_,
#define MESH_IS_MESH_REST ~, MESH_PICK_3_,
#define MESH_VERSION_ROW_(tag, row, ...) row(__VA_ARGS__)
#define MESH_TYPED_ROW_(tag, row, ...) row(struct tag, __VA_ARGS__)
#define MESH_REST_ROW_(tag, row, m) {MESH_ROW_(struct tag, m, mesh_term), .count_kind = MESH_FIELD_VIEW_,              \
    .kind = _Generic(MESH_OF_(struct tag, m), mesh_term: MESH_FIELD_REST_)}
#define MESH_STRUCT_MEMBER_(tag, T, m) MESH_MEMBER_ROW_(tag, m, tag##_##m, MESH_FIELD_STRUCT_, MESH_TABLE_OF_(T))
#define MESH_MEMBER_ROW_(tag, m, its, leaf_kind, leaf_table)                                                           \
    {MESH_PLACE_(struct tag, m, its##_end_ - 1, 0), MESH_EXTENT_(its##_member_, its##_outer_),                         \
     MESH_ELEMENTS_(MESH_SAME_(its##_outer_, its##_leaf_), leaf_kind, leaf_table,                                      \
         MESH_INNER_(m, its##_outer_, MESH_EXTENT_(its##_outer_, its##_inner_),                                        \
                     MESH_FLAT_ELEMENTS_(m, its##_inner_, its##_leaf_, leaf_kind, leaf_table)))}

// clang-format on

#endif

#endif
