/* Internal state of a pg scope, shared by pg.c (peers and protocol) and pg_members.c (membership tables). */
#ifndef NET_OTP_PG_STATE_H
#define NET_OTP_PG_STATE_H

#include "base/util/hash_table.h"
#include "base/util/index_set.h"
#include "base/util/list.h"
#include "net/otp/pg.h"

/* A peer node, or the local node. */
struct pg_peer {
    struct hash_node hashed; /* the entry in the hash table pg->by_name; must be first */
    struct list in;          /* the entry in the list pg->peers */
    struct list sets;
    struct access *access; /* NULL if the peer may see all members */
    bool is_mesh;
    bool settled;          /* the peer has sent its members, or lacks the scope */
    bool sync_sent;        /* the peer has been sent the local members */
    uint64_t name_monitor; /* the monitor on the scope's name at the peer; 0 once that monitor has fired */
    uint64_t pid_monitor;  /* the monitor on the pid of the peer's scope process, or 0 */
    mesh_buf watcher;      /* the reference of the peer's monitor on this scope; empty if it has none */
    mesh_pid process;      /* the peer's scope process; its number is 0 while it is unknown */
    char name[NAME_MAX_BYTES + 1];
};

/* The nonempty set of one node's members in one group. */
struct pg_member_set {
    struct list in;             /* the entry in the list peer->sets; must be first */
    struct pg_member_set *next; /* the next set in the list group->sets */
    struct pg_group *group;
    struct pg_peer *peer;
    struct index_set numbers;
    bool late; /* the set does not fit into the sync message, and is sent after it */
};

struct pg_group {
    struct hash_node hashed; /* the entry in the hash table pg->groups; must be first */
    struct pg_member_set *sets;
    size_t len;
    uint8_t bytes[];
};

/* A local process that is in at least one group. */
struct pg_own {
    struct hash_node hashed; /* the entry in the hash table pg->own; must be first */
    uint64_t number;
    const char *capability;  /* the capability with which the process has joined, or NULL */
    struct index_set groups; /* the process's groups, as addresses of struct pg_group */
};

struct pg {
    struct pg_config config;
    struct hash_table groups, own, by_name;
    struct list peers; /* the remote peers; `self` is not in the list */
    struct pg_peer self;
    uint64_t remote_members;
};

/* ---- pg_members.c ---- */

static inline mesh_term pg_group_term(const struct pg_group *g)
{
    return (mesh_term){g->bytes, g->len, MESH_TERM_SOUND};
}

struct pg_group *pg_group_find(const struct pg *pg, mesh_term name);

/* Adds a process of `peer` to a group. Errors: MESH_ENOMEM, or MESH_ELIMIT if the group names exceed their limit. */
int pg_add(struct pg *pg, struct pg_peer *peer, mesh_term group, uint64_t number);

/* Removes one membership, if present. */
void pg_remove(struct pg *pg, struct pg_peer *peer, mesh_term group, uint64_t number);

/* Removes all members of a node. */
void pg_clear(struct pg *pg, struct pg_peer *peer);

/* pg_add_local adds a local process to a group. Errors: MESH_EEXISTS, MESH_ELIMIT, MESH_ENOMEM. pg_remove_local removes
 * it, and returns false if it was not a member. */
int pg_add_local(struct pg *pg, mesh_term group, uint64_t number, const char *capability);
bool pg_remove_local(struct pg *pg, mesh_term group, uint64_t number);

/* Returns the capability with which a local process has joined, or NULL. */
const char *pg_capability_of(const struct pg *pg, uint64_t number);

/* Returns one of the process's groups, or NULL. */
const struct pg_group *pg_any_group(const struct pg *pg, uint64_t number);

void pg_members_fini(struct pg *pg);

#endif
