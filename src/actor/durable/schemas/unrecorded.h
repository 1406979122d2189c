/* Finds saved data that predates the schema records (schema_rows.h). */
#ifndef ACTOR_DURABLE_SCHEMAS_UNRECORDED_H
#define ACTOR_DURABLE_SCHEMAS_UNRECORDED_H

#include <mesh/module.h>

struct schema_id;
struct store;

enum { UNRECORDED_IDS_MAX = 1000 }; /* the most ids that are searched in each capability */

enum unrecorded_data { UNRECORDED_NONE, UNRECORDED_UNKNOWN, UNRECORDED_SOME };

/* Searches a store for data that a module may have written with its state or one of its declared tables. A failure of
 * the store counts as data. Blocks, and runs the module's decoders. */
enum unrecorded_data unrecorded_find(struct store *store, const mesh_module *module, const struct schema_id *part);

#endif
