/* Keeps secrets out of the command line, which every user of the machine can read, as with `ps`. */
#ifndef CLI_CONFIG_COMMAND_LINE_H
#define CLI_CONFIG_COMMAND_LINE_H

/* Returns a copy of the arguments of main, which the caller frees with one call of free, and overwrites the secrets in
 * the original. Call it before any fork, since a child has a command line of its own. */
char **command_line_take(int count, char **words);

#endif
