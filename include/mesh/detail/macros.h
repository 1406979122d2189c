/* The checks and the preprocessor tools behind the macros of mesh/actor.h. Each macro's comment says what it expands
 * to. Internal. */
#ifndef MESH_DETAIL_MACROS_H
#define MESH_DETAIL_MACROS_H

#include <mesh.h>

#ifndef __cplusplus

#pragma GCC system_header /* keeps the steps of the macros out of gcc's messages */
// clang-format off

#define MESH_UNUSED_ __attribute__((unused))
#define MESH_HIDDEN_ __attribute__((visibility("hidden")))
#define MESH_APPLY_(f, arguments) f arguments

/* The function of a method that has this suffix. A compound literal without parentheses moves another argument to the
 * method's place, such as NULL. That gets a function which takes anything, so that no further errors follow. */
#define MESH_NAME_(method, suffix) MESH_BY_FORM_(method, MESH_NO_NAME_, MESH_NO_NAME_, MESH_NAME_OF_)(method, suffix)
#define MESH_NAME_OF_(method, suffix) (method##suffix)
#define MESH_NO_NAME_(method, suffix) mesh_no_method_
__attribute__((deprecated("expected the name of a method"))) int mesh_no_method_(const void *, ...);

/* Between MESH_STRICT_ and MESH_LAX_, a value of the wrong type is an error. MESH_CHECK_ is a static assertion.
 * MESH_CALLER_ begins the definition of a function for callers, and MESH_CALLED_AS_ follows it. MESH_YIELD_ and
 * MESH_YIELDED_ surround the value of a statement expression. MESH_USED_ is a function that returns its argument, and
 * whose result must be used. In a system header, gcc warns only if the caller's text has formed that function's name,
 * so MESH_USED_AS_ defines one for each method.
 *
 * Both compilers get the form with the shortest errors. Clang lists every step of the macros below most errors, but not
 * below the use of a deprecated or unavailable function. gcc adds a declaration to each, but not that of a pointer.
 * Without optimization, that pointer makes gcc compile its function, so MESH_RARE_CALLER_ has none. */
#define MESH_STRICT_ _Pragma("GCC diagnostic push") MESH_FORBID_("-Wincompatible-pointer-types")                       \
    MESH_FORBID_("-Wint-conversion") MESH_FORBID_("-Wpointer-sign") MESH_FORBID_("-Wfloat-conversion")
#define MESH_LAX_ _Pragma("GCC diagnostic pop")
#ifdef __clang__
#define MESH_FORBID_(warning) MESH_PRAGMA_(clang diagnostic fatal warning)
#define MESH_CHECK_(name, condition, text)                                                                             \
    __attribute__((overloadable, deprecated(text))) char name(char (*)[1]);                                            \
    __attribute__((overloadable)) char name(char (*)[2]);                                                              \
    MESH_STRICT_ MESH_FORBID_("-Wdeprecated-declarations")                                                             \
    _Static_assert(sizeof name((char (*)[1 + !!(condition)])0) && (condition), text); MESH_LAX_
#define MESH_CALLER_(T, name, text) __attribute__((overloadable, unavailable(text))) T name(const void *, ...);        \
    __attribute__((overloadable)) static inline MESH_UNUSED_ T name
#define MESH_CALLED_AS_(name)
#define MESH_RARE_CALLER_ MESH_CALLER_
#define MESH_YIELD_ __auto_type mesh_value_ =
#define MESH_YIELDED_ mesh_value_;
#define MESH_USED_(method) mesh_invoke_error_
#define MESH_USED_AS_(name)
static inline __attribute__((warn_unused_result)) int mesh_invoke_error_(int error) { return error; }
#else
#define MESH_FORBID_(warning) MESH_PRAGMA_(GCC diagnostic error warning)
#define MESH_CHECK_(name, condition, text) _Static_assert(condition, text);
#define MESH_CALLER_(T, name, text) static inline T name##is_
#define MESH_CALLED_AS_(name) static __typeof__(name##is_) *const name MESH_UNUSED_ = name##is_;
#define MESH_RARE_CALLER_(T, name, text) static inline T name
#define MESH_YIELD_
#define MESH_YIELDED_
#define MESH_USED_(method) MESH_BY_FORM_(method, MESH_NOTHING_, MESH_NOTHING_, MESH_USED_NAME_)(method)
#define MESH_USED_NAME_(method) method##_error_
#define MESH_USED_AS_(name) [[__nodiscard__]] static inline int name(int mesh_error_) { return mesh_error_; }
#endif

