/* Terms: the values in messages and snapshots, encoded in Erlang's external term format (ETF).
 *
 * A mesh_term is ETF without the leading version byte 131. Validate untrusted bytes once, on entry, with mesh_decode or
 * mesh_term_check. The other functions here expect terms that were validated or that this library built.
 *
 * Most programs use mesh_build and mesh_match from mesh/pattern.h, which this header includes. The writer (mesh_put_…)
 * and the reader (mesh_read_…) are the low-level alternative, one element at a time.
 *
 * These functions keep no global state, so threads may use them concurrently on different objects. Pointers must not be
 * NULL unless noted. Functions return MESH_OK or an error of mesh/error.h, and change their outputs only on success. */
#ifndef MESH_TERM_H
#define MESH_TERM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/error.h>
#include <mesh/export.h>

#ifdef __cplusplus
extern "C" {
#endif

#define MESH_TERM_MAX_BYTES (16u << 20)      /* default size limit when validating a term, in bytes */
#define MESH_TERM_MAX_DEPTH 512u             /* default and maximum nesting depth of a term */
#define MESH_TERM_MAX_ELEMENTS (1u << 20)    /* default limit on the subterms of a term, including itself */
#define MESH_TERM_MAX_KEY_MAPS 8u            /* maximum nesting of maps inside a map key */
#define MESH_BUF_MAX_BYTES ((size_t)1 << 30) /* maximum content of a mesh_buf, in bytes */
#define MESH_SNAPSHOT_MAX_BYTES (256u << 20) /* maximum size of a snapshot, whatever a node's max_state is */
#define MESH_ATOM_MAX_CHARS 255u             /* maximum length of an atom, in characters */

/* An encoded term. It is either a view, valid only as long as the bytes it points into, or an owned reference to a
 * reference-counted block, which must be released with mesh_term_release. The function that provides a term documents
 * which. Copying the struct adds no reference, so release only one copy. */
typedef struct mesh_term {
    const uint8_t *data;
    size_t len;
    void *owner; /* private to the library; set it to NULL when making a view of your own bytes */
} mesh_term;

/* The value of mesh_term.owner that marks a view as built or validated by the library, so that it is not validated
 * again. Internal. */
#define MESH_TERM_SOUND ((void *)1)

/* ---- Buffers ---- */

/* A growable byte buffer. Small contents are stored inside the struct, which avoids an allocation, so an initialized
 * mesh_buf must not be copied or moved by value. */
typedef struct mesh_buf {
    uint8_t *data; /* the content; points to local or to heap memory */
    size_t len;
    size_t cap;   /* capacity of data, in bytes */
    size_t sound; /* private: len, or ~len for a typed snapshot, while the content is one valid term; 0 if unknown */
    uint8_t local[128];
} mesh_buf;

/* Initializes an empty buffer, without allocating. Free it with mesh_buf_fini. */
static inline void mesh_buf_init(mesh_buf *buf)
{
    buf->data = buf->local;
    buf->len = 0;
    buf->cap = sizeof buf->local;
    buf->sound = 0;
}

/* Empties the buffer but keeps its memory for reuse. */
static inline void mesh_buf_clear(mesh_buf *buf)
{
    buf->len = 0;
    buf->sound = 0;
}

/* Returns the buffer's content as a term. The view is valid until the buffer changes. */
static inline mesh_term mesh_buf_term(const mesh_buf *buf)
{
    mesh_term t = {buf->data, buf->len, buf->len == buf->sound && buf->len > 0 ? MESH_TERM_SOUND : NULL};
    return t;
}

/* Returns the buffer's content as bytes. The view is valid until the buffer changes. */
static inline mesh_bytes mesh_buf_bytes(const mesh_buf *buf)
{
    mesh_bytes b = {buf->data, buf->len};
    return b;
}

/* Frees the buffer's memory and leaves it empty and ready for reuse. */
MESH_API void mesh_buf_fini(mesh_buf *buf);

/* Reserves space for `more` bytes after the buffer's content, so that appending them cannot fail.
 * Errors, which leave the buffer unchanged: MESH_ETOOBIG (over MESH_BUF_MAX_BYTES), MESH_ENOMEM. */
MESH_API int mesh_buf_reserve(mesh_buf *buf, size_t more);

/* Appends len bytes to the buffer. data must not point into the buffer, and may be NULL if len is 0.
 * Errors: those of mesh_buf_reserve. */
MESH_API int mesh_buf_append(mesh_buf *buf, const void *data, size_t len);

/* ---- Ownership and comparison ---- */

/* Sets *out to an owned term that stays valid until mesh_term_release, independently of `term`. An owned term gets
 * another reference; a view is copied.
 * Errors: MESH_ENOMEM. */
MESH_API int mesh_term_keep(mesh_term term, mesh_term *out);

/* Releases an owned term, such as one from mesh_term_keep or a list tail from mesh_match, and empties *term. A view is
 * only emptied. NULL is ignored. */
MESH_API void mesh_term_release(mesh_term *term);

/* Returns whether two terms have the same value (Erlang's =:=), regardless of encoding or the order of map entries. 1
 * and 1.0 differ, as do 0.0 and -0.0 (as in OTP 27 and later). An empty mesh_term equals only another empty one.
 * Comparing large maps or deep terms allocates memory; if that fails, the result is false. */
MESH_API bool mesh_term_equal(mesh_term a, mesh_term b);

/* Compares two terms, and returns a negative number, 0 or a positive number if a is less than, equal to or greater than
 * b. The order is that of Erlang's map keys: integer < float < atom < reference < fun < port < pid < tuple < map < [] <
 * list < bitstring. It matches Erlang's < unless integers are compared with floats. Also returns 0 if it runs out of
 * memory. */
MESH_API int mesh_term_compare(mesh_term a, mesh_term b);

/* ---- Validating untrusted input ---- */

/* Resource limits for validating an untrusted term. A field left 0 takes its default. */
typedef struct mesh_limits {
    size_t bytes;      /* maximum encoded size; default MESH_TERM_MAX_BYTES */
    uint32_t depth;    /* maximum nesting depth; default and upper bound MESH_TERM_MAX_DEPTH */
    uint32_t elements; /* maximum number of subterms; default MESH_TERM_MAX_ELEMENTS */
} mesh_limits;

/* Validates that untrusted bytes are exactly one term, without the version byte 131, within the limits.
 *
 * It accepts everything a BEAM sends, and the older forms that a BEAM still reads (STRING_EXT, Latin-1 atoms,
 * FLOAT_EXT, and old pids, ports and references). It rejects trailing bytes, bitstrings whose last byte has 0 or more
 * than 8 bits, atoms that are over 255 characters or not UTF-8, NaN and infinities, duplicate map keys, truncated
 * terms, atom cache references, and compressed terms (tag 80), which invite decompression bombs and which a BEAM sends
 * only on request.
 *
 * Memory use is proportional to len, and time to len × log len. Map keys that would be slow to compare (deeply nested
 * maps) are rejected with MESH_ETOOBIG.
 * data: may be NULL if len is 0, which gives MESH_EBADTERM.
 * limits: NULL for the defaults.
 * offset: may be NULL; on failure it receives the offset of the fault in data.
 * Errors: MESH_EBADTERM (malformed), MESH_ETOOBIG (over a limit), MESH_ENOMEM. */
MESH_API int mesh_term_check(const void *data, size_t len, const mesh_limits *limits, size_t *offset);

/* Validates an external term that starts with the version byte 131, as from term_to_binary, and sets *out to a view of
 * the term after that byte. limits, offset and the errors are as for mesh_term_check; *offset counts from the version
 * byte. */
MESH_API int mesh_decode(mesh_bytes bytes, const mesh_limits *limits, mesh_term *out, size_t *offset);

/* Replaces the content of buf with the version byte 131 followed by term, as binary_to_term expects. term must not
 * point into buf.
 * Errors: MESH_EINVAL (term is empty), and those of mesh_buf_reserve. */
MESH_API int mesh_encode(mesh_term term, mesh_buf *buf);

/* ---- Pids and references ---- */

/* An Erlang process identifier, for a process on any node. Two pids are equal if all three fields are. */
typedef struct mesh_pid {
    uint64_t number; /* the pid's serial << 32 | its id, as encoded in ETF */
    uint32_t creation;
    char node[256];
} mesh_pid;

/* An Erlang reference from any node: a unique value of 1 to 5 words, in the order of their encoding. */
typedef struct mesh_ref {
    uint32_t creation;
    uint32_t count;
    uint32_t words[5];
    char node[256];
} mesh_ref;

/* Each of these returns whether two pids, or two references, are the same. */
MESH_API bool mesh_pid_equal(const mesh_pid *a, const mesh_pid *b);
MESH_API bool mesh_ref_equal(const mesh_ref *a, const mesh_ref *b);

/* ---- Writer ---- */

/* Each of these appends one complete term to buf, in the encoding that a BEAM would use. On failure buf is unchanged.
 * Errors: MESH_EINVAL (no term can represent the value), and those of mesh_buf_reserve. */
MESH_API int mesh_put_int(mesh_buf *buf, int64_t value);
MESH_API int mesh_put_uint(mesh_buf *buf, uint64_t value);
MESH_API int mesh_put_float(mesh_buf *buf, double value);   /* or :infinity, :neg_infinity or :nan */
MESH_API int mesh_put_bool(mesh_buf *buf, bool value);      /* appends the atom true or false */
MESH_API int mesh_put_nil(mesh_buf *buf);                   /* appends the atom nil; for [] use mesh_put_empty */
MESH_API int mesh_put_empty(mesh_buf *buf);                 /* appends [], which also ends a proper list */
MESH_API int mesh_put_atom(mesh_buf *buf, mesh_bytes name); /* name must be UTF-8, at most 255 characters */
MESH_API int mesh_put_binary(mesh_buf *buf, mesh_bytes bytes);
MESH_API int mesh_put_pid(mesh_buf *buf, const mesh_pid *pid);
MESH_API int mesh_put_ref(mesh_buf *buf, const mesh_ref *ref); /* ref must have 1 to 5 words */
MESH_API int mesh_put_term(mesh_buf *buf, mesh_term term);     /* term must not be empty, nor point into buf */

/* Appends a bitstring to buf. Only the highest last_bits (1 to 8) bits of the last byte belong to it; the other bits
 * are written as 0.
 * Errors: MESH_EINVAL (last_bits is out of range, or bytes is empty), and those of mesh_buf_reserve. */
MESH_API int mesh_put_bits(mesh_buf *buf, mesh_bytes bytes, unsigned last_bits);

/* Appends an integer of any size to buf, given as its sign and its little-endian magnitude.
 * Errors: those of mesh_buf_reserve. */
MESH_API int mesh_put_bigint(mesh_buf *buf, bool negative, mesh_bytes magnitude);

/* Each of these appends the header of a container to buf; the caller then appends the content. A tuple needs arity
 * elements. A list needs count elements and a tail, which is mesh_put_empty for a proper list; with a count of 0 no
 * header is written, and the tail alone is the list. A map needs `pairs` keys, all distinct, each followed by its
 * value.
 * Errors: those of mesh_buf_reserve. */
MESH_API int mesh_put_tuple(mesh_buf *buf, uint32_t arity);
MESH_API int mesh_put_list(mesh_buf *buf, uint32_t count);
MESH_API int mesh_put_map(mesh_buf *buf, uint32_t pairs);

/* ---- Reader ---- */

/* The types of terms, as returned by mesh_read_type. */
enum mesh_type {
    MESH_TYPE_END, /* the end of the input, or malformed bytes */
    MESH_TYPE_INT, /* an integer of any size */
    MESH_TYPE_FLOAT,
    MESH_TYPE_ATOM,
    MESH_TYPE_REF,
    MESH_TYPE_FUN,
    MESH_TYPE_PORT,
    MESH_TYPE_PID,
    MESH_TYPE_TUPLE,
    MESH_TYPE_MAP,
    MESH_TYPE_EMPTY, /* the empty list, [] */
    MESH_TYPE_LIST,  /* a non-empty list */
    MESH_TYPE_BINARY,
    MESH_TYPE_BITS,   /* a bitstring that is not a whole number of bytes */
    MESH_TYPE_RECORD, /* a BEAM native record, which can be forwarded but not inspected */
};

/* A cursor for reading a term one scalar or container header at a time. A failed read does not move it. It never reads
 * past the end, even on unvalidated bytes. The fields are private. */
typedef struct mesh_reader {
    const uint8_t *at;
    const uint8_t *end;
    uint32_t chars; /* within an Erlang string (STRING_EXT): the unread integers, plus 1 for the final [] */
} mesh_reader;

/* Returns a reader positioned at the start of term. */
static inline mesh_reader mesh_reader_of(mesh_term term)
{
    mesh_reader r = {term.data, term.len ? term.data + term.len : term.data, 0};
    return r;
}

/* Returns the type of the next term, without moving the reader. */
MESH_API enum mesh_type mesh_read_type(const mesh_reader *r);

/* Each of these reads the next term as a scalar of the given type, and advances the reader.
 * Errors: MESH_ENOMATCH (another type, a number that does not fit *out, or the end of the input), MESH_EBADTERM
 * (malformed bytes). */
MESH_API int mesh_read_int(mesh_reader *r, int64_t *out);
MESH_API int mesh_read_uint(mesh_reader *r, uint64_t *out);
MESH_API int mesh_read_float(mesh_reader *r, double *out); /* also the atoms of mesh_put_float */
MESH_API int mesh_read_bool(mesh_reader *r, bool *out);
MESH_API int mesh_read_empty(mesh_reader *r); /* reads the empty list, [] */

/* Reads an atom, and sets *out to a view of its UTF-8 name inside the term. A Latin-1 atom with non-ASCII characters,
 * as old nodes send, has no such view and gives MESH_ENOMATCH, like any other type. */
MESH_API int mesh_read_atom(mesh_reader *r, mesh_bytes *out);

/* Reads the next term if it is the atom with this name. Otherwise returns MESH_ENOMATCH. */
MESH_API int mesh_read_atom_named(mesh_reader *r, const char *name);

/* Reads a binary, and sets *out to a view of its bytes inside the term. Another type gives MESH_ENOMATCH. */
MESH_API int mesh_read_binary(mesh_reader *r, mesh_bytes *out);

/* Reads a bitstring or a binary. *out becomes a view of its bytes, and *last_bits the number of bits used in the last
 * byte: 8 for a binary, or 0 if it is empty. */
MESH_API int mesh_read_bits(mesh_reader *r, mesh_bytes *out, unsigned *last_bits);

/* Reads an integer of any size as its sign and its little-endian magnitude. *magnitude points into the term or, for
 * integers of up to 32 bits, into the caller's scratch. */
MESH_API int mesh_read_bigint(mesh_reader *r, bool *negative, mesh_bytes *magnitude, uint8_t scratch[4]);

/* Each of these reads a pid or a reference into *out.
 * Errors: MESH_ENOMATCH (another type), MESH_EBADTERM, MESH_ETOOBIG (a node name over 255 bytes). */
MESH_API int mesh_read_pid(mesh_reader *r, mesh_pid *out);
MESH_API int mesh_read_ref(mesh_reader *r, mesh_ref *out);

/* Each of these reads the header of a container; read its content next. A list has count elements followed by a tail,
 * which is [] for a proper list. The empty list gives a count of 0, and its [] is still to be read as the tail.
 * Errors: MESH_ENOMATCH (another type), MESH_EBADTERM. */
MESH_API int mesh_read_tuple(mesh_reader *r, uint32_t *arity);
MESH_API int mesh_read_list(mesh_reader *r, uint32_t *count);
MESH_API int mesh_read_map(mesh_reader *r, uint32_t *pairs);

/* Each of these advances past one whole term of any type; mesh_read_term also sets *out to a view of it. An integer
 * inside an Erlang string (STRING_EXT) has no encoding of its own, so mesh_read_term gives MESH_ENOMATCH there: use
 * mesh_read_element.
 * Errors: MESH_ENOMATCH (also at the end of the input), MESH_EBADTERM. */
MESH_API int mesh_read_skip(mesh_reader *r);
MESH_API int mesh_read_term(mesh_reader *r, mesh_term *out);

/* Like mesh_read_term, for the elements of a list. A BEAM sends a list of integers from 0 to 255 as an Erlang string;
 * for one of those, *out becomes a view of a constant term. */
MESH_API int mesh_read_element(mesh_reader *r, mesh_term *out);

/* ---- Text ---- */

/* Formats a term as Elixir's inspect does, as one untruncated line of UTF-8, and replaces the content of out with it. A
 * NUL follows the text and is not counted in out->len. Map keys are sorted as by mesh_term_compare. Unlike in Elixir,
 * pids, ports and references show their node's name, and most structs print as %Name{…}; see docs/reference/terms.md.
 *
 * Time is proportional to len × log len. Where looking ahead would cost more (large terms nested dozens of levels
 * deep), inner maps print as %{key => value} in encoded order, and inner keyword lists as lists of tuples.
 * Errors, which leave out empty: MESH_EINVAL (term is empty), MESH_ETOOBIG (deeper than MESH_TERM_MAX_DEPTH), and those
 * of mesh_buf_reserve. */
MESH_API int mesh_inspect(mesh_term term, mesh_buf *out);

/* Formats a term like mesh_inspect into text, a buffer of size bytes (at least 1), and returns text. Meant for logs and
 * messages: the result is always NUL-terminated, is truncated at a character boundary if necessary, and is the error's
 * description if the term cannot be printed. The truncated part is not examined, so a long binary that starts as text
 * is shown as text. */
MESH_API const char *mesh_inspect_text(mesh_term term, char *text, size_t size);

/* Parses len bytes of UTF-8 text in Elixir syntax as a term, and replaces the content of out with it. Pids, ports,
 * references and funs cannot be parsed.
 * column: may be NULL; after MESH_EINVAL it receives the 1-based byte position of the syntax error.
 * Errors, which leave out empty: MESH_EINVAL, MESH_ETOOBIG (nesting over MESH_TERM_MAX_DEPTH, or text over
 * MESH_TERM_MAX_BYTES), and those of mesh_buf_reserve. */
MESH_API int mesh_parse(const char *text, size_t len, mesh_buf *out, size_t *column);

#ifdef __cplusplus
}
#endif

#include <mesh/pattern.h>

#endif
