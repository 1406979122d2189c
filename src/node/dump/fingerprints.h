/* A set of 64-bit hashes of any size, in bounded memory. An import finds duplicates with it.
 *
 * It is a table of fixed buckets, which doubles when one is full. Beyond fingerprints_memory_bytes the table is a
 * nameless file in TMPDIR. One thread at a time. */
#ifndef NODE_DUMP_FINGERPRINTS_H
#define NODE_DUMP_FINGERPRINTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/error.h>

/* A zeroed set is empty. */
struct fingerprints {
    uint64_t buckets; /* the number of buckets: 0, or a power of two */
    uint64_t *memory; /* NULL if the table is a file */
    int fd;
};

/* The most bytes of a table in memory. It is a variable so that tests can lower it. */
extern size_t fingerprints_memory_bytes;

/* Adds a hash, whose bits must be uniform and unpredictable, and sets *is_new. Errors: MESH_ESYSTEM, which sets
 * *why. */
int fingerprints_add(struct fingerprints *set, uint64_t hash, bool *is_new, mesh_reason *why);

void fingerprints_fini(struct fingerprints *set);

#endif
