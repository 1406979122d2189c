/* Tests of private copies and of mesh_reload_files, in a program that exports the library to real plugins. */
#include "support/check.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <mesh.h>
#include <mesh/reload.h>

#include "actor/loader/plugin_set.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/logged.h"
#include "support/record.h"
#include "support/rounds.h"
#include "support/shortage.h"
#include "support/workers.h"

enum { PATIENCE_MS = 100000 };

static char dir[] = "/tmp/mesh-reload-XXXXXX";
static const char *const layouts[] = {RELOADED_1_SO, RELOADED_2_SO};
static mesh_store *store;
static mesh_node *node;
static bool refuses_memfd;

/* Replaces the C library's function, to simulate a system that forbids anonymous files. */
int memfd_create(const char *name, unsigned flags)
{
    errno = EPERM;
    return refuses_memfd ? -1 : (int)syscall(SYS_memfd_create, name, flags);
}

/* ---- Files ---- */

static struct {
    unsigned char bytes[16 << 20];
    size_t len;
} file;

static void take(const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    const ssize_t len = read(fd, file.bytes, sizeof file.bytes);
    assert_in_range(len, 1, sizeof file.bytes - 1);
    file.len = (size_t)len;
    close(fd);
}

/* Replaces every occurrence of a text with one of the same length. */
static void replace(const char *old, const char *new)
{
    const size_t len = strlen(old);
    assert_non_null(memmem(file.bytes, file.len, old, len));
    for (unsigned char *at; (at = memmem(file.bytes, file.len, old, len)) != NULL;)
        memcpy(at, new, len);
}

/* Overwrites the file in place, like cp. */
static void put(const char *path)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, file.bytes, file.len), file.len);
    close(fd);
}

static void install(const char *from, const char *old, const char *new, const char *path)
{
    take(from);
    if (old != NULL)
        replace(old, new);
    put(path);
}

/* ---- The node ---- */

/* Every test has its own directory, since the program never forgets a file that it has loaded. */
static int set_up(void **state)
{
    char own[64];
    (void)state;
    snprintf(own, sizeof own, "%s/XXXXXX", dir);
    assert_non_null(mkdtemp(own));
    assert_int_equal(chdir(own), 0);
    assert_int_equal(mesh_store_open("store.db", &store, NULL), MESH_OK);
    logged_clear();
    node =
        new_node((mesh_node_options){.workers = workers_or(2), .store = store, .reloadable = true, .log = logged_sink});
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    refuses_memfd = false;
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    return mesh_store_close(store);
}

FIXTURE(set_up, tear_down)

static void load(const char *path)
{
    mesh_reason why;
    if (mesh_load_modules(node, path, NULL, &why) != MESH_OK)
        fail_msg("%s: %s", path, why.text);
}

static mesh_reload_report reload(size_t changed)
{
    mesh_reload_report report = {.size = sizeof report};
    mesh_reason why;
    size_t count = 99;
    if (mesh_reload_files(node, PATIENCE_MS, &count, &why) != MESH_OK)
        fail_msg("%s", why.text);
    assert_int_equal(count, changed);
    assert_int_equal(mesh_await_reload(node, PATIENCE_MS, &report), MESH_OK);
    return report;
}

static void assert_refused(int error, const char *words)
{
    mesh_reason why;
    assert_error(mesh_reload_files(node, strstr(words, "hangs") != NULL ? 100 : PATIENCE_MS, NULL, &why), error);
    assert_contains(why.text, words);
    assert_logged("WARN reload failed reason=*");
}

struct answer {
    int64_t number, layout;
    mesh_pid pid;
};

/* Calls a process, from any thread. After a failure, the answer's number is -1. */
static struct answer ask(const char *module, const char *id, mesh_term message)
{
    const mesh_request request = {
        .module = module, .capability = "c", .id = mesh_str(id), .payload = message, .timeout_ms = PATIENCE_MS};
    struct answer a = {.number = -1};
    mesh_result result = {0};
    if (mesh_call(node, &request, &result) == MESH_OK && mesh_match(result.value, "~i", &a.number) != MESH_OK &&
        mesh_match(result.value, "{~i, ~i}", &a.number, &a.layout) != MESH_OK)
        mesh_match(result.value, "{:ok, {~i, ~i}}", &a.number, &a.layout);
    a.pid = result.pid;
    mesh_result_release(&result);
    return a;
}

static void assert_adds(const char *module, int64_t total, int64_t layout)
{
    const struct answer a = ask(module, "id", mesh_constant(":add"));
    assert_int_equal(a.number, total);
    assert_int_equal(a.layout, layout);
}

