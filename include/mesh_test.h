/* The test kit: runs nodes deterministically in the test's own thread, on a simulated clock.
 *
 *     mesh_test_begin(1);
 *     mesh_test_strict();             // mistakes that would lose data fail the test
 *     mesh_node_start(NULL, &node);   // all of mesh.h works: modules, calls, timers, monitors
 *     mesh_test_advance(30000);       // runs the events of the next 30 seconds, in order, without waiting
 *     mesh_node_stop(node);
 *     mesh_test_end();
 *
 * Durable modules need a store: keep the result of mesh_test_store, and give it as `store` in the options of each node.
 * After mesh_test_crash, start a node with the same store, and register the modules and capabilities again.
 *
 * Between mesh_test_begin and mesh_test_end, nodes started by this thread have no threads of their own, and the clock
 * moves only as described here. Handlers run only inside the functions of this header, and inside the blocking
 * functions of mesh.h, such as mesh_call. When a blocking function has nothing left to run, the clock jumps to the next
 * timer or deadline, so an unanswered call times out without delay. A polling loop must call mesh_test_step to make
 * progress.
 *
 * The runtime is the production one, except that each node has one worker, stuck handlers are not reported, fatal
 * signals only in a strict test, and mesh_blocking runs its function in the test's thread. System functions (time,
 * sleep) use the real clock.
 *
 * The same seed and the same test produce the same order of events. Seed 0 schedules first in, first out. Any other
 * seed picks the next process at random, as on many cores, so running many seeds finds order-dependent bugs. Messages
 * from one sender to one process always stay in order.
 *
 * Misuse prints a message to standard error and calls abort(): waiting without a timeout for an event that can never
 * occur, or calling a function of this header in a handler or without mesh_test_begin. Other threads are not affected.
 * They must not use this thread's nodes, and this thread must not use nodes that it started before the test. */
#ifndef MESH_TEST_H
#define MESH_TEST_H

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Starts a simulated test in the calling thread, with the clock at 0. A thread runs one test at a time.
 * seed: 0 runs events in the order of arrival; any other value selects a reproducible random order. */
MESH_API void mesh_test_begin(uint64_t seed);

/* Makes the test strict; call it before the first process starts. A hazard, or any warning or error that a mistake
 * causes, then prints its message and aborts, unless the module has it on_purpose (docs/testing.md). And an idle
 * process with snapshots is passivated and restored before each message to its id, so that it keeps only what its
 * snapshot has, and gets a new pid. That snapshot is not stored. A process is spared while it has timers of its own,
 * links, monitors or tasks, and whenever a node would not passivate it. */
MESH_API void mesh_test_strict(void);

/* Ends the calling thread's test. Stops the nodes that are still running, newest first. A strict test first runs
 * the handlers that are ready. */
MESH_API void mesh_test_end(void);

/* Calls a process with a message in Elixir syntax, such as "%{action: :increment, by: 2}". Returns the reply in the
 * same syntax, or the name of the error, such as "MESH_ETIMEOUT". The string is valid until the next mesh_test_call or
 * mesh_test_end. Aborts if an argument is NULL or the message does not parse. */
MESH_API const char *mesh_test_call(mesh_node *node, const char *capability, const char *module, const char *id,
                                    const char *message);

/* Returns an empty store in memory, for mesh_node_options.store. It has all that a built-in store has, such as posts,
 * reminders, tables and tags, and it outlives the nodes that use it. Several nodes may share it, like a database.
 * mesh_test_end frees it, and mesh_store_close refuses it with MESH_EINVAL. */
MESH_API mesh_store *mesh_test_store(void);

/* ---- Time ---- */

/* Returns the simulated milliseconds since mesh_test_begin. Handlers may call it too. For the simulated wall clock,
 * by which reminders are due, call mesh_now_ms. */
MESH_API uint64_t mesh_test_now_ms(void);

/* Advances the simulated clock by ms, running every event that falls due at its proper time. Timers and reminders fire
 * to the millisecond. Passivation of an idle process can come up to 2 s after its idle timeout. */
