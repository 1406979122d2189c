/* A list in a reply whose length is not known beforehand. The first error is kept, and returned at the end. */
#ifndef ADMIN_ITEMS_H
#define ADMIN_ITEMS_H

#include <mesh/pattern.h>

struct item_list {
    mesh_buf all, one;
    uint32_t count;
    int rc;
};

void items_init(struct item_list *items);
void items_fini(struct item_list *items);

/* ITEMS_ADD(items, pattern, arguments...): appends the term that mesh_build makes of these. */
#define ITEMS_ADD(items, ...) items_add_built(items, mesh_build(&(items)->one, __VA_ARGS__))
void items_add_built(struct item_list *items, int built);

/* The list, as a view that lasts until the next use of items. MESH_ENOMEM, and the errors of mesh_build. */
int items_list(struct item_list *items, mesh_term *list);

#endif
