/* Decoding, sorting and formatting of the nodes' reports of their busiest processes and ids. */
#include "cli/client/busy.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/util/array.h"
#include "base/util/bytes.h"

enum {
    SHOWN_MAX = 200,
    SHOWN_PERMILLE = 10, /* minimum CPU share or mailbox fill level */
};

/* Decodes a binary, or nil as NULL data. */
static bool cli_busy_read_name(mesh_term term, mesh_bytes *name)
{
    *name = (mesh_bytes){NULL, 0};
    return mesh_match(term, "~b", name) == MESH_OK || mesh_match(term, "nil") == MESH_OK;
}

static bool cli_busy_read_row(mesh_term item, struct busy_row *row)
{
    mesh_term capability, module;
    return mesh_match(item,
                      "%{capability: ~t, module: ~t, id: ~b, core_permille: ~u, mailbox: ~u, max_mailbox: ~u, "
                      "handler_ms: ~u, stuck: ~o}",
                      &capability, &module, &row->id, &row->core_permille, &row->mailbox, &row->max_mailbox,
                      &row->handler_ms, &row->stuck) == MESH_OK &&
           cli_busy_read_name(capability, &row->capability) && cli_busy_read_name(module, &row->module);
}

static bool cli_busy_read_node(struct busy_rows *rows, const struct view_node *s)
{
    struct item_cursor at = items_of(mesh_buf_term(&s->value));
    for (mesh_term item; items_next(&at, &item);) {
        struct busy_row row = {.node = s->name};
        if (!cli_busy_read_row(item, &row) ||
            (rows->count == rows->capacity && !ARRAY_GROW(rows->row, rows->capacity, 64)))
            return false;
        rows->row[rows->count++] = row;
    }
    return at.rc == MESH_OK;
}

/* Returns the larger of CPU share and mailbox fill level, in thousandths. */
static uint64_t cli_busy_weight_of(const struct busy_row *r)
{
    uint64_t full = r->max_mailbox > 0 && r->mailbox < UINT64_MAX / 1000 ? 1000 * r->mailbox / r->max_mailbox : 0;
    return full > r->core_permille ? full : r->core_permille;
}

static int cli_busy_compare_names(const struct busy_row *a, const struct busy_row *b)
{
    int order = strcmp(a->node, b->node);
    order = order != 0 ? order : bytes_compare(a->module, b->module);
    order = order != 0 ? order : bytes_compare(a->id, b->id);
    return order != 0 ? order : bytes_compare(a->capability, b->capability);
}

static int cli_busy_compare_rows(const void *x, const void *y)
{
    const struct busy_row *a = x, *b = y;
    uint64_t stuck_a = a->stuck ? a->handler_ms + 1 : 0, stuck_b = b->stuck ? b->handler_ms + 1 : 0;
    if (stuck_a != stuck_b)
        return stuck_a < stuck_b ? 1 : -1;
    uint64_t weight_a = cli_busy_weight_of(a), weight_b = cli_busy_weight_of(b);
    if (weight_a != weight_b)
        return weight_a < weight_b ? 1 : -1;
    return cli_busy_compare_names(a, b);
}

bool busy_read(struct busy_rows *rows, const struct view *view)
{
    *rows = (struct busy_rows){.row = NULL};
    for (size_t i = 0; i < view->count; i++)
        if (view->nodes[i].answered && !cli_busy_read_node(rows, &view->nodes[i]))
            return false;
    if (rows->count > 1)
        qsort(rows->row, rows->count, sizeof *rows->row, cli_busy_compare_rows);
    return true;
}

void busy_fini(struct busy_rows *rows)
{
    free(rows->row);
    *rows = (struct busy_rows){.row = NULL};
}

static bool cli_busy_is_shown(const struct busy_row *r)
{
    return r->stuck || cli_busy_weight_of(r) >= SHOWN_PERMILLE;
}

