/* Bounds-checked decoder of one scalar or container header; wire.h has the byte formats. A `struct head_span` is the
 * unread input, and only head_take advances it. */
#include "base/term/head.h"

#include <math.h>

#include "base/term/text/number.h"
#include "base/util/bytes.h"

struct head_span {
    const uint8_t *at;
    const uint8_t *end;
};

static const uint8_t *head_take(struct head_span *s, size_t n)
{
    if ((size_t)(s->end - s->at) < n)
        return NULL;
    const uint8_t *p = s->at;
    s->at += n;
    return p;
}

/* Reads a length field of `width` bytes, skips `extra` bytes, and then takes as many bytes as the field says. */
static bool head_counted(struct head_span *s, unsigned width, unsigned extra, enum mesh_type type, struct head *h)
{
    const uint8_t *p = head_take(s, width + extra);
    if (!p)
        return false;
    h->type = type;
    h->count = width == 1 ? p[0] : width == 2 ? load_be16(p) : load_be32(p);
    h->data = head_take(s, h->count);
    return h->data != NULL;
}

static bool head_atom_inside(struct head_span *s)
{
    struct head h;
    const uint8_t *tag = head_take(s, 1);
    if (!tag)
        return false;
    switch (*tag) {
    case TAG_ATOM:
    case TAG_ATOM_UTF8:
        return head_counted(s, 2, 0, MESH_TYPE_ATOM, &h);
    case TAG_SMALL_ATOM:
    case TAG_SMALL_ATOM_UTF8:
        return head_counted(s, 1, 0, MESH_TYPE_ATOM, &h);
    default:
        return false;
    }
}

/* Reads the node name of a pid, port or reference, and the n bytes that follow it. */
static bool head_node_with_suffix(struct head_span *s, size_t n, enum mesh_type type, struct head *h)
{
    h->type = type;
    h->data = s->at;
    if (!head_atom_inside(s) || !head_take(s, n))
        return false;
    h->count = (uint32_t)(s->at - h->data);
    return true;
}

static bool head_reference(struct head_span *s, size_t creation, struct head *h)
{
    const uint8_t *words = head_take(s, 2);
    if (!words || load_be16(words) < 1 || load_be16(words) > 5)
        return false;
    return head_node_with_suffix(s, creation + (size_t)4 * load_be16(words), MESH_TYPE_REF, h);
}

static bool head_fun(struct head_span *s, struct head *h)
{
    h->data = s->at;
    const uint8_t *size = head_take(s, 4);
    if (!size || load_be32(size) < 4 + 1 + 16 + 4 + 4 || !head_take(s, load_be32(size) - 4))
        return false;
    h->count = load_be32(size);
    return true;
}

static bool head_export_fun(struct head_span *s, struct head *h)
{
    h->data = s->at;
    bool module = head_atom_inside(s);
    bool function = module && head_atom_inside(s);
    if (!function)
        return false;
    const uint8_t *arity = head_take(s, 2);
    if (!arity || arity[0] != TAG_SMALL_INTEGER)
        return false;
    h->count = (uint32_t)(s->at - h->data);
    return true;
}

/* Reads a container's count, and rejects one that the remaining input cannot hold at one byte per term. */
static bool head_container(struct head_span *s, unsigned width, enum mesh_type type, struct head *h)
{
    const uint8_t *p = head_take(s, width);
    if (!p)
        return false;
    h->type = type;
    h->count = width == 1 ? p[0] : load_be32(p);
    h->data = s->at;
    h->next = s->at;
    return head_children(h) <= (size_t)(s->end - s->at);
}

static bool head_fixed(struct head_span *s, size_t n, enum mesh_type type, struct head *h)
{
    h->type = type;
    h->count = (uint32_t)n;
    h->data = head_take(s, n);
    return h->data != NULL;
}

static bool head_bits(struct head_span *s, struct head *h)
{
    if (!head_counted(s, 4, 1, MESH_TYPE_BITS, h))
        return false;
    h->bits = h->data[-1];
    h->type = h->bits == 8 ? MESH_TYPE_BINARY : MESH_TYPE_BITS;
    return true;
}

static bool head_binary(struct head_span *s, struct head *h)
{
    if (!head_counted(s, 4, 0, MESH_TYPE_BINARY, h))
        return false;
    h->bits = h->count ? 8 : 0;
    return true;
}

