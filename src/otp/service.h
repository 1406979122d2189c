/* What the services of a node have in common: who the node is, where their actions go, and the messages that all of
 * them send. A service is a process as other nodes see it (a pid, perhaps a registered name) and a state machine here:
 * events and the time go in, actions come out.
 *
 *   events    the connection to a peer is up or down, a control message from a peer, a tick
 *   actions   send a control message to a peer, connect to a peer, disconnect it
 *
 * One thread, or one lock, for all services of a node. No I/O, no clock.
 *
 * What cannot be sent because memory is refused ends the connection to that peer: somebody there waits for it, in some
 * cases without a timeout, and learns it no other way. */
#ifndef OTP_SERVICE_H
#define OTP_SERVICE_H

#include "distribution/control.h"
#include "distribution/names.h"

/* Actions. They are called from inside the services, so they only note down what is to be done: none of them calls
 * back into a service. What they lead to is an event, later. */
struct service_actions {
    /* Sends the message, after all earlier ones to that peer. Its terms are views that end with the call. A peer
     * that is not up, or has been disconnected: nothing happens. */
    void (*send)(void *context, mesh_bytes peer, const struct control *message);

    /* Makes sure that there is a connection. The event that answers it is peer_up, or peer_down if it fails; none if
     * the peer is up. */
    void (*connect)(void *context, mesh_bytes peer);

    /* Ends the connection; peer_down follows. */
    void (*disconnect)(void *context, mesh_bytes peer);
};

struct service {
    const struct service_actions *actions;
    void *context; /* of the actions */
    uint32_t creation;
    char self[NAME_MAX_BYTES + 1];
};

static inline mesh_bytes service_self(const struct service *s)
{
    return mesh_str(s->self);
}

/* The pid of this node with that number, and appending it. */
mesh_pid service_pid(const struct service *s, uint64_t number);
int service_put_pid(const struct service *s, mesh_buf *buf, uint64_t number);

/* Whether term is a pid of this node, in its present incarnation; its number in *number. */
bool service_is_own(const struct service *s, mesh_term term, uint64_t *number);

/* The node of a pid or a reference, as a view; empty for other terms. */
mesh_bytes service_node(mesh_term term);

enum mesh_type service_type(mesh_term term);

/* An error in the words of a BEAM, an atom: MESH_EBUSY is `busy`. A view of name. */
enum { SERVICE_ERROR_SIZE = 32 };
mesh_bytes service_error(int error, char name[SERVICE_ERROR_SIZE]);

/* How many elements a proper list has; false when it is none. */
bool service_list_length(mesh_term list, uint32_t *count);

/* The three below take what mesh_build returned with its buffer: a failure there is one of memory (above). They empty
 * the buffer and free its memory.
 *
 * A message from the process `from` to a process of the peer: its pid, or its registered name. */
void service_send(const struct service *s, mesh_bytes peer, uint64_t from, mesh_term to, int built, mesh_buf *message);
void service_send_name(const struct service *s, mesh_bytes peer, uint64_t from, const char *name, int built,
                       mesh_buf *message);

/* A request to a gen_server, and the sender of it as it has to be answered. */
struct service_call {
    mesh_term from; /* a pid */
    mesh_term tag;  /* any term; [alias | Ref] and [[alias | Ref] | _] are answered to the alias */
    mesh_term request;
};

/* Whether message is {'$gen_call', {Pid, Tag}, Request}; {system, {Pid, Tag}, Request}, which is how sys asks. Views of
 * message. */
bool service_is_call(mesh_term message, struct service_call *out);
bool service_is_system(mesh_term message, struct service_call *out);

/* The reference under which the caller watches what it calls, as gen does: a part of the tag, or no bytes. */
mesh_term service_watch(const struct service_call *call);

/* Answers it with {Tag, Value}. */
void service_reply(const struct service *s, mesh_bytes peer, uint64_t from, const struct service_call *call, int built,
                   mesh_buf *value);

/* The same with a value that is the caller's. A long one is not copied if its owner is the block that it is in: it is
 * sent from there. */
void service_answer(const struct service *s, mesh_bytes peer, uint64_t from, const struct service_call *call,
                    mesh_term value);

/* Answers a monitor, or a link, whose process is not there: DOWN or EXIT with the reason noproc. */
void service_noproc(const struct service *s, mesh_bytes peer, const struct control *asked);

#endif
