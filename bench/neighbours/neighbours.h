/* The latency of a quiet capability beside a noisy one on the same node. bench/README.md describes the method.
 *
 * run.py also compiles these sources against the previous release, so they use only its public interface. Any error
 * that a busy node does not explain ends the program. */
#ifndef BENCH_NEIGHBOURS_H
#define BENCH_NEIGHBOURS_H

#include <mesh/actor.h>

#include "support/bench.h"

enum { NS_PER_US = 1000, NS_PER_MS = 1000000, NS_PER_S = 1000000000 };

/* ---- The noisy capability: noise.c. The main thread calls these functions ---- */

enum { NOISE_PROCESSES_MAX = 10000, NOISE_FAN_MAX = 10, NOISE_STATE_BYTES_MAX = 1000000 };

/* The kinds of work that a noisy process does in each round. */
enum noise_work {
    NOISE_COMPUTE, /* computes */
    NOISE_CHAIN,   /* calls a chain of `fan` processes, each of which computes */
    NOISE_SPAWN,   /* spawns `fan` tasks that compute, and awaits them */
    NOISE_START,   /* calls a new id, whose process then stops */
    NOISE_BLOCK,   /* sleeps on a helper thread */
    NOISE_SAVE,    /* calls a durable process, which replaces its state */
};

struct noise {
    enum noise_work work;
    uint32_t processes;
    uint32_t backlog;     /* additional messages that each keeps in its mailbox */
    uint32_t fan;         /* 0 stands for 1 */
    uint32_t work_us;     /* how long a handler or task computes or sleeps */
    uint32_t delay_ms;    /* a timer with this delay starts the next round; 0: a cast does */
    uint32_t state_bytes; /* of NOISE_SAVE */
};

/* The units of work since noise_register, and the rounds that the node has refused. */
struct noise_counts {
    uint64_t done, refused;
};

/* Registers the capability and its modules, once per program. */
void noise_register(mesh_node *node, const struct noise *noise);

/* Returns the median time of one unit of work on the idle node. Call it before noise_start. */
uint64_t noise_time_ns(mesh_node *node);

/* Starts the noise, and waits until every process has completed a round. */
void noise_start(mesh_node *node);

struct noise_counts noise_count(void);

/* Ends the noise, and checks that none of its messages was lost. */
void noise_stop(void);

/* ---- The quiet capability: quiet.c. The main thread calls these functions ---- */

/* Where the quiet method counts its calls: in its state, in another process, on a helper thread, or durably. */
enum quiet_work { QUIET_COUNT, QUIET_NEST, QUIET_BLOCK, QUIET_SAVE };

struct quiet_result {
    uint64_t p99_ns;  /* from the scheduled time; a failed call counts with at least its timeout */
    uint64_t late_ns; /* the p99 of the delay between the scheduled time and the sending */
    uint32_t failed;
    double noise_rate; /* the noise's units of work a second, until the last outcome */
};

/* Registers the capability, and starts its processes. */
void quiet_register(mesh_node *node, enum quiet_work work);

/* Sends one call a millisecond in an open loop, waits for all outcomes, and checks the replies. */
struct quiet_result quiet_measure(mesh_node *node, uint32_t count);

/* A request to the process whose id is the bytes of *number. */
static inline mesh_request neighbour_request(const char *capability, const uint64_t *number, uint32_t timeout_ms)
{
    return (mesh_request){.capability = capability, .id = {number, sizeof *number}, .timeout_ms = timeout_ms};
}

#endif
