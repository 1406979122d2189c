/* In-memory index of the file store's unmerged commits: hash tables of processes and of their rows, allocated from an
 * arena that is freed as a whole. */
#include "store/file/unmerged.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/hot_path.h"
#include "store/engine.h"
#include "store/file/record.h"
#include "store/file/unmerged_tables.h"

enum { UNMERGED_CHUNK_BYTES = 65536, UNMERGED_PLAIN_BYTES = 1024, UNMERGED_COPY_ROUNDING = 16 };

struct unmerged_chunk {
    struct unmerged_chunk *next;
    size_t used;
    _Alignas(max_align_t) uint8_t bytes[UNMERGED_CHUNK_BYTES];
};

struct unmerged_named {
    struct unmerged_row base; /* must be first */
    struct hash_node hashed;
    const struct unmerged_process *of; /* the row's process; NULL once that was deleted */
};

/* The idempotency keys of a process that have one due time. A process has few such times, because they are rounded. */
struct unmerged_expiry {
    struct list in_process;
    struct list keys; /* never empty */
    uint64_t due_ms;
};

struct unmerged_key {
    struct unmerged_named named; /* must be first */
    struct list in_expiry;
    struct unmerged_expiry *expiry; /* NULL if the key is deleted */
};

/* ---- Memory ---- */

void *unmerged_alloc(struct unmerged *r, size_t size)
{
    assert(size <= UNMERGED_CHUNK_BYTES);
    size = (size + _Alignof(max_align_t) - 1) / _Alignof(max_align_t) * _Alignof(max_align_t);
    struct unmerged_chunk *chunk = r->chunks;
    if (chunk == NULL || UNMERGED_CHUNK_BYTES - chunk->used < size) {
        chunk = must_calloc(1, sizeof *chunk);
        chunk->next = r->chunks;
        r->chunks = chunk;
        r->arena_bytes += sizeof *chunk;
    }
    void *found = chunk->bytes + chunk->used;
    chunk->used += size;
    return found;
}

struct unmerged *unmerged_create(struct siphash_key key)
{
    struct unmerged *r = must_calloc(1, sizeof *r);
    r->key = key;
    return r;
}

void unmerged_free(struct unmerged *r)
{
    if (r == NULL)
        return;
    for (struct unmerged_commit *commit = r->lists.commits; commit != NULL; commit = commit->next)
        free(commit->bytes);
    for (struct unmerged_chunk *chunk = r->chunks, *next; chunk != NULL; chunk = next) {
        next = chunk->next;
        free(chunk);
    }
    hash_table_fini(&r->processes, NULL);
    hash_table_fini(&r->named, NULL);
    free((void *)r->by_id.entries);
    free((void *)r->by_due.entries);
    free(r);
}

size_t unmerged_memory(const struct unmerged *r)
{
    const size_t buckets = (size_t)r->processes.size + r->named.size;
    const size_t sorted = 2 * (size_t)r->processes.count + r->named.count;
    return r->kept_bytes + r->arena_bytes + (buckets + sorted) * sizeof(void *);
}

/* ---- Processes ---- */

/* Names are short, and a call of memcmp would cost more than the comparison. */
static ON_PATH bool unmerged_names_equal(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && bytes_equal_few(a.data, b.data, a.len);
}

static uint64_t unmerged_hash_names(struct unmerged_hasher *h, const struct store_id *of)
{
    if (h->names == 0 || !unmerged_names_equal(h->module, of->module) ||
        !unmerged_names_equal(h->capability, of->capability)) {
        const struct siphash_key module = {h->key.k0, siphash13(h->key, of->capability.data, of->capability.len)};
        h->capability = of->capability;
        h->module = of->module;
        h->names = siphash13(module, of->module.data, of->module.len);
    }
    return h->names;
}

uint64_t unmerged_hash_next(struct unmerged_hasher *h, const struct store_id *of)
{
    const struct siphash_key id = {h->key.k1, unmerged_hash_names(h, of)};
    return siphash13(id, of->id.data, of->id.len);
}

