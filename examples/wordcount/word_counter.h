/* The module WordCounter: one process per distinct word. Its id is the word, and its state is the word's count. */
#ifndef WORDCOUNT_WORD_COUNTER_H
#define WORDCOUNT_WORD_COUNTER_H

#include <stdint.h>

#include <mesh.h>

#define WORD_COUNTER "WordCounter" /* the module's name */
#define WORDS "words"              /* the capability that runs it */

/* The messages of a WordCounter, as text for mesh_build, which parses each only once. */
#define WORD_ADD ":add"     /* increments the count; the reply is the new count */
#define WORD_READ ":count"  /* the reply is the count */
#define WORD_CRASH ":crash" /* fails, with the reason {:told_to_crash, word} */

/* Registers the module and the capability on a node. Returns the errors of the two register functions. */
int word_counter_register(mesh_node *node);

/* Calls the process of a word (len bytes, 1 to MESH_ID_MAX) and parses the count in its reply. pid (may be NULL)
 * receives the process's pid. Callable from a thread or a task. Errors: those of mesh_call; MESH_ENOMATCH if the reply
 * is not a count. */
int word_counter_call(mesh_node *node, const char *word, size_t len, mesh_term message, uint64_t *count, mesh_pid *pid);

#endif
