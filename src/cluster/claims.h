/* The data of an open claim, which claims.c maintains and check.c verifies. */
#ifndef CLUSTER_CLAIMS_H
#define CLUSTER_CLAIMS_H

#include "cluster/shards.h"

enum claim_answer {
    ANSWER_UNASKED,
    ANSWER_OPEN, /* none yet */
    ANSWER_REFUSED,
    ANSWER_PROMISED,
    ANSWER_MOVING,
    ANSWER_GRANTED,
};

enum claim_fate {
    FATE_WANTED,
    FATE_DROPPED, /* no longer wanted; waits for the open answers */
    FATE_ENDED,
};

/* One peer's part in a claim. */
struct claims_question {
    uint16_t peer;
    bool sent, again;
    bool named;         /* others have promised shards to this peer */
    uint64_t sent_ms;   /* the last time */
    uint64_t waited_ms; /* since when an answer is overdue: the last progress */
    uint8_t *answers;   /* an enum answer for each shard */
    uint32_t *mine;     /* for each shard the peer's last claim when it answered: it has no right from it any more */
};

struct claim {
    struct claim *next;
    uint32_t seq;
    uint64_t opened_ms;
    struct shards set;
    uint16_t *missing; /* for each shard: peers that have not granted */
    uint8_t *fates;    /* an enum fate for each */
    uint32_t left;     /* shards that have not ended */
    bool changed;      /* some shard may have become complete */
    uint64_t due_ms;   /* when the asks are to be looked at: something is to be sent, or too late */
    bool stuck;        /* policy majority: a peer is silent */
    struct claims_question *asks;
    uint32_t count, room;
};

#endif
