/* Finding the largest tables of a store, and the cache of the result: see table_census.h. */
#include "actor/durable/tables/table_census.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/term/items.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"

enum {
    TABLE_CENSUS_RECENT_MS = 3600000,
    TABLE_CENSUS_RESTART_MS = 300000, /* after a pause this long, the census begins with a quick pass */
    TABLE_CENSUS_QUICK_ROWS = 64,     /* a quick pass omits tables with fewer rows, which cannot hold 64 MiB */
};

struct census_table {
    struct store_table_size size; /* the names that this points to follow the struct */
    uint64_t rows, bytes;         /* the table's size when it last grew or shrank */
    uint64_t grown_ms;
};

struct census_ranking {
    struct census_table *tables[STORE_SIZES_LARGEST + 1]; /* the tables, largest first, followed by NULL */
    uint64_t counted_ms;
    bool complete;
};

struct table_census {
    pthread_mutex_t lock; /* guards the fields below, which only the running count changes; a leaf lock */
    struct census_ranking result;
    struct store_sizes_query pass;
};

static void census_ranking_fini(struct census_ranking *r)
{
    for (struct census_table **t = r->tables; *t != NULL; t++)
        free(*t);
}

static const struct census_table *census_find(const struct census_ranking *r, const struct store_table_size *size)
{
    struct census_table *const *t = r->tables;
    while (*t != NULL && !store_is_same_table(&(*t)->size, size))
        t++;
    return *t;
}

/* A store_size_fn that inserts a table into a ranking. If a table is reported in parts, the largest part is kept. */
static void census_rank(void *context, const struct store_table_size *size)
{
    struct census_table **all = ((struct census_ranking *)context)->tables;
    size_t i = STORE_SIZES_LARGEST - 1;
    if (all[i] != NULL && all[i]->size.bytes >= size->bytes)
        return;
    for (i = 0; i < STORE_SIZES_LARGEST - 1 && all[i] != NULL && !store_is_same_table(&all[i]->size, size);)
        i++;
    if (all[i] != NULL && all[i]->size.bytes >= size->bytes)
        return;
    free(all[i]);
    for (; i > 0 && all[i - 1]->size.bytes < size->bytes; i--)
        all[i] = all[i - 1];
    all[i] =
        must_calloc(1, sizeof **all + size->of.capability.len + size->of.module.len + size->of.id.len + size->name.len);
    uint8_t *to = (uint8_t *)(all[i] + 1);
    all[i]->size = *size;
    mesh_bytes *names[] = {&all[i]->size.of.capability, &all[i]->size.of.module, &all[i]->size.of.id,
                           &all[i]->size.name};
    for (int n = 0; n < 4; n++)
        *names[n] = bytes_pack(&to, *names[n]);
}

struct table_census *table_census_create(void)
{
    struct table_census *census = must_calloc(1, sizeof *census);
    pthread_mutex_init(&census->lock, NULL);
    return census;
}

void table_census_destroy(struct table_census *census)
{
    census_ranking_fini(&census->result);
    pthread_mutex_destroy(&census->lock);
    free(census);
}

/* Compares a table with the previous count. If it has grown, the last save of its process is taken as the time of that
 * growth. A change in bytes of up to an eighth is ignored, since it may be an error of sampling. */
static void census_compare(struct census_table *t, const struct census_table *old)
{
    const bool shrank = old != NULL && t->size.bytes < old->bytes / 8 * 7;
    const bool grew =
        old == NULL || (!shrank && (t->size.rows > old->rows || t->size.bytes > old->bytes + old->bytes / 8));
    *t = grew || shrank ? (struct census_table){t->size, t->size.rows, t->size.bytes, grew ? t->size.saved_ms : 0}
                        : (struct census_table){t->size, old->rows, old->bytes, old->grown_ms};
}

