/* The test kit: nodes that run in the test's own thread, on a clock that the test moves.
 *
 *     mesh_test_begin(1);
 *     mesh_node_start(NULL, &node);   // and everything else of mesh.h: modules, calls, timers, monitors
 *     mesh_test_advance(30000);       // what is due in the next 30 seconds happens, in order, at once
 *     mesh_node_stop(node);
 *     mesh_test_end();
 *
 * From mesh_test_begin to mesh_test_end the nodes that this thread starts have no threads, and the time of the thread
 * stands still. Handlers run when the test lets them: in the functions below, and in those of mesh.h that wait, such as
 * mesh_call, until these return. When such a function waits and nothing is left to do, the clock goes on to the next
 * timer or deadline: a call that nobody answers ends by its timeout, at once. A loop that polls has to let things
 * happen itself: mesh_test_step.
 *
 * The runtime is the one that runs in production. Different are: one worker for each node, no reports of stuck handlers
 * and of crashes, and mesh_blocking, which runs its function in the test's thread. Functions of the system (time,
 * sleep) know nothing of the clock.
 *
 * The same seed and the same test give the same order of everything. Seed 0 is first in, first out; with any other one,
 * chance chooses which process comes next, as on many cores: a test that runs with many seeds finds what depends on it.
 * The order in which one sender's messages reach one process stays.
 *
 * A test that asks for what cannot be ends with a message on standard error and abort(): one that waits without a
 * timeout for what can never come, or a function below that is called in a handler or without mesh_test_begin. Other
 * threads are not concerned; they may not use the nodes of this one, and this one uses none that it started before. */
#ifndef MESH_TEST_H
#define MESH_TEST_H

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Begins a test in this thread, which has no other. The clock starts at 0. */
MESH_API void mesh_test_begin(uint64_t seed);

/* Ends it. Nodes that still run are stopped, the latest first. */
MESH_API void mesh_test_end(void);

/* Calls a process with a message as Elixir writes it, such as "%{action: :increment, by: 2}", and gives the outcome in
 * the same way: the reply, or the name of the error, such as "MESH_ETIMEOUT". Valid until the next such call. */
MESH_API const char *mesh_test_call(mesh_node *node, const char *capability, const char *module, const char *id,
                                    const char *message);

/* ---- Time ---- */

/* Milliseconds since mesh_test_begin. Also in handlers. */
MESH_API uint64_t mesh_test_now_ms(void);

/* Lets ms pass: everything that is due in between happens, each at its time, and what follows from it. Timers fire to
 * the millisecond, and so do reminders. Processes with an idle timeout end up to 2 s after it. */
MESH_API void mesh_test_advance(uint64_t ms);

/* ---- One thing at a time ---- */

/* Runs one handler, or one that was waiting in a call until it returns or waits again. A process that is called by
 * another and is idle answers in the same step, as it would in production. In a cluster what the nodes say to each
 * other takes steps, too. The clock stands still. False: nothing is left to do at this time. */
MESH_API bool mesh_test_step(void);

/* Steps until nothing is left to do at this time; how many steps it took. */
MESH_API uint64_t mesh_test_settle(void);

/* ---- Mailboxes ---- */

typedef enum mesh_test_kind {
    MESH_TEST_CALL,
    MESH_TEST_CAST,
    MESH_TEST_INFO, /* of mesh_send, or a timer that has fired */
    MESH_TEST_DOWN, /* a monitored process has ended; term is the reason */
    MESH_TEST_EXIT, /* an exit signal; term is the reason */
} mesh_test_kind;

typedef struct mesh_test_message {
    mesh_test_kind kind;
    mesh_term term; /* valid until the next step */
} mesh_test_message;

/* The messages that wait for a process of this node, which need not have begun. The oldest max of them are written to
 * messages (NULL if max is 0); the result is how many there are. */
MESH_API size_t mesh_test_mailbox(mesh_node *node, const char *capability, const char *module, const char *id,
                                  mesh_test_message *messages, size_t max);

/* ---- Clusters ----
 *
 * Several nodes of a test are a cluster on one clock, linked in memory. Placement, claims, hand-over of shards and
 * messages between processes are those of production; there is no discovery, no BEAM node, no mesh_rpc, no
 * mesh_connect, and no name of the whole cluster. Shards move to a new node when nothing has changed for a second: let
 * some pass. */

/* In place of mesh_cluster_join, and like it before the node's first capability: links it to all that have joined, and
 * settles. */
MESH_API void mesh_test_join(mesh_node *node);

/* Nothing gets from one node to the other any more, in both directions or in one. What is sent waits; after 3 s without
 * a sign of life from the other the link ends, as it would in production, and what waits is lost. */
MESH_API void mesh_test_cut(mesh_node *a, mesh_node *b);
MESH_API void mesh_test_cut_one_way(mesh_node *from, mesh_node *to);

/* Messages from one node to the other take so long. */
MESH_API void mesh_test_delay(mesh_node *from, mesh_node *to, uint32_t ms);

/* The link between two nodes ends at once, and what is on its way is lost. There is a new one as soon as both have
 * noticed. */
MESH_API void mesh_test_break(mesh_node *a, mesh_node *b);

/* Takes cuts and delays back; nodes whose link has ended get a new one. */
MESH_API void mesh_test_heal(void);

/* The node is gone, without a word: the others see their links end. Nothing of it runs any more, and it saves nothing;
 * only mesh_test_end frees it, and has its processes terminate. It may not be used from here on. Another node may be
 * started under its name. */
MESH_API void mesh_test_crash(mesh_node *node);

#ifdef __cplusplus
}
#endif

#endif
