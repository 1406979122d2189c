/* What the files of src/cluster/ share: the tables of one node, and who changes which part of them.
 *
 *   cluster.c   set-up, time, the order of a run, dispatch of messages
 *   actions.c   the queue of what is to be done outside
 *   members.c   nodes and their links; rule 3 (synced), damping, probes
 *   tables.c    what each node has; hello and table messages; rule 6
 *   views.c     the merged view of a capability, and its ring
 *   plan.c      what to claim, and when; rule 8
 *   yield.c     shards that are left to a BEAM node before it has said that it has them
 *   claims.c    shards that this node asks for; rule 1, epochs, policies
 *   grants.c    shards that others ask for; rules 4 and 5
 *   backing.c   whether a majority backs a hold; rule 11
 *   partial.c   partial partitions; rule 12
 *   fencing.c   when the fencing tokens of held shards are renewed
 *   handoff.c   processes on their way from one holder to the next
 *   parcel.c    one of them
 *   busy.c      those that are inside a handler meanwhile
 *   echoes.c    what may come twice
 *   founded.c   which of two clusters is the older one; rule 10
 *   reunion.c   shards that two nodes held, until one has the states of both
 *   left.c      states at a node that does not hold their shard
 *   rivals.c    second states of a process there
 *   route.c     where a request goes; rule 7 */
#ifndef CLUSTER_STATE_H
#define CLUSTER_STATE_H

#include "base/alloc.h"
#include "cluster/cluster.h"
#include "cluster/message.h"
#include "term/block.h"

enum {
    SELF = 0, /* the slot of this node among the members */
    NOBODY = UINT16_MAX,
    RULE_SYNCED = 3,
    RULE_PROMISE = 5,
    RULE_CONFLICT = 6,
    RULE_REUNION = 9,
    RULE_FOUNDED = 10,
    RULE_BACKING = 11,
    BEAM_SHARDS = 4096,
    CLUSTER_WORDS = CLUSTER_MEMBERS_MAX / 64,
};

/* ---- members ---- */

enum member_link {
    LINK_DOWN,
    LINK_OPEN, /* up, but its hello has not come */
    LINK_MET,
};

/* A capability that a node says it has. */
struct cluster_entry {
    struct cluster_cap *capability;
    uint32_t shards;
    uint8_t strategy, weight;
    bool leaving;
    uint64_t store, since_ms; /* of durable processes; 0: none. Since 1970 */
};

/* A store that was refused once stays so while the node runs: should the others end, what they have saved would look as
 * if it had never been. */
#define STORE_REFUSED UINT64_MAX

enum { STORE_NAME_MAX = 160 }; /* bytes; the rest of a longer one is left out */

struct parcel;

/* Parcels to one peer, in order: sent ones until they are acknowledged, then those that wait. */
struct handoff {
    struct parcel *first, *last;
    struct parcel *unsent; /* the first that was not sent; NULL: all were */
    struct parcel *early;  /* the last unsent one that was put before the others; or NULL */
    size_t flying_bytes;   /* sent, not acknowledged */
    uint32_t count;
    uint32_t run; /* the number of the last message */
};

struct member {
    char *name; /* NULL: an empty slot */
    uint32_t len;
    uint32_t creation;
    enum member_link link;
    enum cluster_kind kind;
    uint32_t version;   /* of the messages to it */
    uint64_t name_hash; /* SipHash-2-4 of the name */
    uint64_t identity;  /* of name and creation */

    uint64_t counter; /* of its table: greater ones replace it */
    struct cluster_entry *entries;
    uint32_t entry_count;
    char *store; /* of its durable processes, as people know it; NULL: it has none, or does not say */

    uint64_t digest;    /* of its links, as it announced them last */
    uint64_t digest_ms; /* when that last changed */
    bool relist;        /* this node has lost a link since the list came, so `missing` may be incomplete */
    uint64_t listed;    /* the digest that `missing` belongs to; 0: none */
    uint64_t *missing;  /* identities of nodes that it is linked to, and this node was not when the list came */
    uint32_t missing_count;
    uint64_t differs_ms; /* since when its digest is not ours */
    uint64_t asked_ms;   /* when its list was asked for last */

