/* Sorting of map entries and iteration over lists, shared by comparison, printing and matching. The sort is a bottom-up
 * merge sort, so crafted keys cannot make it worse than O(n log n). */
#include "base/term/sort.h"

#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/term/order.h"
#include "base/term/wire.h"

struct term_sort {
    struct order *o;
    const uint8_t *base;
    const uint8_t *end;
};

static bool term_sort_small_integer(const uint8_t *p, int64_t *value)
{
    if (p[0] == TAG_SMALL_INTEGER) {
        *value = p[1];
        return true;
    }
    if (p[0] == TAG_INTEGER) {
        *value = (int32_t)load_be32(p + 1);
        return true;
    }
    if (p[0] != TAG_SMALL_BIG || p[1] > 7)
        return false;
    *value = (int64_t)load_le_part(p + 3, p[1]);
    if (p[2])
        *value = -*value;
    return true;
}

/* Compares two validated keys quickly if both are integers, atoms or binaries. Returns false for other keys. */
static bool term_sort_compare_common(struct order *o, const uint8_t *x, const uint8_t *y, int *c)
{
    size_t x_len, y_len, head;
    int64_t i, j;
    if (term_sort_small_integer(x, &i) && term_sort_small_integer(y, &j)) {
        *c = (i > j) - (i < j);
        return true;
    }
    if (x[0] == TAG_SMALL_ATOM_UTF8 && y[0] == TAG_SMALL_ATOM_UTF8) {
        head = 2;
        x_len = x[1];
        y_len = y[1];
    } else if (x[0] == TAG_BINARY && y[0] == TAG_BINARY) {
        head = 5;
        x_len = load_be32(x + 1);
        y_len = load_be32(y + 1);
    } else {
        return false;
    }
    size_t n = x_len < y_len ? x_len : y_len;
    if (!order_spend(o, n / 16))
        return false;
    *c = memcmp(x + head, y + head, n);
    if (*c == 0)
        *c = (x_len > y_len) - (x_len < y_len);
    return true;
}

static int term_sort_compare_entries(const struct term_sort *s, struct entry a, struct entry b)
{
    const uint8_t *x = s->base + a.key;
    const uint8_t *y = s->base + b.key;
    int c;
    return term_sort_compare_common(s->o, x, y, &c) ? c : order_compare(s->o, x, s->end, y, s->end);
}

/* Merges the sorted runs [first, middle) and [middle, last) of `from` into `to`. Returns false on a duplicate key. */
static bool term_sort_merge(const struct term_sort *s, const struct entry *from, struct entry *to, size_t first,
                            size_t middle, size_t last)
{
    size_t a = first, b = middle;
    for (size_t i = first; i < last; i++) {
        int c = a == middle ? 1 : b == last ? -1 : term_sort_compare_entries(s, from[a], from[b]);
        if (c == 0 || s->o->error)
            return false;
        to[i] = c < 0 ? from[a++] : from[b++];
    }
    return true;
}

/* Sorts list, using spare (n entries) as scratch space. Returns false on a duplicate key. */
static bool term_sort_merge_all(const struct term_sort *s, struct entry *list, struct entry *spare, size_t n)
{
    struct entry *from = list;
    struct entry *to = spare;
    for (size_t width = 1; width < n; width *= 2) {
        for (size_t first = 0; first < n; first += 2 * width) {
            size_t middle = first + width < n ? first + width : n;
            size_t last = middle + width < n ? middle + width : n;
            if (!term_sort_merge(s, from, to, first, middle, last))
                return false;
        }
        struct entry *sorted = to;
        to = from;
        from = sorted;
    }
    if (from != list)
        memcpy(list, from, n * sizeof *list);
    return true;
}

/* Most maps from a BEAM are small or already sorted, so a small one needs no allocation, and a sorted one no sort. */
bool order_unique(struct order *o, const uint8_t *data, const uint8_t *end, struct entry *list, uint32_t n)
{
    const struct term_sort s = {o, data, end};
    struct entry local[32];
    uint32_t ordered = 1;
    while (ordered < n && !o->error && term_sort_compare_entries(&s, list[ordered - 1], list[ordered]) < 0)
        ordered++;
    if (ordered >= n || o->error)
        return true;
    struct entry *spare = n <= 32 ? local : malloc(n * sizeof *spare);
    if (!spare) {
        o->error = MESH_ENOMEM;
        return true;
    }
    bool unique = term_sort_merge_all(&s, list, spare, n);
    if (spare != local)
        free(spare);
    return unique;
}

