/* The rank of a message to another node decides how full the link's send queue may be and still accept it. Each rank
 * gets more room than the one before, so that a burst of one rank cannot shut out the next. net/distribution/outbox.h
 * has the sizes. */
#ifndef BASE_UTIL_DEFS_SEND_RANK_H
#define BASE_UTIL_DEFS_SEND_RANK_H

enum send_rank {
    SEND_ONE_WAY,    /* a cast, info or published message, whose sender is told if the queue refuses it */
    SEND_OF_HANDLER, /* a message that a handler sends to a pid, name or topic; it cannot wait for room */
    SEND_ACCEPTED,   /* a one-way message whose sender already got MESH_OK, so it is lost if the queue refuses it */
    SEND_OF_STEP,    /* the output of a saved step, which was admitted as SEND_OF_HANDLER and is never refused */
    SEND_CALL,
    SEND_FORCED, /* never refused: a reply, a signal, a cluster message, or one already checked against the limits */
};

#endif
