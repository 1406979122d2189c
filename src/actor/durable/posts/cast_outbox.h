/* The outbox of a durable process: its saved casts (saved_casts.h) on their way, in one *stream* for each receiver.
 *
 * A cast enters when its step is saved, and its first copy leaves at once, just when an unsaved cast would. Copies
 * travel as posts (posts_receive.c), so several can be in flight, and the receiver handles each only after its
 * predecessor. If one is not handled, the stream waits for all answers, and then begins again with its oldest cast.
 *
 * The outbox changes no rows. It tells its process, by a MESSAGE_POSTS, what that must save. But it does not depend on
 * the process for sending, because the handler may be waiting for the very casts that are in it.
 *
 * All functions are thread-safe, except those for the owner of the process. w is the running worker, or NULL. */
#ifndef ACTOR_DURABLE_POSTS_CAST_OUTBOX_H
#define ACTOR_DURABLE_POSTS_CAST_OUTBOX_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/durable/posts/posts_rows.h"
#include "actor/runtime/metrics/tracing.h"
#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"
#include "store/store.h"

struct runtime;
struct worker;

enum {
    CAST_OUTBOX_WINDOW = 256,  /* copies in flight in a stream */
    CAST_OUTBOX_DOUBLINGS = 9, /* of its back-off */
};

/* An asynchronous call that follows casts. `send` is called once, without a lock; with an error, it fails the call. */
struct cast_outbox_call {
    void (*send)(struct worker *w, struct cast_outbox_call *call, int error);
};

/* A cast, or a call. An item that is neither, as after an operator's edit, is skipped. */
struct cast_outbox_item {
    struct cast_outbox_item *next;
    struct cast_outbox_stream *stream;
    struct cast_outbox_call *call;
    uint64_t number; /* of its row, or 0 for a call */
    bool is_cast;
    bool is_untried; /* no copy that has ended can have reached a handler */
    struct tracing_copy trace;
    mesh_term payload, init_arg; /* in `bytes` */
    uint8_t bytes[];
};

/* The state of a stream, which is also the list that it is in. The process must act on those from CAST_OUTBOX_PLAIN on.
 */
enum cast_outbox_state {
    CAST_OUTBOX_OPEN,     /* it waits for answers, or for a save */
    CAST_OUTBOX_READY,    /* it has something to send */
    CAST_OUTBOX_PAUSED,   /* it backs off */
    CAST_OUTBOX_PLAIN,    /* its receiver is not durable, and needs plain casts */
    CAST_OUTBOX_REJECTED, /* its oldest cast will never be handled, for the reason in `error` */
    CAST_OUTBOX_DRAINED,  /* it is empty */
    CAST_OUTBOX_STATES
};

struct cast_outbox_stream {
    struct hash_node hashed; /* by the hash of the receiver's address */
    struct list link;
    struct cast_outbox *outbox;
    struct cast_outbox_item *first, **last, *unsent;
    uint64_t tag;             /* tells it from all other streams of its process. Constant, like the names */
    uint64_t predecessor;     /* the number of the latest cast that was sent; 0: none since it began again */
    uint64_t added, finished; /* counts of items */
    uint64_t failed;          /* the lowest number whose copy was not handled; 0: none since it began again */
    uint64_t retry_ns;
    struct list waits;  /* which watch it */
    uint64_t wake_at;   /* the lowest value of `finished` that ends one of them */
    uint32_t expected;  /* the saves that it waits for */
    uint32_t in_flight; /* copies, and one more while a thread sends */
    uint32_t window, failures;
    uint32_t hint_ms; /* the delay that the receiver has named for `failed`, or UINT32_MAX */
    int error;        /* of `failed`; MESH_OK: it was skipped */
    uint8_t state;
    bool has_mark;    /* the receiver may have rows for it */
    bool is_awaited;  /* a handler has found it busy, and will poll again */
    bool is_in_doubt; /* a copy may exist that will get no answer here, so that mark must stay */
    bool is_retiring; /* it takes no items, and only has its mark deleted */
    char *capability, *module;
    mesh_bytes id;
    char names[];
};

struct cast_outbox {
    _Atomic uint32_t refs;
    struct spin lock; /* a leaf; guards the streams, and the fields up to is_watched */
    struct hash_table streams;
    struct list in_state[CAST_OUTBOX_STATES];
    struct cast_outbox_item *done; /* the casts whose rows the process must delete */
    struct list woken;             /* the waits that cast_outbox_unlock must wake */
    uint64_t process;
    uint64_t resume_ns; /* no pause ends earlier */
    uint64_t timer_ns;  /* when the process's timer ends; UINT64_MAX: it has none */
    uint32_t in_flight, calls;
    bool is_sending;   /* a thread does, which keeps the copies in order */
    bool is_signalled; /* the process will look at the outbox */
    bool is_sealed;    /* it sends nothing any more */
    bool is_watched;   /* the process ends as soon as there is no stream */