static int64_t count_in(const char *module)
{
    return ask(module, "id", mesh_constant(":count")).number;
}

/* ---- Private copies ---- */

TEST(a_loaded_file_may_be_overwritten)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    assert_int_equal(count_in("Tally"), 1);
    put("m.so");
    load("m.so");
    assert_int_equal(symlink("m.so", "link.so"), 0);
    load("link.so");
    assert_int_equal(count_in("Tally"), 2);
    install(layouts[1], NULL, NULL, "m.so");
    load("m.so");
    assert_adds("Tally", 1, 1);
    reload(2);
    assert_adds("Tally", 2, 2);
    assert_int_equal(count_in("Tally"), 1); /* static variables start afresh */
    assert_int_equal(truncate("m.so", 0), 0);
    assert_adds("Tally", 3, 2);
    assert_int_equal(logged_count("WARN module file *"), 0);
}

TEST(a_copy_has_the_name_of_its_file)
{
    Dl_info info;
    install(layouts[0], NULL, NULL, "named.so");
    load("named.so");
    void *object = dlopen("./named.so", RTLD_NOW | RTLD_NOLOAD);
    assert_non_null(object);
    assert_int_not_equal(dladdr(dlsym(object, "reloaded_count"), &info), 0);
    assert_string_equal(info.dli_fname, "./named.so");
    assert_string_equal(info.dli_sname, "reloaded_count");
}

TEST(only_the_current_copy_stays_open)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    const struct plugin_image *first = node->plugins->first->image;
    const int fd = first->fd;
    assert_int_equal(access(first->copy, R_OK), 0); /* a debugger must be able to open the copy */
    install(layouts[1], NULL, NULL, "m.so");
    reload(1);
    assert_int_equal(fcntl(fd, F_GETFD), -1);
}

/* The report of a stuck handler borrows a copy in this way. */
TEST(a_reload_leaves_a_borrowed_copy_open)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    const struct plugin_image *first = node->plugins->first->image;
    const int fd = plugin_image_borrow_copy(first->name);
    install(layouts[1], NULL, NULL, "m.so");
    reload(1);
    plugin_image_return_copy();
    assert_int_not_equal(fcntl(fd, F_GETFD), -1);
}

TEST(without_memfd_the_copy_is_a_temporary_file)
{
    refuses_memfd = true;
    assert_int_equal(system("mkdir tmp"), 0);
    setenv("TMPDIR", "tmp", 1);
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    assert_int_equal(rmdir("tmp"), 0); /* succeeds only if no file is left in it */
    install(layouts[1], NULL, NULL, "m.so");
    assert_adds("Tally", 1, 1);
    assert_refused(MESH_EPLUGIN, "no executable copy can be made");
    setenv("TMPDIR", ".", 1);
    reload(1);
    assert_adds("Tally", 2, 2);
}

static void assert_loads_in_place(const char *path, const char *why)
{
    load(path);
    assert_logged("WARN module file is loaded in place file=*%s\" reason=*%s*", path, why);
    assert_adds("Tally", 1, 1);
    reload(0);
    assert_int_equal(unlink(path), 0);
    install(layouts[1], NULL, NULL, path);
    assert_refused(MESH_EINVAL, why);
    assert_adds("Tally", 2, 1);
}

TEST(without_any_copy_a_file_is_loaded_in_place)
{
    refuses_memfd = true;
    setenv("TMPDIR", "none", 1);
    install(layouts[0], NULL, NULL, "uncopied.so");
    assert_loads_in_place("uncopied.so", "no executable copy");
    setenv("TMPDIR", ".", 1);
}

TEST(a_file_with_origin_is_loaded_in_place)
{
    install(layouts[0], "behaviour", "$ORIGIN/x", "origin.so");
    replace("Ledger", "\xffzzzzz");
    put("origin.so");
    assert_int_equal(mesh_load_modules(node, "origin.so", NULL, NULL), MESH_EBADNAME);
    install(layouts[0], "behaviour", "$ORIGIN/x", "origin.so"); /* a corrected file is not mistaken for the first */
    assert_loads_in_place("origin.so", "it uses $ORIGIN");
}

TEST(a_library_of_the_program_stays_in_place)
{
    install(layouts[0], NULL, NULL, "library.so");
    assert_non_null(dlopen("./library.so", RTLD_NOW));
    assert_loads_in_place("library.so", "already loaded it as a library");
}

