/* Fair shares of one resource: see shares.h. */
#include "gateway/http/shares.h"

#include <assert.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"

static int shares_compare(const void *a, const void *b)
{
    return bytes_compare(((const struct share *)a)->name, ((const struct share *)b)->name);
}

static struct share *shares_find_named(const struct shares *all, mesh_bytes name)
{
    struct share *const *found = tfind(&(struct share){.name = name}, &all->named, shares_compare);
    return found != NULL ? *found : NULL;
}

bool shares_allow(const struct shares *all, size_t held, size_t amount)
{
    const size_t bound = all->capacity + all->reserve, left = all->total < bound ? bound - all->total : 0;
    return amount <= left && (all->total + amount <= all->capacity || held < left);
}

size_t shares_held(const struct shares *all, mesh_bytes name)
{
    const struct share *share = name.len > 0 ? shares_find_named(all, name) : &all->anonymous;
    return share != NULL ? share->held : 0;
}

struct share *shares_charge(struct shares *all, mesh_bytes name, size_t amount)
{
    struct share *share = name.len > 0 ? shares_find_named(all, name) : &all->anonymous;
    assert(amount > 0);
    if (share == NULL) {
        share = must_malloc(sizeof *share + name.len);
        *share = (struct share){.name = {memcpy(share + 1, name.data, name.len), name.len}};
        if (tsearch(share, &all->named, shares_compare) == NULL)
            abort();
    }
    all->tenants += share->held == 0;
    all->total += amount;
    share->held += amount;
    return share;
}

/* No tenant holds more than the total. If even the total is allowed, as in most calls, the tenant's share therefore
 * need not be looked up for the test. */
struct share *shares_take(struct shares *all, mesh_bytes name, size_t amount)
{
    const bool is_allowed = shares_allow(all, all->total, amount) || shares_allow(all, shares_held(all, name), amount);
    return is_allowed ? shares_charge(all, name, amount) : NULL;
}

void shares_release(struct shares *all, struct share *share, size_t amount)
{
    assert(amount > 0 && amount <= share->held);
    all->total -= amount;
    share->held -= amount;
    all->tenants -= share->held == 0;
    if (share->held > 0 || share == &all->anonymous)
        return;
    tdelete(share, &all->named, shares_compare);
    free(share);
}
