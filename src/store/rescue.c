/* `mesh rescue`: recovers the intact data of a damaged file store into a new one.
 *
 * A store refuses to read a page with a bad checksum, but most of such a page is usually intact, and each row and
 * commit has its own checksum. So copies of the files are read without page checksums, the table from both ends, and
 * every row and commit that verifies is saved. The new store is renamed into place when it is complete. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store/directory.h"
#include "store/engine.h"
#include "store/journal.h"
#include "store/recent.h"
#include "store/record.h"
#include "store/sqlite.h"
#include "store/states.h"
#include "store/wal.h"

enum { RESCUE_MERGE_BYTES = 16 << 20 };

struct rescue {
    struct states to;
    struct recent *rows; /* recovered, and not yet merged into `to` */
    uint64_t number;     /* last commit number used in `rows` */
    struct store_rescued *found;
};

/* The table's `store` row; zeros if it is unreadable. */
struct rescue_header {
    uint64_t merged;
    bool was_open;
};

static const char *const rescue_suffixes[] = {
    "", "-wal", "-journal", JOURNAL_SUFFIX, JOURNAL_SUFFIX "-wal", JOURNAL_SUFFIX "-journal"};

static void rescue_remove(const char *path)
{
    char journal[PATH_MAX + 16];
    snprintf(journal, sizeof journal, "%s" JOURNAL_SUFFIX, path);
    directory_remove_database(path);
    directory_remove_database(journal);
}

/* Whether the journal or its -wal file is missing. Call it before opening the journal, which creates the latter. */
static bool rescue_lacks_journal(const char *path)
{
    char journal[PATH_MAX + 16], wal[PATH_MAX + 32];
    snprintf(journal, sizeof journal, "%s" JOURNAL_SUFFIX, path);
    snprintf(wal, sizeof wal, "%s-wal", journal);
    return access(journal, F_OK) != 0 || (sqlite_uses_wal(journal) && access(wal, F_OK) != 0);
}

static bool rescue_copy_bytes(FILE *from, FILE *to)
{
    char bytes[16384];
    size_t n;
    bool ok = true;
    rewind(from);
    while (ok && (n = fread(bytes, 1, sizeof bytes, from)) > 0)
        ok = fwrite(bytes, 1, n, to) == n;
    return ok && ferror(from) == 0;
}

/* Copies one file if it exists, repairing the checksums of a damaged -wal file. */
static bool rescue_copy_file(const char *from, const char *to, const char *end)
{
    char source[PATH_MAX + 32], target[PATH_MAX + 32];
    snprintf(source, sizeof source, "%s%s", from, end);
    snprintf(target, sizeof target, "%s%s", to, end);
    FILE *in = fopen(source, "re");
    if (in == NULL)
        return access(source, F_OK) != 0;
    FILE *out = fopen(target, "we");
    uint64_t offset;
    const bool repair = strstr(end, "-wal") != NULL && wal_is_damaged(in, &offset);
    rewind(in);
    bool ok = out != NULL && (repair ? wal_repair(in, out) : rescue_copy_bytes(in, out));
    if (out != NULL)
        ok = fclose(out) == 0 && ok;
    fclose(in);
    return ok;
}

static int rescue_merge(struct rescue *r, mesh_reason *why)
{
    const struct siphash_key key = r->rows->key;
    const int error = r->rows->last != 0 ? states_merge(&r->to, r->rows, why) : MESH_OK;
    recent_free(r->rows);
    r->rows = recent_create(key);
    return error;
}

/* Adds a malloc'ed commit, and takes ownership. NULL reports a failed allocation. */
static int rescue_add_commit(struct rescue *r, void *commit, size_t len, mesh_reason *why)
{
    if (commit == NULL)
        return store_explain(why, "%s: out of memory for a state", r->to.path);
    recent_add(r->rows, commit, len, ++r->number, NULL);
    return MESH_OK;
}

