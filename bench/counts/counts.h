/* The programs whose instructions run.py counts. Each runs one workload in a task of a node with one worker.
 *
 *    harness.c      starts the nodes, and switches callgrind on for the rounds that follow the warm-up
 *    workloads.c    the workloads in typed C, for counts_c
 *    workloads.cpp  the local ones in C++, for counts_cpp
 *    loaded.c       makes a module file of either, which its program can load
 *    interfaces.c   the other ways to send a message, for counts_interfaces
 *    run.py         has the rows and their targets */
#ifndef BENCH_COUNTS_H
#define BENCH_COUNTS_H

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    COUNTS_IDS = 1000,
    COUNTS_RING = 100,         /* processes that pass a cast on */
    COUNTS_REPEATS = 250,      /* operations in a round of most workloads */
    COUNTS_LARGE_REPEATS = 5,  /* the same with large values */
    COUNTS_APPENDS = 100,      /* appends in a round */
    COUNTS_HOPS = 5000,        /* casts in a round */
    COUNTS_LIST = 100,         /* structs in a list that is converted */
    COUNTS_BLOCK = 128,        /* doubles in a block */
    COUNTS_TIMEOUT_MS = 60000, /* callgrind on a busy machine can exceed the default, which costs the same */
};

enum counts_place {
    COUNTS_LOCAL,
    COUNTS_DURABLE, /* the node has a file store */
    COUNTS_REMOTE,  /* a second node of the program, linked over loopback, hosts the processes */
};

struct counts_workload {
    const char *name;
    int64_t (*round)(void); /* makes and checks some operations, and returns their number */
    enum counts_place place;
};

/* Each program defines these two. An entry without a name ends the list. */
extern const struct counts_workload counts_workloads[];
void counts_register(mesh_node *node);

/* A module file uses the rest. */
#pragma GCC visibility push(default)

extern const struct counts_workload *counts_loaded; /* those of the module file, if there is one */

extern mesh_node *counts_node;            /* the node of the task; the capability is "bench" */
extern int64_t counts_size;               /* the workload's parameter, from the command line */
extern mesh_bytes counts_ids[COUNTS_IDS]; /* "user-0", "user-1", … */

/* Suspends the task until a handler has called counts_wake, which returns MESH_OK. */
void counts_wait(void);
int counts_wake(void);

void counts_fail(const char *condition, int line) __attribute__((noreturn));

#pragma GCC visibility pop

/* Ends the program with exit code 1 unless the condition holds. */
#define COUNTS_NEED(...) ((__VA_ARGS__) ? (void)0 : counts_fail(#__VA_ARGS__, __LINE__))

#ifdef __cplusplus
}
#endif

#endif
