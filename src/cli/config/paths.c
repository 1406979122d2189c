#include "cli/config/paths.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The two, one behind the other; the caller's to free. */
static char *paths_join(const char *folder, size_t len, const char *name)
{
    char *path = malloc(len + strlen(name) + 1);
    if (path == NULL) {
        fputs("mesh: out of memory\n", stderr);
        abort();
    }
    memcpy(path, folder, len);
    memcpy(path + len, name, strlen(name) + 1);
    return path;
}

static void paths_resolve_one(char **written, const char *config)
{
    const char *home = getenv("HOME"), *slash = config != NULL ? strrchr(config, '/') : NULL;
    char *path = NULL;
    if (strncmp(*written, "~/", 2) == 0 && home != NULL)
        path = paths_join(home, strlen(home), *written + 1);
    else if ((*written)[0] != '/' && slash != NULL)
        path = paths_join(config, (size_t)(slash - config) + 1, *written);
    if (path == NULL || ((*written)[0] != '~' && access(path, F_OK) != 0)) {
        free(path);
        return;
    }
    free(*written);
    *written = path;
}

void paths_resolve(struct settings *s, const char *config)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        struct setting_value *v = &s->values[i];
        const char *beside = v->origin == FROM_FILE ? config : NULL;
        if (setting_rows[i].form != FORM_PATH)
            continue;
        if (v->text != NULL)
            paths_resolve_one(&v->text, beside);
        for (size_t j = 0; j < v->count; j++)
            paths_resolve_one(&v->list[j], beside);
    }
}
