/* Tests that a real node with a peer and an HTTP server recovers from a shortage of threads, tasks or descriptors, and
 * serves its operator while user code has all the threads and tasks that it can get. */
#include "actor/runtime/scheduler/thread_slot.h" /* first: it has a parameter with the name of a function of world.h */

#include "unit/gateway/routes/world.h"

#include <errno.h>
#include <sched.h>
#include <uv.h>

#include "base/util/clock.h"
#include "net/distribution/sockets/lookup_io.h"
#include "node/assembly/health.h"
#include "node/assembly/node.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/port.h"
#include "support/shortage.h"

/* The HTTP server uses only public headers, so its shortages are injected by wrapping these system functions. */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(pthread_create) __real_pthread_create, __wrap_pthread_create;
__typeof__(uv_loop_init) __real_uv_loop_init, __wrap_uv_loop_init;
int __real_accept4(int fd, void *address, socklen_t *len, int flags);
int __wrap_accept4(int fd, void *address, socklen_t *len, int flags);

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*run)(void *), void *arg)
{
    return shortage_strikes(SHORTAGE_THREAD) ? EAGAIN : __real_pthread_create(thread, attr, run, arg);
}

int __wrap_uv_loop_init(uv_loop_t *loop)
{
    return shortage_strikes(SHORTAGE_DESCRIPTOR) ? UV_EMFILE : __real_uv_loop_init(loop);
}

int __wrap_accept4(int fd, void *address, socklen_t *len, int flags)
{
    if (!shortage_strikes(SHORTAGE_DESCRIPTOR))
        return __real_accept4(fd, address, len, flags);
    errno = EMFILE;
    return -1;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

#define REPEAT_UNTIL(condition)                                                                                        \
    for (const uint64_t until_ns = clock_now_ns() + ANSWER_MS * UINT64_C(1000000); !(condition); sched_yield())        \
    assert_true(clock_now_ns() < until_ns)

static mesh_node *start_node(const char *name, uint16_t listens, uint16_t dials)
{
    const mesh_node_options options = {.size = sizeof options,
                                       .name = name,
                                       .workers = 1,
                                       .max_threads = 1,
                                       .max_suspended = 8,
                                       .drain_ms = ANSWER_MS,
                                       .log = ignore_log};
    const mesh_cluster_options cluster = {
        .size = sizeof cluster, .cookie = "secret", .no_epmd = true, .port = listens, .dial_port = dials};
    mesh_node *node;
    REPEAT_UNTIL(mesh_node_start(&options, &node) == MESH_OK);
    REPEAT_UNTIL(mesh_cluster_join(node, &cluster, NULL) == MESH_OK);
    return node;
}

static struct world *start_server(mesh_node *node)
{
    struct world *w = calloc(1, sizeof *w);
    struct http_options http = {.max_threads = 1};
    mesh_reason reason;
    assert_non_null(w);
    w->node = node;
    assert_int_equal(mesh_register_module(node, &modules[0]), MESH_OK);
    serve_shards(node, "lab", 4);
    assert_true(listen_address_parse("127.0.0.1:1", 11, &http.endpoint));
    http.endpoint.address.v4.sin_port = 0;
    REPEAT_UNTIL(http_start(&http, node, &w->http, &reason) == MESH_OK);
    http_ready(w->http);
    w->port = http_port(w->http);
    return w;
}

static void set_gate(bool open)
{
    pthread_mutex_lock(&gate.lock);
    gate.open = open;
    pthread_cond_broadcast(&gate.changed);
    pthread_mutex_unlock(&gate.lock);
}

/* Runs a node and its server through a shortage until they serve again. Returns whether the shortage has occurred. */
static bool survive(struct shortage shortage)
{
    const uint16_t port = free_port(), peer_port = free_port();
    mesh_node *peer = start_node("b@127.0.0.1", peer_port, port);
    shortage_begin(&shortage);
    struct world *w = start_server(start_node("a@127.0.0.1", port, peer_port));
    REPEAT_UNTIL(ask(w, "POST /call/lab/Narrow/x", JSON, "1") == 200);
    REPEAT_UNTIL(mesh_connect(w->node, "b@127.0.0.1", ANSWER_MS) == MESH_OK);
    REPEAT_UNTIL(ask(w, "GET /openapi.json", LOCAL, "") == 200);
    REPEAT_UNTIL(ask(w, "GET /health", LOCAL, "") == 200);
    assert_int_equal(mesh_node_stop(peer), MESH_OK);
    end(w);
    return shortage_end(&shortage);
}

TEST(all_services_resume_after_any_shortage)
{
    static const enum shortage_kind kinds[] = {SHORTAGE_THREAD, SHORTAGE_TASK, SHORTAGE_DESCRIPTOR};
    may_lack_threads = true;
    set_gate(true);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        uint32_t n = 0;
        for (; survive((struct shortage){.kind = kinds[i], .first = n, .count = 1}); n++)
            (void)survive((struct shortage){.kind = kinds[i], .first = n, .count = 3});
        assert_true(n > 0);
    }
}

