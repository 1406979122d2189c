/* The data of an open claim: this node's request to all peers for a set of shards. claims.c maintains it. */
#ifndef CLUSTER_SHARDS_CLAIMS_H
#define CLUSTER_SHARDS_CLAIMS_H

#include "cluster/shards/shards.h"

enum claim_answer {
    ANSWER_UNSENT,
    ANSWER_OPEN, /* the request was sent, and is not answered yet */
    ANSWER_REFUSED,
    ANSWER_PROMISED,
    ANSWER_QUEUED,
    ANSWER_MOVING,
    ANSWER_GRANTED,
};

enum claim_status {
    CLAIM_WANTED,
    CLAIM_DROPPED, /* the shard is no longer wanted, but stays in the claim until all answers have arrived */
    CLAIM_ENDED,
};

/* One peer's part of a claim: the request to it, and its answers. Both arrays have an element per claimed shard. */
struct claim_request {
    uint16_t peer;
    bool sent, again;
    bool named;         /* other peers have said that they promised shards to this peer */
    bool stuck;         /* policy `majority`: the peer has timed out, and has not answered since */
    uint64_t sent_ms;   /* when the request was last sent */
    uint64_t waited_ms; /* when the timeout began: at the last request or answer */
    uint8_t *answers;   /* per shard: the peer's last answer, an enum claim_answer */
    /* Per shard, a claim number from the peer's answer. The peer has given up its own claims on that shard with this or
     * a lower number. */
    uint32_t *last_claim;
};

struct claim {
    struct claim *next;
    uint32_t seq;
    uint64_t opened_ms;
    struct shards set;
    uint16_t *missing;  /* per shard: the number of peers that have not granted it */
    uint8_t *status;    /* per shard: enum claim_status */
    uint32_t remaining; /* the number of shards that are not CLAIM_ENDED */
    bool changed;       /* some shard may now be held or given up, so claims_finish must run */
    uint64_t due_ms;    /* when the next request must be sent, or the next timeout expires */
    struct claim_request *requests;
    uint32_t count, capacity;
};

#endif
