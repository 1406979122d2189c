/* Services and secrets: the addresses and credentials of a node's fetches. See docs/reference/services.md.
 *
 * They belong to one node, and last as long as it does. Add them before its capabilities, since a durable process may
 * resume a fetch as soon as it has a shard. A name has 1 to 64 letters, digits and "-_.".
 *
 * All functions are thread-safe, and copy their arguments. `why` may be NULL; on failure it receives the cause, which
 * never contains a secret. Those that take a node also return MESH_ESTOPPED, MESH_EINVAL for a NULL argument, and
 * MESH_EBADNAME. */
#ifndef MESH_SERVICES_H
#define MESH_SERVICES_H

#include <mesh/node.h>
#include <mesh/process.h>
#include <mesh/term.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Adds a secret that is the content of a file, without a byte order mark and final line breaks. A use of the secret
 * reads the file again if a second has passed. If it is unusable then, the last value stays, and the node warns.
 * Errors: MESH_EEXISTS, MESH_ENOSECRET (the file is unreadable, empty, or larger than 64 KiB). */
MESH_API int mesh_add_secret_file(mesh_node *node, const char *name, const char *path, mesh_reason *why);

/* Adds a secret with exactly this value, or replaces the value of an earlier call.
 * Errors: MESH_EEXISTS (the secret comes from a file), MESH_ENOSECRET (the value is empty, or larger than 64 KiB),
 * MESH_EBADHEADER (a service sends the secret, and the value has a control character). */
MESH_API int mesh_set_secret(mesh_node *node, const char *name, mesh_bytes value, mesh_reason *why);

/* Replaces the content of *value with a secret of the process's node. A NUL follows it, which len does not count. Keep
 * it out of the state and of messages, which are saved and logged.
 * Errors: MESH_EINVAL (NULL), MESH_ENOSECRET, MESH_ENOMEM. */
MESH_API int mesh_secret(const mesh_process *self, const char *name, mesh_buf *value);

/* A header of every request to a service. Its value is the text followed by the secret; one of them may be NULL. */
typedef struct mesh_service_header {
    const char *name;
    const char *text;
    const char *secret; /* the name of a secret */
} mesh_service_header;

/* Options for mesh_add_service. Set size to sizeof(mesh_service_options). Only url is required. */
typedef struct mesh_service_options {
    size_t size;
    const char *url;    /* http:// or https://, a host, and an optional base path; without credentials or a query */
    const char *bearer; /* the name of a secret to send as "Authorization: Bearer" */
    const char *basic;  /* the name of a secret, USER:PASSWORD, to send as "Authorization: Basic" */
    const mesh_service_header *headers;
    size_t header_count;    /* number of entries in headers, at most 32 */
    uint32_t max_transfers; /* requests that are open at once on this node, beyond which they wait; default 256 */

    /* PEM files for an https:// URL. */
    const char *ca_file;   /* the CAs that may sign the service's certificate; default: those of the system */
    const char *cert_file; /* a client certificate, with its intermediates */
    const char *key_file;  /* its private key, without a password; default: the key in cert_file */
} mesh_service_options;

/* Adds a service, after the secrets that it names. It does not connect.
 * Errors: MESH_EEXISTS, MESH_EBADURL, MESH_EBADHEADER, MESH_ENOSECRET, MESH_EINVAL (another option, or a TLS file is
 * unreadable). */
MESH_API int mesh_add_service(mesh_node *node, const char *name, const mesh_service_options *options, mesh_reason *why);

/* Lets absolute URLs lead to these ranges, such as "10.0.0.0/8" or "::1", besides public addresses. Call it once.
 * Errors: MESH_EEXISTS, MESH_EINVAL (a range is malformed, or count exceeds 64). */
MESH_API int mesh_allow_fetch_ranges(mesh_node *node, const char *const *ranges, size_t count, mesh_reason *why);

/* Validates an absolute URL as mesh_fetch does, for example when a customer enters it. Whether its address is public
 * shows only when a request is sent.
 * Errors: MESH_EINVAL (NULL), MESH_EBADURL. */
MESH_API int mesh_url_check(const char *url, mesh_reason *why);

/* Appends text to *out, percent-encoded for a segment of a path, or a name or value in a query or a form. Only letters,
 * digits and "-._~" stay as they are. A NUL follows the content, which len does not count.
 * Errors: MESH_EINVAL (NULL), and those of mesh_buf_reserve. */
MESH_API int mesh_url_encode(mesh_bytes text, mesh_buf *out);

#ifdef __cplusplus
}
#endif

#endif
