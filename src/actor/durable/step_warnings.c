/* The warnings about valid methods that may need mesh_commit: see step.h. Each is logged once for a module and method,
 * since correct code can cause it at every call. Runs on the worker of the step, unless step.h says otherwise. */
#include "actor/durable/step.h"

#include "actor/durable/durable.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"

enum step_warning { STEP_WARNS_OF_REFUSAL, STEP_WARNS_OF_OVERTAKING, STEP_WARNS_OF_WAIT };
enum { STEP_LONG_WAIT_MS = 1000 };

mesh_bytes step_method(struct step *s)
{
    mesh_bytes event;
    if (s->is_of_client && mesh_match(s->message, "{:event, _, ~b, _}", &event) == MESH_OK)
        return event;
    diagnosis_note_method(s->coroutine,
                          s->message.len > 0             ? "handler"
                          : s->coroutine->ending != NULL ? "terminate"
                                                         : "init",
                          s->message);
    return diagnosis_method(s->coroutine);
}

/* Records a warning for a method, and returns whether it is new. Once the table is full, only the rate limit applies.
 * Relaxed: a slot publishes no other data. */
static bool step_warning_is_new(const struct gate *g, enum step_warning warning, mesh_bytes method)
{
    const mesh_bytes module = gate_id(g).module;
    const struct siphash_key scope = {siphash13(g->runtime->key, module.data, module.len), warning};
    const uint64_t hash = siphash13(scope, method.data, method.len) | UINT64_C(1) << 63;
    for (uint64_t i = 0; i < DURABLE_WARNED_SLOTS; i++) {
        _Atomic uint64_t *slot = &g->runtime->durable->warned[(hash + i) % DURABLE_WARNED_SLOTS];
        uint64_t known = atomic_load_explicit(slot, memory_order_relaxed);
        if (known == 0 &&
            atomic_compare_exchange_strong_explicit(slot, &known, hash, memory_order_relaxed, memory_order_relaxed))
            return true;
        if (known == hash)
            return false;
    }
    return true;
}

/* Returns the advice for the language of the step's module. */
static mesh_log_field step_hint(const struct gate *g, const char *in_c, const char *in_cpp)
{
    return log_bytes("hint", mesh_str(hazard_is_of_class(&g->class->module->declared) ? in_cpp : in_c));
}

void step_warn_of_refusal(struct step *s)
{
    struct runtime *rt = s->gate->runtime;
    const mesh_bytes method = step_method(s);
    if (step_warning_is_new(s->gate, STEP_WARNS_OF_REFUSAL, method))
        log_limited(&rt->log, &rt->durable->log_methods, clock_now_ns(), MESH_LOG_WARN, "refusal has undone a change",
                    log_name("method", method),
                    step_hint(s->gate, "to keep it, call mesh_commit before the refusal; else write mesh_roll_backf",
                              "to keep it, call self.commit() (mesh_commit) before the refusal; else write "
                              "mesh::roll_back (mesh_roll_backf)"),
                    GATE_LOG_FIELDS(s->gate));
}

void step_warn_of_overtaking(const struct gate *g, mesh_bytes method)
{
    struct runtime *rt = g->runtime;
    if (step_warning_is_new(g, STEP_WARNS_OF_OVERTAKING, method))
        log_limited(&rt->log, &rt->durable->log_methods, clock_now_ns(), MESH_LOG_WARN,
                    "call would overtake a message of its step", log_name("method", method),
                    step_hint(g, "call mesh_commit between them, or make the message a call",
                              "call self.commit() (mesh_commit) between them, or make the message a call"),
                    GATE_LOG_FIELDS(g));
}

static void step_warn_of_wait(struct step *s)
{
    struct runtime *rt = s->gate->runtime;
    const mesh_bytes method = step_method(s);
    if (step_warning_is_new(s->gate, STEP_WARNS_OF_WAIT, method))
        log_limited(&rt->log, &rt->durable->log_methods, clock_now_ns(), MESH_LOG_WARN,
                    "messages are unsent while their method waits", log_name("method", method),
                    step_hint(s->gate, "call mesh_commit before the wait, or send them after it",
                              "call self.commit() (mesh_commit) before the wait, or send them after it"),
                    GATE_LOG_FIELDS(s->gate));
}

/* The timer of a long wait has expired. The step may be read only while its handler is suspended. A handler that is not
 * sets the timer again when it next waits. */
static void step_on_long_wait(struct worker *w, struct deadline *d)
{
    struct step *s = container_of(d, struct step, held);
    (void)w;
    if (s->coroutine->wait != WAIT_NOT && !s->coroutine->ready)
        step_warn_of_wait(s);
}

void step_watch_wait(struct step *s)
{
    if (s->held_since_ns == 0)
        s->held_since_ns = clock_now_ns();
    s->held.expired = step_on_long_wait;
    wheel_add(&s->coroutine->worker->deadlines, &s->held.timer, s->held_since_ns + STEP_LONG_WAIT_MS * NS_PER_MS);
}

void step_end_watch(struct step *s, int error)
{
    if (s->held_since_ns == 0)
        return;
    (void)wheel_remove(&s->coroutine->worker->deadlines, &s->held.timer);
    s->held_since_ns = 0;
    if (error == MESH_ETIMEOUT)
        step_warn_of_wait(s);
}
