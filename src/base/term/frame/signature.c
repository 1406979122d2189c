/* Compiles signatures, which may come from a peer, and keeps the program's table of types.
 *
 * The table has open addressing, and a type's number is its place. Types are never removed, so no lock is needed. The
 * parser recurses over the signature, at most FRAME_TYPE_DEPTH deep. */
#include "base/term/frame/signature.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/frame/frame.h"
#include "base/term/nonfinite.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"

enum {
    SIGNATURE_STEPS_PER_CHAR = 2, /* the worst case is "o", which adds its own step and the end of its element */
    SIGNATURE_TEXT_PER_CHAR = 3,  /* the worst case is "{}", which adds the five bytes of a map's header */
    SIGNATURE_LIST_BYTES = 6,     /* the size of a list's header and tail in a term */
};

/* Release and acquire order a type's content before its address. The count only bounds the table, and is relaxed. */
static _Atomic(const struct frame_type *) signature_types[FRAME_NUMBER_MAX];
static atomic_uint signature_count;

/* ---- Parsing. The functions return false if the signature is invalid ---- */

struct signature_parser {
    const char *at, *end;
    struct frame_step *steps;
    uint8_t *texts;
    size_t step_count, text_len;
    size_t text_used; /* the bytes of `texts` that belong to a step; the next step gets the rest */
    uint64_t ratio;   /* the most bytes of the term for each byte that a list's element takes in the frame */
};

/* The size of a sequence of values, without the content of its binaries and lists: at most `term` bytes as a term, and
 * at least `frame` bytes in a frame. */
struct signature_cost {
    uint64_t term, frame;
};

static bool signature_parse_type(struct signature_parser *p, unsigned depth, struct signature_cost *cost);

static bool signature_take(struct signature_parser *p, char wanted)
{
    const bool is_next = p->at < p->end && *p->at == wanted;
    p->at += is_next;
    return is_next;
}

static struct frame_step *signature_add_step(struct signature_parser *p, enum frame_step_kind kind, uint8_t size,
                                             struct signature_cost *cost)
{
    struct frame_step *step = &p->steps[p->step_count++];
    *step = (struct frame_step){.kind = (uint8_t)kind,
                                .size = size,
                                .span = 1,
                                .text_at = (uint16_t)p->text_used,
                                .text_len = (uint16_t)(p->text_len - p->text_used)};
    p->text_used = p->text_len;
    cost->term += step->text_len;
    cost->frame += size;
    return step;
}

static uint8_t *signature_add_text(struct signature_parser *p, size_t len)
{
    p->text_len += len;
    return p->texts + p->text_len - len;
}

/* Adds a name as an atom, and sets *name to its text in the signature. */
static bool signature_parse_name(struct signature_parser *p, mesh_bytes *name)
{
    if (!signature_take(p, '\''))
        return false;
    const char *first = p->at;
    while (p->at < p->end && *p->at >= ' ' && *p->at <= '~' && *p->at != '\'')
        p->at++;
    *name = (mesh_bytes){first, (size_t)(p->at - first)};
    if (name->len > MESH_ATOM_MAX_CHARS || !signature_take(p, '\''))
        return false;
    uint8_t *atom = signature_add_text(p, 2 + name->len);
    atom[0] = TAG_SMALL_ATOM_UTF8;
    atom[1] = (uint8_t)name->len;
    bytes_put(atom + 2, name->data, name->len);
    return true;
}

/* Whether a name in a struct or an enum repeats an earlier one. It searches the top level of the parsed text from `at`
 * up to that name. */
static bool signature_repeats(const char *at, mesh_bytes name)
{
    for (unsigned depth = 0; at + 1 < (const char *)name.data; at++) {
        if (*at == '\'') {
            const char *first = ++at;
            while (*at != '\'')
                at++;
            if (depth == 0 && bytes_equal(name, (mesh_bytes){first, (size_t)(at - first)}))
                return true;
        } else if (*at == '{' || *at == '(') {
            depth++;
        } else if (*at == '}' || *at == ')') {
            depth--;
        }
    }
    return false;
}

