/* The checks of the pointers in a state or a result. They run as user code, on the process's coroutine.
 *
 * A pointer to a local variable is always detected. A node with guard_states also reports hazards. To detect pointers
 * to table rows and results that are no longer valid, it keeps a limited number of these until the callback returns. */
#ifndef ACTOR_RUNTIME_TYPED_POINTERS_H
#define ACTOR_RUNTIME_TYPED_POINTERS_H

#include <mesh/fields.h>

struct coroutine;

/* Returns the *dead* part of the stack, below `frame`: the frames of called functions that have since returned. */
mesh_bytes pointers_dead_stack(const struct coroutine *c, const void *frame);

/* Crashes the process because the named member or result points into the dead stack, and returns that error. */
int pointers_crash(struct coroutine *c, const char *name);

/* Checks the result of a method. Returns MESH_OK, or the error of pointers_crash. */
int pointers_check_result(struct coroutine *c, const mesh_field *row, void *result, mesh_bytes dead);

/* Report hazardous pointers in a state. pointers_check_state runs after a callback, before the state's values are
 * copied. pointers_check_owned runs before a snapshot. */
void pointers_check_state(struct coroutine *c, const mesh_field *fields, void *state, mesh_bytes dead);
void pointers_check_owned(const struct coroutine *c, const mesh_field *fields, const void *state, bool checks_strings);

/* Returns the bytes that a table cursor must give the program for a row: `row` itself, or a tracked copy. Marks the
 * cursor's previous row as invalid. When the cursor ends, call this with an empty row. */
mesh_bytes pointers_lend_row(struct coroutine *c, uint64_t cursor, mesh_bytes row);

/* Whether an address is in a copy from pointers_lend_row, or in a result that pointers_retire has kept. */
bool pointers_is_lent(const struct coroutine *c, const void *address);

/* Notes that the program has released a result with this value. True: keep its memory until the callback returns. */
bool pointers_retire(struct coroutine *c, mesh_bytes value);

#endif
