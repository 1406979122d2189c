/* Durable processes: each handler is a step (step.h), whose output is sent only when its state is saved (gate.h). */
#ifndef ACTOR_DURABLE_DURABLE_H
#define ACTOR_DURABLE_DURABLE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/durable/awake_restart.h"
#include "actor/durable/delivery/watermark.h"
#include "actor/durable/posts/cast_parking.h"
#include "actor/durable/posts/posts_throttle.h"
#include "actor/durable/rejections.h"
#include "actor/durable/tables/overlay_cache.h"
#include "actor/runtime/classes.h"
#include "base/term/digest.h"
#include "base/util/list.h"
#include "base/util/log/log.h"
#include "base/util/threads/lock.h"
#include "store/store.h"

struct actor;
struct coroutine;
struct gate;
struct message;
struct rows;
struct runtime;
struct store_read;

enum { DURABLE_WARNED_SLOTS = 1024 };
/* Workers beyond DURABLE_SHARES reuse the same shares. */
enum { DURABLE_REFUSAL_SLOTS = 2048, DURABLE_SHARES = 64 };

/* The bytes that a worker has yet to add to durable.unsaved. The padding keeps other shares off its cache line. */
struct durable_share {
    char padding[64 - sizeof(int64_t)];
    _Atomic int64_t bytes;
};

/* The durable layer of one node. */
struct durable {
    /* The following hooks are set when the node joins a cluster, and are NULL otherwise. Any thread may call them,
     * without a lock. */
    bool (*has_peers)(void *context, mesh_bytes capability);
    /* May turn the outcome of a save into MESH_ELOST. Returns true if the hook has taken over the save, and will call
     * its `done` again later. */
    bool (*withholds)(void *context, struct store_save *save, int *outcome);
    /* Called when the node loads its first process of a class. */
    void (*on_first_load)(void *context, mesh_bytes capability, bool by_default);
    void *peers_context;

    /* The store from mesh_store_open, or NULL if the node cannot have durable processes. Constant. */
    struct store *store;
    int64_t unsaved_max;             /* the limit for `unsaved`; constant, except in tests */
    uint32_t posts_window;           /* the largest window of posts: POSTS_WINDOW_MAX, except in tests */
    struct due_scheduler *scheduler; /* the scheduler of due work; constant */
    /* The rate limits of the warnings about posts that wait, are given up or are returned. */
    struct log_limit log_posts, log_returns;
    /* The rate limit of the warnings about steps whose load has failed. */
    struct log_limit log_void;
    /* The rate limit of the warnings of step_warnings.c. */
    struct log_limit log_methods;
    /* The rate limits of the log messages about cron reminders that are refused, and about those that wait. */
    struct log_limit log_cron, log_zone;
    /* Only one message that is suspected of killing a node runs at a time (delivery/attempts.h). This is the time at
     * which its turn ends, or 0 if none runs. */
    _Atomic uint64_t suspect_until_ns;
    /* For each class index, the class for which on_first_load was last called; classes reuse indexes. Relaxed: the
     * pointer is only compared. */
    _Atomic(const struct class *) loaded[CLASSES_MAX];
    _Atomic uint64_t activations; /* the number of gates created. Relaxed: it orders no other data */
    /* The list of the modules' schema caches. It grows at its head, under runtime->lock. Sequentially consistent. */
    struct schema_cache *_Atomic schemas;
    struct awake_scans awake;
    struct watermark watermark;
    /* Set while a task builds a Bloom filter of idempotency keys (keys/keys_cache.c). Relaxed: it orders no other
     * data. */
    _Atomic bool scans_keys;
    /* The bytes of output and of table changes that wait for the store (gate_output.c). */
    _Atomic int64_t unsaved;
    /* The total weight of the node's pipelined posts that are in flight (posts/posts_queues.h). */
    _Atomic uint32_t posts_weight;
    struct posts_throttles throttles;
    struct cast_parking parking;
    struct overlay_cache cache; /* the cache of table rows */

    /* The gates, for durable_check. Empty outside the test kit. The lock is taken before that of a gate. */
    struct spin gates_lock;
    struct list gates;
    uint32_t gate_count;

    struct durable_share shares[DURABLE_SHARES];
    _Atomic uint64_t refusals[DURABLE_REFUSAL_SLOTS]; /* the clients' allowances of stored refusals (keys/keys.c) */
    _Atomic uint64_t warned[DURABLE_WARNED_SLOTS];    /* hashes of the warnings already logged (step_warnings.c) */
    struct rejections rejections;
    struct digest_key digest_key; /* the secret key of gate_hash; constant */
};

