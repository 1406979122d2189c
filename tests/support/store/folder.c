/* Temporary directories for store tests. */
#include "support/store/folder.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char folder_name[64];

const char *folder_path(const char *name)
{
    static char paths[8][512];
    static unsigned next;
    char *path = paths[next++ % 8];
    snprintf(path, sizeof paths[0], "%s/%s", folder_name, name);
    return path;
}

void folder_copy(const char *from, const char *to)
{
    char bytes[65536];
    FILE *in = fopen(from, "rb"), *out = in != NULL ? fopen(to, "wb") : NULL;
    if (in == NULL)
        unlink(to);
    for (size_t n; out != NULL && (n = fread(bytes, 1, sizeof bytes, in)) > 0;)
        fwrite(bytes, 1, n, out);
    if (out != NULL)
        fclose(out);
    if (in != NULL)
        fclose(in);
}

void folder_copy_vector(const char *vector, const char *name)
{
    static const char *const suffixes[] = {"", "-wal", ".journal", ".journal-wal"};
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        char from[256], to[64];
        snprintf(from, sizeof from, "%s/store/%s%s", MESH_VECTORS, vector, suffixes[i]);
        snprintf(to, sizeof to, "%s%s", name, suffixes[i]);
        folder_copy(from, folder_path(to));
    }
}

int folder_make(void **state)
{
    (void)state;
    /* Prefers /dev/shm, where syncing costs nothing. */
    snprintf(folder_name, sizeof folder_name, "%s/mesh-store-XXXXXX",
             access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    return mkdtemp(folder_name) == NULL;
}

int folder_remove(void **state)
{
    (void)state;
    DIR *folder = opendir(folder_name);
    for (struct dirent *entry; folder != NULL && (entry = readdir(folder)) != NULL;)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            unlink(folder_path(entry->d_name));
    if (folder != NULL)
        closedir(folder);
    return rmdir(folder_name);
}
