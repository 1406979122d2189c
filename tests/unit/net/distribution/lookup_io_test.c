/* Tests of host lookups, alone and as part of a dial. This program replaces getaddrinfo, and can advance the clock.
 * Each test has host names of its own, because answers are remembered. */
#include <errno.h>
#include <netdb.h>
#include <stdatomic.h>

#include "net/distribution/epmd/epmd_query_io.h"
#include "net/distribution/sockets/lookup_io.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/net/party.h"

enum { PENDING = 1 }; /* A result that is neither success (0) nor an error. */

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int result;          /* The result of the getaddrinfo calls that begin from now on. */
    const char *address; /* The address that those calls return. */
    bool holds;          /* Whether those calls block until resolver_release. */
    int calls, held, releases;
} resolver = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static _Atomic int skipped_s;
static _Thread_local union socket_address record_address;
static _Thread_local struct addrinfo record;
static uv_loop_t loop;

/* NOLINTBEGIN: the linker's names */
int __wrap_getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out);
void __wrap_uv_freeaddrinfo(struct addrinfo *found);
int __wrap_clock_gettime(clockid_t id, struct timespec *now);
int __real_clock_gettime(clockid_t id, struct timespec *now);

int __wrap_getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    (void)name, (void)service, (void)hints;
    pthread_mutex_lock(&resolver.lock);
    const int result = resolver.result, releases = resolver.releases;
    const bool holds = resolver.holds;
    (void)socket_parse(resolver.address, 0, &record_address);
    resolver.calls++;
    resolver.held += holds;
    pthread_cond_broadcast(&resolver.changed);
    while (holds && resolver.releases == releases)
        pthread_cond_wait(&resolver.changed, &resolver.lock);
    pthread_mutex_unlock(&resolver.lock);
    record =
        (struct addrinfo){.ai_family = AF_INET, .ai_addr = &record_address.any, .ai_addrlen = sizeof record_address.v4};
    if (result == 0)
        *out = &record;
    errno = result == EAI_SYSTEM ? ECONNREFUSED : 0;
    return result;
}

void __wrap_uv_freeaddrinfo(struct addrinfo *found)
{
    (void)found;
}

int __wrap_clock_gettime(clockid_t id, struct timespec *now)
{
    const int result = __real_clock_gettime(id, now);
    now->tv_sec += atomic_load(&skipped_s);
    return result;
}
/* NOLINTEND */

static void resolver_set(int result, const char *address, bool holds)
{
    pthread_mutex_lock(&resolver.lock);
    resolver.result = result;
    resolver.address = address;
    resolver.holds = holds;
    pthread_mutex_unlock(&resolver.lock);
}

static void resolver_release(void)
{
    pthread_mutex_lock(&resolver.lock);
    resolver.holds = false;
    resolver.held = 0;
    resolver.releases++;
    pthread_cond_broadcast(&resolver.changed);
    pthread_mutex_unlock(&resolver.lock);
}

static int resolver_read(const int *count)
{
    pthread_mutex_lock(&resolver.lock);
    const int n = *count;
    pthread_mutex_unlock(&resolver.lock);
    return n;
}

static void on_tick(uv_timer_t *timer)
{
    (void)timer;
}

static uv_timer_t tick; /* This timer ends each run of the loop within 5 ms. */

#define RUN_UNTIL(condition)                                                                                           \
    for (const uint64_t until_ns = uv_hrtime() + PARTY_TIMEOUT_MS * UINT64_C(1000000); !(condition);                   \
         uv_run(&loop, UV_RUN_ONCE))                                                                                   \
    assert_true(uv_hrtime() < until_ns)

static int set_up(void **state)
{
    (void)state;
    resolver_set(0, "127.0.0.1", false);
    pthread_mutex_lock(&resolver.lock);
    resolver.calls = 0;
    pthread_mutex_unlock(&resolver.lock);
    assert_int_equal(uv_loop_init(&loop), 0);
    uv_timer_init(&loop, &tick);
    return uv_timer_start(&tick, on_tick, 5, 5);
}

static int tear_down(void **state)
{
    (void)state;
    resolver_release();
    uv_close((uv_handle_t *)&tick, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop);
}

FIXTURE(set_up, tear_down)

/* ---- Dials ---- */

TEST(a_dial_looks_its_host_up_once)
{
    struct party a, b;
    struct net_options o = {.epmd_port = free_port(), .listen = "127.0.0.1", .cookie = mesh_str("old")};
    party_start(&a, "a@once.invalid", &o);
    o.old_cookie = o.cookie; /* The dial needs two attempts, one for each cookie. */
    o.cookie = mesh_str("new");
    party_start(&b, "b@127.0.0.1", &o);
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    party_await(&b, &b.ups, 1);
    assert_int_equal(resolver_read(&resolver.calls), 1);
    party_stop(&b);
    party_stop(&a);
}

static void on_answered(void *context, int error, mesh_bytes reply)
{
    (void)reply;
    *(int *)context = error;
}

