/* Patterns: building and matching terms with format strings in Elixir syntax.
 *
 *     mesh_build(&buf, "%{action: :increment, by: ~i}", n);
 *     mesh_match(term, "{:ok, %{name: ~b, tags: [~a | ~t]}}", &name, &tag, &rest);
 *
 * A pattern is the text form of a term, as read by mesh_parse, with placeholders (holes) that take one argument each:
 *
 *     hole  mesh_build takes                           mesh_match fills
 *     ~i    any integer                                a pointer to any integer type; no match if out of range
 *     ~u    any non-negative integer                   the same; a negative integer does not match
 *     ~f    double, float                              double *, from a float or an exactly representable integer
 *     ~b    mesh_bytes: a binary                       mesh_bytes *, a view
 *     ~s    const char *: a binary                     (use ~b)
 *     ~a    const char *, mesh_bytes: an atom          mesh_bytes *, a view
 *     ~o    bool, int: true or false                   bool *
 *     ~t    mesh_term: any term                        mesh_term *, a view (but see list tails below)
 *     ~p    const mesh_pid *                           mesh_pid *
 *     ~r    const mesh_ref *                           mesh_ref *
 *     ~m    mesh_struct(fields, &value): a map         the same; see mesh/fields.h
 *
 * In a match, `_` matches anything and takes no argument. A map matches if it has the listed keys, which cannot contain
 * holes. A list must match completely, unless the pattern has a `|`. A ~t after the `|` receives the list's tail. A
 * non-empty tail is a newly allocated term: release it with mesh_term_release, which is also safe on views.
 *
 * The macros count their arguments and tag each with its type. More than 16 arguments, or a type not listed above, do
 * not compile. Put parentheses around a compound literal, because the preprocessor splits it at commas. An argument
 * that does not fit its hole causes MESH_EINVAL before anything is read or written.
 *
 * A literal pattern is compiled once per call site, by the first thread to get there, and cached in a static variable
 * keyed by the literal's address. Other patterns, and those too long for the cache (about 190 bytes when encoded), are
 * compiled on every call, which costs a few hundred nanoseconds. */
#ifndef MESH_PATTERN_H
#define MESH_PATTERN_H

#include <mesh/term.h>

