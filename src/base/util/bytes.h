/* Comparing and copying byte strings (mesh_bytes). The data of an empty string may be NULL. */
#ifndef BASE_UTIL_BYTES_H
#define BASE_UTIL_BYTES_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include <mesh/bytes.h>

#include "base/util/hot_path.h"
#include "base/util/load.h"

static inline bool bytes_equal(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static inline bool bytes_equal_text(mesh_bytes bytes, const char *text)
{
    return bytes_equal(bytes, mesh_str(text));
}

static inline bool bytes_have_prefix(mesh_bytes bytes, const char *prefix)
{
    const size_t len = strlen(prefix);
    return bytes.len >= len && (len == 0 || memcmp(bytes.data, prefix, len) == 0);
}

/* Compares lexicographically by unsigned bytes, which is also SQLite's order of blobs. Returns < 0, 0 or > 0. */
static inline int bytes_compare(mesh_bytes a, mesh_bytes b)
{
    const size_t len = a.len < b.len ? a.len : b.len;
    const int order = len > 0 ? memcmp(a.data, b.data, len) : 0;
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* Whether a key precedes the end of a range. If end.data is NULL, the range has no end. */
static inline bool bytes_is_before(mesh_bytes key, mesh_bytes end)
{
    return end.data == NULL || bytes_compare(key, end) < 0;
}

/* qsort's comparison for an array of mesh_bytes, or of structs that begin with one. */
static inline int bytes_compare_items(const void *a, const void *b)
{
    return bytes_compare(*(const mesh_bytes *)a, *(const mesh_bytes *)b);
}

/* qsort's comparison for an array of C strings. */
static inline int bytes_compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static inline bool bytes_text_is_among(const char *text, const char *const *texts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(texts[i], text) == 0)
            return true;
    return false;
}

/* Consumes and returns the first len bytes of *rest. Returns NULL if *rest is shorter. */
static inline const uint8_t *bytes_take(mesh_bytes *rest, uint64_t len)
{
    const uint8_t *taken = rest->data;
    if (len > rest->len)
        return NULL;
    *rest = (mesh_bytes){taken + len, rest->len - len};
    return taken;
}

/* Copies len bytes and returns the end of the copy. */
static inline uint8_t *bytes_put(uint8_t *to, const void *from, size_t len)
{
    if (len > 0)
        memcpy(to, from, len);
    return to + len;
}

/* Copies bytes to *cursor, advances the cursor past them, and returns a view of the copy. */
static inline mesh_bytes bytes_pack(uint8_t **cursor, mesh_bytes bytes)
{
    const mesh_bytes copy = {*cursor, bytes.len};
    *cursor = bytes_put(*cursor, bytes.data, bytes.len);
    return copy;
}

/* Copies bytes to `text` and appends a NUL. `text` must have room for bytes.len + 1 bytes. */
static inline void bytes_to_text(char *text, mesh_bytes bytes)
{
    *bytes_put((uint8_t *)text, bytes.data, bytes.len) = '\0';
}

/* ---- Inline memcpy for the hot path, where most payloads are shorter than a cache line ---- */

enum { COPY_FEW_MAX = 64 };

/* Copies 0 to COPY_FEW_MAX bytes between disjoint buffers, without a loop: it copies fixed-size pieces from both ends,
 * which may overlap. __builtin_memcpy avoids the bounds checks of the fortified memcpy. */
static ON_PATH void copy_few(void *to, const void *from, size_t len)
{
    uint8_t *t = to;
    const uint8_t *f = from;
    if (len >= 16) {
        if (len > 32) {
            __builtin_memcpy(t + 16, f + 16, 16);
            __builtin_memcpy(t + len - 32, f + len - 32, 16);
        }
        __builtin_memcpy(t, f, 16);
        __builtin_memcpy(t + len - 16, f + len - 16, 16);
    } else if (len >= 8) {
        __builtin_memcpy(t, f, 8);
        __builtin_memcpy(t + len - 8, f + len - 8, 8);
    } else if (len >= 4) {
        __builtin_memcpy(t, f, 4);
        __builtin_memcpy(t + len - 4, f + len - 4, 4);
    } else if (len > 0) {
        t[0] = f[0];
        t[len / 2] = f[len / 2];
        t[len - 1] = f[len - 1];
    }
}

/* Whether two runs of n bytes are equal. Inline, and faster than memcmp for short runs. */
static ON_PATH bool bytes_equal_few(const uint8_t *a, const uint8_t *b, size_t n)
{
    if (n < 4)
        return n == 0 || (a[0] == b[0] && a[n / 2] == b[n / 2] && a[n - 1] == b[n - 1]);
    if (n < 8)
        return load_le32(a) == load_le32(b) && load_le32(a + n - 4) == load_le32(b + n - 4);
    for (size_t i = 0; i + 8 < n; i += 8)
        if (load_le64(a + i) != load_le64(b + i))
            return false;
    return load_le64(a + n - 8) == load_le64(b + n - 8);
}

/* Copies any number of bytes; fast for short lengths. from may be NULL if len is 0. */
static ON_PATH void copy_bytes(void *to, const void *from, size_t len)
{
    if (len <= COPY_FEW_MAX)
        copy_few(to, from, len);
    else
        __builtin_memcpy(to, from, len);
}

#endif
