/*
 * The shared fixture of the tests of posts, which run on the test kit's clock. The senders are on one node, and their
 * only receiver "r" is on another. Each operation of the store takes 5 ms.
 */
#ifndef TESTS_UNIT_ACTOR_DURABLE_POSTS_SCENE_H
#define TESTS_UNIT_ACTOR_DURABLE_POSTS_SCENE_H

#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "node/core/node.h"
#include "support/store/fake.h"

enum { HANDLER_MS = 50, SETTLE_MS = 120000 };

extern struct scene {
    int64_t poison;           /* the number of a post whose handler always fails */
    int64_t slow_from;        /* handlers take HANDLER_MS from the post or cast with this number on; 0 if none does */
    int64_t fatal;            /* the number of a post whose handler sets is_dying and hangs */
    bool is_dying;            /* tells the test to kill the nodes */
    uint32_t retry_ms;        /* the delay that each handler passes to mesh_retry_after, or 0 for no retry */
    uint32_t padding;         /* the number of extra bytes in each post */
    bool short_lived;         /* mesh_module.short_lived for the nodes that start from now on */
    uint32_t idle_timeout_ms; /* mesh_module.idle_timeout_ms for those nodes */
    bool has_markers;         /* new nodes know of an unclean end, and so write "started" markers */
    uint32_t runs, noted_runs, returned;
    uint32_t most_weight; /* the largest weight of pipelined posts on the senders' node that a handler has seen */
} scene;

extern struct fake fake;
extern mesh_node *senders, *receivers;

/* Starts a node that has the modules Sender, Receiver and Silent. The senders' capability is "out", and the
 * receiver's "in". */
mesh_node *scene_start_node(const char *name, const char *capability, uint32_t max_mailbox);

/* Set up and tear down the fixture. scene_end asserts that no post is left in the store. */
int scene_begin_with(uint32_t receivers_mailbox);
int scene_begin(void **state);
int scene_end(void **state);

/*
 * Makes the sender `id` post `count` times in one step. A sender numbers its posts from 1. A cast to a sender makes it
 * hang for the number of milliseconds in the cast.
 */
void send_posts(const char *id, int count);

/* Calls the receiver, and returns the number of posts and casts that it has handled. */
int64_t count_handled(void);

uint64_t count_retries(void);

#endif
