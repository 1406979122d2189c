/* What ties a process to others: monitors, links, and calls it owes an answer. Most have none, and no bonds struct.
 *
 * The lists are plain arrays; long ones find their bonds by a hash, so that a process may watch hundreds of thousands.
 * Owned by whoever has the run right, but for debts (debts.h). */
#ifndef RUNTIME_BONDS_H
#define RUNTIME_BONDS_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct block;
struct gate;
struct message;

struct bond {
    uint64_t pid; /* the other process; 0: none that lives */
    uint64_t ref; /* of a monitor; 0 for a link */
};

struct bond_list {
    struct bond *bond;
    uint32_t count, capacity;
};

struct bonds {
    struct bond_list watchers; /* who watches this process */
    struct bond_list watching; /* whom it watches */
    struct bond_list links;
    struct block *parent;    /* the pid of a process of another node that supervises this one, or NULL; held */
    struct message *debts;   /* calls it returned from without answering */
    struct message *leaving; /* requests of releases, by debt_next, until all debts are paid; guarded like them */
    bool looks;              /* a MESSAGE_DEBTS is to come; run right */
    uint32_t unchanged;      /* its last change, in ticks, if its snapshot has still this hash; run right */
    uint64_t mark;           /* 0: none */
    struct gate *gate;       /* of a durable process; or NULL */
    uint64_t since_ms;       /* when a durable process started, since 1970; else 0 */
};

/* The bonds of an actor, made on first use. */
struct bonds *bonds_of(struct actor *a);
void bonds_free(struct bonds *bonds);

void bond_add(struct bond_list *list, uint64_t pid, uint64_t ref);
/* Removes the bond with this pid (0: any) and ref; whether it was there. Order is not kept. */
bool bond_remove(struct bond_list *list, uint64_t pid, uint64_t ref);
bool bond_has(const struct bond_list *list, uint64_t pid, uint64_t ref);
/* Such a bond, until the list changes; or NULL. */
const struct bond *bond_find(const struct bond_list *list, uint64_t pid, uint64_t ref);

#endif
