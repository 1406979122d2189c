/* gzip (RFC 1952) by way of zlib's one-call interface, whose ABI has no struct. That writes the zlib format (RFC 1950),
 * which has the same deflate stream between another header and trailer. */
#include "actor/trace/gzip.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/load.h"

enum { GZIP_ZLIB_HEADER = 2, GZIP_ZLIB_TRAILER = 4, GZIP_LEVEL = 1 };

/* Immutable once loaded. */
static struct {
    unsigned long (*bound)(unsigned long len);
    int (*compress)(uint8_t *to, unsigned long *to_len, const uint8_t *from, unsigned long len, int level);
    unsigned long (*crc)(unsigned long crc, const uint8_t *data, unsigned len);
} gzip_zlib;

static bool gzip_is_loaded;

static bool gzip_find(void *library, const char *name, void *place)
{
    void *function = dlsym(library, name);
    memcpy(place, &function, sizeof function);
    return function != NULL;
}

static void gzip_open(void)
{
    void *library = dlopen("libz.so.1", RTLD_NOW | RTLD_LOCAL);
    gzip_is_loaded = library != NULL && gzip_find(library, "compressBound", &gzip_zlib.bound) &&
                     gzip_find(library, "compress2", &gzip_zlib.compress) &&
                     gzip_find(library, "crc32", &gzip_zlib.crc);
}

bool gzip_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, gzip_open);
    return gzip_is_loaded;
}

int gzip_compress(mesh_buf *buf)
{
    static const uint8_t header[] = {0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3}; /* deflate, no name or time, Unix */
    unsigned long len = gzip_zlib.bound(buf->len);
    uint8_t *packed = malloc(len), trailer[8];
    if (packed == NULL || gzip_zlib.compress(packed, &len, buf->data, buf->len, GZIP_LEVEL) != 0) {
        free(packed);
        return MESH_ENOMEM;
    }
    store_le64(trailer, gzip_zlib.crc(0, buf->data, (unsigned)buf->len) | (uint64_t)buf->len << 32);
    mesh_buf_clear(buf);
    int rc = mesh_buf_append(buf, header, sizeof header);
    rc = rc ? rc : mesh_buf_append(buf, packed + GZIP_ZLIB_HEADER, len - GZIP_ZLIB_HEADER - GZIP_ZLIB_TRAILER);
    rc = rc ? rc : mesh_buf_append(buf, trailer, sizeof trailer);
    free(packed);
    return rc;
}
