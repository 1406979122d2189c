/* Interface of a discovery strategy, which finds the names of nodes to connect to.
 *
 * A strategy never dials; its owner does. It keeps reporting a name while that is not `connected`, so a node that
 * returns is found again. Each name backs off, and each strategy has a rate limit (roster.h).
 *
 *    const struct discovery_strategy *gossip = discovery_strategy_of("gossip");
 *    mesh_gossip_options options = {.secret = "s3cret"};
 *    int error = gossip->start(&env, &options, &d, &reason);
 *    ...
 *    discovery_stop(d, stopped, context);
 *
 * All calls are on the loop's thread. Several strategies, also of the same kind, can share a loop. */
#ifndef NET_DISCOVERY_STRATEGY_H
#define NET_DISCOVERY_STRATEGY_H

#include "net/discovery/env.h"
#include "net/discovery/options.h"
#include "net/discovery/roster.h"

struct discovery;

struct discovery_strategy {
    const char *name; /* as in the configuration: "gossip", "epmd", ... */

    /* Validates the strategy's options struct (mesh/discovery.h) without opening files or sockets. On MESH_EINVAL,
     * *reason (may be NULL) names the option and the expected value. */
    int (*check)(const void *options, mesh_reason *reason);

    /* Validates the options, which are not retained, and starts the strategy. Nothing is reported before the loop runs.
     * Errors, described in *reason (may be NULL): MESH_EINVAL (an option), MESH_EBADNAME (env->node), MESH_ESYSTEM (a
     * socket or file), MESH_ENOMEM. After an error, any remaining handles close in the next loop iteration. */
    int (*start)(const struct discovery_env *env, const void *options, struct discovery **out, mesh_reason *reason);
};

/* Closes the sockets immediately, and ends all callbacks to env. The strategy is freed when its handles have
 * closed, usually in the next loop iteration or after a pending host lookup; then stopped (may be NULL) is called.
 * Call exactly once per successful start. */
void discovery_stop(struct discovery *d, void (*stopped)(void *context), void *context);

/* Like roster_note_failure and roster_next_absent, for the strategy's roster. */
void discovery_note_failure(struct discovery *d, const char *name, struct roster_failure failure);
bool discovery_next_absent(struct discovery *d, size_t *cursor, struct roster_absence *out);

/* Returns the name that a DNS strategy queries, if no answer has listed this node yet. Otherwise returns NULL. */
const char *discovery_dns_without_own(const struct discovery *d);

extern const struct discovery_strategy discovery_gossip, discovery_epmd, discovery_local_epmd, discovery_erlang_hosts,
    discovery_kubernetes_dns, discovery_kubernetes_dns_srv, discovery_dns_poll;

/* Returns NULL for an unknown name. */
const struct discovery_strategy *discovery_strategy_of(const char *name);

#endif
