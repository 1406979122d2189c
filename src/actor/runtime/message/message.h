/* Messages: the unit that is queued in a mailbox and, for a call, also carries the reply back.
 *
 * One struct serves both directions, so a call costs one allocation. Messages keep their addresses as long as the
 * runtime (message_pool.h), so a stale mesh_from safely finds a ticket that does not match (ticket.h).
 *
 * A message is reference-counted. One reference passes from the sender to the mailbox and then to the handler. A call
 * has a second for the waiting caller, and a third while `arm` is queued. The last release returns it to a cache. */
#ifndef ACTOR_RUNTIME_MESSAGE_MESSAGE_H
#define ACTOR_RUNTIME_MESSAGE_MESSAGE_H

#include <assert.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>
#include <mesh/trace.h>

#include "actor/runtime/message/inset.h"
#include "actor/runtime/message/message_pool.h"
#include "base/containers/wheel.h"
#include "base/term/block.h"
#include "base/term/frame/frame.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"

struct actor;
struct class;
struct coroutine;
struct gate;
struct mesh_queue;
struct mesh_typed_method_;
struct message;
struct runtime;
struct state_pin;
struct worker;

/* A deferred callback: any thread queues it (worker_defer), and the worker runs `deliver` between handlers. */
struct deferred {
    struct deferred *next;
    void (*deliver)(struct worker *w, struct deferred *p);
};

/* A timer in a worker's deadline wheel, with its callback. */
struct deadline {
    struct timer timer; /* must be first */
    void (*expired)(struct worker *w, struct deadline *d);
};

enum message_kind {
#define MESSAGE(name, traits) MESSAGE_##name,
#include "actor/runtime/message/kinds.def"
};

_Static_assert(MESSAGE_CALL == 0, "a dispatch or an incoming request without a kind is a call");

/* The properties that a kind of message may have, for message_has_trait. kinds.def assigns them to the kinds. */
enum message_trait {
    IS_REQUEST = 1,        /* the message can be sent to an id, and then follows its process to another node */
    IS_ORDINARY = 2,       /* the message counts against max_mailbox. Every other message is a *signal* */
    HAS_TICKET = 4,        /* the sender waits for a reply (ticket.h) */
    RUNS_HANDLER = 8,      /* the message itself may be passed to a handler */
    NEEDS_LEASE = 16,      /* the message is not handled while the node's lease is expired (lease.h) */
    NEEDS_MODULE = 32,     /* a dormant process must start its module before it handles the message */
    FOLLOWS_RELOAD = 64,   /* a process with outdated code is reloaded before it handles the message */
    IS_HOUSEKEEPING = 128, /* the message loads a durable process, but starts its module only if a handler must run */
    MAY_BE_PASSED = 256,   /* live clients' calls (actor/live/turns.c) may be reordered past it */
    FOR_HANDLER = RUNS_HANDLER | NEEDS_LEASE | FOLLOWS_RELOAD, /* an abbreviation for kinds.def */
};

/* How a call is protected against being handled twice. */
enum message_once {
    MESSAGE_ONCE_NONE,
    MESSAGE_ONCE_POST,     /* an exactly-once post: posts.h */
    MESSAGE_ONCE_KEY,      /* a call with an idempotency key: keys.h */
    MESSAGE_ONCE_DEFERRED, /* a call with a key whose reply is deferred */

    MESSAGE_ONCE_RETRIED, /* an ordinary call that is handled a second time: actor/durable/gate.h */
};

/* A flag that requests and envelopes add to their enum message_once if the call is from a live client. */
enum { MESSAGE_FROM_CLIENT = 0x80 };

/* Returns the delivery guarantee of a request: an enum message_once, possibly with MESSAGE_FROM_CLIENT. It travels in
 * the field `reserved`, which the public functions require to be 0, so only the library can set it. */
static ON_PATH uint32_t message_guarantee_of(const mesh_request *request)
{
    return request->reserved;
}

static inline void message_set_guarantee(mesh_request *request, uint32_t once)
{
    request->reserved = once;
}

