/* The outbox of a durable process: its saved casts (saved_casts.h) on their way, in one *stream* for each receiver.
 *
 * A cast enters when its step is saved, and its first copy leaves at once, just when an unsaved cast would. Copies
 * travel as posts (posts_receive.c), so several can be in flight, and the receiver handles each only after its
 * predecessor. If one is not handled, the stream waits for all answers, and then begins again with its oldest cast.
 *
 * The outbox changes no rows. It sends its process a MESSAGE_POSTS when there is something to save. But it does not
 * depend on the process for sending, because the handler may be waiting for the very casts that are in it.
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
    CAST_OUTBOX_WINDOW = 256,  /* the most copies that a stream has in flight */
    CAST_OUTBOX_DOUBLINGS = 9, /* the most doublings of a stream's back-off */
};

/* An asynchronous call that waits behind saved casts. `send` is called once, without a lock. If it gets an error, it
 * fails the call. */
struct cast_outbox_call {
    void (*send)(struct worker *w, struct cast_outbox_call *call, int error);
};

/* An item of a stream: a cast or a call. An item that is neither, as after an operator's edit, is skipped. */
struct cast_outbox_item {
    struct cast_outbox_item *next;
    struct cast_outbox_stream *stream;
    struct cast_outbox_call *call;
    uint64_t number; /* the number of the cast's row, or 0 for a call */
    bool is_cast;
    bool is_untried; /* none of the copies that have ended can have reached a handler */
    struct tracing_copy trace;
    mesh_term payload, init_arg; /* these point into `bytes` */
    uint8_t bytes[];
};

/* The state of a stream, which also selects the outbox's list that it is in. From CAST_OUTBOX_PLAIN on, the process
 * must act on the stream. */
enum cast_outbox_state {
    CAST_OUTBOX_OPEN,     /* the stream waits for answers, or for a save */
    CAST_OUTBOX_READY,    /* the stream has something to send */
    CAST_OUTBOX_PAUSED,   /* the stream backs off after a failure */
    CAST_OUTBOX_PLAIN,    /* the receiver is not durable, and needs plain casts */
    CAST_OUTBOX_REJECTED, /* the oldest cast will never be handled, for the reason in `error` */
    CAST_OUTBOX_DRAINED,  /* the stream is empty */
    CAST_OUTBOX_STATES
};

struct cast_outbox_stream {
    struct hash_node hashed; /* the link in outbox->streams, under the hash of the receiver's address */
    struct list link;
    struct cast_outbox *outbox;
    struct cast_outbox_item *first, **last, *unsent;
    uint64_t tag;             /* identifies the stream within its process. Constant, like the names */
    uint64_t predecessor;     /* the number of the last cast sent, or 0 if none was since the stream restarted */
    uint64_t added, finished; /* how many items have been added, and how many removed */
    uint64_t failed;          /* the lowest number whose copy was not handled, or 0 if none since the restart */
    uint64_t retry_ns;
    struct list waits;  /* the waits that watch this stream */
    uint64_t wake_at;   /* the lowest value of `finished` that ends one of those waits */
    uint32_t expected;  /* the number of saves that the stream waits for */
    uint32_t in_flight; /* the number of copies in flight, plus one while a thread is sending */
    uint32_t window, failures;
    uint32_t hint_ms; /* the delay that the receiver has asked for with the failed copy, or UINT32_MAX */
    int error;        /* the error of the failed copy, or MESH_OK if that was skipped */
    uint8_t state;
    bool has_mark;    /* the receiver may have a mark or other rows for this stream */
    bool is_awaited;  /* a handler has found the stream busy, and will poll again */
    bool is_in_doubt; /* a copy may exist that will get no answer here, so the receiver's mark must stay */
    bool is_retiring; /* the stream takes no more items, and only has the receiver's mark deleted */
    char *capability, *module;
    mesh_bytes id;
    char names[];
};

struct cast_outbox {
    _Atomic uint32_t refs;
    struct spin lock; /* a leaf lock; guards the streams, and the members up to is_watched */
    struct hash_table streams;
    struct list in_state[CAST_OUTBOX_STATES];
    struct cast_outbox_item *done; /* the casts whose rows the process must delete */
    struct list woken;             /* the waits that cast_outbox_unlock must wake */
    uint64_t process;
    uint64_t resume_ns; /* no stream's pause ends before this time */
    uint64_t timer_ns;  /* when the process's timer expires, or UINT64_MAX if it has none */
    uint32_t in_flight, calls;
    bool is_sending;   /* a thread is sending. Only one does, which keeps the copies in order */
    bool is_signalled; /* the process has been signalled, and will look at the outbox */
    bool is_sealed;    /* the outbox sends nothing any more */
    bool is_watched;   /* signal the process when the last stream ends, so that it can end too */

