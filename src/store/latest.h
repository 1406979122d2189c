/* Fixed-size cache of the stored versions of recently saved processes, so that the file store can check most saves
 * without reading its table. Not thread-safe. */
#ifndef STORE_LATEST_H
#define STORE_LATEST_H

#include <stdbool.h>
#include <stdint.h>

#include "store/store.h"

struct latest_set;

struct latest {
    struct latest_set *sets;
};

void latest_init(struct latest *k);
void latest_fini(struct latest *k);

void latest_fetch(const struct latest *k, uint64_t hash);

/* hash is a keyed hash of the process's names, and assumed to be collision-free. Returns false on a miss. */
bool latest_find(const struct latest *k, uint64_t hash, struct store_version *version);

void latest_put(struct latest *k, uint64_t hash, struct store_version version);

#endif
