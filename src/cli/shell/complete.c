/* Tab completion for the shell: classifies the cursor position, then collects the names that match the word. */
#include "cli/shell/complete.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/utf8.h"
#include "cli/shell/functions.h"

#define COMPLETE_REQUEST_TEXT "%Mesh.Request{"

/* The kind of token that the grammar expects at a position. */
enum complete_context {
    COMPLETE_NOTHING,
    COMPLETE_VALUE,
    COMPLETE_REQUEST,
    COMPLETE_CAPABILITY,
    COMPLETE_NODE,
    COMPLETE_MODULE,
    COMPLETE_KEY
};

struct complete_search {
    const char *word;
    size_t len;
    struct shell_candidates *out;
};

/* ---- Candidates ---- */

/* Adds a candidate. `label` is shown in the list; NULL to use `text`. */
static void complete_add(struct complete_search *s, const char *text, const char *label)
{
    struct shell_candidates *out = s->out;
    out->list = array_must_resize(out->list, out->count, out->count + 1, sizeof *out->list);
    out->list[out->count++] = (struct shell_candidate){must_strdup(text), must_strdup(label != NULL ? label : text)};
}

static void complete_offer(struct complete_search *s, const char *text, const char *label)
{
    if (strncmp(text, s->word, s->len) == 0)
        complete_add(s, text, label);
}

/* Matches an atom whether or not the user typed its opening quote. */
static void complete_offer_atom(struct complete_search *s, const char *name)
{
    const size_t typed = s->len > 1 && s->word[1] == '"' ? 2 : s->len > 0;
    if (s->len > 0 && (s->word[0] != ':' || strncmp(name, s->word + typed, s->len - typed) != 0))
        return;
    LOCAL_BUF(term);
    LOCAL_BUF(text);
    if (mesh_put_atom(&term, mesh_str(name)) == MESH_OK && mesh_inspect(mesh_buf_term(&term), &text) == MESH_OK)
        complete_add(s, (const char *)text.data, NULL);
}

static void complete_offer_atoms(struct complete_search *s, const mesh_names *names)
{
    for (size_t i = 0; names != NULL && i < names->count; i++)
        complete_offer_atom(s, names->name[i]);
}

/* Offers module names, or the functions of the module in the word. `call`: append the parentheses. */
static void complete_offer_functions(struct complete_search *s, bool call)
{
    char text[80], label[80];
    for (size_t i = 0; i < shell_function_count; i++) {
        const struct shell_function *f = &shell_functions[i];
        const size_t n = strlen(f->module);
        if (s->len > n && strncmp(s->word, f->module, n) == 0 && s->word[n] == '.') {
            snprintf(text, sizeof text, "%s.%s%s", f->module, f->name, !call ? "" : f->arity > 0 ? "(" : "()");
            snprintf(label, sizeof label, "%s/%u", f->name, (unsigned)f->arity);
            complete_offer(s, text, label);
        } else if (i == 0 || strcmp(f->module, f[-1].module) != 0) {
            snprintf(text, sizeof text, "%s.", f->module);
            complete_offer(s, text, f->module);
        }
    }
}

static int complete_compare(const void *a, const void *b)
{
    const struct shell_candidate *x = a, *y = b;
    return strcmp(x->label, y->label);
}

/* Sorts the candidates and computes their common prefix. */
static void complete_finish(struct shell_candidates *out)
{
    if (out->count == 0)
        return;
    qsort(out->list, out->count, sizeof *out->list, complete_compare);
    const char *first = out->list[0].text;
    out->common = strlen(first);
    for (size_t i = 1; i < out->count; i++) {
        size_t n = 0;
        while (n < out->common && first[n] == out->list[i].text[n])
            n++;
        out->common = n;
    }
    while (out->common > 0 && ((unsigned char)first[out->common] & 0xc0) == 0x80)
        out->common--;
}

/* ---- Cursor context ---- */

static bool complete_is_atom(const struct shell_tree *tree, uint32_t index, const char *name)
{
    mesh_reader r = mesh_reader_of(shell_literal(tree, &tree->nodes[index]));
    return tree->nodes[index].kind == SHELL_LITERAL && mesh_read_atom_named(&r, name) == MESH_OK;
}

static enum complete_context complete_context_in_call(const struct shell_tree *tree, const struct shell_node *call)
{
    const mesh_bytes name = {tree->text + call->at, call->len};
    const uint32_t argument = call->count - 1; /* the first child is the module */
    mesh_reader r = mesh_reader_of(shell_literal(tree, &tree->nodes[call->first]));
    const struct shell_function *f = NULL;
    mesh_bytes module;
    if (mesh_read_atom(&r, &module) != MESH_OK)
        return COMPLETE_VALUE;
    for (uint32_t arity = argument + 1; arity <= SHELL_MAX_ARITY && f == NULL; arity++)
        f = shell_function_find(module, name, arity);
    switch (f != NULL ? f->arg_kinds[argument] : '-') {
    case 'r':
        return COMPLETE_REQUEST;
    case 'c':
        return COMPLETE_CAPABILITY;
    case 'n':
        return COMPLETE_NODE;
    default:
        return COMPLETE_VALUE;
    }
}

