/* What a process leaves for the next one of its id: in the node's memory, or in a store of the program (mesh_store).
 *
 * The rule is the same for both. The next process begins with what was saved last, however this one ended; mesh_stop
 * alone has it forgotten, but for a checkpoint of the same life.
 *
 * All functions are called in the process, as user code of it (user_begin): a store may suspend it. */
#ifndef RUNTIME_KEPT_H
#define RUNTIME_KEPT_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

struct actor;
struct module;
struct remains;
struct runtime;

/* Bytes behind the state of a process in which kept.c notes what a store of the program has. */
uint32_t kept_note_bytes(const struct runtime *rt, const struct module *module);

/* The epoch of a process: that of the hold of its shard, unless the store has seen later ones. */
uint64_t kept_epoch(const struct runtime *rt, const struct actor *a);

/* Under which a state goes to another node, from a hold with this epoch. That node knows the time of the change only to
 * a tick or two, and a store would refuse the state for what was saved here just before. */
uint64_t kept_leaving_epoch(struct runtime *rt, uint64_t held, uint32_t changed);

/* Writes the snapshot into out, and when it was changed last. MESH_ENOPROCESS: there is none. Errors of the store. */
int kept_load(struct runtime *rt, struct actor *a, mesh_buf *out, uint32_t *changed);

/* A process has started from it. */
void kept_restored(struct runtime *rt, struct actor *a);

/* Errors of the store; MESH_EMOVED: it has one that was changed later. left->epoch is set here. */
int kept_save(struct runtime *rt, struct actor *a, struct remains *left);

/* The same for what a process has left at another node, into a store of the program. Any thread that may block. */
int kept_adopt(struct runtime *rt, const mesh_store_key *key, const struct remains *left);

/* The process has lived on, and others may have saved it meanwhile. MESH_OK: one has; there gets that, theirs views it,
 * and its time is that of a change before or after mine, whichever it was. MESH_ENOPROCESS: nobody has. Errors of the
 * store. */
int kept_compare(struct runtime *rt, struct actor *a, const struct remains *mine, mesh_buf *there,
                 struct remains *theirs);

/* Whether the state is what a store of the program has, as far as the process knows; and then, when it was changed. */
bool kept_is_loaded(const struct runtime *rt, const struct actor *a, mesh_term snapshot);
uint32_t kept_changed(struct runtime *rt, struct actor *a);

/* The next process begins with init. */
void kept_forget(struct runtime *rt, struct actor *a);

#endif
