/* Finds out whether commits wait for a lock on the server. It runs on the caller's thread.
 *
 * The commits of all nodes count, because a pooler hides which backend runs this node's. */
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_pool.h"

static const char postgres_lock_waits_sql[] =
    "SELECT FROM pg_stat_activity WHERE datname=current_database() AND wait_event_type='Lock'"
    " AND query ~ 'mesh_commit|mesh_writers' LIMIT 1";

int postgres_find_lock_wait(void *context, bool *found, store_reason *why)
{
    PGresult *result = postgres_query(context, postgres_lock_waits_sql, NULL, NULL, why);
    *found = result != NULL && pq.ntuples(result) > 0;
    return postgres_end_query(result);
}
