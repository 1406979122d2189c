/* Renderer for `mesh top`. Each part of the screen is a table, printed to memory and then cropped to the window. */
#include "cli/client/top_render.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "cli/client/reports.h"
#include "cli/text/text.h"
#include "gateway/routes/findings/findings.h"
#include "gateway/routes/findings/survey.h"

void top_sample_init(struct top_sample *sample)
{
    *sample = (struct top_sample){.moves = {.nodes = NULL}};
    mesh_buf_init(&sample->findings);
    mesh_buf_init(&sample->capabilities);
}

void top_sample_fini(struct top_sample *sample)
{
    survey_fini(&sample->survey);
    view_fini(&sample->moves);
    busy_fini(&sample->busiest);
    mesh_buf_fini(&sample->capabilities);
    mesh_buf_fini(&sample->findings);
}

void top_sample_finish(struct top_sample *now, const struct top_sample *before)
{
    if (!busy_read(&now->busiest, &now->survey.busy))
        busy_fini(&now->busiest); /* the reply is from another version, and cannot be read */
    busy_stabilize(&now->busiest, &before->busiest);
    if (findings_build(&now->survey, &now->findings) != MESH_OK)
        abort();
}

int64_t render_rate(uint64_t before, uint64_t before_ns, uint64_t now, uint64_t now_ns)
{
    if (now < before || now_ns <= before_ns)
        return -1;
    const double tenths = (double)(now - before) * 1e10 / (double)(now_ns - before_ns) + 0.5;
    if (tenths < 1)
        return now > before; /* a rare error must not be shown as a rate of 0 */
    return tenths < 1e15 ? (int64_t)tenths : -1;
}

enum { TIMES_MAX = 256 }; /* maximum number of buckets; the rest is ignored */

struct render_histogram {
    uint64_t ns[TIMES_MAX], count[TIMES_MAX];
    size_t len;
};

/* Stops at the first malformed bucket. */
static void render_read_histogram(mesh_term list, struct render_histogram *t)
{
    struct item_cursor at = items_of(list);
    mesh_term bucket;
    t->len = 0;
    while (t->len < TIMES_MAX && items_next(&at, &bucket) &&
           mesh_match(bucket, "{~u, ~u}", &t->ns[t->len], &t->count[t->len]) == MESH_OK)
        t->len++;
}

static uint64_t render_bucket_count(const struct render_histogram *t, uint64_t ns)
{
    for (size_t i = 0; i < t->len; i++)
        if (t->ns[i] == ns)
            return t->count[i];
    return 0;
}

uint64_t render_latency(mesh_term before, mesh_term now, unsigned percent)
{
    struct render_histogram then, t;
    uint64_t sum = 0, below = 0;
    render_read_histogram(before, &then);
    render_read_histogram(now, &t);
    for (size_t i = 0; i < t.len; i++) {
        uint64_t was = render_bucket_count(&then, t.ns[i]);
        t.count[i] = t.count[i] > was ? t.count[i] - was : 0;
        sum += t.count[i];
    }
    for (size_t i = 0; i < t.len; i++) {
        below += t.count[i];
        if (below > 0 && (double)below >= (double)sum * percent / 100)
            return t.ns[i];
    }
    return LATENCY_NONE;
}

/* ---- Node table ---- */

struct render_stats {
    uint64_t processes, suspended, calls, casts, timeouts, busy, refused, crashes, errors;
    mesh_term call_times;
    uint64_t call_p50_ns, call_p99_ns; /* since the previous sample; set by render_table_of_nodes */
    uint64_t held, claiming, leaving, parked;
};

static bool render_decode_stats(const struct view_node *s, struct render_stats *n)
{
    const mesh_term stats = mesh_buf_term(&s->value);
    return s->answered &&
           mesh_match(stats,
                      "%{processes: ~u, suspended: ~u, calls: ~u, casts: ~u, timeouts: ~u, busy: ~u, refused: ~u, "
                      "crashes: ~u, errors: ~u}",
                      &n->processes, &n->suspended, &n->calls, &n->casts, &n->timeouts, &n->busy, &n->refused,
                      &n->crashes, &n->errors) == MESH_OK &&
           mesh_match(stats, "%{call_times: ~t}", &n->call_times) == MESH_OK &&
           mesh_match(stats, "%{cluster: %{held: ~u, claiming: ~u, leaving: ~u, parked: ~u}}", &n->held, &n->claiming,
                      &n->leaving, &n->parked) == MESH_OK;
}

