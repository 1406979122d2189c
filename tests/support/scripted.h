/* A module whose callbacks run scripts, and a node with a store for it. For tests on the test kit.
 *
 * A script is an action or a list of actions, and ends at the first error. A handler runs the script in its message,
 * also in that of a reminder, a fetch or a client. A call is then answered with the count, and a join is accepted. A
 * test runs scripts in the other callbacks through `scripted.hook`.
 *
 *     {:add, n}                            adds to the count, which is the saved state
 *     :grow                                makes the state's snapshots larger than SCRIPTED_MAX_STATE
 *     {:put, key}  {:get, key}  {:delete, key}           a row of the table "t"
 *     {:tag, name}  {:untag, name}
 *     {:remind, name, ms, script}  {:cancel_reminder, name}
 *     {:fetch, name, script}  {:cancel_fetch, name}      requests http://api.test/NAME
 *     {:after, ms, script}  {:every, ms, script}         timers
 *     {:cast, to, script}  {:post, to, script}  {:call, to, script}
 *     {:retry_after, ms}  {:broadcast, name}  {:register, name}
 *     :stop  :forget  :checkpoint  :read_only  :crash
 *     :defer                               leaves the call unanswered; `terminate` drops it, like a destructor
 *
 * Keys and names are strings. `to` is {module, id}, in the capability that is named like the module. Any other term
 * does nothing, and can serve as a label. */
#ifndef TESTS_SUPPORT_SCRIPTED_H
#define TESTS_SUPPORT_SCRIPTED_H

#include <mesh_test.h>

#include "support/store/fake.h"

enum { SCRIPTED_MAX_STATE = 1024 };

enum scripted_callback {
    SCRIPTED_INIT,
    SCRIPTED_RESTORE,
    SCRIPTED_HANDLER,
    SCRIPTED_CONFLICT,
    SCRIPTED_SNAPSHOT,
    SCRIPTED_TERMINATE,
    SCRIPTED_CALLBACKS
};

struct scripted_state {
    int64_t count;
    bool is_large, defers;
    mesh_from deferred;
};

/* A running callback. */
struct scripted_frame {
    mesh_process *self;
    struct scripted_state *state; /* the process's state; in `snapshot`, a copy of it */
    enum scripted_callback callback;
    mesh_term argument; /* a handler's script, a snapshot or a reason; nil in `snapshot` */
};

struct scripted {
    /* Optional: runs first in each callback, but after `restore` has read the count. An error fails the callback. */
    int (*hook)(const struct scripted_frame *frame);
    /* Optional: gets the result of each action, and returns the one with which the script continues or ends. */
    int (*on_result)(const struct scripted_frame *frame, mesh_term action, int rc);
    struct fake fake;
    mesh_store store;
    int states; /* the number of states that `init` or `restore` has made, and `terminate` has not yet ended */
};

extern struct scripted scripted;

/* Returns a definition with all callbacks, which the caller may adjust. */
mesh_module scripted_module(const char *name);

/* The module's handler of casts and infos. A test's own `handle_call` can use it, and then reply in another way. */
int scripted_handle(mesh_process *self, void *state, mesh_term message);

/* Runs a script in Elixir syntax. */
int scripted_run(const struct scripted_frame *frame, const char *script);

/* ---- The fixture. Its functions fail the test on an error ---- */

/* These wrap mesh_test_begin and mesh_test_end. scripted_begin also clears the hooks and creates an empty store, which
 * behaves like a database if is_shared is set. Stop the nodes before scripted_end. */
void scripted_begin(uint64_t seed, bool is_shared);
void scripted_end(void);

/* Starts a node with that store, the service "api" and SCRIPTED_MAX_STATE. options.size need not be set. */
mesh_node *scripted_node(mesh_node_options options);

/* Registers a module, and a capability of the same name with one shard. */
void scripted_serve(mesh_node *node, const mesh_module *module);

/* Returns a request without a payload to a process of such a module. */
mesh_request scripted_at(const char *module, const char *id);

/* Calls such a process with mesh_test_call. */
const char *scripted_call(mesh_node *node, const char *module, const char *id, const char *script);

#endif