#ifdef __cplusplus
#include <initializer_list>
extern "C" {
#endif

#define MESH_PATTERN_MAX_HOLES 16 /* maximum number of arguments of one pattern */
#define MESH_PATTERN_BYTES 208

/* The type tag of a pattern argument. The MESH_ARG_TO_ types are pointers through which mesh_match writes. */
enum mesh_arg_type {
    MESH_ARG_NONE,
    MESH_ARG_INT,
    MESH_ARG_UINT,
    MESH_ARG_DOUBLE,
    MESH_ARG_BOOL,
    MESH_ARG_TEXT,
    MESH_ARG_BYTES,
    MESH_ARG_TERM,
    MESH_ARG_PID, /* const mesh_pid * */
    MESH_ARG_REF, /* const mesh_ref * */
    MESH_ARG_TO_INT8,
    MESH_ARG_TO_INT16,
    MESH_ARG_TO_INT32,
    MESH_ARG_TO_INT64,
    MESH_ARG_TO_UINT8,
    MESH_ARG_TO_UINT16,
    MESH_ARG_TO_UINT32,
    MESH_ARG_TO_UINT64,
    MESH_ARG_TO_DOUBLE,
    MESH_ARG_TO_BOOL,
    MESH_ARG_TO_BYTES,
    MESH_ARG_TO_TERM,
    MESH_ARG_TO_PID,    /* mesh_pid *; mesh_build also accepts it as input */
    MESH_ARG_TO_REF,    /* mesh_ref *; mesh_build also accepts it as input */
    MESH_ARG_STRUCT,    /* a const struct and its field table */
    MESH_ARG_TO_STRUCT, /* a struct and its field table; mesh_build also accepts it as input */
};

struct mesh_field;

/* One argument of a pattern, tagged with its type. The macros create these; to create one yourself, use a mesh_arg_…
 * function such as mesh_arg_int. */
typedef struct mesh_arg {
    enum mesh_arg_type type;
    union {
        int64_t i;
        uint64_t u;
        double f;
        const char *text;
        mesh_bytes bytes; /* the value for MESH_ARG_BYTES and MESH_ARG_TERM */
        const void *from;
        void *to;
        struct {
            const struct mesh_field *fields;
            const void *data;
        } object; /* the value for MESH_ARG_STRUCT and MESH_ARG_TO_STRUCT */
    } as;
} mesh_arg;

/* ---- Building and matching with an array of arguments ---- */

/* Builds the term that pattern describes, filling its holes from args, and replaces the content of buf with it. After
 * an error buf is empty.
 * args: an array of count arguments, none of which may point into buf; may be NULL if count is 0.
 * column: may be NULL; after MESH_EINVAL it receives the 1-based byte position of the fault in the pattern.
 * Errors: MESH_EINVAL (a malformed pattern, the wrong number or type of arguments, or a value that no term can
 * represent: NaN, an atom over 255 characters, a duplicate map key), MESH_ETOOBIG (the pattern nests more than 64 deep,
 * or the term exceeds MESH_BUF_MAX_BYTES), MESH_ENOMEM. */
MESH_API int mesh_build_args(mesh_buf *buf, const char *pattern, const mesh_arg *args, size_t count, size_t *column);

/* Matches term against pattern. Only if the whole pattern matches, stores the value of each hole through the
 * corresponding pointer in args.
 * column: may be NULL; after MESH_EINVAL it receives the 1-based byte position of the fault in the pattern.
 * Errors: MESH_ENOMATCH, MESH_EINVAL (a malformed pattern, or the wrong number or type of arguments), MESH_ETOOBIG (the
 * pattern nests more than 64 deep), MESH_ENOMEM (copying a list's tail failed). */
MESH_API int mesh_match_args(mesh_term term, const char *pattern, const mesh_arg *args, size_t count, size_t *column);

/* ---- Macros ---- */

/* int mesh_build(mesh_buf *buf, const char *pattern, …)
 * int mesh_build_at(size_t *column, mesh_buf *buf, const char *pattern, …)
 * int mesh_match(mesh_term term, const char *pattern, …)
 * int mesh_match_at(size_t *column, mesh_term term, const char *pattern, …)
 *
 * These macros build a term from a pattern, or match a term against one, with type-checked variadic arguments. Each
 * argument is evaluated once. The results are those of mesh_build_args and mesh_match_args; the _at forms also report
 * the position of a fault in the pattern. */
#define mesh_build(buf, ...) mesh_build_at(NULL, buf, __VA_ARGS__)
#define mesh_match(term, ...) mesh_match_at(NULL, term, __VA_ARGS__)
#define mesh_build_at(column, buf, ...)                                                                                \
    mesh_build_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), column, buf, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))
#define mesh_match_at(column, term, ...)                                                                               \
    mesh_match_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), column, term, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))

/* mesh_term mesh_constant(const char *literal)
 *
 * Returns the term that a string literal without holes describes: mesh_constant("{:room, 1}"). The literal is parsed
 * once per call site, and the view is valid until the program exits. A malformed literal is logged, and gives a
 * malformed term, as does a lack of memory. Thread-safe. */
#define mesh_constant(literal)                                                                                         \
    __extension__({                                                                                                    \
        static void *mesh_cache_;                                                                                      \
        mesh_constant_at(&mesh_cache_, "" literal);                                                                    \
    })
MESH_API mesh_term mesh_constant_at(void **cache, const char *literal);

/* The per-call-site cache of a compiled pattern: the encoded term, with a marker byte that is not a valid tag in place
 * of each hole. The thread that changes state from 0 to 1 writes it; other threads read it only after seeing a later
 * state. Internal. */
