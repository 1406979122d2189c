/* The refreshes of a provider's keys, and the requests that wait for them: see oidc_provider.h. */
#include "gateway/ports/oidc_provider.h"

#include <mesh/version.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_thread.h"
#include "base/util/reason.h"
#include "base/util/retry_policy.h"
#include "base/web/web_client.h"
#include "gateway/ports/oidc.h"

#define OIDC_DISCOVERY_PATH "/.well-known/openid-configuration"

struct oidc_provider {
    struct jwt_keyring *ring;
    char *issuer; /* the issuer for discovery, or NULL if key_url is configured */
    char *ca_file;
    char key_url[OIDC_URL_SIZE]; /* the URL of the keys, or "" until it is discovered; only the thread uses it */
    pthread_t thread;
    bool is_started;
    _Atomic uint64_t failures; /* a relaxed counter */

    pthread_mutex_t lock; /* guards the rest; taken before the keyring's lock */
    pthread_cond_t has_work;
    struct list waiters;
    uint64_t begun, ended; /* the numbers of refreshes that have begun and ended */
    uint64_t due_ms;       /* the time of the next refresh that happens without a request */
    uint64_t retries;      /* consecutive failures; 0: the last refresh has succeeded */
    mesh_reason failure;
    uint64_t remind_ms; /* when a failure is reported again */
    bool has_news;      /* a successful refresh has yet to be reported */
    bool is_asked;      /* oidc_provider_ask has been called since the last refresh began */
    bool is_due;
    atomic_bool is_closed; /* a download reads it without the lock; it publishes no other data */
};

/* ---- Downloads, without the lock ---- */

static bool oidc_provider_is_closed(void *provider)
{
    struct oidc_provider *p = provider;
    return p->is_closed;
}

/* Downloads a URL. A loopback URL bypasses any proxy, which would carry plain HTTP off this machine. Each download has
 * a new client, so that a changed CA file takes effect. */
static bool oidc_provider_download(struct oidc_provider *p, const char *url, mesh_buf *body, mesh_reason *reason)
{
    const struct web_options options = {.url = url,
                                        .agent = "mesh/" MESH_VERSION_STRING,
                                        .ca_file = p->ca_file,
                                        .ignores_proxy = oidc_is_loopback_url(url),
                                        .timeout_ms = OIDC_TIMEOUT_MS,
                                        .max_body_bytes = OIDC_RESPONSE_MAX_BYTES,
                                        .is_cancelled = oidc_provider_is_closed,
                                        .context = p};
    struct web_client *client;
    int rc = web_client_create(&options, &client);
    if (rc != MESH_OK)
        return reason_fail(reason, "%.300s: %s", url, mesh_strerror(rc));
    const struct web_response response = web_client_get(client);
    rc = mesh_buf_append(body, response.body.data, response.body.len);
    web_client_destroy(client);
    if (rc != MESH_OK || response.outcome != WEB_COMPLETE)
        return reason_fail(reason, "%.300s: %s", url, rc != MESH_OK ? mesh_strerror(rc) : response.failure);
    return response.status == 200 || reason_fail(reason, "%.300s: status %u", url, response.status);
}

static bool oidc_provider_discover(struct oidc_provider *p, mesh_reason *reason)
{
    char url[OIDC_URL_SIZE + sizeof OIDC_DISCOVERY_PATH];
    const size_t len = strlen(p->issuer);
    LOCAL_BUF(body);
    snprintf(url, sizeof url, "%.*s" OIDC_DISCOVERY_PATH, (int)len - (p->issuer[len - 1] == '/'), p->issuer);
    if (!oidc_provider_download(p, url, &body, reason))
        return false;
    const char *problem = oidc_read_discovery(mesh_buf_bytes(&body), p->issuer, p->key_url);
    return problem == NULL || reason_fail(reason, "%.300s: %s", url, problem);
}

