/* Writing and reading a list term, one element at a time. */
#ifndef BASE_TERM_ITEMS_H
#define BASE_TERM_ITEMS_H

#include <mesh/pattern.h>

/* Builder for a list whose length is not known in advance. The first error is recorded and returned at the end. */
struct item_list {
    mesh_buf all, one; /* `all` has the encoded elements so far, and `one` is scratch space for the next */
    uint32_t count;
    int rc;
};

void items_init(struct item_list *items);
void items_fini(struct item_list *items);

/* Declares an empty list builder, which is freed automatically at the end of its block. */
#define LOCAL_ITEMS(name)                                                                                              \
    __attribute__((cleanup(items_fini))) struct item_list name; /* NOLINT(bugprone-macro-parentheses): a declarator */ \
    items_init(&(name))

/* ITEMS_ADD(items, pattern, arguments...) appends an element built with mesh_build. */
#define ITEMS_ADD(items, ...) items_add_built(items, mesh_build(&(items)->one, __VA_ARGS__))
void items_add_built(struct item_list *items, int built);

/* Returns the list as a view that is valid until the next use of items. Errors: MESH_ENOMEM and those of mesh_build. */
int items_list(struct item_list *items, mesh_term *list);

/* Appends the list to out, and frees the builder. Errors: MESH_ENOMEM and those of mesh_build. */
int items_finish(struct item_list *items, mesh_buf *out);

struct item_cursor {
    mesh_reader reader; /* the position of the next element, or of the list's tail */
    uint32_t left;
    int rc; /* the error of mesh_read_list or mesh_read_term that has ended the iteration */
};

/* Returns a cursor at the first element. For a term that is not a list, the cursor has no elements, and rc is set. */
struct item_cursor items_of(mesh_term list);

/* Sets *item to a view of the next element. Returns false at the end of the list, or on an error, which is stored in
 * at->rc. A BEAM encodes a list of integers from 0 to 255 as a string; read such a list with mesh_read_element. */
bool items_next(struct item_cursor *at, mesh_term *item);

/* Whether the cursor has read all elements of a proper list. */
bool items_ended(struct item_cursor at);

/* Sets *value to a view of a map's value for an atom key. Returns false if the key is absent or the term is no map. */
bool items_find(mesh_term map, const char *key, mesh_term *value);

#endif