static int block(mesh_node *node, void *arg)
{
    return mesh_blocking(node, pass, arg);
}

static int block_the_worker(mesh_node *node, void *arg)
{
    (void)node;
    pass(arg);
    return MESH_OK;
}

/* A hook that refuses new threads. When it runs on the watchdog's thread, it can safely make the stuck handler seem
 * older. */
static bool backdate_the_handler(void *context, enum shortage_kind kind)
{
    const uint64_t age_ns = UINT64_C(30000000000);
    struct runtime *rt = context;
    if (pthread_equal(pthread_self(), rt->watchdog.thread) && rt->watchdog.blocked_ns < age_ns)
        rt->thread_slots->watched_since_ns -= age_ns;
    return kind == SHORTAGE_THREAD;
}

TEST(a_worker_without_a_spare_thread_shows_in_the_health)
{
    struct shortage shortage = {.kind = SHORTAGE_THREAD, .count = SHORTAGE_LASTING};
    mesh_reason why;
    mesh_node *node = new_node((mesh_node_options){.workers = 1, .log = ignore_log});
    struct runtime *rt = &node->runtime;
    set_gate(false);
    shortage_begin(&shortage);
    assert_int_equal(mesh_spawn(node, block_the_worker, NULL, NULL), MESH_OK);
    REPEAT_UNTIL(rt->watchdog.blocked_ns > 0);
    assert_int_equal(health_decide(node, &why), MESH_HEALTH_SERVING);
    shortage_set_hook(backdate_the_handler, rt);
    if (!rt->watchdog.only_reports) {
        REPEAT_UNTIL(health_decide(node, &why) == MESH_HEALTH_STALLED);
        assert_non_null(strstr(why.text, "no spare thread"));
    }
    shortage_set_hook(NULL, NULL);
    /* The node is healthy although the handler is still stuck. */
    REPEAT_UNTIL(health_decide(node, &why) == MESH_HEALTH_SERVING);
    set_gate(true);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(listening_sockets_open_after_a_shortage_of_descriptors)
{
    const mesh_gossip_options gossip = {
        .port = free_port(), .if_addr = "127.0.0.1", .multicast_addr = "127.255.255.255", .broadcast_only = true};
    const mesh_cluster_options cluster = {.size = sizeof cluster,
                                          .cookie = "secret",
                                          .no_epmd = true,
                                          .port = free_port(),
                                          .discovery = &(mesh_discovery){"gossip", &gossip},
                                          .discovery_count = 1};
    struct http_options http = {.max_threads = 1};
    struct world *w = calloc(1, sizeof *w);
    mesh_reason why;
    assert_non_null(w);
    assert_true(listen_address_parse("127.0.0.1:1", 11, &http.endpoint));
    http.endpoint.address.v4.sin_port = 0;
    w->node = new_node((mesh_node_options){.name = "a@127.0.0.1", .workers = 1, .log = ignore_log});
    for (int step = 0; step < 2; step++) {
        for (int spare = 0, rc = MESH_ESYSTEM; rc != MESH_OK; spare++) {
            assert_true(spare < 256);
            const rlim_t usual = shortage_leave_descriptors(spare);
            rc = step == 0 ? mesh_cluster_join(w->node, &cluster, &why) : http_start(&http, w->node, &w->http, &why);
            shortage_limit_descriptors(usual);
        }
    }
    http_ready(w->http);
    w->port = http_port(w->http);
    assert_int_equal(ask(w, "GET /live", LOCAL, ""), 200);
    end(w);
}

TEST(a_page_is_not_missing_during_a_shortage_of_descriptors)
{
    static const char head[] = "GET /app/ HTTP/1.1\r\n" LOCAL "Connection: close\r\n";
    char folder[] = "/tmp/mesh-page-XXXXXX", file[64];
    assert_non_null(mkdtemp(folder));
    snprintf(file, sizeof file, "%s/index.html", folder);
    assert_int_equal(close(creat(file, 0600)), 0);
    struct world *w = begin_with(0, (struct http_options){.max_threads = 1, .page_folder = folder});
    const int fd = dial(w);
    send_bytes(fd, head, sizeof head - 1);
    /* This shows that the earlier connection has been accepted too. */
    assert_int_equal(ask(w, "GET /app/", LOCAL, ""), 200);
    const rlim_t usual = shortage_limit_descriptors(3);
    send_bytes(fd, "\r\n", 2);
    receive(w, fd);
    shortage_limit_descriptors(usual);
    assert_in_range(w->status, 500, 503);
    assert_int_equal(ask(w, "GET /app/", LOCAL, ""), 200);
    end(w);
    unlink(file);
    rmdir(folder);
}

struct lookups {
    int found, threadless, closed;
};

static void on_found(void *context, int error, const struct lookup_addresses *addresses)
{
    struct lookups *lookups = context;
    (void)addresses;
    lookups->threadless += error == UV_EAI_AGAIN;
    lookups->found += error == 0;
}

static void on_closed(void *context)
{
    ((struct lookups *)context)->closed++;
}

TEST(names_are_resolved_after_a_shortage_of_threads)
{
    enum { LOOKUPS = 40 }; /* This is more than may be resolved at once. */
    static const struct lookup_fns fns = {.found = on_found, .closed = on_closed};
    struct shortage shortage = {.kind = SHORTAGE_THREAD, .count = SHORTAGE_LASTING};
    struct lookups lookups = {0};
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    shortage_begin(&shortage);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < LOOKUPS; i++) {
            lookup_start(&loop, "localhost", true, &fns, &lookups);
            lookup_cancel(lookup_start(&loop, "localhost", true, &fns, &lookups));
        }
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_true(shortage_end(&shortage));
        assert_int_equal(lookups.threadless, LOOKUPS);
        assert_int_equal(lookups.found, round * LOOKUPS);
    }
    assert_int_equal(lookups.closed, 4 * LOOKUPS);
    assert_int_equal(uv_loop_close(&loop), 0);
}

