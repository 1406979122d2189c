/* The block that keeps a state's strings, terms and lists: see kept.h. */
#include "base/term/fields/kept.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/digest.h"
#include "base/term/fields/mover.h"
#include "base/util/minmax.h"

enum {
    KEPT_SPARE_BYTES = 512,   /* a short list keeps this much capacity, so that most of its appends allocate nothing */
    KEPT_SHRINK_BYTES = 4096, /* only a block that is larger than this is considered for shrinking */
    KEPT_SHRINK_EVERY = 16,   /* the least number of handlers between two searches for unused space */
};

/* Stands in for the block of a state whose values are all empty. It has only the empty string, and is never written. */
static union {
    struct kept_block block;
    uint8_t space[sizeof(struct kept_block) + 1];
} kept_none = {.block = {.low = kept_none.space + offsetof(struct kept_block, bytes),
                         .high = kept_none.space + offsetof(struct kept_block, bytes),
                         .size = 1}};

bool kept_contains(const struct kept_block *b, const void *address)
{
    return b != NULL && fields_is_within((mesh_bytes){b->bytes, b->size}, address);
}

static ON_PATH mesh_bytes kept_lists_of(const struct kept_block *b)
{
    return (mesh_bytes){b->bytes, (size_t)(b->low - b->bytes)};
}

static ON_PATH mesh_bytes kept_strings_of(const struct kept_block *b)
{
    return (mesh_bytes){b->high, (size_t)(b->bytes + b->size - b->high)};
}

/* Returns the number of an array's elements, and sets *first. A count that is too large gives 0; a save reports it. */
static size_t kept_open_array(const struct layout_slot *slot, const char *owner, char **first)
{
    uint64_t count;
    *first = fields_values(slot->row, owner, &count);
    return count <= slot->row->capacity ? count : 0;
}

/* ---- The quick pass ----
 *
 * Most states have only strings and short lists of flat elements, and most handlers leave at most a few *strays*, which
 * are values outside the block. The quick pass copies those. If it meets anything else, it gives up, and the general
 * walk below starts from the beginning. */

/* The longest list for the quick pass. A longer one is left to the walk, which counts its elements for
 * kept_may_shrink. */
enum { KEPT_PASS_ELEMENTS_MAX = 8 * KEPT_SHRINK_EVERY };

/* Copies a stray value into the block. Returns false if the value points into `dead`, or does not fit. */
static OFF_PATH bool kept_copy_stray(struct kept_block *b, const mesh_field *row, void *at, const mesh_bytes *dead)
{
    if (b == &kept_none.block || fields_is_within(*dead, *(const void **)at))
        return false;
    struct fields_mover m = {.low = b->low, .high = b->high, .empty = (const char *)b->bytes + b->size - 1};
    PATH_ASSUME(m.low != NULL);
    fields_move_value(&m, row, at);
    b->high = m.high;
    return m.missing == 0;
}

static ON_PATH bool kept_points_into(mesh_bytes strings, const char *at)
{
    return __builtin_expect(fields_is_within(strings, *(const void *const *)(const void *)at), 1);
}

/* Returns the first stray among the values from `at` to `end`, which are `stride` bytes apart, or else `end`. */
static ON_PATH char *kept_find_stray(char *at, const char *end, size_t stride, mesh_bytes strings)
{
    while (at + 3 * stride < end && kept_points_into(strings, at) && kept_points_into(strings, at + stride) &&
           kept_points_into(strings, at + 2 * stride) && kept_points_into(strings, at + 3 * stride))
        at += 4 * stride;
    while (at != end && kept_points_into(strings, at))
        at += stride;
    return at;
}

/* Copies the strays among a list's flat elements into the block, and returns false if one cannot be copied. A long list
 * is tested in groups of pointers, up to its first stray. */
static OFF_PATH bool kept_pass_elements(struct kept_block *b, const struct layout_slot *slot,
                                        const struct fields_list *list, const mesh_bytes *dead)
{
    const mesh_bytes strings = kept_strings_of(b);
    const size_t stride = slot->row->size;
    const struct layout_slot *value = slot->elements->slots + slot->elements->count;
    do {
        char *at = (char *)list->items + (--value)->offset;
        const char *end = at + list->count * stride;
        if (list->count >= LAYOUT_GROUP)
            at += layout_count_within(at, list->count, stride, strings) * stride;
        for (; (at = kept_find_stray(at, end, stride, strings)) != end; at += stride)
            if (!kept_copy_stray(b, value->row, at, dead))
                return false;
    } while (value != slot->elements->slots);
    return true;
}

