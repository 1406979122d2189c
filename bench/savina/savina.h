/* The Savina workloads for Mesh, written as the manual teaches: typed actors with default settings, addressed by id.
 * An id is a short string such as "user-17". Only the workloads that start a process for each piece of work use the
 * eight bytes of a number.
 *
 *    main.c          starts the node, and runs one workload
 *    messages.c      workloads that only pass messages
 *    coordination.c  workloads in which processes share a resource
 *    values.c        workloads whose messages have structs, doubles, strings and bytes
 *    trees.c         workloads that start a process for each piece of work
 *    computing.c     workloads that compute
 *    costs.c         the costs of a burst and of a clause, with patterns; they have no contenders
 *    common.c        the measurement and the arithmetic
 *    run.py          runs all contenders, checks their results, and prints the tables */
#ifndef BENCH_SAVINA_H
#define BENCH_SAVINA_H

#include <mesh/actor.h>

#include "common.h"

enum {
    SAVINA_MAX_MODULES = 3,
    SAVINA_IDS = 1000,
    SAVINA_LARGE_MAILBOX = 1 << 24, /* for a process that receives a burst; the contenders' mailboxes have no bound */
};

struct savina_workload {
    const char *name;
    void (*start)(void);                            /* sends the first messages, on the main thread */
    const mesh_module *modules[SAVINA_MAX_MODULES]; /* the unused ones are NULL */
};

/* The workloads of each file. An entry without a name ends the list. */
extern const struct savina_workload savina_messages[], savina_coordination[], savina_values[], savina_trees[],
    savina_computing[], savina_costs[];

extern mesh_node *savina_node;
extern mesh_bytes savina_ids[SAVINA_IDS]; /* "user-0", "user-1", … */

/* Returns the position of the calling process's id in savina_ids. */
int64_t savina_number(const mesh_process *self);

/* Ends the program unless error is MESH_OK. Returns MESH_OK, for a handler to return. */
static inline int savina_must(int error)
{
    if (error != MESH_OK)
        savina_die(mesh_error_name(error));
    return MESH_OK;
}

/* Calls savina_report, and returns MESH_OK. */
static inline int savina_done(int64_t value)
{
    savina_report(value);
    return MESH_OK;
}

#define SAVINA_TO(number) (&(const mesh_request){.capability = "savina", .id = savina_ids[number]})

/* These invoke a method of the process with that number. They end the program after an error. */
#define SAVINA_CAST(number, ...) savina_must(mesh_castf(savina_node, SAVINA_TO(number), mesh_message(__VA_ARGS__)))
#define SAVINA_CAST_WAIT(number, ...)                                                                                  \
    savina_must(mesh_cast_waitf(savina_node, SAVINA_TO(number), mesh_message(__VA_ARGS__)))
#define SAVINA_CALL(number, ...) savina_must(mesh_invoke(savina_node, SAVINA_TO(number), NULL, __VA_ARGS__))

#endif
