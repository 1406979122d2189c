/* Tests of mesh_load_modules with the example plugin, both intact and corrupted to trigger each mesh_plugin_problem. */
#include "support/check.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mesh.h>
#include <mesh/admin.h>

#include "support/fixtures/setup.h"
#include "support/record.h"

static char dir[] = "/tmp/mesh-plugin-XXXXXX";

/* ---- Files ---- */

struct file {
    unsigned char *bytes;
    size_t len;
    char path[64];
};

/* Reads a plugin file into memory, where the test can corrupt it. */
static void take_from(struct file *f, const char *plugin)
{
    struct stat s;
    int fd = open(plugin, O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(fstat(fd, &s), 0);
    f->len = (size_t)s.st_size;
    f->bytes = malloc(f->len);
    assert_non_null(f->bytes);
    assert_int_equal(read(fd, f->bytes, f->len), s.st_size);
    close(fd);
    f->path[0] = '\0';
}

static void take(struct file *f)
{
    take_from(f, MESH_PLUGIN_SO);
}

/* Writes the first `len` bytes to a new file and returns its path. The loader identifies files by their inodes. */
static const char *put(struct file *f, size_t len)
{
    static int number;
    snprintf(f->path, sizeof f->path, "%s/%d.so", dir, number++);
    int fd = open(f->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, f->bytes, len), (ssize_t)len);
    close(fd);
    return f->path;
}

static void drop(struct file *f)
{
    if (f->path[0] != '\0')
        unlink(f->path);
    free(f->bytes);
}

/* Replaces every occurrence of the bytes `old`, and checks that there is at least one. */
static void replace(struct file *f, const void *old, const void *new, size_t len)
{
    int count = 0;
    for (unsigned char *at = f->bytes; at + len <= f->bytes + f->len; at++)
        if (memcmp(at, old, len) == 0) {
            memcpy(at, new, len);
            count++;
        }
    assert_int_not_equal(count, 0);
}

/* Returns the position of the exported mesh_plugin struct in the file's bytes. */
static unsigned char *entry_of(struct file *f)
{
    const uint64_t magic = MESH_PLUGIN_MAGIC;
    for (unsigned char *at = f->bytes; at + sizeof(mesh_plugin) <= f->bytes + f->len; at += 8)
        if (memcmp(at, &magic, sizeof magic) == 0)
            return at;
    fail_msg("no mesh_plugin in the file");
    return NULL;
}

/* ---- Expectations ---- */

static mesh_node *start(void)
{
    return new_node((mesh_node_options){.workers = 1});
}

static void refused(mesh_node *node, const char *path, int error, mesh_plugin_problem wanted, const char *words)
{
    mesh_plugin_problem problem = MESH_PLUGIN_FINE;
    mesh_reason reason = {""};
    assert_error(mesh_load_modules(node, path, &problem, &reason), error);
    assert_int_equal(problem, wanted);
    assert_contains(reason.text, words);
    if (strstr(reason.text, path) != NULL)
        fail_msg("'%s' names the file, as whoever shows it does", reason.text);
    assert_int_equal(mesh_load_modules(node, path, NULL, NULL), error);
}

/* Returns whether a module of this name is registered, by trying to register a different one with the same name. */
static bool has_module(mesh_node *node, const char *name)
{
    const mesh_module other = {.size = sizeof other, .name = name, .state_size = 77};
    return mesh_register_module(node, &other) == MESH_EEXISTS;
}

/* ---- Tests ---- */

TEST(loaded_modules_serve_calls)
{
    mesh_node *node = start(), *second = start();
    mesh_plugin_problem problem = MESH_PLUGIN_TRUNCATED;
    mesh_reason reason = {"x"};
    assert_int_equal(mesh_load_modules(node, MESH_PLUGIN_SO, &problem, &reason), MESH_OK);
    assert_int_equal(problem, MESH_PLUGIN_FINE);
    assert_string_equal(reason.text, "");
    /* Loading the file again succeeds. */
    assert_int_equal(mesh_load_modules(node, MESH_PLUGIN_SO, NULL, NULL), MESH_OK);
    assert_int_equal(mesh_load_modules(second, MESH_PLUGIN_SO, NULL, NULL), MESH_OK);
    assert_int_equal(mesh_node_stop(node), MESH_OK); /* The code stays loaded for the second node. */
    assert_int_equal(mesh_register_capability(second, "hall", NULL), MESH_OK);
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:greet, ~s}", "Ada"), MESH_OK);
    const mesh_request request = {
        .module = "Greeter", .capability = "hall", .id = mesh_str("door"), .payload = mesh_buf_term(&message)};
    mesh_result result = {0};
    assert_int_equal(mesh_call(second, &request, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "{:hello, \"Ada\", 1}"), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    assert_int_equal(mesh_node_stop(second), MESH_OK);
}

