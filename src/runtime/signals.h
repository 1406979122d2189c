/* Signals between processes: infos, exits, monitors, links. */
#ifndef RUNTIME_SIGNALS_H
#define RUNTIME_SIGNALS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/process.h>

#include "runtime/message.h"

struct block;
struct runtime;
struct worker;

struct signal {
    enum message_kind kind;
    uint64_t from; /* the process it is about, or 0 */
    uint64_t ref;
    bool by_link;
    struct block *who; /* of DOWN and EXIT: the pid that it is about, if from does not tell; or NULL. The caller's */
    void *context;     /* a struct wait_group, of the kinds that ask a process to end; of a call: given to done */
    mesh_term term;
    const mesh_trace *trace; /* of a call or a cast; or NULL */
};

/* Sends a signal from inside the runtime (w: the running worker or NULL), or from user code. Everything is copied.
 * MESH_ENOPROCESS, MESH_ENOMEM; of a MESSAGE_CAST or MESSAGE_INFO also MESH_EBUSY. */
int signal_push(struct runtime *rt, struct worker *w, uint64_t to, const struct signal *signal);
int signal_send(struct runtime *rt, uint64_t to, const struct signal *signal);

/* The first to a process of any node, for signals that nothing ties to their receiver. Errors also of abroad.send. */
int signal_push_to_pid(struct runtime *rt, struct worker *w, const mesh_pid *pid, const struct signal *signal);

/* signal_push for what must arrive: where there is no memory for the term, it is nil. */
int signal_push_reliably(struct runtime *rt, struct worker *w, uint64_t to, struct signal signal);

/* A signal that came to a process has been handled, or will not be. */
void signal_settled(struct runtime *rt, const struct message *m);

/* The process whose handler runs on the calling thread, or 0. */
uint64_t signal_running(struct runtime *rt);

/* mesh_send and mesh_exit: in user code of any place. */
int signal_info(struct runtime *rt, const mesh_pid *pid, mesh_term message);
int signal_exit(struct runtime *rt, const mesh_pid *pid, mesh_term reason);

/* mesh_monitor, mesh_demonitor, mesh_link, mesh_unlink: in a handler of self. */
int signal_monitor(struct mesh_process *self, const mesh_pid *pid, mesh_ref *ref);
int signal_demonitor(struct mesh_process *self, const mesh_ref *ref);
int signal_link(struct mesh_process *self, const mesh_pid *pid);
int signal_unlink(struct mesh_process *self, const mesh_pid *pid);

#endif
