/* A peer's numbers for the types of this program, with which typed arguments and results (base/term/frame/frame.h)
 * cross a link as they are.
 *
 * A node that has a typed message for a peer sends its term, and asks for the type: it names the signature and its own
 * number. A peer that has the type notes that number, and answers with its own. From then on, each side writes the
 * receiver's number into its frames. This has four consequences:
 *
 * - A number is used only after its owner has announced it, and stays valid while that program runs. So it does not
 *   matter in which order messages arrive, or whether one is refused, or resent on a new connection.
 * - The receiver delivers the bytes unchanged, once it has checked them against its own type.
 * - A peer's signature is only looked up. A peer adds no type, and can make a node keep one table of a fixed size.
 * - The table belongs to the link, so a new link starts without numbers. A request that is parked, recalled or
 *   forwarded is a term again, and carries no number to another link.
 *
 * A peer that lacks the type does not answer. It is asked again now and then, since it may register the module later.
 */
#ifndef NODE_CORE_CALLS_PEER_TYPES_H
#define NODE_CORE_CALLS_PEER_TYPES_H

#include <stdint.h>

#include <mesh/term.h>

struct node_link;

/* A peer is asked for a type again after this many messages of the type have gone as terms. It is a power of two. */
enum { PEER_TYPES_ASK_EVERY = 1024 };

/* Returns the head with which a frame is sent to the peer. Returns 0 if the frame must be sent as a term, because the
 * peer's number for the type is unknown, or the peer may find the term too large. Takes no lock, and constant time. Any
 * thread. */
uint32_t peer_types_head(const struct node_link *link, mesh_term frame);

/* Notes that a message of a type goes as a term, and asks the peer for that type if it is time to. The link must have
 * full compact frames. Any thread, without a lock. */
void peer_types_ask(struct node_link *link, uint32_t number);

/* Handles a peer's message if it announces a type. Returns the errors of type_message_read, such as MESH_ENOMATCH. */
int peer_types_receive(struct node_link *link, mesh_bytes bytes);

#endif
