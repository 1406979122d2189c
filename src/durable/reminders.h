/* Reminders: messages of a durable process to itself, at a time of the calendar, whether it runs then or not.
 *
 * Each is a row of its process, due at its time. The agenda (agenda.h) sends the process a MESSAGE_DUE when the next
 * one is; that handles one of them, in a step in which the row goes or has its next time. The one after it comes when
 * that is saved. All are called by the process, on c. */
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

enum { REMINDERS_MAX = 1000 }; /* of one process */

/* mesh_remind and mesh_cancel_reminder, with checked arguments. MESH_ELIMIT, MESH_ENOMEM. */
int reminders_set(struct coroutine *c, mesh_bytes name, uint64_t at_ms, uint64_t every_ms, mesh_term message);
int reminders_cancel(struct coroutine *c, mesh_bytes name);

/* A step ends: if it has set one, the process looks for the next when that is saved. Before gate_save. */
void reminders_end_step(struct coroutine *c);

/* Handles a MESSAGE_DUE. m is consumed. False: the process is gone. */
bool reminders_go_on(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* A life of the process ends: sees to it that it is started when it has something to do. */
void reminders_leave(struct runtime *rt, struct actor *a, const struct gate *g);

/* A MESSAGE_DUE is dropped with a life that ends or fails to start: has the agenda send another. */
void reminders_missed(struct runtime *rt, struct actor *a);

#endif