    /* For the owner of the process. */
    uint64_t newest;     /* the highest number of a cast */
    bool has_stray_rows; /* a row could not be deleted, so no mark may be */

    /* While no activation has it: cast_parking.c */
    struct hash_node parked;
    struct list in_parked;
    struct store_version version;
    uint64_t parked_ns;

    struct runtime *runtime; /* constant, like the sender's names */
    struct store_id of;
    char names[];
};

/* Returns an outbox with one reference. */
struct cast_outbox *cast_outbox_create(struct runtime *rt, struct store_id of, uint64_t process);
void cast_outbox_hold(struct cast_outbox *o);
void cast_outbox_release(struct cast_outbox *o); /* accepts NULL */

/* Whether it has a stream; whether a copy is in flight; whether something for this address has not arrived yet. These
 * accept NULL. watches: the process gets a signal when the last stream ends. */
bool cast_outbox_has_streams(struct cast_outbox *o, bool watches);
bool cast_outbox_is_in_flight(struct cast_outbox *o);
bool cast_outbox_is_busy_for(struct cast_outbox *o, uint64_t address);

/* ---- Adding ---- */

/* Makes the item of a cast, and sets v->stream to the tag of its stream. A new stream gets `tag`, unless v->stream
 * names one, as in a loaded row. The item holds a reference. Returns NULL if out of memory. Owner only. */
struct cast_outbox_item *cast_outbox_prepare(struct cast_outbox *o, uint64_t address, uint64_t tag, uint64_t number,
                                             struct posts_view *v);

/* Records the seal v, after the loaded casts are prepared. If its stream has none, returns it, retiring and with one
 * expected save; otherwise NULL. Owner only. */
struct cast_outbox_stream *cast_outbox_unseal(struct cast_outbox *o, uint64_t address, const struct posts_view *v);

/* Appends a prepared item whose row is saved, and sends what it can; or frees one whose row is not. */
void cast_outbox_commit(struct worker *w, struct cast_outbox_item *item, bool is_saved);

/* Appends a call to the stream of an address. False: nothing is ahead of it. o may be NULL. */
bool cast_outbox_add_call(struct cast_outbox *o, uint64_t address, struct cast_outbox_call *call);

/* ---- Sending ---- */

/* Sends what is ready, unless another thread is doing that. */
void cast_outbox_send(struct cast_outbox *o, struct worker *w);

/* A wait for the items that a stream has when the wait begins. The caller zeroes it, and sets the first three fields.
 */
struct cast_outbox_wait {
    uint64_t address;
    uint32_t tolerated;                          /* the newest items, which may remain */
    void (*wake)(struct cast_outbox_wait *wait); /* called without a lock, on any thread */
    uint64_t tag, until;
    struct list link; /* in its stream's `waits`, or the outbox's `woken` */
    bool is_watching, has_retried;
    bool was_woken; /* since its last poll */
    bool is_plain;  /* out: the stream is CAST_OUTBOX_PLAIN */
};

/* Ends a pause of the stream, and sends. Returns MESH_OK once the wait is over, MESH_EBUSY until then, or the error
 * with which a new attempt has found the receiver to be absent. A wait that was woken ends no pause but its first: the
 * end of a pause wakes the other waits, so two of them would wake each other for as long as the receiver refuses.
 * MESH_ESTOPPING: the outbox is sealed, so the wait would never be over. */
int cast_outbox_poll(struct cast_outbox *o, struct worker *w, struct cast_outbox_wait *wait);

/* Has `wake` called once, when a poll is due; the end of a pause does not count. False: one is due already. */
bool cast_outbox_watch(struct cast_outbox *o, struct cast_outbox_wait *wait);

/* Cancels that. False: `wake` has been called, or is about to be. */
bool cast_outbox_unwatch(struct cast_outbox *o, struct cast_outbox_wait *wait);

/* Ends the wait of all calls: each is sent if the casts before it are in flight, and otherwise gets MESH_EBUSY. */
void cast_outbox_release_calls(struct cast_outbox *o, struct worker *w);

/* ---- For saved_casts.c, with the lock held ---- */

/* Moves a stream to the list of the state that its fields imply, unless that is the owner's to change. */
void cast_outbox_review(struct cast_outbox_stream *s);

/* Starts the back-off of a stream that has no copies in flight. */
void cast_outbox_pause(struct cast_outbox_stream *s);

/* Ends a pause, or the state CAST_OUTBOX_PLAIN or CAST_OUTBOX_REJECTED. */
void cast_outbox_resume(struct cast_outbox_stream *s);

/* Removes the oldest item. A cast goes to `done`. */
void cast_outbox_pop(struct cast_outbox_stream *s);

#endif
