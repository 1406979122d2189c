/* Keeps the letters of a run, and checks the promises of ledger.h. */
#include "simulated/property/delivery/ledger.h"

#include <inttypes.h>
#include <mesh_test.h>

#include "support/check.h"

enum { LETTERS_MAX = 4 * JOBS_MAX, FLOOD = 64, TIMER_SLACK_MS = 2, RETURN_MS = 300, FAREWELLS_MAX = 16 };
enum { SAVE_MS = 2 }; /* a durable actor may stay busy for this long after a handler */

#define AWAY UINT64_MAX

/* A count of the letters that an actor handles while one of its timers is overdue. */
struct overtakers {
    int count;
    uint64_t first_ms;
};

struct letter {
    int job, sender;
    enum means means;
    int task;
    int stay; /* Two letters of a sender have the same value here if it has not moved between them. */
    enum { SENDING, ACCEPTED, REFUSED, REPEATED } state;
    bool is_saved;
    struct overtakers overtakers;
    uint64_t sent_ms;
    uint32_t owed, allowed, handled; /* the actors that must, may, and did handle the letter, as bits */
};

static struct ledger {
    struct letter letter[LETTERS_MAX];
    int letters, running; /* `running` counts the running handlers, and an operator's change as one more. */
    struct account {
        int node, stay; /* `node` is -1 before the actor's first handler, and `stay` increases with each move. */
        int64_t changes;
        const struct letter *last_cast; /* the actor's last cast to an id, or NULL */
        int last_cast_node, farewells;
        int nudges;       /* the casts of actors_make_room that are sent, but not handled yet */
        uint64_t back_ms; /* when the actor came back from its last move or stop, or AWAY */
        uint32_t channels;
        uint64_t toggled_ms[CHANNELS];
        uint64_t ticks, tick_due_ms; /* the latest time at which the next tick is due, or 0 */
        struct overtakers tick_overtakers;
        uint64_t began_ms; /* when the actor's last handler began */
        /* After timers have run, the mailbox gets a share of time in which they may be late. These are the share that
         * is still owed, and when the current one ends. */
        uint64_t share_ms, share_end_ms;
    } account[ACTORS_MAX];
    uint64_t transit_ms, event_ms, change_ms;
    /* The start of the current period in which letters were always queued or handled, or nodes changed. */
    uint64_t busy_ms;
    int stopping_node; /* the node that last began to stop, or -1 */
    uint64_t rest_ms;  /* when the last handler or change has ended, or an actor has departed */
    bool is_traced;
    char failure[300];
} ledger;

struct ledger_totals ledger_totals;

