/* The picture of a cluster: see picture.h. Each part is a table of columns.h, made as text and then cut. */
#include "cli/client/picture.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/client/latency.h"
#include "cli/client/tables.h"
#include "cli/text/words.h"

#define PICTURE_COUNT(array) (sizeof(array) / sizeof(array)[0])

void answers_init(struct answers *answers)
{
    *answers = (struct answers){.info = {.seen = NULL}};
    mesh_buf_init(&answers->capabilities);
}

void answers_fini(struct answers *answers)
{
    view_fini(&answers->info);
    view_fini(&answers->stats);
    view_fini(&answers->waits);
    view_fini(&answers->busy);
    view_fini(&answers->moves);
    busy_fini(&answers->busiest);
    mesh_buf_fini(&answers->capabilities);
}

void answers_settle(struct answers *now, const struct answers *before)
{
    if (!busy_read(&now->busiest, &now->busy))
        busy_fini(&now->busiest); /* of another version */
    busy_settle(&now->busiest, &before->busiest);
}

int64_t picture_rate(uint64_t before, uint64_t before_ns, uint64_t now, uint64_t now_ns)
{
    if (now < before || now_ns <= before_ns)
        return -1;
    const double tenths = (double)(now - before) * 1e10 / (double)(now_ns - before_ns) + 0.5;
    return tenths < 1e15 ? (int64_t)tenths : -1;
}

/* ---- the numbers of a node --------------------------------------------------------------------------------------- */

struct picture_numbers {
    uint64_t processes, suspended, calls, casts, timeouts, busy, refused, crashes;
    uint64_t errors; /* what callers were told: the sum of four of them */
    mesh_term call_times;
    uint64_t call_p50_ns, call_p99_ns; /* of the calls since the round before: set by picture_table_of_nodes */
    uint64_t held, claiming, leaving, parked;
};

static bool picture_numbers_of(const struct seen *s, struct picture_numbers *n)
{
    const mesh_term stats = mesh_buf_term(&s->value);
    bool known =
        s->answered &&
        mesh_match(stats,
                   "%{processes: ~u, suspended: ~u, calls: ~u, casts: ~u, timeouts: ~u, busy: ~u, refused: ~u, "
                   "crashes: ~u}",
                   &n->processes, &n->suspended, &n->calls, &n->casts, &n->timeouts, &n->busy, &n->refused,
                   &n->crashes) == MESH_OK &&
        mesh_match(stats, "%{call_times: ~t}", &n->call_times) == MESH_OK &&
        mesh_match(stats, "%{cluster: %{held: ~u, claiming: ~u, leaving: ~u, parked: ~u}}", &n->held, &n->claiming,
                   &n->leaving, &n->parked) == MESH_OK;
    if (known)
        n->errors = n->timeouts + n->busy + n->refused + n->crashes;
    return known;
}

static const char *picture_state_of(const struct seen *info, bool known)
{
    bool draining, drained;
    if (info->beam)
        return "connected";
    if (info->gone)
        return "gone";
    if (!known || mesh_match(mesh_buf_term(&info->value), "%{draining: ~o, drained: ~o}", &draining, &drained) != 0)
        return "no answer";
    return drained ? "drained" : draining ? "draining" : "up";
}

static const struct seen *picture_find(const struct view *view, const char *name)
{
    for (size_t i = 0; i < view->count; i++)
        if (strcmp(view->seen[i].name, name) == 0)
            return &view->seen[i];
    return NULL;
}

/* In order of importance: a narrow window has the first of them. per: people get it divided by that; rate: it is a
 * counter, and what is shown is how it grows. */
