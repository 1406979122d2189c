/* Compares and records the parts that a node uses: see schema_cache.h.
 *
 * A record must be durable before its data. A store that has no other writer cannot reject it, and commits in order,
 * so enqueuing it is enough. In a shared store the writer waits for the compare-and-swap, so that only one of two
 * conflicting builds succeeds. There the copy also expires, which is how a node learns of other nodes' records. */
#include "actor/durable/schemas/schema_cache.h"

#include <stdlib.h>

#include "actor/durable/delivery/letters.h"
#include "actor/durable/durable.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/state/load_slots.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"

enum { SCHEMA_CACHE_SEARCH_SHARE = 10 }; /* the pause after a search for saved messages, in multiples of its time */

struct schema_judgement {
    uint64_t generation;             /* of the records */
    struct schemas_refusal *refusal; /* owned; NULL: nothing is misread */
    uint64_t search_ns;              /* when a refused method may search for saved messages again */
    bool is_recorded;
    bool in_value, knows_key, doubts_key; /* see struct schemas_refusal */
};

/* A part that a build uses. */
struct schema_use {
    struct hash_node hashed; /* first */
    struct schema_access access;
    mesh_term part; /* owned */
    struct schema_judgement judged;
    bool has_made_record;
};

/* An access that needs the turn. */
struct schema_job {
    struct fair_item item; /* first */
    struct task_job *waiter;
    struct schema_build *build;
    struct store *store;
    struct schema_use *use;
    struct schema_rows rows;
    struct schema_judgement judged;
    int rc;
    bool has_letters;
    bool key_differs; /* from that of the record being compared */
};

/* ---- Uses ---- */

static struct schema_use *schema_cache_find(const struct schema_build *b, const struct schema_access *a)
{
    struct hash_node *n = hash_table_find(&b->uses, siphash13(b->runtime->key, a->id.name.data, a->id.name.len));
    for (; n != NULL; n = hash_table_find_next(n)) {
        const struct schema_access *own = &((struct schema_use *)n)->access;
        if (own->id.kind == a->id.kind && own->key == a->key && own->value == a->value &&
            bytes_equal(own->id.name, a->id.name))
            break;
    }
    return (struct schema_use *)n;
}

static void schema_cache_add(struct schema_build *b, mesh_term part, struct schema_access access)
{
    struct schema_use *use = must_calloc(1, sizeof *use);
    use->part = (mesh_term){.data = (uint8_t *)must_copy(part.data, part.len), .len = part.len};
    (void)schema_identify(use->part, &access.id);
    use->access = access;
    use->hashed.hash = siphash13(b->runtime->key, access.id.name.data, access.id.name.len);
    spin_lock(&b->cache->lock);
    hash_table_must_add(&b->uses, &use->hashed);
    spin_unlock(&b->cache->lock);
}

static int schema_cache_add_methods(struct schema_build *b)
{
    struct schema_id id;
    mesh_term part;
    const int rc = schema_of_module(&b->module->declared, &b->schema);
    for (struct item_cursor at = items_of(mesh_buf_term(&b->schema)); rc == MESH_OK && items_next(&at, &part);)
        if (schema_identify(part, &id) && id.kind != SCHEMA_TABLE)
            schema_cache_add(b, part, (struct schema_access){0});
    spin_lock(&b->cache->lock);
    b->has_all_methods = rc == MESH_OK;
    spin_unlock(&b->cache->lock);
    return rc;
}

/* At the limit, only a table that is listed or has a record gets a use. */
static int schema_cache_add_table(struct schema_build *b, const struct schema_access *a)
{
    struct schema_id id;
    const bool is_listed =
        schema_identify(schema_find(mesh_buf_term(&b->schema), SCHEMA_TABLE, a->id.name), &id) && !id.is_dropped;
    bool is_known = is_listed;
    uint32_t unlisted = 0;
    for (uint32_t i = 0; i < b->cache->rows.count; i++) {
        is_known = is_known || schema_row_is_of(&b->cache->rows.at[i], &a->id);
        unlisted += !b->cache->rows.at[i].id.is_listed;
    }
    if (!is_known && (b->tables == SCHEMA_CACHE_TABLES_MAX || unlisted >= SCHEMA_CACHE_TABLES_MAX))
        return limit_refuse(b->runtime->limits, LIMIT_SCHEMA_RECORDS, MESH_OK);
    b->tables += !is_known;
    LOCAL_BUF(part);
    const int rc = schema_of_table(a->id.name, a->key, a->value, is_listed, &part);
    if (rc == MESH_OK)
        schema_cache_add(b, mesh_buf_term(&part), *a);
    return rc;
}

