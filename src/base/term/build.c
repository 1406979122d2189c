/* mesh_build: encodes a term from a compiled pattern, by copying the pattern's bytes and filling each placeholder
 * ("hole") with an argument.
 *
 * In general a first pass validates the arguments and sums their sizes, so the second writes without bounds checks.
 * Copies move 16 bytes at a time and may overrun their end; source and destination are padded for that. */
#include <math.h>

#include "base/term/fields/method.h"
#include "base/term/fields/plan.h"
#include "base/term/head.h"
#include "base/term/local_buf.h"
#include "base/term/nonfinite.h"
#include "base/term/pattern.h"
#include "base/term/sort.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"

#define BUILD_SLACK 16

/* An internal argument type: a struct argument (~m) that has already been encoded. as.bytes holds the resulting map. */
#define BUILD_ARG_ENCODED ((enum mesh_arg_type)(MESH_ARG_MESSAGE + 1))

static inline uint8_t *build_copy(uint8_t *to, const uint8_t *from, size_t len)
{
    memcpy(to, from, BUILD_SLACK);
    for (size_t i = BUILD_SLACK; __builtin_expect(i < len, 0); i += BUILD_SLACK)
        memcpy(to + i, from + i, BUILD_SLACK);
    return to + len;
}

/* Gets the bytes of an argument for the placeholder ~b, ~s or ~a. Returns false if it has the wrong type. */
static inline bool build_text_of(uint8_t hole, const mesh_arg *arg, mesh_bytes *out)
{
    if (arg->type == MESH_ARG_BYTES && hole != HOLE_TEXT) {
        *out = arg->as.bytes;
        return true;
    }
    if (arg->type == MESH_ARG_TEXT && hole != HOLE_BINARY && arg->as.text) {
        *out = mesh_str(arg->as.text);
        return true;
    }
    return false;
}

/* An upper bound on the encoded size of a pid or reference: its header, the node's name, and six 32-bit words. */
#define IDENTIFIER_MAX (3 + 3 + 255 + 24)

static bool build_is_node_name(const char *node, size_t size)
{
    const char *end = memchr(node, '\0', size);
    return end && head_is_atom_name((mesh_bytes){node, (size_t)(end - node)});
}

static bool build_is_ref(const mesh_ref *ref)
{
    return ref->count >= 1 && ref->count <= 5 && build_is_node_name(ref->node, sizeof ref->node);
}

static bool build_fits_identifier(uint8_t hole, const mesh_arg *arg)
{
    if (hole == HOLE_PID) {
        const mesh_pid *pid = arg->as.from;
        return (arg->type == MESH_ARG_PID || arg->type == MESH_ARG_TO_PID) && pid &&
               build_is_node_name(pid->node, sizeof pid->node);
    }
    const mesh_ref *ref = arg->as.from;
    return (arg->type == MESH_ARG_REF || arg->type == MESH_ARG_TO_REF) && ref && build_is_ref(ref);
}

/* Returns an upper bound of the argument's encoded size, or 0 if the argument does not suit its placeholder. */
static ON_PATH size_t build_size_of(uint8_t hole, const mesh_arg *arg)
{
    mesh_bytes text;
    switch (hole) {
    case HOLE_INT:
        return arg->type == MESH_ARG_INT || arg->type == MESH_ARG_UINT ? WIRE_INT_MAX : 0;
    case HOLE_UINT:
        return (arg->type == MESH_ARG_INT && arg->as.i >= 0) || arg->type == MESH_ARG_UINT ? WIRE_INT_MAX : 0;
    case HOLE_FLOAT:
        return arg->type == MESH_ARG_DOUBLE ? NONFINITE_TERM_BYTES : 0;
    case HOLE_BOOL:
        return arg->type == MESH_ARG_BOOL || arg->type == MESH_ARG_INT ? 7 : 0;
    case HOLE_BINARY:
    case HOLE_TEXT:
        return build_text_of(hole, arg, &text) && text.len <= MESH_BUF_MAX_BYTES ? 5 + text.len : 0;
    case HOLE_ATOM:
        return build_text_of(hole, arg, &text) && head_is_atom_name(text) ? 3 + text.len : 0;
    case HOLE_TERM:
        return arg->type == MESH_ARG_TERM && arg->as.bytes.len <= MESH_BUF_MAX_BYTES ? arg->as.bytes.len : 0;
    case HOLE_STRUCT:
        return arg->type == BUILD_ARG_ENCODED ? arg->as.bytes.len : 0;
    default:
        return build_fits_identifier(hole, arg) ? IDENTIFIER_MAX : 0;
    }
}

