/* Decoding of admin replies into tables. A report is a list of columns, each of which takes its cell from a map. */
#include "cli/client/reports.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/defs/stat_defs.h"
#include "gateway/routes/findings/survey.h"

/* ---- Cells. Each function appends one, or returns false for a value of another type. ---- */

static bool report_put_text(struct columns *t, mesh_term value)
{
    mesh_bytes text;
    if (mesh_match(value, "~b", &text) != MESH_OK)
        return false;
    columns_text(t, text);
    return true;
}

/* Like report_put_text, but also accepts an atom, and nil for no value. */
static bool report_put_name(struct columns *t, mesh_term value)
{
    mesh_bytes name;
    if (mesh_match(value, "nil") == MESH_OK)
        columns_none(t);
    else if (mesh_match(value, "~a", &name) == MESH_OK)
        columns_text(t, name);
    else
        return report_put_text(t, value);
    return true;
}

static bool report_put_finding(struct columns *t, mesh_term kind)
{
    const bool is_text = report_put_text(t, kind);
    if (is_text)
        columns_highlight(t);
    return is_text;
}

static bool report_put_number(struct columns *t, mesh_term value)
{
    uint64_t number;
    if (mesh_match(value, "~u", &number) != MESH_OK)
        return false;
    columns_number(t, (int64_t)number);
    return true;
}

static bool report_put_thousands(struct columns *t, mesh_term value)
{
    uint64_t number;
    if (mesh_match(value, "~u", &number) != MESH_OK)
        return false;
    columns_number(t, (int64_t)(number / 1000));
    return true;
}

static bool report_put_length(struct columns *t, mesh_term list)
{
    const struct item_cursor at = items_of(list);
    columns_number(t, at.left);
    return at.rc == MESH_OK;
}

static bool report_put_texts(struct columns *t, mesh_term list)
{
    mesh_bytes texts[2048]; /* more than the capabilities or the peers of a node */
    struct item_cursor at = items_of(list);
    size_t count = 0;
    for (mesh_term item; items_next(&at, &item);)
        if (count == ARRAY_LENGTH(texts) || mesh_match(item, "~b", &texts[count++]) != MESH_OK)
            return false;
    columns_texts(t, texts, count);
    return at.rc == MESH_OK;
}

/* ---- Columns ---- */

/* A list of columns ends with an entry without a heading. */
struct report_column {
    const char *heading;
    /* The cell's key in the row's map; if NULL, `put` gets the whole map. */
    const char *key;
    /* If NULL, the report itself appends the cell, before or after the others. */
    bool (*put)(struct columns *t, mesh_term value);
};

enum { REPORT_COLUMNS_MAX = STAT_DEFS_COUNT + 2 };

static struct columns *report_create(const struct report_column *columns)
{
    const char *headings[REPORT_COLUMNS_MAX];
    size_t count = 0;
    for (; columns[count].heading != NULL; count++)
        headings[count] = columns[count].heading;
    return columns_create(headings, count);
}

static struct columns *report_discard(struct columns *t)
{
    columns_destroy(t);
    return NULL;
}

static bool report_put_cell(struct columns *t, const struct report_column *c, mesh_term row)
{
    mesh_term value = row;
    return c->put == NULL || ((c->key == NULL || items_find(row, c->key, &value)) && c->put(t, value));
}

static bool report_put_row(struct columns *t, const struct report_column *c, mesh_term row)
{
    while (c->heading != NULL && report_put_cell(t, c, row))
        c++;
    return c->heading == NULL;
}

static struct columns *report_of_list(const struct report_column *columns, mesh_term list)
{
    struct columns *t = report_create(columns);
    struct item_cursor at = items_of(list);
    for (mesh_term row; items_next(&at, &row);)
        if (!report_put_row(t, columns, row))
            return report_discard(t);
    return at.rc == MESH_OK ? t : report_discard(t);
}

/* ---- Nodes ---- */

const char *table_state_of(mesh_term info, mesh_term health)
{
    mesh_bytes name;
    if (mesh_match(health, "%{state: ~a}", &name) == MESH_OK)
        for (enum mesh_health_state state = MESH_HEALTH_SERVING + 1; mesh_health_name(state) != NULL; state++)
            if (bytes_equal_text(name, mesh_health_name(state)))
                return mesh_health_name(state);
    bool draining, drained, refused;
    if (mesh_match(info, "%{draining: ~o, drained: ~o, refused: ~o}", &draining, &drained, &refused) != MESH_OK)
        return NULL;
    return drained ? "drained" : draining ? "draining" : refused ? "refused" : "up";
}

/* Finds the peers whose links have not changed yet, while a node is changing a secret. */
static bool report_find_rotation(const struct view_node *s, const char *key, mesh_term *peers)
{
    return s->answered && items_find(mesh_buf_term(&s->value), key, peers) && mesh_match(*peers, "nil") != MESH_OK;
}

