/* The rules about one node: its state, store, resources, secrets and clients. */
#include "gateway/routes/findings/rules.h"

#include <stdio.h>

#include "base/util/minmax.h"
#include "gateway/routes/findings/survey.h"

enum {
    RULES_SLOW_STORE_MS = 2000,
    RULES_SLOW_COMMIT_MS = 500, /* the mean commit time that counts as slow; a call may wait for two commits */
    RULES_SLOW_COMMITS_MIN = 3,
    RULES_SLOW_CALLS_MIN = 5,
    RULES_SLOW_CALLS_ONE_IN = 10,
    RULES_FULL_PERCENT = 80,
    RULES_EXPIRY_DAYS = 28,
    RULES_REFUSALS_MIN = 5,
    RULES_REFUSED_ONE_IN = 5,
    RULES_STORM_MIN = 50,
    RULES_SOCKETS_PER_EXCESS = 1000, /* one slow or greedy client among this many sockets is ordinary */
};

/* ---- State and store ---- */

static void rules_speed(struct findings *f, mesh_term vitals, struct culprit node, bool judges_store)
{
    uint64_t span_ms, commits, sum_ms, calls, slow;
    if (mesh_match(vitals, "%{span_ms: ~u, commits: %{count: ~u, sum_ms: ~u}, calls: %{count: ~u, slow: ~u}}", &span_ms,
                   &commits, &sum_ms, &calls, &slow) != MESH_OK)
        return;
    node = FINDINGS_CAUSE(node, mesh_str("slow"));
    if (judges_store && commits >= RULES_SLOW_COMMITS_MIN && sum_ms / commits >= RULES_SLOW_COMMIT_MS)
        findings_add(f, FINDING_SLOW_STORE, node, "Its %s of the last %s took %s on average.",
                     findings_count(commits, "commit").text, findings_time(span_ms).text,
                     findings_time(sum_ms / commits).text);
    if (slow >= RULES_SLOW_CALLS_MIN && slow > calls / RULES_SLOW_CALLS_ONE_IN)
        findings_add(f, FINDING_CALLS_SLOW, node, "%" PRIu64 " of its %s of the last %s took over a second.", slow,
                     findings_count(calls, "call").text, findings_time(span_ms).text);
}

static void rules_unready(struct findings *f, mesh_term vitals, struct culprit node, mesh_bytes state, mesh_bytes why,
                          const char *unsaved)
{
    const enum finding_kind kind = findings_kind_of_state(state);
    struct finding_quote quote = {""};
    if (kind == FINDING_EXCLUDED || kind == FINDING_STORE_UNPROVEN)
        quote = FINDINGS_LOGGED(vitals, "capability settings differ between nodes",
                                "store is not proven to be shared; durable processes wait");
    findings_add(f, kind, FINDINGS_CAUSE(node, kind == FINDING_STORE_STALLED ? state : why), "Is not ready: %.*s.%s%s",
                 FINDINGS_TEXT(why), unsaved, quote.text);
}

/* A node without `health` is judged by the statistics of its store. */
static void rules_state(struct findings *f, const struct survey *s, size_t i, struct culprit node)
{
    const mesh_term stats = survey_reply(&s->stats, i), vitals = survey_reply(&s->vitals, i);
    const mesh_bytes state = survey_state(s, i);
    uint64_t failing_since_ms = 0, unsaved_ms = 0;
    mesh_bytes why = {NULL, 0};
    char unsaved[128] = "";
    (void)mesh_match(stats, "%{health: %{store: %{failing_since_ms: ~u, why: ~b}}}", &failing_since_ms, &why);
    if (mesh_match(stats, "%{health: %{store: %{oldest_unsaved_ms: ~u}}}", &unsaved_ms) == MESH_OK && unsaved_ms > 0)
        snprintf(unsaved, sizeof unsaved, " The oldest unsaved change is %s old.", findings_time(unsaved_ms).text);
    const bool names_store = bytes_have_prefix(state, "store");
    rules_speed(f, vitals, node, !names_store && failing_since_ms == 0);
    if (failing_since_ms != 0 && !names_store)
        findings_add(f, FINDING_STORE_FAILING, FINDINGS_CAUSE(node, why), "Calls to durable processes wait: %.*s.%s",
                     FINDINGS_TEXT(why), unsaved);
    else if (unsaved_ms >= RULES_SLOW_STORE_MS && !names_store)
        findings_add(f, FINDING_SLOW_STORE, FINDINGS_CAUSE(node, mesh_str("slow")), "%s", unsaved + 1);
    if (bytes_equal_text(state, "drained") && mesh_match(vitals, "%{stopping: false}") == MESH_OK)
        findings_add(f, FINDING_DRAINED, FINDINGS_CAUSE(node, mesh_str(node.node)),
                     "Has handed its shards over, and serves none until it is restarted or undrained.");
    else if (mesh_match(survey_reply(&s->health, i), "%{why: ~b}", &why) == MESH_OK &&
             !bytes_equal_text(state, "serving") && !bytes_have_prefix(state, "drain"))
        rules_unready(f, vitals, node, state, why, names_store ? unsaved : "");
}