/* Whether a list needs no work: it does not have to be copied into the block, nor marked as vacant. */
static ON_PATH bool kept_is_settled(const struct kept_block *b, const struct fields_list *list)
{
    const struct fields_header *header = list->header;
    if (!fields_is_within(kept_lists_of(b), header))
        return list->count == 0 && header == NULL && list->items == NULL;
    return header + 1 == list->items && header->owner == list &&
           (list->count - 1 < header->capacity || (list->count == 0 && header->is_vacant));
}

/* Copies the strays of one slot into the block. Returns false if the state needs the general walk. */
static ON_PATH bool kept_pass_slot(struct kept_block *b, const struct layout_slot *slot, char *at,
                                   const mesh_bytes *dead)
{
    const struct fields_list *list = (const void *)at;
    if (slot->kind == LAYOUT_VALUE)
        return kept_points_into(kept_strings_of(b), at) || kept_copy_stray(b, slot->row, at, dead);
    return slot->is_flat && kept_is_settled(b, list) &&
           (slot->elements == NULL || list->count == 0 ||
            (list->count <= KEPT_PASS_ELEMENTS_MAX && kept_pass_elements(b, slot, list, dead)));
}

/* ---- Walking ----
 *
 * A walk handles one slot of a whole *run*, the elements of a list or an array, before the next slot. */

struct kept_walk {
    struct fields_mover mover;
    size_t elements; /* the total number of elements in the runs so far */
};

static void kept_walk_run(struct kept_walk *w, const struct layout *layout, char *first, size_t count, size_t stride);

static ON_PATH void kept_walk_value(struct kept_walk *w, const struct layout_slot *slot, char *at)
{
    w->mover.visitor.member = slot->member;
    fields_move_value(&w->mover, slot->row, at);
}

static ON_PATH void kept_walk_values(struct kept_walk *w, const struct layout_slot *slot, char *at, size_t count,
                                     size_t stride)
{
    const mesh_bytes strings = w->mover.visitor.skipped;
    while (count > 0) {
        size_t tested = count;
        if (count >= LAYOUT_GROUP) {
            const size_t skipped = layout_count_within(at, count, stride, strings);
            at += skipped * stride;
            count -= skipped;
            tested = min_u64(count, LAYOUT_GROUP);
        }
        count -= tested;
        for (; tested > 0; tested--, at += stride)
            if (__builtin_expect(!fields_is_within(strings, *(const void **)(void *)at), 0))
                kept_walk_value(w, slot, at);
    }
}

/* Handles a list that is empty or a stray, and returns whether it has elements to walk. */
static OFF_PATH bool kept_walk_other_list(struct kept_walk *w, const struct layout_slot *slot, struct fields_list *list)
{
    struct fields_header *header = (struct fields_header *)list->header;
    const bool is_own = fields_is_within(w->mover.lists, header) && fields_capacity(list) > 0;
    if (list->count == 0 && (is_own || (header == NULL && list->items == NULL))) {
        if (is_own)
            header->is_vacant = true;
        return false;
    }
    w->mover.visitor.member = slot->member;
    return fields_move_list(&w->mover, slot->row, list);
}

static ON_PATH void kept_walk_list(struct kept_walk *w, const struct layout_slot *slot, struct fields_list *list)
{
    if ((fields_is_list_kept(&w->mover, list) || kept_walk_other_list(w, slot, list)) && slot->elements != NULL) {
        w->elements += list->count;
        kept_walk_run(w, slot->elements, list->items, list->count, slot->row->size);
    }
}

static OFF_PATH void kept_walk_other(struct kept_walk *w, const struct layout_slot *slot, char *at)
{
    if (slot->kind == LAYOUT_ARRAY) {
        const size_t count = kept_open_array(slot, at, &at);
        w->elements += count;
        kept_walk_run(w, slot->elements, at, count, slot->row->size);
    } else {
        w->mover.visitor.member = slot->member;
        fields_move_unsaved(&w->mover, slot->row, at);
    }
}

