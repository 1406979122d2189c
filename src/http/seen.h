/* The capabilities that the cluster has had in the last minutes. A call to one that no node has at the moment gets 503
 * rather than 404, since its node is probably restarting. Zero-initialized, thread-safe and lock-free. */
#ifndef HTTP_SEEN_H
#define HTTP_SEEN_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { SEEN_SLOTS = 4096, SEEN_KEEP_S = 300 };

struct seen {
    /* A name's 32-bit hash above the second in which it was last seen; 0: empty. Relaxed: each stands alone. */
    _Atomic uint64_t slots[SEEN_SLOTS];
};

/* Records a name. Where the table is full, it replaces an older one. now_s is monotonic. */
void seen_add(struct seen *seen, const char *name, uint32_t now_s);
bool seen_has(const struct seen *seen, const char *name, uint32_t now_s);

#endif
