/* The handles of methods that reply later (mesh/actor.h), in structs with field tables.
 *
 * A handle means nothing outside the activation that has got it, so it is never saved or sent. Nor is a list whose
 * elements have handles: restored without them, its elements would stand for callers that are not there. */
#ifndef BASE_TERM_FIELDS_HANDLES_H
#define BASE_TERM_FIELDS_HANDLES_H

#include <mesh/fields.h>
#include <mesh/module.h>

struct fields_fault;

/* Whether the value of a row has a handle, at any depth, even in an unsaved member. */
bool handles_are_in(const mesh_field *row);

/* Checks that a state's table saves no handle, and no list or array with one. Otherwise returns MESH_EINVAL. */
int handles_check_state(const mesh_field *fields, struct fields_fault *fault);

/* Removes each element from a struct's lists that has got handles, of whose calls none waits. A handle in a list within
 * the element does not count, and nor does one that is zeroed. The other elements keep their order.
 * Returns whether a handle that does not wait is left anywhere in the struct. */
bool handles_prune(const mesh_field *fields, void *object, bool (*is_waiting)(mesh_from from));

#endif