static bool report_has_rotation(const struct view *view, const char *key)
{
    mesh_term peers;
    for (size_t i = 0; i < view->count; i++)
        if (report_find_rotation(&view->nodes[i], key, &peers))
            return true;
    return false;
}

static bool report_put_rotation(struct columns *t, mesh_term peers)
{
    if (mesh_match(peers, "[]") != MESH_OK)
        return report_put_texts(t, peers);
    columns_text(t, mesh_str("none"));
    columns_json(t, "[]");
    return true;
}

/* Appends the capabilities that a node has registered, or no value if the reply is malformed. */
static void report_put_registered(struct columns *t, const char *node, mesh_term capabilities)
{
    mesh_bytes names[MESH_CLUSTER_CAPABILITIES_MAX], name, registrant;
    size_t count = 0;
    struct item_cursor at = items_of(capabilities);
    for (mesh_term row, nodes, item; items_next(&at, &row);) {
        at.rc = mesh_match(row, "%{name: ~b, registered_by: ~t}", &name, &nodes);
        if (at.rc != MESH_OK)
            break;
        for (struct item_cursor by = items_of(nodes); count < ARRAY_LENGTH(names) && items_next(&by, &item);)
            if (mesh_match(item, "~b", &registrant) == MESH_OK && bytes_equal_text(registrant, node))
                names[count++] = name;
    }
    if (at.rc == MESH_OK)
        columns_texts(t, names, count);
    else
        columns_none(t);
}

struct columns *table_nodes(const struct view *view, const struct view *health, mesh_term capabilities)
{
    enum { FIRST_FIELD = 3, CAPABILITIES_FIELD = 7, FIRST_ROTATION = 8 };
    struct report_column columns[REPORT_COLUMNS_MAX] = {{.heading = "node"},
                                                        {.heading = "kind"},
                                                        {.heading = "state"},
                                                        {"version", "version", report_put_text},
                                                        {"uptime_s", "uptime_ms", report_put_thousands},
                                                        {"processes", "processes", report_put_number},
                                                        {"links", "links", report_put_length},
                                                        {"capabilities", "capabilities", report_put_texts}};
    size_t count = FIRST_ROTATION;
    mesh_term peers;
    if (report_has_rotation(view, "plain"))
        columns[count++] = (struct report_column){"plain", "plain", report_put_rotation};
    if (report_has_rotation(view, "old_cookie"))
        columns[count++] = (struct report_column){"old_cookie", "old_cookie", report_put_rotation};
    struct columns *t = report_create(columns);
    for (size_t i = 0; i < view->count; i++) {
        const struct view_node *s = &view->nodes[i];
        const mesh_term info = mesh_buf_term(&s->value);
        const char *state = s->answered ? table_state_of(info, survey_reply(health, i))
                            : s->beam   ? "connected"
                                        : "no answer";
        if (state == NULL)
            return report_discard(t);
        columns_text(t, mesh_str(s->name));
        columns_text(t, mesh_str(s->beam ? "beam" : "c"));
        columns_text(t, mesh_str(state));
        for (size_t c = FIRST_FIELD; c < count; c++)
            if (s->beam && c == CAPABILITIES_FIELD)
                report_put_registered(t, s->name, capabilities);
            else if (!s->answered || (c >= FIRST_ROTATION && !report_find_rotation(s, columns[c].key, &peers)))
                columns_none(t);
            else if (!report_put_cell(t, &columns[c], info))
                return report_discard(t);
    }
    return t;
}

/* ---- Capabilities and rings ---- */

static bool report_put_agreement(struct columns *t, mesh_term capability)
{
    uint32_t nodes;
    bool disagree;
    if (mesh_match(capability, "%{nodes: ~u, disagree: ~o}", &nodes, &disagree) != MESH_OK)
        return false;
    const bool differs = mesh_match(capability, "%{differs: true}") == MESH_OK;
    columns_text(t, mesh_str(disagree ? "nodes disagree" : differs ? "views differ" : nodes == 0 ? "leaving" : "ok"));
    return true;
}

struct columns *table_capabilities(mesh_term capabilities)
{
    static const struct report_column columns[] = {
        {"capability", "name", report_put_text}, {"nodes", "nodes", report_put_number},
        {"shards", "shards", report_put_number}, {"strategy", "strategy", report_put_name},
        {"state", NULL, report_put_agreement},   {0}};
    return report_of_list(columns, capabilities);
}

