/* Opening a PostgreSQL store: finds its tables, creates or upgrades them, and notes what an operator should know.
 *
 * All statements of the store use unqualified names, so the store is whichever one the search_path finds first. A store
 * that is up to date gets no DDL, and so needs no ownership and fires no event trigger. Each message to the server is a
 * whole transaction with its own settings, for the sake of poolers. Runs on the thread that opens the store. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "base/util/os/os_clock.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_schema.h"
#include "store/postgres/postgres_tables.h"

enum { POSTGRES_OLDEST_SERVER = 120000 }; /* PostgreSQL 12, because mesh_commit sets plan_cache_mode */

/* Sends statements in one message. Returns the last one's result, as text, or NULL on failure. */
static PGresult *postgres_ask(struct postgres *p, const char *statements, store_reason *why)
{
    return postgres_run_script(p, p->conn, statements, NULL, why);
}

/* Sends statements for which the server may be silent for long. Returns whether they have succeeded. */
static bool postgres_change_schema(struct postgres *p, const char *statements, char state[6], store_reason *why)
{
    p->conn->limit_ms = p->times.silent_ms * POSTGRES_LONG_FACTOR;
    PGresult *result = postgres_run_script(p, p->conn, statements, state, why);
    p->conn->limit_ms = 0;
    return postgres_end_query(result) == MESH_OK;
}

/* ---- Row-level security ---- */

/* The store's tables on which row-level security applies to this role, and whether each may hide rows. It hides none
 * if, for each command that the role may use, one permissive policy and all restrictive ones are the constant true. */
static const char postgres_secured_tables[] = POSTGRES_PATIENT
    "SELECT t, EXISTS(SELECT FROM (VALUES('r', 'SELECT'), ('w', 'UPDATE'), ('d', 'DELETE')) c(letter, command)"
    " WHERE has_table_privilege(t, command) AND ("
    "  SELECT bool_or(polpermissive AND rule='true') AND bool_and(polpermissive OR rule='true')"
    "  FROM pg_policy, pg_get_expr(polqual, polrelid) rule WHERE polrelid=t AND polcmd::text IN ('*', letter) AND"
    "   EXISTS(SELECT FROM unnest(polroles) r WHERE r=0 OR pg_has_role(r, 'USAGE'))) IS NOT TRUE)"
    " FROM unnest('{store,states,rows,writers,refused,tables,table_rows,gaps,tags}'::text[]) n,"
    " to_regclass('mesh_' || n) t WHERE row_security_active(t) ORDER BY 2 DESC";

/* Refuses a store in which row-level security may hide rows. A hidden row looks like an absent one: its process would
 * start with init, and an export would lack it. */
