/* Runs the rules, and turns what they find into safe text: see findings.h. */
#include "gateway/routes/findings/findings.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/minmax.h"
#include "base/util/quote.h"
#include "base/util/reason.h"
#include "base/util/siphash.h"
#include "gateway/routes/findings/rules.h"
#include "gateway/routes/findings/survey.h"

enum {
    FINDINGS_WHO_SIZE = 320,
    FINDINGS_WHAT_SIZE = 1400,
    FINDINGS_WORD_MAX = 256,
    FINDINGS_OTHERS_SHOWN = 3,
    /* The causes remembered for each kind; a further one is counted each time it is reported. */
    FINDINGS_CAUSES_MAX = 256,
};

#define FINDINGS_LEVEL_ERROR "error"
#define FINDINGS_LEVEL_WARN "warn"

static const struct finding_def {
    const char *name, *level, *screen, *section, *command, *remedy;
} finding_defs[FINDING_KINDS] = {
#define KIND(id, name, level, ...) {name, FINDINGS_LEVEL_##level, __VA_ARGS__},
#include "gateway/routes/findings/kinds.def"
};

struct finding {
    struct culprit culprit; /* points into the survey */
    char who[FINDINGS_WHO_SIZE], what[FINDINGS_WHAT_SIZE];
    const char **nodes; /* the nodes that have reported this finding */
    size_t node_count, node_capacity;
};

struct findings {
    struct findings_of_kind {
        size_t count; /* the number of findings of this kind, which may exceed the size of both arrays */
        uint64_t causes[FINDINGS_CAUSES_MAX];
        struct finding kept[FINDINGS_PER_KIND_MAX];
    } * of_kind[FINDING_KINDS]; /* NULL for a kind without findings */
};

/* ---- For the rules ---- */

struct item_cursor findings_list(mesh_term map, const char *key)
{
    mesh_term list;
    return items_of(items_find(map, key, &list) ? list : mesh_constant("[]"));
}

static struct finding_figure findings_scale(double n, const double *steps, const char *const *units)
{
    struct finding_figure figure;
    for (; *steps > 0 && n >= *steps; steps++, units++)
        n /= *steps;
    snprintf(figure.text, sizeof figure.text, n < 9.95 && n != (double)(uint64_t)n ? "%.1f %s" : "%.0f %s", n, *units);
    return figure;
}

struct finding_figure findings_time(uint64_t ms)
{
    return findings_scale((double)ms, (const double[]){1000, 60, 60, 24, 0},
                          (const char *[]){"ms", "s", "min", "h", "d"});
}

struct finding_figure findings_size(uint64_t bytes)
{
    return findings_scale((double)bytes, (const double[]){1024, 1024, 1024, 0},
                          (const char *[]){"B", "KiB", "MiB", "GiB"});
}

struct finding_figure findings_count(uint64_t count, const char *noun)
{
    struct finding_figure figure;
    snprintf(figure.text, sizeof figure.text, "%" PRIu64 " %s%s", count, noun, count != 1 ? "s" : "");
    return figure;
}

enum finding_kind findings_kind_of_state(mesh_bytes state)
{
    for (enum finding_kind kind = 0; kind < FINDING_KINDS; kind++) {
        const char *name = finding_defs[kind].name, *text = state.data;
        size_t same = 0;
        while (same < state.len && name[same] != '\0' && (name[same] == ' ' ? '_' : name[same]) == text[same])
            same++;
        if (same == state.len && name[same] == '\0')
            return kind;
    }
    return FINDING_NOT_READY;
}

struct finding_quote findings_logged(mesh_term vitals, const char *const *messages)
{
    struct finding_quote quote = {""};
    uint64_t latest = 0, number;
    mesh_bytes message, fields;
    struct item_cursor lines = findings_list(vitals, "logged");
    for (mesh_term line; items_next(&lines, &line) && mesh_match(line, "%{number: ~u, message: ~b, fields: ~b}",
                                                                 &number, &message, &fields) == MESH_OK;)
        for (const char *const *wanted = messages; *wanted != NULL && number > latest; wanted++)
            if (bytes_equal_text(message, *wanted)) {
                latest = number;
                snprintf(quote.text, sizeof quote.text, " Its log says: %s%s%.*s", *wanted, fields.len > 0 ? ", " : "",
                         (int)min_u64(fields.len, sizeof quote.text), fields.len > 0 ? (const char *)fields.data : "");
            }
    return quote;
}

