/* The data and functions with which the cluster state machine proves that nodes share a database, and reacts to a
 * failure of this node's database. stamps.c runs the proof with one peer, proof_state.c draws the conclusions for each
 * capability, and outage.c cedes capabilities to peers that can write. */
#ifndef CLUSTER_SHARDS_DATABASE_DATABASE_H
#define CLUSTER_SHARDS_DATABASE_DATABASE_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/shards/cluster.h"
#include "cluster/shards/message.h"

struct cluster_cap;

enum proof_status {
    PROOF_PROVEN,
    PROOF_UNPROVEN, /* the database awaits a proof: the node keeps its shards, but trusts no save */
    PROOF_REFUTED,  /* the node uses another database, and may not serve the capability */
};

/* How far a node has proven that it uses the same database as a capability's other nodes (proof_state.c). */
struct proof_state {
    uint64_t group; /* identifies the nodes that have proven to share a database; 0: the node does no proofs */
    uint32_t term;  /* the number of elections that the group has held */
    uint8_t status; /* an enum proof_status */
};

enum store_trouble {
    TROUBLE_STALLED = 1,   /* the node has failed to write to its database */
    TROUBLE_WENT_BACK = 2, /* the node's database lacks one of its earlier commits */
};

/* The steps of a proof that two nodes share a database (stamps.c), for the asking side and for the replying side. */
enum stamps_ask { ASK_NONE, ASK_WANTED, ASK_WRITING, ASK_SENDING, ASK_SENT, ASK_ANSWERED, ASK_READING };
enum stamps_reply { REPLY_NONE, REPLY_WANTED, REPLY_WRITING, REPLY_SENDING };

enum stamps_result { STAMPS_UNKNOWN, STAMPS_SAME, STAMPS_DIFFERENT };

/* The polls that ask a peer to write while this node's database fails (outage.c). */
struct outage_poll {
    bool is_open;         /* the last poll is not answered yet */
    uint64_t sent_ms;     /* when the last poll was sent; 0: none was */
    uint64_t decisive_ms; /* this node cedes if a poll sent from this time on is answered; 0: not set yet */
};

/* A member's database session, and the proofs that it shares this node's database. Zeroed when its link ends. */
struct member_proof {
    uint64_t session; /* identifies the member's connection to its database; 0: none */
    uint8_t trouble;  /* enum store_trouble */
    bool met;         /* the link is new, and the two nodes have not compared their databases yet */

    enum stamps_ask ask;       /* the step of the proof that this node has requested */
    uint64_t asked, answer;    /* the stamp that this node sent in `prove`, and the peer's stamp from `proof` */
    bool answer_saw;           /* the peer has reported in `proof` that it has read the stamp `asked` */
    uint64_t overdue_ms;       /* the deadline for the peer's `proof`, after which it counts as stalled; 0: none */
    enum stamps_result result; /* the proof's result, valid for the current sessions of both nodes */
    uint8_t misses;            /* consecutive proofs that have failed */
    uint64_t retry_ms;         /* the earliest time for the next request */

    enum stamps_reply reply; /* the step of the proof that the peer has requested */
    uint64_t request;        /* the stamp that the peer sent in `prove` */
    bool request_saw;        /* this node has read the stamp `request`, or a later one, from its database */

    struct outage_poll poll;
};

/* The state of this node's database accesses, which read and write the stamps for proofs (stamps.c). */
struct proofs {
    uint64_t stamp;       /* the last number that this node has tried to write to the database as its stamp */
    bool busy;            /* a database access (CLUSTER_STAMP) is in progress */
    bool writes;          /* the access in progress writes a stamp */
    bool outdated;        /* the node has reconnected to the database since that access began */
    bool must_write;      /* the next access must write, even if no peer needs a stamp */
    bool has_written;     /* a stamp has been written on the current database connection */
    bool is_replaced;     /* the database may have been replaced by a copy, and the proofs are still pending */
    uint32_t failures;    /* consecutive failed accesses */
    uint64_t retry_ms;    /* when to try again after a failure */
    uint64_t stall_ms;    /* the deadline for the database's answer, after which this node is stalled; 0: none */
    uint64_t troubled_ms; /* stamps_check_access does nothing before this time */
    bool stamps_changed;  /* stamps_run has messages to send or an access to start */

