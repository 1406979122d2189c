/* Reading and caching of time zones: see zones.h. The hash of a file's path selects its slot in the cache, and a zone
 * replaces the one that is there. */
#include "base/calendar/zones.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/calendar/civil.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/os/os_file.h"
#include "base/util/reason.h"
#include "base/util/siphash.h"
#include "base/util/threads/lock.h"

enum { ZONES_SLOTS = 1024, ZONES_PATH_SIZE = 1024 };

struct zones_entry {
    uint64_t read_ms;
    size_t len;
    char path[]; /* followed by the file */
};

static struct spin zones_lock; /* no other lock is taken under it */
static struct zones_entry *zones_cache[ZONES_SLOTS];

/* A name has no dot, so it cannot leave the directory. "localtime" is a link out of it, and differs between nodes. */
static bool zones_is_name(mesh_bytes name)
{
    const char *text = name.data;
    for (size_t i = 0; i < name.len; i++)
        if (text[i] == '\0' || strchr(i > 0 ? CIVIL_LETTERS "0123456789_+-/" : CIVIL_LETTERS, text[i]) == NULL)
            return false;
    return name.len > 0 && name.len <= ZONES_NAME_MAX && !bytes_equal_text(name, "localtime");
}

/* Like os_file_read, through the cache. */
static ssize_t zones_read_file(const char *path, char file[ZONES_FILE_MAX])
{
    const size_t path_size = strlen(path) + 1;
    const uint64_t now_ms = clock_now_ms();
    struct zones_entry **slot = &zones_cache[siphash13((struct siphash_key){0, 0}, path, path_size) % ZONES_SLOTS];
    ssize_t len = -1;
    spin_lock(&zones_lock);
    struct zones_entry *e = *slot;
    if (e != NULL && now_ms - e->read_ms < ZONES_FRESH_MS && strcmp(e->path, path) == 0) {
        memcpy(file, e->path + path_size, e->len);
        len = (ssize_t)e->len;
    }
    spin_unlock(&zones_lock);
    if (len >= 0 || (len = os_file_read(path, file, ZONES_FILE_MAX)) < 0 ||
        (e = malloc(sizeof *e + path_size + (size_t)len)) == NULL)
        return len;
    *e = (struct zones_entry){now_ms, (size_t)len};
    memcpy(mempcpy(e->path, path, path_size), file, e->len);
    spin_lock(&zones_lock);
    struct zones_entry *replaced = *slot;
    *slot = e;
    spin_unlock(&zones_lock);
    free(replaced);
    return len;
}

int zones_read(mesh_bytes name, char file[ZONES_FILE_MAX], struct tzif *zone, mesh_reason *why)
{
    char path[ZONES_PATH_SIZE];
    *zone = (struct tzif){0};
    if (bytes_equal_text(name, "UTC"))
        return MESH_OK;
    if (!zones_is_name(name))
        return reason_set(why, MESH_ENOZONE, "time zone: expected a name such as Europe/Berlin or UTC");
    const char *directory = secure_getenv("TZDIR");
    directory = directory != NULL && directory[0] != '\0' ? directory : "/usr/share/zoneinfo";
    if (snprintf(path, sizeof path, "%s/%.*s", directory, (int)name.len, (const char *)name.data) >= ZONES_PATH_SIZE)
        return reason_set(why, MESH_ENOZONE, "time zone: TZDIR is too long");
    const ssize_t len = zones_read_file(path, file);
    const bool is_absent = len < 0 && (errno == ENOENT || errno == ENOTDIR || errno == EISDIR);
    if (len >= 0 && tzif_parse((mesh_bytes){file, (size_t)len}, zone))
        return MESH_OK;
    const char *fault = len >= 0    ? "its file is not in the TZif format, or counts leap seconds"
                        : is_absent ? "unknown, or tzdata is not installed"
                                    : strerror(errno);
    return reason_set(why, len >= 0 || is_absent ? MESH_ENOZONE : MESH_ESYSTEM, "time zone \"%s\": %s",
                      path + strlen(directory) + 1, fault);
}
