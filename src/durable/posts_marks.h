/* Numbers of posts, and the rows in which both sides keep the highest: see posts.h. */
#ifndef DURABLE_POSTS_MARKS_H
#define DURABLE_POSTS_MARKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/module.h>

struct rows;

enum { POSTS_NUMBER_BYTES = 8, POSTS_KEY_BYTES = 2 * 256 + 4096 };

/* Writes what names a process among all: capability and module, each with a NUL behind it, and the id, which has at
 * most 4,096 bytes. Returns how much. */
size_t posts_key(char key[POSTS_KEY_BYTES], mesh_bytes capability, mesh_bytes module, mesh_bytes id);

/* The name of the row of a post, in `name`, and the number again: 0 for what is no such name. */
mesh_bytes posts_number_name(uint64_t number, uint8_t name[POSTS_NUMBER_BYTES]);
uint64_t posts_number_of(mesh_bytes name);

/* The highest number that came from a sender, or of the process's own posts (sender empty). */
struct posts_mark {
    uint64_t number; /* 0: none */
    bool refused;    /* that post was not handled, and never will be */
};

/* rows may be NULL. */
struct posts_mark posts_mark_of(const struct rows *rows, mesh_bytes sender);
/* MESH_ENOMEM. */
int posts_put_mark(struct rows *rows, mesh_bytes sender, struct posts_mark mark);

#endif
