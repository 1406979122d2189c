/* Sends one copy of a post, and turns its outcome into a MESSAGE_POSTS for the sender. */
#ifndef ACTOR_DURABLE_POSTS_POSTS_SEND_H
#define ACTOR_DURABLE_POSTS_POSTS_SEND_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct posts_view;
struct worker;

struct posts_copy {
    uint64_t number;
    uint64_t predecessor; /* 0 unless it is a follower */
    bool is_first;        /* tells the receiver that no earlier copy can have reached a handler */
};

/* Needs ownership of the sender a. After MESH_OK exactly one event follows, and after an error none. */
int posts_send_copy(struct worker *w, struct actor *a, struct posts_copy copy, const struct posts_view *v);

/* Returns the event (posts.h) for a copy that has failed with this error. */
uint64_t posts_failure_event(struct posts_copy copy, int error);

/* Whether the event says that the receiver is absent or overloaded. The copy has then reached no handler, and the posts
 * of other senders would fail too. */
bool posts_is_not_taken(uint64_t event);

#endif
