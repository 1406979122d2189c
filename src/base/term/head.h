/* Single-step decoder of encoded terms. A "head" is a whole scalar, or the header of a container without its elements.
 * All code that iterates over terms uses it, so bounds are checked in one place. */
#ifndef BASE_TERM_HEAD_H
#define BASE_TERM_HEAD_H

#include <mesh/term.h>

#include "base/term/wire.h"
#include "base/util/utf8.h"

struct head {
    enum mesh_type type;
    uint8_t tag;
    uint8_t bits; /* for a bitstring or a binary: the number of bits used in its last byte; 0 if it is empty */
    uint32_t
        count; /* a container's number of elements (without a list's tail), pairs or fields; a scalar's data size */
    const uint8_t *data; /* a scalar's bytes after its tag and length; for a pid, reference or port, the node name */
    const uint8_t *next; /* the end of a scalar, or the first element of a container */
};

/* Decodes the head at `at`, reading only below `end`. Returns MESH_EBADTERM if it is truncated or not a term. A scalar
 * is bounds-checked, but its content is not validated (check.c does that). A container's count is checked against the
 * remaining bytes. A STRING_EXT is one scalar of type LIST, and a fun is one scalar. */
int head_read(const uint8_t *at, const uint8_t *end, struct head *h);

/* Returns the number of terms directly inside a container, including a list's tail and a map's keys and values. */
static inline uint64_t head_children(const struct head *h)
{
    switch (h->type) {
    case MESH_TYPE_TUPLE:
        return h->count;
    case MESH_TYPE_MAP:
        return 2 * (uint64_t)h->count;
    case MESH_TYPE_RECORD:
        return 2 + 2 * (uint64_t)h->count; /* module, name, field names, field values */
    case MESH_TYPE_LIST:
        return h->next == h->data ? (uint64_t)h->count + 1 : 0;
    default:
        return 0;
    }
}

/* Whether a decoded term is a list in the compact encoding STRING_EXT, which has one byte for each element. */
static inline bool head_is_string(const struct head *h)
{
    return h->type == MESH_TYPE_LIST && h->next != h->data;
}

/* Returns the two-byte term for the integer c, in static memory. The elements of a compact list (STRING_EXT) are bare
 * bytes, so they need this to be seen as terms. */
const uint8_t *head_character_term(uint8_t c);

/* Advances *at past one term. On MESH_EBADTERM, *at is unchanged. */
int head_skip(const uint8_t **at, const uint8_t *end);

/* head_is_shallow tells whether a valid term is so far below the default limits on depth and elements that it can be
 * nested in a message. If not, mesh_term_check must decide, which is several times slower. */
#define HEAD_SHALLOW_DEPTH 64
bool head_is_shallow(mesh_term term);

/* Advances *at past one term like head_skip, with an inline fast path for small atoms and integers. */
static inline int head_skip_short(const uint8_t **at, const uint8_t *end)
{
    const uint8_t *p = *at;
    size_t left = (size_t)(end - p);
    size_t n = left < 2 ? 0 : p[0] == TAG_SMALL_ATOM_UTF8 ? 2 + (size_t)p[1] : p[0] == TAG_SMALL_INTEGER ? 2 : 0;
    if (n == 0 || n > left)
        return head_skip(at, end);
    *at = p + n;
    return MESH_OK;
}

/* An integer of any size: a sign, and a little-endian magnitude without leading zeros, which may be in `scratch`. */
struct integer {
    bool negative;
    const uint8_t *magnitude;
    uint32_t len;
    uint8_t scratch[4];
};
void head_integer(const struct head *h, struct integer *out);

/* These convert a decoded integer to 64 bits, and return false if it is out of range. */
bool head_int64(const struct head *h, int64_t *out);
bool head_uint64(const struct head *h, uint64_t *out);

/* Gets the value of a decoded float. Returns false if it is malformed or not finite. */
bool head_double(const struct head *h, double *out);

/* Whether name is UTF-8, and short enough for an atom. */
static inline bool head_is_atom_name(mesh_bytes name)
{
    size_t characters;
    return name.len <= (size_t)4 * MESH_ATOM_MAX_CHARS && utf8_count(name.data, name.len, &characters) &&
           characters <= MESH_ATOM_MAX_CHARS;
}

static inline bool head_is_valid_atom(const struct head *h)
{
    if (h->tag == TAG_ATOM || h->tag == TAG_SMALL_ATOM) /* Latin-1: one byte per character */
        return h->count <= MESH_ATOM_MAX_CHARS;
    return head_is_atom_name((mesh_bytes){h->data, h->count});
}

/* Returns an atom's name in UTF-8. It points into the term, or into scratch for a non-ASCII Latin-1 atom. */
#define HEAD_ATOM_SCRATCH 512
mesh_bytes head_atom(const struct head *h, char scratch[HEAD_ATOM_SCRATCH]);

/* These decode a pid or port (head_pid), or a reference. They return MESH_ETOOBIG for a node name over 255 bytes. */
int head_pid(const struct head *h, mesh_pid *out);
int head_ref(const struct head *h, mesh_ref *out);

#endif