MESH_API void mesh_test_advance(uint64_t ms);

/* ---- Single steps ---- */

/* Runs one handler until it returns or suspends, without advancing the clock. If the handler calls an idle process,
 * that process replies in the same step, as in production. Delivering a message between nodes also takes a step.
 * Returns false if nothing is ready to run at the current time. */
MESH_API bool mesh_test_step(void);

/* Calls mesh_test_step until nothing is ready to run at the current time. Returns the number of steps. */
MESH_API uint64_t mesh_test_settle(void);

/* ---- Mailboxes ---- */

/* The kind of a queued message, as reported by mesh_test_mailbox. */
typedef enum mesh_test_kind {
    MESH_TEST_CALL,
    MESH_TEST_CAST,
    MESH_TEST_INFO, /* a message from mesh_send or from a timer */
    MESH_TEST_DOWN, /* a monitored process has ended; term is the exit reason */
    MESH_TEST_EXIT, /* an exit signal; term is the exit reason */
} mesh_test_kind;

/* A queued message, as reported by mesh_test_mailbox. */
typedef struct mesh_test_message {
    mesh_test_kind kind;
    mesh_term term; /* the message's content; valid until the next step */
} mesh_test_message;

/* Returns the number of messages queued for a process on this node, even if the process has not run its init yet.
 * Writes the oldest max of them to messages, which may be NULL if max is 0. The messages stay queued. */
MESH_API size_t mesh_test_mailbox(mesh_node *node, const char *capability, const char *module, const char *id,
                                  mesh_test_message *messages, size_t max);

/* ---- Live clients ----
 *
 * A test's client joins a process as a browser would (mesh/clients.h), but without a socket. It has one join at a time.
 * Claims, params and payloads are in Elixir syntax, and %{} if NULL. A browser sends only plain JSON, so write strings
 * as keys: %{"text" => "hi"}. Each returned string is valid until the next function of the test runs a handler. */

typedef struct mesh_test_client mesh_test_client;

/* Returns a client whose gateway is on this node. mesh_test_end frees it.
 * subject: NULL for an anonymous client. */
MESH_API mesh_test_client *mesh_test_connect(mesh_node *node, const char *subject, const char *claims);

/* Join a process after leaving any other, push an event to it, and make a public request to any process. They wait for
 * the outcome, and return "{:ok, value}", "{:error, reason}", "{:error, status, reason}" or the name of an error.
 * key: an idempotency key, or NULL. */
MESH_API const char *mesh_test_client_join(mesh_test_client *client, const char *capability, const char *module,
                                           const char *id, const char *params);
MESH_API const char *mesh_test_client_push(mesh_test_client *client, const char *name, const char *payload);
MESH_API const char *mesh_test_client_request(mesh_test_client *client, const char *capability, const char *module,
                                              const char *id, const char *name, const char *payload, const char *key);

/* Runs mesh_test_settle, and then takes the oldest thing that the client has heard: an event as "{\"name\", payload}",
 * or ":lost" or ":ejected" for the end of its join. Returns NULL if there is none. */
MESH_API const char *mesh_test_client_next(mesh_test_client *client);

/* Runs mesh_test_settle, and returns who is present according to the events that the client's join has received: a key
 * and the metadata for each join, as "[{\"ada\", %{}}, {\"bob\", %{away: true}}]". It takes no event. In a room of 16
 * clients or more, changes wait for their batch, so advance the clock first. */
MESH_API const char *mesh_test_client_presence(mesh_test_client *client);

/* Ends the client's join, if it has one, and runs mesh_test_settle. */
MESH_API void mesh_test_client_leave(mesh_test_client *client);

/* ---- Fetches ----
 *
 * No request of mesh_fetch reaches the network: the test plays every server. Services, secrets, retries and limits work
 * as in production, and a request without a response times out on the simulated clock. */

