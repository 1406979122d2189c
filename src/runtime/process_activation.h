/* How a life of a process begins and ends, and who is told.
 *
 * Unless something else is said: called in the runtime, on c, the coroutine that runs the process a; w is its worker,
 * and may be another one afterwards (c->worker). */
#ifndef RUNTIME_PROCESS_ACTIVATION_H
#define RUNTIME_PROCESS_ACTIVATION_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/log.h>

#include "runtime/message.h"
#include "runtime/stats.h"

struct actor;
struct class;
struct coroutine;
struct runtime;
struct worker;

/* How a process ends. */
struct process_ending {
    int error;            /* what waiting calls get; MESH_OK: they wait for the next life */
    enum counter counter; /* where it is counted */
    mesh_term reason;     /* for terminate, monitors, links */
    bool started;         /* terminate runs only then */
    bool save;            /* take a snapshot */
    /* Called after monitors and links are notified, and before the actor leaves the id table. May be NULL. */
    void (*before_removal)(const struct process_ending *e);
    struct message *failed; /* the message that did not succeed, to be refused too, or NULL */
};

/* Runs init or restore for m, the first message of a life; neither for a MESSAGE_FORGET. MESH_EINIT: the module could
 * not; other errors: it may not start here now. Then process_fail_start is next. */
int process_start(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a, struct message *m);

/* Ends the life. True: the actor is gone; false: a new life waits to begin.
 *
 * Callers are told after the life has ended: what they send next must find the next one. */
bool process_end(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a,
                 const struct process_ending *e);

/* The same for m, a MESSAGE_FORGET, which is consumed: with the process goes what is kept of it. */
bool process_end_forgotten(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* The same for one whose handler of m has returned the error rc; m may be NULL, and is consumed. */
bool process_crash(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a, struct message *m,
                   int rc);

/* The same for one that did not start: m and what waits behind it learn why. */
bool process_fail_start(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a, struct message *m,
                        int rc);

/* A message that will not be handled: whoever can be told is. m is consumed. w: the running worker or NULL. */
void process_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m, int error,
                    mesh_term reason);

/* The handler on c has crashed its thread and will never return: tells everybody who waits for its process. No thread
 * runs c any more. */
void process_lost(struct runtime *rt, struct coroutine *c, mesh_term reason);

/* ---- Reasons ---- */

/* An atom as a term in space. text: at most MESSAGE_INLINE - 2 bytes. */
mesh_term process_atom_term(const char *text, uint8_t space[MESSAGE_INLINE]);

/* The reason that the handler gave, or one made from the error it returned. */
mesh_term process_reason_of(struct coroutine *c, int rc, uint8_t space[MESSAGE_INLINE]);

/* Logs text with the names and the id of a process, and a reason. */
void process_log(struct runtime *rt, mesh_log_level level, const char *text, struct actor *a, mesh_term reason);

#endif
