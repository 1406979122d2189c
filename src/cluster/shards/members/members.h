/* The members of the cluster, which are this node and its peers: their table, the comparison of their links, and this
 * node's recovery from a pause. A member's *slot* is its index in the table. A C peer is *ready* once its hello has
 * arrived. */
#ifndef CLUSTER_SHARDS_MEMBERS_MEMBERS_H
#define CLUSTER_SHARDS_MEMBERS_MEMBERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/shards/cluster.h"
#include "cluster/shards/database/database.h"
#include "cluster/shards/message.h"

struct block;
struct cluster_entry;
struct handoff_pieces;
struct migration;

enum {
    SELF = 0, /* this node's slot */
    NO_MEMBER = UINT16_MAX,
    CLUSTER_WORDS = CLUSTER_MEMBERS_MAX / 64, /* the words of a bitmap of slots */
};

enum member_link {
    LINK_DOWN,
    LINK_OPEN, /* the link is up, but the hello has not arrived */
    LINK_READY,
};

/* The hand-off queue to one peer: sent and unacknowledged snapshots, followed by unsent snapshots and grants. */
struct handoff {
    struct migration *first, *last;
    struct migration *unsent;   /* the first unsent entry, or NULL */
    struct migration *priority; /* the last unsent entry that handoff_add_busy put ahead, or NULL */
    size_t in_flight_bytes;     /* the bytes that were sent and are not acknowledged yet */
    size_t bytes;               /* in_flight_bytes plus the bytes of the unsent snapshots */
    size_t lead_bytes;          /* how much more than a window may be queued, to fill the link despite barriers */
    uint64_t busy_ms, idle_ms;  /* when in_flight_bytes last rose from 0, and when an `ack` last brought it back */
    uint32_t count;             /* the number of entries */
    uint32_t last_parcel;       /* the sequence number of the last parcel */
    uint32_t pieces;            /* the `piece` messages that are not acknowledged yet */
};

/* How a peer's set of links compares with this node's (members/links.c). A *digest* is the hash of such a set. */
struct member_links {
    uint64_t digest;        /* the digest that the peer has last announced */
    uint64_t digest_ms;     /* when `digest` last changed */
    uint64_t differs_ms;    /* when `digest` began to differ from this node's; 0: they are equal */
    uint64_t requested_ms;  /* when this node last requested the peer's list of links; 0: never */
    uint64_t listed;        /* the digest of the `list` from which `missing` was computed; 0: there was none */
    uint64_t *missing;      /* the identities of the nodes that the peer is linked to and this node was not */
    uint32_t missing_count; /* the length of `missing` */
    bool relist;            /* this node has lost a link since that `list` came, so `missing` may be incomplete */
};

/* How long a peer's messages take to arrive, as estimated from the times that they carry (members/pause.c). */
struct member_delay {
    int64_t shift_ms;   /* our clock minus the peer's, measured with the link's fastest message; INT64_MAX: unknown */
    bool shift_guessed; /* shift_ms is an estimate, from a message that waited while this node was paused */
    uint64_t late_ms;   /* how much longer the peer's last message took than its fastest one */
};

/* The ways in which a peer can be the cause of a partition (partition.c). */
struct member_partition {
    bool lost;         /* the link is down, and the peer may still be serving */
    bool overdue;      /* a wait between this node and the peer timed out, and the peer has been silent since */
    bool has_lost;     /* the peer reports that it has lost peers */
    uint64_t heard_ms; /* when the peer's last message arrived */
};

