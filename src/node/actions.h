/* What the cluster wants done (struct cluster_action), and the runner does: shards are held and released, snapshots are
 * stored, messages are sent, and the log gets its lines. */
#ifndef NODE_ACTIONS_H
#define NODE_ACTIONS_H

#include <stdint.h>

#include "base/log.h"
#include "cluster/cluster.h"

struct capability;
struct class;
struct membership;
struct node_link;
struct remains;

/* A shard whose processes start only after the cluster was asked (shard_ask), since one of them may still be busy
 * where it was when the shard moved. */
struct action_asking {
    struct capability *capability;
    uint32_t shard;
};

/* What the actions have begun. Under the membership's lock. */
struct action_state {
    struct capability *last; /* that an action was about: thousands in a row are about one. The runner's alone */
    uint32_t releasing;      /* shards that are being released, and whose idle processes have not all ended */
    struct action_asking *asking;
    uint32_t asking_count, asking_room;
    bool cluster_ran; /* since action_settle, so that the answer for these shards may have changed */
    struct log_limit adopt_limit;
    uint64_t apart_ms; /* cluster_apart_ms, as the runtime was told of it */
};

/* Carries out an action. link: to the peer that the action names, or NULL. The runner, without the lock. */
void action_perform(struct membership *m, const struct cluster_action *a, struct node_link *link);

/* As elsewhere.unmet (runtime/runtime.h); context is the membership. Without the lock. */
void action_unmet(void *context, const struct class *class, mesh_bytes id, const struct remains *left);

/* Lets processes start without asking in those shards of which, as the cluster knows by now, no process is
 * busy where it was. The runner, with the lock, when all actions have been carried out. */
void action_settle(struct membership *m);

#endif
