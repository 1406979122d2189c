/* Evaluator for `mesh shell` expressions: variables, pattern matches and calls to the built-in functions.
 *
 * A session belongs to one thread, which blocks for the duration of a call. */
#ifndef CLI_SHELL_EVAL_H
#define CLI_SHELL_EVAL_H

#include <mesh/node.h>

#include "cli/shell/functions.h"
#include "cli/shell/parse.h"

enum { SHELL_MAX_VARIABLES = 256, SHELL_NAME_SIZE = 64 };

struct shell_variable {
    char name[SHELL_NAME_SIZE];
    mesh_term value; /* the variable owns its value */
};

struct shell_session {
    mesh_node *node;
    /* Hook that invokes a built-in function. Defaults to shell_function_run. */
    int (*run)(const struct shell_function *f, mesh_node *node, const mesh_buf *given, mesh_buf *out,
               struct shell_call_error *call_error);
    size_t count;
    struct shell_variable variables[SHELL_MAX_VARIABLES];
};

/* The node must outlive the session. */
void shell_session_init(struct shell_session *session, mesh_node *node);
void shell_session_fini(struct shell_session *session);

/* Evaluates a non-empty tree and replaces the contents of `out` with its value. On MESH_OK the pattern's variables are
 * bound. On error none is bound, `out` is empty, and `diag` has the message and position. */
int shell_eval(struct shell_session *session, const struct shell_tree *tree, mesh_buf *out,
               struct shell_diagnostic *diag);

#endif
