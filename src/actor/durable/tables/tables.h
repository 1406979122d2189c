/* The tables and tags of a durable process, as its running step uses them: the functions of mesh/table.h after their
 * arguments are checked. They work on the process's overlay (overlay.h), and load the parts that it lacks.
 *
 * A load that fails or is outdated sets c->step->void_error, and the step then ends through step_fail.
 *
 * Unless noted, these run in user code on c, in a step that is not void. Their errors are those of mesh/table.h. */
#ifndef ACTOR_DURABLE_TABLES_TABLES_H
#define ACTOR_DURABLE_TABLES_TABLES_H

#include <mesh/cpp_support.h>
#include <mesh/table.h>

struct coroutine;
struct gate;
struct overlay_table;

/* Returns the error of a void step, or MESH_OK. A store that cannot hold tables makes it void, with MESH_ENOSTORE. */
int tables_check_step(struct coroutine *c);

/* Returns a table, which is valid until the step ends. Returns NULL if the step uses too many tables; the limit is then
 * counted, and the error is MESH_ELIMIT. */
struct overlay_table *tables_use(struct coroutine *c, mesh_bytes table);

/* Puts a row or, if value.data is NULL, deletes it. MESH_ENOMATCH: `types` is neither NULL nor admitted. */
int tables_write_row(struct coroutine *c, mesh_bytes table, const mesh_cpp_row_types *types, mesh_bytes key,
                     mesh_bytes value);

/* Sets a tag or, if value.data is NULL, removes it. */
int tables_write_tag(struct coroutine *c, mesh_bytes tag, mesh_bytes value);

int tables_delete_range(struct coroutine *c, mesh_bytes table, const mesh_range *range);
int tables_get_row(struct coroutine *c, mesh_bytes table, mesh_bytes key, mesh_result *result);
int tables_count_rows(struct coroutine *c, mesh_bytes table, uint64_t *count);

int tables_open_cursor(struct coroutine *c, mesh_bytes table, const mesh_range *range, mesh_cursor *cursor);
int tables_next_row(struct coroutine *c, const mesh_cursor *cursor, mesh_row *row);
void tables_close_cursor(struct coroutine *c, const mesh_cursor *cursor);

/* Whether an address is in the value of a row that the running step has read, and still holds. */
bool tables_is_in_row(const void *at);

/* Closes the cursors of a step that has ended or failed. Runs inside the runtime, if g->overlay is not NULL. */
void tables_end_step(struct gate *g);

/* ---- tables_types.c ---- */

struct tables_access {
    mesh_bytes table, key;
    const mesh_cpp_row_types *types;
    enum mesh_cpp_access kind;
};

/* Whether this access is already admitted to a table that the running step has used. This is a fast path for
 * tables_admit. The name need not be valid. */
bool tables_is_admitted(const struct gate *g, const char *table, const mesh_cpp_row_types *types,
                        enum mesh_cpp_access kind);

/* Implements mesh_cpp_table_admit. */
int tables_admit(struct coroutine *c, const struct tables_access *access, mesh_reason *why);

/* Forgets all admissions, because their types may be unloaded. Runs inside the runtime, if g->overlay is not NULL. */
void tables_forget_types(struct gate *g);

#endif