struct columns *table_ring(mesh_term ring, const int64_t *if_left, size_t count)
{
    const struct report_column columns[] = {{"node", "name", report_put_text},
                                            {"weight", "weight", report_put_number},
                                            {"shards", "owned", report_put_number},
                                            {.heading = "percent"},
                                            {.heading = if_left != NULL ? "moved_if_it_left" : NULL},
                                            {0}};
    mesh_term nodes, row;
    uint32_t shards, owned;
    if (mesh_match(ring, "%{shards: ~u, nodes: ~t}", &shards, &nodes) != MESH_OK)
        return NULL;
    struct columns *t = report_create(columns);
    struct item_cursor at = items_of(nodes);
    for (size_t i = 0; items_next(&at, &row); i++) {
        if (mesh_match(row, "%{owned: ~u}", &owned) != MESH_OK || !report_put_row(t, columns, row))
            return report_discard(t);
        columns_tenths(t, shards > 0 ? (int64_t)((1000 * (uint64_t)owned + shards / 2) / shards) : 0);
        if (if_left != NULL && i < count && if_left[i] >= 0)
            columns_number(t, if_left[i]);
        else if (if_left != NULL)
            columns_none(t);
    }
    return at.rc == MESH_OK ? t : report_discard(t);
}

struct columns *table_leave(mesh_term leave)
{
    static const struct report_column columns[] = {{"node", "name", report_put_text},
                                                   {"shards", "owned", report_put_number},
                                                   {"shards_after", "after", report_put_number},
                                                   {"gets", "gains", report_put_number},
                                                   {0}};
    mesh_term nodes;
    return items_find(leave, "nodes", &nodes) ? report_of_list(columns, nodes) : NULL;
}

/* ---- Statistics ---- */

static bool report_put_held(struct columns *t, mesh_term cluster)
{
    mesh_term held;
    return items_find(cluster, "held", &held) && report_put_number(t, held);
}

struct columns *table_stats(const struct view *view, bool full)
{
    struct report_column columns[REPORT_COLUMNS_MAX + 1] = {{.heading = "node"},
                                                            {"held", "cluster", report_put_held},
                                                            {"processes", "processes", report_put_number},
                                                            {"suspended", "suspended", report_put_number},
                                                            {"calls", "calls", report_put_number},
                                                            {"casts", "casts", report_put_number},
                                                            {"crashes", "crashes", report_put_number},
                                                            {"timeouts", "timeouts", report_put_number},
                                                            {"busy", "busy", report_put_number},
                                                            {"refused", "refused", report_put_number},
                                                            {"dropped", "dropped", report_put_number},
                                                            {"stuck", "stuck", report_put_number},
                                                            {"handler_p99_us", "handler_p99_ns", report_put_thousands},
                                                            {"call_p50_us", "call_p50_ns", report_put_thousands},
                                                            {"call_p99_us", "call_p99_ns", report_put_thousands}};
    for (size_t i = 0; full && i < STAT_DEFS_COUNT; i++) { /* all fields follow "held", in the order of mesh_stats */
        const size_t field = (stat_defs[i].offset - offsetof(mesh_stats, processes)) / sizeof(uint64_t);
        columns[2 + field] = (struct report_column){stat_defs[i].key, stat_defs[i].key, report_put_number};
    }
    struct columns *t = report_create(columns);
    for (size_t i = 0; i < view->count; i++) {
        const struct view_node *s = &view->nodes[i];
        if (s->beam || view_lacks_capability(&s->value))
            continue;
        columns_text(t, mesh_str(s->name));
        for (const struct report_column *c = &columns[1]; c->heading != NULL; c++)
            if (!s->answered || !report_put_cell(t, c, mesh_buf_term(&s->value)))
                columns_none(t); /* a capability has no "cluster" */
    }
    return t;
}

/* ---- Waits ---- */

enum {
    WAIT_JITTER_MS = 50,
    REPORT_ON_ID_MAX = 64, /* nodes truncate the callee's id to this many bytes */
};

/* Removes an incomplete UTF-8 sequence from the end of a truncated id. */
static mesh_bytes report_trim_utf8(mesh_bytes id)
{
    const uint8_t *bytes = id.data;
    size_t rest = 1;
    while (rest < 4 && (bytes[id.len - rest] & 0xc0) == 0x80)
        rest++;
    const uint8_t first = bytes[id.len - rest];
    const size_t wanted = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc0 ? 2 : 1;
    return (mesh_bytes){id.data, rest < wanted ? id.len - rest : id.len};
}

static bool report_put_callee(struct columns *t, mesh_term value)
{
    mesh_bytes id;
    if (mesh_match(value, "~b", &id) != MESH_OK)
        return false;
    columns_text(t, id.len < REPORT_ON_ID_MAX ? id : report_trim_utf8(id));
    return true;
}

struct report_wait {
    const char *node;
    mesh_term row;
    mesh_bytes id;
    uint64_t since_ms;
    double began_ms; /* the start on the local clock; a double, because since_ms is untrusted */
};

struct report_waits {
    struct report_wait *at;
    size_t count, capacity;
};

