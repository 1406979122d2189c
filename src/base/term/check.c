/* Validation of untrusted terms in Erlang's external term format.
 *
 * There is no recursion: a depth-limited stack has a frame per open container. The first frames and keys are on the C
 * stack; the rest are on the heap, in proportion to the input.
 *
 * Most terms, or most of their parts, pass quick_walk instead. An attempt that fails has read its bytes in vain. Once
 * such bytes exceed the size of the term, only flat containers are tried, so the time stays linear.
 *
 * When a map ends, its keys are sorted to find duplicates in O(n log n). All comparisons share a work limit of that
 * size. Only keys crafted to compare slowly (maps nested deeply in keys) exhaust it. */
#include <stdlib.h>

#include "base/term/head.h"
#include "base/term/order.h"
#include "base/term/quick.h"
#include "base/term/sort.h"
#include "base/term/wire.h"
#include "base/util/array.h"

struct term_check_open {
    uint64_t left;   /* the number of children that have not been read yet */
    uint64_t values; /* a record's number of values (the children before them must be atoms); otherwise UINT64_MAX */
    const uint8_t *start;
    const uint8_t *fun_end; /* for a fun: where it must end, according to its size field */
    uint32_t first_key;     /* for a map: the index of its first key in term_checker.keys */
    bool map;
    uint8_t key_maps; /* nesting depth of maps within a map key; 0 outside keys */
    bool in_key;
};

struct term_checker {
    const uint8_t *data;
    const uint8_t *end;
    const uint8_t *at;
    const uint8_t *fault;
    mesh_limits limits;
    struct order order;
    uint32_t elements;
    uint32_t depth;
    size_t wasted;      /* the bytes that failed attempts of quick_walk have read */
    struct entry *keys; /* the keys of the open maps; points to local_keys or to the heap */
    uint32_t key_count, key_cap;
    struct term_check_open *open; /* the stack of open containers; points to local_open or to the heap */
    uint32_t open_cap;
    struct entry local_keys[32];
    struct term_check_open local_open[16];
};

/* Validates the atom at p, which lies within a scalar that head_read has bounds-checked. */
static bool term_check_atom_at(const uint8_t *p, const uint8_t *end, const uint8_t **next)
{
    struct head atom;
    if (head_read(p, end, &atom) != MESH_OK || !head_is_valid_atom(&atom))
        return false;
    *next = atom.next;
    return true;
}

static bool term_check_scalar(const struct head *h)
{
    const uint8_t *next;
    double value;
    switch (h->type) {
    case MESH_TYPE_INT:
        return (h->tag != TAG_SMALL_BIG && h->tag != TAG_LARGE_BIG) || h->data[-1] <= 1;
    case MESH_TYPE_FLOAT:
        return head_double(h, &value);
    case MESH_TYPE_ATOM:
        return head_is_valid_atom(h);
    case MESH_TYPE_BINARY:
    case MESH_TYPE_BITS:
        return h->tag == TAG_BINARY || (h->bits >= 1 && h->bits <= 8 && h->count > 0);
    case MESH_TYPE_PID:
    case MESH_TYPE_REF:
    case MESH_TYPE_PORT:
        return term_check_atom_at(h->data, h->next, &next);
    case MESH_TYPE_FUN:
        return h->tag == TAG_NEW_FUN ||
               (term_check_atom_at(h->data, h->next, &next) && term_check_atom_at(next, h->next, &next));
    default:
        return true;
    }
}

static int term_check_fail(struct term_checker *c, const uint8_t *where, int error)
{
    c->fault = where;
    return error;
}

static int term_check_push_key(struct term_checker *c)
{
    if (c->key_count == c->key_cap) {
        struct entry *keys = array_grow_local(c->keys, c->local_keys, c->key_cap * sizeof *keys);
        if (!keys)
            return term_check_fail(c, c->at, MESH_ENOMEM);
        c->keys = keys;
        c->key_cap *= 2;
    }
    c->keys[c->key_count++].key = (uint32_t)(c->at - c->data);
    return MESH_OK;
}