/* Marks a request as a live client's, and keeps the rest of its guarantee. */
static inline void message_mark_from_client(mesh_request *request)
{
    request->reserved |= MESSAGE_FROM_CLIENT;
}

/* Whether a request is a post or a call with a key, according to its `once`, and so needs a durable process. */
static inline bool message_needs_durable(uint32_t once)
{
    return (once & ~(uint32_t)MESSAGE_FROM_CLIENT) != MESSAGE_ONCE_NONE;
}

/* Returns the error for a post or a call with a key, if its process is not durable. */
static inline int message_not_durable(enum message_once once)
{
    return once == MESSAGE_ONCE_POST ? MESH_EINVAL : MESH_ENOTDURABLE;
}

/* How the reply to a call reaches its caller. */
enum message_waiter {
    WAITER_COROUTINE, /* a suspended handler or task, on its home worker */
    WAITER_THREAD,    /* a plain thread, on a futex */
    WAITER_DONE,      /* a callback on the home worker */

    /* For the kinds below, the replying thread runs a callback of an upper layer at once (incoming.h). */
    WAITER_PEER,     /* a call from another node to an id */
    WAITER_PID_CALL, /* a call from another node to a pid */
    WAITER_OPEN,     /* a call that the node answers itself, without a process */
};

/* Reports the outcome of a call to an upper layer, with the context and tags of its struct incoming_request. Runs on
 * any thread without a lock, possibly inside a handler, and must not block. result is borrowed. */
typedef void (*peer_done_fn)(void *context, const uint64_t tags[2], int error, const mesh_result *result);

enum {
    MESSAGE_INLINE = COPY_FEW_MAX,
    MESSAGE_CAST_INLINE = 2 * MESSAGE_INLINE,
    MESSAGE_CHAIN_MAX = 16,
    MESSAGE_SHORT_BYTES = 64
};

/* The kind of a MESSAGE_EXIT, stored in its code. */
enum {
    EXIT_PLAIN,
    EXIT_KILL,   /* cannot be trapped */
    EXIT_PARENT, /* from the supervisor: cannot be trapped either, but keeps its reason */
    EXIT_NORMAL, /* the reason is :normal: ignored unless trapped */
};

/* Stored in the code of a MESSAGE_CAST: decides whether a failure during a stop or a move counts as a loss. */
enum {
    CAST_PLAIN,
    CAST_FOLLOW_UP, /* a handler sent the cast while the capability was stopping; it may be in an endless loop */
    CAST_TOO_LATE,  /* the handler first ran after the stop or move began, so a failure counts as a lost cast */
};

/* A suspended call that led to the current call. The list of these detects a process that indirectly calls itself. */
struct chain_entry {
    uint64_t pid;  /* the pid of the waiting process, as an integer */
    uint64_t call; /* the call_number of that process's coroutine, which identifies the call */
};

/* An encoded term: inline in the message if small, otherwise in a reference-counted block. The body of a call, cast or
 * info may be a frame instead, and so may the reply to a frame with FRAME_TAG_CALL. */
struct payload {
    const uint8_t *data; /* NULL: nil */
    size_t len;
    struct block *block; /* owns `data`; NULL if `data` is inside the message, or constant */
};

/* The header of a MESSAGE_PACK, which holds several short casts or infos (pack.h). */
struct message_pack {
    uint16_t filled, taken;      /* bytes used by all entries, and by those that have been dequeued */
    uint16_t count;              /* entries that are still queued */
    uint8_t kind;                /* the message kind that all entries share */
    const struct class *counted; /* the class for whose capability the pack counts (backlog_count), or NULL */
};

struct message {
    /* A call touches only the first four cache lines, because its two sides are often on different cores. Line 1: */
    _Alignas(64) struct deferred item; /* must be first; `next` links mailboxes, inbound lists and caches */
    struct runtime *runtime;           /* constant. For the message of a stale mesh_from, use message_runtime instead */

    /* Written by the sender before the push, read by the receiver. */
    uint8_t kind;
    uint8_t waiter; /* enum message_waiter */
    uint8_t chain_count;
    union {
        uint8_t reply_lock;  /* for a deferred reply: the index of its lock in runtime->deferred_replies */
        uint8_t chunk_place; /* MESSAGE_SHORT: the message's index in its chunk (fanout.c) */
    };
    uint32_t class_index; /* the index of the receiver's class, under which statistics are counted */