static bool signature_parse_enum(struct signature_parser *p, struct signature_cost *cost)
{
    struct frame_step *step = signature_add_step(p, FRAME_STEP_ENUM, sizeof(uint32_t), cost);
    const char *names = p->at + 1;
    uint64_t longest = 0;
    if (!signature_take(p, '('))
        return false;
    for (mesh_bytes name; !signature_take(p, ')'); step->count++, step->span++) {
        if (!signature_take(p, '-') && (!signature_parse_name(p, &name) || signature_repeats(names, name)))
            return false;
        longest = max_u64(longest, signature_add_step(p, FRAME_STEP_END, 0, &(struct signature_cost){0})->text_len);
    }
    cost->term += longest;
    return true;
}

static bool signature_parse_struct(struct signature_parser *p, unsigned depth, struct signature_cost *cost)
{
    const char *members = p->at;
    uint8_t *header = signature_add_text(p, 1 + sizeof(uint32_t));
    uint32_t pairs = 0;
    for (mesh_bytes name; !signature_take(p, '}'); pairs++)
        if (!signature_parse_name(p, &name) || signature_repeats(members, name) ||
            !signature_parse_type(p, depth, cost))
            return false;
    header[0] = TAG_MAP;
    store_be32(header + 1, pairs);
    return true;
}

/* Parses the elements of a tuple, up to its ")". `header` is that of a small tuple, whose arity it raises. */
static bool signature_parse_elements(struct signature_parser *p, uint8_t *header, unsigned depth,
                                     struct signature_cost *cost)
{
    for (; !signature_take(p, ')'); header[1]++)
        if (header[1] == UINT8_MAX || !signature_parse_type(p, depth, cost))
            return false;
    return true;
}

static uint8_t *signature_add_tuple(struct signature_parser *p, uint8_t arity)
{
    return memcpy(signature_add_text(p, 2), (uint8_t[]){TAG_SMALL_TUPLE, arity}, 2);
}

/* Parses the type inside a list, an array or an optional, whose step is the latest. */
static bool signature_parse_inner(struct signature_parser *p, unsigned depth, struct signature_cost *inner)
{
    struct frame_step *step = &p->steps[p->step_count - 1];
    *inner = (struct signature_cost){0};
    if (!signature_parse_type(p, depth, inner))
        return false;
    step->span = (uint16_t)(signature_add_step(p, FRAME_STEP_END, 0, inner) + 1 - step);
    return step->kind == FRAME_STEP_OPTIONAL || inner->frame > 0;
}

static bool signature_parse_list(struct signature_parser *p, unsigned depth, struct signature_cost *cost)
{
    struct signature_cost element;
    signature_add_step(p, FRAME_STEP_LIST, sizeof(uint32_t), cost);
    if (!signature_parse_inner(p, depth, &element))
        return false;
    p->ratio = max_u64(p->ratio, (element.term + element.frame - 1) / element.frame);
    cost->term += SIGNATURE_LIST_BYTES;
    return signature_take(p, ']');
}

static bool signature_parse_array(struct signature_parser *p, unsigned depth, struct signature_cost *cost)
{
    struct signature_cost element;
    uint64_t count = 0;
    if (signature_take(p, '0'))
        return false;
    while (p->at < p->end && *p->at >= '0' && *p->at <= '9' && count <= MESH_TERM_MAX_ELEMENTS)
        count = 10 * count + (uint64_t)(*p->at++ - '0');
    signature_add_step(p, FRAME_STEP_ARRAY, 0, cost)->count = (uint32_t)count;
    if (count == 0 || count > MESH_TERM_MAX_ELEMENTS || !signature_parse_inner(p, depth, &element))
        return false;
    cost->term += SIGNATURE_LIST_BYTES + count * element.term;
    cost->frame += count * element.frame;
    return cost->term <= MESH_TERM_MAX_BYTES;
}

