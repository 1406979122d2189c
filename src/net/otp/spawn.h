/* Server for remote function calls. A BEAM's rpc and erpc call a function by spawning a process on the target node:
 *
 *    peer    29 {ReqId, From, Leader, {erpc, execute_call, 4}, [monitor]}   [Res, M, F, Args]
 *    here    31 {ReqId, From, Flags, Pid}                                   always first, and immediately
 *            28 {Pid, From, ReqId}                                          exit reason {Res, return, Value}
 *
 * Failures are {Res, throw | exit, Term}, {Res, error, Reason, Stack} and {Res, error, {erpc, Reason}}. A cast is
 * {erpc, execute_cast, 3} without a monitor. The older protocol sends {call | block_call, M, F, Args, Leader} to the
 * process rex, which replies with the value or {badrpc, {'EXIT', Reason}}. A function can also be spawned directly
 * (Node.spawn); its process exits with the reason normal or with the error.
 *
 * Only the functions in two tables can be called; all others fail with undef. The pids stand for calls, not real
 * processes. A call with a deferred outcome is saved until it completes, the caller demonitors it or its node
 * disconnects.
 *
 * An ordinary function runs under the services' lock, must not reenter them, and completes a deferred call with
 * spawn_answer. An unlocked function may run on any thread, concurrently. It completes a deferred call through the
 * call's requester, possibly before it returns.
 *
 * Owned and driven by struct system (system.h). See service.h for threading and actions. */
#ifndef NET_OTP_SPAWN_H
#define NET_OTP_SPAWN_H

#include "net/otp/service.h"
#include "net/otp/spawn_table.h"

#define SPAWN_PER_PEER_MAX 4096 /* deferred calls per peer; more fail with system_limit */

enum spawn_outcome {
    SPAWN_RETURN, /* result: the value */
    SPAWN_THROW,  /* result: the term */
    SPAWN_EXIT,   /* result: the reason */
    SPAWN_ERROR,  /* result: the reason; the stack trace shows the called function */
    SPAWN_UNDEF,  /* no result: the function does not exist */
    SPAWN_LATER,  /* no result: the outcome is deferred */
};

/* The owner of calls with deferred outcomes. */
struct spawn_requester {
    /* Completes a call. Call once, from any thread, with no lock held; result need only be valid during the call. head,
     * usually empty, is a prefix that forms one term with result, which avoids copying a large trailing value. */
    void (*answer)(struct spawn_requester *requester, uint64_t token, enum spawn_outcome outcome, mesh_bytes head,
                   mesh_term result);
    /* Sets a deadline at which the call exits with {timeout, {M, F, Arity}}; a later outcome is discarded. Only the
     * called function may use this, before it returns. NULL if the caller handles timeouts. */
    void (*limit)(struct spawn_requester *requester, uint64_t token, uint64_t due_ns);
    /* Whether the call is a cast, or its caller may still wait. Takes only leaf locks. NULL if unknown. */
    bool (*is_awaited)(struct spawn_requester *requester, uint64_t token);
    uint32_t max_calls;       /* maximum number of pending calls */
    _Atomic uint32_t durable; /* pending calls to durable processes, which have a separate quota */
};

struct worker;

/* A call as passed to its function. The views are valid until the function returns. */
struct spawn_call {
    mesh_bytes peer;
    mesh_bytes module; /* the text of an atom, like `function` */
    mesh_bytes function;
    mesh_term args; /* a proper list, possibly encoded as STRING_EXT */
    uint32_t arity;
    uint64_t token; /* identifies a deferred call; 0 only in casts to unlocked functions */
    mesh_term from; /* the caller's pid; not set for unlocked functions */

    /* For unlocked functions only. */
    struct spawn_requester *requester; /* receives a deferred outcome */
    struct worker *worker;             /* the current worker, already entered; NULL on other threads */
};

struct spawn_function {
    const char *module;
    const char *function;
    uint32_t arity;
    /* Writes one term into the empty result buffer. Must not reenter the services. */
    enum spawn_outcome (*run)(void *context, const struct spawn_call *call, mesh_buf *result);
    void *context;
};

struct spawn_job;  /* a deferred call */
struct spawn_peer; /* a peer with deferred calls */

struct spawn {
    const struct service *service;
    struct spawn_table table;            /* functions that run under the services' lock */
    struct spawn_table *unlocked_table;  /* unlocked functions, or NULL */
    uint64_t (*next_pid)(void *context); /* returns a fresh local pid number */
    /* Arranges for an unlocked function to run outside the lock. Returns like its run callback. NULL if there are
     * none. */
    enum spawn_outcome (*defer)(void *context, const struct spawn_function *function, const struct spawn_call *call,
                                mesh_buf *result);
    void *context;
    struct spawn_peer *peers;
    struct spawn_job **jobs; /* indexed by the low half of the token; NULL if unused */
    uint32_t cap;
    uint32_t free; /* first index that may be unused */
    uint32_t last; /* high half of the last token */
};

/* Starts with an empty table; fill it with spawn_table_add. The arguments are borrowed and must outlive spawn. */
void spawn_init(struct spawn *spawn, const struct service *service, struct spawn_table *unlocked_table,
                uint64_t (*next_pid)(void *context), void *context);
void spawn_fini(struct spawn *spawn);

/* Handles a CONTROL_SPAWN. */
void spawn_request(struct spawn *spawn, mesh_bytes peer, const struct control *request);

/* Handles a gen_call {call | block_call, M, F, Args, _} to rex, whose pid number is `rex`. Ignores other requests. */
void spawn_rex_call(struct spawn *spawn, mesh_bytes peer, uint64_t rex, const struct service_call *call);

/* Handle rex's other messages: the gen_cast {cast, M, F, Args, _}, and {From, {call, M, F, Args, _}} from non-BEAM
 * nodes, whose reply is {rex, Reply}. */
void spawn_rex_cast(struct spawn *spawn, mesh_bytes peer, mesh_term request);
void spawn_rex_info(struct spawn *spawn, mesh_bytes peer, uint64_t rex, mesh_term message);

/* Completes a call that returned SPAWN_LATER. outcome must not be SPAWN_LATER; result is empty for SPAWN_UNDEF. Returns
 * false if the call was abandoned or already completed. */
bool spawn_answer(struct spawn *spawn, uint64_t token, enum spawn_outcome outcome, mesh_term result);

/* Whether spawn_answer would find the call. */
bool spawn_is_awaited(struct spawn *spawn, uint64_t token);

/* Handles a demonitor. Returns true and drops the call if pid and ref belong to a deferred call. */
bool spawn_abandon(struct spawn *spawn, mesh_bytes peer, uint64_t pid, mesh_term ref);

/* Drops the deferred calls of a disconnected peer. */
void spawn_peer_down(struct spawn *spawn, mesh_bytes peer);

#endif
