/* mesh_inspect: prints a term in Elixir syntax, using an explicit stack of at most MESH_TERM_MAX_DEPTH containers.
 *
 * A list is scanned first, because printable characters print as 'text' and {atom, value} pairs as [key: value]. A
 * map's entries are sorted first. This lookahead repeats at each nesting level, so it has a budget that is linear in
 * the term's length. If a pathological term exhausts it, the rest prints as plain lists, and maps in wire order. */
#include <stdlib.h>

#include <mesh/pattern.h>

#include "base/term/local_buf.h"
#include "base/term/order.h"
#include "base/term/sort.h"
#include "base/term/text/decimal.h"
#include "base/term/text/literal.h"
#include "base/term/text/name.h"
#include "base/term/text/print.h"
#include "base/term/wire.h"
#include "base/util/array.h"

enum inspect_frame_kind {
    INSPECT_FRAME_TUPLE,
    INSPECT_FRAME_LIST,
    INSPECT_FRAME_MAP,
    INSPECT_FRAME_PLAIN_MAP,
    INSPECT_FRAME_SET
};

struct inspect_frame {
    enum inspect_frame_kind kind;
    bool keys;     /* for a list, map or set: it prints in keyword syntax, `key: value` */
    bool first;    /* no element printed yet */
    bool value;    /* for a map: the key has been printed, and its value is next */
    bool tail;     /* for a list: its improper tail has been printed */
    uint32_t next; /* for a sorted map or set: the next entry's index; otherwise the number of entries left */
    struct list_iterator list;
    struct entries *map; /* the sorted entries of a map, or of a set, whose elements are the keys */
};

struct inspect_printer {
    struct print text;
    const uint8_t *base;
    const uint8_t *at;
    const uint8_t *end;
    struct order lookahead; /* remaining lookahead budget, in units of 8 bytes */
    struct inspect_frame *frames;
    uint32_t depth;
    size_t cap;
    uint32_t sets; /* number of open sets; lists inside a set never print as text */
};

static struct inspect_frame *inspect_push(struct inspect_printer *p, enum inspect_frame_kind kind)
{
    if (p->depth == MESH_TERM_MAX_DEPTH) {
        p->text.error = MESH_ETOOBIG;
        return NULL;
    }
    if (p->depth == p->cap && !ARRAY_GROW(p->frames, p->cap, 8)) {
        p->text.error = MESH_ENOMEM;
        return NULL;
    }
    struct inspect_frame *f = &p->frames[p->depth++];
    *f = (struct inspect_frame){.kind = kind, .first = true};
    return f;
}

static void inspect_pop(struct inspect_printer *p)
{
    struct inspect_frame *f = &p->frames[--p->depth];
    p->sets -= f->kind == INSPECT_FRAME_SET;
    if (f->map) {
        order_entries_free(f->map);
        free(f->map);
    }
}

/* Whether the term at `at` is an atom that can be a key in keyword syntax. */
static bool inspect_is_keyword_key(const uint8_t *at, const uint8_t *end)
{
    struct head h;
    char scratch[HEAD_ATOM_SCRATCH];
    return head_read(at, end, &h) == MESH_OK && h.type == MESH_TYPE_ATOM && !name_is_module(head_atom(&h, scratch));
}

/* Whether the element at *at is a keyword pair, {atom, value}. If so, advances *at past it. */
static bool inspect_is_pair(const uint8_t **at, const uint8_t *end)
{
    struct head h;
    bool pair = head_read(*at, end, &h) == MESH_OK && h.type == MESH_TYPE_TUPLE && h.count == 2 &&
                inspect_is_keyword_key(h.next, end);
    return pair && head_skip(at, end) == MESH_OK;
}

