/* Tells the models how a scripted callback begins and ends: see steps.h. */
#include "simulated/property/product/steps.h"

#include <mesh_test.h>

#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/endings/observed.h"
#include "simulated/property/product/fetches/causes.h"
#include "simulated/property/product/journals.h"

int process_of(const mesh_process *self)
{
    return *(const char *)mesh_id(self).data - 'a';
}

struct script_step step_begin(mesh_process *self, void *state, const struct script *script, const char *name)
{
    const struct script_step s = {self, mesh_process_node(self), process_of(self), state, .script = script};
    const struct node *node = nodes_find(s.node);
    run_trace("[%c] n%d begins %s at v%u", letter_of(s.process), node->number, name, *s.state);
    history.processes[s.process].active_ms = mesh_now_ms();
    causes_on_step(s.process, node, false);
    if (node->life != NODE_KILLED)
        history_on_state(s.process, *s.state);
    if (journals_is_typed(s.process))
        journals_check(state);
    return s;
}

void step_begin_reminder(struct script_step *s)
{
    s->is_reminder = true;
    if (nodes_find(s->node)->life != NODE_KILLED)
        history_on_reminder(*s->state);
}

int step_succeed(struct script_step *s)
{
    struct version *v = step_change(s);
    v->is_boundary |= !s->is_void;
    v->forgets |= v->request == END_FORGET && s->site == SITE_HANDLER && !s->script->only_reads;
    run_trace("[%c] v%u returns", letter_of(s->process), *s->state);
    causes_on_step(s->process, nodes_find(s->node), v->request != END_RETURN);
    return MESH_OK;
}

int step_return_error(struct script_step *s, int error)
{
    run_trace("[%c] v%u fails", letter_of(s->process), *s->state);
    history.processes[s->process].failed_ms = mesh_test_now_ms();
    version_at(*s->state)->has_failed = true;
    causes_on_step(s->process, nodes_find(s->node), true);
    if (s->op != NULL && is_durable(s->process))
        history_on_discarded_step(s->op);
    if (run.has[FAULT_BUGS])
        run_note(FAULT_BUGS);
    return error;
}

/* If the process survives the error, its state keeps the changes that the handler has made so far. */
int step_pass_on(struct script_step *s, int error)
{
    const int rc = error != MESH_OK ? error : MESH_EINVAL;
    enum verdict verdict = verdict_on_error(s->self, rc, history.processes[s->process].may_be_signalled);
    if (error != MESH_OK)
        run_note(USES_RETURNED_ERRORS);
    if (verdict != VERDICT_SURVIVES)
        run_note(FAULT_BUGS);
    /* A typed process survives every error. But a durable one may end with it, if its step cannot be undone in place.
     */
    if (journals_is_typed(s->process))
        verdict = is_durable(s->process) ? VERDICT_EITHER : VERDICT_SURVIVES;
    custody_on_error(s->process, s->self, rc, verdict);
    version_at(*s->state)->is_boundary |= verdict != VERDICT_CRASHES && !is_durable(s->process);
    return step_return_error(s, rc);
}

void step_note_roll_back(const struct script_step *s)
{
    run_trace("[%c] v%u rolls back", letter_of(s->process), *s->state);
    run_note(USES_ROLL_BACKS);
    history_on_roll_back(*s->state, s->op);
    causes_on_step(s->process, nodes_find(s->node), true);
    /* A handler that only reads has no version of its own, but undoes the start that shares its step. That start's
     * request to forget stays. */
    if (s->script->only_reads && observed_first_step(s->self) && version_at(*s->state)->request != END_FORGET)
        history.processes[s->process].running[nodes_find(s->node)->number] = 0;
}

/* The roll-back must take effect even if the handler also asks to end the process, or returns MESH_OK. */
int step_roll_back(const struct script_step *s)
{
    step_note_roll_back(s);
    const int status = op_roll_back_status(s->op);
    const bool asks_to_end = !s->script->only_reads && run_one_in(8);
    const bool ends = asks_to_end || version_at(*s->state)->request != END_RETURN;
    if (asks_to_end)
        EXPECT_OK(run_one_in(2) && !s->has_fetched ? mesh_forget(s->self) : mesh_stop(s->self, (mesh_term){0}));
    /* A typed method's refusal undoes the step like a roll-back. But right after a commit it has nothing to undo, and a
     * request to stop would take effect. */
    if (s->op != NULL && s->op->is_typed && !s->script->only_reads && run_one_in(2) &&
        !(ends && version_at(*s->state)->is_boundary))
        return mesh_refusef(status, "%{run: ~u}", s->op->runs);
    const int rc = mesh_roll_backf(s->self, status, "%{run: ~u}", s->op != NULL ? s->op->runs : 0);
    return run_one_in(4) ? MESH_OK : rc;
}
