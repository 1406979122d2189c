/* The node of `mesh dev`: a child that runs `mesh run`, with the user's settings and defaults for development. */
#ifndef CLI_DEV_NODE_H
#define CLI_DEV_NODE_H

#include "cli/config/resolve.h"
#include "cli/dev/child.h"

struct dev_node {
    struct resolved *resolved;
    struct dev_words flags; /* the user's flags, and then the defaults that are the same for each start */
    bool asan;
    bool has_own_store;   /* the node uses the store in DEV_FOLDER */
    bool has_own_cookie;  /* the cookie is generated, and passed in the environment */
    bool chooses_port;    /* the port for peers and clients is chosen anew at each start */
    bool chooses_http;    /* the user gave no --http */
    bool was_killed;      /* a stop needed SIGKILL, and no node has been ready since */
    uint16_t http_port;   /* the chosen HTTP port; 0 before the first start */
    int http_reservation; /* a socket that keeps other `mesh dev` from choosing that port, or -1 */
    pid_t pid;            /* 0 if no node runs */
};

/* Borrows the user's settings, and copies their `flags` (NULL-terminated). */
void dev_node_init(struct dev_node *n, struct resolved *resolved, const char *const *flags);

/* Stops the node if it runs. */
void dev_node_fini(struct dev_node *n);

/* Adds the other sources and the defaults, and validates the result. Prints errors in the name of `command`, and
 * returns an exit code. */
int dev_node_configure(struct dev_node *n, const struct command *command);

/* Returns false and prints an error if the address of --http is taken. */
bool dev_node_can_listen(const struct dev_node *n);

/* Starts a node, and waits until it is ready. Returns false if it has ended instead, or `mesh dev` was told to stop. */
bool dev_node_start(struct dev_node *n, const struct dev_words *modules);

/* Returns true if a new process can load the modules, which tells a broken build from one that only a running node
 * cannot load. That process prints its errors. It has an empty store, and no port or capability. */
bool dev_node_can_load(const struct dev_node *n, const struct dev_words *modules);

/* Returns false and prints the cause if the node has just ended. */
bool dev_node_check(struct dev_node *n);

/* Stops the node. Does nothing if no node runs. */
void dev_node_stop(struct dev_node *n);

void dev_node_print_addresses(const struct dev_node *n);

/* Prints the files that stand for the modules that the user has listed, and the capabilities unless they are listed. */
void dev_node_print_modules(const struct dev_node *n, const struct dev_words *modules);

#endif
