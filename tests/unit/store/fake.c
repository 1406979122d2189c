/* In-memory store engine with injected faults (see fake.h). */
#include "unit/store/fake.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/wait.h"
#include "store/engine.h"
#include "unit/check.h"

struct fake_row {
    struct fake_row *next;
    struct store_row row; /* with bytes of its own */
};

struct fake_state {
    struct fake_state *next;
    struct store_version version;
    struct store_id of; /* with bytes of its own */
    uint16_t shard;
    struct fake_row *rows;
};

/* ---- Rows ---- */

static mesh_bytes fake_keep(mesh_bytes bytes)
{
    return (mesh_bytes){must_copy(bytes.data != NULL ? bytes.data : "", bytes.len), bytes.len};
}

static void fake_free_bytes(mesh_bytes bytes)
{
    free((void *)(uintptr_t)bytes.data);
}

static int fake_compare(mesh_bytes a, mesh_bytes b)
{
    const size_t len = a.len < b.len ? a.len : b.len;
    const int order = len > 0 ? memcmp(a.data, b.data, len) : 0;
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static int fake_compare_ids(const struct store_id *a, const struct store_id *b)
{
    const int capability = fake_compare(a->capability, b->capability), module = fake_compare(a->module, b->module);
    return capability != 0 ? capability : module != 0 ? module : fake_compare(a->id, b->id);
}

static struct fake_state **fake_states(struct fake *f)
{
    return f->at != NULL ? &f->at->states : &f->states;
}

/* The state of a process, made if there was none; the list is in the order of their names. Under lock. */
static struct fake_state *fake_find(struct fake *f, const struct store_id *of)
{
    const bool behind = f->before != NULL && fake_compare_ids(&f->before->of, of) < 0;
    struct fake_state **place = behind ? &f->before->next : fake_states(f);
    while (*place != NULL && fake_compare_ids(&(*place)->of, of) < 0) {
        f->before = *place;
        place = &(*place)->next;
    }
    if (*place != NULL && fake_compare_ids(&(*place)->of, of) == 0)
        return *place;
    struct fake_state *s = must_calloc(1, sizeof *s);
    *s = (struct fake_state){.next = *place,
                             .of = {fake_keep(of->capability), fake_keep(of->module), fake_keep(of->id)}};
    return *place = s;
}

/* The place of a row, or where it would be. */
static struct fake_row **fake_find_row(struct fake_state *s, uint8_t part, mesh_bytes name)
{
    struct fake_row **place = &s->rows;
    while (*place != NULL && !((*place)->row.part == part && fake_compare((*place)->row.name, name) == 0))
        place = &(*place)->next;
    return place;
}

static void fake_drop_row(struct fake_row **place)
{
    struct fake_row *old = *place;
    *place = old->next;
    fake_free_bytes(old->row.name);
    fake_free_bytes(old->row.value);
    free(old);
}

static void fake_put(struct fake_state *s, const struct store_row *row)
{
    struct fake_row **place = fake_find_row(s, row->part, row->name);
    if (*place != NULL)
        fake_drop_row(place);
    if (row->value.data == NULL)
        return;
    struct fake_row *kept = must_calloc(1, sizeof *kept);
    *kept = (struct fake_row){*place, {row->part, fake_keep(row->name), fake_keep(row->value), row->due_ms}};
    *place = kept;
}

static void fake_clear(struct fake_state *s)
{
    while (s->rows != NULL)
        fake_drop_row(&s->rows);
    s->version = (struct store_version){0};
}

/* The time of the earliest row that a query asks for; 0: none is due. */
static uint64_t fake_due_of(const struct fake_state *s, const struct store_due_query *query)
{
    const uint64_t before_ms = query->posts ? STORE_DUE_AT_ONCE : 0;
    uint64_t due_ms = 0;
    for (const struct fake_row *row = s->rows; row != NULL; row = row->next)
        if (row->row.part != STORE_STATE && store_query_has_part(query, row->row.part) && row->row.due_ms > before_ms &&
            (due_ms == 0 || row->row.due_ms < due_ms))
            due_ms = row->row.due_ms;
    return due_ms;
}

/* ---- The engine ---- */

static bool fake_is_away(const struct fake *f)
{
    return clock_now_ns() < f->away_until_ns;
}

static void fake_take(struct fake *f, struct store_save *save)
{
    struct fake_state *s = fake_find(f, &save->of);
    save->outcome = MESH_ENOTSAVED;
    if (f->dead || !store_version_same(s->version, save->expected))
        return;
    save->outcome = MESH_OK;
    if (store_version_same(save->version, (struct store_version){0, 0}))
        fake_clear(s);
    s->version = save->version;
    s->shard = save->shard;
    const uint32_t rows = save->row_count - (save->row_count > 0 && store_is_state(save->rows));
    f->largest_save = rows > f->largest_save ? rows : f->largest_save;
    for (uint32_t i = 0; i < save->row_count; i++) {
        struct store_row row = save->rows[i];
        if (f->dates_posts && row.part == STORE_POST)
            row.due_ms = clock_wall_ms();
        fake_put(s, &row);
    }
}

static int fake_commit(void *context, struct store_save *batch, bool again, mesh_reason *why)
{
    struct fake *f = context;
    const char *reason = f->why != NULL ? f->why : "the test says so";
    uint32_t count = 0;
    for (const struct store_save *save = batch; save != NULL; save = save->next)
        count++;
    pthread_mutex_lock(&f->lock);
    f->begun++;
    f->largest = count > f->largest ? count : f->largest;
    pthread_cond_broadcast(&f->changed);
    while (f->hold)
        wait_for_change(&f->changed, &f->lock, UINT64_MAX);
    if (f->next_at != NULL) {
        f->at = f->next_at;
        f->next_at = NULL;
        f->before = NULL;
    }
    const bool fails = f->fail > 0 || fake_is_away(f), loses = !fails && f->lose > 0, late = !fails && f->late > 0;
    f->fail -= f->fail > 0 && f->fail != UINT32_MAX;
    f->late -= late;
    f->lose -= loses && f->lose != UINT32_MAX;
    if (!again)
        f->landed = false;
    if (!fails && !f->landed)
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
    if (!fails && !loses)
        return MESH_OK;
    memcpy(why->text, reason, strlen(reason) + 1);
    return MESH_ESYSTEM;
}

static void fake_deliver_rows(const struct fake *f, const struct fake_state *s, store_row_fn row, void *context)
{
    struct store_loaded loaded = {.marks = f->marks > 0 ? STORE_MARKS_LOADED - f->marks : 0,
                                  .keys = f->keys > 0 ? STORE_KEYS_LOADED - f->keys : 0};
    for (const struct fake_row *found = s->rows; found != NULL; found = found->next)
        if (store_admit_row(&loaded, &found->row))
            row(context, &found->row);
    store_report_omitted(&loaded, row, context);
}

static int fake_load(void *context, const struct store_id *of, struct store_version *version, store_row_fn row,
                     void *row_context, mesh_reason *why)
{
    struct fake *f = context;
    pthread_mutex_lock(&f->lock);
    f->loads++;
    pthread_cond_broadcast(&f->changed);
    while (f->hold_loads && clock_now_ns() < store_give_up_ns(f->front))
        wait_for_change(&f->changed, &f->lock, clock_now_ns() + 10000000);
    const bool fails = f->load_fails > 0 || f->hold_loads || fake_is_away(f);
    f->load_fails -= f->load_fails > 0;
    const struct fake_state *s = fake_find(f, of);
    if (!fails)
        *version = s->version;
    if (!fails)
        fake_deliver_rows(f, s, row, row_context);
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
    if (fails)
        memcpy(why->text, "unreadable", sizeof "unreadable");
    return fails ? MESH_ESYSTEM : MESH_OK;
}

static int fake_find_one(void *context, const struct store_id *of, enum store_part part, mesh_bytes name,
                         struct store_version *version, store_row_fn row, void *row_context, mesh_reason *why)
{
    struct fake *f = context;
    if (fake_is_away(f))
        return store_explain(why, "unreachable");
    pthread_mutex_lock(&f->lock);
    f->finds++;
    const bool fails = f->find_fails > 0;
    f->find_fails -= fails;
    const struct fake_row *found = *fake_find_row(fake_find(f, of), (uint8_t)part, name);
    if (!fails)
        *version = fake_find(f, of)->version;
    if (found != NULL && !fails)
        row(row_context, &found->row);
    pthread_mutex_unlock(&f->lock);
    return fails ? store_explain(why, "unreadable") : MESH_OK;
}

static int fake_list_expired(void *context, const struct store_expired_query *query, store_row_fn row,
                             void *row_context, mesh_reason *why)
{
    struct fake *f = context;
    uint32_t room = query->limit;
    if (fake_is_away(f))
        return store_explain(why, "unreachable");
    pthread_mutex_lock(&f->lock);
    f->scans++;
    for (const struct fake_row *r = fake_find(f, query->of)->rows; r != NULL && room > 0; r = r->next)
        if (r->row.part == STORE_KEY && r->row.due_ms >= query->cursor->due_ms && r->row.due_ms <= query->until_ms) {
            room--;
            row(row_context, &r->row);
        }
    pthread_mutex_unlock(&f->lock);
    return MESH_OK;
}

static void fake_count_key(void *context, const struct store_row *key)
{
    struct store_size *size = context;
    size->count++;
    size->bytes += key->name.len + key->value.len;
}

static int fake_measure_keys(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                             mesh_reason *why)
{
    const struct store_expired_query all = {of, UINT64_MAX, limit, &(struct store_cursor){0}};
    return fake_list_expired(context, &all, fake_count_key, size, why);
}

struct fake_digests {
    store_digest_fn digest;
    void *context;
};

static void fake_digest_key(void *context, const struct store_row *key)
{
    const struct fake_digests *to = context;
    to->digest(to->context, store_digest(key->name), key->due_ms);
}

static int fake_digest_keys(void *context, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                            void *digest_context, mesh_reason *why)
{
    const struct store_expired_query all = {of, UINT64_MAX, limit, &(struct store_cursor){0}};
    return fake_list_expired(context, &all, fake_digest_key, &(struct fake_digests){digest, digest_context}, why);
}

static int fake_list_capabilities(void *context, store_name_fn name, void *name_context, mesh_reason *why)
{
    struct fake *f = context;
    (void)why;
    pthread_mutex_lock(&f->lock);
    for (const struct fake_state *s = *fake_states(f); s != NULL; s = s->next)
        if (s->next == NULL || fake_compare(s->of.capability, s->next->of.capability) != 0)
            name(name_context, s->of.capability);
    pthread_mutex_unlock(&f->lock);
    return MESH_OK;
}

/* In the order of the list of what is due. */
static int fake_compare_due(const void *one, const void *other)
{
    const struct store_due *a = one, *b = other;
    return a->due_ms != b->due_ms ? (a->due_ms > b->due_ms ? 1 : -1) : fake_compare_ids(&a->of, &b->of);
}

static int fake_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                         mesh_reason *why)
{
    struct fake *f = context;
    size_t states = 0, count = 0;
    if (fake_is_away(f))
        return store_explain(why, "unreachable");
    pthread_mutex_lock(&f->lock);
    f->polls++;
    for (const struct fake_state *s = *fake_states(f); s != NULL; s = s->next)
        states++;
    struct store_due *all = must_calloc(states + 1, sizeof *all);
    for (const struct fake_state *s = *fake_states(f); s != NULL; s = s->next) {
        const struct store_due one = {s->of, fake_due_of(s, query)};
        if (one.due_ms != 0 && one.due_ms <= query->until_ms && store_has_shard(query->shards, s->shard) &&
            fake_compare(s->of.capability, query->capability) == 0 &&
            (query->after == NULL || fake_compare_due(&one, query->after) > 0))
            all[count++] = one;
    }
    qsort(all, count, sizeof *all, fake_compare_due);
    for (size_t i = 0; i < count && i < query->limit; i++)
        due(due_context, &all[i]);
    free(all);
    pthread_mutex_unlock(&f->lock);
    return MESH_OK;
}