    /* These flags are adjacent, so that one store clears them. */
    union {
        bool by_link; /* MESSAGE_EXIT: a link has caused the signal, which is ignored if the link was removed since */
        /* MESSAGE_CALL: the call takes one of the few places that a long mailbox reserves for calls
         * (route_admit_late). */
        bool is_late;
        bool is_bare; /* MESSAGE_CAST, MESSAGE_INFO, or a free message: see message_get_bare */
    };
    bool by_pid; /* the message was sent to a pid, so it is dropped rather than kept for the next activation */
    bool local;  /* both sides run on one worker, so refs needs no atomic read-modify-write */
    bool handed; /* WAITER_COROUTINE: the call was handed straight to the callee, past its mailbox. Home worker only */
    union {
        bool completing;  /* WAITER_DONE: the completion callback is queued or has run (call_async.c) */
        bool is_accepted; /* a cast or info whose sender can no longer be told of a refusal: see backlog.h */
    };
    union {
        bool timed_out;  /* WAITER_DONE: the deadline has passed */
        bool from_timer; /* MESSAGE_INFO: a timer has sent the message */
        bool is_of_step; /* MESSAGE_CAST by id: see call_cast_of_step */
    };
    union {
        bool answered;  /* WAITER_DONE, if timed_out: the reply has arrived before the callback ran */
        bool is_ahead;  /* WAITER_COROUTINE: no reply has come, and the caller waits for it later (call_all.h) */
        bool is_fanout; /* MESSAGE_INFO, MESSAGE_SHORT: the message is one of many copies (fanout.h) */
    };
    bool traced; /* `trace` is valid */

    _Atomic uint64_t ticket; /* odd while the call is open; a mesh_from carries the odd value */
    _Atomic uint32_t refs;
    union {
        _Atomic uint32_t thread;       /* WAITER_THREAD: the futex word on which the caller waits (call_thread.c) */
        _Atomic uint32_t is_abandoned; /* WAITER_COROUTINE: the caller was interrupted (deferred_reply.c) */
    };
    uint64_t pid; /* the pid, as an integer, of the target or of the process that took the call; 0: none */

    /* Line 2. The thread that closes the ticket writes reply and error, and the caller reads them. */
    union {
        struct payload body;
        struct message_pack pack;
    };
    struct payload reply;
    int16_t error;
    bool client; /* MESSAGE_CALL: the call is from a live client (client_hooks.h) */
    union {
        bool watched; /* for a client's call: client_hooks.on_reply must see the outcome */
        bool is_owed; /* the cast or info was accepted, so freeing it unhandled is a bug (message_set_owed) */
    };
    bool spare;           /* unused. With it, one store of eight bytes clears the fields from `error` to `once` */
    bool allowed;         /* the cluster layer has routed the message here, so even a paused process handles it */
    bool gated;           /* a durable process has handled the call, so the reply waits in `gate` for the save */
    uint8_t once;         /* enum message_once */
    uint64_t deadline_ns; /* 0: none */

    /* Lines 3 and 4. */
    union {
        struct {
            uint8_t inline_body[MESSAGE_INLINE];
            uint8_t inline_reply[MESSAGE_INLINE];
        };
        uint8_t inline_cast[MESSAGE_CAST_INLINE]; /* the body of a message from cast.h, which has no reply */
    };

