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
    const char *capabilities[FLEET_CAPABILITIES_MAX + 1]; /* NULL ends them */
    bool here;                                            /* a node of this very program: it is only connected to */
    pid_t pid;                                            /* 0: it does not run */
    int out;                                              /* its standard output */
    struct stage_port http;                               /* on its machine's loopback, from its first start on */
    _Atomic bool serves; /* it is ready, and has not been asked to end. Any thread reads it, and then http */
    bool own_clock;      /* it runs with the library of wall_clock.h */
};

struct fleet {
    struct stage *stage;
    const char *program, *module, *folder; /* not copied, as `store` */
    const char *store;                     /* of all nodes; NULL: they have none */
    const char *clock;                     /* the library of wall_clock.h; NULL: no clock can be stepped */
    const char *const *flags;              /* further words for every node, at most 8; NULL ends them. May be NULL */
    uint32_t workers;                      /* of every node, also of those of this program */
    struct fleet_node nodes[FLEET_MAX];
    size_t count;
    uint32_t majority_of;                  /* the policy of all nodes; set before one starts. 0: `available` */
    struct death deaths[FLEET_DEATHS_MAX]; /* of all programs that have ended */
    size_t death_count;
    size_t faults; /* programs that ended by themselves, or not as they should */
};

void fleet_init(struct fleet *f, struct stage *stage, const char *program, const char *module, const char *folder);

/* Kills what still runs. */
void fleet_fini(struct fleet *f);

/* Makes a node known that starts later; all that are known when one starts are those that it connects to. capabilities:
 * one or more words with spaces between them; NULL: a node of this program. Returns its index. */
uint8_t fleet_add(struct fleet *f, const char *alias, size_t machine, const char *const *capabilities);

/* The index of a node by its name; NO_NODE. Any thread, once all are added. */
uint8_t fleet_find(const struct fleet *f, mesh_bytes name);

/* Starts a node and waits until it serves. False: stderr says why. */
bool fleet_start(struct fleet *f, size_t node);

/* Only the first half, and whether it has said that it serves, without waiting for longer than timeout_ms. */
bool fleet_launch(struct fleet *f, size_t node);
bool fleet_await(struct fleet *f, size_t node, uint32_t timeout_ms);

/* Sets `serves` if a launched node has said so by now. */
void fleet_poll_ready(struct fleet *f, size_t node);

/* Whether a running node has ended since. That counts as a fault unless a signal has ended it. */
bool fleet_has_crashed(struct fleet *f, size_t node);

/* SIGTERM, until it has ended. False: not within the time, or not with 0. */
bool fleet_drain(struct fleet *f, size_t node);

/* Asks for a drain by `mesh drain`. Returns its exit code; -1: it could not be run, and stderr says why. */
int fleet_drain_by_command(struct fleet *f, size_t node);

/* SIGTERM alone, and whether it has ended since: for those who do something meanwhile. */
void fleet_request_stop(struct fleet *f, size_t node);
bool fleet_has_exited(struct fleet *f, size_t node);

/* SIGKILL. Returns when it happened (clock_now_ns). */
uint64_t fleet_kill(struct fleet *f, size_t node);

/* SIGSTOP and SIGCONT. */
void fleet_pause(struct fleet *f, size_t node);
void fleet_resume(struct fleet *f, size_t node);

/* Sets a node's wall clock to the true time plus offset_s. The first call for a node comes before its start. */
bool fleet_set_clock(struct fleet *f, size_t node, int64_t offset_s);

/* Notices programs that have ended by themselves: faults grows. */
void fleet_poll_exits(struct fleet *f);

/* Reads what the nodes have written down into a history. False: a file cannot be read. */
bool fleet_read_lifetimes(const struct fleet *f, struct history *h);

#endif
