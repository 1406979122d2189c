/* The dispatch of messages to the methods of a typed C actor (mesh/actor.h). These functions run as user code. */
#ifndef ACTOR_RUNTIME_TYPED_METHODS_H
#define ACTOR_RUNTIME_TYPED_METHODS_H

#include <mesh/cpp_support.h>
#include <mesh/describe.h>
#include <mesh/module.h>

struct method_entry;
struct method_message;

/* The handlers of a typed C actor (mesh/actor.h), which invoke the method that a message names. */
int methods_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message);
int methods_handle_cast(mesh_process *self, void *state, mesh_term message);
int methods_handle_info(mesh_process *self, void *state, mesh_term info);

/* Like those handlers, for a current message that is a frame of the method `entry`. The message loop calls these
 * functions directly, unless the handlers have further wrappers (takes_frames_directly in struct module). */
int methods_take_call(mesh_process *self, void *state, mesh_from from, const struct method_entry *entry);
int methods_take_one_way(mesh_process *self, void *state, const struct method_entry *entry, const uint8_t *frame);

/* ---- Between methods.c and methods_terms.c ---- */

/* A call, cast or info that is being dispatched to a method. */
struct methods_call {
    mesh_process *self;
    void *state;
    const mesh_from *from; /* NULL unless it is a call */
    mesh_term message;
    const mesh_cpp_client_call *client; /* NULL unless the message is a live client's call */
};

/* Reads a method's arguments, then runs it or refuses the message. `arguments` is NULL for a live client's call. */
int methods_invoke(const struct methods_call *call, const mesh_method *method, struct method_message *arguments);

/* These handle a message as a term. If it is a frame, its term is that of the running message. */
int methods_call_with_term(mesh_process *self, void *state, mesh_from from, mesh_term message);
int methods_cast_with_term(mesh_process *self, void *state, mesh_term message);
int methods_info_with_term(mesh_process *self, void *state, mesh_term info);

#endif