static bool signature_parse_optional(struct signature_parser *p, unsigned depth, struct signature_cost *cost)
{
    struct signature_cost value;
    signature_add_step(p, FRAME_STEP_OPTIONAL, 1, cost);
    const bool is_valid = signature_parse_inner(p, depth, &value);
    cost->term += max_u64(value.term, sizeof "nil" + 1);
    return is_valid;
}

static bool signature_parse_scalar(struct signature_parser *p, char letter, struct signature_cost *cost)
{
    static const struct {
        char letter;
        uint8_t kind, size, term_bytes;
    } scalars[] = {{'c', FRAME_STEP_INT, 1, 5},
                   {'s', FRAME_STEP_INT, 2, 5},
                   {'i', FRAME_STEP_INT, 4, 5},
                   {'l', FRAME_STEP_INT, 8, WIRE_INT_MAX},
                   {'C', FRAME_STEP_UINT, 1, 2},
                   {'S', FRAME_STEP_UINT, 2, 5},
                   {'I', FRAME_STEP_UINT, 4, 7},
                   {'L', FRAME_STEP_UINT, 8, WIRE_INT_MAX},
                   {'f', FRAME_STEP_FLOAT, 4, NONFINITE_TERM_BYTES},
                   {'d', FRAME_STEP_FLOAT, 8, NONFINITE_TERM_BYTES},
                   {'?', FRAME_STEP_BOOL, 1, sizeof "false" + 1},
                   {'b', FRAME_STEP_BINARY, 5, 5},
                   {'t', FRAME_STEP_TERM, 5, 0}};
    for (size_t i = 0; i < sizeof scalars / sizeof *scalars; i++) {
        if (scalars[i].letter == letter) {
            signature_add_step(p, scalars[i].kind, scalars[i].size, cost);
            cost->term += scalars[i].term_bytes;
            return true;
        }
    }
    return false;
}

static bool signature_parse_type(struct signature_parser *p, unsigned depth, struct signature_cost *cost)
{
    if (p->at == p->end || depth++ == FRAME_TYPE_DEPTH)
        return false;
    const char letter = *p->at++;
    switch (letter) {
    case 'e':
        return signature_parse_enum(p, cost);
    case '{':
        return signature_parse_struct(p, depth, cost);
    case '(':
        return signature_parse_elements(p, signature_add_tuple(p, 0), depth, cost);
    case '[':
        return signature_parse_list(p, depth, cost);
    case '*':
        return signature_parse_array(p, depth, cost);
    case 'o':
        return signature_parse_optional(p, depth, cost);
    default:
        return signature_parse_scalar(p, letter, cost);
    }
}

/* Ends the part whose first step has this index. */
static bool signature_end_part(struct signature_parser *p, size_t first, struct signature_cost cost,
                               struct frame_part *part)
{
    signature_add_step(p, FRAME_STEP_END, 0, &cost);
    *part = (struct frame_part){&p->steps[first], (uint32_t)cost.term, (uint32_t)p->ratio, (uint32_t)cost.frame};
    for (size_t i = first; i < p->step_count; i++)
        if (p->steps[i].kind > FRAME_STEP_FLOAT && p->steps[i].kind != FRAME_STEP_ARRAY)
            part->numbers_len = UINT32_MAX;
    const bool is_bounded = cost.term <= MESH_TERM_MAX_BYTES && p->ratio <= MESH_TERM_MAX_BYTES;
    p->ratio = 1;
    return is_bounded;
}

static bool signature_parse(struct signature_parser *p, struct frame_type *type)
{
    struct signature_cost arguments = {0}, result = {0};
    uint8_t *header = signature_add_tuple(p, 1);
    if (!signature_parse_name(p, &type->name) || !signature_take(p, '('))
        return false;
    if (signature_take(p, ')'))
        p->text_used = 2; /* a method without parameters is a bare atom, so the tuple's header is skipped */
    else if (!signature_parse_elements(p, header, 0, &arguments))
        return false;
    if (!signature_end_part(p, 0, arguments, &type->arguments))
        return false;
    const size_t first = p->step_count;
    return p->at == p->end || (signature_parse_type(p, 0, &result) && p->at == p->end &&
                               signature_end_part(p, first, result, &type->result));
}