static int fake_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                         mesh_reason *why)
{
    (void)why;
    struct fake *f = context;
    const struct store_id *like = query->like;
    uint32_t left = query->limit;
    pthread_mutex_lock(&f->lock);
    for (struct fake_state *s = *fake_states(f); s != NULL && left > 0; s = s->next) {
        if (fake_compare(s->of.capability, like->capability) != 0 ||
            (like->module.data != NULL && fake_compare(s->of.module, like->module) != 0) ||
            s->of.id.len < like->id.len || fake_compare((mesh_bytes){s->of.id.data, like->id.len}, like->id) != 0 ||
            (query->after != NULL && fake_compare_ids(&s->of, query->after) <= 0) ||
            *fake_find_row(s, STORE_STATE, (mesh_bytes){0}) == NULL)
            continue;
        id(id_context, &s->of);
        left--;
    }
    pthread_mutex_unlock(&f->lock);
    return MESH_OK;
}

static int fake_compare_scanned(const void *one, const void *other)
{
    const struct store_scanned *a = one, *b = other;
    const int order = fake_compare_ids(&a->of, &b->of);
    return order != 0                   ? order
           : a->row.part != b->row.part ? a->row.part - b->row.part
                                        : fake_compare(a->row.name, b->row.name);
}

/* Copies the rows first, because `visit` may save. Supports no list of processes. */
static int fake_scan(void *context, const struct store_scan_query *query, store_scan_fn visit, void *visit_context,
                     mesh_reason *why)
{
    (void)why;
    struct fake *f = context;
    struct store_scanned *all = NULL;
    size_t count = 0, capacity = 0;
    assert_null(query->listed);
    pthread_mutex_lock(&f->lock);
    for (struct fake_state *s = *fake_states(f); s != NULL; s = s->next) {
        const struct fake_row no_state = {.next = s->rows, .row.part = STORE_STATE};
        const struct fake_row *row = *fake_find_row(s, STORE_STATE, (mesh_bytes){0}) != NULL ? s->rows : &no_state;
        for (; row != NULL && s->version.count > 0 && store_id_matches(&s->of, &query->like); row = row->next) {
            const mesh_bytes value = row != &no_state ? fake_keep(row->row.value) : (mesh_bytes){0};
            if (count == capacity)
                ARRAY_MUST_GROW(all, capacity, 16);
            all[count++] = (struct store_scanned){
                s->of, 0, s->version, {row->row.part, fake_keep(row->row.name), value, row->row.due_ms}};
        }
    }
    pthread_mutex_unlock(&f->lock);
    if (count > 0)
        qsort(all, count, sizeof *all, fake_compare_scanned);
    int rc = MESH_OK;
    for (size_t i = 0; i < count; i++) {
        rc = rc == MESH_OK ? visit(visit_context, &all[i]) : rc;
        fake_free_bytes(all[i].row.name);
        fake_free_bytes(all[i].row.value);
    }
    free(all);
    return rc;
}

