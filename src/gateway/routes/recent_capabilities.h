/* The capabilities that the cluster has had in the last minutes. A call to one that no node has at the moment gets 503
 * rather than 404, since its node is probably restarting. Zero-initialized, thread-safe and lock-free. */
#ifndef GATEWAY_ROUTES_RECENT_CAPABILITIES_H
#define GATEWAY_ROUTES_RECENT_CAPABILITIES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { RECENT_CAPABILITIES_SLOTS = 4096, RECENT_CAPABILITIES_KEEP_S = 300 };

struct recent_capabilities {
    /* Each slot has a name's 32-bit hash in its upper half, and the second in which the name was last seen in its lower
     * half. 0 means empty. Relaxed order is enough, because the slots are independent. */
    _Atomic uint64_t slots[RECENT_CAPABILITIES_SLOTS];
};

/* Records a name. Where the table is full, it replaces an older one. now_s is monotonic. */
void recent_capabilities_add(struct recent_capabilities *seen, const char *name, uint32_t now_s);
bool recent_capabilities_has(const struct recent_capabilities *seen, const char *name, uint32_t now_s);

#endif
