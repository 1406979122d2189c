/* Property test of delivery: what was accepted arrives, and where a process runs does not change what a program does.
 *
 * Each seed generates a program of typed actors (program.h), and plays it on one node and on three, while an operator
 * changes them (nodes.h). The ledger checks the promises for each message (ledger.h). A run ends when the client has
 * repeated every refused job, so both must have the same result.
 *
 *     SEED=7              plays one seed, and SEEDS=1000 a thousand from there
 *     TRACE=1             prints every event
 *     WITHOUT=TICKS,SLOW  leaves out these traits, which helps to find the cause of a failure */
#include <inttypes.h>
#include <mesh_test.h>

#include "simulated/property/delivery/actors.h"
#include "simulated/property/delivery/ledger.h"
#include "simulated/property/delivery/nodes.h"
#include "support/check.h"
#include "support/random.h"

enum { SEEDS_USUAL = 12, POLL_MS = 100, SILENCE_MS = 40000, TICK_WINDOW_MS = 3200, TRIES_MAX = 1000 };

struct result {
    struct outcome outcome[ACTORS_MAX];
};

/* Waits for the accepted letters without sending one, which might wake an actor that had to wake by itself. */
static void await_letters(void)
{
    while (!ledger_is_settled() && ledger_failure() == NULL && mesh_test_now_ms() < ledger_last_event_ms() + SILENCE_MS)
        mesh_test_advance(POLL_MS);
    ledger_check_settled();
}

static void repeat_refused_jobs(void)
{
    for (int job, tries = 0; ledger_failure() == NULL && (job = ledger_take_refused()) != NO_JOB;) {
        actors_make_room(nodes_pick(), program.job[job].to);
        if (actors_send(nodes_pick(), job, BY_CALL) == MESH_OK)
            continue;
        EXPECT(++tries < TRIES_MAX, "the nodes go on refusing calls");
        mesh_test_advance(POLL_MS);
    }
}

/* Sends the client's jobs. The result depends on the order of the jobs that start an actor or toggle a channel, so a
 * refused call is repeated at once. */
static void send_roots(void)
{
    for (int root = program.first_root; root != NO_JOB && ledger_failure() == NULL;) {
        const struct job *job = &program.job[root];
        if (job->delay_ms > 0) {
            nodes_maybe_change();
            mesh_test_advance(job->delay_ms);
        }
        if (actors_send(nodes_pick(), root, job->means) != MESH_OK && job->means == BY_CALL)
            repeat_refused_jobs();
        root = job->next_sibling;
    }
}

static void finish_jobs(void)
{
    uint64_t letters;
    do {
        await_letters();
        letters = ledger_totals.letters;
        repeat_refused_jobs();
    } while (letters != ledger_totals.letters);
}

/* Each repeating timer must still run, and only once. */
static void check_ticks(void)
{
    uint64_t before[WORKERS_MAX] = {0};
    for (int actor = 0; actor < program.workers; actor++)
        before[actor] = ledger_ticks(actor);
    mesh_test_advance(TICK_WINDOW_MS);
    for (int actor = 0; actor < program.workers; actor++) {
        const uint32_t tick_ms = program.role[actor].tick_ms;
        const int ticks = (int)(ledger_ticks(actor) - before[actor]),
                  due = tick_ms > 0 ? (int)(TICK_WINDOW_MS / tick_ms) : 0;
        EXPECT(abs(ticks - due) <= 1, "[%d] has ticked %d times instead of %d", actor, ticks, due);
    }
}

static void send_last_news(void)
{
    for (int job = program.first_last_news; job != NO_JOB; job = program.job[job].next_sibling) {
        const int rc = actors_send(nodes_pick(), job, BY_CHANNEL);
        EXPECT(rc == MESH_OK || rc == MESH_ENOPROCESS, "idle nodes refuse a message with %s", mesh_error_name(rc));
        await_letters();
    }
}

