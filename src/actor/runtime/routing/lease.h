/* The lease: until when the processes of a cluster node may run handlers without a new confirmation by the cluster.
 *
 * While a node is paused (SIGSTOP, a frozen virtual machine, swapping), its peers may take its shards and start the
 * same ids. A local call to a running process never consults the cluster, and neither does a timer. Either would change
 * the outdated state, which would then count as the later one. So the layer above renews a deadline while the node may
 * serve, and a worker compares its clock with that deadline before each handler.
 *
 * Without a lease a process is *stalled*: it keeps its mailbox and is in no run queue. It resumes at the next renewal.
 * If its shard is released first, it is *superseded*: its requests are routed again, its other messages are dropped,
 * and it ends with the state that it had before the pause.
 *
 * A node outside a cluster has a lease that never expires. */
#ifndef ACTOR_RUNTIME_ROUTING_LEASE_H
#define ACTOR_RUNTIME_ROUTING_LEASE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct actor;
struct local_shard;
struct runtime;

#define LEASE_REVOKED UINT64_C(0)
#define LEASE_FOREVER UINT64_MAX

/* Times are those of clock_now_ns. */
struct lease {
    _Atomic uint64_t until_ns;
    _Atomic uint64_t revoked_ns; /* the time of the last revocation */
    _Atomic bool stalls;         /* some process may be stalled */
};

static inline bool lease_is_forever(struct lease *lease)
{
    return atomic_load_explicit(&lease->until_ns, memory_order_relaxed) == LEASE_FOREVER;
}

/* Whether the lease has expired. Any thread. A relaxed load is enough, because lease_stall checks again. */
static inline bool lease_has_expired(struct lease *lease, uint64_t now_ns)
{
    return now_ns > atomic_load_explicit(&lease->until_ns, memory_order_relaxed);
}

/* Whether the lease is expired at now_ns, or was revoked after since_ns. Any thread. */
bool lease_has_lapsed(struct lease *lease, uint64_t since_ns, uint64_t now_ns);

/* Sets the deadline, and resumes the stalled processes. One thread at a time, which holds no lock of the runtime. */
void lease_renew(struct runtime *rt, uint64_t until_ns);
void lease_revoke(struct runtime *rt);

/* Suspends the scheduling of a process that has a pending message, until the lease is renewed. After true, the caller
 * must not touch the actor: it has lost ownership. False: the lease was renewed or the shard released meanwhile. */
bool lease_stall(struct runtime *rt, struct actor *a, uint64_t now_ns);

/* Sets ACTOR_SUPERSEDED on the started processes of a shard that is not held. The caller holds the shard's lock. */
void lease_supersede(struct runtime *rt, struct local_shard *local);

#endif