static uint64_t unmerged_hash(struct siphash_key key, const struct store_id *of)
{
    return unmerged_hash_next(&(struct unmerged_hasher){.key = key}, of);
}

static struct unmerged_process *unmerged_find_hashed(const struct unmerged *r, const struct store_id *of, uint64_t hash)
{
    for (struct hash_node *n = hash_table_find(&r->processes, hash); n != NULL; n = hash_table_find_next(n)) {
        struct unmerged_process *p = container_of(n, struct unmerged_process, hashed);
        if (unmerged_names_equal(p->of.id, of->id) && unmerged_names_equal(p->of.module, of->module) &&
            unmerged_names_equal(p->of.capability, of->capability))
            return p;
    }
    return NULL;
}

struct unmerged_process *unmerged_find(const struct unmerged *r, const struct store_id *of)
{
    return r->processes.count > 0 ? unmerged_find_hashed(r, of, unmerged_hash(r->key, of)) : NULL;
}

/* Prefetches buckets, then processes, then names and states. Each stage covers all saves, so that the cache misses
 * overlap. */
void unmerged_prefetch(const struct unmerged *r, const uint64_t *hashes, size_t count)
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
            path_fetch_lines(container_of(n, struct unmerged_process, hashed)->of.capability.data, 3);
        else if (n != NULL && n->next != NULL)
            path_fetch_lines(n->next, 3);
    }
}

static struct unmerged_process *unmerged_find_or_add(struct unmerged *r, const struct store_id *of, uint64_t hash)
{
    struct unmerged_process *p = unmerged_find_hashed(r, of, hash);
    if (p != NULL)
        return p;
    p = unmerged_alloc(r, sizeof *p);
    *p = (struct unmerged_process){.hashed.hash = hash, .older = r->lists.processes, .of = *of};
    list_init(&p->expiries);
    hash_table_must_add(&r->processes, &p->hashed);
    return r->lists.processes = p;
}

/* ---- Keys by due time ---- */

/* Finds or adds a process's group of keys for a due time. The search begins at the latest time, which a new key
 * normally has. */
static struct unmerged_expiry *unmerged_find_or_add_expiry(struct unmerged *r, struct unmerged_process *p,
                                                           uint64_t due_ms)
{
    struct list *at = p->expiries.prev;
    for (; at != &p->expiries; at = at->prev) {
        struct unmerged_expiry *expiry = container_of(at, struct unmerged_expiry, in_process);
        if (expiry->due_ms == due_ms)
            return expiry;
        if (expiry->due_ms < due_ms)
            break;
    }
    struct unmerged_expiry *expiry = unmerged_alloc(r, sizeof *expiry);
    expiry->due_ms = due_ms;
    list_init(&expiry->keys);
    list_append(at->next, &expiry->in_process); /* inserts it after `at` */
    return expiry;
}

/* Moves a key that has changed to the group of its due time, or to none if it is deleted. */
static void unmerged_regroup_key(struct unmerged *r, struct unmerged_process *p, struct unmerged_key *key)
{
    const struct store_row *row = &key->named.base.row;
    r->deleted_keys += row->value.data == NULL;
    list_remove(&key->in_expiry);
    if (key->expiry != NULL && list_is_empty(&key->expiry->keys))
        list_unlink(&key->expiry->in_process);
    key->expiry = row->value.data != NULL ? unmerged_find_or_add_expiry(r, p, row->due_ms) : NULL;
    if (key->expiry != NULL)
        list_append(&key->expiry->keys, &key->in_expiry);
}