    uint32_t downs; /* how often its link went down, lately */
    uint64_t down_ms;
    uint64_t rest_ms;   /* until then it is left to calm down: no shard moves because of it */
    bool probed;        /* its answer to our probe has not come */
    uint64_t knows;     /* enum cluster_knowledge */
    bool merges;        /* it says of which shards it has states, and asks for those of others */
    bool parted;        /* its link is down, and it may go on with what it has */
    bool elder;         /* it has said that its cluster is older than this node's */
    int64_t shift_ms;   /* what its clock is behind ours, with the shortest way that a message of this link has had */
    bool shift_guessed; /* by a message that has lain while this node stood still */
    uint64_t late_ms;   /* how much longer the last message was under way */

    struct handoff out;
};

/* A node that others are linked to and this one is not. */
struct stranger {
    uint64_t identity;
    char *name;
    uint64_t since_ms;
    bool told;
};

/* ---- capabilities ---- */

enum row_state {
    ROW_FREE,      /* not this node's affair */
    ROW_CLAIMING,  /* in an open claim */
    ROW_HELD,      /* processes may start */
    ROW_RELEASING, /* they end, for `promise` (NOBODY: for nobody) */
};

enum row_flags {
    ROW_PARCELS = 1,   /* snapshots are kept here though the shard is not held */
    ROW_DEFERRED = 2,  /* a claim on it was given up, and `promise`, which holds it, waits for its end */
    ROW_CONTESTED = 4, /* held, and also by another when its link came up */
    ROW_YIELDED = 8,   /* not claimed before the view changes, or yield_ms */
    ROW_GIVEN = 16, /* this node gave it to `promise`, which has not said yet that it holds it: others may not know */
    ROW_WAITS = 32, /* states of another are to come: until then it is not served, nor does its release end */
    ROW_MIXED = 64, /* states of other nodes have come here since an older cluster was met: founded.c */
};

/* One shard. promise is whom this node has promised it to (rule 5), and the holder as far as it knows: SELF while held,
 * otherwise the grantee with the number of its claim. A promise ends with the link to its grantee. */
struct cluster_row {
    uint64_t epoch; /* of the hold; while it is not held: the clock when the promise was made */
    uint32_t seq;
    uint16_t promise;
    uint8_t state;
    uint8_t flags;
};

enum { BUSY_BUCKETS = 64, ECHO_BUCKETS = 64 };

struct backing {
    uint16_t *reported;                    /* by shard: its promise as of the last reports */
    uint64_t *backed[CLUSTER_MEMBERS_MAX]; /* by slot: the shards in that peer's last report, as bits; or NULL */
    uint64_t check_ms;                     /* when the held shards are checked next; UINT64_MAX: all peers back them */
    uint64_t repeat_ms; /* when `hold` is repeated to the peers that do not back it; 0: there are none */
};

struct echo {
    struct echo *next;
    uint64_t epoch, until_ms;
    uint64_t hash; /* of the snapshot */
    uint32_t shard, module_len, id_len;
    uint16_t from; /* NOBODY: whoever sends it */
    uint8_t bytes[];
};

/* In the order in which they came. */
struct echoes {
    struct echo *first[ECHO_BUCKETS];
    uint32_t count[ECHO_BUCKETS];
};

struct rivals {
    size_t bytes;
    struct parcel *of_shard[];
};

struct cluster_cap {
    char *name;
    uint64_t name_hash;
    uint32_t len;
    uint32_t entries; /* of all members, that refer to it */

    /* As this node registered it. */
    bool registered, leaving;
    bool drained; /* it leaves because the node drains, and comes back with it */
    struct cluster_capability own;
    uint64_t store_since_ms; /* since when this node has its store in it; STORE_REFUSED: another one was there first */

