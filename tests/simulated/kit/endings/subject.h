/* A module and its nodes, for the tests of endings.
 *
 * A call or a cast is one of these. A call is answered with the count.
 *     {:add, n}  :stop  :shut_down  :crash  {:return, error}
 *     {:wait, error}          waits up to SUBJECT_WAIT_MS in a call, adds 1, and returns the error; -1: calls
 * mesh_crash :ask                    calls the process "other", and adds 1 if that succeeds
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
    int starts, ends; /* of processes other than "other" */
    int init_error;   /* the result of init */
    char reason[64];  /* of the last of those ends */
    int (*on_start)(mesh_process *self);
} subject;

/* mesh_test_begin, after ending the previous test if there is one. */
void subject_begin(unsigned traits);

/* A tear-down function of cmocka. */
int subject_end(void **state);

/* Starts a node with the module "Subject", and with the capability "c" of one shard unless `serves` is false. */
mesh_node *subject_node(const char *name, bool serves);
void subject_serve(mesh_node *node, const char *capability);

/* These send a message in Elixir syntax to an id of "c". The outcome of the last one arrives in *error. */
const char *subject_call(mesh_node *node, const char *id, const char *message);
void subject_cast(mesh_node *node, const char *id, const char *message);
void subject_call_later(mesh_node *node, const char *id, const char *message, int *error);

/* Runs such a message in a callback, on a count of its own. */
int subject_run(mesh_process *self, const char *message);

/* Returns a count of mesh_discard_read. */
uint64_t subject_discards(mesh_node *node, const char *kind, const char *cause);

/* Returns the losses that the stop reports. */
uint64_t subject_stop(mesh_node *node);

#endif
