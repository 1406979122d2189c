/* Marks an atom, so that the HTTP status of mesh::refuse reaches a typed route of the gateway, but no other caller.
 *
 * An *annotated* atom is a short atom in the encoding for long atoms, which neither Mesh nor a BEAM writes. It equals
 * the usual atom, so handlers see no difference, and it passes between nodes without a new field.
 *
 *    a typed route's call       annotates the method's name
 *    the same with a key        has an annotated nil as init_arg instead, because keys compare the bytes of a payload
 *    the refusal                is {:error, Status, Reason} with an annotated :error; ticket.c drops Status for others
 */
#ifndef BASE_JSON_ANNOTATION_H
#define BASE_JSON_ANNOTATION_H

#include <mesh/term.h>

#include "base/term/wire.h"

/* Returns the offset of a valid term's first element if the term is a small tuple, and otherwise 0. */
static inline size_t annotation_offset(mesh_term term)
{
    return term.len > 2 && term.data[0] == TAG_SMALL_TUPLE ? 2 : 0;
}

/* Whether a valid term is an annotated atom, or a tuple that begins with one. */
static inline bool annotation_is_set(mesh_term term)
{
    const size_t at = annotation_offset(term);
    return term.len > at && term.data[at] == TAG_ATOM_UTF8 && term.data[at + 1] == 0;
}

/* Annotates the term in buf, if it is a short atom or begins with one. Returns the errors of mesh_buf_append. */
static inline int annotation_set(mesh_buf *buf)
{
    const size_t at = annotation_offset(mesh_buf_term(buf));
    if (buf->data[at] != TAG_SMALL_ATOM_UTF8)
        return MESH_OK;
    const int rc = mesh_buf_append(buf, "", 1);
    if (rc != MESH_OK)
        return rc;
    buf->sound += buf->sound == buf->len - 1;
    memmove(buf->data + at + 2, buf->data + at + 1, buf->len - at - 2);
    buf->data[at] = TAG_ATOM_UTF8;
    buf->data[at + 1] = 0;
    return MESH_OK;
}

static inline mesh_term annotation_nil(void)
{
    static const uint8_t nil[] = {TAG_ATOM_UTF8, 0, 3, 'n', 'i', 'l'};
    return (mesh_term){nil, sizeof nil, MESH_TERM_SOUND};
}

#endif