const struct unmerged_row *unmerged_next_key(const struct unmerged_process *p, const struct unmerged_row *key)
{
    const struct unmerged_key *last = (const struct unmerged_key *)key;
    if (last != NULL && last->in_expiry.next != &last->expiry->keys)
        return &container_of(last->in_expiry.next, struct unmerged_key, in_expiry)->named.base;
    const struct list *next = last != NULL ? last->expiry->in_process.next : p->expiries.next;
    if (next == &p->expiries)
        return NULL;
    const struct unmerged_expiry *expiry = container_of(next, struct unmerged_expiry, in_process);
    return &container_of(expiry->keys.next, struct unmerged_key, in_expiry)->named.base;
}

/* ---- Rows ---- */

const struct unmerged_row *unmerged_next_row(const struct unmerged_process *p, const struct unmerged_row *row)
{
    if (row != NULL && row->next != NULL)
        return row->next;
    for (unsigned kind = row != NULL ? unmerged_kind_of(&row->row) + 1 : 0; kind < UNMERGED_KINDS; kind++)
        if (p->rows[kind] != NULL)
            return p->rows[kind];
    return NULL;
}

static uint64_t unmerged_hash_row(const struct unmerged *r, const struct unmerged_process *p, uint8_t part,
                                  mesh_bytes name)
{
    const struct siphash_key key = {r->key.k0 ^ part, p->hashed.hash};
    return siphash13(key, name.data, name.len);
}

static struct unmerged_row *unmerged_find_named(const struct unmerged *r, const struct unmerged_process *p,
                                                uint8_t part, mesh_bytes name, uint64_t hash)
{
    for (struct hash_node *n = hash_table_find(&r->named, hash); n != NULL; n = hash_table_find_next(n)) {
        struct unmerged_named *row = container_of(n, struct unmerged_named, hashed);
        if (row->of == p && row->base.row.part == part && bytes_equal(row->base.row.name, name))
            return &row->base;
    }
    return NULL;
}

const struct unmerged_row *unmerged_row_of(const struct unmerged *r, const struct unmerged_process *p, uint8_t part,
                                           mesh_bytes name)
{
    if (store_is_state(&(struct store_row){.part = part, .name = name}))
        return p->has_state_row ? &p->state_row : NULL;
    return r->named.count > 0 ? unmerged_find_named(r, p, part, name, unmerged_hash_row(r, p, part, name)) : NULL;
}

static struct unmerged_row *unmerged_add_named(struct unmerged *r, const struct unmerged_process *p, uint8_t part,
                                               uint64_t hash)
{
    struct unmerged_named *row = unmerged_alloc(r, part == STORE_KEY ? sizeof(struct unmerged_key) : sizeof *row);
    *row = (struct unmerged_named){.hashed.hash = hash, .of = p};
    hash_table_must_add(&r->named, &row->hashed);
    return &row->base;
}

static struct unmerged_row *unmerged_find_or_add_row(struct unmerged *r, struct unmerged_process *p,
                                                     const struct store_row *row)
{
    struct unmerged_row *entry = &p->state_row;
    bool is_new = !p->has_state_row;
    if (store_is_state(row)) {
        p->has_state_row = true;
        p->copy_capacity = 0;
    } else {
        const uint64_t hash = unmerged_hash_row(r, p, row->part, row->name);
        entry = unmerged_find_named(r, p, row->part, row->name, hash);
        is_new = entry == NULL;
        if (is_new)
            entry = unmerged_add_named(r, p, row->part, hash);
    }
    if (is_new) {
        entry->row = (struct store_row){0};
        entry->next = p->rows[unmerged_kind_of(row)];
        p->rows[unmerged_kind_of(row)] = entry;
    }
    return entry;
}

static void unmerged_put_row(struct unmerged *r, struct unmerged_process *p, struct store_row row, uint16_t shard)
{
    struct unmerged_row *entry = unmerged_find_or_add_row(r, p, &row);
    if (row.due_ms != 0) {
        p->shard = shard;
        if (entry != &p->state_row && entry->row.due_ms != row.due_ms) {
            struct unmerged_due *due = unmerged_alloc(r, sizeof *due);
            *due = (struct unmerged_due){r->lists.dues, row.due_ms, p, entry};
            r->lists.dues = due;
        }
    }
    entry->row = row;
    if (row.part == STORE_KEY)
        unmerged_regroup_key(r, p, (struct unmerged_key *)entry);
}