TEST(linked_plugins_share_one_instance)
{
    const char *name = strrchr(RELOADED_1_SO, '/') + 1;
    install(layouts[0], NULL, NULL, name);
    load(name);
    load(RELOADED_USER_SO);
    assert_int_equal(count_in("Tally"), 1);
    assert_int_equal(count_in("User"), 2);
    install(layouts[1], NULL, NULL, name);
    assert_refused(MESH_EINVAL, "another module file is linked with it");
}

/* ---- Bad files ---- */

static const struct {
    const char *old, *new;
    int error;
    const char *words;
} bad_files[] = {
    {"\177ELF", "#!sh", MESH_EPLUGIN, "m.so: not an ELF file"},
    {"\177ELF\002", "\177ELF\001", MESH_EPLUGIN, "not a shared object for this kind of machine"},
    {"mesh_subscribe", "mesh_subscribx", MESH_EPLUGIN, "undefined symbol: mesh_subscribx"},
    {"MHPLUGIN", "MHPLUGIX", MESH_EPLUGIN, "does not begin with MESH_PLUGIN_MAGIC"},
    {"behaviour:-", "behaviour:c", MESH_EPLUGIN, "m.so: it crashes while loading: Segmentation fault"},
    {"behaviour:-", "behaviour:x", MESH_EPLUGIN, "it exits with code 3 while loading"},
    {"behaviour:-", "behaviour:h", MESH_EPLUGIN, "it hangs while loading"},
    {"Ledger", "\xffzzzzz", MESH_EPLUGIN, "module 2 of 2"},
    {"Ledger", "Lodger", MESH_EINVAL, "it lacks the module Ledger"},
    {"behaviour:-", "behaviour:d", MESH_EINVAL, "durable"},
    {"behaviour", "$ORIGIN/x", MESH_EINVAL, "it uses $ORIGIN"},
};

TEST(a_bad_file_leaves_the_old_code_serving)
{
    int64_t total = 0;
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    for (size_t i = 0; i < sizeof bad_files / sizeof *bad_files; i++) {
        install(layouts[1], bad_files[i].old, bad_files[i].new, "m.so");
        assert_refused(bad_files[i].error, bad_files[i].words);
        assert_adds("Tally", ++total, 1);
    }
    take(layouts[1]);
    memset(file.bytes + file.len / 2, 0, file.len - file.len / 2);
    put("m.so");
    assert_refused(MESH_EPLUGIN, "the file is incomplete");
    assert_int_equal(truncate("m.so", (off_t)file.len / 2), 0);
    assert_refused(MESH_EPLUGIN, "the file is truncated");
    assert_int_equal(truncate("m.so", 0), 0);
    assert_refused(MESH_EPLUGIN, "it is empty");
    assert_int_equal(unlink("m.so"), 0);
    assert_refused(MESH_EPLUGIN, "m.so: No such file");
    assert_adds("Tally", ++total, 1);
    mesh_plugin_info info = {.size = sizeof info};
    assert_int_equal(mesh_plugin_read(node, 0, &info), MESH_OK);
    assert_int_equal(info.failed_reloads, sizeof bad_files / sizeof *bad_files + 4);
    assert_int_equal(mesh_plugin_read(node, 1, &info), MESH_ENOMATCH);
    install(layouts[1], NULL, NULL, "m.so");
    assert_int_equal(reload(1).switched, 1);
    assert_logged("INFO module file reloaded file=\"%s\" build=*", info.path);
    assert_adds("Tally", ++total, 2);
}

TEST(a_canary_needs_no_exit_status)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    signal(SIGCHLD, SIG_IGN);
    install(layouts[1], "behaviour:-", "behaviour:c", "m.so");
    assert_refused(MESH_EPLUGIN, "it crashes or exits while loading");
    install(layouts[1], NULL, NULL, "m.so");
    reload(1);
    signal(SIGCHLD, SIG_DFL);
}

static int forks_seen;

static void see_fork(void)
{
    forks_seen++;
}

TEST(a_canary_runs_no_fork_handlers)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    assert_int_equal(pthread_atfork(see_fork, see_fork, NULL), 0);
    install(layouts[1], NULL, NULL, "m.so");
    reload(1);
    assert_int_equal(forks_seen, 0);
}

static sem_t ended_children;

static void see_child_end(int number)
{
    (void)number;
    sem_post(&ended_children);
}

static void *reload_in_thread(void *rc)
{
    *(int *)rc = mesh_reload_files(node, PATIENCE_MS, NULL, NULL);
    return NULL;
}