/* Whether the part of a list that will be printed is a keyword list. */
static bool inspect_is_keyword(struct inspect_printer *p, struct list_iterator list)
{
    uint8_t c;
    for (size_t room = print_room(&p->text); room > 0; room--) {
        const uint8_t *before = list.at;
        switch (list_next(&list, &c)) {
        case LIST_ELEMENT:
            if (p->lookahead.budget == 0 || !inspect_is_pair(&list.at, list.end))
                return false;
            order_spend(&p->lookahead, 1 + (uint64_t)(list.at - before) / 8);
            break;
        case LIST_END:
            return true;
        default:
            return false;
        }
    }
    return true;
}

/* Returns the list's next character, -1 at the end of the list, or -2 if the element is not a character. */
static int64_t inspect_next_character(struct list_iterator *list)
{
    struct head h;
    int64_t value;
    uint8_t c;
    switch (list_next(list, &c)) {
    case LIST_CHAR:
        return c;
    case LIST_END:
        return -1;
    case LIST_ELEMENT:
        if (head_read(list->at, list->end, &h) != MESH_OK || h.type != MESH_TYPE_INT || !head_int64(&h, &value))
            return -2;
        list->at = h.next;
        return value < 0 ? -2 : value;
    default:
        return -2;
    }
}

/* Whether the part of a list that will be printed is printable ASCII, and so prints as 'text'. */
static bool inspect_is_text(const struct inspect_printer *p, struct list_iterator list)
{
    int64_t c = -1;
    for (size_t room = print_room(&p->text); room > 0 && (c = inspect_next_character(&list)) >= 0; room--)
        if (!((c >= 0x20 && c <= 0x7E) || (c >= 7 && c <= 13) || c == 27))
            return false;
    return c != -2;
}

static void inspect_print_characters(struct inspect_printer *p, struct list_iterator list)
{
    LOCAL_BUF(text);
    for (int64_t c; (c = inspect_next_character(&list)) >= 0 && !p->text.error && text.len < print_room(&p->text);) {
        uint8_t byte = (uint8_t)c;
        p->text.error = mesh_buf_append(&text, &byte, 1);
    }
    print_quoted(&p->text, mesh_buf_bytes(&text), '\'');
    p->at = list.at;
}

static void inspect_open_list(struct inspect_printer *p, const struct head *h)
{
    struct list_iterator list;
    list_start(&list, h, p->end);
    if (p->sets == 0 && inspect_is_text(p, list)) {
        inspect_print_characters(p, list);
        return;
    }
    bool keys = inspect_is_keyword(p, list);
    struct inspect_frame *f = inspect_push(p, INSPECT_FRAME_LIST);
    if (!f)
        return;
    f->list = list;
    f->keys = keys;
    p->at = list.at;
    print_text(&p->text, "[");
}

/* Whether the term at `at` is an Elixir module name, which is then stored in *name. */
static bool inspect_read_module(const struct inspect_printer *p, const uint8_t *at, char scratch[HEAD_ATOM_SCRATCH],
                                mesh_bytes *name)
{
    struct head h;
    if (head_read(at, p->end, &h) != MESH_OK || h.type != MESH_TYPE_ATOM)
        return false;
    *name = head_atom(&h, scratch);
    return name_is_module(*name) && name_kind_of(*name) == NAME_ALIAS;
}

/* Returns the index of the entry that begins with these bytes, or map->count. */
static uint32_t inspect_find_entry(const struct inspect_printer *p, const struct entries *map, const char *bytes,
                                   size_t len)
{
    uint32_t i = 0;
    for (; i < map->count; i++) {
        const uint8_t *at = p->base + map->list[i].key;
        if ((size_t)(p->end - at) >= len && memcmp(at, bytes, len) == 0)
            break;
    }
    return i;
}

static void inspect_remove_entry(struct entries *map, uint32_t i)
{
    if (i < map->count)
        memmove(&map->list[i], &map->list[i + 1], (--map->count - i) * sizeof *map->list);
}

