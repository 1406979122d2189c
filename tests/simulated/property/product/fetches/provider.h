/* The outside server of the product test. It checks each request, and may be slow, refuse, cut or stay silent. */
#ifndef TESTS_PROPERTY_PRODUCT_FETCHES_PROVIDER_H
#define TESTS_PROPERTY_PRODUCT_FETCHES_PROVIDER_H

#include "simulated/property/product/history.h"

/* These names are only used within the test kit, which sends nothing to the network. */
#define PROVIDER_SERVICE "provider"
#define PROVIDER_OTHER_ORIGIN "http://customer.test"
/* The header continues with the attempt's number, and the version that has signed it. */
#define PROVIDER_SIGNATURE "s1gnature"

enum { PROVIDER_TIMEOUT_MS = 8000, PROVIDER_RETRY_AFTER_MS = 5000 };

struct provider_event {
    /* The number of the fetch's request, from 1, and the event's position in the stream, from 0. */
    uint32_t send, index;
};

void provider_begin(void);

/* Gives a node the service and its secret. If max_transfers is 0, the default applies. */
void provider_add_service(mesh_node *node, uint32_t max_transfers);

struct provider_event provider_read_event(mesh_bytes data);

/* Fails the test if the bytes contain the secret or a signature. */
void provider_check_secret(mesh_bytes bytes, const char *where);

#endif