/* Pushes the container or fun at c->at onto the stack of open containers, and checks the limits on nesting. */
static int term_check_open_container(struct term_checker *c, const struct head *h, uint64_t children, bool is_key)
{
    if (c->depth == c->limits.depth)
        return term_check_fail(c, c->at, MESH_ETOOBIG);
    if (c->depth == c->open_cap) {
        struct term_check_open *open = array_grow_local(c->open, c->local_open, c->open_cap * sizeof *open);
        if (!open)
            return term_check_fail(c, c->at, MESH_ENOMEM);
        c->open = open;
        c->open_cap *= 2;
    }
    const struct term_check_open *parent = c->depth ? &c->open[c->depth - 1] : NULL;
    struct term_check_open *o = &c->open[c->depth];
    o->left = children;
    o->values = h->type == MESH_TYPE_RECORD ? h->count : UINT64_MAX;
    o->start = c->at;
    o->fun_end = h->tag == TAG_NEW_FUN ? h->next : NULL;
    o->map = h->type == MESH_TYPE_MAP;
    o->first_key = c->key_count;
    o->in_key = is_key || (parent && parent->in_key);
    o->key_maps = parent ? parent->key_maps : 0;
    if (o->in_key && o->map && ++o->key_maps > MESH_TERM_MAX_KEY_MAPS)
        return term_check_fail(c, c->at, MESH_ETOOBIG);
    c->depth++;
    return MESH_OK;
}

/* Pops the innermost container, which has been read completely, and checks its size or keys. */
static int term_check_close_container(struct term_checker *c)
{
    struct term_check_open *o = &c->open[--c->depth];
    if (o->fun_end && o->fun_end != c->at)
        return term_check_fail(c, o->start, MESH_EBADTERM);
    if (!o->map)
        return MESH_OK;
    bool unique = order_unique(&c->order, c->data, c->at, c->keys + o->first_key, c->key_count - o->first_key);
    c->key_count = o->first_key;
    if (c->order.error)
        return term_check_fail(c, o->start, c->order.error);
    return unique ? MESH_OK : term_check_fail(c, o->start, MESH_EBADTERM);
}

/* Whether a fun's next inner term has the right type. The first four must be the module, two integers and a pid. */
static bool term_check_fits_fun(const struct term_check_open *o, const struct head *h, uint64_t free_variables)
{
    switch (o->left - free_variables) {
    case 4:
        return h->type == MESH_TYPE_ATOM;
    case 3:
    case 2:
        return h->type == MESH_TYPE_INT;
    case 1:
        return h->type == MESH_TYPE_PID;
    default:
        return true;
    }
}

/* The offset of a fun's count of free variables. The size, the arity, a 16-byte hash and the index precede it. */
#define FUN_FREE_AT 25

/* Fast path: skips a usual, valid term within `top`, which may be NULL. Returns false if it needs the full check. */
static bool term_check_skip_usual(struct term_checker *c, struct term_check_open *top)
{
    struct quick_extent walk = {.depth = c->limits.depth - c->depth, .elements = c->limits.elements - c->elements};
    if (top && (top->fun_end || top->in_key || top->left > top->values))
        return false;
    if (c->wasted > (size_t)(c->end - c->data) && walk.depth > 1)
        walk.depth = 1;
    if (!quick_walk(c->at, (size_t)(c->end - c->at), &walk)) {
        c->wasted += walk.scanned;
        return false;
    }
    c->elements += walk.elements;
    c->at += walk.scanned;
    if (top)
        top->left--;
    return true;
}

