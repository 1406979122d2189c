/* mesh_match: matches a term against a compiled pattern, and extracts the values at its placeholders ("holes").
 *
 * Usually the term equals the pattern byte for byte outside the holes, so a linear comparison is tried first. Other
 * cases (extra or reordered map keys, list tails, `_`, legacy encodings) are matched by structure in structure.c.
 * Captures are buffered, and written to the arguments only if the whole pattern matches. */
#include "base/term/match.h"
#include "base/term/block.h"
#include "base/term/fields.h"
#include "base/term/head.h"
#include "base/term/wire.h"

#include <float.h>

static inline bool match_is_integer_target(enum mesh_arg_type type)
{
    return type >= MESH_ARG_TO_INT8 && type <= MESH_ARG_TO_UINT64;
}

/* Whether the argument is a valid destination for the hole. */
static inline bool match_fits(uint8_t hole, const mesh_arg *arg)
{
    static const uint8_t expected[HOLE_END] = {
        [HOLE_FLOAT] = MESH_ARG_TO_DOUBLE, [HOLE_BINARY] = MESH_ARG_TO_BYTES,  [HOLE_ATOM] = MESH_ARG_TO_BYTES,
        [HOLE_BOOL] = MESH_ARG_TO_BOOL,    [HOLE_TERM] = MESH_ARG_TO_TERM,     [HOLE_PID] = MESH_ARG_TO_PID,
        [HOLE_REF] = MESH_ARG_TO_REF,      [HOLE_STRUCT] = MESH_ARG_TO_STRUCT,
    };
    if (hole <= HOLE_UINT)
        return match_is_integer_target(arg->type) && arg->as.to;
    return expected[hole] != MESH_ARG_NONE && arg->type == (enum mesh_arg_type)expected[hole] && arg->as.to;
}

/* Relies on MESH_ARG_TO_INT8 to MESH_ARG_TO_INT64 being consecutive and 1, 2, 4 and 8 bytes wide. */
static bool match_in_signed_range(int64_t value, enum mesh_arg_type type)
{
    unsigned unused = 64 - (8u << (type - MESH_ARG_TO_INT8));
    int64_t max = INT64_MAX >> unused;
    return value >= -max - 1 && value <= max;
}

static bool match_in_unsigned_range(uint64_t value, enum mesh_arg_type type)
{
    return value <= UINT64_MAX >> (64 - (8u << (type - MESH_ARG_TO_UINT8)));
}

static bool match_capture_big(struct capture *f, const struct head *h, uint8_t hole, enum mesh_arg_type type)
{
    uint64_t u;
    int64_t i;
    if (type >= MESH_ARG_TO_UINT8) {
        if (!head_uint64(h, &u) || !match_in_unsigned_range(u, type))
            return false;
        f->as.i = (int64_t)u;
        return true;
    }
    if (!head_int64(h, &i) || !match_in_signed_range(i, type) || (hole == HOLE_UINT && i < 0))
        return false;
    f->as.i = i;
    return true;
}

static inline bool match_capture_integer(struct capture *f, const uint8_t **t, const uint8_t *end, uint8_t hole,
                                         enum mesh_arg_type type)
{
    const uint8_t *at = *t;
    struct head h;
    if (end - at >= 2 && at[0] == TAG_SMALL_INTEGER && type != MESH_ARG_TO_INT8) {
        f->as.i = at[1];
        *t = at + 2;
        return true;
    }
    if (end - at >= 5 && at[0] == TAG_INTEGER && type == MESH_ARG_TO_INT64 && hole == HOLE_INT) {
        f->as.i = (int32_t)load_be32(at + 1);
        *t = at + 5;
        return true;
    }
    if (head_read(at, end, &h) != MESH_OK || h.type != MESH_TYPE_INT)
        return false;
    *t = h.next;
    return match_capture_big(f, &h, hole, type);
}

static bool match_capture_atom(struct capture *f, const struct head *h)
{
    char scratch[HEAD_ATOM_SCRATCH];
    mesh_bytes name = head_atom(h, scratch);
    f->as.bytes = name;
    return name.data != scratch;
}