static uint8_t *build_write_atom(uint8_t *p, mesh_bytes name)
{
    if (name.len <= 255) {
        p[0] = TAG_SMALL_ATOM_UTF8;
        p[1] = (uint8_t)name.len;
        return bytes_put(p + 2, name.data, name.len);
    }
    p[0] = TAG_ATOM_UTF8;
    store_be16(p + 1, (uint16_t)name.len);
    return bytes_put(p + 3, name.data, name.len);
}

static uint8_t *build_write_pid(uint8_t *p, const mesh_pid *pid)
{
    *p = TAG_NEW_PID;
    p = build_write_atom(p + 1, mesh_str(pid->node));
    store_be32(p, (uint32_t)pid->number);
    store_be32(p + 4, (uint32_t)(pid->number >> 32));
    store_be32(p + 8, pid->creation);
    return p + 12;
}

static uint8_t *build_write_ref(uint8_t *p, const mesh_ref *ref)
{
    *p = TAG_NEWER_REFERENCE;
    store_be16(p + 1, (uint16_t)ref->count);
    p = build_write_atom(p + 3, mesh_str(ref->node));
    store_be32(p, ref->creation);
    for (size_t i = 0; i < ref->count; i++)
        store_be32(p + 4 + 4 * i, ref->words[i]);
    return p + 4 + 4 * (size_t)ref->count;
}

int mesh_put_pid(mesh_buf *buf, const mesh_pid *pid)
{
    uint8_t bytes[IDENTIFIER_MAX];
    if (!build_is_node_name(pid->node, sizeof pid->node))
        return MESH_EINVAL;
    return mesh_buf_append(buf, bytes, (size_t)(build_write_pid(bytes, pid) - bytes));
}

int mesh_put_ref(mesh_buf *buf, const mesh_ref *ref)
{
    uint8_t bytes[IDENTIFIER_MAX];
    if (!build_is_ref(ref))
        return MESH_EINVAL;
    return mesh_buf_append(buf, bytes, (size_t)(build_write_ref(bytes, ref) - bytes));
}

static ON_PATH uint8_t *build_write_hole(uint8_t *p, uint8_t hole, const mesh_arg *arg)
{
    mesh_bytes text = {NULL, 0};
    switch (hole) {
    case HOLE_INT:
    case HOLE_UINT:
        return arg->type == MESH_ARG_INT ? wire_put_int(p, arg->as.i) : wire_put_uint(p, arg->as.u);
    case HOLE_FLOAT:
        if (__builtin_expect(!isfinite(arg->as.f), 0))
            return build_write_atom(p, nonfinite_name(arg->as.f));
        p[0] = TAG_NEW_FLOAT;
        wire_put_double(p + 1, arg->as.f);
        return p + 9;
    case HOLE_BOOL:
        return build_write_atom(p, mesh_str(arg->as.i ? "true" : "false"));
    case HOLE_BINARY:
    case HOLE_TEXT:
        build_text_of(hole, arg, &text);
        p[0] = TAG_BINARY;
        store_be32(p + 1, (uint32_t)text.len);
        return bytes_put(p + 5, text.data, text.len);
    case HOLE_ATOM:
        build_text_of(hole, arg, &text);
        return build_write_atom(p, text);
    case HOLE_TERM:
    case HOLE_STRUCT:
        return bytes_put(p, arg->as.bytes.data, arg->as.bytes.len);
    case HOLE_PID:
        return build_write_pid(p, arg->as.from);
    default:
        return build_write_ref(p, arg->as.from);
    }
}

