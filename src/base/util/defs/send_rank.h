/* The rank of a message to another node, which decides how full the link's send queue may be for it. Each rank has more
 * room than the one before, so that a burst of one rank cannot shut out the next. net/distribution/outbox.h has the
 * sizes. */
#ifndef BASE_UTIL_DEFS_SEND_RANK_H
#define BASE_UTIL_DEFS_SEND_RANK_H

enum send_rank {
    SEND_ONE_WAY,    /* a cast, info or published message, whose sender learns of a refusal */
    SEND_OF_HANDLER, /* the same by pid, by name or to a topic, from a handler, which cannot wait for room */
    SEND_ACCEPTED,   /* any of those after its sender has been told MESH_OK, so that a refusal drops it */
    SEND_CALL,
    SEND_FORCED, /* never refused: admitted already, or a reply, a signal or a message of the cluster */
};

#endif