static void schema_cache_free_use(struct hash_node *hashed)
{
    struct schema_use *use = (struct schema_use *)hashed;
    free((void *)use->part.data);
    free(use->judged.refusal);
    free(use);
}

void schemas_free(struct schema_cache *all)
{
    for (struct schema_cache *next; all != NULL; all = next) {
        for (struct schema_build *b; (b = all->builds) != NULL; free(b)) {
            all->builds = b->next;
            hash_table_fini(&b->uses, schema_cache_free_use);
            mesh_buf_fini(&b->schema);
        }
        next = all->next;
        schema_rows_fini(&all->rows);
        free(all);
    }
}

/* ---- With the turn ---- */

static void schema_cache_query(struct schema_job *job, void (*query)(void *job))
{
    if (!store_is_shared(job->store) || task_blocking_as(HELPER_STORE, query, job) != MESH_OK)
        query(job);
}

static void schema_cache_run_load(void *arg)
{
    struct schema_job *job = arg;
    job->rc = schema_rows_load(job->store, job->build->cache->name, &job->rows);
}

static void schema_cache_run_search(void *arg)
{
    struct schema_job *job = arg;
    const uint64_t began_ns = clock_now_ns();
    job->has_letters = letters_may_call(job->store, job->build->cache->name, job->use->access.id.name);
    job->judged.search_ns =
        began_ns + (clock_now_ns() - began_ns) * SCHEMA_CACHE_SEARCH_SHARE + SCHEMA_CACHE_MS * NS_PER_MS;
}

/* Consumes the rows of the job's load or save, and returns its outcome. */
static int schema_cache_update(struct schema_job *job, bool is_ahead)
{
    struct schema_cache *cache = job->build->cache;
    struct schema_rows unused = job->rows;
    spin_lock(&cache->lock);
    if (job->rc == MESH_OK && !schema_cache_is_ahead(cache, &job->rows)) {
        cache->generation += cache->generation == 0 || !store_version_same(cache->rows.version, job->rows.version);
        unused = cache->rows;
        cache->rows = job->rows;
        cache->is_ahead = is_ahead;
        cache->was_shared = store_is_shared(job->store);
    }
    cache->expires_ns = clock_now_ns() + SCHEMA_CACHE_MS * NS_PER_MS;
    spin_unlock(&cache->lock);
    schema_rows_fini(&unused);
    return job->rc;
}

/* Logs what no start or reload could know, and keeps the first misread, preferring one of a key. */
static void schema_cache_on_difference(void *context, const struct schema_difference *d)
{
    struct schema_job *job = context;
    struct schemas_refusal *kept = job->judged.refusal;
    if (!job->use->access.id.is_listed && job->use->judged.generation == 0)
        schemas_log(job->build->runtime, job->build->cache->name, d);
    job->key_differs |= d->in_key && (d->verdict == SCHEMA_UNCHECKED || d->verdict >= SCHEMA_UNREADABLE);
    job->judged.in_value |= !d->in_key && d->verdict == SCHEMA_MISREADS;
    if (d->verdict != SCHEMA_MISREADS || (kept != NULL && (kept->in_key || !d->in_key)))
        return;
    kept = job->judged.refusal = kept != NULL ? kept : must_calloc(1, sizeof *kept);
    kept->in_key = d->in_key;
    (void)schema_format(job->build->cache->name, d, kept->text, sizeof kept->text);
}

/* Whether a record stems from a build that uses one table name with several types, as different ids may. Two records
 * that misread each other arise only so, or by SCHEMAS_ADD_KEY. */
static bool schema_cache_is_sibling(const struct schema_job *job, const struct schema_row *row)
{
    for (struct hash_node *n = hash_table_find(&job->build->uses, job->use->hashed.hash); n;
         n = hash_table_find_next(n))
        if (((struct schema_use *)n)->has_made_record && schema_row_has(row, ((struct schema_use *)n)->part))
            return true;
    return job->judged.is_recorded && schema_compare_parts(job->use->part, row->part, NULL, NULL) == SCHEMA_MISREADS;
}

