/* Generates the program of a seed: a few typed actors, and a forest of jobs that they send to each other.
 *
 * A program says nothing about nodes. Each job is sent by the client or by the handler of its parent, and the effects
 * of jobs commute. So a program has one correct result, however it is placed and scheduled. It cannot deadlock, since
 * an actor calls and waits only for actors with a higher index, unless it has MUTUAL_WAITS. */
#ifndef TESTS_PROPERTY_DELIVERY_PROGRAM_H
#define TESTS_PROPERTY_DELIVERY_PROGRAM_H

#include <stdbool.h>
#include <stdint.h>

/* The features and conditions that a program may have. Each seed enables about half of them. */
#define PROGRAM_TRAITS(X)                                                                                              \
    X(WAITS)           /* actors use mesh_cast_wait */                                                                 \
    X(MUTUAL_WAITS)    /* two actors use mesh_cast_wait on each other */                                               \
    X(CALLS)           /* handlers make calls */                                                                       \
    X(TASKS)           /* a handler lets a task send its jobs, and awaits it */                                        \
    X(TIMERS)          /* handlers set single timers, without handles */                                               \
    X(TICKS)           /* actors set repeating timers */                                                               \
    X(TOPICS)          /* actors subscribe to topics, in init and in methods */                                        \
    X(GROUPS)          /* actors join groups, in init and in methods */                                                \
    X(NAMES)           /* actors register names, in init and in methods */                                             \
    X(RESTORES)        /* restore repeats what init does */                                                            \
    X(SLOW)            /* some actors take milliseconds for each job */                                                \
    X(STALLS)          /* a job takes seconds */                                                                       \
    X(STORE)           /* the nodes share a store */                                                                   \
    X(DURABLE)         /* some actors do not opt out of durability */                                                  \
    X(SMALL_MAILBOXES) /* max_mailbox is low */                                                                        \
    X(FEW_PROCESSES)   /* max_processes or max_shard is low */                                                         \
    X(FEW_STACKS)      /* max_suspended is low */                                                                      \
    X(LITTLE_MEMORY)   /* the limit queued_bytes is already reached */                                                 \
    X(IDLE_TIMEOUT)    /* idle_timeout_ms is set */                                                                    \
    X(PASSIVATION)     /* the operator calls mesh_passivate */                                                         \
    X(MOVES)           /* nodes join, drain and stop */                                                                \
    X(RESTARTS)        /* all nodes stop, and start again on the store */                                              \
    X(DELAYS)          /* links have a latency */                                                                      \
    X(NARROW_LINKS)    /* links have a low bandwidth and short queues */

enum trait {
#define PROGRAM_ENUMERATOR(name) name,
    PROGRAM_TRAITS(PROGRAM_ENUMERATOR) TRAITS
};

enum { ACTORS_MAX = 32, WORKERS_MAX = 6, JOBS_MAX = 1024 + ACTORS_MAX, CLIENT = -1, NO_JOB = -1 };

/* A channel is a topic, a group or a registered name: a way to reach actors without their ids. Each worker has a name
 * of its own. */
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
    int to;      /* the receiving actor, unless the job is sent BY_CHANNEL */
    int channel; /* the channel of a job that is sent BY_CHANNEL, or that TOGGLES one */
    int first_child, next_sibling;
    uint32_t delay_ms; /* the delay of a timer or, for a job of the client, the pause before it */
    uint32_t stay_ms;  /* the time that its handler takes */
    bool uses_task;    /* A task sends the job's children, except for timers. */
    bool may_deadlock; /* The job is a waiting cast to an actor with a lower index. */
    bool is_last_news; /* The job is one of the messages with which the client ends the run. */
};

struct role {
    bool opts_out; /* The actor's module has .durable = false. */
    bool is_slow;
    bool ticks_at_start; /* init starts the repeating timer. Otherwise a job may start it. */
    uint32_t tick_ms;    /* the interval of the repeating timer, or 0 if there is none */
    uint32_t channels;   /* the channels that init joins, as bits */
};

/* The first `workers` actors send, listen and set timers. The others only receive. */
struct program {
    uint64_t seed;
    bool has[TRAITS];
    int actors, workers, jobs;
    int first_root;       /* the first of the client's jobs; the others are its siblings */
    int first_last_news;  /* the first of the client's final jobs, one for each channel in use */
    int first_greeting;   /* The job with this number plus n is a cast to actor n that changes nothing. */
    uint32_t max_mailbox; /* For this option and the next four, 0 means the default. */
    uint32_t max_processes, max_shard, max_suspended, idle_timeout_ms;
    struct role role[ACTORS_MAX];
    struct job job[JOBS_MAX];
};

extern struct program program;
extern const char *const program_trait_names[TRAITS];

/* Generates the global `program` from a seed. `without` is a comma-separated list of traits to leave out. */
void program_generate(uint64_t seed, const char *without);

bool program_is_durable(int actor);

#endif
