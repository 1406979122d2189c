/* A non-owning view of a byte string (pointer and length), used for ids, text and binaries. */
#ifndef MESH_BYTES_H
#define MESH_BYTES_H

#include <stddef.h>
#include <string.h>

typedef struct mesh_bytes {
    const void *data; /* the bytes, which may include NUL; may be NULL when len is 0 */
    size_t len;       /* length in bytes */
} mesh_bytes;

/* Returns a view of a C string, without its NUL and without copying it. NULL gives an empty view. */
static inline mesh_bytes mesh_str(const char *text)
{
    mesh_bytes b = {text, text ? strlen(text) : 0};
    return b;
}

#endif
