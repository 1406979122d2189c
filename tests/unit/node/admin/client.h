/* Test client that calls a node's mesh_admin functions directly, with arguments and replies as text. */
#ifndef TESTS_UNIT_ADMIN_ASKED_H
#define TESTS_UNIT_ADMIN_ASKED_H

#include "support/agent.h"

#include "node/admin/functions.h"
#include "node/core/node.h"

struct admin_client {
    struct functions *functions;
    struct gate answers;
    pthread_mutex_t lock; /* Guards the last deferred reply, which a job may write at any time. */
    enum spawn_outcome deferred_outcome;
    mesh_buf deferred_result;
    enum spawn_outcome outcome; /* The outcome of the last call. Only the test's thread uses it. */
    mesh_buf result;            /* The result of the last call. Only the test's thread uses it. */
    mesh_buf text;
};

void admin_client_init(struct admin_client *a, mesh_node *node);
/* Frees the client. Call it only after the node has stopped. */
void admin_client_fini(struct admin_client *a);

/* Calls a function with a list of arguments, written as a term, and waits for its reply. */
mesh_term admin_call(struct admin_client *a, const char *function, const char *args);
/* Starts a call. Returns true if the reply is deferred; admin_call_end waits for it. */
bool admin_call_begin(struct admin_client *a, const char *function, const char *args);
mesh_term admin_call_end(struct admin_client *a);

/* Calls a function, and checks that its reply is the term `reply`. */
void admin_call_expect(struct admin_client *a, const char *function, const char *args, const char *reply);

/* Calls a function, and checks that it fails with `error`, as {:error, %{error: ...}} or as an exception such as
 * badarg. */
void admin_call_refused(struct admin_client *a, const char *function, const char *args, const char *error);

#endif
