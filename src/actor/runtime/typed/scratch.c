/* The scratch of a callback or task: see scratch.h. */
#include "actor/runtime/typed/scratch.h"

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/typed/leftovers.h"
#include "actor/runtime/typed/typed_state.h"
#include "base/containers/arena.h"
#include "base/containers/stack.h"
#include "base/term/fields/kept.h"
#include "base/term/fields/memory.h"

/* A task that holds more memory is reported, and so is more memory in the structs that tasks have filled. */
enum { SCRATCH_LARGE_BYTES = 64 << 20 };

struct scratch *scratch_of(struct coroutine *c)
{
    if (c->scratch == NULL) {
        struct arena *memory = NULL;
        c->scratch = arena_must_allocate(&memory, sizeof *c->scratch);
        *c->scratch = (struct scratch){.memory = memory};
    }
    return c->scratch;
}

/* Returns the state of the process that runs on c, which is empty in a task. */
static mesh_bytes scratch_state(const struct coroutine *c)
{
    struct actor *a = c->self.actor;
    return a != NULL ? (mesh_bytes){actor_module_state(a), actor_module(a)->ops.state_size} : (mesh_bytes){0};
}

/* Whether c runs a process whose state has members that are copied after a callback. */
static bool scratch_copies_state(const struct coroutine *c)
{
    return c->self.actor != NULL && (actor_module(c->self.actor)->pointers & FIELDS_KEPT) != 0;
}

/* Reports a task whose memory has grown large, once. The checks become rarer, since each takes linear time. */
static OFF_PATH void scratch_check_size(struct coroutine *c)
{
    struct scratch *s = c->scratch;
    s->uses_at_check = s->uses + s->uses / 4 + 16;
    const size_t size = s->uses > 1 ? arena_measure(s->memory) + leftovers_measure(s->leftovers) : 0;
    if (size <= SCRATCH_LARGE_BYTES)
        return;
    s->uses_at_check = SIZE_MAX;
    log_write(&c->self.runtime->log, MESH_LOG_WARN, "task holds much memory until it returns",
              log_number("bytes", (int64_t)size),
              log_bytes("hint", mesh_str("in a task that runs for ever, call mesh_release_all() after each round")));
}

static ON_PATH void scratch_note_growth(struct coroutine *c)
{
    struct scratch *s = scratch_of(c);
    if (c->self.actor == NULL && ++s->uses >= s->uses_at_check)
        scratch_check_size(c);
}

struct arena **scratch_memory_for(const void *owner)
{
    struct coroutine *c = (struct coroutine *)state_pins_caller(); /* also finds c from its blocking function */
    if (c == NULL || (owner != NULL && (c->self.actor == NULL ||
                                        (!scratch_copies_state(c) && fields_is_within(scratch_state(c), owner)))))
        return NULL;
    scratch_note_growth(c);
    return &c->scratch->memory;
}

/* Returns the leftovers to which the running task adds its own memory. */
static struct leftovers *scratch_own_leftovers(struct coroutine *c)
{
    struct scratch *s = scratch_of(c);
    if (s->leftovers == NULL)
        s->leftovers = leftovers_create();
    return s->leftovers;
}

void scratch_lend(struct coroutine *c, const mesh_result *reply, struct arena *memory)
{
    scratch_note_growth(c);
    leftovers_lend(scratch_own_leftovers(c), reply->held, memory);
    c->spare_releases = 1;
}

/* Whether an address is that of a local variable of a task, or of the blocking function that the thread runs for it. */
static bool scratch_is_on_stack(const struct coroutine *c, const void *address)
{
    const struct stack *stack = coroutine_here() == c ? c->stack : stack_of_thread();
    return fields_is_within((mesh_bytes){c->stack->low, (uintptr_t)c->stack->top - (uintptr_t)c->stack->low},
                            address) ||
           fields_is_within((mesh_bytes){stack->low, (uintptr_t)stack->top - (uintptr_t)stack->low}, address) ||
           context_is_on_fake_stack(address);
}

struct pieces_place scratch_place_of(const void *owner)
{
    struct coroutine *c = (struct coroutine *)state_pins_caller();
    /* With must_not_suspend, c runs the callback of an asynchronous call. */
    if (c == NULL || c->self.actor != NULL || c->must_not_suspend)
        return (struct pieces_place){.owner = owner};
    scratch_note_growth(c);
    struct pieces_place place = {leftovers_scope(scratch_own_leftovers(c)), owner, owner,
                                 .is_local = scratch_is_on_stack(c, owner)};
    if (!place.is_local && !pieces_find_root(&place)) /* the search of the arena comes last, since it may be long */
        place.is_local = arena_contains(c->scratch->memory, owner);
    return place;
}

