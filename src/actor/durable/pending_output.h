/* The casts and signals that wait for the save of their step (step.h).
 *
 * The process's handler calls these functions, in a step. It may be an overrunning handler. */
#ifndef ACTOR_DURABLE_PENDING_OUTPUT_H
#define ACTOR_DURABLE_PENDING_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/call.h>
#include <mesh/term.h>
#include <mesh/trace.h>

#include "actor/durable/gate.h"
#include "base/util/hash_table.h"

struct call_server;
struct cast_outbox_item;
struct class;
struct coroutine;
struct dispatch;
struct route;
struct runtime;
struct signal;
struct step;
struct step_mark;
struct worker;

/* A cast, signal or publication that waits for the save of its step. The struct is at the start of a block from
 * malloc. */
struct pending_message {
    struct pending_output output; /* must be the first member */
    /* Sends the message. w is the running worker, or NULL. */
    void (*send)(struct runtime *rt, struct worker *w, struct pending_message *m);
    /* For a publication, returns whether it reaches the local process with this number. NULL for any other message. */
    bool (*reaches)(const struct pending_message *m, uint64_t number);
    struct hash_node address;                 /* the hash in this node identifies the receiver or the topic */
    struct pending_message *next_publication; /* the link in the list step_unsent.publications */
    struct cast_outbox_item *saved;           /* the outbox item of a saved cast (posts/saved_casts.h), or NULL */
    uint32_t number;                          /* the message's position in its step, from 0 */
    bool is_of_handler;                       /* the handler has sent the message, and not init, restore or terminate */
    bool is_sent;                             /* output_send_early has sent the message ahead of the save */
};

/* Returns MESH_ELIMIT if the step's output has reached step_rows_max_bytes, so that it may send nothing more. */
int output_check_room(const struct step *s);

/* Adds m, whose `send` and `reaches` are set, to the step, and takes ownership of it. */
void output_hold_publication(struct step *s, struct pending_message *m, mesh_bytes topic, size_t bytes);

/* Whether the step has an unsent message. */
bool output_is_held(const struct step *s);

/* Empties s->unsent, once the step's output is saved or discarded. */
void output_clear(struct step *s);

/* Implements mesh_cast. w: the running worker or NULL. Errors: those of runtime_class, MESH_ELIMIT, MESH_ENOMEM, and
 * in a plain module MESH_EBUSY. */
int output_cast(struct runtime *rt, struct worker *w, struct coroutine *c, const mesh_request *request);

/* Whether a typed step that changes saved data also saves its casts to this class as rows. It does not if the receiver
 * is known not to be durable: the row would be deleted before the cast is sent, and so could not protect it. */
bool output_saves_with_change(const struct class *class);

/* Decides whether a cast may be sent without being saved. Returns false if its link is full, or its receiver is so far
 * behind that the cast might be lost. */
bool output_has_room_for(struct runtime *rt, struct worker *w, const mesh_request *cast);

/* Turns casts of a typed step into rows (posts/saved_casts.h). A cast is saved if the step `changes` saved data and
 * output_saves_with_change applies, if earlier saved casts to its receiver are pending, or if its receiver has no room.
 * Errors: MESH_ELIMIT, MESH_ENOMEM. */
int output_save_casts(struct step *s, bool changes);

/* Sends a cast that was accepted earlier, and counts a failure as a loss. */
void output_send_request(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace);

/* Hashes the address of a process. */
uint64_t output_address_of_id(mesh_bytes capability, mesh_bytes module, mesh_bytes id);
uint64_t output_address_of_request(const mesh_request *to);

/* Delays a call, within its timeout, until the saved casts for its receiver have arrived: see saved_casts_await. */
int output_await_casts(struct gate *g, struct worker *w, struct coroutine *c, const struct dispatch *call,
                       uint32_t tolerated);

/* Implements state_ops.hold_call. */
bool output_hold_call(struct coroutine *c, const struct route *r);

/* Implements a cast to a server. Errors: MESH_ELIMIT, MESH_ENOMEM. */
int output_server_cast(struct coroutine *c, const struct call_server *to);

/* Implements mesh_send and mesh_exit, to a local or remote pid. Errors: MESH_ELIMIT, MESH_ENOMEM. */
int output_signal(struct coroutine *c, const mesh_pid *pid, const struct signal *signal);

/* Whether a finished step may have unsent output for the receiver of a call, which must then wait for it. */
bool output_may_precede(const struct gate *g, const struct dispatch *call);

/* Sends the messages that init and restore have left in the step. They do not depend on the handler's changes, so they
 * need not wait for its save, unless they follow saved casts. The worker is entered. */
void output_send_early(struct step *s);

/* Implements state_ops.admit_call, also for a blocking function. In a typed module, a message of init or restore for
 * the callee is sent first. */
int output_admit_call(struct worker *w, struct coroutine *c, const struct dispatch *call);

/* These implement state_ops.mark_output and state_ops.admit_task_call. The latter runs in the task that makes the
 * call. */
void output_mark(const struct step *s, struct step_mark *mark);
int output_admit_task_call(struct worker *w, struct coroutine *c, struct step_mark *mark, const struct dispatch *call);

#endif
