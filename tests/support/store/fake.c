/* Faults for the store in memory: see fake.h. */
#include "support/store/fake.h"

#include <assert.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "store/memory/memory.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"

static struct memory *fake_memory(struct fake *f)
{
    pthread_mutex_lock(&f->lock);
    struct memory *memory = f->at != NULL ? f->at->memory : f->memory;
    pthread_mutex_unlock(&f->lock);
    return memory;
}

/* ---- Commits ---- */

static bool fake_is_away(const struct fake *f)
{
    return clock_now_ns() < f->away_until_ns;
}

static bool fake_reach(struct fake *f)
{
    if (f->reach == NULL)
        return true;
    const bool is_reached = f->is_reached;
    f->is_reached = false;
    return is_reached || f->reach(f);
}

/* Applies a save to the states in memory. The caller holds the lock. */
static void fake_take(struct fake *f, struct store_save *save)
{
    struct memory *memory = f->at != NULL ? f->at->memory : f->memory;
    struct store_row *rows = must_calloc(save->row_count + 1, sizeof *rows);
    struct store_save copy = *save;
    for (uint32_t i = 0; i < save->row_count; i++) {
        rows[i] = save->rows[i];
        if (f->dates_posts && rows[i].part == STORE_POST)
            rows[i].due_ms = clock_wall_ms();
    }
    copy.rows = rows;
    copy.outcome = MESH_ENOTSAVED;
    pthread_mutex_lock(&memory->lock);
    if (!f->dead)
        memory_apply(memory, &copy);
    pthread_mutex_unlock(&memory->lock);
    free(rows);
    save->outcome = copy.outcome;
    const uint32_t count = save->row_count - (save->row_count > 0 && store_is_state(save->rows));
    if (save->outcome == MESH_OK && count > f->largest_save)
        f->largest_save = count;
    if (save->outcome == MESH_OK && f->on_save != NULL)
        f->on_save(f, save);
    if (save->outcome != MESH_OK && f->on_refusal != NULL)
        f->on_refusal(f, save);
}

/* Returns whether the batch has a permanent error, and if so sets its outcomes. The lock is held. */
static bool fake_find_poison(struct fake *f, struct store_save *batch)
{
    bool is_found = false;
    for (const struct store_save *save = batch; f->is_poison != NULL && save != NULL; save = save->next)
        is_found |= f->is_poison(f, save);
    for (struct store_save *save = batch; is_found && save != NULL; save = save->next)
        save->outcome = MESH_ESYSTEM;
    return is_found;
}

static int fake_commit(void *context, struct store_save *batch, bool again, store_reason *why)
{
    struct fake *f = context;
    assert(batch != NULL);
    const store_reason reason = f->why != NULL ? *f->why : (store_reason){.text = "the test says so"};
    uint32_t count = 0;
    for (const struct store_save *save = batch; save != NULL; save = save->next)
        count++;
    const bool is_reached = fake_reach(f);
    pthread_mutex_lock(&f->lock);
    f->begun++;
    f->largest = count > f->largest ? count : f->largest;
    pthread_cond_broadcast(&f->changed);
    while (f->hold)
        wait_for_change(&f->changed, &f->lock, UINT64_MAX);
    if (f->next_at != NULL) {
        f->at = f->next_at;
        f->next_at = NULL;
    }
    const bool fails = f->fail > 0 || fake_is_away(f) || !is_reached;
    const bool loses = !fails && f->lose > 0, late = !fails && f->late > 0;
    f->fail -= f->fail > 0 && f->fail != UINT32_MAX;
    f->late -= late;
    f->lose -= loses && f->lose != UINT32_MAX;
    if (!again)
        f->landed = false;
    if (!fails && !f->landed && !fake_find_poison(f, batch))
        for (struct store_save *save = batch; save != NULL; save = save->next)
            fake_take(f, save);
    f->landed = f->landed || !fails;
    f->commits += !fails && !loses;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
    void (*const on_commit)(void) = f->at != NULL ? f->at->on_commit : f->on_commit;
    if (on_commit != NULL && !fails)
        on_commit();
    if (late)
        f->meanwhile(f);
    if (!fails && !loses && batch->outcome == MESH_ESYSTEM)
        store_explain_as(why, STORE_CAUSE_CONTENT, "poison");
    if (!fails && !loses)
        return MESH_OK;
    *why = reason;
    return MESH_ESYSTEM;
}

/* ---- Queries ---- */

