/* The promise that each accepted cast takes effect, or that a node counts it as discarded.
 *
 * Counts have no names, so every cast without an effect needs a discard of its own, counted after its acceptance. A
 * kill or a broken link excuses only the casts that may still have been under way. In a plan (plan.h) the converse
 * holds too: the nodes count no more losses than there are, so a stop or drain that has lost nothing succeeds.
 *
 * Nothing excuses a cast that is saved with its step: it takes effect, or becomes a dead letter. */
#ifndef TESTS_PROPERTY_PRODUCT_ENDINGS_CASTS_H
#define TESTS_PROPERTY_PRODUCT_ENDINGS_CASTS_H

#include "simulated/property/product/nodes.h"

void casts_begin(void);

/* Returns the number of a cast that the node is about to send to `who` (custody.h). op: NULL unless it is one, whose
 * history then tells its fate. */
uint32_t casts_add(const struct node *from, int who, const struct op *op);

/* Turns a result of mesh_cast_wait into one of mesh_cast: a timeout is a refusal. */
int casts_after_wait(int error);

/* The result of mesh_cast. */
void casts_on_result(uint32_t cast, int error);

/* Its handler has returned. */
void casts_on_handled(uint32_t cast, bool has_effect);

/* Its typed method has returned an error. That is a discard only if an ending has caused it. */
void casts_on_failure(uint32_t cast);

/* Even a smooth plan may discard it, for example because its module is absent. */
void casts_allow_discard(uint32_t cast);

/* The cast is made by a durable step, and leaves only if that is saved. */
void casts_hold_until_saved(uint32_t cast);

/* The same for the casts that are on their way to the team when its last node removes it. */
void casts_on_last_removal(void);

/* Excuses the casts that are under way, and those accepted until then. */
void casts_on_fault(uint64_t until_ms);

/* Takes note of the discards so far. Call it often. */
void casts_watch(void);

/* Returns why the casts and the discards do not match yet, or NULL. */
const char *casts_find_mismatch(void);

#endif
