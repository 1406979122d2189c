/* The keys in use: see jwt_keyring.h. */
#include "gateway/ports/jwt_keyring.h"

#include <string.h>
#include <time.h>

#include "base/util/alloc.h"

void jwt_keyring_init(struct jwt_keyring *ring, bool is_published)
{
    pthread_rwlockattr_t attributes;
    pthread_rwlockattr_init(&attributes);
    pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&ring->lock, &attributes);
    pthread_rwlockattr_destroy(&attributes);
    ring->keys = must_calloc(1, sizeof *ring->keys);
    ring->keys->is_published = is_published;
}

void jwt_keyring_fini(struct jwt_keyring *ring)
{
    pthread_rwlock_destroy(&ring->lock);
    jwt_keys_destroy(ring->keys);
}

static bool jwt_keyring_is_among(const struct jwt_fingerprint *key, const struct jwt_keys *keys)
{
    for (size_t i = 0; i < keys->count; i++)
        if (memcmp(keys->at[i].fingerprint.bytes, key->bytes, sizeof key->bytes) == 0)
            return true;
    return false;
}

bool jwt_keyring_replace(struct jwt_keyring *ring, struct jwt_keys *keys)
{
    pthread_rwlock_wrlock(&ring->lock);
    struct jwt_keys *previous = ring->keys;
    bool differ = keys->count != previous->count;
    for (size_t i = 0; i < keys->count && !differ; i++)
        differ = !jwt_keyring_is_among(&keys->at[i].fingerprint, previous);
    ring->keys = keys;
    pthread_rwlock_unlock(&ring->lock);
    jwt_keys_destroy(previous);
    return differ;
}

enum jwt_fault jwt_keyring_verify(struct jwt_keyring *ring, const struct jwt_rules *rules, mesh_bytes token,
                                  mesh_buf *claims, struct jwt *out)
{
    pthread_rwlock_rdlock(&ring->lock);
    const enum jwt_fault fault = jwt_verify(ring->keys, rules, token, time(NULL), claims, out);
    pthread_rwlock_unlock(&ring->lock);
    return fault;
}

bool jwt_keyring_has_key(struct jwt_keyring *ring, const struct jwt_fingerprint *key)
{
    pthread_rwlock_rdlock(&ring->lock);
    const bool found = jwt_keyring_is_among(key, ring->keys);
    pthread_rwlock_unlock(&ring->lock);
    return found;
}

bool jwt_keyring_has_id(struct jwt_keyring *ring, uint64_t id)
{
    pthread_rwlock_rdlock(&ring->lock);
    const bool found = jwt_keys_has_id(ring->keys, id);
    pthread_rwlock_unlock(&ring->lock);
    return found;
}

uint32_t jwt_keyring_digest(struct jwt_keyring *ring)
{
    uint32_t digest = 0, part;
    pthread_rwlock_rdlock(&ring->lock);
    for (size_t i = 0; i < ring->keys->count; i++)
        digest += *(uint32_t *)memcpy(&part, ring->keys->at[i].fingerprint.bytes, sizeof part);
    pthread_rwlock_unlock(&ring->lock);
    return digest;
}

size_t jwt_keyring_count(struct jwt_keyring *ring)
{
    pthread_rwlock_rdlock(&ring->lock);
    const size_t count = ring->keys->count;
    pthread_rwlock_unlock(&ring->lock);
    return count;
}

const char *jwt_keyring_skipped(struct jwt_keyring *ring)
{
    pthread_rwlock_rdlock(&ring->lock);
    const char *skipped = ring->keys->skipped;
    pthread_rwlock_unlock(&ring->lock);
    return skipped;
}
