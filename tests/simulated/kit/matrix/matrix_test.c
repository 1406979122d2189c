/* Enumerates the cases of the matrix (matrix.h), and compares their outcomes with table.txt.
 *
 * A case is named KIND/TRIGGER/SITUATION/CALLBACK/ENDING/ACTION. The cases that differ only in their action form a
 * block of the table. Its first row has the outcome without an action. Each further row has the actions that share an
 * outcome, and the fields in which that differs from the first.
 *
 *   RECORD=1        writes the table anew
 *   CASE=PATTERN    prints the whole outcomes of the cases that match a shell pattern, and compares nothing
 *   TRACE=1         also prints their events */
#include "simulated/kit/matrix/matrix.h"

#include <fnmatch.h>
#include <signal.h>

#include "support/check.h"
#include "support/fixtures/files.h"

#define TABLE_PATH MESH_TESTS "/simulated/kit/matrix/table.txt"
#define COUNT_OF(array) (sizeof(array) / sizeof *(array))
#define BIT(n) (1u << (n))
#define ALL (~0u)

/* ---- The dimensions ---- */

enum { DURABLE = HAS_SNAPSHOTS | IS_DURABLE, NAME_SIZE = 96 };

/* The kinds "snapshots" and "durable" play all triggers and endings. The other kinds play only those that their traits
 * affect. */
static const struct kind {
    const char *name;
    unsigned traits, triggers, endings;
} kinds[] = {
    {"plain", 0, BIT(BY_CALL) | BIT(BY_PASSIVATION), BIT(END_OK) | BIT(END_CRASH)},
    {"snapshots", HAS_SNAPSHOTS, ALL, ALL},
    {"typed", HAS_SNAPSHOTS | IS_TYPED, BIT(BY_CALL) | BIT(BY_CAST) | BIT(BY_EVENT), BIT(END_BAD_VALUE)},
    {"awake", HAS_SNAPSHOTS | IS_AWAKE, BIT(BY_TIMER) | BIT(BY_WAKE), ALL},
    {"durable", DURABLE, ALL, ALL},
    {"durable_typed", DURABLE | IS_TYPED, BIT(BY_CALL) | BIT(BY_KEY) | BIT(BY_CAST) | BIT(BY_REQUEST) | BIT(BY_POST),
     BIT(END_BAD_VALUE)},
    {"durable_awake", DURABLE | IS_AWAKE | IS_SHARED, BIT(BY_TIMER) | BIT(BY_WAKE), ALL},
    {"durable_shared", DURABLE | IS_SHARED, ALL, BIT(END_STALE) | BIT(END_OUTDATED)},
};

enum {
    INIT = BIT(SCRIPTED_INIT),
    RESTORE = BIT(SCRIPTED_RESTORE),
    HANDLER = BIT(SCRIPTED_HANDLER),
    CONFLICT = BIT(SCRIPTED_CONFLICT),
    SNAPSHOT = BIT(SCRIPTED_SNAPSHOT),
    TERMINATE = BIT(SCRIPTED_TERMINATE)
};

static const char *const situation_names[] = {"new", "saved", "running", "busy", "deferring", "saving"};

static const struct {
    const char *name;
    unsigned needs;                                /* the traits that the subject must have */
    unsigned callbacks[COUNT_OF(situation_names)]; /* for each situation, the callbacks that can run the action */
} triggers[] = {
    [BY_CALL] = {"call", 0, {INIT | HANDLER, RESTORE, HANDLER | SNAPSHOT | TERMINATE, HANDLER, 0, HANDLER}},
    [BY_KEY] = {"key", IS_DURABLE, {INIT, RESTORE, HANDLER}},
    [BY_CAST] = {"cast", 0, {INIT, RESTORE, HANDLER}},
    [BY_REQUEST] = {"request", 0, {INIT | HANDLER, RESTORE | HANDLER, 0, HANDLER, HANDLER, HANDLER}},
    [BY_EVENT] = {"event", 0, {0, 0, HANDLER | SNAPSHOT | TERMINATE}},
    [BY_JOIN] = {"join", IS_DURABLE, {HANDLER}},
    [BY_TIMER] = {"timer", 0, {0, 0, HANDLER}},
    [BY_POST] = {"post", IS_DURABLE, {INIT, RESTORE, HANDLER, HANDLER}},
    [BY_REMINDER] = {"reminder", IS_DURABLE, {0, RESTORE, HANDLER | SNAPSHOT | TERMINATE, HANDLER}},
    [BY_FETCH] = {"fetch", 0, {0, RESTORE, HANDLER, HANDLER}},
    [BY_WAKE] = {"wake", IS_AWAKE, {0, RESTORE}},
    [BY_RELOAD] = {"reload", HAS_SNAPSHOTS, {0, 0, 0, RESTORE | SNAPSHOT | TERMINATE}},
    [BY_MERGE] = {"merge", HAS_SNAPSHOTS, {0, 0, RESTORE | CONFLICT | TERMINATE}},
    [BY_PASSIVATION] = {"passivation", 0, {0, 0, SNAPSHOT | TERMINATE}},
};

