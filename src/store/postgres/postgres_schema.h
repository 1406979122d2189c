/* The parts of the PostgreSQL store's schema that C shares with the files in sql/. schema.sql describes the format. */
#ifndef STORE_POSTGRES_POSTGRES_SCHEMA_H
#define STORE_POSTGRES_POSTGRES_SCHEMA_H

#include "store/postgres/postgres.h"

enum { POSTGRES_FORMAT = 2 };
_Static_assert(POSTGRES_FORMAT == 2, "sql/schema.sql upgrades to this format");

/* The advisory lock that every release takes before it changes the schema. */
#define POSTGRES_SCHEMA_LOCK "pg_advisory_xact_lock(7810775)"

/* The index that lets a load skip the marks and keys of a process. Stores of format 2 may lack it, which only makes
 * such loads slow. */
#define POSTGRES_OTHERS_INDEX "mesh_rows_others ON mesh_rows(key) WHERE " POSTGRES_OTHER_PARTS

/* The index that lets store_list_dated_posts skip all other rows. It is normally empty, and a store may lack it too. */
#define POSTGRES_DATED_INDEX "mesh_rows_dated ON mesh_rows(key) WHERE " POSTGRES_DATED_POSTS

/* The index that lets a query find the units of a tag's times (base/term/key_order.h) without reading all values,
 * whichever release wrote them. It covers the values with a tuple that begins with a number, ordered by their hex
 * digits from the first unit to the last. The pattern with fractions is ten times slower, so only values that may have
 * one get it. */
#define POSTGRES_UNITS_INDEX                                                                                           \
    "mesh_tags_units ON mesh_tags(scope, (" POSTGRES_UNITS "), value) WHERE " POSTGRES_MAY_BE_TIME
#define POSTGRES_MAY_BE_TIME "position(decode('0502', 'hex') IN value)+position(decode('0503', 'hex') IN value)>0"
#define POSTGRES_UNITS                                                                                                 \
    "coalesce(left(substring(encode(value, 'hex')||'00', replace('(?:U)0000(?:.*(?:U)0000)?', 'U', "                   \
    "'04(?:[67].){3,}'||"                                                                                              \
    "CASE WHEN encode(value, 'hex')~'050[23].+05028...+028' THEN"                                                      \
    " '|05(?:028(?:1..|2.{4}|3.{6}|4.{8}|5.{10}|6.{12}|7.{14}|8.{16})){2}' ELSE '' END)), 48), '-')::bytea"

/* The first $2 rows of `source`. Keys beyond $3 bytes have no value. The subquery hides the limit's size. */
#define POSTGRES_SOME_ROWS(source)                                                                                     \
    "(SELECT part, name, CASE WHEN part<>4 OR sum(CASE part WHEN 4 THEN length(value) ELSE 0 END)"                     \
    "  OVER (ROWS UNBOUNDED PRECEDING)<=$3 THEN value END AS value, due"                                               \
    " FROM (SELECT * FROM " source " LIMIT (SELECT $2)) f)"

/* Loads the processes whose keys are in $1. The lateral joins force a lookup by key, regardless of the planner's size
 * estimates. It is also the body of mesh_load_parts, which needs a new name if it changes. */
#define POSTGRES_LOAD(generation)                                                                                      \
    "SELECT k.n, s.count, s.life, 0::int8, ''::bytea, s.state, s.note, " generation                                    \
    " FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n)"                                                              \
    " CROSS JOIN LATERAL (SELECT * FROM mesh_states WHERE key=k.key LIMIT 1) s"                                        \
    " UNION ALL SELECT k.n, 0, 0, r.*, NULL FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n)"                        \
    " CROSS JOIN LATERAL " POSTGRES_PARTS " r ORDER BY 1"

/* The rows of a part. The order keeps the planner on the index mesh_rows_process, so that a limit ends the scan. */
#define POSTGRES_OF_PART(part, due)                                                                                    \
    "(SELECT * FROM mesh_rows WHERE key=k.key AND " due " ORDER BY due" POSTGRES_IN_INDEX_ORDER ") p WHERE part=" part

#define POSTGRES_SOME_KEYS POSTGRES_SOME_ROWS(POSTGRES_OF_PART("4", "due>0"))
#define POSTGRES_SOME_MARKS POSTGRES_OF_PART("2", "due<1") " AND name<>'' LIMIT (SELECT $4)"

/* The rows of the other parts. The condition uses BETWEEN because, with an equality, the planner would scan the whole
 * table if a few processes own most rows. */
#define POSTGRES_SOME_OTHERS                                                                                           \
    "mesh_rows WHERE key BETWEEN k.key AND k.key AND " POSTGRES_OTHER_PARTS " ORDER BY key LIMIT (SELECT $5)"

/* The rows that a load reads of the process k.key: some keys, $4 marks of senders, $5 rows of other parts by the index
 * mesh_rows_others, and the mark with an empty name, whose key is in $6. */
#define POSTGRES_PARTS                                                                                                 \
    "(" POSTGRES_SOME_KEYS " UNION ALL (SELECT part, name, value, due FROM " POSTGRES_SOME_MARKS ")"                   \
    " UNION ALL (SELECT part, name, value, due FROM " POSTGRES_SOME_OTHERS ")"                                         \
    " UNION ALL (SELECT part, name, value, due FROM mesh_rows WHERE row=($6::bytea[])[k.n] LIMIT 1))"

#define POSTGRES_GENERATION "(SELECT generation FROM mesh_tables WHERE key=s.key AND name='')"

/* The statements that create or upgrade a store, and those that add tables and tags, from the files in sql/. Each is
 * one transaction, to be sent in one message, so that the server never holds locks while waiting for a node that has
 * lost power. It has no BEGIN: a failure would then leave it open, and a pooler of statements would close the
 * connection. */
extern const char postgres_schema_statements[], postgres_tables_statements[];

/* Sets the timeouts of a script. The role's own are meant for commits, and would end the wait for another node's
 * upgrade. */
#define POSTGRES_PATIENT "SET LOCAL lock_timeout='10s'; SET LOCAL statement_timeout='20s';"

/* Reads a boolean from the result of a script. */
static inline bool postgres_is_true(const PGresult *result, int row, int column)
{
    return pq.getvalue(result, row, column)[0] == 't';
}

#endif
