/* Runs make, CMake or the user's command.
 *
 * make trusts modification times, and so misses a file that was saved while it was being compiled, or replaced with an
 * older one. It is therefore told which files have changed. For other tools, such a file gets a new time. */
#include "cli/dev/build.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actor/loader/module_file.h"
#include "base/util/bytes.h"
#include "cli/config/dev_folder.h"

#define DEV_BUILD_TARGET "mesh-dev"
#define DEV_BUILD_CMAKE_FILE "CMakeLists.txt"
#define DEV_BUILD_SANITIZE "-fsanitize=address,undefined -fno-omit-frame-pointer"
#define DEV_BUILD_SANITIZED DEV_FOLDER "/sanitized" /* exists while the project's own outputs have sanitizers */

enum { DEV_BUILD_TIMEOUT_MS = 30 * 60 * 1000, DEV_BUILD_MAX_NAMED = 256, DEV_BUILD_DEPTH = 3 };

static FILE *dev_build_open_makefile(void)
{
    static const char *const names[] = {"GNUmakefile", "makefile", "Makefile"};
    FILE *file = NULL;
    for (size_t i = 0; i < sizeof names / sizeof names[0] && file == NULL; i++)
        file = fopen(names[i], "re");
    return file;
}

static bool dev_build_has_makefile(void)
{
    FILE *file = dev_build_open_makefile();
    return file != NULL && fclose(file) == 0;
}

bool dev_build_has_project(void)
{
    return dev_build_has_makefile() || access(DEV_BUILD_CMAKE_FILE, F_OK) == 0;
}

static bool dev_build_has_target(const struct dev_build *b)
{
    const char *rule = b->uses_cmake ? "add_custom_target(" DEV_BUILD_TARGET : DEV_BUILD_TARGET ":";
    char line[256];
    bool has = false;
    FILE *file = b->uses_cmake ? fopen(DEV_BUILD_CMAKE_FILE, "re") : dev_build_open_makefile();
    while (file != NULL && !has && fgets(line, sizeof line, file) != NULL)
        has = strncmp(line, rule, strlen(rule)) == 0;
    if (file != NULL)
        fclose(file);
    return has;
}

static bool dev_build_uses_make(const struct dev_build *b)
{
    return b->command == NULL && !b->uses_cmake;
}

static const char *dev_build_folder(const struct dev_build *b)
{
    if (b->uses_cmake)
        return b->asan ? DEV_FOLDER "/cmake-asan" : DEV_FOLDER "/cmake";
    return b->asan ? DEV_FOLDER "/asan" : DEV_FOLDER "/build";
}

/* Appends CC=… and CXX=…. The flags are part of the compilers, so that they reach both compiling and linking. */
static void dev_build_add_compilers(struct dev_words *words)
{
    const char *cc = getenv("CC"), *cxx = getenv("CXX");
    dev_words_add(words, "CC=%s " DEV_BUILD_SANITIZE, cc != NULL && cc[0] != '\0' ? cc : "cc");
    dev_words_add(words, "CXX=%s " DEV_BUILD_SANITIZE, cxx != NULL && cxx[0] != '\0' ? cxx : "c++");
}

/* Names the changed files. Everything is built again if they are many, or if one is gone, which make cannot notice. */
static void dev_build_add_changes(const struct dev_watch *w, bool everything, struct dev_words *words)
{
    size_t named = 0;
    for (size_t i = 0; i < w->count && !everything; i++) {
        if (!w->sources[i].is_stale)
            continue;
        everything = w->sources[i].stamp == 0 || ++named > DEV_BUILD_MAX_NAMED;
        if (!everything)
            dev_words_add(words, "--assume-new=%s", w->sources[i].path);
    }
    if (everything)
        dev_words_add(words, "--always-make");
}

static void dev_build_add_make(const struct dev_build *b, const struct dev_watch *w, struct dev_words *words)
{
    const bool was_sanitized = access(DEV_BUILD_SANITIZED, F_OK) == 0;
    dev_words_add(words, "make");
    dev_words_add(words, "--silent");
    dev_build_add_changes(w, !b->has_target && was_sanitized != b->asan, words);
    if (b->asan)
        dev_build_add_compilers(words);
    if (b->has_target) {
        dev_words_add(words, "--jobs=%ld", sysconf(_SC_NPROCESSORS_ONLN));
        dev_words_add(words, "OUT=%s", dev_build_folder(b));
        dev_words_add(words, DEV_BUILD_TARGET);
    }
}