static bool match_capture_bool(struct capture *f, const struct head *h)
{
    f->as.i = h->count == 4 && memcmp(h->data, "true", 4) == 0;
    return f->as.i || (h->count == 5 && memcmp(h->data, "false", 5) == 0);
}

static bool match_capture_identifier(struct capture *f, const uint8_t *at, const struct head *h)
{
    mesh_pid pid;
    mesh_ref ref;
    f->as.at = at;
    f->end = h->next;
    return h->type == MESH_TYPE_PID ? head_pid(h, &pid) == MESH_OK : head_ref(h, &ref) == MESH_OK;
}

/* Also accepts an integer that a double represents exactly, because JavaScript writes 21.0 as 21. */
static bool match_capture_double(struct capture *f, const struct head *h)
{
    const int64_t exact = (int64_t)1 << DBL_MANT_DIG;
    int64_t number;
    if (h->type == MESH_TYPE_FLOAT)
        return head_double(h, &f->as.f);
    if (h->type != MESH_TYPE_INT || !head_int64(h, &number) || number > exact || number < -exact)
        return false;
    f->as.f = (double)number;
    return true;
}

static bool match_capture_scalar(struct capture *f, const uint8_t **t, const uint8_t *end, uint8_t hole)
{
    static const uint8_t expected[HOLE_END] = {
        [HOLE_FLOAT] = MESH_TYPE_FLOAT, [HOLE_BINARY] = MESH_TYPE_BINARY, [HOLE_ATOM] = MESH_TYPE_ATOM,
        [HOLE_BOOL] = MESH_TYPE_ATOM,   [HOLE_PID] = MESH_TYPE_PID,       [HOLE_REF] = MESH_TYPE_REF,
    };
    struct head h;
    const uint8_t *at = *t;
    if (head_read(at, end, &h) != MESH_OK || (h.type != (enum mesh_type)expected[hole] && hole != HOLE_FLOAT))
        return false;
    *t = h.next;
    switch (hole) {
    case HOLE_FLOAT:
        return match_capture_double(f, &h);
    case HOLE_BINARY:
        f->as.bytes = (mesh_bytes){h.data, h.count};
        return true;
    case HOLE_ATOM:
        return match_capture_atom(f, &h);
    case HOLE_BOOL:
        return match_capture_bool(f, &h);
    default:
        return match_capture_identifier(f, at, &h);
    }
}

/* Inline body of match_capture. */
static inline bool match_capture_here(struct match *m, uint32_t i, uint8_t hole, const uint8_t **t, const uint8_t *end)
{
    struct capture *f = &m->capture[i];
    f->rest = false;
    if (hole <= HOLE_UINT)
        return match_capture_integer(f, t, end, hole, m->args[i].type);
    if (hole != HOLE_TERM && hole != HOLE_STRUCT)
        return match_capture_scalar(f, t, end, hole);
    const uint8_t *at = *t;
    if (head_skip(t, end) != MESH_OK)
        return false;
    f->as.bytes = (mesh_bytes){at, (size_t)(*t - at)};
    return true;
}

bool match_capture(struct match *m, uint32_t i, uint8_t hole, const uint8_t **t, const uint8_t *end)
{
    return match_capture_here(m, i, hole, t, end);
}

/* Inline memcmp for the short runs between holes. */
static inline bool match_same_bytes(const uint8_t *a, const uint8_t *b, size_t n)
{
    uint64_t x, y;
    if (n >= 8) {
        for (size_t i = 0; i + 8 < n; i += 8) {
            memcpy(&x, a + i, 8);
            memcpy(&y, b + i, 8);
            if (x != y)
                return false;
        }
        memcpy(&x, a + n - 8, 8);
        memcpy(&y, b + n - 8, 8);
        return x == y;
    }
    for (size_t i = 0; i < n; i++)
        if (a[i] != b[i])
            return false;
    return true;
}

