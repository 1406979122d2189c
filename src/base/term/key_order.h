/* Compares the encoded keys of tables and tags (key.c) by value, so that 20 equals 20.0, and {1, :hour} equals 3600000.
 * The functions are pure, and accept any bytes.
 *
 * A *quantity* is a number, or a time as in mesh/cpp/durations.hpp. Quantities compare exactly, and precede atoms,
 * other tuples and strings. The *form* of a key is the types and units of its elements. Keys of one form have the same
 * order by bytes as by value. */
#ifndef BASE_TERM_KEY_ORDER_H
#define BASE_TERM_KEY_ORDER_H

#include <mesh/table.h>

/* The first byte of an element of an encoded key, which gives its type. */
enum { KEY_END, KEY_ESCAPE, KEY_INT, KEY_FLOAT, KEY_ATOM, KEY_TUPLE, KEY_BINARY };
enum { KEY_INT_ZERO = 128, KEY_INT_BYTES_MAX = 32 };

#define KEY_TOO_MANY_FORMS "the tag has too many types and units: set it in restore, and run `mesh activate`"

/* One end of a range of keys, in bytewise order. Bytes that do not fit are dropped, as no key is that long. */
struct key_bound {
    size_t len;
    uint8_t bytes[MESH_TABLE_KEY_MAX + 1];
};

void key_bound_append(struct key_bound *bound, const void *bytes, size_t len);
void key_bound_set(struct key_bound *bound, mesh_bytes key);

static inline mesh_bytes key_bound_bytes(const struct key_bound *bound)
{
    return (mesh_bytes){bound->bytes, bound->len};
}

/* Returns the byte at an offset of the key, or -1 beyond its end. */
static inline int key_byte_at(mesh_bytes key, size_t at)
{
    return at < key.len ? ((const uint8_t *)key.data)[at] : -1;
}

/* One token of an encoded key: a number or time (a quantity), an atom, a string, or a tuple's beginning or end. */
struct key_token {
    unsigned kind; /* a KEY_ constant: KEY_INT for any number or time, and KEY_ESCAPE for malformed bytes */
    mesh_bytes bytes;
    mesh_bytes count, unit; /* the encoded number, and its time unit; without a unit, it counts as milliseconds */
    uint64_t num, den;      /* the unit is num / den seconds */
};

/* Returns the token that begins at an offset, or an empty KEY_END at the end of the key. */
struct key_token key_token_at(mesh_bytes key, size_t at);

/* Compares two keys by value. Returns < 0, 0 or > 0. */
int key_compare(mesh_bytes a, mesh_bytes b);

bool key_has_quantity(mesh_bytes key);
bool key_same_form(mesh_bytes a, mesh_bytes b);

/* Whether the elements of two keys have the same kinds, as far as both keys have elements. */
bool key_same_kinds(mesh_bytes a, mesh_bytes b);

/* Converts `key` to the types and units of `sample`, into `bound`, which can then be compared bytewise with keys like
 * `sample`. Returns false if there is no exact conversion, because of rounding or different kinds of elements. `bound`
 * then only separates the smaller keys from the greater ones. */
bool key_convert(mesh_bytes key, mesh_bytes sample, struct key_bound *bound);

#endif
