/* The rules that compare nodes: lost, restarted and missing ones, missing links, and differing clocks, views, builds
 * and settings. */
#include "gateway/routes/findings/rules.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/durations.h"
#include "gateway/routes/findings/survey.h"

enum {
    RULES_SETTLED_MS = 10000, /* a younger node may still be connecting */
    RULES_RESTARTS_MS = 1800000,
    RULES_NAMES_SHOWN = 3,
};

/* ---- Members ---- */

static bool rules_is_listed(const struct view *view, mesh_bytes name)
{
    for (size_t i = 0; i < view->count; i++)
        if (!view->nodes[i].gone && bytes_equal_text(name, view->nodes[i].name))
            return true;
    return false;
}

/* Returns a sentence, after a space, with the reason why the i-th node's dials to a peer fail, or an empty text. */
static struct finding_quote rules_explain_absence(const struct survey *s, size_t i, mesh_bytes peer)
{
    struct finding_quote quote = {""};
    mesh_bytes name, why;
    struct item_cursor missing = findings_list(survey_reply(&s->vitals, i), "missing");
    for (mesh_term item; items_next(&missing, &item);)
        if (mesh_match(item, "%{node: ~b, why: ~b}", &name, &why) == MESH_OK && bytes_equal(name, peer))
            snprintf(quote.text, sizeof quote.text, " Attempts to connect fail: %.*s.", FINDINGS_TEXT(why));
    return quote;
}

/* Whether a lost node is known to have ended, because it is back as another run. Until then it may only be paused or
 * cut off. Nodes of 0.6 do not report has_survived. */
static bool rules_has_ended(mesh_term loss)
{
    return mesh_match(loss, "%{is_back: true}") == MESH_OK && mesh_match(loss, "%{has_survived: true}") != MESH_OK;
}

/* Counts the runs of a node that another one has seen end. A link that breaks repeatedly belongs to one run. */
static uint64_t rules_count_runs(mesh_term vitals, mesh_bytes node)
{
    uint64_t runs = 0, previous = UINT64_MAX, creation, ago_ms;
    mesh_bytes name;
    struct item_cursor losses = findings_list(vitals, "losses");
    for (mesh_term item; items_next(&losses, &item);)
        if (mesh_match(item, "%{node: ~b, creation: ~u, ago_ms: ~u}", &name, &creation, &ago_ms) == MESH_OK &&
            bytes_equal(name, node) && ago_ms < RULES_RESTARTS_MS && rules_has_ended(item)) {
            runs += creation != previous;
            previous = creation;
        }
    return runs;
}

static void rules_losses(struct findings *f, const struct survey *s, size_t i)
{
    const mesh_term vitals = survey_reply(&s->vitals, i);
    struct culprit c = {.node = s->info.nodes[i].name};
    uint64_t ago_ms;
    if (s->info.count == 1 && mesh_match(vitals, "%{left_open: true, losses: []}") == MESH_OK &&
        mesh_match(survey_reply(&s->info, i), "%{uptime_ms: ~u}", &ago_ms) == MESH_OK && ago_ms < RULES_EVENT_MS / 3)
        findings_add(f, FINDING_RESTARTS, c, "Started %s ago, after it had been killed or had crashed.",
                     findings_time(ago_ms).text);
    struct item_cursor losses = findings_list(vitals, "losses");
    for (mesh_term item;
         items_next(&losses, &item) && mesh_match(item, "%{node: ~b, ago_ms: ~u}", &c.name, &ago_ms) == MESH_OK;) {
        const uint64_t runs = rules_count_runs(vitals, c.name);
        if (runs > 1 && rules_has_ended(item))
            findings_add(f, FINDING_RESTARTS, FINDINGS_CAUSE(c, c.name),
                         "Has been killed or has crashed %" PRIu64 " times in 30 min, last %s ago.", runs,
                         findings_time(ago_ms).text);
        if (ago_ms < RULES_EVENT_MS && mesh_match(item, "%{is_back: false}") == MESH_OK &&
            !rules_is_listed(&s->info, c.name))
            findings_add(f, FINDING_LOST_NODE, FINDINGS_CAUSE(c, c.name),
                         "Left %s ago without a stop: it has crashed or was killed, or %s cannot reach it.%s",
                         findings_time(ago_ms).text, c.node, rules_explain_absence(s, i, c.name).text);
    }
}

