/* The implementation of the …f macros, such as mesh_castf. Internal: mesh/messages.h has their contract.
 *
 * MESH_FORMAT_(function, n, (types), spare, (leading arguments), pattern, …) expands to
 * function(site, leading arguments, pattern, tagged arguments, count). The n leading arguments have the given types.
 *
 * The preprocessor splits a compound literal at its commas, and a piece of one is not an expression. So in C the first
 * n + 2 pieces stay together, as the initializer of a struct, and the compiler decides which member each belongs to:
 *
 *     commas in literals    pattern          first           end
 *     0                     the pattern      argument 1      the mark
 *     1                     the pattern      the mark        NULL
 *     2                     the mark         0               NULL        the pattern is piece n + 3
 *
 * The type of `first` is that of a comma expression of the pieces. More commas are impossible: the type of piece n + 2
 * is needed if it is an argument, and no C construct gives the type of an expression in the middle of a list. */
#ifndef MESH_FORMAT_H
#define MESH_FORMAT_H

/* The partial initializer and the unused operands of the commas are intended. A header that uses MESH_FORMAT_ needs
 * this pragma too, because its commas are among them. */
#pragma GCC system_header

#include <mesh/pattern.h>

#define MESH_LIST_(...) __VA_ARGS__

/* The call site's cache if text, the source of the pattern, is a string literal; otherwise NULL. */
#define MESH_SITE_IF_LITERAL_(text) ((text)[0] == '"' ? MESH_SITE_("") : (struct mesh_pattern *)NULL)

#ifdef __cplusplus

template <class... Leading> struct mesh_formatter_ {
    template <class... Args>
    static int call(int (*function)(mesh_pattern *, Leading..., const char *, const mesh_arg *, size_t),
                    mesh_pattern *site, Leading... leading, const char *pattern, Args... args)
    {
        static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "a pattern takes at most 16 arguments");
        const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
        return function(site, leading..., pattern, list.begin(), list.size());
    }
};

#define MESH_FORMAT_(function, n, types, spare, leading, ...)                                                          \
    (mesh_formatter_<MESH_LIST_ types>::call(function, MESH_SITE_IF_LITERAL_(#__VA_ARGS__), MESH_LIST_ leading,        \
                                             __VA_ARGS__))
#define MESH_FORMAT_SHORT_(function, type, leading, ...) MESH_FORMAT_(function, 1, (type), , (leading), __VA_ARGS__)

#else

/* For one leading argument, which is never a compound literal. */
#define MESH_FORMAT_SHORT_(function, type, leading, ...)                                                               \
    function(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), leading, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))

#define MESH_FORMAT_(function, n, types, spare, leading, ...)                                                          \
    MESH_PICK_(__VA_ARGS__, MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_,            \
               MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_,         \
               MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_2_, MESH_FORMAT_1_, MESH_FORMAT_0_, 0)      \
    (function, n, types, spare, leading, __VA_ARGS__)

/* No piece, one piece, and more pieces after the pattern's position. */
#define MESH_FORMAT_0_(function, n, types, spare, leading, p)                                                          \
    function(MESH_SITE_IF_LITERAL_(#p), MESH_LIST_ leading, p, (const mesh_arg *)NULL, 0)
#define MESH_FORMAT_1_(function, n, types, spare, leading, p, x)                                                       \
    MESH_FORMAT_PIECES_(function, n, types, spare, (MESH_LIST_ leading, p, x), #p, #x, "", NULL, NULL, 0)
#define MESH_FORMAT_2_(function, n, types, spare, leading, p, x, ...)                                                  \
    MESH_FORMAT_EXPAND_(function, n, types, spare, (MESH_LIST_ leading, p, x), #p, #x, #__VA_ARGS__,                   \
                        MESH_PATTERN_AND_ARGS_(NULL, __VA_ARGS__))
#define MESH_FORMAT_EXPAND_(...) MESH_FORMAT_PIECES_(__VA_ARGS__)

/* The variadic arguments are the array of the remaining tagged arguments, and its length. */
#define MESH_FORMAT_PIECES_(function, n, types, spare, pieces, text0, text1, text2, unused, ...)                       \
    __extension__({                                                                                                    \
        typedef __typeof__(pieces) mesh_first_;                                                                        \
        struct {                                                                                                       \
            MESH_MEMBERS_##n##_ types const char *pattern;                                                             \
            mesh_first_ first;                                                                                         \
            const void *end;                                                                                           \
        } mesh_head_ = {.a = MESH_LIST_ pieces, (void *)&mesh_head_};                                                  \
        const int mesh_commas_ = mesh_head_.end != NULL ? 0 : mesh_head_.pattern != (void *)&mesh_head_ ? 1 : 2;       \
        struct mesh_tail_ mesh_tail_;                                                                                  \
        mesh_tail_init_(&mesh_tail_, mesh_commas_, mesh_head_.pattern, MESH_ARG_OR_SPARE_(spare, mesh_head_.first),    \
                        __VA_ARGS__);                                                                                  \
        function(MESH_SITE_IF_LITERAL_(mesh_commas_ == 0   ? text0                                                     \
                                       : mesh_commas_ == 1 ? text1                                                     \
                                                           : text2),                                                   \
                 MESH_PASS_##n##_, mesh_tail_.pattern, mesh_tail_.args, mesh_tail_.count);                             \
    })

#define MESH_MEMBERS_2_(A, B)                                                                                          \
    A a;                                                                                                               \
    B b;
#define MESH_MEMBERS_3_(A, B, C) MESH_MEMBERS_2_(A, B) C c;
#define MESH_MEMBERS_4_(A, B, C, D) MESH_MEMBERS_3_(A, B, C) D d;
#define MESH_MEMBERS_5_(A, B, C, D, E) MESH_MEMBERS_4_(A, B, C, D) E e;
#define MESH_MEMBERS_6_(A, B, C, D, E, F) MESH_MEMBERS_5_(A, B, C, D, E) F f;
#define MESH_PASS_2_ mesh_head_.a, mesh_head_.b
#define MESH_PASS_3_ MESH_PASS_2_, mesh_head_.c
#define MESH_PASS_4_ MESH_PASS_3_, mesh_head_.d
#define MESH_PASS_5_ MESH_PASS_4_, mesh_head_.e
#define MESH_PASS_6_ MESH_PASS_5_, mesh_head_.f

/* After two commas, `first` has the type of the last leading argument: a request, or `spare` (a type or `default`). */
#define MESH_ARG_OR_SPARE_(spare, value)                                                                               \
    _Generic((value), MESH_ARG_MAKERS_, const struct mesh_request *: mesh_arg_none_,                                   \
        struct mesh_request *: mesh_arg_none_, spare: mesh_arg_none_)(value)

struct mesh_request;

static inline mesh_arg mesh_arg_none_(const void *unused)
{
    (void)unused;
    return (mesh_arg){.type = MESH_ARG_NONE};
}

/* The pattern and its arguments. */
struct mesh_tail_ {
    const char *pattern;
    size_t count;
    mesh_arg args[MESH_PATTERN_MAX_HOLES];
};

static inline void mesh_tail_init_(struct mesh_tail_ *tail, int commas, const char *pattern, mesh_arg first,
                                   const mesh_arg *rest, size_t count)
{
    if (commas == 2)
        pattern = count > 0 && rest->type == MESH_ARG_TEXT ? rest->as.text : NULL;
    tail->pattern = pattern != NULL ? pattern : ""; /* which is malformed */
    tail->args[0] = first;
    tail->count = commas == 0;
    for (size_t i = commas == 2; i < count; i++)
        tail->args[tail->count++] = rest[i];
}

#endif

#endif
