/* The const methods of a state with lists: see const_methods.h. */
#include "actor/runtime/typed/const_methods.h"

#include <stdio.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/arena.h"
#include "base/term/fields/kept.h"
#include "base/term/fields/memory.h"
#include "base/term/fields/method.h"
#include "base/util/alloc.h"
#include "base/util/minmax.h"

enum {
    /* A durable call is checked if the hash costs at most so many bytes. Otherwise it pays for hashing this many. */
    CONST_DURABLE_CHECK_BYTES = 2048,
    CONST_DURABLE_SHARE_BYTES = 256,
    CONST_SHARE_BYTES = 16, /* the same in a process that is not durable, where a write is not lost */
    CONST_INTERVAL_MIN = 64,
    CONST_WALK_BYTES = 1024, /* the pointers of lists up to this size are tested after each call */
    CONST_HELD_FRACTION = 4,
};

enum const_call {
    CONST_WRITES,  /* it is treated like any other method */
    CONST_CHECKED, /* the digest is compared after it */
    CONST_WALKED,  /* the pointers are tested after it */
    CONST_HELD,    /* its arguments are in its scratch, which may be held instead */
    CONST_TRUSTED, /* the elements have no pointers */
};

static ON_PATH uint64_t const_methods_bit(const struct module *module, const mesh_method *method)
{
    return UINT64_C(1) << ((size_t)(method - module->declared.methods) % 64);
}

/* A method always runs in a handler, so this is mesh_read_only. */
ON_PATH void const_methods_declare(mesh_process *self)
{
    if (self->requests.access == ACCESS_UNDECLARED)
        self->requests.access = ACCESS_READS;
}

/* ---- Checks ---- */

/* Reports that one of these methods has written, and treats them all as not const. */
__attribute__((cold)) static void const_methods_blame(mesh_process *self, uint64_t methods)
{
    struct module *module = (struct module *)actor_module(self->actor);
    char names[160] = "";
    size_t len = 0;
    atomic_fetch_or_explicit(&module->writing_methods, methods, memory_order_relaxed);
    for (const mesh_method *m = module->declared.methods; m->name != NULL && len < sizeof names; m++)
        if ((methods & const_methods_bit(module, m)) != 0)
            len += (size_t)snprintf(names + len, sizeof names - len, "%s%s", len > 0 ? " or " : "", m->name);
    hazard_report_in(self->coroutine, HAZARD_CONST_WRITE, log_name("method", mesh_str(names)), NULL);
}

/* Takes a new digest, and returns whether it differs from the one before, if there was one. */
static bool const_methods_rehash(mesh_process *self, void *state, struct kept_watch *watch, size_t *cost)
{
    const uint64_t before = watch->digest;
    const struct module *module = actor_module(self->actor);
    watch->digest = kept_hash_lists(module->layout, state, module->digest_key, cost);
    watch->suspects = 0;
    return before != 0 && before != watch->digest;
}

/* Makes the running step save the state as it is, even if the step is undone. */
static void const_methods_keep_state(mesh_process *self)
{
    struct coroutine *c = self->coroutine;
    if (self->callback != IN_HANDLER)
        return;
    self->requests.access = ACCESS_WRITES;
    if (c->step != NULL)
        coroutine_step_ops(c)->on_earlier_write(c->step);
}

/* Renews the digest, and returns whether calls that were not checked have written. That is then kept. */
static OFF_PATH bool const_methods_find_earlier_write(mesh_process *self, void *state, struct kept_watch *watch)
{
    const uint64_t suspects = watch->suspects;
    if (!const_methods_rehash(self, state, watch, &(size_t){0}))
        return false;
    const_methods_blame(self, suspects);
    const_methods_keep_state(self);
    return true;
}

void const_methods_settle(mesh_process *self, void *state)
{
    struct kept_watch *watch = kept_block_of(actor_module(self->actor)->layout, state)->watch;
    if (watch->digest != 0 && watch->suspects != 0)
        (void)const_methods_find_earlier_write(self, state, watch);
    watch->digest = watch->suspects = watch->unwalked = 0;
}

/* Makes sure that the watch has a digest of the lists as they are. False: the call must count as a write, because it
 * has one to save, or because a task may change the lists at any time. */
static OFF_PATH bool const_methods_take_digest(mesh_process *self, void *state, struct kept_watch *watch)
{
    if (watch->digest != 0 && watch->suspects == 0)
        return true;
    if (watch->digest == 0 && state_pins_has(self->runtime, state))
        return false;
    return !const_methods_find_earlier_write(self, state, watch);
}

static uint32_t const_methods_interval(const mesh_process *self, size_t cost)
{
    if (self->actor->class->is_checked || self->runtime->options.check_read_only)
        return 0;
    if (!self->actor->class->durable)
        return (uint32_t)min_u64(CONST_INTERVAL_MIN + cost / CONST_SHARE_BYTES, UINT32_MAX);
    return cost > CONST_DURABLE_CHECK_BYTES ? (uint32_t)min_u64(cost / CONST_DURABLE_SHARE_BYTES, UINT32_MAX) : 0;
}

static OFF_PATH bool const_methods_end_check(mesh_process *self, void *state, struct kept_watch *watch, uint64_t method)
{
    size_t cost;
    if (const_methods_rehash(self, state, watch, &cost)) {
        const_methods_blame(self, method);
        return false;
    }
    watch->checked |= method;
    watch->countdown = const_methods_interval(self, cost);
    const_methods_declare(self);
    return true;
}

/* ---- Temporary memory ---- */

