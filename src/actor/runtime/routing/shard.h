/* Operations on a whole shard: whether processes may start in it, and requests to all of its processes.
 *
 * Thread-safe. The move of a shard to another node builds on these: see actor/state/release.h. */
#ifndef ACTOR_RUNTIME_ROUTING_SHARD_H
#define ACTOR_RUNTIME_ROUTING_SHARD_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/process/wait_group.h"

/* Allows processes to start in a shard. */
void shard_hold(struct capability *cap, uint32_t shard, uint64_t epoch);

/* Makes the processes of a held shard merge what another node has saved, before their next message. */
void shard_compare_with_store(struct capability *cap, uint32_t shard);

/* Ends this node's hold of a shard, so that starts fail with MESH_EMOVED. Returns the epoch of that hold. */
uint64_t shard_end_hold(struct runtime *rt, struct capability *cap, uint32_t shard);

/* Ends the hold, and asks all processes to end with :shutdown. Adds the idle ones to the group `idle`, if not NULL. */
void shard_close(struct runtime *rt, struct capability *cap, uint32_t shard, struct wait_group *idle);

/* Asks the processes that have been idle for idle_ms to passivate. group may be NULL. */
void shard_passivate(struct runtime *rt, struct capability *cap, uint32_t shard, uint32_t idle_ms,
                     struct wait_group *group);

/* Ends the remaining processes of a shard that this node no longer holds. They run no more handlers (lease.h). */
void shard_supersede(struct runtime *rt, struct capability *cap, uint32_t shard);

/* Sets whether a start in a held shard must go through routing.take first. False also ends a pause. */
void shard_set_guarded(struct capability *cap, uint32_t shard, bool guarded);

/* Makes all requests for the shard go through routing.take, even those for running processes. Handlers continue. */
void shard_pause(struct capability *cap, uint32_t shard);

/* Tells the live clients of a paused shard to join again, since another node may have run the same processes. Call it
 * only when the pause ends: handling {:left, Client} before the merge would make a stale state look newer. */
void shard_reset_clients(struct runtime *rt, struct capability *cap, uint32_t shard);

bool shard_is_held(struct capability *cap, uint32_t shard);

/* Whether a process may start without a start epoch (route.h): the shard is held, and none of its processes remains on
 * another node. */
bool shard_is_free_to_start(struct capability *cap, uint32_t shard);

/* The number of processes that run in the shard. */
uint32_t shard_count(struct capability *cap, uint32_t shard);

/* Whether a process with this module and id runs in the shard. */
bool shard_has_process(struct capability *cap, uint32_t shard, const mesh_store_key *key);

/* ---- Scans ---- */

enum { SHARD_USE_OUTDATED = 1 }; /* merge_outdate sets last_use to this, so that the state loses every merge */

/* shard_idle_since returns the tick since which a process counts as idle, and needs the shard's lock. That is usually
 * last_use, or the time of merge_outdate if that has overwritten last_use. An `.awake` process starts without a
 * message, so its owner records the start time with shard_note_start, after `init` or `restore`. */
void shard_note_start(struct actor *a);
uint32_t shard_idle_since(struct actor *a, uint32_t last_use);

/* Whether an awake process has started in the current tick. Owner only. */
bool shard_has_just_started(struct actor *a);

/* A process as a scan found it. It may have ended since. */
struct shard_member {
    uint64_t number;
    uint32_t last_use;
    uint32_t idle_since; /* the tick since which the process is idle; 0 if it is busy */
    bool busy;           /* the process is in a handler, or has messages */
    bool has_deferred;   /* the process owes deferred replies */
    bool has_clients, has_transfers;
};

/* Visits every process in the shards that this node no longer holds. Runs on the calling thread, without a lock. */
void shard_each_remaining(struct capability *cap, void (*visit)(void *context, const struct shard_member *p),
                          void *context);

/* Visits every process of one shard, held or not, on the calling thread and without a lock. */
void shard_each_member(struct capability *cap, uint32_t shard,
                       void (*visit)(void *context, const struct shard_member *p), void *context);

/* A visit to every process of a shard, a few at a time (sweep.h). */
struct shard_scan {
    struct sweep_job job; /* must be first */
    struct capability *capability;
    uint32_t shard;
    uint32_t place;           /* the scan's position in the shard's list; private */
    struct wait_group *group; /* counts the scan as pending until it ends; may be NULL */
    /* Called for each process. w: worker 0, or NULL in shard_scan_start. Returns false if the pid has ended. The scan
     * then reads that entry again, because the same actor may have restarted under a new pid. */
    bool (*visit)(struct runtime *rt, struct worker *w, const struct shard_scan *scan, const struct shard_member *p);
    struct wait_group *second;     /* another wait group, in which the scan counts as one pending item; may be NULL */
    uint32_t now_tick, idle_ticks; /* for shard_passivate: the start of the scan, and the idle time to look for */
};

/* Starts a scan. *scan is copied, so it may be on the caller's stack. */
void shard_scan_start(struct runtime *rt, const struct shard_scan *scan);

/* Sends a process a signal that asks it to end, and makes `group` (may be NULL) wait for that. False: not sent. */
bool shard_request_end(struct runtime *rt, struct worker *w, uint64_t number, struct signal request,
                       struct wait_group *group);

#endif