static bool rules_is_settled(const struct survey *s, size_t i)
{
    uint64_t uptime_ms;
    return mesh_match(survey_reply(&s->info, i), "%{uptime_ms: ~u, draining: false}", &uptime_ms) == MESH_OK &&
           uptime_ms >= RULES_SETTLED_MS;
}

/* Names the first node that lacks a link to this one. With a link to each of the others, there is nothing to search. */
static void rules_links(struct findings *f, const struct survey *s, size_t i)
{
    struct view peers;
    if (findings_list(survey_reply(&s->info, i), "links").left + 1 >= s->info.count || !rules_is_settled(s, i))
        return;
    const int rc = view_list(&peers, survey_reply(&s->info, i));
    for (size_t k = i + 1; rc == MESH_OK && k < s->info.count; k++)
        if (rules_is_settled(s, k) && !rules_is_listed(&peers, mesh_str(s->info.nodes[k].name))) {
            findings_add(f, FINDING_MISSING_LINK, (struct culprit){.node = s->info.nodes[i].name},
                         "Is not connected to %s, so both may run the same process.%s", s->info.nodes[k].name,
                         rules_explain_absence(s, i, mesh_str(s->info.nodes[k].name)).text);
            break;
        }
    view_fini(&peers);
}

/* Reports the i-th node's peers that the survey lacks, because the node that was asked for the list has no link to
 * them. */
static void rules_unlisted_peers(struct findings *f, const struct survey *s, size_t i)
{
    struct culprit c = {.node = s->info.nodes[i].name};
    if (mesh_match(survey_reply(&s->vitals, i), "%{partial_partition: true}") != MESH_OK)
        return;
    struct item_cursor links = findings_list(survey_reply(&s->info, i), "links");
    for (mesh_term item; items_next(&links, &item);)
        if (mesh_match(item, "%{name: ~b}", &c.name) == MESH_OK && !rules_is_listed(&s->info, c.name))
            findings_add(f, FINDING_MISSING_LINK, FINDINGS_CAUSE(c, c.name),
                         "Is connected to %s, but not to every node, so a process may run twice.", c.node);
}

static void rules_views(struct findings *f, const struct survey *s, size_t i)
{
    struct culprit c = {.node = s->info.nodes[i].name};
    struct item_cursor at = items_of(survey_reply(&s->capabilities, i));
    for (mesh_term item; items_next(&at, &item);)
        if (mesh_match(item, "%{name: ~b, differs: true}", &c.name) == MESH_OK)
            findings_add(f, FINDING_VIEWS_DIFFER, FINDINGS_CAUSE(c, c.name),
                         "An Elixir node lists other nodes for this capability than %s does.%s", c.node,
                         FINDINGS_LOGGED(survey_reply(&s->vitals, i), "view of Elixir Mesh node differs").text);
}

/* Reports the nodes that discovery lists but that cannot be reached, unless the survey has them or another finding
 * explains their absence. */
static void rules_missing(struct findings *f, const struct survey *s, size_t i)
{
    struct culprit c = {.node = s->info.nodes[i].name};
    uint64_t since_ms;
    mesh_bytes why;
    if (bytes_equal_text(survey_state(s, i), "refused"))
        return;
    struct item_cursor missing = findings_list(survey_reply(&s->vitals, i), "missing");
    for (mesh_term item; items_next(&missing, &item);)
        if (mesh_match(item, "%{node: ~b, since_ms: ~u, why: ~b}", &c.name, &since_ms, &why) == MESH_OK &&
            !rules_is_listed(&s->info, c.name) && !findings_have(f, FINDING_LOST_NODE, c.name))
            findings_add(f, FINDING_MISSING_NODE, FINDINGS_CAUSE(c, c.name),
                         "Is listed by discovery, but %s has failed to connect to it for %s: %.*s.", c.node,
                         findings_time(since_ms).text, FINDINGS_TEXT(why));
}

/* Reports the other causes that keep nodes apart. A node that is alone is not reported if a finding about its peer
 * already explains that. */
