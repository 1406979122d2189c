/* Reads the usual terms of a struct, by its plan. The bytes may be malformed.
 *
 * As long as a map has its keys as the writer encodes and orders them, one comparison finds each member. From the first
 * other key on, the keys may have any order and encoding, as those from a BEAM or from JSON do.
 *
 * A function that gets a position returns the end of the term that it has read. It returns NULL, having changed
 * nothing, if the term is unusual or wrong. The general reader then reads that one value. */
#include "base/term/fields/plan_read.h"

#include <math.h>
#include <string.h>

#include "base/containers/arena.h"
#include "base/term/fields/read.h"
#include "base/term/text/chunk.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"

enum { FIELDS_HEADER_BYTES = 5 }; /* the size of the header of a binary, a list or a map */

/* ---- Scalars ---- */

/* Reads an integer whose magnitude fits int64_t. With `is_wide`, it reads one that fits uint64_t instead. */
static ON_PATH const uint8_t *fields_take_integer(const uint8_t *p, const uint8_t *end, bool is_wide, int64_t *value)
{
    const ptrdiff_t left = end - p;
    if (left < 2)
        return NULL;
    if (p[0] == TAG_SMALL_INTEGER) {
        *value = p[1];
        return p + 2;
    }
    if (p[0] == TAG_INTEGER && left >= 5) {
        *value = (int32_t)load_be32(p + 1);
        return is_wide && *value < 0 ? NULL : p + 5;
    }
    if (p[0] != TAG_SMALL_BIG || p[1] < 4 || p[1] > 8 || left < 3 + p[1] || p[2] > !is_wide)
        return NULL;
    const uint64_t magnitude = load_le32(p + 3) | (uint64_t)load_le32(p + p[1] - 1) << (8 * p[1] - 32);
    *value = (int64_t)(p[2] != 0 ? 0 - magnitude : magnitude);
    return is_wide || magnitude <= INT64_MAX ? p + 3 + p[1] : NULL;
}

/* Reads a finite float, or an integer that a double holds exactly. */
static ON_PATH const uint8_t *fields_take_double(const uint8_t *p, const uint8_t *end, double *value)
{
    int64_t whole;
    if (__builtin_expect(end - p >= 9 && p[0] == TAG_NEW_FLOAT, 1)) {
        *value = wire_double(p + 1);
        return isfinite(*value) ? p + 9 : NULL;
    }
    if ((p = fields_take_integer(p, end, false, &whole)) == NULL || whole > INT64_C(1) << 53 ||
        whole < -(INT64_C(1) << 53))
        return NULL;
    *value = (double)whole;
    return p;
}

/* Reads the bytes of an atom in any encoding, or of a binary. Only ASCII text means the same in all those encodings. */
static ON_PATH const uint8_t *fields_take_name(const uint8_t *p, const uint8_t *end, mesh_bytes *name)
{
    const ptrdiff_t left = end - p;
    if (left < 3)
        return NULL;
    if (p[0] == TAG_SMALL_ATOM_UTF8 || p[0] == TAG_SMALL_ATOM)
        *name = (mesh_bytes){p + 2, p[1]};
    else if (p[0] == TAG_BINARY && left >= FIELDS_HEADER_BYTES)
        *name = (mesh_bytes){p + FIELDS_HEADER_BYTES, load_be32(p + 1)};
    else if ((p[0] == TAG_ATOM || p[0] == TAG_ATOM_UTF8) && p[1] == 0)
        *name = (mesh_bytes){p + 3, p[2]};
    else
        return NULL;
    p = name->data;
    return name->len <= (size_t)(end - p) ? p + name->len : NULL;
}

static ON_PATH const uint8_t *fields_take_bool(const uint8_t *p, const uint8_t *end, char *at)
{
    mesh_bytes name;
    const uint8_t *next = fields_take_name(p, end, &name);
    if (next == NULL || *p == TAG_BINARY || (name.len != strlen("true") && name.len != strlen("false")))
        return NULL;
    const bool value = name.len == strlen("true");
    if (load_le32(next - 4) != load_le32((const uint8_t *)(value ? "true" : "alse")) || (!value && next[-5] != 'f'))
        return NULL;
    *(bool *)at = value;
    return next;
}