static const char *const callback_names[SCRIPTED_CALLBACKS] = {"init",     "restore",  "handler",
                                                               "conflict", "snapshot", "terminate"};
static const char *const ending_names[ENDINGS] = {"ok",   "crash",    "poison",    "oversize", "stale",
                                                  "load", "outdated", "bad_value", "roll_back"};
static const char *const field_names[FIELDS] = {"ran",   "refused", "reply",     "queued",   "saved", "later", "then",
                                                "final", "commits", "snapshots", "counters", "log",   "BROKEN"};

enum {
    DO_NOTHING,
    DO_WRITE,
    DO_CANCEL,
    DO_STOP,
    DO_FORGET,
    DO_CHECKPOINT,
    DO_READ_ONLY,
    DO_SPLIT, /* a call after output, which saves the first half of a divisible step */
    DO_QUEUE,
    DO_BLOCK,
    DO_POSTPONE,
    DO_TIMERS,
    DO_PUT, /* This action and the following ones each make only the change that they name. */
    DO_TAG,
    DO_REMIND,
    DO_POST,
    DO_FETCH,
    ACTIONS
};

#define WITNESS "{\"Durable\", \"witness\"}"
#define PUT "{:put, \"new\"}"
#define TAG "{:tag, \"new\"}"
#define REMIND "{:remind, \"new\", 6500, :new_reminder}"
#define POST "{:post, " WITNESS ", :post}"
#define FETCH "{:fetch, \"new\", :new_fetch}"
#define CAST "{:cast, " WITNESS ", :cast}"
#define TIMER "{:after, 7500, :new_timer}"

static const struct action actions[ACTIONS] = {
    [DO_NOTHING] = {.name = "none"},
    [DO_WRITE] = {"write", "[{:add, 100}, " CAST ", {:broadcast, \"new\"}, " FETCH "]",
                  .durable_script = "[" PUT ", " TAG ", " REMIND ", " POST "]"},
    [DO_CANCEL] = {"cancel", .script = "[{:cancel_fetch, \"old\"}, {:delete, \"old\"}, {:untag, \"old\"},"
                                       " {:cancel_reminder, \"old\"}, {:cancel_reminder, \"go\"}]"},
    [DO_STOP] = {"stop", .script = "[{:add, 100}, :stop]"},
    [DO_FORGET] = {"forget", .script = ":forget"},
    [DO_CHECKPOINT] = {"checkpoint", .script = "[{:add, 100}, :checkpoint]"},
    [DO_READ_ONLY] = {"read_only", .script = ":read_only"},
    [DO_SPLIT] = {"split", .script = "[{:add, 100}, " CAST ", {:call, " WITNESS ", :call}, {:add, 100}, " PUT "]"},
    [DO_QUEUE] = {"queue", "{:add, 100}", .queues = QUEUE_BEHIND_TRIGGER},
    [DO_BLOCK] = {"block", "{:add, 100}", .queues = QUEUE_WHILE_BLOCKING},
    [DO_POSTPONE] = {"postpone", .script = "{:retry_after, 2500}"},
    [DO_TIMERS] = {"timers", "[{:add, 100}, " TIMER "]",
                   .start_script = "[{:every, 3700, :tick}, {:register, \"name\"}]"},
    [DO_PUT] = {"put", .script = PUT},
    [DO_TAG] = {"tag", .script = TAG},
    [DO_REMIND] = {"remind", .script = REMIND},
    [DO_POST] = {"post", .script = POST},
    [DO_FETCH] = {"fetch", .script = FETCH},
};

/* ---- Valid combinations ---- */

static bool has(const struct matrix_case *c, unsigned traits)
{
    return (c->traits & traits) == traits;
}

