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

#include <stddef.h>

#include <mesh/bytes.h>

#include "base/containers/share_tally.h"
#include "base/util/hash_table.h"
#include "base/util/threads/lock.h"
#include "net/otp/service.h"

#define SPAWN_PER_PEER_MAX 4096 /* the most deferred calls of one peer; more fail with system_limit */

enum spawn_outcome {
    SPAWN_RETURN, /* the function has returned; the result is its value */
    SPAWN_THROW,  /* the function has thrown; the result is the thrown term */
    SPAWN_EXIT,   /* the function has exited; the result is the reason */
    SPAWN_ERROR,  /* the function has failed; the result is the reason, and the stack trace names the function */
    SPAWN_UNDEF,  /* the function does not exist; there is no result */
    SPAWN_LATER,  /* the outcome is deferred; there is no result yet */
};

/* The origin of calls to functions that run outside the services' lock. It receives their deferred outcomes. */
struct spawn_requester {
    /* Completes a call. Call it once, from any thread, with no lock held. result need only be valid during the call.
     * head is usually empty; otherwise head and result together form one term, which avoids copying a large value. */
    void (*answer)(struct spawn_requester *requester, uint64_t token, enum spawn_outcome outcome, mesh_bytes head,
                   mesh_term result);
    /* Sets a deadline at which the call exits with {timeout, {M, F, Arity}}; a later outcome is discarded. Only the
     * called function may use this, before it returns. NULL if the caller handles timeouts. */
    void (*limit)(struct spawn_requester *requester, uint64_t token, uint64_t due_ns);
    /* Returns whether the call is a cast, or its caller may still be waiting. It takes only leaf locks. The callback is
     * NULL if the requester cannot tell. */
    bool (*is_awaited)(struct spawn_requester *requester, uint64_t token);
    uint32_t max_calls;         /* the most calls that may be pending */
    struct share_quota durable; /* pending calls to durable processes, which have a separate quota */
};

struct worker;

/* A call as passed to its function. The views are valid until the function returns. */
struct spawn_call {
    mesh_bytes peer;
    mesh_bytes module; /* the name of the called module, as text */
    mesh_bytes function;
    mesh_term args; /* the arguments, as a proper list that may be encoded as STRING_EXT */
    uint32_t arity;
    uint64_t token; /* identifies the call if its outcome is deferred; 0 only for a cast that runs without the lock */
    mesh_term from; /* the caller's pid; not set for functions that run outside the services' lock */

    /* The remaining fields are set only for unlocked functions, which run outside the services' lock. */
    struct spawn_requester *requester; /* receives a deferred outcome */
    struct worker *worker;             /* the worker whose thread runs the call; NULL on other threads */
};

struct spawn_function {
    const char *module;
    const char *function;
    uint32_t arity;
    /* Runs the function, which writes one term into the empty buffer `result`. It must not reenter the services. */
    enum spawn_outcome (*run)(void *context, const struct spawn_call *call, mesh_buf *result);
    void *context;
};

/* ---- spawn_table.c: the functions that other nodes may call, keyed by module, name and arity ----
 *
 * A thread that has looked a function up may still run it after its removal. Thread-safe: the table has its own leaf
 * lock. */

struct spawn_table {
    struct spin lock;
    struct hash_table entries;
};

/* Frees the entries. A table needs no initialization, since a zeroed struct is an empty one. */
void spawn_table_fini(struct spawn_table *table);

/* Adds all functions or none. Copies the structs but not their strings. MESH_EEXISTS: a function is a duplicate. */
int spawn_table_add(struct spawn_table *table, const struct spawn_function *functions, size_t count);

/* Removes a function, which must be in the table. Its strings may be freed afterwards. */
void spawn_table_remove(struct spawn_table *table, mesh_bytes module, mesh_bytes function, uint32_t arity);

/* Copies a function to *out, or returns false if there is none. The names in *out last until it is removed. */
bool spawn_table_find(struct spawn_table *table, mesh_bytes module, mesh_bytes function, uint32_t arity,
                      struct spawn_function *out);

/* ---- spawn.c: the server ---- */

struct spawn_job;  /* a deferred call */
struct spawn_peer; /* a peer with deferred calls */

struct spawn {
    const struct service *service;
    struct spawn_table table;            /* functions that run under the services' lock */
    struct spawn_table *unlocked_table;  /* functions that run outside that lock, or NULL */
    uint64_t (*next_pid)(void *context); /* returns an unused number for a local pid */
    /* Arranges for a function of unlocked_table to run outside the lock. Returns the outcome, as the function's `run`
     * does. It may be NULL if unlocked_table is. */
    enum spawn_outcome (*defer)(void *context, const struct spawn_function *function, const struct spawn_call *call,
                                mesh_buf *result);
    void *context;
    struct spawn_peer *peers;
    struct spawn_job **jobs; /* the deferred calls, indexed by the low half of their tokens; NULL in a free slot */
    uint32_t cap;
    uint32_t free; /* the lowest index of `jobs` that may be free */
    uint32_t last; /* the generation number in the high 32 bits of the last token */
};

/* Frees the table and the deferred calls. There is no init: set the fields up to `context`, and zero the others. */
void spawn_fini(struct spawn *spawn);

/* Handles a CONTROL_SPAWN. */
void spawn_request(struct spawn *spawn, mesh_bytes peer, const struct control *request);

/* Handles a gen_call {call | block_call, M, F, Args, _} to rex, whose pid number is `rex`. Ignores other requests. */
void spawn_rex_call(struct spawn *spawn, mesh_bytes peer, uint64_t rex, const struct service_call *call);

/* These handle rex's other messages. spawn_rex_cast takes the gen_cast {cast, M, F, Args, _}. spawn_rex_info takes
 * {From, {call, M, F, Args, _}}, which nodes other than BEAMs send, and replies with {rex, Reply}. */
void spawn_rex_cast(struct spawn *spawn, mesh_bytes peer, mesh_term request);
void spawn_rex_info(struct spawn *spawn, mesh_bytes peer, uint64_t rex, mesh_term message);

/* Completes a call that returned SPAWN_LATER. outcome must not be SPAWN_LATER; result is empty for SPAWN_UNDEF. Returns
 * false if the call was abandoned or already completed. */
bool spawn_answer(struct spawn *spawn, uint64_t token, enum spawn_outcome outcome, mesh_term result);

/* Returns whether the deferred call with this token still waits for its outcome. */
bool spawn_is_awaited(struct spawn *spawn, uint64_t token);

/* Handles a demonitor. Returns true and drops the call if pid and ref belong to a deferred call. */
bool spawn_abandon(struct spawn *spawn, mesh_bytes peer, uint64_t pid, mesh_term ref);

/* Drops the deferred calls of a disconnected peer. */
void spawn_peer_down(struct spawn *spawn, mesh_bytes peer);

#endif