static bool head_old_string(struct head_span *s, struct head *h)
{
    if (!head_counted(s, 2, 0, MESH_TYPE_LIST, h))
        return false;
    h->type = h->count ? MESH_TYPE_LIST : MESH_TYPE_EMPTY;
    return true;
}

static bool head_body(struct head_span *s, struct head *h)
{
    switch (h->tag) {
    case TAG_SMALL_INTEGER:
        return head_fixed(s, 1, MESH_TYPE_INT, h);
    case TAG_INTEGER:
        return head_fixed(s, 4, MESH_TYPE_INT, h);
    case TAG_SMALL_BIG:
        return head_counted(s, 1, 1, MESH_TYPE_INT, h);
    case TAG_LARGE_BIG:
        return head_counted(s, 4, 1, MESH_TYPE_INT, h);
    case TAG_NEW_FLOAT:
        return head_fixed(s, 8, MESH_TYPE_FLOAT, h);
    case TAG_FLOAT:
        return head_fixed(s, 31, MESH_TYPE_FLOAT, h);
    case TAG_SMALL_ATOM:
    case TAG_SMALL_ATOM_UTF8:
        return head_counted(s, 1, 0, MESH_TYPE_ATOM, h);
    case TAG_ATOM:
    case TAG_ATOM_UTF8:
        return head_counted(s, 2, 0, MESH_TYPE_ATOM, h);
    case TAG_BINARY:
        return head_binary(s, h);
    case TAG_BIT_BINARY:
        return head_bits(s, h);
    case TAG_STRING:
        return head_old_string(s, h);
    case TAG_NIL:
        return head_fixed(s, 0, MESH_TYPE_EMPTY, h);
    case TAG_SMALL_TUPLE:
        return head_container(s, 1, MESH_TYPE_TUPLE, h);
    case TAG_LARGE_TUPLE:
        return head_container(s, 4, MESH_TYPE_TUPLE, h);
    case TAG_LIST:
        return head_container(s, 4, MESH_TYPE_LIST, h) && h->count > 0;
    case TAG_MAP:
        return head_container(s, 4, MESH_TYPE_MAP, h);
    case TAG_RECORD:
        return head_container(s, 5, MESH_TYPE_RECORD, h); /* a byte of flags follows the count */
    case TAG_NEW_PID:
        return head_node_with_suffix(s, 12, MESH_TYPE_PID, h);
    case TAG_PID:
        return head_node_with_suffix(s, 9, MESH_TYPE_PID, h);
    case TAG_NEWER_REFERENCE:
        return head_reference(s, 4, h);
    case TAG_NEW_REFERENCE:
        return head_reference(s, 1, h);
    case TAG_REFERENCE:
        return head_node_with_suffix(s, 5, MESH_TYPE_REF, h);
    case TAG_V4_PORT:
        return head_node_with_suffix(s, 12, MESH_TYPE_PORT, h);
    case TAG_NEW_PORT:
        return head_node_with_suffix(s, 8, MESH_TYPE_PORT, h);
    case TAG_PORT:
        return head_node_with_suffix(s, 5, MESH_TYPE_PORT, h);
    case TAG_NEW_FUN:
    case TAG_EXPORT:
        h->type = MESH_TYPE_FUN;
        return h->tag == TAG_EXPORT ? head_export_fun(s, h) : head_fun(s, h);
    default:
        return false;
    }
}

int head_read(const uint8_t *at, const uint8_t *end, struct head *h)
{
    struct head_span s = {at, end};
    const uint8_t *tag = head_take(&s, 1);
    if (!tag)
        return MESH_EBADTERM;
    h->tag = *tag;
    if (!head_body(&s, h))
        return MESH_EBADTERM;
    h->next = s.at;
    return MESH_OK;
}

