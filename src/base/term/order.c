/* Comparison and equality of encoded terms, in Erlang's term order.
 *
 * Both terms are traversed in lockstep, with an explicit stack of open containers. Maps are sorted by key, then their
 * keys are compared, then their values. Only keys are compared recursively, and validation (check.c) limits the nesting
 * of maps within keys to MESH_TERM_MAX_KEY_MAPS. */
#include "base/term/order.h"

#include <math.h>
#include <stdlib.h>

#include "base/term/sort.h"
#include "base/term/wire.h"
#include "base/util/array.h"

enum order_frame_kind { ORDER_FRAME_TUPLE, ORDER_FRAME_LIST, ORDER_FRAME_MAP };

struct order_frame {
    enum order_frame_kind kind;
    uint32_t left; /* for a tuple or a map: the number of elements or values not yet compared */
    struct list_iterator list_a, list_b;
    struct entries *maps; /* for maps: the sorted entries of both maps, in an array of two */
};

struct order_walk {
    struct order *o;
    const uint8_t *base_a, *base_b;
    const uint8_t *a, *b; /* next terms to compare */
    const uint8_t *a_end, *b_end;
    struct order_frame *frames;
    size_t depth, cap;
    struct order_frame local[6];
};

static int order_sign(bool greater, bool less)
{
    return (int)greater - (int)less;
}

static int order_compare_bytes(struct order *o, const uint8_t *a, size_t a_len, const uint8_t *b, size_t b_len)
{
    size_t n = a_len < b_len ? a_len : b_len;
    order_spend(o, n / 16);
    int c = n ? memcmp(a, b, n) : 0;
    return c ? order_sign(c > 0, c < 0) : order_sign(a_len > b_len, a_len < b_len);
}

static int order_compare_integers(struct order *o, const struct head *a, const struct head *b)
{
    struct integer x, y;
    head_integer(a, &x);
    head_integer(b, &y);
    if (x.negative != y.negative)
        return x.negative ? -1 : 1;
    int c = order_sign(x.len > y.len, x.len < y.len);
    uint32_t i = x.len;
    for (; c == 0 && i > 0; i--)
        c = order_sign(x.magnitude[i - 1] > y.magnitude[i - 1], x.magnitude[i - 1] < y.magnitude[i - 1]);
    order_spend(o, (x.len - i) / 16);
    return x.negative ? -c : c;
}

/* Compares two floats in a total order, in which -0.0 sorts before 0.0. */
static int order_compare_floats(const struct head *a, const struct head *b)
{
    double x = 0, y = 0;
    head_double(a, &x);
    head_double(b, &y);
    if (x < y || x > y)
        return order_sign(x > y, x < y);
    return (signbit(y) != 0) - (signbit(x) != 0);
}

static int order_compare_atoms(struct order *o, const struct head *a, const struct head *b)
{
    char x[HEAD_ATOM_SCRATCH], y[HEAD_ATOM_SCRATCH];
    mesh_bytes p = head_atom(a, x);
    mesh_bytes q = head_atom(b, y);
    return order_compare_bytes(o, p.data, p.len, q.data, q.len);
}

/* Bit strings compare bit by bit, then by length. Padding bits are ignored. */
static int order_compare_bits(struct order *o, const struct head *a, const struct head *b)
{
    if ((a->bits == 8 || a->count == 0) && (b->bits == 8 || b->count == 0))
        return order_compare_bytes(o, a->data, a->count, b->data, b->count);
    size_t whole_a = a->count - (a->bits < 8 && a->count > 0);
    size_t whole_b = b->count - (b->bits < 8 && b->count > 0);
    size_t n = whole_a < whole_b ? whole_a : whole_b;
    int c = order_compare_bytes(o, a->data, n, b->data, n);
    if (c)
        return c;
    uint64_t bits_a = a->count ? 8 * (uint64_t)(a->count - 1) + a->bits : 0;
    uint64_t bits_b = b->count ? 8 * (uint64_t)(b->count - 1) + b->bits : 0;
    uint64_t left = (bits_a < bits_b ? bits_a : bits_b) - 8 * (uint64_t)n;
    if (left > 0) {
        unsigned mask = left >= 8 ? 0xFF : 0xFF & (0xFF00u >> left);
        unsigned x = a->data[n] & mask;
        unsigned y = b->data[n] & mask;
        if (x != y)
            return order_sign(x > y, x < y);
    }
    return order_sign(bits_a > bits_b, bits_a < bits_b);
}