static bool has_saved_message(const struct matrix_case *c)
{
    return has(c, IS_DURABLE) && (c->trigger == BY_POST || c->trigger == BY_REMINDER || c->trigger == BY_FETCH);
}

static bool callback_runs(const struct matrix_case *c)
{
    if (!has(c, triggers[c->trigger].needs) || (triggers[c->trigger].callbacks[c->situation] & BIT(c->callback)) == 0)
        return false;
    if (c->situation == WHEN_SAVING) /* After a write by another node, the earlier step would fail too. */
        return has(c, IS_DURABLE) && !has(c, IS_SHARED);
    if (has(c, IS_DURABLE))
        return c->trigger != BY_MERGE && !(c->trigger == BY_PASSIVATION && c->callback == SCRIPTED_SNAPSHOT);
    if (c->callback == SCRIPTED_SNAPSHOT)
        return has(c, HAS_SNAPSHOTS) && !trigger_is_message(c->trigger);
    return c->situation != WHEN_SAVED || (has(c, HAS_SNAPSHOTS) && c->trigger != BY_FETCH);
}

static bool ending_is_valid(const struct matrix_case *c)
{
    const bool can_load =
        c->situation != WHEN_NEW && c->situation != WHEN_DEFERRING && c->callback != SCRIPTED_SNAPSHOT;
    if (c->callback == SCRIPTED_TERMINATE && !trigger_is_message(c->trigger))
        return c->ending == END_OK;
    if (c->callback == SCRIPTED_TERMINATE && c->ending == END_BAD_VALUE && !has(c, IS_DURABLE))
        return false; /* The process keeps its state, so `terminate` does not run. */
    switch (c->ending) {
    case END_POISON:
        return has_saved_message(c) && (BIT(c->callback) & (HANDLER | RESTORE)) != 0;
    case END_OVERSIZE:
        return has(c, IS_DURABLE) != (c->callback == SCRIPTED_SNAPSHOT);
    case END_STALE:
        return has(c, IS_SHARED);
    case END_LOAD:
        return has(c, IS_DURABLE) && can_load;
    case END_OUTDATED:
        return has(c, IS_SHARED) && can_load && c->callback != SCRIPTED_TERMINATE;
    case END_BAD_VALUE: /* In all other cases, a bad value is an ordinary crash. */
        return c->trigger == BY_REQUEST || c->trigger == BY_EVENT || c->trigger == BY_JOIN ||
               (has(c, IS_TYPED) && c->callback == SCRIPTED_HANDLER);
    case END_ROLL_BACK: /* In all other cases a roll-back is a crash, and one trigger suffices to show that. */
        return c->trigger == BY_CALL || (has(c, IS_DURABLE) && c->callback == SCRIPTED_HANDLER);
    default:
        return true;
    }
}

/* A case costs a few milliseconds, so an action is played only where it can reach a code path of its own. */
static bool action_is_valid(const struct matrix_case *c)
{
    const bool is_durable = has(c, IS_DURABLE), is_ok = c->ending == END_OK,
               in_handler = c->callback == SCRIPTED_HANDLER;
    /* The main callback is the one that the trigger is meant to run. */
    const bool is_main = in_handler || !trigger_is_message(c->trigger);
    const bool may_continue =
        is_ok || c->ending == END_OVERSIZE || c->ending == END_BAD_VALUE || c->ending == END_ROLL_BACK;
    const bool can_queue = c->trigger <= BY_REQUEST || c->trigger == BY_RELOAD;
    switch (c->action - actions) {
    case DO_NOTHING:
    case DO_WRITE:
        return true;
    case DO_CANCEL:
        return is_durable && c->situation != WHEN_NEW && (is_ok || is_main);
    case DO_STOP:
        return is_ok || (is_main && (may_continue || c->ending == END_CRASH));
    case DO_FORGET:
        return is_durable && (is_ok || c->ending == END_CRASH || (is_main && c->ending != END_OVERSIZE));
    case DO_CHECKPOINT:
        return !is_durable && has(c, HAS_SNAPSHOTS) && (is_ok || is_main);
    case DO_READ_ONLY:
        return (is_durable || has(c, IS_TYPED)) && in_handler && may_continue;
    case DO_SPLIT:
        return is_durable && (is_main || c->ending == END_CRASH);
    case DO_QUEUE:
        return can_queue;
    case DO_BLOCK:
        return !can_queue;
    case DO_POSTPONE:
        return has_saved_message(c) && (is_ok || in_handler);
    case DO_TIMERS:
        return c->trigger == BY_EVENT || !trigger_is_message(c->trigger) || has(c, IS_AWAKE) ||
               (is_durable && in_handler && c->ending == END_ROLL_BACK);
    default:
        return is_durable && is_ok && is_main && (c->situation == WHEN_RUNNING || !in_handler) &&
               c->callback != SCRIPTED_TERMINATE;
    }
}

