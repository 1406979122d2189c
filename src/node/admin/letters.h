/* The counts of waiting posts, overdue reminders and dead letters. Thread-safe. */
#ifndef NODE_ADMIN_LETTERS_H
#define NODE_ADMIN_LETTERS_H

#include <mesh/admin.h>

#include "actor/runtime/scheduler/background.h"

struct mesh_node;
struct store;

/* Implements mesh_letter_stats_read for a node that has a store. */
void letters_read_stats(struct mesh_node *node, mesh_letter_stats *stats);
extern const struct background_type letters_census;

/* Writes the label of a store, as in the field `store` of mesh_letter_stats. The label is "" if `store` is NULL. */
void letters_label_store(struct store *store, char label[MESH_STORE_LABEL_SIZE]);

#endif