static const char *render_state_of(const struct survey *s, size_t i, bool known)
{
    const struct view_node *info = &s->info.nodes[i];
    const char *state = known ? table_state_of(mesh_buf_term(&info->value), survey_reply(&s->health, i)) : NULL;
    return info->beam ? "connected" : info->gone ? "gone" : state != NULL ? state : "no answer";
}

/* The columns in order of importance; a narrow window shows only the first ones. `per` is the divisor for text output.
 * `rate` marks a counter, which is shown per second. */
static const struct render_field {
    const char *heading, *key;
    size_t at;
    uint32_t per;
    bool rate;
} render_fields[] = {
    {"calls/s", "calls_per_s", offsetof(struct render_stats, calls), 1, true},
    {"p50_us", "call_p50_ns", offsetof(struct render_stats, call_p50_ns), 1000, false},
    {"p99_us", "call_p99_ns", offsetof(struct render_stats, call_p99_ns), 1000, false},
    {"errors/s", "errors_per_s", offsetof(struct render_stats, errors), 1, true},
    {"procs", "processes", offsetof(struct render_stats, processes), 1, false},
    {"waiting", "suspended", offsetof(struct render_stats, suspended), 1, false},
    {"held", "held", offsetof(struct render_stats, held), 1, false},
    {"parked", "parked", offsetof(struct render_stats, parked), 1, false},
    {"casts/s", "casts_per_s", offsetof(struct render_stats, casts), 1, true},
    {"timeouts/s", "timeouts_per_s", offsetof(struct render_stats, timeouts), 1, true},
    {"busy/s", "busy_per_s", offsetof(struct render_stats, busy), 1, true},
    {"refused/s", "refused_per_s", offsetof(struct render_stats, refused), 1, true},
    {"crashes/s", "crashes_per_s", offsetof(struct render_stats, crashes), 1, true},
    {"claiming", "claiming", offsetof(struct render_stats, claiming), 1, false},
    {"leaving", "leaving", offsetof(struct render_stats, leaving), 1, false},
};

enum {
    RENDER_FIELDS = ARRAY_LENGTH(render_fields),
    RENDER_FIXED = 2,
    RENDER_NARROWEST = RENDER_FIXED + 1,
    RENDER_PART_MIN_LINES = 3,
    WAIT_SHOWN_MS = 100, /* shorter waits are routine, so text output hides them */
};

static uint64_t render_value_of(const struct render_stats *n, const struct render_field *f)
{
    return *(const uint64_t *)((const char *)n + f->at);
}

static void render_put_field(struct columns *t, const struct render_field *f, const struct view_node *then,
                             const struct render_stats *was, const struct view_node *s, const struct render_stats *n,
                             bool full)
{
    int64_t shown;
    if (f->rate)
        shown = then != NULL ? render_rate(render_value_of(was, f), then->at_ns, render_value_of(n, f), s->at_ns) : -1;
    else
        shown = render_value_of(n, f) == LATENCY_NONE ? -1 : (int64_t)(render_value_of(n, f) / (full ? 1 : f->per));
    if (shown < 0)
        columns_none(t);
    else if (f->rate)
        columns_tenths(t, shown);
    else
        columns_number(t, shown);
}

/* Builds the table of nodes with `count` columns, including the RENDER_FIXED text columns. With `full`, it uses the
 * JSON keys and raw units. */
static struct columns *render_table_of_nodes(const struct top_sample *before, const struct top_sample *now,
                                             size_t count, bool full)
{
    const char *headings[RENDER_FIXED + RENDER_FIELDS] = {"node", "state"};
    for (size_t i = 0; i < RENDER_FIELDS; i++)
        headings[RENDER_FIXED + i] = full ? render_fields[i].key : render_fields[i].heading;
    struct columns *t = columns_create(headings, count);
    for (size_t i = 0; i < now->survey.stats.count; i++) {
        const struct view_node *s = &now->survey.stats.nodes[i], *then = view_find(&before->survey.stats, s->name);
        struct render_stats n, was;
        bool known = render_decode_stats(s, &n);
        if (then != NULL && !render_decode_stats(then, &was))
            then = NULL;
        if (known) {
            n.call_p50_ns = then != NULL ? render_latency(was.call_times, n.call_times, 50) : LATENCY_NONE;
            n.call_p99_ns = then != NULL ? render_latency(was.call_times, n.call_times, 99) : LATENCY_NONE;
        }
        columns_text(t, mesh_str(s->name));
        columns_text(t, mesh_str(render_state_of(&now->survey, i, known)));
        if (!known && !now->survey.info.nodes[i].beam)
            columns_highlight(t);
        for (size_t c = 0; c < count - RENDER_FIXED; c++)
            if (known)
                render_put_field(t, &render_fields[c], then, &was, s, &n, full);
            else
                columns_none(t);
    }
    return t;
}

