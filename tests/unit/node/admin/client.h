/* Test client that calls a node's mesh_admin functions directly, with arguments and replies as text. */
#ifndef TESTS_UNIT_ADMIN_ASKED_H
#define TESTS_UNIT_ADMIN_ASKED_H

#include "support/agent.h"

#include "node/admin/functions.h"
#include "node/core/node.h"

struct admin_client {
    struct functions *functions;
    struct gate answers;
    pthread_mutex_t lock; /* guards the last deferred reply, which a job may write at any time */
    enum spawn_outcome deferred_outcome;
    mesh_buf deferred_result;
    enum spawn_outcome outcome; /* of the last call; only for the test's thread */
    mesh_buf result;            /* likewise */
    mesh_buf text;
};

void admin_client_init(struct admin_client *a, mesh_node *node);
/* After the node has stopped. */
void admin_client_fini(struct admin_client *a);

/* Calls a function with a list of arguments, written as a term, and waits for its reply. */
mesh_term admin_call(struct admin_client *a, const char *function, const char *args);
/* Starts a call. Returns true if the reply is deferred; admin_call_end waits for it. */
bool admin_call_begin(struct admin_client *a, const char *function, const char *args);
mesh_term admin_call_end(struct admin_client *a);

/* Calls it, and expects the reply to be this term. */
void admin_call_expect(struct admin_client *a, const char *function, const char *args, const char *reply);

/* Calls it, and expects {:error, %{error: ...}}, or badarg or the like. */
void admin_call_refused(struct admin_client *a, const char *function, const char *args, const char *error);

#endif
