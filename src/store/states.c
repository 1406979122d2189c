/* The file store's table: creating, upgrading, opening and copying it. file.c describes the stored format. */
#include "store/states.h"

#include <stdio.h>

#include "base/random.h"
#include "base/wait.h"
#include "store/sqlite.h"
#include "store/vfs.h"

/* The first commit number is random, and below this. */
#define STATES_NUMBERS (INT64_C(1) << 40)

/* Partial index of the due rows. */
#define STATES_DUE "CREATE INDEX states_due ON states(capability, due, module, id, shard) WHERE due>0 AND part>0;"

static int states_create(struct states *s)
{
    uint64_t store = 0;
    if (random_bytes(&store, sizeof store) != MESH_OK)
        return SQLITE_IOERR;
    char schema[1280];
    snprintf(schema, sizeof schema,
             "BEGIN IMMEDIATE; PRAGMA application_id=%d; PRAGMA user_version=%d;"
             "CREATE TABLE store(id INTEGER NOT NULL, merged INTEGER NOT NULL, open INTEGER NOT NULL,"
             " run INTEGER NOT NULL DEFAULT 0, stamp INTEGER NOT NULL DEFAULT 0, parent INTEGER NOT NULL DEFAULT 0);"
             "CREATE TABLE states(capability BLOB NOT NULL, module BLOB NOT NULL, id BLOB NOT NULL,"
             " part INTEGER NOT NULL, name BLOB NOT NULL, count INTEGER NOT NULL, life INTEGER NOT NULL, value BLOB,"
             " sum INTEGER NOT NULL, due INTEGER NOT NULL DEFAULT 0, shard INTEGER NOT NULL DEFAULT 0,"
             " PRIMARY KEY(capability, module, id, part, name)) WITHOUT ROWID;" STATES_DUE
             "INSERT INTO store VALUES(%lld, %lld, 0, 0, " SQLITE_NEW_STAMP ", 0); COMMIT",
             STATES_APPLICATION, STATES_FORMAT, (long long)(store >> 1 | 1), (long long)(store % STATES_NUMBERS));
    return sqlite_run(s->db, schema);
}

static int states_migrate(struct states *s)
{
    return sqlite_migrate(s->db, STATES_FORMAT,
                          "ALTER TABLE states ADD COLUMN due INTEGER NOT NULL DEFAULT 0;"
                          "ALTER TABLE states ADD COLUMN shard INTEGER NOT NULL DEFAULT 0;" STATES_DUE);
}

static int states_configure(struct states *s)
{
    char settings[192];
    snprintf(settings, sizeof settings,
             "PRAGMA busy_timeout=%d; PRAGMA synchronous=FULL; PRAGMA cache_size=-16000; PRAGMA wal_autocheckpoint=0;"
             "PRAGMA journal_size_limit=16777216",
             STATES_BUSY_MS);
    return sqlite_run(s->db, settings);
}

static int states_create_if_blank(struct states *s)
{
    uint64_t tables;
    const int rc = sqlite_query_number(s->db, "SELECT count(*) FROM sqlite_schema", &tables);
    return rc == SQLITE_OK && tables == 0 ? states_create(s) : rc;
}

/* Upgrades from `format` if necessary, and reads the `store` row. */
static int states_read_store(struct states *s, uint32_t format)
{
    sqlite3_stmt *header = NULL;
    bool has_stamps = false;
    int rc = format < STATES_FORMAT ? states_migrate(s) : SQLITE_OK;
    if (rc == SQLITE_OK)
        rc = sqlite_has_stamps(s->db, &has_stamps);
    if (rc == SQLITE_OK && !has_stamps)
        rc = sqlite_run(s->db, "BEGIN IMMEDIATE;" SQLITE_ADD_STAMPS "COMMIT");
    if (rc == SQLITE_OK)
        rc = sqlite_prepare(s->db, "SELECT id, merged, open, run FROM store", &header);
    rc = rc == SQLITE_OK ? sql.step(header) : rc;
    if (rc == SQLITE_ROW) {
        s->store = (uint64_t)sql.column_int64(header, 0);
        s->merged = (uint64_t)sql.column_int64(header, 1);
        s->was_open = sql.column_int64(header, 2) != 0;
        s->run = (uint64_t)sql.column_int64(header, 3);
    }
    sql.finalize(header);
    return rc == SQLITE_ROW ? SQLITE_OK : rc == SQLITE_DONE ? SQLITE_CORRUPT : rc;
}

