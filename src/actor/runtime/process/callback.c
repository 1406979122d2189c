/* Invocation of a module's callbacks: see callback.h. */
#include "actor/runtime/process/callback.h"

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/discard.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/ties/ties.h"
#include "base/util/log/log.h"

/* The permissions of each callback; the default is ALLOW. A test compares them with the manual and the API. */
static const uint8_t callback_table[CALLBACK_COUNT][OPERATION_COUNT] = {
    /* clang-format off */
    /*                         request relate  event   message fetch   table */
    [IN_SNAPSHOT]           = {IGNORE, ALLOW,  ALLOW,  ALLOW,  ALLOW,  REFUSE},
    [IN_TERMINATE]          = {IGNORE, ALLOW,  ALLOW,  REFUSE, REFUSE, REFUSE},
    [IN_UNSAVED_TERMINATE]  = {IGNORE, ALLOW,  IGNORE, REFUSE, REFUSE, REFUSE},
    [IN_REPLACED_TERMINATE] = {IGNORE, IGNORE, IGNORE, IGNORE, IGNORE, REFUSE},
    /* clang-format on */
};

enum callback_rule callback_rule_for(enum callback callback, enum operation operation)
{
    return callback_table[callback][operation];
}

enum callback callback_of(const struct runtime *rt, uint64_t number)
{
    const struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.callback == IN_RUNTIME || c->self.runtime != rt || actor_number(c->self.actor) != number)
        return IN_RUNTIME;
    return c->self.callback;
}

int callback_start(struct coroutine *c, enum callback callback, const mesh_term *snapshot)
{
    struct actor *a = c->self.actor;
    const mesh_module *ops = &a->class->module->ops;
    int rc = MESH_OK;
    callback_mark_step(c);
    callback_enter(c->worker, c, callback);
    if (snapshot != NULL)
        rc = ops->restore(&c->self, actor_state(a), *snapshot);
    else if (ops->init != NULL)
        rc = ops->init(&c->self, actor_state(a), payload_term(&c->current->init_arg));
    if (rc == MESH_OK && a->relations != NULL)
        ties_resume(c);
    struct worker *w = process_after_user(c);
    c->self.callback = IN_RUNTIME;
    if (a->class->capability->supervised)
        coroutine_refill_reserve(w);
    if (rc != MESH_OK)
        diagnosis_note_failure(c, snapshot != NULL ? "restore" : "init", (mesh_term){0}, rc);
    if (rc != MESH_OK && snapshot != NULL)
        process_blame(&c->self, "restore", rc, NULL);
    if (rc == MESH_OK && callback == IN_START)
        stats_count(worker_stats(w, class_index_of(a->class)), snapshot != NULL ? COUNT_RESTORES : COUNT_ACTIVATIONS);
    return rc;
}

/* Discards a message that has no handler, and reports that as a hazard (a likely mistake). Exits, :left and :fetched
 * are not reported, since a module may ignore them. */
OFF_PATH int callback_drop_message(mesh_process *self, mesh_term message)
{
    const struct message *m = self->coroutine->current;
    const char *handler = m->kind == MESSAGE_CAST ? "handle_cast" : "handle_info";
    const enum discard_kind kind = m->kind == MESSAGE_CAST ? DISCARD_CAST : DISCARD_INFO;
    const bool is_optional = m->kind == MESSAGE_EXIT || mesh_match(message, "{:left, _}") == MESH_OK ||
                             mesh_match(message, "{:fetched, _, _, _}") == MESH_OK;
    const bool is_wanted = is_optional || hazard_is_on_purpose(&actor_module(self->actor)->ops, HAZARD_NO_HANDLER);
    discard(self->runtime, NULL, kind, is_wanted ? DISCARD_ON_PURPOSE : DISCARD_NO_HANDLER);
    if (!is_optional)
        hazard_report_in(self->coroutine, HAZARD_NO_HANDLER, log_name("method", mesh_str(handler)), NULL);
    return MESH_OK;
}

OFF_PATH int callback_drop_call(const struct coroutine *c, mesh_from from)
{
    hazard_report_in(c, HAZARD_NO_HANDLER, log_name("method", mesh_str("handle_call")), NULL);
    (void)ticket_drop(from);
    return MESH_OK;
}

/* This may run while a handler is suspended, so it must not call process_after_user, which frees its call results. */
int callback_snapshot(struct coroutine *c, mesh_buf *out)
{
    const struct module *module = c->self.actor->class->module;
    if (atomic_load_explicit(&module->skips_snapshot, memory_order_relaxed))
        return MESH_ECRASHED;
    const uint8_t outer = callback_enter_snapshot(c);
    const int rc = module->ops.snapshot(&c->self, actor_state(c->self.actor), out);
    callback_leave_snapshot(c, outer);
    return rc;
}

void callback_terminate(struct coroutine *c, enum callback callback, mesh_term reason)
{
    const struct module *module = c->self.actor->class->module;
    const uint8_t outer = c->self.callback;
    if (module->ops.terminate == NULL || atomic_load_explicit(&module->skips_terminate, memory_order_relaxed))
        return;
    c->current = NULL;
    c->deadline_ns = 0;
    callback_mark_step(c);
    callback_enter(c->worker, c, callback);
    module->ops.terminate(&c->self, actor_state(c->self.actor), reason);
    (void)process_after_user(c);
    c->self.callback = outer;
}
