/* The const methods of a state with lists, whose elements C's const does not protect.
 *
 * Such a method skips the copy of the state and the snapshot, so that its cost does not grow with the state. But it may
 * write all the same, and three rules keep that from doing harm:
 *
 * 1. A *check* compares a digest of the lists before and after a call. A method that has changed them is reported, its
 *    write is copied and saved, and it counts as not const from then on. A node that checks its handlers checks every
 *    call. Any other checks a method's first call in each process, and a sample whose cost per call is bounded. The
 *    sample of a durable process has every call if its lists are short.
 * 2. The digest outlasts the calls that are not checked. It is compared again before the next callback that may write,
 *    and when the process ends, so their writes are found then. A durable process always has a digest while const
 *    methods run, since the snapshot of the write before them has cost far more.
 * 3. An element must not point to memory that has ended. So after a call that is not checked, the pointers are tested,
 *    unless there are many. Then the call's arguments and scratch are *held* instead, until they are a quarter of the
 *    size of the lists, or a handler writes. A call that has had other temporary memory always ends with the test.
 *
 * The record of this is the kept_watch of the state's block. All functions run as user code, on the process's
 * coroutine, and need a module with a layout. */
#ifndef ACTOR_RUNTIME_TYPED_CONST_METHODS_H
#define ACTOR_RUNTIME_TYPED_CONST_METHODS_H

#include <mesh/describe.h>
#include <mesh/module.h>

/* Declares the running handler as read-only. It needs no layout. */
void const_methods_declare(mesh_process *self);

/* Call these around a const method. They return false if it must be treated as one that writes. If the first does, so
 * does the second. They declare the step as read-only otherwise. */
bool const_methods_begin(mesh_process *self, void *state, const mesh_method *method, mesh_frame_ *frame);
bool const_methods_end(mesh_process *self, void *state, const mesh_method *method);

/* Keeps the writes of unchecked calls even if the step is undone. Call it after const_methods_end has returned false,
 * once the state is copied. */
void const_methods_keep_unchecked(mesh_process *self, void *state);

/* Looks for the writes of calls that were not checked. Call it before any other callback that may change the state, if
 * the block has a watch. */
void const_methods_settle(mesh_process *self, void *state);

#endif
