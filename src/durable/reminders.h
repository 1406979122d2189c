/* Reminders: persistent timers that send a durable process a message at a wall-clock time, even if it is passivated.
 *
 * Each reminder is a row of its process. The scheduler (due.h) sends a MESSAGE_DUE when the earliest is due. One
 * reminder fires per step, in reminders_fire, and the next only after that step is saved. All functions need ownership
 * of the process. */
#ifndef DURABLE_REMINDERS_H
#define DURABLE_REMINDERS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

struct actor;
struct coroutine;
struct gate;
struct message;
struct runtime;

enum { REMINDERS_MAX = 1000 }; /* per process */

/* Implement mesh_remind and mesh_cancel_reminder with validated arguments. Errors: MESH_ELIMIT, MESH_ENOMEM. */
int reminders_set(struct coroutine *c, mesh_bytes name, uint64_t at_ms, uint64_t every_ms, mesh_term message);
int reminders_cancel(struct coroutine *c, mesh_bytes name);

/* If the running step has set or fired a reminder, arranges a MESSAGE_DUE after its save. Call it before gate_save. */
void reminders_end_step(struct coroutine *c);

/* Handles and consumes a MESSAGE_DUE: fires a due reminder, or else expires keys and schedules the next wake-up.
 * Returns false if the process has ended. */
bool reminders_handle_due(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* Schedules a wake-up for the remaining reminders and posts of an activation that is ending. */
void reminders_on_exit(struct runtime *rt, struct actor *a, const struct gate *g);

/* Schedules another MESSAGE_DUE, because one was dropped by an activation that ended or failed to start. */
void reminders_retry_due(struct runtime *rt, struct actor *a);

#endif
