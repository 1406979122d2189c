/* Rolling a durable step back while its activation continues: see savepoint.h. */
#include "actor/durable/savepoint.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/durable.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/tables/overlay.h"
#include "actor/durable/tables/tables.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"

struct savepoint savepoint_of(const struct gate *g)
{
    return (struct savepoint){.rows = rows_position_of(g->rows),
                              .posts = g->posts != NULL ? g->posts->steps_last : NULL,
                              .generation = g->overlay != NULL ? g->overlay->generation : 0};
}

/* The store has all that the old overlay knew, once the earlier saves are confirmed. False: one was refused. */
static bool savepoint_reset_tables(struct step *s, uint64_t generation)
{
    struct gate *g = s->gate;
    struct overlay *old = g->overlay;
    gate_wait(g, s->coroutine->worker, s->coroutine);
    if (gate_is_stale(g))
        return false;
    struct overlay *empty = overlay_create(&g->runtime->durable->cache, generation);
    spin_lock(&g->lock);
    g->overlay = empty;
    spin_unlock(&g->lock);
    overlay_free(old);
    return true;
}

bool savepoint_roll_back(struct step *s, const struct savepoint *point)
{
    struct gate *g = s->gate;
    if (s->void_error == MESH_ENOSTORE) /* the version needs tables, which this store lacks */
        s->void_error = MESH_OK;
    if (s->checks != NULL && g->overlay != NULL)
        tables_forget_types(g);
    schemas_drop_checks(s);
    if (g->posts != NULL)
        posts_truncate(g->posts, point->posts != NULL ? point->posts : &g->posts->steps);
    rows_roll_back(g->rows, point->rows);
    if (g->overlay == NULL || s->void_error != MESH_OK)
        return s->void_error == MESH_OK;
    tables_end_step(g);
    const bool has_changed = gate_has_table_changes(g) || g->overlay->generation != point->generation;
    if (has_changed && !savepoint_reset_tables(s, point->generation))
        s->void_error = MESH_ENOTSAVED;
    return s->void_error == MESH_OK;
}

/* ---- Speculations ---- */

struct savepoint_speculation {
    struct savepoint point;
    struct gate_list output; /* only its end and its size */
    bool is_replaced;        /* of the step's delivery */
};

struct savepoint_speculation *savepoint_begin_speculation(struct coroutine *c)
{
    struct step *s = c->step;
    struct savepoint_speculation *spec = must_calloc(1, sizeof *spec);
    assert(!gate_has_table_changes(s->gate));
    spec->point = savepoint_of(s->gate);
    spec->is_replaced = s->delivery != NULL && s->delivery->is_replaced;
    spin_lock(&s->gate->lock);
    spec->output = s->gate->current;
    spin_unlock(&s->gate->lock);
    return spec;
}

void savepoint_end_speculation(struct coroutine *c, struct savepoint_speculation *spec, bool accepted)
{
    struct step *s = c->step;
    if (!accepted) {
        gate_discard_output_after(s->gate, c->worker, &spec->output);
        if (s->delivery != NULL)
            s->delivery->is_replaced = spec->is_replaced;
        (void)savepoint_roll_back(s, &spec->point);
    }
    if (s->gate->overlay != NULL)
        tables_forget_types(s->gate);
    free(spec);
}
