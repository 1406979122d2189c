/* Online backup of a file store. The unmerged commits are pinned first, then the table is copied. Merges may advance
 * the table meanwhile, but never leave a gap. The pinned commits that the copy lacks are merged into it, so it needs no
 * journal. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store/directory.h"
#include "store/engine.h"
#include "store/file.h"
#include "store/states_tables.h"

/* Copies the commits numbered above `after` from a newest-first list into r, oldest first. */
static bool file_add_after(struct recent *r, const struct recent_commit *newest, uint64_t after)
{
    size_t count = 0;
    for (const struct recent_commit *c = newest; c != NULL && c->number > after; c = c->next)
        count++;
    const struct recent_commit **all = malloc((count + 1) * sizeof(struct recent_commit *));
    size_t left = all != NULL ? count : 0;
    for (const struct recent_commit *c = newest; left > 0; c = c->next)
        all[--left] = c;
    bool ok = all != NULL;
    for (size_t i = 0; i < count && ok; i++) {
        void *bytes = malloc(all[i]->len);
        ok = bytes != NULL;
        if (ok)
            recent_add(r, memcpy(bytes, all[i]->bytes, all[i]->len), all[i]->len, all[i]->number, NULL);
    }
    free(all);
    return ok;
}

/* Merges the pinned commits into the copied table, sweeps it, and marks it as cleanly closed. */
static int file_complete(const struct file *f, const struct file_pinned *h, const char *path, mesh_reason *why)
{
    struct states copy;
    int error = states_open(&copy, path, f->states.format, why);
    if (error)
        return error;
    struct recent *rest = file_new_recent(f);
    for (int i = 1; i >= 0 && error == MESH_OK; i--)
        if (!file_add_after(rest, h->lists[i].commits, copy.merged))
            error = store_explain(why, "%s: out of memory for the copy", path);
    if (error == MESH_OK && rest->last != 0)
        error = states_merge(&copy, rest, why);
    if (error == MESH_OK)
        error = states_sweep_all(&copy, why);
    if (error == MESH_OK)
        error = states_set_closed(&copy, why);
    if (error == MESH_OK)
        error = states_flush(&copy, why);
    recent_free(rest);
    states_close(&copy);
    return error;
}

int file_copy(void *context, const char *to, mesh_reason *why)
{
    struct file *f = context;
    char part[PATH_MAX];
    if (access(to, F_OK) == 0 || (size_t)snprintf(part, sizeof part, "%s.part", to) >= sizeof part) {
        store_explain(why, "%s already exists, or its name is too long: choose a new file", to);
        return MESH_EINVAL;
    }
    if (file_is_source(part, f->states.path)) {
        store_explain(why, "%s is the store itself, and would be the temporary file: choose another name", part);
        return MESH_EINVAL;
    }
    directory_remove_database(part); /* left by an interrupted backup */
    struct stat now;
    struct file_pinned pinned;
    file_pin(f, &pinned);
    int error = directory_create_file(part, stat(f->states.path, &now) == 0 ? &now : &f->paths[0], why);
    if (error == MESH_OK)
        error = states_copy(&f->states, part, why);
    if (error == MESH_OK)
        error = file_complete(f, &pinned, part, why);
    file_unpin(f, &pinned);
    if (error == MESH_OK)
        error = directory_publish_database(part, to, why);
    directory_remove_database(part);
    return error;
}
