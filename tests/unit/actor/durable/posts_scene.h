/* A scene for the tests of posts on the test kit's clock. The senders are on one node, and their one receiver "r" is on
 * another. The store is 5 ms away. */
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
    int64_t slow_from;        /* the first post or cast whose handler takes HANDLER_MS, or 0 */
    int64_t fatal;            /* a post whose handler sets is_dying, and hangs */
    bool is_dying;            /* the test must kill the nodes */
    uint32_t retry_ms;        /* the delay that each handler asks for, or 0 */
    uint32_t padding;         /* bytes in each post */
    bool short_lived;         /* a setting of the modules of new nodes */
    uint32_t idle_timeout_ms; /* another */
    bool has_markers;         /* new nodes know of an unclean end */
    uint32_t runs, noted_runs, returned;
    uint32_t most_weight; /* of the senders' node, in any handler */
} scene;

extern struct fake fake;
extern mesh_node *senders, *receivers;

/* Starts a node that has the modules Sender, Receiver and Silent. The senders' capability is "out", and the
 * receiver's "in". */
mesh_node *scene_start_node(const char *name, const char *capability, uint32_t max_mailbox);

/* The fixture. Its end expects that no post is left. */
int scene_begin_with(uint32_t receivers_mailbox);
int scene_begin(void **state);
int scene_end(void **state);

/* Makes a sender post so many times in one step. It numbers its posts from 1. A cast makes it hang for so many ms. */
void send_posts(const char *id, int count);

/* Calls the receiver, and returns the number of posts and casts that it has handled. */
int64_t count_handled(void);

uint64_t count_retries(void);

#endif
