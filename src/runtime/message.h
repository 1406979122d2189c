/* Messages: what travels to a mailbox, and, for a call, what brings its answer back.
 *
 * One struct serves both, so that a call costs one allocation. Messages come from slabs that live as long as the
 * runtime: a mesh_from may be used when its call is long over, and must then find a ticket that does not match.
 *
 * Who owns what. A message is its sender's until it is pushed, then the mailbox's, then the handler's. Of a call there
 * is a second share, the caller's: it belongs to the worker or the thread that waits for the answer. refs counts the
 * shares (a third one is that of `arm`, while it is on its way), and whoever gives up the last one returns the message
 * to a cache. */
#ifndef RUNTIME_MESSAGE_H
#define RUNTIME_MESSAGE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>
#include <mesh/trace.h>

#include "base/bytes.h"
#include "base/hot_path.h"
#include "base/lock.h"
#include "containers/wheel.h"
#include "term/block.h"
#include "term/nil.h"

struct actor;
struct coroutine;
struct gate;
struct message;
struct runtime;
struct worker;

/* Something that another thread hands to a worker; deliver runs on that worker, between handlers. */
struct deferred {
    struct deferred *next;
    void (*deliver)(struct worker *w, struct deferred *p);
};

/* A timer in the wheel of a worker's deadlines, and what that worker does when the time has come. */
struct deadline {
    struct timer timer; /* first */
    void (*expired)(struct worker *w, struct deadline *d);
};

enum message_kind {
    MESSAGE_CALL,
    MESSAGE_CAST,
    MESSAGE_INFO,
    MESSAGE_EXIT,      /* an exit signal: body is the reason, `from` sends it (a pid in init_arg, if of another node) */
    MESSAGE_DOWN,      /* a process that this one watches under ref has ended: body and from as above */
    MESSAGE_MONITOR,   /* from watches this process under ref */
    MESSAGE_DEMONITOR, /* … no longer */
    MESSAGE_LINK,
    MESSAGE_UNLINK,
    MESSAGE_PASSIVATE,      /* the process is to end if nothing else waits for it */
    MESSAGE_EXPIRE_REPLIES, /* a call that the process owes an answer may be late by now: debts.h */
    MESSAGE_RELEASE,        /* the process is to end, and its snapshot goes to whoever releases the shard */
    MESSAGE_SHUTDOWN,       /* it is to end with :shutdown: the node stops or the capability goes */
    MESSAGE_SYSTEM,         /* a call of OTP's sys: see sys.c */
    MESSAGE_START,          /* a call that only starts a process, and links it to `from` */
    MESSAGE_WAKE,           /* nothing but a start: awake.h */
    MESSAGE_FORGET,         /* nothing of the id is to stay: process_end_forgotten */
    MESSAGE_ANSWER,         /* an answer that is owed under a key has come: done_context is its call (keys.h) */
    MESSAGE_POSTS,          /* from says what there is about posts that the process has sent: posts.c */
    MESSAGE_DUE,            /* something of the process is due: agenda.h */
    MESSAGE_ANSWERED,       /* was a call, which another node has answered: init_arg notes that node (result_place) */
};

/* What a call is that is handled once, however often it comes. */
enum message_once {
    MESSAGE_ONCE_NOT,
    MESSAGE_ONCE_POST,     /* posts.h */
    MESSAGE_ONCE_KEY,      /* keys.h */
    MESSAGE_ONCE_DEFERRED, /* likewise: its handler has returned, and its answer is to come */

    MESSAGE_ONCE_AGAIN, /* an ordinary call that is handled a second time: again.h */
};

/* What a call of this kind gets where no durable process is. */
static inline int message_not_durable(enum message_once once)
{
    return once == MESSAGE_ONCE_POST ? MESH_EINVAL : MESH_ENOTDURABLE;
}

/* How the answer of a call reaches its caller. */
enum message_waiter {
    WAITER_COROUTINE, /* a suspended handler or task, on its home worker */
    WAITER_THREAD,    /* an ordinary thread, on a futex */
    WAITER_DONE,      /* a function, run by the home worker */

