/* The rank of a message to another node, which decides how full the link's send queue may be for it. Each rank has more
 * room than the one before, so that a burst of one rank cannot shut out the next. net/distribution/outbox.h has the
 * sizes. */
#ifndef BASE_UTIL_DEFS_SEND_RANK_H
#define BASE_UTIL_DEFS_SEND_RANK_H

enum send_rank {
    SEND_ONE_WAY,    /* a cast, info or published message, whose sender is told if the queue refuses it */
    SEND_OF_HANDLER, /* a handler's message by pid, by name or to a topic; a handler cannot wait for room */
    SEND_ACCEPTED,   /* a one-way message whose sender already got MESH_OK, so a refusal loses it */
    SEND_CALL,
    SEND_FORCED, /* never refused: an admitted message, a reply, a signal or a message of the cluster */
};

#endif