struct mesh_pattern {
    uint32_t state; /* 0 empty, 1 being compiled, 2 ready, 3 too long to cache */
    uint16_t len;   /* bytes used in code, whose last 16 bytes stay unused so that copies may over-read */
    uint8_t count;  /* number of holes that take an argument */
    uint8_t flags;
    const char *text;     /* the string literal that was compiled */
    uint32_t flag_column; /* for errors: the column in text of a hole in a map key, or else of a wildcard */
    struct {
        uint32_t at;     /* the hole's offset in code */
        uint32_t column; /* the hole's 1-based position in text */
    } hole[MESH_PATTERN_MAX_HOLES];
    uint8_t code[MESH_PATTERN_BYTES];
};

MESH_API int mesh_build_compiled(struct mesh_pattern *site, size_t *column, mesh_buf *buf, const char *pattern,
                                 const mesh_arg *args, size_t count);
MESH_API int mesh_match_compiled(struct mesh_pattern *site, size_t *column, const mesh_term *term, const char *pattern,
                                 const mesh_arg *args, size_t count);

/* Expands to the address of a static cache for this call site if pattern is a string literal. Other patterns get NULL,
 * because their text may change. Internal. */
#define MESH_SITE_(pattern)                                                                                            \
    (__builtin_constant_p(pattern) ? __extension__({                                                                   \
        static struct mesh_pattern mesh_site_;                                                                         \
        &mesh_site_;                                                                                                   \
    })                                                                                                                 \
                                   : (struct mesh_pattern *)NULL)
#define MESH_FIRST_(first, ...) first

/* Inline fast paths that build or match a short constant or a single integer without calling the library. Each returns
 * false, having written nothing, if the library must do the work. Internal. */
#if defined(__OPTIMIZE__) && !defined(MESH_BUILDING)
#define MESH_SHORT_PATH_ 1
#define MESH_INLINE_ __attribute__((always_inline)) inline
#else
#define MESH_SHORT_PATH_ 0
#define MESH_INLINE_ inline
#endif

enum { MESH_SHORT_BYTES_ = 32, MESH_TAG_BYTE_ = 97, MESH_TAG_INT32_ = 98 };

static MESH_INLINE_ bool mesh_site_is_short_(const struct mesh_pattern *site, const char *pattern)
{
    /* Acquire: pairs with the release store by which the library marks the site as ready. */
    return __atomic_load_n(&site->state, __ATOMIC_ACQUIRE) == 2 && site->text == pattern && site->count == 0 &&
           site->flags == 0 && site->len <= MESH_SHORT_BYTES_;
}

static MESH_INLINE_ bool mesh_pattern_is_int_(const char *pattern)
{
    return pattern != NULL && __builtin_strcmp(pattern, "~i") == 0;
}

static MESH_INLINE_ bool mesh_build_short_(const struct mesh_pattern *site, mesh_buf *buf, const char *pattern,
                                           const mesh_arg *args, size_t count)
{
    if (site == NULL || count > 1 || buf->cap < MESH_SHORT_BYTES_)
        return false;
    if (count == 0 && mesh_site_is_short_(site, pattern)) {
        __builtin_memcpy(buf->data, site->code, MESH_SHORT_BYTES_);
        buf->len = buf->sound = site->len;
        return true;
    }
    if (count == 0 || !mesh_pattern_is_int_(pattern) || args->type != MESH_ARG_INT || args->as.i != (int32_t)args->as.i)
        return false;
    const uint32_t value = (uint32_t)args->as.i;
    const bool is_byte = value <= UINT8_MAX;
    const uint64_t bytes = /* assumes little-endian, like both supported architectures */
        is_byte ? (uint64_t)value << 8 | MESH_TAG_BYTE_ : (uint64_t)__builtin_bswap32(value) << 8 | MESH_TAG_INT32_;
    __builtin_memcpy(buf->data, &bytes, sizeof bytes);
    buf->len = buf->sound = is_byte ? 2 : 5;
    return true;
}

