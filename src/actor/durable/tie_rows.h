/* The rows in which a durable process saves its ties (actor/runtime/ties/ties.h).
 *
 * The process's list of ties collects their changes, and the end of a step turns those into rows. So a timer that is
 * set and cancelled in one step has none. All functions run on the process's coroutine. */
#ifndef ACTOR_DURABLE_TIE_ROWS_H
#define ACTOR_DURABLE_TIE_ROWS_H

#include <mesh/bytes.h>

struct actor;
struct gate;
struct step;

/* Adds the ties in the loaded rows to the list of ties of the starting process. */
void tie_rows_load(struct actor *a, const struct gate *g);

/* Writes the changed ties as rows, unless those changes can wait and the step saves nothing else. `state` is the step's
 * snapshot; its data is NULL if the step takes none. Errors: MESH_ENOMEM. */
int tie_rows_end_step(struct step *s, mesh_bytes state);

/* After the rollback of a step that ends its activation: deletes the row of the timer that it has handled, which would
 * otherwise fail again at each restart. */
void tie_rows_end_failed_step(struct step *s);

#endif
