/* Lookups of the marks and keys that a process does not have in memory. Runs on the process's coroutine.
 *
 * The mailbox waits for a lookup, so one round trip for each message would limit a process to a few hundred a second.
 * A database is therefore also asked for the rows that the next messages need. The rows remember those names, so that
 * a row that is absent needs no second query either. Such an absence is as current as a cached row: only another
 * activation can outdate it, and the store then refuses this one's save or version check. */
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/rows.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "store/reads.h"

enum { DURABLE_AHEAD_MAX = 256 }; /* messages, and names */

struct durable_names {
    struct rows *rows;
    enum store_part part;
    int rc; /* of durable_on_named */
    uint32_t count;
    mesh_bytes at[1 + DURABLE_AHEAD_MAX]; /* the first is the one that the step needs */
};

void durable_add_name(struct durable_names *names, mesh_bytes name)
{
    if (names->count > DURABLE_AHEAD_MAX || name.len == 0 || rows_find(names->rows, names->part, name) != NULL ||
        rows_was_looked_up(names->rows, names->part, name))
        return;
    names->at[names->count] = rows_note_looked_up(names->rows, names->part, name);
    names->count += names->at[names->count].data != NULL;
}

/* Collects the names of the oldest messages. The inbox has the newest first, so it is appended to `pending`. */
static void durable_collect_names(struct coroutine *c, durable_names_fn ahead, struct durable_names *names)
{
    struct actor *a = c->self.actor;
    if (a->pending == NULL)
        a->pending = actor_take(a);
    struct message *m = a->pending;
    for (uint32_t seen = 0; m != NULL && seen < DURABLE_AHEAD_MAX; seen++, m = message_of_item(m->item.next)) {
        if (m->item.next == NULL)
            m->item.next = (struct deferred *)actor_take(a);
        if (m->kind == MESSAGE_CALL)
            ahead(c->step->gate, m, names);
    }
}

static void durable_on_named(void *context, const struct store_row *row)
{
    struct durable_names *names = context;
    if (names->rc == MESH_OK && rows_find(names->rows, names->part, row->name) == NULL)
        names->rc = rows_add_loaded(names->rows, row);
}

/* Loads the rows of the first `count` names. Sets *found to the number that were looked up, which may be smaller. */
static int durable_query_names(struct coroutine *c, struct durable_names *names, uint32_t count, uint32_t *found)
{
    const struct store_id of = gate_id(c->step->gate);
    const struct store_named_query query = {names->part, names->at, count};
    struct store_read read = {STORE_READ_NAMED, &of, .named = &query, .row = durable_on_named, .context = names};
    names->rc = MESH_OK;
    const int rc = durable_look_up(c, &read) != MESH_OK ? read.error : names->rc;
    *found = rc == MESH_OK && read.count > 0 ? (uint32_t)read.count : 1;
    return rc;
}

int durable_find(struct coroutine *c, enum store_part part, mesh_bytes name, durable_names_fn ahead)
{
    struct durable_names names;
    uint32_t found;
    names.rows = gate_rows(c->step->gate);
    names.part = part;
    names.count = 1;
    names.at[0] = name;
    if (ahead != NULL && c->self.actor != NULL && store_queues_reads(c->self.runtime->durable->store)) {
        rows_forget_looked_up(names.rows, part, (mesh_bytes){0});
        durable_collect_names(c, ahead, &names);
    }
    int rc = durable_query_names(c, &names, names.count, &found);
    for (uint32_t i = found; i < names.count; i++)
        rows_forget_looked_up(names.rows, part, names.at[i]);
    if (rc != MESH_OK && names.count > 1) /* the row of another message may be the cause */
        rc = durable_query_names(c, &names, 1, &found);
    return rc;
}
