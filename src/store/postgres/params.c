/* Encoder of PostgreSQL's binary parameter format. All numbers are big-endian. An array is: dimensions (1), has-nulls
 * flag, element type, element count, lower bound (1), then each element's length (-1 for NULL) and bytes. */
#include "store/postgres/params.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/load.h"

enum {
    PARAMS_HEAD_BYTES = 20,
    PARAMS_COUNT_AT = 12,
    PARAMS_FIRST_BYTES = 256,
    PARAMS_INT8_ARRAY = 1016,
    PARAMS_BYTES_ARRAY = 1001
};

void params_fini(struct params *p)
{
    for (int i = 0; i < p->count; i++)
        free(p->bytes[i]);
}

/* Extends the last parameter by len bytes and returns them, or NULL on failure. */
static uint8_t *params_extend(struct params *p, size_t len)
{
    const int i = p->count - 1;
    p->total_bytes += len;
    if (p->failed || p->total_bytes > PARAMS_MAX_BYTES) {
        p->failed = true;
        return NULL;
    }
    if (p->used + len > p->capacity) {
        const size_t capacity = 2 * (p->used + len) + PARAMS_FIRST_BYTES;
        uint8_t *bytes = realloc(p->bytes[i], capacity);
        if (bytes == NULL) {
            p->failed = true;
            return NULL;
        }
        p->bytes[i] = bytes;
        p->capacity = capacity;
    }
    uint8_t *found = p->bytes[i] + p->used;
    p->used += len;
    p->values[i] = (const char *)p->bytes[i];
    p->lengths[i] = (int)p->used;
    return found;
}

static void params_begin(struct params *p, unsigned type)
{
    p->types[p->count] = type;
    p->formats[p->count] = 1;
    p->count++;
    p->used = p->capacity = 0;
    p->elements = 0;
}

void params_number(struct params *p, uint64_t number)
{
    params_begin(p, PARAMS_INT8);
    uint8_t *to = params_extend(p, 8);
    if (to != NULL)
        store_be64(to, number);
}

void params_array(struct params *p, enum params_type type)
{
    params_begin(p, type == PARAMS_INT8 ? PARAMS_INT8_ARRAY : PARAMS_BYTES_ARRAY);
    uint8_t *to = params_extend(p, PARAMS_HEAD_BYTES);
    const uint32_t head[] = {1, 1, type, 0, 1};
    for (size_t i = 0; i < 5 && to != NULL; i++)
        store_be32(to + 4 * i, head[i]);
}

/* Appends an element's length field, and returns the space for its len bytes. */
static uint8_t *params_add(struct params *p, size_t len, uint32_t length)
{
    uint8_t *to = params_extend(p, 4 + len);
    if (to == NULL)
        return NULL;
    store_be32(to, length);
    store_be32(p->bytes[p->count - 1] + PARAMS_COUNT_AT, ++p->elements);
    return to + 4;
}

void params_add_number(struct params *p, uint64_t number)
{
    uint8_t *to = params_add(p, 8, 8);
    if (to != NULL)
        store_be64(to, number);
}

void params_add_bytes(struct params *p, mesh_bytes bytes)
{
    uint8_t *to =
        params_add(p, bytes.data != NULL ? bytes.len : 0, bytes.data != NULL ? (uint32_t)bytes.len : UINT32_MAX);
    if (to != NULL && bytes.data != NULL && bytes.len > 0)
        memcpy(to, bytes.data, bytes.len);
}

void params_add_not_null(struct params *p, mesh_bytes bytes)
{
    params_add_bytes(p, bytes.len > 0 ? bytes : (mesh_bytes){"", 0});
}
