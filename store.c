#include <errno.h>
#include <stdio.h>

#include <mesh.h>

/* The file of a process: its id in hexadecimal, since it may have any bytes. */
static int path_of(const mesh_store_key *key, const char *end, char *path, size_t size)
{
    int used = snprintf(path, size, "%s.%s.", key->capability, key->module);
    if (used < 0 || used + 2 * key->id.len + 5 > size)
        return MESH_ETOOBIG;
    for (size_t i = 0; i < key->id.len; i++)
        used += snprintf(path + used, size - (size_t)used, "%02x", ((const uint8_t *)key->id.data)[i]);
    snprintf(path + used, size - (size_t)used, "%s", end);
    return MESH_OK;
}

static uint64_t epoch_of(const char *path)
{
    uint64_t epoch = 0;
    FILE *file = fopen(path, "rb");
    if (file != NULL && fread(&epoch, sizeof epoch, 1, file) != 1)
        epoch = 0;
    if (file != NULL)
        fclose(file);
    return epoch;
}

/* Written beside the old one and then put in its place, so that there is always a whole one. */
static int save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    (void)context;
    char path[256], new_path[256];
    if (path_of(key, "", path, sizeof path) || path_of(key, ".new", new_path, sizeof new_path))
        return MESH_ETOOBIG;
    if (epoch_of(path) > epoch)
        return MESH_EMOVED; /* a process that started later has saved its own */
    FILE *file = fopen(new_path, "wb");
    if (file == NULL)
        return MESH_ESYSTEM;
    bool written = fwrite(&epoch, sizeof epoch, 1, file) == 1 && fwrite(snapshot.data, snapshot.len, 1, file) == 1;
    written = fclose(file) == 0 && written;
    return written && rename(new_path, path) == 0 ? MESH_OK : MESH_ESYSTEM;
}

static int load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context;
    char path[256], bytes[4096];
    uint64_t epoch;
    int error = path_of(key, "", path, sizeof path);
    if (error)
        return error;
    FILE *file = fopen(path, "rb");
    if (file == NULL)
        return errno == ENOENT ? MESH_ENOPROCESS : MESH_ESYSTEM;
    error = fread(&epoch, sizeof epoch, 1, file) == 1 ? MESH_OK : MESH_ESYSTEM;
    for (size_t n; !error && (n = fread(bytes, 1, sizeof bytes, file)) > 0;)
        error = mesh_buf_append(out, bytes, n);
    error = ferror(file) ? MESH_ESYSTEM : error;
    fclose(file);
    return error ? error : mesh_term_check(out->data, out->len, NULL, NULL); /* a file may hold anything */
}

/* The process has ended by mesh_stop. */
static int forget(void *context, const mesh_store_key *key, uint64_t epoch)
{
    (void)context;
    char path[256];
    int error = path_of(key, "", path, sizeof path);
    if (!error && epoch_of(path) > epoch)
        error = MESH_EMOVED;
    return error ? error : remove(path) == 0 || errno == ENOENT ? MESH_OK : MESH_ESYSTEM;
}

const mesh_store files = {.size = sizeof files, .save = save, .load = load, .forget = forget};