static void kept_walk_run(struct kept_walk *w, const struct layout *layout, char *first, size_t count, size_t stride)
{
    for (const struct layout_slot *slot = layout->slots, *end = slot + layout->count; slot < end; slot++) {
        char *at = first + slot->offset;
        if (slot->kind == LAYOUT_VALUE) {
            kept_walk_values(w, slot, at, count, stride);
            continue;
        }
        for (size_t left = count; left > 0; left--, at += stride)
            if (slot->kind == LAYOUT_LIST)
                kept_walk_list(w, slot, (struct fields_list *)(void *)at);
            else
                kept_walk_other(w, slot, at);
    }
}

/* ---- Copying ---- */

/* Copies a state's strays into b, and sets *elements to the number of list and array elements that have pointers.
 * Returns false if b is too small. */
static bool kept_fill(const struct layout *layout, void *state, struct kept_block *b, mesh_bytes dead,
                      const char **dangling, size_t *elements)
{
    struct kept_walk w = {.mover = {.visitor.skipped = kept_strings_of(b),
                                    .low = b->low,
                                    .high = b->high,
                                    .lists = kept_lists_of(b),
                                    .dead = dead,
                                    .empty = (const char *)b->bytes + b->size - 1,
                                    .spare_bytes = KEPT_SPARE_BYTES}};
    kept_walk_run(&w, layout, state, 1, 0);
    *elements = w.elements;
    b->low = w.mover.low;
    b->high = w.mover.high;
    if (w.mover.dangling != NULL)
        *dangling = w.mover.dangling;
    return w.mover.missing == 0;
}

/* Returns the size of all data that a state points to. With `empties`, it also resets the empty and dangling members
 * that precede the first one with data. If it returns 0, it has thus reset all of them. */
static size_t kept_measure(const struct layout *layout, void *state, mesh_bytes dead, const char **dangling,
                           bool empties)
{
    uint8_t nothing;
    uint8_t *range = empties ? &nothing : NULL;
    struct kept_walk w = {.mover = {.low = range,
                                    .high = range,
                                    .dead = dead,
                                    .empty = (const char *)kept_none.block.high,
                                    .spare_bytes = KEPT_SPARE_BYTES}};
    kept_walk_run(&w, layout, state, 1, 0);
    if (w.mover.dangling != NULL)
        *dangling = w.mover.dangling;
    return w.mover.missing;
}

/* Gives a state a new block, unless it needs none, or all values fit into the old one and use a quarter of it.
 *
 * A small block that is replaced gets more room, since its state evidently changes. The last byte of a block is the
 * empty string, so that an empty string passes the same range test as any other. */
static OFF_PATH int kept_replace(const struct layout *layout, void *state, bool fits, mesh_bytes dead,
                                 const char **dangling)
{
    struct kept_block **tail = (void *)((char *)state + layout->tail_offset), *old = *tail;
    const size_t needed = kept_measure(layout, state, dead, dangling, old == NULL);
    if (old == NULL ? needed == 0 : fits && needed > old->size / 4)
        return MESH_OK;
    const size_t size = needed + max_u64(needed / 2, old != NULL ? min_u64(needed, KEPT_SPARE_BYTES) : 0) + 1;
    struct kept_block *b = *tail = size >> 48 == 0 ? malloc(sizeof *b + size) : NULL;
    if (b == NULL) {
        kept_empty_state(layout->fields, state);
        free(old);
        return MESH_ENOMEM;
    }
    *b = (struct kept_block){.low = b->bytes, .high = b->bytes + size - 1, .size = size & (UINT64_MAX >> 16)};
    *b->high = '\0';
    const bool is_whole = kept_fill(layout, state, b, dead, dangling, &(size_t){0});
    assert(is_whole);
    free(old);
    return MESH_OK;
}

/* Whether it is time to search a block for unused space. The search measures each string, so it runs less often for a
 * state with many elements. */
static ON_PATH bool kept_may_shrink(struct kept_block *b, size_t elements)
{
    if (b->size <= KEPT_SHRINK_BYTES || ++b->handlers < min_u64(KEPT_SHRINK_EVERY + elements / 8, UINT16_MAX))
        return false;
    b->handlers = 0;
    return true;
}

