/* Packs: the small casts and infos of a long mailbox, stored one after another in a single message.
 *
 * A whole message takes 512 bytes, so a burst would spend most of its time on page faults and cache misses. A pack is a
 * message of the kind MESSAGE_PACK. Its first two cache lines hold the fields that its *entries* share, and the rest
 * holds their terms, each after a byte with its length. An entry becomes a whole message when it leaves the mailbox.
 *
 * Senders append to the newest message of an inbox, under the stripe lock, while ACTOR_HAS_OPEN_PACK says that it is a
 * pack. The owner takes and releases that lock once before it reads a pack, to wait for such a sender. */
#ifndef ACTOR_RUNTIME_MESSAGE_PACK_H
#define ACTOR_RUNTIME_MESSAGE_PACK_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct actor;
struct message;
struct worker;

enum { PACK_MIN_QUEUED = 4 }; /* in a shorter mailbox, separate messages are faster than a pack */

/* Like actor_push, but may store m as an entry of a pack, and then frees it. w: the running worker or NULL. */
bool pack_push(struct worker *w, struct actor *a, struct message *m);

/* The two halves of pack_push, for cast.c. pack_append_body takes an enum message_kind, and the receiver's number if it
 * is addressed by pid, or else 0. It returns false if the inbox has no suitable pack with room. pack_begin turns m into
 * a pack whose only entry is m's term, and returns it. */
bool pack_append_body(struct actor *a, unsigned kind, uint64_t number, mesh_bytes term);
struct message *pack_begin(struct message *m);

/* Returns the next entry of the pack at the front of a->pending as a whole message, and dequeues the pack after its
 * last one. Without memory it counts a drop and returns NULL. Owner only, with no lock held. */
struct message *pack_take(struct worker *w, struct actor *a);

/* Returns the term of the entry at *offset, and advances *offset. The first offset is pack->pack.taken. */
mesh_term pack_read(const struct message *pack, uint16_t *offset);

#endif
