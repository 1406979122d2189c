/* Tests of a provider's URLs, and of the schedule of its refreshes. The HTTP client is replaced, so nothing connects.
 */
#include "support/check.h"

#include <semaphore.h>

#include "base/util/os/os_clock.h"
#include "base/web/web_client.h"
#include "gateway/ports/oidc.h"
#include "gateway/ports/oidc_provider.h"
#include "unit/gateway/ports/vectors.h"

static sem_t asked, answered, resumed;

static void await(sem_t *event)
{
    const struct timespec deadline = os_timespec(os_clock_ns(CLOCK_REALTIME) + 60000 * NS_PER_MS);
    assert_int_equal(sem_timedwait(event, &deadline), 0);
}

bool __wrap_web_client_load(void);
int __wrap_web_client_create(const struct web_options *options, struct web_client **client);
struct web_response __wrap_web_client_get(struct web_client *client);
void __wrap_web_client_destroy(struct web_client *client);

bool __wrap_web_client_load(void)
{
    return true;
}

int __wrap_web_client_create(const struct web_options *options, struct web_client **client)
{
    (void)options;
    *client = NULL;
    return MESH_OK;
}

struct web_response __wrap_web_client_get(struct web_client *client)
{
    (void)client;
    sem_post(&asked);
    await(&answered);
    return (struct web_response){.outcome = WEB_COMPLETE, .status = 200, .body = mesh_str(jwk_set)};
}

void __wrap_web_client_destroy(struct web_client *client)
{
    (void)client;
}

static void resume(struct oidc_waiter *waiter)
{
    (void)waiter;
    sem_post(&resumed);
}

static void expect(const struct oidc_waiter *waiter, enum oidc_outcome outcome)
{
    await(&resumed);
    assert_int_equal(waiter->outcome, outcome);
}

TEST(refreshes_are_periodic_and_waits_are_bounded)
{
    struct oidc_waiter waiter = {.key_id = 1, .resume = resume};
    struct jwt_keyring ring;
    mesh_reason reason;
    jwt_keyring_init(&ring, true);
    struct oidc_provider *p = oidc_provider_create(&(mesh_gateway_options){.jwt_key_url = "http://localhost"}, &ring);
    const uint64_t began_ms = os_now_ms();
    oidc_provider_await(p, &waiter);
    assert_int_equal(oidc_provider_start(p, &reason), MESH_OK);
    await(&asked);
    sem_post(&answered);
    expect(&waiter, OIDC_CURRENT);
    assert_int_equal(jwt_keyring_count(&ring), 2); /* The secret key in the set is not loaded. */

    assert_int_equal(oidc_provider_tick(p, os_now_ms() + OIDC_PERIOD_MS, &reason), SECRET_RELOADED);
    await(&asked);
    assert_true(os_now_ms() >= began_ms + OIDC_DISTANCE_MS);
    oidc_provider_await(p, &waiter);
    assert_int_equal(oidc_provider_tick(p, os_now_ms() + OIDC_WAIT_MS, &reason), SECRET_UNCHANGED);
    expect(&waiter, OIDC_UNAVAILABLE);

    oidc_provider_await(p, &waiter); /* This needs a new refresh, since the one in flight may be older than the key. */
    sem_post(&answered);
    await(&asked);
    oidc_provider_close(p);
    expect(&waiter, OIDC_UNAVAILABLE);
    sem_post(&answered);
    oidc_provider_destroy(p);
    jwt_keyring_fini(&ring);
}

TEST(plain_http_is_only_for_loopback)
{
    static const char *const safe[] = {"https://a.example", "https://a.example:1/k@b?c", "http://localhost",
                                       "http://127.0.0.2:80/a", "http://[::1]:1/"};
    static const char *const unsafe[] = {"",
                                         "https://",
                                         "http://a.example",
                                         "http://localhost.example",
                                         "http://127.0.0.1.example",
                                         "http://127.0.0.1:1@a.example",
                                         "http://[::1].example",
                                         "http://0127.0.0.1",
                                         "https://u:p@a.example",
                                         "https://a.example/\n",
                                         "file:///keys"};
    for (size_t i = 0; i < sizeof safe / sizeof safe[0]; i++)
        assert_true(oidc_is_safe_url(safe[i]));
    for (size_t i = 0; i < sizeof unsafe / sizeof unsafe[0]; i++)
        assert_false(oidc_is_safe_url(unsafe[i]));
}

#define DOCUMENT(url) mesh_str("{\"issuer\":\"https://a.example/\",\"jwks_uri\":\"" url "\"}")

TEST(discovery_checks_the_issuer_and_keeps_tls)
{
    char url[OIDC_URL_SIZE];
    assert_null(oidc_read_discovery(DOCUMENT("https://b.example/k"), "https://a.example/", url));
    assert_non_null(oidc_read_discovery(DOCUMENT("https://c.example"), "https://a.example", url));
    assert_non_null(oidc_read_discovery(DOCUMENT("http://localhost"), "https://a.example/", url));
    assert_non_null(oidc_read_discovery(DOCUMENT("https://c.example\\u0000"), "https://a.example/", url));
    assert_non_null(oidc_read_discovery(mesh_str("[]"), "https://a.example/", url));
    assert_string_equal(url, "https://b.example/k");
}

int main(void)
{
    sem_init(&asked, 0, 0);
    sem_init(&answered, 0, 0);
    sem_init(&resumed, 0, 0);
    return cases_run(NULL, NULL);
}