/* Encodes a term from a compiled pattern. args has one element for each placeholder ("hole"). */
static OFF_PATH int build_term(const struct mesh_pattern *p, const uint8_t *code, size_t len, size_t *column,
                               mesh_buf *buf, const mesh_arg *args)
{
    size_t need = len + BUILD_SLACK;
    bool sound = true;
    mesh_buf_clear(buf);
    for (uint32_t i = 0; i < p->count; i++) {
        uint8_t hole = code[p->hole[i].at];
        size_t size = build_size_of(hole, &args[i]);
        if (size == 0)
            return pattern_reject_argument(p, column, i);
        sound = sound && hole != HOLE_TERM; /* its argument is copied unvalidated */
        need += size;
    }
    if (need > buf->cap) {
        int error = mesh_buf_reserve(buf, need);
        if (error)
            return error;
    }
    uint8_t *to = buf->data;
    size_t from = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        size_t at = p->hole[i].at;
        to = build_copy(to, code + from, at - from);
        to = build_write_hole(to, code[at], &args[i]);
        from = at + 1;
    }
    to = build_copy(to, code + from, len - from);
    buf->len = (size_t)(to - buf->data);
    buf->sound = sound ? buf->len : 0;
    return MESH_OK;
}

/* Builds a term that has struct arguments (~m). Their sizes are not known in advance, so they are encoded first. */
__attribute__((noinline)) static int build_with_structs(const struct mesh_pattern *p, const uint8_t *code, size_t len,
                                                        size_t *column, mesh_buf *buf, const mesh_arg *args)
{
    mesh_arg encoded[MESH_PATTERN_MAX_HOLES];
    struct fields_fault fault;
    int error = MESH_OK;
    /* Each level of the pattern takes two bytes, so a short pattern cannot nest the structs too deeply. */
    bool is_sound = len < MESH_TERM_MAX_DEPTH;
    LOCAL_BUF(maps);
    for (uint32_t i = 0; i < p->count && !error; i++) {
        const size_t start = maps.len;
        encoded[i] = args[i];
        if (code[p->hole[i].at] != HOLE_STRUCT)
            continue;
        error = fields_check_argument(&args[i], false, &fault);
        const struct fields_plan *plan = !error ? fields_plan_of(args[i].as.object.fields) : NULL;
        if (!error)
            error =
                fields_write_by(plan, args[i].as.object.fields, args[i].as.object.data, (mesh_term){0}, &maps, &fault);
        is_sound = is_sound && fields_plan_is_sound(plan, len + maps.len);
        if (error == MESH_EINVAL)
            error = pattern_reject_argument(p, column, i);
        encoded[i] = (mesh_arg){.type = BUILD_ARG_ENCODED, .as.bytes.len = maps.len - start};
    }
    const uint8_t *map = maps.data;
    for (uint32_t i = 0; i < p->count && !error; i++) {
        if (code[p->hole[i].at] == HOLE_STRUCT) {
            encoded[i].as.bytes.data = map;
            map += encoded[i].as.bytes.len;
        }
    }
    if (!error)
        error = build_term(p, code, len, column, buf, encoded);
    if (!is_sound)
        buf->sound = 0;
    return error;
}

/* Rejects a built term that has duplicate map keys, which is possible if a key contains a placeholder. */
static int build_check_keys(const struct mesh_pattern *p, size_t *column, mesh_buf *buf)
{
    const mesh_limits none = {MESH_BUF_MAX_BYTES, 0, UINT32_MAX};
    int error = mesh_term_check(buf->data, buf->len, &none, NULL);
    return error == MESH_EBADTERM ? pattern_reject(column, p->flag_column) : error;
}

static OFF_PATH int build_message(mesh_buf *buf, const mesh_frame_ *frame)
{
    struct fields_fault fault;
    if (buf->data == NULL)
        mesh_buf_init(buf);
    const int error = method_write_message(frame, buf, &fault);
    if (error)
        mesh_buf_clear(buf);
    return error;
}