static int fake_load(void *context, const struct store_id *of, uint32_t marks_max, struct store_version *version,
                     store_row_fn row, void *row_context, store_reason *why)
{
    struct fake *f = context;
    const bool is_reached = fake_reach(f);
    pthread_mutex_lock(&f->lock);
    f->loads++;
    pthread_cond_broadcast(&f->changed);
    while (f->hold_loads && !store_ends_wait(f->front, clock_now_ns()))
        wait_for_change(&f->changed, &f->lock, clock_now_ns() + 10000000);
    const bool fails = f->load_fails > 0 || f->hold_loads || fake_is_away(f) || !is_reached;
    f->load_fails -= f->load_fails > 0;
    struct memory *memory = f->at != NULL ? f->at->memory : f->memory;
    struct store_loaded loaded = {.marks_max = f->marks > 0 ? f->marks : marks_max,
                                  .keys = f->keys > 0 ? STORE_KEYS_LOADED - f->keys : 0};
    pthread_mutex_lock(&memory->lock);
    if (!fails)
        memory_deliver(memory, of, &loaded, version, row, row_context);
    pthread_mutex_unlock(&memory->lock);
    pthread_mutex_unlock(&f->lock);
    return fails ? store_explain(why, "unreadable") : MESH_OK;
}

/* Decrements a counter of faults, and returns whether the fault strikes. */
static bool fake_spend(struct fake *f, uint32_t *fault)
{
    pthread_mutex_lock(&f->lock);
    const bool strikes = *fault > 0;
    *fault -= strikes && *fault != UINT32_MAX;
    pthread_mutex_unlock(&f->lock);
    return strikes;
}

/* Counts a query, unless the store is away. `fault` may be NULL. */
static int fake_begin_query(struct fake *f, uint32_t *counter, uint32_t *fault, store_reason *why)
{
    if (!fake_reach(f) || fake_is_away(f))
        return store_explain(why, "unreachable");
    pthread_mutex_lock(&f->lock);
    ++*counter;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
    return fault != NULL && fake_spend(f, fault) ? store_explain(why, "unreadable") : MESH_OK;
}

static int fake_find(void *context, const struct store_id *of, enum store_part part, mesh_bytes name,
                     struct store_version *version, store_row_fn row, void *row_context, store_reason *why)
{
    struct fake *f = context;
    const int error = fake_begin_query(f, &f->finds, &f->find_fails, why);
    return error ? error : memory_engine.find(fake_memory(f), of, part, name, version, row, row_context, why);
}

static int fake_list_expired(void *context, const struct store_expired_query *query, store_row_fn row,
                             void *row_context, store_reason *why)
{
    struct fake *f = context;
    const int error = fake_begin_query(f, &f->scans, NULL, why);
    return error ? error : memory_list_expired(fake_memory(f), query, row, row_context, why);
}

static int fake_measure_keys(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                             store_reason *why)
{
    struct fake *f = context;
    const int error = fake_begin_query(f, &f->scans, NULL, why);
    return error ? error : memory_measure_keys(fake_memory(f), of, limit, size, why);
}

static int fake_digest_keys(void *context, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                            void *digest_context, store_reason *why)
{
    struct fake *f = context;
    const int error = fake_begin_query(f, &f->scans, NULL, why);
    return error ? error : memory_digest_keys(fake_memory(f), of, limit, digest, digest_context, why);
}

static int fake_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                         store_reason *why)
{
    struct fake *f = context;
    const int error = fake_begin_query(f, &f->polls, &f->poll_fails, why);
    return error ? error : memory_list_due(fake_memory(f), query, due, due_context, why);
}

static int fake_list_capabilities(void *context, store_name_fn name, void *name_context, store_reason *why)
{
    if (fake_is_away(context))
        return store_explain(why, "unreachable");
    return memory_list_capabilities(fake_memory(context), name, name_context, why);
}

static int fake_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                         store_reason *why)
{
    if (fake_is_away(context))
        return store_explain(why, "unreachable");
    return memory_list_ids(fake_memory(context), query, id, id_context, why);
}

static int fake_list_rows(void *context, const struct store_range *range, struct store_page *page, store_reason *why)
{
    if (fake_is_away(context))
        return store_explain(why, "unreachable");
    return memory_list_rows(fake_memory(context), range, page, why);
}

/* Reports that the store has no tables, or fails while it is away. */
static int fake_size_tables(void *context, struct store_sizes_query *query, store_size_fn found, void *found_context,
                            store_reason *why)
{
    (void)query, (void)found, (void)found_context;
    return fake_is_away(context) ? store_explain(why, "unreachable") : MESH_OK;
}

static int fake_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
                     store_reason *why)
{
    return memory_scan(fake_memory(context), query, visit, visit_context, why);
}

static struct store_version fake_peek(void *context, const struct store_id *of)
{
    return memory_engine.peek(fake_memory(context), of);
}

/* ---- Tables and tags ---- */

