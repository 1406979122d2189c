/* A scene for the tests of fetches: nodes with the service "api", and a module that fetches on command.
 *
 * The module is registered as Saved, which is durable, and as Plain. Its state counts the outcomes. */
#ifndef TESTS_KIT_FETCHER_H
#define TESTS_KIT_FETCHER_H

#include "support/check.h"

#include <mesh_test.h>

#include "store/store.h"
#include "support/store/fake.h"

#define SECRET "s3cr3t-value"

extern struct scene {
    mesh_node *node;
    const char *module, *id;
    mesh_node_options options;  /* the options of the next node that starts */
    uint32_t max_transfers;     /* the limit of that node's service "api" */
    bool lacks_service;         /* whether that node lacks the service "api" */
    mesh_fetch_request request; /* the request of the next fetch */
    mesh_pid pid;               /* the pid of the last process that was called */
    mesh_reason why;            /* the reason that the last call of mesh_fetch has given */

    const char *failing;   /* handle_info fails for the messages that contain this text. */
    uint32_t failures;     /* how many more times handle_info fails for such messages */
    uint32_t event_ms;     /* the time that the handler takes for each event */
    uint32_t retry_ms;     /* If this is not 0, the handler of the next outcome asks for a retry after this time. */
    bool refetches;        /* whether the handler of each outcome starts its fetch again */
    bool fetches_at_start; /* whether init and restore start the fetch "boot" */
    bool reminder_fetches; /* whether the handler of a reminder starts the fetch "r" */
    bool fails_to_restore;
    void (*on_restore)(mesh_process *self);
    int (*on_attempt)(mesh_process *self, mesh_term info); /* handles {:fetch_attempt, …} */
    bool counts_restores;                                  /* whether restore adds 100 to the state, and publishes it */
    bool has_restored;                                     /* whether such a restore has run */
    uint64_t events, event_bytes;
    uint64_t reminders, late_ms;     /* the number of reminders that have fired, and their longest delay */
    uint64_t found_state;            /* the state that the last handle_info has found */
    char key[MESH_ATTEMPT_KEY_SIZE]; /* the attempt key of the last outcome in a durable process */
    struct fake database;
} scene;

/* Begins a test with one node, whose calls go to `module`. If module is NULL, no node is started. */
void scene_begin(const char *module);
void scene_end(void);

/* Starts a node that joins the others, and lets the shards move. */
mesh_node *scene_add_node(const char *name);

/* Kills scene.node, and replaces it. */
void scene_restart(void);

/* Replaces scene.module, if scene.options.reloadable was set. Does not wait for the switch. */
void scene_reload(void);

/* Calls the process, and returns the reply or the name of the error. The commands are {:fetch, name}, {:fetch, name,
 * then} with :crash, :stop, :forget or :cancel, {:cancel, "a"}, {:pending, "a"}, {:many, count}, :crash, :forget,
 * {:block, ms}, {:remind, ms}, {:link, pid}, :stop, :shutdown, :outcomes and :node. {:await, name} starts that fetch
 * unless it is pending, and replies with its outcome. */
const char *ask(const char *command);

/* Runs mesh_test_settle. Then removes and returns a summary of the oldest message that handle_info has received, or ""
 * if there is none. */
const char *heard(void);

/* Works like mesh_test_next_fetch, but waits up to `ms` simulated milliseconds, and fails the test if no request
 * comes. */
mesh_test_fetch *await_request(uint64_t ms);

void respond(mesh_test_fetch *request, unsigned status, const char *body);

/* Returns the value of a header, or "". It is valid until the next call. */
const char *header_of(const mesh_test_fetch *request, const char *name);

/* Returns the number of stored rows of a part. */
uint32_t stored_rows(enum store_part part);

mesh_stats scene_stats(void);

#endif