    /* Only the owner of the process uses the next two members. */
    uint64_t newest;     /* the highest number of a cast */
    bool has_stray_rows; /* a row could not be deleted, so no receiver's mark may be deleted either */

    /* cast_parking.c uses the next four members while the outbox is between two activations. */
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

/* These return whether the outbox has a stream, whether a copy is in flight, and whether something for this address has
 * not arrived yet. They accept NULL. If `watches` is set, the process gets a signal when the last stream ends. */
bool cast_outbox_has_streams(struct cast_outbox *o, bool watches);
bool cast_outbox_is_in_flight(struct cast_outbox *o);
bool cast_outbox_is_busy_for(struct cast_outbox *o, uint64_t address);

/* ---- Adding ---- */

/* Creates the item of a cast, and sets v->stream to the tag of its stream. A new stream gets `tag`, unless v->stream
 * already has one, as in a loaded row. The item holds a reference to the outbox. Returns NULL if out of memory. Only
 * the owner of the process may call this. */
struct cast_outbox_item *cast_outbox_prepare(struct cast_outbox *o, uint64_t address, uint64_t tag, uint64_t number,
                                             struct posts_view *v);

/* Applies the loaded seal v to its stream, after the loaded casts have been prepared. If that stream has no casts, it
 * is created as retiring, with one expected save, and is returned. Otherwise the result is NULL. Only the owner of the
 * process may call this. */
struct cast_outbox_stream *cast_outbox_unseal(struct cast_outbox *o, uint64_t address, const struct posts_view *v);

/* If the row of a prepared item is saved, appends the item to its stream, and sends what it can. Otherwise frees the
 * item. */
void cast_outbox_commit(struct worker *w, struct cast_outbox_item *item, bool is_saved);

/* Queues a call behind the casts for an address. Returns false, and queues nothing, if there are none. o may be
 * NULL. */
bool cast_outbox_add_call(struct cast_outbox *o, uint64_t address, struct cast_outbox_call *call);

/* ---- Sending ---- */

/* Sends what is ready, unless another thread is doing that. */
void cast_outbox_send(struct cast_outbox *o, struct worker *w);

/* A wait for the items that a stream has when the wait begins. The caller zeroes it, and sets the first three fields.
 */
struct cast_outbox_wait {
    uint64_t address;
    /* The number of newest items that may still be pending when the wait ends. */
    uint32_t tolerated;
    void (*wake)(struct cast_outbox_wait *wait); /* called without a lock, on any thread */
    uint64_t tag, until;
    struct list link; /* the link in its stream's `waits`, or in the outbox's `woken` */
    bool is_watching, has_retried;
    bool was_woken; /* `wake` has been called since the last poll */
    bool is_plain;  /* set by a poll: the stream is in the state CAST_OUTBOX_PLAIN */
};

/* Ends a pause of the stream, sends what is ready, and checks the wait. Returns MESH_OK once the wait is over, and
 * MESH_EBUSY until then. If a new attempt has found the receiver absent, it returns that error. MESH_ESTOPPING means
 * that the outbox is sealed, so the wait would never end. After a wake-up, a wait ends a pause only if it has ended
 * none before: the end of a pause wakes the other waits, so two of them would wake each other for as long as the
 * receiver refuses. */
int cast_outbox_poll(struct cast_outbox *o, struct worker *w, struct cast_outbox_wait *wait);

/* Arranges for `wake` to be called once, when the next poll is due; the end of a pause does not count. Returns false if
 * a poll is due already. */
bool cast_outbox_watch(struct cast_outbox *o, struct cast_outbox_wait *wait);

/* Cancels cast_outbox_watch. Returns false if `wake` has been called, or is about to be. */
bool cast_outbox_unwatch(struct cast_outbox *o, struct cast_outbox_wait *wait);

/* Ends the wait of all calls: each is sent if the casts before it are in flight, and otherwise gets MESH_EBUSY. */
void cast_outbox_release_calls(struct cast_outbox *o, struct worker *w);

/* ---- For saved_casts.c, with the lock held ---- */

/* Updates a stream's state, and so its list, from its other members. It leaves the states that only the owner of the
 * process may end. */
void cast_outbox_review(struct cast_outbox_stream *s);

/* Starts the back-off of a stream that has no copies in flight. */
void cast_outbox_pause(struct cast_outbox_stream *s);

/* Ends a pause, or the state CAST_OUTBOX_PLAIN or CAST_OUTBOX_REJECTED. */
void cast_outbox_resume(struct cast_outbox_stream *s);

/* Removes the oldest item. A cast goes to `done`. */
void cast_outbox_pop(struct cast_outbox_stream *s);

#endif
