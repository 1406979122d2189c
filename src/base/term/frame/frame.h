/* Frames: typed messages and replies in native form, which stand where a term would.
 *
 * A frame is a position-independent string of bytes, so messages, packs, blocks and timers carry it like a term. Its
 * *head* is a little-endian u32: a tag that begins no valid term, plus 256 times the number of its type. The values
 * follow in order, little-endian, without padding or pointers.
 *
 * A type is a *signature*: a canonical text that alone determines the layout and the term. So the library turns any
 * frame into its term without the sender's code, and equal methods of C, C++, plugins and peers have one type.
 *
 *     signature = name "(" type… ")" [type]       a method: its parameters, and its result if a frame can hold that
 *     name      = "'" text "'"                    up to 255 printable ASCII characters, without "'"
 *
 *     type                bytes                                    term
 *     c s i l             a signed integer of 1, 2, 4, 8 bytes     an integer
 *     C S I L             an unsigned one                          an integer
 *     f d                 a float, a double                        a float, :infinity, :neg_infinity or :nan
 *     ?                   0 or 1                                   false or true
 *     b                   u32 n, n bytes, a NUL                    a binary
 *     t                   u32 n, n bytes, a NUL                    those bytes; at most FRAME_TERM_DEPTH deep
 *     e(name or - …)      u32, the index of a name                 that name as an atom; "-" marks a gap
 *     {name type …}       the values                               a map with atom keys, which are distinct
 *     (type…)             the values                               a tuple
 *     [type]              u32 n, n values                          a list
 *     *N type             N values; N is decimal, and not 0        a list
 *     o type              0, or 1 and the value                    nil, or the value
 *
 * There are no spaces: 'add'({'sku'b'count'i})l. The message's term is {:name, Parameter…}, or :name if there are none.
 * An element of a list takes at least one byte.
 *
 * A sender that meets anything unusual, such as a value without a term or a size near a limit, writes the term instead.
 * A receiver that lacks the type, or cannot hold a value, reads the term. So only terms ever cause errors.
 *
 * Inside the library, a frame travels in a mesh_term whose owner is MESH_TERM_SOUND. The bytes of a program or a peer
 * are validated as terms, and so never pass for a frame. All functions are thread-safe. */
#ifndef BASE_TERM_FRAME_FRAME_H
#define BASE_TERM_FRAME_FRAME_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "base/util/minmax.h"

struct block;

enum frame_tag {
    FRAME_TAG_MESSAGE = 1, /* a method's arguments. A reply must be a term */
    FRAME_TAG_RESULT = 2,  /* the result of a method of the frame's type */
    FRAME_TAG_CALL = 3,    /* a method's arguments, from a caller that also accepts FRAME_TAG_RESULT as the reply */
};

enum {
    FRAME_HEAD_BYTES = 4,
    FRAME_TYPES_MAX = 4096,                 /* the most types in a program; further methods use terms */
    FRAME_NUMBER_MAX = 2 * FRAME_TYPES_MAX, /* types have scattered numbers from 1 to this */
    FRAME_SIGNATURE_MAX_BYTES = 4096,
    FRAME_TYPE_DEPTH = 40, /* the deepest nesting in a signature */
    /* The deepest embedded term; it leaves room for a signature's nesting, and for an envelope. */
    FRAME_TERM_DEPTH = MESH_TERM_MAX_DEPTH - 64,
};

/* Whether the bytes of a valid term or frame, which may be empty, are a frame. */
static ON_PATH bool frame_is(mesh_term value)
{
    return value.len >= FRAME_HEAD_BYTES && value.data[0] <= FRAME_TAG_CALL;
}

static ON_PATH uint32_t frame_head(enum frame_tag tag, uint32_t number)
{
    return (uint32_t)tag | number << 8;
}

/* Returns the number of a frame's type. */
static ON_PATH uint32_t frame_number(mesh_term frame)
{
    return load_le32(frame.data) >> 8;
}

/* ---- Types: signature.c. They last as long as the program ---- */

/* Returns the number of a signature's type, which it adds if necessary. Returns 0 if the signature, which may be
 * untrusted, is invalid, or the table or memory is full. */
uint32_t frame_intern(mesh_bytes signature);

/* Returns the number of a signature's type, or 0 if that type has not been added. */
uint32_t frame_lookup(mesh_bytes signature);

/* Whether a number, which may be untrusted, is that of a type. */
bool frame_type_exists(uint32_t number);

/* These return the signature and the method's name of a type that exists. */
mesh_bytes frame_signature(uint32_t number);
mesh_bytes frame_method_name(uint32_t number);

/* ---- Values: values.c ---- */

/* Whether a valid frame, and its term, are certainly within max_bytes and MESH_TERM_MAX_ELEMENTS. The writer of a frame
 * must ask this, and otherwise send the term. It takes constant time unless the frame is large. */
bool frame_fits(mesh_term frame, size_t max_bytes);

/* Whether a frame of len bytes fits max_bytes, given that its term takes at most base + ratio * len bytes (struct
 * frame_part in signature.h). */
static ON_PATH bool frame_bound_fits(uint32_t base, uint32_t ratio, size_t len, size_t max_bytes)
{
    return base + (uint64_t)ratio * len <= min_u64(max_bytes, MESH_TERM_MAX_ELEMENTS);
}

/* Whether every frame with this head and length fits max_bytes. It takes constant time. */
bool frame_surely_fits(uint32_t head, size_t len, size_t max_bytes);

/* Whether untrusted bytes, which follow a head of an existing type, complete a valid frame that fits max_bytes. */
bool frame_check(uint32_t head, mesh_bytes values, size_t max_bytes);

/* Whether untrusted bytes are valid as an embedded term, which is the type `t` of a signature. */
bool frame_may_embed(mesh_bytes term);

/* frame_write_term writes the term of a valid frame, and returns its end. It needs frame_term_room bytes. */
size_t frame_term_room(mesh_term frame);
uint8_t *frame_write_term(mesh_term frame, uint8_t *to);

/* Returns a new block that is exactly the term of a valid frame, or NULL if memory is exhausted. */
struct block *frame_term_block(mesh_term frame);

/* If *value is a frame, replaces it with its term, which becomes the content of `space`. Errors: MESH_ENOMEM. */
int frame_to_term(mesh_term *value, mesh_buf *space);

#endif
