/* Leftovers: the memory of all that a task has received or built, which remains after the task has returned.
 *
 * The task may have stored pointers to that memory in its argument, so it lasts as long as the memory of whoever awaits
 * the task. A handler or a task adds the leftovers to its scratch. A plain thread has no end that Mesh could wait for,
 * so it keeps its leftovers until it spawns another task, and even then keeps the latest MiB of them.
 *
 * One thread uses a set of leftovers at a time, and any thread may free it. */
#ifndef ACTOR_RUNTIME_TYPED_LEFTOVERS_H
#define ACTOR_RUNTIME_TYPED_LEFTOVERS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/term/fields/pieces.h"

struct arena;
struct leftovers;
struct message;
struct runtime;

/* Returns empty leftovers. The functions that add to them consume their argument. All abort without memory. */
struct leftovers *leftovers_create(void);
void leftovers_add_memory(struct leftovers *l, struct arena *memory);

/* Adds call results, which are linked by list_next. Any thread must be allowed to drop the reference to each. */
void leftovers_add_results(struct leftovers *l, struct message *results);

/* leftovers_lend adds the strings and lists of a typed result, as a *loan*. leftovers_release reports that the program
 * has released the result's reply. The loan is then freed once 2 MiB of later ones have been released. */
void leftovers_lend(struct leftovers *l, const struct message *reply, struct arena *memory);
void leftovers_release(struct leftovers *l, const struct message *reply);

/* Returns the scope of the strings and lists that structs own (base/term/fields/pieces.h). */
struct list *leftovers_scope(struct leftovers *l);

/* Moves `other` into *l. Either may be NULL. */
void leftovers_join(struct leftovers **l, struct leftovers *other);

/* These return the size of the leftovers in bytes, and whether an address is in them. Both take linear time, and accept
 * NULL. */
size_t leftovers_measure(struct leftovers *l);
bool leftovers_contain(struct leftovers *l, const void *address);

/* Calls pieces_claim for the scopes of `l`, which are about to join `outer`. `outer` may be NULL. */
void leftovers_claim(struct leftovers *l, struct leftovers *outer, pieces_is_local_fn *is_local, const void *context);

/* Frees leftovers, which may be NULL. Unless `in_handler`, strings and lists are only abandoned (pieces.h). */
void leftovers_free(struct leftovers *l, bool in_handler);

/* Releases the results of a runtime in all leftovers. Call it before the runtime frees its messages. */
void leftovers_forget_runtime(const struct runtime *rt);

/* The first function gives leftovers to the calling plain thread, and the second frees all leftovers of that thread. */
void leftovers_keep_on_thread(struct leftovers *l);
void leftovers_free_thread(void);

/* Frees the older leftovers of a plain thread that spawns a task. Returns whether there were any. */
bool leftovers_trim_thread(void);

#endif
