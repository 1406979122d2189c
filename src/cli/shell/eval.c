/* Recursive evaluator for the shell's syntax tree, whose depth the parser limits. Values are encoded into one buffer in
 * wire order. A match decodes them again and binds its variables only if the whole pattern matches. */
#include "cli/shell/eval.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"

struct evaluation {
    struct shell_session *session;
    const struct shell_tree *tree;
    struct shell_diagnostic *diag;
    size_t bound; /* number of entries in matched */
    struct shell_variable *matched;
};

void shell_session_init(struct shell_session *session, mesh_node *node)
{
    session->node = node;
    session->run = shell_function_run;
    session->count = 0;
}

void shell_session_fini(struct shell_session *session)
{
    for (size_t i = 0; i < session->count; i++)
        mesh_term_release(&session->variables[i].value);
    session->count = 0;
}

/* Reports an error from a term encoder. User input can cause one only by being too large. */
static int eval_check(struct evaluation *e, int error, const struct shell_node *node)
{
    return error ? shell_fail(e->diag, error, node->at, "%s", mesh_strerror(error)) : MESH_OK;
}

static const char *eval_text_of(const struct evaluation *e, const struct shell_node *node)
{
    return e->tree->text + node->at;
}

static struct shell_variable *eval_find(struct shell_variable *list, size_t count, const char *name, size_t len)
{
    for (size_t i = 0; i < count; i++)
        if (strlen(list[i].name) == len && memcmp(list[i].name, name, len) == 0)
            return &list[i];
    return NULL;
}

/* ---- Values ---- */

static int eval_value(struct evaluation *e, uint32_t index, mesh_buf *out);

static int eval_variable(struct evaluation *e, const struct shell_node *node, mesh_buf *out)
{
    const char *name = eval_text_of(e, node);
    if (node->len == 1 && name[0] == '_')
        return shell_fail(e->diag, MESH_EINVAL, node->at, "\"_\" is allowed only in patterns");
    const struct shell_variable *v = eval_find(e->session->variables, e->session->count, name, node->len);
    if (v == NULL)
        return shell_fail(e->diag, MESH_EINVAL, node->at, "undefined variable \"%.*s\"", (int)node->len, name);
    return eval_check(e, mesh_put_term(out, v->value), node);
}

static int eval_children(struct evaluation *e, uint32_t first, mesh_buf *out)
{
    int error = MESH_OK;
    for (uint32_t i = first; i != 0 && !error; i = e->tree->nodes[i].next)
        error = eval_value(e, i, out);
    return error;
}

/* Rebuilds the list at an offset of out from its head and tail, which joins a tail that is a list. */
static int eval_join_list(mesh_buf *out, size_t start)
{
    LOCAL_BUF(joined);
    mesh_term head, tail = {0};
    int error = mesh_match(((mesh_term){out->data + start, out->len - start, NULL}), "[~t | ~t]", &head, &tail);
    if (!error)
        error = mesh_build(&joined, "[~t | ~t]", head, tail);
    mesh_term_release(&tail);
    out->len = start;
    return error ? error : mesh_put_term(out, mesh_buf_term(&joined));
}

static int eval_list(struct evaluation *e, const struct shell_node *node, mesh_buf *out)
{
    const size_t start = out->len;
    int error = eval_check(e, mesh_put_list(out, node->count - node->has_tail), node);
    if (!error)
        error = eval_children(e, node->first, out);
    return error ? error : eval_check(e, node->has_tail ? eval_join_list(out, start) : mesh_put_empty(out), node);
}

static int eval_map(struct evaluation *e, const struct shell_node *node, mesh_buf *out)
{
    size_t start = out->len;
    int error = eval_check(e, mesh_put_map(out, node->count / 2), node);
    if (!error)
        error = eval_children(e, node->first, out);
    if (error)
        return error;
    error = mesh_term_check(out->data + start, out->len - start, NULL, NULL);
    if (error == MESH_EBADTERM)
        return shell_fail(e->diag, error, node->at, "duplicate key in map");
    return eval_check(e, error, node);
}

static int eval_no_function(struct evaluation *e, const struct shell_node *node, mesh_term module, bool has_others)
{
    char text[128];
    return shell_fail(e->diag, MESH_EINVAL, node->at, "function %s.%.*s/%u is undefined%s",
                      mesh_inspect_text(module, text, sizeof text), (int)node->len, eval_text_of(e, node),
                      node->count - 1, has_others ? ": wrong number of arguments" : "");
}

static int eval_fail_call(struct evaluation *e, const struct shell_node *node, int error,
                          const struct shell_call_error *why)
{
    uint32_t index = node->first; /* the module precedes the arguments */
    for (unsigned i = 0; i < why->argument && index != 0; i++)
        index = e->tree->nodes[index].next;
    const size_t at = why->argument > 0 && index != 0 ? e->tree->nodes[index].at : node->at;
    return shell_fail(e->diag, error, at, "%s", why->why[0] ? why->why : mesh_strerror(error));
}