/* Compares up to 32 bytes for equality, using two fixed-size comparisons that may overlap. Internal. */
static MESH_INLINE_ bool mesh_is_same_short_(const uint8_t *a, const uint8_t *b, size_t len)
{
    if (len >= 16)
        return __builtin_memcmp(a, b, 16) == 0 && __builtin_memcmp(a + len - 16, b + len - 16, 16) == 0;
    if (len >= 8)
        return __builtin_memcmp(a, b, 8) == 0 && __builtin_memcmp(a + len - 8, b + len - 8, 8) == 0;
    return __builtin_memcmp(a, b, len) == 0;
}

static MESH_INLINE_ bool mesh_match_short_(const struct mesh_pattern *site, const uint8_t *data, size_t len,
                                           const char *pattern, const mesh_arg *args, size_t count)
{
    uint32_t value;
    if (site == NULL || count > 1)
        return false;
    if (count == 0)
        return mesh_site_is_short_(site, pattern) && len == site->len && mesh_is_same_short_(data, site->code, len);
    if (!mesh_pattern_is_int_(pattern) || (args->type != MESH_ARG_TO_INT64 && args->type != MESH_ARG_TO_INT32) ||
        args->as.to == NULL)
        return false;
    if (len == 2 && data[0] == MESH_TAG_BYTE_) {
        value = data[1];
    } else if (len == 5 && data[0] == MESH_TAG_INT32_) {
        __builtin_memcpy(&value, data + 1, sizeof value);
        value = __builtin_bswap32(value);
    } else {
        return false;
    }
    const int64_t wide = (int32_t)value;
    __builtin_memcpy(args->as.to, &wide, args->type == MESH_ARG_TO_INT64 ? sizeof wide : sizeof value);
    return true;
}

static MESH_INLINE_ int mesh_build_here_(struct mesh_pattern *site, size_t *column, mesh_buf *buf, const char *pattern,
                                         const mesh_arg *args, size_t count)
{
    if (MESH_SHORT_PATH_ && mesh_build_short_(site, buf, pattern, args, count))
        return MESH_OK;
    return mesh_build_compiled(site, column, buf, pattern, args, count);
}

static MESH_INLINE_ int mesh_match_here_(struct mesh_pattern *site, size_t *column, mesh_term term, const char *pattern,
                                         const mesh_arg *args, size_t count)
{
    if (MESH_SHORT_PATH_ && mesh_match_short_(site, term.data, term.len, pattern, args, count))
        return MESH_OK;
    const mesh_term stored = term; /* copied here, so that the fast path never takes the term's address */
    return mesh_match_compiled(site, column, &stored, pattern, args, count);
}

#define MESH_ARG_MAKER(name, ctype, argtype, field)                                                                    \
    static inline mesh_arg mesh_arg_##name(ctype value)                                                                \
    {                                                                                                                  \
        mesh_arg arg;                                                                                                  \
        arg.type = argtype;                                                                                            \
        arg.as.field = value;                                                                                          \
        return arg;                                                                                                    \
    }