/* Reads a number or a bool. op should be a constant. */
static ON_PATH const uint8_t *fields_take_bounded(enum fields_op op, const uint8_t *p, const uint8_t *end, char *at,
                                                  const struct fields_input *in)
{
    int64_t whole;
    double real;
    switch (op) {
#define FIELDS_TAKE_INTEGER(name, type)                                                                                \
    case name:                                                                                                         \
        if ((p = fields_take_integer(p, end, (name) == FIELDS_OP_U64, &whole)) == NULL ||                              \
            (int64_t)(type)whole != whole)                                                                             \
            return NULL;                                                                                               \
        __builtin_memcpy(at, &(type){(type)whole}, sizeof(type));                                                      \
        return p;
        FIELDS_INTEGER_OPS(FIELDS_TAKE_INTEGER)
    case FIELDS_OP_FLOAT: /* a value that needs rounding is accepted here only in a typed method's term */
        if ((p = fields_take_double(p, end, &real)) == NULL || isinf((float)real) ||
            (islessgreater((double)(float)real, real) && !fields_is_typed(in)))
            return NULL;
        __builtin_memcpy(at, &(float){(float)real}, sizeof(float));
        return p;
    case FIELDS_OP_DOUBLE:
        if ((p = fields_take_double(p, end, &real)) != NULL)
            __builtin_memcpy(at, &real, sizeof real);
        return p;
    default:
        return fields_take_bool(p, end, at);
    }
}

/* Reads a const char * that is shorter than two chunks, without a function call. It applies only if the term and the
 * arena both have that many bytes left. */
static ON_PATH const uint8_t *fields_take_short_text(const uint8_t *p, const uint8_t *end, char *at,
                                                     struct fields_input *in)
{
    const size_t most = 2 * (size_t)CHUNK_BYTES;
    if (end - p < FIELDS_HEADER_BYTES + (ptrdiff_t)most || p[0] != TAG_BINARY)
        return NULL;
    struct arena *arena = *in->memory;
    const size_t len = load_be32(p + 1);
    uint8_t *copy = arena_peek(arena, most);
    if (copy == NULL || in->allocated > MESH_BUF_MAX_BYTES - most)
        return NULL;
    p += FIELDS_HEADER_BYTES;
    size_t clean = chunk_first_set((text_chunk)(chunk_copy(copy, p) == 0));
    if (len >= CHUNK_BYTES && len < most && clean == CHUNK_BYTES)
        clean += chunk_first_set((text_chunk)(chunk_copy(copy + CHUNK_BYTES, p + CHUNK_BYTES) == 0));
    if (clean < len)
        return NULL;
    arena_take_peeked(arena, copy + len + 1);
    in->allocated += len + 1;
    copy[len] = '\0';
    __builtin_memcpy(at, &copy, sizeof copy);
    return p + len;
}

/* Reads a const char *, a mesh_bytes or a char[N]. */
static OFF_PATH const uint8_t *fields_take_string(enum fields_op op, const mesh_field *row, const uint8_t *p,
                                                  const uint8_t *end, char *at, struct fields_input *in)
{
    if (end - p < FIELDS_HEADER_BYTES || p[0] != TAG_BINARY)
        return NULL;
    const size_t len = load_be32(p + 1);
    char *copy = at;
    p += FIELDS_HEADER_BYTES;
    if (len > (size_t)(end - p) || (op != FIELDS_OP_BYTES && memchr(p, '\0', len) != NULL))
        return NULL;
    if (op == FIELDS_OP_CHARS) {
        if (len >= row->size)
            return NULL;
        memset(at, 0, row->size);
    } else {
        if (len >= MESH_BUF_MAX_BYTES - in->allocated || (copy = arena_allocate(in->memory, len + 1)) == NULL)
            return NULL;
        in->allocated += len + 1;
        __builtin_memcpy(at, &copy, sizeof copy);
        if (op == FIELDS_OP_BYTES)
            __builtin_memcpy(at + offsetof(mesh_bytes, len), &len, sizeof len);
    }
    copy_bytes(copy, p, len);
    copy[len] = '\0';
    return p + len;
}

/* Returns the length of the common ASCII prefix of `name` and `text`. `text` ends with a NUL. */
static ON_PATH size_t fields_common_len(mesh_bytes name, const char *text)
{
    size_t i = 0;
    while (i < name.len && (signed char)text[i] > 0 && text[i] == ((const char *)name.data)[i])
        i++;
    return i;
}