/* Downloads and parses the provider's keys. If only the discovery fails, the last known URL of the keys is used. */
static struct jwt_keys *oidc_provider_fetch(struct oidc_provider *p, mesh_reason *reason)
{
    LOCAL_BUF(body);
    if ((p->issuer != NULL && !oidc_provider_discover(p, reason) && p->key_url[0] == '\0') ||
        !oidc_provider_download(p, p->key_url, &body, reason))
        return NULL;
    struct jwt_keys *keys = jwt_keys_parse_published(mesh_buf_bytes(&body), reason);
    if (keys == NULL)
        reason_fail(reason, "%.300s: %.180s", p->key_url, reason->text);
    return keys;
}

/* ---- Waiters ---- */

/* Returns whether a wait is over, and sets the outcome that it then has. With the lock held. */
static bool oidc_provider_decide(struct oidc_provider *p, struct oidc_waiter *w, uint64_t now_ms)
{
    const bool is_refreshed = p->ended >= w->refresh;
    const bool is_current = (is_refreshed && p->retries == 0) || jwt_keyring_has_id(p->ring, w->key_id);
    w->outcome = is_current ? OIDC_CURRENT : OIDC_UNAVAILABLE;
    return is_current || is_refreshed || p->is_closed || now_ms >= w->deadline_ms;
}

static void oidc_provider_resume(struct oidc_provider *p, uint64_t now_ms)
{
    struct list over;
    list_init(&over);
    pthread_mutex_lock(&p->lock);
    LIST_FOR_EACH_SAFE (struct oidc_waiter, w, &p->waiters, link) {
        if (!oidc_provider_decide(p, w, now_ms))
            continue;
        list_unlink(&w->link);
        list_append(&over, &w->link);
    }
    pthread_mutex_unlock(&p->lock);
    LIST_FOR_EACH_SAFE (struct oidc_waiter, w, &over, link)
        w->resume(w);
}

void oidc_provider_await(struct oidc_provider *p, struct oidc_waiter *waiter)
{
    const uint64_t now_ms = os_now_ms();
    pthread_mutex_lock(&p->lock);
    waiter->refresh = p->begun + 1;
    waiter->deadline_ms = now_ms + OIDC_WAIT_MS;
    const bool waits = !oidc_provider_decide(p, waiter, now_ms);
    if (waits) {
        list_append(&p->waiters, &waiter->link);
        pthread_cond_signal(&p->has_work);
    }
    pthread_mutex_unlock(&p->lock);
    if (!waits)
        waiter->resume(waiter);
}

/* ---- Refreshes ---- */

void oidc_provider_ask(struct oidc_provider *p)
{
    pthread_mutex_lock(&p->lock);
    p->is_asked = true;
    pthread_cond_signal(&p->has_work);
    pthread_mutex_unlock(&p->lock);
}

/* Waits until a refresh is allowed and wanted, and counts it. Returns false once the provider is closed. */
static bool oidc_provider_begin(struct oidc_provider *p, uint64_t earliest_ms)
{
    const struct timespec earliest = os_timespec(earliest_ms * NS_PER_MS);
    pthread_mutex_lock(&p->lock);
    while (!p->is_closed && os_now_ms() < earliest_ms)
        pthread_cond_clockwait(&p->has_work, &p->lock, CLOCK_MONOTONIC, &earliest);
    while (!p->is_closed && !p->is_due && !p->is_asked && list_is_empty(&p->waiters))
        pthread_cond_wait(&p->has_work, &p->lock);
    p->begun++;
    p->is_asked = false;
    pthread_mutex_unlock(&p->lock);
    return !p->is_closed;
}