/* This node or a peer. The members are grouped by the file that writes them. */
struct member {
    /* The node and its link (members/table.c). */
    char *name;              /* the node's name; NULL: the slot is empty */
    uint32_t len;            /* the length of `name` */
    uint32_t creation;       /* the number that distinguishes the starts of a node with this name */
    enum member_link link;   /* whether the link is up, and whether the hello has arrived */
    enum cluster_kind kind;  /* whether the peer is a C node, a BEAM node or a hidden one */
    uint32_t version;        /* the agreed protocol version */
    uint64_t name_hash;      /* the SipHash-2-4 of the name */
    uint64_t identity;       /* a hash of the name and the creation, which differs for each start of a node */
    uint32_t downs;          /* the number of recent failures of the link */
    uint64_t up_ms, down_ms; /* when the link last came up, and when it last ended */
    uint64_t damped_ms;      /* flap damping: the member causes no rebalancing until this time */
    bool returned;           /* this creation of the peer was linked before, so it has not just started */

    /* The contents of the member's hello and of its table of capabilities (capabilities/). */
    uint64_t counter;              /* the version of the member's capability table */
    struct cluster_entry *entries; /* the member's capabilities, sorted by cluster_cap.place */
    uint32_t entry_count;          /* the length of `entries` */
    uint64_t announces_ms; /* a BEAM node that has not listed its capabilities yet may do so until then; else 0 */
    char *store;           /* the name of the member's store, for error messages, or NULL */
    bool backs;            /* the peer has the policy `majority` */
    uint64_t room;         /* the most snapshot bytes that the peer takes per message */

    /* The member's effect on this node's boot (boot.c). */
    bool in_doubt;   /* the peer is starting, and a node that it has not reached may be running */
    bool is_refused; /* its hello was refused, so the link is closing, and its messages are ignored */

    /* The hand-offs to and from the member (handoff.c, progress.c). */
    struct handoff out;            /* the snapshots and grants that are queued for the peer */
    struct handoff_pieces *pieces; /* the start of a large snapshot, received in `piece` messages; or NULL */
    uint64_t progress_ms;          /* when a hand-off to or from this peer last made progress */

    bool probed; /* the peer has not answered the probe that this node sent after a pause (members/pause.c) */
    bool older;  /* the peer has announced an older cluster than ours (origin.c) */
    struct member_links links;
    struct member_delay delay;
    struct member_partition partition;
    struct member_proof proof;
};

/* The index and the counts of the table of members (members/table.c). */
struct cluster_peers {
    uint16_t *index;        /* a hash table of slots by name; NO_MEMBER marks an empty cell */
    uint32_t open;          /* the number of linked C peers whose hello has not arrived */
    uint32_t ready;         /* the number of linked C peers whose hello has arrived */
    bool ever_linked;       /* this node has had a link to a C node */
    uint64_t first_link_ms; /* when the first such link came up */
    uint64_t last_link_ms;  /* when the latest such link came up */
    bool quorum;            /* this node and its peers are a majority, or the policy needs none */
};

/* A node that peers are linked to and this node is not. */
struct unlinked_node {
    uint64_t name_hash, identity; /* as in struct member */
    char *name;                   /* the node's name; owned */
    uint32_t creation;            /* the node's creation, from the peer's list */
    uint64_t since_ms;            /* when a peer first listed the node, plus the pauses of this node since then */
    uint64_t dial_ms;             /* when CLUSTER_DIAL is next due */
    bool reported;                /* the node has been logged as unreachable */
};

/* This node's set of links, and how it compares with those of the peers (rule 3; members/links.c). */
struct cluster_links {
    uint64_t digest;      /* the sum of the identities of this node and its linked C peers */
    uint64_t changed_ms;  /* when `digest` last changed */
    uint64_t topology_ms; /* when the digest of this node or of a peer last changed */

    uint64_t announced;    /* the digest that was last sent to the peers; 0: the next one is sent even if it is equal */
    uint64_t announce_ms;  /* when the next announcement is due; UINT64_MAX: none is */
    uint64_t announced_ms; /* when the last announcement was due */
    uint32_t batch_ms;     /* for how long link changes were collected before the latest announcement */
    struct block *list;    /* the encoded `list` message, kept because many peers may request it; or NULL */
    uint64_t list_digest;  /* the value of `digest` when `list` was encoded */

