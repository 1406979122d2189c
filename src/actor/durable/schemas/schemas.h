/* Keeps a node's typed modules from misreading saved data, by comparing their types with the store's records
 * (schema_rows.h).
 *
 * A part is compared before the module reads such data, and recorded before it first writes some. The state is covered
 * by wrappers of `init` and `restore`. A node without a built-in store, and a module without types or saved data, have
 * none of this. Unless noted, the functions are thread-safe and run as user code. */
#ifndef ACTOR_DURABLE_SCHEMAS_SCHEMAS_H
#define ACTOR_DURABLE_SCHEMAS_SCHEMAS_H

#include <mesh/cpp_support.h>

#include "base/schema/schema.h"

struct coroutine;
struct runtime;
struct schema_cache;
struct step;

/* Attaches the checks to a runtime that has a built-in store, and no modules yet. */
void schemas_init(struct runtime *rt);
void schemas_free(struct schema_cache *all);

/* Whether a store records the types of a module's state. */
bool schemas_cover(const mesh_module *definition);

/* For each module that schemas_cover accepts, schemas_introduce records its name in a store that is not shared, without
 * waiting for the commit. schemas_have_newcomers returns whether such a module has been registered since. */
void schemas_introduce(struct runtime *rt);
bool schemas_have_newcomers(struct runtime *rt);

/* Whether the store may have data for a recorded part. A method has data only while a message for it is saved.
 * Blocks. */
bool schemas_has_data(struct runtime *rt, const char *module, const struct schema_id *part);

/* Logs how a module that was just registered differs from the records. It does not wait for a database. */
void schemas_on_register(struct runtime *rt, const char *module);

/* Replaces the content of out with the list of a module's records, for schema_compare and schema_find. It is empty
 * without a built-in store. Blocks. Errors: MESH_ENOMEM, and those of store_load. */
int schemas_read(struct runtime *rt, const char *module, mesh_buf *out);

/* Logs a difference at the level of its verdict. */
void schemas_log(struct runtime *rt, const char *module, const struct schema_difference *difference);

/* ---- In a durable step ----
 *
 * With a shared store these may suspend c like a load of rows, which does not end the step. MESH_ENOMATCH: the access
 * would misread, or write data that another build misreads; it is counted and logged. After any other error the store
 * has failed. A write never suspends: a check that would have to wait is postponed until just before the save of its
 * step. */

struct schemas_check {
    /* Runs the check. If it refuses the access, it sets the reason of the process's failure. */
    int (*run)(struct coroutine *c, const struct schemas_check *check);
    void *subject;
    mesh_bytes name;                 /* the name of the table or method */
    const mesh_cpp_row_types *types; /* the types of a table, or NULL for a method */
    unsigned kind;                   /* the kind of access */
    bool has_plain_key;              /* the key of the access is printable text */
    struct schemas_check *next;
};

/* Adds a copy of the check to the step, unless the step has an equal one. Errors: MESH_ENOMEM. */
int schemas_postpone(struct step *s, const struct schemas_check *check);

/* Runs the step's postponed checks, and drops them if all pass. The caller is inside the runtime, not in user code. */
int schemas_run_checks(struct coroutine *c);
void schemas_drop_checks(struct step *s);

struct schemas_refusal {
    bool in_key, in_value; /* a table's keys would be misread; its values would be */
    /* Whether one of the table's records has this type of key, and whether one may have another. These and is_mixed are
     * also set after MESH_OK. */
    bool knows_key, doubts_key;
    bool is_mixed; /* this build has also written the table with another type of key */
    char text[SCHEMA_TEXT_BYTES];
};

/* SCHEMAS_ADD_KEY is a write that is admitted although a record has another key. */
enum schemas_table_use { SCHEMAS_READ, SCHEMAS_WRITE, SCHEMAS_ADD_KEY };

/* Judges an access to a typed table. Only a write makes a record. A failure of the store makes the step void. The
 * caller decides whether MESH_ENOMATCH affects its access, and then counts and logs it with schemas_note_refusal.
 * MESH_EBUSY: SCHEMAS_READ would wait, which step.checks_write forbids. */
int schemas_judge_table(struct coroutine *c, mesh_bytes name, const mesh_cpp_row_types *types,
                        enum schemas_table_use use, struct schemas_refusal *why);
void schemas_note_refusal(struct coroutine *c, const char *text);

/* Checks that a post to this module may be saved, or a reminder if `module` is NULL. is_repeat says that the message is
 * already saved. */
int schemas_admit_saving(struct coroutine *c, const char *module, mesh_term message, bool is_repeat);

/* Checks that a post may be delivered, or with is_info the message of a reminder or of a returned post. The caller is
 * inside the runtime, not in user code. Any error is explained in `reason`. */
int schemas_admit_delivery(struct coroutine *c, mesh_term message, bool is_info, char *reason, size_t size);

#endif
