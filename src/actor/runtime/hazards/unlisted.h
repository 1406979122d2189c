/* The hazard of a member that a saved struct does not list. It shows as a gap between the listed members that is more
 * than padding. A struct that was compiled before release 0.5 has no alignments, and is not reported.
 *
 * These functions check the nested structs too. They allocate, so they are for nodes that check their handlers. */
#ifndef ACTOR_RUNTIME_HAZARDS_UNLISTED_H
#define ACTOR_RUNTIME_HAZARDS_UNLISTED_H

#include "base/schema/type_graph.h"

struct coroutine;

/* Checks a type that the process on c saves. A field table must be valid. */
void unlisted_check(const struct coroutine *c, enum type_graph_form form, const void *type);

/* Checks the state of the process on c, once for each version of its module. */
void unlisted_check_state(const struct coroutine *c);

#endif
