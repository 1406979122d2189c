/* Parsing of node settings from command-line flags, and their help text. */
#ifndef CLI_CONFIG_FLAGS_H
#define CLI_CONFIG_FLAGS_H

#include <stdio.h>

#include "cli/config/settings.h"
#include "cli/text/args.h"

/* Parses the flag of a setting, consuming the next argument if it is the value. Repeating a list's flag appends to the
 * list. On failure, returns false with a reason such as "--port: expected ...". */
bool flags_parse(struct settings *s, enum setting which, struct args *args, const struct arg *arg, mesh_reason *reason);

/* Prints the common settings, then the others by subject. Omits those of the gateway unless `http` is true. */
void flags_help(FILE *to, bool http);

/* Whether the flag's value may contain a secret. A stray word after it may be the rest, and must not be printed. */
bool flags_has_secret(const struct arg *arg);

#endif
