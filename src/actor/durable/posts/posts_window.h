/* The window of posts: how many *followers* a sender may have in flight behind the head of a receiver's queue.
 *
 * A follower names its predecessor, and the receiver skips it unless that is the last post it has handled. So the
 * window decides only speed, never correctness. It opens when the receiver acknowledges a post with :more, which
 * earlier releases never do, and grows with each such acknowledgement. A skipped follower halves it, and a failure of
 * the head closes it. That keeps the skipped copies proportional to the handled posts.
 *
 * Windows are measured in *weight*: one for each post, and one more for each 8 KiB of it. A queue, a process and the
 * node each have a limit. At a limit nothing is refused: a post is sent later, at the latest as the head.
 *
 * The functions need ownership of the sender. */
#ifndef ACTOR_DURABLE_POSTS_POSTS_WINDOW_H
#define ACTOR_DURABLE_POSTS_POSTS_WINDOW_H

#include <stdbool.h>
#include <stddef.h>

struct gate;
struct posts;
struct posts_item;
struct posts_queue;

enum { POSTS_WINDOW_MAX = 256 };

/* Returns the post that could be sent as the queue's next follower, or NULL. Its predecessor is queue->newest_sent. */
struct posts_item *posts_window_next(const struct posts *p, const struct posts_queue *queue);

/* Counts that post as in flight, if a row of so many bytes fits. */
bool posts_window_enter(const struct gate *g, struct posts_item *item, size_t bytes);

/* Ends the flight of a post, if it is a follower. */
void posts_window_leave(struct posts *p, struct posts_item *item);

/* The head of the queue, of so many bytes, was acknowledged with :more. */
void posts_window_widen(const struct gate *g, struct posts_queue *queue, size_t bytes);

/* A post was not handled, so those behind it will be skipped. No further one is sent until a head is. */
void posts_window_interrupt(struct posts_queue *queue);

#endif