static int postgres_check_policies(struct postgres *p, store_reason *why)
{
    PGresult *result = postgres_ask(p, postgres_secured_tables, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    int error = MESH_OK;
    p->has_policies = pq.ntuples(result) > 0;
    if (p->has_policies && postgres_is_true(result, 0, 1)) {
        store_reason problem;
        store_explain(&problem, POSTGRES_ROW_SECURITY " may hide rows of %s", pq.getvalue(result, 0, 0));
        error = postgres_explain(p, "", problem.text, why);
    }
    pq.clear(result);
    return error;
}

/* ---- The format ---- */

enum postgres_condition { POSTGRES_ABSENT, POSTGRES_OUTDATED, POSTGRES_CURRENT };

/* Finds the server's version, and which of the store's objects exist. It reads no table, so it works on servers that
 * are too old, and with any rights: some databases hide pg_proc. */
static const char postgres_objects[] = POSTGRES_PATIENT
    "SELECT current_setting('server_version_num'), current_setting('server_version'),"
    " to_regclass('mesh_store') IS NOT NULL,"
    " (SELECT count(to_regclass(t)) FROM unnest('{mesh_states,mesh_rows,mesh_writers,mesh_refused}'::text[]) t)=4 AND"
    " to_regproc('mesh_commit') IS NOT NULL AND to_regproc('mesh_commit_rows') IS NOT NULL";

/* Reads the row of mesh_store, and sets p->id. `complete` says that all tables and functions exist. */
static int postgres_read_format(struct postgres *p, bool complete, enum postgres_condition *condition,
                                store_reason *why)
{
    PGresult *result = postgres_ask(p, POSTGRES_PATIENT "SELECT format, id FROM mesh_store", why);
    if (result == NULL)
        return MESH_ESYSTEM;
    long long format = 0;
    if (pq.ntuples(result) > 0) {
        format = strtoll(pq.getvalue(result, 0, 0), NULL, 10);
        p->id = (uint64_t)strtoll(pq.getvalue(result, 0, 1), NULL, 10);
        *condition = format == POSTGRES_FORMAT && complete ? POSTGRES_CURRENT : POSTGRES_OUTDATED;
    }
    pq.clear(result);
    if (format <= POSTGRES_FORMAT)
        return MESH_OK;
    return store_explain(why,
                         "%s: the tables are from a newer version of Mesh (format %lld; this version supports %d): "
                         "use that version, or another database",
                         p->name, format, POSTGRES_FORMAT);
}

static int postgres_survey(struct postgres *p, enum postgres_condition *condition, store_reason *why)
{
    PGresult *result = postgres_ask(p, postgres_objects, why);
    *condition = POSTGRES_ABSENT;
    if (result == NULL)
        return MESH_ESYSTEM;
    int error = MESH_OK;
    if (strtol(pq.getvalue(result, 0, 0), NULL, 10) < POSTGRES_OLDEST_SERVER)
        error = store_explain(why, "%s: the server has version %.40s: use version %d or later", p->name,
                              pq.getvalue(result, 0, 1), POSTGRES_OLDEST_SERVER / 10000);
    else if (postgres_is_true(result, 0, 2))
        error = postgres_read_format(p, postgres_is_true(result, 0, 3), condition, why);
    pq.clear(result);
    return error;
}

static int postgres_create(struct postgres *p, enum postgres_condition before, store_reason *why)
{
    store_reason failure = {0};
    char state[6];
    const bool created = postgres_change_schema(p, postgres_schema_statements, state, &failure);
    enum postgres_condition after;
    const int error = postgres_survey(p, &after, why);
    if (after == POSTGRES_CURRENT) /* This can hold after a failure too, if a node with more rights was faster. */
        return MESH_OK;
    if (created)
        return error ? error : store_explain(why, "%s: the tables that were created cannot be found", p->name);
    if (before == POSTGRES_OUTDATED && strcmp(state, "42501") == 0)
        return store_explain_as(
            why, failure.cause,
            "the tables are incomplete or from an older version of Mesh, and this role cannot upgrade "
            "them: start a node once as the role that owns them (%s)",
            failure.text);
    return store_relay(why, &failure);
}

/* ---- Other stores in the database ---- */

/* The schemas of the other stores that this role can read, and whether each is on the search_path and has its own
 * function. The names come quoted. */
static const char postgres_other_stores[] = POSTGRES_PATIENT
    "SELECT (SELECT relnamespace::regnamespace FROM pg_class WHERE oid='mesh_states'::regclass), n.oid::regnamespace,"
    " nspname=ANY(current_schemas(false)),"
    " to_regproc(quote_ident(nspname) || '.mesh_commit') IS NOT NULL"
    " FROM pg_namespace n WHERE has_schema_privilege(n.oid, 'USAGE') AND n.oid IN (SELECT relnamespace FROM pg_class"
    "  WHERE relname IN ('mesh_store', 'mesh_states') AND CASE WHEN relkind IN ('r', 'p') THEN"
    "   has_table_privilege(oid, 'SELECT') AND NOT pg_table_is_visible(oid) END GROUP BY 1 HAVING count(*)=2)"
    " ORDER BY 3 DESC, 2 LIMIT 16";

enum { POSTGRES_OWN_SCHEMA, POSTGRES_OTHER_SCHEMA, POSTGRES_ON_PATH, POSTGRES_HAS_FUNCTION };

/* Judges another store that the visible one hides on the search_path. If the hidden store needed an upgrade, an earlier
 * release created the visible one instead of upgrading it. While the visible store is still empty, refusing to start
 * keeps the data in one store. */
static int postgres_check_hidden(struct postgres *p, const PGresult *stores, int row, store_reason *why)
{
    const char *own = pq.getvalue(stores, row, POSTGRES_OWN_SCHEMA);
    const char *other = pq.getvalue(stores, row, POSTGRES_OTHER_SCHEMA);
    char query[1024]; /* a name has at most 63 characters */
    snprintf(query, sizeof query,
             POSTGRES_PATIENT "SELECT EXISTS(SELECT FROM %s.mesh_states WHERE state IS NOT NULL),"
                              " EXISTS(SELECT FROM %s.mesh_store WHERE format<%d),"
                              " EXISTS(SELECT FROM mesh_states WHERE state IS NOT NULL)",
             other, other, POSTGRES_FORMAT);
    PGresult *result = postgres_ask(p, query, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    const bool has_states = postgres_is_true(result, 0, 0), own_has_states = postgres_is_true(result, 0, 2);
    const bool outdated = postgres_is_true(result, 0, 1) || !postgres_is_true(stores, row, POSTGRES_HAS_FUNCTION);
    pq.clear(result);
    if (has_states && outdated && !own_has_states)
        return store_explain(why,
                             "%s: empty mesh_* tables in schema %s hide those in schema %s, which have states: drop "
                             "the empty ones, or set the search_path to the one schema that you mean",
                             p->name, own, other);
    if (has_states)
        store_explain(&p->findings.other_store,
                      "%s: the mesh_* tables in schema %s hide those in schema %s, which have states", p->name, own,
                      other);
    return MESH_OK;
}

/* Looks for other stores in the database. One that is not on the search_path belongs to another application, unless the
 * path has changed. So it is reported only when a new store has just been created. */
static int postgres_find_other_stores(struct postgres *p, bool is_new, store_reason *why)
{
    PGresult *stores = postgres_ask(p, postgres_other_stores, why);
    int error = stores != NULL ? MESH_OK : MESH_ESYSTEM;
    for (int i = 0; error == MESH_OK && i < pq.ntuples(stores); i++)
        if (postgres_is_true(stores, i, POSTGRES_ON_PATH))
            error = postgres_check_hidden(p, stores, i, why);
        else if (is_new)
            store_explain(&p->findings.other_store, "%s: created a new, empty store in schema %s; schema %s has one",
                          p->name, pq.getvalue(stores, i, POSTGRES_OWN_SCHEMA),
                          pq.getvalue(stores, i, POSTGRES_OTHER_SCHEMA));
    pq.clear(stores);
    return error;
}

/* ---- Optional indexes ---- */

/* The name of an optional index, the query that checks it, and the script that builds it. Commits wait for the build,
 * so it is tried only if that is brief. The next node that starts tries again. */
#define POSTGRES_INDEX(name, table, max_mib, definition)                                                               \
    {                                                                                                                  \
        name,                                                                                                          \
            POSTGRES_PATIENT "SELECT indisvalid FROM pg_index JOIN pg_class c ON c.oid=indexrelid"                     \
                             " WHERE relname='" name "' AND indrelid='" table "'::regclass",                           \
            "SET LOCAL lock_timeout='1s'; DO $$ BEGIN IF pg_relation_size('" table "')>" max_mib "*1024*1024 THEN"     \
            " RAISE '" table " is over " max_mib " MiB, so commits would wait too long for the build'; END IF;"        \
            " PERFORM " POSTGRES_SCHEMA_LOCK "; CREATE INDEX IF NOT EXISTS " definition "; END $$"                     \
    }

/* Sets p->findings.indexes[which]. An index that cannot be built is no error. */
static int postgres_prepare_index(struct postgres *p, int which, bool may_create, store_reason *why)
{
    static const struct {
        const char *name, *check, *build;
    } indexes[] = {POSTGRES_INDEX("mesh_rows_others", "mesh_rows", "64", POSTGRES_OTHERS_INDEX),
                   POSTGRES_INDEX("mesh_rows_dated", "mesh_rows", "64", POSTGRES_DATED_INDEX),
                   POSTGRES_INDEX("mesh_tags_units", "mesh_tags", "32", POSTGRES_UNITS_INDEX)};
    struct postgres_index *index = &p->findings.indexes[which];
    index->name = indexes[which].name;
    PGresult *result = postgres_ask(p, indexes[which].check, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    const bool exists = pq.ntuples(result) > 0;
    index->is_valid = exists && postgres_is_true(result, 0, 0);
    if (exists && !index->is_valid)
        store_explain(&index->why_not, "%s: the index is invalid: unless it is being built, drop it", p->name);
    pq.clear(result);
    if (exists || !may_create)
        return MESH_OK;
    const uint64_t began_ns = clock_now_ns();
    index->is_valid = postgres_change_schema(p, indexes[which].build, NULL, &index->why_not);
    index->build_ms = index->is_valid ? (clock_now_ns() - began_ns) / 1000000 + 1 : 0;
    return MESH_OK;
}

/* ---- Additions for tables and tags ----
 *
 * A node that cannot add or use them still starts, because an upgrade must not stop the modules that have no tables.
 * That holds until the store is closed: its loads have omitted generations, so it could not tell an empty table from
 * one that another node has filled since. */

enum {
    POSTGRES_ADD_ATTEMPTS = 3,
    POSTGRES_ADD_PAUSE_NS = 500000000, /* a pause for the commits that have queued behind an attempt */
};

/* Whether the necessary additions exist, whether this role can read them, whether it can also write them, and whether
 * it can call mesh_load_parts. */
static const char postgres_additions[] = POSTGRES_PATIENT
    "WITH t AS (SELECT to_regclass(n) AS o FROM unnest('{mesh_tables,mesh_table_rows,mesh_gaps,mesh_tags}'::text[]) n),"
    " f AS (SELECT to_regproc(n) AS o FROM unnest('{mesh_delete_rows,mesh_delete_ranges,mesh_commit_tables,mesh_sweep,"
    "mesh_read_tables,mesh_count_table,mesh_find_tagged}'::text[]) n)"
    " SELECT " POSTGRES_HAS_TABLES " AND NOT EXISTS(SELECT FROM t, f WHERE t.o IS NULL OR f.o IS NULL)"
    "  AND (SELECT count(*) FROM pg_trigger WHERE tgrelid='mesh_states'::regclass"
    "   AND tgname IN ('mesh_forgotten', 'mesh_deleted'))=2,"
    " (SELECT bool_and(has_table_privilege(o, 'SELECT')) FROM t)"
    "  AND (SELECT bool_and(has_function_privilege(o, 'EXECUTE')) FROM f),"
    " (SELECT bool_and(has_table_privilege(o, w)) FROM t, unnest('{INSERT,UPDATE,DELETE}'::text[]) w),"
    " has_function_privilege(to_regproc('mesh_load_parts'), 'EXECUTE')";

/* Whether a failure is the server's or the connection's, so that the next start may succeed. */
static bool postgres_is_transient(const struct postgres *p, const char state[6])
{
    static const char *const classes[] = {"08", "40", "53", "57", "58", NULL};
    return p->conn->lost || state[0] == '\0' || postgres_state_is_among(state, classes);
}

/* Sets p->tables.can_read and can_write, and *exist. */
static int postgres_survey_additions(struct postgres *p, bool *exist, store_reason *why)
{
    char state[6];
    store_reason failure = {0};
    PGresult *result = postgres_run_script(p, p->conn, postgres_additions, state, &failure);
    *exist = result != NULL && postgres_is_true(result, 0, 0);
    p->tables.can_read = *exist && postgres_is_true(result, 0, 1);
    p->tables.can_write = p->tables.can_read && postgres_is_true(result, 0, 2);
    p->tables.has_load_function = p->tables.can_read && postgres_is_true(result, 0, 3);
    const bool failed = result == NULL && postgres_is_transient(p, state);
    pq.clear(result);
    return failed ? store_relay(why, &failure) : MESH_OK;
}

/* Makes one attempt to add the schema for tables and tags, which may fail because another node was faster. Sets state
 * and *failure if it fails. */
static int postgres_add_additions(struct postgres *p, bool *exist, char state[6], store_reason *failure,
                                  store_reason *why)
{
    if (!postgres_change_schema(p, postgres_tables_statements, state, failure) && postgres_is_transient(p, state))
        return store_relay(why, failure);
    return postgres_survey_additions(p, exist, why);
}

static void postgres_explain_additions(struct postgres *p, bool exist, const char state[6], const store_reason *failure)
{
    store_reason *why = &p->tables.why_not;
    if (exist)
        store_explain(why,
                      "%s: this role cannot use tables and tags: grant it all privileges on the mesh_* tables and "
                      "functions, and restart the node",
                      p->name);
    else if (strcmp(state, "55P03") == 0)
        store_explain(why,
                      "%s: the schema for tables and tags was not added, because mesh_states stayed locked: restart "
                      "the node after the VACUUM or transaction that holds the lock",
                      p->name);
    else
        store_explain_as(
            why, failure->cause,
            "the database lacks the schema for tables and tags: start a node once as the role that owns the "
            "mesh_* tables, and then restart the others (%s)",
            failure->text[0] != '\0' ? failure->text : p->name);
}

/* Whether mesh_commit_tables is that of release 0.3, which can read a whole table to delete a row; and whether this
 * role may replace it, and add others. */
static const char postgres_has_old_function[] =
    POSTGRES_PATIENT "SELECT strpos(pg_get_functiondef(oid), 'm.row=ANY(ARRAY[b.row])')>0,"
                     " pg_has_role(proowner, 'USAGE') AND has_schema_privilege(pronamespace, 'CREATE')"
                     " FROM pg_proc WHERE oid=to_regproc('mesh_commit_tables')";

/* Replaces an old mesh_commit_tables, and adds mesh_load_parts. The old function gives the same results, and without
 * mesh_load_parts each batch of loads is planned anew. So a role that cannot renew them only warns. No table is
 * locked. */
static int postgres_renew_functions(struct postgres *p, store_reason *why)
{
    char state[6];
    store_reason failure = {0};
    PGresult *result = postgres_run_script(p, p->conn, postgres_has_old_function, state, &failure);
    const bool failed = result == NULL && postgres_is_transient(p, state);
    const bool is_old = result != NULL && postgres_is_true(result, 0, 0);
    const bool may_renew = result == NULL || postgres_is_true(result, 0, 1); /* If pg_proc is hidden, try anyway. */
    pq.clear(result);
    if (failed)
        return store_relay(why, &failure);
    if (!is_old && p->tables.has_load_function)
        return MESH_OK;
    store_reason *why_not = is_old ? &p->findings.old_function : &p->findings.no_load_function;
    if (may_renew)
        return postgres_add_additions(p, &(bool){false}, state, why_not, why);
    store_explain(why_not, "%s: permission denied: start a node once as the role that owns the mesh_* functions",
                  p->name);
    return MESH_OK;
}

/* Sets p->tables, after adding the schema if it is missing and may_create is set. A role that cannot add or use the
 * schema is no error. */
static int postgres_prepare_additions(struct postgres *p, bool may_create, store_reason *why)
{
    char state[6] = "";
    store_reason failure = {0};
    bool exist, tries = may_create;
    int error = postgres_survey_additions(p, &exist, why);
    for (int attempt = 0; error == MESH_OK && !exist && tries; attempt++) {
        if (attempt > 0)
            os_sleep_ns(POSTGRES_ADD_PAUSE_NS);
        error = postgres_add_additions(p, &exist, state, &failure, why);
        tries = strcmp(state, "55P03") == 0 && attempt + 1 < POSTGRES_ADD_ATTEMPTS;
    }
    if (error == MESH_OK && may_create && p->tables.can_write)
        error = postgres_renew_functions(p, why);
    p->tables.is_wanted = may_create;
    if (!p->tables.can_write)
        postgres_explain_additions(p, exist, state, &failure);
    return error;
}

/* ---- Opening ---- */

int postgres_prepare_tables(struct postgres *p, bool may_create, store_reason *why)
{
    enum postgres_condition condition;
    int error = postgres_survey(p, &condition, why);
    if (error == MESH_OK)
        error = postgres_check_policies(p, why);
    if (error == MESH_OK && condition != POSTGRES_CURRENT && !may_create)
        return store_refuse(why,
                            condition == POSTGRES_ABSENT
                                ? "%s is not a store: it has no tables of Mesh on the search_path"
                                : "%s: the tables are from an older version of Mesh: start a node once to upgrade them",
                            p->name);
    if (error == MESH_OK && condition != POSTGRES_CURRENT)
        error = postgres_create(p, condition, why);
    if (error == MESH_OK)
        error = postgres_find_other_stores(p, condition == POSTGRES_ABSENT, why);
    if (error == MESH_OK && may_create)
        error = postgres_prepare_index(p, POSTGRES_INDEX_OTHERS, true, why);
    if (error == MESH_OK && may_create)
        error = postgres_prepare_index(p, POSTGRES_INDEX_DATED, true, why);
    if (error == MESH_OK)
        error = postgres_prepare_additions(p, may_create, why);
    if (error == MESH_OK && p->tables.can_read)
        error = postgres_prepare_index(p, POSTGRES_INDEX_UNITS, may_create, why);
    return error;
}

void postgres_log_findings(struct postgres *p)
{
    struct postgres_findings *f = &p->findings;
    if (atomic_load_explicit(&f->logged, memory_order_relaxed))
        return;
    struct store *store = atomic_load_explicit(&p->store, memory_order_acquire);
    struct logger *logger = store != NULL ? store_log_begin(store) : NULL;
    if (logger == NULL)
        return;
    const bool first = !atomic_exchange_explicit(&f->logged, true, memory_order_relaxed);
    if (first && f->other_store.text[0] != '\0')
        log_write(logger, MESH_LOG_WARN, "database has another store; check the search_path",
                  log_bytes("why", mesh_str(f->other_store.text)));
    if (first && f->indexes[POSTGRES_INDEX_OTHERS].why_not.text[0] != '\0')
        log_write(logger, MESH_LOG_WARN, "store lacks an index; processes with many keys start slowly",
                  log_bytes("why", mesh_str(f->indexes[POSTGRES_INDEX_OTHERS].why_not.text)),
                  log_bytes("remedy", mesh_str("CREATE INDEX CONCURRENTLY " POSTGRES_OTHERS_INDEX)));
    if (first && f->indexes[POSTGRES_INDEX_DATED].why_not.text[0] != '\0')
        log_write(logger, MESH_LOG_WARN, "store lacks an index; arriving shards scan the store",
                  log_bytes("why", mesh_str(f->indexes[POSTGRES_INDEX_DATED].why_not.text)),
                  log_bytes("remedy", mesh_str("CREATE INDEX CONCURRENTLY " POSTGRES_DATED_INDEX)));
    if (first && f->indexes[POSTGRES_INDEX_UNITS].why_not.text[0] != '\0')
        log_write(logger, MESH_LOG_WARN, "store lacks an index; queries of tags with times are slow",
                  log_bytes("why", mesh_str(f->indexes[POSTGRES_INDEX_UNITS].why_not.text)),
                  log_bytes("remedy", mesh_str("CREATE INDEX CONCURRENTLY " POSTGRES_UNITS_INDEX)));
    if (first && f->old_function.text[0] != '\0')
        log_write(logger, MESH_LOG_WARN, "store has an outdated function; deleting rows of large tables is slow",
                  log_bytes("why", mesh_str(f->old_function.text)));
    if (first && f->no_load_function.text[0] != '\0')
        log_write(logger, MESH_LOG_WARN, "store lacks a function; loads are slower",
                  log_bytes("why", mesh_str(f->no_load_function.text)));
    if (first && p->tables.is_wanted && !p->tables.can_write)
        log_write(logger, MESH_LOG_WARN, "store cannot hold tables or tags",
                  log_bytes("why", mesh_str(p->tables.why_not.text)));
    for (const struct postgres_index *i = f->indexes; first && i < f->indexes + POSTGRES_INDEXES; i++)
        if (i->build_ms != 0)
            log_write(logger, MESH_LOG_INFO, "store index built; commits waited meanwhile",
                      log_bytes("index", mesh_str(i->name)), log_number("after_ms", (int64_t)i->build_ms));
    store_log_end(store);
}
