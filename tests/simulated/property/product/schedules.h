/* The cron reminders, flushes and repeating timers of the product test.
 *
 * A *flush* is a reminder whose name is used again, often for the same time and message while it is pending. */
#ifndef TESTS_PROPERTY_PRODUCT_SCHEDULES_H
#define TESTS_PROPERTY_PRODUCT_SCHEDULES_H

#include "simulated/property/product/actions.h"

void schedules_begin(void);

/* The actions of scripts. The first sets the process's cron reminder, which is due each minute, or cancels it. */
int schedules_change_cron(struct script_step *s);
int schedules_set_flush(struct script_step *s);
int schedules_start_timer(struct script_step *s);

/* Checks that an occurrence is the one that the state expects, so none is repeated or lost. Call step_change first. */
void schedules_on_cron(const struct script_step *s, uint64_t at_ms, uint64_t missed);

/* Checks that the step which has last set a flush is saved. Call step_change first. */
void schedules_on_flush(const struct script_step *s, uint32_t name);

/* Whether nodes have died often enough for an occurrence to be given up. */
bool schedules_may_give_up(void);

/* Handles a tick of the timer with this number. */
void schedules_on_tick(mesh_node *node, uint32_t number);

#endif
