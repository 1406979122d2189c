/* Stored format of posts (posts.h) and their marks. A post is a row, named by its number, with the value
 *
 *     {Capability, Module, Id, Crashes, Payload, InitArg}
 *
 * A traced post has its mesh_trace as a seventh element. A reserved post has the form
 *
 *     {Capability, Module, Id, Crashes, Payload, InitArg, Tag, Nonce, Returned}
 *
 * with the trace as a tenth element. Its number is above POSTS_RESERVED. That orders it among the pending posts, but
 * only the tag identifies it. The posts that follow it have such numbers too.
 *
 * A saved cast (saved_casts.h) is a row of the same part, with a number above POSTS_CASTS and the value
 *
 *     {Stream, Capability, Module, Id, Payload, InitArg}
 *
 * with the trace as a seventh element. A node of 0.6 cannot read that, and so leaves the row alone. The seal of a
 * stream has the same form, the Payload :sealed, and a number up to POSTS_SEALS, which no cast has. */
#ifndef ACTOR_DURABLE_POSTS_POSTS_ROWS_H
#define ACTOR_DURABLE_POSTS_POSTS_ROWS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/call.h>
#include <mesh/term.h>
#include <mesh/trace.h>

struct coroutine;
struct rows;
struct store_row;

#define POSTS_RESERVED (UINT64_C(1) << 52)

/* Returns a lower bound for the numbers of the reserved posts that are made at this Unix time. */
static inline uint64_t posts_reserved_number_at(uint64_t wall_ms)
{
    return POSTS_RESERVED + wall_ms * 1000;
}

#define POSTS_CASTS (UINT64_C(1) << 51)
#define POSTS_SEALS (POSTS_CASTS + (UINT64_C(1) << 32))

/* Returns the same bound for saved casts, whose numbers stay below POSTS_RESERVED. */
static inline uint64_t posts_cast_number_at(uint64_t wall_ms)
{
    return POSTS_CASTS + wall_ms * 8 > POSTS_SEALS ? POSTS_CASTS + wall_ms * 8 : POSTS_SEALS;
}

static inline bool posts_is_cast_number(uint64_t number)
{
    return number > POSTS_CASTS && number <= POSTS_RESERVED;
}

static inline bool posts_is_seal_number(uint64_t number)
{
    return number > POSTS_CASTS && number <= POSTS_SEALS;
}

/* A decoded post or saved cast. The views point into its row. */
struct posts_view {
    mesh_bytes capability, module, id;
    uint32_t crashes;
    mesh_term payload, init_arg; /* init_arg is nil if there is none */
    const mesh_trace *trace;     /* NULL if the post is not traced */
    uint64_t tag;                /* identifies the post's reservation; 0 if the post is not reserved */
    uint64_t nonce;              /* the nonce of that reservation; 0 until it is known */
    uint8_t returned;            /* an enum letter_return; if set, the reservation is being released */
    uint64_t stream;             /* the tag of a saved cast's stream; 0 for a post */
};

/* Returns the view of a new post or saved cast, which points into the request. */
struct posts_view posts_view_of(const mesh_request *request, const mesh_trace *trace);

/* The phase of a post at its sender. A post that is not reserved has only the second phase. */
enum posts_phase { POSTS_RESERVING, POSTS_DELIVERING, POSTS_RELEASING };

static inline enum posts_phase posts_phase_of(const struct posts_view *v)
{
    return v->returned != 0 ? POSTS_RELEASING : v->tag != 0 && v->nonce == 0 ? POSTS_RESERVING : POSTS_DELIVERING;
}

/* Decodes the row of a post or saved cast. Errors: those of mesh_match. */
int posts_read(const struct store_row *row, struct posts_view *v);

/* Inserts or replaces the row of a post. Errors: MESH_ENOMEM, and those of mesh_build. */
int posts_write(struct rows *rows, uint64_t number, const struct posts_view *v);

/* ---- Sequence numbers and marks ----
 *
 * Marks are the rows that record the highest number that a process has sent, or has received from each sender. */

enum { POSTS_NUMBER_BYTES = 8, POSTS_KEY_BYTES = 2 * 256 + 4096 };

/* Encodes a process's identity as capability, NUL, module, NUL and id (4,096 bytes at most). Returns the length. */
size_t posts_key(char key[POSTS_KEY_BYTES], mesh_bytes capability, mesh_bytes module, mesh_bytes id);

/* Encodes the name of a reservation: NUL, the post's tag, and as much of the sender's posts_key as fits. */
mesh_bytes posts_reservation_name(char name[POSTS_KEY_BYTES], mesh_bytes sender, uint64_t tag);

/* Encodes the id under which a stream of saved casts appears as a sender. It has the stream's tag, the module, NUL, and
 * as much of the process's id as fits. Such a sender's own module name is empty. */
mesh_bytes posts_stream_name(char name[MESH_ID_MAX], uint64_t tag, mesh_bytes module, mesh_bytes id);

/* Decodes the posts_key of a stream that appears as a sender; *id points into the key. Returns false if the key is no
 * stream of this capability and module, or if the id may be truncated. */
bool posts_read_stream_key(mesh_bytes key, mesh_bytes capability, mesh_bytes module, uint64_t *tag, mesh_bytes *id);

/* Makes a tag or a nonce from a random number. The result is not 0, and is small enough to be exact in the JSON of an
 * export. */
static inline uint64_t posts_random_id(uint64_t random)
{
    return random % (UINT64_C(1) << 52) + 1;
}

/* Convert a post's number to its row name, written to `name`, and back. An invalid name gives 0. */
mesh_bytes posts_number_name(uint64_t number, uint8_t name[POSTS_NUMBER_BYTES]);
uint64_t posts_number_of(mesh_bytes name);

/* The highest number received from a sender. With an empty sender, the highest number sent. */
struct posts_mark {
    uint64_t number; /* 0 if there is no mark */
    bool refused;    /* that post was refused, and will never be handled */
};

/* Returns a sender's mark if it is in memory, and otherwise an empty one. rows may be NULL. */
struct posts_mark posts_mark_of(const struct rows *rows, mesh_bytes sender);
/* Like posts_mark_of for the process on c, but loads the mark from the store if it is not in memory. It evicts marks if
 * there are many. Runs in a step, and may suspend c. Errors: MESH_ENOMEM, MESH_ESYSTEM. */
int posts_load_mark(struct coroutine *c, mesh_bytes sender, struct posts_mark *mark);
/* Writes a sender's mark. Errors: MESH_ENOMEM. */
int posts_put_mark(struct rows *rows, mesh_bytes sender, struct posts_mark mark);

#endif
