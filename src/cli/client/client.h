/* Admin client for the subcommands that query a running cluster. It starts a short-lived hidden node, connects to one
 * cluster node (the *target*), and calls the functions of the module mesh_admin by RPC.
 *
 *    mesh-PID-RANDOM@HOST  ->  target  ->  (cluster-wide subcommands only)  the target's peers
 *
 * client_choose_node selects the target. With --store there is no node: the target is that store, and the same
 * functions run in this program. Unless noted, functions print errors to stderr, prefixed with the subcommand, and
 * return an exit code. */
#ifndef CLI_CLIENT_CLIENT_H
#define CLI_CLIENT_CLIENT_H

#include <pthread.h>

#include <mesh.h>

#include "cli/config/resolve.h"
#include "cli/text/columns.h"
#include "gateway/routes/admin_client.h"

/* The latest connection failure, captured from the hidden node's log. Any thread may access it under `lock`. */
struct failure {
    pthread_mutex_t lock;
    char peer[MESH_NAME_SIZE];
    char why[256];
    char name[MESH_NAME_SIZE]; /* the node that responded instead of `peer`, or "" */
};

enum { CLIENT_TIMEOUT_MS = 5000, CLIENT_TIMEOUT_MAX_MS = 3600000 };
enum { CLIENT_REASON_SIZE = 256 }; /* the most bytes of a node's reason that an error message includes */

struct client {
    const struct command *command;
    struct resolved resolved;
    bool json;
    const char *node_name;  /* the value of --node, or NULL */
    const char *store_name; /* the value of --store, or NULL */
    mesh_store *store;      /* opened by client_connect */
    uint32_t timeout_ms;    /* the timeout of each request */
    char target[MESH_NAME_SIZE];
    mesh_node *node; /* the hidden node; NULL until client_connect */
    struct failure failure;
};

/* Copies the cause of the latest failed connection, if that was to `node`. Any thread may call it. */
bool client_get_failure(struct client *c, const char *node, char *why, size_t size);

void client_init(struct client *c, const struct command *command);

/* Stops the hidden node and frees the client. */
void client_fini(struct client *c);

/* Validates the names of a process. Each may be NULL. */
int client_check_process(const struct client *c, const char *capability, const char *module, const char *id);

/* Starts the hidden node, connects to the target, and verifies that it is a C node. With --store, it opens the store
 * instead. */
int client_connect(struct client *c);

/* ---- After client_connect ---- */

/* Names the target node on stderr. A command calls it before it deletes or drains. */
void client_announce(const struct client *c);

/* Returns a request whose failures are explained for the command line. */
struct admin_request client_request(struct client *c, const char *function, mesh_term args, uint32_t timeout_ms);

/* Calls mesh_admin:function on a node, with the client's timeout. An {:error, ...} result is an error. Initializes
 * *value; free it with mesh_buf_fini even on failure. */
int client_call(struct client *c, const char *node, const char *function, mesh_term args, mesh_buf *value);

/* Returns the time that a function may take, so that its error arrives before the client's timeout. */
uint32_t client_work_ms(const struct client *c);

/* Like client_call, but with any timeout and *value initialized. Prints nothing: on failure, returns false and
 * sets `reason`, which may be NULL. Callable from any thread and from tasks of the hidden node. */
bool client_try_call(struct client *c, const char *node, const char *function, mesh_term args, uint32_t timeout_ms,
                     mesh_buf *value, mesh_reason *reason);

/* Like client_try_call, for a function that only the shard's holder can execute. Other nodes return {:ok, %{node:
 * Holder}}, and the call follows these redirects. */
bool client_try_holder(struct client *c, const char *node, const char *function, mesh_term args, mesh_buf *value,
                       mesh_reason *reason);

/* Prints a table as text or JSON and destroys it. */
void client_print(const struct client *c, struct columns *table);

/* Writes untrusted text as text_write does, between two trusted strings. */
void client_write_between(FILE *to, const char *before, mesh_bytes text, const char *after);

/* CLIENT_ARGS(mesh_buf *buf, pattern, arguments...) builds a term with mesh_build and returns it. It aborts on failure,
 * so it is not for terms of the user, which may be too deep. */
#define CLIENT_ARGS(buf, ...) client_built_args(buf, mesh_build(buf, __VA_ARGS__))
mesh_term client_built_args(const mesh_buf *buf, int rc);

/* Returns the empty argument list. */
mesh_term client_no_args(void);

/* Prints an error, which may contain untrusted text from a peer. Returns EXIT_FAILED. */
int client_fail(const struct client *c, const char *text);

/* Reports a reply that this version cannot decode. Returns EXIT_FAILED. */
int client_bad_reply(const struct client *c, const char *function);

/* ---- Cluster-wide queries. Their views (gateway/routes/admin_client.h) are sorted by name. ---- */

/* Lists the target and its peers, or only the --store. Returns an exit code. Call view_fini even on failure. */
int view_begin(struct view *view, struct client *c);

/* Builds the list from a reply of mesh_admin:info. Returns false if it is malformed. */
bool view_read(struct view *view, mesh_term info);

/* Returns the node of this name, or NULL. */
struct view_node *view_find(const struct view *view, const char *name);

/* Removes all other nodes. Returns false if none has this name. Call before view_query. */
bool view_keep_only(struct view *view, const char *name);

/* Adds the nodes of `before` that left within the last minute, so that they stay visible. Call before view_query. */
void view_keep_departed(struct view *view, const struct view *before);

/* Copies the node list (empty if allocation fails) for another query. Nodes that failed the previous query are skipped,
 * so that each costs only one timeout. */
void view_copy_nodes(struct view *view, const struct view *previous);

/* Calls a function concurrently on all C nodes and waits for the results. */
void view_query(struct view *view, struct client *c, const char *function, mesh_term args);

/* Prints the error of each node that did not respond. Returns EXIT_FAILED if there is one. */
int view_report_failures(const struct view *view, const struct client *c);

/* Returns true if a node's reply is the error MESH_ENOCAPABILITY. */
bool view_lacks_capability(const mesh_buf *reply);

#endif