    /* Fields that only one side or few messages use. */
    struct payload init_arg;
    /* The target's class in two cases, and otherwise NULL: it is absent, and the message holds a reference to it
     * (absent.h); or the message counts for its capability (backlog_count). */
    const struct class *class;
    struct block *term;  /* if the body is a frame: its term, once message_term has made it; otherwise NULL */
    struct worker *home; /* the worker on which the caller waits, or NULL */
    union {
        struct coroutine *coroutine; /* WAITER_COROUTINE: the caller while it waits, or NULL. Home worker only */
        struct state_pin *pin; /* WAITER_DONE: keeps the caller's state allocated until the callback has run, or NULL */
        struct mesh_queue *queue; /* for a completion (queue.h): the queue that receives it */
    };
    uint64_t since_ns; /* when the call was made, or when a queued timer began to wait (overtake.c) */
    union {
        mesh_done_fn done;                       /* WAITER_DONE, WAITER_PID_CALL */
        peer_done_fn peer_done;                  /* WAITER_PEER, WAITER_OPEN */
        const struct mesh_typed_method_ *method; /* for a completion of queue.h: see queue_call */
        uint64_t delay_ms;                       /* a timer or its tick: the delay or interval */
        /* For a cast with an inset (inset.h): the inset's offset in the body. `reply` has its content. */
        size_t inset_at;
    };
    void *done_context;
    union {
        struct {
            union {                  /* the member depends on the kind; `from` is used to copy or clear any of them */
                uint64_t from;       /* the sender's pid as an integer; 0: none */
                uint64_t event;      /* POSTS: an enum posts_event, or POSTS_COMPLETED plus an error */
                uint64_t transfer;   /* FETCH: the number of the transfer; 0 in a tick */
                uint64_t stream;     /* CLIENTS, for a gap or an unsent item: the stream's number */
                uint64_t joining_id; /* CLIENTS, for an outcome: the client that joins, or 0 */
                uint64_t idle_tick;  /* PASSIVATE: the process has timed out if idle since before this tick; 0: none */
            };
            union {                /* the member depends on the kind; `ref` is used to copy or clear any of them */
                uint64_t ref;      /* a monitor's reference */
                uint64_t code;     /* EXIT, CAST, CLIENTS, RETRY_RELEASE, RELOAD: a constant of that kind */
                uint64_t subject;  /* ANSWER, POSTS, FETCH: identifies the key, the post or queue, or the fetch */
                uint64_t last_use; /* PASSIVATE: the process's last_use when it was found idle */
                /* RELEASE: until this time, messages to the pid may overtake the request; 0 until the first does. */
                uint64_t last_pass_ns;
                uint64_t serial; /* a timer and its ticks: a number that orders timers by age (reload.h) */
            };
        };
        uint64_t tags[2]; /* WAITER_PEER, WAITER_OPEN: passed to peer_done */
    };
    struct chain_entry *chain; /* the calls that led here: chain_count entries, at &first or in a buffer */
    union {
        struct chain_entry first; /* an asynchronous call has no chain */
        struct deferred arm;      /* WAITER_DONE: queued by a plain thread, so that the home worker sets `deadline` */
    };
    struct deadline deadline;  /* the entry in w->deadlines (WAITER_DONE) or in a timer wheel (a timer) */
    struct message *list_next; /* links unreleased results, completions and free batches */

    struct gate *gate;  /* if `gated`: the queue in which the reply waits until its step is saved (gate.h) */
    uint64_t gate_step; /* the number of the durable step that handled the call */

    /* For a deferred reply; guarded by runtime->deferred_replies[reply_lock]. */
    struct actor *replier; /* the process that owes the reply and has it in its list, or NULL */
    struct message *reply_prev, *reply_next;

    uint32_t charged_bytes; /* the bytes of the body that count against the bound of backlog.h */
    union {
        bool finished;   /* WAITER_DONE, if timed_out: the callback has run, but the reply has not arrived yet */
        bool interrupts; /* MESSAGE_EXIT: the signal has interrupted the receiver by setting ACTOR_ENDING */
    };
    union {
        bool is_far;       /* for a timer: it is in its worker's coarse wheel, far_timers */
        bool is_temporary; /* for a call with a key: its reply is a refusal with a temporary status (ticket.h) */
    };
    /* For a call with a key: mesh_commit has used up the key. Only the process's owner accesses this flag. */
    bool has_committed;
    bool may_repeat : 1;  /* for a call in a list of deferred replies: it is repeatable (deferred_reply.h) */
    bool is_chained : 1;  /* for a timer: its handler may have to set the next timer (timers_note_chain) */
    bool is_of_start : 1; /* for a chained timer: init or restore has set the first timer of its chain */
    bool is_own : 1;      /* for a timer: its receiver has set it. This and the next three are for overtake.h */
    bool yields : 1;      /* for a timer with is_own: it overtakes no message, unless a later timer does */
    bool is_oldest : 1;   /* for a timer with is_own: it is the one that has set ACTOR_HAS_TIMERS */
    bool is_of_batch : 1; /* for a fired timer: it counts in its process's batch */

