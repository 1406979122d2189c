/* Comparing and copying byte strings (mesh_bytes). The data of an empty string may be NULL. */
#ifndef BASE_BYTES_H
#define BASE_BYTES_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include <mesh/bytes.h>

static inline bool bytes_equal(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static inline bool bytes_equal_text(mesh_bytes bytes, const char *text)
{
    return bytes_equal(bytes, mesh_str(text));
}

/* Lexicographic order of unsigned bytes, which is also SQLite's order of blobs. Returns < 0, 0 or > 0. */
static inline int bytes_compare(mesh_bytes a, mesh_bytes b)
{
    const size_t len = a.len < b.len ? a.len : b.len;
    const int order = len > 0 ? memcmp(a.data, b.data, len) : 0;
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* qsort's comparison for an array of C strings. */
static inline int bytes_compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Copies len bytes and returns the end of the copy. */
static inline uint8_t *bytes_put(uint8_t *to, const void *from, size_t len)
{
    if (len > 0)
        memcpy(to, from, len);
    return to + len;
}

/* Copies bytes to *cursor, advances it, and returns the copy. */
static inline mesh_bytes bytes_pack(uint8_t **cursor, mesh_bytes bytes)
{
    const mesh_bytes copy = {*cursor, bytes.len};
    *cursor = bytes_put(*cursor, bytes.data, bytes.len);
    return copy;
}

/* Copies bytes and a NUL to text, which has room for them. */
static inline void bytes_to_text(char *text, mesh_bytes bytes)
{
    *bytes_put((uint8_t *)text, bytes.data, bytes.len) = '\0';
}

#endif
