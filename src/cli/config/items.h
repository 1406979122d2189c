/* Parser for list settings written as a single string: in a flag, an environment variable or a YAML scalar. */
#ifndef CLI_CONFIG_ITEMS_H
#define CLI_CONFIG_ITEMS_H

#include <stdio.h>

#include "cli/config/settings.h"

/* Like settings_put, for a setting of any kind. A capability is NAME[,OPTION=VALUE]... */
bool items_put_one(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason);

/* Adds all items to a list setting of any kind. Requires settings_begin. Accepts the output of check-config: items
 * separated by spaces or commas, options after their capability ("game,weight=2 chat"), and "none" for no items.
 * HTTP headers contain both, and are separated by line breaks. Services are separated by unescaped spaces. */
bool items_put_all(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason);

/* Warns about capability names that were probably meant as an atom (":game") or as an option ("shards=64"), which
 * YAML's [a,b] separates from its name. Applying that option would move the shards of a running cluster. */
void items_warn_names(const struct settings *s, const char *command, FILE *to);

#endif