/* The outer shell passes SIGTERM on to its group, so that the compilers end even if `mesh dev` is killed. */
static void dev_build_make_command(const struct dev_build *b, const struct dev_watch *w, struct dev_words *words)
{
    static const char *const shell[] = {"sh", "-c", "trap 'trap - TERM; kill 0' TERM; \"$@\" & wait $!", "sh"};
    for (size_t i = 0; i < sizeof shell / sizeof shell[0]; i++)
        dev_words_add(words, "%s", shell[i]);
    if (dev_build_uses_make(b)) {
        dev_build_add_make(b, w, words);
        return;
    }
    dev_words_add(words, "env");
    if (b->asan)
        dev_build_add_compilers(words);
    dev_words_add(words, "sh");
    dev_words_add(words, "-c");
    if (b->command != NULL)
        dev_words_add(words, "%s", b->command);
    else
        dev_words_add(words,
                      "cmake -S . -B %s -DCMAKE_BUILD_TYPE=Debug -DCMAKE_RULE_MESSAGES=OFF -DCMAKE_TARGET_MESSAGES=OFF "
                      "--no-warn-unused-cli >/dev/null && cmake --build %s --parallel %ld --target %s",
                      dev_build_folder(b), dev_build_folder(b), sysconf(_SC_NPROCESSORS_ONLN),
                      b->has_target ? DEV_BUILD_TARGET : "all");
}

/* Deletes the outputs of the last build if the set of targets may have changed. CMake never deletes the output of a
 * target that is renamed or removed, and it links the others again. */
static void dev_build_drop_old_targets(const struct dev_build *b, const struct dev_watch *w)
{
    struct dev_words outputs = {0};
    bool may_differ = !w->has_built;
    for (const struct dev_source *s = w->sources; s != NULL && s < w->sources + w->count; s++)
        may_differ |= s->stamp != s->built_stamp && (s->stamp == 0 || strcasestr(s->path, "cmake") != NULL);
    if (may_differ)
        dev_build_list_outputs(b, &outputs);
    for (size_t i = 0; i < outputs.count; i++)
        (void)unlink(outputs.at[i]);
    dev_words_clear(&outputs);
}

