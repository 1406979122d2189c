/* The canonical encoding of terms: two terms get the same bytes if and only if they are equal (mesh_term_equal). It
 * must never change, because stores hold hashes of it (actor/durable/keys/keys.h).
 *
 * It is what the mesh_put functions write, with each list under a single header and each map sorted by key. Pure, and
 * without recursion.
 *
 * One pass rewrites all terms in their given order. Sorting a map by moving its entries would copy an inner map once
 * for each level around it. So the output is divided into linked spans, which begin at each map entry and at each map's
 * end. Sorting a map only relinks its spans, and one last copy follows the links. */
#include "base/term/canonical.h"

#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/term/order.h"
#include "base/term/sort.h"
#include "base/util/array.h"

enum { CANONICAL_FUN_BYTES = 30 /* a local fun's header */, CANONICAL_RECORD_BYTES = 6 };

/* A container whose children are being read. */
struct canonical_open {
    uint8_t tag;          /* TAG_LIST, TAG_MAP, TAG_NEW_FUN, or any other for a container that needs no closing */
    uint32_t left;        /* the number of unread children, including a list's tail */
    uint32_t count_at;    /* for a list or a fun: the offset of its count or size in the output */
    uint32_t first_entry; /* for a map: the index of its first entry in canonical.entries */
};

/* A piece of the output, from the offset `at` to the start of the following span in the array. `next` is the index of
 * the span that follows it once maps are sorted. */
struct canonical_span {
    uint32_t at;
    uint32_t next;
    uint32_t last; /* if this span begins a map entry: the index of that entry's last span */
};

struct canonical {
    const uint8_t *data, *at, *end;
    mesh_buf *out;
    struct canonical_open *open;
    struct canonical_span *spans;
    struct entry *entries; /* the entries of the open maps; `value` is the index of an entry's first span */
    uint32_t depth, open_cap, span_count, span_cap, entry_count, entry_cap;
};

static int canonical_begin_span(struct canonical *c, size_t at)
{
    if (c->span_count == c->span_cap && !ARRAY_GROW(c->spans, c->span_cap, 16))
        return MESH_ENOMEM;
    c->spans[c->span_count] = (struct canonical_span){.at = (uint32_t)at, .next = c->span_count + 1};
    c->span_count++;
    return MESH_OK;
}

static int canonical_begin_entry(struct canonical *c)
{
    if (c->entry_count == c->entry_cap && !ARRAY_GROW(c->entries, c->entry_cap, 16))
        return MESH_ENOMEM;
    const int rc = c->span_count == 0 ? canonical_begin_span(c, 0) : MESH_OK; /* span 0 is the output before any map */
    c->entries[c->entry_count++] = (struct entry){(uint32_t)(c->at - c->data), c->span_count};
    return rc ? rc : canonical_begin_span(c, c->out->len);
}

/* Sorts the map that has just ended by key. No bytes move: only the spans (pieces of output) are relinked. */
static int canonical_close_map(struct canonical *c, uint32_t first_entry)
{
    struct entry *entries = c->entries + first_entry;
    const uint32_t count = c->entry_count - first_entry, after = c->span_count;
    uint32_t previous = entries[0].value - 1;
    for (uint32_t i = 0; i < count; i++)
        c->spans[entries[i].value].last = (i + 1 < count ? entries[i + 1].value : after) - 1;
    struct order order = {UINT64_MAX, MESH_OK}; /* needs no work limit: validation has sorted the same keys */
    (void)order_unique(&order, c->data, c->end, entries, count);
    for (uint32_t i = 0; i < count; i++) {
        c->spans[previous].next = entries[i].value;
        previous = c->spans[entries[i].value].last;
    }
    c->spans[previous].next = after;
    c->entry_count = first_entry;
    return order.error ? order.error : canonical_begin_span(c, c->out->len);
}

static int canonical_join_spans(const struct canonical *c)
{
    LOCAL_BUF(given);
    int rc = mesh_buf_append(&given, c->out->data, c->out->len);
    mesh_buf_clear(c->out);
    for (uint32_t i = 0; i < c->span_count && rc == MESH_OK; i = c->spans[i].next) {
        const size_t end = i + 1 < c->span_count ? c->spans[i + 1].at : given.len;
        rc = mesh_buf_append(c->out, given.data + c->spans[i].at, end - c->spans[i].at);
    }
    return rc;
}

static int canonical_put_port(mesh_buf *out, const mesh_pid *port)
{
    uint8_t numbers[12];
    store_be32(numbers, (uint32_t)(port->number >> 32));
    store_be32(numbers + 4, (uint32_t)port->number);
    store_be32(numbers + 8, port->creation);
    int rc = mesh_buf_append(out, &(uint8_t){TAG_V4_PORT}, 1);
    rc = rc ? rc : mesh_put_atom(out, mesh_str(port->node));
    return rc ? rc : mesh_buf_append(out, numbers, sizeof numbers);
}

/* Writes a pid, port or reference. If it cannot be decoded, it is copied unchanged, since it compares by its bytes. */
static int canonical_put_identifier(mesh_buf *out, const uint8_t *start, const struct head *h)
{
    mesh_pid pid;
    mesh_ref ref;
    if (h->type == MESH_TYPE_REF && head_ref(h, &ref) == MESH_OK && ref.count > 0)
        return mesh_put_ref(out, &ref);
    if (h->type != MESH_TYPE_REF && head_pid(h, &pid) == MESH_OK)
        return h->type == MESH_TYPE_PID ? mesh_put_pid(out, &pid) : canonical_put_port(out, &pid);
    return mesh_buf_append(out, start, (size_t)(h->next - start));
}

