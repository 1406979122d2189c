/* What a process leaves for the next one of its id: in the node's memory, or in a store of the program (mesh_store).
 *
 * The rule is the same for both. The next process begins with what was saved last, however this one ended; mesh_stop
 * alone has it forgotten, but for a checkpoint of the same life.
 *
 * All functions are called in the process, as user code of it (user_begin): a store may suspend it. */
#ifndef STATE_KEPT_H
#define STATE_KEPT_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

struct actor;
struct module;
struct remains;
struct runtime;

/* Bytes behind the state of a process in which kept.c notes what a store of the program has. */
uint32_t kept_note_bytes(const struct runtime *rt, const struct module *module);

/* Writes the snapshot into out, and when it was changed last. MESH_ENOPROCESS: there is none. Errors of the store. */
int kept_load(struct runtime *rt, struct actor *a, mesh_buf *out, uint32_t *changed);

/* A process has started from it. */
void kept_restored(struct runtime *rt, struct actor *a);

/* Errors of the store; MESH_EMOVED: it has one that was changed later. left->epoch is set here. */
int kept_save(struct runtime *rt, struct actor *a, struct remains *left);

/* Prepares a state that moves to another node: left->epoch, which is that of the hold, becomes the one under which a
 * store of the program is to save it. */
void kept_leave(struct runtime *rt, struct actor *a, struct remains *left);

/* Saves a state from another node in a store of the program. Errors of the store; MESH_EMOVED: it has another state,
 * which stays. Any thread that may block. */
int kept_adopt(struct runtime *rt, const mesh_store_key *key, const struct remains *left);

/* The process has lived on, and others may have saved it meanwhile. MESH_OK: one has; there gets that, theirs views it,
 * and its time is that of a change before or after mine, whichever it was. MESH_ENOPROCESS: nobody has. Errors of the
 * store. */
int kept_compare(struct runtime *rt, struct actor *a, const struct remains *mine, mesh_buf *there,
                 struct remains *theirs);

/* Whether the state is what a store of the program has, as far as the process knows; and then, when it was changed. */
bool kept_is_loaded(const struct runtime *rt, const struct actor *a, mesh_term snapshot);
uint32_t kept_changed(const struct runtime *rt, const struct actor *a);

/* Whether the process is to replace its own state with one from another node. */
bool kept_loses_to(const struct runtime *rt, const struct actor *a, const struct remains *mine,
                   const struct remains *theirs);

/* The process meets this state. If the store has it too, the outcome of the meeting counts as its descendant. */
void kept_met(struct runtime *rt, struct actor *a, mesh_term other);

/* The next process begins with init. Errors of the store; MESH_EMOVED: it has a later state of another process. */
int kept_forget(struct runtime *rt, struct actor *a);

#endif
