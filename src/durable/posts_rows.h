/* Stored format of a post (posts.h). It is a row, named by its number, with the value
 *
 *     {Capability, Module, Id, Crashes, Payload, InitArg}
 *
 * A traced post has its mesh_trace as a seventh element. */
#ifndef DURABLE_POSTS_ROWS_H
#define DURABLE_POSTS_ROWS_H

#include <stdint.h>

#include <mesh/term.h>
#include <mesh/trace.h>

struct rows;
struct store_row;

/* The views point into the row. */
struct posts_view {
    mesh_bytes capability, module, id;
    uint32_t crashes;
    mesh_term payload, init_arg; /* init_arg: nil if there is none */
    const mesh_trace *trace;     /* NULL: none */
};

/* Errors: those of mesh_match. */
int posts_read(const struct store_row *row, struct posts_view *v);

/* Inserts or replaces the row of a post. Errors: MESH_ENOMEM, and those of mesh_build. */
int posts_write(struct rows *rows, uint64_t number, const struct posts_view *v);

#endif