static int canonical_put_scalar(mesh_buf *out, const uint8_t *start, const struct head *h)
{
    char scratch[HEAD_ATOM_SCRATCH];
    struct integer integer;
    double value = 0;
    switch (h->type) {
    case MESH_TYPE_INT:
        head_integer(h, &integer);
        return mesh_put_bigint(out, integer.negative, (mesh_bytes){integer.magnitude, integer.len});
    case MESH_TYPE_FLOAT:
        (void)head_double(h, &value);
        return mesh_put_float(out, value);
    case MESH_TYPE_ATOM:
        return mesh_put_atom(out, head_atom(h, scratch));
    case MESH_TYPE_BINARY:
        return mesh_put_binary(out, (mesh_bytes){h->data, h->count});
    case MESH_TYPE_BITS:
        return mesh_put_bits(out, (mesh_bytes){h->data, h->count}, h->bits);
    case MESH_TYPE_EMPTY:
        return mesh_put_empty(out);
    default:
        return canonical_put_identifier(out, start, h);
    }
}

/* ---- Containers ---- */

/* Pushes a container onto the stack of open ones, unless it is empty. Call it before writing the container's header. */
static int canonical_push(struct canonical *c, uint8_t tag, uint64_t children)
{
    if (children == 0)
        return MESH_OK;
    if (c->depth == c->open_cap && !ARRAY_GROW(c->open, c->open_cap, 8))
        return MESH_ENOMEM;
    c->open[c->depth++] = (struct canonical_open){tag, (uint32_t)children, (uint32_t)c->out->len + 1, c->entry_count};
    return MESH_OK;
}

/* Writes a list or an Erlang string. If it is the tail of the open list, its elements are added to that list. */
static int canonical_put_list(struct canonical *c, const struct head *h, bool is_tail)
{
    int rc = is_tail ? MESH_OK : canonical_push(c, TAG_LIST, 1);
    if (rc != MESH_OK)
        return rc;
    struct canonical_open *list = &c->open[c->depth - 1];
    if (is_tail)
        store_be32(c->out->data + list->count_at, load_be32(c->out->data + list->count_at) + h->count);
    else
        rc = mesh_put_list(c->out, h->count);
    list->left = (uint32_t)head_children(h);
    for (uint32_t i = 0; head_is_string(h) && i < h->count && rc == MESH_OK; i++)
        rc = mesh_put_uint(c->out, h->data[i]);
    return rc == MESH_OK && head_is_string(h) ? mesh_put_empty(c->out) : rc;
}

/* Begins a fun or a record, by copying the len bytes that precede its inner terms. */
static int canonical_put_prefix(struct canonical *c, const uint8_t *start, size_t len, uint64_t children)
{
    const int rc = canonical_push(c, *start, children);
    c->at = start + len;
    return rc ? rc : mesh_buf_append(c->out, start, len);
}

static int canonical_put_head(struct canonical *c, bool is_tail)
{
    const uint8_t *start = c->at;
    struct head h;
    int rc = head_read(start, c->end, &h);
    if (rc != MESH_OK)
        return rc;
    c->at = h.next;
    switch (h.type) {
    case MESH_TYPE_LIST:
        return canonical_put_list(c, &h, is_tail);
    case MESH_TYPE_TUPLE:
    case MESH_TYPE_MAP:
        rc = canonical_push(c, h.tag, head_children(&h));
        return rc ? rc : (h.type == MESH_TYPE_MAP ? mesh_put_map : mesh_put_tuple)(c->out, h.count);
    case MESH_TYPE_RECORD:
        rc = canonical_put_prefix(c, start, CANONICAL_RECORD_BYTES, head_children(&h));
        if (rc == MESH_OK)
            c->out->data[c->out->len - 1] = 0; /* clears the record's "exported" flag, which comparisons ignore */
        return rc;
    case MESH_TYPE_FUN:
        return h.tag == TAG_EXPORT ? canonical_put_prefix(c, start, 1, 3)
                                   : canonical_put_prefix(c, start, CANONICAL_FUN_BYTES,
                                                          4 + (uint64_t)load_be32(start + CANONICAL_FUN_BYTES - 4));
    default:
        return canonical_put_scalar(c->out, start, &h);
    }
}

/* Writes the next scalar or container header, or closes the innermost container if it is complete. */
static int canonical_step(struct canonical *c)
{
    if (c->depth == 0)
        return canonical_put_head(c, false);
    struct canonical_open *top = &c->open[c->depth - 1];
    if (top->left > 0) {
        const int rc = top->tag == TAG_MAP && top->left % 2 == 0 ? canonical_begin_entry(c) : MESH_OK;
        top->left--;
        return rc ? rc : canonical_put_head(c, top->tag == TAG_LIST && top->left == 0);
    }
    c->depth--;
    if (top->tag == TAG_NEW_FUN)
        store_be32(c->out->data + top->count_at, (uint32_t)c->out->len - top->count_at);
    return top->tag == TAG_MAP ? canonical_close_map(c, top->first_entry) : MESH_OK;
}

int canonical_encode(mesh_bytes terms, mesh_buf *out)
{
    const uint8_t *data = terms.data;
    struct canonical c = {.data = data, .at = data, .end = data + terms.len, .out = out};
    int rc = MESH_OK;
    mesh_buf_clear(out);
    while (rc == MESH_OK && (c.at < c.end || c.depth > 0))
        rc = canonical_step(&c);
    if (rc == MESH_OK && c.span_count > 0)
        rc = canonical_join_spans(&c);
    free(c.open);
    free(c.spans);
    free(c.entries);
    return rc;
}
