/* The implementation of the …f macros, such as mesh_castf. Internal: mesh/messages.h has their contract.
 *
 * MESH_FORMAT_(function, n, (types), spare, (leading arguments), pattern, …) expands to
 * function(site, leading arguments, pattern, tagged arguments, count). The n leading arguments have the given types.
 *
 * The preprocessor splits a compound literal at its commas, and a piece of one is not an expression. So in C the first
 * n + 2 pieces stay together, as the initializer of a struct, and the compiler decides which member each belongs to:
 *
 *     commas in literals    last          pattern        first         end
 *     0                     argument n    the pattern    argument 1    the sentinel
 *     1                     argument n    the pattern    the sentinel  NULL
 *     2                     argument n    the sentinel   0             NULL        piece n + 3 is the pattern
 *     3                     the sentinel  NULL           0             NULL        it is argument n, before the pattern
 *
 * The type of `first` is that of a comma expression of the pieces. It begins with (void)0, because gcc reports an
 * unused first operand at the caller's line. A literal cannot extend past piece n + 2: with a longer initializer, an
 * argument could be in its middle, and no C construct gives the type of an expression in the middle of a list. */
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

/* Fails with advice, ahead of the syntax errors, if one of the first eight pieces is the end of a compound literal. */
#define MESH_REQUIRE_WHOLE_(...) MESH_REQUIRE_WHOLE_8_(__VA_ARGS__, 0, 0, 0, 0, 0, 0, 0, 0)
#define MESH_REQUIRE_WHOLE_8_(a, b, c, d, e, f, g, h, ...)                                                             \
    enum {                                                                                                             \
        mesh_is_split_ = MESH_IS_END_(#a) || MESH_IS_END_(#b) || MESH_IS_END_(#c) || MESH_IS_END_(#d) ||               \
                         MESH_IS_END_(#e) || MESH_IS_END_(#f) || MESH_IS_END_(#g) || MESH_IS_END_(#h)                  \
    };                                                                                                                 \
    _Static_assert(!mesh_is_split_, "put parentheses around the compound literal")
#define MESH_IS_END_(text)                                                                                             \
    MESH_FOLD_(!__builtin_strcmp(&(" " text)[sizeof text - 1], "}") && !__builtin_strchr(text, '{'))
#define MESH_FOLD_(condition) (__builtin_constant_p(condition) ? (condition) : 0)

/* For one leading argument, which is never a compound literal. */
#define MESH_FORMAT_SHORT_(function, type, leading, ...)                                                               \
    function(__extension__({                                                                                           \
                 MESH_REQUIRE_WHOLE_(__VA_ARGS__);                                                                     \
                 MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0));                                                              \
             }),                                                                                                       \
             leading, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))

#define MESH_FORMAT_(function, n, types, spare, leading, ...)                                                          \
    MESH_PICK_(__VA_ARGS__, MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_3_,            \
               MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_3_,         \
               MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_3_, MESH_FORMAT_2_, MESH_FORMAT_1_, MESH_FORMAT_0_, 0)      \
    (MESH_FORMAT_, function, n, types, spare, leading, __VA_ARGS__)