/* Deletes all rows of a process. */
static void unmerged_clear(struct unmerged_process *p)
{
    for (int kind = 0; kind < UNMERGED_KINDS; kind++) {
        for (struct unmerged_row *row = p->rows[kind]; row != NULL; row = row->next) {
            row->row.due_ms = 0;
            if (row != &p->state_row)
                ((struct unmerged_named *)row)->of = NULL;
        }
        p->rows[kind] = NULL;
    }
    list_init(&p->expiries);
    p->has_state_row = false;
    p->copy_capacity = 0;
    p->deleted = true;
}

/* Applies a save, whose rows the reader is about to read. */
static void unmerged_add_save(struct unmerged *r, struct unmerged_process *p, const struct record_save *save,
                              struct record_reader *reader)
{
    p->version = save->version;
    if (store_version_same(save->version, (struct store_version){0, 0})) {
        unmerged_clear(p);
        unmerged_set_generation(r, p, 0);
    }
    if (save->generation != 0) {
        unmerged_set_generation(r, p, save->generation);
        unmerged_delete_ranges(r, p, *reader, save->row_count);
    }
    for (uint64_t i = 0; i < save->row_count; i++) {
        const struct store_row row = record_next_row(reader);
        if (row.part < STORE_TABLE_RANGE || row.part > STORE_TAG)
            unmerged_put_row(r, p, row, reader->shard);
        else if (save->generation != 0)
            unmerged_put_table_row(r, p, &row);
        if (row.value.data == NULL && store_is_state(&row) && save->generation == 0)
            unmerged_set_generation(r, p, 0);
    }
}

/* ---- Commits ---- */

/* Reads the rows of a save, and returns whether the save is plain (unmerged.h). If so, *state is its only row. */
static bool unmerged_read_plain(struct record_reader *reader, const struct record_save *save, struct store_row *state)
{
    *state = (struct store_row){0};
    for (uint64_t i = 0; i < save->row_count; i++)
        *state = record_next_row(reader);
    const size_t len = save->of.capability.len + save->of.module.len + save->of.id.len + state->value.len;
    return save->row_count == 1 && save->generation == 0 && save->version.count != 0 && store_is_state(state) &&
           state->value.data != NULL && len <= UNMERGED_PLAIN_BYTES;
}

/* Returns the size that a commit would have with only those of the reader's remaining saves that are not plain. */
static size_t unmerged_measure_rest(struct record_reader reader)
{
    struct record_save save;
    struct store_row state;
    size_t rest = RECORD_HEAD_BYTES;
    for (const uint8_t *begin = reader.at; record_next(&reader, &save); begin = reader.at)
        if (!unmerged_read_plain(&reader, &save, &state))
            rest += (size_t)(reader.at - begin);
    return rest;
}

static void unmerged_add_plain(struct unmerged *r, const struct record_save *save, uint64_t hash,
                               struct store_row state, uint16_t shard)
{
    const struct store_id *of = &save->of;
    struct unmerged_process *p = unmerged_find_or_add(r, of, hash);
    if (p->of.id.data == of->id.data) { /* the process was just added, and its names still point into the commit */
        uint8_t *names = unmerged_alloc(r, of->capability.len + of->module.len + of->id.len);
        p->of = store_pack_id(&names, *of);
    }
    const bool overwrites = r->refs <= 1 && state.value.len < p->copy_capacity;
    const size_t capacity =
        overwrites ? p->copy_capacity : (state.value.len / UNMERGED_COPY_ROUNDING + 1) * UNMERGED_COPY_ROUNDING;
    uint8_t *copy = overwrites ? (uint8_t *)(uintptr_t)p->state_row.row.value.data : unmerged_alloc(r, capacity);
    state.value = bytes_pack(&copy, state.value);
    p->version = save->version;
    unmerged_put_row(r, p, state, shard);
    p->copy_capacity = (uint16_t)capacity;
}

