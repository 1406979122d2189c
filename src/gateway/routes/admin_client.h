/* The client of mesh_admin (node/admin/functions.h), for the dashboard and the command line. It calls one node, follows
 * redirects, lists a cluster's nodes, calls them concurrently, and decodes failures, which each user puts into its own
 * words. The calls block, and may run on any thread or in a task. */
#ifndef GATEWAY_ROUTES_ADMIN_CLIENT_H
#define GATEWAY_ROUTES_ADMIN_CLIENT_H

#include <mesh/admin.h>
#include <mesh/cluster.h>

#define ADMIN_MODULE "mesh_admin"

enum admin_cause {
    ADMIN_NO_REPLY,   /* `error` is that of mesh_rpc or mesh_store_admin */
    ADMIN_REFUSED,    /* the reply is {:error, ...}; a name that this version does not know is MESH_ESYSTEM */
    ADMIN_UNDEFINED,  /* MESH_EINVAL: the node does not have the function */
    ADMIN_OVERLOADED, /* MESH_EBUSY */
    ADMIN_RAISED,     /* MESH_ECRASHED: any other exception */
    ADMIN_REDIRECTED, /* MESH_EMOVED: too many redirects */
};

struct admin_failure {
    enum admin_cause cause;
    int error;
    const char *node;
    mesh_bytes name, text;   /* the error's name and text, for ADMIN_REFUSED */
    mesh_term reason;        /* the reason, for ADMIN_REFUSED and ADMIN_RAISED */
    mesh_reason store_error; /* from mesh_store_admin, or "" */
};

struct admin_request {
    mesh_node *node;         /* the node that makes the call */
    const mesh_store *store; /* unless NULL, the function runs on this store instead of any node */
    const char *through;     /* unless NULL, the node that relays calls to its peers, whom the caller may not reach */
    const char *function;
    mesh_term args;
    uint32_t timeout_ms; /* the timeout for each node */
    bool is_service;     /* the caller may be overloaded: see mesh_spawn_service */
    /* Puts a failure into words in *why, and returns false. Must be thread-safe. */
    bool (*explain)(const struct admin_request *request, const struct admin_failure *failure, mesh_reason *why);
    void *context;
};

/* Calls one node. The reply or exception replaces the content of the initialized buffer. Returns MESH_OK, or the
 * failure's error with *why set. */
int admin_client_call(const struct admin_request *request, const char *node, mesh_buf *value, mesh_reason *why);

/* Continues a successful call to the node `at`: while the reply is {:ok, %{node: Other}}, stores Other in `at` and
 * calls it. There may be several redirects while shards move. */
int admin_client_follow(const struct admin_request *request, char at[MESH_NAME_SIZE], mesh_buf *value,
                        mesh_reason *why);

/* Returns the error with this name, or MESH_ESYSTEM. */
int admin_client_error_of(mesh_bytes name);

/* Whether the value of a failed call says that the node does not have the function. */
bool admin_client_is_undefined(mesh_term value);

/* ---- All nodes ---- */

struct view_node {
    char name[MESH_NAME_SIZE];
    bool beam;        /* a BEAM node, which is never called */
    bool silent;      /* skipped, because an earlier call has failed */
    bool gone;        /* the node has left the cluster since an earlier view */
    uint64_t last_ns; /* time of its last reply in an earlier view, or 0 */
    bool answered;    /* view_call sets this and the fields below */
    uint64_t at_ns;   /* monotonic time of the reply */
    int error;        /* `error`, `value` and `why` are the results of admin_client_call */
    mesh_buf value;
    mesh_reason why;
};

/* The nodes of a cluster, with their replies to one request. */
struct view {
    struct view_node *nodes;
    size_t count;
};

/* Lists the node that has sent a reply of mesh_admin:info, and then its peers. Call view_fini even on failure.
 * Errors: MESH_EBADTERM, MESH_ENOMEM. */
int view_list(struct view *view, mesh_term info);
void view_fini(struct view *view);

/* Appends a node, for which view->nodes must have room. A name that is too long is truncated. */
struct view_node *view_add(struct view *view, mesh_bytes name, bool beam);

/* Calls the nodes concurrently, and waits for all of them. */
void view_call(struct view *view, const struct admin_request *request);

#endif
