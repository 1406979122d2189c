/* Sequence numbers of posts (exactly-once casts), and marks: the rows that record the highest number that a process has
 * sent, or has received from each sender. */
#ifndef ACTOR_DURABLE_POSTS_POSTS_MARKS_H
#define ACTOR_DURABLE_POSTS_POSTS_MARKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct coroutine;
struct rows;

enum { POSTS_NUMBER_BYTES = 8, POSTS_KEY_BYTES = 2 * 256 + 4096 };

/* Encodes a process's identity as capability, NUL, module, NUL and id (4,096 bytes at most). Returns the length. */
size_t posts_key(char key[POSTS_KEY_BYTES], mesh_bytes capability, mesh_bytes module, mesh_bytes id);

/* Encodes the name of a reservation: NUL, the post's tag, and as much of the sender's posts_key as fits. */
mesh_bytes posts_reservation_name(char name[POSTS_KEY_BYTES], mesh_bytes sender, uint64_t tag);

/* Makes a tag or a nonce from a random number: not 0, and exact in the JSON of an export. */
static inline uint64_t posts_random_id(uint64_t random)
{
    return random % (UINT64_C(1) << 52) + 1;
}

/* Convert a post's number to its row name, written to `name`, and back. An invalid name gives 0. */
mesh_bytes posts_number_name(uint64_t number, uint8_t name[POSTS_NUMBER_BYTES]);
uint64_t posts_number_of(mesh_bytes name);

/* The highest number received from a sender. With an empty sender, the highest number sent. */
struct posts_mark {
    uint64_t number; /* 0: none */
    bool refused;    /* that post was refused, and will never be handled */
};

/* rows may be NULL. */
struct posts_mark posts_mark_of(const struct rows *rows, mesh_bytes sender);
/* Likewise for the process on c, from the store if the mark is not in memory. It evicts marks if there are many. Runs
 * in a step, and may suspend c. MESH_ENOMEM, MESH_ESYSTEM. */
int posts_load_mark(struct coroutine *c, mesh_bytes sender, struct posts_mark *mark);
/* Errors: MESH_ENOMEM. */
int posts_put_mark(struct rows *rows, mesh_bytes sender, struct posts_mark mark);

#endif
