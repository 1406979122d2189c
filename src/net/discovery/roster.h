/* Roster: the nodes that this node should be linked to, and the schedule for dialling them. A node has one, for all of
 * its discovery sources. No I/O and no clock; times are monotonic milliseconds, and never 0. Not thread-safe.
 *
 * A name is dialled while it is not linked, and
 * - a source lists it; or
 * - it is *remembered*: a C node whose link has ended, or to which a peer is linked. This lasts for a day. The dial
 *   accepts the remembered creation (run) of the node. It also accepts another creation that is alone, which means that
 *   the node has restarted and has found no running peer. Another creation that has peers ends the dials, because
 *   another cluster may have reused the address.
 *
 * A new name is due at once, and so is a C node whose link was lost. Failures back off to ROSTER_RETRY_MS, or to
 * ROSTER_MEMORY_RETRY_MS. A starting node waits longer than that, so it never serves before the nodes that know it have
 * dialled. A link that was ended on purpose *parts* the two nodes: that creation is not accepted until it has been
 * linked again.
 *
 * Some sources accept names from any sender, so the number of names and the dials per second are bounded. *Trusted*
 * names (configured, remembered, or linked once) have priority and are never evicted. A flood of forged names therefore
 * delays new nodes, but cannot displace known ones. */
#ifndef NET_DISCOVERY_ROSTER_H
#define NET_DISCOVERY_ROSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/util/defs/defaults.h"
#include "net/distribution/net.h"

enum {
    ROSTER_MAX = 4096,       /* the most names; linked and remembered ones may exceed it */
    ROSTER_SOURCES_MAX = 17, /* the most discovery sources: 16 strategies and the node table */
    ROSTER_MEMORY = 0,       /* the source index of lost nodes that are redialled; real sources follow */
    /* The limit on remembered nodes that no source lists; lost and parted ones count separately. */
    ROSTER_REMEMBERED_MAX = 64,
    /* The most parted nodes that are kept although no source lists them; the newest stay. */
    ROSTER_PARTED_MAX = 1024,
    ROSTER_STRANGERS_MAX = 128,          /* the most untrusted names that are dialled at once */
    ROSTER_PER_SECOND = 32,              /* the default limit on a source's dials per second */
    ROSTER_RETRY_MS = DEFAULT_REDIAL_MS, /* longest delay between the dials of a trusted name */
    /* The longest delay for an unlisted name that has been remembered for ROSTER_RECENT_MS. */
    ROSTER_MEMORY_RETRY_MS = 2000,
    ROSTER_SLOW_RETRY_MS = 5000, /* longest delay if the name is untrusted, or this node's alias */
    ROSTER_RECENT_MS = 60000,
    ROSTER_REMEMBER_MS = 86400000,
    ROSTER_LOG_MS = 60000, /* interval at which the failures of a listed name are logged */
};

#define ROSTER_FOREVER UINT64_MAX

struct limits;

/* The verdict on a node after a failed dial or epmd query. Every decision that depends on such a failure uses this one
 * classification.
 *
 *    verdict                  a starting node              an earlier refusal
 *    no host, down, closed    serves after boot_ms         ends after boot_ms
 *    silent                   serves after boot_ms         stays
 *    unasked, hung            waits for up to 30 s         stays
 *    refused                  waits                        stays */
enum dial_verdict {
    DIAL_NO_FAILURE, /* nothing has failed */
    DIAL_NO_HOST,    /* DNS says that there is no such host */
    DIAL_DOWN,       /* the host answers, and the node does not run there */
    DIAL_CLOSED,     /* the port accepts and then closes, like a proxy that cannot reach the node */
    DIAL_SILENT,     /* the host does not answer, or there is no route to it */
    DIAL_UNASKED,    /* this node could not ask: its resolver fails, or it lacks a resource */
    DIAL_HUNG,       /* the node is registered or accepts the connection, and does not answer */
    DIAL_REFUSED,    /* the node rejects this one, or its name differs from the dialled name after the @ */
    DIAL_SELF,       /* the name leads to this node */
};

enum dial_verdict verdict_of(const struct net_reason *reason);

/* Whether the node counts as not running. */
static inline bool verdict_is_down(enum dial_verdict verdict)
{
    return verdict == DIAL_NO_HOST || verdict == DIAL_DOWN || verdict == DIAL_CLOSED;
}

/* Whether the node may well be running and reachable, so that a starting node should wait for a better answer. */
static inline bool verdict_is_doubtful(enum dial_verdict verdict)
{
    return verdict == DIAL_UNASKED || verdict == DIAL_HUNG;
}

/* How the names of one source are dialled. */
struct roster_policy {
    bool is_configured;     /* the source's names are all meant to be in this cluster, so they are trusted */
    uint32_t retry_ms;      /* longest delay between the dials of a trusted name; 0: ROSTER_RETRY_MS */
    uint32_t per_second;    /* the most dials per second; 0: ROSTER_PER_SECOND */
    uint32_t slow_retry_ms; /* longest delay between the dials of an untrusted name; 0: ROSTER_SLOW_RETRY_MS */
};

struct roster_source {
    struct roster_policy policy;
    uint64_t window_ms; /* when the current one-second window of the rate limit began */
    uint32_t dials;     /* the dials that the source has started in the current window */
};

enum roster_state { ROSTER_WAITING, ROSTER_DIALLING, ROSTER_LINKED };

/* The failed dials of a node since it was last linked, or since a source began to list it. */
struct roster_failure {
    enum dial_verdict verdict; /* the latest failure; DIAL_NO_FAILURE: there is none */
    const char *why;           /* the description of the latest failure, a static text */
    uint64_t since_ms;         /* when the first of the failed dials ended */
};