/* ---- Playing ---- */

static const char *pattern;
static char running[NAME_SIZE * 2];
static unsigned played, broken;

/* Prints the fields that differ from those of `base`. If base is NULL, prints those that are not empty. */
static void print_outcome(FILE *out, const struct outcome *outcome, const struct outcome *base)
{
    const char *separator = ": ";
    for (size_t i = 0; i < FIELDS; i++) {
        const char *field = outcome->field[i];
        if (strcmp(field, base != NULL ? base->field[i] : "") == 0)
            continue;
        fprintf(out, "%s%s %s", separator, field_names[i], field[0] != '\0' ? field : "-");
        separator = " | ";
    }
    fputc('\n', out);
}

/* A failed durable step changes nothing that was saved, so its action must make no difference to the store. */
static void check_failed_step(const struct matrix_case *c, struct outcome *outcome,
                              const struct outcome *without_action)
{
    const ptrdiff_t action = c->action - actions;
    if (!has(c, IS_DURABLE) || c->ending == END_OK ||
        (action != DO_WRITE && action != DO_CANCEL && action != DO_FORGET))
        return;
    if (c->trigger == BY_RELOAD && c->callback == SCRIPTED_SNAPSHOT)
        return; /* Only the switch to the new version fails, and not the step. */
    if (strcmp(outcome->field[FIELD_SAVED], without_action->field[FIELD_SAVED]) != 0 ||
        strcmp(outcome->field[FIELD_THEN], without_action->field[FIELD_THEN]) != 0)
        field_add(outcome->field[FIELD_BROKEN], "failed_step_has_effect");
}

/* Plays the case, and stores the outcome at the index of its action. Returns false if the case is not selected. */
static bool play_if_selected(const char *block, const struct matrix_case *c, struct outcome outcomes[ACTIONS])
{
    struct outcome *outcome = &outcomes[c->action - actions];
    snprintf(running, sizeof running, "%s/%s", block, c->action->name);
    if (!action_is_valid(c) || (pattern != NULL && fnmatch(pattern, running, 0) != 0))
        return false;
    play_case(c, getenv("TRACE") != NULL, outcome);
    if (pattern == NULL)
        check_failed_step(c, outcome, &outcomes[DO_NOTHING]);
    const bool is_broken = outcome->field[FIELD_BROKEN][0] != '\0';
    played++;
    broken += is_broken;
    if (pattern != NULL || is_broken) {
        fputs(running, stdout);
        print_outcome(stdout, outcome, NULL);
    }
    return true;
}

static void play_block(FILE *table, const struct kind *kind, struct matrix_case c)
{
    static struct outcome outcomes[COUNT_OF(actions)];
    bool is_pending[COUNT_OF(actions)];
    char name[NAME_SIZE];
    snprintf(name, sizeof name, "%s/%s/%s/%s/%s", kind->name, triggers[c.trigger].name, situation_names[c.situation],
             callback_names[c.callback], ending_names[c.ending]);
    for (size_t i = 0; i < COUNT_OF(actions); i++) {
        c.action = &actions[i];
        is_pending[i] = play_if_selected(name, &c, outcomes);
    }
    fprintf(table, "\n%s\n", name);
    for (size_t i = 0; i < COUNT_OF(actions); i++) {
        if (!is_pending[i])
            continue;
        fputc(' ', table);
        for (size_t j = i; j < COUNT_OF(actions); j++)
            if (is_pending[j] && memcmp(&outcomes[i], &outcomes[j], sizeof *outcomes) == 0) {
                fprintf(table, " %s", actions[j].name);
                is_pending[j] = false;
            }
        print_outcome(table, &outcomes[i], i > 0 ? &outcomes[0] : NULL);
    }
}