TEST(a_slow_lookup_does_not_use_up_the_deadline_of_epmd)
{
    static const struct epmd_query_fns fns = {.answered = on_answered, .closed = do_nothing};
    struct party a, b;
    int polled = PENDING;
    const struct net_options o = {.listen = "127.0.0.1", .epmd_port = free_port()};
    party_start(&a, "a@slow.invalid", &o);
    party_start(&b, "b@127.0.0.1", &o);
    resolver_set(0, "127.0.0.1", true);
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    epmd_query_start(&loop, "slow.invalid", o.epmd_port, mesh_str(""), &fns, &polled);
    const uint64_t slow_ms = party_now_ms() + EPMD_QUERY_MS + 200;
    RUN_UNTIL(party_now_ms() >= slow_ms);
    resolver_release();
    RUN_UNTIL(polled != PENDING);
    assert_int_equal(polled, 0);
    RUN_UNTIL(party_count(&b, &b.ups) + party_count(&b, &b.failures) > 0);
    assert_int_equal(party_count(&b, &b.ups), 1);
    party_stop(&b);
    party_stop(&a);
}

TEST(a_failed_lookup_keeps_its_cause)
{
    static const struct {
        int result, error;
        bool blames_resolver;
    } cases[] = {{EAI_NONAME, UV_EAI_NONAME, false},
                 {EAI_NODATA, UV_EAI_NODATA, false},
                 {EAI_AGAIN, UV_EAI_AGAIN, true},
                 {EAI_SYSTEM, UV_EAI_FAIL, true}};
    for (int no_epmd = 0; no_epmd < 2; no_epmd++) {
        struct party b;
        party_start(&b, "b@127.0.0.1",
                    &(struct net_options){.listen = "127.0.0.1", .epmd_port = free_port(), .no_epmd = no_epmd});
        for (int i = 0; i < (int)(sizeof cases / sizeof *cases); i++) {
            resolver_set(cases[i].result, "", false);
            assert_int_equal(net_dial(b.net, "a@failing.invalid"), MESH_OK);
            party_await(&b, &b.failures, i + 1);
            const struct net_reason reason = party_reason(&b);
            assert_int_equal(reason.why, NET_UNRESOLVED);
            assert_int_equal(reason.error, cases[i].error);
            assert_int_equal(strstr(net_reason_text(&reason), "resolver") != NULL, cases[i].blames_resolver);
        }
        party_stop(&b);
    }
}

TEST(a_peer_can_connect_during_a_lookup_and_a_stop_does_not_wait)
{
    struct party a, b;
    const struct net_options o = {.listen = "127.0.0.1", .epmd_port = free_port()};
    party_start(&a, "a@hanging.invalid", &o);
    party_start(&b, "b@127.0.0.1", &o);
    resolver_set(EAI_AGAIN, "", true);
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    assert_int_equal(net_dial(b.net, "c@hanging-too.invalid"), MESH_OK);
    RUN_UNTIL(resolver_read(&resolver.held) >= 2);
    party_connect(&a, &b);
    party_stop(&b);
    party_stop(&a);
    assert_int_equal(b.failures, 1);
    assert_int_equal(b.reason.why, NET_STOPPING);
}

TEST(untrusted_names_cannot_delay_a_trusted_one)
{
    enum { NAMES = 20, LIMIT = 16 };
    struct party b;
    char name[32];
    party_start(&b, "b@127.0.0.1",
                &(struct net_options){.listen = "127.0.0.1", .no_epmd = true, .dial_port = free_port()});
    resolver_set(EAI_NONAME, "", true);
    for (int i = 0; i < NAMES; i++) {
        snprintf(name, sizeof name, "a@untrusted%d.invalid", i);
        assert_int_equal(net_dial_with(b.net, name, (struct net_dial_options){.untrusted = true}), MESH_OK);
    }
    RUN_UNTIL(resolver_read(&resolver.held) >= LIMIT);
    resolver_set(EAI_NONAME, "", false);
    assert_int_equal(net_dial_with(b.net, "a@later.invalid", (struct net_dial_options){.untrusted = true}), MESH_OK);
    assert_int_equal(net_dial(b.net, "a@later.invalid"), MESH_OK);
    party_await(&b, &b.failures, 1);
    assert_int_equal(party_reason(&b).error, UV_EAI_NONAME);
    assert_int_equal(resolver_read(&resolver.calls), LIMIT + 1);
    resolver_release();
    party_await(&b, &b.failures, NAMES + 1);
    assert_int_equal(party_reason(&b).error, UV_EAI_NONAME);
    party_stop(&b);
}

/* ---- Lookups alone. They advance the clock, so they come last. ---- */

struct answer {
    int error;
    char address[SOCKET_TEXT_BYTES];
};

static void on_found(void *context, int error, const struct lookup_addresses *addresses)
{
    struct answer *answer = context;
    answer->error = error;
    if (error == 0)
        socket_text(&addresses->list[0], answer->address);
}