/* Reports the data that a node has lost. Returns the number of lost states among it, so that a failed last save gets no
 * second finding. */
static uint64_t rules_lost_data(struct findings *f, mesh_term vitals, struct culprit node)
{
    uint64_t count, ago_ms, states = 0;
    mesh_bytes kind, cause;
    struct item_cursor losses = findings_list(vitals, "lost_data");
    for (mesh_term item; items_next(&losses, &item);) {
        if (mesh_match(item, "%{kind: ~b, cause: ~b, count: ~u, ago_ms: ~u}", &kind, &cause, &count, &ago_ms) !=
                MESH_OK ||
            ago_ms >= RULES_EVENT_MS)
            continue;
        const bool is_state = bytes_equal_text(kind, "state");
        states += is_state ? count : 0;
        findings_add(f, FINDING_DATA_LOST, FINDINGS_CAUSE(node, kind, cause),
                     "Has lost %s %.*s with the cause %.*s %s since its start, last %s ago.%s",
                     bytes_equal_text(kind, "info") ? "an" : "a", FINDINGS_TEXT(kind), FINDINGS_TEXT(cause),
                     findings_count(count, "time").text, findings_time(ago_ms).text,
                     is_state ? FINDINGS_LOGGED(vitals, "cannot save snapshot").text : "");
    }
    return states;
}

static void rules_saved_data(struct findings *f, mesh_term vitals, struct culprit node)
{
    uint64_t count, ago_ms;
    if (mesh_match(vitals, "%{schema_refusals: %{count: ~u, ago_ms: ~u}}", &count, &ago_ms) == MESH_OK && count > 0 &&
        ago_ms < RULES_EVENT_MS)
        findings_add(f, FINDING_TYPES_CHANGED, FINDINGS_CAUSE(node, mesh_str("types")),
                     "Has refused %s since its start to misread saved data.%s", findings_count(count, "time").text,
                     FINDINGS_LOGGED(vitals, "access to saved data refused").text);
    const uint64_t reported = rules_lost_data(f, vitals, node);
    if (mesh_match(vitals, "%{lost_states: %{count: ~u, ago_ms: ~u}}", &count, &ago_ms) != MESH_OK ||
        count <= reported || ago_ms >= RULES_EVENT_MS)
        return;
    const struct finding_quote quote =
        FINDINGS_LOGGED(vitals, "cannot save snapshot", "cannot delete snapshot", "cannot store migrated snapshot",
                        "store cannot save a process", "dropping a kept snapshot; the store has a later one");
    findings_add(f, FINDING_STATES_LOST, FINDINGS_CAUSE(node, (mesh_bytes){quote.text, strcspn(quote.text, ",")}),
                 "Has dropped or failed to save %s since its start.%s", findings_count(count, "snapshot").text,
                 quote.text);
}

/* ---- Resources ---- */

static bool rules_is_nearly_full(uint64_t used, uint64_t limit)
{
    return limit > 0 && (double)used * 100 > (double)limit * (double)RULES_FULL_PERCENT;
}