struct culprit findings_cause(struct culprit c, const mesh_bytes *texts, size_t count)
{
    c.cause = 0;
    for (size_t i = 0; i < count; i++)
        c.cause = siphash13((struct siphash_key){c.cause, i}, texts[i].len > 0 ? texts[i].data : "", texts[i].len) | 1;
    return c;
}

/* Returns the index of the finding with a cause, or SIZE_MAX. */
static size_t findings_find(const struct findings_of_kind *all, uint64_t cause)
{
    for (size_t i = 0; all != NULL && i < all->count && i < FINDINGS_CAUSES_MAX; i++)
        if (all->causes[i] == cause)
            return i;
    return SIZE_MAX;
}

bool findings_have(const struct findings *f, enum finding_kind kind, mesh_bytes name)
{
    return findings_find(f->of_kind[kind], findings_cause((struct culprit){.node = NULL}, &name, 1).cause) != SIZE_MAX;
}

/* Appends text to a string, with escapes for invalid bytes and for the characters that could control a terminal or
 * reorder a line. What does not fit is replaced by "...". Returns whether the text is there unchanged. */
static bool findings_append(char *to, size_t size, mesh_bytes text)
{
    const size_t start = strlen(to), wanted = text.len;
    size_t len = start;
    while (text.len > 0) {
        char escape[QUOTE_ESCAPE_SIZE];
        const char *first = text.data;
        mesh_bytes part = quote_next(QUOTE_LOG, &text, escape);
        if (*first == '"' || *first == '\\')
            part = (mesh_bytes){first, 1};
        else if (part.data == escape && escape[1] == '\\') /* JSON's form of \xHH */
            part = (mesh_bytes){escape + 1, part.len - 1};
        if (len + part.len + sizeof "..." > size) {
            size_t fits = part.data == first && len + sizeof "..." < size ? size - len - sizeof "..." : 0;
            while (fits > 0 && (first[fits] & 0xc0) == 0x80)
                fits--;
            snprintf(to + len, size - len, "%.*s...", (int)fits, first);
            return false;
        }
        bytes_to_text(to + len, part);
        len += part.len;
    }
    return len - start == wanted;
}

static bool findings_is_about_node(const struct culprit *c)
{
    return c->module.len == 0 && c->name.len == 0;
}

static void findings_name(const struct culprit *c, char who[FINDINGS_WHO_SIZE])
{
    const bool is_process = c->id.data != NULL;
    who[0] = '\0';
    if (c->module.len == 0 || c->name.len > 0) {
        (void)findings_append(who, FINDINGS_WHO_SIZE, c->name.len > 0 ? c->name : mesh_str(c->node));
        return;
    }
    (void)findings_append(who, FINDINGS_WHO_SIZE / 2, c->module);
    (void)findings_append(who, FINDINGS_WHO_SIZE, mesh_str(is_process ? " " : " in "));
    if (findings_append(who, FINDINGS_WHO_SIZE, is_process ? c->id : c->capability) && c->is_truncated)
        (void)findings_append(who, FINDINGS_WHO_SIZE, mesh_str("..."));
}

/* Adds a reporting node to a finding. The rules handle one node after the other, so only the last node in the list can
 * be a duplicate. */
static void findings_add_node(struct finding *one, const char *node)
{
    if (node == NULL || (one->node_count > 0 && strcmp(one->nodes[one->node_count - 1], node) == 0))
        return;
    if (one->node_count == one->node_capacity)
        ARRAY_MUST_GROW(one->nodes, one->node_capacity, 4);
    one->nodes[one->node_count++] = node;
}

