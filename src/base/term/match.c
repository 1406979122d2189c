/* mesh_match: matches a term against a compiled pattern, and extracts the values at its placeholders ("holes").
 *
 * There are three tiers. Inline code in mesh/pattern.h rejects most terms by the first byte that differs from the
 * pattern. This file matches terms whose bytes equal the pattern's, apart from the holes. structure.c handles the rest:
 * extra or reordered map keys, list tails, `_` and legacy encodings. Extracted values (captures) are written to the
 * arguments only if the whole pattern matches. */
#include "base/term/match.h"
#include "base/term/block.h"
#include "base/term/fields/fields.h"
#include "base/term/head.h"
#include "base/term/nonfinite.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"

#include <float.h>
#include <math.h>

/* Whether the argument is a valid destination for a placeholder of this kind. */
static inline bool match_fits(uint8_t hole, const mesh_arg *arg)
{
    if (hole <= HOLE_UINT)
        return arg->type >= MESH_ARG_TO_INT8 && arg->type <= MESH_ARG_TO_UINT64 && arg->as.to;
    if (hole == HOLE_TEXT)
        return arg->type == MESH_ARG_TO_CHARS;
    return arg->type == pattern_target_of(hole) && arg->type != MESH_ARG_NONE && arg->as.to;
}

/* Whether a value fits a signed type. MESH_ARG_TO_INT8 to _INT64 must be consecutive, and 1, 2, 4 and 8 bytes wide. */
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

static bool match_capture_integer(struct capture *f, const struct head *h, uint8_t hole, enum mesh_arg_type type)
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

/* Captures a float. It also accepts an integer that a double represents exactly, since JavaScript writes 21.0 as 21. */
static bool match_capture_double(struct capture *f, const struct head *h)
{
    const int64_t exact = (int64_t)1 << DBL_MANT_DIG;
    int64_t number;
    if (h->type == MESH_TYPE_FLOAT)
        return head_double(h, &f->as.f);
    if (h->type == MESH_TYPE_ATOM)
        return nonfinite_read((mesh_bytes){h->data, h->count}, &f->as.f);
    if (h->type != MESH_TYPE_INT || !head_int64(h, &number) || number > exact || number < -exact)
        return false;
    f->as.f = (double)number;
    return true;
}

static OFF_PATH const uint8_t *match_capture_scalar(struct capture *f, const uint8_t *at, const uint8_t *end,
                                                    uint8_t hole, enum mesh_arg_type type)
{
    static const uint8_t expected[HOLE_END] = {
        [HOLE_INT] = MESH_TYPE_INT,       [HOLE_UINT] = MESH_TYPE_INT,  [HOLE_FLOAT] = MESH_TYPE_FLOAT,
        [HOLE_BINARY] = MESH_TYPE_BINARY, [HOLE_ATOM] = MESH_TYPE_ATOM, [HOLE_BOOL] = MESH_TYPE_ATOM,
        [HOLE_PID] = MESH_TYPE_PID,       [HOLE_REF] = MESH_TYPE_REF,   [HOLE_TEXT] = MESH_TYPE_BINARY,
    };
    struct head h;
    if (head_read(at, end, &h) != MESH_OK || (h.type != (enum mesh_type)expected[hole] && hole != HOLE_FLOAT))
        return NULL;
    switch (hole) {
    case HOLE_INT:
    case HOLE_UINT:
        return match_capture_integer(f, &h, hole, type) ? h.next : NULL;
    case HOLE_FLOAT:
        return match_capture_double(f, &h) ? h.next : NULL;
    case HOLE_BINARY:
    case HOLE_TEXT:
        f->as.bytes = (mesh_bytes){h.data, h.count};
        return h.next;
    case HOLE_ATOM:
        return match_capture_atom(f, &h) ? h.next : NULL;
    case HOLE_BOOL:
        return match_capture_bool(f, &h) ? h.next : NULL;
    default:
        return match_capture_identifier(f, at, &h) ? h.next : NULL;
    }
}

/* Inline fast path: captures a scalar in its usual encoding. Returns its size, or 0 for anything else. */
static ON_PATH size_t match_capture_usual(struct capture *f, uint8_t hole, enum mesh_arg_type type, const uint8_t *t,
                                          size_t left)
{
    size_t size = 0;
    if (hole <= HOLE_UINT && mesh_take_int_(t, left, &size, type, hole, &f->as.i))
        return size;
    if (hole <= HOLE_UINT) { /* a large integer, such as a timestamp */
        const bool is_wide = type == MESH_ARG_TO_INT64 || type == MESH_ARG_TO_UINT64;
        if (!is_wide || left < 3 || t[0] != TAG_SMALL_BIG || t[1] > 7 || t[2] != 0 || t[1] > left - 3)
            return 0;
        f->as.i = (int64_t)load_le_part(t + 3, t[1]);
        return 3u + t[1];
    }
    if (hole == HOLE_FLOAT && left >= 9 && t[0] == TAG_NEW_FLOAT) {
        f->as.f = wire_double(t + 1);
        return isfinite(f->as.f) ? 9 : 0;
    }
    if (hole == HOLE_BINARY && left >= 5 && t[0] == TAG_BINARY && load_be32(t + 1) <= left - 5)
        f->as.bytes = (mesh_bytes){t + 5, load_be32(t + 1)};
    else if (hole == HOLE_ATOM && left >= 2 && t[0] == TAG_SMALL_ATOM_UTF8 && t[1] <= left - 2)
        f->as.bytes = (mesh_bytes){t + 2, t[1]};
    else
        return 0;
    return (hole == HOLE_BINARY ? 5 : 2) + f->as.bytes.len;
}

