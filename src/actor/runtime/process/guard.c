/* The checks around the callbacks of a module: see guard.h. The wrappers run as user code. */
#include "actor/runtime/process/guard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/containers/context.h"
#include "base/term/fields/fields.h"
#include "base/util/log/log_queue.h"
#include "base/util/minmax.h"
#include "base/util/os/journal.h"
#include "base/util/threads/simulation.h"

#if defined(CONTEXT_ASAN)
#include <sanitizer/asan_interface.h>
enum { GUARD_POISONS = 1 };
#else
enum { GUARD_POISONS = 0 };
#endif

enum {
    GUARD_BYTES = 64,
    GUARD_GRAIN = 8, /* a range that AddressSanitizer poisons must end at a multiple of this */
    GUARD_ID_SHOWN = 64,
};

uint32_t guard_bytes_after(const struct runtime *rt, uint32_t state_end)
{
    return rt->options.guard_states || GUARD_POISONS ? GUARD_BYTES - state_end % GUARD_GRAIN : 0;
}

uint32_t guard_bytes_of_instance(const struct runtime *rt)
{
    return rt->options.guard_states ? GUARD_BYTES : 0;
}

static uint8_t *guard_of(struct actor *a)
{
    uint8_t *state = actor_module_state(a);
    return state + actor_module(a)->ops.state_size;
}

static uint32_t guard_size_of(const struct actor *a)
{
    return a->class->reloadable ? GUARD_BYTES : a->class->guard_bytes;
}

/* Returns the guard byte at an offset. It varies, and is never ASCII or 0xff, so typical stray writes change it. */
static uint8_t guard_pattern(uint32_t at)
{
    return (uint8_t)(0xa5 + at);
}

void guard_arm(struct actor *a)
{
    uint8_t *guard = guard_of(a);
    for (uint32_t at = 0; at < guard_size_of(a); at++)
        guard[at] = guard_pattern(at);
#if defined(CONTEXT_ASAN)
    ASAN_POISON_MEMORY_REGION(guard, guard_size_of(a));
#endif
}

/* ---- Checking ---- */

/* One run of a callback. The id is copied, because it lies after the guard bytes and an overrun may destroy it too. */
struct guard_run {
    struct actor *actor;
    const char *callback;
    char id[GUARD_ID_SHOWN];
    struct step_digest before; /* a summary of the durable step's changes before the handler ran */
};

typedef uint64_t guard_word __attribute__((aligned(1), may_alias));

/* Returns the eight guard bytes from an offset on, as a little-endian number. No byte of the pattern overflows. */
static uint64_t guard_pattern_word(uint32_t at)
{
    return guard_pattern(at) * UINT64_C(0x0101010101010101) + UINT64_C(0x0706050403020100);
}

/* Returns the index of the first guard byte that has changed, or the guard's size if none has. */
__attribute__((no_sanitize_address)) static uint32_t guard_find_damage(struct actor *a)
{
    const volatile uint8_t *guard = guard_of(a);
    const uint32_t size = guard_size_of(a);
    uint32_t at = 0;
    while (at + sizeof(guard_word) <= size && *(const volatile guard_word *)(guard + at) == guard_pattern_word(at))
        at += sizeof(guard_word);
    while (at < size && guard[at] == guard_pattern(at))
        at++;
    return at;
}

