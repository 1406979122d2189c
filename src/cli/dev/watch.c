/* Scans of a project's source files. */
#include "cli/dev/watch.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"

enum {
    DEV_WATCH_MAX_ENTRIES = 100000, /* the limit for all folders of one scan together */
    DEV_WATCH_MAX_DEPTH = 32,
    /* Values of dev_source.rebuilds. A file that has changed between builds is probably saved by an editor. */
    DEV_WATCH_REBUILDS = 3,
    DEV_WATCH_EDITED_REBUILDS = 20,
};

struct dev_scan {
    struct dev_source *sources;
    size_t count, capacity, entries;
    bool is_truncated;
    struct stat folders[DEV_WATCH_MAX_DEPTH]; /* the folders being read, so that a symbolic link cannot form a cycle */
    size_t depth;
};

uint64_t dev_watch_stamp(const struct stat *s)
{
    const uint64_t parts[] = {(uint64_t)s->st_ino,          (uint64_t)s->st_size,        (uint64_t)s->st_mtim.tv_sec,
                              (uint64_t)s->st_mtim.tv_nsec, (uint64_t)s->st_ctim.tv_sec, (uint64_t)s->st_ctim.tv_nsec};
    uint64_t stamp = 0;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        stamp = (stamp ^ parts[i]) * 0x9e3779b97f4a7c15u;
        stamp ^= stamp >> 32;
    }
    return stamp != 0 ? stamp : 1;
}

/* Whether a file is a source. A fixed list of names and extensions excludes the backups of editors, and logs or other
 * outputs that would cause endless builds. */
static bool dev_watch_is_source(const char *name)
{
    static const char *const names[] = {"Makefile", "makefile", "GNUmakefile", "CMakeLists.txt", "meson.build"};
    static const char *const extensions[] = {".c",   ".h",   ".cc",  ".cpp", ".cxx", ".hh", ".hpp",   ".hxx", ".inc",
                                             ".inl", ".ipp", ".tpp", ".def", ".in",  ".S",  ".proto", ".mk",  ".cmake"};
    const char *extension = strrchr(name, '.');
    return bytes_text_is_among(name, names, sizeof names / sizeof names[0]) ||
           (extension != NULL && bytes_text_is_among(extension, extensions, sizeof extensions / sizeof extensions[0]));
}

static void dev_watch_add(struct dev_scan *scan, struct dev_source source)
{
    if (scan->count == scan->capacity)
        ARRAY_MUST_GROW(scan->sources, scan->capacity, 16);
    scan->sources[scan->count++] = source;
}

static void dev_watch_visit(struct dev_scan *scan, const char *path, bool is_source);

static void dev_watch_read_folder(struct dev_scan *scan, const char *path, DIR *folder)
{
    const bool is_here = strcmp(path, ".") == 0; /* make knows these files without "./" */
    char inner[PATH_MAX];
    if (scan->depth > 1 && faccessat(dirfd(folder), "CMakeCache.txt", F_OK, 0) == 0) /* a build tree */
        return;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        const char *name = entry->d_name;
        if (++scan->entries > DEV_WATCH_MAX_ENTRIES) {
            scan->is_truncated = true;
            return;
        }
        const bool is_source = dev_watch_is_source(name);
        if (name[0] != '.' && strcmp(name, "node_modules") != 0 && (is_source || entry->d_type != DT_REG) &&
            snprintf(inner, sizeof inner, "%s%s%s", is_here ? "" : path, is_here ? "" : "/", name) < (int)sizeof inner)
            dev_watch_visit(scan, inner, is_source);
    }
}

static void dev_watch_visit(struct dev_scan *scan, const char *path, bool is_source)
{
    struct stat s;
    if (stat(path, &s) != 0)
        return;
    if (S_ISREG(s.st_mode) && is_source)
        dev_watch_add(scan, (struct dev_source){.path = must_strdup(path), .stamp = dev_watch_stamp(&s)});
    if (!S_ISDIR(s.st_mode))
        return;
    for (size_t i = 0; i < scan->depth; i++)
        if (scan->folders[i].st_dev == s.st_dev && scan->folders[i].st_ino == s.st_ino)
            return;
    scan->is_truncated |= scan->depth == DEV_WATCH_MAX_DEPTH;
    DIR *folder = scan->depth < DEV_WATCH_MAX_DEPTH ? opendir(path) : NULL;
    if (folder == NULL)
        return;
    scan->folders[scan->depth++] = s;
    dev_watch_read_folder(scan, path, folder);
    scan->depth--;
    closedir(folder);
}

static int dev_watch_compare(const void *a, const void *b)
{
    return strcmp(((const struct dev_source *)a)->path, ((const struct dev_source *)b)->path);
}

