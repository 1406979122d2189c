/* A set of hashes that spills to a file: see fingerprints.h. A slot with 0 is free. */
#include "node/dump/fingerprints.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/reason.h"

enum { FINGERPRINTS_SLOTS = 64, FINGERPRINTS_BUCKET_BYTES = FINGERPRINTS_SLOTS * sizeof(uint64_t) };

size_t fingerprints_memory_bytes = 16 << 20; /* about a million hashes */

static const char *fingerprints_directory(void)
{
    const char *directory = secure_getenv("TMPDIR");
    return directory != NULL && directory[0] != '\0' ? directory : "/tmp";
}

static bool fingerprints_create(struct fingerprints *set, uint64_t buckets)
{
    char path[PATH_MAX];
    if (buckets * FINGERPRINTS_BUCKET_BYTES <= fingerprints_memory_bytes) {
        *set = (struct fingerprints){buckets, must_calloc(buckets, FINGERPRINTS_BUCKET_BYTES), -1};
        return true;
    }
    snprintf(path, sizeof path, "%s/mesh-import-XXXXXX", fingerprints_directory());
    const int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return false;
    *set = (struct fingerprints){buckets, NULL, fd};
    return unlink(path) == 0 && ftruncate(fd, (off_t)(buckets * FINGERPRINTS_BUCKET_BYTES)) == 0;
}

void fingerprints_fini(struct fingerprints *set)
{
    if (set->buckets > 0 && set->memory == NULL)
        close(set->fd);
    free(set->memory);
    *set = (struct fingerprints){0};
}

/* Reads or writes a bucket. Sets errno on failure. */
static bool fingerprints_copy(const struct fingerprints *set, uint64_t bucket, uint64_t slots[FINGERPRINTS_SLOTS],
                              bool writes)
{
    if (set->memory != NULL) {
        uint64_t *stored = set->memory + bucket * FINGERPRINTS_SLOTS;
        memcpy(writes ? stored : slots, writes ? slots : stored, FINGERPRINTS_BUCKET_BYTES);
        return true;
    }
    const off_t at = (off_t)(bucket * FINGERPRINTS_BUCKET_BYTES);
    errno = ENOSPC; /* the error to report after a short write */
    return (writes ? pwrite(set->fd, slots, FINGERPRINTS_BUCKET_BYTES, at)
                   : pread(set->fd, slots, FINGERPRINTS_BUCKET_BYTES, at)) == FINGERPRINTS_BUCKET_BYTES;
}

/* Splits each bucket by the next bit of its hashes. */
static bool fingerprints_grow(struct fingerprints *set)
{
    struct fingerprints grown = {0};
    bool ok = fingerprints_create(&grown, set->buckets > 0 ? 2 * set->buckets : 1);
    for (uint64_t bucket = 0; bucket < set->buckets && ok; bucket++) {
        uint64_t slots[FINGERPRINTS_SLOTS], halves[2][FINGERPRINTS_SLOTS] = {{0}};
        size_t counts[2] = {0, 0};
        ok = fingerprints_copy(set, bucket, slots, false);
        for (size_t i = 0; ok && i < FINGERPRINTS_SLOTS && slots[i] != 0; i++) {
            const bool upper = (slots[i] & set->buckets) != 0;
            halves[upper][counts[upper]++] = slots[i];
        }
        ok = ok && fingerprints_copy(&grown, bucket, halves[0], true) &&
             fingerprints_copy(&grown, bucket + set->buckets, halves[1], true);
    }
    const int error = errno;
    fingerprints_fini(ok ? set : &grown);
    if (ok)
        *set = grown;
    errno = error;
    return ok;
}

int fingerprints_add(struct fingerprints *set, uint64_t hash, bool *is_new, mesh_reason *why)
{
    uint64_t slots[FINGERPRINTS_SLOTS];
    hash = hash != 0 ? hash : 1;
    for (bool ok = set->buckets > 0 || fingerprints_grow(set); ok; ok = fingerprints_grow(set)) {
        const uint64_t bucket = hash & (set->buckets - 1);
        size_t i = 0;
        if (!fingerprints_copy(set, bucket, slots, false))
            break;
        while (i < FINGERPRINTS_SLOTS && slots[i] != 0 && slots[i] != hash)
            i++;
        if (i == FINGERPRINTS_SLOTS)
            continue;
        *is_new = slots[i] == 0;
        slots[i] = hash;
        if (!fingerprints_copy(set, bucket, slots, true))
            break;
        return MESH_OK;
    }
    return reason_set(why, MESH_ESYSTEM, "cannot write a temporary file in %s: %s; set TMPDIR to another directory",
                      fingerprints_directory(), strerror(errno));
}
