/* Compares and records the parts that a node uses: see schema_cache.h.
 *
 * A record must be durable before its data. A store that has no other writer cannot reject it, and commits in order,
 * so enqueuing it is enough. In a shared store the writer waits for the compare-and-swap, so that only one of two
 * conflicting builds succeeds. There a job also renews a copy that is in use, so that the node learns of other
 * records. */
#include "actor/durable/schemas/schema_cache.h"

#include <stdlib.h>

#include "actor/durable/delivery/letters.h"
#include "actor/durable/durable.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/state/stored/load_slots.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "store/edit.h"

/* The pause after a search for saved messages, as a multiple of the time that the search took. */
enum { SCHEMA_CACHE_SEARCH_SHARE = 10 };
enum { SCHEMA_CACHE_RENEWALS = 60 }; /* the number of renewals that follow the last access */

struct schema_judgement {
    uint64_t generation;             /* the generation of the records that were compared */
    struct schemas_refusal *refusal; /* the reason for a refusal, or NULL if nothing is misread; owned */
    uint64_t search_ns;              /* the time at which a refused method may search for saved messages again */
    bool is_recorded;
    bool in_value, knows_key, doubts_key; /* see struct schemas_refusal */
};

/* A part of a schema that a version of the module uses: its state, a method or a table. */
struct schema_use {
    struct hash_node hashed; /* must be the first member */
    struct schema_access access;
    mesh_term part; /* the encoded part; owned */
    struct schema_judgement judged;
    bool has_written, is_mixed; /* for a table: the version has written to it; as in struct schemas_refusal */
};

/* An access that needs the turn. */
struct schema_job {
    struct fair_item item; /* must be the first member */
    struct task_job *waiter;
    struct schema_build *build;
    struct store *store;
    struct schema_use *use;
    struct schema_rows rows;
    struct schema_judgement judged;
    struct item_list *added; /* the parts to record */
    int rc;
    bool is_shared;   /* the store is shared with other nodes */
    bool stays_local; /* the job must not use the store, which is shared, because its access never waits */
    bool has_letters;
    bool key_differs; /* the table's type of key differs from that of the record being compared */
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

/* Adds the use of a table. At the limit on tables, only one that the module declares or that has a record is added. */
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
    if (!job->is_shared || task_blocking_as(HELPER_STORE, query, job) != MESH_OK)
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

/* Updates the cache with the rows of the job's load or save, which it consumes. Returns the outcome of that
 * operation. */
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
    }
    cache->expires_ns = clock_now_ns() + SCHEMA_CACHE_MS * NS_PER_MS;
    spin_unlock(&cache->lock);
    schema_rows_fini(&unused);
    return job->rc;
}

/* Handles one difference from a record. It logs those of undeclared tables, which no start or reload could report. It
 * keeps the first difference that would misread data, and prefers one in a key. */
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
        if (((struct schema_use *)n)->has_written && schema_row_has(row, ((struct schema_use *)n)->part))
            return true;
    return job->judged.is_recorded && schema_compare_parts(job->use->part, row->part, NULL, NULL) == SCHEMA_MISREADS;
}

static void schema_cache_on_rename(void *context, const struct schema_difference *d)
{
    struct schema_job *job = context;
    if (!d->is_rename || d->part.kind != SCHEMA_STATE || job->judged.refusal != NULL)
        return;
    struct schemas_refusal *refusal = job->judged.refusal = must_calloc(1, sizeof *refusal);
    (void)schema_format(job->build->cache->name, d, refusal->text, sizeof refusal->text);
}

/* Refuses a state with a renamed field. The module's registration has not caught that if the store failed then, or if
 * another node has made the record since. */
static void schema_cache_judge_names(struct schema_job *job)
{
    LOCAL_BUF(records);
    if (schema_rows_list(&job->build->cache->rows, &records) == MESH_OK)
        (void)schema_compare(mesh_buf_term(&records), mesh_buf_term(&job->build->schema), schema_cache_on_rename, job);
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
    if (differs && use->access.id.kind == SCHEMA_STATE && !job->judged.is_recorded)
        schema_cache_judge_names(job);
    return differs;
}

/* Plans to record the job's part, unless an existing record subsumes it. `replaces` says that no data of the part's
 * other records is left, so that they are deleted. */
