/* The keys in use, and their reloading from a file: see jwt_keyring.h. */
#include "gateway/ports/jwt_keyring.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/reason.h"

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

/* ---- Key files ---- */

struct jwt_file {
    struct jwt_keyring *ring;
    const struct jwt_rules *rules;
    struct secret_file source;
};

/* Whether there is a key pair, but the rules lack an issuer, or have neither an audience nor a claim. They are needed
 * because an identity provider signs the tokens of all its applications with the same key pair (RFC 8725, 3.8 and
 * 3.9). */
static bool jwt_file_lacks_parties(const struct jwt_keys *keys, const struct jwt_rules *rules)
{
    bool has_pair = false;
    for (size_t i = 0; i < keys->count; i++)
        has_pair = has_pair || keys->at[i].algorithm != JWT_HS256;
    return has_pair && (rules->issuer == NULL || rules->audiences.count + rules->required.count == 0);
}

static struct jwt_keys *jwt_file_parse(const struct secret_reading *r, const char *path, const struct jwt_rules *rules,
                                       mesh_reason *reason)
{
    mesh_reason why;
    if (r->failure.text[0] != '\0') {
        *reason = r->failure;
        return NULL;
    }
    struct jwt_keys *keys = jwt_keys_parse((mesh_bytes){r->bytes, r->len}, &why);
    if (keys == NULL || jwt_file_lacks_parties(keys, rules))
        reason_fail(reason, "%.300s: %.180s", path,
                    keys == NULL ? why.text
                                 : "a key for RS256 or ES256 requires jwt-issuer and jwt-audience or jwt-claim");
    else if (jwt_keys_signer(keys) != NULL && r->exposed.text[0] != '\0')
        *reason = r->exposed;
    else
        return keys;
    jwt_keys_destroy(keys);
    return NULL;
}

struct jwt_keys *jwt_file_read(const char *path, const struct jwt_rules *rules, mesh_reason *reason)
{
    struct secret_reading *r = secret_read(path, SECRET_OWNER_OR_MOUNTED);
    struct jwt_keys *keys = jwt_file_parse(r, path, rules, reason);
    secret_reading_destroy(r);
    return keys;
}

static bool jwt_file_adopt(struct secret_file *source, mesh_reason *reason)
{
    struct jwt_file *file = container_of(source, struct jwt_file, source);
    struct jwt_keys *keys = jwt_file_parse(source->last, source->path, file->rules, reason);
    if (keys == NULL)
        return false;
    (void)jwt_keyring_replace(file->ring, keys);
    return true;
}

struct jwt_file *jwt_file_open(const char *path, const struct jwt_rules *rules, struct jwt_keyring *ring,
                               mesh_reason *reason)
{
    struct jwt_file *file = must_calloc(1, sizeof *file);
    file->ring = ring;
    file->rules = rules;
    secret_file_init(&file->source, path);
    if (jwt_file_adopt(&file->source, reason))
        return file;
    jwt_file_destroy(file);
    return NULL;
}

void jwt_file_destroy(struct jwt_file *file)
{
    if (file == NULL)
        return;
    secret_file_fini(&file->source);
    free(file);
}

enum secret_change jwt_file_refresh(struct jwt_file *file, uint64_t now_ms, mesh_reason *reason)
{
    return secret_file_refresh(&file->source, now_ms, jwt_file_adopt, reason);
}
