/* Checks a chaos run against its scenario's guarantees, and prints the result. See report.h. */
#include "report.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/print.h"
#include "base/util/alloc.h"
#include "cli/text/columns.h"

enum { STORY_LINES_MAX = 10000, PROMPT_MS = 2000 };

/* ---- counting ---------------------------------------------------------------------------------------------------- */

static void count_calls(struct report *p, const struct run *run)
{
    const struct history *h = &run->load.history;
    p->calls = h->call_count;
    p->casts = h->cast_count;
    p->unanswered = history_unanswered(h);
    for (size_t i = 0; i < h->call_count; i++) {
        const struct call_record *r = &h->calls[i];
        p->direct += call_succeeded(r) && !run->fleet.nodes[r->from].here;
        p->repeats += r->kind == CALL_REPEAT && call_end_ns(r) != 0 && r->error == MESH_OK;
        if (call_end_ns(r) == 0 || r->error == MESH_OK || r->node_left)
            continue;
        p->failed[r->error < REPORT_ERRORS ? r->error : 0]++; /* unknown errors use the slot of MESH_OK */
        p->failed_all++;
    }
}

static void count_in_calms(struct report *p, const struct run *r)
{
    const struct history *h = &r->load.history;
    for (const struct stable_period *c = r->stable_periods; c < r->stable_periods + r->stable_period_count; c++) {
        if (p->scenario->guarantees.prompt && c->from_ns > c->since_ns) /* the period follows a fault */
            p->stuck += history_stuck(h, c->from_ns, c->until_ns, PROMPT_MS);
        if (c->may_double)
            continue;
        p->doubled += history_doubled(h, c->from_ns, c->until_ns);
        p->stale += history_stale(h, c->from_ns, c->until_ns);
        const uint64_t until_ns = history_doubled_until(h, c->since_ns, c->until_ns);
        if (until_ns > 0 && (double)(until_ns - c->since_ns) / 1e6 > p->doubled_ms)
            p->doubled_ms = (double)(until_ns - c->since_ns) / 1e6;
    }
}

/* Runs the checks that only some scenarios guarantee. */
static void count_promised(struct report *p, struct history *h)
{
    const struct guarantees *guarantees = &p->scenario->guarantees;
    p->missing = guarantees->none_failed || guarantees->none_missing ? history_missing(h) : 0;
    const uint64_t replaced = guarantees->none_missing ? history_replaced(h) : 0;
    p->missing = replaced > p->missing ? replaced : p->missing; /* not the sum: both checks find most losses */
    p->unlinearizable = guarantees->linearizable ? history_unlinearizable(h) : 0;
    p->overtaken = guarantees->casts_in_order ? history_overtaken(h) : 0;
    p->below_saved = guarantees->checkpoints_stay ? history_below_saved(h) : 0;
    p->superseded = guarantees->never_superseded ? history_superseded(h) : 0;
    p->stuck += guarantees->prompt ? history_failed_audits(h) : 0;
}

static void count_replicated(struct report *p, const struct run *r)
{
    const struct history *h = &r->load.history;
    p->failed_audits = history_failed_audits(h);
    p->tallies = history_tally_faults(h);
    p->excess = p->tallies.updates_twice > p->excess ? p->tallies.updates_twice : p->excess;
    for (uint32_t id = 0; id < h->ids; id++)
        p->posts += (uint64_t)h->tallies[id].posts;
    p->event_kinds = r->event_kinds;
    memcpy(p->events, r->events, sizeof p->events);
}

static int compare_times(const void *a, const void *b)
{
    const uint64_t *l = a, *r = b;
    return (*l > *r) - (*l < *r);
}