    /* proof_state.c writes the remaining members. It also clears is_replaced. */
    uint64_t review_ms; /* when proof_state_run must next review the capabilities */
    bool notifies;      /* CLUSTER_TRUST must be emitted, even if no capability's `trust` has changed */
    bool doubts;        /* some capability's store is not proven to be shared (not CLUSTER_TRUSTED) */
};

/* Whether this node uses the same database as the other nodes of one capability (proof_state.c). */
struct capability_proof {
    struct proof_state state; /* the group, term and status that this node announces */
    bool outside;             /* this node has not joined the view's group, and announces itself as `proving` */
    enum cluster_trust trust; /* whether saves can be relied on, as last reported by CLUSTER_TRUST */
    uint64_t pending_ms;      /* when `trust` ceased to be CLUSTER_TRUSTED */
    bool pending_logged;      /* the current wait for a proof has been logged */
    uint64_t election_ms;     /* when the nodes began to vote on which database is the right one; 0: no vote */
};

/* Whether this node has ceded one capability to its peers, because its database has failed (outage.c). */
struct capability_outage {
    bool is_ceded;       /* this node has ceded the capability, and announces itself as `leaving` */
    uint64_t ceded_ms;   /* when it last ceded the capability */
    uint64_t give_up_ms; /* when the next CLUSTER_GIVE_UP is due */
};

/* The failures of this node's database (outage.c). */
struct outage {
    bool fails;           /* the database fails, as last reported by cluster_set_store_failing */
    uint64_t works_ms;    /* when a stamp was first written after the last failure; 0: none was */
    uint64_t wrote_ms;    /* when a stamp was last written */
    uint64_t write_ms;    /* when this node writes the next stamp, while it has ceded a capability */
    uint64_t hold_ms;     /* for how long writes must succeed before this node takes a ceded capability back */
    uint64_t returned_ms; /* when it last took one back; 0: never, or it has ceded since */
};

/* stamps.c: the proof that this node and one peer use the same database */
void stamps_request(struct cluster *c, uint16_t slot); /* starts a proof, unless one is running or just failed */
void stamps_write(struct cluster *c);                  /* writes a stamp, and repeats that until it succeeds */
void stamps_check_access(struct cluster *c);           /* calls stamps_write at a limited rate, if the node has peers */
/* Asks a peer for a `proof` that shows only that the peer can write. Returns false, and sends nothing, if the peer
 * already owes a `proof`. */
bool stamps_request_write(struct cluster *c, uint16_t slot);
enum stamps_result stamps_result_of(const struct cluster *c, uint16_t slot);
/* Returns whether the member cannot write to its database, or its `proof` is overdue. */
bool stamps_is_stalled(const struct cluster *c, uint16_t slot);
void stamps_put_session(const struct cluster *c, struct writer *w); /* adds our database session to a table message */
void stamps_receive_session(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int stamps_receive_prove(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int stamps_receive_proof(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void stamps_run(struct cluster *c); /* call after capabilities_run, so that peers know the session before a proof */

/* proof_state.c: whether this node uses the same database as a capability's other nodes */
bool proof_state_is_witness(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot);
void proof_state_reconnected(struct cluster *c);
void proof_state_run(struct cluster *c);   /* call before capabilities_run */
void proof_state_touch(struct cluster *c); /* schedules a review, after a change of a table or of a proof's result */

/* outage.c: ceding capabilities while only this node's database fails (rule 13) */
void outage_note_write(struct cluster *c);                /* call when this node has written a stamp */
void outage_note_proof(struct cluster *c, uint16_t slot); /* call for each `proof` of a peer */
void outage_run(struct cluster *c);                       /* call between proof_state_run and capabilities_run */

#endif
