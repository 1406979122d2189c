/* The keys of a file (jwt_keys.h) that is read again when it changes. A file that has become unusable leaves the
 * previous keys in use. Not thread-safe. A failed allocation aborts. */
#ifndef GATEWAY_PORTS_JWT_FILE_H
#define GATEWAY_PORTS_JWT_FILE_H

#include "base/util/os/secret_file.h"
#include "gateway/ports/jwt_keyring.h"

struct jwt_file;

/* Reads a file once. If it has a key that can sign, only its owner may access it, as for tokens_open. Keys for RS256 or
 * ES256 require an issuer, and an audience or a claim. Returns NULL with a reason that starts with the path. */
struct jwt_keys *jwt_file_read(const char *path, const struct jwt_rules *rules, mesh_reason *reason);

/* Like jwt_file_read, for a file that is read again. It fills the keyring, which it borrows like the rules. */
struct jwt_file *jwt_file_open(const char *path, const struct jwt_rules *rules, struct jwt_keyring *ring,
                               mesh_reason *reason);

/* NULL is allowed. */
void jwt_file_destroy(struct jwt_file *file);

/* Reads the file again, as secret_file_refresh does. */
enum secret_change jwt_file_refresh(struct jwt_file *file, uint64_t now_ms, mesh_reason *reason);

#endif