/* Adds one row. Only a state row has a version: other rows reuse their process's, or a placeholder. */
static int rescue_put(struct rescue *r, struct store_save *save, mesh_reason *why)
{
    const bool first = store_is_state(save->rows);
    if (first && r->rows->bytes >= RESCUE_MERGE_BYTES) {
        const int error = rescue_merge(r, why);
        if (error)
            return error;
    }
    const struct recent_process *p = first ? NULL : recent_find(r->rows, &save->of);
    if (!first)
        save->version = p != NULL ? p->version : (struct store_version){1, 1};
    const size_t len = RECORD_HEAD_BYTES + record_size(save);
    uint8_t *commit = malloc(len);
    if (commit != NULL)
        record_write(commit + RECORD_HEAD_BYTES, save);
    return rescue_add_commit(r, commit, len, why);
}

/* Reads rows in the given order until SQLite fails. Sets *whole if it reached the end. */
static int rescue_rows(struct rescue *r, sqlite3 *db, const char *order, bool *whole, mesh_reason *why)
{
    char query[256];
    sqlite3_stmt *rows = NULL;
    static const char *const dues[] = {"due, shard", "0, 0"}; /* format 1 lacks these columns */
    int error = MESH_OK, rc = SQLITE_ERROR;
    for (int i = 0; i < 2 && rc != SQLITE_OK; i++) {
        snprintf(query, sizeof query,
                 "SELECT part, name, value, count, life, sum, %s, capability, module, id FROM states NOT INDEXED %s",
                 dues[i], order);
        rc = sqlite_prepare(db, query, &rows);
    }
    while (rc == SQLITE_OK && error == MESH_OK && (rc = sql.step(rows)) == SQLITE_ROW) {
        struct store_row row;
        struct store_save save = {
            .of = {sqlite_bytes(rows, 8), sqlite_bytes(rows, 9), sqlite_bytes(rows, 10)}, .rows = &row, .row_count = 1};
        if (states_read_row(rows, &save.of, &save.version, &row, &save.shard)) {
            r->found->rows++;
            error = rescue_put(r, &save, why);
        } else {
            r->found->damaged_rows++;
        }
        rc = SQLITE_OK;
    }
    *whole = rc == SQLITE_DONE;
    sql.finalize(rows);
    return error;
}

/* Opens a copied database without page checksums. Returns NULL on failure. */
static sqlite3 *rescue_open(const char *path, const char *end)
{
    char name[PATH_MAX + 32];
    sqlite3 *db = NULL;
    snprintf(name, sizeof name, "%s%s", path, end);
    if (access(name, F_OK) == 0 &&
        sql.open_v2(name, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL) == SQLITE_OK)
        return db;
    sql.close(db);
    return NULL;
}

static int rescue_table(struct rescue *r, const char *path, struct rescue_header *header, mesh_reason *why)
{
    sqlite3 *db = rescue_open(path, "");
    sqlite3_stmt *row = NULL;
    *header = (struct rescue_header){0};
    if (db == NULL)
        return MESH_OK;
    if (sqlite_prepare(db, "SELECT merged, open FROM store", &row) == SQLITE_OK && sql.step(row) == SQLITE_ROW)
        *header = (struct rescue_header){(uint64_t)sql.column_int64(row, 0), sql.column_int64(row, 1) != 0};
    sql.finalize(row);
    bool whole = false;
    int error = rescue_rows(r, db, "ORDER BY capability, module, id, part, name", &whole, why);
    if (error == MESH_OK && !whole)
        error = rescue_rows(r, db, "ORDER BY capability DESC, module DESC, id DESC, part DESC, name DESC", &whole, why);
    r->found->damaged_rows += !whole; /* at least one */
    sql.close(db);
    return error;
}

/* Whether the journal ends before the table's last merged commit, and so has lost its tail. */
static bool rescue_is_behind(sqlite3 *db, uint64_t merged)
{
    uint64_t number;
    sqlite_query_number(db, "SELECT max(n) FROM commits", &number);
    return number != 0 && number < merged;
}