/* Returns a map's sorted entries, or NULL with lookahead.error set. MESH_ETOOBIG means that the budget is used up. */
static struct entries *inspect_sort_map(struct inspect_printer *p, const struct head *h)
{
    struct entries *map = malloc(sizeof *map);
    p->lookahead.error = MESH_OK;
    if (!map)
        p->lookahead.error = MESH_ENOMEM;
    else if (p->lookahead.budget == 0)
        p->lookahead.error = MESH_ETOOBIG;
    else if (order_entries(&p->lookahead, p->base, h->next, p->end, h->count, map) == MESH_OK)
        return map;
    free(map);
    return NULL;
}

/* Whether every value is [], as in a MapSet. Sets *keys if all elements are keyword pairs. */
static bool inspect_is_set(const struct inspect_printer *p, const struct entries *map, bool *keys)
{
    *keys = map->count > 0;
    for (uint32_t i = 0; i < map->count; i++) {
        const uint8_t *key = p->base + map->list[i].key;
        if (p->base[map->list[i].value] != TAG_NIL)
            return false;
        *keys = *keys && inspect_is_pair(&key, p->end);
    }
    return true;
}

/* If the map is a valid MapSet, prints "MapSet.new([", makes f iterate over the set's elements, and returns true. */
static bool inspect_open_set(struct inspect_printer *p, struct inspect_frame *f, mesh_term map)
{
    struct head h;
    mesh_term elements;
    if (f->map->count != 3 || mesh_match(map, "%{map: ~t, version: 2}", &elements) != MESH_OK ||
        head_read(elements.data, p->end, &h) != MESH_OK || h.type != MESH_TYPE_MAP)
        return false;
    struct entries *set = inspect_sort_map(p, &h);
    if (set == NULL)
        return false;
    const bool is = inspect_is_set(p, set, &f->keys);
    struct entries *unused = is ? f->map : set;
    if (is) {
        set->end = f->map->end;
        f->map = set;
        f->kind = INSPECT_FRAME_SET;
        p->sets++;
        print_text(&p->text, "MapSet.new([");
    }
    order_entries_free(unused);
    free(unused);
    return is;
}

/* Prints the opening `%Name{` of the struct at `start`, or all of it if it has a literal form such as ~D[...]. Returns
 * false if the map is not a struct. */
static bool inspect_open_struct(struct inspect_printer *p, struct inspect_frame *f, const uint8_t *start)
{
    static const char key[] = "w\12__struct__", exception[] = "w\15__exception__w\4true"; /* encoded terms */
    char scratch[HEAD_ATOM_SCRATCH];
    mesh_bytes name;
    const uint32_t at = inspect_find_entry(p, f->map, key, sizeof key - 1);
    if (at == f->map->count || !inspect_read_module(p, p->base + f->map->list[at].value, scratch, &name))
        return false;
    const mesh_term map = {start, (size_t)(f->map->end - start), NULL};
    if (order_spend(&p->lookahead, 1 + map.len / 8)) {
        if (literal_print(&p->text, name, map, f->map->count)) {
            p->at = f->map->end;
            inspect_pop(p);
            return true;
        }
        if (name.len == 13 && memcmp(name.data, "Elixir.MapSet", 13) == 0 && inspect_open_set(p, f, map))
            return true;
    }
    f->keys = true;
    inspect_remove_entry(f->map, at);
    inspect_remove_entry(f->map, inspect_find_entry(p, f->map, exception, sizeof exception - 1));
    print_text(&p->text, "%");
    print_atom(&p->text, name);
    print_text(&p->text, "{");
    return true;
}

static void inspect_open_map(struct inspect_printer *p, const struct head *h, const uint8_t *start)
{
    struct inspect_frame *f = inspect_push(p, INSPECT_FRAME_MAP);
    if (!f)
        return;
    struct entries *map = inspect_sort_map(p, h);
    if (!map && p->lookahead.error == MESH_ETOOBIG) {
        f->kind = INSPECT_FRAME_PLAIN_MAP;
        f->next = h->count;
        print_text(&p->text, "%{");
        return;
    }
    if (!map) {
        p->text.error = p->lookahead.error;
        return;
    }
    f->map = map;
    f->keys = true;
    for (uint32_t i = 0; i < map->count && f->keys; i++)
        f->keys = inspect_is_keyword_key(p->base + map->list[i].key, p->end);
    if (!f->keys || !inspect_open_struct(p, f, start))
        print_text(&p->text, "%{");
}

