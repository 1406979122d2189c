/* The PostgreSQL store, which the nodes of a cluster share: connections, statements, keys, opening and closing.
 *
 * A commit is one statement and one round trip (postgres_commit.c). Connections carry no state between statements, so a
 * pooler such as pgbouncer can be used. Loads use separate connections (postgres_load.c). postgres_schema.c has the
 * stored format. */
#include "store/postgres.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/load.h"
#include "base/random.h"
#include "base/siphash.h"
#include "store/engine.h"

/* Discards server notices, which libpq would print to stderr. */
static void postgres_ignore(void *arg, const char *text)
{
    (void)arg;
    (void)text;
}

int postgres_connect(const struct postgres *p, PGconn **conn, mesh_reason *why)
{
    /* Defaults, which the URL overrides. A silent server times out after about ten seconds. Among several hosts the
     * writable one is chosen, which after a failover is the new primary. */
    static const char *const keys[] = {"application_name",     "connect_timeout",  "keepalives_idle",
                                       "keepalives_interval",  "keepalives_count", "tcp_user_timeout",
                                       "target_session_attrs", "dbname",           NULL};
    const char *const values[] = {"mesh", "5", "3", "2", "3", "10000", "read-write", p->where, NULL};
    *conn = pq.connectdbParams(keys, values, 1);
    if (*conn != NULL && pq.status(*conn) == PQ_CONNECTION_OK) {
        pq.setNoticeProcessor(*conn, postgres_ignore, NULL);
        return MESH_OK;
    }
    postgres_explain(p, "", *conn != NULL ? pq.errorMessage(*conn) : "out of memory", why);
    if (*conn != NULL)
        pq.finish(*conn);
    *conn = NULL;
    return MESH_ESYSTEM;
}

int postgres_begin_run(const struct postgres *p, PGconn *conn, const char *statement, struct params *params,
                       mesh_reason *why)
{
    params_end(params);
    int error = MESH_OK;
    if (params->failed)
        error = store_explain(why, "%s: out of memory, or the statement is too large", p->name);
    else if (pq.sendQueryParams(conn, statement, params->count, params->types, params->values, params->lengths,
                                params->formats, 1) == 0)
        error = postgres_explain(p, "", pq.errorMessage(conn), why);
    params_fini(params);
    return error;
}

/* Whether the connection is lost and a new one may succeed. A pooler's queue timeout does not count. */
static bool postgres_is_disconnected(PGconn *conn, const PGresult *result)
{
    return pq.status(conn) != PQ_CONNECTION_OK &&
           (result == NULL || strstr(pq.resultErrorMessage(result), "query_wait_timeout") == NULL);
}

static bool postgres_is_success(const PGresult *result)
{
    const int status = result != NULL ? pq.resultStatus(result) : -1;
    return status == PQ_TUPLES_OK || status == PQ_COMMAND_OK;
}

/* Returns the first error among a statement's results, or else its first result. The server sends rows before it
 * commits, so an error can follow them; later errors only report the disconnect. */
static PGresult *postgres_final_result(PGconn *conn)
{
    PGresult *result = pq.getResult(conn), *next;
    while (result != NULL && (next = pq.getResult(conn)) != NULL) {
        const bool replaces = postgres_is_success(result) && !postgres_is_success(next);
        pq.clear(replaces ? result : next);
        result = replaces ? next : result;
    }
    return result;
}

PGresult *postgres_end_run(const struct postgres *p, PGconn *conn, char state[6], mesh_reason *why)
{
    PGresult *result = postgres_final_result(conn);
    const char *code = result != NULL ? pq.resultErrorField(result, PQ_SQLSTATE) : NULL;
    if (state != NULL)
        snprintf(state, 6, "%s", code != NULL && !postgres_is_disconnected(conn, result) ? code : "");
    if (postgres_is_success(result))
        return result;
    postgres_explain(p, code != NULL ? code : "",
                     result != NULL ? pq.resultErrorMessage(result) : pq.errorMessage(conn), why);
    pq.clear(result);
    return NULL;
}

PGresult *postgres_run(const struct postgres *p, PGconn *conn, const char *statement, struct params *params,
                       char state[6], mesh_reason *why)
{
    if (state != NULL)
        state[0] = '\0';
    if (postgres_begin_run(p, conn, statement, params, why) != MESH_OK)
        return NULL;
    return postgres_end_run(p, conn, state, why);
}

void postgres_key(const struct store_id *of, uint8_t key[POSTGRES_KEY_BYTES])
{
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    const mesh_bytes names[] = {of->capability, of->module, of->id};
    bool ok = hash != NULL && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1;
    for (int i = 0; i < 3 && ok; i++) {
        uint8_t len[8];
        store_le64(len, names[i].len);
        ok = EVP_DigestUpdate(hash, len, sizeof len) == 1 && EVP_DigestUpdate(hash, names[i].data, names[i].len) == 1;
    }
    if (!ok || EVP_DigestFinal_ex(hash, key, NULL) != 1)
        abort(); /* libcrypto's SHA-256 fails only if out of memory */
    EVP_MD_CTX_free(hash);
}

void postgres_row_key(const uint8_t process[POSTGRES_KEY_BYTES], const struct store_row *row,
                      uint8_t key[POSTGRES_KEY_BYTES])
{
    const struct store_id of = {{process, POSTGRES_KEY_BYTES}, {&row->part, 1}, row->name};
    postgres_key(&of, key);
}