/* ---- Layout ---- */

/* A table printed to memory. */
struct render_part {
    char *text;
    size_t lines;
    size_t widest; /* width of the longest line */
    size_t kept;   /* number of lines to show */
};

/* Returns the byte length of the next character and stores its width. A colour escape sequence has width 0. */
static size_t render_character(const char *text, size_t len, size_t *cells)
{
    int width;
    *cells = 0;
    if (text[0] == '\033') {
        size_t n = strcspn(text, "m") + 1;
        return n < len ? n : len;
    }
    size_t n = text_next_char(text, len, &width);
    *cells = width > 0 ? (size_t)width : 0;
    return n;
}

static size_t render_width_of(const char *line, size_t len)
{
    size_t width = 0, cells;
    for (size_t at = 0; at < len; width += cells)
        at += render_character(line + at, len - at, &cells);
    return width;
}

/* Prints a line truncated to `width`. Keeps colour escapes beyond the cut, so that attributes are reset. */
static void render_put_line(const char *line, size_t len, size_t width, FILE *to)
{
    size_t used = 0, cells, n;
    for (size_t at = 0; at < len; at += n) {
        n = render_character(line + at, len - at, &cells);
        if (width == 0 || used + cells <= width || line[at] == '\033')
            fwrite(line + at, 1, n, to);
        used += cells;
    }
    fputc('\n', to);
}

/* Prints the table to memory within `width` (0: unlimited) and destroys it. A NULL or empty table has no lines. */
static struct render_part render_part_of(struct columns *t, size_t width, bool colour)
{
    struct render_part part = {.text = NULL};
    size_t len = 0;
    if (t == NULL)
        return part;
    FILE *to = text_check_alloc(open_memstream(&part.text, &len));
    columns_print_within(t, to, colour, width > 0 ? width : SIZE_MAX);
    columns_destroy(t);
    if (fclose(to) != 0)
        abort();
    for (const char *line = part.text, *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
        size_t cells = render_width_of(line, (size_t)(end - line));
        part.widest = cells > part.widest ? cells : part.widest;
        part.lines++;
    }
    part.kept = part.lines = part.lines > 1 ? part.lines : 0;
    return part;
}

/* Formats the node table with as many columns as fit. */
static struct render_part render_nodes_part(const struct top_sample *before, const struct top_sample *now, size_t width,
                                            bool colour)
{
    for (size_t count = RENDER_FIXED + RENDER_FIELDS;; count--) {
        const struct render_part part = render_part_of(render_table_of_nodes(before, now, count, false), width, colour);
        if (width == 0 || part.widest <= width || count == RENDER_NARROWEST)
            return part;
        free(part.text);
    }
}

/* Prints a part. If rows are omitted, the last line counts them. */
static void render_put_part(const struct render_part *part, size_t width, FILE *to)
{
    const char *line = part->text;
    size_t whole = part->kept < part->lines ? part->kept - 1 : part->lines;
    char more[48];
    if (part->kept == 0)
        return;
    for (size_t i = 0; i < whole; i++) {
        size_t len = strcspn(line, "\n");
        render_put_line(line, len, width, to);
        line += len + 1;
    }
    if (whole == part->lines)
        return;
    int len = snprintf(more, sizeof more, "... %zu more", part->lines - (whole > 0 ? whole : 1));
    render_put_line(more, (size_t)len, width, to);
}

/* Removes lines from the longest of the first `count` parts until they fit, with blank lines between them. A part keeps
 * its heading, one row and the count of omitted rows. Returns false if they still do not fit. */
static bool render_shorten(struct render_part *parts, size_t count, size_t height)
{
    const size_t min = count > 1 ? RENDER_PART_MIN_LINES : 1;
    for (;;) {
        size_t lines = 0, longest = 0;
        for (size_t i = 0; i < count; i++) {
            lines += parts[i].kept + (lines > 0 && parts[i].kept > 0);
            longest = parts[i].kept >= parts[longest].kept ? i : longest;
        }
        if (lines <= height)
            return true;
        if (parts[longest].kept <= min)
            return false;
        parts[longest].kept--;
    }
}

