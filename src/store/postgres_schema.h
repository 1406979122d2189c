/* The statements that define a PostgreSQL store, for postgres_start.c. postgres_schema.c describes the format. */
#ifndef STORE_POSTGRES_SCHEMA_H
#define STORE_POSTGRES_SCHEMA_H

#include "store/postgres.h"

enum { POSTGRES_FORMAT = 2 };

/* Taken by every release before it changes the schema. */
#define POSTGRES_SCHEMA_LOCK "pg_advisory_xact_lock(7810775)"

/* Lets a load skip the marks and keys of a process. Tables of format 2 may lack it, which only makes such loads slow.
 */
#define POSTGRES_OTHERS_INDEX "mesh_rows_others ON mesh_rows(key) WHERE " POSTGRES_OTHER_PARTS

/* Returns the statements that create or upgrade a store, which the caller frees. They are one transaction, to be sent
 * in one message, so that the server never holds locks while waiting for a node that has lost power. */
char *postgres_schema_statements(void);

/* Returns such a transaction, under the schema's lock, of the statements in a list that ends with NULL. */
char *postgres_schema_transaction(const char *const *parts);

/* The role's timeouts are meant for commits, and would end the wait for another node's upgrade. */
#define POSTGRES_PATIENT "SET LOCAL lock_timeout='10s'; SET LOCAL statement_timeout='20s';"

/* Reads a boolean from the result of a script. */
static inline bool postgres_is_true(const PGresult *result, int row, int column)
{
    return pq.getvalue(result, row, column)[0] == 't';
}

#endif
