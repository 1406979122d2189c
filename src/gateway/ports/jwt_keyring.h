/* The keys that are in use. Their source, a file or an identity provider, replaces them while the loops verify tokens.
 * Thread-safe. A failed allocation aborts. */
#ifndef GATEWAY_PORTS_JWT_KEYRING_H
#define GATEWAY_PORTS_JWT_KEYRING_H

#include <pthread.h>

#include "base/util/os/secret_file.h"
#include "gateway/ports/jwt.h"

struct jwt_keyring {
    pthread_rwlock_t lock; /* a leaf lock; guards `keys` */
    struct jwt_keys *keys;
};

/* A new keyring has no keys. */
void jwt_keyring_init(struct jwt_keyring *ring, bool is_published);
void jwt_keyring_fini(struct jwt_keyring *ring);

/* Takes ownership of the keys. Returns whether they differ from the previous ones. */
bool jwt_keyring_replace(struct jwt_keyring *ring, struct jwt_keys *keys);

/* Calls jwt_verify with the keys in use and the present time. */
enum jwt_fault jwt_keyring_verify(struct jwt_keyring *ring, const struct jwt_rules *rules, mesh_bytes token,
                                  mesh_buf *claims, struct jwt *out);

bool jwt_keyring_has_key(struct jwt_keyring *ring, const struct jwt_fingerprint *key);
bool jwt_keyring_has_id(struct jwt_keyring *ring, uint64_t id);

/* Returns 32 bits that depend on the set of keys, to compare those of two nodes. */
uint32_t jwt_keyring_digest(struct jwt_keyring *ring);

/* These return the fields `count` and `skipped` of the keys in use (struct jwt_keys). */
size_t jwt_keyring_count(struct jwt_keyring *ring);
const char *jwt_keyring_skipped(struct jwt_keyring *ring);

/* ---- A key file (jwt_keys.h) that is read again when it changes. Not thread-safe. ---- */

struct jwt_file;

/* Reads a file once. If it has a key that can sign, only its owner may access it, as for tokens_open. Keys for RS256 or
 * ES256 require an issuer, and an audience or a claim. Returns NULL with a reason that starts with the path. */
struct jwt_keys *jwt_file_read(const char *path, const struct jwt_rules *rules, mesh_reason *reason);

/* Like jwt_file_read, for a file that is read again. It fills the keyring, and borrows both the keyring and the
 * rules. */
struct jwt_file *jwt_file_open(const char *path, const struct jwt_rules *rules, struct jwt_keyring *ring,
                               mesh_reason *reason);

/* Frees a key file. NULL is allowed. */
void jwt_file_destroy(struct jwt_file *file);

/* Reads the file again, as secret_file_refresh does. One that has become unusable leaves the previous keys in use. */
enum secret_change jwt_file_refresh(struct jwt_file *file, uint64_t now_ms, mesh_reason *reason);

#endif
