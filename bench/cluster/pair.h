/* Fixture with two nodes in two programs: the first measures, and the second hosts the processes or joins later.
 *
 * The second program is this executable, started again with a role (main.c calls pair_serve). The nodes connect without
 * epmd, on ports that the first program chooses. A separate socket pair carries commands to the second program and its
 * counters back, so each result is verified where the work was done. The second program exits when the first is
 * gone. */
#ifndef MESH_BENCH_PAIR_H
#define MESH_BENCH_PAIR_H

#include "support/bench.h"

/* What the second program knows. */
struct pair_report {
    uint64_t cpu_ns;                       /* of all its threads, since its start */
    uint64_t sum;                          /* of the counts of actor_0 to actor_<TARGETS - 1>, where it was asked */
    uint64_t calls, casts;                 /* handed to processes */
    uint64_t activations, processes, held; /* processes started, live; shards */
    bool settled;                          /* no shard is under way to or from it */
};

enum { PAIR_TARGETS = 1000 }; /* processes that are called */

struct pair {
    mesh_node *node; /* of this program: load@127.0.0.1 */
    uint16_t port;   /* that it listens at */
    int pid, fd;     /* of the second program, echo@127.0.0.1 */
};

/* What a node is given: its default, which is a worker for each core of the machine, or half of these, since the two
 * nodes are on one machine. */
enum pair_workers { PAIR_DEFAULT, PAIR_HALF };

/* Starts both nodes, the second with the capability and all shards, and connects them. This one has no capability. */
struct pair pair_start(enum pair_workers workers);

/* The same, but this node is hidden and not connected. pair_connect_briefly makes a new link, and ends it. */
struct pair pair_start_hidden(void);
void pair_connect_briefly(struct pair *p);

/* As pair_start, but this node has the capability and all shards, and the second has not joined. */
struct pair pair_start_alone(void);

/* Has the second node join, with the capability; returns at once. */
void pair_join(struct pair *p);

/* Asks the second program; count: whether the counts are to be added up. */
struct pair_report pair_query(struct pair *p, bool count);

/* Ends both. */
void pair_stop(struct pair *p);

/* What the second program does. */
int pair_serve(int argc, char **argv);

/* Registers the capability, and waits until this node, the only one that has it, holds every shard. */
void pair_hold_all(mesh_node *node);

#endif
