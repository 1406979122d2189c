/* Sorting of map entries, and iteration over lists. All input must be validated, unless noted. */
#ifndef BASE_TERM_SORT_H
#define BASE_TERM_SORT_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct head;
struct order;

/* A map entry, as offsets into the enclosing term. */
struct entry {
    uint32_t key;
    uint32_t value;
};

/* Sorts n entries by key, with offsets from data. Returns false if a key is duplicated. */
bool order_unique(struct order *o, const uint8_t *data, const uint8_t *end, struct entry *list, uint32_t n);

struct entries {
    struct entry *list; /* the sorted entries; points to `local` or to the heap */
    uint32_t count;
    const uint8_t *end; /* end of the map */
    struct entry local[8];
};

/* Fills *e with the sorted entries of the map whose first key is at `first`, as offsets from base. The struct may point
 * into itself, so do not copy it. Returns o->error; after a failure there is nothing to free. */
int order_entries(struct order *o, const uint8_t *base, const uint8_t *first, const uint8_t *end, uint32_t pairs,
                  struct entries *e);
void order_entries_free(struct entries *e);

/* Iterator over a list in any encoding: LIST_EXT, STRING_EXT, or segments whose tail is another list. */
struct list_iterator {
    const uint8_t *at; /* next element, or the tail */
    const uint8_t *end;
    uint32_t left;
    bool string;
};

enum list_step { LIST_ELEMENT, LIST_CHAR, LIST_TAIL, LIST_END };

void list_start(struct list_iterator *l, const struct head *h, const uint8_t *end);

/* Advances the iterator. For an element or an improper tail, l->at points to it and the caller must skip it. A
 * character (stored in *c) and the final [] are consumed. Malformed bytes yield LIST_END. */
enum list_step list_next(struct list_iterator *l, uint8_t *c);

/* list_join flattens list tails in the term in buf, so that [1 | [2]] becomes [1, 2]. Otherwise mesh_read_list would
 * see only the [1], and each tail would count as a level of depth. Malformed bytes are left unchanged, and so are lists
 * nested in more than LIST_JOIN_DEPTH lists. Errors: those of mesh_buf_reserve. */
enum { LIST_JOIN_DEPTH = 64 };
int list_join(mesh_buf *buf);

#endif
