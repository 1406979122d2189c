/* Input stage of wordcount: reads the files, feeds every word to its process, and shows progress. */
#ifndef WORDCOUNT_INTAKE_H
#define WORDCOUNT_INTAKE_H

#include "feed.h"

struct intake {
    uint64_t bytes; /* read from all files */
    bool failed;    /* a file was unreadable or a word too long; reported on stderr */
};

/* Feeds the words of count files ("-": standard input) and returns when all have been counted. Shows a temporary
 * progress bar if stderr is a terminal. Returns the error of a failed call; result is then incomplete. */
int intake_run(struct feed *f, char *const *names, size_t count, struct intake *result);

#endif
