/* Tests of the readings of cores, memory and descriptors: parsing valid and malformed kernel files, and a fake cgroup
 * tree. */
#include <sched.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/os/os_usage.h"
#include "base/util/threads/cpus.h"
#include "support/check.h"

static unsigned v2(const char *text)
{
    return cpus_quota_v2(mesh_str(text));
}

static unsigned v1(const char *quota, const char *period)
{
    return cpus_quota_v1(mesh_str(quota), mesh_str(period));
}

TEST(quotas_of_v2_are_read)
{
    assert_int_equal(v2("max 100000\n"), 0);
    assert_int_equal(v2("100000 100000\n"), 1);
    assert_int_equal(v2("200000 100000"), 2);
    assert_int_equal(v2("150000 100000\n"), 2);
    assert_int_equal(v2("1000 100000\n"), 1);
    assert_int_equal(v2("6400000 100000\n"), 64);
}

TEST(quotas_of_v1_are_read)
{
    assert_int_equal(v1("-1\n", "100000\n"), 0);
    assert_int_equal(v1("250000\n", "100000\n"), 3);
    assert_int_equal(v1("50000\n", "100000\n"), 1);
    assert_int_equal(v1("50000\n", ""), 0);
}

TEST(malformed_quotas_mean_unlimited)
{
    const char *bad[] = {"",
                         " ",
                         "x",
                         "100000",
                         "100000 ",
                         "100000 0\n",
                         "0 100000",
                         "-5 100000",
                         "100000x 1",
                         "1 1x",
                         "100000  100000",
                         "1234567890123456789 1",
                         "999999999999999999 1"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(v2(bad[i]), 0);
    assert_int_equal(cpus_quota_v2((mesh_bytes){NULL, 0}), 0);
    /* Only len bytes are read. */
    assert_int_equal(cpus_quota_v2((mesh_bytes){"300000 1000009999", 13}), 3);
}

static void check_path(const char *text, bool is_v2, const char *expected)
{
    mesh_bytes path = os_group_path(mesh_str(text), is_v2 ? NULL : "cpu");
    assert_int_equal(path.len, strlen(expected));
    if (path.len > 0)
        assert_memory_equal(path.data, expected, path.len);
}

TEST(the_group_path_is_found)
{
    const char *hybrid = "12:cpuset:/a\n4:cpu,cpuacct:/docker/x:y\n1:name=systemd:/b\n0::/user.slice/run:1\n";
    check_path("0::/\n", true, "/");
    check_path("0::/system.slice/mesh.service", true, "/system.slice/mesh.service");
    check_path(hybrid, true, "/user.slice/run:1");
    check_path(hybrid, false, "/docker/x:y");
    check_path("3:cpuacct,cpu:/z\n", false, "/z");
    check_path("3:cpuset:/z\n", false, "");
    check_path("3:cpuset:/z\n", true, "");
    check_path("", true, "");
    check_path("\n\n:\n::\n0\n0:\n", true, "");
    check_path("\n\n:\n::\n0\n0:cpu\n", false, "");
}

/* A tree of control groups under a temporary directory. */
struct tree {
    char root[64];
    char self[80];
};

static void write_file(const struct tree *tree, const char *name, const char *text)
{
    char path[512];
    snprintf(path, sizeof path, "%s/%s", tree->root, name);
    for (char *at = path + strlen(tree->root) + 1; (at = strchr(at, '/')) != NULL; at++) {
        *at = '\0';
        mkdir(path, 0700);
        *at = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void tree_init(struct tree *tree, const char *self)
{
    strcpy(tree->root, "/tmp/mesh-cpus-XXXXXX");
    assert_non_null(mkdtemp(tree->root));
    snprintf(tree->self, sizeof tree->self, "%s/self", tree->root);
    write_file(tree, "self", self);
}

static void tree_remove(const struct tree *tree)
{
    char command[128];
    snprintf(command, sizeof command, "rm -r %s", tree->root);
    assert_int_equal(system(command), 0);
}

TEST(the_lowest_ancestor_quota_applies)
{
    struct tree tree;
    tree_init(&tree, "0::/a/b/c\n");
    assert_int_equal(cpus_quota(tree.root, tree.self), 0);
    write_file(&tree, "a/b/c/cpu.max", "800000 100000\n");
    assert_int_equal(cpus_quota(tree.root, tree.self), 8);
    write_file(&tree, "a/cpu.max", "300000 100000\n");
    write_file(&tree, "a/b/cpu.max", "max 100000\n");
    assert_int_equal(cpus_quota(tree.root, tree.self), 3);
    tree_remove(&tree);
}

static uint64_t memory_limit_of(const struct tree *tree)
{
    return os_group_lowest(tree->root, tree->self, "memory", os_group_memory);
}

TEST(the_lowest_memory_limit_applies)
{
    struct tree tree;
    tree_init(&tree, "4:memory:/m\n0::/a/b\n");
    write_file(&tree, "a/b/memory.max", "max\n");
    assert_int_equal(memory_limit_of(&tree), 0);
    write_file(&tree, "a/memory.max", "8589934592\n");
    assert_int_equal(memory_limit_of(&tree), 8589934592);
    write_file(&tree, "a/b/memory.high", "5000\n");
    assert_int_equal(memory_limit_of(&tree), 5000);
    write_file(&tree, "memory/m/memory.limit_in_bytes", "4096\n");
    assert_int_equal(memory_limit_of(&tree), 4096);
    assert_true(os_memory_limit() > os_resident_bytes() && os_resident_bytes() > 0);
    tree_remove(&tree);
}

enum { MIB = 1 << 20 };

static const struct os_limits no_limits = {UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, 0};

static uint64_t room_mib(struct os_limits *limits, uint64_t own_mib, uint64_t data_mib)
{
    const struct os_memory usage = {
        .own_bytes = own_mib * MIB, .data_bytes = data_mib * MIB, .mapped_bytes = 2 * data_mib * MIB};
    const struct os_room room = os_room_of(limits, usage);
    assert_true(room.bytes == 0 || room.capacity_bytes == room.bytes + usage.own_bytes);
    return room.bytes / MIB;
}

TEST(the_room_ends_at_the_first_limit)
{
    struct tree tree;
    struct os_limits limits = no_limits;
    tree_init(&tree, "0::/pod\n");
    write_file(&tree, "pod/memory.max", "268435456\n");
    limits.own_bytes = memory_limit_of(&tree);
    tree_remove(&tree);
    assert_int_equal(room_mib(&limits, 100, 1000), 156); /* a control group does not count untouched pages */
    limits.unshared_bytes = (uint64_t)200 * MIB;
    assert_int_equal(room_mib(&limits, 100, 1000), 100);
    limits.data_bytes = (uint64_t)1070 * MIB;
    assert_int_equal(room_mib(&limits, 100, 1000), 70);
    limits.mapped_bytes = (uint64_t)2040 * MIB;
    assert_int_equal(room_mib(&limits, 100, 1000), 40);
    assert_int_equal(room_mib(&limits, 100, 1100), 0);
    assert_int_equal(room_mib(&limits, 300, 300), 0);
}

TEST(returned_pages_are_room_under_an_rlimit)
{
    struct os_limits limits = no_limits;
    limits.data_bytes = (uint64_t)256 * MIB;
    assert_int_equal(room_mib(&limits, 150, 226), 30);
    assert_int_equal(room_mib(&limits, 140, 226), 40);
    assert_int_equal(room_mib(&limits, 10, 226), 60);
    assert_int_equal(room_mib(&limits, 10, 256), 0);
}

TEST(available_memory_is_read_or_unknown)
{
    assert_int_equal(os_available_bytes("MemTotal: 9 kB\nMemAvailable:    2048 kB\nBuffers: 1 kB\n"), 2 * MIB);
    assert_true(os_available_bytes("MemTotal: 9 kB\n") == UINT64_MAX);
    assert_true(os_available_bytes("MemAvailable:    20") == UINT64_MAX);
    assert_true(os_available_bytes("MemAvailable: 99999999999999999999999 kB\n") == UINT64_MAX);
}

TEST(a_path_of_the_host_falls_back_to_the_root)
{
    struct tree tree;
    tree_init(&tree, "0::/kubepods/pod1/../x\n");
    write_file(&tree, "cpu.max", "200000 100000\n");
    assert_int_equal(cpus_quota(tree.root, tree.self), 2);
    assert_int_equal(cpus_quota(tree.root, "/nonexistent"), 0);
    assert_int_equal(cpus_quota("/nonexistent", tree.self), 0);
    tree_remove(&tree);
}

TEST(the_lower_of_the_v1_and_v2_quotas_applies)
{
    struct tree tree;
    tree_init(&tree, "4:cpu,cpuacct:/d\n0::/d\n");
    write_file(&tree, "cpu/d/cpu.cfs_quota_us", "400000\n");
    write_file(&tree, "cpu/d/cpu.cfs_period_us", "100000\n");
    assert_int_equal(cpus_quota(tree.root, tree.self), 4);
    write_file(&tree, "d/cpu.max", "500000 100000\n");
    assert_int_equal(cpus_quota(tree.root, tree.self), 4);
    write_file(&tree, "d/cpu.max", "100000 100000\n");
    assert_int_equal(cpus_quota(tree.root, tree.self), 1);
    tree_remove(&tree);
}

TEST(the_affinity_mask_limits_the_cores)
{
    unsigned usable = cpus_usable();
    assert_in_range(usable, 1, 65536);
    cpu_set_t before, one;
    assert_int_equal(sched_getaffinity(0, sizeof before, &before), 0);
    CPU_ZERO(&one);
    for (size_t cpu = 0; cpu < CPU_SETSIZE && CPU_COUNT(&one) == 0; cpu++)
        if (CPU_ISSET(cpu, &before))
            CPU_SET(cpu, &one);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    assert_int_equal(cpus_usable(), 1);
    assert_int_equal(sched_setaffinity(0, sizeof before, &before), 0);
    assert_int_equal(cpus_usable(), usable);
}

TEST(readings_survive_a_lack_of_descriptors)
{
    struct rlimit files;
    os_usage_prepare();
    const uint64_t limit = os_memory_limit(), start = os_start_ticks();
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, files.rlim_max}), 0);
    const struct os_memory memory = os_memory_read();
    const uint64_t open = os_open_files(), limit_then = os_memory_limit(), start_then = os_start_ticks();
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    assert_int_equal(open, 3);
    assert_true(memory.resident_bytes > 0 && memory.code_bytes > 0 && memory.mapped_bytes >= memory.resident_bytes);
    assert_int_equal(limit_then, limit);
    assert_true(start > 0 && start_then == start);
}