int order_entries(struct order *o, const uint8_t *base, const uint8_t *first, const uint8_t *end, uint32_t pairs,
                  struct entries *e)
{
    const uint8_t *at = first;
    e->count = pairs;
    e->list = pairs <= sizeof e->local / sizeof *e->local ? e->local : malloc(pairs * sizeof *e->list);
    if (!e->list) {
        e->list = e->local;
        return o->error = MESH_ENOMEM;
    }
    for (uint32_t i = 0; i < pairs && !o->error; i++) {
        e->list[i].key = (uint32_t)(at - base);
        if (head_skip(&at, end) != MESH_OK)
            o->error = MESH_EBADTERM;
        e->list[i].value = (uint32_t)(at - base);
        if (head_skip(&at, end) != MESH_OK)
            o->error = MESH_EBADTERM;
    }
    e->end = at;
    if (!o->error && order_spend(o, 4 + (uint64_t)(at - first) / 8))
        order_unique(o, base, end, e->list, pairs);
    if (o->error)
        order_entries_free(e);
    return o->error;
}

void order_entries_free(struct entries *e)
{
    if (e->list != e->local)
        free(e->list);
    e->list = e->local;
}

void list_start(struct list_iterator *l, const struct head *h, const uint8_t *end)
{
    l->at = h->data;
    l->end = end;
    l->left = h->count;
    l->string = head_is_string(h);
}

enum list_step list_next(struct list_iterator *l, uint8_t *c)
{
    struct head h;
    for (;;) {
        if (l->left > 0) {
            l->left--;
            if (!l->string)
                return LIST_ELEMENT;
            *c = *l->at++;
            return LIST_CHAR;
        }
        if (l->string || head_read(l->at, l->end, &h) != MESH_OK)
            return LIST_END;
        if (h.type == MESH_TYPE_EMPTY) {
            l->at = h.next;
            return LIST_END;
        }
        if (h.type != MESH_TYPE_LIST)
            return LIST_TAIL;
        list_start(l, &h, l->end);
    }
}

/* Appends the bytes of an Erlang string (STRING_EXT) as integers, followed by the [] that ends the list. */
static int term_sort_put_characters(mesh_buf *out, const struct head *h)
{
    int error = MESH_OK;
    for (uint32_t i = 0; i < h->count && !error; i++)
        error = mesh_put_uint(out, h->data[i]);
    return error ? error : mesh_put_empty(out);
}

int list_join(mesh_buf *buf)
{
    struct {
        size_t count_at; /* the offset of the list's count in `out` */
        uint64_t after;  /* the value that `unread` has when the list's tail is reached */
    } open[LIST_JOIN_DEPTH];
    const uint8_t *at = buf->data, *end = at + buf->len;
    uint32_t depth = 0;
    int error = MESH_OK;
    struct head h;
    LOCAL_BUF(out);
    for (uint64_t unread = 1; unread-- > 0 && !error; unread += head_children(&h), at = h.next) {
        if (head_read(at, end, &h) != MESH_OK)
            return MESH_OK;
        const bool is_tail = depth > 0 && open[depth - 1].after == unread;
        if (is_tail && h.type == MESH_TYPE_LIST) {
            uint8_t *count = out.data + open[depth - 1].count_at;
            store_be32(count, load_be32(count) + h.count);
            error = head_is_string(&h) ? term_sort_put_characters(&out, &h) : MESH_OK;
            depth -= head_is_string(&h);
            continue;
        }
        depth -= is_tail;
        if (h.tag == TAG_LIST && depth < LIST_JOIN_DEPTH) {
            open[depth].count_at = out.len + 1;
            open[depth++].after = unread;
        }
        error = mesh_buf_append(&out, at, (size_t)(h.next - at));
    }
    if (error || at != end)
        return error;
    mesh_buf_clear(buf);
    return mesh_buf_append(buf, out.data, out.len);
}