static void play_trigger_blocks(FILE *table, const struct kind *kind, enum trigger trigger)
{
    struct matrix_case c = {.traits = kind->traits, .trigger = trigger};
    for (c.situation = 0; c.situation < COUNT_OF(situation_names); c.situation++)
        for (c.callback = 0; c.callback < SCRIPTED_CALLBACKS; c.callback++)
            for (c.ending = 0; c.ending < ENDINGS; c.ending++)
                if ((kind->endings & BIT(c.ending)) != 0 && callback_runs(&c) && ending_is_valid(&c))
                    play_block(table, kind, c);
}

/* Plays all cases, and returns the text of their table, which the caller frees. */
static char *play_all(void)
{
    char *text = NULL;
    size_t len = 0;
    FILE *table = open_memstream(&text, &len);
    assert_non_null(table);
    fputs("Recorded by matrix_test.c, which explains the rows. matrix.h explains the names and the fields.\n", table);
    for (size_t k = 0; k < COUNT_OF(kinds); k++)
        for (enum trigger trigger = 0; trigger < COUNT_OF(triggers); trigger++)
            if ((kinds[k].triggers & BIT(trigger)) != 0)
                play_trigger_blocks(table, &kinds[k], trigger);
    running[0] = '\0';
    assert_int_equal(fclose(table), 0);
    return text;
}

/* ---- Comparing ---- */

/* `at` points to the blank line before a block's name. Returns a copy of the block with that name in `table`, or an
 * empty string if there is none. The caller frees it. */
static char *copy_block(const char *table, const char *at)
{
    const char *block = memmem(table, strlen(table), at, strcspn(at + 2, "\n") + 3);
    if (block == NULL)
        return strdup("");
    const char *end = strstr(block + 2, "\n\n");
    return end != NULL ? strndup(block + 1, (size_t)(end - block)) : strdup(block + 1);
}

static void print_rows_missing_in(const char *other, const char *block, char sign)
{
    for (const char *row = strstr(block, "\n "); row != NULL; row = strstr(row + 1, "\n ")) {
        const size_t len = strcspn(row + 1, "\n");
        if (memmem(other, strlen(other), row, len + 2) == NULL)
            printf("%c%.*s\n", sign, (int)len, row + 1);
    }
}

static void print_differences(const char *recorded, const char *actual)
{
    for (const char *at = strstr(actual, "\n\n"); at != NULL; at = strstr(at + 2, "\n\n")) {
        char *before = copy_block(recorded, at), *now = copy_block(at, at);
        if (strcmp(before, now) != 0) {
            printf("%.*s\n", (int)strcspn(at + 2, "\n"), at + 2);
            print_rows_missing_in(now, before, '-');
            print_rows_missing_in(before, now, '+');
        }
        free(before);
        free(now);
    }
}

static bool matches_table(const char *actual)
{
    char *recorded = NULL;
    size_t size = 0;
    FILE *file = fopen(TABLE_PATH, "r");
    assert_non_null(file);
    assert_true(getdelim(&recorded, &size, '\0', file) > 0);
    fclose(file);
    const bool matches = strcmp(recorded, actual) == 0;
    if (!matches)
        print_differences(recorded, actual);
    free(recorded);
    return matches;
}

TEST(every_case_has_its_recorded_outcome)
{
    pattern = getenv("CASE");
    char *actual = play_all();
    if (pattern == NULL && getenv("RECORD") != NULL)
        write_text_to(TABLE_PATH, actual);
    const bool matches = pattern == NULL ? matches_table(actual) : true;
    free(actual);
    printf("%u cases\n", played);
    assert_true(played > 0);
    assert_int_equal(broken, 0);
    if (!matches)
        fail_msg("the outcomes differ from %s; CASE=BLOCK/ACTION TRACE=1 explains one, and RECORD=1 accepts all",
                 TABLE_PATH);
}

/* Prints the name of the running case, if any. It is also the handler of SIGABRT, which a failed assertion of the
 * library raises in this thread. */
static void name_unfinished_case(int signal_number)
{
    (void)signal_number;
    if (running[0] != '\0')
        fprintf(stderr, "failed in CASE=%s\n", running); /* NOLINT(bugprone-signal-handler,cert-sig30-c) */
}

int main(void)
{
    setvbuf(stdout, NULL, _IOLBF, 0);
    signal(SIGABRT, name_unfinished_case);
    const int failed = cases_run(NULL, NULL);
    name_unfinished_case(0);
    return failed;
}
