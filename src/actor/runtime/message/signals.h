/* Signals between processes, as in Erlang: infos, exits, monitors and links. */
#ifndef ACTOR_RUNTIME_MESSAGE_SIGNALS_H
#define ACTOR_RUNTIME_MESSAGE_SIGNALS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/process.h>

#include "actor/runtime/message/message.h"
#include "base/util/defs/send_rank.h"

struct block;
struct runtime;
struct worker;

struct signal {
    enum message_kind kind;
    union {
        uint64_t from;                                 /* the process that the signal is about, or 0 */
        uint64_t event, stream, joining_id, idle_tick; /* as in struct message */
    };
    union {
        uint64_t ref, code, subject, last_use; /* as in struct message */
    };
    bool by_link;
    bool is_accepted; /* CAST, INFO: the sender can no longer be told of a refusal (backlog.h) */
    /* INFO: the signal matters only while its sender's monitor lasts, so dropping it when the receiver's node is lost
     * does not count as a loss. */
    bool is_monitored;
    struct block *who; /* DOWN, EXIT: the encoded pid, if `from` cannot identify it; or NULL. Borrowed */
    void *context;     /* the struct wait_group of a request to end the process; for a call, the argument of `done` */
    mesh_term term;
    const mesh_trace *trace; /* the trace context of a call or a cast, or NULL */
};

/* Send a copy of a signal: signal_push inside the runtime (w: the running worker or NULL), signal_send in user code.
 * MESH_ENOPROCESS, MESH_ENOMEM; for a MESSAGE_CAST or MESSAGE_INFO also MESH_EBUSY. */
int signal_push(struct runtime *rt, struct worker *w, uint64_t to, const struct signal *signal);
int signal_send(struct runtime *rt, uint64_t to, const struct signal *signal);

/* Whether the link to a node has room for a message with this many bytes of payload. Always true for this node, and if
 * there is no link. Any thread. */
bool signal_link_admits(struct runtime *rt, mesh_bytes node, size_t bytes, enum send_rank rank);

/* Like signal_link_admits, but returns MESH_EBUSY and counts the refusal. In a handler, the rank SEND_ONE_WAY is raised
 * to SEND_OF_HANDLER. */
int signal_admit(struct runtime *rt, mesh_bytes node, size_t bytes, enum send_rank rank);

/* Like signal_admit, for a term or a frame that is sent together with `extra` bytes. */
int signal_admit_message(struct runtime *rt, mesh_bytes node, mesh_term message, size_t extra, enum send_rank rank);

/* Like signal_push, but to a pid on any node. Only for signals that need no monitor or link. Before sending an info,
 * call signal_admit_message. May also return the errors of remote_hooks.send. */
int signal_push_to_pid(struct runtime *rt, struct worker *w, const mesh_pid *pid, const struct signal *signal);

/* Like signal_push, for a signal that must arrive: without memory for the term, it sends nil instead. */
int signal_push_reliably(struct runtime *rt, struct worker *w, uint64_t to, struct signal signal);

/* Tells the remote layer that a remote UNLINK, or EXIT of a link, was handled or refused, so the link can be freed. */
void signal_settled(struct runtime *rt, const struct message *m);

/* Returns the pid, as an integer, of the process whose handler runs on the calling thread, or 0. */
uint64_t signal_running(struct runtime *rt);

/* Implement mesh_send and mesh_exit, in user code on any thread. An exit signal is sent even if the link is full. */
int signal_info(struct runtime *rt, const mesh_pid *pid, mesh_term message, enum send_rank rank);
int signal_exit(struct runtime *rt, const mesh_pid *pid, mesh_term reason);

/* Implement mesh_monitor, mesh_demonitor, mesh_link and mesh_unlink, in a handler of self. */
int signal_monitor(struct mesh_process *self, const mesh_pid *pid, mesh_ref *ref);
int signal_demonitor(struct mesh_process *self, const mesh_ref *ref);
int signal_link(struct mesh_process *self, const mesh_pid *pid);
int signal_unlink(struct mesh_process *self, const mesh_pid *pid);

#endif
