/* Compares the keys of objects: to find a repeated one, and to sort the members by name, so that an idempotency key
 * does not depend on their order. */
#include <stdlib.h>

#include "base/json/convert.h"
#include "base/util/load.h"

struct convert_member {
    mesh_term name;
    size_t at, len; /* the offset and length of the member (its name and value) in the output */
};

static int convert_compare_members(const void *a, const void *b)
{
    const mesh_term x = ((const struct convert_member *)a)->name, y = ((const struct convert_member *)b)->name;
    const int order = mesh_term_compare(x, y);
    return order != 0 ? order : (x.data > y.data) - (x.data < y.data);
}

/* Sorts an object's members by name, by moving their bytes, which are at the end of the output. */
static int convert_reorder(struct convert_member *members, uint32_t pairs, mesh_buf *out)
{
    const size_t begin = members[0].at, len = out->len - begin;
    uint8_t *sorted = malloc(len), *to = sorted;
    if (sorted == NULL)
        return MESH_ENOMEM;
    qsort(members, pairs, sizeof *members, convert_compare_members);
    for (uint32_t i = 0; i < pairs; i++)
        to = mempcpy(to, out->data + members[i].at, members[i].len);
    memcpy(out->data + begin, sorted, len);
    free(sorted);
    return MESH_OK;
}

static int convert_sort_members(mesh_reader *r, mesh_buf *out);

/* Copies an object with its members sorted by name. It copies them in their given order, and sorts the output. Sorting
 * first would mean skipping over every value, so a nested value would be scanned again at each level. */
static int convert_sort_object(mesh_reader *r, uint32_t pairs, mesh_buf *out)
{
    struct convert_member *members = calloc((size_t)pairs + 1, sizeof *members);
    int rc = members != NULL ? mesh_put_map(out, pairs) : MESH_ENOMEM;
    for (uint32_t i = 0; i < pairs && rc == MESH_OK; i++) {
        members[i].at = out->len;
        rc = mesh_read_term(r, &members[i].name);
        rc = rc ? rc : mesh_put_term(out, members[i].name);
        rc = rc ? rc : convert_sort_members(r, out);
        members[i].len = out->len - members[i].at;
    }
    if (rc == MESH_OK && pairs > 1)
        rc = convert_reorder(members, pairs, out);
    free(members);
    return rc;
}

static int convert_sort_members(mesh_reader *r, mesh_buf *out)
{
    mesh_term scalar;
    uint32_t count;
    if (mesh_read_map(r, &count) == MESH_OK)
        return convert_sort_object(r, count, out);
    if (mesh_read_list(r, &count) != MESH_OK) {
        const int rc = mesh_read_term(r, &scalar);
        return rc ? rc : mesh_put_term(out, scalar);
    }
    int rc = mesh_put_list(out, count);
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++)
        rc = convert_sort_members(r, out);
    rc = rc ? rc : mesh_read_empty(r);
    return rc ? rc : mesh_put_empty(out);
}

int convert_sort_plain(mesh_term term, mesh_buf *out)
{
    mesh_reader r = mesh_reader_of(term);
    return convert_sort_members(&r, out);
}

/* The hash has no secret key, so crafted input could force collisions. The number of probes is therefore limited. */
bool convert_pop_distinct_hashes(mesh_buf *hashes, uint32_t count)
{
    uint64_t local[64];
    const int shift = __builtin_clzll(count) - 1;
    const size_t slots = (size_t)1 << (64 - shift); /* two to four slots for each key */
    uint64_t *table = slots <= 64 ? memset(local, 0, slots * sizeof *local) : calloc(slots, sizeof *table);
    size_t probes = table != NULL ? 8 * (size_t)count : 0;
    hashes->len -= count * sizeof *table;
    for (size_t i = 0; i < count && probes > 0; i++) {
        uint64_t hash;
        memcpy(&hash, hashes->data + hashes->len + i * sizeof hash, sizeof hash);
        size_t at = hash >> shift;
        for (; table[at] != 0 && probes > 0; at = (at + 1) & (slots - 1))
            probes = table[at] == hash ? 0 : probes - 1;
        table[at] = hash;
    }
    if (table != local)
        free(table);
    return probes > 0;
}

const uint8_t *convert_find_repeated_key(mesh_reader map)
{
    const uint8_t *first = NULL;
    uint32_t pairs = 0, count = 0;
    struct convert_member *members = mesh_read_map(&map, &pairs) == MESH_OK ? calloc(pairs, sizeof *members) : NULL;
    if (members == NULL)
        return NULL;
    while (count < pairs && mesh_read_term(&map, &members[count].name) == MESH_OK && mesh_read_skip(&map) == MESH_OK)
        count++;
    qsort(members, count, sizeof *members, convert_compare_members);
    for (uint32_t i = 1; i < count; i++)
        if (mesh_term_equal(members[i - 1].name, members[i].name) && (first == NULL || members[i].name.data < first))
            first = members[i].name.data;
    free(members);
    return first;
}
