/* A transfer is one attempt of a fetch. It is shared between the process that owns it and the node's HTTP engine.
 *
 * A transfer waits in the *lane* of its service (lanes.h) until the lane has room. The engine's thread then only
 * appends the response to a buffer, and notifies the process with a MESSAGE_FETCH. At most one such message is queued
 * for a transfer, so no mailbox refuses it, and a full buffer pauses the transfer. The process splits the bytes into
 * events.
 *
 * The node has a memory budget for responses, which count from their first byte until they are handled. While the
 * budget is exceeded, a transfer does not start if its process has unhandled responses. It returns to the process
 * instead, which submits it again after it has handled them. A response or an event that is arriving then pauses at
 * TRANSFER_SMALL_BYTES, unless it gets an *overdraft*: room for its whole max_body, so that some always finish.
 * Services and absolute URLs have separate overdrafts, so that a stranger's server cannot delay a service. */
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
    TRANSFER_ORIGIN_MAX = 32,     /* the limit on open transfers to one origin of absolute URLs */
    TRANSFER_UNTRUSTED_MAX = 512, /* the limit on open transfers to all absolute URLs together */
    /* The limit on the bytes of a lane's claims and, separately, of its unsaved transfers. The shared lane allows four
     * times as much. */
    TRANSFER_LANE_BYTES = 64 << 20,
    /* The node's budget for responses. Overdrafts may add up to half as much again. */
    TRANSFER_RESPONSE_BYTES = 128 << 20,
    TRANSFER_SMALL_BYTES = 32 << 10, /* A response or an event below this size never waits for the budget. */
    /* After this time a transfer's own_headers may have expired, so it is not sent and its attempt does not count. */
    TRANSFER_HEADERS_MS = 60000,
    TRANSFER_FAILING_MAX = 16, /* The number of servers whose errors are remembered. A new one replaces the oldest. */
    TRANSFER_BUFFER_BYTES = 8 << 10, /* A stream pauses when this many of its bytes are unread. */
};

/* The interface of the HTTP engine, with the contracts of web_engine.h. The test kit supplies its own engine. */
struct transfer_engine {
    void (*start)(void *context, struct web_transfer *t);
    void (*cancel)(void *context, struct web_transfer *t);
    void (*resume)(void *context, struct web_transfer *t);
    void (*destroy)(void *context);
    void *context;
};

/* A server whose attempts have failed recently: see report.h. */
struct fetch_server {
    const struct class *class; /* the class of the last process whose attempt has failed */
    char name[SERVICES_LANE_SIZE], why[256];
    uint32_t attempts, errors; /* counted since the first error; both are halved from time to time */
    uint32_t streak;           /* errors since the last success */
    uint64_t failed_ns;
};

/* The transfers of one node. */
struct fetches {
    struct runtime *runtime;
    struct services *services;
    size_t lane_bytes;    /* TRANSFER_LANE_BYTES, except in tests */
    size_t response_max;  /* the budget for responses; at most TRANSFER_RESPONSE_BYTES */
    uint32_t process_max; /* FETCHES_MAX, except in tests */
    uint32_t waiters_max; /* WAITERS_MAX, except in tests */
    struct log_limit log_retry, log_failed, log_held, log_dropped; /* rate limits for the log messages of report.c */

    pthread_mutex_t servers_lock; /* guards `servers`; no other lock is taken while it is held */
    struct fetch_server servers[TRANSFER_FAILING_MAX];
    _Atomic uint64_t servers_until_ns; /* no server is reported after this time; accessed with relaxed order */

    pthread_mutex_t engine_lock; /* serializes the creation of the engine */
    struct transfer_engine engine;
    _Atomic bool has_engine; /* set with release order once `engine` is complete, which then stays constant */