    /* The view: set by views_refresh. */
    bool stale;    /* to be refreshed before it is used */
    bool any;      /* some node has it, if only as leaving */
    bool disagree; /* nodes differ in strategy or shard count, and those in the minority are left out */
    bool excluded; /* this node is among them */
    bool beam;     /* a BEAM node has it too */
    enum mesh_strategy strategy;
    uint64_t store;  /* of its durable processes: nodes with another one are left out. 0: none has one */
    uint32_t shards; /* 0: nobody has it */
    uint64_t view;   /* a hash of all that the ring depends on; 0: no ring */
    uint16_t *nodes; /* active members, sorted by name once the ring is there */
    uint32_t node_count;
    uint64_t active[CLUSTER_WORDS];    /* the same as bits */
    uint64_t rest_ms;                  /* the last rest_ms of them */
    uint64_t changed_ms, unsettled_ms; /* the last change; the first since all was quiet */
    struct ring *ring;                 /* NULL: not built yet */
    uint32_t my_index;                 /* in the ring; UINT32_MAX: not in it */

    struct cluster_row *rows; /* row_count of them, or NULL */
    uint32_t row_count;
    uint32_t held, claiming, releasing;
    bool replan;                  /* something to claim, or to drop */
    uint64_t move_ms;             /* when waiting moves are due; UINT64_MAX: none */
    uint64_t yield_ms;            /* when yielded shards may be claimed again; 0: there are none */
    bool moves_on;                /* moves wait for those that are under way */
    uint64_t owed[CLUSTER_WORDS]; /* peers that were refused something */
    bool notify;                  /* and may ask again */
    bool promises_changed;        /* since backing_report */
    struct backing *backing;      /* or NULL */
    struct claim *claims;
    struct peer_set *reunions;
    struct peer_set *left; /* who is to have states that are on their way to another; or NULL */
    struct busy **busy;    /* BUSY_BUCKETS chains, or NULL */
    struct echoes *echoes; /* or NULL */
    struct rivals *rivals; /* or NULL */
    uint32_t busy_in, busy_out;
    uint32_t parcels; /* in the queues to peers */
    uint32_t regiven; /* releases of shards that were not held, for states that had come since */
    bool kept;        /* snapshots are here, and no rows to say of which shards: their number has changed */
    bool strays;      /* snapshots may be here of shards that another has: handoff_keeps sends them on */
    bool parcelled;   /* a row may have ROW_PARCELS */
};

/* ---- the whole ---- */

/* The beginning of a cluster. */
struct founding {
    uint64_t founder; /* an identity, as of members */
    int64_t ms;       /* by this node's clock, which may have begun later */
};

struct action_queued; /* actions.c */

struct cluster {
    struct cluster_config config; /* name: not used; see members[SELF] */
    uint64_t now_ms, wall_ms, begun_ms, ran_ms;
    uint64_t wake_ms;
    bool dirty;       /* a run has something to do before wake_ms */
    uint64_t clock;   /* hybrid: ms since 1970 << 16 | counter */
    uint64_t renewal; /* the fencing token that held shards are due to get; 0: none */

    struct member *members; /* CLUSTER_MEMBERS_MAX slots */
    uint16_t member_count;  /* slots in use are below it */
    uint16_t *index;        /* by the hash of the name: a slot, or NOBODY */
    uint32_t open, met;     /* C nodes: link up without hello; with */
    bool recount;           /* differing is out of date */
    uint32_t differing;     /* of those met: their digest is not ours */
    uint64_t digest, announced;
    uint64_t announce_ms;  /* UINT64_MAX: nothing to announce */
    uint64_t announced_ms; /* when it was done last */
    uint32_t collect_ms;   /* for how long changes were collected for that */
    uint64_t check_ms;     /* when rule 3 is looked at again; UINT64_MAX: no need */
    bool synced;
    bool ever_linked;
    uint64_t first_link_ms, last_link_ms; /* since then; the last that has come up */
    bool booted;                          /* rule 8 is done with */
    bool heard;                           /* by discovery, who is there: */
    uint64_t heard_ms;                    /* since then */
    uint32_t parted;                      /* members */
    uint64_t parted_ms, reunited_ms;      /* the last time that one parted; until then what it has may still come */
    struct block *links;                  /* the list that was sent last … */
    uint64_t links_digest;                /* … and of which links: those who ask for it are many when many differ */
    struct stranger *strangers;
    uint32_t stranger_count;
    uint64_t links_ms;    /* the last change of this node's links to C nodes */
    uint64_t topology_ms; /* the last change of those, or of a peer's */
    bool partitioned;     /* partially: partial.c */
    uint64_t reroute_ms;  /* when waiting requests are routed again during a partial partition */