TEST(the_operator_is_served_while_user_code_has_all_threads_and_tasks)
{
    enum { TASKS = 8 };
    mesh_task *tasks[TASKS];
    struct world *w = start_server(start_node("a@127.0.0.1", free_port(), 0));
    /* The last task needs a spare thread. */
    const int blocking = w->node->runtime.watchdog.only_reports ? TASKS : TASKS - 1;
    set_gate(false);
    for (int i = 0; i < TASKS; i++)
        REPEAT_UNTIL(mesh_spawn(w->node, i < blocking ? block : block_the_worker, NULL, &tasks[i]) == MESH_OK);
    assert_int_equal(mesh_spawn(w->node, block, NULL, NULL), MESH_ESUSPENDED);
    REPEAT_UNTIL(times_reached(w->node, "max_threads") == (uint64_t)blocking - 1);
    assert_int_equal(ask(w, "GET /openapi.json", LOCAL, ""), 200);
    assert_int_equal(ask(w, "GET /admin/ring/lab", LOCAL, ""), 200);
    set_gate(true);
    for (int i = 0, rc; i < TASKS; i++) {
        assert_int_equal(mesh_await(tasks[i], ANSWER_MS, &rc), MESH_OK);
        assert_int_equal(rc, MESH_OK);
    }
    end(w);
}