static OFF_PATH const uint8_t *fields_take_enum(const mesh_field *row, const uint8_t *p, const uint8_t *end, char *at)
{
    const char *const *names = row->details;
    mesh_bytes name;
    if ((p = fields_take_name(p, end, &name)) == NULL)
        return NULL;
    /* Values up to UINT8_MAX fit a member of any size. */
    for (uint32_t i = 0; i < row->name_count && i <= UINT8_MAX; i++) {
        if (names[i] != NULL && fields_common_len(name, names[i]) == name.len && names[i][name.len] == '\0') {
            fields_store(at, row->size, i);
            return p;
        }
    }
    return NULL;
}

/* Reads a scalar that can be read without a function call. */
static ON_PATH const uint8_t *fields_take_simple(enum fields_op op, const uint8_t *p, const uint8_t *end, char *at,
                                                 struct fields_input *in)
{
    switch (op) {
#define FIELDS_TAKE_ONE(name, type)                                                                                    \
    case name:                                                                                                         \
        return fields_take_bounded(name, p, end, at, in);
        FIELDS_BOUNDED_OPS(FIELDS_TAKE_ONE)
    case FIELDS_OP_TEXT:
        return fields_take_short_text(p, end, at, in);
    case FIELDS_OP_BYTES:
    case FIELDS_OP_CHARS:
    case FIELDS_OP_ENUM:
    case FIELDS_OP_OTHER:
    case FIELDS_OP_STRUCT:
    case FIELDS_OP_ARRAY:
    case FIELDS_OP_END:
        return NULL;
    default:
        __builtin_unreachable();
    }
}

/* Reads a scalar that fields_take_simple could not read. */
static ON_PATH const uint8_t *fields_take_other(enum fields_op op, const mesh_field *row, const uint8_t *p,
                                                const uint8_t *end, char *at, struct fields_input *in)
{
    if (op == FIELDS_OP_TEXT || op == FIELDS_OP_BYTES || op == FIELDS_OP_CHARS)
        return fields_take_string(op, row, p, end, at, in);
    return op == FIELDS_OP_ENUM ? fields_take_enum(row, p, end, at) : NULL;
}

static ON_PATH const uint8_t *fields_take_scalar(enum fields_op op, const mesh_field *row, const uint8_t *p,
                                                 const uint8_t *end, char *at, struct fields_input *in)
{
    const uint8_t *next = fields_take_simple(op, p, end, at, in);
    return next != NULL ? next : fields_take_other(op, row, p, end, at, in);
}

/* ---- Arrays ---- */

/* Reads the integers of a compact list (STRING_EXT), which is how a BEAM sends any list of values below 256. */
static OFF_PATH size_t fields_take_characters(enum fields_op op, char *at, size_t count, mesh_reader *r)
{
    const uint8_t *p = r->at;
    size_t i = 0;
    count = count < r->chars - 1 ? count : r->chars - 1;
    switch (op) {
#define FIELDS_WIDEN_EACH(name, type)                                                                                  \
    case name:                                                                                                         \
        for (; i < count && ((name) != FIELDS_OP_I8 || p[i] <= INT8_MAX); i++)                                         \
            __builtin_memcpy(at + i * sizeof(type), &(type){(type)p[i]}, sizeof(type));                                \
        break;
        FIELDS_INTEGER_OPS(FIELDS_WIDEN_EACH)
    default:
        break;
    }
    r->at += i;
    r->chars -= (uint32_t)i;
    return i;
}

size_t fields_plan_read_scalars(enum fields_op op, const mesh_field *row, char *at, size_t count, mesh_reader *r,
                                struct fields_input *in)
{
    const uint8_t *p = r->at, *const end = r->end, *next;
    size_t i = 0;
    if (r->chars > 0)
        return fields_take_characters(op, at, count, r);
    switch (op) {
#define FIELDS_TAKE_EACH(name, type)                                                                                   \
    case name:                                                                                                         \
        for (; i < count && (next = fields_take_bounded(name, p, end, at + i * sizeof(type), in)) != NULL; i++)        \
            p = next;                                                                                                  \
        break;
        FIELDS_BOUNDED_OPS(FIELDS_TAKE_EACH)
    default:
        for (; i < count && (next = fields_take_scalar(op, row, p, end, at + i * row->size, in)) != NULL; i++)
            p = next;
    }
    r->at = p;
    return i;
}

/* ---- Maps ---- */

/* Whether a member is an array or a struct, and the term at p is a list or a map. */
static ON_PATH bool fields_is_container(const struct fields_step *s, const uint8_t *p, const uint8_t *end)
{
    return s->op >= FIELDS_OP_STRUCT && p != end &&
           (*p == TAG_MAP || *p == TAG_LIST || *p == TAG_NIL || *p == TAG_STRING);
}

