/* Generates the program of a seed: a few typed actors, and a forest of jobs that they send to each other.
 *
 * A program says nothing about nodes. Each job is sent by the client or by the handler of its parent, and the effects
 * of jobs commute. So a program has one correct result, however it is placed and scheduled. It cannot deadlock, since
 * an actor calls and waits only for actors with a higher index, unless it has MUTUAL_WAITS. */
#ifndef TESTS_PROPERTY_DELIVERY_PROGRAM_H
#define TESTS_PROPERTY_DELIVERY_PROGRAM_H

#include <stdbool.h>
#include <stdint.h>

/* A seed has about half of these. */
#define PROGRAM_TRAITS(X)                                                                                              \
    X(WAITS)           /* mesh_cast_wait */                                                                            \
    X(MUTUAL_WAITS)    /* in both directions between two actors */                                                     \
    X(CALLS)           /* from handlers */                                                                             \
    X(TASKS)           /* a handler lets a task send its jobs, and awaits it */                                        \
    X(TIMERS)          /* single ones, without handles */                                                              \
    X(TICKS)           /* repeating timers */                                                                          \
    X(TOPICS)          /* with subscriptions in init and in methods, */                                                \
    X(GROUPS)          /* and likewise memberships */                                                                  \
    X(NAMES)           /* and registered names */                                                                      \
    X(RESTORES)        /* restore repeats what init does */                                                            \
    X(SLOW)            /* some actors take milliseconds for each job */                                                \
    X(STALLS)          /* a job takes seconds */                                                                       \
    X(STORE)           /* the nodes share a store */                                                                   \
    X(DURABLE)         /* some actors do not opt out of durability */                                                  \
    X(SMALL_MAILBOXES) /* max_mailbox */                                                                               \
    X(FEW_PROCESSES)   /* max_processes or max_shard */                                                                \
    X(FEW_STACKS)      /* max_suspended */                                                                             \
    X(LITTLE_MEMORY)   /* others have filled queued_bytes */                                                           \
    X(IDLE_TIMEOUT)    /* idle_timeout_ms */                                                                           \
    X(PASSIVATION)     /* mesh_passivate */                                                                            \
    X(MOVES)           /* nodes join, drain and stop */                                                                \
    X(RESTARTS)        /* all nodes stop, and start again on the store */                                              \
    X(DELAYS)          /* links have a latency */                                                                      \
    X(NARROW_LINKS)    /* and short queues */

enum trait {
#define PROGRAM_ENUMERATOR(name) name,
    PROGRAM_TRAITS(PROGRAM_ENUMERATOR) TRAITS
};

enum { ACTORS_MAX = 32, WORKERS_MAX = 6, JOBS_MAX = 1024 + ACTORS_MAX, CLIENT = -1, NO_JOB = -1 };

/* A channel is a way to reach actors without their ids. Each worker has a name of its own. */
enum { FIRST_TOPIC = 0, FIRST_GROUP = 2, FIRST_NAME = 4, CHANNELS = FIRST_NAME + WORKERS_MAX };

enum means { BY_CAST, BY_WAITING_CAST, BY_CALL, BY_TIMER, BY_CHANNEL };

enum effect {
    ADDS,        /* changes the state */
    READS,       /* changes nothing, so a durable step has nothing to save */
    TOGGLES,     /* joins or leaves `channel` */
    STARTS_TICKS /* sets a repeating timer */
};

struct job {
    enum means means;
    enum effect effect;
    int to;      /* an actor, unless the job is sent BY_CHANNEL */
    int channel; /* for BY_CHANNEL and TOGGLES */
    int first_child, next_sibling;
    uint32_t delay_ms; /* of a timer; for a job of the client, the pause before it */
    uint32_t stay_ms;  /* the time that its handler takes */
    bool uses_task;    /* for those of its children that are no timers */
    bool may_deadlock; /* a waiting cast to a lower index */
    bool is_last_news; /* one of the messages with which the client ends the run */
};

struct role {
    bool opts_out; /* its module has .durable = false */
    bool is_slow;
    bool ticks_at_start; /* or else a job may start the ticks */
    uint32_t tick_ms;    /* 0: it never ticks */
    uint32_t channels;   /* a bit for each that init joins */
};

/* The first `workers` actors send, listen and set timers. The others only receive. */
struct program {
    uint64_t seed;
    bool has[TRAITS];
    int actors, workers, jobs;
    int first_root;       /* the client's jobs are this one and its siblings */
    int first_last_news;  /* likewise: one job for each channel in use */
    int first_greeting;   /* this job plus n is a cast to the actor n that changes nothing */
    uint32_t max_mailbox; /* 0: the default, as for the next four */
    uint32_t max_processes, max_shard, max_suspended, idle_timeout_ms;
    struct role role[ACTORS_MAX];
    struct job job[JOBS_MAX];
};

extern struct program program;
extern const char *const program_trait_names[TRAITS];

/* without: a text in which the names of unwanted traits stand between commas. */
void program_generate(uint64_t seed, const char *without);

bool program_is_durable(int actor);

#endif