static void rules_resources(struct findings *f, mesh_term vitals, struct culprit node)
{
    uint64_t span_ms, memory, memory_limit, files, max_files, sent, dropped, count;
    mesh_bytes name;
    if (mesh_match(vitals,
                   "%{span_ms: ~u, memory_bytes: ~u, memory_limit_bytes: ~u, open_files: ~u, max_files: ~u, "
                   "spans: %{sent: ~u, dropped: ~u}}",
                   &span_ms, &memory, &memory_limit, &files, &max_files, &sent, &dropped) != MESH_OK)
        return;
    const struct culprit shared = FINDINGS_CAUSE(node, mesh_str("usage"));
    if (rules_is_nearly_full(memory, memory_limit))
        findings_add(f, FINDING_MEMORY, shared, "Uses %s of its limit of %s.", findings_size(memory).text,
                     findings_size(memory_limit).text);
    if (rules_is_nearly_full(files, max_files))
        findings_add(f, FINDING_OPEN_FILES, shared, "Has %" PRIu64 " of at most %" PRIu64 " files open.", files,
                     max_files);
    if (dropped > sent / 9)
        findings_add(f, FINDING_SPANS_DROPPED, shared, "Has dropped %s in the last %s, and sent %" PRIu64 ".%s",
                     findings_count(dropped, "span").text, findings_time(span_ms).text, sent,
                     FINDINGS_LOGGED(vitals, "span export failed", "collector rejected spans").text);
    struct item_cursor limits = findings_list(vitals, "limits");
    for (mesh_term item; items_next(&limits, &item);)
        if (mesh_match(item, "%{limit: ~b, count: ~u}", &name, &count) == MESH_OK)
            findings_add(f, FINDING_LIMIT_REACHED, FINDINGS_CAUSE(node, name),
                         "Has reached the limit %.*s %s in the last %s.", FINDINGS_TEXT(name),
                         findings_count(count, "time").text, findings_time(span_ms).text);
}

/* ---- Secrets ---- */

static void rules_expiry(struct findings *f, struct culprit node, const char *what, uint64_t end_ms, uint64_t now_ms)
{
    if (end_ms != 0 && end_ms <= now_ms)
        findings_add(f, FINDING_CERTIFICATE_EXPIRED, node, "%s expired %s ago.", what,
                     findings_time(now_ms - end_ms).text);
    else if (end_ms != 0 && (end_ms - now_ms) / 86400000 < RULES_EXPIRY_DAYS)
        findings_add(f, FINDING_CERTIFICATE, node, "%s expires in %s.", what, findings_time(end_ms - now_ms).text);
}

static void rules_secrets(struct findings *f, mesh_term health, mesh_term vitals, struct culprit node)
{
    uint64_t now_ms, certificate_ms, chain_ms, ca_ms, refused, plain_allowed, plain_links, old_links;
    if (mesh_match(health,
                   "%{now_ms: ~u, certificate_expires_ms: ~u, chain_expires_ms: ~u, ca_expires_ms: ~u, "
                   "tls_files_refused: ~u, plain_allowed: ~u, plain_links: ~u, old_cookie_links: ~u}",
                   &now_ms, &certificate_ms, &chain_ms, &ca_ms, &refused, &plain_allowed, &plain_links,
                   &old_links) != MESH_OK)
        return;
    rules_expiry(f, node, "Its certificate", certificate_ms, now_ms);
    rules_expiry(f, node, "An intermediate certificate", chain_ms, now_ms);
    rules_expiry(f, node, "The certificate of its CA", ca_ms, now_ms);
    if (refused != 0)
        findings_add(f, FINDING_TLS_FILES, node, "Has refused its new files, and uses the old ones.%s",
                     FINDINGS_LOGGED(vitals, "cannot reload TLS certificates; keeping the old ones").text);
    if (plain_allowed != 0)
        findings_add(f, FINDING_PLAIN_ALLOWED, FINDINGS_CAUSE(node, mesh_str("links")),
                     "Accepts connections without TLS, and has %" PRIu64 ".", plain_links);
    if (old_links != 0)
        findings_add(f, FINDING_OLD_COOKIE, FINDINGS_CAUSE(node, mesh_str("links")), "Has %s made with the old cookie.",
                     findings_count(old_links, "link").text);
}

void rules_of_node(struct findings *f, const struct survey *s, size_t i)
{
    const struct culprit node = {.node = s->info.nodes[i].name};
    rules_state(f, s, i, node);
    rules_saved_data(f, survey_reply(&s->vitals, i), node);
    rules_resources(f, survey_reply(&s->vitals, i), node);
    rules_secrets(f, survey_reply(&s->health, i), survey_reply(&s->vitals, i), node);
}