static _Noreturn void guard_abort(const struct guard_run *run, size_t offset, const char *when)
{
    struct actor *a = run->actor;
    const struct module *module = actor_module(a);
    const size_t size = module->declared.fields != NULL ? fields_size(module->declared.fields) : module->ops.state_size;
    char id[GUARD_ID_SHOWN + 1] = "";
    for (size_t i = 0; i < a->id_len && i < GUARD_ID_SHOWN; i++) /* replace bytes that could control a terminal */
        id[i] = (char)(run->id[i] >= ' ' && run->id[i] < 0x7f ? run->id[i] : '?');
    /* This avoids fprintf, which takes 8 KiB of the handler's stack on an unbuffered stream. */
    char line[2 * MESH_NAME_SIZE];
    snprintf(line, sizeof line,
             "%smesh: write beyond the state of process module=\"%s\" id=\"%s\" at offset %zu (state_size is %zu), %s "
             "%s%s\n",
             journal_prefix(MESH_LOG_ERROR), module->ops.name, id, offset, size, when, run->callback,
             size == 0 ? "; set .fields or .state_size in the module" : "");
    (void)log_queue_write(line, strlen(line));
    log_queue_flush_briefly();
    abort();
}

static void guard_check(const struct guard_run *run, const char *when)
{
    const uint32_t at = guard_find_damage(run->actor);
    if (at < guard_size_of(run->actor))
        guard_abort(run, actor_module(run->actor)->ops.state_size + at, when);
}

void guard_report_overrun(struct actor *a, size_t offset)
{
    struct guard_run run = {.actor = a, .callback = "callback"};
    memcpy(run.id, actor_id(a), min_u64(a->id_len, sizeof run.id));
    guard_abort(&run, offset, "during its");
}

/* Checks the guard before a callback, and returns the module's unwrapped callbacks. */
static const mesh_module *guard_begin(struct guard_run *run, const mesh_process *self, const char *callback)
{
    struct actor *a = self->actor;
    run->actor = a;
    run->callback = callback;
    memcpy(run->id, actor_id(a), a->id_len < GUARD_ID_SHOWN ? a->id_len : GUARD_ID_SHOWN);
    guard_check(run, "by other code before its");
    return &actor_module(a)->given;
}

static int guard_end(const struct guard_run *run, int rc)
{
    guard_check(run, "during its");
    return rc;
}

/* ---- Hazards ---- */

static const mesh_module *guard_begin_start(struct guard_run *run, const mesh_process *self, const char *callback)
{
    diagnosis_note_method(self->coroutine, callback, (mesh_term){0});
    return guard_begin(run, self, callback);
}

static int guard_end_start(const struct guard_run *run, const mesh_process *self, int rc)
{
    if (guard_end(run, rc) == MESH_OK)
        diagnosis_check_ignored(self->coroutine, false);
    return rc;
}

static const mesh_module *guard_begin_handler(struct guard_run *run, mesh_process *self, const char *callback,
                                              mesh_term message)
{
    struct coroutine *c = self->coroutine;
    const mesh_module *module = guard_begin(run, self, callback);
    /* In a strict test, take the process off the fast path, so that losses_provoke can passivate it. */
    if (self->runtime->simulation != NULL && self->runtime->simulation->is_strict)
        atomic_fetch_or_explicit(&self->actor->flags, ACTOR_SLOW, memory_order_relaxed);
    if (c->step != NULL)
        run->before = coroutine_step_ops(c)->digest(c->step);
    diagnosis_note_method(c, callback, message);
    self->requests.notes &= (uint8_t) ~(NOTED_REFUSAL | NOTED_TIMER | NOTED_CAST);
    return module;
}

static int guard_end_handler(const struct guard_run *run, const mesh_process *self, int rc)
{
    struct coroutine *c = self->coroutine;
    const struct process_requests *requests = &self->requests;
    if ((guard_end(run, rc) != MESH_OK && rc != MESH_EREPLIED) || requests_fail_handler(requests) || requests->forget)
        return rc;
    const bool has_changed = c->step != NULL && !c->step->has_refused && /* undoing the refusal discards any change */
                             (requests->notes & (NOTED_REFUSAL | NOTED_TIMER | NOTED_CAST | NOTED_CAUSE)) != 0 &&
                             coroutine_step_ops(c)->has_changed(c->step, &run->before);
    diagnosis_check_ignored(c, has_changed);
    if (!has_changed)
        return rc;
    if ((requests->notes & NOTED_REFUSAL) != 0 && !c->step->has_committed)
        hazard_report(c, HAZARD_COMMITTED_REFUSAL, NULL);
    if ((requests->notes & NOTED_CAST) != 0)
        hazard_report(c, HAZARD_UNSAVED_CAST, NULL);
    /* Do not report an unsaved timer if the handler defers its reply: the timer may serve to end that wait. */
    const bool defers = c->current->kind == MESSAGE_CALL && ticket_is_open(c->current);
    if ((requests->notes & NOTED_TIMER) != 0 && !defers)
        hazard_report(c, HAZARD_UNSAVED_TIMER, NULL);
    return rc;
}