static OFF_PATH int build_general(struct mesh_pattern *site, size_t *column, mesh_buf *buf, const char *pattern,
                                  const mesh_arg *args, size_t count)
{
    struct program program;
    size_t at = 0;
    int error = pattern_open(&program, site, pattern, &at);
    const struct mesh_pattern *p = program.pattern;
    if (!error && p->flags & PATTERN_HAS_ANY)
        error = pattern_reject(&at, p->flag_column);
    if (!error && count != p->count)
        error = pattern_reject(&at, count < p->count ? p->hole[count].column : (uint32_t)strlen(pattern) + 1);
    if (!error)
        error = p->flags & PATTERN_HAS_STRUCT ? build_with_structs(p, program.code, program.len, &at, buf, args)
                                              : build_term(p, program.code, program.len, &at, buf, args);
    if (!error && p->flags & PATTERN_HAS_TAIL)
        error = list_join(buf);
    if (!error && p->flags & PATTERN_HAS_KEY_HOLE)
        error = build_check_keys(p, &at, buf);
    if (error == MESH_EINVAL)
        pattern_reject_call(site, pattern, column, at);
    if (error)
        mesh_buf_clear(buf);
    pattern_close(&program);
    return error;
}

/* Whether the placeholder is for an integer, and its argument is from 0 to INT32_MAX. */
static inline bool build_is_usual_int(uint8_t hole, const mesh_arg *arg)
{
    return hole <= HOLE_UINT && (arg->type == MESH_ARG_INT || arg->type == MESH_ARG_UINT) && arg->as.u <= INT32_MAX;
}

/* One-pass build, for a pattern that is constant bytes followed only by placeholders. buf has room for those bytes. */
static OFF_PATH int build_flat(const struct mesh_pattern *site, size_t *column, mesh_buf *buf, const mesh_arg *args)
{
    const uint8_t *hole = site->code + site->holes_at, *last = site->code + site->len, *end = buf->data + buf->cap;
    uint8_t *to = build_copy(buf->data, site->code, site->holes_at);
    bool sound = true;
    for (const mesh_arg *arg = args; hole != last; hole++, arg++) {
        if (__builtin_expect(build_is_usual_int(*hole, arg) && end - to >= WIRE_INT_MAX, 1)) {
            to = wire_put_int(to, arg->as.i);
            continue;
        }
        const size_t size = build_size_of(*hole, arg);
        if (size == 0 || size > (size_t)(end - to))
            return build_term(site, site->code, site->len, column, buf, args);
        sound = sound && *hole != HOLE_TERM;
        to = build_write_hole(to, *hole, arg);
    }
    buf->len = (size_t)(to - buf->data);
    buf->sound = sound ? buf->len : 0;
    return MESH_OK;
}

int mesh_build_compiled(struct mesh_pattern *site, size_t *column, mesh_buf *buf, const char *pattern,
                        const mesh_arg *args, size_t count)
{
    if (!pattern_is_ready(site, pattern) || site->count != count)
        return count == 1 && args->type == MESH_ARG_MESSAGE ? build_message(buf, args->as.from)
                                                            : build_general(site, column, buf, pattern, args, count);
    const size_t at = site->holes_at;
    if (at > sizeof buf->local - BUILD_SLACK || buf->cap < sizeof buf->local)
        return site->flags == 0 ? build_term(site, site->code, site->len, column, buf, args)
                                : build_general(site, column, buf, pattern, args, count);
    /* Fast path, without a stack frame, for the most common messages: a constant, followed by at most one integer. */
    if (count > 1 || (count == 1 && !build_is_usual_int(site->code[at], args)))
        return build_flat(site, column, buf, args);
    const int64_t value = count == 0 ? 0 : args->as.i;
    uint8_t *to = build_copy(buf->data, site->code, at);
    buf->len = buf->sound = (size_t)((count == 0 ? to : wire_put_int(to, value)) - buf->data);
    return MESH_OK;
}

int mesh_build_args(mesh_buf *buf, const char *pattern, const mesh_arg *args, size_t count, size_t *column)
{
    return mesh_build_compiled(NULL, column, buf, pattern, args, count);
}
