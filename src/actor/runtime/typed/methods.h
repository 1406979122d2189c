/* The handlers of a typed C actor (mesh/actor.h), which invoke the method that a message names. They follow the rules
 * of mesh/cpp/typed.hpp and public.hpp, and share its refusals (mesh/cpp_support.h). They run as user code. */
#ifndef ACTOR_RUNTIME_TYPED_METHODS_H
#define ACTOR_RUNTIME_TYPED_METHODS_H

#include <mesh/module.h>

int methods_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message);
int methods_handle_cast(mesh_process *self, void *state, mesh_term message);
int methods_handle_info(mesh_process *self, void *state, mesh_term info);

#endif
