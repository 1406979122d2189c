/* Sends words to their processes and queries their counts, with many concurrent callers.
 *
 * Every occurrence of a word is one call to that word's process. A single caller would wait for each reply in turn, so
 * words go in batches to tasks of the node. The number of batches is bounded: when all are in flight, feed_word waits
 * for the oldest. This provides back pressure, and no mailbox can grow beyond the number of tasks.
 *
 * A feed is not thread-safe. Functions return MESH_OK or the first error of any call; after an error the counts are
 * incomplete and the caller must stop. */
#ifndef WORDCOUNT_FEED_H
#define WORDCOUNT_FEED_H

#include <stddef.h>
#include <stdint.h>

#include <mesh.h>

/* A word and the count that its process reported. */
struct word_count {
    const char *word; /* NUL-terminated; points into the feed */
    size_t len;
    uint64_t count;
};

struct feed;

/* Creates a feed for a node, which it does not own. Returns NULL if out of memory. */
struct feed *feed_create(mesh_node *node);

/* Waits for the batches in flight, then frees the feed and every word that it returned. NULL is allowed. */
void feed_destroy(struct feed *f);

/* Queues a word (1 to MESH_ID_MAX letters, copied) for a call to its process. Waits while all batches are in flight. */
int feed_word(struct feed *f, const char *word, size_t len);

/* Waits until every word added has been counted by its process. */
int feed_finish(struct feed *f);

/* The number of words added, and the number of distinct words in the completed batches. */
uint64_t feed_words(const struct feed *f);
size_t feed_distinct(const struct feed *f);

/* Queries the count of every distinct word; call it after feed_finish. counts must have feed_distinct entries, and is
 * filled in the order of the words. */
int feed_counts(struct feed *f, struct word_count *counts);

#endif
