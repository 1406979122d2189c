/* A custom store, which all nodes share. Its callbacks wait with mesh_blocking, or call a keeper on a node of its own,
 * outside the cluster. They suffer the faults that faults.c sets for the node's fake store. */
#ifndef TESTS_PROPERTY_PRODUCT_SHELVES_H
#define TESTS_PROPERTY_PRODUCT_SHELVES_H

#include "simulated/property/product/nodes.h"

/* Call before the first node starts, so that the kit stops the keeper last. */
void shelves_begin(void);
void shelves_end(void);

mesh_store shelves_store_of(struct node *node);

#endif
