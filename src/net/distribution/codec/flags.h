/* Distribution flags: the capabilities that nodes exchange in the handshake. See erl_dist_protocol(3), "Distribution
 * Flags", and OTP's lib/kernel/include/dist.hrl.
 *
 * Every BEAM since OTP 22 supports fragments. Programs built on OTP's ei library support neither fragments nor the atom
 * cache, and get an older packet format (frame.h). A peer with the cache but no fragments would need a third format,
 * and is rejected.
 *
 * The atom cache is used only with BEAM nodes, which must look up each atom that arrives in full. C nodes need no
 * such lookup, and disable it between themselves (flags_negotiate). */
#ifndef NET_DISTRIBUTION_CODEC_FLAGS_H
#define NET_DISTRIBUTION_CODEC_FLAGS_H

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

#define DIST_PUBLISHED (UINT64_C(1) << 0) /* the node is visible, not hidden */
#define DIST_EXTENDED_REFERENCES (UINT64_C(1) << 2)
#define DIST_MONITOR (UINT64_C(1) << 3)
#define DIST_FUN_TAGS (UINT64_C(1) << 4)
#define DIST_MONITOR_NAME (UINT64_C(1) << 5)
#define DIST_NEW_FUN_TAGS (UINT64_C(1) << 7)
#define DIST_EXTENDED_PIDS_PORTS (UINT64_C(1) << 8)
#define DIST_EXPORT_PTR_TAG (UINT64_C(1) << 9)
#define DIST_BIT_BINARIES (UINT64_C(1) << 10)
#define DIST_NEW_FLOATS (UINT64_C(1) << 11)
#define DIST_UNICODE_IO (UINT64_C(1) << 12)
#define DIST_HDR_ATOM_CACHE (UINT64_C(1) << 13)
#define DIST_SMALL_ATOM_TAGS (UINT64_C(1) << 14)
#define DIST_UTF8_ATOMS (UINT64_C(1) << 16)
#define DIST_MAP_TAG (UINT64_C(1) << 17)
#define DIST_BIG_CREATION (UINT64_C(1) << 18)
#define DIST_SEND_SENDER (UINT64_C(1) << 19)
#define DIST_BIG_SEQTRACE_LABELS (UINT64_C(1) << 20)
#define DIST_EXIT_PAYLOAD (UINT64_C(1) << 22) /* an exit's reason follows the control tuple */
#define DIST_FRAGMENTS (UINT64_C(1) << 23)
#define DIST_HANDSHAKE_23 (UINT64_C(1) << 24)
#define DIST_UNLINK_ID (UINT64_C(1) << 25)
#define DIST_MANDATORY_25_DIGEST (UINT64_C(1) << 26) /* implies all of DIST_MANDATORY_25 */
#define DIST_SPAWN (UINT64_C(1) << 32)               /* needed for rpc:call since OTP 25 */
#define DIST_NAME_ME (UINT64_C(1) << 33)             /* the dialling node asks to be assigned a name */
#define DIST_V4_NC (UINT64_C(1) << 34)               /* a pid's id and serial have 32 bits each */
#define DIST_ALIAS (UINT64_C(1) << 35)
#define DIST_ALTACT_SIG (UINT64_C(1) << 37)     /* the send operation that replaces ALIAS_SEND from OTP 28 on */
#define DIST_NATIVE_RECORDS (UINT64_C(1) << 38) /* terms may contain the native records of OTP 29 */

/* The next flags are Mesh's own, and OTP ignores them. DIST_MESH, the highest bit below the sign, marks a C node. */
#define DIST_MESH (UINT64_C(1) << 62)

/* A link can resume on a new connection (docs/internals/protocol.md, "A link and its connections"). */
#define DIST_RESUME (UINT64_C(1) << 61)

/* A packet body may be a compact frame (docs/internals/protocol.md), whose first byte is below DIST_COMPACT_END. */
#define DIST_COMPACT (UINT64_C(1) << 60)
#define DIST_COMPACT_END 6u

