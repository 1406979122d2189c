/* Tab completion for `mesh shell`: functions, modules, capabilities, nodes, variables and request keys.
 *
 * The parser determines what the cursor position expects, so a node argument completes to node names. Does no I/O. */
#ifndef CLI_SHELL_COMPLETE_H
#define CLI_SHELL_COMPLETE_H

#include "cli/shell/eval.h"

/* Completion names that do not come from the session. Each may be NULL or empty. */
struct shell_names {
    const mesh_names *capabilities, *nodes;
    const char *const *modules; /* modules that a request can name */
    size_t module_count;
};

struct shell_candidate {
    char *text;  /* replacement for the word */
    char *label; /* label in the candidate list */
};

struct shell_candidates {
    size_t at;     /* offset of the word, which extends to the end of the text */
    size_t common; /* length of the common prefix in bytes; ends on a character boundary */
    size_t count;
    struct shell_candidate *list; /* sorted by label */
};

/* Collects the completions of the last word of `text`, an expression up to the cursor of at most SHELL_MAX_TEXT bytes.
 * `tree` is scratch space. Initializes `out`; free it with shell_candidates_fini. */
void shell_complete(const struct shell_session *session, const struct shell_names *names, struct shell_tree *tree,
                    const char *text, size_t len, struct shell_candidates *out);

void shell_candidates_fini(struct shell_candidates *candidates);

#endif
