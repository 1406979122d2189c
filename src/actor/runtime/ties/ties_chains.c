/* Keeps a saved chain of timers from being doubled by a later state of its process.
 *
 * A handler may begin a chain once for each state: after a cast from restore, behind an unsaved flag, or for the first
 * client. It does not know that the chain of the previous state has been renewed. So each chain notes the *generation*
 * of the state that has begun it, and equal chains of two generations are joined. Those of one generation never are.
 *
 * A one-shot timer proves to be a chain only when its handler sets a successor. That also shows which arguments
 * identify the chain: the constant ones. So tick(7) doubles tick(0), but retry(a, 2) does not double retry(b, 0). The
 * chain that goes on first ends the other, which thus adds no tick.
 *
 * Generations with different numbers of equal chains are not joined, since the later one has not repeated the setup of
 * the earlier one. Nor are the chains of one-shot timers in a process that cannot notice a restart, because such a
 * process means to have each chain that it begins. All functions run as user code of the process. */
#include "actor/runtime/ties/ties_list.h"

#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/util/clock.h"

/* Comparing chains visits all ties. So a process with more than this many ties compares each chain only once, and not
 * at each tick. */
enum { TIES_FEW = 256 };

static bool ties_are_equal_terms(mesh_term a, mesh_term b)
{
    return bytes_equal((mesh_bytes){a.data, a.len}, (mesh_bytes){b.data, b.len});
}

/* Whether the three messages are tuples of one size, and `other` has each element that `fired` and `next` share. */
static bool ties_has_constants(mesh_term fired, mesh_term next, mesh_term other)
{
    mesh_reader readers[] = {mesh_reader_of(fired), mesh_reader_of(next), mesh_reader_of(other)};
    uint32_t sizes[3];
    mesh_term elements[3];
    for (int i = 0; i < 3; i++)
        if (mesh_read_tuple(&readers[i], &sizes[i]) != MESH_OK || sizes[i] != sizes[0])
            return false;
    for (uint32_t left = sizes[0]; left > 0; left--) {
        for (int i = 0; i < 3; i++)
            if (mesh_read_term(&readers[i], &elements[i]) != MESH_OK)
                return false;
        if (ties_are_equal_terms(elements[0], elements[1]) && !ties_are_equal_terms(elements[1], elements[2]))
            return false;
    }
    return true;
}

/* Whether `other` does the work of `next`, whose predecessor had the message `fired`. Different messages need a further
 * sign of that: the same delay, or the same first message. */
static bool ties_is_equal_chain(mesh_term fired, const struct tie *next, const struct tie *other)
{
    if (other->type != next->type || other->is_held || other->is_waiting)
        return false;
    if (ties_has_subject(other, ties_subject_of(next)))
        return next->type == TIE_TIMER || other->delay_ms == next->delay_ms;
    return (other->delay_ms == next->delay_ms || other->chain.root == next->chain.root) &&
           ties_has_constants(fired, ties_subject_of(next), ties_subject_of(other));
}

static void ties_end_double(struct ties *t, struct tie *tie)
{
    struct actor *a = t->actor;
    log_limited(&t->runtime->log, &t->runtime->log_errors, clock_now_ns(), MESH_LOG_INFO,
                "ending a timer that doubles a saved one", log_name("module", a->class->module_name),
                log_name("capability", a->class->capability_name),
                log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}));
    ties_cancel(t, tie, true);
    ties_end(t, tie);
}

/* Returns whether another generation has as many chains equal to `next` as the generation of `next` itself has. If so,
 * sets *generation to that other one. */
static bool ties_find_doubles(const struct ties *t, mesh_term fired, const struct tie *next, uint32_t *generation)
{
    uint32_t own = 0, doubles = 0;
    LIST_FOR_EACH (const struct tie, tie, &t->all, listed) {
        if (!ties_is_equal_chain(fired, next, tie))
            continue;
        if (tie->chain.generation == next->chain.generation) {
            own++;
        } else if (doubles == 0 || tie->chain.generation == *generation) {
            *generation = tie->chain.generation;
            doubles++;
        }
    }
    return doubles > 0 && doubles == own;
}

/* Ends the chains that duplicate `next`. The remaining chains are assigned to the later generation. A repeating timer
 * keeps the phase of the earlier one. */
static void ties_end_doubles(struct ties *t, mesh_term fired, struct tie *next)
{
    next->is_compared = true;
    for (uint32_t other = 0; ties_find_doubles(t, fired, next, &other);) {
        const uint32_t own = next->chain.generation;
        LIST_FOR_EACH_SAFE (struct tie, tie, &t->all, listed) {
            if (!ties_is_equal_chain(fired, next, tie))
                continue;
            if (tie->chain.generation == own) {
                tie->chain.generation = own > other ? own : other;
                ties_mark(t, tie);
            } else if (tie->chain.generation == other) {
                if (tie->type == TIE_INTERVAL && other < own && ties_due_ns(t, tie) != 0)
                    (void)timers_move(t->runtime, next->timer, ties_due_ns(t, tie));
                ties_end_double(t, tie);
            }
        }
    }
}

/* A chain may pass through several methods, whose timers cannot be compared. Such a chain is ended when it returns to
 * its first message, if a later generation has begun a chain with that message too. */
static void ties_end_doubled_cycle(struct ties *t, struct tie *next)
{
    if (phash2_binary((mesh_bytes){next->subject, next->len}) != next->chain.root)
        return;
    next->is_compared = true;
    LIST_FOR_EACH (const struct tie, tie, &t->all, listed) {
        if (tie->type == TIE_TIMER && !tie->is_held && tie->chain.root == next->chain.root &&
            tie->chain.generation > next->chain.generation) {
            ties_end_double(t, next);
            return;
        }
    }
}

/* A process with live clients notices a restart too, because they join again. */
void ties_join_chains(struct ties *t, mesh_term fired, struct tie *next)
{
    if (!ties_module_notices_restore(t) && !actor_has_clients(t->actor))
        return;
    if (next->is_compared && t->table.count > TIES_FEW)
        return;
    if (ties_method_of(t, fired) == ties_method_of(t, ties_subject_of(next)))
        ties_end_doubles(t, fired, next);
    else
        ties_end_doubled_cycle(t, next);
}

void ties_join_intervals(struct ties *t)
{
    t->has_new_interval = false;
    LIST_FOR_EACH (struct tie, tie, &t->all, listed)
        if (tie->type == TIE_INTERVAL && !tie->is_compared && !tie->is_held && !tie->is_waiting)
            ties_end_doubles(t, ties_subject_of(tie), tie);
}
