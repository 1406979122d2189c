/* Iterator over the running processes (actors) of a node, for inspection tools. It does not pause any process. */
#ifndef INSPECT_CENSUS_H
#define INSPECT_CENSUS_H

#include <mesh/node.h>

#include "runtime/route_pid.h"

enum { CENSUS_AT_ONCE = 256 }; /* process numbers read from the pid table at a time */

/* A copy of a process's details at the time of the scan. */
struct census_process {
    uint64_t number;
    struct look look;
    char id[MESH_ID_MAX]; /* not NUL-terminated */
};

/* Iterator state. Initialize it with zeros and `runtime`; set `slot` and `end` to scan only a range. */
struct census {
    struct runtime *runtime;
    uint32_t slot; /* the next pid slot to read */
    uint32_t end;  /* exclusive end slot; 0: no limit */
    uint32_t at, count;
    uint64_t numbers[CENSUS_AT_ONCE];
};

/* Gets the next running process in pid slot order, or returns false at the end. A process that starts or ends during
 * the scan may be missed. Thread-safe; the caller must hold no lock. */
bool census_next(struct census *census, struct census_process *process);

/* The number of slots that a full scan covers. */
uint32_t census_slots(struct runtime *rt);

/* Appends the keys of up to `max` in-memory snapshots whose ids begin with `prefix`; read them with snapshots_next_key.
 * Appends nothing if out of memory. Thread-safe; the caller must hold no lock. */
void census_list_snapshots(struct runtime *rt, mesh_bytes prefix, size_t most, mesh_buf *keys);

/* Inspects one process by its number. Returns false if it has ended. */
bool census_look(struct runtime *rt, uint64_t number, struct census_process *process);

/* The memory of a process, including its state and queued messages but not its module's own allocations. */
uint64_t census_bytes(const struct census_process *process);

#endif
