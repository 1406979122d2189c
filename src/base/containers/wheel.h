/* Timer wheel for many deadlines, most of which are cancelled before they expire. Adding and removing take constant
 * time.
 *
 * Each worker has its own wheel, which is not thread-safe. The caller supplies the time, in nanoseconds of any
 * monotonic clock. A timer is never due before its deadline, and at most one slot after it if wheel_advance is
 * called on time. */
#ifndef BASE_CONTAINERS_WHEEL_H
#define BASE_CONTAINERS_WHEEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/util/list.h"

/* The width of a slot of the wheel, which is 2^resolution nanoseconds. */
enum wheel_resolution {
    WHEEL_FINE = 20,   /* 1.05 ms; a revolution takes 1.07 s */
    WHEEL_COARSE = 24, /* 16.8 ms; a revolution takes 17.2 s */
};

enum { WHEEL_SLOTS = 1024, WHEEL_WORDS = WHEEL_SLOTS / 64 };

/* A timer is embedded in its owner's struct, which must not move or be freed while the timer is pending. A zeroed timer
 * is not pending. The fields belong to the wheel, but deadline_ns may be read at any time. */
struct timer {
    struct list link;
    uint64_t deadline_ns;
    uint64_t tick;
};

struct wheel {
    uint64_t tick;       /* the current tick; all timers up to it are due or removed */
    size_t count;        /* the number of pending timers, including those that are due */
    uint64_t soonest;    /* no timer in any slot has an earlier tick than this; undefined if count is 0 */
    uint64_t hurried_ns; /* the time that was passed to wheel_hurry; 0 once the wheel has reached it */
    enum wheel_resolution resolution;
    struct list due;
    uint64_t filled[WHEEL_WORDS]; /* bit s is set if slots[s] is not empty */
    uint64_t first[WHEEL_SLOTS];  /* no timer in slots[s] has an earlier tick than first[s]; undefined if it is empty */
    struct list slots[WHEEL_SLOTS];
};

/* Initializes an empty wheel, which must not move afterwards. */
void wheel_init(struct wheel *wheel, enum wheel_resolution resolution, uint64_t now_ns);

/* Schedules or reschedules a timer. A past deadline becomes due at the next tick, not immediately, so that a loop of
 * wheel_pop and wheel_add terminates. */
void wheel_add(struct wheel *wheel, struct timer *timer, uint64_t deadline_ns);

/* Makes wheel_advance behave like wheel_advance_exactly until the wheel has reached now_ns, which must not be 0, so
 * that a timer with that deadline need not wait for the end of its slot. Until then wheel_next_ns returns 0, unless the
 * wheel is empty. */
static inline void wheel_hurry(struct wheel *wheel, uint64_t now_ns)
{
    wheel->hurried_ns = now_ns > wheel->hurried_ns ? now_ns : wheel->hurried_ns;
}

/* Cancels a timer, even a due one. Returns whether it was pending. */
bool wheel_remove(struct wheel *wheel, struct timer *timer);

/* Cancels the timers in one slot for which `matches` returns true, and appends them to the list `removed`. */
void wheel_remove_if(struct wheel *wheel, unsigned slot, bool (*matches)(void *context, const struct timer *timer),
                     void *context, struct list *removed);

/* Makes the timers of all elapsed ticks due. Does nothing if time has not advanced. The cost depends on the number of
 * slots and timers, not on the elapsed time. */
void wheel_advance(struct wheel *wheel, uint64_t now_ns);

/* Makes every timer due whose deadline has passed, even within the current tick. That takes a scan of one slot. */
void wheel_advance_exactly(struct wheel *wheel, uint64_t now_ns);

/* Removes and returns the next due timer, or NULL. The timers of one wheel_advance come in deadline order, and in
 * insertion order for ties. Timers may be added and removed between calls. */
struct timer *wheel_pop(struct wheel *wheel);

/* Returns when to call wheel_advance next: 0 if timers are due, UINT64_MAX if the wheel is empty. After wheel_remove
 * the result may be too early, so query it again after each advance. */
uint64_t wheel_next_ns(const struct wheel *wheel);

/* Returns when to call wheel_advance_exactly next: 0 if timers are due, UINT64_MAX if the wheel is empty. */
uint64_t wheel_first_ns(const struct wheel *wheel);

static inline bool timer_pending(const struct timer *timer)
{
    return timer->link.next != NULL;
}

#endif
