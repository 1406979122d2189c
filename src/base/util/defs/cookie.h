/* The rule on the length of a cookie, for the library and for `mesh check-config`.
 *
 * Without certificates, the cookie is all that protects a link between machines. Whoever records one handshake can test
 * guesses of it offline, at billions a second. */
#ifndef BASE_UTIL_DEFS_COOKIE_H
#define BASE_UTIL_DEFS_COOKIE_H

#include <stdbool.h>

#include <mesh/bytes.h>

enum { COOKIE_SAFE_BYTES = 16 };

/* The explanation for a node that other machines can reach. It follows the name of the setting. */
#define COOKIE_SHORT_REFUSAL                                                                                           \
    "expected at least 16 bytes, because other machines can reach this node; use a random cookie, name the node "      \
    "NAME@localhost, or set allow-plain"

/* Whether a cookie is too short to be safe. An empty old cookie means that there is none, and does not count as
 * short. */
static inline bool cookie_is_short(mesh_bytes cookie)
{
    return cookie.len > 0 && cookie.len < COOKIE_SAFE_BYTES;
}

#endif
