/* Finds members that a saved struct's field table does not list. They show as gaps between the listed members that are
 * larger than padding. A struct compiled before release 0.5 records no alignments, and is not reported.
 *
 * These functions check nested structs too. They allocate, so call them only on nodes with guard_states. */
#ifndef ACTOR_RUNTIME_HAZARDS_UNLISTED_H
#define ACTOR_RUNTIME_HAZARDS_UNLISTED_H

#include "base/schema/type_graph.h"

struct coroutine;

/* Checks a type that the process on c saves. A field table must be valid. */
void unlisted_check(const struct coroutine *c, enum type_graph_form form, const void *type);

/* Checks the state of the process on c, once for each version of its module. */
void unlisted_check_state(const struct coroutine *c);

#endif
