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
 * is needed if it is an argument, and no C construct gives the type of an expression in the middle of a list.
 * The expression begins with (void)0, because gcc reports an unused first operand at the caller's line. */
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
    MESH_FORMAT_PIECES_(function, n, types, spare, (MESH_LIST_ leading, p, x), #p, #x, "", )
#define MESH_FORMAT_2_(function, n, types, spare, leading, p, x, ...)                                                  \
    MESH_FORMAT_PIECES_(function, n, types, spare, (MESH_LIST_ leading, p, x), #p, #x, #__VA_ARGS__,                   \
                        MESH_TAG_ALL_(__VA_ARGS__))
#define MESH_TAG_ALL_(...)                                                                                             \
    MESH_PICK_(0, __VA_ARGS__, MESH_EACH_16_, MESH_EACH_15_, MESH_EACH_14_, MESH_EACH_13_, MESH_EACH_12_,              \
               MESH_EACH_11_, MESH_EACH_10_, MESH_EACH_9_, MESH_EACH_8_, MESH_EACH_7_, MESH_EACH_6_, MESH_EACH_5_,     \
               MESH_EACH_4_, MESH_EACH_3_, MESH_EACH_2_, MESH_EACH_1_, 0, 0)                                           \
    (__VA_ARGS__)

/* text0 to text2 are the source of the pattern for each number of commas. The remaining pieces follow, tagged. */
#define MESH_FORMAT_PIECES_(function, n, types, spare, pieces, text0, text1, text2, ...)                               \
    __extension__({                                                                                                    \
        typedef __typeof__((void)0, MESH_LIST_ pieces) mesh_first_;                                                    \
        struct {                                                                                                       \
            MESH_MEMBERS_##n##_ types const char *pattern;                                                             \
            mesh_first_ first;                                                                                         \
            const void *end;                                                                                           \
        } mesh_head_ = {.a = MESH_LIST_ pieces, (void *)&mesh_head_};                                                  \
        const mesh_arg mesh_args_[] = {MESH_ARG_OR_SPARE_(spare, mesh_head_.first), __VA_ARGS__};                      \
        const size_t mesh_count_ = sizeof mesh_args_ / sizeof *mesh_args_;                                             \
        const size_t mesh_commas_ = mesh_head_.end != NULL ? 0 : mesh_head_.pattern != (void *)&mesh_head_ ? 1 : 2;    \
        const size_t mesh_skip_ = mesh_commas_ < mesh_count_ ? mesh_commas_ : mesh_count_;                             \
        function(MESH_SITE_IF_LITERAL_(mesh_commas_ == 0   ? text0                                                     \
                                       : mesh_commas_ == 1 ? text1                                                     \
                                                           : text2),                                                   \
                 MESH_PASS_##n##_, mesh_format_pattern_(mesh_commas_, mesh_head_.pattern, mesh_args_ + mesh_skip_),    \
                 mesh_args_ + mesh_skip_, mesh_count_ - mesh_skip_);                                                   \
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

/* After two commas, the pattern precedes its arguments in their array. A missing one gives "", which is malformed. */
static inline const char *mesh_format_pattern_(size_t commas, const char *pattern, const mesh_arg *args)
{
    if (commas == 2)
        pattern = args[-1].type == MESH_ARG_TEXT ? args[-1].as.text : NULL;
    return pattern != NULL ? pattern : "";
}

#endif

#endif
