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
 *     ~s    const char *: a binary                     a char[N], in C: a copy with a NUL, if it fits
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
    MESH_ARG_TO_CHARS,  /* an array of char; as.bytes has its address and its size */
    MESH_ARG_MESSAGE,   /* from mesh_message (mesh/actor.h) */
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
 * represent: an atom over 255 characters, a duplicate map key), MESH_ETOOBIG (the pattern nests more than 64 deep,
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
    mesh_match_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), column, term, MESH_PATTERN_AND_TARGETS_(__VA_ARGS__))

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
 * state, or a signature. Programs contain this struct and inline code that reads it, so its size and all members but
 * flag_column and hole are part of the ABI. Internal. */
struct mesh_pattern {
    uint32_t state; /* 0 empty, 1 being compiled, 2 ready, 3 too long to cache */
    uint16_t len;   /* bytes used in code */
    uint8_t count;  /* number of holes that take an argument */
    uint8_t flags;
    const char *text;     /* the string literal that was compiled */
    uint32_t flag_column; /* for errors: the column in text of a hole in a map key, or else of a wildcard */
    struct {
        uint32_t at;     /* the hole's offset in code */
        uint32_t column; /* the hole's 1-based position in text */
    } hole[MESH_PATTERN_MAX_HOLES];
    uint8_t code[MESH_PATTERN_BYTES - 16]; /* copies may read up to 16 bytes past it */
    /* For the fast paths. Bit n of decisive and tags is about a term that first differs from code at offset n. */
    uint32_t signature; /* mesh_signature_ of the arguments that a match takes; 0 disables the fast path */
    uint64_t compared;  /* the bits to compare of the first word: all but the size of a map, which may be larger */
    uint32_t decisive;  /* if bit n is set, such a term does not match */
    uint16_t tags;      /* if bit n is set, such a term does not match, unless it has another encoding there */
    uint16_t holes_at;  /* the offset in code from which there are only holes, or UINT16_MAX */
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

/* Inline fast paths. They build a short constant or a single integer, refuse most terms that do not match, and match a
 * short constant that up to three integers follow, such as {:add, ~i, ~i}. They write nothing if the library must do
 * the work, and assume little-endian words, like both supported architectures. Internal. */
#if defined(__OPTIMIZE__) && !defined(__OPTIMIZE_SIZE__) && !defined(MESH_BUILDING)
#define MESH_SHORT_PATH_ 1
#else
#define MESH_SHORT_PATH_ 0
#endif
#ifdef __OPTIMIZE__
#define MESH_INLINE_ __attribute__((always_inline)) inline
#else
#define MESH_INLINE_ inline
#endif
#if MESH_SHORT_PATH_ && !defined(__clang__) /* clang unrolls by itself */
#define MESH_UNROLL_ _Pragma("GCC unroll 7")
#else
#define MESH_UNROLL_
#endif

enum { MESH_SHORT_BYTES_ = 32, MESH_SHORT_ARGS_ = 7, MESH_UNDECIDED_ = MESH_EINVAL };
enum { MESH_HOLE_INT_ = 1, MESH_TAG_BYTE_ = 97, MESH_TAG_INT32_ = 98 };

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
    const uint64_t bytes =
        is_byte ? (uint64_t)value << 8 | MESH_TAG_BYTE_ : (uint64_t)__builtin_bswap32(value) << 8 | MESH_TAG_INT32_;
    __builtin_memcpy(buf->data, &bytes, sizeof bytes);
    buf->len = buf->sound = is_byte ? 2 : 5;
    return true;
}

/* Packs the number and types of a match's arguments into a word, which is usually a compile-time constant. All pointers
 * to integers are alike. No site has the signature of too many arguments, or of one that no hole accepts. */
static MESH_INLINE_ uint32_t mesh_signature_(const mesh_arg *args, size_t count)
{
    uint32_t signature = 1;
    if (count > MESH_SHORT_ARGS_)
        return UINT32_MAX;
    MESH_UNROLL_
    for (size_t i = 0; i < count; i++) {
        const unsigned type = args[i].type;
        if (type < MESH_ARG_TO_INT8 || type > MESH_ARG_TO_STRUCT || args[i].as.to == NULL)
            return UINT32_MAX;
        signature = signature << 4 | (type <= MESH_ARG_TO_UINT64 ? 0 : type - MESH_ARG_TO_UINT64);
    }
    return signature;
}