static int eval_call(struct evaluation *e, const struct shell_node *node, mesh_buf *out)
{
    const struct shell_node *module = &e->tree->nodes[node->first];
    mesh_term module_term = shell_literal(e->tree, module);
    mesh_bytes name = {eval_text_of(e, node), node->len}, atom = {NULL, 0};
    mesh_reader r = mesh_reader_of(module_term);
    const bool is_atom = mesh_read_atom(&r, &atom) == MESH_OK;
    const struct shell_function *f = is_atom ? shell_function_find(atom, name, node->count - 1) : NULL;
    if (f == NULL)
        return eval_no_function(e, node, module_term,
                                is_atom && shell_function_find(atom, name, SHELL_ANY_ARITY) != NULL);
    struct shell_call_error why = {0, ""};
    LOCAL_BUF(given);
    LOCAL_BUF(result);
    int error = eval_children(e, module->next, &given);
    if (error)
        return error;
    error = e->session->run(f, e->session->node, &given, &result, &why);
    return error ? eval_fail_call(e, node, error, &why)
                 : eval_check(e, mesh_put_term(out, mesh_buf_term(&result)), node);
}

static int eval_value(struct evaluation *e, uint32_t index, mesh_buf *out)
{
    const struct shell_node *node = &e->tree->nodes[index];
    int error;
    switch (node->kind) {
    case SHELL_LITERAL:
        return eval_check(e, mesh_put_term(out, shell_literal(e->tree, node)), node);
    case SHELL_VARIABLE:
        return eval_variable(e, node, out);
    case SHELL_TUPLE:
        error = eval_check(e, mesh_put_tuple(out, node->count), node);
        return error ? error : eval_children(e, node->first, out);
    case SHELL_LIST:
        return eval_list(e, node, out);
    case SHELL_MAP:
        return eval_map(e, node, out);
    default:
        return eval_call(e, node, out);
    }
}

/* ---- Matches ---- */

/* Returns MESH_OK, MESH_ENOMATCH, or another error after setting the diagnostic. */
static int eval_match(struct evaluation *e, uint32_t index, mesh_term term);

static int eval_match_next(struct evaluation *e, uint32_t index, mesh_reader *r)
{
    mesh_term element;
    const int error = mesh_read_element(r, &element);
    return error ? eval_check(e, error, &e->tree->nodes[index]) : eval_match(e, index, element);
}

static int eval_match_variable(struct evaluation *e, const struct shell_node *node, mesh_term term)
{
    const char *name = eval_text_of(e, node);
    if (node->len == 1 && name[0] == '_')
        return MESH_OK;
    struct shell_variable *v = eval_find(e->matched, e->bound, name, node->len);
    if (v != NULL)
        return mesh_term_equal(v->value, term) ? MESH_OK : MESH_ENOMATCH;
    if (node->len >= SHELL_NAME_SIZE)
        return shell_fail(e->diag, MESH_ETOOBIG, node->at, "expected a name of at most %d bytes", SHELL_NAME_SIZE - 1);
    if (e->bound == SHELL_MAX_VARIABLES)
        return shell_fail(e->diag, MESH_ETOOBIG, node->at, "expected at most %d variables", SHELL_MAX_VARIABLES);
    v = &e->matched[e->bound];
    memcpy(v->name, name, node->len);
    v->name[node->len] = '\0';
    int error = eval_check(e, mesh_term_keep(term, &v->value), node);
    e->bound += !error;
    return error;
}

static int eval_match_tuple(struct evaluation *e, const struct shell_node *node, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    uint32_t arity = 0;
    if (mesh_read_tuple(&r, &arity) != MESH_OK || arity != node->count)
        return MESH_ENOMATCH;
    int error = MESH_OK;
    for (uint32_t i = node->first; i != 0 && !error; i = e->tree->nodes[i].next)
        error = eval_match_next(e, i, &r);
    return error;
}

/* Matches the remaining `left` elements and the tail of a list. */
static int eval_match_tail(struct evaluation *e, uint32_t index, mesh_reader *r, uint32_t left)
{
    LOCAL_BUF(rest);
    int error = mesh_put_list(&rest, left);
    for (uint32_t i = 0; i <= left && !error; i++) {
        mesh_term element;
        error = mesh_read_element(r, &element);
        error = error ? error : mesh_put_term(&rest, element);
    }
    error = eval_check(e, error, &e->tree->nodes[index]);
    return error ? error : eval_match(e, index, mesh_buf_term(&rest));
}