/* Compares two nodes by name, then by creation (the node's incarnation). */
static int order_compare_nodes(const char *a, uint32_t a_creation, const char *b, uint32_t b_creation)
{
    int c = strcmp(a, b);
    return c ? order_sign(c > 0, c < 0) : order_sign(a_creation > b_creation, a_creation < b_creation);
}

/* Compares pids by number and then node, and ports by node and then number. If a node name is too long for mesh_pid, it
 * compares the encoded bytes instead. */
static int order_compare_pids(struct order *o, const struct head *a, const struct head *b)
{
    mesh_pid x, y; /* a port has the same fields as a pid */
    if (head_pid(a, &x) != MESH_OK || head_pid(b, &y) != MESH_OK)
        return order_compare_bytes(o, a->data, a->count, b->data, b->count);
    const int by_number = order_sign(x.number > y.number, x.number < y.number);
    if (a->type == MESH_TYPE_PID && by_number != 0)
        return by_number;
    const int by_node = order_compare_nodes(x.node, x.creation, y.node, y.creation);
    return by_node != 0 ? by_node : by_number;
}

/* Compares references by node, and then by their words from last to first, padded with 0. */
static int order_compare_refs(struct order *o, const struct head *a, const struct head *b)
{
    mesh_ref x, y;
    if (head_ref(a, &x) != MESH_OK || head_ref(b, &y) != MESH_OK)
        return order_compare_bytes(o, a->data, a->count, b->data, b->count);
    int c = order_compare_nodes(x.node, x.creation, y.node, y.creation);
    for (uint32_t i = 5; c == 0 && i > 0; i--) {
        uint32_t p = i > x.count ? 0 : x.words[i - 1];
        uint32_t q = i > y.count ? 0 : y.words[i - 1];
        c = order_sign(p > q, p < q);
    }
    return c ? c : order_sign(x.count > y.count, x.count < y.count);
}

static int order_compare_exports(struct order *o, const struct head *a, const struct head *b)
{
    struct head x = *a, y = *b;
    x.next = a->data;
    y.next = b->data;
    for (int i = 0; i < 2; i++) { /* compares the module, and then the function */
        if (head_read(x.next, a->next, &x) != MESH_OK || head_read(y.next, b->next, &y) != MESH_OK)
            return 0;
        int c = order_compare_atoms(o, &x, &y);
        if (c)
            return c;
    }
    return order_sign(a->next[-1] > b->next[-1], a->next[-1] < b->next[-1]);
}

/* Returns a type's position in the term order. BINARY and BITS share one; records sort between tuples and maps. */
static int order_rank(enum mesh_type type)
{
    if (type == MESH_TYPE_RECORD)
        return 2 * MESH_TYPE_TUPLE + 1;
    return type == MESH_TYPE_BITS ? 2 * MESH_TYPE_BINARY : 2 * (int)type;
}

static int order_compare_scalars(struct order *o, const struct head *a, const struct head *b)
{
    switch (a->type) {
    case MESH_TYPE_INT:
        return order_compare_integers(o, a, b);
    case MESH_TYPE_FLOAT:
        return order_compare_floats(a, b);
    case MESH_TYPE_ATOM:
        return order_compare_atoms(o, a, b);
    case MESH_TYPE_REF:
        return order_compare_refs(o, a, b);
    case MESH_TYPE_FUN:
        return order_compare_exports(o, a, b);
    case MESH_TYPE_PORT:
    case MESH_TYPE_PID:
        return order_compare_pids(o, a, b);
    case MESH_TYPE_BINARY:
    case MESH_TYPE_BITS:
        return order_compare_bits(o, a, b);
    default:
        return 0;
    }
}

static struct order_frame *order_push(struct order_walk *w, enum order_frame_kind kind, uint32_t left)
{
    if (w->depth == w->cap) {
        struct order_frame *frames = array_grow_local(w->frames, w->local, w->cap * sizeof *frames);
        if (!frames) {
            w->o->error = MESH_ENOMEM;
            return NULL;
        }
        w->frames = frames;
        w->cap *= 2;
    }
    struct order_frame *f = &w->frames[w->depth++];
    f->kind = kind;
    f->left = left;
    f->maps = NULL;
    return f;
}

static void order_pop(struct order_walk *w)
{
    struct order_frame *f = &w->frames[--w->depth];
    if (f->maps) {
        order_entries_free(&f->maps[0]);
        order_entries_free(&f->maps[1]);
        free(f->maps);
    }
}

