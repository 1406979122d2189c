/* Parser for the subset of Elixir that `mesh shell` accepts. Produces a syntax tree.
 *
 *    line:  pattern "=" value | value
 *    value: literal | variable | {…} | […] | [… | …] | %{…} | %Name{…} | Name.function(…) | :name.function(…)
 *
 * mesh_parse decodes the literals. A call without arguments may omit its parentheses. There are no operators or
 * function definitions. White space, newlines and "#" comments may appear between any two tokens.
 *
 * The tree points into the text, which must outlive it. A tree belongs to one thread. */
#ifndef CLI_SHELL_PARSE_H
#define CLI_SHELL_PARSE_H

#include <mesh/term.h>

enum { SHELL_MAX_TEXT = 65536, SHELL_MAX_NODES = 8192, SHELL_MAX_DEPTH = 64 };

enum shell_kind {
    SHELL_LITERAL,  /* a term */
    SHELL_VARIABLE, /* text: the name; "_" is valid only in a pattern */
    SHELL_TUPLE,    /* children: the elements */
    SHELL_LIST,     /* children: the elements, then the tail if has_tail */
    SHELL_MAP,      /* children: alternating keys and values */
    SHELL_CALL,     /* text: the function's name; children: the module (a literal), the arguments */
};

struct shell_node {
    enum shell_kind kind;
    uint32_t at, len;     /* source range; a container has only the offset */
    uint32_t term, bytes; /* literals: offset and length of the term in tree.terms */
    uint32_t first, last; /* first and last child; 0 for none */
    uint32_t next;        /* next sibling; 0 for none */
    uint32_t count;       /* number of children */
    bool has_tail;
};

/* A syntax or evaluation error and its position. */
struct shell_diagnostic {
    size_t at;       /* byte offset in the text */
    bool incomplete; /* the text is a valid prefix; another line may complete it */
    char why[512];
};

/* Fills the diagnostic and returns `error`. */
__attribute__((format(printf, 4, 5))) int shell_fail(struct shell_diagnostic *diag, int error, size_t at,
                                                     const char *format, ...);

struct shell_tree {
    const char *text;
    size_t len;
    uint32_t value;     /* root of the value; 0 for an empty line */
    uint32_t pattern;   /* root of the pattern; 0 for none */
    uint32_t count;     /* number of nodes, including the unused node 0 */
    uint32_t open;      /* incomplete text: the innermost unclosed container or call; 0 for none */
    bool expects_value; /* incomplete text: a value is expected next */
    mesh_buf terms;
    struct shell_node nodes[SHELL_MAX_NODES];
};

/* Parses one expression, which may span lines. Initializes `tree`; call shell_tree_fini even after an error. Returns
 * MESH_OK, MESH_ENOMEM, or with `diag` set: MESH_EINVAL, or MESH_ETOOBIG if a SHELL_MAX_* limit is exceeded. */
int shell_parse(struct shell_tree *tree, const char *text, size_t len, struct shell_diagnostic *diag);

void shell_tree_fini(struct shell_tree *tree);

/* Returns a literal's term, which points into the tree. */
mesh_term shell_literal(const struct shell_tree *tree, const struct shell_node *node);

#endif
