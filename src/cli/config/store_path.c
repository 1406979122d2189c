/* Resolves the relative path of a store in a configuration file: see store_path.h. */
#include "cli/config/store_path.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/util/alloc.h"
#include "base/util/os/address_kind.h"
#include "base/util/reason.h"

/* A place in which the store may lie. */
struct store_path {
    char text[2 * PATH_MAX]; /* the path; if it is truncated, it is too long to be opened anyway */
    bool exists;
    struct stat file;
};

/* Returns the place of `name` in a folder. An empty folder name means the working directory. */
static struct store_path store_path_in(const char *folder, size_t len, const char *name)
{
    struct store_path place = {.exists = false};
    snprintf(place.text, sizeof place.text, "%.*s%s%s", (int)len, folder, len > 0 && folder[len - 1] != '/' ? "/" : "",
             name);
    place.exists = stat(place.text, &place.file) == 0;
    return place;
}

static bool store_path_is_same(const struct store_path *a, const struct store_path *b)
{
    return a->exists && b->exists && a->file.st_dev == b->file.st_dev && a->file.st_ino == b->file.st_ino;
}

/* Returns the length of the file's folder. Settings that come from a descriptor have none. */
static size_t store_path_folder_len(const char *config)
{
    const char *slash = strrchr(config, '/');
    const bool is_descriptor =
        strcmp(config, "/dev/stdin") == 0 || strncmp(config, "/dev/fd/", strlen("/dev/fd/")) == 0;
    return slash != NULL && !is_descriptor ? (size_t)(slash - config) + 1 : 0;
}

bool store_path_resolve(char **written, const char *config, mesh_reason *why)
{
    const char *name = *written, *state = getenv("STATE_DIRECTORY"); /* a list, if the unit has several */
    const struct store_path beside = store_path_in(config, store_path_folder_len(config), name);
    const struct store_path home =
        state != NULL && state[0] == '/' ? store_path_in(state, strcspn(state, ":"), name) : beside;
    const struct store_path earlier = beside.exists ? beside : store_path_in("", 0, name);
    if (!home.exists && !beside.exists && address_classify(name, &(mesh_reason){""}) != ADDRESS_FILE)
        return true;
    const struct store_path *chosen = beside.exists && !home.exists ? &beside : &home;
    if (earlier.exists && !store_path_is_same(&earlier, chosen)) {
        char found[PATH_MAX];
        return reason_fail(why,
                           "this relative path means %.150s, but there is a store at %.150s: write the absolute path",
                           home.text, realpath(earlier.text, found) != NULL ? found : earlier.text);
    }
    free(*written);
    *written = must_strdup(chosen->text);
    return true;
}