/* Compares the keys of two maps of equal size, and pushes a frame for their values. */
static int order_open_maps(struct order_walk *w, const struct head *a, const struct head *b)
{
    struct order_frame *f = order_push(w, ORDER_FRAME_MAP, a->count);
    if (!f)
        return 0;
    struct entries *maps = f->maps = calloc(2, sizeof *maps);
    if (!maps) {
        w->o->error = MESH_ENOMEM;
        return 0;
    }
    if (order_entries(w->o, w->base_a, a->next, w->a_end, a->count, &maps[0]) != MESH_OK ||
        order_entries(w->o, w->base_b, b->next, w->b_end, b->count, &maps[1]) != MESH_OK)
        return 0;
    int c = 0;
    for (uint32_t i = 0; c == 0 && i < a->count && !w->o->error; i++)
        c = order_compare(w->o, w->base_a + maps[0].list[i].key, w->a_end, w->base_b + maps[1].list[i].key, w->b_end);
    return c;
}

/* Compares two funs. A local fun sorts before an exported one (&M.f/1). Local funs compare by header, then contents. */
static int order_open_funs(struct order_walk *w, const struct head *a, const struct head *b)
{
    const size_t fixed = 1 + 16 + 4 + 4;
    if (a->tag != b->tag)
        return order_sign(a->tag > b->tag, a->tag < b->tag);
    int c = order_compare_bytes(w->o, a->data + 4, fixed, b->data + 4, fixed);
    if (c == 0 && order_push(w, ORDER_FRAME_TUPLE, 4 + load_be32(a->data + fixed))) {
        w->a = a->data + 4 + fixed;
        w->b = b->data + 4 + fixed;
    }
    return c;
}

/* Compares two native records by module, name and number of fields. If those are equal, it continues as for a tuple. */
static int order_open_records(struct order_walk *w, const struct head *a, const struct head *b)
{
    const uint8_t *x = a->next, *y = b->next;
    int c = 0;
    /* Compares the module, and then the name. */
    for (int i = 0; i < 2 && a->count != b->count && c == 0 && !w->o->error; i++) {
        c = order_compare(w->o, x, w->a_end, y, w->b_end);
        if (head_skip(&x, w->a_end) != MESH_OK || head_skip(&y, w->b_end) != MESH_OK)
            w->o->error = MESH_EBADTERM;
    }
    if (c != 0 || a->count != b->count)
        return c ? c : order_sign(a->count > b->count, a->count < b->count);
    order_push(w, ORDER_FRAME_TUPLE, (uint32_t)head_children(a));
    return 0;
}

/* Compares the scalars or container headers at w->a and w->b. For equal headers, pushes a frame for the elements. */
static int order_compare_here(struct order_walk *w)
{
    struct head a, b;
    if (head_read(w->a, w->a_end, &a) != MESH_OK || head_read(w->b, w->b_end, &b) != MESH_OK) {
        w->o->error = MESH_EBADTERM;
        return 0;
    }
    if (!order_spend(w->o, 1))
        return 0;
    w->a = a.next;
    w->b = b.next;
    if (order_rank(a.type) != order_rank(b.type))
        return order_sign(order_rank(a.type) > order_rank(b.type), order_rank(a.type) < order_rank(b.type));
    if (a.type == MESH_TYPE_TUPLE || a.type == MESH_TYPE_MAP) {
        if (a.count != b.count)
            return order_sign(a.count > b.count, a.count < b.count);
        if (a.type == MESH_TYPE_MAP)
            return order_open_maps(w, &a, &b);
        order_push(w, ORDER_FRAME_TUPLE, a.count);
        return 0;
    }
    if (a.type == MESH_TYPE_RECORD)
        return order_open_records(w, &a, &b);
    if (a.type == MESH_TYPE_LIST) {
        struct order_frame *f = order_push(w, ORDER_FRAME_LIST, 0);
        if (f) {
            list_start(&f->list_a, &a, w->a_end);
            list_start(&f->list_b, &b, w->b_end);
            w->a = f->list_a.at;
            w->b = f->list_b.at;
        }
        return 0;
    }
    if (a.type == MESH_TYPE_FUN && (a.tag != TAG_EXPORT || b.tag != TAG_EXPORT))
        return order_open_funs(w, &a, &b);
    return order_compare_scalars(w->o, &a, &b);
}

/* Compares a STRING_EXT character with the element at *other, and skips that element if they are equal. */
static int order_compare_char(struct order_walk *w, uint8_t c, const uint8_t **other, const uint8_t *end)
{
    const uint8_t *term = head_character_term(c);
    int result = order_compare(w->o, term, term + 2, *other, end);
    if (result == 0 && !w->o->error)
        head_skip(other, end);
    return result;
}

