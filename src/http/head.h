/* What the head of a request asks for: its path, and the headers that matter. Bytes in, decisions out; pure. */
#ifndef HTTP_HEAD_H
#define HTTP_HEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/node.h>

enum target_kind {
    TARGET_NONE,
    TARGET_CALL,
    TARGET_CAST,
    TARGET_METRICS,
    TARGET_STATS,
    TARGET_HEALTH,
    TARGET_LIVE,
    TARGET_DASHBOARD, /* never from target_parse: page.h and question.h know its paths */
};

enum { HEAD_NAME_SIZE = 4 * 255 + 1, HEAD_MAX_TIMEOUT_MS = 3600000 };

/* What a path names. */
struct target {
    enum target_kind kind;
    char capability[HEAD_NAME_SIZE];
    char module[HEAD_NAME_SIZE];
    uint8_t id[MESH_ID_MAX];
    size_t id_len;
};

/* Reads a path as it stands in the request, without its query: /call/CAPABILITY/MODULE/ID, /cast/..., /metrics, /stats,
 * /health, /live. The three segments are percent-decoded, each on its own, so that an id may have any bytes; '+' is
 * itself. MESH_OK with the kind, TARGET_NONE for another path. Errors:
 * MESH_EINVAL ('%' without two hexadecimal digits), MESH_EBADNAME (an empty or long name, or one with a NUL; the node
 * looks at the rest), MESH_EBADID (none, or over 4,096 bytes). */
int target_parse(const char *path, struct target *out);

/* Percent-decodes a segment of a path into out, of size bytes. Errors: MESH_EINVAL ('%' without two hexadecimal
 * digits), MESH_ETOOBIG (it does not fit). */
int head_decode(const char *text, size_t len, uint8_t *out, size_t size, size_t *out_len);

/* Mesh-Timeout-Ms: 1 to HEAD_MAX_TIMEOUT_MS, digits alone; NULL: not given, 0 in *ms. */
bool head_timeout(const char *value, uint32_t *ms);

/* Content-Type: whether it is application/json, with any parameters. NULL is not. */
bool head_is_json(const char *value);

/* Content-Encoding: whether the body is as it stands, not compressed. NULL is. */
bool head_is_plain(const char *value);

/* Authorization: whether it is "Bearer " and the token, in a time that does not depend on where it differs. NULL is
 * not. */
bool head_has_token(const char *value, const char *token);

/* Host: whether it is "localhost" or the number of an address, with or without a port: names that no name server can
 * point to this machine. NULL is not. */
bool head_is_local(const char *host);

/* Host: whether it is one of these names, with or without a port. */
bool head_is_named(const char *host, const char *const *names, size_t count);

#endif
