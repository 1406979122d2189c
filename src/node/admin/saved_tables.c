/* The list of a process's tables and tags, and the mesh_admin functions `table` and `largest_tables`: see
 * saved.h. All read the store and never the process, so they show the last save. */
#include "node/admin/saved.h"

#include <stdlib.h>
#include <string.h>

#include <mesh/find.h>
#include <mesh/table.h>

#include "actor/durable/tables/table_census.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/key_order.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/durations.h"
#include "node/admin/arguments.h"
#include "node/admin/jobs.h"
#include "node/admin/letters.h"
#include "node/admin/view.h"
#include "store/tables.h"

enum {
    SAVED_TABLES_PAGE_BYTES = 512 << 10, /* the text of one page; each row's value gets an equal share */
    SAVED_TABLES_VALUE_MIN = 128,
    SAVED_TABLES_READ_BYTES = 8 * MESH_TABLE_VALUE_MAX, /* the most bytes of values that are read for one page */
    SAVED_TABLES_CHARACTER_MAX = 4,
    /* How long a request waits for a count of the tables, from the count's beginning. */
    SAVED_TABLES_WAIT_MS = 900,
    /* The longest pause between counts. The pause grows with a count's duration, which may include a stall of the
     * store. */
    SAVED_TABLES_REST_MAX_MS = 120000,
    SAVED_TABLES_PASS_MS = 400,
    SAVED_TABLES_OFFLINE_PASS_MS = 5000, /* the time for a count without a node, which no later count continues */
};

int saved_tables_confirm(struct store *store, const struct store_id *of, struct store_version loaded, uint64_t session)
{
    /* After a reconnect, the loaded version may have survived while the later saves that were read have not. */
    return store_adapter_confirm(store, of, loaded, session) == MESH_OK && store_session(store) == session
               ? MESH_OK
               : MESH_ETIMEOUT;
}

/* ---- Keys as text ---- */

/* Replaces the content of `text` with a form that mesh_key_parse reads back as the same key. An atom such as Room would
 * be read as a string, so it is shown as bytes. */
static int saved_tables_format_key(mesh_bytes key, mesh_buf *text)
{
    LOCAL_BUF(scratch);
    int rc = mesh_key_to_term(key, &scratch);
    rc = rc ? rc : mesh_inspect(mesh_buf_term(&scratch), text);
    if (rc == MESH_OK &&
        (mesh_key_parse(mesh_buf_bytes(text), &scratch) != MESH_OK || !bytes_equal(mesh_buf_bytes(&scratch), key))) {
        rc = mesh_build(&scratch, "~b", key);
        rc = rc ? rc : mesh_inspect(mesh_buf_term(&scratch), text);
    }
    return rc;
}

/* ---- The list ---- */

void saved_tables_init(struct saved_tables *s)
{
    items_init(&s->tables);
    items_init(&s->tags);
    s->table_count = s->tag_count = 0;
}

void saved_tables_fini(struct saved_tables *s)
{
    items_fini(&s->tables);
    items_fini(&s->tags);
}

static void saved_tables_on_summary(void *context, const struct store_summary *item)
{
    struct saved_tables *s = context;
    if (item->part == STORE_TABLE_ROW) {
        if (s->table_count++ < FUNCTIONS_TABLES_MAX)
            ITEMS_ADD(&s->tables, "%{name: ~b, count: ~u}", item->name, item->count);
        return;
    }
    if (s->tag_count++ >= FUNCTIONS_TABLES_MAX)
        return;
    LOCAL_BUF(text);
    const int rc = saved_tables_format_key(item->value, &text);
    items_add_built(&s->tags,
                    rc ? rc : mesh_build(&s->tags.one, "%{name: ~b, value: ~b}", item->name, mesh_buf_bytes(&text)));
}

int saved_tables_list(struct store *store, const struct store_id *of, struct saved_tables *s)
{
    return store_list_tables(store, of, saved_tables_on_summary, s);
}

/* ---- A page of one table ---- */

struct saved_tables_page {
    bool has_state;
    uint64_t generation, count;
    uint32_t limit;
    size_t text_max, value_max;
    size_t read_bytes;
    char *value; /* scratch space for the text of one value */
    struct item_list rows;
    mesh_buf key;  /* the text of the latest key */
    bool has_next; /* `key` is the first key of the next page */
};

/* Formats at most value_max bytes of a value, and returns whether that is all of it. */
static bool saved_tables_format_value(struct saved_tables_page *page, mesh_bytes value, mesh_bytes *text)
{
    const mesh_term term = {.data = value.data, .len = value.len};
    size_t len = strlen(mesh_inspect_text(term, page->value, page->value_max + SAVED_TABLES_CHARACTER_MAX + 1));
    const bool is_whole = len <= page->value_max;
    if (!is_whole)
        for (len = page->value_max; len > 0 && (page->value[len] & 0xc0) == 0x80;)
            len--;
    *text = (mesh_bytes){page->value, len};
    return is_whole;
}

