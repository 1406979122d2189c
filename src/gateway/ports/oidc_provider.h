/* Keeps a keyring filled with the keys of an identity provider, on a thread of its own. It *refreshes* them at the
 * start, periodically, and when a token names an unknown key. A refresh that fails leaves the previous keys in use.
 *
 * Anybody can make up a key id, so there is a minimum interval between refreshes. A request with such a token waits for
 * the next one, and is refused only if there is no room for it to wait. A failed allocation aborts. */
#ifndef GATEWAY_PORTS_OIDC_PROVIDER_H
#define GATEWAY_PORTS_OIDC_PROVIDER_H

#include <mesh/gateway.h>

#include "base/util/list.h"
#include "base/util/os/secret_file.h"
#include "gateway/ports/jwt_keyring.h"

enum {
    OIDC_PERIOD_MS = 300000,
    OIDC_DISTANCE_MS = 2000, /* the least time between the starts of two refreshes, and before the first retry */
    OIDC_RETRY_MAX_MS = 30000,
    OIDC_TIMEOUT_MS = 10000, /* the timeout of one download */
    /* The longest wait for a key; below the 10 s after which Phoenix's clients give up a join. */
    OIDC_WAIT_MS = 7000,
    OIDC_RESPONSE_MAX_BYTES = 1 << 20,
};

enum oidc_outcome {
    OIDC_NOT_ASKED,
    OIDC_CURRENT,     /* the keyring has the key, or the provider does not have it either */
    OIDC_UNAVAILABLE, /* the refresh has failed or is late, or the gateway closes */
    OIDC_CROWDED,     /* set by the caller, which bounds the number of waiters */
};

/* A request that waits for a key. The caller sets the first two members. */
struct oidc_waiter {
    uint64_t key_id;
    void (*resume)(struct oidc_waiter *waiter);
    enum oidc_outcome outcome;
    /* The number of the first refresh that begins after the request arrives; the end of its wait. */
    uint64_t refresh, deadline_ms;
    struct list link;
};

struct oidc_provider;

/* Takes checked options, and borrows the keyring. */
struct oidc_provider *oidc_provider_create(const mesh_gateway_options *options, struct jwt_keyring *ring);

/* Begins the first refresh. Errors: MESH_ESYSTEM (libcurl is missing, or no thread is available). */
int oidc_provider_start(struct oidc_provider *p, mesh_reason *reason);

/* oidc_provider_close ends all waits, also later ones. oidc_provider_destroy does so too, and may take a second to
 * cancel a download. NULL is allowed. */
void oidc_provider_close(struct oidc_provider *p);
void oidc_provider_destroy(struct oidc_provider *p);

/* Makes a request wait for its key. The provider sets the outcome and calls `resume` exactly once, on any thread,
 * possibly before this function returns. Thread-safe. */
void oidc_provider_await(struct oidc_provider *p, struct oidc_waiter *waiter);

/* Asks for a refresh on behalf of a request that cannot wait for it. Thread-safe. */
void oidc_provider_ask(struct oidc_provider *p);

/* Ends late waits, asks for a refresh that is due, and returns what the operator should be told. SECRET_RELOADED also
 * follows the end of an outage. Call it about once a second with os_now_ms. Thread-safe. */
enum secret_change oidc_provider_tick(struct oidc_provider *p, uint64_t now_ms, mesh_reason *reason);

/* Returns the number of refreshes that have failed. Thread-safe. */
uint64_t oidc_provider_failures(struct oidc_provider *p);

#endif