MESH_ARG_MAKER(int, int64_t, MESH_ARG_INT, i)
MESH_ARG_MAKER(uint, uint64_t, MESH_ARG_UINT, u)
MESH_ARG_MAKER(double, double, MESH_ARG_DOUBLE, f)
MESH_ARG_MAKER(bool, bool, MESH_ARG_BOOL, i)
MESH_ARG_MAKER(text, const char *, MESH_ARG_TEXT, text)
MESH_ARG_MAKER(bytes, mesh_bytes, MESH_ARG_BYTES, bytes)
MESH_ARG_MAKER(pid, const mesh_pid *, MESH_ARG_PID, from)
MESH_ARG_MAKER(ref, const mesh_ref *, MESH_ARG_REF, from)
MESH_ARG_MAKER(to_schar, signed char *, MESH_ARG_TO_INT8, to)
MESH_ARG_MAKER(to_short, short *, MESH_ARG_TO_INT16, to)
MESH_ARG_MAKER(to_int, int *, MESH_ARG_TO_INT32, to)
MESH_ARG_MAKER(to_long, long *, sizeof(long) == 8 ? MESH_ARG_TO_INT64 : MESH_ARG_TO_INT32, to)
MESH_ARG_MAKER(to_llong, long long *, MESH_ARG_TO_INT64, to)
MESH_ARG_MAKER(to_uchar, unsigned char *, MESH_ARG_TO_UINT8, to)
MESH_ARG_MAKER(to_ushort, unsigned short *, MESH_ARG_TO_UINT16, to)
MESH_ARG_MAKER(to_uint, unsigned *, MESH_ARG_TO_UINT32, to)
MESH_ARG_MAKER(to_ulong, unsigned long *, sizeof(long) == 8 ? MESH_ARG_TO_UINT64 : MESH_ARG_TO_UINT32, to)
MESH_ARG_MAKER(to_ullong, unsigned long long *, MESH_ARG_TO_UINT64, to)
MESH_ARG_MAKER(to_double, double *, MESH_ARG_TO_DOUBLE, to)
MESH_ARG_MAKER(to_bool, bool *, MESH_ARG_TO_BOOL, to)
MESH_ARG_MAKER(to_bytes, mesh_bytes *, MESH_ARG_TO_BYTES, to)
MESH_ARG_MAKER(to_term, mesh_term *, MESH_ARG_TO_TERM, to)
MESH_ARG_MAKER(to_pid, mesh_pid *, MESH_ARG_TO_PID, to)
MESH_ARG_MAKER(to_ref, mesh_ref *, MESH_ARG_TO_REF, to)
#undef MESH_ARG_MAKER

static inline mesh_arg mesh_arg_term(mesh_term value)
{
    mesh_arg arg;
    arg.type = MESH_ARG_TERM;
    arg.as.bytes.data = value.data;
    arg.as.bytes.len = value.len;
    return arg;
}

#ifdef __cplusplus
}

/* In C++, overloads of mesh_arg_of tag each argument with its type. */
#define MESH_ARG_OVERLOAD(ctype, name)                                                                                 \
    inline mesh_arg mesh_arg_of(ctype value)                                                                           \
    {                                                                                                                  \
        return mesh_arg_##name(value);                                                                                 \
    }
MESH_ARG_OVERLOAD(int, int)
MESH_ARG_OVERLOAD(long, int)
MESH_ARG_OVERLOAD(long long, int)
MESH_ARG_OVERLOAD(unsigned, uint)
MESH_ARG_OVERLOAD(unsigned long, uint)
MESH_ARG_OVERLOAD(unsigned long long, uint)
MESH_ARG_OVERLOAD(double, double)
MESH_ARG_OVERLOAD(bool, bool)
MESH_ARG_OVERLOAD(const char *, text)
MESH_ARG_OVERLOAD(mesh_bytes, bytes)
MESH_ARG_OVERLOAD(mesh_term, term)
MESH_ARG_OVERLOAD(const mesh_pid *, pid)
MESH_ARG_OVERLOAD(const mesh_ref *, ref)
MESH_ARG_OVERLOAD(signed char *, to_schar)
MESH_ARG_OVERLOAD(short *, to_short)
MESH_ARG_OVERLOAD(int *, to_int)
MESH_ARG_OVERLOAD(long *, to_long)
MESH_ARG_OVERLOAD(long long *, to_llong)
MESH_ARG_OVERLOAD(unsigned char *, to_uchar)
MESH_ARG_OVERLOAD(unsigned short *, to_ushort)
MESH_ARG_OVERLOAD(unsigned *, to_uint)
MESH_ARG_OVERLOAD(unsigned long *, to_ulong)
MESH_ARG_OVERLOAD(unsigned long long *, to_ullong)
MESH_ARG_OVERLOAD(double *, to_double)
MESH_ARG_OVERLOAD(bool *, to_bool)
MESH_ARG_OVERLOAD(mesh_bytes *, to_bytes)
MESH_ARG_OVERLOAD(mesh_term *, to_term)
MESH_ARG_OVERLOAD(mesh_pid *, to_pid)
MESH_ARG_OVERLOAD(mesh_ref *, to_ref)
#undef MESH_ARG_OVERLOAD
template <class T> mesh_arg mesh_arg_of(const T *) = delete; /* keeps other pointer types from converting to bool */