void findings_add(struct findings *f, enum finding_kind kind, struct culprit culprit, const char *format, ...)
{
    struct finding one = {.culprit = culprit};
    char text[2 * FINDINGS_WHAT_SIZE];
    REASON_FORMAT(text, format);
    findings_name(&culprit, one.who);
    (void)findings_append(one.what, sizeof one.what, mesh_str(text));
    if (culprit.cause == 0)
        culprit = FINDINGS_CAUSE(culprit, culprit.name, culprit.capability, culprit.module, culprit.id, mesh_str(text));
    if (f->of_kind[kind] == NULL)
        f->of_kind[kind] = must_calloc(1, sizeof *f->of_kind[kind]);
    struct findings_of_kind *all = f->of_kind[kind];
    size_t i = findings_find(all, culprit.cause);
    if (i == SIZE_MAX) {
        i = all->count++;
        if (i < FINDINGS_CAUSES_MAX)
            all->causes[i] = culprit.cause;
        if (i < FINDINGS_PER_KIND_MAX)
            all->kept[i] = one;
    }
    if (i < FINDINGS_PER_KIND_MAX)
        findings_add_node(&all->kept[i], culprit.node);
}

/* ---- The result ---- */

/* Appends a space and a word, quoted for a shell. Returns false if the word is missing, too long or not printable, or
 * would be taken as a flag. */
static bool findings_put_word(mesh_bytes word, char **end)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.,:/@+";
    char text[FINDINGS_WORD_MAX] = "";
    if (word.len == 0 || !findings_append(text, sizeof text, word) || text[0] == '-')
        return false;
    const bool is_plain = text[strspn(text, plain)] == '\0';
    *end = stpcpy(*end, is_plain ? " " : " '");
    for (const char *at = text; *at != '\0'; at++)
        *end = *at == '\'' ? stpcpy(*end, "'\\''") : mempcpy(*end, at, 1);
    *end = stpcpy(*end, is_plain ? "" : "'");
    return true;
}

/* Fills the culprit into the command that a kind of finding suggests. A command that cannot name its culprit becomes
 * `mesh log`. */
static void findings_write_command(const char *command, const struct culprit *c, char *out)
{
    const char *node = strstr(command, " NODE"), *who = strstr(command, " WHO");
    const char *slot = node != NULL ? node : who != NULL ? who : strstr(command, " PROCESS");
    char *end = mempcpy(out, command, slot != NULL ? (size_t)(slot - command) : strlen(command) + 1);
    if (slot == NULL)
        return;
    if (node != NULL  ? findings_put_word(mesh_str(c->node), &end)
        : who != NULL ? findings_put_word(c->name, &end)
                      : !c->is_truncated && findings_put_word(c->capability, &end) &&
                            findings_put_word(c->module, &end) && findings_put_word(c->id, &end))
        (void)stpcpy(end, slot + 1 + strcspn(slot + 1, " "));
    else
        (void)stpcpy(out, "mesh log");
}

/* Writes the text of a finding, and then a sentence that names the further nodes that share it. */
static void findings_write_text(const struct finding *one, char *out, size_t size)
{
    const size_t others = one->node_count > 0 ? one->node_count - 1 : 0, shown = min_u64(others, FINDINGS_OTHERS_SHOWN);
    const char *first = findings_is_about_node(&one->culprit) ? " The same holds for " : " Also reported by ";
    char more[48] = ".";
    snprintf(out, size, "%s", one->what);
    for (size_t i = 1; i <= shown; i++) {
        (void)findings_append(out, size, mesh_str(i == 1 ? first : i == others ? " and " : ", "));
        (void)findings_append(out, size, mesh_str(one->nodes[i]));
    }
    if (others > shown)
        snprintf(more, sizeof more, " and %zu more.", others - shown);
    if (others > 0)
        (void)findings_append(out, size, mesh_str(more));
}