/* Sorts the sources, and drops those that two roots have in common. */
static void dev_watch_sort(struct dev_scan *scan)
{
    size_t kept = 0;
    if (scan->count > 0)
        qsort(scan->sources, scan->count, sizeof *scan->sources, dev_watch_compare);
    for (size_t i = 0; i < scan->count; i++) {
        if (kept > 0 && dev_watch_compare(&scan->sources[kept - 1], &scan->sources[i]) == 0)
            free(scan->sources[i].path);
        else
            scan->sources[kept++] = scan->sources[i];
    }
    scan->count = kept;
}

/* Merges two sorted lists. A missing file stays listed until a build has succeeded without it. */
static bool dev_watch_merge(struct dev_watch *w, struct dev_scan *found)
{
    struct dev_scan merged = {.count = 0};
    bool differs = false;
    for (size_t known = 0, at = 0; known < w->count || at < found->count;) {
        const int order = known == w->count    ? 1
                          : at == found->count ? -1
                                               : dev_watch_compare(&w->sources[known], &found->sources[at]);
        const struct dev_source now = order >= 0 ? found->sources[at++] : (struct dev_source){.path = NULL};
        struct dev_source source =
            order <= 0 ? w->sources[known++] : (struct dev_source){.path = now.path, .rebuilds = DEV_WATCH_REBUILDS};
        if (order == 0)
            free(now.path);
        differs |= source.stamp != now.stamp;
        source.stamp = now.stamp;
        if (source.stamp != 0 || source.built_stamp != 0 || source.is_stale)
            dev_watch_add(&merged, source);
        else
            free(source.path);
    }
    free(w->sources);
    free(found->sources);
    w->sources = merged.sources;
    w->count = merged.count;
    return differs;
}

static bool dev_watch_refresh(struct dev_watch *w)
{
    struct dev_scan found = {.count = 0};
    for (size_t i = 0; i < w->roots.count; i++)
        dev_watch_visit(&found, w->roots.at[i], true);
    if (found.is_truncated && !w->has_warned)
        dev_say("some files are not watched: the limits are %d files and %d levels of folders", DEV_WATCH_MAX_ENTRIES,
                DEV_WATCH_MAX_DEPTH);
    w->has_warned |= found.is_truncated;
    dev_watch_sort(&found);
    return dev_watch_merge(w, &found);
}

bool dev_watch_scan(struct dev_watch *w)
{
    const bool was_built = w->has_built && dev_watch_first_change(w) == NULL;
    const bool differs = dev_watch_refresh(w);
    for (size_t i = 0; i < w->count && was_built; i++)
        if (w->sources[i].stamp != w->sources[i].built_stamp)
            w->sources[i].rebuilds = DEV_WATCH_EDITED_REBUILDS;
    return differs;
}

const struct dev_source *dev_watch_first_change(const struct dev_watch *w)
{
    for (size_t i = 0; i < w->count; i++)
        if (w->sources[i].stamp != w->sources[i].built_stamp)
            return &w->sources[i];
    return NULL;
}

void dev_watch_touch_changes(struct dev_watch *w)
{
    struct stat file;
    for (struct dev_source *s = w->sources; s != NULL && s < w->sources + w->count; s++) {
        if (!w->has_built || s->stamp == s->built_stamp || stat(s->path, &file) != 0 ||
            file.st_mtim.tv_sec > w->built_at.tv_sec ||
            (file.st_mtim.tv_sec == w->built_at.tv_sec && file.st_mtim.tv_nsec > w->built_at.tv_nsec))
            continue;
        if (utimensat(AT_FDCWD, s->path, NULL, 0) == 0 && stat(s->path, &file) == 0)
            s->stamp = dev_watch_stamp(&file);
        else
            dev_say("the build may miss the change of %s, whose time cannot be set", s->path);
    }
}

void dev_watch_begin_build(struct dev_watch *w)
{
    for (struct dev_source *s = w->sources; s != NULL && s < w->sources + w->count; s++) {
        s->is_stale |= w->has_built && s->stamp != s->built_stamp;
        s->built_stamp = s->stamp;
    }
    w->has_built = true;
}

void dev_watch_end_build(struct dev_watch *w, bool succeeded)
{
    clock_gettime(CLOCK_REALTIME, &w->built_at);
    (void)dev_watch_refresh(w);
    for (struct dev_source *s = w->sources; s != NULL && s < w->sources + w->count; s++) {
        s->is_stale &= !succeeded;
        if (s->stamp == s->built_stamp) {
            s->rebuilds = s->rebuilds > DEV_WATCH_REBUILDS ? s->rebuilds : DEV_WATCH_REBUILDS;
            continue;
        }
        if (s->rebuilds == 1)
            dev_say("%s changes during every build, so such changes are ignored", s->path);
        s->rebuilds -= s->rebuilds > 0;
        if (s->rebuilds == 0)
            s->built_stamp = s->stamp;
    }
}

void dev_watch_fini(struct dev_watch *w)
{
    for (size_t i = 0; i < w->count; i++)
        free(w->sources[i].path);
    free(w->sources);
    dev_words_clear(&w->roots);
}