TEST(a_child_that_inherits_a_held_lock_is_replaced)
{
    const struct timespec deadline = {.tv_sec = time(NULL) + PATIENCE_MS / 1000};
    pthread_t thread;
    int rc, children = 0;
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    install(layouts[1], "behaviour:-", "behaviour:l", "m.so");
    sem_init(&ended_children, 0, 0);
    signal(SIGCHLD, see_child_end);
    flockfile(stdin);
    assert_int_equal(pthread_create(&thread, NULL, reload_in_thread, &rc), 0);
    while (children < 5 && time(NULL) < deadline.tv_sec)
        children += sem_timedwait(&ended_children, &deadline) == 0;
    funlockfile(stdin);
    pthread_join(thread, NULL);
    signal(SIGCHLD, SIG_DFL);
    assert_int_equal(rc, MESH_OK);
    assert_adds("Tally", 1, 2);
}

TEST(a_reload_succeeds_after_a_shortage_of_descriptors)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("./m.so");
    install(layouts[1], NULL, NULL, "m.so");
    int64_t total = 0;
    for (int spare = 0, rc = MESH_ESYSTEM; rc != MESH_OK; spare++) {
        assert_true(spare < 16);
        assert_adds("Tally", ++total, 1);
        const rlim_t usual = shortage_leave_descriptors(spare);
        rc = mesh_reload_files(node, PATIENCE_MS, NULL, NULL);
        shortage_limit_descriptors(usual);
    }
    assert_true(total > 1);
    reload(0);
    assert_adds("Tally", total + 1, 2);
}

TEST(a_stop_ends_a_canary)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    install(layouts[1], "behaviour:-", "behaviour:h", "m.so");
    node->runtime.stopping = true;
    assert_refused(MESH_ESTOPPING, "the node is stopping");
    node->runtime.stopping = false;
}

TEST(refused_snapshots_leave_the_old_code_serving)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    assert_adds("Tally", 1, 1);
    assert_adds("Ledger", 1, 1);
    install(layouts[1], "behaviour:-", "behaviour:r", "m.so");
    assert_int_equal(reload(1).refused, 2);
    assert_adds("Tally", 2, 1);
    assert_adds("Ledger", 2, 1);
    install(layouts[1], NULL, NULL, "m.so");
    assert_int_equal(reload(1).switched, 2);
    assert_adds("Ledger", 3, 2);
}

/* ---- Reloading ---- */

static void install_other(const char *from, const char *behaviour)
{
    take(from);
    replace("Tally", "Tolly");
    replace("Ledger", "Lodger");
    replace("behaviour:-", behaviour);
    put("other.so");
}

TEST(several_files_are_reloaded_together_or_not_at_all)
{
    install(layouts[0], NULL, NULL, "m.so");
    install_other(layouts[0], "behaviour:.");
    load("m.so");
    load("other.so");
    install(layouts[1], NULL, NULL, "m.so");
    install_other(layouts[1], "behaviour:c");
    assert_refused(MESH_EPLUGIN, "other.so: it crashes");
    install_other(layouts[1], "behaviour:d");
    assert_refused(MESH_EINVAL, "durable");
    assert_adds("Tally", 1, 1);
    install_other(layouts[1], "behaviour:a");
    assert_int_equal(chdir("/"), 0); /* relative paths must survive a change of directory */
    reload(2);
    assert_adds("Tally", 2, 2);
    assert_adds("Tolly", 1, 2);
    assert_adds("Extra", 1, 2);
    assert_int_equal(reload(0).reloads, 1);
}

TEST(a_file_cannot_replace_a_module_of_the_program)
{
    const mesh_module own = {.size = sizeof own, .name = "Extra"};
    assert_int_equal(mesh_register_module(node, &own), MESH_OK);
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    install(layouts[1], "behaviour:-", "behaviour:a", "m.so");
    assert_refused(MESH_EPLUGIN, "module Extra: already registered");
}

TEST(shared_statics_are_reported)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    mesh_plugin_info info = {.size = sizeof info};
    assert_int_equal(mesh_plugin_read(node, 0, &info), MESH_OK);
    assert_string_equal(info.shared_symbol, "");
    install(layouts[1], "_ZSt6shared", "_ZN5sharedE", "m.so");
    reload(1);
    assert_logged("WARN module file shares C++ statics between versions file=*m.so\" symbol=_ZN5sharedE");
}

TEST(shared_visitors_are_reported)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    install(layouts[1], "9_S_digitsE", "9_S_vtableE", "m.so");
    reload(1);
    assert_logged("WARN module file shares C++ statics between versions file=*m.so\" symbol=_ZNSt*9_S_vtableE");
}