    struct founding founded, elder; /* of this node's cluster; of the oldest that it has met, and is about to be of */
    uint64_t elder_met_ms;

    uint64_t stood_ms, resumed_ms; /* for how long this node stood still last, and until when */
    bool suspect;
    uint32_t probes; /* answers that are missing */
    uint64_t nonce;
    uint64_t alone_ms;  /* until then a suspect node waits for the links that it has lost */
    bool expects_peers; /* it had some before the pause */
    bool quorum;

    bool table_changed; /* to be announced */
    bool draining, drained;
    struct cluster_cap **capabilities;
    uint32_t capability_count;
    uint16_t *capability_index; /* by the hash of the name: the place, from 1; 0: none */
    uint32_t claim_seq;
    struct rings *rings, own_rings;

    struct action_queued *first, *last, *current, *spare;
    uint32_t spare_count;
    uint64_t claims, claims_forced, conflicts;
};

static inline bool rule_off(const struct cluster *c, unsigned rule)
{
    return c->config.rules_off >> rule & 1;
}

/* A peer that claims and grants: a C node whose hello has come. */
static inline bool met(const struct cluster *c, uint16_t slot)
{
    return slot != SELF && slot < c->member_count && c->members[slot].link == LINK_MET &&
           c->members[slot].kind == CLUSTER_C;
}

static inline bool linked(const struct cluster *c, uint16_t slot)
{
    return slot != SELF && slot < c->member_count && c->members[slot].link != LINK_DOWN;
}

static inline mesh_bytes member_name(const struct cluster *c, uint16_t slot)
{
    return (mesh_bytes){c->members[slot].name, c->members[slot].len};
}

static inline mesh_bytes capability_name(const struct cluster_cap *cap)
{
    return (mesh_bytes){cap->name, cap->len};
}

static inline void row_promise(struct cluster_cap *cap, struct cluster_row *row, uint16_t slot)
{
    cap->promises_changed |= row->promise != slot;
    row->promise = slot;
}

static inline void wake_by(struct cluster *c, uint64_t ms)
{
    if (ms < c->wake_ms)
        c->wake_ms = ms;
}

int compare_names(mesh_bytes a, mesh_bytes b);

/* actions.c: each adds one to the queue and copies what it is given */
void action_send(struct cluster *c, uint16_t peer, struct writer *w);          /* ends the writer and frees it */
struct block *action_message(struct writer *w);                                /* likewise; what is to be sent, held */
void action_send_block(struct cluster *c, uint16_t peer, struct block *block); /* gives up a count of it */
void action_broadcast(struct cluster *c, struct writer *w); /* to all C nodes that are linked: what follows the hello */
/* Sends a set of shards to a peer, or to all (NOBODY). An empty set is sent only as `backs`, where it has a meaning. */
void action_send_set(struct cluster *c, uint16_t peer, enum op op, const struct cluster_cap *cap,
                     const struct shards *set);
void action_shard(struct cluster *c, enum cluster_action_kind kind, const struct cluster_cap *cap, uint32_t shard,
                  uint64_t epoch);
void action_snapshot(struct cluster *c, enum cluster_action_kind kind, uint16_t peer, const struct cluster_key *key,
                     const struct cluster_state *state);
void action_note(struct cluster *c, enum cluster_note note, uint16_t peer, const struct cluster_cap *cap,
                 uint64_t number, const char *text);
void action_plain(struct cluster *c, enum cluster_action_kind kind, uint16_t peer);
void actions_fini(struct cluster *c);

