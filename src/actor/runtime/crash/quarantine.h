/* The quarantine: an id whose handler has ended a node with a fatal signal runs no user code for a while, on any node
 * with the same build of its module. Otherwise a caller's retry, or a saved message, would end the next node too.
 *
 * This is a node's copy of the records (quarantine_table.h has the rule), and their enforcement. Nothing of the process
 * is deleted, because the blame can be wrong. Tasks have no id. Supervised processes are never quarantined either: the
 * same id on another node is another process, and refusing it would bring down its supervisor.
 *
 * All functions are thread-safe. Call them without a lock. */
#ifndef ACTOR_RUNTIME_CRASH_QUARANTINE_H
#define ACTOR_RUNTIME_CRASH_QUARANTINE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/quarantine.h>
#include <mesh/stats.h>

#include "actor/runtime/crash/quarantine_table.h"

struct class;
struct message;
struct runtime;

struct quarantine_status {
    uint64_t remaining_ms; /* the time until the quarantine ends; 0: the id may run user code */
    uint32_t signals;      /* fatal signals blamed on the saved message; kept until the quarantine is lifted */
    const char *signal;    /* the name of the id's latest signal, valid as long as the runtime; NULL if there is none */
};

void quarantine_init(struct runtime *rt);
void quarantine_fini(struct runtime *rt);

/* Returns the status of an id, and of one of its saved messages (coroutine->saved_message; 0 for none). It costs one
 * relaxed load while the node has no records, and usually takes no lock for an id that has none. */
struct quarantine_status quarantine_look_up(struct runtime *rt, const struct class *class, mesh_bytes id,
                                            uint64_t saved_message);

/* Returns the name of the fatal signal if the id is quarantined, in which case m must not start the process. Otherwise
 * returns NULL, as it always does for an IS_HOUSEKEEPING message: MESSAGE_FORGET runs no user code, and
 * src/actor/durable checks the quarantine itself before it starts the module for a saved message. */
const char *quarantine_refusal(struct runtime *rt, const struct class *class, mesh_bytes id, const struct message *m);

/* Blames an id, and the saved message that it was handling, for a fatal signal. Sends the record to the peers and the
 * store, and waits up to wait_ms (0 on a worker) for them; sending continues after that. Peers get the record before
 * any shard that is handed over later. Does nothing for a supervised process. signal: a name of at most 23 letters,
 * digits and underscores, such as "SIGSEGV". */
void quarantine_blame(struct runtime *rt, const struct class *class, mesh_bytes id, uint64_t saved_message,
                      const char *signal, uint32_t wait_ms);

/* Returns the time since a node's crash or kill was last noticed anywhere in the cluster, or UINT64_MAX if never. A
 * node notices one when it opens a store that was not closed, or takes over shards that were not handed over. It does
 * so before any durable process of those shards runs. A clean start, join, drain or restart does not count. */
uint64_t quarantine_since_unclean_ms(struct runtime *rt);

/* Records that this node has just noticed that a node ended without a clean stop. May be called under any lock. */
void quarantine_note_unclean(struct runtime *rt);

/* Records a peer's report that it noticed a node's crash or kill age_ms ago. Ignored if a later one is known. */
void quarantine_learn_unclean(struct runtime *rt, uint64_t age_ms);

/* Fills the quarantine's fields of the statistics. */
void quarantine_read_stats(struct runtime *rt, mesh_stats *stats);

/* List the active quarantines of a table, or of a node. Release *ids with free. May return MESH_ENOMEM. */
int quarantine_list_table(const struct quarantine_table *t, int64_t now_ms, mesh_quarantined_ids **ids);
int quarantine_list(struct runtime *rt, mesh_quarantined_ids **ids);

/* ---- For the node, which spreads and stores the records ---- */

enum quarantine_source { QUARANTINE_HERE, QUARANTINE_PEER, QUARANTINE_STORE };

/* Callbacks into the node. They are called without a lock. */
struct quarantine_hooks {
    void *context;
    /* Called when a merge of r has changed the table. Must not block. */
    void (*changed)(void *context, const struct quarantine_record *r, enum quarantine_change change,
                    enum quarantine_source source);
    /* Waits until the peers and the store have all changes so far. False: until_ns has passed. */
    bool (*await)(void *context, uint64_t until_ns);
};

/* Installs the hooks. Call it before the runtime starts. */
void quarantine_set_hooks(struct runtime *rt, struct quarantine_hooks hooks);

/* Reads the clocks that a node's records use. */
struct quarantine_time quarantine_now(void);

/* Merges a record from the named peer, or from the store if that is NULL. */
void quarantine_learn(struct runtime *rt, const struct quarantine_record *r, const char *peer);

/* Lifts an id's quarantine in all builds, and waits like quarantine_blame. Returns MESH_ENOPROCESS if no signal is
 * recorded for the id, or MESH_ETIMEOUT if the peers or the store lack the change after wait_ms. */
int quarantine_lift(struct runtime *rt, const struct quarantine_key *key, uint32_t wait_ms);

/* Copies the records. The caller frees the copy with quarantine_table_fini. */
void quarantine_copy(struct runtime *rt, struct quarantine_table *copy);

#endif