TEST(reloads_are_limited_and_exclusive)
{
    install(layouts[0], NULL, NULL, "m.so");
    load("m.so");
    node->plugins->reloading = true;
    assert_refused(MESH_EBUSY, "another reload");
    node->plugins->reloading = false;
    node->plugins->versions = MESH_RELOADS_MAX - 1;
    install(layouts[1], NULL, NULL, "m.so");
    reload(1);
    install(layouts[0], NULL, NULL, "m.so");
    assert_refused(MESH_ELIMIT, "restart it");
    assert_int_equal(times_reached(node, "reloads"), 1);
    assert_int_equal(mesh_reload_files(NULL, 0, NULL, NULL), MESH_EINVAL);
}

/* ---- Under load ---- */

struct caller {
    const char *module, *id;
    mesh_term message;
    pthread_t thread;
    _Atomic int64_t layout; /* the layout in the last reply */
    _Atomic bool stops, failed;
};

/* Calls a process until the test stops it. Fails if a call fails, if an update is lost or doubled, or if the pid
 * changes. */
static void *call_until_stopped(void *arg)
{
    struct caller *c = arg;
    const struct answer first = ask(c->module, c->id, c->message);
    c->failed = first.number != 1;
    for (int64_t total = 2; !c->stops && !c->failed; total++) {
        const struct answer a = ask(c->module, c->id, c->message);
        c->failed = a.number != total || !mesh_pid_equal(&a.pid, &first.pid);
        c->layout = a.layout;
    }
    return NULL;
}

static void await_layout(struct caller *c, int64_t layout)
{
    for (const uint64_t until_ms = mesh_now_ms() + PATIENCE_MS; c->layout != layout; sched_yield())
        if (c->failed || mesh_now_ms() > until_ms)
            fail_msg("%s %s %s", c->module, c->id, c->failed ? "got a wrong reply" : "does not switch");
}

static void reload_under_load(const char *const files[2], bool typed, int rounds)
{
    const mesh_term add = mesh_constant(":add");
    struct caller callers[] = {
        {.module = "Tally", .id = "plain", .message = add},
        {.module = "Ledger", .id = "plain", .message = add},
        {.module = "Tally", .id = "suspended", .message = typed ? add : mesh_constant(":suspend")},
        {.module = "Ledger", .id = "suspended", .message = typed ? add : mesh_constant(":suspend")},
        {.module = "Tally", .id = "deferred", .message = typed ? add : mesh_constant(":later")},
    };
    enum { CALLERS = sizeof callers / sizeof *callers };
    install(files[0], NULL, NULL, "m.so");
    load("m.so");
    assert_true(typed || ask("Tally", "id", mesh_constant(":subscribe")).number == MESH_OK);
    for (size_t i = 0; i < CALLERS; i++)
        assert_int_equal(pthread_create(&callers[i].thread, NULL, call_until_stopped, &callers[i]), 0);
    for (int round = 1; round <= rounds; round++) {
        install(files[round % 2], NULL, NULL, "m.so");
        assert_int_equal(mesh_publish(node, mesh_str("news"), mesh_constant(":news")), MESH_OK);
        assert_int_equal(reload(1).refused, 0);
        for (size_t i = 0; i < CALLERS; i++)
            await_layout(&callers[i], round % 2 + 1);
    }
    for (size_t i = 0; i < CALLERS; i++) {
        callers[i].stops = true;
        pthread_join(callers[i].thread, NULL);
        assert_false(callers[i].failed);
    }
    assert_adds("Tally", typed ? 1 : rounds + 1, rounds % 2 + 1);
    assert_int_equal(logged_count("WARN module file *"), 0);
}

TEST(c_modules_are_reloaded_under_load)
{
    reload_under_load(layouts, false, rounds_of(10, 100));
}

TEST(typed_actors_are_reloaded_under_load)
{
    static const char *const files[] = {"1.so", "2.so"};
    if (rounds_of(0, 1) == 0)
        return; /* compiling takes too long for the short form */
    assert_int_equal(system("for n in 1 2; do c++ -std=c++17 -shared -fPIC -fvisibility=hidden -DLAYOUT=$n -o $n.so "
                            "-I '" MESH_TESTS "/../include' '" MESH_TESTS
                            "/system/modules/reloaded.cpp' || exit; done"),
                     0);
    reload_under_load(files, true, 100);
}

static int make_dir(void **state)
{
    (void)state;
    return mkdtemp(dir) == NULL;
}

static int remove_dir(void **state)
{
    char command[64];
    (void)state;
    snprintf(command, sizeof command, "rm -r %s", dir);
    return chdir("/") != 0 || system(command) != 0;
}

int main(void)
{
    return cases_run(make_dir, remove_dir);
}
