/* The data of an open claim, which claims.c maintains and check.c verifies. */
#ifndef CLUSTER_CLAIMS_H
#define CLUSTER_CLAIMS_H

#include "cluster/shards.h"

enum claim_answer {
    ANSWER_UNASKED,
    ANSWER_OPEN, /* sent and unanswered */
    ANSWER_REFUSED,
    ANSWER_PROMISED,
    ANSWER_MOVING,
    ANSWER_GRANTED,
};

enum claim_fate {
    FATE_WANTED,
    FATE_DROPPED, /* no longer wanted; waits for open answers */
    FATE_ENDED,
};

/* One peer's part in a claim. The arrays are parallel to the claim's set. */
struct claims_question {
    uint16_t peer;
    bool sent, again;
    bool named;         /* other peers have promised shards to this peer */
    uint64_t sent_ms;   /* the last transmission */
    uint64_t waited_ms; /* start of the timeout: the last progress */
    uint8_t *answers;   /* enum claim_answer */
    uint32_t *mine;     /* the peer's last claim when it answered, which it has thereby renounced */
};

struct claim {
    struct claim *next;
    uint32_t seq;
    uint64_t opened_ms;
    struct shards set;
    uint16_t *missing; /* per shard: peers that have not granted */
    uint8_t *fates;    /* per shard: enum claim_status */
    uint32_t left;     /* shards that have not ended */
    bool changed;      /* some shard may be complete */
    uint64_t due_ms;   /* the next transmission or timeout */
    bool stuck;        /* policy `majority`: a peer has timed out */
    struct claims_question *asks;
    uint32_t count, room;
};

#endif