/* Returns the position in the term order of a list's remainder, which is [], a further list, or an improper tail. */
static int order_tail_rank(enum list_step step, const uint8_t *at, const uint8_t *end)
{
    struct head h;
    if (step == LIST_END)
        return order_rank(MESH_TYPE_EMPTY);
    if (step != LIST_TAIL)
        return order_rank(MESH_TYPE_LIST);
    return order_rank(head_read(at, end, &h) == MESH_OK ? h.type : MESH_TYPE_END);
}

/* Compares the next elements of two lists that are equal so far. */
static int order_compare_lists(struct order_walk *w, struct order_frame *f)
{
    uint8_t x = 0, y = 0;
    f->list_a.at = w->a;
    f->list_b.at = w->b;
    enum list_step sa = list_next(&f->list_a, &x);
    enum list_step sb = list_next(&f->list_b, &y);
    w->a = f->list_a.at;
    w->b = f->list_b.at;
    int ra = order_tail_rank(sa, w->a, w->a_end);
    int rb = order_tail_rank(sb, w->b, w->b_end);
    if (ra != rb)
        return order_sign(ra > rb, ra < rb);
    if (sa == LIST_CHAR && sb == LIST_CHAR)
        return order_sign(x > y, x < y);
    if (sa == LIST_CHAR)
        return order_compare_char(w, x, &w->b, w->b_end);
    if (sb == LIST_CHAR)
        return -order_compare_char(w, y, &w->a, w->a_end);
    if (sa == LIST_ELEMENT)
        return order_compare_here(w);
    order_pop(w);
    return sa == LIST_END ? 0 : order_compare_here(w);
}

/* Compares the next values of two maps with equal keys. */
static int order_compare_values(struct order_walk *w, struct order_frame *f)
{
    struct entries *maps = f->maps;
    if (f->left == 0) {
        w->a = maps[0].end;
        w->b = maps[1].end;
        order_pop(w);
        return 0;
    }
    uint32_t i = maps[0].count - f->left--;
    w->a = w->base_a + maps[0].list[i].value;
    w->b = w->base_b + maps[1].list[i].value;
    return order_compare_here(w);
}

static int order_step(struct order_walk *w)
{
    struct order_frame *f = &w->frames[w->depth - 1];
    switch (f->kind) {
    case ORDER_FRAME_LIST:
        return order_compare_lists(w, f);
    case ORDER_FRAME_MAP:
        return order_compare_values(w, f);
    default:
        if (f->left == 0) {
            order_pop(w);
            return 0;
        }
        f->left--;
        return order_compare_here(w);
    }
}

int order_compare(struct order *o, const uint8_t *a, const uint8_t *a_end, const uint8_t *b, const uint8_t *b_end)
{
    struct order_walk w; /* `local` stays uninitialized: most terms need no frame */
    w.o = o;
    w.base_a = w.a = a;
    w.base_b = w.b = b;
    w.a_end = a_end;
    w.b_end = b_end;
    w.frames = w.local;
    w.depth = 0;
    w.cap = sizeof w.local / sizeof *w.local;
    int c = order_compare_here(&w);
    while (c == 0 && w.depth > 0 && !o->error)
        c = order_step(&w);
    while (w.depth > 0)
        order_pop(&w);
    if (w.frames != w.local)
        free(w.frames);
    return c;
}

int mesh_term_compare(mesh_term a, mesh_term b)
{
    struct order o = {UINT64_MAX, MESH_OK};
    if (a.len == 0 || b.len == 0)
        return order_sign(a.len > 0, b.len > 0);
    return order_compare(&o, a.data, a.data + a.len, b.data, b.data + b.len);
}

bool mesh_term_equal(mesh_term a, mesh_term b)
{
    if (a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0))
        return true;
    if (a.len == 0 || b.len == 0)
        return false;
    struct order o = {UINT64_MAX, MESH_OK};
    return order_compare(&o, a.data, a.data + a.len, b.data, b.data + b.len) == 0 && o.error == MESH_OK;
}

bool mesh_pid_equal(const mesh_pid *a, const mesh_pid *b)
{
    return a->number == b->number && a->creation == b->creation && strcmp(a->node, b->node) == 0;
}

bool mesh_ref_equal(const mesh_ref *a, const mesh_ref *b)
{
    return a->count == b->count && a->count <= 5 && a->creation == b->creation &&
           memcmp(a->words, b->words, a->count * sizeof *a->words) == 0 && strcmp(a->node, b->node) == 0;
}