static int fake_begin_read(struct fake *f, store_reason *why)
{
    const int error = fake_begin_query(f, &f->reads, &f->read_fails, why);
    if (error == MESH_OK && fake_spend(f, &f->slow_reads))
        f->meanwhile(f);
    return error;
}

static int fake_end_read(struct fake *f, int error, store_reason *why)
{
    if (fake_spend(f, &f->late_reads))
        f->meanwhile(f);
    pthread_mutex_lock(&f->lock);
    while (f->hold_reads && clock_now_ns() < store_give_up_ns(f->front))
        wait_for_change(&f->changed, &f->lock, clock_now_ns() + 10000000);
    const bool is_given_up = f->hold_reads;
    pthread_mutex_unlock(&f->lock);
    return is_given_up ? store_explain(why, "unreadable") : error;
}

static int fake_read_table(void *context, const struct store_table_query *query, struct store_version *version,
                           store_table_fn row, void *row_context, store_reason *why)
{
    const int error = fake_begin_read(context, why);
    return error ? error
                 : fake_end_read(context,
                                 memory_read_table(fake_memory(context), query, version, row, row_context, why), why);
}

static int fake_count_table(void *context, const struct store_count_query *query, struct store_version *version,
                            uint64_t *count, store_reason *why)
{
    struct fake *f = context;
    pthread_mutex_lock(&f->lock);
    f->counts++;
    pthread_mutex_unlock(&f->lock);
    const int error = fake_begin_read(context, why);
    return error ? error
                 : fake_end_read(context, memory_count_table(fake_memory(context), query, version, count, why), why);
}

static int fake_list_tables(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                            store_reason *why)
{
    const int error = fake_begin_read(context, why);
    return error ? error
                 : fake_end_read(context, memory_list_tables(fake_memory(context), of, item, item_context, why), why);
}

static int fake_find_tagged(void *context, const struct store_tag_query *query, store_tagged_fn found,
                            void *found_context, store_reason *why)
{
    const int error = fake_begin_read(context, why);
    return error ? error
                 : fake_end_read(context, memory_find_tagged(fake_memory(context), query, found, found_context, why),
                                 why);
}

/* ---- Batches of reads ---- */

static bool fake_is_damaged(const struct fake *f, const struct store_read *read)
{
    bool is_damaged = f->damaged != NULL && bytes_equal_text(read->of->id, f->damaged);
    for (uint32_t i = 0; f->damaged != NULL && read->kind == STORE_READ_NAMED && i < read->named->count; i++)
        is_damaged = is_damaged || bytes_equal_text(read->named->names[i], f->damaged);
    return is_damaged;
}

static int fake_read_one(struct fake *f, struct store_read *read, bool is_first, store_reason *why)
{
    static const struct store_engine single = {
        .load = fake_load, .find = fake_find, .read_table = fake_read_table, .count_table = fake_count_table};
    if (f->reach != NULL)
        f->is_reached = !is_first;
    int error = store_read_singly(&single, f, read, why);
    while (error == MESH_OK && read->kind == STORE_READ_NAMED && read->count < read->named->count)
        error = memory_engine.find(fake_memory(f), read->of, read->named->part, read->named->names[read->count++],
                                   &read->version, store_deliver_row, read, why);
    return error;
}

/* Serves a batch of reads. If a later read has a fault, the batch ends before that read. */
static int fake_read(void *context, struct store_read *const *reads, uint32_t *count, store_reason *why)
{
    struct fake *f = context;
    bool is_damaged = false;
    pthread_mutex_lock(&f->lock);
    f->batches++;
    const uint32_t most = f->batch_max > 0 && f->batch_max < *count ? f->batch_max : *count;
    for (uint32_t i = 0; i < most; i++)
        is_damaged = is_damaged || fake_is_damaged(f, reads[i]);
    pthread_mutex_unlock(&f->lock);
    const int error = is_damaged ? store_explain(why, "damaged") : fake_read_one(f, reads[0], true, why);
    uint32_t served = 1;
    while (error == MESH_OK && served < most && fake_read_one(f, reads[served], false, why) == MESH_OK)
        served++;
    *count = served;
    return error;
}

/* ---- The engine ---- */

static int fake_begin(const char *where, void **context, store_reason *why)
{
    (void)why;
    *context = (void *)(uintptr_t)where; /* fake_open passes the struct itself as the address */
    return MESH_OK;
}

static void fake_bind(void *context, struct store *store)
{
    ((struct fake *)context)->front = store;
}

/* Fakes that share their states report the same store identity. */
static void fake_describe(const void *context, struct store_info *info)
{
    const struct fake *f = context;
    info->identity = (uintptr_t)(f->at != NULL ? f->at : f);
}

