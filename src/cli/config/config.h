/* Parser for the YAML configuration file, whose keys are defined in setting_defs.
 *
 *    name: game@127.0.0.1
 *    modules: [./game.so]
 *    capabilities:
 *      - game
 *      - name: chat
 *        weight: 2
 *    gossip:
 *      secret: s3cret
 *
 * It uses libyaml's events, so that each value is validated with its line number by the same code as flags. libcyaml is
 * unsuitable: it reports line numbers only in its log (the wrong line for a duplicate key), accepts "80" and 0x10 as
 * numbers, and truncates strings at a NUL. Tags, anchors, aliases and multiple documents are rejected. */
#ifndef CLI_CONFIG_CONFIG_H
#define CLI_CONFIG_CONFIG_H

#include <mesh/bytes.h>

#include "cli/config/settings.h"

#define CONFIG_MAX_BYTES (1u << 20)

/* Parses a configuration into empty settings. `name` is the file name for error messages. On failure, returns false
 * with the reason "FILE:LINE: ..."; `s` may then only be freed. */
bool config_parse(struct settings *s, const char *name, mesh_bytes text, mesh_reason *reason);

/* Reads a file and calls config_parse. The reason for an I/O error is "FILE: ...". */
bool config_read(struct settings *s, const char *path, mesh_reason *reason);

#endif
