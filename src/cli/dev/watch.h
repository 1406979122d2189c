/* Finds the source files that have changed since the last build.
 *
 * It compares the metadata of each file by name, so it does not matter how an editor saves. It polls, because the bind
 * mounts of containers on macOS and Windows deliver no inotify events. */
#ifndef CLI_DEV_WATCH_H
#define CLI_DEV_WATCH_H

#include <sys/stat.h>

#include "cli/dev/child.h"

struct dev_source {
    char *path;
    uint64_t stamp, built_stamp; /* the stamps at the last scan and at the start of the last build; 0 if missing */
    bool is_stale;               /* no build has succeeded since it changed */
    unsigned rebuilds;           /* how many more builds in a row this file may cause by changing during a build */
};

/* The watched files. It starts zeroed. */
struct dev_watch {
    struct dev_words roots;
    struct dev_source *sources; /* sorted by path */
    size_t count;
    struct timespec built_at; /* when the last build ended, by the clock of files */
    bool has_built, has_warned;
};

/* Returns a hash, never 0, of the metadata that a save changes. */
uint64_t dev_watch_stamp(const struct stat *s);

/* Reads the roots. Returns true if any source differs from the previous scan. */
bool dev_watch_scan(struct dev_watch *w);

/* Returns the first source that differs from the last build, or NULL. It is valid until the next scan. */
const struct dev_source *dev_watch_first_change(const struct dev_watch *w);

/* Sets the time of each changed source to now, unless it is newer than the outputs of the last build. */
void dev_watch_touch_changes(struct dev_watch *w);

/* Call these around each build. A file that changes during many builds in a row is taken for an output of the build. */
void dev_watch_begin_build(struct dev_watch *w);
void dev_watch_end_build(struct dev_watch *w, bool succeeded);

void dev_watch_fini(struct dev_watch *w);

#endif