static inline bool match_try_linear(struct match *m, const uint8_t *code, size_t len, const mesh_term *term)
{
    const struct mesh_pattern *p = m->pattern;
    const uint8_t *t = term->data;
    const uint8_t *end = t + term->len;
    size_t from = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        size_t at = p->hole[i].at;
        if ((size_t)(end - t) < at - from || !match_same_bytes(code + from, t, at - from))
            return false;
        t += at - from;
        if (!match_capture_here(m, i, code[at], &t, end))
            return false;
        from = at + 1;
    }
    return (size_t)(end - t) == len - from && match_same_bytes(code + from, t, len - from);
}

/* Copies the rest of a list into a new term, with a header of its own. */
static int match_make_rest(const struct capture *f, mesh_term *out)
{
    size_t head = f->string ? 3 : 5;
    size_t len = (size_t)(f->end - f->as.at);
    struct block *block = block_create(head + len);
    if (!block)
        return MESH_ENOMEM;
    block->bytes[0] = f->string ? TAG_STRING : TAG_LIST;
    if (f->string)
        store_be16(block->bytes + 1, (uint16_t)f->left);
    else
        store_be32(block->bytes + 1, f->left);
    memcpy(block->bytes + head, f->as.at, len);
    *out = (mesh_term){block->bytes, head + len, block};
    return MESH_OK;
}

static inline void match_write_integer(const mesh_arg *arg, int64_t value)
{
    switch (arg->type) {
    case MESH_ARG_TO_INT64:
    case MESH_ARG_TO_UINT64:
        *(int64_t *)arg->as.to = value;
        break;
    case MESH_ARG_TO_INT32:
    case MESH_ARG_TO_UINT32:
        *(int32_t *)arg->as.to = (int32_t)value;
        break;
    case MESH_ARG_TO_INT16:
    case MESH_ARG_TO_UINT16:
        *(int16_t *)arg->as.to = (int16_t)value;
        break;
    default:
        *(int8_t *)arg->as.to = (int8_t)value;
    }
}

static void match_write_identifier(const mesh_arg *arg, const struct capture *f)
{
    struct head h;
    if (head_read(f->as.at, f->end, &h) != MESH_OK)
        return;
    if (arg->type == MESH_ARG_TO_PID)
        head_pid(&h, arg->as.to);
    else
        head_ref(&h, arg->as.to);
}

static inline void match_write_capture(const mesh_arg *arg, const struct capture *f)
{
    switch (arg->type) {
    case MESH_ARG_TO_DOUBLE:
        *(double *)arg->as.to = f->as.f;
        break;
    case MESH_ARG_TO_BOOL:
        *(bool *)arg->as.to = f->as.i != 0;
        break;
    case MESH_ARG_TO_BYTES:
        *(mesh_bytes *)arg->as.to = f->as.bytes;
        break;
    case MESH_ARG_TO_TERM:
        *(mesh_term *)arg->as.to = (mesh_term){f->as.bytes.data, f->as.bytes.len, NULL};
        break;
    case MESH_ARG_TO_PID:
    case MESH_ARG_TO_REF:
        match_write_identifier(arg, f);
        break;
    default:
        match_write_integer(arg, f->as.i);
    }
}

/* The allocated value of a capture: a list's tail, or the copy of a struct. */
struct match_staged {
    mesh_term rest;
    void *copy;
};

static int match_stage(const struct match *m, uint32_t i, size_t *column, struct match_staged *staged)
{
    const struct capture *f = &m->capture[i];
    struct fields_fault fault;
    *staged = (struct match_staged){{NULL, 0, NULL}, NULL};
    if (m->args[i].type != MESH_ARG_TO_STRUCT)
        return f->rest ? match_make_rest(f, &staged->rest) : MESH_OK;
    if (fields_check_argument(&m->args[i], true, &fault) != MESH_OK)
        return pattern_reject_argument(m->pattern, column, i);
    return fields_stage(&m->args[i], (mesh_term){f->as.bytes.data, f->as.bytes.len, NULL}, &staged->copy, &fault);
}

/* Writes all captures. List tails and structs are staged first, so that a failure changes no argument. Structs are
 * written before the others, which may point to their unlisted members. */
