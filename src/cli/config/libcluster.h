/* The parts of a configuration copied from libcluster besides its option names: Elixir's literals, and keys that have
 * no counterpart here. Does no I/O. */
#ifndef CLI_CONFIG_LIBCLUSTER_H
#define CLI_CONFIG_LIBCLUSTER_H

#include "cli/config/setting_defs.h"

/* Narrows an atom or a charlist to its text, if the setting is an option of a strategy whose values cannot look like
 * one. Others, such as a secret, stay as they are. */
void libcluster_unwrap(const struct setting_def *def, const char **text, size_t *len);

/* Whether the value stands for the default: nil for an address, or infinity for the timeout between attempts, since a
 * node never stops trying. */
bool libcluster_spells_default(const struct setting_def *def, const char *text, size_t len);

/* Says why an unknown key of libcluster's has no setting, or returns NULL. A NULL section is the top level. */
const char *libcluster_explain_key(const char *section, const char *key);

#endif