static int term_check_one(struct term_checker *c)
{
    struct head h;
    struct term_check_open *top = c->depth ? &c->open[c->depth - 1] : NULL;
    bool is_key = top && top->map && top->left % 2 == 0;
    if (!is_key && term_check_skip_usual(c, top))
        return MESH_OK;
    if (c->elements++ == c->limits.elements)
        return term_check_fail(c, c->at, MESH_ETOOBIG);
    if (head_read(c->at, c->end, &h) != MESH_OK || !term_check_scalar(&h))
        return term_check_fail(c, c->at, MESH_EBADTERM);
    if (top && top->left > top->values && h.type != MESH_TYPE_ATOM)
        return term_check_fail(c, c->at, MESH_EBADTERM);
    if (top && top->fun_end) {
        uint64_t free_variables = load_be32(top->start + 1 + FUN_FREE_AT);
        if (h.next > top->fun_end || !term_check_fits_fun(top, &h, free_variables))
            return term_check_fail(c, c->at, MESH_EBADTERM);
    }
    int error = is_key ? term_check_push_key(c) : MESH_OK;
    if (error)
        return error;
    uint64_t children = head_children(&h);
    const uint8_t *next = h.next;
    if (h.tag == TAG_NEW_FUN) {
        children = 4 + (uint64_t)load_be32(h.data + FUN_FREE_AT);
        next = h.data + FUN_FREE_AT + 4;
        if (children > (size_t)(h.next - next))
            return term_check_fail(c, c->at, MESH_EBADTERM);
    }
    if (top)
        top->left--;
    if (children > 0) {
        if (children > c->limits.elements - c->elements)
            return term_check_fail(c, c->at, MESH_ETOOBIG);
        error = term_check_open_container(c, &h, children, is_key);
    }
    c->at = error ? c->at : next;
    return error;
}

static int term_check_all(struct term_checker *c)
{
    do {
        int error = term_check_one(c);
        while (!error && c->depth > 0 && c->open[c->depth - 1].left == 0)
            error = term_check_close_container(c);
        if (error)
            return error;
    } while (c->depth > 0);
    return c->at == c->end ? MESH_OK : term_check_fail(c, c->at, MESH_EBADTERM);
}

static uint32_t term_check_limit_or(uint32_t value, uint32_t otherwise, uint32_t max)
{
    value = value ? value : otherwise;
    return value < max ? value : max;
}

int mesh_term_check(const void *data, size_t len, const mesh_limits *limits, size_t *offset)
{
    static const mesh_limits defaults = {0, 0, 0};
    limits = limits ? limits : &defaults;
    size_t bytes = limits->bytes ? limits->bytes : MESH_TERM_MAX_BYTES;
    if (len > bytes || len > MESH_BUF_MAX_BYTES || len == 0) {
        if (offset)
            *offset = len ? bytes < MESH_BUF_MAX_BYTES ? bytes : MESH_BUF_MAX_BYTES : 0;
        return len ? MESH_ETOOBIG : MESH_EBADTERM;
    }
    struct term_checker c;
    c.data = c.at = c.fault = data;
    c.end = c.data + len;
    c.limits.depth = term_check_limit_or(limits->depth, MESH_TERM_MAX_DEPTH, MESH_TERM_MAX_DEPTH);
    c.limits.elements = term_check_limit_or(limits->elements, MESH_TERM_MAX_ELEMENTS, UINT32_MAX);
    c.order = order_for_keys(len);
    c.elements = c.depth = c.key_count = 0;
    c.wasted = 0;
    c.keys = c.local_keys;
    c.key_cap = sizeof c.local_keys / sizeof *c.local_keys;
    c.open = c.local_open;
    c.open_cap = sizeof c.local_open / sizeof *c.local_open;
    int error = term_check_all(&c);
    if (c.keys != c.local_keys)
        free(c.keys);
    if (c.open != c.local_open)
        free(c.open);
    if (error && offset)
        *offset = (size_t)(c.fault - c.data);
    return error;
}

int mesh_decode(mesh_bytes bytes, const mesh_limits *limits, mesh_term *out, size_t *offset)
{
    const uint8_t *data = bytes.data;
    if (bytes.len == 0 || data[0] != TAG_VERSION) {
        if (offset)
            *offset = 0;
        return MESH_EBADTERM;
    }
    size_t fault = 0;
    int error = mesh_term_check(data + 1, bytes.len - 1, limits, &fault);
    if (error && offset)
        *offset = fault + 1;
    if (!error)
        *out = (mesh_term){data + 1, bytes.len - 1, NULL};
    return error;
}
