/* Items of a list that are written in one text: by a flag, in the environment, or in a file that has a single value
 * where a list is expected. */
#ifndef CLI_CONFIG_ITEMS_H
#define CLI_CONFIG_ITEMS_H

#include <stdio.h>

#include "cli/config/settings.h"

/* Adds NAME[,OPTION=VALUE]... to the capabilities, which have begun. False, with the reason. */
bool items_put_capability(struct settings *s, const char *text, size_t len, mesh_reason *reason);

/* Adds all items of a text to a list that has begun, of any kind. Spaces and commas stand between them, so that what
 * check-config prints is read back; options of a capability follow it: "game,weight=2 chat". "none" is no item. */
bool items_put_all(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason);

/* Says to a file that a capability has the colon of an atom in its name: nodes of Elixir would not find it. */
void items_doubt(const struct settings *s, const char *verb, FILE *to);

#endif