/* ---- Clients: gateway/ports/client_report.h ---- */

static void rules_name_busiest(mesh_term report, char *text, size_t size)
{
    mesh_bytes subject;
    uint64_t per_s;
    text[0] = '\0';
    if (mesh_match(report, "%{subjects: [%{subject: ~b, per_s: ~u} | _]}", &subject, &per_s) == MESH_OK &&
        subject.len > 0)
        snprintf(text, size, " The busiest subject is %.*s, with %" PRIu64 " requests a second.",
                 FINDINGS_TEXT(subject), per_s);
}

/* A port on the internet always refuses a few strangers, so only a share of all its clients counts. A refused page
 * keeps retrying while an accepted one keeps its socket, so the share is one of clients and not of attempts. */
static void rules_refusals(struct findings *f, mesh_term report, struct culprit node, uint64_t served, uint64_t span_ms)
{
    uint64_t total = 0, most = 0, count;
    mesh_bytes reason, commonest = {NULL, 0};
    struct item_cursor refused = findings_list(report, "refused");
    for (mesh_term item;
         items_next(&refused, &item) && mesh_match(item, "%{reason: ~b, count: ~u}", &reason, &count) == MESH_OK;) {
        total += count;
        if (count > most)
            most = count, commonest = reason;
    }
    uint64_t clients = total;
    (void)mesh_match(report, "%{refused_clients: ~u}", &clients);
    if (clients >= RULES_REFUSALS_MIN && clients > served / (RULES_REFUSED_ONE_IN - 1))
        findings_add(f, FINDING_CLIENTS_REFUSED, FINDINGS_CAUSE(node, commonest),
                     "Has refused clients of its public port %s in the last %s, %" PRIu64 " with the reason \"%.*s\".",
                     findings_count(total, "time").text, findings_time(span_ms).text, most, FINDINGS_TEXT(commonest));
}

static void rules_gateway(struct findings *f, mesh_term report, struct culprit node)
{
    uint64_t span_ms, opened, peak, identified, count;
    mesh_bytes problem, limit;
    char busiest[400];
    if (mesh_match(report, "%{span_ms: ~u, opened: ~u, peak: ~u, identified: ~u, key_problem: ~b}", &span_ms, &opened,
                   &peak, &identified, &problem) != MESH_OK)
        return;
    rules_name_busiest(report, busiest, sizeof busiest);
    rules_refusals(f, report, node, max_u64(identified, peak), span_ms);
    if (problem.len > 0)
        findings_add(f, FINDING_TOKEN_KEYS, node, "Cannot renew the keys that verify tokens: %.*s.",
                     FINDINGS_TEXT(problem));
    if (opened >= RULES_STORM_MIN && opened / 2 > peak)
        findings_add(f, FINDING_RECONNECT_STORM, FINDINGS_CAUSE(node, mesh_str("storm")),
                     "Has accepted %" PRIu64 " sockets in the last %s, with at most %" PRIu64 " open at a time.%s",
                     opened, findings_time(span_ms).text, peak, busiest);
    struct item_cursor limits = findings_list(report, "limits");
    for (mesh_term item; items_next(&limits, &item);)
        if (mesh_match(item, "%{reason: ~b, count: ~u}", &limit, &count) == MESH_OK &&
            count > peak / RULES_SOCKETS_PER_EXCESS)
            findings_add(f, FINDING_SOCKET_LIMIT, FINDINGS_CAUSE(node, limit),
                         "Has reached the limit %.*s %s in the last %s.%s", FINDINGS_TEXT(limit),
                         findings_count(count, "time").text, findings_time(span_ms).text, busiest);
}

void rules_of_reports(struct findings *f, const struct survey *s, size_t i)
{
    struct item_cursor reports = findings_list(survey_reply(&s->vitals, i), "reports");
    const struct culprit node = {.node = s->info.nodes[i].name};
    for (mesh_term report; items_next(&reports, &report);) {
        mesh_bytes why;
        if (mesh_match(report, "%{starting: ~b}", &why) == MESH_OK && !bytes_equal_text(survey_state(s, i), "starting"))
            findings_add(f, FINDING_NOT_READY, node, "Is not ready: %.*s.", FINDINGS_TEXT(why));
        rules_gateway(f, report, node);
    }
}
