/* Undoing the restore of another version in a durable step: see reload_rollback.h. */
#include "actor/durable/reload_rollback.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/tables/overlay.h"
#include "actor/durable/tables/tables.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/alloc.h"

void reload_rollback_begin(struct coroutine *c)
{
    struct gate *g = c->gate;
    struct reload_rollback_savepoint *s = c->trial->step = must_calloc(1, sizeof *s);
    assert(!gate_has_table_changes(g));
    spin_lock(&g->lock);
    s->output = g->current;
    spin_unlock(&g->lock);
    s->rows = rows_position_of(g->rows);
    s->posts = g->posts != NULL ? g->posts->steps_last : NULL;
    s->generation = g->overlay != NULL ? g->overlay->generation : 0;
    s->superseded = g->delivery != NULL && g->delivery->superseded;
    s->indivisible = g->indivisible;
    g->indivisible = true;
}

/* The store has all that the old overlay knew, once the saves of earlier steps are confirmed. False: one was refused.
 */
static bool reload_rollback_reset_tables(struct coroutine *c, uint64_t generation)
{
    struct gate *g = c->gate;
    struct overlay *old = g->overlay;
    gate_wait(g, c->worker, c);
    if (gate_is_stale(g))
        return false;
    struct overlay *empty = overlay_create(&g->runtime->durable->cache, generation);
    spin_lock(&g->lock);
    g->overlay = empty;
    spin_unlock(&g->lock);
    overlay_free(old);
    return true;
}

bool reload_rollback_changes(struct coroutine *c, struct reload_rollback_savepoint *s)
{
    struct gate *g = c->gate;
    if (c->step_error == MESH_ENOSTORE) /* the version needs tables, which this store lacks */
        c->step_error = MESH_OK;
    if (g->checks != NULL && g->overlay != NULL)
        tables_forget_types(g);
    schemas_drop_checks(g);
    if (g->posts != NULL)
        posts_truncate(g->posts, s->posts != NULL ? s->posts : &g->posts->steps);
    rows_roll_back(g->rows, s->rows);
    if (g->delivery != NULL)
        g->delivery->superseded = s->superseded;
    if (g->overlay == NULL || c->step_error != MESH_OK)
        return c->step_error == MESH_OK;
    tables_end_step(g);
    const bool has_changed = gate_has_table_changes(g) || g->overlay->generation != s->generation;
    if (has_changed && !reload_rollback_reset_tables(c, s->generation))
        c->step_error = MESH_ENOTSAVED;
    return c->step_error == MESH_OK;
}

bool reload_rollback_end(struct coroutine *c, bool accepted)
{
    struct gate *g = c->gate;
    struct reload_rollback_savepoint *s = c->trial->step;
    if (!accepted)
        gate_discard_output_after(g, c->worker, &s->output);
    const bool continues = accepted || reload_rollback_changes(c, s);
    if (g->overlay != NULL)
        tables_forget_types(g);
    g->indivisible = s->indivisible;
    free(s);
    return continues;
}