#define MESH_PATTERN_AND_ARGS_(...) __VA_ARGS__

/* The initializer list has exactly one element per argument: a spare element would make every call zero the array. */
template <class... Args>
MESH_INLINE_ int mesh_build_site(mesh_pattern *site, size_t *column, mesh_buf *buf, const char *pattern, Args... args)
{
    static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "mesh_build takes at most 16 arguments");
    const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
    return mesh_build_here_(site, column, buf, pattern, list.begin(), list.size());
}

template <class... Args>
MESH_INLINE_ int mesh_match_site(mesh_pattern *site, size_t *column, mesh_term term, const char *pattern, Args... args)
{
    static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "mesh_match takes at most 16 arguments");
    const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
    return mesh_match_here_(site, column, term, pattern, list.begin(), list.size());
}

#else

/* In C, _Generic selects the function that tags an argument with its type. */
#define MESH_ARG_(value) _Generic((value), MESH_ARG_MAKERS_)(value)
// clang-format off
#define MESH_ARG_MAKERS_                                                                                               \
        char: mesh_arg_int, signed char: mesh_arg_int, short: mesh_arg_int, int: mesh_arg_int,                         \
        long: mesh_arg_int, long long: mesh_arg_int,                                                                   \
        unsigned char: mesh_arg_uint, unsigned short: mesh_arg_uint, unsigned: mesh_arg_uint,                          \
        unsigned long: mesh_arg_uint, unsigned long long: mesh_arg_uint,                                               \
        float: mesh_arg_double, double: mesh_arg_double, bool: mesh_arg_bool,                                          \
        char *: mesh_arg_text, const char *: mesh_arg_text, mesh_bytes: mesh_arg_bytes, mesh_term: mesh_arg_term,      \
        const mesh_pid *: mesh_arg_pid, const mesh_ref *: mesh_arg_ref,                                                \
        signed char *: mesh_arg_to_schar, short *: mesh_arg_to_short, int *: mesh_arg_to_int,                          \
        long *: mesh_arg_to_long, long long *: mesh_arg_to_llong,                                                      \
        unsigned char *: mesh_arg_to_uchar, unsigned short *: mesh_arg_to_ushort, unsigned *: mesh_arg_to_uint,        \
        unsigned long *: mesh_arg_to_ulong, unsigned long long *: mesh_arg_to_ullong,                                  \
        double *: mesh_arg_to_double, bool *: mesh_arg_to_bool, mesh_bytes *: mesh_arg_to_bytes,                       \
        mesh_term *: mesh_arg_to_term, mesh_pid *: mesh_arg_to_pid, mesh_ref *: mesh_arg_to_ref,                       \
        mesh_arg: mesh_arg_same_
// clang-format on

static inline mesh_arg mesh_arg_same_(mesh_arg arg)
{
    return arg;
}

/* Counts the arguments and expands to `pattern, array of tagged arguments or NULL, count`. */
#define MESH_PATTERN_AND_ARGS_(...)                                                                                    \
    MESH_PICK_(__VA_ARGS__, MESH_ARGS_16_, MESH_ARGS_15_, MESH_ARGS_14_, MESH_ARGS_13_, MESH_ARGS_12_, MESH_ARGS_11_,  \
               MESH_ARGS_10_, MESH_ARGS_9_, MESH_ARGS_8_, MESH_ARGS_7_, MESH_ARGS_6_, MESH_ARGS_5_, MESH_ARGS_4_,      \
               MESH_ARGS_3_, MESH_ARGS_2_, MESH_ARGS_1_, MESH_ARGS_0_, 0)                                              \
    (__VA_ARGS__)
