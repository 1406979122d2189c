/* A network with delay, for kernels without netem: a thread that routes IP packets between TUN devices.
 *
 * Each port is a device in a network namespace, and is chosen by the last byte of a packet's destination. Packets wait
 * in a queue at their destination's port, for that port's delay; a full queue drops them, as a router does. */
#ifndef CHAOS_ROUTER_H
#define CHAOS_ROUTER_H

#include <stdbool.h>
#include <stdint.h>

enum { ROUTER_PORTS_MAX = 32 };

struct router;

struct router *router_create(void);

/* Stops the thread and closes the devices. NULL is allowed. */
void router_destroy(struct router *r);

/* Creates the device eth0 in the calling thread's namespace, for the address that ends in `host`. Call it before
 * router_start. On failure, returns false and sets errno. */
bool router_add_port(struct router *r, uint8_t host);

bool router_start(struct router *r);

/* Sets the delay of the packets to a host. Any thread may call it. */
void router_delay(struct router *r, uint8_t host, uint32_t delay_ms);

#endif