/* Keeps as many leading parts as fit. */
static void render_fit(struct render_part *parts, size_t count, size_t height)
{
    for (size_t shown = count; shown > 0; shown--) {
        for (size_t i = 0; i < count; i++)
            parts[i].kept = i < shown ? parts[i].lines : 0;
        if (render_shorten(parts, shown, height))
            return;
    }
}

static struct columns *render_capabilities_of(const struct top_sample *now)
{
    return now->capabilities.len > 0 ? table_capabilities(mesh_buf_term(&now->capabilities)) : NULL;
}

void render_text(const struct top_sample *before, const struct top_sample *now, struct size size, bool colour, FILE *to)
{
    uint64_t omitted;
    const size_t width = size.width;
    struct render_part parts[] = {
        render_nodes_part(before, now, width, colour),
        render_part_of(table_findings(mesh_buf_term(&now->findings)), width, colour),
        render_part_of(busy_table(&now->busiest, false), width, colour),
        render_part_of(hot_table(&now->survey.hot_ids, HOT_MOST_CALLED, false), width, colour),
        render_part_of(hot_table(&now->survey.hot_ids, HOT_SLOWEST, false), width, colour),
        render_part_of(table_waits(&now->survey.waits, WAIT_SHOWN_MS, &omitted), width, colour),
        render_part_of(table_moves(&now->moves), width, colour),
        render_part_of(render_capabilities_of(now), width, colour)};
    bool first = true;
    if (size.height > 0)
        render_fit(parts, ARRAY_LENGTH(parts), size.height);
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++) {
        if (!first && parts[i].kept > 0)
            fputc('\n', to);
        first = first && parts[i].kept == 0;
        render_put_part(&parts[i], width, to);
        free(parts[i].text);
    }
}

void render_summary(const struct top_sample *before, const struct top_sample *now, FILE *to)
{
    uint64_t processes = 0;
    int64_t calls = 0;
    size_t silent = 0;
    for (size_t i = 0; i < now->survey.stats.count; i++) {
        const struct view_node *s = &now->survey.stats.nodes[i], *then = view_find(&before->survey.stats, s->name);
        struct render_stats n, was;
        if (!render_decode_stats(s, &n)) {
            silent += !s->beam;
            continue;
        }
        processes += n.processes;
        int64_t rate = then != NULL && render_decode_stats(then, &was)
                           ? render_rate(was.calls, then->at_ns, n.calls, s->at_ns)
                           : -1;
        calls += rate > 0 ? rate : 0;
    }
    fprintf(to, "%zu node%s", now->survey.stats.count, now->survey.stats.count == 1 ? "" : "s");
    if (silent > 0)
        fprintf(to, " (%zu silent)", silent);
    fprintf(to, ", %" PRId64 " calls/s, %" PRIu64 " processes", (calls + 5) / 10, processes);
}

/* ---- JSON ---- */

static void render_put_key(const char *before, const char *key, struct columns *t, FILE *to)
{
    fprintf(to, "%s\"%s\": ", before, key);
    if (t != NULL)
        columns_print_json(t, to);
    else
        fputs("null\n", to);
    columns_destroy(t);
}

void render_json(const struct top_sample *before, const struct top_sample *now, FILE *to)
{
    uint64_t omitted;
    struct busy_rows busy;
    bool read = busy_read(&busy, &now->survey.busy);
    render_put_key("{", "nodes", render_table_of_nodes(before, now, RENDER_FIXED + RENDER_FIELDS, true), to);
    render_put_key(", ", "most_called", hot_table(&now->survey.hot_ids, HOT_MOST_CALLED, true), to);
    render_put_key(", ", "slowest", hot_table(&now->survey.hot_ids, HOT_SLOWEST, true), to);
    render_put_key(", ", "busy", read ? busy_table(&busy, true) : NULL, to);
    render_put_key(", ", "waiting", table_waits(&now->survey.waits, 0, &omitted), to);
    render_put_key(", ", "moves", table_moves(&now->moves), to);
    render_put_key(", ", "capabilities", render_capabilities_of(now), to);
    mesh_term findings;
    if (items_find(mesh_buf_term(&now->findings), "findings", &findings)) {
        fputs(", \"findings\": ", to);
        JSON_PRINT(to, "{:term, ~t}", findings);
    }
    fputs("}\n", to);
    busy_fini(&busy);
}