/* Another node's refusal of this one. It lasts until that node is linked, or is down for roster_options.refusal_ms. */
struct roster_refusal {
    const char *why; /* the reason for the refusal, a static text; NULL if the node does not refuse this one */
    enum serving_state serving_state;
    /* The refusal counts whichever source lists the node, because the node may well belong to this cluster. That is so
     * if it is linked to another node with this node's name, or the two could not even compare their cookies. */
    bool is_binding;
    bool overrules;   /* an established cluster's node refused us in its very first answer */
    uint64_t down_ms; /* when a dial first found the node down after its refusal; 0 if none has */
};

/* One name in the roster. Code outside roster.c may read the fields. */
struct roster_peer {
    char *name;
    uint64_t until_ms[1 + ROSTER_SOURCES_MAX]; /* when each source's listing of the name ends, by source index */
    uint8_t group[1 + ROSTER_SOURCES_MAX];     /* the group of each source's listing, for roster_unlist */
    enum roster_state state;
    bool is_trusted, is_parted;
    bool has_answered;      /* a dial has shown whether the node is running */
    bool skips_lookup;      /* the last dial has used only the endpoint's address (net_dial_options.skips_lookup) */
    uint8_t dials;          /* the number of dials since the last link; stops at UINT8_MAX */
    uint32_t creation;      /* the node's creation (its incarnation) when it was remembered or parted */
    uint64_t since_ms;      /* when its link last came up or ended, or a peer made the node known */
    uint64_t introduced_ms; /* when a peer last reported a link to the node; 0 if none has */
    uint64_t dialled_ms, due_ms;
    struct net_endpoint endpoint; /* from the latest listing that had one; used only while the name is listed */
    uint64_t log_ms;              /* a failure before this time is not logged */
    struct roster_failure failure;
    struct roster_refusal refusal;
};

struct roster_options {
    const char *own; /* this node's name, which is never dialled; must outlive the roster */
    uint32_t refusal_ms;

    /* Starts a dial, which ends in roster_link_up or roster_dial_failed. A second call meanwhile changes the
     * options of that dial. It must not call the roster. */
    void (*dial)(void *context, const char *name, struct net_dial_options options);
    uint64_t (*random)(void *context);
    void *context;
    struct limits *limits; /* counts evicted and dropped names; may be NULL */
};

struct roster {
    struct roster_options options;
    struct roster_source sources[1 + ROSTER_SOURCES_MAX];
    size_t source_count;
    uint32_t *hashes; /* the hash of each name in `peers`, kept apart so that a search reads little memory */
    struct roster_peer *peers;
    size_t count, cap;
    size_t evict_cursor; /* the index in `peers` at which the next eviction sample starts */
    size_t cursors[2];   /* where the next scan of the untrusted [0] and trusted [1] names starts, for fairness */
    uint64_t next_ms;    /* roster_run has nothing to do before this time, which may be ROSTER_FOREVER */
};

void roster_init(struct roster *r, const struct roster_options *options);
void roster_fini(struct roster *r);

/* Adds a discovery source, and returns its index. */
size_t roster_add_source(struct roster *r, struct roster_policy policy);

/* ---- input from the sources ---- */

struct roster_listing {
    size_t source;
    uint8_t group; /* a tag that the source chooses; roster_unlist ends all listings with that tag */
    uint64_t until_ms;
    bool is_alive; /* the node itself has just announced the name, which ends the back-off of a trusted name */
    /* Where the node listens, which is copied; NULL if the source knows only the name. */
    const struct net_endpoint *endpoint;
};

/* Lists a valid node name, which is copied, unless the table is full and no name can be evicted. Returns whether it is
 * this node's own name, which is ignored. */
bool roster_list(struct roster *r, mesh_bytes name, const struct roster_listing *listing, uint64_t now_ms);

/* Removes a source's listings with this group tag. A name that is listed again at the same now_ms is unaffected. */
void roster_unlist(struct roster *r, size_t source, uint8_t group, uint64_t now_ms);

/* ---- input from the net and the cluster ---- */

enum roster_end {
    ROSTER_END_LOST,     /* a link to a C node has failed */
    ROSTER_END_INTENDED, /* a link to a C node was ended by a stop, or on request */
    ROSTER_END_OTHER,    /* the link was to a BEAM node or a client, which may leave on purpose without notice */
};

void roster_link_up(struct roster *r, const char *name, uint64_t now_ms);
void roster_link_down(struct roster *r, const char *name, uint32_t creation, enum roster_end end, uint64_t now_ms);

/* Remembers a C node to which a peer is linked, unless this node is linked to it, is dialling it or has parted from it.
 * Repeat the call every second while the peer's link lasts. */
void roster_introduce(struct roster *r, const char *name, uint32_t creation, uint64_t now_ms);

/* Records a failed dial, whoever started it. Returns whether to log it: true if the roster did not start the dial, or
 * if the failure is worth reporting (see roster_is_news). */
bool roster_dial_failed(struct roster *r, const char *name, const struct net_reason *reason, uint64_t now_ms);

/* ---- output ---- */

/* Dials the names that are due, and removes those that have expired. Call it after input, and at r->next_ms. */
void roster_run(struct roster *r, uint64_t now_ms);

static inline bool roster_is_listed_by(const struct roster_peer *peer, size_t source, uint64_t now_ms)
{
    return peer->until_ms[source] > now_ms;
}

bool roster_is_linked(const struct roster *r, mesh_bytes name);

/* roster_is_absent returns whether a discovery source lists the name, and it is neither linked nor an alias of this
 * node. roster_is_expected also requires that one of those sources has is_configured in its policy. */
bool roster_is_absent(const struct roster *r, const struct roster_peer *peer, uint64_t now_ms);
bool roster_is_expected(const struct roster *r, const struct roster_peer *peer, uint64_t now_ms);

#endif
