/* Insets, by which a cast shares the long mesh_bytes that its sender's handler has received, instead of copying them.
 *
 * The cast's frame has its whole length, but those bytes are not written: they are its *inset*. The message keeps a
 * reference to the block that has them, in place of a reply. A typed C method reads them there, and may pass them on in
 * the same way. Anything else that reads the frame first fills the inset, which needs no memory and so cannot fail.
 * message_end_bare does that, since a message with an inset is bare. */
#ifndef ACTOR_RUNTIME_MESSAGE_INSET_H
#define ACTOR_RUNTIME_MESSAGE_INSET_H

#include <stddef.h>

#include <mesh/bytes.h>

struct block;
struct message;

/* The least size for an inset. Below it, the two atomic operations on the reference count cost as much as a copy. */
enum { INSET_MIN_BYTES = 4096 };

struct inset {
    size_t at;           /* the offset of the inset in the frame */
    mesh_bytes content;  /* the shared bytes, which are followed by a NUL */
    struct block *block; /* the block that contains `content` */
};

/* Returns the block whose bytes the running handler may share, or NULL if its message has no long one. */
struct block *inset_find_source(void);

/* Attaches an inset to a new bare cast whose body is a block. The cast takes a reference to the inset's block. */
void inset_attach(struct message *m, const struct inset *inset);

/* Fills the inset of m. The content stays valid too, since a running method may point to it. */
void inset_fill(struct message *m);

#endif