static void oidc_provider_refresh(struct oidc_provider *p)
{
    mesh_reason failure = {""};
    static const struct retry_policy retry = {.first_ms = OIDC_DISTANCE_MS, .max_ms = OIDC_RETRY_MAX_MS};
    struct jwt_keys *keys = oidc_provider_fetch(p, &failure);
    const bool failed = keys == NULL, changed = !failed && jwt_keyring_replace(p->ring, keys);
    atomic_fetch_add_explicit(&p->failures, failed, memory_order_relaxed);
    pthread_mutex_lock(&p->lock);
    p->ended = p->begun;
    p->failure = failure;
    p->has_news = p->has_news || changed;
    p->retries = failed ? p->retries + 1 : 0;
    p->due_ms = os_now_ms() + (failed ? retry_delay_ms(&retry, p->retries, 0) : OIDC_PERIOD_MS);
    p->is_due = false;
    pthread_mutex_unlock(&p->lock);
}

static void *oidc_provider_run(void *provider)
{
    for (uint64_t earliest_ms = 0; oidc_provider_begin(provider, earliest_ms);) {
        earliest_ms = os_now_ms() + OIDC_DISTANCE_MS;
        oidc_provider_refresh(provider);
        oidc_provider_resume(provider, os_now_ms());
    }
    return NULL;
}

enum secret_change oidc_provider_tick(struct oidc_provider *p, uint64_t now_ms, mesh_reason *reason)
{
    enum secret_change change = SECRET_UNCHANGED;
    oidc_provider_resume(p, now_ms);
    pthread_mutex_lock(&p->lock);
    if (now_ms >= p->due_ms) {
        p->is_due = true;
        pthread_cond_signal(&p->has_work);
    }
    if (p->retries > 0 && now_ms >= p->remind_ms) {
        change = SECRET_KEPT;
        *reason = p->failure;
        p->remind_ms = now_ms + SECRET_REMIND_MS;
        p->has_news = true;
    } else if (p->retries == 0 && p->has_news) {
        change = SECRET_RELOADED;
        p->remind_ms = 0;
        p->has_news = false;
    }
    pthread_mutex_unlock(&p->lock);
    return change;
}

uint64_t oidc_provider_failures(struct oidc_provider *p)
{
    return atomic_load_explicit(&p->failures, memory_order_relaxed);
}

/* ---- Lifecycle ---- */

struct oidc_provider *oidc_provider_create(const mesh_gateway_options *options, struct jwt_keyring *ring)
{
    struct oidc_provider *p = must_calloc(1, sizeof *p);
    p->ring = ring;
    p->ca_file = must_strdup(options->jwt_ca_file);
    if (options->jwt_key_url != NULL)
        snprintf(p->key_url, sizeof p->key_url, "%s", options->jwt_key_url);
    else
        p->issuer = must_strdup(options->jwt_issuer);
    p->is_due = true;
    list_init(&p->waiters);
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->has_work, NULL);
    return p;
}

int oidc_provider_start(struct oidc_provider *p, mesh_reason *reason)
{
    if (!web_client_load())
        return reason_set(reason, MESH_ESYSTEM, "the keys of an identity provider need " WEB_CLIENT_LIBRARY);
    p->is_started = os_thread_start(&p->thread, NULL, "mesh-http-keys", oidc_provider_run, p);
    return p->is_started ? MESH_OK : reason_set(reason, MESH_ESYSTEM, "cannot fetch keys: out of threads");
}

void oidc_provider_close(struct oidc_provider *p)
{
    if (p == NULL)
        return;
    pthread_mutex_lock(&p->lock);
    p->is_closed = true;
    pthread_cond_signal(&p->has_work);
    pthread_mutex_unlock(&p->lock);
    oidc_provider_resume(p, os_now_ms());
}

void oidc_provider_destroy(struct oidc_provider *p)
{
    if (p == NULL)
        return;
    oidc_provider_close(p);
    if (p->is_started)
        pthread_join(p->thread, NULL);
    pthread_cond_destroy(&p->has_work);
    pthread_mutex_destroy(&p->lock);
    free(p->issuer);
    free(p->ca_file);
    free(p);
}