static void measure(struct report *p, const struct run *r)
{
    const struct history *h = &r->load.history;
    uint64_t *outages = must_calloc((size_t)RUN_CHANGES_MAX * LOAD_WATCHES_MAX, sizeof *outages);
    for (size_t i = 0; i < r->change_count; i++) {
        const struct change *c = &r->changes[i];
        if (c->until_ns == UINT64_MAX)
            continue; /* the scenario did not get that far */
        history_moves(h, c, &p->moves);
        /* The return of a node after a fault does not count as an outage. */
        if (c->kind != CHANGE_JOIN || p->scenario->guarantees.none_failed)
            p->outages += history_outages(h, c, r->load.watch_ids, r->load.watch_count, outages + p->outages);
    }
    if (p->outages > 0) {
        qsort(outages, p->outages, sizeof *outages, compare_times);
        const size_t half = (p->outages - 1) / 2, most = (p->outages - 1) * 99 / 100;
        p->outage_ms_p50 = (double)outages[half] / 1e6;
        p->outage_ms_p99 = (double)outages[most] / 1e6;
    }
    free(outages);
}

/* ---- judging ----------------------------------------------------------------------------------------------------- */

static void break_promise(struct report *p, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void break_promise(struct report *p, const char *format, ...)
{
    const size_t len = strlen(p->broken);
    va_list args;
    const int before = snprintf(p->broken + len, sizeof p->broken - len, "%s", len > 0 ? "; " : "");
    va_start(args, format);
    if (before >= 0 && (size_t)before < sizeof p->broken - len)
        vsnprintf(p->broken + len + before, sizeof p->broken - len - (size_t)before, format, args);
    va_end(args);
}

static void expect_none(struct report *p, uint64_t count, const char *what)
{
    if (count > 0)
        break_promise(p, "%" PRIu64 " %s", count, what);
}

static double moved_ratio(const struct report *p)
{
    return p->moves.least > 0 ? (double)p->moves.moved / (double)p->moves.least : 0;
}

static void judge_replicated(struct report *p, bool timed)
{
    expect_none(p, p->changed_replies, "repeats of a key with another reply");
    expect_none(p, p->tallies.posts, "posts lost, doubled, out of order or from a lost state");
    expect_none(p, p->tallies.reminders, "reminders lost or doubled");
    expect_none(p, p->failed_audits + p->tallies.unread, "processes that cannot be read at the end");
    if (p->repeats == 0 || p->posts == 0)
        break_promise(p, "no repeat of a key was answered, or no post handled");
    for (const struct event_count *e = p->events; e < p->events + p->event_kinds; e++) {
        if (e->effective == 0 && p->played)
            break_promise(p, "%s never took effect", e->name);
        if (e->unserved > 0 || (timed && e->service_ms_max > p->scenario->guarantees.service_ms_max))
            break_promise(p, "no service for %" PRIu32 " ms after %s", e->service_ms_max, e->name);
    }
}

static void judge(struct report *p, bool timed)
{
    const struct guarantees *guarantees = &p->scenario->guarantees;
    if (!p->played)
        break_promise(p, "it was not played to its end");
    expect_none(p, p->unanswered, "calls without an outcome");
    expect_none(p, p->doubled, "processes doubled");
    expect_none(p, p->excess, "updates made twice");
    expect_none(p, p->stale, "processes under an older epoch");
    expect_none(p, p->contradictions, "answers that contradict the lives");
    expect_none(p, p->disagreements, "ids whose callers ask different processes");
    expect_none(p, p->faults, "programs that ended as they should not");
    expect_none(p, p->missing, "updates lost");
    expect_none(p, p->false_refusals, "refused updates that took effect");
    expect_none(p, p->unlinearizable, "answers that are not linearizable");
    expect_none(p, p->overtaken, "casts out of order");
    expect_none(p, p->below_saved, "answers behind a checkpoint");
    expect_none(p, p->superseded, "answers of superseded processes");
    expect_none(p, p->stuck, "calls neither served nor refused in time");
    expect_none(p, p->wrong_tags, "tags that differ from their account");
    if (p->scenario->store == SCENARIO_DURABLE && p->tags == 0)
        break_promise(p, "no account was found by its tag");
    if (guarantees->casts_in_order && p->casts == 0)
        break_promise(p, "no cast was handled");
    if (p->direct == 0)
        break_promise(p, "no direct call was answered");
    if (guarantees->none_failed)
        expect_none(p, p->failed_all, "calls failed");
    if (guarantees->minority_refuses && p->failed[MESH_ENOQUORUM] == 0)
        break_promise(p, "no call was refused for want of a majority");
    if (p->scenario->replicated)
        judge_replicated(p, timed);
    if (!timed)
        return;
    expect_none(p, p->late, "outcomes later than the deadline + 100 ms + their stall");
    if (guarantees->moved_ratio_max > 0 && moved_ratio(p) > guarantees->moved_ratio_max)
        break_promise(p, "moved %.3f times the least", moved_ratio(p));
    if (guarantees->outage_ms_max > 0 && p->outage_ms_p99 > guarantees->outage_ms_max)
        break_promise(p, "served again after %.0f ms", p->outage_ms_p99);
}

void report_make(struct report *p, const struct scenario *s, struct run *r, bool played)
{
    struct history *h = &r->load.history;
    *p = (struct report){.scenario = s, .played = played, .workers = r->fleet.workers};
    if (h->calls == NULL) {
        break_promise(p, "it could not be set up");
        return;
    }
    if (!fleet_read_lifetimes(&r->fleet, h))
        p->played = false;
    history_close(h, r->fleet.deaths, r->fleet.death_count);
    count_calls(p, r);
    p->late = history_late(h, LOAD_TIMEOUT_MS);
    measure(p, r);
    p->changed_replies = history_merge_repeats(h); /* only now, since the counts above need the separate calls */
    if (h->call_count == h->calls_max)
        p->played = false; /* the history was full, so the load ended before the scenario */
    count_in_calms(p, r);
    count_promised(p, h);
    p->false_refusals = history_false_refusals(h);
    p->excess = history_excess(h);
    p->contradictions = history_contradictions(h);
    p->disagreements = history_disagreements(h);
    p->tags = r->load.tags;
    p->wrong_tags = r->load.wrong_tags;
    if (s->replicated)
        count_replicated(p, r);
    const uint64_t wrong = p->missing + p->excess + p->unlinearizable + p->false_refusals + p->changed_replies +
                           p->tallies.posts + p->tallies.reminders + p->wrong_tags;
    p->wrong_data = s->guarantees.none_missing && wrong > 0;
    p->faults = r->fleet.faults;
    p->stall_ms = (double)r->load.stall_ns / 1e6;
    judge(p, r->options->timed);
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static const char *kind_of(size_t error)
{
    return error == MESH_OK ? "unknown" : mesh_error_name((int)error);
}

static void write_failed(const struct report *p, FILE *to)
{
    const char *between = "";
    fputc('{', to);
    for (size_t i = 0; i < REPORT_ERRORS; i++) {
        if (p->failed[i] == 0)
            continue;
        fprintf(to, "%s\"%s\":%" PRIu64, between, kind_of(i), p->failed[i]);
        between = ",";
    }
    fputc('}', to);
}

static void write_events(const struct report *p, FILE *to)
{
    fprintf(to, ",\"seed\":%" PRIu32 ",\"repeats\":%" PRIu64 ",\"posts\":%" PRIu64 ",\"events\":{", run_seed(),
            p->repeats, p->posts);
    for (const struct event_count *e = p->events; e < p->events + p->event_kinds; e++)
        fprintf(to, "%s\"%s\":{\"played\":%" PRIu32 ",\"effective\":%" PRIu32 ",\"service_ms_max\":%" PRIu32 "}",
                e > p->events ? "," : "", e->name, e->played, e->effective, e->service_ms_max);
    fputc('}', to);
}

void report_json(const struct report *p, FILE *to)
{
    fprintf(to,
            "{\"scenario\":\"%s\",\"workers\":%" PRIu32 ",\"calls\":%" PRIu64 ",\"direct\":%" PRIu64
            ",\"casts\":%" PRIu64 ",\"failed\":",
            p->scenario->name, p->workers, p->calls, p->direct, p->casts);
    write_failed(p, to);
    if (p->event_kinds > 0)
        write_events(p, to);
    fprintf(to,
            ",\"false_refusals\":%" PRIu64 ",\"unlinearizable\":%" PRIu64 ",\"overtaken\":%" PRIu64
            ",\"below_saved\":%" PRIu64 ",\"superseded\":%" PRIu64 ",\"stuck\":%" PRIu64,
            p->false_refusals, p->unlinearizable, p->overtaken, p->below_saved, p->superseded, p->stuck);
    fprintf(to,
            ",\"lost\":%" PRIu64 ",\"doubled\":%" PRIu64 ",\"moved_ratio\":%.3f,\"outage_ms_p99\":%.1f"
            ",\"outage_ms_p50\":%.1f,\"outages\":%zu,\"moved\":%" PRIu64 ",\"moved_least\":%" PRIu64
            ",\"twice\":%" PRIu64 ",\"stale\":%" PRIu64 ",\"contradictions\":%" PRIu64 ",\"disagreements\":%" PRIu64
            ",\"late\":%" PRIu64 ",\"ended\":%" PRIu64 ",\"doubled_ms\":%.0f,\"stall_ms\":%.0f,\"broken\":",
            p->unanswered + p->missing, p->doubled, moved_ratio(p), p->outage_ms_p99, p->outage_ms_p50, p->outages,
            p->moves.moved, p->moves.least, p->excess, p->stale, p->contradictions, p->disagreements, p->late,
            p->faults, p->doubled_ms, p->stall_ms);
    JSON_PRINT_PART(to, "~s", p->broken);
    fputs("}\n", to);
}

static double since(const struct run *r, uint64_t at_ns)
{
    const struct history *h = &r->load.history;
    return h->call_count > 0 ? ((double)at_ns - (double)h->calls[0].start_ns) / 1e9 : 0;
}

static void write_timeline_call(FILE *to, const struct run *r, const char *what, const struct call_record *c)
{
    const uint64_t end_ns = call_end_ns(c);
    fprintf(to, "%s\t%.3f\t%.3f\t%s\t%s\n", what, since(r, c->start_ns), end_ns != 0 ? since(r, end_ns) : 0,
            r->fleet.nodes[c->from].alias, r->load.ids[c->id].name);
}

void report_write_timeline(const struct run *r)
{
    static const char *const kinds[] = {
        [CHANGE_LOSS] = "loss", [CHANGE_LEAVE] = "leave", [CHANGE_JOIN] = "join", [CHANGE_SPLIT] = "split"};
    const struct history *h = &r->load.history;
    char path[RUN_FOLDER_SIZE + 16];
    snprintf(path, sizeof path, "%s/story.tsv", r->folder);
    FILE *to = fopen(path, "we");
    if (to == NULL)
        return;
    fputs("what\tfrom_s\tuntil_s\twho\tid\n", to);
    for (size_t i = 0; i < r->change_count; i++) {
        const struct change *c = &r->changes[i];
        fprintf(to, "%s\t%.3f\t%.3f\t%s\t\n", kinds[c->kind], since(r, c->from_ns), since(r, c->until_ns),
                r->fleet.nodes[c->node].alias);
    }
    size_t late = 0, failed = 0; /* limited separately, so that a flood of failures hides no late call */
    for (const struct call_record *c = h->calls; c < h->calls + h->call_count; c++) {
        if (history_is_late(&r->load.history, c, LOAD_TIMEOUT_MS) && late++ < STORY_LINES_MAX)
            write_timeline_call(to, r, "late", c);
        if ((call_end_ns(c) == 0 || c->error != MESH_OK) && failed++ < STORY_LINES_MAX)
            write_timeline_call(to, r, call_end_ns(c) != 0 ? kind_of(c->error) : "no outcome", c);
    }
    fclose(to);
}

void report_write_calls(const struct run *r)
{
    const struct history *h = &r->load.history;
    char path[RUN_FOLDER_SIZE + 16];
    snprintf(path, sizeof path, "%s/calls.tsv", r->folder);
    FILE *to = r->load.options.posts ? fopen(path, "we") : NULL;
    if (to == NULL)
        return;
    fputs("id\tfrom_s\tuntil_s\twho\twhat\ttoken\toutcome\tvalue\tprevious\tnode\n", to);
    for (const struct call_record *c = h->calls; c < h->calls + h->call_count; c++) {
        if (call_end_ns(c) == 0)
            continue;
        const char *keyed = c->kind == CALL_REPEAT ? "repeat" : "add_keyed";
        fprintf(to, "%s\t%.3f\t%.3f\t%s\t%s\t%" PRIu32 "\t%s\t%" PRId64 "\t%" PRIu32 "\t%s\n", r->load.ids[c->id].name,
                since(r, c->start_ns), since(r, call_end_ns(c)), r->fleet.nodes[c->from].alias,
                call_has_key(c) ? keyed : load_operation(&r->load, c), history_token(h, c), mesh_error_name(c->error),
                c->value, c->previous, c->node != NO_NODE ? r->fleet.nodes[c->node].alias : "");
    }
    fclose(to);
}

static void put_ms(struct columns *table, double ms)
{
    columns_number(table, (int64_t)(ms + 0.5));
}

static void put_ratio(struct columns *table, const struct report *p)
{
    char text[32];
    snprintf(text, sizeof text, "%.3f", moved_ratio(p));
    if (p->moves.least > 0)
        columns_text(table, mesh_str(text));
    else
        columns_none(table);
}

static void print_events(const struct report *p, FILE *to)
{
    static const char *const headings[] = {"event", "played", "took_effect", "service_max_ms"};
    struct columns *table = columns_create(headings, sizeof headings / sizeof headings[0]);
    for (const struct event_count *e = p->events; e < p->events + p->event_kinds; e++) {
        columns_text(table, mesh_str(e->name));
        columns_number(table, e->played);
        columns_number(table, e->effective);
        if (e->promotions > 0)
            columns_number(table, e->service_ms_max);
        else
            columns_none(table);
    }
    fprintf(to,
            "\n%s (MESH_TEST_SEED=%" PRIu32 "): %" PRIu64 " posts, each with a reminder; %" PRIu64
            " repeats of a key\n",
            p->scenario->name, run_seed(), p->posts, p->repeats);
    columns_print(table, to, terminal_colours(to));
    columns_destroy(table);
}

void report_table(const struct report *reports, size_t count, FILE *to)
{
    static const char *const headings[] = {"scenario",      "workers",       "calls",      "failed",
                                           "lost",          "doubled",       "doubled_ms", "moved_ratio",
                                           "outage_p50_ms", "outage_p99_ms", "stall_ms",   "result"};
    struct columns *table = columns_create(headings, sizeof headings / sizeof headings[0]);
    for (size_t i = 0; i < count; i++) {
        const struct report *p = &reports[i];
        columns_text(table, mesh_str(p->scenario->name));
        columns_number(table, p->workers);
        columns_number(table, (int64_t)p->calls);
        columns_number(table, (int64_t)p->failed_all);
        columns_number(table, (int64_t)(p->unanswered + p->missing));
        columns_number(table, (int64_t)p->doubled);
        put_ms(table, p->doubled_ms);
        put_ratio(table, p);
        put_ms(table, p->outage_ms_p50);
        put_ms(table, p->outage_ms_p99);
        put_ms(table, p->stall_ms);
        columns_text(table, mesh_str(p->broken[0] == '\0' ? "kept" : "BROKEN"));
    }
    columns_print(table, to, terminal_colours(to));
    columns_destroy(table);
    for (size_t i = 0; i < count; i++)
        if (reports[i].event_kinds > 0)
            print_events(&reports[i], to);
    for (size_t i = 0; i < count; i++)
        if (reports[i].broken[0] != '\0')
            fprintf(to, "%s (MESH_TEST_WORKERS=%" PRIu32 "): %s\n", reports[i].scenario->name, reports[i].workers,
                    reports[i].broken);
}