/* Whether `a` is busier than `b` by a margin of 25 % plus one percentage point. Stuck processes need no margin. */
static bool cli_busy_is_clearly_busier(const struct busy_row *a, const struct busy_row *b)
{
    if (a->stuck || b->stuck)
        return cli_busy_compare_rows(a, b) < 0;
    return cli_busy_weight_of(a) > cli_busy_weight_of(b) + cli_busy_weight_of(b) / 4 + SHOWN_PERMILLE;
}

static void cli_busy_move(struct busy_row *row, size_t from, size_t to)
{
    const struct busy_row moved = row[from];
    memmove(&row[to + 1], &row[to], (from - to) * sizeof *row);
    row[to] = moved;
}

void busy_stabilize(struct busy_rows *rows, const struct busy_rows *before)
{
    size_t settled = 0, count = 0;
    while (count < rows->count && count < SHOWN_MAX && cli_busy_is_shown(&rows->row[count]))
        count++;
    rows->count = count;
    for (size_t i = 0; i < before->count; i++)
        for (size_t k = settled; k < count; k++)
            if (cli_busy_compare_names(&rows->row[k], &before->row[i]) == 0) {
                cli_busy_move(rows->row, k, settled++);
                break;
            }
    for (size_t i = 1; i < count; i++) {
        size_t to = i;
        while (to > 0 && cli_busy_is_clearly_busier(&rows->row[i], &rows->row[to - 1]))
            to--;
        cli_busy_move(rows->row, i, to);
    }
}

static void cli_busy_put_state(struct columns *t, const struct busy_row *r)
{
    bool full = r->max_mailbox > 0 && r->mailbox >= r->max_mailbox;
    columns_text(t, mesh_str(r->stuck ? "stuck" : full ? "full" : "busy"));
    if (r->stuck || full)
        columns_highlight(t);
}

struct columns *busy_table(const struct busy_rows *rows, bool full)
{
    static const char *const people[] = {"node", "module", "id", "state", "core_%", "mailbox", "handler_ms"};
    static const char *const programs[] = {"node",         "capability", "module",      "id",        "state",
                                           "core_percent", "mailbox",    "max_mailbox", "handler_ms"};
    struct columns *t =
        full ? columns_create(programs, ARRAY_LENGTH(programs)) : columns_create(people, ARRAY_LENGTH(people));
    for (size_t i = 0; i < rows->count; i++) {
        const struct busy_row *r = &rows->row[i];
        columns_text(t, mesh_str(r->node));
        if (full)
            columns_text_or_none(t, r->capability.data != NULL, r->capability);
        columns_text_or_none(t, r->module.data != NULL, r->module);
        columns_text(t, r->id);
        cli_busy_put_state(t, r);
        columns_tenths(t, (int64_t)r->core_permille);
        columns_number(t, (int64_t)r->mailbox);
        if (full)
            columns_number(t, (int64_t)r->max_mailbox);
        columns_number(t, (int64_t)r->handler_ms);
    }
    return t;
}

/* ---- The most called and the slowest ids ---- */

enum { HOT_SHOWN_MAX = 5, HOT_SHOWN_TENTHS = 100, HOT_SHOWN_NS = 1000000 };

/* One id of a report. Its texts point into the reply. */
struct cli_hot_row {
    const char *node;
    mesh_bytes capability, module, id;
    bool truncated;
    uint64_t rate_tenths, mean_ns, max_ns;
    uint64_t rank; /* the sort key: rate_tenths or mean_ns */
    size_t place;  /* the row's position in the replies, which breaks ties */
};

struct cli_hot_rows {
    struct cli_hot_row *row;
    size_t count, capacity;
};

static bool cli_hot_read_row(mesh_term item, uint64_t window_ms, enum hot_list list, struct cli_hot_row *row)
{
    uint64_t messages;
    if (mesh_match(item, "%{capability: ~b, module: ~b, id: ~b, truncated: ~o, messages: ~u, mean_ns: ~u, max_ns: ~u}",
                   &row->capability, &row->module, &row->id, &row->truncated, &messages, &row->mean_ns,
                   &row->max_ns) != MESH_OK ||
        messages > INT64_MAX / 10000 || row->id.len > MESH_ID_MAX)
        return false;
    row->rate_tenths = 10000 * messages / window_ms;
    row->rank = list == HOT_SLOWEST ? row->mean_ns : row->rate_tenths;
    return true;
}