    /* The trace context of a call or a cast (tracing.h). Valid only if `traced` is set. */
    uint64_t traced_ns; /* when the message began to wait on this node */
    mesh_trace trace;

    /* How the message counts against the capability of `class` (backlog.h). Valid only if `class` is set and not
     * absent. */
    bool is_counted_timer;
    uint32_t counted_bytes;
};

/* Whether m's kind has a trait. With a constant trait, this compiles to one test against a constant mask. */
static ON_PATH bool message_has_trait(const struct message *m, enum message_trait trait)
{
    uint32_t kinds = 0;
#define MESSAGE(name, traits) kinds |= (trait & (traits)) != 0 ? UINT32_C(1) << MESSAGE_##name : 0;
#include "actor/runtime/message/kinds.def"
    return (kinds >> m->kind & 1) != 0;
}

/* Whether m is a request to an id, which the cluster layer can route to whichever node has the process. */
static inline bool message_is_routable(const struct message *m)
{
    return message_has_trait(m, IS_REQUEST) && !m->by_pid;
}

/* Whether m is a post. The kind is tested first, because a short message (fanout.h) has no field `once`. */
static inline bool message_is_post(const struct message *m)
{
    return m->kind == MESSAGE_CALL && m->once == MESSAGE_ONCE_POST;
}

/* Whether m is a cast or an info that may exceed max_mailbox. The kind is tested first, because of the union. */
static inline bool message_is_accepted(const struct message *m)
{
    return (m->kind == MESSAGE_CAST || m->kind == MESSAGE_INFO || m->kind == MESSAGE_SHORT) && m->is_accepted;
}

/* Whether m is the message of a timer that user code has set. */
static inline bool message_is_timer(const struct message *m)
{
    return m->kind == MESSAGE_INFO && m->from_timer;
}

/* Whether m holds a reference to a payload block or a class, which freeing m must release. */
static ON_PATH bool message_has_references(const struct message *m)
{
    return ((uintptr_t)m->body.block | (uintptr_t)m->init_arg.block | (uintptr_t)m->reply.block | (uintptr_t)m->class |
            (uintptr_t)m->term) != 0;
}

/* Returns a cleared message with one reference, or NULL without memory. cache: the running worker's, or NULL. */
struct message *message_get(struct message_pool *pool, struct message_cache *cache);

/* Like message_get, for a *bare* message: a cast or info of which only `kind`, `class_index`, `by_pid`, `pid` and a
 * body are set. Its sender must set all five. It stays bare when message_put_bare frees it, so it need not be
 * cleared for the next such use, and touches three cache lines instead of six. */
struct message *message_get_bare(struct message_pool *pool, struct message_cache *cache);

/* Frees a message that is bare. Worker's thread only. */
void message_put_bare(struct message_pool *pool, struct message_cache *cache, struct message *m);

static ON_PATH bool message_has_inset(const struct message *m)
{
    return __builtin_expect(m->kind == MESSAGE_CAST && m->reply.data != NULL, 0);
}

/* Ends the bare state of m, and fills its inset. Call it before a message from a mailbox is changed in any other way,
 * or passed to code that may change it or read its frame. */
static ON_PATH void message_end_bare(struct message *m)
{
    if (m->kind == MESSAGE_CAST || m->kind == MESSAGE_INFO)
        m->is_bare = false;
    if (message_has_inset(m))
        inset_fill(m);
}

/* Frees a message and releases its payloads. cache: the running worker's, or NULL. */
void message_put(struct message_pool *pool, struct message_cache *cache, struct message *m);

/* Drops a reference; the last one frees the message. w: the running worker or NULL. */
void message_unref(struct runtime *rt, struct worker *w, struct message *m);