static void schema_cache_plan(struct schema_job *job, bool replaces)
{
    struct schema_rows *rows = &job->build->cache->rows;
    const struct schema_use *use = job->use;
    uint32_t kept = job->added->count;
    for (uint32_t i = 0; i < rows->count && !replaces; i++)
        if (schema_row_is_of(&rows->at[i], &use->access.id) && schema_subsumes(rows->at[i].part, use->part))
            return;
    for (uint32_t i = 0; i < rows->count; i++) {
        struct schema_row *row = &rows->at[i];
        row->is_obsolete |=
            schema_row_is_of(row, &use->access.id) && (replaces || schema_subsumes(use->part, row->part));
        kept += !row->is_obsolete;
    }
    if (kept == SCHEMA_ROWS_MAX)
        limit_reached(job->build->runtime->limits, LIMIT_SCHEMA_RECORDS);
    else
        ITEMS_ADD(job->added, "~t", use->part);
}

static int schema_cache_record(struct schema_job *job)
{
    const struct schema_build *b = job->build;
    const enum schema_rows_wait wait = !job->is_shared          ? SCHEMA_ROWS_NO_WAIT
                                       : b->module->ops.durable ? SCHEMA_ROWS_UNTIL_OUTCOME
                                                                : SCHEMA_ROWS_UNTIL_STALL;
    mesh_term parts;
    if (items_list(job->added, &parts) != MESH_OK)
        return MESH_ENOMEM;
    job->rc = schema_rows_save(job->store, b->cache->name, &b->cache->rows, parts, wait, &job->rows);
    return schema_cache_update(job, wait == SCHEMA_ROWS_NO_WAIT);
}

/* Sets job->judged to the verdict that holds once the planned records are saved. Returns false if that needs a search
 * of the store, for which the access may not wait. */
static bool schema_cache_prepare(struct schema_job *job, bool writes, bool adds_key)
{
    struct schema_judgement *judged = &job->judged;
    const bool searches = schema_cache_judge(job) && writes && job->use->access.id.kind == SCHEMA_METHOD &&
                          (judged->refusal != NULL || !judged->is_recorded);
    job->has_letters = true;
    if (searches && !job->stays_local)
        schema_cache_query(job, schema_cache_run_search);
    if (!job->has_letters || (writes && judged->refusal == NULL && !judged->is_recorded) ||
        (adds_key && !judged->in_value)) {
        schema_cache_plan(job, !job->has_letters);
        free(judged->refusal);
        *judged = (struct schema_judgement){.is_recorded = true, .knows_key = true, .doubts_key = judged->doubts_key};
    }
    return !searches || !job->stays_local;
}

static void schema_cache_publish(struct schema_job *job, uint64_t generation)
{
    job->judged.generation = generation;
    spin_lock(&job->build->cache->lock);
    free(job->use->judged.refusal);
    job->use->judged = job->judged;
    spin_unlock(&job->build->cache->lock);
}

/* The methods are judged and recorded with the state, since a node that lacks the module may post to them. Their
 * judgements get no generation, because the records are only planned. */
static void schema_cache_prepare_methods(struct schema_job job, bool writes)
{
    struct schema_access a = {0};
    mesh_term part;
    for (struct item_cursor at = items_of(mesh_buf_term(&job.build->schema)); items_next(&at, &part);) {
        job.use = schema_identify(part, &a.id) && a.id.kind == SCHEMA_METHOD ? schema_cache_find(job.build, &a) : NULL;
        if (job.use != NULL && schema_cache_prepare(&job, writes, false))
            schema_cache_publish(&job, 0);
    }
}

/* Plans to record the names of the declared tables, whose types are recorded only with their first row. After a
 * roll-back, a table without rows would otherwise look new. These records take at most half of the room. */
static void schema_cache_plan_table_names(struct schema_job *job)
{
    const struct schema_rows *rows = &job->build->cache->rows;
    struct schema_id id;
    mesh_term part;
    LOCAL_BUF(records);
    if (schema_rows_list(rows, &records) != MESH_OK)
        return;
    for (struct item_cursor at = items_of(mesh_buf_term(&job->build->schema)); items_next(&at, &part);)
        if (schema_identify(part, &id) && id.kind == SCHEMA_TABLE && !id.is_dropped &&
            rows->count + job->added->count < SCHEMA_ROWS_MAX / 2 &&
            !schema_knows_table(mesh_buf_term(&records), id.name))
            items_add_built(job->added, schema_of_table_name(id.name, &job->added->one));
}

/* Notes whether the build writes the job's table with another type of key. The first write of a use invalidates all
 * judgements. */
static void schema_cache_note_siblings(struct schema_job *job, bool writes)
{
    struct schema_use *use = job->use;
    spin_lock(&job->build->cache->lock);
    for (struct hash_node *n = hash_table_find(&job->build->uses, use->hashed.hash); n; n = hash_table_find_next(n)) {
        struct schema_use *other = (struct schema_use *)n;
        use->is_mixed |= other->has_written && other->access.key != use->access.key;
    }
    job->build->cache->generation += writes && !use->has_written;
    use->has_written |= writes;
    spin_unlock(&job->build->cache->lock);
}

