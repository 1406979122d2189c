/* The retry rule for saved messages: posts, returned posts, reminders, and dead letters that are retried.
 *
 * Mesh delivers such a message until its handler succeeds. This pure state machine decides when the next attempt runs
 * and when the message is given up. delivery.c feeds it, and letter_rows.h stores its state.
 *
 * - A failed handler is an attempt. The delay before the next one doubles, up to an hour.
 * - A failed start of the process, and a retry that the handler requests, delay the message but are no attempts.
 * - A message that was running when its node died is a suspect. Each such death is a *signal*, and the message is given
 *   up at the second.
 *
 * A crash report names the message. A node that is killed names none, so for a while after an unclean end a "started"
 * marker is committed before each handler, and a marker that was never cleared counts as a signal. Many innocent
 * messages are in progress at such a time. So a suspect runs only when no node has died for a while, and only alone,
 * unless the previous one has run for as long. A post that is not exposed (posts_receive.c), and a reminder that the
 * running activation has set, have ended no node and need no marker. If one ends this node, its next attempt has one.
 *
 * In a shared store, a marker may also be that of a live node beyond a partition. A node that finds one therefore
 * *probes* it: at intervals, it raises a count in the marker, which a live writer resets (markers.c). The marker is a
 * signal only after ATTEMPTS_PROBES unanswered probes. Each is a commit, so a stall of the store does not count. */
#ifndef ACTOR_DURABLE_DELIVERY_ATTEMPTS_H
#define ACTOR_DURABLE_DELIVERY_ATTEMPTS_H

#include <stdbool.h>
#include <stdint.h>

enum {
    ATTEMPTS_POST_MAX = 8,
    ATTEMPTS_POST_DELAY_MS = 25,
    ATTEMPTS_REMINDER_MAX = 32,
    ATTEMPTS_REMINDER_DELAY_MS = 1000,
    ATTEMPTS_DELAY_MAX_MS = 3600 * 1000,
    ATTEMPTS_START_DELAY_MAX_MS = 30 * 1000,
    ATTEMPTS_SIGNALS_MAX = 2,
    ATTEMPTS_PROBES = 8,
    ATTEMPTS_PROBE_MIN_MS = 125,
    ATTEMPTS_MARKER_PERIODS = 10, /* markers are written for this many times suspect_ms after an unclean end */
};

struct attempts_policy {
    uint32_t max;        /* failed attempts after which a message is given up; at least 1 */
    uint32_t delay_ms;   /* the delay before the second attempt; at least 1 */
    uint32_t suspect_ms; /* how long a suspect waits */
    /* The interval between two probes of a marker; 0: the store has one writer, so a marker counts at once. */
    uint32_t probe_ms;
};

/* The saved history of one message's attempts. A zeroed struct is an empty history. Times are Unix times. */
struct attempts {
    uint32_t failures;
    uint32_t signals; /* the number of node deaths for which the message was blamed */
    union {
        uint32_t failed_starts; /* the number of consecutive failed starts */
        uint32_t probes;        /* in a stored marker, the number of unanswered probes */
    };
    bool started;      /* the marker: an attempt has begun, and its end is not saved */
    uint64_t since_ms; /* when the message was first delayed, or 0 if it never was */
    uint64_t last_ms;  /* when the current delay began */
    uint32_t delay_ms;
};

/* The inputs of attempts_decide, read just before a message is delivered. */
struct attempts_situation {
    uint64_t now_ms;
    uint64_t blocked_ms;       /* the process may not run user code for this long, as in a quarantine */
    uint64_t since_unclean_ms; /* time since the last unclean end of a node; UINT64_MAX: none is known */
    uint32_t blamed;           /* the number of crash reports that name this message */
    uint32_t random;           /* a random number for jitter */
    bool is_first;             /* no earlier attempt of the message can have ended a node */
    bool suspect_running;      /* an attempt of another suspect is in progress on this node */
};

enum attempts_verdict {
    ATTEMPTS_RUN,        /* run the handler */
    ATTEMPTS_RUN_MARKED, /* commit the history, which has the marker, and then run the handler */
    ATTEMPTS_PROBE,      /* commit the history, which has another probe, and then wait */
    ATTEMPTS_WAIT,
    ATTEMPTS_GIVE_UP,
};

struct attempts_decision {
    enum attempts_verdict verdict;
    bool changed;     /* the history must be saved */
    uint64_t wait_ms; /* the time until the next decision: at least 1 for ATTEMPTS_PROBE and ATTEMPTS_WAIT, else 0 */
};

/* Whether markers are still written at this time after an unclean end of a node. */
static inline bool attempts_need_markers(uint64_t since_unclean_ms, uint32_t suspect_ms)
{
    return since_unclean_ms < (uint64_t)ATTEMPTS_MARKER_PERIODS * suspect_ms;
}

/* Decides about the next attempt, and updates the history. */
struct attempts_decision attempts_decide(struct attempts *a, const struct attempts_policy *policy,
                                         const struct attempts_situation *s);

/* These record how an attempt has ended. The history of a successful attempt is deleted instead. */
void attempts_on_failure(struct attempts *a, const struct attempts_policy *policy, uint64_t now_ms);
void attempts_on_failed_start(struct attempts *a, const struct attempts_policy *policy, uint64_t now_ms);
void attempts_on_retry_request(struct attempts *a, uint32_t delay_ms, uint64_t now_ms);

/* The node that has written the marker `marked` edits the stored history with these. attempts_answer says that the
 * attempt still runs, and attempts_withdraw that it has ended without a save. Both return whether they have changed the
 * history. */
bool attempts_answer(struct attempts *stored, const struct attempts *marked);
bool attempts_withdraw(struct attempts *stored, const struct attempts *marked);

/* Returns the rest of the current delay. A jump of the clock prolongs a delay to at most twice its length. */
uint64_t attempts_remaining_ms(const struct attempts *a, uint64_t now_ms);

/* Returns the time by which a message that is due at due_ms takes its turn: the end of its delay, if that is later. So
 * a retry without a delay cannot starve other messages. */
uint64_t attempts_turn_ms(const struct attempts *a, uint64_t due_ms, uint64_t now_ms);

/* Returns the number of the next attempt, from 1. */
uint32_t attempts_next_number(const struct attempts *a);

#endif