/* Whether another node has the capability. */
static inline bool durable_has_peers(const struct durable *durable, mesh_bytes capability)
{
    return durable->has_peers != NULL && durable->has_peers(durable->peers_context, capability);
}

static inline bool durable_withholds(const struct durable *durable, struct store_save *save, int *outcome)
{
    return *outcome != MESH_ELOST && durable->withholds != NULL &&
           durable->withholds(durable->peers_context, save, outcome);
}

/* Attaches the layer to an initialized runtime. store may be NULL. durable_fini follows runtime_fini. */
void durable_init(struct durable *durable, struct runtime *rt, const mesh_store *store);
void durable_fini(struct durable *durable);

/* Returns the text of a violated invariant of the gates, or NULL. Call it between two steps of the test kit. */
const char *durable_check(struct durable *durable);

/* Returns the node's unsaved bytes, including those in the workers' shares. The sum is exact while no gate is in
 * use. */
int64_t durable_unsaved_bytes(const struct durable *durable);

/* Sets the statistics of tables. Thread-safe. */
void durable_read_stats(const struct durable *durable, mesh_stats *stats);

/* Prepares the next activation after a failed delivery attempt has ended the previous one, if a signal is about to
 * start it. The new gate keeps a copy of the state. If the gate `old` has such a copy too, the new one takes over its
 * rows, and the process needs no load. `generation` is that of the saved tables. */
void durable_inherit(struct actor *a, struct gate *old, uint64_t generation);

/* Waits for the saves of the running process, and reads its saved state back. Returns false if the store does not
 * deliver that state. */
bool durable_read_state(struct coroutine *c, mesh_buf *state);

/* Runs query(arg), which lists rows of the store, within the limit on concurrent loads. Runs in a step, and may suspend
 * c. */
void durable_read(struct coroutine *c, void (*query)(void *arg), void *arg);

/* Like durable_read, but for the rows that are loaded on demand: marks, keys and table rows. Passes the stored version
 * to gate_note_lookup, and returns the read's error. */
int durable_look_up(struct coroutine *c, struct store_read *read);

/* A durable_names_fn calls durable_add_name with the name of each row that the waiting call m will need. */
struct durable_names;
typedef void (*durable_names_fn)(struct gate *g, const struct message *m, struct durable_names *names);
void durable_add_name(struct durable_names *names, mesh_bytes name);

/* Loads a row of the process on c that may be in the store but not in memory. A missing row is no error. A database is
 * also asked for the rows of the calls in the mailbox, unless `ahead` is NULL: see rows_was_looked_up. Runs in a step,
 * and may suspend c. MESH_ENOMEM, MESH_ESYSTEM. */
int durable_find(struct coroutine *c, enum store_part part, mesh_bytes name, durable_names_fn ahead);

/* Deletes the rows that end when a process is forgotten, such as reminders and ties. rows may be NULL. Errors:
 * MESH_ENOMEM. */
int durable_forget_rows(struct rows *rows);

/* ---- The start of a process ----
 *
 * A start has two stages: loading the process, and starting its module with restore or init. Housekeeping needs only
 * the first stage: resending posts, dropping duplicates, repeating a stored reply, deleting expired keys, giving a
 * message up. In between, the process is dormant (PHASE_DORMANT). It runs no user code and creates no state, so a
 * forgotten process stays forgotten, and a quarantined one still gets its housekeeping. A dormant process ends as soon
 * as it has no messages and no posts.
 *
 * The functions that take a coroutine run on it, in a step of the process. */

enum { DURABLE_QUARANTINE_POLL_MS = 5000, DURABLE_BACKOFF_POLL_MS = 1000 };

/* Whether a message may be handled without the module. Its handler then calls durable_start itself if necessary. */
bool durable_is_housekeeping(const struct message *m);

/* Implements state_ops.restore. For housekeeping, it leaves the process dormant. */
int durable_restore(struct coroutine *c, struct actor *a, bool discard);

/* Starts the module of a dormant process for the message m. Does nothing if it has started. MESH_EINIT: restore or init
 * has returned c->refused, and the process must end. */
int durable_start(struct coroutine *c, struct message *m);

/* Whether the process is dormant and has no saved state. */
bool durable_is_forgotten(const struct actor *a);

/* Returns how long to wait before the module of a process is started, because of a quarantine or a back-off; 0 if it
 * may start. The time is short, since a quarantine can be lifted. */
uint32_t durable_start_delay_ms(struct runtime *rt, struct actor *a);

#endif