/* Prints a native record's module and name, without its fields. */
static void inspect_print_record(struct inspect_printer *p, const struct head *h, const uint8_t *start)
{
    struct head module, name;
    char scratch[HEAD_ATOM_SCRATCH];
    if (head_read(h->next, p->end, &module) != MESH_OK || head_read(module.next, p->end, &name) != MESH_OK ||
        module.type != MESH_TYPE_ATOM || name.type != MESH_TYPE_ATOM || head_skip(&start, p->end) != MESH_OK) {
        p->text.error = MESH_EBADTERM;
        return;
    }
    print_text(&p->text, "#Record<");
    print_atom(&p->text, head_atom(&module, scratch));
    print_text(&p->text, ", ");
    print_atom(&p->text, head_atom(&name, scratch));
    print_text(&p->text, ">");
    p->at = start;
}

/* Prints the scalar at p->at, or opens the container there. */
static void inspect_print_here(struct inspect_printer *p)
{
    struct head h;
    p->text.error = p->text.error ? p->text.error : head_read(p->at, p->end, &h);
    if (p->text.error)
        return;
    const uint8_t *start = p->at;
    p->at = h.next;
    if (h.type == MESH_TYPE_LIST) {
        inspect_open_list(p, &h);
    } else if (h.type == MESH_TYPE_MAP) {
        inspect_open_map(p, &h, start);
    } else if (h.type == MESH_TYPE_RECORD) {
        inspect_print_record(p, &h, start);
    } else if (h.type == MESH_TYPE_TUPLE) {
        struct inspect_frame *f = inspect_push(p, INSPECT_FRAME_TUPLE);
        if (f)
            f->next = h.count;
        print_text(&p->text, "{");
    } else {
        print_scalar(&p->text, &h);
    }
}

static void inspect_close(struct inspect_printer *p, const char *bracket)
{
    inspect_pop(p);
    print_text(&p->text, bracket);
}

static void inspect_comma(struct inspect_printer *p, struct inspect_frame *f)
{
    if (!f->first)
        print_text(&p->text, ", ");
    f->first = false;
}

/* Prints the atom at p->at as `key: `. */
static void inspect_print_key_here(struct inspect_printer *p)
{
    struct head h;
    char scratch[HEAD_ATOM_SCRATCH];
    p->text.error = p->text.error ? p->text.error : head_read(p->at, p->end, &h);
    if (p->text.error)
        return;
    p->at = h.next;
    print_key(&p->text, head_atom(&h, scratch));
}

/* Prints the list or set element at p->at. If `pair` is true, it is a 2-tuple, and prints as `key: value`. */
static void inspect_print_element(struct inspect_printer *p, bool pair)
{
    if (pair) {
        p->at += 2; /* skips the tuple's header, which has 2 bytes, or 5 for a large tuple */
        if (p->at[-2] == TAG_LARGE_TUPLE)
            p->at += 3;
        inspect_print_key_here(p);
    }
    inspect_print_here(p);
}

static void inspect_step_list(struct inspect_printer *p, struct inspect_frame *f)
{
    char text[8];
    uint8_t c = 0;
    f->list.at = p->at;
    enum list_step step = f->tail ? LIST_END : list_next(&f->list, &c);
    p->at = f->list.at;
    if (step == LIST_END) {
        inspect_close(p, "]");
        return;
    }
    if (step == LIST_TAIL) {
        print_text(&p->text, " | ");
        f->tail = true;
        inspect_print_here(p);
        return;
    }
    inspect_comma(p, f);
    if (step == LIST_CHAR) {
        const char *digits = decimal_put_digits(text + sizeof text, c);
        print_bytes(&p->text, digits, (size_t)(text + sizeof text - digits));
        return;
    }
    inspect_print_element(p, f->keys);
}

