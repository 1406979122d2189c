/* Reading and caching of time zones: see zones.h. The hash of a file's path selects its slot in the cache, and a zone
 * replaces the one that is there. The links of tzdata.zi have a slot of their own, so that no zone evicts them. */
#include "base/calendar/zones.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/calendar/civil.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/os/offload.h"
#include "base/util/os/os_file.h"
#include "base/util/reason.h"
#include "base/util/siphash.h"
#include "base/util/threads/lock.h"
#include "base/util/threads/threads.h"
#include "base/util/utf8.h"

enum { ZONES_SLOTS = 1024, ZONES_PATH_SIZE = 1024, ZONES_SOURCE_MAX = 1 << 20, ZONES_HOPS_MAX = 8 };
enum { ZONES_WAIT_MS = 1000 };

struct zones_entry {
    uint64_t read_ms;
    size_t len;
    char path[]; /* the file's path; its contents follow the terminating NUL */
};

static struct spin zones_lock; /* leaf lock for zones_cache and zones_links */
static struct zones_entry *zones_cache[ZONES_SLOTS], *zones_links;
static atomic_uint zones_abandoned; /* the number of reads that timed out and still hang */

/* Whether a text is a safe zone name. It has no dot, so it cannot leave the directory. "localtime" is refused, because
 * it links out of the directory, and differs between nodes. */
static bool zones_is_name(mesh_bytes name)
{
    const char *text = name.data;
    for (size_t i = 0; i < name.len; i++)
        if (text[i] == '\0' || strchr(i > 0 ? CIVIL_LETTERS "0123456789_+-/" : CIVIL_LETTERS, text[i]) == NULL)
            return false;
    return name.len > 0 && name.len <= ZONES_NAME_MAX && !bytes_equal_text(name, "localtime");
}

/* ---- Links, or aliases: lines "Link TARGET NAME" in tzdata.zi, whose keyword may be abbreviated (zic(8)) ---- */

struct zone_link {
    mesh_bytes line, target, name; /* the line includes its newline */
};

/* Consumes and returns the next field of a line. The field is empty at the line's end, and at a comment. */
static mesh_bytes zone_links_take_field(mesh_bytes *line)
{
    const char *text = line->data;
    size_t begin = 0;
    while (begin < line->len && utf8_is_space(text[begin]))
        begin++;
    size_t end = begin;
    while (end < line->len && !utf8_is_space(text[end]) && text[end] != '#')
        end++;
    *line = (mesh_bytes){text + end, line->len - end};
    return (mesh_bytes){text + begin, end - begin};
}

/* Consumes the text up to and including its next Link line, and fills *link. Returns false if there is none. */
static bool zone_links_take(mesh_bytes *text, struct zone_link *link)
{
    for (const char *newline; text->len > 0 && (newline = memchr(text->data, '\n', text->len)) != NULL;) {
        mesh_bytes rest = link->line = (mesh_bytes){text->data, (size_t)(newline + 1 - (const char *)text->data)};
        *text = (mesh_bytes){newline + 1, text->len - rest.len};
        const mesh_bytes keyword = zone_links_take_field(&rest);
        link->target = zone_links_take_field(&rest);
        link->name = zone_links_take_field(&rest);
        if (link->name.len > 0 && keyword.len <= strlen("Link") && strncasecmp(keyword.data, "Link", keyword.len) == 0)
            return true;
    }
    return false;
}

size_t zone_links_extract(mesh_bytes text, char *out, size_t size)
{
    size_t len = 0;
    for (struct zone_link link; zone_links_take(&text, &link) && link.line.len <= size - len; len += link.line.len)
        memcpy(out + len, link.line.data, link.line.len);
    return len;
}

mesh_bytes zone_links_find(mesh_bytes text, mesh_bytes name)
{
    for (struct zone_link link; zone_links_take(&text, &link);)
        if (bytes_equal(link.name, name))
            return link.target;
    return mesh_str("");
}

/* ---- The cache ---- */

/* Copies a cached file to `file`, and returns its length. Returns -1 if the slot has another file, or if the copy is
 * too old. */
static ssize_t zones_recall(struct zones_entry *const *slot, const char *path, uint64_t max_age_ms,
                            char file[ZONES_FILE_MAX])
{
    const uint64_t now_ms = clock_now_ms();
    ssize_t len = -1;
    spin_lock(&zones_lock);
    const struct zones_entry *e = *slot;
    if (e != NULL && now_ms - e->read_ms < max_age_ms && strcmp(e->path, path) == 0) {
        memcpy(file, e->path + strlen(path) + 1, e->len);
        len = (ssize_t)e->len;
    }
    spin_unlock(&zones_lock);
    return len;
}

static void zones_keep(struct zones_entry **slot, const char *path, const char *file, size_t len)
{
    const size_t path_size = strlen(path) + 1;
    struct zones_entry *e = malloc(sizeof *e + path_size + len);
    if (e == NULL)
        return;
    *e = (struct zones_entry){clock_now_ms(), len};
    memcpy(mempcpy(e->path, path, path_size), file, len);
    spin_lock(&zones_lock);
    struct zones_entry *replaced = *slot;
    *slot = e;
    spin_unlock(&zones_lock);
    free(replaced);
}

/* ---- Files: each function returns a length, or -1 with errno set ---- */

static void zones_path(const char *directory, mesh_bytes name, char path[ZONES_PATH_SIZE])
{
    snprintf(path, ZONES_PATH_SIZE, "%s/%.*s", directory, (int)name.len, (const char *)name.data);
}

static bool zones_is_absent(int error)
{
    return error == ENOENT || error == ENOTDIR || error == EISDIR;
}

/* Copies the Link lines of tzdata.zi to `links`, from the cache if possible. A missing or forbidden file counts as
 * having no links. */
