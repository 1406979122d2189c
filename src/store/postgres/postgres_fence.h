/* Fences of the PostgreSQL store's writers, and the confirmation of their commits. Used by the store thread, unless
 * noted. */
#ifndef STORE_POSTGRES_POSTGRES_FENCE_H
#define STORE_POSTGRES_POSTGRES_FENCE_H

#include "store/postgres/postgres.h"

/* The saves that one writer commits, and the keys of their processes. */
struct postgres_batch {
    struct store_save **saves;
    uint32_t count;
    uint8_t (*keys)[POSTGRES_KEY_BYTES];
    bool writes; /* as last sent, the batch takes a number and waits for the synchronous standby */
};

enum { POSTGRES_KEY_USES = 256 }; /* a writer's row moves to its next key after this many batches */

/* Expressions for a statement that commits. The role's client_min_messages may hide the warning of a cancelled wait. */
#define POSTGRES_IS_REPLICATED "(current_setting('synchronous_standby_names')<>'')::int::int8"
#define POSTGRES_SHOW_WARNINGS "set_config('client_min_messages', 'warning', true)"

/* Like postgres_end_run, for a statement that commits. It fails unless the commit is confirmed. state is then the
 * SQLSTATE if the statement was certainly rolled back, and "" if it may have been committed. */
PGresult *postgres_end_commit(struct postgres *p, struct postgres_conn *conn, char state[6], store_reason *why);

/* Rejects the saves whose 1-based positions are in the result's first column, and accepts all others. */
void postgres_set_outcomes(const PGresult *result, const struct postgres_batch *batch);

/* Records that the writer's last batch has an unknown outcome, so that it needs a new fence. */
void postgres_doubt(struct postgres_writer *w);

/* Raises the writer's fence over p->conn. If the batch in doubt was committed, sets its outcomes and w->done. If it
 * was not, halves it and w->limit, since it may be too slow for a timeout of the server or a pooler. */
int postgres_resume(struct postgres *p, struct postgres_writer *w, struct postgres_batch *batch, store_reason *why);

/* Gives the row of a writer that has a fence its next key, if that is due. The writer may lose its fence. */
int postgres_move_writer(struct postgres *p, struct postgres_writer *w, store_reason *why);

/* Deletes the rows of the writers that have a fence, if that is quick. */
void postgres_delete_writers(struct postgres *p);

/* Marks the rows of this store's writers as seen, and deletes those that nobody has seen for a year. Thread-safe. */
void postgres_expire_writers(struct postgres *p);

#endif
