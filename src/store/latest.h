/* Which version processes have in a store, for those that were saved lately: most saves can so be judged without a look
 * at the table. It has a fixed size, and forgets who was not saved for long. One thread at a time. */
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

/* Asks for the memory that the next two will need for a hash. */
void latest_fetch(const struct latest *k, uint64_t hash);

/* hash: a keyed one of the names of the process, in which two never meet. False: it is not known. */
bool latest_find(const struct latest *k, uint64_t hash, struct store_version *version);

void latest_put(struct latest *k, uint64_t hash, struct store_version version);

#endif
