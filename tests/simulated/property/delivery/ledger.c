/* Keeps the letters of a run, and checks the promises of ledger.h. */
#include "simulated/property/delivery/ledger.h"

#include <inttypes.h>
#include <mesh_test.h>

#include "support/check.h"

enum { LETTERS_MAX = 4 * JOBS_MAX, FLOOD = 64, LATE_OVERTAKERS_MAX = 8, TIMER_SLACK_MS = 2 };

#define NOT_CALM UINT64_MAX

/* The letters that are handled while a timer is due. */
struct overtakers {
    int count, late;
    uint64_t first_ms;
};

struct letter {
    int job, sender;
    enum means means;
    int stay; /* two letters of a sender have the same one if it has not moved between them */
    enum { SENDING, ACCEPTED, REFUSED, REPEATED } state;
    bool is_saved, was_calm;
    struct overtakers overtakers;
    uint64_t sent_ms;
    uint32_t owed, allowed, handled; /* a bit for each actor that must, may, and did handle it */
};

static struct ledger {
    struct letter letter[LETTERS_MAX];
    int letters, running;
    struct account {
        int node, stay; /* node is -1 before its first handler */
        int64_t changes;
        uint32_t channels;
        uint64_t toggled_ms[CHANNELS];
        uint64_t ticks, tick_due_ms; /* the latest time at which the next tick is due, or 0 */
        struct overtakers tick_overtakers;
    } account[ACTORS_MAX];
    uint64_t calm_ms, event_ms;
    bool is_traced;
    char failure[300];
} ledger;

struct ledger_totals ledger_totals;

void ledger_begin(void)
{
    memset(&ledger, 0, sizeof ledger);
    ledger.calm_ms = NOT_CALM;
    ledger.is_traced = getenv("TRACE") != NULL;
    for (int actor = 0; actor < ACTORS_MAX; actor++)
        ledger.account[actor].node = -1;
}

void ledger_trace(const char *format, ...)
{
    if (!ledger.is_traced)
        return;
    va_list args;
    va_start(args, format);
    printf("%7" PRIu64 " ", mesh_test_now_ms());
    vprintf(format, args);
    printf("\n");
    fflush(stdout);
    va_end(args);
}

void ledger_fail(const char *format, ...)
{
    if (ledger.failure[0] != '\0')
        return;
    va_list args;
    va_start(args, format);
    vsnprintf(ledger.failure, sizeof ledger.failure, format, args);
    va_end(args);
    ledger_trace("FAILED: %s", ledger.failure);
}

const char *ledger_failure(void)
{
    return ledger.failure[0] != '\0' ? ledger.failure : NULL;
}

static const struct job *job_of(const struct letter *l)
{
    return &program.job[l->job];
}

/* The next call overwrites the text. */
static const char *describe(const struct letter *l)
{
    static const char *const means[] = {"cast", "waiting cast", "call", "timer"};
    static char text[120];
    char sender[24] = "the client", receiver[24];
    const struct job *job = job_of(l);
    if (l->sender != CLIENT)
        snprintf(sender, sizeof sender, "%s[%d]", program_is_durable(l->sender) ? "durable " : "", l->sender);
    if (l->means == BY_CHANNEL)
        snprintf(receiver, sizeof receiver, "channel %d", job->channel);
    else
        snprintf(receiver, sizeof receiver, "%s[%d]", program_is_durable(job->to) ? "durable " : "", job->to);
    const char *channel = job->channel >= FIRST_NAME ? "name" : job->channel >= FIRST_GROUP ? "group" : "topic";
    snprintf(text, sizeof text, "#%d (%s%s from %s to %s)", (int)(l - ledger.letter), l->is_saved ? "saved " : "",
             l->means == BY_CHANNEL ? channel : means[l->means], sender, receiver);
    return text;
}

/* ---- Sending ---- */

static void address_to_channel(struct letter *l, int channel)
{
    for (int actor = 0; actor < program.workers; actor++) {
        const bool listens = ledger_is_listening(actor, channel);
        const bool is_recent = l->sent_ms <= ledger.account[actor].toggled_ms[channel] + LEDGER_TRANSIT_MS;
        l->allowed |= (uint32_t)(listens || is_recent) << actor;
        l->owed |= (uint32_t)(listens && !is_recent && l->was_calm) << actor;
    }
}