static int fake_begin(const char *where, void **context, mesh_reason *why)
{
    (void)why;
    *context = (void *)(uintptr_t)where; /* fake_open gives the struct itself */
    return MESH_OK;
}

static void fake_bind(void *context, struct store *store)
{
    ((struct fake *)context)->front = store;
}

static void fake_end(void *context)
{
    (void)context;
}

/* Those that share their states are one store. */
static void fake_describe(const void *context, struct store_info *info)
{
    const struct fake *f = context;
    info->identity = (uintptr_t)(f->at != NULL ? f->at : f);
}

struct store *fake_open(struct fake *f, bool shared)
{
#define FAKE_ENGINE                                                                                                    \
    .open = fake_begin, .bind = fake_bind, .close = fake_end, .commit = fake_commit, .load = fake_load,                \
    .find = fake_find_one, .list_expired = fake_list_expired, .measure_keys = fake_measure_keys,                       \
    .list_capabilities = fake_list_capabilities, .list_due = fake_list_due, .list_ids = fake_list_ids,                 \
    .scan = fake_scan
#define FAKE_SHARED .shared = true, .describe = fake_describe, .digest_keys = fake_digest_keys, FAKE_ENGINE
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
    *f = (struct fake){0};
    pthread_mutex_init(&f->lock, NULL);
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&f->changed, &monotonic);
    pthread_condattr_destroy(&monotonic);
}

