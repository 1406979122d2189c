/* Tests of nodes under a low file descriptor limit, and of the threads that use libuv loops. The linker redirects the
 * library's calls to the wrappers below, which simulate 256 cores and count loop operations on the test's own
 * thread. */
#include "support/check.h"

#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <mesh.h>
#include <mesh/admin.h>

#include "base/util/threads/descriptors.h"
#include "node/core/node.h"
#include "support/logged.h"
#include "support/port.h"

static pthread_t test_thread;
static atomic_int loop_calls, loop_calls_here;

int __wrap_sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set);
int __real_open(const char *path, int flags, ...);
int __wrap_open(const char *path, int flags, mode_t mode);
int __real_uv_loop_init(uv_loop_t *loop);
int __wrap_uv_loop_init(uv_loop_t *loop);
int __real_uv_run(uv_loop_t *loop, uv_run_mode mode);
int __wrap_uv_run(uv_loop_t *loop, uv_run_mode mode);

int __wrap_sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set)
{
    (void)pid;
    CPU_ZERO_S(size, set);
    for (size_t i = 0; i < 256; i++)
        CPU_SET_S(i, size, set);
    return 0;
}

/* Hides the machine's CPU quota. */
int __wrap_open(const char *path, int flags, mode_t mode)
{
    return strstr(path, "/cgroup") != NULL ? -1 : __real_open(path, flags, mode);
}

static void count_loop_call(void)
{
    loop_calls++;
    loop_calls_here += pthread_equal(pthread_self(), test_thread) != 0;
}

int __wrap_uv_loop_init(uv_loop_t *loop)
{
    count_loop_call();
    return __real_uv_loop_init(loop);
}

int __wrap_uv_run(uv_loop_t *loop, uv_run_mode mode)
{
    count_loop_call();
    return __real_uv_run(loop, mode);
}

static uint32_t count_open(void)
{
    uint32_t count = 0;
    for (int fd = 0; fd < 1024; fd++)
        count += fcntl(fd, F_GETFD) != -1;
    return count;
}

static void set_limit(uint32_t limit)
{
    struct rlimit files;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    files.rlim_cur = limit;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
}

static int start_with_limit(uint32_t limit, uint32_t workers, mesh_node **node)
{
    const mesh_node_options options = {.size = sizeof options, .workers = workers, .log = logged_sink};
    const uint32_t usual = descriptors_limit();
    logged_clear();
    set_limit(limit);
    const int rc = mesh_node_start(&options, node);
    set_limit(usual);
    return rc;
}

static void assert_names_limit(const char *text, uint32_t limit)
{
    char wanted[64];
    snprintf(wanted, sizeof wanted, "too many open files: the limit is %u ", limit);
    assert_contains(text, wanted);
}

/* This test must be the first, since libuv can abort only while it creates the first loop of a process. */
TEST(a_start_fails_cleanly_at_every_limit)
{
    enum { WORKERS = 3, KEPT_BY_LIBUV = 2 };
    const uint32_t open = count_open();
    uint32_t limit = open;
    mesh_node *node;
    int rc;
    while ((rc = start_with_limit(limit, WORKERS, &node)) == MESH_ESYSTEM) {
        assert_logged("ERROR cannot create worker event loop workers=3 why=\"too many open files: the limit is %u *",
                      limit);
        assert_true(count_open() <= open + KEPT_BY_LIBUV);
        assert_true(++limit <= open + (WORKERS + 1) * DESCRIPTORS_PER_LOOP);
    }
    assert_int_equal(rc, MESH_OK);
    assert_true(limit > open + WORKERS);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(default_workers_leave_half_of_the_descriptors)
{
    enum { LIMIT = 64 };
    const uint32_t open = count_open();
    mesh_node *node;
    unsetenv("MESH_WORKERS");
    assert_int_equal(start_with_limit(LIMIT, 0, &node), MESH_OK);
    assert_true(count_open() <= open + LIMIT / 2);
    assert_logged("WARN open file limit allows fewer workers than cores limit=64 workers=6 cores=256");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(other_errors_name_the_limit)
{
    const uint32_t usual = descriptors_limit(), limit = count_open() + 1;
    const uint16_t port = free_port();
    char folder[] = "/tmp/mesh-descriptors-XXXXXX", path[64];
    mesh_reason of_store, of_names;
    mesh_store *store;
    mesh_names *names;
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/store.db", folder);
    set_limit(3);
    const int opened = mesh_store_open(path, &store, &of_store);
    set_limit(limit);
    const int asked = mesh_epmd_names("127.0.0.1", port, &names, &of_names);
    set_limit(usual);
    assert_int_equal(rmdir(folder), 0);
    assert_int_not_equal(opened, MESH_OK);
    assert_names_limit(of_store.text, 3);
    assert_int_equal(asked, MESH_ESYSTEM);
    assert_names_limit(of_names.text, limit);
}

/* With libuv 1.45 or later, the caller's next blocking call would otherwise fail with EINTR. */
TEST(the_calling_thread_never_uses_a_loop)
{
    const mesh_epmd_options epmd = {.size = sizeof epmd, .address = "no address"};
    const uint32_t usual = descriptors_limit();
    mesh_node *node;
    mesh_names *names;
    loop_calls = 0;
    assert_int_equal(start_with_limit(usual, 2, &node), MESH_OK);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_epmd_run(&epmd, NULL), MESH_EINVAL);
    assert_int_equal(mesh_epmd_names("127.0.0.1", free_port(), &names, NULL), MESH_ESYSTEM);
    assert_true(loop_calls >= 8);
    assert_int_equal(loop_calls_here, 0);
}

int main(void)
{
    test_thread = pthread_self();
    return cases_run(NULL, NULL);
}