static void dev_build_note_sanitizers(const struct dev_build *b)
{
    const int fd = b->asan ? open(DEV_BUILD_SANITIZED, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    if (!b->asan)
        (void)unlink(DEV_BUILD_SANITIZED);
    if (fd < 0)
        return;
    close(fd);
    dev_say("the outputs of make have sanitizers; run make -B before you use them elsewhere");
}

bool dev_build_run(struct dev_build *b, struct dev_watch *w)
{
    struct dev_words words = {0};
    b->uses_cmake = b->command == NULL && !dev_build_has_makefile();
    b->has_target = b->command == NULL && dev_build_has_target(b);
    if (b->uses_cmake)
        dev_build_drop_old_targets(b, w);
    if (!dev_build_uses_make(b))
        dev_watch_touch_changes(w);
    dev_watch_begin_build(w);
    dev_build_make_command(b, w, &words);
    const pid_t child = dev_child_fork(SIGTERM);
    if (child == 0) {
        dup2(STDERR_FILENO, STDOUT_FILENO);
        dev_child_exec("/bin/sh", &words);
    }
    dev_words_clear(&words);
    const int code = child > 0 ? dev_child_await(child, DEV_BUILD_TIMEOUT_MS) : 1;
    if (code < 0 && dev_pause(0))
        dev_say("the build was killed, or took over %d minutes", DEV_BUILD_TIMEOUT_MS / 60000);
    if (code == 0 && dev_build_uses_make(b) && !b->has_target)
        dev_build_note_sanitizers(b);
    dev_watch_end_build(w, code == 0);
    return code == 0;
}

/* Lists a folder, and `depth` levels below it. It leaves out folders such as _deps, where CMake builds dependencies. */
static void dev_build_list_folder(const char *folder, size_t depth, struct dev_words *outputs)
{
    static const char *const levels[DEV_BUILD_DEPTH + 1] = {"", "/[!_]*", "/[!_]*/*", "/[!_]*/*/*"};
    char pattern[64];
    glob_t found;
    for (size_t level = 0; level <= depth; level++) {
        snprintf(pattern, sizeof pattern, "%s%s/*.so", folder, levels[level]);
        if (glob(pattern, 0, NULL, &found) != 0)
            continue;
        for (size_t i = 0; i < found.gl_pathc; i++)
            dev_words_add(outputs, "%s", found.gl_pathv[i]);
        globfree(&found);
    }
}

void dev_build_list_outputs(const struct dev_build *b, struct dev_words *outputs)
{
    if (b->uses_cmake || b->has_target) {
        dev_build_list_folder(dev_build_folder(b), b->uses_cmake ? DEV_BUILD_DEPTH : 0, outputs);
    } else {
        dev_build_list_folder(".", 0, outputs);
        dev_build_list_folder("build", DEV_BUILD_DEPTH, outputs);
    }
}

const char *dev_build_find_output(const struct dev_words *outputs, const char *module)
{
    for (size_t i = 0; i < outputs->count; i++)
        if (bytes_have_prefix(mesh_str(outputs->at[i]), DEV_FOLDER "/") &&
            strcmp(basename(outputs->at[i]), basename(module)) == 0)
            return outputs->at[i];
    return module;
}

/* Returns 0 for a file in this folder or in DEV_FOLDER, 1 for one in build/, and 2 for one below that. */
static int dev_build_place(const char *path)
{
    return path[0] == '.' ? 0 : strchr(path, '/') == strrchr(path, '/') ? 1 : 2;
}

void dev_build_select_modules(const struct dev_words *outputs, const struct dev_words *loaded,
                              struct dev_words *modules)
{
    for (size_t i = 0; i < outputs->count; i++) {
        const char *path = outputs->at[i];
        struct module_file file;
        struct plugin_fault fault;
        if (modules->count > 0 && dev_build_place(path) != dev_build_place(modules->at[0]))
            return; /* the later places may have copies of the same modules */
        if (module_file_read(&file, path, &fault) == MESH_OK ? !file.elf.is_library : dev_words_has(loaded, path))
            dev_words_add(modules, "%s", path);
        module_file_fini(&file);
    }
}

/* CMake and Meson call the file of the target `game` libgame.so. A target's own name may begin with "lib" too. */
static bool dev_build_has_added_prefix(const char *path, int folder_len, const char *name)
{
    char own_target[PATH_MAX];
    glob_t found;
    if (strncmp(name, "lib", 3) != 0 || name[3] == '\0' ||
        snprintf(own_target, sizeof own_target, "%.*sCMakeFiles/%s*.dir", folder_len, path, name) >= PATH_MAX)
        return false;
    if (glob(own_target, 0, NULL, &found) != 0)
        return access(DEV_BUILD_CMAKE_FILE, F_OK) == 0 || access("meson.build", F_OK) == 0;
    globfree(&found);
    return false;
}

void dev_build_list_capabilities(const struct dev_words *modules, struct dev_words *capabilities)
{
    char name[NAME_MAX + 1];
    for (size_t i = 0; i < modules->count; i++) {
        const char *path = modules->at[i], *slash = strrchr(path, '/'), *file = slash != NULL ? slash + 1 : path;
        snprintf(name, sizeof name, "%.*s", (int)strcspn(file, "."), file);
        if (dev_build_has_added_prefix(path, (int)(file - path), name) && !dev_words_has(capabilities, name + 3))
            dev_words_add(capabilities, "%s", name + 3);
        if (!dev_words_has(capabilities, name)) /* the name with its prefix too, since states may be saved under it */
            dev_words_add(capabilities, "%s", name);
    }
}

/* Puts `first` before the variable's value, so that the user's own options win. */
static void dev_build_prepend(const char *variable, const char *first)
{
    struct dev_words value = {0};
    const char *own = getenv(variable);
    dev_words_add(&value, "%s%s%s", first, own != NULL ? ":" : "", own != NULL ? own : "");
    setenv(variable, value.at[0], 1);
    dev_words_clear(&value);
}

/* Finds one of gcc's libraries, or exits. They also serve clang's modules, which are linked with no runtime. */
static void dev_build_find_library(const char *library, char path[PATH_MAX])
{
    char command[64];
    snprintf(command, sizeof command, "cc -print-file-name=%s", library);
    FILE *from = popen(command, "re"); /* NOLINT(cert-env33-c): the command is constant */
    if (from != NULL && fgets(path, PATH_MAX, from) != NULL)
        path[strcspn(path, "\n")] = '\0';
    if (from != NULL)
        pclose(from);
    if (path[0] != '/') {
        fprintf(stderr, "mesh dev: --asan: cc has no %s; install gcc's sanitizer libraries\n", library);
        _exit(EXIT_FAILED);
    }
}

void dev_build_preload_sanitizers(void)
{
    if (dlsym(RTLD_DEFAULT, "__asan_init") == NULL) { /* otherwise this program was built with them */
        char asan[PATH_MAX] = "", ubsan[PATH_MAX] = "";
        dev_build_find_library("libasan.so", asan);
        dev_build_find_library("libubsan.so", ubsan);
        dev_build_prepend("LD_PRELOAD", ubsan);
        dev_build_prepend("LD_PRELOAD", asan);
    }
    /* With abort_on_error, the node can name the process at fault. Each version of a module defines the same globals,
     * so the check for ODR violations is off. */
    dev_build_prepend("ASAN_OPTIONS", "abort_on_error=1:detect_odr_violation=0");
    dev_build_prepend("UBSAN_OPTIONS", "print_stacktrace=1");
}