#define MESH_PICK_(p, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, q, picked, ...) picked
#define MESH_ARGS_0_(pattern) pattern, (const mesh_arg *)NULL, 0
#define MESH_ARGS_1_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_1_(__VA_ARGS__)}, 1
#define MESH_ARGS_2_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_2_(__VA_ARGS__)}, 2
#define MESH_ARGS_3_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_3_(__VA_ARGS__)}, 3
#define MESH_ARGS_4_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_4_(__VA_ARGS__)}, 4
#define MESH_ARGS_5_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_5_(__VA_ARGS__)}, 5
#define MESH_ARGS_6_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_6_(__VA_ARGS__)}, 6
#define MESH_ARGS_7_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_7_(__VA_ARGS__)}, 7
#define MESH_ARGS_8_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_8_(__VA_ARGS__)}, 8
#define MESH_ARGS_9_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_9_(__VA_ARGS__)}, 9
#define MESH_ARGS_10_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_10_(__VA_ARGS__)}, 10
#define MESH_ARGS_11_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_11_(__VA_ARGS__)}, 11
#define MESH_ARGS_12_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_12_(__VA_ARGS__)}, 12
#define MESH_ARGS_13_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_13_(__VA_ARGS__)}, 13
#define MESH_ARGS_14_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_14_(__VA_ARGS__)}, 14
#define MESH_ARGS_15_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_15_(__VA_ARGS__)}, 15
#define MESH_ARGS_16_(pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_16_(__VA_ARGS__)}, 16
#define MESH_EACH_1_(a) MESH_ARG_(a)
#define MESH_EACH_2_(a, ...) MESH_ARG_(a), MESH_EACH_1_(__VA_ARGS__)
#define MESH_EACH_3_(a, ...) MESH_ARG_(a), MESH_EACH_2_(__VA_ARGS__)
#define MESH_EACH_4_(a, ...) MESH_ARG_(a), MESH_EACH_3_(__VA_ARGS__)
#define MESH_EACH_5_(a, ...) MESH_ARG_(a), MESH_EACH_4_(__VA_ARGS__)
#define MESH_EACH_6_(a, ...) MESH_ARG_(a), MESH_EACH_5_(__VA_ARGS__)
#define MESH_EACH_7_(a, ...) MESH_ARG_(a), MESH_EACH_6_(__VA_ARGS__)
#define MESH_EACH_8_(a, ...) MESH_ARG_(a), MESH_EACH_7_(__VA_ARGS__)
#define MESH_EACH_9_(a, ...) MESH_ARG_(a), MESH_EACH_8_(__VA_ARGS__)
#define MESH_EACH_10_(a, ...) MESH_ARG_(a), MESH_EACH_9_(__VA_ARGS__)
#define MESH_EACH_11_(a, ...) MESH_ARG_(a), MESH_EACH_10_(__VA_ARGS__)
#define MESH_EACH_12_(a, ...) MESH_ARG_(a), MESH_EACH_11_(__VA_ARGS__)
#define MESH_EACH_13_(a, ...) MESH_ARG_(a), MESH_EACH_12_(__VA_ARGS__)
#define MESH_EACH_14_(a, ...) MESH_ARG_(a), MESH_EACH_13_(__VA_ARGS__)
#define MESH_EACH_15_(a, ...) MESH_ARG_(a), MESH_EACH_14_(__VA_ARGS__)
#define MESH_EACH_16_(a, ...) MESH_ARG_(a), MESH_EACH_15_(__VA_ARGS__)

#define mesh_build_site mesh_build_here_
#define mesh_match_site mesh_match_here_

#endif

#endif
