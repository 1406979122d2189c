/* Load generator of the chaos scenarios: cluster members without a capability inside this program, and a thread that
 * starts calls on schedule, regardless of outstanding replies.
 *
 * There are two kinds of calls. The round iterates over all ids in a fixed order at `rate` calls per second, so each
 * process is called every few seconds. A watched id is called again after each reply, so an outage is measured to a few
 * milliseconds. The same thread makes the direct calls (direct.h), and casts increasing numbers to a few ids from the
 * first node. Every call is recorded in the history.
 *
 * With the option `posts`, each update of an odd id also causes a post and a reminder (tally.c). Half of those ids
 * are `.short_lived`. Half of the updates have a key, and any caller may repeat one of the latest. */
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

enum { LOAD_NODES_MAX = 2, LOAD_TIMEOUT_MS = 5000, LOAD_WATCHES_MAX = 256, LOAD_KEYS_MAX = 32 };

struct load_id {
    char name[LIFETIME_ID_MAX + 1];
    const char *capability;
    /* Any thread reads and writes these. */
    _Atomic uint8_t node;        /* that has answered last */
    _Atomic uint64_t updated_ns; /* when the update began that was answered last */
    _Atomic bool wants_update;   /* its watch is to make one update with a key, at once */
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
    bool posts;                      /* updates have posts and keys; all ids must be watched */
    bool ledgers;                    /* the accounts are durable, so some have tables and a tag (ledger.h) */
    size_t calls_max;                /* in the history; the load ends there */
};

/* One id, called by one node. The generator's; the last two also of whoever ends its calls. */
struct watch {
    uint32_t id;
    uint8_t from;
    _Atomic uint64_t ended_ns; /* its last call */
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

    uint32_t keys[LOAD_KEYS_MAX], key_count; /* the latest, in a ring; the generator's */
    _Atomic bool quiet;        /* with `posts`: only reads, and repeats of the last key. Any thread sets it */
    _Atomic uint64_t probe_ns; /* see load_probe */

    uint64_t tags,
        wrong_tags; /* that load_audit_tags has found; those that differ from their account, or are missing */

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

static inline bool load_is_posting(const struct load *l, uint32_t id)
{
    return l->options.posts && id % 2 == 1;
}

static inline const char *load_module(const struct load *l, uint32_t id)
{
    return load_is_posting(l, id) && id % 4 == 1 ? "ShortLived" : "Account";
}

/* Starts calling. */
void load_begin(struct load *l);

/* Has the watches update their ids without a pause, until each has answered an update that began from now on.
 * load_is_served tells whether all have. Only with `posts`. */
void load_probe(struct load *l);
bool load_is_served(struct load *l);

/* Ends the calling, waits for the outcomes, and reads every value once more from every node, and any tags and tallies.
 */
void load_end(struct load *l);

/* Stops the nodes and frees all. */
void load_fini(struct load *l);

/* ---- for direct.c and load_durable.c, on the generator's thread -------------------------------------------------- */

uint32_t load_random(struct load *l);
enum call_kind load_choose_kind(struct load *l);

mesh_request load_request(const struct load *l, uint32_t id);

/* The atom that asks an account for a call. r: NULL for a read. */
const char *load_operation(const struct load *l, const struct call_record *r);

/* Records a call that starts now; NULL: the history is full. A repeat gets the id of its key instead of `id`.
 * load_record_outcome, on any thread, ends it. */
struct call_record *load_record_start(struct load *l, uint32_t id, uint8_t from, enum call_kind kind);
void load_record_outcome(struct load *l, struct call_record *r, int error);

/* ---- load_durable.c, for load.c ---------------------------------------------------------------------------------- */

enum call_kind load_choose_durable_kind(struct load *l);

/* Whether a probe or wants_update asks for a call to this id, and the kind of that call. */
bool load_is_urgent(struct load *l, uint32_t id);
enum call_kind load_choose_urgent_kind(struct load *l, uint32_t id, enum call_kind otherwise);

/* Remembers the key of a new call, or chooses one for a repeat. */
void load_assign_key(struct load *l, struct call_record *r);

/* Compares the tags with the last audit of each account. */
void load_audit_tags(struct load *l);

/* Reads the tallies into the history, when their posts and reminders are handled or timeout_ms has passed. */
void load_audit_tallies(struct load *l, uint32_t timeout_ms);

#endif
