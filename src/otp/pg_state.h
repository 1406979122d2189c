/* The state of a scope, and what its files do for each other:
 *
 *   pg.c             peers, and messages from and to them
 *   pg_members.c     who is in which group */
#ifndef OTP_PG_STATE_H
#define OTP_PG_STATE_H

#include "base/hash_table.h"
#include "base/index_set.h"
#include "base/list.h"
#include "otp/pg.h"

/* A node; this one, too. */
struct pg_peer {
    struct hash_node hashed; /* of pg->by_name; first */
    struct list in;          /* of pg->peers */
    struct list shares;
    bool kin;
    bool settled;     /* it has said what it has, or that it has no such scope */
    bool told;        /* it has been told what this node has */
    uint64_t asked;   /* the monitor of the name, which says so if nothing has it */
    uint64_t watched; /* the monitor of its process; 0: none */
    mesh_pid process; /* its scope; number 0: not known */
    char name[NAME_MAX_BYTES + 1];
};

/* What a node has in a group: somebody. */
struct pg_share {
    struct list in;        /* of peer->shares; first */
    struct pg_share *next; /* of group->shares */
    struct pg_group *group;
    struct pg_peer *peer;
    struct index_set numbers;
    bool late; /* is told behind the rest: pg_tell_all */
};

struct pg_group {
    struct hash_node hashed; /* of pg->groups; first */
    struct pg_share *shares;
    size_t len;
    uint8_t bytes[];
};

/* A process of this node that is in a group. */
struct pg_own {
    struct hash_node hashed; /* of pg->own; first */
    uint64_t number;
    struct index_set groups; /* their addresses */
};

struct pg {
    struct pg_config config;
    struct hash_table groups, own, by_name;
    struct list peers; /* without `self` */
    struct pg_peer self;
    uint64_t last_ref;
    struct pg_counts counts;
};

/* ---- pg_members.c ---- */

static inline mesh_term pg_group_term(const struct pg_group *g)
{
    return (mesh_term){g->bytes, g->len, MESH_TERM_SOUND};
}

struct pg_group *pg_group_find(const struct pg *pg, mesh_term name);

/* Adds a process of that node to a group. False: there is no memory. */
bool pg_add(struct pg *pg, struct pg_peer *peer, mesh_term group, uint64_t number);

/* Takes it out, once; it need not be there. */
void pg_take(struct pg *pg, struct pg_peer *peer, mesh_term group, uint64_t number);

/* The node has nobody any more. */
void pg_clear(struct pg *pg, struct pg_peer *peer);

/* A process of this node joins a group: MESH_EEXISTS, if it is in it; MESH_ENOMEM. It leaves one: whether it was in it.
 */
int pg_enter(struct pg *pg, mesh_term group, uint64_t number);
bool pg_exit(struct pg *pg, mesh_term group, uint64_t number);

/* One of its groups; NULL: it is in none. */
const struct pg_group *pg_any_group(const struct pg *pg, uint64_t number);

void pg_members_fini(struct pg *pg);

#endif
