/* In-memory index of the file store's unmerged commits: hash tables of processes and of their rows, allocated from an
 * arena that is freed as a whole. */
#include "store/recent.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/container_of.h"
#include "base/hot_path.h"
#include "store/engine.h"
#include "store/recent_tables.h"
#include "store/record.h"

enum { RECENT_CHUNK_BYTES = 65536, RECENT_PLAIN_BYTES = 1024, RECENT_COPY_ROUNDING = 16 };

struct recent_chunk {
    struct recent_chunk *next;
    size_t used;
    _Alignas(max_align_t) uint8_t bytes[RECENT_CHUNK_BYTES];
};

struct recent_named {
    struct recent_row base; /* must be first */
    struct hash_node hashed;
    const struct recent_process *of; /* NULL once the process was deleted */
};

/* The keys of a process that have one due time. A process has few such times, because they are rounded. */
struct recent_expiry {
    struct list in_process;
    struct list keys; /* never empty */
    uint64_t due_ms;
};

struct recent_key {
    struct recent_named named; /* must be first */
    struct list in_expiry;
    struct recent_expiry *expiry; /* NULL if the key is deleted */
};

/* ---- Memory ---- */

void *recent_alloc(struct recent *r, size_t size)
{
    assert(size <= RECENT_CHUNK_BYTES);
    size = (size + _Alignof(max_align_t) - 1) / _Alignof(max_align_t) * _Alignof(max_align_t);
    struct recent_chunk *chunk = r->chunks;
    if (chunk == NULL || RECENT_CHUNK_BYTES - chunk->used < size) {
        chunk = must_calloc(1, sizeof *chunk);
        chunk->next = r->chunks;
        r->chunks = chunk;
        r->arena_bytes += sizeof *chunk;
    }
    void *found = chunk->bytes + chunk->used;
    chunk->used += size;
    return found;
}

struct recent *recent_create(struct siphash_key key)
{
    struct recent *r = must_calloc(1, sizeof *r);
    r->key = key;
    return r;
}

void recent_free(struct recent *r)
{
    if (r == NULL)
        return;
    for (struct recent_commit *commit = r->lists.commits; commit != NULL; commit = commit->next)
        free(commit->bytes);
    for (struct recent_chunk *chunk = r->chunks, *next; chunk != NULL; chunk = next) {
        next = chunk->next;
        free(chunk);
    }
    hash_table_fini(&r->processes, NULL);
    hash_table_fini(&r->named, NULL);
    free((void *)r->by_id.entries);
    free((void *)r->by_due.entries);
    free(r);
}

size_t recent_memory(const struct recent *r)
{
    const size_t buckets = (size_t)r->processes.size + r->named.size;
    const size_t sorted = 2 * (size_t)r->processes.count + r->named.count;
    return r->kept_bytes + r->arena_bytes + (buckets + sorted) * sizeof(void *);
}

/* ---- Processes ---- */

static uint64_t recent_hash_names(struct recent_hasher *h, const struct store_id *of)
{
    if (h->names == 0 || !bytes_equal(h->module, of->module) || !bytes_equal(h->capability, of->capability)) {
        const struct siphash_key module = {h->key.k0, siphash13(h->key, of->capability.data, of->capability.len)};
        h->capability = of->capability;
        h->module = of->module;
        h->names = siphash13(module, of->module.data, of->module.len);
    }
    return h->names;
}

uint64_t recent_hash_next(struct recent_hasher *h, const struct store_id *of)
{
    const struct siphash_key id = {h->key.k1, recent_hash_names(h, of)};
    return siphash13(id, of->id.data, of->id.len);
}

uint64_t recent_hash(struct siphash_key key, const struct store_id *of)
{
    return recent_hash_next(&(struct recent_hasher){.key = key}, of);
}

static struct recent_process *recent_find_hashed(const struct recent *r, const struct store_id *of, uint64_t hash)
{
    for (struct hash_node *n = hash_table_find(&r->processes, hash); n != NULL; n = hash_table_find_next(n)) {
        struct recent_process *p = container_of(n, struct recent_process, hashed);
        if (bytes_equal(p->of.id, of->id) && bytes_equal(p->of.module, of->module) &&
            bytes_equal(p->of.capability, of->capability))
            return p;
    }
    return NULL;
}

struct recent_process *recent_find(const struct recent *r, const struct store_id *of)
{
    return r->processes.count > 0 ? recent_find_hashed(r, of, recent_hash(r->key, of)) : NULL;
}

