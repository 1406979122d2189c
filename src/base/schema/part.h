/* A decoded part of a schema: the types of a state, a method or a table. Private to this folder. */
#ifndef BASE_SCHEMA_PART_H
#define BASE_SCHEMA_PART_H

#include <mesh/error.h>

#include "base/json/catalog_type.h"
#include "base/schema/schema.h"
#include "base/schema/type_graph.h"

/* The flags of a schema's part. Stores hold these numbers, so they never change. */
enum {
    SCHEMA_LISTED = 1,
    SCHEMA_DROPPED = 2,
    SCHEMA_IN_C = 4,
    SCHEMA_OWN_RESTORE = 8,   /* the module's own code reads the state */
    SCHEMA_OWN_HANDLERS = 16, /* the module's own handlers read the messages that are not method calls */
    SCHEMA_OLD_BINARY = 32,   /* only in stored records: a state without types, of a class compiled before 0.4 */
    SCHEMA_SHORT_ROWS = 64,   /* the module is in C, and uses MESH_FIELDS */
};

struct schema_part {
    struct schema_id id;
    uint32_t version, flags, count;
    mesh_term encoded_types;
    struct schema_type {
        struct catalog_type type; /* must be the first field; a cycle of types never consists only of optionals */
        uint64_t hash;
    } * types; /* the root type is first */
    char *texts, *texts_end;
};

/* Reads a part's header, but not its types, without allocating. Returns false for a malformed part or unknown kind. */
bool schema_part_open(struct schema_part *part, mesh_term term);

/* Decodes an open part's types, or returns false if they are missing or malformed. Call schema_part_fini afterwards. */
bool schema_part_decode(struct schema_part *part);
void schema_part_fini(struct schema_part *part);

/* Returns the hash that identifies a decoded type. It covers the type's name, or its structure if it has no name. */
static inline uint64_t schema_hash(const struct catalog_type *type)
{
    return ((const struct schema_type *)type)->hash;
}

#endif