static void ask(struct answer *answer, const char *host, bool untrusted)
{
    static const struct lookup_fns fns = {.found = on_found, .closed = do_nothing};
    *answer = (struct answer){.error = PENDING};
    lookup_start(&loop, host, untrusted, &fns, answer);
}

static void assert_answer(const struct answer *answer, int error, const char *address)
{
    RUN_UNTIL(answer->error != PENDING);
    assert_int_equal(answer->error, error);
    assert_string_equal(answer->address, address);
}

static void assert_lookup(const char *host, int error, const char *address)
{
    struct answer answer;
    ask(&answer, host, false);
    assert_answer(&answer, error, address);
}

TEST(lookups_of_one_host_share_an_answer)
{
    enum { LOOKUPS = 20 };
    struct answer answers[LOOKUPS];
    const uint64_t began_ms = party_now_ms();
    resolver_set(0, "192.0.2.1", true);
    for (int i = 0; i < LOOKUPS; i++)
        ask(&answers[i], "shared.invalid", false);
    RUN_UNTIL(resolver_read(&resolver.held) > 0);
    resolver_release();
    for (int i = 0; i < LOOKUPS; i++)
        assert_answer(&answers[i], 0, "192.0.2.1");
    assert_in_range(resolver_read(&resolver.calls), 1, 1 + (party_now_ms() - began_ms) / 2000);
}

TEST(the_last_addresses_serve_until_the_resolver_knows_better)
{
    resolver_set(0, "192.0.2.1", false);
    assert_lookup("moving.invalid", 0, "192.0.2.1");
    resolver_set(EAI_AGAIN, "", false);
    assert_lookup("moving.invalid", 0, "192.0.2.1");
    resolver_set(0, "192.0.2.2", true);
    assert_lookup("moving.invalid", 0, "192.0.2.1");
    resolver_release();
    struct answer answer = {.error = 0};
    for (int i = 0; i < 100 && strcmp(answer.address, "192.0.2.2") != 0; i++) {
        ask(&answer, "moving.invalid", false);
        RUN_UNTIL(answer.error != PENDING);
    }
    assert_answer(&answer, 0, "192.0.2.2");
    resolver_set(EAI_NONAME, "", false);
    for (int i = 0; i < 100 && answer.error == 0; i++) {
        ask(&answer, "moving.invalid", false);
        RUN_UNTIL(answer.error != PENDING);
    }
    assert_answer(&answer, UV_EAI_NONAME, "");
}

TEST(a_repaired_resolver_answers_beside_a_hanging_call)
{
    struct answer answer;
    resolver_set(EAI_NONAME, "", true);
    ask(&answer, "repaired.invalid", false);
    RUN_UNTIL(resolver_read(&resolver.held) > 0);
    resolver_set(0, "192.0.2.1", false);
    atomic_fetch_add(&skipped_s, 2);
    assert_answer(&answer, 0, "192.0.2.1");
    resolver_release(); /* The late answer of the hanging call changes nothing. */
    resolver_set(EAI_AGAIN, "", false);
    for (int i = 0; i < 10; i++)
        assert_lookup("repaired.invalid", 0, "192.0.2.1");
}

TEST(a_lookup_has_a_deadline)
{
    struct answer answer;
    resolver_set(0, "192.0.2.1", true);
    ask(&answer, "silent.invalid", false);
    atomic_fetch_add(&skipped_s, 10);
    RUN_UNTIL(resolver_read(&resolver.held) > 0);
    assert_int_equal(answer.error, PENDING);
    atomic_fetch_add(&skipped_s, 20);
    assert_answer(&answer, UV_EAI_AGAIN, "");
}

TEST(a_host_that_is_long_gone_is_asked_for_less_often)
{
    resolver_set(EAI_NONAME, "", false);
    assert_lookup("gone.invalid", UV_EAI_NONAME, "");
    atomic_fetch_add(&skipped_s, 10);
    const uint64_t began_ms = party_now_ms();
    for (int i = 0; i < 20; i++)
        assert_lookup("gone.invalid", UV_EAI_NONAME, "");
    assert_in_range(resolver_read(&resolver.calls), 2, 2 + (party_now_ms() - began_ms) / 2000);
    resolver_set(0, "192.0.2.1", false);
    atomic_fetch_add(&skipped_s, 2);
    assert_lookup("gone.invalid", 0, "192.0.2.1");
}

TEST(a_full_table_forgets_untrusted_hosts_first)
{
    enum { HOSTS = 1100 };
    struct answer answer;
    char host[32];
    assert_lookup("kept.invalid", 0, "127.0.0.1");
    for (int i = 0; i < HOSTS; i++) {
        snprintf(host, sizeof host, "many%d.invalid", i);
        ask(&answer, host, true);
        assert_answer(&answer, 0, "127.0.0.1");
    }
    resolver_set(EAI_AGAIN, "", false);
    assert_lookup("kept.invalid", 0, "127.0.0.1");
    assert_lookup("many0.invalid", UV_EAI_AGAIN, "");
}