/* ---- The wrappers ---- */

/* Whether a test has killed the node. Such a node runs only terminate, to free the states when the test ends. */
static bool guard_is_killed(const mesh_process *self)
{
    const struct simulation *test = self->runtime->simulation;
    return test != NULL && test->is_killed(test, self->runtime->threads.simulated_origin);
}

static int guard_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct guard_run run;
    if (guard_is_killed(self))
        return MESH_ESTOPPING;
    return guard_end_start(&run, self, guard_begin_start(&run, self, "init")->init(self, state, init_arg));
}

static int guard_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct guard_run run;
    if (guard_is_killed(self))
        return MESH_ESTOPPING;
    const mesh_module *module = guard_begin_handler(&run, self, "handle_call", message);
    return guard_end_handler(&run, self, module->handle_call(self, state, from, message));
}

static int guard_handle_cast(mesh_process *self, void *state, mesh_term message)
{
    struct guard_run run;
    if (guard_is_killed(self))
        return MESH_ESTOPPING;
    const mesh_module *module = guard_begin_handler(&run, self, "handle_cast", message);
    return guard_end_handler(&run, self, module->handle_cast(self, state, message));
}

static int guard_handle_info(mesh_process *self, void *state, mesh_term message)
{
    struct guard_run run;
    if (guard_is_killed(self))
        return MESH_ESTOPPING;
    const mesh_module *module = guard_begin_handler(&run, self, "handle_info", message);
    return guard_end_handler(&run, self, module->handle_info(self, state, message));
}

static int guard_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    struct guard_run run;
    if (guard_is_killed(self))
        return MESH_ESTOPPING;
    return guard_end(&run, guard_begin(&run, self, "snapshot")->snapshot(self, state, out));
}

static int guard_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    struct guard_run run;
    if (guard_is_killed(self))
        return MESH_ESTOPPING;
    return guard_end_start(&run, self, guard_begin_start(&run, self, "restore")->restore(self, state, snapshot));
}

static int guard_conflict(mesh_process *self, void *state, mesh_term snapshot)
{
    struct guard_run run;
    if (guard_is_killed(self))
        return MESH_ESTOPPING;
    return guard_end(&run, guard_begin(&run, self, "conflict")->conflict(self, state, snapshot));
}

static void guard_terminate(mesh_process *self, void *state, mesh_term reason)
{
    struct guard_run run;
    guard_begin(&run, self, "terminate")->terminate(self, state, reason);
    (void)guard_end(&run, MESH_OK);
}

void guard_wrap(mesh_module *ops)
{
    ops->init = ops->init != NULL ? guard_init : NULL;
    ops->handle_call = ops->handle_call != NULL ? guard_handle_call : NULL;
    ops->handle_cast = ops->handle_cast != NULL ? guard_handle_cast : NULL;
    ops->handle_info = ops->handle_info != NULL ? guard_handle_info : NULL;
    ops->snapshot = ops->snapshot != NULL ? guard_snapshot : NULL;
    ops->restore = ops->restore != NULL ? guard_restore : NULL;
    ops->conflict = ops->conflict != NULL ? guard_conflict : NULL;
    ops->terminate = ops->terminate != NULL ? guard_terminate : NULL;
}