/* Returns the bits that differ between two words of `size` bytes, at most 8. */
static MESH_INLINE_ uint64_t mesh_difference_(const uint8_t *a, const uint8_t *b, size_t size)
{
    uint64_t x = 0, y = 0;
    __builtin_memcpy(&x, a, size);
    __builtin_memcpy(&y, b, size);
    return x ^ y;
}

/* Returns the offset at which a term first differs from the site's code, or else the length compared: at most
 * MESH_SHORT_BYTES_. The size of a map may be passed over. */
static MESH_INLINE_ size_t mesh_first_difference_(const struct mesh_pattern *site, const uint8_t *data, size_t len)
{
    const uint8_t *code = site->code;
    uint64_t bits;
    size_t at = 0;
    if (len >= 8) {
        if ((bits = mesh_difference_(code, data, 8) & site->compared) != 0)
            return (unsigned)__builtin_ctzll(bits) / 8;
        const size_t last = (len < MESH_SHORT_BYTES_ ? len : (size_t)MESH_SHORT_BYTES_) - 8;
        for (at = 8; at < last; at += 8)
            if ((bits = mesh_difference_(code + at, data + at, 8)) != 0)
                return at + (unsigned)__builtin_ctzll(bits) / 8;
        bits = mesh_difference_(code + last, data + last, 8);
        return last + (bits != 0 ? (unsigned)__builtin_ctzll(bits) / 8 : 8);
    }
    if (len >= 4) {
        if ((bits = mesh_difference_(code, data, 4)) != 0)
            return (unsigned)__builtin_ctzll(bits) / 8;
        bits = mesh_difference_(code + len - 4, data + len - 4, 4);
        return bits != 0 ? len - 4 + (unsigned)__builtin_ctzll(bits) / 8 : len;
    }
    while (at < len && code[at] == data[at])
        at++;
    return at;
}

/* Whether the tag is an alternative for a binary (77), an atom (100, 115, 118), a tuple (105) or a list (107). */
static MESH_INLINE_ bool mesh_is_other_encoding_(uint8_t tag)
{
    return tag == 77 || tag == 100 || tag == 105 || tag == 107 || tag == 115 || tag == 118;
}

/* Decodes an integer of up to 32 bits at *at, and advances *at. Returns false if the library must decide. */
static MESH_INLINE_ bool mesh_take_int_(const uint8_t *data, size_t len, size_t *at, enum mesh_arg_type type,
                                        uint8_t hole, int64_t *value)
{
    const bool is_signed = type == MESH_ARG_TO_INT64 || type == MESH_ARG_TO_INT32;
    uint32_t word;
    if (!is_signed && type != MESH_ARG_TO_UINT64 && type != MESH_ARG_TO_UINT32)
        return false;
    if (*at + 2 > len)
        return false;
    if (data[*at] == MESH_TAG_BYTE_) {
        *value = data[*at + 1];
        *at += 2;
        return true;
    }
    if (data[*at] != MESH_TAG_INT32_ || *at + 5 > len)
        return false;
    __builtin_memcpy(&word, data + *at + 1, sizeof word);
    *value = (int32_t)__builtin_bswap32(word);
    *at += 5;
    return *value >= 0 || (is_signed && hole == MESH_HOLE_INT_);
}

static MESH_INLINE_ void mesh_store_int_(void *to, enum mesh_arg_type type, int64_t value)
{
    if (type == MESH_ARG_TO_INT64 || type == MESH_ARG_TO_UINT64)
        __builtin_memcpy(to, &value, sizeof value);
    else
        *(int32_t *)to = (int32_t)value;
}

/* Matches the pattern "~i", which needs no site. Returns MESH_OK or MESH_UNDECIDED_. */
static MESH_INLINE_ int mesh_match_int_(const uint8_t *data, size_t len, const mesh_arg *arg)
{
    int64_t value;
    size_t at = 0;
    if (arg->as.to == NULL || !mesh_take_int_(data, len, &at, arg->type, MESH_HOLE_INT_, &value) || at != len)
        return MESH_UNDECIDED_;
    mesh_store_int_(arg->as.to, arg->type, value);
    return MESH_OK;
}