static void rules_apart(struct findings *f, const struct survey *s, size_t i)
{
    const struct culprit node = {.node = s->info.nodes[i].name};
    struct culprit c = node;
    mesh_bytes kind, detail;
    struct item_cursor apart = findings_list(survey_reply(&s->vitals, i), "apart");
    for (mesh_term item; items_next(&apart, &item) &&
                         mesh_match(item, "%{kind: ~a, name: ~b, detail: ~b}", &kind, &c.name, &detail) == MESH_OK;)
        if (bytes_equal_text(kind, "twin"))
            findings_add(f, FINDING_DUPLICATE_NAME, FINDINGS_CAUSE(c, c.name), "Is also the name of a node at %.*s.",
                         FINDINGS_TEXT(detail));
        else if (bytes_equal_text(kind, "plain"))
            findings_add(f, FINDING_PLAIN_PEER, FINDINGS_CAUSE(c, c.name),
                         "Runs at %.*s and cannot encrypt, so %s refuses it without allow-plain.",
                         FINDINGS_TEXT(detail), c.node);
        else if (bytes_equal_text(kind, "no_records"))
            findings_add(f, FINDING_EMPTY_DNS, FINDINGS_CAUSE(c, c.name),
                         "Has no records, so %.*s finds no nodes, and each may serve alone.", FINDINGS_TEXT(detail));
        else if (bytes_equal_text(kind, "alone") && !findings_have(f, FINDING_LOST_NODE, c.name) &&
                 !findings_have(f, FINDING_MISSING_NODE, c.name))
            findings_add(f, FINDING_ALONE, node, "Serves without a peer, so a process may run twice. %.*s: %.*s.",
                         FINDINGS_TEXT(c.name), FINDINGS_TEXT(detail));
}

/* ---- Clocks ---- */

struct rules_clock {
    int64_t offset_ms; /* the clock's offset from the monotonic clock of the program that asks */
    const char *node;  /* the clock's node, or NULL for that program's own wall clock */
};

static int rules_compare_clocks(const void *x, const void *y)
{
    const struct rules_clock *a = x, *b = y;
    return (a->offset_ms > b->offset_ms) - (a->offset_ms < b->offset_ms);
}

/* Compares each node's clock with the median of all clocks. The asking program's own counts too, and breaks a tie. */
static void rules_clocks(struct findings *f, const struct survey *s)
{
    struct rules_clock *clocks = must_calloc(s->health.count + 1, sizeof *clocks);
    size_t count = 1;
    uint64_t now_ms;
    clocks[0].offset_ms = s->clock_offset_ms;
    for (size_t i = 0; i < s->health.count; i++)
        if (mesh_match(survey_reply(&s->health, i), "%{now_ms: ~u}", &now_ms) == MESH_OK && now_ms < INT64_MAX / 2)
            clocks[count++] = (struct rules_clock){(int64_t)now_ms - (int64_t)(s->health.nodes[i].at_ns / NS_PER_MS),
                                                   s->health.nodes[i].name};
    qsort(clocks, count, sizeof *clocks, rules_compare_clocks);
    const struct rules_clock *upper = &clocks[count / 2], *lower = &clocks[(count - 1) / 2];
    const struct rules_clock *median = s->clock_offset_ms >= upper->offset_ms ? upper : lower;
    for (const struct rules_clock *c = clocks; c < clocks + count; c++) {
        const int64_t ahead_ms = c->offset_ms - median->offset_ms;
        if (c->node != NULL && llabs(ahead_ms) >= RULES_CLOCK_MS)
            findings_add(f, FINDING_CLOCK, (struct culprit){.node = c->node}, "Its clock is %s %s that of %s.",
                         findings_time((uint64_t)llabs(ahead_ms)).text, ahead_ms > 0 ? "ahead of" : "behind",
                         median->node != NULL ? median->node : "the machine that asks");
    }
    free(clocks);
}

/* ---- Builds and settings ---- */

/* Something that should have one value on all nodes that have it in the same scope. */
struct rules_fact {
    enum finding_kind kind;
    mesh_bytes name, scope, value;
    const char *node;
};

struct rules_facts {
    struct rules_fact *at;
    size_t count, capacity;
};

static void rules_note(struct rules_facts *facts, struct rules_fact fact)
{
    if (facts->count == facts->capacity)
        ARRAY_MUST_GROW(facts->at, facts->capacity, 64);
    facts->at[facts->count++] = fact;
}

/* Records the builds that a node reports. A program that contains the library is compared only with programs of the
 * same name and release. */
