/* Reads the log of a node: it must have no secret, and only the hazards that the seed's scripts have, once each. */
#ifndef TESTS_PROPERTY_PRODUCT_LOGS_H
#define TESTS_PROPERTY_PRODUCT_LOGS_H

#include <mesh.h>

/* The log callback of a node. `context` is its struct node. */
void logs_on_event(void *context, const mesh_log_event *event);

#endif
