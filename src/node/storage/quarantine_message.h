/* The encoding of a quarantine record, between C nodes and in a store.
 *
 * Its time is written as an age at now_ms, and read back against the reader's now_ms. Pure functions. */
#ifndef NODE_STORAGE_QUARANTINE_MESSAGE_H
#define NODE_STORAGE_QUARANTINE_MESSAGE_H

#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

struct quarantine_record;

enum { QUARANTINE_MESSAGE_MAX = 16384 }; /* the most bytes of a message; a record takes less than a third of that */

/* These replace the content of `out` with a record's map, or with the message that carries it. Errors: MESH_ENOMEM. */
int quarantine_message_write_record(const struct quarantine_record *r, int64_t now_ms, mesh_buf *out);
int quarantine_message_write(const struct quarantine_record *r, int64_t now_ms, mesh_buf *out);

/* Decodes a valid term as a record, whose key then points into the term. Errors: MESH_EBADTERM. */
int quarantine_message_read_record(mesh_term term, int64_t now_ms, struct quarantine_record *r);

/* Decodes any bytes as a message. Errors: MESH_ENOMATCH (it is another operation), MESH_EBADTERM, MESH_ETOOBIG,
 * MESH_ENOMEM. */
int quarantine_message_read(mesh_bytes bytes, int64_t now_ms, struct quarantine_record *r);

#endif