/* Renews the judgement of the job's use. */
static int schema_cache_decide(struct schema_job *job, const struct schema_access *a)
{
    struct schema_build *b = job->build;
    LOCAL_ITEMS(added);
    job->added = &added;
    for (uint32_t i = 0; i < b->cache->rows.count; i++)
        b->cache->rows.at[i].is_obsolete = false;
    int rc = schema_cache_prepare(job, a->writes, a->adds_key) ? MESH_OK : MESH_EBUSY;
    const bool serves = a->id.kind == SCHEMA_STATE && b->module->ops.durable && job->judged.refusal == NULL;
    if (serves)
        schema_cache_prepare_methods(*job, a->writes && !b->has_served);
    if (serves && a->writes && !b->has_served)
        schema_cache_plan_table_names(job);
    if (rc == MESH_OK && (added.count > 0 || added.rc != MESH_OK))
        rc = job->stays_local ? MESH_EBUSY : schema_cache_record(job);
    job->added = NULL;
    if (a->id.kind == SCHEMA_TABLE)
        schema_cache_note_siblings(job, a->writes && job->judged.refusal == NULL);
    b->has_served |= serves && a->writes && rc == MESH_OK;
    job->judged.is_recorded &= !serves || b->has_served;
    if (rc == MESH_OK)
        schema_cache_publish(job, b->cache->generation);
    else
        free(job->judged.refusal);
    return rc;
}

/* Whether the cached records may still be used. A copy that has just expired is used while it is being renewed. */
static bool schema_cache_is_fresh(const struct schema_cache *cache)
{
    return clock_now_ns() < cache->expires_ns + (cache->is_renewing ? SCHEMA_CACHE_MS * NS_PER_MS : 0);
}

static bool schema_cache_is_judged(const struct schema_cache *cache, const struct schema_use *use,
                                   const struct schema_access *a)
{
    if (use->judged.generation != cache->generation || cache->generation == 0)
        return false;
    if (use->judged.refusal == NULL)
        return !a->writes || (use->judged.is_recorded && (use->has_written || a->id.kind != SCHEMA_TABLE));
    return !a->adds_key && (!a->writes || a->id.kind != SCHEMA_METHOD || clock_now_ns() < use->judged.search_ns);
}

/* Judges an access, and sets job->use, which is NULL if the access is not checked. Returns MESH_ENOTSAVED if another
 * node has changed the records. While loads fail, the cached copy is used. */
static int schema_cache_try(struct schema_job *job, const struct schema_access *a, bool reloads)
{
    struct schema_build *b = job->build;
    int rc = b->has_all_methods ? MESH_OK : schema_cache_add_methods(b);
    if (rc != MESH_OK || ((job->use = schema_cache_find(b, a)) == NULL && a->id.kind != SCHEMA_TABLE))
        return rc;
    if (reloads || b->cache->generation == 0 || !schema_cache_is_fresh(b->cache)) {
        if (job->stays_local)
            return MESH_EBUSY;
        schema_cache_query(job, schema_cache_run_load);
        if (schema_cache_update(job, false) != MESH_OK && (reloads || b->cache->generation == 0))
            return job->rc;
    }
    if (job->use == NULL && (rc = schema_cache_add_table(b, a)) == MESH_OK)
        job->use = schema_cache_find(b, a);
    if (job->use == NULL || schema_cache_is_judged(b->cache, job->use, a))
        return rc;
    /* Reload the records first. This save is not awaited, so it must not be rejected, and `mesh check --accept` may
     * just have changed them. */
    if (!job->is_shared && a->writes && !job->use->judged.is_recorded) {
        schema_cache_run_load(job);
        (void)schema_cache_update(job, false);
    }
    return schema_cache_decide(job, a);
}

/* ---- The turn ---- */

