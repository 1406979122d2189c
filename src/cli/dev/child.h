/* The child processes of `mesh dev`, its signals, and its messages. The program has one thread.
 *
 * Each child leads a process group, so that Ctrl-C reaches only `mesh dev`, which then ends its children in order. */
#ifndef CLI_DEV_CHILD_H
#define CLI_DEV_CHILD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* A list of owned strings, such as a command line. Once it has any, `at` ends with NULL. Starts zeroed. */
struct dev_words {
    char **at;
    size_t count;
};

__attribute__((format(printf, 2, 3))) void dev_words_add(struct dev_words *words, const char *format, ...);
void dev_words_add_all(struct dev_words *words, const struct dev_words *more);
bool dev_words_has(const struct dev_words *words, const char *word);
bool dev_words_equal(const struct dev_words *a, const struct dev_words *b);
void dev_words_clear(struct dev_words *words);

/* Prints "mesh dev: " and a line to stdout, at once. */
__attribute__((format(printf, 1, 2))) void dev_say(const char *format, ...);

/* Blocks the signals that dev_pause receives. Call it before the first child. */
void dev_block_signals(void);

/* Waits for the time, the end of a child, or a signal. Returns false once SIGINT, SIGTERM or SIGHUP has arrived. */
bool dev_pause(uint32_t ms);

/* Forks. The child has no input, and gets `orphan_signal` if `mesh dev` is killed. Prints an error and returns -1 on
 * failure. */
pid_t dev_child_fork(int orphan_signal);

/* Replaces the child with a program, or exits with 127. */
_Noreturn void dev_child_exec(const char *program, const struct dev_words *words);

/* Returns true, with its wait status, if the child has ended. The rest of its group is then killed. */
bool dev_child_has_ended(pid_t child, int *status);

/* Waits for a child, and returns its exit code. Otherwise stops it and returns -1: it was killed, the time has passed,
 * or `mesh dev` was told to stop. */
int dev_child_await(pid_t child, uint32_t timeout_ms);

/* Sends SIGTERM to the child's group, and SIGKILL after grace_ms. Waits for its end; returns false after SIGKILL. */
bool dev_child_stop(pid_t child, uint32_t grace_ms);

#endif