void fake_fini(struct fake *f)
{
    for (struct fake_state *s = f->states, *next; s != NULL; s = next) {
        next = s->next;
        fake_clear(s);
        fake_free_bytes(s->of.capability);
        fake_free_bytes(s->of.module);
        fake_free_bytes(s->of.id);
        free(s);
    }
    pthread_cond_destroy(&f->changed);
    pthread_mutex_destroy(&f->lock);
}

void fake_set(struct fake *f, uint32_t *number, uint32_t to)
{
    pthread_mutex_lock(&f->lock);
    *number = to;
    pthread_mutex_unlock(&f->lock);
}

void fake_hold(struct fake *f, bool hold)
{
    pthread_mutex_lock(&f->lock);
    f->hold = hold;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
}

void fake_hold_loads(struct fake *f, bool hold)
{
    pthread_mutex_lock(&f->lock);
    f->hold_loads = hold;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
}

void fake_await(struct fake *f, const uint32_t *number, uint32_t least)
{
    pthread_mutex_lock(&f->lock);
    while (*number < least)
        wait_for_change(&f->changed, &f->lock, UINT64_MAX);
    pthread_mutex_unlock(&f->lock);
}

const char *fake_state(struct fake *f, const struct store_id *of, struct store_version *version)
{
    pthread_mutex_lock(&f->lock);
    struct fake_state *s = fake_find(f, of);
    const struct fake_row *row = *fake_find_row(s, STORE_STATE, (mesh_bytes){0});
    *version = s->version;
    const char *text = row != NULL ? row->row.value.data : "";
    pthread_mutex_unlock(&f->lock);
    return text;
}

uint32_t fake_count_due(struct fake *f, enum store_part part, uint64_t until_ms)
{
    uint32_t count = 0;
    pthread_mutex_lock(&f->lock);
    for (const struct fake_state *s = *fake_states(f); s != NULL; s = s->next)
        for (const struct fake_row *row = s->rows; row != NULL; row = row->next)
            count += row->row.part == part && row->row.due_ms <= until_ms;
    pthread_mutex_unlock(&f->lock);
    return count;
}

void fake_write(struct fake *f, const struct store_id *of, struct store_version version, mesh_bytes state)
{
    pthread_mutex_lock(&f->lock);
    struct fake_state *s = fake_find(f, of);
    const struct store_row row = {.part = STORE_STATE, .value = state};
    if (state.data == NULL)
        fake_clear(s);
    else
        s->version = version;
    fake_put(s, &row);
    pthread_mutex_unlock(&f->lock);
}
