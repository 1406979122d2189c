/* Interface of a discovery strategy, which finds the names of nodes to connect to.
 *
 * A strategy only lists names. The owner's roster (roster.h) decides when each is dialled.
 *
 *    const struct discovery_strategy *gossip = discovery_strategy_of("gossip");
 *    mesh_gossip_options options = {.secret = "s3cret"};
 *    if (gossip->check(&options, &reason) == MESH_OK)
 *        error = gossip->start(&env, &options, &d, &reason);
 *    ...
 *    discovery_stop(d, stopped, context);
 *
 * All calls but `check` and `load` are on the loop's thread. Several strategies, also of the same kind, can share a
 * loop. */
#ifndef NET_DISCOVERY_STRATEGY_H
#define NET_DISCOVERY_STRATEGY_H

#include <mesh/discovery.h>
#include <mesh/error.h>
#include <mesh/term.h>

#include "net/discovery/source.h"

struct discovery;
struct logger;
struct uv_loop_s;

/* The environment that an owner provides for a strategy. */
struct discovery_env {
    struct uv_loop_s *loop; /* must stay valid until the `stopped` callback of discovery_stop */
    struct logger *logger;  /* may be NULL, and then nothing is logged */
    struct roster *roster;  /* receives the discovered names, with times from clock_now_ms, and supplies this node's
                               name and random numbers; must stay valid until discovery_stop */
    mesh_bytes file;        /* the contents that the strategy's `load` has read; valid until `start` returns */
    bool is_local;          /* the node's name and port are on loopback, so other machines cannot dial it */
    void *context;

    /* Called when the roster or the status may have changed. It runs from uv_run and never after discovery_stop, which
     * it may call. */
    void (*changed)(void *context);
};

struct discovery_strategy {
    const char *name; /* the strategy's name in the configuration, such as "gossip" or "epmd" */

    /* Validates the strategy's options struct (mesh/discovery.h) without opening files or sockets. On MESH_EINVAL,
     * *reason (may be NULL) names the option and the expected value. */
    int (*check)(const void *options, mesh_reason *reason);

    /* Reads and validates the strategy's file into an empty buffer, for env->file. It may block, so it does not run on
     * the loop's thread. It has the same errors as `start`. NULL if the strategy has no file. */
    int (*load)(const void *options, mesh_buf *file, mesh_reason *reason);

    /* Starts the strategy with options that have passed `check`, and does not retain them. `changed` is first called
     * when the loop runs. Errors, described in *reason (may be NULL): MESH_EINVAL (a file or the environment),
     * MESH_ESYSTEM (a socket or file), MESH_ENOMEM. After an error, any remaining handles close in the next loop
     * iteration. */
    int (*start)(const struct discovery_env *env, const void *options, struct discovery **out, mesh_reason *reason);
};

/* Closes the sockets immediately, and ends all callbacks to env. The strategy is freed when its handles have
 * closed, usually in the next loop iteration or after a pending host lookup; then stopped (may be NULL) is called.
 * Call exactly once per successful start. */
void discovery_stop(struct discovery *d, void (*stopped)(void *context), void *context);

/* Reports that a dialled node has refused this one's cookie. */
void discovery_note_wrong_cookie(struct discovery *d, const char *name);

/* Returns the strategy's status, which is valid until discovery_stop. */
const struct discovery_status *discovery_status_of(const struct discovery *d);

extern const struct discovery_strategy discovery_gossip, discovery_epmd, discovery_local_epmd, discovery_erlang_hosts,
    discovery_kubernetes_dns, discovery_kubernetes_dns_srv, discovery_dns_poll;

/* Returns the strategy with this name, or NULL if there is none. */
const struct discovery_strategy *discovery_strategy_of(const char *name);

/* The ranges of the option per_second, which limits the dials, and of the intervals in options. */
enum { DISCOVERY_PER_SECOND_MAX = 10000, DISCOVERY_INTERVAL_MIN_MS = 10, DISCOVERY_INTERVAL_MAX_MS = 3600000 };

/* Validates an interval and a rate. On MESH_EINVAL, *reason names the strategy and the option; `interval` is the
 * strategy's name for its interval option. */
int discovery_check_timing(const char *strategy, const char *interval, uint32_t interval_ms, uint32_t per_second,
                           mesh_reason *reason);

/* Validates that a port is at most 65535. On MESH_EINVAL, *reason names the strategy and the option. */
int discovery_check_port(const char *strategy, const char *option, uint32_t port, mesh_reason *reason);

#endif