static void rules_note_builds(struct rules_facts *facts, const char *node, mesh_term builds)
{
    struct rules_fact fact = {FINDING_BUILDS_DIFFER, .node = node};
    mesh_bytes version, file;
    if (mesh_match(builds, "%{version: ~b, file: ~b, build: ~b}", &version, &file, &fact.value) != MESH_OK)
        return;
    const char *slash = file.len > 0 ? memrchr(file.data, '/', file.len) : NULL;
    const size_t folder = slash != NULL ? (size_t)(slash + 1 - (const char *)file.data) : 0;
    rules_note(facts, (struct rules_fact){
                          fact.kind, {(const char *)file.data + folder, file.len - folder}, version, fact.value, node});
    rules_note(facts, (struct rules_fact){fact.kind, mesh_str("Mesh"), mesh_str("release"), version, node});
    struct item_cursor modules = findings_list(builds, "modules");
    for (mesh_term item; items_next(&modules, &item);)
        if (mesh_match(item, "%{name: ~b, build: ~b}", &fact.name, &fact.value) == MESH_OK)
            rules_note(facts, fact);
}

static void rules_note_settings(struct rules_facts *facts, const char *node, mesh_term vitals)
{
    struct rules_fact fact = {FINDING_SETTINGS_DIFFER, .node = node};
    struct item_cursor reports = findings_list(vitals, "reports");
    for (mesh_term report, item, scope; items_next(&reports, &report);)
        for (struct item_cursor at = findings_list(report, "settings"); items_next(&at, &item);)
            if (mesh_match(item, "%{name: ~b, scope: ~t, value: ~b}", &fact.name, &scope, &fact.value) == MESH_OK) {
                fact.scope = (mesh_bytes){scope.data, scope.len};
                rules_note(facts, fact);
            }
}

static int rules_compare_topics(const struct rules_fact *a, const struct rules_fact *b)
{
    const int order = a->kind != b->kind ? (int)a->kind - (int)b->kind : bytes_compare(a->name, b->name);
    return order != 0 ? order : bytes_compare(a->scope, b->scope);
}

static int rules_compare_facts(const void *x, const void *y)
{
    const struct rules_fact *a = x, *b = y;
    int order = rules_compare_topics(a, b);
    order = order != 0 ? order : bytes_compare(a->value, b->value);
    return order != 0 ? order : strcmp(a->node, b->node);
}

/* Writes "VALUE on NODE, NODE; VALUE on NODE" for the sorted facts of one topic. */
static void rules_differ(struct findings *f, const struct rules_fact *first, const struct rules_fact *end)
{
    char text[1024] = "";
    FILE *to = fmemopen(text, sizeof text - 1, "w");
    for (const struct rules_fact *run = first, *at = run; to != NULL && run < end; run = at) {
        const size_t shown = first->kind == FINDING_BUILDS_DIFFER && run->value.len > 12 ? 8 : run->value.len;
        fprintf(to, "%s%.*s on", run == first ? "" : "; ", FINDINGS_TEXT(((mesh_bytes){run->value.data, shown})));
        for (; at < end && bytes_equal(at->value, run->value); at++)
            if (at - run < RULES_NAMES_SHOWN)
                fprintf(to, "%s %s", at == run ? "" : ",", at->node);
        if (at - run > RULES_NAMES_SHOWN)
            fprintf(to, " and %td more", at - run - RULES_NAMES_SHOWN);
    }
    if (to != NULL)
        fclose(to);
    findings_add(f, first->kind, (struct culprit){.name = first->name}, "Is %s.", text);
}

void rules_of_cluster(struct findings *f, const struct survey *s)
{
    struct rules_facts facts = {.at = NULL};
    for (size_t i = 0; i < s->info.count; i++) {
        rules_losses(f, s, i);
        rules_links(f, s, i);
        rules_unlisted_peers(f, s, i);
        rules_views(f, s, i);
        rules_note_builds(&facts, s->info.nodes[i].name, survey_reply(&s->builds, i));
        rules_note_settings(&facts, s->info.nodes[i].name, survey_reply(&s->vitals, i));
    }
    for (size_t i = 0; i < s->info.count; i++) {
        rules_missing(f, s, i);
        rules_apart(f, s, i);
    }
    rules_clocks(f, s);
    if (facts.count > 1)
        qsort(facts.at, facts.count, sizeof *facts.at, rules_compare_facts);
    for (size_t first = 0, end = 0; first < facts.count; first = end) {
        while (end < facts.count && rules_compare_topics(&facts.at[first], &facts.at[end]) == 0)
            end++;
        if (!bytes_equal(facts.at[first].value, facts.at[end - 1].value))
            rules_differ(f, &facts.at[first], &facts.at[end]);
    }
    free(facts.at);
}
