/* The outside server of the product test. It checks each request, and may be slow, refuse, cut or stay silent. */
#ifndef TESTS_PROPERTY_PRODUCT_FETCHES_PROVIDER_H
#define TESTS_PROPERTY_PRODUCT_FETCHES_PROVIDER_H

#include "simulated/property/product/history.h"

/* The kit sends nothing to the network. */
#define PROVIDER_SERVICE "provider"
#define PROVIDER_OTHER_ORIGIN "http://customer.test"
#define PROVIDER_SIGNATURE "s1gnature" /* followed by the number of its attempt, and the version that has signed */

enum { PROVIDER_TIMEOUT_MS = 8000, PROVIDER_RETRY_AFTER_MS = 5000 };

struct provider_event {
    uint32_t send, index; /* its fetch's request, from 1; its place in the stream, from 0 */
};

void provider_begin(void);

/* Gives a node the service and its secret. max_transfers: 0 for the default. */
void provider_add_service(mesh_node *node, uint32_t max_transfers);

struct provider_event provider_read_event(mesh_bytes data);

/* Fails the test if the bytes contain the secret or a signature. */
void provider_check_secret(mesh_bytes bytes, const char *where);

#endif