static const struct picture_field {
    const char *heading, *key;
    size_t at;
    uint32_t per;
    bool rate;
} picture_fields[] = {
    {"calls/s", "calls_per_s", offsetof(struct picture_numbers, calls), 1, true},
    {"p50_us", "call_p50_ns", offsetof(struct picture_numbers, call_p50_ns), 1000, false},
    {"p99_us", "call_p99_ns", offsetof(struct picture_numbers, call_p99_ns), 1000, false},
    {"errors/s", "errors_per_s", offsetof(struct picture_numbers, errors), 1, true},
    {"procs", "processes", offsetof(struct picture_numbers, processes), 1, false},
    {"waiting", "suspended", offsetof(struct picture_numbers, suspended), 1, false},
    {"held", "held", offsetof(struct picture_numbers, held), 1, false},
    {"parked", "parked", offsetof(struct picture_numbers, parked), 1, false},
    {"casts/s", "casts_per_s", offsetof(struct picture_numbers, casts), 1, true},
    {"timeouts/s", "timeouts_per_s", offsetof(struct picture_numbers, timeouts), 1, true},
    {"busy/s", "busy_per_s", offsetof(struct picture_numbers, busy), 1, true},
    {"refused/s", "refused_per_s", offsetof(struct picture_numbers, refused), 1, true},
    {"crashes/s", "crashes_per_s", offsetof(struct picture_numbers, crashes), 1, true},
    {"claiming", "claiming", offsetof(struct picture_numbers, claiming), 1, false},
    {"leaving", "leaving", offsetof(struct picture_numbers, leaving), 1, false},
};

enum {
    PICTURE_FIELDS = PICTURE_COUNT(picture_fields),
    PICTURE_FIXED = 2,
    PICTURE_NARROWEST = PICTURE_FIXED + 1,
    PART_LEAST = 3,
    WAIT_SHOWN_MS = 100, /* handlers wait all the time: for people a shorter wait is none */
};

static uint64_t picture_value_of(const struct picture_numbers *n, const struct picture_field *f)
{
    return *(const uint64_t *)((const char *)n + f->at);
}

static void picture_put_field(struct columns *t, const struct picture_field *f, const struct seen *then,
                              const struct picture_numbers *was, const struct seen *s, const struct picture_numbers *n,
                              bool full)
{
    int64_t shown;
    if (f->rate)
        shown =
            then != NULL ? picture_rate(picture_value_of(was, f), then->at_ns, picture_value_of(n, f), s->at_ns) : -1;
    else
        shown = picture_value_of(n, f) == LATENCY_NONE ? -1 : (int64_t)(picture_value_of(n, f) / (full ? 1 : f->per));
    if (shown < 0)
        columns_none(t);
    else if (f->rate)
        columns_tenths(t, shown);
    else
        columns_number(t, shown);
}

/* count: columns, PICTURE_FIXED of which are no numbers. full: for programs. */
static struct columns *picture_table_of_nodes(const struct answers *before, const struct answers *now, size_t count,
                                              bool full)
{
    static const char *headings[2][PICTURE_FIXED + PICTURE_FIELDS] = {{"node", "state"}, {"node", "state"}};
    for (size_t i = 0; i < PICTURE_FIELDS; i++)
        headings[full][PICTURE_FIXED + i] = full ? picture_fields[i].key : picture_fields[i].heading;
    struct columns *t = columns_create(headings[full], count);
    for (size_t i = 0; i < now->stats.count; i++) {
        const struct seen *s = &now->stats.seen[i], *then = picture_find(&before->stats, s->name);
        struct picture_numbers n, was;
        bool known = picture_numbers_of(s, &n);
        if (then != NULL && !picture_numbers_of(then, &was))
            then = NULL;
        if (known) {
            n.call_p50_ns = then != NULL ? latency_between(was.call_times, n.call_times, 50) : LATENCY_NONE;
            n.call_p99_ns = then != NULL ? latency_between(was.call_times, n.call_times, 99) : LATENCY_NONE;
        }
        columns_text(t, mesh_str(s->name));
        columns_text(t, mesh_str(picture_state_of(&now->info.seen[i], known)));
        if (!known && !now->info.seen[i].beam)
            columns_alarm(t);
        for (size_t c = 0; c < count - PICTURE_FIXED; c++)
            if (known)
                picture_put_field(t, &picture_fields[c], then, &was, s, &n, full);
            else
                columns_none(t);
    }
    return t;
}

