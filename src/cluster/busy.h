/* Processes that stay inside a handler while their shard moves on; the other half of handoff.c. */
#ifndef CLUSTER_BUSY_H
#define CLUSTER_BUSY_H

#include "cluster/state.h"

enum { BUSY_MAX = 65536 /* of one capability, in one direction */ };

/* A process of a shard that has moved on, still inside a handler. It is here (out), or `giver` said so. Its parcel
 * goes to those that wait for it: nobody if this node has the shard itself, or no other has it yet; several if several
 * hold the shard that are not linked with each other. */
struct busy {
    struct busy *next;
    uint32_t shard;
    uint16_t giver;
    uint16_t at;            /* where it is */
    uint16_t then, then_at; /* another of its id, that began while a link was down: who named it, and where it is */
    bool out;
    bool lives; /* another life of it is here, from when the nodes were apart, and waits for this one */
    uint64_t waiting[CLUSTER_WORDS]; /* members */
    uint64_t naming[CLUSTER_WORDS];  /* members that have named it to this node, and will each send what it leaves */
    uint32_t module_len, id_len;
    uint8_t bytes[];
};

/* What a parcel holds that says: it does not come this way. */
extern const struct cluster_state busy_nothing;

/* The link to this process in its chain, or to the chain's end (a link to NULL); NULL: the capability has no chains. */
struct busy **busy_place(const struct cluster_cap *cap, const struct cluster_key *key);

/* Adds one, unless it is known. giver: who named it, SELF for one of this node (out); at_node: where it runs. */
void busy_add(struct cluster_cap *cap, const struct cluster_key *key, uint16_t giver, uint16_t at_node, bool out);
void busy_remove(struct cluster_cap *cap, struct busy **at);

/* Sends its parcel to those that wait for it. Returns whether there was one. */
bool busy_pass(struct cluster *c, struct cluster_cap *cap, struct busy *b, const struct cluster_state *state);

/* The life of it that is here is inside a handler while its shard moves on, and another one is awaited: both go there.
 */
void busy_own(struct cluster_cap *cap, struct busy *b);

/* Its parcel has come, or will not. Removes it, unless another of its id is to be awaited. Returns whether it did. */
bool busy_end(struct cluster *c, struct cluster_cap *cap, struct busy **at);

/* A parcel of it has come from the peer. Whether it is what this node waits for: whoever of those that have named the
 * process sends it first, or the last of them, that it does not come this way. The others will send the same. */
bool busy_comes_by(struct busy *b, uint16_t slot, const struct cluster_state *state);

/* Asks the node where the process is for its parcel: the one that should have passed it on is gone. */
void busy_fetch(struct cluster *c, struct cluster_cap *cap, struct busy *b);

/* The link to a peer has ended. */
void busy_link_down(struct cluster *c, struct cluster_cap *cap, uint16_t peer);

/* A shard, a module and an id of a message: MESH_EBADTERM in *error when they are none. */
struct cluster_key busy_read_key(struct items *it, const struct cluster_cap *cap, int *error);

#endif