struct store *fake_open(struct fake *f, bool shared)
{
#define FAKE_ENGINE                                                                                                    \
    .open = fake_begin, .bind = fake_bind, .close = do_nothing, .commit = fake_commit, .load = fake_load,              \
    .find = fake_find, .list_expired = fake_list_expired, .measure_keys = fake_measure_keys,                           \
    .list_capabilities = fake_list_capabilities, .list_due = fake_list_due, .list_ids = fake_list_ids,                 \
    .read_table = fake_read_table, .count_table = fake_count_table, .list_tables = fake_list_tables,                   \
    .find_tagged = fake_find_tagged, .list_rows = fake_list_rows, .scan = fake_scan, .size_tables = fake_size_tables
#define FAKE_SHARED                                                                                                    \
    .shared = true, .read = fake_read, .describe = fake_describe, .digest_keys = fake_digest_keys, .peek = fake_peek,  \
    FAKE_ENGINE
    static const struct store_engine one = {FAKE_ENGINE}, many = {FAKE_SHARED},
                                     database = {.is_database = true, FAKE_SHARED};
    struct store *store = NULL;
    mesh_reason why = {""};
    assert_int_equal(store_open_as(f->is_database ? &database
                                   : shared       ? &many
                                                  : &one,
                                   (const char *)f, &store, &why),
                     MESH_OK);
    return store;
}

void fake_init(struct fake *f)
{
    *f = (struct fake){.memory = memory_create()};
    pthread_mutex_init(&f->lock, NULL);
    wait_init_cond(&f->changed);
}

void fake_fini(struct fake *f)
{
    memory_destroy(f->memory);
    pthread_cond_destroy(&f->changed);
    pthread_mutex_destroy(&f->lock);
}

void fake_set(struct fake *f, uint32_t *number, uint32_t to)
{
    pthread_mutex_lock(&f->lock);
    *number = to;
    pthread_mutex_unlock(&f->lock);
}

static void fake_switch(struct fake *f, bool *fault, bool on)
{
    pthread_mutex_lock(&f->lock);
    *fault = on;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
}

void fake_hold(struct fake *f, bool hold)
{
    fake_switch(f, &f->hold, hold);
}

void fake_hold_loads(struct fake *f, bool hold)
{
    fake_switch(f, &f->hold_loads, hold);
}

void fake_hold_reads(struct fake *f, bool hold)
{
    fake_switch(f, &f->hold_reads, hold);
}

void fake_await(struct fake *f, const uint32_t *number, uint32_t least)
{
    pthread_mutex_lock(&f->lock);
    while (*number < least)
        wait_for_change(&f->changed, &f->lock, UINT64_MAX);
    pthread_mutex_unlock(&f->lock);
}

/* ---- Access from the test ---- */

const char *fake_state(struct fake *f, const struct store_id *of, struct store_version *version)
{
    struct memory *memory = fake_memory(f);
    pthread_mutex_lock(&memory->lock);
    const struct memory_process *process = memory_find_process(memory, of);
    const struct memory_row *state = memory_find_row(process, STORE_STATE, mesh_str(""));
    *version = process != NULL ? process->version : (struct store_version){0, 0};
    const char *text = state != NULL ? state->row.value.data : "";
    pthread_mutex_unlock(&memory->lock);
    return text;
}

uint32_t fake_count_due(struct fake *f, enum store_part part, uint64_t until_ms)
{
    struct memory *memory = fake_memory(f);
    uint32_t count = 0;
    pthread_mutex_lock(&memory->lock);
    for (const struct tree_node *p = tree_first(&memory->processes); p != NULL; p = tree_next(p))
        for (const struct tree_node *r = tree_first(&memory_process_at(p)->rows); r != NULL; r = tree_next(r)) {
            const struct store_row row = store_unpark(&memory_row_at(r)->row);
            count += row.part == part && row.due_ms <= until_ms;
        }
    pthread_mutex_unlock(&memory->lock);
    return count;
}

void fake_write(struct fake *f, const struct store_id *of, struct store_version version, mesh_bytes state)
{
    struct memory *memory = fake_memory(f);
    const struct store_row row = {.part = STORE_STATE, .value = state};
    struct store_save save = {.of = *of};
    if (state.data != NULL)
        save = (struct store_save){.of = *of, .version = version, .rows = &row, .row_count = 1};
    pthread_mutex_lock(&memory->lock);
    const struct memory_process *process = memory_find_process(memory, of);
    if (process != NULL) {
        save.expected = process->version;
        save.shard = process->shard;
    }
    memory_apply(memory, &save);
    pthread_mutex_unlock(&memory->lock);
}