/* ---- lines ------------------------------------------------------------------------------------------------------- */

/* The text of a table, in lines. */
struct picture_part {
    char *text;
    size_t lines;
    size_t widest; /* places */
    size_t kept;   /* lines that are shown */
};

/* The next character of a line: its bytes, and its places. A change of colour has none. */
static size_t picture_character(const char *text, size_t len, size_t *places)
{
    int width;
    *places = 0;
    if (text[0] == '\033') {
        size_t n = strcspn(text, "m") + 1;
        return n < len ? n : len;
    }
    size_t n = words_character(text, len, &width);
    *places = width > 0 ? (size_t)width : 0;
    return n;
}

static size_t picture_width_of(const char *line, size_t len)
{
    size_t width = 0, places;
    for (size_t at = 0; at < len; width += places)
        at += picture_character(line + at, len - at, &places);
    return width;
}

/* Writes a line, cut to the width; changes of colour behind the cut remain. */
static void picture_put_line(const char *line, size_t len, size_t width, FILE *to)
{
    size_t used = 0, places, n;
    for (size_t at = 0; at < len; at += n) {
        n = picture_character(line + at, len - at, &places);
        if (width == 0 || used + places <= width || line[at] == '\033')
            fwrite(line + at, 1, n, to);
        used += places;
    }
    fputc('\n', to);
}

/* Ends the table, made to fit the width, if it is not 0. A part without lines: it is NULL, or has no rows. */
static struct picture_part picture_part_of(struct columns *t, size_t width, bool colour)
{
    struct picture_part part = {.text = NULL};
    size_t len = 0;
    if (t == NULL)
        return part;
    FILE *to = open_memstream(&part.text, &len);
    if (to == NULL)
        abort();
    columns_print_within(t, to, colour, width > 0 ? width : SIZE_MAX);
    columns_destroy(t);
    if (fclose(to) != 0)
        abort();
    for (const char *line = part.text, *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
        size_t places = picture_width_of(line, (size_t)(end - line));
        part.widest = places > part.widest ? places : part.widest;
        part.lines++;
    }
    part.kept = part.lines = part.lines > 1 ? part.lines : 0;
    return part;
}

/* With as many columns as there is room for. */
static struct picture_part picture_nodes_part(const struct answers *before, const struct answers *now, size_t width,
                                              bool colour)
{
    size_t count = PICTURE_FIXED + PICTURE_FIELDS;
    struct picture_part part = picture_part_of(picture_table_of_nodes(before, now, count, false), width, colour);
    while (width > 0 && part.widest > width && count > PICTURE_NARROWEST) {
        free(part.text);
        part = picture_part_of(picture_table_of_nodes(before, now, --count, false), width, colour);
    }
    return part;
}

/* Its rows that are not shown are counted in its last line. */
static void picture_put_part(const struct picture_part *part, size_t width, FILE *to)
{
    const char *line = part->text;
    size_t whole = part->kept < part->lines ? part->kept - 1 : part->lines;
    char more[48];
    if (part->kept == 0)
        return;
    for (size_t i = 0; i < whole; i++) {
        size_t len = strcspn(line, "\n");
        picture_put_line(line, len, width, to);
        line += len + 1;
    }
    if (whole == part->lines)
        return;
    int len = snprintf(more, sizeof more, "... %zu more", part->lines - (whole > 0 ? whole : 1));
    picture_put_line(more, (size_t)len, width, to);
}

/* Has the first `count` parts give up their last lines, the longest first, until they fit with a line between them. A
 * part keeps its heading, a row, and how many more there are: false, if that is too much. */
