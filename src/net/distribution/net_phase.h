/* The phases of a link to another node. Two threads each own a part of a link (net_io.h), and neither acts on the
 * other's phases. The setters assert these tables at each transition.
 *
 * The link's worker has one phase for the link, and one for the traffic on its current connection:
 *
 *   phase         what holds                                                              next
 *   CREATED       Worker 0 has made the link, and its worker has not started it.          RUNNING
 *   RUNNING       net_find returns the link, and its outbox accepts messages.             CLOSING, ENDED
 *   CLOSING       The node is stopping. The outbox is closed, and is still written.       ENDED
 *   ENDED         Unwritten messages are dropped, and `down` is the last callback.        none
 *
 *   traffic       what holds                                                              next
 *   NONE          No connection is polled: the link is new, broken or ended.              AWAITS_ACK, FLOWING
 *   AWAITS_ACK    This node has dialled to resume the link. It writes no message until    FLOWING, NONE
 *                 the peer's first acknowledgement says where to continue.
 *   FLOWING       The connection is read and written.                                     OUTPUT_ENDED, NONE
 *   OUTPUT_ENDED  A closing link has reached its last batch, and is still read.           NONE
 *
 * Worker 0 learns of a break or an end a little later, and has its own phase:
 *
 *   resume_phase  what holds                                                              next
 *   CONNECTED     Worker 0 knows of no break in the connection that it assigned last.     BROKEN, UNLISTED
 *   BROKEN        The peer is being redialled. A failed attempt is repeated at once.      RETRIED, CONNECTED, UNLISTED
 *   RETRIED       That one repeat is used, and further attempts wait for the timer.       CONNECTED, UNLISTED
 *   UNLISTED      The link has ended, and has left net->links.                            none
 *
 * Other threads read no phase. They use the link's flags `up`, `end_requested` and `outbox_closed`. */
#ifndef NET_DISTRIBUTION_NET_PHASE_H
#define NET_DISTRIBUTION_NET_PHASE_H

struct net_link;

enum link_phase { LINK_CREATED, LINK_RUNNING, LINK_CLOSING, LINK_ENDED };
enum link_traffic { TRAFFIC_NONE, TRAFFIC_AWAITS_ACK, TRAFFIC_FLOWING, TRAFFIC_OUTPUT_ENDED };
enum link_resume_phase { RESUME_CONNECTED, RESUME_BROKEN, RESUME_RETRIED, RESUME_UNLISTED };

/* Call both on the link's worker. LINK_RUNNING publishes the link to net_find, and LINK_ENDED withdraws it.
 * TRAFFIC_NONE may be set again. */
void link_set_phase(struct net_link *link, enum link_phase phase);
void link_set_traffic(struct net_link *link, enum link_traffic traffic);

/* Call on worker 0. RESUME_CONNECTED may be set again, since the peer may notice a break first. */
void link_set_resume_phase(struct net_link *link, enum link_resume_phase phase);

#endif