TEST(several_plugins_can_be_loaded)
{
    mesh_node *node = start();
    struct file f;
    take(&f);
    replace(&f, "Greeter", "Usherer", 8);
    replace(&f, "Echo", "Gong", 5);
    assert_int_equal(mesh_load_modules(node, MESH_PLUGIN_SO, NULL, NULL), MESH_OK);
    assert_int_equal(mesh_load_modules(node, put(&f, f.len), NULL, NULL), MESH_OK);
    assert_true(has_module(node, "Greeter") && has_module(node, "Echo"));
    assert_true(has_module(node, "Usherer") && has_module(node, "Gong"));
    drop(&f);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(a_loaded_path_is_not_read_again)
{
    mesh_node *node = start();
    struct file f;
    take(&f);
    assert_int_equal(mesh_load_modules(node, put(&f, f.len), NULL, NULL), MESH_OK);
    drop(&f);
    assert_int_equal(mesh_load_modules(node, f.path, NULL, NULL), MESH_OK);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(a_path_without_a_file_is_not_found)
{
    mesh_node *node = start();
    refused(node, "/nonexistent/game.so", MESH_EPLUGIN, MESH_PLUGIN_NOT_FOUND, "No such file");
    refused(node, "game.so", MESH_EPLUGIN, MESH_PLUGIN_NOT_FOUND, "No such file");
    /* The library path is not searched. */
    refused(node, "libuv.so.1", MESH_EPLUGIN, MESH_PLUGIN_NOT_FOUND, "No such file");
    refused(node, dir, MESH_EPLUGIN, MESH_PLUGIN_NOT_FOUND, "Is a directory");
    static char longest[8192];
    memset(longest, 'a', sizeof longest - 1);
    refused(node, longest, MESH_EPLUGIN, MESH_PLUGIN_NOT_FOUND, "File name too long");
    assert_int_equal(mesh_load_modules(NULL, "x", NULL, NULL), MESH_EINVAL);
    assert_int_equal(mesh_load_modules(node, NULL, NULL, NULL), MESH_EINVAL);
    assert_int_equal(mesh_load_modules(node, "", NULL, NULL), MESH_EINVAL);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(every_truncation_is_detected)
{
    mesh_node *node = start();
    struct file f;
    take(&f);
    for (size_t len = 0; len < f.len; len += len < 256 ? 1 : 509) {
        bool magic = len >= 4;
        refused(node, put(&f, len), MESH_EPLUGIN, magic ? MESH_PLUGIN_TRUNCATED : MESH_PLUGIN_NOT_ELF,
                magic ? "truncated" : "not an ELF file");
        unlink(f.path);
    }
    refused(node, put(&f, f.len - 1), MESH_EPLUGIN, MESH_PLUGIN_TRUNCATED, "truncated");
    drop(&f);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(other_file_types_are_rejected)
{
    mesh_node *node = start();
    struct file f;
    take(&f);
    f.bytes[18] ^= 1; /* Changes the ELF header's e_machine. */
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_NOT_SHARED, "this kind of machine");
    drop(&f);
    take(&f);
    memcpy(f.bytes, "#!/bin/sh\n", 10);
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_NOT_ELF, "not an ELF file");
    drop(&f);
    refused(node, "/proc/self/exe", MESH_EPLUGIN, MESH_PLUGIN_NOT_LOADABLE, "position-independent executable");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(missing_symbols_are_reported)
{
    mesh_node *node = start();
    struct file f;
    take(&f);
    replace(&f, "mesh_crash", "mesh_smash", 11);
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_NOT_LOADABLE, "mesh_smash");
    drop(&f);
    refused(node, MESH_PLUGIN_NONE, MESH_EPLUGIN, MESH_PLUGIN_NO_SYMBOL, MESH_PLUGIN_SYMBOL);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* The layout of an ELF note with the owner "Mesh", whose type field holds the plugin version. */
struct note {
    uint32_t owner_bytes, content_bytes, version;
    char owner[8];
};

static void refused_before_loading(const char *plugin, struct note note, const char *words)
{
    mesh_node *node = start();
    struct file f;
    mesh_reason why;
    take_from(&f, plugin);
    replace(&f, &(struct note){5, 0, MESH_PLUGIN_VERSION, "Mesh"}, &note, sizeof note);
    replace(&f, "\0mesh_r", "\0gone_r", 7);
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_OTHER_VERSION, words);
    assert_error(mesh_check_plugin_file(f.path, &why), MESH_EINVAL);
    assert_contains(why.text, words);
    drop(&f);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* The files of releases up to 0.6 have no note. Each file here also calls missing functions, so dlopen would fail. */
TEST(a_file_of_another_version_is_refused_before_it_is_loaded)
{
    const char *const plugins[] = {MESH_PLUGIN_SO, MESH_PLUGIN_TYPED_C, MESH_PLUGIN_CPP};
    const char *earlier = "an earlier version of Mesh; rebuild it with Mesh " MESH_VERSION_STRING;
    for (size_t i = 0; i < sizeof plugins / sizeof *plugins; i++) {
        assert_int_equal(mesh_check_plugin_file(plugins[i], NULL), MESH_OK);
        refused_before_loading(plugins[i], (struct note){5, 0, MESH_PLUGIN_VERSION, "None"}, earlier);
        refused_before_loading(plugins[i], (struct note){5, 0, MESH_PLUGIN_VERSION - 1, "Mesh"}, earlier);
        refused_before_loading(plugins[i], (struct note){5, 0, MESH_PLUGIN_VERSION + 1, "Mesh"},
                               "a later version of Mesh; rebuild it with Mesh " MESH_VERSION_STRING ", or upgrade");
    }
}

TEST(wrong_versions_and_sizes_are_reported)
{
    mesh_node *node = start();
    struct file f;
    char words[64];
    take(&f);
    const uint32_t version = MESH_PLUGIN_VERSION - 1, size = 48;
    memcpy(entry_of(&f) + offsetof(mesh_plugin, version), &version, sizeof version);
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_OTHER_VERSION, "rebuild it with Mesh");
    drop(&f);
    take(&f);
    memcpy(entry_of(&f) + offsetof(mesh_plugin, size), &size, sizeof size);
    snprintf(words, sizeof words, "has 48 bytes, this program's has %zu", sizeof(mesh_plugin));
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_OTHER_SIZE, words);
    drop(&f);
    take(&f);
    memset(entry_of(&f), 0, 8);
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_OTHER_SIZE, "MESH_PLUGIN_MAGIC");
    drop(&f);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(all_modules_are_registered_or_none)
{
    mesh_node *node = start();
    struct file f;
    const uint64_t none = 0, many = MESH_PLUGIN_MODULES_MAX + 1;
    assert_true(!has_module(node, "Echo")); /* This check registers a different module named Echo. */
    refused(node, MESH_PLUGIN_SO, MESH_EEXISTS, MESH_PLUGIN_BAD_MODULE, "module Echo: already registered");
    assert_true(!has_module(node, "Greeter"));
    take(&f);
    replace(&f, "Echo",
            "\xff"
            "cho",
            5);
    replace(&f, "Greeter", "Usherer", 8);
    refused(node, put(&f, f.len), MESH_EBADNAME, MESH_PLUGIN_BAD_MODULE, "module 2 of 2");
    assert_true(!has_module(node, "Usherer"));
    drop(&f);
    take(&f);
    memcpy(entry_of(&f) + offsetof(mesh_plugin, count), &none, sizeof none);
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_BAD_MODULE, "lists 0 modules");
    drop(&f);
    take(&f);
    memcpy(entry_of(&f) + offsetof(mesh_plugin, count), &many, sizeof many);
    refused(node, put(&f, f.len), MESH_EPLUGIN, MESH_PLUGIN_BAD_MODULE, "lists 1025 modules");
    drop(&f);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* Changes the `size` field of greeter_module in the file. */
static void resize_module(struct file *f, size_t to)
{
    const size_t size = sizeof(mesh_module);
    const uint64_t state_size = sizeof(int);
    /* The struct is recognised by its size, followed by a relocated name and the state's size. */
    unsigned char *at = f->bytes;
    while (at + 24 <= f->bytes + f->len && !(memcmp(at, &size, 8) == 0 && memcmp(at + 16, &state_size, 8) == 0))
        at += 8;
    assert_true(at + 24 <= f->bytes + f->len);
    memcpy(at, &to, sizeof to);
}

TEST(modules_of_a_wrong_size_are_reported)
{
    mesh_node *node = start();
    struct file f;
    char words[64];
    const size_t other = sizeof(mesh_module) + 8;
    take(&f);
    resize_module(&f, other);
    snprintf(words, sizeof words, "module 1 of 2 has a mesh_module of %zu bytes", other);
    refused(node, put(&f, f.len), MESH_EINVAL, MESH_PLUGIN_BAD_MODULE, words);
    drop(&f);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

static int make_dir(void **state)
{
    (void)state;
    return mkdtemp(dir) == NULL;
}

static int remove_dir(void **state)
{
    (void)state;
    return rmdir(dir);
}

int main(void)
{
    return cases_run(make_dir, remove_dir);
}
