/* The three lifecycles of the cluster state machine. Each has one setter, which asserts the transitions below.
 *
 * The boot (rule 8) is set by boot_set_phase. A node without discovery is never refused, and may claim in any phase.
 *
 *   phase       what holds                                                              next
 *   WAITING     The node looks for its cluster, and claims nothing.                     REFUSED, DONE
 *   REFUSED     A peer refuses the node. Requests wait, since another may accept it.    WAITING, BARRED, DONE
 *   BARRED      The refusal has lasted, and requests fail.                              WAITING, DONE
 *   REVOKED     The node has served alone, and a cluster refuses it. Requests fail,     WAITING, DONE
 *               and the node releases its shards.
 *   DONE        The node may claim. This is final once it has had a link to a C node.   REVOKED
 *
 * The drain of the node is set by capabilities_set_drain.
 *
 *   NONE        Capabilities may be registered.                                         RUNNING
 *   RUNNING     No capability is active, and the node hands over its shards.            VACATED, NONE
 *   VACATED     CLUSTER_DRAINED was emitted, and the node declines snapshots.           NONE
 *
 * This node's registration of a capability is set by capabilities_set_registration. The capability is in the node's
 * table while it is ACTIVE, LEAVING or DRAINING.
 *
 *   NONE        Only peers have had the capability.                                     ACTIVE, ENDED
 *   ACTIVE      The node may claim shards of it.                                        LEAVING, DRAINING
 *   LEAVING     It was unregistered, but shards, processes or snapshots may remain.     ENDED, ACTIVE
 *   DRAINING    It is leaving because of a drain, and cluster_undrain restores it.      DRAINED, ACTIVE, LEAVING
 *   DRAINED     It has left because of a drain, and cluster_undrain restores it.        ACTIVE, ENDED
 *   ENDED       It has left, or was not registered when a drain began.                  ACTIVE */
#ifndef CLUSTER_SHARDS_PHASES_H
#define CLUSTER_SHARDS_PHASES_H

enum boot_phase { BOOT_WAITING, BOOT_REFUSED, BOOT_BARRED, BOOT_REVOKED, BOOT_DONE };

enum drain_phase { DRAIN_NONE, DRAIN_RUNNING, DRAIN_VACATED };

enum registration_phase {
    REGISTRATION_NONE,
    REGISTRATION_ACTIVE,
    REGISTRATION_LEAVING,
    REGISTRATION_DRAINING,
    REGISTRATION_DRAINED,
    REGISTRATION_ENDED,
};

#endif