/* The saves of a commit that are not applied yet. */
struct unmerged_saves {
    struct record_reader reader;
    const uint64_t *hashes; /* the process hash of each of these saves, or NULL */
};

static uint64_t unmerged_take_hash(const struct unmerged *r, struct unmerged_saves *saves, const struct store_id *of)
{
    return saves->hashes != NULL ? *saves->hashes++ : unmerged_hash(r->key, of);
}

/* Applies the plain saves that come next, by copying them to the arena. Returns the next save of another kind, which it
 * does not consume, or an empty one at the end. Nearly every save comes here, so its decoder is inlined. */
static __attribute__((flatten)) mesh_bytes unmerged_add_plain_saves(struct unmerged *r, struct unmerged_saves *saves)
{
    struct record_reader reader = saves->reader;
    struct record_save save;
    struct store_row state;
    while (record_next(&reader, &save) && unmerged_read_plain(&reader, &save, &state)) {
        unmerged_add_plain(r, &save, unmerged_take_hash(r, saves, &save.of), state, reader.shard);
        saves->reader.at = reader.at;
    }
    return (mesh_bytes){saves->reader.at, (size_t)(reader.at - saves->reader.at)};
}

/* Applies saves, copying the plain ones to the arena and the others to `rest`. */
static void unmerged_split(struct unmerged *r, struct unmerged_saves *saves, uint8_t *rest)
{
    uint8_t *end = rest + RECORD_HEAD_BYTES;
    struct record_save save;
    for (mesh_bytes other; (other = unmerged_add_plain_saves(r, saves)).len > 0; saves->reader.at += other.len) {
        struct record_reader kept = {.at = end};
        kept.end = end = bytes_put(end, other.data, other.len);
        record_next(&kept, &save);
        unmerged_add_save(r, unmerged_find_or_add(r, &save.of, unmerged_take_hash(r, saves, &save.of)), &save, &kept);
    }
}

static void unmerged_add_in_place(struct unmerged *r, struct unmerged_saves *saves)
{
    struct record_save save;
    while (record_next(&saves->reader, &save))
        unmerged_add_save(r, unmerged_find_or_add(r, &save.of, unmerged_take_hash(r, saves, &save.of)), &save,
                          &saves->reader);
}

/* Most commits have only plain saves, and are decoded once. */
void unmerged_add(struct unmerged *r, void *commit, size_t len, uint64_t number, const uint64_t *hashes)
{
    struct unmerged_saves saves = {record_begin((mesh_bytes){commit, len}), hashes};
    const size_t rest_len = unmerged_add_plain_saves(r, &saves).len > 0 ? unmerged_measure_rest(saves.reader) : 0;
    struct unmerged_commit *entry = unmerged_alloc(r, sizeof *entry);
    *entry = (struct unmerged_commit){r->lists.commits, commit, len, len, number};
    r->lists.commits = entry;
    r->last = number;
    if (rest_len <= len / 2) { /* otherwise a copy of the other saves would free too little memory */
        entry->len = rest_len;
        entry->bytes = rest_len > 0 ? must_calloc(rest_len, 1) : NULL;
        if (rest_len > 0)
            unmerged_split(r, &saves, entry->bytes);
        free(commit);
    } else {
        unmerged_add_in_place(r, &saves);
    }
    r->bytes += len;
    r->kept_bytes += entry->len;
}

/* ---- Sorting ---- */

/* Sort key that orders most processes without following their pointers. */
struct unmerged_rank {
    uint64_t names;    /* hash of capability and module */
    uint8_t start[16]; /* prefix of the id, zero-padded */
    struct unmerged_process *process;
};