struct leftovers *scratch_hand_over(struct coroutine *c)
{
    c->spare_releases = 0;
    if (c->scratch == NULL && c->results == NULL)
        return NULL;
    struct leftovers *l = c->scratch != NULL ? scratch_own_leftovers(c) : leftovers_create();
    leftovers_add_results(l, result_take_tracked(c));
    if (c->scratch != NULL)
        leftovers_add_memory(l, c->scratch->memory);
    c->scratch = NULL;
    return l;
}

/* Whether an address lies in memory that ends, or is copied, when the code on the coroutine returns. */
static bool scratch_is_local(const void *coroutine, const void *address)
{
    const struct coroutine *c = coroutine;
    if (scratch_copies_state(c)) {
        const struct kept_block *block =
            typed_state_block(actor_module(c->self.actor), actor_module_state(c->self.actor));
        if (fields_is_within(scratch_state(c), address) || kept_contains(block, address))
            return true;
    }
    return scratch_is_on_stack(c, address) || arena_contains(c->scratch->memory, address);
}

void scratch_inherit(struct leftovers *leftovers)
{
    struct coroutine *c = (struct coroutine *)state_pins_caller();
    if (c == NULL) {
        leftovers_keep_on_thread(leftovers);
        return;
    }
    struct scratch *s = scratch_of(c);
    leftovers_claim(leftovers, s->leftovers, scratch_is_local, c);
    leftovers_join(&s->leftovers, leftovers);
    scratch_note_growth(c);
}

void scratch_check_leftovers(struct runtime *rt)
{
    static atomic_flag has_reported_thread = ATOMIC_FLAG_INIT, has_reported_structs = ATOMIC_FLAG_INIT;
    if (state_pins_caller() == NULL && leftovers_trim_thread() && !atomic_flag_test_and_set(&has_reported_thread))
        log_write(&rt->log, MESH_LOG_WARN, "thread loses the memory of earlier tasks",
                  log_bytes("hint", mesh_str("copy what you need of their results, and call mesh_release_all()")));
    const size_t size = pieces_measure_left();
    if (size > SCRATCH_LARGE_BYTES && !atomic_flag_test_and_set(&has_reported_structs))
        log_write(&rt->log, MESH_LOG_WARN, "tasks have left much memory to structs", log_number("bytes", (int64_t)size),
                  log_bytes("hint", mesh_str("call mesh_struct_free before you free a struct that a task has filled")));
}

int scratch_release_all(void)
{
    struct coroutine *c = coroutine_here();
    if (state_pins_caller() != c || (c != NULL && (c->self.actor != NULL || c->must_not_suspend)))
        return MESH_ECONTEXT;
    if (c == NULL) {
        leftovers_free_thread();
        return MESH_OK;
    }
    struct worker *w = user_end(c);
    c->spare_releases = 0;
    result_release_tracked(w, c);
    user_begin(w);
    scratch_check_leftovers(c->self.runtime);
    return MESH_OK;
}

mesh_term scratch_copy(struct coroutine *c, mesh_term term)
{
    uint8_t *copy = arena_must_allocate(&scratch_of(c)->memory, term.len);
    bytes_put(copy, term.data, term.len);
    return (mesh_term){.data = copy, .len = term.len};
}

int scratch_note_effect(int rc)
{
    struct coroutine *c = rc != MESH_OK ? coroutine_here() : NULL;
    if (c != NULL && c->self.callback == IN_HANDLER && scratch_of(c)->failure == MESH_OK)
        c->scratch->failure = rc;
    return rc;
}

int scratch_note_send(int rc)
{
    const bool is_of_arguments = rc == MESH_EINVAL || rc == MESH_EBADTERM || rc == MESH_ETOOBIG || rc == MESH_EBADID ||
                                 rc == MESH_EBADNAME || rc == MESH_ENOMODULE;
    return is_of_arguments ? scratch_note_effect(rc) : rc;
}

void scratch_release(struct coroutine *c)
{
    struct scratch *s = c->scratch;
    c->scratch = NULL;
    if (s == NULL)
        return;
    if (s->leftovers != NULL)
        leftovers_free(s->leftovers, c->self.actor != NULL);
    if (s->rows.memory != NULL)
        arena_free(s->rows.memory);
    arena_free(s->memory);
}
