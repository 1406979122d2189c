/* The gate of a durable process: what its handlers give out leaves when the state behind it is saved.
 *
 * What a handler does is one step. Meanwhile its answers, casts and messages wait here; when it has ended, its state is
 * given to the store together with them, and they leave when that is saved. The process goes on with its next message
 * at once. Of each process one save is under way; what later steps change and give out waits for the next, which has
 * the newest state of them all. A step that changes nothing saves nothing: what it gives out waits for the state that
 * it has seen, if that is not saved yet.
 *
 * With a shared store, a read-only step waits for a version check: a save without rows. The check must begin after the
 * step, so the save in flight does not count: the store may have committed it before another node's write. All steps
 * behind that save share the next one. This makes reads linearizable.
 *
 * If the store has another version, a node that this one cannot hear has changed the process, and this life of it is
 * void. The unsaved steps are discarded with their output. again.h decides whether a caller gets a retry,
 * MESH_ENOTSAVED (the call has had no effect) or MESH_ELOST (an effect may remain). */
#ifndef DURABLE_GATE_H
#define DURABLE_GATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "base/list.h"
#include "base/lock.h"
#include "runtime/message.h"
#include "store/store.h"

struct block;
struct class;
struct coroutine;
struct keys;
struct posts;
struct rows;
struct runtime;
struct worker;

/* What waits, the oldest first. An answer is the message of its call; all else is a struct held. */
struct gate_list {
    struct deferred *first, **last;
    size_t bytes; /* that they take */
};

/* Something that a handler gives out, and that is no answer. leave is called when the state behind it is saved, on a
 * worker, entered; or with another outcome than MESH_OK, and maybe without a worker, when it never will be; either way
 * the struct is its own again.
 */
struct held {
    struct deferred post; /* first */
    void (*leave)(struct worker *w, struct held *h, int outcome);
};

/* What goes to the store, in one piece of memory, which is there until the store has it: processes that have nothing to
 * do keep no second state. */
struct gate_saving {
    struct gate *gate;
    struct store_save save;
    struct store_row row; /* the state; value.data NULL: that stays as it is, or goes */
    char bytes[];
};

struct gate {
    _Atomic uint32_t refs;   /* the process, each call that it handles, a save that is under way */
    struct spin lock;        /* what is below, up to `waiting` */
    struct runtime *runtime; /* constant */
    struct class *class;     /* constant: of the process */
    struct gate_list open;   /* of the step that runs, */
    struct gate_list next;   /* … of those whose state waits for the save that is under way, */
    struct gate_list sent;   /* … of those whose state is in it, */
    struct gate_list ready;  /* … and what may leave */
    struct gate_list failed; /* … or never will, since `refused` */
    uint64_t step;           /* counts handlers, from 1; one that is saved in parts keeps its number */
    uint64_t acted;          /* the last one with an effect that a refused save cannot undo: again.h */
    struct deferred post;
    int refused;                        /* why nothing of this life can be saved any more; MESH_OK: it can */
    uint32_t worker;                    /* where the process ran last */
    bool running;                       /* a step has begun */
    bool posted;                        /* `post` is on its way to a worker */
    bool forgets, empties;              /* what waits is the end of it; or of its state, and other rows stay */
    bool changes;                       /* what waits is another version, and not only a question */
    bool called;                        /* the step handles a call. Run right */
    bool loads;                         /* it is suspended to read the store. Run right */
    bool reminds;                       /* the step has set a reminder. Run right */
    bool whole;                         /* it uses something up that comes once, and is saved in one. Run right */
    uint8_t capability_len, module_len; /* constant, as all of `names` */
    uint16_t id_len, shard;
    struct store_version version; /* of the newest state, saved or not, */
    uint64_t hash;                /* … and which it is; 0: none */
    struct store_version last;    /* that the store has, or will have with what is under way */
    struct gate_saving *saving;   /* is under way; or NULL */
    struct gate_saving *waiting;  /* for the end of that; or NULL */
    struct rows *rows;            /* beside the state: rows.h says whose they are; NULL: it has none */
    struct posts *posts;          /* that the process sends: posts.h; NULL: none. Run right */
    struct keys *keys;            /* of calls with a key: keys.h; NULL: none. Run right */
    struct list in_node;          /* in durable->gates, in the test kit */
    char names[];                 /* the capability, the module, the id */
};

/* What a step has come to. */
struct gate_step {
    mesh_bytes state; /* data NULL: as before */
    bool forgets;     /* the state goes, and with it the process if it has no other rows */
    bool again;       /* the handler goes on, and the rest of it is saved later */
};

/* The gate of a process that starts. MESH_ENOMEM. */
int gate_create(struct runtime *rt, const mesh_store_key *key, struct gate **gate);

/* Which process it is of. Valid as long as the gate. */
struct store_id gate_id(const struct gate *g);

/* The store has this version of it, with this state; data NULL: it has none. */
void gate_loaded(struct gate *g, struct store_version version, mesh_bytes state);
void gate_hold(struct gate *g);
void gate_release(struct gate *g);

/* A handler begins. Returns why this life of the process is void, if it is: then none has begun. Run right. */
int gate_begin(struct gate *g, struct worker *w);

/* The rows of the process beside its state, for the step that runs. */
struct rows *gate_rows(struct gate *g);

/* It ends here, with the changes of its rows; what it gave out waits until that is saved. w: the running worker.
 * MESH_ENOMEM: nothing has been done. */
int gate_save(struct gate *g, struct worker *w, const struct gate_step *step);

/* It has failed, and nothing of it has happened: whoever was answered is to get this error and reason instead, by
 * gate_tell_undone. w: the running worker or NULL. */
void gate_undo(struct gate *g, int error, mesh_term reason);
void gate_tell_undone(struct gate *g, struct worker *w);

/* Whether the step that runs has given something out. */
bool gate_has_given(struct gate *g);

/* Notes that the process handles m, a call: its answer will come through the gate. */
void gate_note_call(struct gate *g, struct message *m);

/* The answer to such a call is written. w: the running worker, or NULL. */
void gate_answer(struct runtime *rt, struct worker *w, struct message *m);

/* Whether the call m of the step that runs has its answer; if not, that is owed from here on, and keys.h has it. */
bool gate_has_answer(struct gate *g, struct message *m);

/* That answer is there: it leaves with the step that runs. */
void gate_take_answer(struct gate *g, struct message *m);

/* Holds something that the running handler gives out, and that takes so many bytes. */
void gate_give(struct gate *g, struct held *h, size_t bytes);

/* Whether what waits for the store takes as much as it may: then nothing more begins that would add to it. */
bool gate_is_full(const struct runtime *rt);

/* Suspends the running coroutine until everything that waits has left, or never will. */
void gate_wait(struct gate *g, struct worker *w, struct coroutine *c);

/* Whether something waits, or is under way. */
bool gate_is_busy(struct gate *g);

#endif
