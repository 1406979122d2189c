/* A module and its nodes, for the tests of endings.
 *
 * A call or a cast is one of the following messages. A call is answered with the count.
 *     {:add, n}  :stop  :shut_down  :crash  {:return, error}
 *     {:wait, error}          waits up to SUBJECT_WAIT_MS in a call, adds 1, and returns the error;
 *                             for -1, it calls mesh_crash instead
 *     :ask                    calls the process "other", and adds 1 if that succeeds
 *     {:link, capability}     links to the process "other" of that capability
 *     :wait_for_other         waits for a reply that the process "other" of "d" never sends
 *     :pid                    is answered with the pid */
#ifndef TESTS_SIMULATED_KIT_ENDINGS_SUBJECT_H
#define TESTS_SIMULATED_KIT_ENDINGS_SUBJECT_H

#include <mesh_test.h>

enum { SUBJECT_WAIT_MS = 60000, SUBJECT_SETTLE_MS = 5000 };

enum subject_traits { DURABLE = 1, AWAKE = 2, MEMBER = 4, IN_MEMORY = 8, NO_SNAPSHOTS = 16, RELOADABLE = 32 };

extern struct subject {
    unsigned traits;
    mesh_store *store;
    int starts, ends; /* the numbers of starts and ends, not counting the process "other" */
    int init_error;   /* the value that init returns */
    char reason[64];  /* the reason of the last counted end */
    int (*on_start)(mesh_process *self);
} subject;

/* Calls mesh_test_begin, after ending the previous test if there is one. */
void subject_begin(unsigned traits);

/* A tear-down function of cmocka. */
int subject_end(void **state);

/* Starts a node with the module "Subject", and with the capability "c" of one shard unless `serves` is false. */
mesh_node *subject_node(const char *name, bool serves);
void subject_serve(mesh_node *node, const char *capability);

/* These functions send a message in Elixir syntax to an id of the capability "c". subject_call_later does not wait, and
 * stores the call's result in *error when it arrives. */
const char *subject_call(mesh_node *node, const char *id, const char *message);
void subject_cast(mesh_node *node, const char *id, const char *message);
void subject_call_later(mesh_node *node, const char *id, const char *message, int *error);

/* Executes one of the messages above inside a callback, with a temporary count instead of the process's own. */
int subject_run(mesh_process *self, const char *message);

/* Returns the count that mesh_discard_read reports for a kind and a cause. */
uint64_t subject_discards(mesh_node *node, const char *kind, const char *cause);

/* Stops the node, and returns the number of losses that the stop reports. */
uint64_t subject_stop(mesh_node *node);

#endif
