/* Posts: casts between durable processes that arrive exactly once.
 *
 * The sender keeps each post in a row, saved with the step that gave it out, and sends it until the receiver has saved
 * what it did with it. The receiver keeps for each sender the highest number that it has had, saved with the step that
 * handled that post. Three rules make this hold while nodes believe to own what they do not, answers get lost, and old
 * copies arrive late:
 *
 * - Numbers of a sender never start again, also after mesh_forget: the last one is in a row that stays.
 * - To one receiver posts go in order, the next one after the one before has been answered. So a number up to the
 *   highest says that a post has been had, and not that it was overtaken.
 * - A post that the receiver does not want (it crashes again and again) is taken back by asking it for that: the
 *   receiver notes that it was refused, for good. What comes behind waits until the sender has saved that it has it
 *   back, since a later number would hide the refusal.
 *
 * The posts of a process are sent by that process, between its handlers: by messages that it sends itself
 * (MESSAGE_POSTS). If it has ended meanwhile, the agenda starts it again (agenda.h). All functions but posts_free are
 * called by whoever has the run right. */
#ifndef DURABLE_POSTS_H
#define DURABLE_POSTS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "durable/gate.h"

struct actor;
struct coroutine;
struct message;
struct posts;
struct runtime;
struct worker;

enum {
    POSTS_CRASHES = 8,  /* so often a post may crash its receiver */
    POSTS_MAX = 100000, /* of one process that are under way */
};

/* A process knows the last numbers of so many senders, and of those that are not saved yet; the others are in the
 * store. Tests have it low. */
extern uint32_t posts_marks_kept;

/* mesh_post, with checked arguments, in a handler of the durable process on c. MESH_ELIMIT, MESH_ENOMEM. */
int posts_add(struct coroutine *c, const mesh_request *request);

/* A step ends: when it is saved, its posts may leave. Before gate_save. */
void posts_end_step(struct coroutine *c);

/* The process has been loaded: sends what its rows say. */
void posts_resume(struct worker *w, struct coroutine *c);

/* Handles a MESSAGE_POSTS. m is consumed. False: the process is gone. */
bool posts_go_on(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* Handles a post that has come. m is consumed. False: the process is gone. */
bool posts_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* Whether an answer to a post is awaited. posts may be NULL, as below. */
bool posts_are_sent(const struct posts *posts);

void posts_free(struct posts *posts);

#endif
