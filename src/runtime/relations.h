/* What ties a process to others: monitors, links, and calls it owes an answer. Most have none, and no bonds struct.
 *
 * The lists are plain arrays; long ones find their bonds by a hash, so that a process may watch hundreds of thousands.
 * Owned by whoever has the run right, but for debts (debts.h). */
#ifndef RUNTIME_RELATIONS_H
#define RUNTIME_RELATIONS_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct block;
struct gate;
struct message;

struct relation {
    uint64_t pid; /* the other process; 0: none that lives */
    uint64_t ref; /* of a monitor; 0 for a link */
};

struct relation_list {
    struct relation *relation;
    uint32_t count, capacity;
};

struct relations {
    struct relation_list watchers; /* who watches this process */
    struct relation_list watching; /* whom it watches */
    struct relation_list links;
    struct block *parent;             /* the pid of a process of another node that supervises this one, or NULL; held */
    struct message *deferred_replies; /* calls it returned from without answering */
    struct message *releases;  /* requests of releases, by debt_next, until all debts are paid; guarded like them */
    bool check_pending;        /* a MESSAGE_DEBTS is to come; run right */
    uint32_t baseline_changed; /* its last change, in ticks, if its snapshot has still this hash; run right */
    uint64_t baseline_hash;    /* 0: none */
    struct gate *gate;         /* of a durable process; or NULL */
    uint64_t since_ms;         /* when a durable process started, since 1970; else 0 */
};

/* The bonds of an actor, made on first use. */
struct relations *relations_of(struct actor *a);
void relations_free(struct relations *relations);

void relation_add(struct relation_list *list, uint64_t pid, uint64_t ref);
/* Removes the bond with this pid (0: any) and ref; whether it was there. Order is not kept. */
bool relation_remove(struct relation_list *list, uint64_t pid, uint64_t ref);
bool relation_has(const struct relation_list *list, uint64_t pid, uint64_t ref);
/* Such a bond, until the list changes; or NULL. */
const struct relation *relation_find(const struct relation_list *list, uint64_t pid, uint64_t ref);

#endif