    bool synced;                    /* this node is linked to all its peers' peers, or has waited join_ms for them */
    uint64_t check_ms;              /* when to recompute `synced`; UINT64_MAX: never */
    uint32_t differing;             /* the number of ready peers whose digest differs from this node's */
    bool recount;                   /* `differing` is out of date, and must be recounted */
    struct unlinked_node *unlinked; /* the nodes that peers are linked to and this node is not */
    uint32_t unlinked_count;        /* the length of `unlinked` */
};

/* The last time that this node did not run for more than suspect_ms, and its recovery from that (members/pause.c). */
struct cluster_pause {
    bool suspect;            /* the node does not serve, because peers may have taken its shards during the pause */
    uint64_t length_ms;      /* how long the pause lasted */
    uint64_t resumed_ms;     /* when the pause ended */
    uint64_t nonce;          /* the number of the pause, which tells the answers to its probes from earlier ones */
    uint32_t probes;         /* the number of unanswered probes */
    uint32_t expected_peers; /* the number of C peers that the node waits for before it serves again */
    uint64_t alone_ms;       /* when the node stops waiting for those peers */
};

/* table.c: the table of members, and the start and end of their links */
void members_init(struct cluster *c, mesh_bytes name, uint32_t creation);
void members_fini(struct cluster *c);
uint16_t member_find(const struct cluster *c, mesh_bytes name); /* returns the slot, or NO_MEMBER */
uint64_t members_hash_name(mesh_bytes name);
uint64_t members_identity_of(uint64_t name_hash, uint32_t creation); /* the result is never 0 */
/* Returns whether the node with this hash of its name and this identity is this node or a linked peer. */
bool members_is_linked(const struct cluster *c, uint64_t hash, uint64_t identity);
bool members_is_voter(const struct cluster *c, uint16_t slot); /* whether the peer counts towards a majority */
uint32_t members_count_voters(const struct cluster *c);        /* the count includes this node */
void members_set_ready(struct cluster *c, uint16_t slot, uint32_t version, uint64_t digest, uint64_t downs);
/* Returns whether this node is synced, has booted, has its quorum, and is neither suspect nor draining. */
bool members_may_claim(const struct cluster *c);
void members_run(struct cluster *c);

/* links.c: whether this node is linked to all its peers' peers (rule 3) */
void members_init_links(struct cluster *c); /* call once this node has its identity */
void members_fini_links(struct cluster *c); /* call before the members are freed */
/* Adds `by` to this node's digest: the identity of a C peer at its link's start, or its negation at its end. */
void members_links_changed(struct cluster *c, uint64_t by);
void members_announce(struct cluster *c); /* schedules a `links` message, even if no link has changed */
/* Records the digest from the peer's hello. */
void members_set_first_digest(struct cluster *c, uint16_t slot, uint64_t digest);
void members_set_digest(struct cluster *c, uint16_t slot, uint64_t digest);
/* Drops the list of a peer whose link has ended. If it is a C node, the other peers' lists become incomplete. */
void members_forget_list(struct cluster *c, uint16_t peer);
const struct unlinked_node *members_find_unlinked(const struct cluster *c, uint64_t identity); /* NULL if none */
void members_extend_timeouts(struct cluster *c, uint64_t gap_ms); /* call after a pause of this node */
int members_receive_links(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int members_receive_list(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void members_run_links(struct cluster *c); /* announces the digest and recomputes `synced`, if they are due */

/* pause.c: the recovery from a pause of this node, and the delay of messages */
void members_suspect(struct cluster *c, uint64_t gap_ms); /* stops serving after a pause, and probes all links */
void members_end_probe(struct cluster *c, uint16_t slot); /* stops waiting for the peer's answer, if one is awaited */
int members_receive_probe(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void members_check_suspect(struct cluster *c);
void members_update_delay(struct cluster *c, uint16_t slot, uint64_t sent_ms, uint64_t clock);

#endif