    /* From here on a function of the layer above, run at once by whoever answers: see served.h. */
    WAITER_PEER,     /* of a call of another node to an id */
    WAITER_PID_CALL, /* … to a pid */
    WAITER_OPEN,     /* of a call that no process takes */
};

/* Tells the layer above the outcome of a call: context and tags are those of its struct served. Runs on any thread,
 * inside the runtime or not, without a lock, maybe in the midst of a handler; it must not block. result is valid during
 * the call. */
typedef void (*peer_done_fn)(void *context, const uint64_t tags[2], int error, const mesh_result *result);

enum { MESSAGE_INLINE = COPY_FEW_MAX, MESSAGE_CHAIN_MAX = 16 };

/* What kind of exit signal a MESSAGE_EXIT is: its ref. */
enum {
    EXIT_PLAIN,
    EXIT_KILL,   /* cannot be trapped */
    EXIT_PARENT, /* its supervisor stops the process: not trapped either, but with the reason */
    EXIT_NORMAL, /* the reason is :normal: ignored unless trapped */
};

/* A suspended call that led to this one: a process that calls itself by others is found by them. */
struct chain_entry {
    uint64_t pid;  /* the number of the process that waits in it */
    uint64_t call; /* coroutine->call_number there */
};

/* Bytes of a term: inside the message when they are few, else in a counted block. */
struct payload {
    const uint8_t *data; /* NULL: nil */
    size_t len;
    struct block *block; /* NULL: data is in the message, or constant */
};

struct message {
    /* What a call touches stands together in four cache lines, since half of the time its two sides are on two cores.
     * The first line: */
    _Alignas(64) struct deferred item; /* first. next links mailboxes, inbound lists, caches */
    struct runtime *runtime; /* constant: a late answer looks at it, whatever the message is used for by then */

    /* Written by the sender before the push, read by the receiver. */
    uint8_t kind;
    uint8_t waiter; /* of a call */
    uint8_t chain_count;
    uint8_t reply_lock;   /* of a debt: see debts.h */
    uint32_t class_index; /* for statistics */

    /* All false at first: together, so that one store does it. */
    bool by_link;    /* MESSAGE_EXIT: from a link, void when that is gone */
    bool by_pid;     /* sent to a pid: dies with the process, while one sent to an id finds the next */
    bool local;      /* both sides run on one worker: refs need no atomic read-modify-write */
    bool handed;     /* WAITER_COROUTINE: the process runs next, without a queue; home worker only */
    bool completing; /* WAITER_DONE: complete, so that its function is called next or has been; see call_async.c */
    bool expired;    /* … because the deadline has passed */
    bool answered;   /* … and the answer came before the function was called */
    bool traced;     /* it has a `trace` */

    _Atomic uint64_t ticket; /* odd while the call is open; a mesh_from carries the odd value */
    _Atomic uint32_t refs;
    _Atomic uint32_t thread; /* WAITER_THREAD: the futex word, see call_thread.c */
    uint64_t pid;            /* number of the process that took the call, 0: none did; or that it was sent to */

    /* The second line. reply and error are written by whoever closes the ticket, and then read by whoever waits. */
    struct payload body;
    struct payload reply;
    int32_t error;
    bool conflict;        /* MESSAGE_CAST: a conflicting state, for state_ops.merge */
    bool allowed;         /* elsewhere.take has had it: a paused process handles it */
    bool gated;           /* a durable process handles it: its answer goes through `gate` */
    uint8_t once;         /* enum message_once */
    uint64_t deadline_ns; /* 0: none */

    /* The third and the fourth. */
    uint8_t inline_body[MESSAGE_INLINE];
    uint8_t inline_reply[MESSAGE_INLINE];