/* Marks a cast or an info as accepted (true), or as handled, forwarded or discarded (false). To catch silent losses,
 * message_put asserts in checked builds that the mark is clear. */
static inline void message_set_owed(struct message *m, bool is_owed)
{
    if (CHECKED_BUILD && (m->kind == MESSAGE_CAST || m->kind == MESSAGE_INFO) && m->once != MESSAGE_ONCE_POST)
        m->is_owed = is_owed;
}

/* Drops a reference to a message that was forwarded or discarded, and first clears the mark of message_set_owed. */
static inline void message_finish(struct runtime *rt, struct worker *w, struct message *m)
{
    message_set_owed(m, false);
    message_unref(rt, w, m);
}

/* Copy a term into p. payload_set uses `space` for up to MESSAGE_INLINE bytes, and otherwise calls payload_set_slow,
 * which uses a block. After MESH_ENOMEM, p is nil. */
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

/* Like payload_set_slow. If the term is the content of `holder`, which may be NULL, p may take over that buf's memory
 * instead of copying it, and leave it empty. */
int payload_take_slow(struct payload *p, mesh_term term, mesh_buf *holder);

static ON_PATH int payload_take(struct payload *p, uint8_t *space, mesh_term term, mesh_buf *holder)
{
    return term.len > MESSAGE_INLINE ? payload_take_slow(p, term, holder) : payload_set(p, space, term);
}

/* Like payload_set, for a term of 1 to MESSAGE_INLINE bytes and a payload that has no block. */
static ON_PATH void payload_set_short(struct payload *p, uint8_t *space, mesh_bytes term)
{
    p->data = space;
    p->len = term.len;
    copy_few(space, term.data, term.len);
}

/* Returns the payload as it is, a term or a frame, for code that passes it on or understands both. */
static ON_PATH mesh_term payload_value(const struct payload *p)
{
    if (p->data == NULL)
        return term_nil();
    return (mesh_term){.data = p->data, .len = p->len, .owner = MESH_TERM_SOUND};
}

/* Returns a payload that cannot be a frame. The term lives as long as the message. */
static inline mesh_term payload_term(const struct payload *p)
{
    assert(!CHECKED_BUILD || !frame_is(payload_value(p)));
    return payload_value(p);
}

/* If the body is a frame, makes its term once, and leaves the frame as it is. Returns false without memory. Only the
 * thread that has the message may call this. */
bool message_make_term(struct message *m);

/* Returns the body as a term, which lives as long as the message. message_term_slow aborts if message_make_term fails,
 * so a caller that can report an error calls that first. */
mesh_term message_term_slow(const struct message *m);

static inline mesh_term message_term(const struct message *m)
{
    return frame_is(payload_value(&m->body)) ? message_term_slow(m) : payload_value(&m->body);
}

/* Whether an address is in the body, its inset's content or its term, or at their end, as that of an empty binary may
 * be. */
bool message_body_contains(const struct message *m, const void *address);

/* Returns the encoded bytes, which may be empty for nil. */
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

/* Requests and envelopes pack m->once and m->client into one `once` value. These two functions convert it. */
static inline void message_set_once(struct message *m, uint32_t once)
{
    m->once = (uint8_t)(once & ~(uint32_t)MESSAGE_FROM_CLIENT);
    m->client = (once & MESSAGE_FROM_CLIENT) != 0;
}

static inline uint8_t message_once_of(const struct message *m)
{
    return (uint8_t)((m->once != MESSAGE_ONCE_RETRIED ? m->once : 0) | (m->client ? MESSAGE_FROM_CLIENT : 0));
}

/* Returns the deadline that nested calls inherit from m, or 0. A live client's call passes on no deadline, because the
 * client could then make nested calls fail halfway, with a short timeout or by filling the mailbox. A post passes on
 * none either, because it is handled even if it is late. */
static inline uint64_t message_inherited_deadline_ns(const struct message *m)
{
    return m->kind == MESSAGE_CALL && !m->client && m->once != MESSAGE_ONCE_POST ? m->deadline_ns : 0;
}

static inline struct message *message_of_item(struct deferred *p)
{
    return (struct message *)p;
}

#endif
