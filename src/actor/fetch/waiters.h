/* Waiters: the durable processes whose fetches wait in the store for a place among the claims of a lane (lanes.h).
 *
 * The node keeps only an address for each process and lane, so the process may be passivated. When a place is free, the
 * waiter has an *offer*, and the process is woken to use it. If more of its fetches wait, it then queues again. An
 * offer that is not used in time passes on, so a busy or broken process holds up no lane.
 *
 * A waiting row stays due in the store, so polls restore the waiters after a start or a move. But each poll would also
 * load every waiting process again. To avoid that, a waiter records the time of its process's next other work, and the
 * poll uses that time instead.
 *
 * A transfer that has outlived its activation is an *orphan*. It has a waiter of its own, which wakes the process until
 * an activation adopts it, or the process has left the node.
 *
 * The functions that take an actor or a gate need ownership of the process. */
#ifndef ACTOR_FETCH_WAITERS_H
#define ACTOR_FETCH_WAITERS_H

#include "actor/fetch/transfer.h"

struct actor;

enum { WAITERS_MAX = 1 << 20, WAITERS_OFFER_MS = 5000 };

enum waiters_answer {
    WAITERS_OFFERED, /* the process may claim a fetch */
    WAITERS_QUEUED,  /* the process must mark the row as waiting (rows.h), and is woken for its turn */
    WAITERS_FULL,    /* there are too many waiters, so the process must try again later by itself */
};

/* Call waiters_fini after the engine and the workers have ended. */
void waiters_init(struct fetches *f);
void waiters_fini(struct fetches *f);

/* Asks for a place for a request of this size. is_due_work says that no caller has prompted the request. */
enum waiters_answer waiters_ask(struct fetches *f, struct actor *a, const struct services_lane *wanted, size_t bytes,
                                bool is_due_work);

/* Moves the place that the process was offered to a new transfer. If the offer has lapsed meanwhile, the transfer goes
 * on without a place. */
void waiters_use_offer(struct actor *a, struct transfer *t);

/* Marks the process's next new offer as noticed, and copies the name of its lane. Returns false if there is none. */
bool waiters_next_offer(struct fetches *f, struct actor *a, char lane[SERVICES_LANE_SIZE]);

/* waiters_add_orphan takes over the reference to a transfer of an ending activation. With is_delayed, the process is
 * woken only after WAITERS_OFFER_MS. waiters_take_orphan returns an orphan of the process, or NULL. */
void waiters_add_orphan(struct actor *a, struct transfer *t, bool is_delayed);
struct transfer *waiters_take_orphan(struct fetches *f, struct actor *a);

/* Offers the places of a ticket to the next waiters. Only this function needs fetches->lock to be held. */
void waiters_pass_on(struct fetches *f, struct lanes_ticket *claim);

bool waiters_has(struct fetches *f, struct actor *a);

/* These implement the hooks on_agenda and next_ms of struct fetch_hooks. */
void waiters_on_agenda(struct gate *g, uint64_t next_ms, bool is_idle);
uint64_t waiters_next_ms(struct runtime *rt, const struct class *class, mesh_bytes id);

#endif
