/* Internal state of the PostgreSQL store, shared by the postgres_*.c sources. postgres.c describes the design. */
#ifndef STORE_POSTGRES_POSTGRES_H
#define STORE_POSTGRES_POSTGRES_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "store/engine.h"
#include "store/postgres/params.h"
#include "store/postgres/postgres_connection.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_primary.h"
#include "store/postgres/postgres_probe.h"
#include "store/postgres/pq.h"
#include "store/store.h"

enum { POSTGRES_KEY_BYTES = 32, POSTGRES_WRITER_KEYS = 4096 /* a power of two */ };

/* The fencing state of a sequence of commits (see postgres_fence.c). Only the store thread changes it. */
struct postgres_writer {
    /* The first of the writer's keys in mesh_writers: a random multiple of POSTGRES_WRITER_KEYS. It is constant. */
    uint64_t number;
    uint64_t key;   /* the current key of the writer's row; valid while it has a fence */
    uint32_t uses;  /* the number of batches since the writer last tried to move that row */
    uint64_t fence; /* the fence, stored in the column "session"; 0 if it has to be raised */
    /* The number of the last confirmed batch. The monitor reads it, relaxed: any earlier value was confirmed too. */
    _Atomic uint64_t batch;
    bool in_doubt;    /* batch + 1 was sent, and may have been committed */
    bool done;        /* the writer's current batch has its outcomes */
    uint32_t settled; /* the saves of its share of the current commit that earlier batches have settled */
    uint32_t limit;   /* the most saves in one batch, until the commit ends */
    uint32_t cuts;    /* how often the current batch was cut short while it had only one save */
};

enum { POSTGRES_INDEX_OTHERS, POSTGRES_INDEX_DATED, POSTGRES_INDEX_UNITS, POSTGRES_INDEXES };

/* Warnings from opening the store, kept until a node attaches its logger. */
struct postgres_findings {
    /* A warning about another store in the database; like the other reasons, "" if there is none. */
    store_reason other_store;
    store_reason old_function;     /* why an earlier release's mesh_commit_tables remains */
    store_reason no_load_function; /* why mesh_load_parts was not added, unless that is the same reason */
    struct postgres_index {
        const char *name;
        bool is_valid;
        store_reason why_not;
        uint64_t build_ms; /* how long this open took to build the index; 0 if it did not */
    } indexes[POSTGRES_INDEXES];
    _Atomic bool logged; /* the warnings were logged; relaxed, since the other fields are constant after open */
};

/* How far this role can use tables and tags (postgres_tables.h). Constant after open. */
struct postgres_table_access {
    bool is_wanted; /* the store was opened to be written, and created if necessary */
    bool can_read, can_write;
    bool has_load_function; /* the role can call mesh_load_parts, which a store of 0.4 lacks; implies can_read */
    store_reason why_not;   /* the reason if can_write is not set */
};

struct postgres_sweeper {
    struct threads thread;
    pthread_cond_t stopped; /* signaled when `stopping` is set; used with the store's lock */
    bool is_started;
    _Atomic bool stopping; /* set under the lock, and polled without it. Relaxed: it orders no other data */
};

struct postgres {
    /* The front end, for its hooks; NULL during open. Set with release, for the monitor. */
    struct store *_Atomic store;
    char *where;
    char name[200];    /* server and database, for messages */
    uint64_t id;       /* random number that identifies the database */
    store_reason risk; /* why acknowledged saves can be lost, or "" */
    bool has_policies; /* row-level security applied at open, with policies that admit every row */

    struct postgres_times times;
    struct postgres_findings findings;
    struct postgres_table_access tables;
    struct postgres_sweeper sweeper;

    /* Used by open and close, and in between by the store thread only. */
    struct postgres_conn *conn; /* the connection for commits; NULL if disconnected */
    struct postgres_writer writers[POSTGRES_WRITERS];
    bool replicated;        /* commits wait for a synchronous standby, according to the last response */
    bool was_cancelled;     /* a statement of the current commit was cancelled, as by a statement_timeout */
    store_reason cut;       /* why attempts of the current commit were cut short */
    store_reason refusal;   /* the current commit's permanent error; otherwise its cause is STORE_CAUSE_OTHER */
    store_reason last_risk; /* like risk, as of the last reconnect */

    /* When the default deadline of a wait last passed, and how often it is doubled. Relaxed: they order nothing. */
    _Atomic uint64_t expired_ms;
    _Atomic unsigned doublings;

    /* Loads avoid mesh_load_parts until this time, because it has vanished. Relaxed: it orders nothing. */
    _Atomic uint64_t load_function_ms;

    pthread_mutex_t lock; /* guards the fields below; a leaf lock */
    struct postgres_primary primary;
    struct postgres_pool pool;
};

/* Validates the address, and sets p->name without the password. May return MESH_EINVAL or MESH_ESYSTEM. */
int postgres_read_address(struct postgres *p, store_reason *why);

/* Returns the address in the form that libpq takes. The caller frees it. */
char *postgres_copy_address(const char *where);

/* Formats a server or libpq message on one line, with a remedy if one is known. state is the SQLSTATE or "". An empty
 * message means that the connection broke. Returns MESH_ESYSTEM. */
int postgres_explain(const struct postgres *p, const char *state, const char *message, store_reason *why);

/* Whether a SQLSTATE is in a list of states and classes that ends with NULL. */
bool postgres_state_is_among(const char *state, const char *const *states);