static int fields_take_container(const struct fields_plan *plan, const struct fields_step *s, char *object,
                                 mesh_reader *r, struct fields_input *in, struct fields_fault *fault)
{
    const int error = s->op == FIELDS_OP_ARRAY ? fields_read_array(s, plan->table, s->row, object, r, in, fault)
                                               : fields_plan_read(s->nested, object + s->offset, r, NULL, in, fault);
    return error == MESH_OK ? MESH_OK : fields_fail_in(fault, error, s->row->name);
}

/* Whether the step's key is at p. A key has three bytes or more, and a map's header is before it, so eight bytes that
 * end with it can be read. */
static ON_PATH bool fields_is_at_key(const struct fields_step *s, const uint8_t *p, const uint8_t *end)
{
    const size_t len = s->key_len;
    if (__builtin_expect(len >= (size_t)(end - p) || (load_le64(p + len - 8) & s->tail_mask) != s->tail, 0))
        return false;
    for (size_t i = 8; i < len; i += 8)
        if (load_le64(p + i - 8) != load_le64(s->key + i - 8))
            return false;
    return true;
}

/* Returns the readable step with this name, which is a map's key, or NULL. The search begins at the step `s`. */
static ON_PATH const struct fields_step *fields_find_step(const struct fields_plan *plan, const struct fields_step *s,
                                                          mesh_bytes name)
{
    const uint8_t *text = name.data;
    if (name.len == 0)
        return NULL;
    const uint64_t mask = name.len >= 8 ? UINT64_MAX : UINT64_MAX << (64 - 8 * name.len);
    const uint64_t tail = load_le64(text + name.len - 8) & mask;
    for (const struct fields_step *from = s, *last = plan->steps + plan->count;;) {
        if ((s->tail & mask) == tail && s->key_len == name.len + 2 && s->is_readable &&
            (name.len <= 8 || bytes_equal_few(text, s->key + 2, name.len)))
            return s;
        if ((s = s == last ? plan->steps : s + 1) == from)
            return NULL;
    }
}

/* Skips the value of the key __struct__, which names the module of an Elixir struct. The general reader does the same,
 * unless it keeps unknown fields, has a row of that name, or must decide whether a reply has any known field. */
static OFF_PATH const uint8_t *fields_skip_module(const struct fields_map *map, const uint8_t *key, mesh_bytes name,
                                                  const uint8_t *end)
{
    if (*key == TAG_BINARY || !bytes_equal_text(name, "__struct__") || map->rest != NULL || map->plan->names_module)
        return NULL;
    return fields_take_name((const uint8_t *)name.data + name.len, end, &name);
}

int fields_plan_read_pairs(struct fields_map *map, mesh_reader *r, uint32_t *left, struct fields_fault *fault)
{
    const struct fields_plan *plan = map->plan;
    const struct fields_step *s, *expected = plan->steps;
    const uint8_t *p = r->at, *const end = r->end, *value, *next;
    char *object = map->object;
    uint32_t pairs = *left;
    for (mesh_bytes name; pairs > 0 && (value = fields_take_name(p, end, &name)) != NULL; pairs--, p = next) {
        if ((s = fields_find_step(plan, expected, name)) == NULL) {
            if ((pairs == 1 && map->in->source == FIELDS_REPLY) ||
                (next = fields_skip_module(map, p, name, end)) == NULL)
                break;
            continue;
        }
        if (fields_has_seen(map, s->index))
            break;
        if ((next = fields_take_scalar(s->op, s->row, value, end, object + s->offset, map->in)) == NULL) {
            if (!fields_is_container(s, value, end))
                break;
            r->at = value;
            const int error = fields_take_container(plan, s, object, r, map->in, fault);
            if (error != MESH_OK)
                return error;
            next = r->at;
        }
        fields_note_seen(map, s->index);
        expected = s + 1;
    }
    r->at = p;
    *left = pairs;
    return MESH_OK;
}

/* The state of reading adjacent structs. */
struct fields_run {
    const struct fields_plan *plan;
    struct fields_input *in;
    const uint8_t *end;
    size_t size; /* the size of each struct, which a table that names no member cannot tell */
    size_t left; /* the number of structs left, including the current one, which the fields below describe */
    char *object;
    const uint8_t *header;          /* the header of the current struct's map */
    const struct fields_step *stop; /* the step at which that map ends, if its keys are in order */
    ptrdiff_t least; /* the fewest bytes that a map with as many pairs takes; PTRDIFF_MAX if it has extra pairs */
};

