/* Fair shares of one resource, such as pending requests or bytes. A *tenant* is the set of clients that share one name:
 * those with the same token subject, or all anonymous clients under the empty name.
 *
 * Anybody may take from the *capacity*, so a tenant that is alone gets all of it. Beyond it lies the *reserve*, from
 * which a tenant may take only while it has less than remains free. So each greedy tenant leaves half of what it found
 * there, and nothing ever has to be taken back. A resource with a hard bound divides that bound between the two.
 *
 * The caller serializes all calls for one resource. A failed allocation aborts. */
#ifndef GATEWAY_HTTP_SHARES_H
#define GATEWAY_HTTP_SHARES_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/bytes.h>

/* The part of the resource that one tenant holds. It exists while `held` is above 0. Callers only read it. */
struct share {
    mesh_bytes name;
    size_t held;
};

/* The shares of one resource. Set the first two fields, and zero the rest. It owns no memory while nothing is held. */
struct shares {
    size_t capacity, reserve;
    size_t total, tenants;
    struct share anonymous;
    void *named; /* the named shares, in a tsearch tree, whose cost does not depend on the names that clients choose */
};

/* Returns true if a tenant that has `held` may take `amount` more. */
bool shares_allow(const struct shares *all, size_t held, size_t amount);

/* Returns the amount that a tenant holds. */
size_t shares_held(const struct shares *all, mesh_bytes name);

/* Both add an amount above 0 to a tenant's share, and return that share. The name is copied. shares_take returns NULL
 * if shares_allow refuses the amount. shares_charge never refuses, and is for an amount that the tenant already
 * uses. */
struct share *shares_take(struct shares *all, mesh_bytes name, size_t amount);
struct share *shares_charge(struct shares *all, mesh_bytes name, size_t amount);

/* Gives back an amount above 0, and frees the share if that was all of it. */
void shares_release(struct shares *all, struct share *share, size_t amount);

#endif