/* Prefetches buckets, then processes, then names and states. Each stage covers all saves, so that the cache misses
 * overlap. */
void recent_prefetch(const struct recent *r, const uint64_t *hashes, size_t count)
{
    const struct hash_table table = r->processes;
    if (table.size == 0)
        return;
    for (size_t i = 0; i < count; i++)
        path_fetch(hash_table_bucket(&table, hashes[i]));
    for (size_t i = 0; i < count; i++)
        if (*hash_table_bucket(&table, hashes[i]) != NULL)
            path_fetch_lines(*hash_table_bucket(&table, hashes[i]), 3);
    for (size_t i = 0; i < count; i++) {
        const struct hash_node *n = *hash_table_bucket(&table, hashes[i]);
        if (n != NULL && n->hash == hashes[i])
            path_fetch_lines(container_of(n, struct recent_process, hashed)->of.capability.data, 3);
        else if (n != NULL && n->next != NULL)
            path_fetch_lines(n->next, 3);
    }
}

static struct recent_process *recent_find_or_add(struct recent *r, const struct store_id *of, uint64_t hash)
{
    struct recent_process *p = recent_find_hashed(r, of, hash);
    if (p != NULL)
        return p;
    p = recent_alloc(r, sizeof *p);
    *p = (struct recent_process){.hashed.hash = hash, .older = r->lists.processes, .of = *of};
    list_init(&p->expiries);
    hash_table_must_add(&r->processes, &p->hashed);
    return r->lists.processes = p;
}

/* ---- Keys by due time ---- */

/* Searches from the latest time, which a new key normally has. */
static struct recent_expiry *recent_find_or_add_expiry(struct recent *r, struct recent_process *p, uint64_t due_ms)
{
    struct list *at = p->expiries.prev;
    for (; at != &p->expiries; at = at->prev) {
        struct recent_expiry *expiry = container_of(at, struct recent_expiry, in_process);
        if (expiry->due_ms == due_ms)
            return expiry;
        if (expiry->due_ms < due_ms)
            break;
    }
    struct recent_expiry *expiry = recent_alloc(r, sizeof *expiry);
    expiry->due_ms = due_ms;
    list_init(&expiry->keys);
    list_append(at->next, &expiry->in_process); /* inserts it after `at` */
    return expiry;
}

/* Moves a key that has changed to the group of its due time, or to none if it is deleted. */
static void recent_regroup_key(struct recent *r, struct recent_process *p, struct recent_key *key)
{
    const struct store_row *row = &key->named.base.row;
    r->deleted_keys += row->value.data == NULL;
    list_remove(&key->in_expiry);
    if (key->expiry != NULL && list_is_empty(&key->expiry->keys))
        list_unlink(&key->expiry->in_process);
    key->expiry = row->value.data != NULL ? recent_find_or_add_expiry(r, p, row->due_ms) : NULL;
    if (key->expiry != NULL)
        list_append(&key->expiry->keys, &key->in_expiry);
}

const struct recent_row *recent_next_key(const struct recent_process *p, const struct recent_row *key)
{
    const struct recent_key *last = (const struct recent_key *)key;
    if (last != NULL && last->in_expiry.next != &last->expiry->keys)
        return &container_of(last->in_expiry.next, struct recent_key, in_expiry)->named.base;
    const struct list *next = last != NULL ? last->expiry->in_process.next : p->expiries.next;
    if (next == &p->expiries)
        return NULL;
    const struct recent_expiry *expiry = container_of(next, struct recent_expiry, in_process);
    return &container_of(expiry->keys.next, struct recent_key, in_expiry)->named.base;
}

/* ---- Rows ---- */

const struct recent_row *recent_next_row(const struct recent_process *p, const struct recent_row *row)
{
    if (row != NULL && row->next != NULL)
        return row->next;
    for (unsigned kind = row != NULL ? recent_kind_of(&row->row) + 1 : 0; kind < RECENT_KINDS; kind++)
        if (p->rows[kind] != NULL)
            return p->rows[kind];
    return NULL;
}

static uint64_t recent_hash_row(const struct recent *r, const struct recent_process *p, uint8_t part, mesh_bytes name)
{
    const struct siphash_key key = {r->key.k0 ^ part, p->hashed.hash};
    return siphash13(key, name.data, name.len);
}