static int states_prepare(struct states *s)
{
    const struct {
        sqlite3_stmt **statement;
        const char *text;
    } all[] = {
        {&s->put, STATES_PUT},
        {&s->drop, "DELETE FROM states WHERE " STATES_OF " AND part=?4 AND name=?5"},
        {&s->drop_all, "DELETE FROM states WHERE " STATES_OF},
        {&s->find, "SELECT part, name, value, count, life, sum, due, shard FROM states WHERE " STATES_OF
                   " AND part=0 AND name=x''"},
        {&s->set_merged, "UPDATE store SET merged=?1, " SQLITE_STAMP},
    };
    int rc = SQLITE_OK;
    for (size_t i = 0; i < sizeof all / sizeof *all && rc == SQLITE_OK; i++)
        rc = sqlite_prepare(s->db, all[i].text, all[i].statement);
    return rc;
}

int states_open(struct states *s, const char *path, mesh_reason *why)
{
    *s = (struct states){0};
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->freed, NULL);
    wait_init_cond(&s->renewed);
    snprintf(s->path, sizeof s->path, "%s", path);
    uint32_t format = STATES_FORMAT;
    int error = sqlite_open(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &s->db, why);
    if (error == MESH_OK) {
        vfs_mark_checkpoints(sqlite_main_file(s->db));
        error = sqlite_identify(s->db, path, STATES_APPLICATION, &format, why);
    }
    if (error == MESH_OK && (states_configure(s) != SQLITE_OK || states_create_if_blank(s) != SQLITE_OK))
        error = sqlite_explain(s->db, path, why);
    if (error == MESH_OK)
        error = sqlite_make_durable(s->db, path, why);
    if (error == MESH_OK && (states_read_store(s, format) != SQLITE_OK || states_prepare(s) != SQLITE_OK))
        error = sqlite_explain(s->db, path, why);
    for (int i = 0; i < STATES_READERS && error == MESH_OK; i++)
        error = states_add_reader(s, why);
    if (error)
        states_abandon(s);
    return error;
}

int states_set_open(struct states *s, uint64_t run, mesh_reason *why)
{
    char statement[160];
    snprintf(statement, sizeof statement, "UPDATE store SET open=%d, run=%lld, " SQLITE_STAMP, STATES_OPEN_WITH_STAMPS,
             (long long)run);
    if (sqlite_run(s->db, statement) != SQLITE_OK)
        return sqlite_explain(s->db, s->path, why);
    s->run = run;
    return MESH_OK;
}

int states_set_closed(struct states *s, mesh_reason *why)
{
    return sqlite_run(s->db, "UPDATE store SET open=0, " SQLITE_STAMP) == SQLITE_OK
               ? MESH_OK
               : sqlite_explain(s->db, s->path, why);
}

int states_flush(struct states *s, mesh_reason *why)
{
    return sqlite_empty_wal(s->db) == SQLITE_OK ? MESH_OK : sqlite_explain(s->db, s->path, why);
}

void states_close(struct states *s)
{
    for (struct states_reader *reader = s->readers, *next; reader != NULL; reader = next) {
        next = reader->next;
        states_free_reader(reader);
    }
    sqlite3_stmt *const statements[] = {s->put, s->drop, s->drop_all, s->find, s->set_merged};
    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++)
        sql.finalize(statements[i]);
    sql.close(s->db);
    pthread_mutex_destroy(&s->lock);
    pthread_cond_destroy(&s->freed);
    pthread_cond_destroy(&s->renewed);
}

void states_abandon(struct states *s)
{
    if (s->db != NULL)
        sql.db_config(s->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    states_close(s);
}

int states_copy(struct states *s, const char *to, mesh_reason *why)
{
    sqlite3 *copy = NULL;
    int error = sqlite_open(to, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &copy, why);
    if (error == MESH_OK) {
        struct states_reader *from = states_get_reader(s); /* works even if the files were deleted */
        sqlite3_backup *backup = sql.backup_init(copy, "main", from->db, "main");
        const int rc = backup != NULL ? sql.backup_step(backup, -1) : SQLITE_ERROR;
        if ((backup != NULL && sql.backup_finish(backup) != SQLITE_OK) || rc != SQLITE_DONE)
            error = sqlite_explain(copy, to, why);
        states_put_reader(s, from);
    }
    if (error == MESH_OK && sqlite_run(copy, "UPDATE store SET id=abs(random() / 2) + 1") != SQLITE_OK)
        error = sqlite_explain(copy, to, why);
    sql.close(copy);
    return error;
}
