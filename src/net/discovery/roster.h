/* Roster: the node names that a discovery source lists, and the schedule for reporting them. No I/O and no clock.
 *
 * A new name is due immediately. When a name is due:
 * - If it is connected, it is checked again within max_ms, together with all connected names, to limit wake-ups.
 * - Otherwise, if its listing has expired, it is removed and reported as gone.
 * - Otherwise it is reported as seen, and backs off exponentially from first_ms to max_ms. Up to half of the delay is
 *   subtracted at random, so that nodes do not dial in step.
 *
 * The roster also keeps the outcome of the dials, so that its owner can tell which nodes are absent and why.
 *
 * Some sources accept names from untrusted senders, so the number of names and the reports per second are bounded.
 * *Trusted* names (configured, or connected once) have priority and are never evicted. A flood of forged names
 * therefore delays new nodes, but cannot displace known ones. */
#ifndef NET_DISCOVERY_ROSTER_H
#define NET_DISCOVERY_ROSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#define ROSTER_MAX 4096u
#define ROSTER_FOREVER UINT64_MAX

struct limits;
struct roster_peer;

/* The response of the peer to a failed dial. */
enum roster_answer {
    ROSTER_SILENCE,  /* the host is unknown, unreachable or silent */
    ROSTER_NO_NODE,  /* the host answers, but the node does not */
    ROSTER_MISMATCH, /* the node runs, with another cookie or use of TLS */
};

struct roster_failure {
    const char *why; /* a static text; NULL: no dial has failed since the node was last connected */
    enum roster_answer answer;
    uint64_t at_ms; /* by any clock */
};

/* A node that is listed and not connected. */
struct roster_absence {
    const char *name;
    bool is_trusted;
    struct roster_failure failure; /* the latest, with the time of the first */
};

struct roster_options {
    const char *own; /* this node's name, which is never reported; must outlive the roster */
    uint32_t first_ms, max_ms;
    uint32_t per_second;
    bool (*connected)(void *context, const char *name);
    uint64_t (*random)(void *context);
    void *context;
    struct limits *limits; /* counts evicted and dropped names; may be NULL */
};

struct roster {
    struct roster_options options;
    uint32_t *hashes; /* hashes[i] belongs to peer[i]; separate, for a compact search */
    struct roster_peer *peer;
    size_t count, cap;
    size_t evict_cursor; /* start of the next eviction sample */
    size_t cursor;       /* start of the next scan, for fairness */
    uint64_t trusted_ms; /* no trusted name is due before this */
    uint64_t round_ms;   /* next check of the connected names */
    uint64_t window_ms;  /* start of the current one-second rate window */
    uint32_t reported;   /* names reported in that window */
    char *removed;       /* the name last reported as gone */
    bool has_listed_own; /* ever */
};

void roster_init(struct roster *r, const struct roster_options *options);
void roster_fini(struct roster *r);

enum roster_outcome {
    ROSTER_LISTED,  /* added or refreshed */
    ROSTER_OWN,     /* this node's name: ignored */
    ROSTER_EVICTED, /* added, by evicting another name */
    ROSTER_FULL,    /* not added: no name can be evicted, or out of memory */
};

/* Lists a valid node name, which is copied, until until_ms. group is any number, for roster_unlist. A name that is not
 * backing off becomes due now. A known name is checked with `connected`, so that a connected node becomes trusted with
 * its next packet, even during a flood. */
enum roster_outcome roster_list(struct roster *r, mesh_bytes name, uint16_t group, uint64_t now_ms, uint64_t until_ms);

/* Lists a configured name, which is trusted and never expires. */
enum roster_outcome roster_list_fixed(struct roster *r, mesh_bytes name, uint64_t now_ms);

/* Expires all names in a group. Names that are listed again before they are due are unaffected. */
void roster_unlist(struct roster *r, uint16_t group);

/* Records a failed dial, if the name is listed. */
void roster_note_failure(struct roster *r, mesh_bytes name, struct roster_failure failure);

/* Finds the next absent node, or returns false. *cursor begins at 0. The name is valid until the roster changes. */
bool roster_next_absent(struct roster *r, size_t *cursor, uint64_t now_ms, struct roster_absence *out);

enum roster_event { ROSTER_NOTHING, ROSTER_SEEN, ROSTER_GONE };

/* Returns the next event, with *name valid until the next call on the roster. Call it until ROSTER_NOTHING. After
 * per_second ROSTER_SEEN events, it returns ROSTER_NOTHING for the rest of that second. */
enum roster_event roster_next(struct roster *r, uint64_t now_ms, const char **name);

/* When roster_next is next due; ROSTER_FOREVER if the roster is empty. */
uint64_t roster_next_ms(const struct roster *r);

#endif