static struct recent_row *recent_find_named(const struct recent *r, const struct recent_process *p, uint8_t part,
                                            mesh_bytes name, uint64_t hash)
{
    for (struct hash_node *n = hash_table_find(&r->named, hash); n != NULL; n = hash_table_find_next(n)) {
        struct recent_named *row = container_of(n, struct recent_named, hashed);
        if (row->of == p && row->base.row.part == part && bytes_equal(row->base.row.name, name))
            return &row->base;
    }
    return NULL;
}

const struct recent_row *recent_row_of(const struct recent *r, const struct recent_process *p, uint8_t part,
                                       mesh_bytes name)
{
    if (store_is_state(&(struct store_row){.part = part, .name = name}))
        return p->has_state_row ? &p->state_row : NULL;
    return r->named.count > 0 ? recent_find_named(r, p, part, name, recent_hash_row(r, p, part, name)) : NULL;
}

static struct recent_row *recent_add_named(struct recent *r, const struct recent_process *p, uint8_t part,
                                           uint64_t hash)
{
    struct recent_named *row = recent_alloc(r, part == STORE_KEY ? sizeof(struct recent_key) : sizeof *row);
    *row = (struct recent_named){.hashed.hash = hash, .of = p};
    hash_table_must_add(&r->named, &row->hashed);
    return &row->base;
}

static struct recent_row *recent_find_or_add_row(struct recent *r, struct recent_process *p,
                                                 const struct store_row *row)
{
    struct recent_row *entry = &p->state_row;
    bool is_new = !p->has_state_row;
    if (store_is_state(row)) {
        p->has_state_row = true;
        p->copy_capacity = 0;
    } else {
        const uint64_t hash = recent_hash_row(r, p, row->part, row->name);
        entry = recent_find_named(r, p, row->part, row->name, hash);
        is_new = entry == NULL;
        if (is_new)
            entry = recent_add_named(r, p, row->part, hash);
    }
    if (is_new) {
        entry->row = (struct store_row){0};
        entry->next = p->rows[recent_kind_of(row)];
        p->rows[recent_kind_of(row)] = entry;
    }
    return entry;
}

static void recent_put_row(struct recent *r, struct recent_process *p, struct store_row row, uint16_t shard)
{
    struct recent_row *entry = recent_find_or_add_row(r, p, &row);
    if (row.due_ms != 0) {
        p->shard = shard;
        if (entry != &p->state_row && entry->row.due_ms != row.due_ms) {
            struct recent_due *due = recent_alloc(r, sizeof *due);
            *due = (struct recent_due){r->lists.dues, row.due_ms, p, entry};
            r->lists.dues = due;
        }
    }
    entry->row = row;
    if (row.part == STORE_KEY)
        recent_regroup_key(r, p, (struct recent_key *)entry);
}

/* Deletes all rows of a process. */
static void recent_clear(struct recent_process *p)
{
    for (int kind = 0; kind < RECENT_KINDS; kind++) {
        for (struct recent_row *row = p->rows[kind]; row != NULL; row = row->next) {
            row->row.due_ms = 0;
            if (row != &p->state_row)
                ((struct recent_named *)row)->of = NULL;
        }
        p->rows[kind] = NULL;
    }
    list_init(&p->expiries);
    p->has_state_row = false;
    p->copy_capacity = 0;
    p->deleted = true;
}

/* Applies a save, whose rows the reader is about to read. */
static void recent_add_save(struct recent *r, struct recent_process *p, const struct record_save *save,
                            struct record_reader *reader)
{
    p->version = save->version;
    if (store_version_same(save->version, (struct store_version){0, 0})) {
        recent_clear(p);
        recent_set_generation(r, p, 0);
    }
    if (save->generation != 0) {
        recent_set_generation(r, p, save->generation);
        recent_delete_ranges(r, p, *reader, save->row_count);
    }
    for (uint64_t i = 0; i < save->row_count; i++) {
        const struct store_row row = record_next_row(reader);
        if (row.part < STORE_TABLE_RANGE || row.part > STORE_TAG)
            recent_put_row(r, p, row, reader->shard);
        else if (save->generation != 0)
            recent_put_table_row(r, p, &row);
        if (row.value.data == NULL && store_is_state(&row) && save->generation == 0)
            recent_set_generation(r, p, 0);
    }
}

/* ---- Commits ---- */

/* Reads the rows of a save, and returns whether it is plain. If so, *state is its row. */
static bool recent_read_plain(struct record_reader *reader, const struct record_save *save, struct store_row *state)
{
    *state = (struct store_row){0};
    for (uint64_t i = 0; i < save->row_count; i++)
        *state = record_next_row(reader);
    const size_t len = save->of.capability.len + save->of.module.len + save->of.id.len + state->value.len;
    return save->row_count == 1 && save->generation == 0 && save->version.count != 0 && store_is_state(state) &&
           state->value.data != NULL && len <= RECENT_PLAIN_BYTES;
}

