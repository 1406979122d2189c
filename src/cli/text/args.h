/* Command-line tokenizer. Yields flags (--name VALUE, --name=VALUE) and positional arguments in order.
 *
 * Flags cannot be abbreviated, because adding a flag would break scripts. Arguments after "--" are always positional.
 * The caller decides which flags exist and which take a value. */
#ifndef CLI_TEXT_ARGS_H
#define CLI_TEXT_ARGS_H

#include <stdbool.h>

struct args {
    int count;
    char **words;
    int at;
    bool rest; /* "--" has been seen */
};

#define ARG_NAME_MAX_BYTES 63

struct arg {
    char flag[ARG_NAME_MAX_BYTES + 1]; /* without dashes, truncated; "" for a positional argument */
    const char *value;                 /* text after '=', or NULL */
    const char *word;                  /* the original argument */
};

/* `words` must outlive `args`. */
void args_init(struct args *args, int count, char **words);

/* Reads the next argument. Returns false at the end. */
bool args_next(struct args *args, struct arg *arg);

/* Returns a flag's value: the text after '=', or else the next argument, which it consumes. NULL if there is none. */
const char *args_value(struct args *args, const struct arg *arg);

#endif