static void inspect_step_map(struct inspect_printer *p, struct inspect_frame *f)
{
    if (f->value) {
        print_text(&p->text, " => ");
        f->value = false;
        p->at = p->base + f->map->list[f->next++].value;
        inspect_print_here(p);
        return;
    }
    if (f->next == f->map->count) {
        p->at = f->map->end;
        inspect_close(p, "}");
        return;
    }
    inspect_comma(p, f);
    p->at = p->base + f->map->list[f->next].key;
    f->value = !f->keys;
    if (f->keys) {
        inspect_print_key_here(p);
        p->at = p->base + f->map->list[f->next++].value;
    }
    inspect_print_here(p);
}

static void inspect_step_plain_map(struct inspect_printer *p, struct inspect_frame *f)
{
    if (f->value) {
        f->value = false;
        f->next--;
        print_text(&p->text, " => ");
    } else if (f->next == 0) {
        inspect_close(p, "}");
        return;
    } else {
        f->value = true;
        inspect_comma(p, f);
    }
    inspect_print_here(p);
}

static void inspect_step_set(struct inspect_printer *p, struct inspect_frame *f)
{
    if (f->next == f->map->count) {
        p->at = f->map->end;
        inspect_close(p, "])");
        return;
    }
    inspect_comma(p, f);
    p->at = p->base + f->map->list[f->next++].key;
    inspect_print_element(p, f->keys);
}

static void inspect_step(struct inspect_printer *p)
{
    struct inspect_frame *f = &p->frames[p->depth - 1];
    if (f->kind == INSPECT_FRAME_LIST) {
        inspect_step_list(p, f);
    } else if (f->kind == INSPECT_FRAME_MAP) {
        inspect_step_map(p, f);
    } else if (f->kind == INSPECT_FRAME_PLAIN_MAP) {
        inspect_step_plain_map(p, f);
    } else if (f->kind == INSPECT_FRAME_SET) {
        inspect_step_set(p, f);
    } else if (f->next == 0) {
        inspect_close(p, "}");
    } else {
        f->next--;
        inspect_comma(p, f);
        inspect_print_here(p);
    }
}

static int inspect_term(mesh_term term, mesh_buf *out, size_t stop_at)
{
    struct inspect_printer p = {.text = {out, MESH_OK, stop_at}, .base = term.data, .at = term.data};
    p.lookahead.budget = (UINT64_C(1) << 20) + 4 * (uint64_t)term.len;
    mesh_buf_clear(out);
    if (term.len == 0)
        return MESH_EINVAL;
    p.end = term.data + term.len;
    inspect_print_here(&p);
    while (p.depth > 0 && !p.text.error && print_room(&p.text) > 0)
        inspect_step(&p);
    while (p.depth > 0)
        inspect_pop(&p);
    free(p.frames);
    print_bytes(&p.text, "", 1);
    if (p.text.error)
        mesh_buf_clear(out);
    else
        out->len--;
    return p.text.error;
}

int mesh_inspect(mesh_term term, mesh_buf *out)
{
    return inspect_term(term, out, SIZE_MAX);
}

const char *mesh_inspect_text(mesh_term term, char *text, size_t size)
{
    LOCAL_BUF(out);
    int error = inspect_term(term, &out, size);
    mesh_bytes result = error ? mesh_str(mesh_strerror(error)) : mesh_buf_bytes(&out);
    size_t n = result.len;
    const uint8_t *bytes = result.data;
    if (n > size - 1) {
        n = size - 1;
        while (n > 0 && (bytes[n] & 0xC0) == 0x80)
            n--;
    }
    memcpy(text, bytes, n);
    text[n] = '\0';
    return text;
}
