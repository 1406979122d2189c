/* Who lives on a node, one after the other, for people and tools: a look that stops nobody. */
#ifndef INSPECT_CENSUS_H
#define INSPECT_CENSUS_H

#include <mesh/node.h>

#include "runtime/route_pid.h"

enum { CENSUS_AT_ONCE = 256 }; /* numbers that are read before their processes are looked at */

/* A process as it was seen. */
struct census_process {
    uint64_t number;
    struct look look;
    char id[MESH_ID_MAX]; /* look.id_len bytes */
};

/* A walk through all processes. Begin with zeros but for the runtime, and for a part of them slot and end. */
struct census {
    struct runtime *runtime;
    uint32_t slot; /* where the next numbers are looked for */
    uint32_t end;  /* the slot before which it stops; 0: none */
    uint32_t at, count;
    uint64_t numbers[CENSUS_AT_ONCE];
};

/* The next process that lives, in the order of the slots of their pids; false: there is none. One that starts or ends
 * meanwhile may be seen or not. Any thread that holds no lock. Measured with a million processes: 0.1 s for all. */
bool census_next(struct census *census, struct census_process *process);

/* How many slots a whole walk goes through. */
uint32_t census_slots(struct runtime *rt);

/* Appends the keys of at most so many snapshots in the node's memory whose ids have a prefix, for snapshots_next_key
 * (snapshots_shard.h). Without memory, none. Any thread that holds no lock. */
void census_list_snapshots(struct runtime *rt, mesh_bytes prefix, size_t most, mesh_buf *keys);

/* Looks at one, by its number. False: it has ended. */
bool census_look(struct runtime *rt, uint64_t number, struct census_process *process);

/* What a process takes, its state and its messages included, but not what its module has allocated. */
uint64_t census_bytes(const struct census_process *process);

#endif
