/* Structural pattern matching, the slow path of mesh_match: maps by key, list tails, `_` and legacy encodings. It
 * recurses over the pattern, which nests at most PATTERN_MAX_DEPTH deep, and never over the term. */
#include "base/term/match.h"
#include "base/term/order.h"
#include "base/term/sort.h"
#include "base/term/wire.h"

static bool structure_skip_list(struct list_iterator *l)
{
    uint8_t c;
    for (;;) {
        switch (list_next(l, &c)) {
        case LIST_END:
            return true;
        case LIST_TAIL:
            return head_skip(&l->at, l->end) == MESH_OK;
        case LIST_ELEMENT:
            if (head_skip(&l->at, l->end) != MESH_OK)
                return false;
            break;
        case LIST_CHAR:
            break;
        }
    }
}

/* Matches the pattern's tail, at *p, against the non-empty rest of a list. */
static bool structure_match_rest(struct match *m, const uint8_t **p, struct list_iterator *l)
{
    uint8_t hole = *(*p)++;
    const struct list_iterator start = *l;
    if ((hole != HOLE_ANY && hole != HOLE_TERM) || !structure_skip_list(l))
        return false;
    if (hole == HOLE_TERM) {
        struct capture *f = &m->capture[m->next++];
        f->rest = true;
        f->as.at = start.at;
        f->end = l->at;
        f->string = start.string;
        f->left = start.left;
    }
    return true;
}

/* Matches the pattern's element at *p against the list's next element. */
static bool structure_match_element(struct match *m, const uint8_t **p, struct list_iterator *l)
{
    uint8_t c = 0;
    switch (list_next(l, &c)) {
    case LIST_ELEMENT:
        return match_structure(m, p, &l->at, l->end);
    case LIST_CHAR: {
        const uint8_t *term = head_character_term(c);
        return match_structure(m, p, &term, term + 2);
    }
    default:
        return false;
    }
}

static bool structure_match_list(struct match *m, struct head *pattern, const uint8_t **p, const struct head *h,
                                 const uint8_t **t, const uint8_t *end)
{
    static const uint8_t empty[] = {TAG_NIL};
    struct list_iterator l;
    uint8_t c;
    list_start(&l, h, end);
    for (;;) {
        for (uint32_t i = 0; i < pattern->count; i++)
            if (!structure_match_element(m, p, &l))
                return false;
        struct list_iterator after = l;
        const uint8_t *nothing = empty;
        bool matches;
        switch (list_next(&after, &c)) {
        case LIST_END:
            matches = match_structure(m, p, &nothing, empty + 1);
            break;
        case LIST_TAIL:
            matches = match_structure(m, p, &after.at, end);
            break;
        default:
            after.left++; /* undoes list_next, so that the element is unread again */
            after.at -= after.string;
            if (**p == TAG_LIST && head_read(*p, m->code_end, pattern) == MESH_OK) {
                *p = pattern->next;
                l = after;
                continue;
            }
            matches = **p < HOLE_END && structure_match_rest(m, p, &after);
        }
        *t = after.at;
        return matches;
    }
}

/* Whether the terms at a (len bytes) and b are equal. For two small atoms, the common case, memcmp decides. */
static bool structure_is_term(struct match *m, const uint8_t *a, size_t len, const uint8_t *b, const uint8_t *end)
{
    if ((size_t)(end - b) >= len && memcmp(a, b, len) == 0)
        return true;
    if (b == end || (a[0] == TAG_SMALL_ATOM_UTF8 && b[0] == TAG_SMALL_ATOM_UTF8))
        return false;
    struct order o = {UINT64_MAX, MESH_OK};
    const int c = order_compare(&o, a, a + len, b, end);
    m->error = o.error == MESH_ENOMEM ? o.error : m->error;
    return c == 0 && !o.error;
}

/* The position of a key search in a map. Each search starts after the key that was found last, and wraps around. */
struct structure_search {
    const uint8_t *first;
    const uint8_t *at;
    uint32_t count;
    uint32_t index;
};

static bool structure_find_key(struct match *m, struct structure_search *s, const uint8_t *key, size_t len,
                               const uint8_t *end)
{
    for (uint32_t tried = 0; tried < s->count && !m->error; tried++) {
        if (s->index == s->count) {
            s->index = 0;
            s->at = s->first;
        }
        bool same = structure_is_term(m, key, len, s->at, end);
        if (head_skip_short(&s->at, end) != MESH_OK)
            return false;
        if (same)
            return true;
        if (head_skip_short(&s->at, end) != MESH_OK)
            return false;
        s->index++;
    }
    return false;
}

static bool structure_match_map(struct match *m, const struct head *pattern, const uint8_t **p, const struct head *h,
                                const uint8_t **t, const uint8_t *end)
{
    struct structure_search s = {h->next, h->next, h->count, 0};
    if (pattern->count > h->count)
        return false;
    for (uint32_t i = 0; i < pattern->count; i++) {
        const uint8_t *key = *p;
        if (head_skip_short(p, m->code_end) != MESH_OK || !structure_find_key(m, &s, key, (size_t)(*p - key), end) ||
            !match_structure(m, p, &s.at, end))
            return false;
        s.index++;
    }
    for (uint64_t left = 2 * (uint64_t)(s.count - s.index); left > 0; left--)
        if (head_skip_short(&s.at, end) != MESH_OK)
            return false;
    *t = s.at;
    return true;
}

bool match_structure(struct match *m, const uint8_t **p, const uint8_t **t, const uint8_t *end)
{
    struct head pattern, h;
    uint8_t hole = **p;
    if (hole < HOLE_END) {
        ++*p;
        if (hole == HOLE_ANY)
            return head_skip(t, end) == MESH_OK;
        const uint32_t i = m->next++;
        return (*t = match_capture(&m->capture[i], hole, m->args[i].type, *t, end)) != NULL;
    }
    if (hole == TAG_SMALL_ATOM_UTF8 && *t < end && **t == TAG_SMALL_ATOM_UTF8) {
        size_t len = 2 + (size_t)(*p)[1];
        if ((size_t)(end - *t) < len || memcmp(*p, *t, len) != 0)
            return false;
        *p += len;
        *t += len;
        return true;
    }
    if (head_read(*p, m->code_end, &pattern) != MESH_OK || head_read(*t, end, &h) != MESH_OK || pattern.type != h.type)
        return false;
    const uint8_t *scalar = *p;
    *p = pattern.next;
    switch (pattern.type) {
    case MESH_TYPE_LIST:
        return structure_match_list(m, &pattern, p, &h, t, end);
    case MESH_TYPE_MAP:
        return structure_match_map(m, &pattern, p, &h, t, end);
    case MESH_TYPE_TUPLE:
        *t = h.next;
        for (uint32_t i = 0; i < pattern.count; i++)
            if (pattern.count != h.count || !match_structure(m, p, t, end))
                return false;
        return pattern.count == h.count;
    default: {
        bool same = structure_is_term(m, scalar, (size_t)(pattern.next - scalar), *t, h.next);
        *t = h.next;
        return same;
    }
    }
}
