/* Generates programs: see program.h. */
#include "simulated/property/delivery/program.h"

#include <stdio.h>
#include <string.h>

#include "support/random.h"

enum { ROOTS = 40, DEPTH_MAX = 4, BURST_MAX = 60, JOBS_USUAL = 750, STALL_MAX_MS = 8000 };

struct program program;

#define PROGRAM_NAME(name) #name,
const char *const program_trait_names[TRAITS] = {PROGRAM_TRAITS(PROGRAM_NAME)};

static uint64_t chance;
static int jobs_wanted; /* the limit on program.jobs while the current root and its descendants are generated */

static int below(int n)
{
    return (int)random_below(&chance, (size_t)n);
}

static bool one_in(int n)
{
    return below(n) == 0;
}

/* Returns 1 to max_ms, with small values about as often as large ones. */
static uint32_t duration(int max_ms)
{
    return 1 + (uint32_t)below(1 + (max_ms >> below(8)));
}

bool program_is_durable(int actor)
{
    return program.has[STORE] && !program.role[actor].opts_out;
}

/* ---- Traits, limits and roles ---- */

static void draw_traits(const char *without)
{
    bool *has = program.has;
    char list[512], name[32];
    snprintf(list, sizeof list, ",%s,", without);
    for (enum trait t = 0; t < TRAITS; t++) {
        snprintf(name, sizeof name, ",%s,", program_trait_names[t]);
        const bool is_frequent = t == STORE || t == MOVES || t == WAITS || t == DURABLE || t == SMALL_MAILBOXES;
        const bool is_rare = t == STALLS || t == MUTUAL_WAITS || t == FEW_PROCESSES || t == FEW_STACKS ||
                             t == LITTLE_MEMORY || t == NARROW_LINKS;
        has[t] = below(4) < (is_frequent ? 3 : is_rare ? 1 : 2) && strstr(list, name) == NULL;
    }
    has[DURABLE] &= has[STORE];
    has[RESTARTS] &= has[STORE];
    has[MUTUAL_WAITS] &= has[WAITS];
    has[SMALL_MAILBOXES] &=
        !has[LITTLE_MEMORY]; /* With both, a full mailbox would lose publications. See docs/reference/processes.md. */
    has[CALLS] &= !has[MUTUAL_WAITS]; /* the outcome of a call in a deadlock would be unknown */
}

/* All workers may wait at once, so there must be room for one process more. */
static void draw_limits(void)
{
    const uint32_t processes = (uint32_t)(program.workers + 1 + below(3));
    const uint32_t max_mailbox = 2U << below(4), idle_timeout_ms = 50 * duration(40);
    const bool is_per_shard = one_in(2);
    const uint32_t max_suspended = 2U << below(3);
    program.max_mailbox = program.has[SMALL_MAILBOXES] ? max_mailbox : 0;
    program.max_suspended = program.has[FEW_STACKS] ? max_suspended : 0;
    program.idle_timeout_ms = program.has[IDLE_TIMEOUT] ? idle_timeout_ms : 0;
    if (program.has[FEW_PROCESSES])
        *(is_per_shard ? &program.max_shard : &program.max_processes) = processes;
}

static bool is_in_use(int channel)
{
    return channel < FIRST_NAME + program.workers && program.has[channel >= FIRST_NAME    ? NAMES
                                                                 : channel >= FIRST_GROUP ? GROUPS
                                                                                          : TOPICS];
}

static bool may_join(int actor, int channel)
{
    return actor < program.workers && is_in_use(channel) && (channel < FIRST_NAME || channel == FIRST_NAME + actor);
}

static void draw_role(int actor)
{
    struct role *role = &program.role[actor];
    role->opts_out = one_in(2) || !program.has[DURABLE];
    role->is_slow = one_in(2) && program.has[SLOW];
    role->ticks_at_start = one_in(2);
    if (one_in(2) && actor < program.workers && program.has[TICKS])
        role->tick_ms = 100U << below(4);
    for (int channel = 0; channel < CHANNELS; channel++)
        if (one_in(2) && may_join(actor, channel))
            role->channels |= 1U << channel;
}

/* ---- Jobs ---- */

/* Appends a job to a list of siblings, and returns the new end of that list. */
static int *append(int *end, struct job job)
{
    job.first_child = job.next_sibling = NO_JOB;
    program.job[program.jobs] = job;
    *end = program.jobs++;
    return &program.job[*end].next_sibling;
}

/* Returns a random job that this sender can send. If the program lacks the trait for the chosen kind, it is a cast. */
static struct job draw_job(int sender)
{
    const int higher = sender + 1 + below(one_in(2) ? program.actors - sender - 1 : 2);
    const int any = below(one_in(4) ? program.actors : program.workers), channel = below(CHANNELS);
    switch (below(8)) {
    case 0:
    case 1:
        if (program.has[MUTUAL_WAITS] && any < sender)
            return (struct job){.means = BY_WAITING_CAST, .to = any, .may_deadlock = true};
        return (struct job){.means = program.has[WAITS] ? BY_WAITING_CAST : BY_CAST, .to = higher};
    case 2:
        return (struct job){.means = program.has[CALLS] || sender == CLIENT ? BY_CALL : BY_CAST, .to = higher};
    case 3:
        if (program.has[TIMERS] && sender != CLIENT)
            return (struct job){.means = BY_TIMER, .to = sender};
        break;
    case 4:
    case 5:
        if (is_in_use(channel))
            return (struct job){.means = BY_CHANNEL, .channel = channel};
        break;
    default:
        break;
    }
    return (struct job){.means = BY_CAST, .to = any};
}

