/* The live clients of the product test. Each must hear every event of its process once and in order, or be told that
 * its join has ended. */
#ifndef TESTS_PROPERTY_PRODUCT_BROWSERS_H
#define TESTS_PROPERTY_PRODUCT_BROWSERS_H

#include "simulated/property/product/nodes.h"

enum { BROWSERS_SEEN_MAX = 64 };

struct client {
    uint32_t index;
    bool is_beam, has_left;
    mesh_join *join;  /* the join's handle, if the client is a browser */
    mesh_ref monitor; /* the reference of the node's monitor, if the client is a BEAM process */
    struct op *op;    /* the operation that made the join */
    struct node *node;
    enum { CLIENT_WAITS, CLIENT_LISTENS, CLIENT_ENDED } state;
    struct room *room;
    uint32_t heard; /* the version in the last event that the client has received */
    uint32_t seen_count;
    uint64_t seen[BROWSERS_SEEN_MAX]; /* the hashes of the refs in the client's presence list */
    bool has_state;
};

void browsers_begin(void);

/* Checks that every join and room has had its last callback. */
void browsers_end(void);

void browsers_open(struct node *node);
void browsers_close(struct node *node);

void browsers_join(struct node *node, struct op *op, const mesh_request *to);

/* Returns NULL after the last client. */
struct client *browsers_at(uint32_t index);

/* These check and record the replies and events that a client receives. */
void browsers_on_joined(struct client *c, mesh_term reply);
void browsers_on_event(struct client *c, mesh_bytes name, mesh_term payload);
void browsers_on_ended(struct client *c, mesh_join_end how, int error);

/* Returns a client that has a join, or NULL. */
struct client *browsers_pick(void);

void browsers_leave(struct client *client);

/* Returns a client that waits for the reply to its join, or lacks an event; or NULL. */
const struct client *browsers_find_behind(void);

size_t browsers_count(int process);

/* Whether all clients of a process see the same presence, with an entry for each, or none if it may be turned off. */
bool browsers_agree(int process);

/* Call it in the handler of each message. A join carries its own id as data, and each event changes its metadata. */
void browsers_use_join_data(mesh_process *self, mesh_term message);

#endif
