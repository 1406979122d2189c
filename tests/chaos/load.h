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
    /* Any thread may read and write the following fields. */
    _Atomic uint8_t node;        /* the node that answered last */
    _Atomic uint64_t updated_ns; /* the start time of the update that was answered last */
    _Atomic bool wants_update;   /* asks the id's watch to make one update with a key at once */
};

struct load_options {
    const char *const *capabilities; /* a NULL-terminated list */
    uint32_t ids;                    /* ids per capability, spread evenly over its 4096 shards */
    uint32_t rate;                   /* calls per second in the round over all ids */
    uint32_t watches;                /* watched ids per node */
    uint32_t pause_ms;               /* the pause between two calls of a watch */
    uint32_t direct_rate;            /* direct calls per second, for all nodes together */
    uint32_t cast_rate;              /* casts per second */
    uint32_t read_percent;           /* the share of reads among all calls */
    uint32_t deferred_percent;       /* the share of deferred replies among the updates */
    bool posts;                      /* updates have posts and keys; all ids must be watched */
    bool ledgers;                    /* the accounts are durable, so some have tables and a tag (ledger.h) */
    size_t calls_max;                /* the capacity of the history; the load ends when it is full */
};

/* An id that one node calls again after each reply. The generator's thread owns it, but the thread that completes a
 * call also writes the two atomic fields. */
struct watch {
    uint32_t id;
    uint8_t from;
    _Atomic uint64_t ended_ns; /* when the last call ended */
    _Atomic bool busy;
};

struct load {
    struct load_options options;
    const struct fleet *fleet;
    struct history history; /* complete once load_end has returned */
    struct load_id *ids;
    uint32_t id_count;
    uint32_t *order; /* the order in which the round calls the ids */

    mesh_node *nodes[LOAD_NODES_MAX];
    size_t node_count;
    FILE *log; /* the log of the calling nodes */

    struct watch watches[LOAD_WATCHES_MAX];
    uint32_t watch_ids[LOAD_WATCHES_MAX];
    size_t watch_count;

    struct direct direct;
    uint64_t random;          /* the state of the generator's random numbers */
    uint32_t casts;           /* the number of casts sent */
    _Atomic bool checkpoints; /* makes each update a CALL_ADD_SAVED; any thread may set it */

    uint32_t keys[LOAD_KEYS_MAX], key_count; /* a ring of the latest keys; generator's thread only */
    /* With `posts`, limits the load to reads and repeats of the last key. Any thread may set it. */
    _Atomic bool quiet;
    _Atomic uint64_t probe_ns; /* the time of the last load_probe */

    uint64_t tags, wrong_tags; /* the tags that load_audit_tags found, and the wrong or missing ones */

    pthread_t thread;
    bool running;
    _Atomic bool ends;
    _Atomic uint64_t open, answered, failed; /* the numbers of calls in flight, answered and failed */
    uint64_t stall_ns;                       /* the longest time that the generator did not get to run */
};

/* The fleet must outlive the load, and all its nodes must have been added. */
void load_init(struct load *l, const struct load_options *options, const struct fleet *fleet);

/* Starts the next calling node inside this program. `member` is its index in the fleet. On failure, prints the reason
 * and returns false. */
bool load_join(struct load *l, size_t member);

/* Waits until every id has answered every calling node in a single pass. These calls are not recorded. Returns false
 * after timeout_ms. */
bool load_warm(struct load *l, uint32_t timeout_ms);

static inline bool load_is_posting(const struct load *l, uint32_t id)
{
    return l->options.posts && id % 2 == 1;
}

static inline const char *load_module(const struct load *l, uint32_t id)
{
    return load_is_posting(l, id) && id % 4 == 1 ? "ShortLived" : "Account";
}

/* Starts the thread that generates the calls. */
void load_begin(struct load *l);

/* load_probe makes the watches update their ids continuously, until each id has answered an update that began after
 * this call. load_is_served returns whether all have done so. Both require the option `posts`. */
void load_probe(struct load *l);
bool load_is_served(struct load *l);

/* Stops the load and waits for the outstanding calls. Then audits the accounts: reads every value from every calling
 * node, and reads any tags and tallies. */
void load_end(struct load *l);

/* Stops the calling nodes and frees the load. */
void load_fini(struct load *l);

/* ---- for direct.c and load_durable.c, on the generator's thread -------------------------------------------------- */

uint32_t load_random(struct load *l);
enum call_kind load_choose_kind(struct load *l);

mesh_request load_request(const struct load *l, uint32_t id);

/* Returns the atom that names the call's operation in the message to the account. r may be NULL for a read. */
const char *load_operation(const struct load *l, const struct call_record *r);

/* load_record_start records a call that starts now, or returns NULL if the history is full. A repeat gets the id of its
 * key instead of `id`. Any thread may then complete the record with load_record_outcome. */
struct call_record *load_record_start(struct load *l, uint32_t id, uint8_t from, enum call_kind kind);
void load_record_outcome(struct load *l, struct call_record *r, int error);

/* ---- load_durable.c, for load.c ---------------------------------------------------------------------------------- */

enum call_kind load_choose_durable_kind(struct load *l);

/* A call to an id is urgent if load_probe or wants_update asks for it. These detect that, and choose the call's
 * kind. */
bool load_is_urgent(struct load *l, uint32_t id);
enum call_kind load_choose_urgent_kind(struct load *l, uint32_t id, enum call_kind otherwise);

/* Remembers the key of a new call, or chooses one for a repeat. */
void load_assign_key(struct load *l, struct call_record *r);

/* Compares the tags with the last audit of each account. */
void load_audit_tags(struct load *l);

/* Reads the tallies into the history, when their posts and reminders are handled or timeout_ms has passed. */
void load_audit_tallies(struct load *l, uint32_t timeout_ms);

#endif