/* No piece, one, two, and more pieces after the pattern's position. */
#define MESH_FORMAT_0_(f, function, n, types, spare, leading, p)                                                       \
    function(MESH_SITE_IF_LITERAL_(#p), MESH_LIST_ leading, p, (const mesh_arg *)NULL, 0)
#define MESH_FORMAT_1_(f, function, n, types, spare, leading, p, x)                                                    \
    MESH_FORMAT_PIECES_(function, n, types, spare, (MESH_LIST_ leading, p, x), (), #p, #x, "", "", )
#define MESH_FORMAT_2_(f, function, n, types, spare, leading, p, x, y)                                                 \
    MESH_FORMAT_PIECES_(function, n, types, spare, (MESH_LIST_ leading, p, x), (, y), #p, #x, #y, "", MESH_ARG_(y))
#define MESH_FORMAT_3_(f, function, n, types, spare, leading, p, x, y, ...)                                            \
    MESH_FORMAT_PIECES_(function, n, types, spare, (MESH_LIST_ leading, p, x), (, y, __VA_ARGS__), #p, #x, #y,         \
                        #__VA_ARGS__, MESH_ARG_OR_SPARE_(spare, y), MESH_TAG_ALL_(__VA_ARGS__))
#define MESH_TAG_ALL_(...)                                                                                             \
    MESH_PICK_(0, __VA_ARGS__, MESH_EACH_16_, MESH_EACH_15_, MESH_EACH_14_, MESH_EACH_13_, MESH_EACH_12_,              \
               MESH_EACH_11_, MESH_EACH_10_, MESH_EACH_9_, MESH_EACH_8_, MESH_EACH_7_, MESH_EACH_6_, MESH_EACH_5_,     \
               MESH_EACH_4_, MESH_EACH_3_, MESH_EACH_2_, MESH_EACH_1_, 0, 0)                                           \
    (MESH_ARG_, __VA_ARGS__)

/* head: the first n + 2 pieces. tail: the others, each after a comma; they follow again at the end, tagged. text0 to
 * text3: the source of the pattern for each number of commas. The call in __typeof__ checks the leading arguments,
 * because an initializer would accept a pointer as the beginning of a mesh_bytes. */
#define MESH_FORMAT_PIECES_(function, n, types, spare, head, tail, text0, text1, text2, text3, ...)                    \
    __extension__({                                                                                                    \
        MESH_REQUIRE_WHOLE_(0 MESH_LIST_ tail);                                                                        \
        int (*mesh_sender_)(MESH_LIST_ types, const char *, ...);                                                      \
        (void)(__typeof__(mesh_sender_(MESH_LIST_ head MESH_LIST_ tail)))0;                                            \
        typedef __typeof__((void)0, MESH_LIST_ head) mesh_first_;                                                      \
        struct {                                                                                                       \
            MESH_MEMBERS_##n##_ types const char *pattern;                                                             \
            mesh_first_ first;                                                                                         \
            const void *end;                                                                                           \
        } mesh_head_ = {.a = MESH_LIST_ head, (void *)&mesh_head_};                                                    \
        const mesh_arg mesh_args_[] = {MESH_ARG_OR_SPARE_(spare, mesh_head_.first), __VA_ARGS__};                      \
        const size_t mesh_count_ = sizeof mesh_args_ / sizeof *mesh_args_;                                             \
        const size_t mesh_commas_ = mesh_head_.end != NULL                                                             \
                                        ? 0                                                                            \
                                        : mesh_format_commas_(&mesh_head_, mesh_head_.pattern, &mesh_head_.last,       \
                                                              sizeof mesh_head_.last, mesh_args_, mesh_count_);        \
        function(MESH_SITE_IF_LITERAL_(mesh_commas_ == 0   ? text0                                                     \
                                       : mesh_commas_ == 1 ? text1                                                     \
                                       : mesh_commas_ == 2 ? text2                                                     \
                                                           : text3),                                                   \
                 MESH_PASS_##n##_, mesh_head_.last,                                                                    \
                 mesh_format_pattern_(mesh_commas_, mesh_head_.pattern, mesh_args_), mesh_args_ + mesh_commas_,        \
                 mesh_count_ - mesh_commas_);                                                                          \
    })

// clang-format off
#define MESH_MEMBERS_2_(A, Last) A a; Last last;
#define MESH_MEMBERS_3_(A, B, Last) A a; B b; Last last;
#define MESH_MEMBERS_4_(A, B, C, Last) A a; B b; C c; Last last;
#define MESH_MEMBERS_5_(A, B, C, D, Last) A a; B b; C c; D d; Last last;
#define MESH_MEMBERS_6_(A, B, C, D, E, Last) A a; B b; C c; D d; E e; Last last;
// clang-format on
#define MESH_PASS_2_ mesh_head_.a
#define MESH_PASS_3_ MESH_PASS_2_, mesh_head_.b
#define MESH_PASS_4_ MESH_PASS_3_, mesh_head_.c
#define MESH_PASS_5_ MESH_PASS_4_, mesh_head_.d
#define MESH_PASS_6_ MESH_PASS_5_, mesh_head_.e

/* Tags a value that may be a leading argument: a request, or `spare` (a type or `default`). No hole accepts those. */
#define MESH_ARG_OR_SPARE_(spare, value)                                                                               \
    _Generic((value), MESH_ARG_MAKERS_, const struct mesh_request *: mesh_arg_none_, \
        struct mesh_request *: mesh_arg_none_, spare: mesh_arg_none_)(value)

struct mesh_request;

static inline mesh_arg mesh_arg_none_(const void *pointer)
{
    return (mesh_arg){.type = MESH_ARG_NONE, .as.from = pointer};
}

/* Returns the number of commas, which is not 0. After three, replaces the sentinel in `last` with that argument. */
static inline size_t mesh_format_commas_(const void *sentinel, const char *pattern, void *last, size_t last_size,
                                         const mesh_arg *args, size_t count)
{
    if (count > 1 && pattern == sentinel)
        return 2;
    if (count < 3 || __builtin_memcmp(last, &sentinel, sizeof sentinel) != 0)
        return 1;
    __builtin_memcpy(last, &args[1].as, last_size < sizeof args->as ? last_size : sizeof args->as);
    return 3;
}

/* After two or more commas, the pattern precedes its arguments in their array. NULL gives "", which is malformed. */
static inline const char *mesh_format_pattern_(size_t commas, const char *pattern, const mesh_arg *args)
{
    if (commas >= 2)
        pattern = args[commas - 1].type == MESH_ARG_TEXT ? args[commas - 1].as.text : NULL;
    return pattern != NULL ? pattern : "";
}

#endif

#endif