int ledger_on_send(int job, enum means means, int sender, int node, bool is_saved)
{
    assert_true(ledger.letters < LETTERS_MAX);
    struct letter *l = &ledger.letter[ledger.letters];
    *l = (struct letter){.job = job,
                         .sender = sender,
                         .means = means,
                         .stay = sender == CLIENT ? node : ledger.account[sender].stay,
                         .is_saved = is_saved,
                         .was_calm = ledger.calm_ms != NOT_CALM,
                         .sent_ms = ledger.event_ms = mesh_test_now_ms()};
    if (l->means == BY_CHANNEL)
        address_to_channel(l, job_of(l)->channel);
    else
        l->owed = l->allowed = 1U << job_of(l)->to;
    ledger_totals.letters++;
    ledger_trace("n%d sends %s", node, describe(l));
    return ledger.letters++;
}

/* Counts what may be in the mailbox of the letter's receiver, or wait for room there. */
static uint32_t count_backlog(const struct letter *waiting)
{
    const int actor = job_of(waiting)->to;
    uint32_t count = program.role[actor].tick_ms > 0;
    for (const struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        count += l != waiting && l->state <= ACCEPTED && ((l->allowed & ~l->handled) >> actor & 1) != 0;
    return count;
}

static bool may_be_refused(const struct letter *l, int error)
{
    const struct job *job = job_of(l);
    const bool *has = program.has;
    if (l->means == BY_TIMER)
        return false;
    if (l->means == BY_WAITING_CAST && error == MESH_ECYCLE)
        return has[MUTUAL_WAITS] && has[SMALL_MAILBOXES] && count_backlog(l) >= program.max_mailbox;
    if (l->means == BY_WAITING_CAST) /* it has a short timeout */
        return error == MESH_ETIMEOUT && job->may_deadlock &&
               (has[FEW_PROCESSES] || (has[SMALL_MAILBOXES] && count_backlog(l) > 0));
    if (error == MESH_ENOPROCESS)
        return l->means == BY_CHANNEL && job->channel >= FIRST_NAME && l->owed == 0;
    if (error == MESH_ELIMIT)
        return has[FEW_PROCESSES] && l->means != BY_CHANNEL;
    return error == MESH_EBUSY && (has[SMALL_MAILBOXES] || has[NARROW_LINKS] || has[FEW_PROCESSES]);
}

void ledger_on_result(int letter, int error)
{
    struct letter *l = &ledger.letter[letter];
    l->state = error == MESH_OK ? ACCEPTED : REFUSED;
    if (error == MESH_OK) {
        ledger_totals.waits += l->means == BY_WAITING_CAST && mesh_test_now_ms() > l->sent_ms;
        EXPECT(l->means != BY_CALL || l->handled != 0, "%s is answered, but not handled", describe(l));
        return;
    }
    ledger_totals.refusals++;
    ledger_trace("#%d is refused with %s", letter, mesh_error_name(error));
    EXPECT(may_be_refused(l, error), "%s has failed with %s", describe(l), mesh_error_name(error));
    EXPECT(l->handled == 0, "%s is handled, and has failed with %s", describe(l), mesh_error_name(error));
}

/* ---- Handling ---- */

static bool must_precede(const struct letter *first, const struct letter *later)
{
    const struct job *a = job_of(first), *b = job_of(later);
    if (first->sender != later->sender || (first->stay != later->stay && !first->is_saved))
        return false;
    if (first->means == BY_CHANNEL && later->means == BY_CHANNEL) /* a listener that moves has another pid */
        return a->channel == b->channel && (a->channel < FIRST_GROUP || first->owed != 0);
    return first->means < BY_TIMER && later->means < BY_TIMER;
}

static void check_order(const struct letter *l, int actor)
{
    for (const struct letter *later = l + 1; later < ledger.letter + ledger.letters; later++)
        EXPECT((later->handled >> actor & 1) == 0 || !must_precede(l, later), "%s is handled after #%d", describe(l),
               (int)(later - ledger.letter));
}

static bool is_overdue(uint64_t due_ms)
{
    return ledger.calm_ms <= due_ms && due_ms + TIMER_SLACK_MS < mesh_test_now_ms();
}

/* A timer lets fewer letters than a flood go first, and only for a thirty-second of its delay. A few more may take the
 * share of time that the mailbox has after other timers. */
static bool may_overtake(struct overtakers *o, uint32_t delay_ms)
{
    o->first_ms = o->count++ == 0 ? mesh_test_now_ms() : o->first_ms;
    o->late += mesh_test_now_ms() > o->first_ms + delay_ms / 32 + 1;
    return o->count < FLOOD && o->late <= LATE_OVERTAKERS_MAX;
}

/* The actor handles a letter of its mailbox. */
static void check_punctuality(int actor)
{
    struct account *a = &ledger.account[actor];
    for (struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        if (l->means == BY_TIMER && l->sender == actor && l->handled == 0 &&
            is_overdue(l->sent_ms + job_of(l)->delay_ms))
            EXPECT(may_overtake(&l->overtakers, job_of(l)->delay_ms), "%s is due, and waits behind a flood",
                   describe(l));
    if (a->tick_due_ms != 0 && is_overdue(a->tick_due_ms))
        EXPECT(may_overtake(&a->tick_overtakers, program.role[actor].tick_ms),
               "a tick of [%d] is due, and waits behind a flood", actor);
}

static void note_place(int actor, int node)
{
    struct account *a = &ledger.account[actor];
    ledger_totals.moves += a->node >= 0 && a->node != node;
    a->stay += a->node != node;
    a->node = node;
}

int ledger_on_handler(int letter, int actor, int node)
{
    struct letter *l = &ledger.letter[letter];
    const struct job *job = job_of(l);
    ledger_trace("n%d [%d] handles #%d", node, actor, letter);
    ledger.event_ms = mesh_test_now_ms();
    ledger.running++;
    note_place(actor, node);
    EXPECT(l->state <= ACCEPTED, "%s is handled, although it was refused", describe(l));
    EXPECT((l->allowed >> actor & 1) != 0, "%s has reached [%d], for which it is not meant", describe(l), actor);
    EXPECT((l->handled >> actor & 1) == 0, "%s is handled twice by [%d]", describe(l), actor);
    check_order(l, actor);
    if (l->means == BY_TIMER)
        EXPECT(ledger.event_ms + TIMER_SLACK_MS >= l->sent_ms + job->delay_ms, "%s is early", describe(l));
    else
        check_punctuality(actor);
    l->handled |= 1U << actor;
    ledger.account[actor].changes += job->effect == ADDS;
    ledger_totals.timers += l->means == BY_TIMER;
    ledger_totals.owed_news += l->means == BY_CHANNEL && (l->owed >> actor & 1) != 0;
    return l->job;
}

void ledger_on_return(void)
{
    ledger.running--;
}

void ledger_on_ticks_started(int actor)
{
    ledger.account[actor].tick_due_ms = mesh_test_now_ms() + program.role[actor].tick_ms;
    ledger.account[actor].tick_overtakers = (struct overtakers){0};
}

void ledger_on_tick(int actor, int node)
{
    ledger_trace("n%d [%d] ticks", node, actor);
    note_place(actor, node);
    ledger_on_ticks_started(actor);
    ledger.account[actor].ticks++;
    ledger_totals.ticks++;
}

/* ---- Channels and changes ---- */

bool ledger_is_listening(int actor, int channel)
{
    return (ledger.account[actor].channels >> channel & 1) != 0;
}

static bool is_in_transit(const struct letter *l)
{
    return l->means == BY_CHANNEL && (l->state == SENDING || mesh_test_now_ms() <= l->sent_ms + LEDGER_TRANSIT_MS);
}

void ledger_on_listening(int actor, int channel, bool listens)
{
    if (listens == ledger_is_listening(actor, channel))
        return;
    ledger_trace("[%d] %s channel %d", actor, listens ? "joins" : "leaves", channel);
    ledger.account[actor].channels ^= 1U << channel;
    ledger.account[actor].toggled_ms[channel] = mesh_test_now_ms();
    for (struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        if (is_in_transit(l) && job_of(l)->channel == channel) {
            l->owed &= ~(1U << actor);
            l->allowed |= 1U << actor;
        }
}

void ledger_on_change(void)
{
    ledger.calm_ms = NOT_CALM;
    for (struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        if (is_in_transit(l))
            l->owed = 0;
}

void ledger_on_calm(void)
{
    ledger_trace("all changes have ended");
    ledger.calm_ms = mesh_test_now_ms();
}

/* ---- The end of a run ---- */

static const struct letter *find_unhandled(void)
{
    for (const struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        if (l->state <= ACCEPTED && (l->owed & ~l->handled) != 0)
            return l;
    return NULL;
}

bool ledger_is_settled(void)
{
    return ledger.running == 0 && find_unhandled() == NULL;
}

void ledger_check_settled(void)
{
    const struct letter *l = find_unhandled();
    EXPECT(l == NULL, "%s %s [%d]", describe(l), l->state == SENDING ? "still waits for" : "has never reached",
           __builtin_ctz(l->owed & ~l->handled));
    EXPECT(ledger.running == 0, "a handler does not return");
}

uint64_t ledger_last_event_ms(void)
{
    return ledger.event_ms;
}

int ledger_take_refused(void)
{
    for (struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        if (l->state == REFUSED && l->means != BY_CHANNEL) {
            l->state = REPEATED;
            return l->job;
        }
    return NO_JOB;
}

uint64_t ledger_ticks(int actor)
{
    return ledger.account[actor].ticks;
}

int64_t ledger_changes(int actor)
{
    return ledger.account[actor].changes;
}
