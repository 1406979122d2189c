/* Transfers: the attempts of fetches, between the processes that own them and the node's HTTP engine.
 *
 * A transfer waits in the *lane* of its service (lanes.h) until that has room. The engine's thread then only appends
 * the response to a buffer, and notifies the process with a MESSAGE_FETCH. At most one such message is queued for a
 * transfer, so no mailbox refuses it, and a full buffer pauses the transfer. The process splits the bytes into events.
 *
 * Responses have a budget for the node, from their first byte until they are handled. Beyond it, a transfer does not
 * start while its process has an unhandled response. It returns to the process instead, which submits it again after it
 * has handled those. A response or an event that is arriving then pauses at TRANSFER_SMALL_BYTES, unless it gets an
 * *overdraft*: room for its whole max_body, so that some always finish. Services and absolute URLs have separate
 * overdrafts, so that a stranger's server cannot delay a service. */
#ifndef ACTOR_FETCH_TRANSFER_H
#define ACTOR_FETCH_TRANSFER_H

#include <pthread.h>
#include <stdatomic.h>

#include <mesh/stats.h>

#include "actor/durable/delivery/fetch_record.h"
#include "actor/durable/gate.h"
#include "actor/fetch/lanes.h"
#include "actor/runtime/scheduler/alarm.h"
#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "base/util/log/log.h"
#include "base/web/web_stream.h"

struct class;
struct runtime;
struct worker;

enum {
    TRANSFER_ORIGIN_MAX = 32,       /* open transfers to one origin of absolute URLs */
    TRANSFER_UNTRUSTED_MAX = 512,   /* … and to all of them */
    TRANSFER_LANE_BYTES = 64 << 20, /* of a lane's claims, and of its other transfers; 4 times that in the shared one */
    TRANSFER_RESPONSE_BYTES = 128 << 20, /* of the node's responses; its overdrafts add up to half of that */
    TRANSFER_SMALL_BYTES = 32 << 10,     /* of a response or an event, which never waits for the budget */
    TRANSFER_HEADERS_MS = 60000,         /* after which own_headers may have expired, and the attempt is given back */
    TRANSFER_FAILING_MAX = 16,           /* servers whose errors are remembered; the oldest is replaced */
    TRANSFER_BUFFER_BYTES = 8 << 10,     /* unread bytes at which a stream pauses */
};

/* Has the contracts of web_engine.h. The test kit replaces the engine. */
struct transfer_engine {
    void (*start)(void *context, struct web_transfer *t);
    void (*cancel)(void *context, struct web_transfer *t);
    void (*resume)(void *context, struct web_transfer *t);
    void (*destroy)(void *context);
    void *context;
};

/* A server whose attempts have failed recently: see report.h. */
struct fetch_server {
    const struct class *class; /* of the last process whose attempt has failed */
    char name[SERVICES_LANE_SIZE], why[256];
    uint32_t attempts, errors; /* since the first error; both are halved from time to time */
    uint32_t streak;           /* errors since the last success */
    uint64_t failed_ns;
};

/* The transfers of one node. */
struct fetches {
    struct runtime *runtime;
    struct services *services;
    size_t lane_bytes;                                             /* TRANSFER_LANE_BYTES, except in tests */
    size_t response_max;                                           /* at most TRANSFER_RESPONSE_BYTES */
    uint32_t process_max;                                          /* FETCHES_MAX, likewise */
    uint32_t waiters_max;                                          /* WAITERS_MAX, likewise */
    struct log_limit log_retry, log_failed, log_held, log_dropped; /* report.c */

    pthread_mutex_t servers_lock; /* a leaf; guards `servers` */
    struct fetch_server servers[TRANSFER_FAILING_MAX];
    _Atomic uint64_t servers_until_ns; /* relaxed; no entry is reported after this time */

    pthread_mutex_t engine_lock; /* serializes the creation of the engine */
    struct transfer_engine engine;
    _Atomic bool has_engine; /* release and acquire: `engine` is complete, and constant */

    pthread_mutex_t lock; /* guards the rest, and the shared fields of transfers. Taken before the engine's lock */
    struct hash_table lanes, waiters;
    struct list offers, woken; /* the waiters that have a place: before and after their wake-up */
    struct alarm alarm;        /* for both */
    uint64_t open, waiting;    /* transfers; the rows of waiters count as waiting too */
    size_t response_bytes;
    uint64_t overdrafts[2]; /* their bytes, for services and for absolute URLs */
    struct list starved;    /* the transfers that are paused for the budget, oldest first */
};

enum transfer_stage {
    TRANSFER_NEW,       /* not submitted */
    TRANSFER_SUBMITTED, /* in the queue of a lane; or it has its places, and some thread is about to start it */
    TRANSFER_RETURNED,  /* to its process, because of the budget for responses */
    TRANSFER_OPEN,      /* the engine has it */
    TRANSFER_CLOSED,
};

struct transfer_bytes {
    uint8_t *data;
    size_t len, capacity;
};

struct transfer {
    struct pending_output output; /* first; for transfer_await_save */
    _Atomic uint32_t refs;        /* the process, `output`, and the lanes with the engine */

    /* Constant. */
    struct fetches *fetches;
    uint64_t number; /* a MESSAGE_FETCH has it in `transfer`, and hashed.hash in `subject` */
    mesh_bytes name;
    struct fetch_record record; /* its `attempts` is the number of this one */
    size_t bytes;               /* charged to its lanes */
    bool is_saved;              /* its process is durable */
    mesh_trace trace;           /* for the server; all zero: none. Set before it is submitted, like has_span */
    bool has_span;
    mesh_term own_headers; /* owned, and set likewise; they replace those of the record unless they are empty */
    uint64_t headers_ms;   /* when they were set */