/* Sets job->judged, and returns whether a record differs. */
static bool schema_cache_judge(struct schema_job *job)
{
    const struct schema_rows *rows = &job->build->cache->rows;
    const struct schema_use *use = job->use;
    bool differs = false;
    job->judged = (struct schema_judgement){.search_ns = use->judged.search_ns};
    for (uint32_t i = 0; i < rows->count; i++)
        job->judged.is_recorded |= schema_row_has(&rows->at[i], use->part);
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct schema_row *row = &rows->at[i];
        if (!schema_row_is_of(row, &use->access.id))
            continue;
        job->key_differs =
            row->id.kind == SCHEMA_TABLE && !schema_row_has(row, use->part) && schema_cache_is_sibling(job, row);
        if (!job->key_differs)
            differs |= schema_compare_parts(row->part, use->part, schema_cache_on_difference, job) != SCHEMA_SAFE;
        job->judged.knows_key |= !job->key_differs;
        job->judged.doubts_key |= job->key_differs;
    }
    return differs;
}

/* Records the job's part, unless a record subsumes it. replaces: no data of the other records is left. */
static int schema_cache_record(struct schema_job *job, bool replaces)
{
    const struct schema_build *b = job->build;
    struct schema_rows *rows = &b->cache->rows;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < rows->count; i++) {
        struct schema_row *row = &rows->at[i];
        const bool is_own = schema_row_is_of(row, &job->use->access.id);
        if (is_own && !replaces && schema_subsumes(row->part, job->use->part))
            return MESH_OK;
        row->is_obsolete = is_own && (replaces || schema_subsumes(job->use->part, row->part));
        kept += !row->is_obsolete;
    }
    if (kept == SCHEMA_ROWS_MAX)
        return limit_refuse(b->runtime->limits, LIMIT_SCHEMA_RECORDS, MESH_OK);
    const enum schema_rows_wait wait = !store_is_shared(job->store) ? SCHEMA_ROWS_NO_WAIT
                                       : b->module->ops.durable     ? SCHEMA_ROWS_UNTIL_OUTCOME
                                                                    : SCHEMA_ROWS_UNTIL_STALL;
    job->rc = schema_rows_save(job->store, b->cache->name, rows, job->use->part, wait, &job->rows);
    job->use->has_made_record |= job->rc == MESH_OK;
    return schema_cache_update(job, wait == SCHEMA_ROWS_NO_WAIT);
}

/* Renews the judgement of the job's use. */
static int schema_cache_decide(struct schema_job *job, bool writes, bool adds_key)
{
    struct schema_cache *cache = job->build->cache;
    struct schema_judgement *judged = &job->judged;
    int rc = MESH_OK;
    job->has_letters = true;
    if (schema_cache_judge(job) && writes && job->use->access.id.kind == SCHEMA_METHOD &&
        (judged->refusal != NULL || !judged->is_recorded))
        schema_cache_query(job, schema_cache_run_search);
    if (!job->has_letters || (writes && judged->refusal == NULL && !judged->is_recorded) ||
        (adds_key && !judged->in_value)) {
        rc = schema_cache_record(job, !job->has_letters);
        free(judged->refusal);
        *judged = (struct schema_judgement){.is_recorded = true, .knows_key = true, .doubts_key = judged->doubts_key};
    }
    if (rc != MESH_OK)
        return rc;
    judged->generation = cache->generation;
    spin_lock(&cache->lock);
    free(job->use->judged.refusal);
    job->use->judged = *judged;
    spin_unlock(&cache->lock);
    return MESH_OK;
}

static bool schema_cache_is_judged(const struct schema_cache *cache, const struct schema_use *use,
                                   const struct schema_access *a)
{
    if (use->judged.generation != cache->generation || cache->generation == 0)
        return false;
    if (use->judged.refusal == NULL)
        return !a->writes || use->judged.is_recorded;
    return !a->adds_key && (!a->writes || a->id.kind != SCHEMA_METHOD || clock_now_ns() < use->judged.search_ns);
}

/* Sets job->use, to NULL if the access is not checked. MESH_ENOTSAVED: another node has changed the records. While
 * loads fail, the copy serves. */
