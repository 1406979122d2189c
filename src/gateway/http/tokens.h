/* The bearer tokens of one role, from a file that is read again when it changes. Independent of the HTTP server.
 *
 * A file is text (utf8.h), with one token per line. Blanks around a token, empty lines and any line ending are ignored.
 * The set is never empty: a file that is missing, invalid or possibly half written leaves the previous tokens in use.
 *
 * Any thread may call tokens_accept. One thread calls the other functions. A failed allocation aborts. No reason
 * contains any part of a token. */
#ifndef GATEWAY_HTTP_TOKENS_H
#define GATEWAY_HTTP_TOKENS_H

#include <mesh/bytes.h>

#include "base/util/os/secret_file.h"

enum { TOKENS_MAX = 64, TOKENS_LENGTH_MAX = 255 };

struct tokens;

/* Reads a file, which only its owner may access. If that is root and this process is not, the group may read it too, as
 * in a Kubernetes secret. The path is copied. Returns NULL with a reason that starts with the path. */
struct tokens *tokens_open(const char *path, mesh_reason *reason);

/* Like tokens_open, for fixed contents. */
struct tokens *tokens_parse(mesh_bytes text, mesh_reason *reason);

/* Wipes and frees the tokens. NULL is allowed. */
void tokens_destroy(struct tokens *tokens);

/* Whether an Authorization header, or NULL, is "Bearer " followed by one of the tokens. The duration depends only on
 * the header's length and the number of tokens. */
bool tokens_accept(struct tokens *tokens, const char *authorization);

size_t tokens_count(const struct tokens *tokens);

/* Reads the file again, as secret_file_refresh does. */
enum secret_change tokens_refresh(struct tokens *tokens, uint64_t now_ms, mesh_reason *reason);

#endif
