/* Reminders: persistent timers that send a durable process a message at a wall-clock time, even if it is passivated.
 *
 * Each reminder is a row of its process. The agenda (agenda.h) wakes the process when the earliest is due. One
 * reminder fires per step, in reminders_fire, and only when its row is saved. A reminder that waits for a retry
 * (delivery.h) keeps its time, and lets the others pass.
 *
 * Reminders fire in *rounds*. Each that is due when a round begins has one turn in it, in the order of their times. One
 * that is set meanwhile waits for the next round, however early its time, so it cannot starve the others.
 *
 * Fetches that are not being sent are in the same order, and fetch_hooks.fire handles them.
 *
 * An init or restore does not replace a reminder that is due. Otherwise one that sets the reminder at each start would
 * keep it from ever firing. The new setting is saved as its *successor* (letter_rows.h), which takes effect when the
 * due one is handled or given up.
 *
 * All functions need ownership of the process. */
#ifndef ACTOR_DURABLE_DELIVERY_REMINDERS_H
#define ACTOR_DURABLE_DELIVERY_REMINDERS_H

#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

#include "actor/runtime/process/fate.h"

struct coroutine;
struct gate;
struct message;
struct rows;
struct step;
struct store_row;

enum { REMINDERS_MAX = 1000 }; /* the most reminders that a process may have */

#define REMINDERS_CRON "%{cron: ~b, zone: ~b}" /* the pattern of a cron reminder's schedule */

/* Implement mesh_remind, mesh_remind_every and mesh_cancel_reminder with validated arguments. Errors: MESH_ELIMIT,
 * MESH_ENOMEM. */
int reminders_set(struct coroutine *c, mesh_bytes name, uint64_t at_ms, uint64_t every_ms, mesh_term message);
int reminders_set_every(struct coroutine *c, mesh_bytes name, uint64_t every_ms, mesh_term message);
int reminders_cancel(struct coroutine *c, mesh_bytes name);

/* Implements mesh_remind_cron with validated arguments. Errors: as above, and those of cron_advance, whose reason is
 * logged. */
int reminders_set_cron(struct coroutine *c, mesh_bytes name, mesh_bytes cron, mesh_bytes zone, mesh_term message);

/* Sets a repeating reminder again, from the info message of one of its occurrences, unless its name is in use or
 * `every` is 0. */
int reminders_resume(struct coroutine *c, mesh_term info, mesh_term every);

/* Deletes all reminders and fetches, with their attempts and dead letters. rows may be NULL. Errors: MESH_ENOMEM. */
int reminders_forget(struct rows *rows);

/* A source of due work for the agenda (agenda.h): the reminders, and the fetches that are not being sent. */
uint64_t reminders_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row);
enum fate reminders_fire(struct step *s, struct message *m, const struct store_row *row);

#endif