uint64_t postgres_home(mesh_bytes capability)
{
    const struct siphash_key key = {0, 0};
    return siphash24(key, capability.data, capability.len) & INT64_MAX;
}

/* Records server settings that can lose acknowledged saves: fsync off, or asynchronous standbys that may be promoted.
 * synchronous_commit does not matter, because every commit turns it on. */
static int postgres_find_risk(struct postgres *p, mesh_reason *why)
{
    struct params none;
    params_init(&none);
    PGresult *result = postgres_run(
        p, p->writers[0].conn,
        "SELECT (current_setting('fsync')='off')::int::int8,"
        " CASE current_setting('synchronous_standby_names') WHEN '' THEN (SELECT count(*) FROM pg_stat_replication r"
        "  WHERE coalesce(state, 'streaming')='streaming' AND NOT EXISTS"
        "  (SELECT FROM pg_replication_slots s WHERE s.active_pid=r.pid AND slot_type='logical')) ELSE 0 END",
        &none, NULL, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    const bool unsynced = params_read_number(pq.getvalue(result, 0, 0)) != 0;
    const unsigned long long standbys = params_read_number(pq.getvalue(result, 0, 1));
    pq.clear(result);
    char text[256] = "";
    if (standbys > 0)
        snprintf(text, sizeof text,
                 "saves do not wait for standbys (%llu connected), so a failover can lose the latest saves: set "
                 "synchronous_standby_names",
                 standbys);
    if (unsynced || standbys > 0)
        store_explain(&p->risk, "%s: %s%s%s", p->name,
                      unsynced ? "fsync is off, so a power cut can corrupt the database: turn it on" : "",
                      unsynced && standbys > 0 ? "; and " : "", text);
    return MESH_OK;
}

/* Deletes a writer's session from the database, and disconnects. */
static void postgres_end_writer(struct postgres *p, struct postgres_writer *w)
{
    struct params params;
    mesh_reason why;
    if (w->conn == NULL)
        return;
    params_init(&params);
    params_number(&params, w->number);
    if (w->session != 0)
        pq.clear(postgres_run(
            p, w->conn, "WITH r AS (DELETE FROM mesh_refused WHERE writer=$1) DELETE FROM mesh_writers WHERE writer=$1",
            &params, NULL, &why));
    else
        params_fini(&params);
    pq.finish(w->conn);
}

static void postgres_close(void *context)
{
    struct postgres *p = context;
    for (int i = 0; i < POSTGRES_WRITERS; i++)
        postgres_end_writer(p, &p->writers[i]);
    for (unsigned i = 0; i < p->free_count; i++)
        pq.finish(p->readers[i]);
    pthread_mutex_destroy(&p->lock);
    pthread_cond_destroy(&p->freed);
    pthread_cond_destroy(&p->query_done);
    free(p->where);
    free(p);
}

static int postgres_open_with(const char *where, bool may_create, void **context, mesh_reason *why)
{
    if (pq_load(why) != MESH_OK)
        return MESH_ESYSTEM;
    struct postgres *p = must_calloc(1, sizeof *p);
    p->where = must_strdup(where);
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->freed, NULL);
    pthread_cond_init(&p->query_done, NULL);
    p->loads_tail = &p->loads;
    int error = postgres_read_address(p, why);
    for (int i = 0; i < POSTGRES_WRITERS && error == MESH_OK; i++)
        error = random_bytes(&p->writers[i].number, sizeof p->writers[i].number);
    if (error == MESH_OK)
        error = postgres_connect(p, &p->writers[0].conn, why);
    if (error == MESH_OK)
        error = postgres_prepare_tables(p, may_create, why);
    if (error == MESH_OK)
        error = postgres_find_risk(p, why);
    if (error == MESH_OK) {
        *context = p;
        return MESH_OK;
    }
    postgres_close(p);
    return error;
}

static int postgres_open(const char *where, void **context, mesh_reason *why)
{
    return postgres_open_with(where, true, context, why);
}

static int postgres_open_existing(const char *where, void **context, mesh_reason *why)
{
    return postgres_open_with(where, false, context, why);
}

static void postgres_describe(const void *context, struct store_info *info)
{
    const struct postgres *p = context;
    *info = (struct store_info){.identity = p->id, .name = p->name, .warning = p->risk.text};
}

static const char *postgres_check(void *context, bool idle)
{
    struct postgres *p = context;
    for (const struct postgres_writer *w = p->writers; idle && w < p->writers + POSTGRES_WRITERS; w++) {
        if (w->session != 0 && w->conn == NULL)
            return "PostgreSQL: a session ends with its connection";
        if (w->in_doubt && (w->session != 0 || w->done))
            return "PostgreSQL: a batch in doubt has no outcome, and its session is closed";
    }
    return postgres_check_loads(p);
}

const struct store_engine postgres_engine = {.shared = true,
                                             .is_database = true,
                                             .open = postgres_open,
                                             .open_existing = postgres_open_existing,
                                             .close = postgres_close,
                                             .describe = postgres_describe,
                                             .commit = postgres_commit,
                                             .load = postgres_load,
                                             .find = postgres_find,
                                             .list_expired = postgres_list_expired,
                                             .measure_keys = postgres_measure_keys,
                                             .digest_keys = postgres_digest_keys,
                                             .list_capabilities = postgres_list_capabilities,
                                             .list_due = postgres_list_due,
                                             .list_ids = postgres_list_ids,
                                             .list_rows = postgres_list_rows,
                                             .scan = postgres_scan,
                                             .count_clients = postgres_count_clients,
                                             .check = postgres_check};