/* Returns a new type, which is one allocation, or NULL. */
static struct frame_type *signature_compile(mesh_bytes signature)
{
    const size_t steps = SIGNATURE_STEPS_PER_CHAR * signature.len + 2;
    /* The second summand is for the headers of the containers that are still open. */
    const size_t texts = SIGNATURE_TEXT_PER_CHAR * signature.len + (size_t)5 * FRAME_TYPE_DEPTH;
    struct frame_type *type = calloc(1, sizeof *type + steps * sizeof(struct frame_step) + texts + signature.len);
    if (type == NULL)
        return NULL;
    struct signature_parser p = {.steps = (struct frame_step *)(type + 1), .ratio = 1};
    type->texts = p.texts = (uint8_t *)(p.steps + steps);
    p.at = memcpy(p.texts + texts, signature.data, signature.len);
    p.end = p.at + signature.len;
    type->signature = (mesh_bytes){p.at, signature.len};
    const bool is_valid = signature_parse(&p, type);
    assert(p.step_count <= steps && p.text_len <= texts);
    if (is_valid)
        return type;
    free(type);
    return NULL;
}

/* ---- The table ---- */

/* Returns the place in the table at which the search for a signature begins. The hash is FNV-1a: colliding signatures
 * only lengthen a search, which is rare and bounded. */
static uint32_t signature_first_place(mesh_bytes signature)
{
    uint32_t hash = 2166136261U;
    for (size_t i = 0; i < signature.len; i++)
        hash = (hash ^ ((const uint8_t *)signature.data)[i]) * 16777619U;
    return (hash ^ hash >> 16) % FRAME_NUMBER_MAX;
}

/* Returns the number of a signature. If it has none, stores `fresh` under a new one, or returns 0 if that is NULL. */
static uint32_t signature_find(mesh_bytes signature, const struct frame_type *fresh)
{
    for (uint32_t at = signature_first_place(signature);; at = (at + 1) % FRAME_NUMBER_MAX) {
        const struct frame_type *type = atomic_load_explicit(&signature_types[at], memory_order_acquire);
        if (type == NULL && fresh == NULL)
            return 0;
        if ((type == NULL && atomic_compare_exchange_strong_explicit(&signature_types[at], &type, fresh,
                                                                     memory_order_acq_rel, memory_order_acquire)) ||
            bytes_equal(type->signature, signature))
            return at + 1;
    }
}

uint32_t frame_lookup(mesh_bytes signature)
{
    return signature.len <= FRAME_SIGNATURE_MAX_BYTES ? signature_find(signature, NULL) : 0;
}

uint32_t frame_intern(mesh_bytes signature)
{
    uint32_t number = frame_lookup(signature);
    if (number != 0 || signature.len == 0 || signature.len > FRAME_SIGNATURE_MAX_BYTES)
        return number;
    const bool has_room = atomic_fetch_add_explicit(&signature_count, 1, memory_order_relaxed) < FRAME_TYPES_MAX;
    struct frame_type *type = has_room ? signature_compile(signature) : NULL;
    number = signature_find(signature, type);
    if (number == 0 || frame_type_at(number) != type) {
        atomic_fetch_sub_explicit(&signature_count, 1, memory_order_relaxed);
        free(type);
    }
    return number;
}

const struct frame_type *frame_type_at(uint32_t number)
{
    return atomic_load_explicit(&signature_types[number - 1], memory_order_acquire);
}

bool frame_type_exists(uint32_t number)
{
    return number - 1 < FRAME_NUMBER_MAX && frame_type_at(number) != NULL;
}

mesh_bytes frame_signature(uint32_t number)
{
    return frame_type_at(number)->signature;
}

mesh_bytes frame_method_name(uint32_t number)
{
    return frame_type_at(number)->name;
}
