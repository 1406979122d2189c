/* The data of an open claim, which claims.c maintains and check.c verifies. */
#ifndef CLUSTER_SHARDS_CLAIMS_H
#define CLUSTER_SHARDS_CLAIMS_H

#include "cluster/shards/shards.h"

enum claim_answer {
    ANSWER_UNSENT,
    ANSWER_OPEN, /* sent and unanswered */
    ANSWER_REFUSED,
    ANSWER_PROMISED,
    ANSWER_QUEUED,
    ANSWER_MOVING,
    ANSWER_GRANTED,
};

enum claim_status {
    CLAIM_WANTED,
    CLAIM_DROPPED, /* no longer wanted; waits for open answers */
    CLAIM_ENDED,
};

/* One peer's part in a claim. The arrays are parallel to the claim's set. */
struct claim_request {
    uint16_t peer;
    bool sent, again;
    bool named;           /* other peers have said that they promised shards to this peer */
    bool stuck;           /* policy `majority`: the peer has timed out, and has not answered since */
    uint64_t sent_ms;     /* when the request was last sent */
    uint64_t waited_ms;   /* start of the timeout: the last request or answer */
    uint8_t *answers;     /* enum claim_answer */
    uint32_t *last_claim; /* the peer's last claim when it answered, which it has thereby renounced */
};

struct claim {
    struct claim *next;
    uint32_t seq;
    uint64_t opened_ms;
    struct shards set;
    uint16_t *missing;  /* per shard: the number of peers that have not granted it */
    uint8_t *status;    /* per shard: enum claim_status */
    uint32_t remaining; /* shards that have not ended */
    bool changed;       /* some shard may be complete, so claims_finish must look */
    uint64_t due_ms;    /* the next transmission or timeout */
    struct claim_request *requests;
    uint32_t count, capacity;
};

#endif