void ledger_begin(uint64_t transit_ms)
{
    memset(&ledger, 0, sizeof ledger);
    ledger.transit_ms = transit_ms;
    ledger.stopping_node = -1;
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

/* Describes a letter in a static buffer, which the next call overwrites. */
static const char *describe(const struct letter *l)
{
    static const char *const means[] = {"cast", "waiting cast", "call", "timer"};
    static char text[120];
    char sender[40] = "the client", receiver[24];
    const struct job *job = job_of(l);
    if (l->sender != CLIENT)
        snprintf(sender, sizeof sender, "%s%s[%d]", l->task != 0 ? "a task of " : "",
                 program_is_durable(l->sender) ? "durable " : "", l->sender);
    if (l->means == BY_CHANNEL)
        snprintf(receiver, sizeof receiver, "channel %d", job->channel);
    else
        snprintf(receiver, sizeof receiver, "%s[%d]", program_is_durable(job->to) ? "durable " : "", job->to);
    const char *channel = job->channel >= FIRST_NAME ? "name" : job->channel >= FIRST_GROUP ? "group" : "topic";
    snprintf(text, sizeof text, "#%d (%s%s from %s to %s)", (int)(l - ledger.letter), l->is_saved ? "saved " : "",
             l->means == BY_CHANNEL ? channel : means[l->means], sender, receiver);
    return text;
}

static bool has_queued_letters(void)
{
    for (const struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        if (l->means < BY_TIMER && l->state <= ACCEPTED && l->handled == 0)
            return true;
    return false;
}

/* Accounts for a period without any running handler or change. Call it before an event changes `running` or
 * `rest_ms`. */
static void note_pause(void)
{
    const uint64_t back_ms = ledger.rest_ms + RETURN_MS;
    if (ledger.running > 0 || mesh_test_now_ms() <= ledger.rest_ms + SAVE_MS)
        return;
    if (!has_queued_letters())
        ledger.busy_ms = mesh_test_now_ms();
    for (int actor = 0; actor < program.actors; actor++)
        if (ledger.account[actor].back_ms == AWAY && back_ms <= mesh_test_now_ms())
            ledger.account[actor].back_ms = back_ms;
}

/* ---- Sending ---- */

static void address_to_channel(struct letter *l, int channel)
{
    for (int actor = 0; actor < program.workers; actor++) {
        const bool listens = ledger_is_listening(actor, channel);
        const struct account *a = &ledger.account[actor];
        const bool is_recent = l->sent_ms <= a->toggled_ms[channel] + ledger.transit_ms;
        const bool is_present = a->back_ms != AWAY && l->sent_ms > a->back_ms + ledger.transit_ms;
        l->allowed |= (uint32_t)(listens || is_recent) << actor;
        l->owed |= (uint32_t)(listens && !is_recent && is_present) << actor;
    }
}

int ledger_on_send(int job, enum means means, struct sender sender, bool is_saved)
{
    note_pause();
    assert_true(ledger.letters < LETTERS_MAX);
    struct letter *l = &ledger.letter[ledger.letters];
    *l = (struct letter){.job = job,
                         .sender = sender.actor,
                         .task = sender.task,
                         .means = means,
                         .stay = sender.actor == CLIENT ? sender.node : ledger.account[sender.actor].stay,
                         .is_saved = is_saved,
                         .sent_ms = ledger.event_ms = mesh_test_now_ms()};
    if (l->means == BY_CHANNEL)
        address_to_channel(l, job_of(l)->channel);
    else
        l->owed = l->allowed = 1U << job_of(l)->to;
    if (sender.actor != CLIENT && sender.task == 0 && means <= BY_WAITING_CAST) {
        ledger.account[sender.actor].last_cast = l;
        ledger.account[sender.actor].last_cast_node = sender.node;
    }
    ledger_totals.letters++;
    ledger_trace("n%d sends %s", sender.node, describe(l));
    return ledger.letters++;
}

int ledger_take_greeting(int actor, int node)
{
    const struct account *a = &ledger.account[actor];
    if (a->last_cast == NULL || a->last_cast_node == node || a->last_cast->handled != 0 ||
        a->last_cast->state > ACCEPTED)
        return NO_JOB;
    ledger_totals.greetings++;
    return program.first_greeting + job_of(a->last_cast)->to;
}

int ledger_take_farewell(int actor)
{
    struct account *a = &ledger.account[actor];
    if (a->last_cast == NULL || a->farewells++ >= FAREWELLS_MAX)
        return NO_JOB;
    return program.first_greeting + job_of(a->last_cast)->to;
}

/* Returns how many messages may be in the mailbox of the letter's receiver, or wait for room there. Mesh's own messages
 * count too: the sender of saved casts is told of their progress, their receiver is told of the end of each stream, and
 * a move sends a request. */
static uint32_t count_backlog(const struct letter *waiting)
{
    const int actor = job_of(waiting)->to;
    uint32_t count = (uint32_t)ledger.account[actor].nudges + (program.role[actor].tick_ms > 0), streams = 0;
    bool has_outbox = false;
    for (const struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++) {
        const bool may_be_saved =
            l->sender != CLIENT && l->task == 0 && l->means <= BY_WAITING_CAST && program_is_durable(l->sender);
        count += l != waiting && l->state <= ACCEPTED && ((l->allowed & ~l->handled) >> actor & 1) != 0;
        has_outbox |= may_be_saved && l->sender == actor;
        if (may_be_saved && program_is_durable(actor) && (l->handled >> actor & 1) != 0)
            streams |= 1U << l->sender;
    }
    const bool may_move = program.has[MOVES] || program.has[RESTARTS];
    return count + has_outbox + may_move + (uint32_t)__builtin_popcount(streams);
}

static bool may_be_refused(const struct letter *l, int error)
{
    const struct job *job = job_of(l);
    const bool *has = program.has;
    if (l->means == BY_TIMER)
        return false;
    if (error == MESH_ESUSPENDED)
        return has[FEW_STACKS] && l->sender != CLIENT && (l->means == BY_WAITING_CAST || l->means == BY_CALL);
    if (l->means == BY_WAITING_CAST && error == MESH_ECYCLE)
        return has[MUTUAL_WAITS] && has[SMALL_MAILBOXES] && count_backlog(l) >= program.max_mailbox;
    if (l->means == BY_WAITING_CAST) /* A cast that may deadlock is sent with a short timeout. */
        return error == MESH_ETIMEOUT && job->may_deadlock &&
               (has[FEW_PROCESSES] || ((has[SMALL_MAILBOXES] || has[LITTLE_MEMORY]) && count_backlog(l) > 0));
    if (error == MESH_ENOPROCESS)
        return l->means == BY_CHANNEL && job->channel >= FIRST_NAME && l->owed == 0;
    if (error == MESH_ELIMIT)
        return has[FEW_PROCESSES] && l->means != BY_CHANNEL;
    if (error == MESH_EBUSY && l->means == BY_CALL && has[FEW_STACKS] && program_is_durable(job->to))
        return true; /* The limit store_loads may refuse the call. */
    return error == MESH_EBUSY &&
           (has[SMALL_MAILBOXES] || has[LITTLE_MEMORY] || has[NARROW_LINKS] || has[FEW_PROCESSES]);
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
    const bool may_move = first->sender != CLIENT && first->means != BY_CHANNEL;
    if (first->sender != later->sender || first->task != later->task || (first->stay != later->stay && !may_move))
        return false;
    if (first->means == BY_CHANNEL && later->means == BY_CHANNEL) /* A listener that moves gets another pid. */
        return a->channel == b->channel && (a->channel < FIRST_GROUP || first->owed != 0);
    return first->means < BY_TIMER && later->means < BY_TIMER;
}

static void check_order(const struct letter *l, int actor)
{
    for (const struct letter *later = l + 1; later < ledger.letter + ledger.letters; later++)
        EXPECT((later->handled >> actor & 1) == 0 || !must_precede(l, later), "%s is handled after #%d", describe(l),
               (int)(later - ledger.letter));
}

static bool is_overdue(const struct account *a, uint64_t due_ms)
{
    return a->back_ms <= due_ms && due_ms + TIMER_SLACK_MS < mesh_test_now_ms();
}

/* Counts a letter that overtakes a due timer, and returns whether that is allowed. Fewer than FLOOD letters may do so,
 * and only for 1/32 of the timer's delay. */
static bool may_overtake(struct overtakers *o, uint32_t delay_ms)
{
    o->first_ms = o->count++ == 0 ? mesh_test_now_ms() : o->first_ms;
    return o->count < FLOOD && mesh_test_now_ms() <= o->first_ms + delay_ms / 32 + 1;
}

/* Call it when the actor handles a letter from its mailbox. Checks that this does not delay a due timer for too
 * long. */
static void check_punctuality(int actor)
{
    struct account *a = &ledger.account[actor];
    if (a->share_ms > 0)
        a->share_end_ms = mesh_test_now_ms() + a->share_ms;
    a->share_ms = 0;
    if (mesh_test_now_ms() <= a->share_end_ms || a->node == ledger.stopping_node)
        return;
    for (struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        if (l->means == BY_TIMER && l->sender == actor && l->handled == 0 && job_of(l)->delay_ms > 0 &&
            is_overdue(a, l->sent_ms + job_of(l)->delay_ms))
            EXPECT(may_overtake(&l->overtakers, job_of(l)->delay_ms), "%s is due, and waits behind a flood",
                   describe(l));
    if (a->tick_due_ms != 0 && is_overdue(a, a->tick_due_ms))
        EXPECT(may_overtake(&a->tick_overtakers, program.role[actor].tick_ms),
               "a tick of [%d] is due, and waits behind a flood", actor);
}

static void note_place(int actor, int node)
{
    struct account *a = &ledger.account[actor];
    ledger_on_start(actor);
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
    note_place(actor, node);
    ledger.running++;
    EXPECT(l->state <= ACCEPTED, "%s is handled, although it was refused", describe(l));
    EXPECT((l->allowed >> actor & 1) != 0, "%s has reached [%d], for which it is not meant", describe(l), actor);
    EXPECT((l->handled >> actor & 1) == 0, "%s is handled twice by [%d]", describe(l), actor);
    check_order(l, actor);
    if (l->means == BY_TIMER)
        EXPECT(ledger.event_ms + TIMER_SLACK_MS >= l->sent_ms + job->delay_ms, "%s is early", describe(l));
    else
        check_punctuality(actor);
    l->handled |= 1U << actor;
    ledger.account[actor].began_ms = ledger.event_ms;
    ledger.account[actor].changes += job->effect == ADDS;
    ledger_totals.timers += l->means == BY_TIMER;
    ledger_totals.owed_news += l->means == BY_CHANNEL && (l->owed >> actor & 1) != 0;
    return l->job;
}

static void note_rest(void)
{
    ledger.running--;
    ledger.rest_ms = mesh_test_now_ms();
}

void ledger_on_return(int letter, int actor)
{
    const struct letter *l = &ledger.letter[letter];
    struct account *a = &ledger.account[actor];
    const uint64_t took_ms = mesh_test_now_ms() - a->began_ms;
    if (l->means == BY_TIMER)
        a->share_ms += job_of(l)->delay_ms > 0 ? (took_ms + 3) / 4 : took_ms;
    note_rest();
}

void ledger_on_nudge(int actor, bool is_handled)
{
    ledger.account[actor].nudges += is_handled ? -1 : 1;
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
    return l->means == BY_CHANNEL && (l->state == SENDING || mesh_test_now_ms() <= l->sent_ms + ledger.transit_ms);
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

void ledger_on_start(int actor)
{
    note_pause();
    if (ledger.account[actor].back_ms != AWAY)
        return;
    ledger_trace("[%d] is back", actor);
    ledger.account[actor].back_ms = mesh_test_now_ms();
}

void ledger_on_departure(int actor)
{
    struct account *a = &ledger.account[actor];
    ledger_trace("[%d] departs", actor);
    note_pause();
    a->back_ms = AWAY;
    a->tick_due_ms = 0; /* a tick that falls into a move is skipped */
    ledger.change_ms = ledger.rest_ms = mesh_test_now_ms();
    for (struct letter *l = ledger.letter; l < ledger.letter + ledger.letters; l++)
        if (l->means == BY_CHANNEL && (l->state == SENDING || l->sent_ms + ledger.transit_ms >= ledger.busy_ms))
            l->owed &= ~(1U << actor);
}

void ledger_on_change(void)
{
    note_pause();
    ledger.running++;
}

void ledger_on_change_done(void)
{
    note_rest();
    ledger.change_ms = mesh_test_now_ms();
}

void ledger_on_stop(int node)
{
    ledger.stopping_node = node;
}

uint64_t ledger_last_change_ms(void)
{
    return ledger.change_ms;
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
