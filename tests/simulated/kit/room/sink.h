/* A receiver that records its messages, and senders that wait for room, for the tests of mailboxes.
 *
 * The module "Sink" takes these as a cast, an info or a call:
 *     n  {n, bytes}    are recorded as n, and nil as 0
 *     {:sleep, ms}  :stop  :crash
 *     {:run, i}        runs the sender i
 *     {:call, id, t}   calls that process with t
 *     :listen          notes its pid, and subscribes to "topic" */
#ifndef TESTS_SIMULATED_KIT_ROOM_SINK_H
#define TESTS_SIMULATED_KIT_ROOM_SINK_H

#include <mesh_test.h>

#include "support/check.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { SINK_RECORDS = 8192, SINK_SENDERS = 16, SINK_SETTLE_MS = 6000, SINK_RUNNING = -1, SINK_STRIDE = 1000 };

enum sender_kind { HANDLER, TASK, THREAD, SENDER_KINDS };

/* A sender of casts. The sender with index i casts `count` numbers, beginning at (i + 1) * SINK_STRIDE, and stops at
 * the first failure. */
struct sender {
    mesh_node *node;
    mesh_request to;
    uint32_t count, bytes;
    const mesh_trace *trace;
    uint32_t sent;
    int rc;
    uint64_t end_ms;
};

extern struct sink {
    mesh_module module;        /* the module of the nodes that start from now on */
    mesh_node_options options; /* the options of those nodes, apart from the name */
    uint32_t delay_ms;         /* the time for which the receiver sleeps after each recorded message */
    uint32_t records[SINK_RECORDS], count;
    size_t bytes;      /* the number of bytes in the last {n, bytes} */
    mesh_trace trace;  /* the trace of the last recorded message that had one */
    uint32_t init_arg; /* the last init_arg that was a number */
    uint32_t cycles;   /* the number of calls that have failed with MESH_ECYCLE */
    mesh_pid pid;
    struct sender senders[SINK_SENDERS];
    uint32_t sender_count;
} sink;

/* Calls mesh_test_begin, after ending the previous test if there is one. max_mailbox applies only to the module
 * "Sink". */
void sink_begin(uint64_t seed, uint32_t max_mailbox);

/* A tear-down function of cmocka. */
int sink_end(void **state);

/* Starts a member of the cluster. It serves a capability with its own name, and the given one unless that is NULL. */
mesh_node *sink_node(const char *name, const char *capability);
void sink_serve(mesh_node *node, const char *capability);

/* Replaces "Sink" with a new version. */
void sink_reload(mesh_node *node);

/* Returns the address of a Sink. Its capability is the first letter of the id. */
mesh_request sink_at(const char *id);
void sink_cast(mesh_node *node, const char *id, const char *message);

/* Suspends a process for ms, and queues the numbers from 1 to count. */
void sink_fill(mesh_node *node, const char *id, uint32_t ms, uint32_t count);

struct sender *sender_add(mesh_node *node, const char *id, uint32_t count);

/* Starts a sender. For a THREAD, this returns when the sender is done, and for the other kinds as soon as it waits. */
void sender_start(struct sender *s, enum sender_kind kind);

/* Asserts that the records contain each sender's accepted casts once and in order, and none of its refused ones. */
void sink_expect_senders(void);

/* Asserts that the records begin with the numbers from 1 to count. */
void sink_expect_numbers(uint32_t count);

uint64_t sink_discarded_casts(mesh_node *node);

#endif