static int match_write_staged(const struct match *m, size_t *column)
{
    struct match_staged staged[MESH_PATTERN_MAX_HOLES];
    uint32_t count = 0;
    int error = MESH_OK;
    for (; count < m->pattern->count && !error; count++)
        error = match_stage(m, count, column, &staged[count]);
    for (uint32_t i = 0; i < count; i++)
        if (staged[i].copy)
            fields_settle(&m->args[i], staged[i].copy, !error);
    for (uint32_t i = 0; i < count; i++) {
        if (error)
            mesh_term_release(&staged[i].rest);
        else if (m->capture[i].rest)
            *(mesh_term *)m->args[i].as.to = staged[i].rest;
        else if (!staged[i].copy)
            match_write_capture(&m->args[i], &m->capture[i]);
    }
    return error;
}

/* Fast path for the most common reply: the pattern "~i" and a 32-bit integer. */
static inline bool match_small(const struct mesh_pattern *p, const mesh_term *term, const mesh_arg *arg)
{
    if (p->len != 1 || p->code[0] != HOLE_INT || arg->type != MESH_ARG_TO_INT64 || !arg->as.to)
        return false;
    if (term->len == 2 && term->data[0] == TAG_SMALL_INTEGER)
        *(int64_t *)arg->as.to = term->data[1];
    else if (term->len == 5 && term->data[0] == TAG_INTEGER)
        *(int64_t *)arg->as.to = (int32_t)load_be32(term->data + 1);
    else
        return false;
    return true;
}

static int match_pattern(const struct mesh_pattern *p, const uint8_t *code, size_t len, size_t *column,
                         const mesh_term *term, const mesh_arg *args)
{
    struct match m;
    m.pattern = p;
    m.code_end = code + len;
    m.args = args;
    for (uint32_t i = 0; i < p->count; i++)
        if (!match_fits(code[p->hole[i].at], &args[i]))
            return pattern_reject_argument(p, column, i);
    if (term->len == 0)
        return MESH_ENOMATCH;
    if ((p->flags & ~PATTERN_HAS_TAIL) == 0 && match_try_linear(&m, code, len, term)) {
        for (uint32_t i = 0; i < p->count; i++)
            match_write_capture(&args[i], &m.capture[i]);
        return MESH_OK;
    }
    const uint8_t *t = term->data;
    const uint8_t *end = t + term->len;
    m.next = 0;
    m.error = MESH_OK;
    if (!match_structure(&m, &code, &t, end) || t != end)
        return m.error ? m.error : MESH_ENOMATCH;
    return match_write_staged(&m, column);
}

static int match_general(struct mesh_pattern *site, size_t *column, const mesh_term *term, const char *pattern,
                         const mesh_arg *args, size_t count)
{
    struct program program;
    size_t at = 0;
    int error = pattern_open(&program, site, pattern, &at);
    const struct mesh_pattern *p = program.pattern;
    if (!error && p->flags & PATTERN_HAS_KEY_HOLE)
        error = pattern_reject(&at, p->flag_column);
    if (!error && count != p->count)
        error = pattern_reject(&at, count < p->count ? p->hole[count].column : (uint32_t)strlen(pattern) + 1);
    if (!error)
        error = match_pattern(p, program.code, program.len, &at, term, args);
    if (error == MESH_EINVAL)
        pattern_reject_call(site, pattern, column, at);
    pattern_close(&program);
    return error;
}

int mesh_match_compiled(struct mesh_pattern *site, size_t *column, const mesh_term *term, const char *pattern,
                        const mesh_arg *args, size_t count)
{
    if (__builtin_expect(
            pattern_is_ready(site, pattern) && site->count == count && !(site->flags & PATTERN_HAS_KEY_HOLE), 1)) {
        if (count == 0 && site->flags == 0 && term->len == site->len &&
            match_same_bytes(site->code, term->data, site->len))
            return MESH_OK;
        if (count == 1 && match_small(site, term, args))
            return MESH_OK;
        return match_pattern(site, site->code, site->len, column, term, args);
    }
    return match_general(site, column, term, pattern, args, count);
}

int mesh_match_args(mesh_term term, const char *pattern, const mesh_arg *args, size_t count, size_t *column)
{
    return mesh_match_compiled(NULL, column, &term, pattern, args, count);
}