static int eval_match_list(struct evaluation *e, const struct shell_node *node, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    uint32_t count = 0, wanted = node->count - node->has_tail, i = node->first;
    if (mesh_read_list(&r, &count) != MESH_OK || count < wanted || (!node->has_tail && count > wanted))
        return MESH_ENOMATCH;
    int error = MESH_OK;
    for (uint32_t n = 0; n < wanted && !error; n++, i = e->tree->nodes[i].next)
        error = eval_match_next(e, i, &r);
    if (error)
        return error;
    if (node->has_tail)
        return eval_match_tail(e, i, &r, count - wanted);
    return mesh_read_empty(&r) == MESH_OK ? MESH_OK : MESH_ENOMATCH;
}

/* Looks up a key in a map with `pairs` entries. Returns false if it is missing. */
static bool eval_look_up(mesh_reader r, uint32_t pairs, mesh_term key, mesh_term *out)
{
    mesh_term k;
    for (uint32_t i = 0; i < pairs; i++) {
        if (mesh_read_term(&r, &k) != MESH_OK || mesh_read_term(&r, out) != MESH_OK)
            return false;
        if (mesh_term_equal(k, key))
            return true;
    }
    return false;
}

static int eval_match_map(struct evaluation *e, const struct shell_node *node, mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    uint32_t pairs = 0;
    if (mesh_read_map(&r, &pairs) != MESH_OK)
        return MESH_ENOMATCH;
    int error = MESH_OK;
    for (uint32_t i = node->first; i != 0 && !error; i = e->tree->nodes[i].next) {
        mesh_term found;
        LOCAL_BUF(key);
        error = eval_value(e, i, &key);
        i = e->tree->nodes[i].next;
        if (!error)
            error = eval_look_up(r, pairs, mesh_buf_term(&key), &found) ? eval_match(e, i, found) : MESH_ENOMATCH;
    }
    return error;
}

static int eval_match(struct evaluation *e, uint32_t index, mesh_term term)
{
    const struct shell_node *node = &e->tree->nodes[index];
    switch (node->kind) {
    case SHELL_LITERAL:
        return mesh_term_equal(shell_literal(e->tree, node), term) ? MESH_OK : MESH_ENOMATCH;
    case SHELL_VARIABLE:
        return eval_match_variable(e, node, term);
    case SHELL_TUPLE:
        return eval_match_tuple(e, node, term);
    case SHELL_LIST:
        return eval_match_list(e, node, term);
    case SHELL_MAP:
        return eval_match_map(e, node, term);
    default:
        return shell_fail(e->diag, MESH_EINVAL, node->at, "expected a pattern, got a call");
    }
}

/* Moves the matched variables into the session. Moves none if they would exceed SHELL_MAX_VARIABLES. */
static int eval_bind(struct evaluation *e)
{
    struct shell_session *s = e->session;
    size_t added = 0;
    for (size_t i = 0; i < e->bound; i++)
        added += eval_find(s->variables, s->count, e->matched[i].name, strlen(e->matched[i].name)) == NULL;
    if (s->count + added > SHELL_MAX_VARIABLES)
        return shell_fail(e->diag, MESH_ETOOBIG, e->tree->nodes[e->tree->pattern].at, "expected at most %d variables",
                          SHELL_MAX_VARIABLES);
    for (size_t i = 0; i < e->bound; i++) {
        struct shell_variable *v = eval_find(s->variables, s->count, e->matched[i].name, strlen(e->matched[i].name));
        if (v != NULL)
            mesh_term_release(&v->value);
        else
            v = &s->variables[s->count++];
        *v = e->matched[i];
    }
    e->bound = 0;
    return MESH_OK;
}

static int eval_match_all(struct evaluation *e, mesh_term term)
{
    char text[400];
    e->matched = must_calloc(SHELL_MAX_VARIABLES, sizeof *e->matched);
    int error = eval_match(e, e->tree->pattern, term);
    if (error == MESH_ENOMATCH)
        shell_fail(e->diag, error, e->tree->nodes[e->tree->pattern].at, "no match of right hand side value: %s",
                   mesh_inspect_text(term, text, sizeof text));
    if (!error)
        error = eval_bind(e);
    for (size_t i = 0; i < e->bound; i++)
        mesh_term_release(&e->matched[i].value);
    free(e->matched);
    return error;
}

int shell_eval(struct shell_session *session, const struct shell_tree *tree, mesh_buf *out,
               struct shell_diagnostic *diag)
{
    struct evaluation e = {.session = session, .tree = tree, .diag = diag};
    mesh_buf_clear(out);
    int error = eval_value(&e, tree->value, out);
    if (!error && tree->pattern != 0)
        error = eval_match_all(&e, mesh_buf_term(out));
    if (error)
        mesh_buf_clear(out);
    return error;
}