/* The first row that exceeds a limit of the page is not listed, and gives the next page its key. */
static void saved_tables_on_row(void *context, mesh_bytes key, mesh_bytes value)
{
    struct saved_tables_page *page = context;
    mesh_bytes text;
    if (page->has_next)
        return;
    const int rc = saved_tables_format_key(key, &page->key);
    if (rc != MESH_OK) {
        items_add_built(&page->rows, rc);
        return;
    }
    page->read_bytes += value.len;
    page->has_next = page->rows.count == page->limit || page->rows.all.len > page->text_max ||
                     (page->rows.count > 0 && page->read_bytes >= SAVED_TABLES_READ_BYTES);
    if (page->has_next)
        return;
    const bool is_whole = saved_tables_format_value(page, value, &text);
    ITEMS_ADD(&page->rows, "%{key: ~b, value: ~b, bytes: ~u, truncated: ~o}", mesh_buf_bytes(&page->key), text,
              (uint64_t)value.len, (bool)!is_whole);
}

static void saved_tables_on_loaded(void *context, const struct store_row *row)
{
    struct saved_tables_page *page = context;
    page->has_state = page->has_state || row->part == STORE_STATE;
    for (size_t i = 0; row->part == STORE_GENERATION && i < STORE_GENERATION_BYTES; i++)
        page->generation |= (uint64_t)((const uint8_t *)row->value.data)[i] << 8 * i;
}

static void saved_tables_on_end(void *context, mesh_bytes key, mesh_bytes value)
{
    (void)value;
    key_bound_set(context, key);
}

/* Makes a query begin at the key `from`. The key's numbers and times are converted to the form of the table's first and
 * last key. It is not converted if those two differ in form, or if the table has this very key, as it does for a
 * further page. */
static int saved_tables_begin_at(struct store *store, mesh_bytes from, struct key_bound *bound,
                                 struct store_table_query *query)
{
    struct key_bound ends[3] = {{0}}; /* the table's first key, its last key, and its first key at or after `from` */
    int rc = MESH_OK;
    for (int i = 0; i < 3 && rc == MESH_OK && key_has_quantity(from); i++) {
        const struct store_table_query end = {query->table, .keys.from = {from.data, i == 2 ? from.len : 0},
                                              .reverse = i == 1, .limit = 1, .limit_bytes = 1};
        rc = store_read_table(store, &end, &(struct store_version){0}, saved_tables_on_end, &ends[i]);
    }
    const mesh_bytes first = key_bound_bytes(&ends[0]);
    const bool converts = key_has_quantity(first) && key_same_kinds(first, from) &&
                          key_same_form(first, key_bound_bytes(&ends[1])) &&
                          !bytes_equal(from, key_bound_bytes(&ends[2]));
    if (key_convert(from, converts ? first : from, bound) && query->reverse)
        key_bound_append(bound, "", 1);
    *(query->reverse ? &query->keys.to : &query->keys.from) = key_bound_bytes(bound);
    return rc;
}

/* Reads a page of a table, beginning at the key `from` unless that is NULL. */
static int saved_tables_read(struct functions *f, const struct table_argument *a, const mesh_buf *from,
                             struct saved_tables_page *page)
{
    const struct store_id of = {mesh_str(a->process.capability.text), mesh_str(a->process.module.text), a->process.id};
    const uint64_t session = store_session(f->store);
    struct store_version loaded, read;
    int rc = store_load(f->store, &of, &loaded, saved_tables_on_loaded, page); /* refuses an unfinished import */
    struct store_table_query query = {.table = {of, page->generation, mesh_str(a->table.text)},
                                      .reverse = a->reverse,
                                      .limit = a->limit + 1,
                                      .limit_bytes = SAVED_TABLES_READ_BYTES};
    struct key_bound bound;
    if (rc == MESH_OK && page->generation != 0 && from != NULL)
        rc = saved_tables_begin_at(f->store, mesh_buf_bytes(from), &bound, &query);
    if (rc == MESH_OK && page->generation != 0) {
        rc = store_read_table(f->store, &query, &read, saved_tables_on_row, page);
        rc = rc ? rc
                : store_count_table(f->store, &(struct store_count_query){.table = query.table}, &read, &page->count);
    }
    if (rc != MESH_OK || f->node == NULL || !store_is_database(f->store))
        return rc;
    return saved_tables_confirm(f->store, &of, loaded, session);
}

static int saved_tables_build_page(const struct functions *f, struct saved_tables_page *page, mesh_buf *result)
{
    mesh_term rows;
    LOCAL_BUF(next);
    int rc = page->has_next ? mesh_put_binary(&next, mesh_buf_bytes(&page->key)) : mesh_put_nil(&next);
    rc = rc ? rc : items_list(&page->rows, &rows);
    return rc ? rc
              : mesh_build(result, "{:ok, %{node: ~s, has_state: ~o, count: ~u, rows: ~t, next: ~t}}",
                           functions_name(f), page->has_state, page->count, rows, mesh_buf_term(&next));
}

