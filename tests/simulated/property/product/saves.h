/* Compares each save with the history (history.h), and marks the versions that it holds as saved. */
#ifndef TESTS_PROPERTY_PRODUCT_SAVES_H
#define TESTS_PROPERTY_PRODUCT_SAVES_H

#include <mesh.h>

struct memory;
struct store_save;

/* A built-in store has accepted or refused a save of the node with this number. */
void saves_on_save(int node, const struct store_save *save, const struct memory *memory);
void saves_on_refusal(int node, const struct store_save *save);

/* A custom store has saved the snapshot of a process or, if its data is NULL, has forgotten it. */
void saves_on_custom_save(int process, mesh_term snapshot);

#endif
