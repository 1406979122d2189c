/* Test network of a chaos scenario: either the host's loopback, or one network namespace ("machine") per node.
 *
 * Machines are attached to a bridge or a delaying router, in a namespace that this program enters. The namespaces are
 * anonymous, so they disappear with their last process and descriptor, and the real network is never changed. Needs
 * root, `ip` and `nft`. Main thread only, except for stage_enter. */
#ifndef CHAOS_STAGE_H
#define CHAOS_STAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { STAGE_MACHINES_MAX = 24, STAGE_HOST_SIZE = 16, STAGE_COOKIE_SIZE = 33 };

#define STAGE_OWN_HOST "10.77.0.1" /* the program's own address on a STAGE_ROUTED network */

enum stage_network { STAGE_LOOPBACK, STAGE_BRIDGED, STAGE_ROUTED };

/* A loopback port that is reserved, so that no other program gets it. A listener with SO_REUSEADDR can bind it. */
struct stage_port {
    uint16_t port; /* 0 if no port is reserved */
    /* The reserving socket, or -1 in a namespace, where a fixed port below the ephemeral range is used. */
    int fd;
};

struct stage {
    bool apart;
    struct router *router; /* NULL unless the network is STAGE_ROUTED */
    size_t machines;
    int home;                       /* the program's original namespace, or -1 */
    int spaces[STAGE_MACHINES_MAX]; /* the namespace of each machine, or -1 */
    struct stage_port epmd;
    char cookie[STAGE_COOKIE_SIZE]; /* random, because the demos run on users' machines */
};

/* Creates the network. Call it before the program starts any thread. On failure, prints the reason and returns false.
 * Call stage_fini in either case. */
bool stage_init(struct stage *s, enum stage_network network, size_t machines);
void stage_fini(struct stage *s);

/* Returns whether this program may create such a network. Root may, unless the system forbids it. */
bool stage_possible(enum stage_network network);

/* Reserves a port, or takes `if_apart` if the machines have namespaces. On failure, prints why and returns false. */
bool stage_reserve_port(const struct stage *s, uint16_t if_apart, struct stage_port *p);
void stage_release_port(struct stage_port *p);

/* Writes the IP address of a machine to `host`. */
void stage_host(const struct stage *s, size_t machine, char host[STAGE_HOST_SIZE]);

/* Moves the calling thread, and whatever it starts later, to the machine. Safe after fork. Returns 0, or -1 with errno
 * set. */
int stage_enter(const struct stage *s, size_t machine);

/* Drops the packets that reach a machine from the machines in `from`, one bit for each. Replaces its earlier cuts in
 * one step. */
bool stage_cut(const struct stage *s, uint32_t from, size_t to);

/* Delays the packets that reach a machine. STAGE_ROUTED only. */
void stage_delay(const struct stage *s, size_t machine, uint32_t delay_ms);

/* Resets every connection of a machine at both ends, except those of one port. */
bool stage_reset(const struct stage *s, size_t machine, uint16_t spared_port);

/* Removes all cuts of all machines. */
bool stage_heal(const struct stage *s);

#endif