/* MESH_STRICT_ and MESH_LAX_ within the argument of another macro. gcc 11 would move them in front of that macro, where
 * they have no effect, and are a syntax error unless it begins a statement. */
#if defined(__clang__) || __GNUC__ >= 12
#define MESH_ARG_STRICT_ MESH_STRICT_
#define MESH_ARG_LAX_ MESH_LAX_
#else
#define MESH_ARG_STRICT_
#define MESH_ARG_LAX_
#endif

/* f(x, a) for each of 64 arguments a, of which the last are empty. Recursion would lengthen compilers' notes. */
#define MESH_MAP_(f, x, ...)                                                                                           \
    MESH_MAP_1_(f, x, __VA_ARGS__,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,)
#define MESH_MAP_1_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                         \
    MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_MAP_2_(f, x, __VA_ARGS__)
#define MESH_MAP_2_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                         \
    MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_MAP_3_(f, x, __VA_ARGS__)
#define MESH_MAP_3_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                         \
    MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_MAP_4_(f, x, __VA_ARGS__)
#define MESH_MAP_4_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, extra, ...)                                  \
    MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q)                                                 \
    MESH_BY_FORM_(extra, MESH_TOO_MANY_, MESH_NOTHING_, MESH_TOO_MANY_)(x.extra is one too many: at most 64 are listed)
#define MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q)                                             \
    f(x, a) f(x, b) f(x, c) f(x, d) f(x, e) f(x, g) f(x, h) f(x, i) f(x, j) f(x, k) f(x, l) f(x, m) f(x, n) f(x, o)    \
    f(x, p) f(x, q)

/* An error with this text. */
#define MESH_TOO_MANY_(...) MESH_PRAGMA_(GCC error #__VA_ARGS__)
#define MESH_PRAGMA_(...) _Pragma(#__VA_ARGS__)

/* One of three macros: for an argument in parentheses, an empty one, and a name. No parenthesis may follow a name,
 * which can also be that of a macro, such as min. */
#define MESH_BY_FORM_(a, list, empty, name)                                                                            \
    MESH_SECOND_(MESH_IF_LIST_ a, MESH_FORM_OF_NAME_, ~)(a)(list, empty, name, ~)
#define MESH_IF_LIST_(...) ~, MESH_FORM_OF_LIST_,
#define MESH_FORM_OF_LIST_(a) MESH_PICK_1_
#define MESH_FORM_OF_NAME_(a) MESH_SECOND_(MESH_IF_EMPTY_##a, MESH_PICK_3_, ~)
#define MESH_IF_EMPTY_ ~, MESH_PICK_2_,

/* One of four macros, by the first token of a type: for a struct, void or nothing, the process, and any other. */
#define MESH_BY_TYPE_(T, tagged, none, self, any) MESH_SECOND_(MESH_IS_##T, MESH_PICK_4_, ~)(tagged, none, self, any)
#define MESH_IS_struct ~, MESH_PICK_1_,
#define MESH_IS_void ~, MESH_PICK_2_,
#define MESH_IS_ ~, MESH_PICK_2_,
#define MESH_IS_mesh_process ~, MESH_PICK_3_,
#define MESH_PICK_1_(a, b, c, d) a
#define MESH_PICK_2_(a, b, c, d) b
#define MESH_PICK_3_(a, b, c, d) c
#define MESH_PICK_4_(a, b, c, d) d
#define MESH_SECOND_(...) MESH_PICK_2_OF_(__VA_ARGS__)
#define MESH_PICK_2_OF_(a, b, ...) b
#define MESH_NOTHING_(...)

/* other_fields, for the type struct other. */
#define MESH_TABLE_OF_(T) MESH_TABLE_AFTER_(MESH_IS_##T)
#define MESH_TABLE_AFTER_(...) MESH_TABLE_NAMED_(__VA_ARGS__)
#define MESH_TABLE_NAMED_(a, b, other) other##_fields

// clang-format on

#endif

#endif