static struct unmerged_rank unmerged_rank_of(struct unmerged_hasher *h, struct unmerged_process *p)
{
    struct unmerged_rank rank = {.names = unmerged_hash_names(h, &p->of), .process = p};
    copy_few(rank.start, p->of.id.data, p->of.id.len < sizeof rank.start ? p->of.id.len : sizeof rank.start);
    return rank;
}

static int unmerged_compare(const void *one, const void *other)
{
    const struct unmerged_rank *a = one, *b = other;
    const int order = a->names == b->names ? memcmp(a->start, b->start, sizeof a->start) : 0;
    return order != 0 ? order : store_compare_ids(&a->process->of, &b->process->of);
}

struct unmerged_process **unmerged_sort(const struct unmerged *r)
{
    struct unmerged_rank *ranks = malloc((r->processes.count + 1) * sizeof *ranks);
    if (ranks == NULL)
        return NULL;
    struct unmerged_hasher hasher = {.key = r->key};
    size_t count = 0;
    for (struct unmerged_process *p = r->lists.processes; p != NULL; p = p->older)
        ranks[count++] = unmerged_rank_of(&hasher, p);
    assert(count == r->processes.count);
    qsort(ranks, count, sizeof *ranks, unmerged_compare);
    struct unmerged_process **sorted = malloc((count + 1) * sizeof *sorted);
    for (size_t i = 0; sorted != NULL && i < count; i++)
        sorted[i] = ranks[i].process;
    free(ranks);
    return sorted;
}

/* ---- Invariants ---- */

static bool unmerged_keys_are_grouped(const struct unmerged_process *p)
{
    size_t live = 0, grouped = 0;
    uint64_t due_ms = 0;
    for (const struct unmerged_row *key = p->rows[UNMERGED_KEYS]; key != NULL; key = key->next)
        live += key->row.value.data != NULL;
    for (const struct unmerged_row *key = NULL; (key = unmerged_next_key(p, key)) != NULL; grouped++) {
        if (key->row.value.data == NULL || key->row.due_ms < due_ms)
            return false;
        due_ms = key->row.due_ms;
    }
    return grouped == live;
}

static const char *unmerged_check_index(const struct unmerged *r)
{
    size_t processes = 0, due_rows = 0, due_entries = 0;
    for (const struct unmerged_process *p = r->lists.processes; p != NULL; p = p->older, processes++) {
        if (unmerged_find(r, &p->of) != p)
            return "unmerged changes: every process is in the hash table";
        if (!unmerged_keys_are_grouped(p))
            return "unmerged changes: the keys that are not deleted are grouped in order of due time";
        for (const struct unmerged_row *row = NULL; (row = unmerged_next_row(p, row)) != NULL;) {
            if (unmerged_row_of(r, p, row->row.part, row->row.name) != row)
                return "unmerged changes: every row is found by its part and name";
            due_rows += row != &p->state_row && row->row.due_ms != 0;
        }
    }
    for (const struct unmerged_due *due = r->lists.dues; due != NULL; due = due->next)
        due_entries += due->due_ms == due->row->row.due_ms;
    if (due_entries < due_rows)
        return "unmerged changes: every due row is in the due list";
    return processes != r->processes.count ? "unmerged changes: the hash table counts the processes" : NULL;
}

const char *unmerged_check(const struct unmerged *r, uint64_t after)
{
    const uint64_t commits = r->last != 0 ? r->last - after : 0;
    size_t bytes = 0, count = 0;
    for (const struct unmerged_commit *c = r->lists.commits; c != NULL && count <= STORE_CHECK_MAX; c = c->next) {
        if (c->number != r->last - count++)
            return "unmerged changes: commit numbers are consecutive";
        bytes += c->whole;
    }
    if (count > STORE_CHECK_MAX)
        return NULL;
    if (count != commits)
        return "unmerged changes: they hold exactly the unmerged commits";
    if (bytes != r->bytes)
        return "unmerged changes: `bytes` is the size of the commits";
    return r->processes.count + r->named.count <= STORE_CHECK_MAX ? unmerged_check_index(r) : NULL;
}