static ssize_t zones_read_links(const char *directory, char links[ZONES_FILE_MAX])
{
    char path[ZONES_PATH_SIZE];
    zones_path(directory, mesh_str("tzdata.zi"), path);
    const ssize_t known = zones_recall(&zones_links, path, ZONES_FRESH_MS, links);
    char *source = known < 0 ? malloc(ZONES_SOURCE_MAX) : NULL;
    if (source == NULL)
        return known;
    const ssize_t source_len = os_file_read(path, source, ZONES_SOURCE_MAX);
    const int error = errno;
    const size_t len =
        source_len > 0 ? zone_links_extract((mesh_bytes){source, (size_t)source_len}, links, ZONES_FILE_MAX) : 0;
    free(source);
    errno = error;
    if (source_len < 0 && !zones_is_absent(error) && error != EACCES)
        return -1;
    zones_keep(&zones_links, path, links, len);
    return (ssize_t)len;
}

/* Reads a zone's file. If there is none, it follows the zone's aliases in tzdata.zi until it finds a file. */
static ssize_t zones_follow(const char *directory, mesh_bytes name, char file[ZONES_FILE_MAX])
{
    char path[ZONES_PATH_SIZE];
    zones_path(directory, name, path);
    for (unsigned hops = 0;; hops++) {
        ssize_t len = os_file_read(path, file, ZONES_FILE_MAX);
        if (len >= 0 || !zones_is_absent(errno) || hops == ZONES_HOPS_MAX)
            return len;
        if ((len = zones_read_links(directory, file)) < 0)
            return -1;
        name = zone_links_find((mesh_bytes){file, (size_t)len}, mesh_str(path + strlen(directory) + 1));
        if (!zones_is_name(name)) {
            errno = ENOENT;
            return -1;
        }
        zones_path(directory, name, path);
    }
}

struct zones_call {
    struct offload offload;
    char directory[ZONES_PATH_SIZE], name[ZONES_NAME_MAX + 1], file[ZONES_FILE_MAX];
    ssize_t len;
    int error;
};

static void zones_call_run(struct offload *offload)
{
    struct zones_call *call = container_of(offload, struct zones_call, offload);
    call->len = zones_follow(call->directory, (mesh_bytes){call->name, strlen(call->name)}, call->file);
    call->error = errno;
}

static void zones_call_discard(struct offload *offload)
{
    free(container_of(offload, struct zones_call, offload));
    zones_abandoned--;
}

/* Reads a zone's file on another thread, so that a worker does not block. Fails with ETIMEDOUT after ZONES_WAIT_MS, or
 * at once while an earlier read still hangs. */
static ssize_t zones_follow_elsewhere(const char *directory, mesh_bytes name, char file[ZONES_FILE_MAX])
{
    struct zones_call *call = zones_abandoned == 0 ? must_calloc(1, sizeof *call) : NULL;
    if (call != NULL) {
        call->offload = (struct offload){.run = zones_call_run, .discard = zones_call_discard};
        snprintf(call->directory, sizeof call->directory, "%s", directory);
        bytes_to_text(call->name, name);
        offload_start(&call->offload);
        if (offload_await(&call->offload, ZONES_WAIT_MS)) {
            const ssize_t len = call->len;
            memcpy(file, call->file, len > 0 ? (size_t)len : 0);
            errno = call->error;
            free(call);
            return len;
        }
        zones_abandoned++;
        offload_abandon(&call->offload);
    }
    errno = ETIMEDOUT;
    return -1;
}

static ssize_t zones_read_file(const char *directory, mesh_bytes name, char file[ZONES_FILE_MAX])
{
    char path[ZONES_PATH_SIZE];
    zones_path(directory, name, path);
    struct zones_entry **slot = &zones_cache[siphash13((struct siphash_key){0, 0}, path, strlen(path)) % ZONES_SLOTS];
    ssize_t len = zones_recall(slot, path, ZONES_FRESH_MS, file);
    if (len >= 0)
        return len;
    len = (threads_is_worker() ? zones_follow_elsewhere : zones_follow)(directory, name, file);
    if (len < 0 && errno == ETIMEDOUT)
        return zones_recall(slot, path, UINT64_MAX, file);
    if (len >= 0)
        zones_keep(slot, path, file, (size_t)len);
    return len;
}

int zones_read(mesh_bytes name, char file[ZONES_FILE_MAX], struct tzif *zone, mesh_reason *why)
{
    *zone = (struct tzif){0};
    if (bytes_equal_text(name, "UTC"))
        return MESH_OK;
    if (!zones_is_name(name))
        return reason_set(why, MESH_ENOZONE, "time zone: expected a name such as Europe/Berlin or UTC");
    const char *directory = secure_getenv("TZDIR");
    directory = directory != NULL && directory[0] != '\0' ? directory : "/usr/share/zoneinfo";
    if (strlen(directory) + sizeof "/" + ZONES_NAME_MAX > ZONES_PATH_SIZE)
        return reason_set(why, MESH_ENOZONE, "time zone: TZDIR is too long");
    const ssize_t len = zones_read_file(directory, name, file);
    const bool is_absent = len < 0 && zones_is_absent(errno);
    if (len >= 0 && tzif_parse((mesh_bytes){file, (size_t)len}, zone))
        return MESH_OK;
    const char *fault = len >= 0    ? "its file is not in the TZif format, or counts leap seconds"
                        : is_absent ? "unknown, or tzdata is not installed"
                                    : strerror(errno);
    return reason_set(why, len >= 0 || is_absent ? MESH_ENOZONE : MESH_ESYSTEM, "time zone \"%.*s\": %s", (int)name.len,
                      (const char *)name.data, fault);
}