static int report_compare_begins(const void *a, const void *b)
{
    const struct report_wait *x = a, *y = b;
    return (x->began_ms > y->began_ms) - (x->began_ms < y->began_ms);
}

static int report_compare_ids(const void *a, const void *b)
{
    const struct report_wait *x = a, *y = b;
    const int order = strcmp(x->node, y->node);
    return order != 0 ? order : bytes_compare(x->id, y->id);
}

/* Sorts longest first. Start times jitter with reply latency, so waits that started within WAIT_JITTER_MS are ordered
 * by node and id to keep the display stable. */
static void report_sort_waits(struct report_waits *all)
{
    if (all->count > 1)
        qsort(all->at, all->count, sizeof *all->at, report_compare_begins);
    for (size_t from = 0, to; from < all->count; from = to) {
        for (to = from + 1; to < all->count && all->at[to].began_ms - all->at[from].began_ms <= (double)WAIT_JITTER_MS;)
            to++;
        qsort(&all->at[from], to - from, sizeof *all->at, report_compare_ids);
    }
}

/* Returns false if the node's reply is malformed or allocation fails. */
static bool report_add_waits(struct report_waits *all, const struct view_node *s, uint64_t *omitted)
{
    const uint64_t at_ms = s->at_ns / 1000000;
    mesh_term list;
    uint64_t count;
    if (mesh_match(mesh_buf_term(&s->value), "%{count: ~u, waits: ~t}", &count, &list) != MESH_OK)
        return false;
    struct item_cursor at = items_of(list);
    *omitted += count > at.left ? count - at.left : 0;
    for (struct report_wait wait = {.node = s->name}; items_next(&at, &wait.row);) {
        if (mesh_match(wait.row, "%{id: ~b, since_ms: ~u}", &wait.id, &wait.since_ms) != MESH_OK ||
            (all->count == all->capacity && !ARRAY_GROW(all->at, all->capacity, 64)))
            return false;
        wait.began_ms = (double)at_ms - (double)wait.since_ms;
        all->at[all->count++] = wait;
    }
    return at.rc == MESH_OK;
}

struct columns *table_waits(const struct view *view, uint64_t min_ms, uint64_t *omitted)
{
    static const struct report_column columns[] = {{.heading = "node"},
                                                   {"module", "module", report_put_name},
                                                   {"id", "id", report_put_text},
                                                   {"since_ms", "since_ms", report_put_number},
                                                   {"waits_for", "on", report_put_name},
                                                   {"of_module", "on_module", report_put_name},
                                                   {"of_id", "on_id", report_put_callee},
                                                   {0}};
    struct columns *t = report_create(columns);
    struct report_waits all = {.at = NULL};
    bool understood = true;
    *omitted = 0;
    for (size_t i = 0; i < view->count && understood; i++)
        understood = !view->nodes[i].answered || report_add_waits(&all, &view->nodes[i], omitted);
    report_sort_waits(&all);
    for (size_t i = 0; i < all.count && understood; i++)
        if (all.at[i].since_ms >= min_ms) {
            columns_text(t, mesh_str(all.at[i].node));
            understood = report_put_row(t, columns, all.at[i].row);
        }
    free(all.at);
    return understood ? t : report_discard(t);
}

/* ---- Moves ---- */

/* Both nodes report a move. The source node's report is used if that node responded. */
static bool report_is_repeated(const struct view *view, size_t reporter, mesh_term move)
{
    mesh_bytes source;
    if (mesh_match(move, "%{from: ~b}", &source) == MESH_OK)
        for (size_t i = 0; i < view->count; i++)
            if (bytes_equal_text(source, view->nodes[i].name))
                return i != reporter && view->nodes[i].answered;
    return false;
}

struct columns *table_findings(mesh_term result)
{
    static const struct report_column people[] = {{"finding", "kind", report_put_finding},
                                                  {"who", "who", report_put_text},
                                                  {"what", "what", report_put_text},
                                                  {0}};
    mesh_term list;
    return items_find(result, "findings", &list) ? report_of_list(people, list) : NULL;
}

struct columns *table_moves(const struct view *view)
{
    static const struct report_column columns[] = {{"capability", "capability", report_put_text},
                                                   {"from", "from", report_put_name},
                                                   {"to", "to", report_put_name},
                                                   {"shards_under_way", "shards", report_put_number},
                                                   {0}};
    struct columns *t = report_create(columns);
    for (size_t i = 0; i < view->count; i++) {
        if (!view->nodes[i].answered)
            continue;
        struct item_cursor at = items_of(mesh_buf_term(&view->nodes[i].value));
        for (mesh_term row; items_next(&at, &row);)
            if (!report_is_repeated(view, i, row) && !report_put_row(t, columns, row))
                return report_discard(t);
        if (at.rc != MESH_OK)
            return report_discard(t);
    }
    return t;
}
