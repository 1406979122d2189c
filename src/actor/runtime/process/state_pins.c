/* The table of pins, which keep a process's state allocated while its tasks may use it: see state_pins.h. */
#include "actor/runtime/process/state_pins.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/fields/kept.h"
#include "base/util/alloc.h"
#include "base/util/hash_table.h"

enum { STATE_PINS_STRIPES = 64 };

/* The lock of the pin's stripe guards all fields except `state` and `capability`, which are constant. */
struct state_pin {
    struct hash_node hashed; /* must be first */
    void *state;
    struct capability *capability; /* the capability of the state's process */
    uint64_t refs;
    uint64_t retired; /* how many of `refs` belong to older pins, of earlier states at this address */

    /* The remaining fields say what to free when the last reference is dropped. */
    const mesh_field *fields; /* describes the values to free, or NULL */
    void *copy;          /* the state's copy, if its address was reused; the pin is then *retired*: not in the table */
    struct actor *actor; /* the removed actor that contains the state, or NULL */
    bool owns_state;
};

struct state_pins_stripe {
    struct spin lock;     /* a leaf lock */
    _Atomic bool is_used; /* the table is not empty */
    struct hash_table table;
};

struct state_pins {
    struct state_pins_stripe stripes[STATE_PINS_STRIPES];
};

/* The coroutine whose blocking function this thread runs. A thread-local is safe: such code never changes threads. */
static _Thread_local const struct coroutine *state_pins_blocked;

struct state_pins *state_pins_create(void)
{
    return must_calloc(1, sizeof(struct state_pins));
}

void state_pins_destroy(struct state_pins *pins)
{
    for (size_t i = 0; i < STATE_PINS_STRIPES; i++) {
        assert(pins->stripes[i].table.count == 0);
        hash_table_fini(&pins->stripes[i].table, NULL);
    }
    free(pins);
}

static struct state_pins_stripe *state_pins_stripe_of(struct runtime *rt, const void *state)
{
    return &rt->pins->stripes[(hash_table_hash_address(state) >> 24) % STATE_PINS_STRIPES];
}

static struct state_pin *state_pins_find(const struct state_pins_stripe *stripe, const void *state)
{
    return (struct state_pin *)hash_table_find(&stripe->table, hash_table_hash_address(state));
}

/* Frees a state that instance_create_state has allocated. */
static void state_pins_free_memory(void *state)
{
    free((void *)((uintptr_t)state & ~ACTOR_NO_STATE));
}

/* ---- Tasks and completions ---- */

const struct coroutine *state_pins_work_for(const struct coroutine *c)
{
    const struct coroutine *previous = state_pins_blocked;
    state_pins_blocked = c;
    return previous;
}

const struct coroutine *state_pins_caller(void)
{
    return coroutine_here() != NULL ? coroutine_here() : state_pins_blocked;
}

struct capability *state_pins_capability(const struct state_pin *pin)
{
    return pin != NULL ? pin->capability : NULL;
}

struct capability *state_pins_capability_of(const struct coroutine *c)
{
    return c->self.actor != NULL ? c->self.actor->class->capability : state_pins_capability(c->pin);
}

const char *state_pins_caller_capability(void)
{
    const struct coroutine *c = state_pins_caller();
    const struct capability *capability = c != NULL ? state_pins_capability_of(c) : NULL;
    return capability != NULL ? capability->name : NULL;
}

bool state_pins_is_task_of(const struct coroutine *c, struct actor *a)
{
    return c->self.actor == NULL && c->pin != NULL && c->pin->state == actor_module_state(a);
}

struct state_pin *state_pins_hold(struct runtime *rt)
{
    const struct coroutine *c = state_pins_caller();
    if (c == NULL || c->self.runtime != rt)
        return NULL;
    struct state_pin *pin = c->self.actor == NULL ? c->pin : NULL;
    void *state = pin != NULL ? pin->state : c->self.actor != NULL ? actor_module_state(c->self.actor) : NULL;
    if (state == NULL)
        return NULL;
    struct state_pins_stripe *stripe = state_pins_stripe_of(rt, state);
    spin_lock(&stripe->lock);
    if (pin == NULL && (pin = state_pins_find(stripe, state)) == NULL) {
        pin = must_calloc(1, sizeof *pin);
        pin->hashed.hash = hash_table_hash_address(state);
        pin->state = state;
        pin->capability = c->self.actor->class->capability;
        hash_table_must_add(&stripe->table, &pin->hashed);
        atomic_store_explicit(&stripe->is_used, true, memory_order_relaxed);
    }
    pin->refs++;
    spin_unlock(&stripe->lock);
    return pin;
}