static int findings_build_one(const struct finding_def *def, const struct finding *one, size_t of_kind, mesh_buf *out)
{
    const struct culprit *c = &one->culprit;
    char command[3 * 4 * FINDINGS_WORD_MAX + 64], runbook[96], node[MESH_NAME_SIZE] = "";
    char what[FINDINGS_WHAT_SIZE + (FINDINGS_OTHERS_SHOWN + 1) * MESH_NAME_SIZE];
    mesh_term nodes;
    LOCAL_ITEMS(names);
    for (size_t i = 0; i < one->node_count; i++) {
        char name[MESH_NAME_SIZE] = "";
        (void)findings_append(name, sizeof name, mesh_str(one->nodes[i]));
        ITEMS_ADD(&names, "~s", (const char *)name);
    }
    findings_write_text(one, what, sizeof what);
    findings_write_command(def->command, c, command);
    (void)findings_append(node, sizeof node, mesh_str(c->node));
    const int len = snprintf(runbook, sizeof runbook, "docs/runbook.md#%s", def->section);
    for (int i = 0; i < len; i++)
        runbook[i] = runbook[i] == ' ' ? '-' : (char)tolower((unsigned char)runbook[i]);
    LOCAL_BUF(process);
    int rc = c->id.data != NULL && c->module.len > 0 && !c->is_truncated
                 ? mesh_build(&process, "%{capability: ~b, module: ~b, id: ~b}", c->capability, c->module, c->id)
                 : mesh_put_nil(&process);
    rc = rc ? rc : items_list(&names, &nodes);
    return rc ? rc
              : mesh_build(out,
                           "%{kind: ~s, level: ~s, who: ~s, what: ~s, remedy: ~s, next: ~s, node: ~s, nodes: ~t, "
                           "process: ~t, screen: ~s, alert: ~s, runbook: ~s, of_kind: ~u}",
                           def->name, def->level, (const char *)one->who, (const char *)what, def->remedy,
                           (const char *)command, (const char *)node, nodes, mesh_buf_term(&process), def->screen,
                           strncmp(def->section, "Mesh", 4) == 0 ? def->section : "", (const char *)runbook,
                           (uint64_t)of_kind);
}

/* Reports the first query of a node that has failed, unless the node is leaving. Returns whether the node lacks one of
 * the survey's functions. */
static bool findings_check_replies(struct findings *f, const struct survey *s, size_t i)
{
    const mesh_bytes state = survey_state(s, i);
    const bool is_ending = bytes_have_prefix(state, "drain") || bytes_equal_text(state, "crashed");
    const char *function;
    bool is_older = false, is_reported = is_ending;
    const struct view *view;
    for (size_t v = 0; (view = survey_view(s, v, &function)) != NULL; v++) {
        const struct view_node *n = i < view->count ? &view->nodes[i] : NULL;
        if (n != NULL && n->error == MESH_EINVAL) {
            is_older = true;
        } else if (n != NULL && n->error != MESH_OK && n->error != MESH_ESTOPPING && n->error != MESH_ELOST &&
                   !is_reported) {
            findings_add(f, FINDING_CHECK_FAILED, (struct culprit){.node = n->name},
                         "Has not reported its %s, so findings may be missing: %s.", function, n->why.text);
            is_reported = true;
        }
    }
    return is_older;
}

int findings_build(const struct survey *survey, mesh_buf *out)
{
    struct findings f = {.of_kind = {NULL}};
    LOCAL_ITEMS(older);
    LOCAL_ITEMS(all);
    for (size_t i = 0; i < survey->info.count; i++) {
        const struct view_node *n = &survey->info.nodes[i];
        if (!n->answered && !n->beam && !n->gone)
            findings_add(&f, FINDING_SILENT_NODE, (struct culprit){.node = n->name}, "Does not answer: %s.",
                         n->why.text);
        if (!n->answered)
            continue;
        rules_of_node(&f, survey, i);
        rules_of_processes(&f, survey, i);
        rules_of_reports(&f, survey, i);
        if (findings_check_replies(&f, survey, i))
            ITEMS_ADD(&older, "~s", (const char *)n->name);
    }
    rules_of_cluster(&f, survey);
    rules_of_load(&f, survey);
    for (enum finding_kind kind = 0; kind < FINDING_KINDS; kind++) {
        struct findings_of_kind *found = f.of_kind[kind];
        for (size_t i = 0; found != NULL && i < found->count && i < FINDINGS_PER_KIND_MAX; i++) {
            items_add_built(&all, findings_build_one(&finding_defs[kind], &found->kept[i], found->count, &all.one));
            free(found->kept[i].nodes);
        }
        free(found);
    }
    mesh_term list, nodes;
    int rc = items_list(&all, &list);
    rc = rc ? rc : items_list(&older, &nodes);
    return rc ? rc : mesh_build(out, "%{findings: ~t, older: ~t}", list, nodes);
}
