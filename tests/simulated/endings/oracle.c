/* The promises of docs/reference/processes.md and stopping.md, with their exceptions.
 *
 * 1. No answered change is lost. Stores and peers are healthy here, so only a crash can break this, and the crash of
 *    a process that is ending (a *marked* one) must then be reported.
 * 2. Each accepted cast takes effect once, or is reported. So is each reply that a leaving node owes.
 * 3. A stop or drain that has lost nothing reports nothing. Without an ending, no function fails and nothing is lost.
 * 4. Awake processes tick again.
 * 5. A released shard has no process. processes.c checks that a passivated process was idle.
 *
 * A stop or drain reports by its result, and other endings by mesh_discard_read. */
#include "simulated/endings/endings.h"

#include <stdio.h>

static char finding[256];

static const char *describe(const struct group *group, const char *broken)
{
    snprintf(finding, sizeof finding, "%s (group %td: %s, %s)", broken, group - run.groups, group->function->name,
             mesh_error_name(group->first_error));
    return finding;
}

/* ---- Failed handlers ---- */

static bool blames_program(int error)
{
    static const int errors[] = {MESH_EINVAL,   MESH_ENOMATCH, MESH_ETOOBIG, MESH_ECONTEXT, MESH_ENOROW,
                                 MESH_EBADTERM, MESH_EBADNAME, MESH_EBADID,  MESH_EBADURL,  MESH_EBADHEADER,
                                 MESH_EBADCRON, MESH_EBADJSON, MESH_EREFUSED};
    for (size_t i = 0; i < COUNT_OF(errors); i++)
        if (errors[i] == error)
            return true;
    return false;
}

enum mark { UNMARKED, MAYBE_MARKED, MARKED };

static bool last_node_leaves(void)
{
    return node_leaves() && !has_peer();
}

/* Returns whether the process was already marked as ending when its handler failed.
 *
 * The ending marks the process that is running, but not a later process with the same id. An error that the ending has
 * caused comes after the mark, whereas a deliberate crash may come just before it. A linked process is marked only when
 * the exit signal arrives, and a target fails its callers before it sends that signal. */
static enum mark mark_of(int error, bool on_purpose, bool is_original)
{
    const bool is_by_link = run.is[LINK] == THROUGH_LINK && !last_node_leaves();
    const bool has_waited = run.is[MOMENT] == BEFORE && !run.world->is_real;
    if (!is_original || !run.has_begun || (is_by_link ? run.is[ENDING] == NO_ENDING : !capability_leaves()))
        return UNMARKED;
    if (is_by_link && !run.world->is_real && error == MESH_ENOPROCESS)
        return MARKED;
    return has_waited || !(on_purpose || is_by_link) ? MARKED : MAYBE_MARKED;
}

static bool may_crash(int error, enum mark mark)
{
    const bool is_closing = run.is[LINK] == THROUGH_LINK ? last_node_leaves() : !has_taker();
    if (mark != MARKED)
        return !(last_node_leaves() && (error == MESH_ESTOPPING || error == MESH_ENOCAPABILITY));
    return blames_program(error) || (error == MESH_ETIMEOUT && !is_closing);
}

enum phase oracle_phase(const struct group *group, bool is_original)
{
    const bool has_shard_left = run.is[LINK] != THROUGH_LINK && capability_leaves() && has_taker() && is_original &&
                                group->of[TARGET].endings > 0;
    return group->was_interrupted || has_shard_left ? TOO_LATE : run.has_begun ? DURING_ENDING : BEFORE_ENDING;
}

/* A failed cast does not count as lost if its process keeps the handler's changes, unless the handler began too late.
 * Nor does a cast that crashes its process count as lost. */
void oracle_note_failure(struct group *group, int error, bool is_original, bool is_cast, enum phase began)
{
    const bool on_purpose = (group->function->traits & CRASHES) != 0 && group->begun == 1 && group->uses == 1;
    const enum mark mark = mark_of(error, on_purpose, is_original);
    const bool crashes = on_purpose || may_crash(error, mark);
    atomic_compare_exchange_strong(&group->first_error, &(int){MESH_OK}, error);
    if (error == MESH_EREFUSED && !on_purpose)
        run.violation = "an ending has caused a refusal, which blames the program";
    if (crashes && mark != UNMARKED)
        group->has_crashed_marked = true;
    if (crashes && mark != MARKED)
        group->has_crashed_unmarked = true;
    group->excused += is_cast && (crashes || (!is_durable() && began != TOO_LATE));
    /* The test cannot tell exactly from which moment a handler begins too late. */
    if (is_cast && began == DURING_ENDING)
        group->may_have_lost_cast = true;
    /* A stopping node outside a cluster refuses all calls at once. */
    if (error == MESH_ESTOPPING && run.is[ENDING] == STOP && run.is[NODE] == OUTSIDE)
        group->was_interrupted = true;
}

