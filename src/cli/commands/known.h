/* The names that a shell can complete beside those in its session: modules, capabilities, and nodes, also those of this
 * machine that are not connected yet. */
#ifndef CLI_COMMANDS_KNOWN_H
#define CLI_COMMANDS_KNOWN_H

#include "cli/config/resolve.h"
#include "shell/complete.h"

struct known {
    mesh_node *node;
    const char **modules;
    size_t module_count;
    bool ask_epmd;
    uint16_t epmd_port; /* 0: the usual one */
};

/* The node has been started as the settings say, and needs to outlive it. */
void known_init(struct known *known, mesh_node *node, const struct resolved *r);
void known_fini(struct known *known);

/* shell_complete with all that is known now. Asks the epmd of this machine. */
void known_complete(const struct known *known, const struct shell_session *session, struct shell_tree *tree,
                    const char *text, size_t len, struct shell_candidates *out);

#endif
