/* Shards as a whole: who may start processes in them, and asking all their processes to end.
 *
 * release and adopt are what a shard's move between nodes is made of. release never waits for a handler: it says at
 * once which ids are inside one, and the snapshots come as the processes end. */
#ifndef RUNTIME_SHARD_H
#define RUNTIME_SHARD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "runtime/actor.h"

struct remains;
struct runtime;

/* A request to many processes to end, and how many of them have. Counted: whoever waits has a share, and each process
 * that was asked. */
struct drain {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    uint64_t pending; /* processes asked that have not ended or refused yet, and jobs that are to ask more */
    uint64_t ended;
    uint64_t settled; /* everything that was pending and is no more */
    uint64_t ending;  /* processes that were asked, and are in their end */
    uint64_t jobs;    /* that have not come to all processes */
    uint32_t refs;

    /* Of a release. */
    const struct release_ops *ops; /* NULL: not of a release */
    void *context;
    uint64_t epoch;
    bool of_idle;         /* of those processes alone that were idle; it has a share … */
    struct drain *parent; /* … in the drain of all */
    struct runtime *runtime;
    struct capability *capability;
    uint32_t shard;
};

struct drain *drain_create(void);
void drain_unref(struct drain *d);
/* A process that was asked has ended, or (ended false) will not. Drops its share. NULL is allowed. */
void drain_done(struct drain *d, bool ended);
/* A process that was asked does end: drain_done follows. NULL is allowed. */
void drain_begin(struct drain *d);
/* Waits until nothing is pending; false: for timeout_ms nothing has settled. */
bool drain_wait(struct drain *d, uint32_t timeout_ms);

/* After that: whether processes are left that were to end, and not merely busy since before they were asked. */
bool drain_is_stuck(struct drain *d);

/* Processes may start in a shard from here on. */
void shard_hold(struct capability *cap, uint32_t shard, uint64_t epoch);

/* No process may start in it any more, and all that live there are asked to end with :shutdown, a few at a time
 * (sweep.h). idle: counts those that were in no handler, or NULL. */
void shard_close(struct runtime *rt, struct capability *cap, uint32_t shard, struct drain *idle);

/* Asks the processes of a shard that are idle to passivate, a few at a time. */
void shard_passivate(struct runtime *rt, struct capability *cap, uint32_t shard, uint32_t idle_ms, struct drain *d);

/* What a release tells. All may be called before shard_release returns, and from workers, entered, that hold no lock;
 * they may not block. */
struct release_ops {
    /* A process has ended; its snapshot is valid during the call, and empty (data NULL) if it leaves none. Also of a
     * process that had ended before, when the node's memory has its snapshot. */
    void (*snapshot)(void *context, const mesh_store_key *key, const struct remains *left);
    /* This id is inside a handler, has messages to handle first, or owes answers: its snapshot comes later. */
    void (*busy)(void *context, const mesh_store_key *key);
    /* All that is not busy has been told. NULL is allowed. */
    void (*idle)(void *context);
    /* Nothing lives in the shard any more. The last that is called. */
    void (*finished)(void *context);
};

/* Gives a shard up: no process starts in it any more (MESH_EMOVED), those that live there end after what is in their
 * mailboxes, with their snapshots given to ops. In a cluster their mailboxes close, and later requests go to
 * runtime->elsewhere. Returns at once. */
void shard_release(struct runtime *rt, struct capability *cap, uint32_t shard, const struct release_ops *ops,
                   void *context);

/* The processes that are left after a release end without running another handler: lease.h. */
void shard_supersede(struct runtime *rt, struct capability *cap, uint32_t shard);

/* For process_life.c: a process has ended that was asked by d, which knows the epoch of what it leaves. If own has no
 * snapshot, the one that the node's memory may have from before counts. */
void release_tell(struct runtime *rt, const struct drain *d, const struct class *class, mesh_bytes id,
                  const struct remains *own);

/* Processes of a held shard start only after runtime->elsewhere.take was asked, or again without asking. */
void shard_ask(struct capability *cap, uint32_t shard, bool asks);

/* The same for processes that live in it: what is sent to their ids waits with elsewhere.take, until the shard is held
 * without asking. Handlers that run go on. */
void shard_pause(struct capability *cap, uint32_t shard);

/* Whether this node holds it. */
bool shard_is_held(struct capability *cap, uint32_t shard);

/* How many processes live in it. */
uint32_t shard_count(struct capability *cap, uint32_t shard);

/* Whether a process of this module and id lives in it. */
bool shard_lives(struct capability *cap, uint32_t shard, const mesh_store_key *key);

/* Whether this node may have a state of a process that sleeps, other than this one. */
bool shard_may_have_other(struct runtime *rt, const mesh_store_key *key, const struct remains *left);

/* Whether the node's memory has such a state, and the module wants to be given both. */
bool shard_has_rival(struct runtime *rt, const mesh_store_key *key, const struct remains *left);

/* What a process has left at another node: it starts from that, unless there is a snapshot that was changed later.
 * Errors of the store; MESH_EMOVED: there is, and a change is lost. *both: as in snapshots_adopt. */
int shard_adopt(struct runtime *rt, const mesh_store_key *key, const struct remains *left, bool *both);

/* What a process has left at another node, for one that lives here, or sleeps: the state that was changed later stays,
 * and the module's `conflict` gets the other. peer: the name of that node. Errors of served_send. */
int shard_meet(struct runtime *rt, const mesh_store_key *key, const struct remains *left, mesh_bytes peer);

/* Says that two nodes have changed a process, and whose state stays. */
void shard_log_meeting(struct runtime *rt, const mesh_store_key *key, mesh_bytes peer, bool theirs);

#endif
