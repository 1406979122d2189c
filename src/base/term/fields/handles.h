/* The handles of methods that reply later (mesh/actor.h), in structs with field tables.
 *
 * A handle means nothing outside the activation that received it, so it is never saved or sent. Nor is a list whose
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

/* Removes from a struct's lists each element that has handles, if none of their calls is still waiting. Zeroed handles
 * do not count, nor do those in a list within the element. The other elements keep their order. Returns whether the
 * struct still has a handle, anywhere, whose call has ended. */
bool handles_prune(const mesh_field *fields, void *object, bool (*is_waiting)(mesh_from from));

#endif
