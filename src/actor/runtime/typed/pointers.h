/* The checks of the pointers in a typed state or result. They run as user code, on the process's coroutine. */
#ifndef ACTOR_RUNTIME_TYPED_POINTERS_H
#define ACTOR_RUNTIME_TYPED_POINTERS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/fields.h>

#include "actor/runtime/scheduler/coroutine.h"

/* Returns the *dead* part of the stack, below `frame`: the frames of called functions that have since returned. */
static inline mesh_bytes pointers_dead_stack(const struct coroutine *c, const void *frame)
{
    return (mesh_bytes){c->stack->low, (uintptr_t)frame - (uintptr_t)c->stack->low};
}

/* Fails the callback because the named member or result points into the dead stack, and returns that error. */
int pointers_crash(struct coroutine *c, const char *name);

/* Checks the result of a method. Returns MESH_OK, or the error of pointers_crash. */
int pointers_check_result(struct coroutine *c, const mesh_field *row, void *result, mesh_bytes dead);

/* Checks a state after a callback, before its values are copied. Returns MESH_OK, or an error that crashes the process
 * because the state cannot be copied. */
int pointers_check_state(struct coroutine *c, const mesh_field *fields, void *state, mesh_bytes dead);

/* Whether an address is in memory that ends with the running callback, or with the state's block. The state must have
 * unsaved strings or lists, or else the node must check its handlers. */
bool pointers_is_temporary(const void *address);

/* Reports hazardous pointers in a state, before a snapshot. */
void pointers_check_owned(const struct coroutine *c, const mesh_field *fields, const void *state, bool checks_strings);

/* Returns the bytes that a table cursor must give the program for a row: `row` itself, or a copy. Marks the
 * cursor's previous row as invalid. When the cursor ends, call this with an empty row. */
mesh_bytes pointers_lend_row(struct coroutine *c, uint64_t cursor, mesh_bytes row);

/* Whether an address is in a copy from pointers_lend_row, or in a result of pointers_retire. */
bool pointers_is_lent(const struct coroutine *c, const void *address);

/* Notes that the program has released a result with this value, which stays valid until the callback returns. */
void pointers_retire(struct coroutine *c, mesh_bytes value);

#endif