static bool has_crashed(const struct group *group)
{
    return group->has_crashed_marked || group->has_crashed_unmarked;
}

static bool exists(enum role role)
{
    return role != PARTNER || run.is[LINK] == WITH_PARTNER;
}

/* Returns whether the process ends in the subject's crash, which also ends the linked processes. */
static bool shares_crash(const struct group *group, enum role role)
{
    return has_crashed(group) && (role != TARGET || run.is[LINK] == THROUGH_LINK);
}

/* ---- Handlers, shards and awake processes ---- */

const char *oracle_check_idle(void)
{
    for (const struct group *group = run.groups; group < run.groups + run.world->groups; group++)
        if (group->running > 0)
            return describe(group, "a handler does not return");
    return run.pending > 0 ? "a task or call does not end" : NULL;
}

const char *oracle_check_release(void)
{
    mesh_stats stats = {.size = sizeof stats};
    if (!capability_leaves() || run.nodes[NODE_HOME] == NULL)
        return NULL;
    MUST(mesh_stats_read(run.nodes[NODE_HOME], "ends", NULL, &stats));
    return stats.processes > 0 ? "a process remains on the node that gave up its shard" : NULL;
}

/* Only a built-in store remembers an awake process after a crash, or while no node has its capability. */
static bool must_tick(const struct group *group, enum role role)
{
    const bool stays = role == PARTNER || run.is[LINK] == THROUGH_LINK;
    const bool was_homeless = !has_taker() && (stays ? node_leaves() : capability_leaves());
    if (role == SUBJECT && (run.is[PROCESS] == SNAPSHOTS || run.is[PROCESS] == DURABLE))
        return false;
    if (role == SUBJECT && ((group->function->traits & STOPS) != 0 || (!stays && group->of[role].is_passivated)))
        return false;
    return exists(role) && (run.is[STORE] == BUILT_IN || !(was_homeless || has_crashed(group)));
}

const char *oracle_check_ticks(void)
{
    for (const struct group *group = run.groups; group < run.groups + run.world->groups; group++) {
        if (must_tick(group, SUBJECT) && group->of[SUBJECT].ticks == 0)
            return describe(group, "an awake subject does not tick again");
        if (must_tick(group, PARTNER) && group->of[PARTNER].ticks == 0)
            return describe(group, "an awake partner does not tick again");
    }
    return NULL;
}

/* ---- Losses ---- */

struct losses {
    int64_t certain;     /* the number of losses that must be reported */
    bool are_possible;   /* whether work that the test cannot track may have been dropped */
    const char *example; /* the description of one certain loss */
};

static void add_losses(struct losses *losses, const struct group *group, int64_t count, const char *what)
{
    if (count > 0 && losses->certain == 0)
        losses->example = group != NULL ? describe(group, what) : what;
    losses->certain += count > 0 ? count : 0;
}

/* Reads the state of a process into `tally`. Returns NULL, or a description of the failure. */
static const char *read_tally(const struct group *group, enum role role, struct tally *tally)
{
    char id[ID_SIZE], reason[64], failure[160];
    mesh_result result;
    const mesh_request to = process_address((size_t)(group - run.groups), role, id);
    int rc = mesh_callf(run.nodes[has_peer() ? NODE_PEER : NODE_HOME], &to, &result, ":read");
    if (rc == MESH_OK)
        rc = mesh_match(result.value, "{~i, ~i, ~i}", &tally->changes, &tally->handled, &tally->sent);
    snprintf(failure, sizeof failure, "%s does not answer: %s, %s", id, mesh_error_name(rc),
             mesh_inspect_text(result.value, reason, sizeof reason));
    mesh_result_release(&result);
    return rc == MESH_OK ? NULL : describe(group, failure);
}

/* Without a store, the states are lost when the last node leaves. */
static bool is_memory_gone(void)
{
    return run.is[STORE] == IN_MEMORY && last_node_leaves();
}

/* A durable process may discard a handler's effect with its step, so only its state says what took effect. */
static int64_t count_effects(const struct group *group, enum role role, const struct tally *tally)
{
    return is_durable() && (group->function->traits & STOPS) == 0 ? tally->handled : group->of[role].handled;
}