static int census_measure(struct table_census *census, struct store *store, uint64_t until_ns, const _Atomic bool *stop,
                          struct census_ranking *r)
{
    struct census_ranking found = {.counted_ms = 0}, *known = &census->result;
    struct store_sizes_query *pass = &census->pass;
    int rc = MESH_OK;
    if (r->counted_ms - known->counted_ms > TABLE_CENSUS_RESTART_MS)
        *pass = (struct store_sizes_query){.min_rows = TABLE_CENSUS_QUICK_ROWS};
    const bool from_start = pass->cursor == 0;
    for (pass->unmerged = true; rc == MESH_OK && !r->complete && (pass->unmerged || clock_now_ns() < until_ns);
         pass->unmerged = false) {
        rc = stop != NULL && atomic_load_explicit(stop, memory_order_relaxed)
                 ? MESH_ESTOPPING
                 : store_size_tables(store, pass, census_rank, &found);
        r->complete = pass->cursor == 0 && pass->min_rows == 1;
        pass->min_rows = pass->cursor == 0 ? 1 : pass->min_rows;
    }
    r->complete = r->complete && from_start && found.tables[STORE_SIZES_LARGEST - 1] == NULL;
    for (int i = 0; i < 2 * STORE_SIZES_LARGEST && rc == MESH_OK; i++) {
        const struct census_table *t = (i % 2 == 0 ? known : &found)->tables[i / 2];
        if (t != NULL && (i % 2 == 0 || census_find(known, &t->size) == NULL))
            rc = store_size_tables(store, &(struct store_sizes_query){.only = &t->size}, census_rank, r);
    }
    for (struct census_table **t = r->tables; *t != NULL; t++) {
        census_compare(*t, census_find(known, &(*t)->size));
        r->complete = r->complete && (*t)->size.rows <= STORE_SIZES_SAMPLE;
    }
    census_ranking_fini(&found);
    return rc;
}

int table_census_count(struct table_census *census, struct store *store, uint32_t pass_ms, const _Atomic bool *stop)
{
    const uint64_t began_ns = clock_now_ns();
    struct census_ranking r = {.counted_ms = clock_wall_ms()};
    const int rc = store_cannot_read_tables(store) != NULL
                       ? MESH_ENOSTORE
                       : census_measure(census, store, began_ns + pass_ms * NS_PER_MS, stop, &r);
    pthread_mutex_lock(&census->lock);
    census_ranking_fini(rc == MESH_OK ? &census->result : &r);
    census->result = rc == MESH_OK ? r : census->result;
    pthread_mutex_unlock(&census->lock);
    return rc;
}

void table_census_read(struct table_census *census, mesh_table_stats *stats)
{
    pthread_mutex_lock(&census->lock);
    stats->counted_ms = census->result.counted_ms;
    stats->largest_bytes = census->result.tables[0] != NULL ? census->result.tables[0]->size.bytes : 0;
    pthread_mutex_unlock(&census->lock);
}

int table_census_build(struct table_census *census, const char *label, mesh_buf *out)
{
    const struct census_ranking *r = &census->result;
    mesh_term list;
    LOCAL_ITEMS(items);
    pthread_mutex_lock(&census->lock);
    for (int i = 0; i < TABLE_CENSUS_LISTED && r->tables[i] != NULL; i++) {
        const struct store_table_size *t = &r->tables[i]->size;
        ITEMS_ADD(&items, "%{capability: ~b, module: ~b, id: ~b, table: ~b, rows: ~u, bytes: ~u, growing: ~o}",
                  t->of.capability, t->of.module, t->of.id, t->name, t->rows, t->bytes,
                  (bool)(r->tables[i]->grown_ms + TABLE_CENSUS_RECENT_MS > clock_wall_ms()));
    }
    int rc = items_list(&items, &list);
    rc = rc ? rc
            : mesh_build(out, "%{store: ~s, counted_ms: ~u, complete: ~o, tables: ~t}", label, r->counted_ms,
                         r->complete, list);
    pthread_mutex_unlock(&census->lock);
    return rc;
}
