/* Opening a PostgreSQL store: finds the additions for tables and tags, or adds them. Runs on the thread that opens the
 * store.
 *
 * A node that cannot add or use them still starts, because an upgrade must not stop the modules that have no tables.
 * That holds until the store is closed: its loads have omitted generations, so it could not tell an empty table from
 * one that another node has filled since. */
#include <string.h>

#include "base/util/os/os_clock.h"
#include "store/postgres/postgres_schema.h"
#include "store/postgres/postgres_tables.h"

enum {
    POSTGRES_ADD_ATTEMPTS = 3,
    POSTGRES_ADD_PAUSE_NS = 500000000, /* for the commits that have queued behind an attempt */
};

/* Whether the necessary additions exist, whether this role can read them, whether it can also write them, and whether
 * it can call mesh_load_parts. */
static const char postgres_additions[] = POSTGRES_PATIENT
    "WITH t AS (SELECT to_regclass(n) AS o FROM unnest('{mesh_tables,mesh_table_rows,mesh_gaps,mesh_tags}'::text[]) n),"
    " f AS (SELECT to_regproc(n) AS o FROM unnest('{mesh_delete_rows,mesh_delete_ranges,mesh_commit_tables,mesh_sweep,"
    "mesh_load,mesh_read_tables,mesh_count_table,mesh_find_tagged}'::text[]) n)"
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
    return failed ? store_explain_as(why, failure.cause, "%s", failure.text) : MESH_OK;
}

/* Makes one attempt, which may fail because another node was faster. Sets state and *failure if it fails. */
static int postgres_add_additions(struct postgres *p, bool *exist, char state[6], store_reason *failure,
                                  store_reason *why)
{
    PGresult *result = postgres_change_schema(p, p->conn, postgres_tables_statements, state, failure);
    const bool is_transient = result == NULL && postgres_is_transient(p, state);
    pq.clear(result);
    return is_transient ? store_explain_as(why, failure->cause, "%s", failure->text)
                        : postgres_survey_additions(p, exist, why);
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

/* The old function gives the same results, and without mesh_load_parts each batch of loads is planned anew. So a role
 * that cannot renew them only warns. No table is locked. */
static int postgres_renew_functions(struct postgres *p, store_reason *why)
{
    char state[6];
    store_reason failure = {0};
    PGresult *result = postgres_run_script(p, p->conn, postgres_has_old_function, state, &failure);
    const bool failed = result == NULL && postgres_is_transient(p, state);
    const bool is_old = result != NULL && postgres_is_true(result, 0, 0);
    const bool may_renew = result == NULL || postgres_is_true(result, 0, 1); /* with pg_proc hidden, it tries */
    pq.clear(result);
    if (failed)
        return store_explain_as(why, failure.cause, "%s", failure.text);
    if (!is_old && p->tables.has_load_function)
        return MESH_OK;
    store_reason *why_not = is_old ? &p->findings.old_function : &p->findings.no_load_function;
    if (may_renew)
        return postgres_add_additions(p, &(bool){false}, state, why_not, why);
    store_explain(why_not, "%s: permission denied: start a node once as the role that owns the mesh_* functions",
                  p->name);
    return MESH_OK;
}

int postgres_prepare_additions(struct postgres *p, bool may_create, store_reason *why)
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