const uint8_t *head_character_term(uint8_t c)
{
#define HEAD_ONE(n) TAG_SMALL_INTEGER, (n)
#define HEAD_FOUR(n) HEAD_ONE(n), HEAD_ONE((n) + 1), HEAD_ONE((n) + 2), HEAD_ONE((n) + 3)
#define HEAD_SIXTEEN(n) HEAD_FOUR(n), HEAD_FOUR((n) + 4), HEAD_FOUR((n) + 8), HEAD_FOUR((n) + 12)
#define HEAD_SIXTY_FOUR(n) HEAD_SIXTEEN(n), HEAD_SIXTEEN((n) + 16), HEAD_SIXTEEN((n) + 32), HEAD_SIXTEEN((n) + 48)
    static const uint8_t terms[512] = {HEAD_SIXTY_FOUR(0), HEAD_SIXTY_FOUR(64), HEAD_SIXTY_FOUR(128),
                                       HEAD_SIXTY_FOUR(192)};
#undef HEAD_ONE
#undef HEAD_FOUR
#undef HEAD_SIXTEEN
#undef HEAD_SIXTY_FOUR
    return terms + (size_t)2 * c;
}

/* Skips the scalar or container header at p, and sets its number of *children. Returns its end, or NULL if invalid. */
static ON_PATH const uint8_t *head_step(const uint8_t *p, const uint8_t *end, uint64_t *children)
{
    const size_t left = (size_t)(end - p);
    const uint8_t tag = left >= 5 ? *p : 0;
    struct head h;
    *children = 0;
    if (tag == TAG_BINARY && left - 5 >= load_be32(p + 1))
        return p + 5 + load_be32(p + 1);
    if (tag == TAG_SMALL_ATOM_UTF8 && left - 2 >= p[1])
        return p + 2 + p[1];
    if (tag == TAG_SMALL_INTEGER || tag == TAG_INTEGER)
        return p + (tag == TAG_INTEGER ? 5 : 2);
    if (tag == TAG_NIL || (tag == TAG_NEW_FLOAT && left >= 9))
        return p + (tag == TAG_NIL ? 1 : 9);
    if (tag == TAG_SMALL_BIG && left - 3 >= p[1])
        return p + 3 + p[1];
    if (tag == TAG_MAP || (tag == TAG_LIST && load_be32(p + 1) > 0)) {
        *children = tag == TAG_MAP ? 2 * (uint64_t)load_be32(p + 1) : (uint64_t)load_be32(p + 1) + 1;
        return *children <= left - 5 ? p + 5 : NULL;
    }
    if (head_read(p, end, &h) != MESH_OK)
        return NULL;
    *children = head_children(&h);
    return h.next;
}

int head_skip(const uint8_t **at, const uint8_t *end)
{
    const uint8_t *p = *at;
    for (uint64_t left = 1, children; left > 0; left += children - 1)
        if ((p = head_step(p, end, &children)) == NULL)
            return MESH_EBADTERM;
    *at = p;
    return MESH_OK;
}

bool head_is_shallow(mesh_term term)
{
    uint64_t outer[HEAD_SHALLOW_DEPTH], left = 1, children; /* the number of unread terms at each level */
    size_t depth = 0, elements = 0;
    for (const uint8_t *p = term.data, *end = p + term.len; p != end; elements++) {
        while (left == 0 && depth > 0)
            left = outer[--depth];
        if (*p == TAG_NEW_FUN || depth == HEAD_SHALLOW_DEPTH || (p = head_step(p, end, &children)) == NULL)
            return false;
        left--;
        if (children > 0) {
            outer[depth++] = left;
            left = children;
        }
    }
    return elements <= MESH_TERM_MAX_ELEMENTS / 2;
}

void head_integer(const struct head *h, struct integer *out)
{
    if (h->tag == TAG_SMALL_BIG || h->tag == TAG_LARGE_BIG) {
        out->negative = h->data[-1] != 0;
        out->magnitude = h->data;
        out->len = h->count;
    } else {
        int64_t value = h->tag == TAG_INTEGER ? (int32_t)load_be32(h->data) : h->data[0];
        uint64_t magnitude = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
        out->negative = value < 0;
        for (unsigned i = 0; i < 4; i++)
            out->scratch[i] = (uint8_t)(magnitude >> (8 * i));
        out->magnitude = out->scratch;
        out->len = 4;
    }
    while (out->len > 0 && out->magnitude[out->len - 1] == 0)
        out->len--;
    if (out->len == 0)
        out->negative = false;
}