static ON_PATH size_t const_methods_room(const struct kept_block *b)
{
    const size_t most = kept_list_bytes(b) / CONST_HELD_FRACTION;
    return most > b->watch->held_bytes ? most - b->watch->held_bytes : 0;
}

/* Copies what the arguments point to into the scratch. False: that is too much to hold, or belongs to a client. */
static OFF_PATH bool const_methods_copy_arguments(struct coroutine *c, mesh_frame_ *frame, size_t room)
{
    for (const mesh_field *row = frame->method->parameters; row->kind != MESH_FIELD_END_; row++) {
        if (method_is_client(row))
            return false;
        if (row->kind < MESH_FIELD_STRUCT_ || (fields_row_pointers(row) & FIELDS_COPIED) == 0)
            continue;
        void *at = (char *)frame + row->offset;
        const size_t size = fields_measure(row, at);
        if (size > room)
            return false;
        fields_relocate(row, at, arena_must_allocate(&scratch_of(c)->memory, size), size);
    }
    return true;
}

/* Holds the scratch of a call that has returned. False: it is too large, or the call has had other temporary memory. */
static ON_PATH bool const_methods_hold(struct coroutine *c, const struct kept_block *b)
{
    struct scratch *s = c->scratch;
    if (c->results != NULL || actor_has_clients(c->self.actor))
        return false;
    if (s == NULL)
        return true;
    const size_t size = arena_measure(s->memory);
    if (s->leftovers != NULL || s->rows.memory != NULL || s->rows.rings != NULL || size > const_methods_room(b))
        return false;
    arena_join(&b->watch->held, s->memory);
    b->watch->held_bytes += size;
    s->memory = NULL;
    return true;
}

/* Only a task can change a member of the state itself, and a task may have changed its elements too. */
static bool const_methods_walk(mesh_process *self, void *state, struct kept_watch *watch)
{
    const unsigned strays = kept_find_strays(actor_module(self->actor)->layout, state);
    if (__builtin_expect(strays == KEPT_STRAY_ELEMENT, 0) && !state_pins_has(self->runtime, state))
        const_methods_blame(self, watch->unwalked);
    if (strays == 0 && watch->held != NULL)
        kept_drop_held(watch);
    watch->unwalked = 0;
    return strays == 0;
}

/* ---- Calls ---- */

static enum const_call const_methods_choose(mesh_process *self, void *state, const struct kept_block *b,
                                            uint64_t method, mesh_frame_ *frame)
{
    const struct module *module = actor_module(self->actor);
    struct kept_watch *watch = b->watch;
    if ((atomic_load_explicit(&module->writing_methods, memory_order_relaxed) & method) != 0)
        return CONST_WRITES;
    if (watch->countdown == 0 || (watch->checked & method) == 0)
        return const_methods_take_digest(self, state, watch) ? CONST_CHECKED : CONST_WRITES;
    if (watch->digest == 0 && self->actor->class->durable && !const_methods_take_digest(self, state, watch))
        return CONST_WRITES;
    watch->countdown--;
    watch->suspects |= method;
    const_methods_declare(self);
    if (!module->layout->exposes_pointers)
        return CONST_TRUSTED;
    watch->unwalked |= method;
    return kept_list_bytes(b) > CONST_WALK_BYTES &&
                   (frame->method->parameters->kind == MESH_FIELD_END_ ||
                    const_methods_copy_arguments(self->coroutine, frame, const_methods_room(b)))
               ? CONST_HELD
               : CONST_WALKED;
}

/* An unsaved pointer cannot be tested without copying it, so a state that exposes one has no const methods. */
bool const_methods_begin(mesh_process *self, void *state, const mesh_method *method, mesh_frame_ *frame)
{
    const struct module *module = actor_module(self->actor);
    struct kept_block *b = kept_block_of(module->layout, state);
    if (module->layout->exposes_unsaved)
        return false;
    if (kept_list_bytes(b) == 0) {
        const_methods_declare(self);
        return true;
    }
    if (b->watch == NULL)
        b->watch = must_calloc(1, sizeof *b->watch);
    b->watch->call = (uint8_t)const_methods_choose(self, state, b, const_methods_bit(module, method), frame);
    return b->watch->call != CONST_WRITES;
}

bool const_methods_end(mesh_process *self, void *state, const mesh_method *method)
{
    const struct module *module = actor_module(self->actor);
    const struct kept_block *b = kept_block_of(module->layout, state);
    if (module->layout->exposes_unsaved || kept_list_bytes(b) == 0)
        return !module->layout->exposes_unsaved;
    struct kept_watch *watch = b->watch;
    if (watch->call == CONST_WRITES)
        return false;
    if (watch->call == CONST_TRUSTED || (watch->call == CONST_HELD && const_methods_hold(self->coroutine, b)))
        return true;
    if (watch->call == CONST_CHECKED ? const_methods_end_check(self, state, watch, const_methods_bit(module, method))
                                     : const_methods_walk(self, state, watch))
        return true;
    self->requests.access = ACCESS_WRITES;
    watch->digest = watch->suspects = watch->unwalked = 0;
    return false;
}

/* A test of the pointers cannot tell which call has written, and earlier ones have been answered already. */
void const_methods_keep_unchecked(mesh_process *self, void *state)
{
    const struct kept_block *b = kept_block_of(actor_module(self->actor)->layout, state);
    if (b != NULL && b->watch != NULL && (b->watch->call == CONST_WALKED || b->watch->call == CONST_HELD))
        const_methods_keep_state(self);
}