static const char *check_state(const struct group *group, enum role role, const struct tally *tally, struct losses *l)
{
    static const char *const lost[ROLES] = {"a subject's state is lost", "a target's state is lost",
                                            "a partner's state is lost"};
    const struct record *record = &group->of[role];
    if (tally->changes >= record->answered && tally->handled == count_effects(group, role, tally))
        return NULL;
    if (is_memory_gone() || (role == SUBJECT && (group->function->traits & STOPS) != 0))
        return NULL;
    if (!shares_crash(group, role) || (is_durable() && role != PARTNER))
        return describe(group, lost[role]);
    add_losses(l, group, role == SUBJECT && !group->has_crashed_unmarked,
               "the crash of a marked process is not reported");
    return NULL;
}

static const char *check_casts(const struct group *group, const struct tally tallies[ROLES], struct losses *l)
{
    const struct record *subject = &group->of[SUBJECT];
    /* Each change after the first has set a reminder, even if its call failed. */
    const int64_t reminders = run.is[WORK] == REMINDER ? tallies[SUBJECT].changes - 1 : 0;
    const int64_t missing = group->accepted + reminders - count_effects(group, SUBJECT, &tallies[SUBJECT]);
    if (missing < 0 && (group->function->traits & STOPS) == 0)
        return describe(group, "a cast took effect twice");
    if (reminders > subject->handled)
        return describe(group, "a reminder is lost");
    /* The mailbox of an unmarked process is dropped with its crash. */
    if (!group->has_crashed_unmarked)
        add_losses(l, group, missing - group->excused, "a lost cast is not reported");
    add_losses(l, group, tallies[SUBJECT].sent - count_effects(group, TARGET, &tallies[TARGET]),
               "a lost cast to a target is not reported");
    l->are_possible |=
        group->has_crashed_marked || group->may_have_lost_cast || (group->function->traits & CASTS_TO_PID) != 0;
    /* A target gives up its reply to a subject on the peer if it is overdue, or if that call has failed otherwise. */
    const bool may_be_overdue = run.is[HOLD] == LONG && run.is[MOMENT] != BEFORE;
    l->are_possible |= run.is[LINK] == THROUGH_LINK && has_peer() && (may_be_overdue || group->first_error != MESH_OK);
    return NULL;
}

/* Checks that the case has tested what it is meant to test. */
static const char *check_control(const struct group *group)
{
    if (capability_leaves() && group->of[TARGET].endings == 0)
        return describe(group, "the ending did not end the target");
    if (run.is[ENDING] != NO_ENDING)
        return NULL;
    if (group->uses == 0 || (group->first_error != MESH_OK) != ((group->function->traits & CRASHES) != 0))
        return describe(group, "the function has the wrong result without an ending");
    return NULL;
}

static const char *check_group(const struct group *group, struct losses *losses)
{
    struct tally tallies[ROLES] = {{0}};
    const char *broken = check_control(group);
    for (enum role role = 0; role < ROLES && broken == NULL && exists(role); role++)
        if ((broken = read_tally(group, role, &tallies[role])) == NULL)
            broken = check_state(group, role, &tallies[role], losses);
    return broken != NULL ? broken : check_casts(group, tallies, losses);
}

/* The result of a stop or drain covers only its own node. If the subject runs on the peer, its lost casts are counted
 * there. */
static uint64_t count_reported(void)
{
    if (run.is[ENDING] == NO_ENDING)
        return 0;
    if (!node_leaves())
        return nodes_count_losses(NODE_HOME);
    return run.result + (run.is[LINK] == THROUGH_LINK ? nodes_count_losses(NODE_PEER) : 0);
}

const char *oracle_check_losses(void)
{
    struct losses losses = {.are_possible = run.failed_calls > 0};
    for (const struct group *group = run.groups; group < run.groups + run.world->groups; group++) {
        const char *broken = check_group(group, &losses);
        if (broken != NULL)
            return broken;
    }
    add_losses(&losses, NULL, run.starts_accepted - run.starts_handled, "a lost cast to a new id is not reported");
    add_losses(&losses, NULL, run.failed_rpcs, "an abandoned call of an exported function is not reported");
    /* A drain must report the states that its dead peer has not taken. A stop may report them too, if it began before
     * it noticed the peer's death. */
    if (is_memory_gone() && run.is[NODE] == DEAD_PEER) {
        const bool has_state = !shares_crash(&run.groups[0], TARGET);
        add_losses(&losses, NULL, run.is[ENDING] == DRAIN && has_state,
                   "a drain succeeded although no node took its states");
        losses.are_possible = true;
    }
    if ((uint64_t)losses.certain > count_reported())
        return losses.example;
    if (losses.certain == 0 && !losses.are_possible && run.result + run.later_result > 0)
        return "a stop or drain that lost nothing reports a loss";
    return NULL;
}
