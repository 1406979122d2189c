/* The live clients of the product test that are processes of a BEAM node. The test plays that node's end of a link to
 * each node, and browsers.h checks what the clients hear. */
#ifndef TESTS_PROPERTY_PRODUCT_BEAM_H
#define TESTS_PROPERTY_PRODUCT_BEAM_H

#include "simulated/property/product/browsers.h"

/* Links the BEAM node to a node that has joined the cluster. */
void beam_connect(struct node *node);

void beam_join(struct client *c, const mesh_request *to);

/* Sends an event from a BEAM client, as mesh_endpoint_push does for a browser. */
void beam_push(const struct client *c, const mesh_request *to, mesh_done_fn done, void *context);

/* The client sends a leave, exits, or loses its link together with the other BEAM clients of its node. */
void beam_leave(struct client *c);

#endif