    /* Guards the fields below and the shared fields of transfers. It is taken before the engine's own lock. */
    pthread_mutex_t lock;
    struct hash_table lanes, waiters;
    /* The waiters that have got a place (waiters.h): in `offers` until their process is woken, and then in `woken`. */
    struct list offers, woken;
    struct alarm alarm;     /* wakes the processes in `offers`, and ends the lapsed offers in `woken` */
    uint64_t open, waiting; /* the numbers of open and of queued transfers; `waiting` includes the rows of waiters */
    size_t response_bytes;
    uint64_t overdrafts[2]; /* the bytes granted as overdrafts: [0] to services, [1] to absolute URLs */
    struct list starved;    /* the transfers that are paused for the budget, oldest first */
};

enum transfer_stage {
    TRANSFER_NEW,       /* the transfer is not submitted yet */
    TRANSFER_SUBMITTED, /* the transfer waits in a lane, or has its places and is about to be started */
    TRANSFER_RETURNED,  /* the transfer went back to its process, because the budget for responses is exceeded */
    TRANSFER_OPEN,      /* the engine is running it */
    TRANSFER_CLOSED,
};

struct transfer_bytes {
    uint8_t *data;
    size_t len, capacity;
};

struct transfer {
    struct pending_output output; /* used by transfer_await_save; must be the first member */
    _Atomic uint32_t refs;        /* held by the process, by `output`, and by the lanes or the engine */

    /* These fields are constant. */
    struct fetches *fetches;
    /* Identifies the transfer. A MESSAGE_FETCH has this number in its field `transfer`, and hashed.hash in
     * `subject`. */
    uint64_t number;
    mesh_bytes name;
    struct fetch_record record; /* record.attempts is the number of this attempt */
    size_t bytes;               /* the size that is charged to the transfer's lanes */
    bool is_saved;              /* the process is durable */
    /* The trace context that is sent to the server; all zero if there is none. Like has_span, it is set before the
     * transfer is submitted. */
    mesh_trace trace;
    bool has_span;
    /* The headers after mesh_attempt_header has changed them. Unless this term is empty, it replaces the record's
     * headers. The transfer owns it, and it too is set before the transfer is submitted. */
    mesh_term own_headers;
    uint64_t headers_ms; /* when own_headers was last set */

    /* Only the owner of the process uses these fields. */
    struct hash_node hashed; /* the node in the process's table of transfers by name */
    struct list unsubmitted; /* links the transfer of a non-durable process until it is submitted, at start_ns */
    uint64_t start_ns;
    /* In a non-durable process, the `number` of the first transfer of this name, which its retries and replacements
     * inherit. */
    uint64_t step;
    bool is_announced;  /* the process has received the :fetch_started message */
    bool has_skipped;   /* the process's handler has refused an event of the stream */
    bool ends_in_error; /* the last event with content is named "error" */
    struct web_stream *stream;
    struct transfer_bytes taken; /* the bytes that the process has taken from `received` */
    mesh_bytes unread;           /* the part of `taken` that is not yet split into events */
    /* When the result counts as lost. It is 0 until a save of the result has failed with a permanent error. */
    uint64_t give_up_ms;

    /* fetches->lock guards these fields. Once has_result is set, the result's fields are constant. */
    uint64_t process;      /* the number of the owning process's pid; 0 between two activations */
    uint32_t *responses;   /* points to that activation's count of unhandled responses, or is NULL */
    size_t response_bytes; /* the bytes that are charged to the node's budget for responses */
    size_t partial_bytes;  /* the size of the incomplete event in `stream` */
    struct list starved;   /* the link in fetches->starved */
    bool has_overdraft;
    enum transfer_stage stage;
    /* The tickets for the two pools. Both have the same constant lane, and share one reference to it. */
    struct lanes_ticket open, claim;
    bool is_sent;      /* the request was given to the engine */
    bool is_stream;    /* the head has arrived, and the body is delivered as events */
    bool is_unhandled; /* the response is counted in *responses */
    bool awaits_save, is_paused, has_news, has_result;
    struct message *message;                  /* the message for the next notification; NULL while the process has it */
    uint64_t submitted_ns, sent_ns, ended_ns; /* Unix times */
    struct fetch_result result;
    struct transfer_bytes headers, received;
    char *detail; /* an owned copy of result.detail, if that text is not a constant */

