/* The outside servers of a test: they replace the HTTP engine of its nodes, and the test scripts their responses.
 *
 * A request and each part of a response take one step. Timeouts and pauses are as in the real engine. The requests of a
 * killed node are closed. Call these functions from the world's thread. */
#ifndef NODE_TESTKIT_SERVERS_H
#define NODE_TESTKIT_SERVERS_H

#include <mesh_test.h>

#include "base/web/web_engine.h"

struct runtime;
struct servers;

struct servers *servers_create(void);

/* Call it after all nodes have ended. */
void servers_destroy(struct servers *servers);

/* Gives a starting node its simulated HTTP engine. */
void servers_attach(struct servers *servers, struct runtime *rt);

/* Delivers one request or part of a response, or times a request out. Returns false if nothing is ready. */
bool servers_step(struct servers *servers);

/* Returns the time of the next timeout, or UINT64_MAX. */
uint64_t servers_next_ns(const struct servers *servers);

/* Hooks for a test that checks why requests end. None may be NULL, wait, or call a node. */
struct servers_observer {
    void (*on_start)(const mesh_test_fetch *fetch, const struct mesh_node *sender);
    /* `status` is 0 if the node has not received the response's head. Killing a node closes its requests without this
     * call. */
    void (*on_end)(const mesh_test_fetch *fetch, enum web_error error, unsigned status);
    void (*on_idle)(void); /* called when no request can advance; at least once before the clock moves */
};

/* The observer must last until the end of the test. */
void servers_observe(struct servers *servers, const struct servers_observer *observer);

/* These append to a response; only the first head counts. `headers` is a list of {Name, Value}. They do nothing after
 * the response or its transfer has ended. */
void servers_send_head(mesh_test_fetch *fetch, unsigned status, mesh_term headers);
void servers_send_data(mesh_test_fetch *fetch, mesh_bytes data);
void servers_send_end(mesh_test_fetch *fetch, enum web_error error);

#endif