/* Builds the reply of `table`. if_absent is the error for a process without a saved state, or MESH_OK. */
static int saved_tables_show_page(struct functions *f, const struct table_argument *a, const mesh_buf *from,
                                  int if_absent, mesh_buf *result)
{
    const size_t fitting = f->node != NULL ? f->node->runtime.options.max_message / 4 : SIZE_MAX;
    struct saved_tables_page page = {.limit = a->limit,
                                     .text_max = fitting < SAVED_TABLES_PAGE_BYTES ? fitting : SAVED_TABLES_PAGE_BYTES};
    page.value_max =
        page.text_max / a->limit > SAVED_TABLES_VALUE_MIN ? page.text_max / a->limit : SAVED_TABLES_VALUE_MIN;
    page.value = must_calloc(page.value_max + SAVED_TABLES_CHARACTER_MAX + 1, 1);
    items_init(&page.rows);
    mesh_buf_init(&page.key);
    int rc = saved_tables_read(f, a, from, &page);
    rc = rc == MESH_OK && !page.has_state ? if_absent : rc;
    rc = rc == MESH_OK ? saved_tables_build_page(f, &page, result) : rc;
    mesh_buf_fini(&page.key);
    items_fini(&page.rows);
    free(page.value);
    return rc;
}

static enum spawn_outcome saved_tables_reply(struct functions *f, const struct table_argument *a, int if_absent,
                                             mesh_buf *result)
{
    if (f->store == NULL)
        return outcome_no_store(result);
    /* Such a store loads no generation, so every table would look empty. */
    if (store_cannot_read_tables(f->store) != NULL)
        return outcome_failed(MESH_ENOSTORE, store_cannot_read_tables(f->store), result);
    LOCAL_BUF(from);
    int rc = a->from.data != NULL ? mesh_key_parse(a->from, &from) : MESH_OK;
    if (rc != MESH_OK && rc != MESH_ENOMEM)
        return outcome_failed(
            rc, "expected a key of at most 1,024 bytes: a string, a number, an atom, or a tuple of those", result);
    rc = rc ? rc : saved_tables_show_page(f, a, a->from.data != NULL ? &from : NULL, if_absent, result);
    return rc == MESH_OK ? SPAWN_RETURN
                         : outcome_failed(rc, rc == MESH_ETIMEOUT ? SAVED_TABLES_UNCONFIRMED : NULL, result);
}

/* Runs on the node that serves the process; other nodes redirect to it. */
enum spawn_outcome admin_table(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct table_argument a;
    char owner[MESH_NAME_SIZE];
    if (!arguments_table(args, &a))
        return outcome_badarg(result);
    const int rc = f->node != NULL ? view_home(f->node, &a.process, owner) : MESH_OK;
    if (rc != MESH_OK && (rc != MESH_ENOCAPABILITY || f->store == NULL))
        return outcome_failed(rc, NULL, result);
    if (rc == MESH_OK && f->node != NULL && strcmp(owner, f->node->runtime.name) != 0)
        return outcome_node(owner, result);
    return saved_tables_reply(f, &a, rc, result);
}

/* ---- The largest tables ---- */

static int saved_tables_count(struct background *job)
{
    struct mesh_node *node = job->runtime->owner;
    return table_census_count(node->largest, node->durable.store, SAVED_TABLES_PASS_MS, &node->runtime.stopping);
}

const struct background_type saved_tables_census = {.name = "table census", .run = saved_tables_count};

void saved_tables_read_stats(struct mesh_node *node, mesh_table_stats *stats)
{
    (void)background_refresh(&node->table_count, SAVED_TABLES_REST_MAX_MS);
    table_census_read(node->largest, stats);
    letters_label_store(node->durable.store, stats->store);
}

enum spawn_outcome admin_largest_tables(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_table_stats stats;
    (void)args;
    letters_label_store(f->store, stats.store);
    if (f->node != NULL && f->store != NULL) {
        saved_tables_read_stats(f->node, &stats);
        (void)background_await(&f->node->table_count, f->node->table_count.began_ns + SAVED_TABLES_WAIT_MS * NS_PER_MS);
    }
    if (f->node != NULL)
        return outcome_of(table_census_build(f->node->largest, stats.store, result), result);
    struct table_census *census = table_census_create();
    int rc = table_census_count(census, f->store, SAVED_TABLES_OFFLINE_PASS_MS, NULL);
    rc = rc ? rc : table_census_build(census, stats.store, result);
    table_census_destroy(census);
    return rc == MESH_OK ? SPAWN_RETURN : outcome_failed(rc, store_cannot_read_tables(f->store), result);
}