    /* These fields belong to the thread that starts the transfer, and then to the engine. */
    struct web_transfer web;
    struct services_prepared prepared;

    uint8_t encoded[]; /* the bytes of the name, followed by the encoded record */
};

/* Validates a request against the node's services, and starts the engine if necessary, which takes milliseconds. So
 * call it as user code. Errors, which fill why: those of services_check, and MESH_ESYSTEM. */
int transfer_check(struct fetches *fetches, const struct fetch_record *record, struct services_lane *lane,
                   mesh_reason *why);

enum transfer_kind {
    TRANSFER_FIRST, /* the first attempt of a process that is not durable */
    TRANSFER_RETRY, /* a later attempt, which replaces a transfer that is still charged to the lane */
    TRANSFER_SAVED, /* an attempt of a durable process, which has been offered a place for it (waiters.h) */
};

/* Creates a transfer with one reference, and a copy of the record. Errors: MESH_ELIMIT (the lane is too full for a
 * TRANSFER_FIRST), MESH_ETOOBIG, MESH_ENOMEM. */
int transfer_create(struct fetches *fetches, const struct services_lane *lane, uint64_t process, mesh_bytes name,
                    const struct fetch_record *record, enum transfer_kind kind, struct transfer **transfer);

/* Sets a header of a transfer that is not submitted, in place of any other of that name. Errors: MESH_EBADHEADER, which
 * fills why, and MESH_ENOMEM. */
int transfer_set_header(struct transfer *t, mesh_bytes name, mesh_bytes value, mesh_reason *why);

/* Returns the transfer's record in its stored form. */
mesh_bytes transfer_encoded_record(const struct transfer *t);

/* The next five functions are thread-safe. `w` is the running worker, or NULL. */
void transfer_hold(struct transfer *t);
void transfer_release(struct transfer *t);

/* Sends the request when its lanes have room, unless the transfer already has a result. */
void transfer_submit(struct transfer *t, struct worker *w);

/* Withholds all news of the transfer from its process until the running step is saved. The transfer is then submitted,
 * or its process notified if it has a result. If the step is discarded, the transfer is interrupted. */
void transfer_await_save(struct transfer *t, struct gate *g);

/* Sends the process a MESSAGE_FETCH, unless one is queued. */
void transfer_notify(struct transfer *t, struct worker *w);

/* Ends a transfer with FETCH_INTERRUPTED, and drops its unread events. A complete response without such events is kept.
 * With if_unsent, a transfer that was already sent is left alone. Returns whether the transfer was sent. The caller
 * must own the process, and must then notify it or remove the transfer. */
bool transfer_interrupt(struct transfer *t, bool if_unsent);

/* Makes *responses the counter of the transfer's unhandled response, and moves the count there from the previous
 * counter. Only the owner of the process may call it. */
void transfer_count_in(struct transfer *t, uint32_t *responses);

/* Interrupts and releases a transfer that has no process. NULL is allowed. */
void transfer_abandon(struct transfer *t);

/* Passes a transfer to another activation, which may fail with MESH_ENOMEM. If `process` is 0, the transfer is left
 * without an activation. Only the owner of the process may call it. */
int transfer_set_process(struct transfer *t, uint64_t process);

enum transfer_news { TRANSFER_NOTHING, TRANSFER_UNSAVED, TRANSFER_STARTED, TRANSFER_EVENT, TRANSFER_ENDED };

/* Returns what has happened next to a transfer, when its process handles a MESSAGE_FETCH. *event is valid until
 * transfer_continue. After TRANSFER_ENDED, `result` and `is_sent` may be read without the lock. Only the owner of the
 * process may call it. */
enum transfer_news transfer_poll(struct transfer *t, struct web_event *event);

/* Returns the handled MESSAGE_FETCH to the transfer, which takes over a reference to it, and sends it again when there
 * is more news. */
void transfer_continue(struct transfer *t, struct worker *w, struct message *m);

#endif