/* Frees the pinned state's strings and terms. The caller holds the lock, so that the state is not reused meanwhile. */
static void state_pins_clear_fields(struct state_pin *pin)
{
    if (pin->fields != NULL)
        kept_release_state(pin->fields, pin->copy != NULL ? pin->copy : pin->state);
    pin->fields = NULL;
}

void state_pins_release(struct runtime *rt, struct state_pin *pin)
{
    if (pin == NULL)
        return;
    struct state_pins_stripe *stripe = state_pins_stripe_of(rt, pin->state);
    spin_lock(&stripe->lock);
    assert(pin->refs > 0);
    const bool is_last = --pin->refs == 0;
    struct state_pin *current = is_last && pin->copy != NULL ? state_pins_find(stripe, pin->state) : NULL;
    if (is_last)
        state_pins_clear_fields(pin);
    if (current != NULL) {
        current->retired--;
    } else if (is_last) {
        hash_table_remove(&stripe->table, &pin->hashed);
        hash_table_shrink(&stripe->table);
        /* Release: pairs with state_pins_defer, whose caller then frees what the tasks have used. */
        atomic_store_explicit(&stripe->is_used, stripe->table.count > 0, memory_order_release);
    }
    spin_unlock(&stripe->lock);
    if (!is_last)
        return;
    if (pin->owns_state)
        state_pins_free_memory(pin->state);
    if (pin->actor != NULL)
        route_discard(rt, NULL, pin->actor);
    free(pin->copy);
    free(pin);
    state_pins_release(rt, current);
}

/* ---- The process ---- */

/* If the state is pinned, makes its pin free the given parts later, and returns true. A result of false stays valid,
 * because no other thread can pin the state. */
static bool state_pins_defer(struct runtime *rt, const void *state, const mesh_field *fields, struct actor *actor,
                             bool owns_state)
{
    struct state_pins_stripe *stripe = state_pins_stripe_of(rt, state);
    if (!atomic_load_explicit(&stripe->is_used, memory_order_acquire))
        return false;
    spin_lock(&stripe->lock);
    struct state_pin *pin = state_pins_find(stripe, state);
    const bool is_pinned = pin != NULL;
    if (is_pinned) {
        assert(pin->actor == NULL && !pin->owns_state);
        pin->fields = fields != NULL ? fields : pin->fields;
        pin->actor = actor;
        pin->owns_state = owns_state;
    }
    spin_unlock(&stripe->lock);
    return is_pinned;
}

bool state_pins_has(struct runtime *rt, const void *state)
{
    struct state_pins_stripe *stripe = state_pins_stripe_of(rt, state);
    if (!atomic_load_explicit(&stripe->is_used, memory_order_acquire))
        return false;
    spin_lock(&stripe->lock);
    const bool is_pinned = state_pins_find(stripe, state) != NULL;
    spin_unlock(&stripe->lock);
    return is_pinned;
}

void state_pins_free_fields(struct runtime *rt, void *state, const mesh_field *fields)
{
    if (!state_pins_defer(rt, state, fields, NULL, false))
        kept_release_state(fields, state);
}

void state_pins_free_state(struct runtime *rt, void *state)
{
    if (!state_pins_defer(rt, state, NULL, NULL, true))
        state_pins_free_memory(state);
}

bool state_pins_keep_actor(struct runtime *rt, struct actor *a)
{
    /* The inbox stays INBOX_RUNNING, so that no worker can acquire the removed actor through a stale hint. */
    assert(atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_RUNNING);
    return !a->class->reloadable && state_pins_defer(rt, actor_state(a), NULL, a, false);
}

void state_pins_reset(struct runtime *rt, struct actor *a)
{
    if (a->class->reloadable)
        return; /* a reloadable process allocates each state anew, so no address is reused */
    struct state_pins_stripe *stripe = state_pins_stripe_of(rt, actor_state(a));
    spin_lock(&stripe->lock);
    struct state_pin *pin = state_pins_find(stripe, actor_state(a));
    if (pin != NULL && pin->fields != NULL && pin->refs > pin->retired) {
        struct state_pin *next = memcpy(must_malloc(sizeof *pin), pin, sizeof *pin);
        next->fields = NULL;
        next->refs = ++next->retired;
        pin->refs -= pin->retired;
        pin->copy = must_copy(pin->state, a->class->module->ops.state_size);
        hash_table_remove(&stripe->table, &pin->hashed);
        hash_table_must_add(&stripe->table, &next->hashed);
    } else if (pin != NULL) {
        state_pins_clear_fields(pin);
    }
    spin_unlock(&stripe->lock);
    memset(actor_state(a), 0, a->class->module->ops.state_size);
}