/* Returns MESH_OK, MESH_ENOMATCH or MESH_UNDECIDED_. Wrong arguments are undecided, so the library reports them. If the
 * site is ready and the arguments are right, an undecided call sets *same to a length up to which the term equals the
 * site's code. */
static MESH_INLINE_ int mesh_match_short_(const struct mesh_pattern *site, const uint8_t *data, size_t len,
                                          const char *pattern, const mesh_arg *args, size_t count, size_t *same)
{
    /* The types are read before the acquire, after which the compiler would not know that they are constants. */
    const uint32_t signature = mesh_signature_(args, count);
    const enum mesh_arg_type a = count > 0 ? args[0].type : MESH_ARG_NONE, b = count > 1 ? args[1].type : a,
                             c = count > 2 ? args[2].type : a;
    int64_t x = 0, y = 0, z = 0;
    /* Acquire: pairs with the release store by which the library sets the signature, after the other members. */
    if (site == NULL || __atomic_load_n(&site->signature, __ATOMIC_ACQUIRE) != signature || site->text != pattern)
        return MESH_UNDECIDED_;
    size_t at = mesh_first_difference_(site, data, len);
    const uint8_t *holes = site->code + at;
    if (((uint64_t)site->decisive >> at & 1) != 0 ||
        (((uint64_t)site->tags >> at & 1) != 0 && (at == len || !mesh_is_other_encoding_(data[at]))))
        return MESH_ENOMATCH;
    *same = 0;
    if (site->compared != UINT64_MAX && (len < 5 || data[4] != site->code[4])) /* a map of another size */
        return MESH_UNDECIDED_;
    *same = at;
    if (count > 3 || at != site->holes_at || (count > 0 && !mesh_take_int_(data, len, &at, a, holes[0], &x)) ||
        (count > 1 && !mesh_take_int_(data, len, &at, b, holes[1], &y)) ||
        (count > 2 && !mesh_take_int_(data, len, &at, c, holes[2], &z)) || at != len)
        return MESH_UNDECIDED_;
    if (count > 0)
        mesh_store_int_(args[0].as.to, a, x);
    if (count > 1)
        mesh_store_int_(args[1].as.to, b, y);
    if (count > 2)
        mesh_store_int_(args[2].as.to, c, z);
    return MESH_OK;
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
#if MESH_SHORT_PATH_
    size_t same;
    const int result = site != NULL && count == 1 && mesh_pattern_is_int_(pattern)
                           ? mesh_match_int_(term.data, term.len, args)
                           : mesh_match_short_(site, term.data, term.len, pattern, args, count, &same);
    if (result != MESH_UNDECIDED_)
        return result;
#endif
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
#define MESH_PATTERN_AND_TARGETS_(...) __VA_ARGS__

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

/* The same for a match, which also takes an array of char. A string literal is no place to write to. */
#define MESH_TARGET_(value)                                                                                            \
    mesh_arg_target_(MESH_ARG_(value),                                                                                 \
                     _Generic((__typeof__(value) *)0, char(*)[]                                                        \
                              : __builtin_constant_p(value) ? 0 : sizeof(__typeof__(value)), default : 0))

static MESH_INLINE_ mesh_arg mesh_arg_target_(mesh_arg arg, size_t array_size)
{
    return array_size == 0 ? arg : (mesh_arg){.type = MESH_ARG_TO_CHARS, .as.bytes = {arg.as.text, array_size}};
}

#pragma GCC system_header /* keeps the steps of the macros out of gcc's messages */

/* Count the arguments and expand to `pattern, array of tagged arguments or NULL, count`. */
#define MESH_PATTERN_AND_ARGS_(...) MESH_PATTERN_AND_(MESH_ARG_, __VA_ARGS__)
#define MESH_PATTERN_AND_TARGETS_(...) MESH_PATTERN_AND_(MESH_TARGET_, __VA_ARGS__)
#define MESH_PATTERN_AND_(f, ...)                                                                                      \
    MESH_PICK_(__VA_ARGS__, MESH_ARGS_16_, MESH_ARGS_15_, MESH_ARGS_14_, MESH_ARGS_13_, MESH_ARGS_12_, MESH_ARGS_11_,  \
               MESH_ARGS_10_, MESH_ARGS_9_, MESH_ARGS_8_, MESH_ARGS_7_, MESH_ARGS_6_, MESH_ARGS_5_, MESH_ARGS_4_,      \
               MESH_ARGS_3_, MESH_ARGS_2_, MESH_ARGS_1_, MESH_ARGS_0_, 0)                                              \
    (f, __VA_ARGS__)

#define MESH_PICK_(p, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, q, picked, ...) picked
#define MESH_ARGS_0_(f, pattern) pattern, (const mesh_arg *)NULL, 0
#define MESH_ARGS_1_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_1_(f, __VA_ARGS__)}, 1
#define MESH_ARGS_2_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_2_(f, __VA_ARGS__)}, 2
#define MESH_ARGS_3_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_3_(f, __VA_ARGS__)}, 3
#define MESH_ARGS_4_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_4_(f, __VA_ARGS__)}, 4
#define MESH_ARGS_5_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_5_(f, __VA_ARGS__)}, 5
#define MESH_ARGS_6_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_6_(f, __VA_ARGS__)}, 6
#define MESH_ARGS_7_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_7_(f, __VA_ARGS__)}, 7
#define MESH_ARGS_8_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_8_(f, __VA_ARGS__)}, 8
#define MESH_ARGS_9_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_9_(f, __VA_ARGS__)}, 9
#define MESH_ARGS_10_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_10_(f, __VA_ARGS__)}, 10
#define MESH_ARGS_11_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_11_(f, __VA_ARGS__)}, 11
#define MESH_ARGS_12_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_12_(f, __VA_ARGS__)}, 12
#define MESH_ARGS_13_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_13_(f, __VA_ARGS__)}, 13
#define MESH_ARGS_14_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_14_(f, __VA_ARGS__)}, 14
#define MESH_ARGS_15_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_15_(f, __VA_ARGS__)}, 15
#define MESH_ARGS_16_(f, pattern, ...) pattern, (const mesh_arg[]){MESH_EACH_16_(f, __VA_ARGS__)}, 16
#define MESH_EACH_1_(f, a) f(a)
#define MESH_EACH_2_(f, a, ...) f(a), MESH_EACH_1_(f, __VA_ARGS__)
#define MESH_EACH_3_(f, a, ...) f(a), MESH_EACH_2_(f, __VA_ARGS__)
#define MESH_EACH_4_(f, a, ...) f(a), MESH_EACH_3_(f, __VA_ARGS__)
#define MESH_EACH_5_(f, a, ...) f(a), MESH_EACH_4_(f, __VA_ARGS__)
#define MESH_EACH_6_(f, a, ...) f(a), MESH_EACH_5_(f, __VA_ARGS__)
#define MESH_EACH_7_(f, a, ...) f(a), MESH_EACH_6_(f, __VA_ARGS__)
#define MESH_EACH_8_(f, a, ...) f(a), MESH_EACH_7_(f, __VA_ARGS__)
#define MESH_EACH_9_(f, a, ...) f(a), MESH_EACH_8_(f, __VA_ARGS__)
#define MESH_EACH_10_(f, a, ...) f(a), MESH_EACH_9_(f, __VA_ARGS__)
#define MESH_EACH_11_(f, a, ...) f(a), MESH_EACH_10_(f, __VA_ARGS__)
#define MESH_EACH_12_(f, a, ...) f(a), MESH_EACH_11_(f, __VA_ARGS__)
#define MESH_EACH_13_(f, a, ...) f(a), MESH_EACH_12_(f, __VA_ARGS__)
#define MESH_EACH_14_(f, a, ...) f(a), MESH_EACH_13_(f, __VA_ARGS__)
#define MESH_EACH_15_(f, a, ...) f(a), MESH_EACH_14_(f, __VA_ARGS__)
#define MESH_EACH_16_(f, a, ...) f(a), MESH_EACH_15_(f, __VA_ARGS__)

#define mesh_build_site mesh_build_here_
#define mesh_match_site mesh_match_here_

#endif

#endif