/* The slow path of kept_copy, which walks the state, and replaces its block if necessary. is_passed means that the
 * quick pass has already copied all strays. */
static OFF_PATH int kept_copy_rest(const struct layout *layout, void *state, bool is_passed, mesh_bytes dead,
                                   const char **dangling)
{
    struct kept_block *b = kept_block_of(layout, state);
    size_t elements = 0;
    if (b == NULL || (!is_passed && !kept_fill(layout, state, b, dead, dangling, &elements)))
        return kept_replace(layout, state, false, dead, dangling);
    return kept_may_shrink(b, elements) ? kept_replace(layout, state, true, dead, dangling) : MESH_OK;
}

ON_PATH int kept_copy(const struct layout *layout, void *state, mesh_bytes dead, const char **dangling)
{
    struct kept_block *b = kept_block_of(layout, state);
    struct kept_block *passed = b != NULL ? b : &kept_none.block;
    const struct layout_slot *slot = layout->slots, *end = slot + layout->count;
    if (b != NULL)
        b->digest = 0;
    while (kept_pass_slot(passed, slot, (char *)state + slot->offset, &dead) && ++slot != end)
        ;
    const bool is_passed = slot == end;
    if (is_passed && (b == NULL || b->size <= KEPT_SHRINK_BYTES))
        return MESH_OK;
    return kept_copy_rest(layout, state, is_passed, dead, dangling);
}

/* ---- Hashing ---- */

struct kept_hash {
    struct fields_mover mover; /* only its field `lists` is used */
    const struct digest_key *key;
    uint64_t digest;
};

static void kept_hash_run(struct kept_hash *h, const struct layout *layout, const char *first, size_t count,
                          size_t stride);

/* Hashes the elements of the lists in one slot. A list whose elements are not in the block needs no hash: its own
 * members lie in a const struct, or in elements that are hashed. */
static void kept_hash_slot(struct kept_hash *h, const struct layout_slot *slot, const char *at)
{
    const struct fields_list *list = (const void *)at;
    if (slot->kind == LAYOUT_ARRAY) {
        char *first;
        const size_t count = kept_open_array(slot, at, &first);
        kept_hash_run(h, slot->elements, first, count, slot->row->size);
    } else if (fields_is_list_kept(&h->mover, list)) {
        h->digest = digest_of(h->key, h->digest, (mesh_bytes){list->items, list->count * slot->row->size});
        if (slot->elements != NULL)
            kept_hash_run(h, slot->elements, list->items, list->count, slot->row->size);
    }
}

static void kept_hash_run(struct kept_hash *h, const struct layout *layout, const char *first, size_t count,
                          size_t stride)
{
    for (const struct layout_slot *slot = layout->slots; slot < layout->slots + layout->count; slot++) {
        if (slot->kind != LAYOUT_LIST && slot->kind != LAYOUT_ARRAY)
            continue;
        for (size_t i = 0; i < count; i++)
            kept_hash_slot(h, slot, first + i * stride + slot->offset);
    }
}

uint64_t kept_hash_lists(const struct layout *layout, const void *state, const struct digest_key *key)
{
    struct kept_hash h = {.mover.lists = kept_lists_of(kept_block_of(layout, state)), .key = key};
    kept_hash_run(&h, layout, state, 1, 0);
    return h.digest | 1;
}

/* ---- The end of a state ---- */

static bool kept_empty_unsaved(struct fields_visitor *v, const mesh_field *row, void *at)
{
    (void)v;
    if (row->kind == MESH_FIELD_UNSAVED_)
        memset(at, 0, row->size);
    return false;
}

void kept_empty_state(const mesh_field *fields, void *state)
{
    fields_clear(fields, state, true);
    fields_visit(fields, state, &(struct fields_visitor){.visit = kept_empty_unsaved, .wanted = FIELDS_CACHED});
}

void kept_release_state(const mesh_field *fields, void *state)
{
    fields_clear(fields, state, true);
    if ((fields_pointers(fields) & FIELDS_KEPT) == 0)
        return;
    struct kept_block **tail = fields_tail(fields, state);
    free(*tail);
    *tail = NULL;
}
