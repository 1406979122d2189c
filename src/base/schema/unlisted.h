/* Finds the members of a struct that its list of fields omits, and whose values would be lost in a save or a message.
 *
 * A complete struct always passes. A member that fits into padding is found only where the compiler can tell the two
 * apart (docs/reference/types.md#unlisted-members). The functions check nested structs too, allocate, and may run on
 * any thread. They return MESH_EINVAL and set *why, which names the struct, the place and the remedy. */
#ifndef BASE_SCHEMA_UNLISTED_H
#define BASE_SCHEMA_UNLISTED_H

#include <mesh/module.h>

#include "base/schema/type_graph.h"

/* The name in on_purpose with which a module turns these checks off. */
#define UNLISTED_MARKER "unlisted_member"

/* Checks one type. A field table must be valid. */
int unlisted_check_type(enum type_graph_form form, const void *type, mesh_reason *why);

/* Checks a valid module's state, its declared tables, and the parameters and results of its typed methods. It
 * constructs an object of a class that has tables. With saves_nothing, a class without MESH_FIELDS may have data
 * members. */
int unlisted_check_module(const mesh_module *module, bool saves_nothing, mesh_reason *why);

/* Whether a valid module's state has a member in MESH_UNSAVED, at any depth, or is a typed class that has data but no
 * MESH_FIELDS. */
bool unlisted_has_unsaved(const mesh_module *module);

#endif