static int schema_cache_answer(const struct schema_use *use, struct schemas_refusal *why)
{
    if (use == NULL)
        return MESH_OK;
    if (use->judged.refusal != NULL)
        *why = *use->judged.refusal;
    why->in_value = use->judged.in_value;
    why->is_mixed = use->is_mixed;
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

/* Initializes the job, and takes the cache's turn. Returns MESH_EBUSY if the job has not got it. */
static int schema_cache_begin(struct schema_job *job, struct schema_build *b, bool never_waits)
{
    *job = (struct schema_job){.build = b, .store = b->runtime->durable->store};
    if (!schema_cache_take_turn(job) && (never_waits || task_suspend(schema_cache_await_turn, job) != MESH_OK))
        return MESH_EBUSY;
    job->is_shared = store_is_shared(job->store);
    job->stays_local = job->is_shared && never_waits;
    return MESH_OK;
}

static void schema_cache_pass_turn(struct schema_cache *cache)
{
    spin_lock(&cache->lock);
    const struct schema_job *next = (struct schema_job *)fair_queue_pop(&cache->waiters);
    cache->has_turn = next != NULL;
    spin_unlock(&cache->lock);
    if (next != NULL)
        task_end(next->waiter);
}

/* Reloads the records in the background. Its thread cannot wait for the turn, so the job is retried if that is
 * taken. */
static int schema_cache_renew(struct background *renewal)
{
    struct schema_cache *cache = container_of(renewal, struct schema_cache, renewal);
    struct schema_job job;
    spin_lock(&cache->lock);
    const bool is_used = cache->idle_renewals++ < SCHEMA_CACHE_RENEWALS;
    cache->is_renewing = is_used;
    spin_unlock(&cache->lock);
    if (!is_used || schema_cache_begin(&job, cache->builds, true) != MESH_OK)
        return is_used ? MESH_EBUSY : MESH_OK;
    schema_cache_run_load(&job);
    const int rc = schema_cache_update(&job, false);
    schema_cache_pass_turn(cache);
    background_request(renewal, clock_now_ns() + SCHEMA_CACHE_MS * NS_PER_MS);
    return rc;
}

const struct background_type schema_cache_renewal = {
    "schema renewal", schema_cache_renew, .retry = {.first_ms = SCHEMA_CACHE_MS / 4, .max_ms = SCHEMA_CACHE_MS}};

void schema_cache_introduce(struct schema_cache *cache)
{
    struct schema_job job;
    LOCAL_ITEMS(none);
    if (atomic_exchange(&cache->is_introduced, true) || schema_cache_begin(&job, cache->builds, true) != MESH_OK)
        return; /* an earlier call, or the job that holds the cache's turn, records the module */
    job.added = &none;
    schema_cache_run_load(&job);
    if (schema_cache_update(&job, false) == MESH_OK && cache->rows.version.count == 0 && !job.is_shared)
        (void)schema_cache_record(&job);
    schema_cache_pass_turn(cache);
}

static int schema_cache_settle(struct schema_build *b, const struct schema_access *a, struct schemas_refusal *why)
{
    struct schema_job job;
    if (schema_cache_begin(&job, b, a->never_waits) != MESH_OK)
        return MESH_EBUSY;
    int rc = MESH_ENOTSAVED;
    for (int attempt = 0; attempt < STORE_EDIT_TRIES && rc == MESH_ENOTSAVED; attempt++)
        rc = schema_cache_try(&job, a, attempt > 0);
    rc = rc == MESH_OK ? schema_cache_answer(job.use, why) : rc;
    schema_cache_pass_turn(b->cache);
    if (job.is_shared && !a->never_waits && !atomic_exchange(&b->cache->is_renewing, true))
        background_request(&b->cache->renewal, clock_now_ns() + SCHEMA_CACHE_MS * NS_PER_MS);
    return rc;
}

int schema_cache_admit(struct schema_build *b, const struct schema_access *access, struct schemas_refusal *why)
{
    struct schema_cache *cache = b->cache;
    const struct store *store = b->runtime->durable->store;
    spin_lock(&cache->lock);
    cache->idle_renewals = 0;
    const struct schema_use *use = schema_cache_find(b, access);
    const bool is_refused = use != NULL && use->judged.refusal != NULL;
    /* A refusal expires in any store, because `mesh check --accept` may have retired its record. */
    const bool is_fresh = (!is_refused && !store_is_shared(store)) || schema_cache_is_fresh(cache);
    const bool is_known =
        use != NULL ? (is_fresh && schema_cache_is_judged(cache, use, access)) || (access->is_repeat && is_refused)
                    : b->has_all_methods && access->id.kind != SCHEMA_TABLE;
    int rc = is_known ? schema_cache_answer(use, why) : MESH_OK;
    spin_unlock(&cache->lock);
    if (is_known || access->never_waits)
        return is_known ? rc : schema_cache_settle(b, access, why);
    struct load_slot slot = load_slots_prepare(b->runtime, coroutine_here(), store, false);
    if (!load_slots_try(&slot)) /* the load slots limit the number of callers that wait for the turn */
        load_slots_await(&slot);
    rc = schema_cache_settle(b, access, why);
    load_slots_release(&slot);
    return rc;
}
