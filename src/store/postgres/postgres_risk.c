/* Warnings about PostgreSQL settings that can lose acknowledged saves: fsync off, or a standby that may be promoted
 * although commits do not wait for it. synchronous_commit does not matter, because every commit turns it on. They are
 * checked on open, and by the store thread after a reconnect. */
#include <stdio.h>
#include <string.h>

#include "base/util/log/log.h"
#include "store/postgres/postgres.h"

/* Counts the standbys for which commits do not wait. A role without pg_read_all_stats sees no state, so a standby is
 * then judged by its name. A "potential" standby is asynchronous until it replaces a synchronous one. */
#define POSTGRES_ASYNCHRONOUS                                                                                          \
    "SELECT count(*) FROM pg_stat_replication r WHERE coalesce(state, 'streaming')='streaming'"                        \
    " AND (names='' OR coalesce(sync_state IN ('async', 'potential'), strpos(names, '*')=0"                            \
    "  AND lower(application_name)<>ALL(regexp_split_to_array(names, '[[:space:],()]+'))"                              \
    "  AND strpos(names, '\"' || lower(application_name) || '\"')=0))"
#define POSTGRES_RISK(standbys)                                                                                        \
    "SELECT (current_setting('fsync')='off')::int::int8, (names<>'')::int::int8, (" standbys ")"                       \
    " FROM lower(current_setting('synchronous_standby_names')) names"

/* Each query needs one view less than the one before it. */
static const char *const postgres_risk_queries[] = {
    POSTGRES_RISK(
        POSTGRES_ASYNCHRONOUS
        " AND NOT EXISTS(SELECT FROM pg_replication_slots s WHERE s.active_pid=r.pid AND slot_type='logical')"),
    POSTGRES_RISK(POSTGRES_ASYNCHRONOUS),
    POSTGRES_RISK("NULL::int8"),
};

/* Managed services revoke, drop or replace views, so any error but an outage leads to the next query. */
static PGresult *postgres_ask_risk(struct postgres *p, store_reason *why)
{
    store_reason failure = {0};
    for (size_t i = 0; i < sizeof postgres_risk_queries / sizeof *postgres_risk_queries; i++) {
        PGresult *result = postgres_run(p, p->conn, postgres_risk_queries[i], NULL, NULL, &failure);
        if (result != NULL)
            return result;
        if (p->conn->lost || postgres_is_outage(&failure))
            break;
    }
    *why = failure;
    return NULL;
}

int postgres_find_risk(struct postgres *p, store_reason *risk, store_reason *why)
{
    PGresult *result = postgres_ask_risk(p, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    const bool unsynced = postgres_number(result, 0, 0) != 0, replicated = postgres_number(result, 0, 1) != 0;
    const bool is_hidden = pq.getisnull(result, 0, 2) != 0;
    const unsigned long long standbys = is_hidden ? 0 : postgres_number(result, 0, 2);
    pq.clear(result);
    char text[256] = "";
    if (is_hidden)
        snprintf(text, sizeof text,
                 "pg_stat_replication is hidden, so it is unknown whether saves wait for the standbys: check that a "
                 "failover of this server keeps all commits");
    else if (standbys > 0 && replicated)
        snprintf(text, sizeof text,
                 "saves do not wait for some standbys (%llu asynchronous), so a failover to one of those can lose the "
                 "latest saves: promote only a synchronous standby",
                 standbys);
    else if (standbys > 0)
        snprintf(text, sizeof text,
                 "saves do not wait for standbys (%llu connected), so a failover can lose the latest saves: set "
                 "synchronous_standby_names",
                 standbys);
    *risk = (store_reason){0};
    if (unsynced || text[0] != '\0')
        store_explain(risk, "%s: %s%s%s", p->name,
                      unsynced ? "fsync is off, so a power cut can corrupt the database: turn it on" : "",
                      unsynced && text[0] != '\0' ? "; and " : "", text);
    return MESH_OK;
}

int postgres_review_risk(struct postgres *p, store_reason *why)
{
    store_reason risk;
    if (postgres_find_risk(p, &risk, why) != MESH_OK)
        return MESH_ESYSTEM;
    const bool is_news = risk.text[0] != '\0' && strcmp(risk.text, p->last_risk.text) != 0;
    p->last_risk = risk;
    if (is_news)
        store_log(p->store, MESH_LOG_WARN, "store may lose acknowledged commits",
                  log_bytes("why", mesh_str(risk.text)));
    return MESH_OK;
}
