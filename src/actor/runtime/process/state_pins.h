/* Pins keep a process's state allocated while tasks and asynchronous calls may point into it.
 *
 * Each task and asynchronous call references the pin of the process that started it, directly or through other tasks,
 * callbacks and blocking functions. A process reloads, ends or moves without waiting for them, and its terminate may
 * stop them. But only the last reference frees the state, so a late write cannot hit another process.
 *
 * A pin exists only while it has references, in a table keyed by the state's address, so an idle process pays nothing.
 * The limits on tasks and asynchronous calls bound the number of pins, and a node's stop waits for all of them. */
#ifndef ACTOR_RUNTIME_PROCESS_STATE_PINS_H
#define ACTOR_RUNTIME_PROCESS_STATE_PINS_H

#include <stdbool.h>

#include <mesh/fields.h>

struct actor;
struct capability;
struct coroutine;
struct runtime;
struct state_pin;
struct state_pins;

struct state_pins *state_pins_create(void);
void state_pins_destroy(struct state_pins *pins);

/* Pins the state of the process on whose behalf the caller runs. Returns a reference, or NULL if none. Any thread. */
struct state_pin *state_pins_hold(struct runtime *rt);

/* Drops a reference; NULL is ignored. Any thread that holds no runtime lock. */
void state_pins_release(struct runtime *rt, struct state_pin *pin);

/* Sets the coroutine (may be NULL) whose blocking function the calling thread runs, and returns the previous one. */
const struct coroutine *state_pins_work_for(const struct coroutine *c);

/* Returns the calling thread's coroutine, or else the one whose blocking function the thread runs, or NULL. */
const struct coroutine *state_pins_caller(void);

/* Returns the capability of the process whose state is pinned, or NULL if pin is NULL. */
struct capability *state_pins_capability(const struct state_pin *pin);

/* Returns the capability of the process on whose behalf c runs, even if that has ended, or NULL if there is none. */
struct capability *state_pins_capability_of(const struct coroutine *c);

/* Returns the name of that capability for the caller, or NULL. The name lasts as long as the node. Any thread. */
const char *state_pins_caller_capability(void);

/* Whether c runs a task that the process `a` has started, directly or not. */
bool state_pins_is_task_of(const struct coroutine *c, struct actor *a);

/* The remaining functions are only for the thread that owns the state's process. */

/* Whether a task or an asynchronous call may still use the state. */
bool state_pins_has(struct runtime *rt, const void *state);

/* These free a state's strings and terms, or a malloc'ed state (may be NULL). If it is pinned, they do so later. */
void state_pins_free_fields(struct runtime *rt, void *state, const mesh_field *fields);
void state_pins_free_state(struct runtime *rt, void *state);

/* Lets the state's pin free a removed actor later. Returns false if there is no pin, so the caller must free it. */
bool state_pins_keep_actor(struct runtime *rt, struct actor *a);

/* Zeroes an actor's state for its next activation. Old tasks may still use the state's memory, strings and terms. */
void state_pins_reset(struct runtime *rt, struct actor *a);

#endif
