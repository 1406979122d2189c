/* Set-associative cache of stored process versions. Each set is ordered by last write, and evicts its oldest entry. */
#include "store/latest.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/path.h"

enum { LATEST_SETS = 65536, LATEST_WAYS = 4 };

struct latest_version {
    uint64_t hash; /* 0: unused */
    struct store_version version;
};

struct latest_set {
    struct latest_version ways[LATEST_WAYS];
};

void latest_init(struct latest *k)
{
    k->sets = must_calloc(LATEST_SETS, sizeof *k->sets); /* pages are faulted in on first use */
}

void latest_fini(struct latest *k)
{
    free(k->sets);
}

static struct latest_set *latest_set_of(const struct latest *k, uint64_t hash)
{
    return &k->sets[hash % LATEST_SETS];
}

void latest_fetch(const struct latest *k, uint64_t hash)
{
    path_fetch_lines(latest_set_of(k, hash), 2);
}

bool latest_find(const struct latest *k, uint64_t hash, struct store_version *version)
{
    const struct latest_set *set = latest_set_of(k, hash);
    for (int i = 0; i < LATEST_WAYS && hash != 0; i++)
        if (set->ways[i].hash == hash) {
            *version = set->ways[i].version;
            return true;
        }
    return false;
}

void latest_put(struct latest *k, uint64_t hash, struct store_version version)
{
    struct latest_set *set = latest_set_of(k, hash);
    int i = 0;
    while (i < LATEST_WAYS - 1 && set->ways[i].hash != hash)
        i++;
    memmove(set->ways + 1, set->ways, (size_t)i * sizeof *set->ways);
    set->ways[0] = (struct latest_version){hash, version};
}
