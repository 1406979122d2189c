/* One secret of a node: a given value, or the content of a file. Thread-safe. No reason contains the value. */
#ifndef ACTOR_FETCH_SECRET_H
#define ACTOR_FETCH_SECRET_H

#include <mesh/term.h>

struct logger;
struct secret;

/* Copies the name, and reads the file at `path`; if that is NULL, takes `value`. Errors: MESH_ENOSECRET. */
int secret_create(const char *name, const char *path, mesh_bytes value, struct secret **secret, mesh_reason *why);

/* Wipes the value. NULL is allowed. */
void secret_destroy(struct secret *secret);

/* Errors: MESH_EEXISTS (it comes from a file), MESH_ENOSECRET, MESH_EBADHEADER. */
int secret_replace(struct secret *secret, mesh_bytes value, mesh_reason *why);

/* Requires that this value and all later ones are valid in a header. Errors: MESH_EBADHEADER. */
int secret_use_in_header(struct secret *secret, mesh_reason *why);

/* Appends the value, and leaves room for one more byte. It may read the file and log, so hold no lock. Errors:
 * MESH_ENOMEM. */
int secret_append(struct secret *secret, struct logger *log, mesh_buf *out);

#endif