/* Compact frames may have any length, and may carry typed values. It has effect only together with DIST_COMPACT. */
#define DIST_COMPACT_FULL (UINT64_C(1) << 53)

/* With these flags, a node that dials without TLS lets the peer decide whether both can do better. Not negotiated. */
#define DIST_HAS_TLS (UINT64_C(1) << 59)   /* the dialler has a certificate */
#define DIST_HAS_KEY (UINT64_C(1) << 56)   /* the dialler can use the cookie key */
#define DIST_IS_REMOTE (UINT64_C(1) << 55) /* the peer is on another machine, which a proxy may hide from it */

/* The position of two flag bits in which the sender states its enum serving_state. They are not negotiated. */
#define DIST_SERVING_STATE_SHIFT 57

/* The sender may be about to join a cluster that it has found by itself. This flag is not negotiated. */
#define DIST_IS_JOINING (UINT64_C(1) << 54)

/* The flags that OTP 25 requires of its peers, and those that OTP 26 adds. */
#define DIST_MANDATORY_25                                                                                              \
    (DIST_EXTENDED_REFERENCES | DIST_FUN_TAGS | DIST_NEW_FUN_TAGS | DIST_EXTENDED_PIDS_PORTS | DIST_EXPORT_PTR_TAG |   \
     DIST_BIT_BINARIES | DIST_NEW_FLOATS | DIST_UTF8_ATOMS | DIST_MAP_TAG | DIST_BIG_CREATION | DIST_HANDSHAKE_23)
#define DIST_MANDATORY_26 (DIST_UNLINK_ID | DIST_V4_NC)

#define DIST_REQUIRED (DIST_MANDATORY_25 | DIST_MANDATORY_26)

/* The flags that a visible node offers, besides DIST_HDR_ATOM_CACHE and the Mesh extensions. A hidden node, such as a
 * `mesh` command, omits DIST_PUBLISHED. */
#define DIST_OFFERED                                                                                                   \
    (DIST_REQUIRED | DIST_FRAGMENTS | DIST_PUBLISHED | DIST_MONITOR | DIST_MONITOR_NAME | DIST_UNICODE_IO |            \
     DIST_SMALL_ATOM_TAGS | DIST_SEND_SENDER | DIST_BIG_SEQTRACE_LABELS | DIST_EXIT_PAYLOAD |                          \
     DIST_MANDATORY_25_DIGEST | DIST_SPAWN | DIST_ALIAS)
static_assert(DIST_OFFERED == UINT64_C(0xD07DF5FBD), "accepted by OTP 25 and later as a visible node");

/* Further flags that are offered for OTP 28 and later; older nodes ignore them. */
#define DIST_NEWER (DIST_ALTACT_SIG | DIST_NATIVE_RECORDS)

/* Adds the flags that DIST_MANDATORY_25_DIGEST implies. */
static inline uint64_t flags_expand(uint64_t theirs)
{
    return theirs & DIST_MANDATORY_25_DIGEST ? theirs | DIST_MANDATORY_25 : theirs;
}

/* Whether a peer has all required flags. Unknown flags are ignored. */
static inline bool flags_suffice(uint64_t theirs)
{
    return (flags_expand(theirs) & DIST_REQUIRED) == DIST_REQUIRED &&
           (theirs & DIST_FRAGMENTS || !(theirs & DIST_HDR_ATOM_CACHE));
}

/* Returns the flags in effect between two nodes. Hidden nodes are short-lived, so their links are not resumable, and
 * use no compact frames. */
static inline uint64_t flags_negotiate(uint64_t ours, uint64_t theirs)
{
    const uint64_t both = ours & flags_expand(theirs);
    if (!(both & DIST_MESH))
        return both & ~(DIST_RESUME | DIST_COMPACT);
    return both & ~(DIST_HDR_ATOM_CACHE | (both & DIST_PUBLISHED ? 0 : DIST_RESUME | DIST_COMPACT));
}

#endif
