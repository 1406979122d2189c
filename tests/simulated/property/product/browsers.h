/* The live clients of the product test. Each must hear every event of its process once and in order, or be told that
 * its join has ended. */
#ifndef TESTS_PROPERTY_PRODUCT_BROWSERS_H
#define TESTS_PROPERTY_PRODUCT_BROWSERS_H

#include "simulated/property/product/nodes.h"

enum { BROWSERS_SEEN_MAX = 64 };

struct client {
    uint32_t index;
    bool is_beam, has_left;
    mesh_join *join;  /* of a browser */
    mesh_ref monitor; /* under which the node monitors a BEAM process */
    struct op *op;    /* of the join */
    struct node *node;
    enum { CLIENT_WAITS, CLIENT_LISTENS, CLIENT_ENDED } state;
    struct room *room;
    uint32_t heard; /* the version of its last event */
    uint32_t seen_count;
    uint64_t seen[BROWSERS_SEEN_MAX]; /* the hashes of the refs in its presence */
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

/* Check and record what a client hears. */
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