/* Returns the size of a commit without its plain saves. */
static size_t recent_measure_rest(mesh_bytes commit)
{
    struct record_reader reader = record_begin(commit);
    struct record_save save;
    struct store_row state;
    size_t rest = RECORD_HEAD_BYTES;
    for (const uint8_t *begin = reader.at; record_next(&reader, &save); begin = reader.at)
        if (!recent_read_plain(&reader, &save, &state))
            rest += (size_t)(reader.at - begin);
    return rest;
}

static void recent_add_plain(struct recent *r, const struct record_save *save, uint64_t hash, struct store_row state,
                             uint16_t shard)
{
    const struct store_id *of = &save->of;
    struct recent_process *p = recent_find_or_add(r, of, hash);
    if (p->of.id.data == of->id.data) { /* it is new */
        uint8_t *names = recent_alloc(r, of->capability.len + of->module.len + of->id.len);
        p->of.capability = bytes_pack(&names, of->capability);
        p->of.module = bytes_pack(&names, of->module);
        p->of.id = bytes_pack(&names, of->id);
    }
    const bool overwrites = r->refs <= 1 && state.value.len < p->copy_capacity;
    const size_t capacity =
        overwrites ? p->copy_capacity : (state.value.len / RECENT_COPY_ROUNDING + 1) * RECENT_COPY_ROUNDING;
    uint8_t *copy = overwrites ? (uint8_t *)(uintptr_t)p->state_row.row.value.data : recent_alloc(r, capacity);
    state.value = bytes_pack(&copy, state.value);
    p->version = save->version;
    recent_put_row(r, p, state, shard);
    p->copy_capacity = (uint16_t)capacity;
}

/* Applies the saves of a commit, copying the plain ones to the arena and the others to `rest`. */
static void recent_split(struct recent *r, mesh_bytes commit, uint8_t *rest, const uint64_t *hashes)
{
    struct record_reader reader = record_begin(commit);
    struct record_save save;
    struct store_row state;
    size_t used = RECORD_HEAD_BYTES;
    for (const uint8_t *begin = reader.at; record_next(&reader, &save); begin = reader.at) {
        const uint64_t hash = hashes != NULL ? *hashes++ : recent_hash(r->key, &save.of);
        if (recent_read_plain(&reader, &save, &state)) {
            recent_add_plain(r, &save, hash, state, reader.shard);
            continue;
        }
        assert(rest != NULL);
        struct record_reader kept = {.at = rest + used,
                                     .end = bytes_put(rest + used, begin, (size_t)(reader.at - begin))};
        used = (size_t)(kept.end - rest);
        record_next(&kept, &save);
        recent_add_save(r, recent_find_or_add(r, &save.of, hash), &save, &kept);
    }
}

static void recent_add_in_place(struct recent *r, mesh_bytes commit, const uint64_t *hashes)
{
    struct record_reader reader = record_begin(commit);
    struct record_save save;
    while (record_next(&reader, &save)) {
        const uint64_t hash = hashes != NULL ? *hashes++ : recent_hash(r->key, &save.of);
        recent_add_save(r, recent_find_or_add(r, &save.of, hash), &save, &reader);
    }
}

void recent_add(struct recent *r, void *commit, size_t len, uint64_t number, const uint64_t *hashes)
{
    const mesh_bytes whole = {commit, len};
    const size_t rest_len = recent_measure_rest(whole);
    struct recent_commit *entry = recent_alloc(r, sizeof *entry);
    *entry = (struct recent_commit){r->lists.commits, commit, len, len, number};
    r->lists.commits = entry;
    r->last = number;
    if (rest_len <= len / 2) { /* otherwise copying saves too little */
        entry->len = rest_len > RECORD_HEAD_BYTES ? rest_len : 0;
        entry->bytes = entry->len > 0 ? must_calloc(entry->len, 1) : NULL;
        recent_split(r, whole, entry->bytes, hashes);
        free(commit);
    } else {
        recent_add_in_place(r, whole, hashes);
    }
    r->bytes += len;
    r->kept_bytes += entry->len;
}

/* ---- Sorting ---- */

