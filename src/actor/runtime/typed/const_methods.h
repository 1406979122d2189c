/* The const methods of a state with lists, whose elements C's const does not protect.
 *
 * A call skips the copy of the state and the snapshot only if it is known to have changed nothing. Any other call ends
 * like one that is not const, before its reply, so no write is lost or left dangling. There are two ways to know:
 *
 * 1. The *proof* costs nothing. The program's compiler has seen that the call stores only to its result, and the code
 *    of MESH_METHODS says so (mesh/actor.h). That needs an optimized build, and a method that calls nothing opaque.
 * 2. The *check* compares a digest of the lists before and after the call, at a small part of a snapshot's cost. So a
 *    durable process checks each call without a proof. For any other process, the copy of the state is cheaper than the
 *    check. It checks only a method's first call, unless its node checks its handlers.
 *
 * A method that fails a check is reported, and is not checked again. A digest is kept in the state's block, until the
 * next copy of the state.
 *
 * A sample of checks would answer calls whose writes it has missed. Protected pages would need a handler for SIGSEGV,
 * and that signal belongs to the program.
 *
 * The functions for calls run as user code, on the process's coroutine. */
#ifndef ACTOR_RUNTIME_TYPED_CONST_METHODS_H
#define ACTOR_RUNTIME_TYPED_CONST_METHODS_H

#include <mesh/describe.h>
#include <mesh/module.h>

#include "base/util/siphash.h"

/* The record of a module's const methods. Free it with free. Aborts without memory. */
struct const_methods;
struct const_methods *const_methods_create(struct siphash_key secret);

/* Call these around a const method. The second returns whether the state is unchanged, and then declares the handler as
 * read-only. Otherwise the state must be copied. */
void const_methods_begin(mesh_process *self, void *state, const mesh_method *method);
bool const_methods_end(mesh_process *self, void *state, const mesh_method *method);

#endif
