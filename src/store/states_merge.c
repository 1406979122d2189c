/* Merge of recent commits into the file store's table, in key order and in one transaction. Runs on the merge
 * thread. */
#include <stdlib.h>

#include "base/hot_path.h"
#include "store/engine.h"
#include "store/recent.h"
#include "store/states.h"
#include "store/states_tables.h"

/* Updates the version in a process's state row, and keeps the state. */
static void states_put_version(struct states *s, const struct recent_process *p)
{
    struct store_row row = {.part = STORE_STATE};
    states_find_row(&s->query, &p->of, &row, NULL);
    states_put_row(s, &p->of, p->version, &row, p->shard);
}

static void states_merge_process(struct states *s, const struct recent_process *p)
{
    if (p->tables != NULL)
        states_end_generation(s, p);
    if (p->deleted)
        states_drop_process(s, &p->of);
    if (store_version_same(p->version, (struct store_version){0, 0}))
        return;
    for (const struct recent_row *r = NULL; !s->query.failed && (r = recent_next_row(p, r)) != NULL;) {
        if (store_is_state(&r->row))
            states_put_row(s, &p->of, p->version, &r->row, p->shard);
        else if (r->row.value.data != NULL)
            states_put_row(s, &p->of, (struct store_version){0, 0}, &r->row, p->shard);
        else
            states_drop_row(s, &p->of, r->row.part, r->row.name);
    }
    if (!p->has_state_row)
        states_put_version(s, p);
    if (p->tables != NULL)
        states_merge_tables(s, p);
}

/* Sorted order is random in memory, so prefetch the next process's bytes and the process after it. */
static void states_prefetch(const struct recent_process *next, const struct recent_process *after)
{
    path_fetch_lines(next->of.capability.data, 2);
    path_fetch_lines(next->state_row.row.value.data, 3);
    path_fetch_lines(after, 4);
}

/* Processes are merged in key order, so the index of due times changes at random. If its pages do not fit into the
 * cache, each is written many times. Returns the memory that the merge may use for them. */
static size_t states_index_cache_bytes(const struct recent *r)
{
    return r->lists.dues != NULL ? recent_memory(r) / 5 : 0;
}

int states_merge(struct states *s, const struct recent *r, mesh_reason *why)
{
    struct recent_process **sorted = recent_sort(r);
    if (sorted == NULL)
        return store_explain(why, "%s: out of memory for merging %u states", s->path, r->processes.count);
    s->budget = states_sweep_bytes;
    const size_t cache_bytes = states_index_cache_bytes(r);
    if (cache_bytes > 0)
        (void)states_extend_cache(s, cache_bytes); /* the size affects only the speed */
    states_begin(s);
    for (size_t i = 0; i < r->processes.count && !s->query.failed; i++) {
        if (i + 2 < r->processes.count)
            states_prefetch(sorted[i + 1], sorted[i + 2]);
        states_merge_process(s, sorted[i]);
    }
    free(sorted);
    const int error = states_commit(s, r->last, why);
    if (cache_bytes > 0)
        (void)states_extend_cache(s, 0);
    return error;
}
