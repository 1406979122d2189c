/* Parsers for the path and headers of an HTTP request. They do no I/O and are thread-safe. A header value of NULL means
 * that the header is absent. */
#ifndef GATEWAY_HTTP_HEAD_H
#define GATEWAY_HTTP_HEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/node.h>

enum target_kind {
    TARGET_NONE,
    TARGET_CALL,
    TARGET_CAST,
    TARGET_FIND, /* `id` has the name of the tag */
    TARGET_OPENAPI,
    TARGET_METRICS,
    TARGET_STATS,
    TARGET_HEALTH,
    TARGET_LIVE,
    TARGET_DASHBOARD, /* not set by target_parse; see dashboard.c and admin_route.h */
    TARGET_SOCKET,    /* not set by target_parse; see http_sockets */
    TARGET_FOLDER,    /* not set by target_parse; see folder_route.c */
    TARGET_HOOK,      /* not set by target_parse; see hook_rule.h */
};

enum { HEAD_NAME_SIZE = 4 * 255 + 1, HEAD_MAX_TIMEOUT_MS = 3600000 };

/* A parsed request path. */
struct target {
    enum target_kind kind;
    char capability[HEAD_NAME_SIZE];
    char module[HEAD_NAME_SIZE];
    char method[HEAD_NAME_SIZE]; /* "" unless the call or cast is typed */
    uint8_t id[MESH_ID_MAX];
    size_t id_len;
};

/* Parses a raw path without its query string: /call/CAPABILITY/MODULE/ID with or without /METHOD, /cast/...,
 * /find/CAPABILITY/MODULE/TAG, /openapi.json, /metrics, /stats, /health or /live. Any other path returns MESH_OK with
 * TARGET_NONE. Segments are percent-decoded separately, so an id may contain any bytes; '+' is literal. Errors:
 * MESH_EINVAL (bad percent escape), MESH_EBADNAME (name is empty, too long or contains NUL; the node validates the
 * rest), MESH_EBADID (id is empty or over 4,096 bytes). */
int target_parse(const char *path, struct target *out);

/* Parses CAPABILITY/MODULE/ID as a target of this kind, with the results of target_parse. */
int target_parse_process(const char *path, size_t len, enum target_kind kind, struct target *out);

/* Percent-decodes a path segment. Errors: MESH_EINVAL (bad percent escape), MESH_ETOOBIG (more than size bytes). */
int head_decode(const char *text, size_t len, uint8_t *out, size_t size, size_t *out_len);

/* Returns true if a raw query string has the parameter json=plain. */
bool head_asks_plain(const char *query);

/* Parses a number from 1 to max, of at most seven digits. */
bool head_number(const char *text, uint32_t max, uint32_t *number);

/* Parses Mesh-Timeout-Ms: digits only, 1 to HEAD_MAX_TIMEOUT_MS. An absent header is valid and yields 0. */
bool head_timeout(const char *value, uint32_t *ms);

/* Parses an Idempotency-Key that is present. Its quotes and trailing spaces stay, since stored keys have them;
 * the process takes such spellings for one key (mesh/call.h). */
bool head_key(const char *value, mesh_bytes *key);

/* Returns true if Content-Type is application/json or application/NAME+json, with any parameters. */
bool head_is_json(const char *value);

/* Returns true if Content-Encoding is absent, empty or "identity". */
bool head_is_plain(const char *value);

/* Returns true if Host, ignoring the port, is "localhost" or an IP address. DNS rebinding cannot produce these. */
bool head_is_local(const char *host);

/* Returns true if Host, ignoring the port, is one of the names. */
bool head_is_named(const char *host, const char *const *names, size_t count);

#endif
