/* Start of a durable process in two stages: loading it, and starting its module with restore or init.
 *
 * Housekeeping needs only the first stage: resending posts, dropping duplicates, repeating a stored reply, deleting
 * expired keys, giving a message up. In between, the process is dormant (PHASE_DORMANT). It runs no user code and
 * creates no state, so a forgotten process stays forgotten, and a quarantined one still gets its housekeeping. A
 * dormant process ends as soon as it has no messages and no posts.
 *
 * The functions that take a coroutine run on it, in a step of the process. */
#ifndef ACTOR_DURABLE_START_H
#define ACTOR_DURABLE_START_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct coroutine;
struct message;
struct runtime;

enum { DURABLE_QUARANTINE_POLL_MS = 5000, DURABLE_BACKOFF_POLL_MS = 1000 };

/* Whether a message may be handled without the module. Its handler then calls durable_start itself if necessary. */
bool durable_is_housekeeping(const struct message *m);

/* Implements state_ops.restore. For housekeeping, it leaves the process dormant. */
int durable_restore(struct coroutine *c, struct actor *a, bool discard);

/* Starts the module of a dormant process for the message m. Does nothing if it has started. MESH_EINIT: restore or init
 * has returned c->refused, and the process must end. */
int durable_start(struct coroutine *c, struct message *m);

/* Whether the process is dormant and has no saved state. */
bool durable_is_forgotten(const struct actor *a);

/* Returns how long to wait before the module of a process is started, because of a quarantine or a back-off; 0 if it
 * may start. The time is short, since a quarantine can be lifted. */
uint32_t durable_start_delay_ms(struct runtime *rt, struct actor *a);

#endif