static enum complete_context complete_context_in_map(const struct shell_tree *tree, const struct shell_node *map)
{
    const struct shell_node *first = &tree->nodes[map->first];
    if (map->count < 2 || !complete_is_atom(tree, map->first, "__struct__") ||
        !complete_is_atom(tree, first->next, "Elixir.Mesh.Request"))
        return COMPLETE_VALUE;
    if (map->count % 2 == 0)
        return COMPLETE_KEY;
    return complete_is_atom(tree, map->last, "module")       ? COMPLETE_MODULE
           : complete_is_atom(tree, map->last, "capability") ? COMPLETE_CAPABILITY
                                                             : COMPLETE_VALUE;
}

/* Parses the first len bytes and classifies the position after them. The caller calls shell_tree_fini. */
static enum complete_context complete_context_at(struct shell_tree *tree, const char *text, size_t len)
{
    struct shell_diagnostic diag;
    const int error = shell_parse(tree, text, len, &diag);
    if (error == MESH_OK ? tree->value != 0 : !tree->expects_value)
        return COMPLETE_NOTHING;
    const struct shell_node *open = &tree->nodes[tree->open];
    if (tree->open != 0 && open->kind == SHELL_CALL)
        return complete_context_in_call(tree, open);
    return tree->open != 0 && open->kind == SHELL_MAP ? complete_context_in_map(tree, open) : COMPLETE_VALUE;
}

static bool complete_in_word(char c)
{
    return utf8_is_ascii_alnum(c) || (unsigned char)c >= 0x80 || (c != '\0' && strchr("_.@?!:%", c) != NULL);
}

/* ---- Completion ---- */

static void complete_offer_keys(struct complete_search *s, const struct shell_tree *tree)
{
    static const char *const keys[] = {"module", "id", "payload", "capability", "init_arg"};
    const struct shell_node *map = &tree->nodes[tree->open];
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        char text[16];
        bool given = false;
        for (uint32_t key = map->first; key != 0 && !given; key = tree->nodes[tree->nodes[key].next].next)
            given = complete_is_atom(tree, key, keys[i]);
        snprintf(text, sizeof text, "%s: ", keys[i]);
        if (!given)
            complete_offer(s, text, keys[i]);
    }
}

static void complete_offer_values(struct complete_search *s, const struct shell_session *session,
                                  const struct shell_names *names, enum complete_context context)
{
    const bool any = context == COMPLETE_VALUE, atom = s->len > 0 && s->word[0] == ':';
    if (context == COMPLETE_CAPABILITY || (any && atom))
        complete_offer_atoms(s, names->capabilities);
    if (context == COMPLETE_NODE || (any && atom))
        complete_offer_atoms(s, names->nodes);
    if (context == COMPLETE_REQUEST || (s->len > 0 && s->word[0] == '%'))
        complete_offer(s, COMPLETE_REQUEST_TEXT, "%Mesh.Request{}");
    for (size_t i = 0; i < names->module_count && (any || context == COMPLETE_MODULE); i++)
        complete_offer(s, names->modules[i], NULL);
    for (size_t i = 0; i < session->count; i++)
        complete_offer(s, session->variables[i].name, NULL);
    if (context != COMPLETE_MODULE && (any || s->len > 0))
        complete_offer_functions(s, true);
}

/* Stores the offset of the last word in *at and returns its context. The text before it is parsed into tree. */
static enum complete_context complete_find_word(struct shell_tree *tree, const char *text, size_t len, size_t *at)
{
    size_t quote = len;
    while (quote > 0 && text[quote - 1] != '"' && text[quote - 1] != '\n')
        quote--;
    if (quote > 1 && text[quote - 1] == '"' && text[quote - 2] == ':') { /* :"b@my-host */
        enum complete_context context = complete_context_at(tree, text, *at = quote - 2);
        if (context != COMPLETE_NOTHING)
            return context;
        shell_tree_fini(tree);
    }
    for (*at = len; *at > 0 && complete_in_word(text[*at - 1]);)
        (*at)--;
    return complete_context_at(tree, text, *at);
}

void shell_complete(const struct shell_session *session, const struct shell_names *names, struct shell_tree *tree,
                    const char *text, size_t len, struct shell_candidates *out)
{
    *out = (struct shell_candidates){.at = 2};
    if (len >= 2 && memcmp(text, "h ", 2) == 0 && memchr(text + 2, ' ', len - 2) == NULL) {
        complete_offer_functions(&(struct complete_search){text + 2, len - 2, out}, false);
    } else {
        enum complete_context context = complete_find_word(tree, text, len, &out->at);
        struct complete_search s = {text + out->at, len - out->at, out};
        if (context == COMPLETE_KEY)
            complete_offer_keys(&s, tree);
        else if (context != COMPLETE_NOTHING)
            complete_offer_values(&s, session, names, context);
        if (out->at == 0) {
            complete_offer(&s, "help", NULL);
            complete_offer(&s, "h ", "h");
            complete_offer(&s, "exit", NULL);
        }
        shell_tree_fini(tree);
    }
    complete_finish(out);
}

void shell_candidates_fini(struct shell_candidates *candidates)
{
    for (size_t i = 0; i < candidates->count; i++) {
        free(candidates->list[i].text);
        free(candidates->list[i].label);
    }
    free(candidates->list);
}
