/* Start and end of an activation of a process, and the notification of its callers, monitors and links.
 *
 * Unless noted, these run inside the runtime on c, the coroutine of the process a. Read c->worker again afterwards. */
#ifndef ACTOR_RUNTIME_PROCESS_PROCESS_ACTIVATION_H
#define ACTOR_RUNTIME_PROCESS_PROCESS_ACTIVATION_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/log.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/process/discard.h"
#include "actor/runtime/process/ending.h"
#include "actor/runtime/process/fate.h"

struct actor;
struct class;
struct coroutine;
struct runtime;
struct wait_group;
struct worker;

/* A callback that the worker runs if an ending process is still suspended at at_ns or later. It must not block. */
struct process_alarm {
    uint64_t at_ns; /* 0 once the alarm has fired or is cancelled */
    void (*fire)(struct process_alarm *alarm);
};

/* How a process ends. */
struct process_ending {
    enum ending_cause cause;
    mesh_term reason;   /* the exit reason, which terminate, monitors and links get */
    bool started;       /* init or restore has succeeded, so terminate must run */
    bool keeps_queue;   /* for ENDING_FAILED_START: the queued messages wait for the next activation */
    bool has_caught_up; /* for ENDING_MOVE: any info in the mailbox has arrived after the process began to end */
    int refusal;        /* for ENDING_REFUSED_START: the error with which the queued messages fail */
    /* Called after monitors and links are notified, and before the actor leaves the id table. May be NULL. */
    void (*before_removal)(const struct process_ending *e);
    struct wait_group *group;    /* if a move ends the process: the group that waits for this end; or NULL */
    struct message *failed;      /* the message that failed, which is refused too; or NULL */
    struct process_alarm *alarm; /* fires if process_end is still suspended at alarm->at_ns; or NULL */
};

/* Runs init or restore for the activation's first message m, unless m is a MESSAGE_FORGET. snapshot, if not NULL,
 * replaces the saved state. Returns MESH_EINIT if the module failed, MESH_EEXISTS if m is an outdated MESSAGE_WAKE, or
 * another error if the process may not start here now. After an error, call process_fail_start. */
int process_start(struct coroutine *c, struct actor *a, struct message *m, const mesh_term *snapshot);

/* Runs the module's init for the first message m, and returns its result. This is a part of process_start. */
int process_run_init(struct coroutine *c, struct actor *a, const struct message *m);

enum replacement { REPLACE_RELOAD, REPLACE_UNDO, REPLACE_MERGE };

/* Empties the mailbox into a list, oldest first. Owner only. */
struct message *process_take_mailbox(struct actor *a);

/* Ends the activation. Callers are notified last, so that their next request finds the next activation. */
enum fate process_end(struct coroutine *c, const struct process_ending *e);

/* The part of process_end that runs `terminate`, if the module has started. is_saved: the result of state_ops.flush. */
void process_terminate(struct coroutine *c, bool is_saved);

/* Ends an idle process by passivation. The caller has already saved its state. */
enum fate process_end_passivated(struct coroutine *c);

/* Handles and consumes the MESSAGE_FORGET m: deletes the saved state, and ends the process. */
enum fate process_end_forgotten(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* Ends the process because the handler of m has returned the error rc. Consumes m, which may be NULL. */
enum fate process_crash(struct coroutine *c, struct message *m, int rc);

/* Ends the process after process_start has returned the error rc, and fails or forwards m and the queued messages. */
enum fate process_fail_start(struct coroutine *c, struct message *m, int rc);

/* These report a crash or a failed start, and take ownership of m. The caller passes the result to process_end. */
struct process_ending process_note_crash(struct coroutine *c, struct message *m, int rc, uint8_t space[MESSAGE_INLINE]);
struct process_ending process_note_failed_start(struct coroutine *c, struct message *m, int rc,
                                                uint8_t space[MESSAGE_INLINE]);

/* Logs that a move, stop or exit has interrupted a durable step with the error rc. Returns how the process ends. */
struct process_ending process_note_interruption(struct coroutine *c, int rc, uint8_t space[MESSAGE_INLINE]);

/* Traces a failure with this error, and adds its reason to the crash groups. */
void process_note_reason(struct coroutine *c, int error, mesh_term reason);

/* Logs and traces a crash. It counts towards the restart back-off, unless that would refuse messages that wait for the
 * next activation. */
void process_report_crash(struct coroutine *c, const struct process_ending *e);

/* Puts a signal at the front of an ending process's mailbox, so that the process restarts. body must be static. Returns
 * false if there is no memory. */
bool process_wake_next(struct coroutine *c, enum message_kind kind, mesh_term body);

/* Consumes a message without handling it, and notifies its sender if possible. w: the running worker or NULL. */
void process_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m, int error,
                    mesh_term reason);

/* Like process_refuse, but the caller gives the cause under which a discarded cast or info is counted. */
void process_refuse_for(enum discard_cause cause, struct worker *w, const struct class *class, struct message *m,
                        int error, mesh_term reason);

/* Counts m, or the reply to it, as discarded. Logs a cast unless error is MESH_OK. Does not consume m. */
void process_discard(struct worker *w, const struct class *class, const struct message *m, enum discard_cause cause,
                     int error);

/* Notifies the callers, monitors and links of a process that got a fatal signal. Runs on a plain thread. */
void process_lost(struct runtime *rt, struct actor *a, mesh_term reason);

/* ---- Reasons ---- */

/* Encodes an atom into space. text has at most MESSAGE_INLINE - 2 bytes. */
mesh_term process_atom_term(const char *text, uint8_t space[MESSAGE_INLINE]);

/* Returns the reason that the handler gave, or else the name of the error rc. */
mesh_term process_reason_of(struct coroutine *c, int rc, uint8_t space[MESSAGE_INLINE]);

/* Replaces the process's exit reason with a copy of `reason`. Fails with MESH_ENOMEM. */
int process_set_reason(mesh_process *self, mesh_term reason);

/* Sets the reason for the failure of the running callback, and returns MESH_ECRASHED for it to return. Unlike
 * mesh_crash, it asks for no crash. `snapshot` may call it too, unless the process is already ending. User code. */
int process_fail_with(mesh_process *self, mesh_term reason);

/* Sets the reason for the failure of a stage such as "restore", unless the module has given one: {stage, error name},
 * or {stage, {error name, detail}} if detail is not NULL. Without memory, the reason stays the error's name. */
void process_blame(mesh_process *self, const char *stage, int error, const char *detail);

/* Logs text, a string literal, with the names and the id of a process, and a reason. Rate-limited. */
void process_log(struct runtime *rt, mesh_log_level level, const char *text, struct actor *a, mesh_term reason);

#endif
