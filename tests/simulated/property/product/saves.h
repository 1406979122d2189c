/* Compares each save with the history (history.h), and marks the versions that it holds as saved. */
#ifndef TESTS_PROPERTY_PRODUCT_SAVES_H
#define TESTS_PROPERTY_PRODUCT_SAVES_H

#include <mesh.h>

struct memory;
struct store_save;

/* Call these when a built-in store has accepted or refused a save. `node` is the number of the saving node. */
void saves_on_save(int node, const struct store_save *save, const struct memory *memory);
void saves_on_refusal(int node, const struct store_save *save);

/* Call it when a custom store has saved a process's snapshot, or has deleted it, in which case snapshot.data is
 * NULL. */
void saves_on_custom_save(int process, mesh_term snapshot);

#endif
