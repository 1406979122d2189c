/* The header of a message between C nodes: {mesh, Version, Op, Map} (docs/internals/protocol.md). */
#ifndef BASE_TERM_WIRE_HEADER_H
#define BASE_TERM_WIRE_HEADER_H

#include <string.h>

#include <mesh/node.h>
#include <mesh/term.h>

struct wire_header {
    uint64_t version; /* the protocol version; not checked here, since each decoder has its own rule */
    mesh_bytes op;
    mesh_reader map; /* a reader at the map, which is the tuple's fourth element */
};

/* Reads the header, or returns false if there is none. The bytes need not be validated: reads are bounds-checked. */
static inline bool wire_header_read(mesh_bytes bytes, struct wire_header *h)
{
    uint32_t arity;
    mesh_reader *r = &h->map;
    *h = (struct wire_header){.map = mesh_reader_of((mesh_term){.data = bytes.data, .len = bytes.len})};
    return mesh_read_tuple(r, &arity) == MESH_OK && arity == 4 && mesh_read_atom_named(r, "mesh") == MESH_OK &&
           mesh_read_uint(r, &h->version) == MESH_OK && mesh_read_atom(r, &h->op) == MESH_OK;
}

/* Whether these bytes are valid as the name of a capability or a module. */
static inline bool wire_is_name(mesh_bytes name)
{
    return name.len > 0 && name.len < MESH_NAME_SIZE && memchr(name.data, 0, name.len) == NULL;
}

#endif