/* A request, as its server sees it. It is valid until mesh_test_end. */
typedef struct mesh_test_fetch {
    const char *method;
    const char *url;   /* the absolute URL */
    mesh_term headers; /* a list of {name, value}, with those that the node adds; see mesh_http_header */
    mesh_bytes body;   /* the request's body, followed by a NUL */
    bool is_open;      /* the node still waits for the response */
} mesh_test_fetch;

/* Runs mesh_test_settle, and returns the oldest request that it has not returned yet, or NULL. */
MESH_API mesh_test_fetch *mesh_test_next_fetch(void);

/* Sets a function that sees each request as it arrives, even during a blocking call; NULL removes it. It may use the
 * next three functions, at once or later, but must run no steps. */
typedef void (*mesh_test_serve_fn)(mesh_test_fetch *fetch, void *context);
MESH_API void mesh_test_serve(mesh_test_serve_fn serve, void *context);

typedef enum mesh_test_ending {
    MESH_TEST_COMPLETE, /* the stream is complete */
    MESH_TEST_CUT,      /* the connection breaks */
    MESH_TEST_REFUSED,  /* the connection is not accepted */
} mesh_test_ending;

/* Send a whole response, a part of one with the status 200, or the end. Outside the function of mesh_test_serve, they
 * then run mesh_test_settle. They have no effect on a request that is not open. headers may be NULL. */
MESH_API void mesh_test_respond(mesh_test_fetch *fetch, unsigned status, const mesh_fetch_header *headers,
                                mesh_bytes body);
MESH_API void mesh_test_stream(mesh_test_fetch *fetch, mesh_bytes part);
MESH_API void mesh_test_end_fetch(mesh_test_fetch *fetch, mesh_test_ending ending);

/* ---- Hooks ---- */

/* Sends a request to a process as a hook of this node would (mesh/http.h), and waits up to 10 s for the outcome, whose
 * views are valid until mesh_test_end. An empty method stands for "POST", an empty path for "/", and an empty route for
 * the path. */
MESH_API mesh_hook_outcome mesh_test_hook(mesh_node *node, const char *capability, const char *module, const char *id,
                                          const mesh_hook_request *request);

/* ---- Clusters ----
 *
 * The nodes of a test can form a cluster, with in-memory links and a common clock. Placement, shard claims, hand-off
 * and messaging use the production code. Discovery, BEAM nodes, mesh_rpc, mesh_connect and global names are not
 * available. Shards move to a new node only after a second without membership changes, so advance the clock after a
 * join. */

/* Links a node to all nodes that have joined the test's cluster, then runs mesh_test_settle. Use it instead of
 * mesh_cluster_join, before registering the node's first capability. If a delay or a cut has kept a peer from noticing
 * that an earlier node of this name has stopped, the clock advances until it has. */
MESH_API void mesh_test_join(mesh_node *node);

/* Blocks all traffic between two nodes, in both directions or only from one to the other. Messages are queued
 * meanwhile. After 3 s of silence the link ends, as in production, and the queued messages are lost. */
MESH_API void mesh_test_cut(mesh_node *a, mesh_node *b);
MESH_API void mesh_test_cut_one_way(mesh_node *from, mesh_node *to);

/* Delays each later message from node `from` to node `to` by ms milliseconds. */
MESH_API void mesh_test_delay(mesh_node *from, mesh_node *to, uint32_t ms);

/* Ends the link between two nodes immediately and drops the messages in flight. The nodes reconnect as soon as both
 * have noticed. */
MESH_API void mesh_test_break(mesh_node *a, mesh_node *b);

/* Removes all simulated cuts and delays. Nodes whose link has ended reconnect. */
MESH_API void mesh_test_heal(void);

/* Simulates killing a node, which need not have joined: it runs no more code, its saves that are not yet committed are
 * lost, and its peers see their links end. A new node may reuse its name and its store, and the store may be closed.
 * Do not use the node afterwards, except that mesh_node_stop does nothing. mesh_test_end frees it: its waiting
 * handlers and tasks get MESH_ESTOPPING, and terminate runs for its processes, but no other callback of a module. */
MESH_API void mesh_test_crash(mesh_node *node);

#ifdef __cplusplus
}
#endif

#endif
