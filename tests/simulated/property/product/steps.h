/* The beginning of a scripted callback, and its three ends: it returns, fails or rolls back. */
#ifndef TESTS_PROPERTY_PRODUCT_STEPS_H
#define TESTS_PROPERTY_PRODUCT_STEPS_H

#include "simulated/property/product/actions.h"

int process_of(const mesh_process *self);

/* Call it at the beginning of each scripted callback. `name` describes the callback in the trace. */
struct script_step step_begin(mesh_process *self, void *state, const struct script *script, const char *name);

/* Call it after step_begin in the handler of a reminder. */
void step_begin_reminder(struct script_step *s);

/* These record how the callback ends, and return the result that it must return. */
int step_succeed(struct script_step *s);
int step_return_error(struct script_step *s, int error);
int step_roll_back(const struct script_step *s);

/* Records that the running handler refuses in a way that must undo its step. */
void step_note_roll_back(const struct script_step *s);

/* Fails a handler with the error of an action. If that is MESH_OK, simulates a bug by failing with MESH_EINVAL. */
int step_pass_on(struct script_step *s, int error);

#endif
