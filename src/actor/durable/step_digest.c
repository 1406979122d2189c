/* Tells the changes of a handler from those of init and restore in the same step, for the hazard of a refusal that
 * commits them. Runs as user code, on a node that checks its handlers. */
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/durable/tables/overlay.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/util/threads/simulation.h"

/* Returns 0 if there is no snapshot. Only the one at the end of the step may fail it. */
static uint64_t step_hash_state(struct step *s)
{
    struct coroutine *c = s->coroutine;
    const bool has_reason = c->self.reason.data != NULL;
    LOCAL_BUF(state);
    (void)user_end(c);
    const int rc = callback_snapshot(c, &state);
    user_begin(c->worker);
    if (!has_reason)
        payload_drop(&c->self.reason);
    return rc == MESH_OK ? gate_hash(s->gate, mesh_buf_bytes(&state)) : 0;
}

/* A program may count the calls of a hand-written snapshot, so only a strict test makes another in each activation. */
static bool step_may_add_snapshot(const struct step *s)
{
    const mesh_module *module = &actor_module(s->coroutine->self.actor)->declared;
    const mesh_module_details *details = mesh_module_details_(module->shape);
    const struct simulation *test = s->gate->runtime->simulation;
    return module->fields != NULL || (details != NULL && details->try_state != NULL) ||
           (test != NULL && test->is_strict);
}

static struct step_digest step_digest_rows(const struct gate *g)
{
    return (struct step_digest){.rows = rows_are_changed(g->rows) ? rows_position_of(g->rows).changes : NULL,
                                .table_bytes = g->overlay != NULL ? g->overlay->batch_bytes : 0};
}

struct step_digest step_take_digest(struct step *s)
{
    struct step_digest digest = step_digest_rows(s->gate);
    digest.is_saved = s->gate->has_snapshot && digest.rows == NULL && digest.table_bytes == 0;
    if (s->gate->has_snapshot)
        digest.state_hash = s->gate->hash;
    else if (step_may_add_snapshot(s))
        digest.state_hash = step_hash_state(s);
    return digest;
}

bool step_has_changed(struct step *s, const struct step_digest *before)
{
    const struct step_digest now = step_digest_rows(s->gate), since = s->is_split ? (struct step_digest){0} : *before;
    if (s->void_error != MESH_OK)
        return false;
    if (now.rows != since.rows || now.table_bytes != since.table_bytes || (s->is_split && before->is_saved))
        return true;
    const uint64_t hash = before->state_hash != 0 ? step_hash_state(s) : 0;
    return hash != 0 && hash != before->state_hash;
}
