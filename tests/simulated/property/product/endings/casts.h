/* Checks that each accepted cast takes effect, or that a node counts it as discarded.
 *
 * The counts do not say which cast was discarded, so every cast without an effect needs a discard of its own, counted
 * after its acceptance. A kill or a broken link excuses only the casts that may still have been under way. With only
 * planned changes (plan.h), the converse holds too: the nodes count no more losses than there are, so a stop or drain
 * that has lost nothing succeeds.
 *
 * Nothing excuses a cast that is saved with its step: it takes effect, or becomes a dead letter. */
#ifndef TESTS_PROPERTY_PRODUCT_ENDINGS_CASTS_H
#define TESTS_PROPERTY_PRODUCT_ENDINGS_CASTS_H

#include "simulated/property/product/nodes.h"

void casts_begin(void);

/* Records a cast that the node is about to send to `who` (custody.h), and returns its number. If the cast is an op of
 * history.h, pass that, and its history tells whether it took effect. Otherwise op is NULL. */
uint32_t casts_add(const struct node *from, int who, const struct op *op);

/* Turns a result of mesh_cast_wait into one of mesh_cast: a timeout is a refusal. */
int casts_after_wait(int error);

/* Records the result of mesh_cast. */
void casts_on_result(uint32_t cast, int error);

/* Records that the cast's handler has returned. */
void casts_on_handled(uint32_t cast, bool has_effect);

/* Records that the cast's typed method has returned an error. That is a discard only if its process's end has caused
 * it. */
void casts_on_failure(uint32_t cast);

/* Allows the cast to be discarded even without faults, for example because its module is absent. */
void casts_allow_discard(uint32_t cast);

/* Records that a durable step has made the cast, so that it is sent only if that step is saved. */
void casts_hold_until_saved(uint32_t cast);

/* Allows the casts that are on their way to the team to be discarded, because its last node removes the capability. */
void casts_on_last_removal(void);

/* Excuses the loss of the casts that are under way, and of those that are accepted before until_ms. */
void casts_on_fault(uint64_t until_ms);

/* Reads the nodes' counts of discarded casts. Call it often. */
void casts_watch(void);

/* Returns why the casts and the discards do not match yet, or NULL. */
const char *casts_find_mismatch(void);

#endif
