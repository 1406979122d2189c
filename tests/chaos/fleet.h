/* The serving nodes of a chaos scenario: `mesh run` programs that can be started, drained, paused and killed.
 *
 * Each node has these files in the run's folder: NAME.log (its standard error), NAME.lives (lifetimes.h), and
 * NAME.clock if its clock can be stepped. The kernel kills the nodes when this program exits for any reason. Not
 * thread-safe. */
#ifndef CHAOS_FLEET_H
#define CHAOS_FLEET_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include <mesh/bytes.h>

#include "history.h"
#include "stage.h"

enum { FLEET_MAX = 18, FLEET_NAME_SIZE = 48, FLEET_CAPABILITIES_MAX = 3, FLEET_DEATHS_MAX = 256 };

struct fleet_node {
    char name[FLEET_NAME_SIZE]; /* ALIAS@HOST */
    char alias[16];
    size_t machine;
    const char *capabilities[FLEET_CAPABILITIES_MAX + 1]; /* a NULL-terminated list */
    /* The node runs inside this program; the fleet only connects to it. */
    bool here;
    pid_t pid; /* 0 if the node is not running */
    int out;   /* the node's standard output */
    /* The HTTP port on the loopback of the node's machine. It is reserved at the node's first start. */
    struct stage_port http;
    /* The node is ready, and has not been asked to stop. Any thread may read this flag, and after it `http`. */
    _Atomic bool serves;
    bool own_clock; /* the node preloads the library of wall_clock.h */
};

struct fleet {
    struct stage *stage;
    const char *program, *module, *folder; /* these strings and `store` are not copied */
    const char *store;                     /* the store that all nodes share, or NULL */
    const char *clock;                     /* the library of wall_clock.h, or NULL if no clock can be stepped */
    /* Up to 8 extra arguments for every node, as a NULL-terminated list. May be NULL. */
    const char *const *flags;
    uint32_t workers; /* workers per node, including the nodes inside this program */
    struct fleet_node nodes[FLEET_MAX];
    size_t count;
    /* The cluster size for the majority policy, or 0 for the policy `available`. Set it before any node starts. */
    uint32_t majority_of;
    struct death deaths[FLEET_DEATHS_MAX]; /* one entry for each program that has ended */
    size_t death_count;
    size_t faults; /* the number of programs that ended unasked or abnormally */
};

void fleet_init(struct fleet *f, struct stage *stage, const char *program, const char *module, const char *folder);

/* Kills the nodes that are still running. */
void fleet_fini(struct fleet *f);

/* Adds a node without starting it, and returns its index. A starting node connects to all nodes added so far.
 * `capabilities` is a NULL-terminated list, or NULL for a node that runs inside this program. */
uint8_t fleet_add(struct fleet *f, const char *alias, size_t machine, const char *const *capabilities);

/* Returns the index of the node with this name, or NO_NODE. Any thread may call it once all nodes are added. */
uint8_t fleet_find(const struct fleet *f, mesh_bytes name);

/* Starts a node and waits until it serves. On failure, prints the reason and returns false. */
bool fleet_start(struct fleet *f, size_t node);

/* The two halves of fleet_start. fleet_launch starts the program, and fleet_await waits up to timeout_ms for it to
 * report that it serves. */
bool fleet_launch(struct fleet *f, size_t node);
bool fleet_await(struct fleet *f, size_t node, uint32_t timeout_ms);

/* Sets `serves` if a launched node has reported by now that it is ready. */
void fleet_poll_ready(struct fleet *f, size_t node);

/* Returns whether a node that was running has ended. That counts as a fault unless a signal has ended it. */
bool fleet_has_crashed(struct fleet *f, size_t node);

/* Sends SIGTERM and waits for the node to exit. Returns false if it does not exit in time with status 0. */
bool fleet_drain(struct fleet *f, size_t node);

/* Runs `mesh drain` for the node, and returns its exit code. If it cannot be run, prints why and returns -1. */
int fleet_drain_by_command(struct fleet *f, size_t node);

/* The two halves of fleet_drain, for callers that have other work meanwhile: send SIGTERM, and poll for the exit. */
void fleet_request_stop(struct fleet *f, size_t node);
bool fleet_has_exited(struct fleet *f, size_t node);

/* Kills the node with SIGKILL, and returns the time of the kill (clock_now_ns). */
uint64_t fleet_kill(struct fleet *f, size_t node);

/* Pause the node with SIGSTOP, and resume it with SIGCONT. */
void fleet_pause(struct fleet *f, size_t node);
void fleet_resume(struct fleet *f, size_t node);

/* Sets a node's wall clock to the true time plus offset_s. The first call must precede the node's start. */
bool fleet_set_clock(struct fleet *f, size_t node, int64_t offset_s);

/* Adds the programs that have ended unasked to `faults`. */
void fleet_poll_exits(struct fleet *f);

/* Reads the nodes' activation logs into a history. Returns false if a file cannot be read. */
bool fleet_read_lifetimes(const struct fleet *f, struct history *h);

#endif