int recent_compare_ids(const struct store_id *a, const struct store_id *b)
{
    int order = bytes_compare(a->capability, b->capability);
    if (order == 0)
        order = bytes_compare(a->module, b->module);
    return order != 0 ? order : bytes_compare(a->id, b->id);
}

int recent_compare_rows(const struct store_row *a, const struct store_row *b)
{
    return a->part != b->part ? a->part - b->part : bytes_compare(a->name, b->name);
}

/* Sort key that orders most processes without following their pointers. */
struct recent_rank {
    uint64_t names;    /* hash of capability and module */
    uint8_t start[16]; /* prefix of the id, zero-padded */
    struct recent_process *process;
};

static struct recent_rank recent_rank_of(struct recent_hasher *h, struct recent_process *p)
{
    struct recent_rank rank = {.names = recent_hash_names(h, &p->of), .process = p};
    copy_few(rank.start, p->of.id.data, p->of.id.len < sizeof rank.start ? p->of.id.len : sizeof rank.start);
    return rank;
}

static int recent_compare(const void *one, const void *other)
{
    const struct recent_rank *a = one, *b = other;
    const int order = a->names == b->names ? memcmp(a->start, b->start, sizeof a->start) : 0;
    return order != 0 ? order : recent_compare_ids(&a->process->of, &b->process->of);
}

struct recent_process **recent_sort(const struct recent *r)
{
    struct recent_rank *ranks = malloc((r->processes.count + 1) * sizeof *ranks);
    if (ranks == NULL)
        return NULL;
    struct recent_hasher hasher = {.key = r->key};
    size_t count = 0;
    for (struct recent_process *p = r->lists.processes; p != NULL; p = p->older)
        ranks[count++] = recent_rank_of(&hasher, p);
    assert(count == r->processes.count);
    qsort(ranks, count, sizeof *ranks, recent_compare);
    struct recent_process **sorted = malloc((count + 1) * sizeof *sorted);
    for (size_t i = 0; sorted != NULL && i < count; i++)
        sorted[i] = ranks[i].process;
    free(ranks);
    return sorted;
}

/* ---- Invariants ---- */

static bool recent_keys_are_grouped(const struct recent_process *p)
{
    size_t live = 0, grouped = 0;
    uint64_t due_ms = 0;
    for (const struct recent_row *key = p->rows[RECENT_KEYS]; key != NULL; key = key->next)
        live += key->row.value.data != NULL;
    for (const struct recent_row *key = NULL; (key = recent_next_key(p, key)) != NULL; grouped++) {
        if (key->row.value.data == NULL || key->row.due_ms < due_ms)
            return false;
        due_ms = key->row.due_ms;
    }
    return grouped == live;
}

static const char *recent_check_index(const struct recent *r)
{
    size_t processes = 0, due_rows = 0, due_entries = 0;
    for (const struct recent_process *p = r->lists.processes; p != NULL; p = p->older, processes++) {
        if (recent_find(r, &p->of) != p)
            return "recent changes: every process is in the hash table";
        if (!recent_keys_are_grouped(p))
            return "recent changes: the keys that are not deleted are grouped in order of due time";
        for (const struct recent_row *row = NULL; (row = recent_next_row(p, row)) != NULL;) {
            if (recent_row_of(r, p, row->row.part, row->row.name) != row)
                return "recent changes: every row is found by its part and name";
            due_rows += row != &p->state_row && row->row.due_ms != 0;
        }
    }
    for (const struct recent_due *due = r->lists.dues; due != NULL; due = due->next)
        due_entries += due->due_ms == due->row->row.due_ms;
    if (due_entries < due_rows)
        return "recent changes: every due row is in the due list";
    return processes != r->processes.count ? "recent changes: the hash table counts the processes" : NULL;
}

const char *recent_check(const struct recent *r, uint64_t after)
{
    const uint64_t commits = r->last != 0 ? r->last - after : 0;
    size_t bytes = 0, count = 0;
    for (const struct recent_commit *c = r->lists.commits; c != NULL && count <= STORE_CHECK_MAX; c = c->next) {
        if (c->number != r->last - count++)
            return "recent changes: commit numbers are consecutive";
        bytes += c->whole;
    }
    if (count > STORE_CHECK_MAX)
        return NULL;
    if (count != commits)
        return "recent changes: they hold exactly the unmerged commits";
    if (bytes != r->bytes)
        return "recent changes: `bytes` is the size of the commits";
    return r->processes.count + r->named.count <= STORE_CHECK_MAX ? recent_check_index(r) : NULL;
}