/* A member, and the position of its key. */
struct fields_place {
    const struct fields_step *step;
    const uint8_t *key;
};

/* Reads members in the order of the plan, and continues into the following structs. It stops at the first member that
 * needs a function call; without calls, all variables stay in registers. */
static OFF_PATH PATH_ENTRY struct fields_place fields_take_members(struct fields_place from, struct fields_run *run)
{
    const struct fields_step *s = from.step;
    const uint8_t *p = from.key, *const end = run->end, *next;
    for (char *object = run->object;; run->left--) {
        for (; s != run->stop; s++, p = next)
            if (!fields_is_at_key(s, p, end) ||
                (next = fields_take_simple(s->op, p + s->key_len, end, object + s->offset, run->in)) == NULL)
                return (struct fields_place){s, p};
        if (run->left == 1 || end - p < run->least || *p != TAG_MAP || load_le32(p + 1) != load_le32(run->header + 1))
            return (struct fields_place){s, p};
        run->object = object += run->size;
        run->header = p;
        p += FIELDS_HEADER_BYTES;
        s = run->plan->steps;
    }
}

/* Reads the map at r->at, and perhaps some that follow. The current struct is then the last of them. */
static ON_PATH int fields_take_maps(struct fields_run *run, mesh_reader *r, mesh_term *rest, struct fields_fault *fault)
{
    const struct fields_plan *plan = run->plan;
    const uint32_t pairs = load_be32(r->at + 1);
    struct fields_place at = {plan->steps, r->at + FIELDS_HEADER_BYTES};
    run->header = r->at;
    run->least = pairs <= plan->count ? FIELDS_HEADER_BYTES + 2 * (ptrdiff_t)pairs : PTRDIFF_MAX;
    run->stop = plan->steps + min_u64(pairs, plan->count);
    while ((at = fields_take_members(at, run)).step != run->stop && fields_is_at_key(at.step, at.key, run->end)) {
        const struct fields_step *s = at.step;
        r->at = at.key + s->key_len;
        if (fields_is_container(s, r->at, run->end)) {
            const int error = fields_take_container(plan, s, run->object, r, run->in, fault);
            if (error != MESH_OK)
                return error;
        } else if ((r->at = fields_take_other(s->op, s->row, r->at, run->end, run->object + s->offset, run->in)) ==
                   NULL) {
            break;
        }
        at = (struct fields_place){s + 1, r->at};
    }
    r->at = at.key;
    if (at.step == run->stop && pairs <= plan->count)
        return MESH_OK;
    return fields_resume_struct(plan, run->object, run->header, (uint32_t)(at.step - plan->steps), r, rest, run->in,
                                fault);
}

static ON_PATH int fields_take_structs(struct fields_run *run, mesh_reader *r, mesh_term *rest,
                                       struct fields_fault *fault)
{
    const struct fields_plan *plan = run->plan;
    const ptrdiff_t left = r->end - r->at - FIELDS_HEADER_BYTES;
    if (plan->is_bare)
        return fields_read_array(plan->steps, plan->table, plan->table, run->object, r, run->in, fault);
    if (r->chars > 0 || left < 0 || *r->at != TAG_MAP || 2 * (ptrdiff_t)load_be32(r->at + 1) > left)
        return fields_read_struct(plan, plan->table, run->object, r, rest, run->in, fault);
    return fields_take_maps(run, r, rest, fault);
}

int fields_plan_read(const struct fields_plan *plan, void *object, mesh_reader *r, mesh_term *rest,
                     struct fields_input *in, struct fields_fault *fault)
{
    struct fields_run run = {.plan = plan, .in = in, .end = r->end, .left = 1, .object = object};
    return fields_take_structs(&run, r, rest, fault);
}

int fields_plan_read_structs(const struct fields_plan *plan, void *first, size_t size, size_t count, mesh_reader *r,
                             struct fields_input *in, struct fields_fault *fault)
{
    struct fields_run run = {.plan = plan, .in = in, .end = r->end, .size = size, .left = count, .object = first};
    for (; run.left > 0; run.left--, run.object += size) {
        const int error = fields_take_structs(&run, r, NULL, fault);
        if (error != MESH_OK)
            return fields_fail_at(fault, error, count - run.left);
    }
    return MESH_OK;
}
