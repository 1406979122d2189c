/* The actor WordCounter: one process per distinct word. Its id is the word, and its state is the word's count. */
#ifndef WORDCOUNT_WORD_COUNTER_H
#define WORDCOUNT_WORD_COUNTER_H

#include <mesh/actor.h>

#define WORDS "words" /* the capability that runs it */

// clang-format off
MESH_METHODS(word_counter, "WordCounter",
    (uint64_t, add, (void)),          /* increments the count, and returns the new one */
    (uint64_t, count, (void), const),
    (void, crash, (mesh_process *))); /* ends the process with the reason {:told_to_crash, word} */
// clang-format on

/* Returns the address of the process of a word, which has 1 to MESH_ID_MAX bytes and is not copied. The timeout is
 * long, because a call with an unknown outcome would spoil the count. */
static inline mesh_request word_counter_of(const char *word, size_t len)
{
    return (mesh_request){.capability = WORDS, .id = {word, len}, .timeout_ms = 60000};
}

#endif