/* Gets sign and magnitude. Returns false if the magnitude exceeds 64 bits. */
static bool head_small_magnitude(const struct head *h, bool *negative, uint64_t *magnitude)
{
    struct integer n;
    head_integer(h, &n);
    if (n.len > 8)
        return false;
    *magnitude = 0;
    for (unsigned i = 0; i < n.len; i++)
        *magnitude |= (uint64_t)n.magnitude[i] << (8 * i);
    *negative = n.negative;
    return true;
}

bool head_int64(const struct head *h, int64_t *out)
{
    if (h->tag == TAG_SMALL_INTEGER) {
        *out = h->data[0];
        return true;
    }
    if (h->tag == TAG_INTEGER) {
        *out = (int32_t)load_be32(h->data);
        return true;
    }
    bool negative;
    uint64_t magnitude;
    if (!head_small_magnitude(h, &negative, &magnitude) || magnitude > (uint64_t)INT64_MAX + negative)
        return false;
    *out = negative ? -(int64_t)(magnitude - 1) - 1 : (int64_t)magnitude;
    return true;
}

bool head_uint64(const struct head *h, uint64_t *out)
{
    bool negative;
    return head_small_magnitude(h, &negative, out) && !negative;
}

bool head_double(const struct head *h, double *out)
{
    if (h->tag == TAG_FLOAT)
        return number_float((const char *)h->data, strnlen((const char *)h->data, 31), out); /* NUL-padded text */
    *out = wire_double(h->data);
    return isfinite(*out) != 0;
}

mesh_bytes head_atom(const struct head *h, char scratch[HEAD_ATOM_SCRATCH])
{
    mesh_bytes name = {h->data, h->count};
    bool latin1 = h->tag == TAG_ATOM || h->tag == TAG_SMALL_ATOM;
    bool ascii = true;
    for (uint32_t i = 0; latin1 && ascii && i < h->count; i++)
        ascii = h->data[i] < 0x80;
    if (!latin1 || ascii)
        return name;
    size_t n = 0;
    for (uint32_t i = 0; i < h->count && n + 2 <= HEAD_ATOM_SCRATCH; i++) {
        if (h->data[i] >= 0x80)
            scratch[n++] = (char)(0xC0 | h->data[i] >> 6);
        scratch[n++] = (char)(h->data[i] < 0x80 ? h->data[i] : (0x80 | (h->data[i] & 0x3F)));
    }
    name.data = scratch;
    name.len = n;
    return name;
}

/* Copies the node name at h->data into node, on success only, and sets *rest to the byte after it. */
static int head_node_name(const struct head *h, char node[256], const uint8_t **rest)
{
    struct head atom;
    char scratch[HEAD_ATOM_SCRATCH];
    if (head_read(h->data, h->next, &atom) != MESH_OK)
        return MESH_EBADTERM;
    mesh_bytes name = head_atom(&atom, scratch);
    if (name.len > 255)
        return MESH_ETOOBIG;
    bytes_to_text(node, name);
    *rest = atom.next;
    return MESH_OK;
}

int head_pid(const struct head *h, mesh_pid *out)
{
    const uint8_t *p;
    int error = head_node_name(h, out->node, &p);
    if (error)
        return error;
    if (h->tag == TAG_V4_PORT) {
        out->number = load_be64(p);
        out->creation = load_be32(p + 8);
        return MESH_OK;
    }
    out->number = load_be32(p);
    p += 4;
    if (h->type == MESH_TYPE_PID) {
        out->number |= (uint64_t)load_be32(p) << 32;
        p += 4;
    }
    out->creation = h->tag == TAG_NEW_PID || h->tag == TAG_NEW_PORT ? load_be32(p) : p[0];
    return MESH_OK;
}

int head_ref(const struct head *h, mesh_ref *out)
{
    const uint8_t *p;
    int error = head_node_name(h, out->node, &p);
    if (error)
        return error;
    if (h->tag == TAG_REFERENCE) {
        out->count = 1;
        out->words[0] = load_be32(p);
        out->creation = p[4];
        return MESH_OK;
    }
    bool newer = h->tag == TAG_NEWER_REFERENCE;
    out->count = load_be16(h->data - 2);
    out->creation = newer ? load_be32(p) : p[0];
    p += newer ? 4 : 1;
    for (size_t i = 0; i < out->count; i++)
        out->words[i] = load_be32(p + 4 * i);
    return MESH_OK;
}