/* Recovers the unmerged commits. Each missing commit counts as damaged, and a lost tail counts as one. */
static int rescue_journal(struct rescue *r, const char *path, struct rescue_header table, mesh_reason *why)
{
    const bool incomplete = rescue_lacks_journal(path);
    sqlite3 *db = rescue_open(path, JOURNAL_SUFFIX);
    sqlite3_stmt *rows = NULL;
    int error = MESH_OK, rc = SQLITE_ERROR;
    uint64_t last = table.merged; /* 0 if unknown */
    r->found->damaged_commits += table.was_open && (incomplete || db == NULL || rescue_is_behind(db, table.merged));
    if (db == NULL)
        return MESH_OK;
    if (sqlite_prepare(db, "SELECT n, saves FROM commits WHERE n>? ORDER BY n", &rows) == SQLITE_OK)
        rc = sql.bind_int64(rows, 1, (sqlite3_int64)table.merged);
    while (rc == SQLITE_OK && error == MESH_OK && (rc = sql.step(rows)) == SQLITE_ROW) {
        const mesh_bytes commit = sqlite_bytes(rows, 1);
        const uint64_t number = (uint64_t)sql.column_int64(rows, 0);
        if (record_verify_checksum(commit, number) && record_check(commit)) {
            r->found->damaged_commits += last != 0 && number > last ? number - last - 1 : 0;
            last = number;
            void *own = malloc(commit.len);
            r->found->commits++;
            error = rescue_add_commit(r, own != NULL ? memcpy(own, commit.data, commit.len) : NULL, commit.len, why);
        } else {
            r->found->damaged_commits++;
            last += last != 0;
        }
        rc = SQLITE_OK;
    }
    r->found->damaged_commits += rc != SQLITE_DONE && error == MESH_OK;
    sql.finalize(rows);
    sql.close(db);
    return error;
}

static int rescue_run(struct rescue *r, const char *copies, mesh_reason *why)
{
    struct rescue_header header;
    int error = rescue_table(r, copies, &header, why);
    if (error == MESH_OK)
        error = rescue_merge(r, why);
    if (error == MESH_OK)
        error = rescue_journal(r, copies, header, why);
    if (error == MESH_OK)
        error = rescue_merge(r, why);
    return error == MESH_OK ? states_flush(&r->to, why) : error;
}

int store_rescue(const char *from, const char *to, struct store_rescued *found, mesh_reason *why)
{
    char copies[PATH_MAX], part[PATH_MAX];
    *found = (struct store_rescued){0};
    if (access(from, R_OK) != 0 || access(to, F_OK) == 0 ||
        (size_t)snprintf(copies, sizeof copies, "%s.part.old", to) >= sizeof copies ||
        (size_t)snprintf(part, sizeof part, "%s.part", to) >= sizeof part) {
        store_explain(why, "%s is unreadable, or %s already exists: name an existing store and a new file", from, to);
        return MESH_EINVAL;
    }
    int error = sqlite_load(why);
    rescue_remove(copies); /* left by an interrupted rescue */
    directory_remove_database(part);
    for (size_t i = 0; i < sizeof rescue_suffixes / sizeof *rescue_suffixes && error == MESH_OK; i++)
        if (!rescue_copy_file(from, copies, rescue_suffixes[i]))
            error = store_explain(why, "%s%s cannot be copied: check its permissions and the free disk space", from,
                                  rescue_suffixes[i]);
    struct rescue r = {.found = found};
    if (error == MESH_OK)
        error = states_open(&r.to, part, why);
    if (error == MESH_OK) {
        r.rows = recent_create((struct siphash_key){r.to.store, 0});
        error = rescue_run(&r, copies, why);
        recent_free(r.rows);
        states_close(&r.to);
    }
    if (error == MESH_OK)
        error = directory_publish_database(part, to, why);
    directory_remove_database(part);
    rescue_remove(copies);
    return error;
}
