/* Load generator of the chaos scenarios: cluster members without a capability inside this program, and a thread that
 * starts calls on schedule, regardless of outstanding replies.
 *
 * There are two kinds of calls. The round iterates over all ids in a fixed order at `rate` calls per second, so each
 * process is called every few seconds. A watched id is called again after each reply, so an outage is measured to a few
 * milliseconds. The same thread makes the direct calls (direct.h), and casts increasing numbers to a few ids from the
 * first node. Every call is recorded in the history. */
#ifndef CHAOS_LOAD_H
#define CHAOS_LOAD_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include <mesh.h>

#include "direct.h"
#include "fleet.h"
#include "history.h"

enum { LOAD_NODES_MAX = 2, LOAD_TIMEOUT_MS = 5000, LOAD_WATCHES_MAX = 256 };

struct load_id {
    char name[LIFETIME_ID_MAX + 1];
    const char *capability;
};

struct load_options {
    const char *const *capabilities; /* NULL ends them */
    uint32_t ids;                    /* for each of them; spread evenly over its 4096 shards */
    uint32_t rate;                   /* calls a second of the round */
    uint32_t watches;                /* ids that are watched, for each node */
    uint32_t pause_ms;               /* between two calls of a watch */
    uint32_t direct_rate;            /* direct calls a second, at all nodes together */
    uint32_t cast_rate;              /* casts a second */
    uint32_t read_percent;           /* of all calls */
    uint32_t deferred_percent;       /* of the updates */
    size_t calls_max;                /* in the history; the load ends there */
};

/* One id, called by one node. The generator's; the last two also of whoever ends its calls. */
struct watch {
    uint32_t id;
    uint8_t from;
    _Atomic uint64_t due_ns;
    _Atomic bool busy;
};

struct load {
    struct load_options options;
    const struct fleet *fleet;
    struct history history; /* complete once load_end has returned */
    struct load_id *ids;
    uint32_t id_count;
    uint32_t *order; /* of the round */

    mesh_node *nodes[LOAD_NODES_MAX];
    size_t node_count;
    FILE *log; /* of the nodes */

    struct watch watches[LOAD_WATCHES_MAX];
    uint32_t watch_ids[LOAD_WATCHES_MAX];
    size_t watch_count;

    struct direct direct;
    uint64_t random;          /* the generator's */
    uint32_t casts;           /* sent */
    _Atomic bool checkpoints; /* updates are CALL_ADD_SAVED; any thread sets it */

    pthread_t thread;
    bool running;
    _Atomic bool ends;
    _Atomic uint64_t open, answered, failed; /* calls: without an outcome, and with one */
    uint64_t stall_ns;                       /* the longest time that the generator did not get to run */
};

/* fleet: outlives it; all its nodes are added. */
void load_init(struct load *l, const struct load_options *options, const struct fleet *fleet);

/* Starts the next node: fleet node `member`, which is one of this program. False: stderr says why. */
bool load_join(struct load *l, size_t member);

/* Waits until each id has answered every node in one go, outside of the history. False: not within timeout_ms. */
bool load_warm(struct load *l, uint32_t timeout_ms);

/* Starts calling. */
void load_begin(struct load *l);

/* Ends that, waits for the outcomes, and reads every value once more from every node. */
void load_end(struct load *l);

/* Stops the nodes and frees all. */
void load_fini(struct load *l);

/* ---- for direct.c, on the generator's thread --------------------------------------------------------------------- */

uint32_t load_random(struct load *l);
enum call_kind load_choose_kind(struct load *l);

/* The atom that asks an account for a kind of call. */
const char *load_operation(enum call_kind kind);

/* Records a call that starts now; NULL: the history is full. load_record_outcome, on any thread, ends it. */
struct call_record *load_record_start(struct load *l, uint32_t id, uint8_t from, enum call_kind kind);
void load_record_outcome(struct load *l, struct call_record *r, int error);

#endif