static int schema_cache_try(struct schema_job *job, const struct schema_access *a, bool reloads)
{
    struct schema_build *b = job->build;
    int rc = b->has_all_methods ? MESH_OK : schema_cache_add_methods(b);
    if (rc != MESH_OK || ((job->use = schema_cache_find(b, a)) == NULL && a->id.kind != SCHEMA_TABLE))
        return rc;
    /* A save that is not awaited must not be rejected, and the store may have been shared a moment ago. */
    if (reloads || b->cache->generation == 0 || (b->cache->was_shared && !store_is_shared(job->store)) ||
        clock_now_ns() >= b->cache->expires_ns) {
        schema_cache_query(job, schema_cache_run_load);
        if (schema_cache_update(job, false) != MESH_OK && (reloads || b->cache->generation == 0))
            return job->rc;
    }
    if (job->use == NULL && (rc = schema_cache_add_table(b, a)) == MESH_OK)
        job->use = schema_cache_find(b, a);
    return job->use == NULL || schema_cache_is_judged(b->cache, job->use, a)
               ? rc
               : schema_cache_decide(job, a->writes, a->adds_key);
}

/* ---- The turn ---- */

static int schema_cache_answer(const struct schema_use *use, struct schemas_refusal *why)
{
    if (use == NULL)
        return MESH_OK;
    if (use->judged.refusal != NULL)
        *why = *use->judged.refusal;
    why->in_value = use->judged.in_value;
    why->knows_key = use->judged.knows_key;
    why->doubts_key = use->judged.doubts_key;
    return use->judged.refusal != NULL ? MESH_ENOMATCH : MESH_OK;
}

/* Takes the turn, or else queues the job if it has a waiter. */
static bool schema_cache_take_turn(struct schema_job *job)
{
    struct schema_cache *cache = job->build->cache;
    spin_lock(&cache->lock);
    const bool is_free = !cache->has_turn;
    cache->has_turn = true;
    if (!is_free && job->waiter != NULL)
        fair_queue_push(&cache->waiters, &job->item);
    spin_unlock(&cache->lock);
    return is_free;
}

static void schema_cache_await_turn(void *arg, struct task_job *waiter)
{
    ((struct schema_job *)arg)->waiter = waiter;
    if (schema_cache_take_turn(arg))
        task_end(waiter);
}

static int schema_cache_settle(struct schema_build *b, const struct schema_access *a, struct schemas_refusal *why)
{
    struct schema_job job = {.build = b, .store = b->runtime->durable->store};
    if (!schema_cache_take_turn(&job) && task_suspend(schema_cache_await_turn, &job) != MESH_OK)
        return MESH_EBUSY;
    int rc = MESH_ENOTSAVED;
    for (int attempt = 0; attempt < SCHEMA_ROWS_ATTEMPTS && rc == MESH_ENOTSAVED; attempt++)
        rc = schema_cache_try(&job, a, attempt > 0);
    spin_lock(&b->cache->lock);
    rc = rc == MESH_OK ? schema_cache_answer(job.use, why) : rc;
    const struct schema_job *next = (struct schema_job *)fair_queue_pop(&b->cache->waiters);
    b->cache->has_turn = next != NULL;
    spin_unlock(&b->cache->lock);
    if (next != NULL)
        task_end(next->waiter);
    return rc;
}

int schema_cache_admit(struct schema_build *b, const struct schema_access *access, struct schemas_refusal *why)
{
    struct schema_cache *cache = b->cache;
    const struct store *store = b->runtime->durable->store;
    const uint64_t now_ns = store_is_shared(store) ? clock_now_ns() : 0;
    spin_lock(&cache->lock);
    const struct schema_use *use = schema_cache_find(b, access);
    /* A copy that has just expired serves while it is renewed. */
    const bool is_fresh = now_ns < cache->expires_ns + (cache->has_turn ? SCHEMA_CACHE_MS * NS_PER_MS : 0);
    const bool is_known = use != NULL ? is_fresh && schema_cache_is_judged(cache, use, access)
                                      : b->has_all_methods && access->id.kind != SCHEMA_TABLE;
    int rc = is_known ? schema_cache_answer(use, why) : MESH_OK;
    spin_unlock(&cache->lock);
    if (is_known)
        return rc;
    if (!load_slots_try(b->runtime, store)) /* the slots bound the waiters */
        load_slots_await(b->runtime, store);
    rc = schema_cache_settle(b, access, why);
    load_slots_release(b->runtime);
    return rc;
}