/* members.c */
uint16_t member_find(const struct cluster *c, mesh_bytes name);                      /* NOBODY: there is none */
const struct stranger *members_stranger(const struct cluster *c, uint64_t identity); /* NULL: it is none */
void members_run(struct cluster *c);
void members_met(struct cluster *c, uint16_t slot, uint32_t version, uint64_t digest, uint64_t downs);
void members_announce(struct cluster *c); /* `links` goes out soon, also if none has changed */
void members_digest(struct cluster *c, uint16_t slot, uint64_t digest);
int members_links(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int members_list(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int members_probe(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void members_suspect(struct cluster *c, uint64_t gap_ms);
void members_time(struct cluster *c, uint16_t slot, uint64_t sent_ms, uint64_t clock);
bool members_boot(const struct cluster *c);      /* rule 8 keeps this node from claiming what it has */
bool members_may_claim(const struct cluster *c); /* rules 3 and 8, quorum, not suspect, not draining */
void members_init(struct cluster *c, mesh_bytes name, uint32_t creation);
void members_fini(struct cluster *c);

/* tables.c */
struct cluster_cap *capability_find(const struct cluster *c, mesh_bytes name);
void tables_hello(struct cluster *c, uint16_t slot);
int tables_receive_hello(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int tables_receive_table(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void tables_meet(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot, uint64_t clock);
int tables_receive_keep(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void tables_forget(struct cluster *c, uint16_t slot); /* its entries, when its link is down */
void tables_run(struct cluster *c);
void tables_fini(struct cluster *c);

/* views.c */
void views_refresh(struct cluster *c, struct cluster_cap *cap);
struct ring *views_ring(struct cluster *c, struct cluster_cap *cap); /* built if need be; NULL: there is none */
bool views_listed(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot); /* it has it, or it leaves */
uint16_t views_owner(struct cluster *c, struct cluster_cap *cap, uint32_t shard);         /* NOBODY: unknown */
struct cluster_row *views_rows(struct cluster_cap *cap);                                  /* for cap->shards shards */
void views_reset_rows(struct cluster *c, struct cluster_cap *cap);
void views_unring(struct cluster_cap *cap);

/* Whether BEAM nodes place it in a way of their own, so that no C node takes part. */
static inline bool views_is_closed(const struct cluster_cap *cap)
{
    return cap->beam && cap->strategy == MESH_CUSTOM;
}

/* plan.c */
void plan_run(struct cluster *c, struct cluster_cap *cap);
bool plan_goes_on(const struct cluster_cap *cap); /* shards have moved, and others waited for that */

/* yield.c */
void yield_end(struct cluster_cap *cap);                    /* the view has changed */
void yield_run(struct cluster *c, struct cluster_cap *cap); /* before the plan */

/* claims.c */
void claims_open(struct cluster *c, struct cluster_cap *cap, struct shards *set); /* takes the content of set */
void claims_drop(struct cluster *c, struct cluster_cap *cap, bool may);
void claims_ask_again(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot);
void claims_drop_one(struct cluster *c, struct cluster_cap *cap, uint32_t shard);
/* Drops the shards that a peer has refused or promised elsewhere, from the claims opened before since_ms. */
void claims_drop_blocked(struct cluster *c, struct cluster_cap *cap, uint64_t since_ms);
/* The peer that blocks the claim of this shard and can route a request towards its holder; NOBODY: there is none. */
uint16_t claims_detour(const struct cluster *c, const struct cluster_cap *cap, uint32_t shard);
void claims_run(struct cluster *c, struct cluster_cap *cap);
int claims_granted(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int claims_again(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void claims_link_up(struct cluster *c, uint16_t slot);
void claims_met(struct cluster *c);
void claims_link_down(struct cluster *c, uint16_t slot);
bool claims_stuck(const struct cluster_cap *cap, uint32_t shard);
void claims_excuse(struct cluster *c, uint64_t gap_ms); /* this node has not run for so long */
void claims_progress(struct cluster *c, struct cluster_cap *cap, uint16_t slot);
void claims_fini(struct cluster_cap *cap);

/* grants.c */
int grants_claim(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int grants_given(struct cluster *c, struct cluster_cap *cap, uint16_t slot,
                 const struct cluster_message *m); /* a late grant, or one without a claim */
int grants_hold(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int grants_yield(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void grants_notify(struct cluster *c, struct cluster_cap *cap);
void grants_link_down(struct cluster *c, uint16_t slot);
void grants_deferred(struct cluster *c, struct cluster_cap *cap, uint32_t shard); /* a dropped claim has ended */
void grants_release(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to, uint32_t seq);
/* The peer says, at this clock, that it holds the shard: believed unless something later is known. */
bool grants_believe(struct cluster *c, struct cluster_cap *cap, struct cluster_row *row, uint16_t slot, uint64_t clock);
/* Releases held shards that no node has claimed, and tells all peers. */
void grants_give_up(struct cluster *c, struct cluster_cap *cap, const struct shards *set);

/* backing.c */
/* Reports to the peers whose promises have changed, and to the grantee (or NOBODY) in any case. */
void backing_report(struct cluster *c, struct cluster_cap *cap, uint16_t grantee);
int backing_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void backing_link_changed(struct cluster *c, uint16_t slot);
/* Whether the peer backs this node's hold or claim. Always true without the policy `majority`. */
bool backing_from(const struct cluster *c, const struct cluster_cap *cap, uint32_t shard, uint16_t slot);
void backing_run(struct cluster *c, struct cluster_cap *cap);
void backing_fini(struct cluster_cap *cap); /* before the rows are freed */

/* fencing.c */
void fencing_link_up(struct cluster *c);
void fencing_run(struct cluster *c);

/* partial.c */
bool partial_differs(const struct cluster *c, uint16_t slot);   /* the peer's list shows other links than this node's */
bool partial_is_bridge(const struct cluster *c, uint16_t slot); /* the peer reaches a node that this one cannot */
uint16_t partial_find_bridge(const struct cluster *c, uint16_t except); /* NOBODY: there is none */
void partial_run(struct cluster *c);

/* handoff.c */
void handoff_add(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                 const struct cluster_state *state, uint16_t to);

/* The same for a process that was busy. A grant that still waits to be sent will not name it any more, and what comes
 * behind a grant that does not name it has come too late: so this goes before all of them. */
void handoff_add_busy(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                      const struct cluster_state *state, uint16_t to);
/* States of this shard are here, for whoever claims it next. */
void handoff_note_kept(struct cluster_cap *cap, uint32_t shard);
/* Keeps one such. */
void handoff_keep(struct cluster *c, struct cluster_cap *cap, uint16_t from, const struct cluster_key *key,
                  const struct cluster_state *state);
/* A state of a process stays here, unless it has come before. away: the process was busy elsewhere, so none is here. */
void handoff_take(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_key *key,
                  const struct cluster_state *state, bool away);
void handoff_marker(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to, uint32_t seq);
void handoff_run(struct cluster *c, uint16_t slot);
/* The shards of which states are on their way to peers, as bits, for the caller to free. */
uint64_t *handoff_leaving(const struct cluster *c, const struct cluster_cap *cap);
/* What has been given away counts as had until it is acknowledged: of these shards it goes to another peer as well,
 * unless they are held here again. */
void handoff_copy(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t to);
/* States on their way to peers count as changed before everything else, but for shards to which others' have come. */
void handoff_outdate(struct cluster *c);
void handoff_take_back(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
int handoff_ack(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int handoff_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void handoff_link_down(struct cluster *c, uint16_t slot);
void handoff_offer(struct cluster *c, struct cluster_cap *cap, uint16_t slot);
bool handoff_keeps(struct cluster *c, struct cluster_cap *cap);
void handoff_offer_strays(struct cluster *c, struct cluster_cap *cap);
void handoff_fini(struct cluster *c);

/* echoes.c: a state of a process is named by the epoch under which it ran */
/* It has come. from: who will send it once more; NOBODY: it stays here, and does not count if it comes again. */
void echoes_add(const struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                const struct cluster_state *state, uint16_t from);
/* Under which a state ran that now leaves: the epoch with which it has come, if it is still the same. */
uint64_t echoes_epoch(const struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state);
bool echoes_has(const struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state);
/* It leaves as it came (NOBODY), or has come once more. Returns whether that was remembered. */
bool echoes_forget(struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state,
                   uint16_t from);
void echoes_link_down(struct cluster_cap *cap, uint16_t slot);
void echoes_fini(struct cluster_cap *cap);

/* founded.c */
void founded_init(struct cluster *c);
/* Into a message, for founded_hear: the cluster that this node is of; and the oldest one that it has met. */
void founded_put(const struct cluster *c, struct writer *w);
void founded_put_elder(const struct cluster *c, struct writer *w);
void founded_hear(struct cluster *c, uint16_t slot, const struct cluster_message *m);
bool founded_joins(const struct cluster *c); /* this node has met an older cluster, and is not one of it yet */
void founded_run(struct cluster *c);

/* reunion.c */
/* The peer has held this shard too, which this node keeps: it is not served before the peer's states have come. */
bool reunion_await(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer);
/* All that the peer had of these shards has come. */
void reunion_granted(struct cluster *c, struct cluster_cap *cap, uint16_t peer, const struct shards *set);
void reunion_progress(struct cluster *c, struct cluster_cap *cap, uint16_t peer);
void reunion_link_down(struct cluster *c, uint16_t peer);
bool reunion_is_pending(const struct cluster_cap *cap); /* any shard is awaited */
bool reunion_awaits(const struct cluster_cap *cap, uint32_t shard);
/* The shard is being released, and the peer waits for that: so this node does not wait for the peer. */
void reunion_forget(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer);
void reunion_run(struct cluster *c, struct cluster_cap *cap);
void reunion_fini(struct cluster_cap *cap);

/* rivals.c */
void rivals_run(struct cluster *c, struct cluster_cap *cap); /* those that can meet their processes */
void rivals_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard); /* they follow the other states */
void rivals_outdate(const struct cluster *c, struct cluster_cap *cap);
void rivals_end(struct cluster *c, struct cluster_cap *cap); /* before the rows do: the later change stays */
void rivals_fini(struct cluster_cap *cap);

/* left.c */
void left_collect(const struct cluster *c, const struct cluster_cap *cap, struct shards *set); /* for the hello */
void left_hear(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
int left_told(struct cluster *c, uint16_t slot, const struct cluster_message *m);
/* The peer keeps this shard, which this node does not hold: it gets what is here, and then a grant. */
void left_give(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot);
/* A state of a shard that is being released: also for those that left_give has found too early. */
void left_copy(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
               const struct cluster_state *state);
void left_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard);
void left_link_down(struct cluster *c, uint16_t slot);
void left_fini(struct cluster_cap *cap);

/* busy.c: more in busy.h */
int busy_told(struct cluster *c, uint16_t slot, const struct cluster_message *m); /* fetch and still */
int busy_granted(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_message *m);
/* The giver that still has this process, SELF if it is this node; NOBODY: it is not on the move. */
uint16_t busy_where(const struct cluster_cap *cap, const struct cluster_key *key);
/* Lists in a grant the busy processes of these shards whose snapshots the peer awaits. */
void busy_put(struct cluster *c, struct writer *w, const struct cluster_cap *cap, const struct shards *set,
              uint16_t to);
void busy_redirect(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to);
/* The peer has these shards, or is about to: it is told what is still busy here and was to go elsewhere, or nowhere. */
void busy_offer(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
void busy_held(struct cluster *c, struct cluster_cap *cap, uint32_t shard);
/* The processes that are busy here and awaited by this peer (NOBODY: by any, or none) may be started anew elsewhere. */
void busy_supersede(struct cluster *c, struct cluster_cap *cap, uint16_t peer);
void busy_clear(struct cluster_cap *cap);

#endif