/* Whether the SQLSTATE says nothing: poolers report their own failures as a protocol, system or internal error. */
bool postgres_lacks_state(const char *state);

/* Whether a failure, given as for postgres_explain, may end without a change to the node's settings or privileges. */
bool postgres_is_away(const char *state, const char *message);

/* Whether a statement has failed because the server is away or full, and not because it refuses that statement. */
static inline bool postgres_is_outage(const store_reason *why)
{
    return why->cause == STORE_CAUSE_AWAY || why->cause == STORE_CAUSE_SPACE;
}

#define POSTGRES_LOCK_TIMEOUT "55P03"
#define POSTGRES_ROW_SECURITY "row-level security"
#define POSTGRES_OTHER_STORE "has another store than the one that this node opened"
#define POSTGRES_SILENT "did not respond within connect_timeout"

/* An expression that is 'off', and fails in a read-only transaction with a state that postgres_is_read_only accepts. */
#define POSTGRES_REQUIRE_WRITABLE "set_config('transaction_read_only', 'off', true)"

static inline bool postgres_is_read_only(const char state[6])
{
    return strcmp(state, "25006") == 0 || strcmp(state, "25001") == 0;
}

/* Sets *risk to the server's settings that can lose acknowledged saves, or to "". Uses p->conn. */
int postgres_find_risk(struct postgres *p, store_reason *risk, store_reason *why);

/* Like postgres_find_risk, after a reconnect. Logs the risk if it has changed. */
int postgres_review_risk(struct postgres *p, store_reason *why);

/* Creates or upgrades the schema if necessary. If that is necessary and may_create is not set, returns MESH_EINVAL. */
int postgres_prepare_tables(struct postgres *p, bool may_create, store_reason *why);

/* Logs the findings of postgres_prepare_tables, the first time that there is a logger. Thread-safe. */
void postgres_log_findings(struct postgres *p);

static inline bool postgres_is_version_check(const struct store_save *save)
{
    return save->row_count == 0 && store_version_same(save->expected, save->version);
}

/* These read a field of a result. For an SQL NULL, postgres_bytes returns bytes whose data is NULL. */
mesh_bytes postgres_bytes(const PGresult *result, int row, int column);
uint64_t postgres_number(const PGresult *result, int row, int column);

/* These compute the SHA-256 keys of a process and of a row. The names themselves may be too long for an index. */
void postgres_key(const struct store_id *of, uint8_t key[POSTGRES_KEY_BYTES]);
void postgres_row_key(const uint8_t process[POSTGRES_KEY_BYTES], const struct store_row *row,
                      uint8_t key[POSTGRES_KEY_BYTES]);
/* Appends the process's key to an array parameter. */
void postgres_add_process(struct params *params, const struct store_id *of);

/* Returns a 63-bit hash of a capability, for the column `home`. */
uint64_t postgres_home(mesh_bytes capability);

/* The prefix of an id that the index mesh_states_names contains. */
#define POSTGRES_ID_PREFIX "substr(id, 1, 1000)"
enum { POSTGRES_ID_PREFIX_BYTES = 1000 };

/* Selects the rows of the process whose key is the first element of $1. */
#define POSTGRES_OF "key=($1::bytea[])[1]"

/* Selects the rows of the index mesh_rows_dated. It avoids "due>1", which could lead the planner to an index that
 * includes idempotency keys if this one is absent. */
#define POSTGRES_DATED_POSTS "part=1 AND due<>0 AND due<>1"

/* The rows that the index mesh_rows_others contains: all but marks and keys. */
#define POSTGRES_OTHER_PARTS "part<>2 AND part<>4"

/* Selects the rows of the capability $1 that are due from $2 to $3. The subqueries hide the values from the planner: by
 * statistics of an hour ago, rows that have since been deleted are due, and it would read the whole table. */
#define POSTGRES_DUE_RANGE "home=(SELECT $1) AND due>0 AND due BETWEEN (SELECT $2) AND (SELECT $3)"

/* Follows an ORDER BY, and limits nothing. The planner expects a tenth of the rows to be needed, so it reads an index
 * in order, and it moves no outer condition into the query. */
#define POSTGRES_IN_INDEX_ORDER " LIMIT (SELECT NULL::int8)"

/* These implement the operations of struct store_engine. */
int postgres_commit(void *context, struct store_save *batch, bool retry, store_reason *why);
int postgres_read(void *context, struct store_read *const *reads, uint32_t *count, store_reason *why);
int postgres_list_expired(void *context, const struct store_expired_query *query, store_row_fn row, void *row_context,
                          store_reason *why);
int postgres_measure_keys(void *context, const struct store_id *of, uint32_t limit, struct store_size *size,
                          store_reason *why);
int postgres_digest_keys(void *context, const struct store_id *of, uint32_t limit, store_digest_fn digest,
                         void *digest_context, store_reason *why);
int postgres_list_capabilities(void *context, store_name_fn name, void *name_context, store_reason *why);
int postgres_list_due(void *context, const struct store_due_query *query, store_due_fn due, void *due_context,
                      store_reason *why);
int postgres_list_ids(void *context, const struct store_ids_query *query, store_id_fn id, void *id_context,
                      store_reason *why);
int postgres_list_rows(void *context, const struct store_range *range, struct store_page *page, store_reason *why);
int postgres_find_lock_wait(void *context, bool *found, store_reason *why);

#endif