static void draw_children(int parent, int depth);

/* Appends one job or a burst of similar ones, with their descendants. A burst goes to one actor, or to many. */
static int *append_burst(int *end, int sender, int depth)
{
    const struct job model = draw_job(sender);
    const int count = one_in(model.means == BY_TIMER ? 10 : 3) ? 1 + below(BURST_MAX) : 1;
    const bool is_spread = model.means < BY_TIMER && model.to >= program.workers && one_in(2);
    for (int i = 0; i < count && program.jobs < jobs_wanted; i++) {
        struct job job = model;
        if (is_spread)
            job.to = program.workers + below(program.actors - program.workers);
        job.effect = one_in(5) ? READS : ADDS;
        job.uses_task = one_in(3) && program.has[TASKS];
        if ((job.means == BY_TIMER && !one_in(8)) || (sender == CLIENT && i == 0))
            job.delay_ms = duration(job.means == BY_TIMER ? 8000 : 2000);
        if (job.means != BY_CHANNEL && program.role[job.to].is_slow)
            job.stay_ms = duration(40);
        if (job.means != BY_CHANNEL && program.has[STALLS] && one_in(count == 1 ? 20 : 400))
            job.stay_ms = 1 + (uint32_t)below(STALL_MAX_MS);
        end = append(end, job);
        if (job.means != BY_CHANNEL && job.to < program.workers && depth < DEPTH_MAX && below(count) < 2)
            draw_children(program.jobs - 1, depth + 1);
    }
    return end;
}

static void draw_children(int parent, int depth)
{
    int *end = &program.job[parent].first_child;
    for (int bursts = below(depth < 2 ? 4 : 3); bursts > 0; bursts--)
        end = append_burst(end, program.job[parent].to, depth);
}

/* The client calls each worker first, so that the same ones have run init in each run. */
static int *append_starts(int *end)
{
    for (int actor = 0; actor < program.workers; actor++) {
        const struct role *role = &program.role[actor];
        const enum effect effect = role->tick_ms > 0 && !role->ticks_at_start ? STARTS_TICKS : one_in(2) ? READS : ADDS;
        end = append(end, (struct job){.means = BY_CALL, .to = actor, .effect = effect});
    }
    return end;
}

/* An actor never leaves a channel of its init, since its restore might join that again. */
static int *append_toggle(int *end)
{
    const int actor = below(program.workers), channel = one_in(3) ? FIRST_NAME + actor : below(FIRST_NAME);
    if (!may_join(actor, channel) || (program.role[actor].channels >> channel & 1) != 0)
        return end;
    return append(end, (struct job){.means = BY_CALL, .effect = TOGGLES, .to = actor, .channel = channel});
}

/* Fills the mailboxes of two actors with jobs that each send a waiting cast to the other. */
static int *append_exchange(int *end)
{
    const int first = below(program.workers - 1);
    for (uint32_t i = 0; i < 2 * (program.max_mailbox + 1); i++) {
        const int to = first + (int)(i % 2), other = first + (int)(1 - i % 2);
        end = append(end,
                     (struct job){.means = BY_CAST, .to = to, .stay_ms = i < 2 ? 100 : 0, .delay_ms = i < 3 ? 10 : 0});
        (void)append(&program.job[program.jobs - 1].first_child,
                     (struct job){.means = BY_WAITING_CAST, .to = other, .may_deadlock = other < to});
    }
    return end;
}

void program_generate(uint64_t seed, const char *without)
{
    chance = seed;
    program = (struct program){.seed = seed, .first_last_news = NO_JOB};
    draw_traits(without);
    program.workers = 2 + below(WORKERS_MAX - 1);
    program.actors = program.workers + 2 + below(ACTORS_MAX - WORKERS_MAX - 1);
    draw_limits();
    for (int actor = 0; actor < program.actors; actor++)
        draw_role(actor);
    int *end = append_starts(&program.first_root);
    for (int i = 0; i < ROOTS; i++) {
        end = append_toggle(end);
        if (program.has[MUTUAL_WAITS] && program.jobs < JOBS_USUAL && one_in(10))
            end = append_exchange(end);
        jobs_wanted = program.jobs + (program.jobs > JOBS_USUAL ? 1 : one_in(4) ? 2 * BURST_MAX : 8);
        end = append_burst(end, CLIENT, 0);
    }
    end = &program.first_last_news;
    for (int channel = 0; channel < CHANNELS; channel++)
        if (is_in_use(channel))
            end = append(end, (struct job){.means = BY_CHANNEL, .channel = channel, .is_last_news = true});
    end = &program.first_greeting;
    for (int actor = 0; actor < program.actors; actor++)
        end = append(end, (struct job){.means = BY_CAST, .effect = READS, .to = actor});
}