    /* What is of use to one side, or to few messages. */
    struct payload init_arg;
    struct worker *home;         /* on which the caller waits; NULL: on none */
    struct coroutine *coroutine; /* WAITER_COROUTINE; NULL once it gave up (home worker only) */
    uint64_t since_ns;           /* when the call was made */
    union {
        mesh_done_fn done;      /* WAITER_DONE, WAITER_NOW */
        peer_done_fn peer_done; /* WAITER_PEER, WAITER_OPEN */
    };
    void *done_context;
    union {
        struct {
            uint64_t from; /* pid number of the sending process; 0: none */
            uint64_t ref;  /* of a monitor */
        };
        uint64_t tags[2]; /* WAITER_PEER, WAITER_OPEN */
    };
    struct chain_entry *chain; /* chain_count of them: &first, or allocated */
    struct chain_entry first;
    struct deadline deadline;  /* WAITER_DONE: on the home worker. Of a timer: in its worker's timers */
    struct deferred arm;       /* WAITER_DONE: has the home worker set that deadline */
    struct message *list_next; /* links results that a handler has not released, and completions */

    struct gate *gate;  /* of gated: see gate.h */
    uint64_t gate_step; /* … and the step that has handled it */

    /* A debt: the handler has returned without an answer. Under runtime->debts[debt_lock]. */
    struct actor *replier; /* NULL: no process owes it, or none does any more */
    struct message *reply_prev, *reply_next;

    bool finished; /* of expired: the function has been called, and the answer is still to come */

    /* Of traced: see tracing.h. */
    mesh_trace trace;
    uint64_t traced_ns; /* since when it waits on this node */
};

/* Free messages of one thread at a time: a worker's, or the pool's own under its lock. */
struct message_cache {
    struct message *free;
    uint32_t count;
};

struct message_slab;

/* Every message of a runtime. */
struct message_pool {
    struct runtime *runtime; /* constant */
    struct spin lock;        /* everything below */
    struct message_slab *slabs;
    struct message *batches;    /* full batches, linked by held_next */
    struct message_cache loose; /* for threads that are no workers */
};

void message_pool_init(struct message_pool *pool, struct runtime *rt);
/* Frees all slabs; no message may be in use, no mesh_from used afterwards. */
void message_pool_fini(struct message_pool *pool);

/* A message with every field zero but runtime and the ticket, refs 1. cache: the running worker's, or NULL in any other
 * thread. NULL: no memory. */
struct message *message_get(struct message_pool *pool, struct message_cache *cache);

/* Returns a message, releasing what its payloads hold. Cache as above. */
void message_put(struct message_pool *pool, struct message_cache *cache, struct message *m);

/* Gives up one share of a message (refs); the last one returns it. w: the running worker or NULL. */
void message_unref(struct runtime *rt, struct worker *w, struct message *m);

/* Gives all of a cache back to the pool. */
void message_cache_flush(struct message_pool *pool, struct message_cache *cache);

/* Copies a term: up to MESSAGE_INLINE bytes into space, more into a block. MESH_ENOMEM; p is then nil. */
int payload_set_slow(struct payload *p, mesh_term term);

static ON_PATH int payload_set(struct payload *p, uint8_t *space, mesh_term term)
{
    if (term.len > MESSAGE_INLINE)
        return payload_set_slow(p, term);
    p->block = NULL;
    p->len = term.len;
    p->data = term.data == NULL ? NULL : space;
    copy_few(space, term.data, term.data == NULL ? 0 : term.len);
    return MESH_OK;
}

/* The term of a payload, a view that lives as long as the message. Nil is 'nil'. */
static inline mesh_term payload_term(const struct payload *p)
{
    if (p->data == NULL)
        return term_nil();
    return (mesh_term){.data = p->data, .len = p->len, .owner = MESH_TERM_SOUND};
}

/* Its bytes, of which nil may have none. */
static inline mesh_bytes payload_bytes(const struct payload *p)
{
    return (mesh_bytes){p->data, p->data != NULL ? p->len : 0};
}

static inline void payload_drop(struct payload *p)
{
    if (p->block != NULL)
        block_release(p->block);
    *p = (struct payload){0};
}

static inline struct message *message_of_item(struct deferred *p)
{
    return (struct message *)p;
}

#endif