/* The inline body of match_capture: stores the term at t in *f, and returns its end, or NULL if it does not match. */
static ON_PATH const uint8_t *match_capture_here(struct capture *f, uint8_t hole, enum mesh_arg_type type,
                                                 const uint8_t *t, const uint8_t *end)
{
    const size_t size = match_capture_usual(f, hole, type, t, (size_t)(end - t));
    if (size != 0)
        return t + size;
    if (hole != HOLE_TERM && hole != HOLE_STRUCT)
        return match_capture_scalar(f, t, end, hole, type);
    f->end = t;
    if (head_skip_short(&f->end, end) != MESH_OK)
        return NULL;
    f->as.bytes = (mesh_bytes){t, (size_t)(f->end - t)};
    return f->end;
}

const uint8_t *match_capture(struct capture *f, uint8_t hole, enum mesh_arg_type type, const uint8_t *t,
                             const uint8_t *end)
{
    f->rest = false;
    return match_capture_here(f, hole, type, t, end);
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

static ON_PATH void match_write_capture(const mesh_arg *arg, const struct capture *f)
{
    switch (arg->type) {
    case MESH_ARG_TO_INT64:
    case MESH_ARG_TO_UINT64:
        *(int64_t *)arg->as.to = f->as.i;
        break;
    case MESH_ARG_TO_INT32:
    case MESH_ARG_TO_UINT32:
        *(int32_t *)arg->as.to = (int32_t)f->as.i;
        break;
    case MESH_ARG_TO_INT16:
    case MESH_ARG_TO_UINT16:
        *(int16_t *)arg->as.to = (int16_t)f->as.i;
        break;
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
        *(int8_t *)arg->as.to = (int8_t)f->as.i;
    }
}

/* Memory that is allocated for a matched value before any argument is written: a list's tail, or a decoded struct. */
struct match_staged {
    mesh_term rest;
    struct fields_staged fields;
};

static int match_stage(const struct match *m, uint32_t i, size_t *column, union fields_space *space,
                       struct match_staged *staged)
{
    const struct capture *f = &m->capture[i];
    struct fields_fault fault;
    *staged = (struct match_staged){0};
    if (m->args[i].type == MESH_ARG_TO_CHARS)
        return f->as.bytes.len < m->args[i].as.bytes.len && memchr(f->as.bytes.data, '\0', f->as.bytes.len) == NULL
                   ? MESH_OK
                   : MESH_ENOMATCH;
    if (m->args[i].type != MESH_ARG_TO_STRUCT)
        return f->rest ? match_make_rest(f, &staged->rest) : MESH_OK;
    if (fields_check_argument(&m->args[i], true, &fault) != MESH_OK)
        return pattern_reject_argument(m->pattern, column, i);
    return fields_stage(&m->args[i], (mesh_term){f->as.bytes.data, f->as.bytes.len, NULL}, FIELDS_MESSAGE, space,
                        &staged->fields, &fault);
}

/* Writes all matched values to the arguments. List tails and structs are allocated first, so that a failure changes no
 * argument. Structs are overwritten whole, so they go first: another argument may point to a member that the struct's
 * field table does not list. */
static int match_write_staged(const struct match *m, size_t *column)
{
    struct match_staged staged[MESH_PATTERN_MAX_HOLES];
    union fields_space space;
    uint32_t count = 0;
    int error = MESH_OK;
    for (union fields_space *unused = &space; count < m->pattern->count && !error; count++) {
        error = match_stage(m, count, column, unused, &staged[count]);
        unused = staged[count].fields.copy == &space ? NULL : unused;
    }
    for (uint32_t i = 0; i < count; i++)
        if (staged[i].fields.copy)
            fields_settle(&m->args[i], &staged[i].fields, !error);
    for (uint32_t i = 0; i < count; i++) {
        if (error)
            mesh_term_release(&staged[i].rest);
        else if (m->capture[i].rest)
            *(mesh_term *)m->args[i].as.to = staged[i].rest;
        else if (m->args[i].type == MESH_ARG_TO_CHARS)
            bytes_to_text(m->args[i].as.to, m->capture[i].as.bytes);
        else if (m->args[i].type != MESH_ARG_TO_STRUCT)
            match_write_capture(&m->args[i], &m->capture[i]);
    }
    return error;
}

static OFF_PATH int match_by_structure(const struct mesh_pattern *p, const uint8_t *code, size_t len, size_t *column,
                                       const mesh_term *term, const mesh_arg *args)
{
    struct match m; /* not zeroed, because the captures are large */
    m.pattern = p;
    m.code_end = code + len;
    m.args = args;
    m.next = 0;
    m.error = MESH_OK;
    const uint8_t *t = term->data;
    const uint8_t *end = t + term->len;
    if (!match_structure(&m, &code, &t, end) || t != end)
        return m.error ? m.error : MESH_ENOMATCH;
    return match_write_staged(&m, column);
}

/* Matches a term, once the arguments are known to suit their placeholders. The term's first `from` bytes, which lie
 * before the first placeholder, are known to equal the pattern's. */
static ON_PATH int match_checked(const struct mesh_pattern *p, const uint8_t *code, size_t len, size_t *column,
                                 const mesh_term *term, const mesh_arg *args, size_t count, size_t from)
{
    struct capture captures[MESH_PATTERN_MAX_HOLES];
    if (term->len == 0)
        return MESH_ENOMATCH;
    if ((p->flags & ~PATTERN_HAS_TAIL) != 0)
        return match_by_structure(p, code, len, column, term, args);
    const uint8_t *t = term->data + from, *end = term->data + term->len;
    for (size_t i = 0; i < count; i++) {
        const size_t at = p->hole[i].at, run = at - from;
        if (run != 0 && ((size_t)(end - t) < run || !bytes_equal_few(code + from, t, run)))
            return match_by_structure(p, code, len, column, term, args);
        if ((t = match_capture_here(&captures[i], code[at], args[i].type, t + run, end)) == NULL)
            return MESH_ENOMATCH;
        from = at + 1;
    }
    if ((size_t)(end - t) != len - from || (t != end && !bytes_equal_few(code + from, t, len - from)))
        return match_by_structure(p, code, len, column, term, args);
    for (size_t i = 0; i < count; i++)
        match_write_capture(&args[i], &captures[i]);
    return MESH_OK;
}

static OFF_PATH int match_general(struct mesh_pattern *site, size_t *column, const mesh_term *term, const char *pattern,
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
    bool has_text = false; /* ~s takes the slow path, since it must be checked before any argument is written */
    for (uint32_t i = 0; !error && i < count; i++) {
        has_text |= args[i].type == MESH_ARG_TO_CHARS;
        if (!match_fits(program.code[p->hole[i].at], &args[i]))
            error = pattern_reject_argument(p, &at, i);
    }
    if (!error && has_text && term->len > 0)
        error = match_by_structure(p, program.code, program.len, &at, term, args);
    else if (!error)
        error = match_checked(p, program.code, program.len, &at, term, args, count, 0);
    if (error == MESH_EINVAL)
        pattern_reject_call(site, pattern, column, at);
    pattern_close(&program);
    return error;
}

static OFF_PATH int match_cached(const struct mesh_pattern *site, size_t *column, const mesh_term *term, size_t same,
                                 const mesh_arg *args)
{
    const size_t from = same <= site->hole[0].at ? same : 0;
    return site->count == 1 ? match_checked(site, site->code, site->len, column, term, args, 1, from)
                            : match_checked(site, site->code, site->len, column, term, args, site->count, from);
}

/* Runs the fast path of mesh/pattern.h, for unoptimized programs, which do not inline it. */
static ON_PATH int match_short(struct mesh_pattern *site, size_t *column, const mesh_term *term, const char *pattern,
                               const mesh_arg *args, size_t count)
{
    size_t same = SIZE_MAX;
    const int result = mesh_match_short_(site, term->data, term->len, pattern, args, count, &same);
    if (result != MESH_UNDECIDED_)
        return result;
    return same != SIZE_MAX ? match_cached(site, column, term, same, args)
                            : match_general(site, column, term, pattern, args, count);
}

int mesh_match_compiled(struct mesh_pattern *site, size_t *column, const mesh_term *term, const char *pattern,
                        const mesh_arg *args, size_t count)
{
    /* Passing the count as a constant lets the compiler inline each call without its loops. */
    return count == 0   ? match_short(site, column, term, pattern, args, 0)
           : count == 1 ? match_short(site, column, term, pattern, args, 1)
           : count == 2 ? match_short(site, column, term, pattern, args, 2)
                        : match_short(site, column, term, pattern, args, count);
}

int mesh_match_args(mesh_term term, const char *pattern, const mesh_arg *args, size_t count, size_t *column)
{
    return mesh_match_compiled(NULL, column, &term, pattern, args, count);
}
