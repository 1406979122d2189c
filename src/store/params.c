/* Encoder of PostgreSQL's binary parameter format. All numbers are big-endian. An array is: dimensions (1), has-nulls
 * flag, element type, element count, lower bound (1), then each element's length (-1 for NULL) and bytes. */
#include "store/params.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

enum {
    PARAMS_HEAD_BYTES = 20,
    PARAMS_COUNT_AT = 12,
    PARAMS_FIRST_BYTES = 256,
    PARAMS_INT8_ARRAY = 1016,
    PARAMS_BYTES_ARRAY = 1001
};

static void params_write_be32(char *to, uint32_t n)
{
    for (int i = 0; i < 4; i++)
        to[i] = (char)(n >> (24 - 8 * i));
}

static void params_write_be64(char *to, uint64_t n)
{
    params_write_be32(to, (uint32_t)(n >> 32));
    params_write_be32(to + 4, (uint32_t)n);
}

uint64_t params_read_number(const char *value)
{
    uint64_t n = 0;
    for (int i = 0; i < 8; i++)
        n = n << 8 | (uint8_t)value[i];
    return n;
}

void params_init(struct params *p)
{
    *p = (struct params){.count = 0};
}

void params_fini(struct params *p)
{
    for (int i = 0; i < p->count; i++)
        free(p->bytes[i]);
}

/* Extends the last parameter by len bytes and returns them, or NULL on failure. */
static char *params_extend(struct params *p, size_t len)
{
    const int i = p->count - 1;
    if (p->failed || len > INT_MAX - p->used) {
        p->failed = true;
        return NULL;
    }
    if (p->used + len > p->capacity) {
        const size_t capacity = 2 * (p->used + len) + PARAMS_FIRST_BYTES;
        char *bytes = realloc(p->bytes[i], capacity);
        if (bytes == NULL) {
            p->failed = true;
            return NULL;
        }
        p->bytes[i] = bytes;
        p->capacity = capacity;
    }
    char *found = p->bytes[i] + p->used;
    p->used += len;
    return found;
}

static void params_begin(struct params *p, unsigned type)
{
    params_end(p);
    p->types[p->count] = type;
    p->formats[p->count] = 1;
    p->count++;
    p->used = p->capacity = 0;
    p->elements = 0;
}

void params_end(struct params *p)
{
    if (p->count == 0 || p->failed)
        return;
    const int i = p->count - 1;
    if (p->types[i] != PARAMS_INT8)
        params_write_be32(p->bytes[i] + PARAMS_COUNT_AT, p->elements);
    p->values[i] = p->bytes[i];
    p->lengths[i] = (int)p->used;
}

void params_number(struct params *p, uint64_t number)
{
    params_begin(p, PARAMS_INT8);
    char *to = params_extend(p, 8);
    if (to != NULL)
        params_write_be64(to, number);
}

void params_array(struct params *p, enum params_type type)
{
    params_begin(p, type == PARAMS_INT8 ? PARAMS_INT8_ARRAY : PARAMS_BYTES_ARRAY);
    char *to = params_extend(p, PARAMS_HEAD_BYTES);
    const uint32_t head[] = {1, 1, type, 0, 1};
    for (size_t i = 0; i < 5 && to != NULL; i++)
        params_write_be32(to + 4 * i, head[i]);
}

/* Appends an element's length field, and returns the space for its len bytes. */
static char *params_add(struct params *p, size_t len, uint32_t length)
{
    char *to = params_extend(p, 4 + len);
    if (to == NULL)
        return NULL;
    params_write_be32(to, length);
    p->elements++;
    return to + 4;
}

void params_add_number(struct params *p, uint64_t number)
{
    char *to = params_add(p, 8, 8);
    if (to != NULL)
        params_write_be64(to, number);
}

void params_add_bytes(struct params *p, mesh_bytes bytes)
{
    char *to = params_add(p, bytes.data != NULL ? bytes.len : 0, bytes.data != NULL ? (uint32_t)bytes.len : UINT32_MAX);
    if (to != NULL && bytes.data != NULL && bytes.len > 0)
        memcpy(to, bytes.data, bytes.len);
}
