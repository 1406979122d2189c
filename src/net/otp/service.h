/* Common base of the OTP services (global, pg, rex): the node's identity, the action callbacks and message helpers.
 * Other nodes see a service as a process with a pid and perhaps a registered name. Locally it is a state machine:
 *
 *    input events     peer connected or disconnected, control message, tick
 *    output actions   send a control message, connect, disconnect
 *
 * One thread or one lock serializes all services of a node. They do no I/O and read no clock.
 *
 * If a message cannot be encoded for lack of memory, the peer is disconnected. A process there may be waiting without a
 * timeout and has no other way to learn of the failure. */
#ifndef NET_OTP_SERVICE_H
#define NET_OTP_SERVICE_H

#include "net/distribution/codec/control.h"
#include "net/distribution/codec/names.h"

struct limits;

/* Callbacks invoked by the services. They must only queue the work and not reenter a service; results arrive later as
 * events. */
struct service_actions {
    /* Sends a message, in order per peer. Its terms are valid only during the call. Does nothing if the peer is not
     * connected. */
    void (*send)(void *context, mesh_bytes peer, const struct control *message);

    /* Requests a connection. peer_up or peer_down follows, unless the peer is already connected. */
    void (*connect)(void *context, mesh_bytes peer);

    /* Closes the connection; peer_down follows. */
    void (*disconnect)(void *context, mesh_bytes peer);
};

struct service {
    const struct service_actions *actions;
    void *context; /* passed to the actions */
    uint32_t creation;
    char self[NAME_MAX_BYTES + 1];
    struct limits *limits; /* counts the requests that a limit refuses; may be NULL */
};

static inline mesh_bytes service_self(const struct service *s)
{
    return mesh_str(s->self);
}

/* service_pid returns the local pid with this number, and service_put_pid appends it to buf. */
mesh_pid service_pid(const struct service *s, uint64_t number);
int service_put_pid(const struct service *s, mesh_buf *buf, uint64_t number);

/* Returns whether term is a pid of this node's current incarnation, and stores its number. */
bool service_is_own(const struct service *s, mesh_term term, uint64_t *number);

/* Returns the node name of a pid or a reference, as a view into the term. It is empty for other terms. */
mesh_bytes service_node(mesh_term term);

enum mesh_type service_type(mesh_term term);

/* Returns the atom name for an error code, stored in name: MESH_EBUSY becomes `busy`. */
enum { SERVICE_ERROR_SIZE = 32 };
mesh_bytes service_error(int error, char name[SERVICE_ERROR_SIZE]);

/* Counts the elements of a proper list. Returns false for any other term. */
bool service_list_length(mesh_term list, uint32_t *count);

/* Sends a control message, or disconnects the peer if `built`, the result of encoding it, is an error. */
void service_emit(const struct service *s, mesh_bytes peer, int built, const struct control *message);

/* Both send a message from the local process `from` to a pid or a registered name on the peer. `built` is the result of
 * encoding the message; if it is an error, they disconnect the peer instead. */
void service_send(const struct service *s, mesh_bytes peer, uint64_t from, mesh_term to, int built,
                  const mesh_buf *message);
void service_send_name(const struct service *s, mesh_bytes peer, uint64_t from, const char *name, int built,
                       const mesh_buf *message);

/* A gen_server request with its reply address. */
struct service_call {
    mesh_term from; /* the caller's pid */
    mesh_term tag;  /* any term; if it is [alias | Ref] or [[alias | Ref] | _], the reply goes to the alias Ref */
    mesh_term request;
};

/* service_is_call parses {'$gen_call', {Pid, Tag}, Request}, and service_is_system the sys module's {system, {Pid,
 * Tag}, Request}. The terms in *out point into message. */
bool service_is_call(mesh_term message, struct service_call *out);
bool service_is_system(mesh_term message, struct service_call *out);

/* Returns the reference of the caller's monitor on the callee, which is part of the tag, or else an empty term. */
mesh_term service_monitor_ref(const struct service_call *call);

/* Replies to a call with {Tag, Value}. Disconnects the peer instead if `built`, from encoding value, is an error. */
void service_reply(const struct service *s, mesh_bytes peer, uint64_t from, const struct service_call *call, int built,
                   const mesh_buf *value);

/* Replies to a call with {Tag, Value}. A large value is not copied if its `owner` is the block that contains it. */
void service_reply_term(const struct service *s, mesh_bytes peer, uint64_t from, const struct service_call *call,
                        mesh_term value);

/* Replies to a monitor or link on a missing process with DOWN or EXIT and the reason noproc. */
void service_noproc(const struct service *s, mesh_bytes peer, const struct control *request);

#endif