    /* Owner only. */
    struct hash_node hashed; /* by name, in its process */
    struct list unsubmitted; /* a process that is not durable submits it at start_ns */
    uint64_t start_ns;
    uint64_t step;      /* if its process is not durable: the `number` of the first transfer of its name */
    bool is_announced;  /* the process has had its start message */
    bool has_skipped;   /* its handler has refused an event */
    bool ends_in_error; /* the last event with content is named "error" */
    struct web_stream *stream;
    struct transfer_bytes taken; /* from `received` */
    mesh_bytes unread;           /* the rest of `taken` */
    uint64_t give_up_ms;         /* 0 until a save of its result has had a permanent error */

    /* Under fetches->lock. Once has_result is set, the result's fields are constant. */
    uint64_t process;      /* the number of its pid; 0 between two activations */
    uint32_t *responses;   /* of that activation: the count of those that it has yet to handle; or NULL */
    size_t response_bytes; /* charged to the node */
    size_t partial_bytes;  /* of the incomplete event in `stream` */
    struct list starved;   /* in fetches->starved */
    bool has_overdraft;
    enum transfer_stage stage;
    struct lanes_ticket open, claim; /* with one constant lane, and one reference to it */
    bool is_sent;                    /* it was given to the engine */
    bool is_stream;                  /* the head has arrived, and the body is delivered as events */
    bool is_unhandled;               /* it counts in *responses */
    bool awaits_save, is_paused, has_news, has_result;
    struct message *message;                  /* for the next notification; NULL while the process has it */
    uint64_t submitted_ns, sent_ns, ended_ns; /* Unix times */
    struct fetch_result result;
    struct transfer_bytes headers, received;
    char *detail; /* owned; the result's detail if that is no constant */

    /* Of the thread that starts it, and then of the engine. */
    struct web_transfer web;
    struct services_prepared prepared;

    uint8_t encoded[]; /* the name and the record */
};

/* Validates a request against the node's services, and starts the engine if necessary, which takes milliseconds. So
 * call it as user code. Errors, which fill why: those of services_check, and MESH_ESYSTEM. */
int transfer_check(struct fetches *fetches, const struct fetch_record *record, struct services_lane *lane,
                   mesh_reason *why);

enum transfer_kind {
    TRANSFER_FIRST, /* the first attempt of a process that is not durable */
    TRANSFER_RETRY, /* it replaces one that is still charged */
    TRANSFER_SAVED, /* of a durable process, which has an offer for it (waiters.h) */
};

/* Creates a transfer with one reference, and a copy of the record. Errors: MESH_ELIMIT (the lane is too full for a
 * TRANSFER_FIRST), MESH_ETOOBIG, MESH_ENOMEM. */
int transfer_create(struct fetches *fetches, const struct services_lane *lane, uint64_t process, mesh_bytes name,
                    const struct fetch_record *record, enum transfer_kind kind, struct transfer **transfer);

/* Sets a header of a transfer that is not submitted, in place of any other of that name. Errors: MESH_EBADHEADER, which
 * fills why, and MESH_ENOMEM. */
int transfer_set_header(struct transfer *t, mesh_bytes name, mesh_bytes value, mesh_reason *why);

/* The stored form of its record. */
mesh_bytes transfer_encoded_record(const struct transfer *t);

/* The next five are thread-safe. w: the running worker or NULL. */
void transfer_hold(struct transfer *t);
void transfer_release(struct transfer *t);

/* Sends the request when its lanes have room, unless it has a result. */
void transfer_submit(struct transfer *t, struct worker *w);

/* Withholds all news until the running step is saved. The transfer is then submitted, or its process notified if it has
 * a result. If the step is discarded, the transfer is interrupted. */
void transfer_await_save(struct transfer *t, struct gate *g);

/* Sends the process a MESSAGE_FETCH, unless one is queued. */
void transfer_notify(struct transfer *t, struct worker *w);

/* Ends a transfer with FETCH_INTERRUPTED, and drops its unread events. A complete response without such events stays.
 * if_unsent: does nothing to one that was sent. Returns whether it was sent. The caller must notify or remove it. Owner
 * only. */
bool transfer_interrupt(struct transfer *t, bool if_unsent);

/* Sets t->responses, and moves its count there. Owner only. */
void transfer_count_in(struct transfer *t, uint32_t *responses);

/* Interrupts and releases a transfer that has no process. NULL is allowed. */
void transfer_abandon(struct transfer *t);

/* Passes a transfer to another activation, which may fail with MESH_ENOMEM, or with 0 to none. Owner only. */
int transfer_set_process(struct transfer *t, uint64_t process);

enum transfer_news { TRANSFER_NOTHING, TRANSFER_UNSAVED, TRANSFER_STARTED, TRANSFER_EVENT, TRANSFER_ENDED };

/* Takes the next news, for a MESSAGE_FETCH. *event is valid until transfer_continue. After TRANSFER_ENDED, `result` and
 * `is_sent` may be read without the lock. Owner only. */
enum transfer_news transfer_poll(struct transfer *t, struct web_event *event);

/* Takes a reference to that message when it is handled, and sends it again when there is more. */
void transfer_continue(struct transfer *t, struct worker *w, struct message *m);

#endif
