/* Start and end of an activation of a process, and the notification of its callers, monitors and links.
 *
 * Unless noted, these run inside the runtime on c, the coroutine of the process a. Reload c->worker afterwards. */
#ifndef ACTOR_RUNTIME_PROCESS_PROCESS_ACTIVATION_H
#define ACTOR_RUNTIME_PROCESS_PROCESS_ACTIVATION_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/log.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/process/discard.h"
#include "actor/runtime/process/ending.h"
#include "actor/runtime/process/fate.h"

struct actor;
struct class;
struct coroutine;
struct module_version;
struct runtime;
struct wait_group;
struct worker;

/* A callback for the worker of an ending process, if the process is suspended at or after at_ns. It must not block. */
struct process_alarm {
    uint64_t at_ns; /* 0: it has fired, or is cancelled */
    void (*fire)(struct process_alarm *alarm);
};

/* How a process ends. */
struct process_ending {
    enum ending_cause cause;
    mesh_term reason; /* for terminate, monitors, links */
    bool started;     /* init or restore has succeeded, so terminate must run */
    int refusal;      /* ENDING_REFUSED_START: the error for the queued messages, in place of the table's */
    /* Called after monitors and links are notified, and before the actor leaves the id table. May be NULL. */
    void (*before_removal)(const struct process_ending *e);
    struct wait_group *group;    /* the wait group of a release, which counts the process as pending; or NULL */
    struct message *failed;      /* the message that failed, which is refused too; or NULL */
    struct process_alarm *alarm; /* fires if the ending is still suspended at its time; or NULL */
};

/* Runs init or restore for the activation's first message m, unless it is a MESSAGE_FORGET. MESH_EINIT: the module
 * failed. MESH_EEXISTS: m is an outdated MESSAGE_WAKE. Other errors: the process may not start here now. After an
 * error, call process_fail_start. snapshot: replaces the saved state, or is NULL. */
int process_start(struct coroutine *c, struct actor *a, struct message *m, const mesh_term *snapshot);

/* The part of process_start that runs init. Returns its result. */
int process_run_init(struct coroutine *c, struct actor *a, const struct message *m);

enum replacement { REPLACE_RELOAD, REPLACE_UNDO, REPLACE_MERGE };

/* Terminates the state of a running process, and gives it one that restore makes from the snapshot. It keeps its pid,
 * relations, names and timers. v: the version to which a reload switches; otherwise NULL. After an error, a reload has
 * left the old state in place, and in the other cases the activation must end. */
int process_replace_state(struct coroutine *c, mesh_term snapshot, enum replacement why, struct module_version *v);

/* Empties the mailbox into a list, oldest first. Owner only. */
struct message *process_take_mailbox(struct actor *a);

/* Ends the activation. Callers are notified last, so that their next request finds the next activation. */
enum fate process_end(struct coroutine *c, const struct process_ending *e);

/* Calls process_end for an idle process whose state is saved. */
enum fate process_end_passivated(struct coroutine *c);

/* Deletes the saved state and calls process_end, for the MESSAGE_FORGET m, which is consumed. */
enum fate process_end_forgotten(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* Calls process_end after the handler of m has returned the error rc. Consumes m, which may be NULL. */
enum fate process_crash(struct coroutine *c, struct message *m, int rc);

/* Calls process_end after a failed start. m and the queued messages fail with rc. */
enum fate process_fail_start(struct coroutine *c, struct message *m, int rc);

/* The first halves of process_crash and process_fail_start: they report the failure, and return an ending with m. */
struct process_ending process_note_crash(struct coroutine *c, struct message *m, int rc, uint8_t space[MESSAGE_INLINE]);
struct process_ending process_note_failed_start(struct coroutine *c, struct message *m, int rc,
                                                uint8_t space[MESSAGE_INLINE]);

/* Returns the ending of a durable step whose callback has returned rc, for an error that ending_excuses. */
struct process_ending process_note_interruption(struct coroutine *c, int rc, uint8_t space[MESSAGE_INLINE]);

/* Logs and traces a crash. If it fails the queued calls, it also counts towards the back-off. */
void process_report_crash(struct coroutine *c, const struct process_ending *e);

/* Queues a signal first in an ending process's mailbox, so that it restarts. body must be static. False: no memory. */
bool process_wake_next(struct coroutine *c, enum message_kind kind, mesh_term body);

/* Consumes a message without handling it, and notifies its sender if possible. w: the running worker or NULL. */
void process_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m, int error,
                    mesh_term reason);

/* Like process_refuse, with an explicit cause for when the error does not tell why a cast or an info is discarded. */
void process_refuse_for(enum discard_cause cause, struct worker *w, const struct class *class, struct message *m,
                        int error, mesh_term reason);

/* Counts m, or the reply to it, as discarded. Logs a cast unless error is MESH_OK. Does not consume m. */
void process_discard(struct worker *w, const struct class *class, const struct message *m, enum discard_cause cause,
                     int error);

/* Notifies the waiting callers, monitors and links of a process that got a fatal signal. Plain thread. */
void process_lost(struct runtime *rt, struct actor *a, mesh_term reason);

/* ---- Reasons ---- */

/* Encodes an atom into space. text has at most MESSAGE_INLINE - 2 bytes. */
mesh_term process_atom_term(const char *text, uint8_t space[MESSAGE_INLINE]);

/* Returns the reason that the handler gave, or else the name of the error rc. */
mesh_term process_reason_of(struct coroutine *c, int rc, uint8_t space[MESSAGE_INLINE]);

/* Replaces the process's exit reason with a copy of `reason`. Fails with MESH_ENOMEM. */
int process_set_reason(mesh_process *self, mesh_term reason);

/* Sets the reason for the failure of a stage such as "restore", unless the module has given one: {stage, error name},
 * or {stage, {error name, detail}} if detail is not NULL. Without memory, the reason stays the error's name. */
void process_blame(mesh_process *self, const char *stage, int error, const char *detail);

/* Logs text, a string literal, with the names and the id of a process, and a reason. Rate-limited. */
void process_log(struct runtime *rt, mesh_log_level level, const char *text, struct actor *a, mesh_term reason);

#endif
