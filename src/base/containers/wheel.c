/* Hashed timer wheel with 1,024 slots: see wheel.h.
 *
 * A call adds a deadline and cancels it microseconds later, so both must be cheap. A tick is one slot's width of
 * absolute time, and a timer of tick t is in slot t % 1024. A timer more than one revolution away stays in its slot;
 * each slot records its lowest tick, so earlier revolutions cost one comparison unless another timer of that slot is
 * due. A bitmap skips empty slots. The overall lowest tick is cached, and recomputed only when it is reached.
 *
 * Deadlines are rounded up to a tick, so a timer is never early and less than one slot late. */
#include "base/containers/wheel.h"

#include "base/util/container_of.h"
#include "base/util/minmax.h"

static struct timer *wheel_timer_of(struct list *link)
{
    return container_of(link, struct timer, link);
}

static unsigned wheel_slot_of(uint64_t tick)
{
    return (unsigned)(tick % WHEEL_SLOTS);
}

static void wheel_mark(struct wheel *wheel, unsigned slot, bool filled)
{
    uint64_t bit = UINT64_C(1) << (slot % 64);
    if (filled)
        wheel->filled[slot / 64] |= bit;
    else
        wheel->filled[slot / 64] &= ~bit;
}

/* Returns the distance from slot `from` to the next non-empty slot, with wrap-around, or WHEEL_SLOTS if all are
 * empty. */
static unsigned wheel_distance(const struct wheel *wheel, unsigned from)
{
    unsigned word = from / 64;
    uint64_t bits = wheel->filled[word] & (UINT64_MAX << (from % 64));
    for (unsigned i = 0; i <= WHEEL_WORDS; i++) {
        if (bits != 0)
            return (word * 64 + (unsigned)__builtin_ctzll(bits) - from) % WHEEL_SLOTS;
        word = (word + 1) % WHEEL_WORDS;
        bits = wheel->filled[word];
    }
    return WHEEL_SLOTS;
}

void wheel_init(struct wheel *wheel, enum wheel_resolution resolution, uint64_t now_ns)
{
    *wheel = (struct wheel){.tick = now_ns >> resolution, .resolution = resolution};
    list_init(&wheel->due);
    for (unsigned slot = 0; slot < WHEEL_SLOTS; slot++)
        list_init(&wheel->slots[slot]);
}

void wheel_add(struct wheel *wheel, struct timer *timer, uint64_t deadline_ns)
{
    wheel_remove(wheel, timer);
    uint64_t tick = deadline_ns > 0 ? ((deadline_ns - 1) >> wheel->resolution) + 1 : 0;
    if (tick <= wheel->tick)
        tick = wheel->tick + 1;
    unsigned slot = wheel_slot_of(tick);
    struct list *head = &wheel->slots[slot];
    if (list_is_empty(head) || tick < wheel->first[slot])
        wheel->first[slot] = tick;
    if (wheel->count == 0 || tick < wheel->soonest)
        wheel->soonest = tick;
    timer->deadline_ns = deadline_ns;
    timer->tick = tick;
    list_append(head, &timer->link);
    wheel_mark(wheel, slot, true);
    wheel->count++;
}

bool wheel_remove(struct wheel *wheel, struct timer *timer)
{
    if (!timer_pending(timer))
        return false;
    list_unlink(&timer->link);
    wheel->count--;
    /* Marks the timer's slot as empty if it now is. This is also correct for a due timer, which left it earlier. */
    unsigned slot = wheel_slot_of(timer->tick);
    if (list_is_empty(&wheel->slots[slot]))
        wheel_mark(wheel, slot, false);
    return true;
}

void wheel_remove_if(struct wheel *wheel, unsigned slot, bool (*matches)(void *context, const struct timer *timer),
                     void *context, struct list *removed)
{
    LIST_FOR_EACH_SAFE (struct timer, timer, &wheel->slots[slot], link)
        if (matches(context, timer)) {
            wheel_remove(wheel, timer);
            list_append(removed, &timer->link);
        }
}

/* Moves the timers of a slot that are due by `tick` to the end of `expired`, and recomputes the slot's lowest tick. */
static void wheel_expire(struct wheel *wheel, unsigned slot, uint64_t tick, struct list *expired)
{
    struct list *head = &wheel->slots[slot];
    uint64_t first = UINT64_MAX;
    LIST_FOR_EACH_SAFE (struct timer, timer, head, link)
        if (timer->tick <= tick) {
            list_unlink(&timer->link);
            list_append(expired, &timer->link);
        } else if (timer->tick < first) {
            first = timer->tick;
        }
    wheel->first[slot] = first;
    wheel_mark(wheel, slot, !list_is_empty(head));
}

/* Merges two NULL-terminated lists of timers that are sorted by deadline. In a tie, the timer of `a` goes first. */
static struct list *wheel_merge(struct list *a, struct list *b)
{
    struct list *chain = NULL;
    struct list **end = &chain;
    while (a != NULL && b != NULL) {
        struct list **lower = wheel_timer_of(b)->deadline_ns < wheel_timer_of(a)->deadline_ns ? &b : &a;
        *end = *lower;
        end = &(*lower)->next;
        *lower = *end;
    }
    *end = a != NULL ? a : b;
    return chain;
}