static void read_result(struct result *result)
{
    for (int actor = 0; actor < program.actors && ledger_failure() == NULL; actor++) {
        struct outcome *outcome = &result->outcome[actor];
        int rc = actors_read(nodes_pick(), actor, outcome);
        for (int tries = 0; rc == MESH_ELIMIT && program.max_shard > 0 && tries < TRIES_MAX; tries++) {
            actors_make_room(nodes_pick(), actor);
            mesh_test_advance(POLL_MS);
            rc = actors_read(nodes_pick(), actor, outcome);
        }
        EXPECT(rc == MESH_OK, "[%d] cannot be read: %s", actor, mesh_error_name(rc));
        EXPECT(outcome->changes == ledger_changes(actor), "[%d] has kept %d of its %d changes", actor,
               (int)outcome->changes, (int)ledger_changes(actor));
        mesh_test_advance(10);
    }
}

static void report(const char *where, const char *failure)
{
    char traits[400] = "";
    for (enum trait t = 0; t < TRAITS; t++)
        if (program.has[t])
            snprintf(traits + strlen(traits), sizeof traits - strlen(traits), " %s", program_trait_names[t]);
    print_error("SEED=%" PRIu64 " %s: %s\n    traits:%s\n", program.seed, where, failure, traits);
}

/* Returns whether the run has kept all promises. */
static bool play(int nodes, struct result *result)
{
    nodes_begin(nodes);
    send_roots();
    nodes_await_calm();
    finish_jobs();
    nodes_await_calm(); /* An actor that was busy moves only now. */
    check_ticks();
    send_last_news();
    read_result(result);
    nodes_end();
    if (ledger_failure() != NULL)
        report(nodes == 1 ? "on one node" : "on three nodes", ledger_failure());
    return ledger_failure() == NULL;
}

static bool are_equal(const struct result *one, const struct result *three)
{
    for (int actor = 0; actor < program.actors; actor++) {
        const struct outcome *a = &one->outcome[actor], *b = &three->outcome[actor];
        if (a->sum != b->sum || a->sends != b->sends || a->last_news != b->last_news) {
            char text[80];
            snprintf(text, sizeof text, "[%d] ends with another state", actor);
            report("on one node and on three", text);
            return false;
        }
    }
    return true;
}

static bool play_seed(uint64_t seed)
{
    const char *without = getenv("WITHOUT");
    struct result one = {0}, three = {0};
    program_generate(seed, without != NULL ? without : "");
    const bool holds_on_one = play(1, &one), holds_on_three = play(NODES_MAX, &three);
    return holds_on_one && holds_on_three && are_equal(&one, &three);
}

TEST(what_was_accepted_arrives_on_one_node_and_on_three)
{
    const char *chosen = getenv("SEED");
    const uint64_t first = chosen != NULL ? strtoull(chosen, NULL, 10) : 1;
    const uint64_t seeds = chosen != NULL && getenv("SEEDS") == NULL ? 1 : random_seeds(SEEDS_USUAL);
    uint64_t failed = 0;
    for (uint64_t seed = first; seed < first + seeds; seed++)
        failed += !play_seed(seed);
    const struct ledger_totals *t = &ledger_totals;
    printf("%" PRIu64 " letters, %" PRIu64 " refusals, %" PRIu64 " waits, %" PRIu64 " timers, %" PRIu64
           " ticks, %" PRIu64 " owed news, %" PRIu64 " moves, %" PRIu64 " greetings\n",
           t->letters, t->refusals, t->waits, t->timers, t->ticks, t->owed_news, t->moves, t->greetings);
    assert_int_equal(failed, 0);
    if (seeds >= SEEDS_USUAL && getenv("WITHOUT") == NULL)
        assert_true(t->refusals > 0 && t->waits > 0 && t->timers > 0 && t->ticks > 0 && t->owed_news > 0 &&
                    t->moves > 0 && t->greetings > 0);
}
