/* The relations of a process (monitors and links), and other per-process data that most processes never need.
 *
 * The struct is allocated on first use. Lists are plain arrays; long ones get a hash index, so that a process can
 * monitor hundreds of thousands. Only the actor's owner accesses it, except for deferred replies, which have a lock. */
#ifndef ACTOR_RUNTIME_PROCESS_RELATIONS_H
#define ACTOR_RUNTIME_PROCESS_RELATIONS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct actor;
struct block;
struct deferred_notes;
struct gate;
struct message;
struct audience;
struct losses_timers;
struct overload_process;
struct owned_transfers;
struct reload_timers;
struct ties;

/* The most subscriptions, groups in a scope, or monitors that one process may have. Links need no limit, because there
 * is at most one to each process. */
enum { RELATIONS_MAX = 1 << 20 };

struct relation {
    uint64_t pid; /* the number in the other process's pid; 0 if that process does not exist */
    uint64_t ref; /* identifies a monitor; 0 for a link */
};

struct relation_list {
    struct relation *relation;
    uint32_t count, capacity;
};

/* The timers that reload.h and ties.h track, which few processes have. Each list is owned, or NULL. */
struct relations_timers {
    struct reload_timers *replacing; /* the timers that have replaced earlier ones */
    struct reload_timers *held;      /* the timers whose handles the state may hold */
    struct ties *ties;               /* the timers of a typed process, with its subscriptions, groups and names */
};

struct relations {
    struct relation_list watchers; /* the monitors that watch this process */
    struct relation_list watching; /* the monitors that this process has set */
    struct relation_list links;
    union {                        /* these never coexist: a supervised process has no live clients */
        struct block *parent;      /* a counted reference to a remote supervisor's encoded pid, or NULL */
        struct audience *audience; /* the live clients, if actor_has_clients: actor/live/audience.h */
    };
    struct message *deferred_replies; /* the list of calls whose replies are deferred: deferred_reply.h */
    struct deferred_notes *notes;     /* the bookkeeping for those replies; owned, or NULL before the first */
    bool is_attentive;                /* the process's waiting calls are checked before each message (attention.h) */
    bool replies_overlap;             /* a reply was deferred since a move or reload began to wait */
    uint8_t awake_start;              /* for an `.awake` process: an enum awake_beacon_start (awake_beacon.c) */
    bool is_large;                    /* a snapshot above half of max_state has already been logged */
    uint32_t unsaved_tick;            /* when a save for passivation last failed, or 0 */
    union {
        struct merge_baseline *baseline; /* if not durable: the state's hash in a partition; owned, or NULL */
        uint64_t since_ms;               /* if durable: the Unix time at which the process started */
    };
    struct gate *gate;                 /* where a durable process's output waits for its save, or NULL */
    mesh_term *unknown_fields;         /* a map of the restored fields that the module does not know, or NULL */
    struct owned_transfers *transfers; /* the process's HTTP requests in progress (fetch_hooks.h), or NULL */
    struct overload_process *overload; /* the state of a process that is behind (overload.h); owned, or NULL */
    struct relations_timers *timers;   /* owned, or NULL */
    /* The process's timers, for hazards/losses.h. It has one owned entry, and only if class->is_checked. */
    struct losses_timers *own_timers[];
};

/* Return the actor's relations or its lists of timers, and allocate them on first use. */
struct relations *relations_of(struct actor *a);
struct relations_timers *relations_timers_of(struct actor *a);
void relations_free(struct relations *relations);

/* Frees relations->unknown_fields and sets it to NULL. relations may be NULL. */
void relations_drop_unknown_fields(struct relations *relations);

void relation_add(struct relation_list *list, uint64_t pid, uint64_t ref);
/* Removes the relation with this pid (0: any) and ref, and returns whether it existed. Reorders the list. */
bool relation_remove(struct relation_list *list, uint64_t pid, uint64_t ref);
bool relation_has(const struct relation_list *list, uint64_t pid, uint64_t ref);
/* Returns the relation, valid until the list changes, or NULL. */
const struct relation *relation_find(const struct relation_list *list, uint64_t pid, uint64_t ref);

#endif