/* Sorts by deadline with a stable bottom-up merge sort. runs[i] is a sorted chain of 2^i timers, or NULL. */
static void wheel_sort(struct list *head)
{
    struct list *runs[48] = {NULL};
    head->prev->next = NULL;
    for (struct list *link = head->next, *next; link != NULL; link = next) {
        next = link->next;
        link->next = NULL;
        unsigned i = 0;
        for (; runs[i] != NULL; i++) {
            link = wheel_merge(runs[i], link);
            runs[i] = NULL;
        }
        runs[i] = link;
    }
    struct list *sorted = NULL;
    for (unsigned i = 0; i < sizeof runs / sizeof *runs; i++)
        sorted = wheel_merge(runs[i], sorted);
    list_init(head);
    for (struct list *next; sorted != NULL; sorted = next) {
        next = sorted->next;
        list_append(head, sorted);
    }
}

/* Whether a non-empty list of timers is sorted by deadline. Timers with equal delays are in order already. */
static bool wheel_is_sorted(struct list *head)
{
    struct list *link = head->next;
    while (link->next != head && wheel_timer_of(link)->deadline_ns <= wheel_timer_of(link->next)->deadline_ns)
        link = link->next;
    return link->next == head;
}

/* Sorts the expired timers and appends them to the due list. */
static void wheel_add_due(struct wheel *wheel, struct list *expired)
{
    if (list_is_empty(expired))
        return;
    if (!wheel_is_sorted(expired))
        wheel_sort(expired);
    list_prepend_all(wheel->due.prev, expired); /* inserts the expired timers after the last due one */
}

/* Returns the lowest tick recorded in the slots, or UINT64_MAX if they are empty. */
static uint64_t wheel_search(const struct wheel *wheel)
{
    uint64_t next = UINT64_MAX;
    for (unsigned i = 0; wheel->count > 0 && i < WHEEL_SLOTS; i++) {
        uint64_t base = wheel->tick + 1;
        i += wheel_distance(wheel, wheel_slot_of(base + i));
        if (i >= WHEEL_SLOTS)
            break;
        uint64_t first = wheel->first[wheel_slot_of(base + i)];
        if (first < next)
            next = first;
        if (next <= base + i)
            break; /* this timer expires within one revolution, so no later slot has an earlier one */
    }
    return next;
}

static void wheel_advance_ticks(struct wheel *wheel, uint64_t now_ns)
{
    uint64_t tick = now_ns >> wheel->resolution;
    if (tick <= wheel->tick)
        return;
    if (wheel->count == 0 || tick < wheel->soonest) {
        wheel->tick = tick;
        return;
    }
    uint64_t passed = tick - wheel->tick;
    unsigned from = wheel_slot_of(wheel->tick + 1);
    unsigned span = passed < WHEEL_SLOTS ? (unsigned)passed : WHEEL_SLOTS;
    struct list expired;
    list_init(&expired);
    for (unsigned i = 0; i < span; i++) {
        i += wheel_distance(wheel, (from + i) % WHEEL_SLOTS);
        unsigned slot = (from + i) % WHEEL_SLOTS;
        if (i < span && wheel->first[slot] <= tick)
            wheel_expire(wheel, slot, tick, &expired);
    }
    wheel->tick = tick;
    wheel->soonest = wheel_search(wheel);
    wheel_add_due(wheel, &expired);
}

void wheel_advance_exactly(struct wheel *wheel, uint64_t now_ns)
{
    wheel_advance_ticks(wheel, now_ns);
    if (now_ns >= wheel->hurried_ns)
        wheel->hurried_ns = 0;
    /* Deadlines are rounded up to ticks, so any timer that has expired but is not yet due is in the next slot. */
    unsigned slot = wheel_slot_of(wheel->tick + 1);
    LIST_FOR_EACH (struct timer, timer, &wheel->slots[slot], link)
        if (timer->deadline_ns <= now_ns)
            timer->tick = wheel->tick;
    struct list expired;
    list_init(&expired);
    wheel_expire(wheel, slot, wheel->tick, &expired);
    wheel_add_due(wheel, &expired);
}

void wheel_advance(struct wheel *wheel, uint64_t now_ns)
{
    if (wheel->hurried_ns != 0)
        wheel_advance_exactly(wheel, now_ns);
    else
        wheel_advance_ticks(wheel, now_ns);
}

struct timer *wheel_pop(struct wheel *wheel)
{
    if (list_is_empty(&wheel->due))
        return NULL;
    struct list *link = wheel->due.next;
    list_unlink(link);
    wheel->count--;
    return wheel_timer_of(link);
}

static uint64_t wheel_ns_of(const struct wheel *wheel, uint64_t tick)
{
    return tick > UINT64_MAX >> wheel->resolution ? UINT64_MAX : tick << wheel->resolution;
}

uint64_t wheel_next_ns(const struct wheel *wheel)
{
    if (wheel->count == 0)
        return UINT64_MAX;
    return !list_is_empty(&wheel->due) || wheel->hurried_ns != 0 ? 0 : wheel_ns_of(wheel, wheel->soonest);
}

uint64_t wheel_first_ns(const struct wheel *wheel)
{
    if (!list_is_empty(&wheel->due))
        return 0;
    uint64_t next = wheel_ns_of(wheel, wheel_search(wheel));
    if (next == UINT64_MAX)
        return next;
    const struct list *head = &wheel->slots[wheel_slot_of(next >> wheel->resolution)];
    LIST_FOR_EACH (const struct timer, timer, head, link)
        next = min_u64(next, timer->deadline_ns);
    return next;
}
