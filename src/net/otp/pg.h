/* Process groups compatible with Erlang's pg (lib/kernel/src/pg.erl). Any process may join any group, which is named by
 * a term, and every node knows all members. A scope is an independent set of groups, represented on each node by a
 * process registered under the scope's name. These processes announce their local joins and leaves to each other:
 *
 *    {discover, Scope}                      sent to the name when nodes connect or the scope starts
 *    {'$gen_cast', {sync, Scope, Groups}}   the reply: all local members, as [{Group, [Pid]}]
 *    {discover, Scope}                      follows the sync if the requester was unknown
 *    {join, Scope, Group, Pid | [Pid]}
 *    {leave, Scope, Pid | [Pid], [Group]}
 *
 * This is the protocol of OTP 24 to 28. OTP 29 announces a newer one with {discover, Scope, 1} and falls back to this
 * one for peers that send no version.
 *
 * struct pg is the state machine of one scope process. On a C node it exits before the node only if it has no local
 * members, so C nodes need not monitor each other's. A BEAM's scope process can exit at any time, and is monitored. A
 * peer receives changes only after the sync, because pg crashes on a leave for an unknown group. It learns only of the
 * processes whose capability it may call (access.h). See service.h for events, actions, threading and send failures. */
#ifndef NET_OTP_PG_H
#define NET_OTP_PG_H

#include "base/util/siphash.h"
#include "net/otp/access.h"
#include "net/otp/service.h"

enum { PG_MEMBERS_MAX = 1 << 24 }; /* the most remote members of a scope; more are rejected and counted */

enum { PG_NAME_BYTES_MAX = 1 << 30 }; /* the most bytes that a node's group names may take together */

/* A local member that was withheld from a peer. */
struct pg_withheld {
    struct access *access; /* the rights of the peer; NULL: no member was withheld */
    const char *capability;
    char peer[NAME_MAX_BYTES + 1];
};

/* The state that all scopes of a node share. A zeroed struct is the initial one. */
struct pg_shared {
    /* The last monitor number; shared, since a BEAM tells monitors on names apart only by reference. */
    uint64_t last_ref;
    uint64_t name_bytes;
    struct pg_withheld withheld; /* the member that was last withheld; the owner of the scopes reports and clears it */
};

struct pg_config {
    const struct service *service; /* the node's identity and callbacks; must outlive the scope */
    const char *name;              /* the scope's registered name; must outlive the scope */
    uint64_t number;               /* the local pid, as a number, that is reserved for the scope process */
    uint32_t ref_word;             /* the third id word of the scope's references, which sets them apart from others */
    struct pg_shared *shared;      /* the state common to the node's scopes; must outlive the scope */
    uint32_t max_own_groups;       /* the most groups that one local process may join; 0: no limit */
    uint32_t max_message;          /* the most bytes of a message; longer lists are split. 0: no limit */
    struct siphash_key key;        /* a random key for the hash tables */
};

struct pg;

struct pg *pg_create(const struct pg_config *config);
void pg_destroy(struct pg *pg);

/* Ends the monitors between the scope and BEAM nodes, which would otherwise keep records of it. The scope must have no
 * local members. Only pg_destroy may follow, and a later scope of this name needs another pid. */
void pg_exit(struct pg *pg);

/* ---- Events ---- */

/* Report that a visible node has connected or disconnected. is_mesh says that it is a C node. access may be NULL. */
void pg_peer_up(struct pg *pg, mesh_bytes peer, bool is_mesh, struct access *access);
void pg_peer_down(struct pg *pg, mesh_bytes peer);

/* Handles a message to the scope. */
void pg_message(struct pg *pg, mesh_bytes peer, mesh_term message);

/* Handles a CONTROL_DOWN addressed to the scope. */
void pg_down(struct pg *pg, mesh_bytes peer, const struct control *down);

/* Handles a CONTROL_MONITOR addressed to the scope. Only a monitor by the peer's scope is recorded. */
void pg_monitored(struct pg *pg, mesh_bytes peer, const struct control *monitor);

/* ---- Local processes, by pid number ---- */

/* pg_join adds a local process to a group, and fails with MESH_ENOMEM or MESH_ELIMIT. pg_leave removes the process from
 * the group. Both are idempotent. The process's capability must outlive the scope; NULL shows the process to all. */
int pg_join(struct pg *pg, mesh_term group, uint64_t number, const char *capability);
void pg_leave(struct pg *pg, mesh_term group, uint64_t number);

void pg_process_exited(struct pg *pg, uint64_t number);

/* pg_is_member returns whether a local process is in any group, and pg_count_groups_of in how many. */
bool pg_is_member(const struct pg *pg, uint64_t number);
uint32_t pg_count_groups_of(const struct pg *pg, uint64_t number);

/* ---- Queries ---- */

/* Returns whether every peer has sent its members or is known to lack the scope. */
bool pg_is_settled(const struct pg *pg);

bool pg_has_local_members(const struct pg *pg);

bool pg_has(const struct pg *pg, mesh_term group);

/* Returns whether a peer has members in the group or has not reported its members yet. */
bool pg_may_have(const struct pg *pg, mesh_term group, mesh_bytes peer);

/* The members of a group on one node. */
struct pg_part {
    mesh_pid pid; /* a template for the members' pids, which differ only in their numbers */
    const uint64_t *numbers;
    uint32_t count;
    struct access *access; /* the rights of the members' node, or NULL */
};

struct pg_view {
    uint32_t count;
    struct pg_part parts[];
};

/* Returns a copy of the members in one allocation, which the caller frees, or NULL if out of memory. A remote process
 * appears once for each time it joined. */
struct pg_view *pg_get_members(const struct pg *pg, mesh_term group);

uint64_t pg_count_remote_members(const struct pg *pg);

#endif
