/* The Savina workloads for Mesh, written as a user would write them: processes are addressed by module and id, and
 * messages are built and matched with patterns. An id is the eight bytes of a number.
 *
 *    main.c          starts the node, and runs one workload
 *    messages.c      workloads that only pass messages
 *    coordination.c  workloads in which processes share a resource
 *    trees.c         workloads that start a process for each piece of work
 *    computing.c     workloads that compute
 *    costs.c         the costs of a burst and of a clause, which have no contenders
 *    common.c        the measurement and the arithmetic
 *    run.py          runs all contenders, checks their results, and prints the tables */
#ifndef BENCH_SAVINA_H
#define BENCH_SAVINA_H

#include <string.h>

#include <mesh.h>

#include "common.h"

enum {
    SAVINA_MAX_MODULES = 3,
    SAVINA_LARGE_MAILBOX = 1 << 24, /* for a process that receives a burst; the contenders' mailboxes have no bound */
};

struct savina_workload {
    const char *name;
    void (*start)(void);                            /* sends the first messages, on the main thread */
    const mesh_module *modules[SAVINA_MAX_MODULES]; /* the unused ones are NULL; main sets the size of a copy */
};

/* The workloads of each file. An entry without a name ends the list. */
extern const struct savina_workload savina_messages[], savina_coordination[], savina_trees[], savina_computing[],
    savina_costs[];

extern mesh_node *savina_node;

/* Ends the program unless error is MESH_OK. Returns MESH_OK, for a handler to return. */
static inline int savina_must(int error)
{
    if (error != MESH_OK)
        savina_die(mesh_error_name(error));
    return MESH_OK;
}

/* Returns the number that is the id of the calling process. */
static inline int64_t savina_id(const mesh_process *self)
{
    int64_t id;
    memcpy(&id, mesh_id(self).data, sizeof id);
    return id;
}

/* The request for a process. Like the contenders' calls, it has no timeout. */
#define SAVINA_TO(name, number)                                                                                        \
    (&(const mesh_request){.capability = "savina",                                                                     \
                           .module = (name),                                                                           \
                           .id = {(const uint8_t *)&(const int64_t){number}, sizeof(int64_t)},                         \
                           .timeout_ms = MESH_NEVER})

/* mesh_castf and mesh_callf by module and number. They end the program after an error. */
#define SAVINA_CAST(name, number, ...) savina_must(mesh_castf(savina_node, SAVINA_TO(name, number), __VA_ARGS__))
#define SAVINA_CAST_WAIT(name, number, ...)                                                                            \
    savina_must(mesh_cast_waitf(savina_node, SAVINA_TO(name, number), __VA_ARGS__))
#define SAVINA_CALL(name, number, result, ...)                                                                         \
    savina_must(mesh_callf(savina_node, SAVINA_TO(name, number), result, __VA_ARGS__))

#endif