static bool picture_shorten(struct picture_part *parts, size_t count, size_t height)
{
    const size_t least = count > 1 ? PART_LEAST : 1;
    for (;;) {
        size_t lines = 0, longest = 0;
        for (size_t i = 0; i < count; i++) {
            lines += parts[i].kept + (lines > 0 && parts[i].kept > 0);
            longest = parts[i].kept >= parts[longest].kept ? i : longest;
        }
        if (lines <= height)
            return true;
        if (parts[longest].kept <= least)
            return false;
        parts[longest].kept--;
    }
}

/* As many parts as there is room for, the first ones. */
static void picture_fit(struct picture_part *parts, size_t count, size_t height)
{
    for (size_t shown = count; shown > 0; shown--) {
        for (size_t i = 0; i < count; i++)
            parts[i].kept = i < shown ? parts[i].lines : 0;
        if (picture_shorten(parts, shown, height))
            return;
    }
}

static struct columns *picture_capabilities_of(const struct answers *now)
{
    return now->capabilities.len > 0 ? table_capabilities(mesh_buf_term(&now->capabilities)) : NULL;
}

void picture_print(const struct answers *before, const struct answers *now, struct size size, bool colour, FILE *to)
{
    uint64_t left_out;
    const size_t width = size.width;
    struct picture_part parts[] = {picture_nodes_part(before, now, width, colour),
                                   picture_part_of(busy_table(&now->busiest, false), width, colour),
                                   picture_part_of(table_waits(&now->waits, WAIT_SHOWN_MS, &left_out), width, colour),
                                   picture_part_of(table_moves(&now->moves), width, colour),
                                   picture_part_of(picture_capabilities_of(now), width, colour)};
    bool first = true;
    if (size.height > 0)
        picture_fit(parts, PICTURE_COUNT(parts), size.height);
    for (size_t i = 0; i < PICTURE_COUNT(parts); i++) {
        if (!first && parts[i].kept > 0)
            fputc('\n', to);
        first = first && parts[i].kept == 0;
        picture_put_part(&parts[i], width, to);
        free(parts[i].text);
    }
}

void picture_print_sum(const struct answers *before, const struct answers *now, FILE *to)
{
    uint64_t processes = 0;
    int64_t calls = 0;
    size_t silent = 0;
    for (size_t i = 0; i < now->stats.count; i++) {
        const struct seen *s = &now->stats.seen[i], *then = picture_find(&before->stats, s->name);
        struct picture_numbers n, was;
        if (!picture_numbers_of(s, &n)) {
            silent += !s->beam;
            continue;
        }
        processes += n.processes;
        int64_t rate = then != NULL && picture_numbers_of(then, &was)
                           ? picture_rate(was.calls, then->at_ns, n.calls, s->at_ns)
                           : -1;
        calls += rate > 0 ? rate : 0;
    }
    fprintf(to, "%zu node%s", now->stats.count, now->stats.count == 1 ? "" : "s");
    if (silent > 0)
        fprintf(to, " (%zu silent)", silent);
    fprintf(to, ", %" PRId64 " calls/s, %" PRIu64 " processes", (calls + 5) / 10, processes);
}

/* ---- for programs ------------------------------------------------------------------------------------------------ */

static void picture_put_key(const char *before, const char *key, struct columns *t, FILE *to)
{
    fprintf(to, "%s\"%s\": ", before, key);
    if (t != NULL)
        columns_print_json(t, to);
    else
        fputs("null\n", to);
    columns_destroy(t);
}

void picture_print_json(const struct answers *before, const struct answers *now, FILE *to)
{
    uint64_t left_out;
    struct busy_rows busy;
    bool read = busy_read(&busy, &now->busy);
    picture_put_key("{", "nodes", picture_table_of_nodes(before, now, PICTURE_FIXED + PICTURE_FIELDS, true), to);
    picture_put_key(", ", "busy", read ? busy_table(&busy, true) : NULL, to);
    picture_put_key(", ", "waiting", table_waits(&now->waits, 0, &left_out), to);
    picture_put_key(", ", "moves", table_moves(&now->moves), to);
    picture_put_key(", ", "capabilities", picture_capabilities_of(now), to);
    fputs("}\n", to);
    busy_fini(&busy);
}
