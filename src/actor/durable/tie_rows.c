/* The rows of a durable process's ties: see tie_rows.h. */
#include "actor/durable/tie_rows.h"

#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/ties/ties.h"
#include "base/util/load.h"

/* The ties of a process that release 0.6 has forgotten are no loss, so their rows are deleted without a log message. A
 * row whose name has another form may be from a later release, and is skipped. */
void tie_rows_load(struct actor *a, const struct gate *g)
{
    for (const struct store_row *row = NULL; (row = rows_next(g->rows, STORE_TIE, row)) != NULL;) {
        const uint64_t number = row->name.len == TIE_ROW_NAME_BYTES ? load_be64(row->name.data) : 0;
        if (number != 0 && number <= INT64_MAX)
            ties_load_row(g->runtime, a, number, g->hash != 0 ? row->value : (mesh_bytes){0},
                          !g->process.has_ties_note);
    }
}

static int tie_rows_write(void *gate, uint64_t number, mesh_bytes value)
{
    uint8_t bytes[TIE_ROW_NAME_BYTES];
    const mesh_bytes name = {bytes, sizeof bytes};
    store_be64(bytes, number);
    return value.data != NULL ? rows_put(gate_rows(gate), &(struct store_row){STORE_TIE, name, value, 0})
                              : rows_drop(gate_rows(gate), STORE_TIE, name);
}

static bool tie_rows_share_save(const struct gate *g, mesh_bytes state)
{
    return rows_are_changed(g->rows) || gate_has_table_changes(g) || (state.data != NULL && !gate_has_state(g, state));
}

int tie_rows_end_step(struct step *s, mesh_bytes state)
{
    const struct coroutine *c = s->coroutine;
    struct actor *a = c->self.actor;
    if (c->ending != NULL && ending_rules[c->ending->cause].state == ENDING_DROPS)
        return MESH_OK; /* awake_end_step deletes all ties */
    if (c->ending == NULL && (!ties_are_unsaved(a) || (!ties_need_save(a) && !tie_rows_share_save(s->gate, state))))
        return MESH_OK;
    return ties_save_rows(a, c->ending != NULL ? TIES_LAST : TIES_CHANGES, tie_rows_write, s->gate);
}

/* The failed handler's timers are already withdrawn. Nothing is written unless the start of the process is saved,
 * because the timers of an unsaved start must not be saved either. */
void tie_rows_end_failed_step(struct step *s)
{
    if (s->gate->process.has_snapshot && s->gate->process.has_ties_note)
        (void)ties_save_rows(s->coroutine->self.actor, TIES_TIMERS, tie_rows_write, s->gate);
}
