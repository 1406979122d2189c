/* Splits files of any size into words: lower-cased runs of ASCII letters.
 *
 * It does not depend on Mesh. It needs memory for one block and one word, even for binary files or files without
 * newlines. */
#ifndef WORDCOUNT_READER_H
#define WORDCOUNT_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { READER_WORD_MAX = 4096 }; /* maximum letters of a word, which is the maximum length of a process id */

/* Callback for each word: lower-case letters, not NUL-terminated. A nonzero result stops the reading. */
typedef int (*reader_word_fn)(void *context, const char *word, size_t len);

/* Called after each block with the bytes read so far in all files. */
typedef void (*reader_progress_fn)(void *context, uint64_t bytes);

/* Set word, progress (may be NULL) and context; zero the rest. */
struct reader {
    reader_word_fn word;
    reader_progress_fn progress;
    void *context;
    uint64_t bytes; /* read so far */
    bool failed;    /* some input was not counted; reported on stderr */
};

/* Reads a whole file; "-" is standard input. Words do not continue across files. An unreadable file or an overlong word
 * is reported on stderr and sets failed, but is not an error, so that the other files are still counted. Returns 0, or
 * the nonzero result of the word callback. */
int reader_file(struct reader *r, const char *name);

/* Returns the total size of the files in bytes, or 0 (unknown) if one is not a regular file. */
uint64_t reader_size(char *const *names, size_t count);

#endif