static bool cli_hot_read_node(struct cli_hot_rows *rows, const struct view_node *s, enum hot_list list)
{
    mesh_term lists[2], item;
    uint64_t window_ms;
    if (mesh_match(mesh_buf_term(&s->value), "%{window_ms: ~u, most_called: ~t, slowest: ~t}", &window_ms,
                   &lists[HOT_MOST_CALLED], &lists[HOT_SLOWEST]) != MESH_OK ||
        window_ms == 0)
        return false;
    struct item_cursor at = items_of(lists[list]);
    while (items_next(&at, &item)) {
        struct cli_hot_row row = {.node = s->name, .place = rows->count};
        if (!cli_hot_read_row(item, window_ms, list, &row) ||
            (rows->count == rows->capacity && !ARRAY_GROW(rows->row, rows->capacity, 64)))
            return false;
        rows->row[rows->count++] = row;
    }
    return at.rc == MESH_OK;
}

static int cli_hot_compare(const void *x, const void *y)
{
    const struct cli_hot_row *a = x, *b = y;
    if (a->rank != b->rank)
        return a->rank < b->rank ? 1 : -1;
    return (a->place > b->place) - (a->place < b->place);
}

/* A truncated id ends in three dots. */
static void cli_hot_put_id(struct columns *t, const struct cli_hot_row *r)
{
    char id[MESH_ID_MAX + sizeof "..."];
    memcpy(id, r->id.data, r->id.len);
    memcpy(id + r->id.len, "...", sizeof "...");
    columns_text(t, (mesh_bytes){id, r->id.len + (r->truncated ? strlen("...") : 0)});
}

static void cli_hot_put_row(struct columns *t, const struct cli_hot_row *r, bool full)
{
    columns_text(t, mesh_str(r->node));
    if (full)
        columns_text(t, r->capability);
    columns_text(t, r->module);
    cli_hot_put_id(t, r);
    columns_tenths(t, (int64_t)r->rate_tenths);
    columns_tenths(t, (int64_t)(r->mean_ns / 100));
    columns_tenths(t, (int64_t)(r->max_ns / 100));
}

static struct columns *cli_hot_format(struct cli_hot_rows *rows, enum hot_list list, bool full)
{
    static const char *const people[][6] = {
        [HOT_MOST_CALLED] = {"node", "module", "most_called_id", "messages/s", "mean_us", "max_us"},
        [HOT_SLOWEST] = {"node", "module", "slowest_id", "messages/s", "mean_us", "max_us"}};
    static const char *const programs[] = {"node", "capability", "module", "id", "messages_per_s", "mean_us", "max_us"};
    const uint64_t least = list == HOT_SLOWEST ? HOT_SHOWN_NS : HOT_SHOWN_TENTHS;
    struct columns *t = full ? columns_create(programs, ARRAY_LENGTH(programs))
                             : columns_create(people[list], ARRAY_LENGTH(people[list]));
    if (rows->count > 1)
        qsort(rows->row, rows->count, sizeof *rows->row, cli_hot_compare);
    for (size_t i = 0; i < rows->count && (full || (i < HOT_SHOWN_MAX && rows->row[i].rank >= least)); i++)
        cli_hot_put_row(t, &rows->row[i], full);
    return t;
}

struct columns *hot_table(const struct view *view, enum hot_list list, bool full)
{
    struct cli_hot_rows rows = {.row = NULL};
    bool read = true;
    for (size_t i = 0; i < view->count && read; i++)
        read = !view->nodes[i].answered || cli_hot_read_node(&rows, &view->nodes[i], list);
    struct columns *t = read ? cli_hot_format(&rows, list, full) : NULL;
    free(rows.row);
    return t;
}
