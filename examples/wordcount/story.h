/* The demo's results, and their report as text or JSON. */
#ifndef WORDCOUNT_STORY_H
#define WORDCOUNT_STORY_H

#include <stdbool.h>

#include "feed.h"

enum { STORY_TOP = 10, STORY_TEXT = 320 };

struct story {
    size_t files;
    uint64_t bytes;
    uint64_t words;        /* one call each */
    uint64_t counted;      /* the sum of the counts that the processes reported */
    double seconds;        /* from the first byte read to the last word counted */
    uint64_t activations;  /* processes started */
    uint64_t shards;       /* shards that hold them */
    uint64_t memory_bytes; /* growth of the program's memory while counting */
    size_t top_count;
    struct word_count top[STORY_TOP];

    struct word_count victim; /* with its count before the crash */
    int crash_error;          /* the result of the :crash call */
    char crash_reason[STORY_TEXT];
    char pid_before[STORY_TEXT];
    char pid_after[STORY_TEXT];
    uint64_t count_after; /* of the victim's fresh process */
    uint64_t others;      /* processes whose counts were read before and after */
    uint64_t changed;     /* how many of those counts changed */

    uint64_t passivated;
    uint64_t live;          /* active processes afterwards */
    uint64_t snapshots;     /* stored snapshots afterwards */
    struct word_count back; /* a word with its count before the passivation */
    uint64_t back_count;    /* its count when called afterwards */
    uint64_t restores;      /* processes started from a snapshot */
};

/* Returns whether the results match Mesh's guarantees. Prints each violation on stderr. */
bool story_check(const struct story *s);

/* Print the report on stdout, as aligned text or as one JSON object. */
void story_print_text(const struct story *s);
void story_print_json(const struct story *s);

#endif
