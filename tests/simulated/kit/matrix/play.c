/* Plays one case of the matrix: prepares the subject, triggers it, and notes all that follows. See matrix.h.
 *
 * Two bystanders, one durable and one not, are called before the trigger and after each phase. The node has one worker,
 * so they run on the coroutines that the subject has used. A witness receives the subject's messages. */
#include "simulated/kit/matrix/matrix.h"

#include <mesh/endpoint.h>

#include "base/util/bytes.h"
#include "support/check.h"
#include "support/shelf.h"

enum {
    TRIGGER_MS = 100, /* the delay of a timer or reminder that is the trigger */
    POLL_MS = 20,
    RETRY_MS = 1200, /* the retry delay of saved messages */
    SERVER_MS = 4500,
    LATER_MS = 10000,
    MOVED_MS = 5000, /* the time in which a join or a cut moves the shard */
    OTHER_COUNT = 5000,
    FETCHES_MAX = 32,
    BYSTANDERS = 2
};

static const char *const bystander_modules[BYSTANDERS] = {"Durable", "Plain"};

static struct play {
    struct matrix_case c;
    struct outcome *outcome;
    bool is_verbose;
    mesh_node *node, *peer;
    mesh_test_client *client;
    mesh_test_fetch *fetches[FETCHES_MAX];
    size_t fetch_count;
    enum { PHASE_UNOBSERVED, PHASE_FIRST, PHASE_LATER } phase;
    uint64_t later_ms, second; /* the beginning of the second phase, and the second of its last event */
    bool has_handled, has_acted;
    unsigned snapshots;
    mesh_pid pid; /* the subject's pid before the trigger, or else its pid in its first callback */
    struct bystander {
        mesh_pid pid;
        int64_t count;
        struct stored stored;
    } bystanders[BYSTANDERS];
} play;

static bool play_has(unsigned trait)
{
    return (play.c.traits & trait) != 0;
}

/* ---- Observations ---- */

void field_add(char field[FIELD_SIZE], const char *format, ...)
{
    size_t len = strlen(field);
    if (len > 0)
        field[len++] = ' ';
    va_list args;
    va_start(args, format);
    len += (size_t)vsnprintf(field + len, FIELD_SIZE - len, format, args);
    va_end(args);
    if (len + 1 >= FIELD_SIZE)
        fail_msg("too many events: %s", field);
}

static char *play_field(enum field field)
{
    return play.outcome->field[field];
}

static const char *play_error_name(int error)
{
    return mesh_error_name(error) + strlen("MESH_");
}

/* Returns the first word or number of a term, which is valid until the next call. */
static const char *play_label(mesh_term term)
{
    static char text[64];
    (void)mesh_inspect_text(term, text, sizeof text);
    char *word = text + strspn(text, "[{:\"");
    word[strcspn(word, ",}]\"")] = '\0';
    return strncmp(word, "MESH_", 5) == 0 ? word + 5 : word;
}

static void play_note(const char *prefix, const char *event)
{
    if (play.is_verbose)
        printf("%6llu ms  %s%s\n", (unsigned long long)mesh_test_now_ms(), prefix, event);
    if (play.phase == PHASE_UNOBSERVED)
        return;
    const uint64_t second = (mesh_test_now_ms() - play.later_ms) / 1000;
    if (play.phase == PHASE_LATER && second != play.second) {
        field_add(play_field(FIELD_LATER), "@%llu", (unsigned long long)second);
        play.second = second;
    }
    field_add(play_field(play.phase == PHASE_FIRST ? FIELD_RAN : FIELD_LATER), "%s%s", prefix, event);
}

static void play_note_callback(const struct scripted_frame *frame)
{
    static const char *const prefixes[SCRIPTED_CALLBACKS] = {[SCRIPTED_INIT] = "init",
                                                             [SCRIPTED_RESTORE] = "restore:",
                                                             [SCRIPTED_HANDLER] = "",
                                                             [SCRIPTED_CONFLICT] = "conflict:",
                                                             [SCRIPTED_TERMINATE] = "end:"};
    char event[80], attempt[16] = "";
    if (frame->callback == SCRIPTED_SNAPSHOT) {
        play.snapshots += play.phase == PHASE_FIRST;
        return;
    }
    if (frame->callback == SCRIPTED_HANDLER && mesh_attempt(frame->self) > 1)
        snprintf(attempt, sizeof attempt, "#%u", mesh_attempt(frame->self));
    snprintf(event, sizeof event, "%s%s%s", frame->callback == SCRIPTED_INIT ? "" : play_label(frame->argument),
             attempt, mesh_is_reloading(frame->self) ? "(reloading)" : "");
    play_note(prefixes[frame->callback], event);
}

static void play_on_reply(void *field, int error, const mesh_result *result)
{
    unsigned status;
    if (play.phase == PHASE_UNOBSERVED)
        return;
    if (play.phase == PHASE_LATER)
        field_add(field, "late");
    if (error == MESH_OK && mesh_match(result->value, "{:error, ~u, _}", &status) == MESH_OK)
        field_add(field, "status:%u", status);
    else if (error == MESH_OK)
        field_add(field, "%s", play_label(result->value));
    else if (mesh_match(result->value, "nil") == MESH_OK)
        field_add(field, "%s", play_error_name(error));
    else
        field_add(field, "%s:%s", play_error_name(error), play_label(result->value));
}

/* Records the error of an action, and lets the script continue. */
static int play_on_result(const struct scripted_frame *frame, mesh_term action, int rc)
{
    (void)frame;
    if (rc != MESH_OK)
        field_add(play_field(FIELD_REFUSED), "%s:%s", play_label(action), play_error_name(rc));
    return MESH_OK;
}

static void play_on_log(void *context, const mesh_log_event *event)
{
    char beginning[64];
    (void)context;
    if (play.is_verbose)
        printf("%6llu ms  log: %s\n", (unsigned long long)mesh_test_now_ms(), event->message);
    if (strcmp(event->message, "limit reached") == 0 || strstr(event->message, "over half") != NULL)
        return; /* These messages accompany every refused snapshot. */
    snprintf(beginning, sizeof beginning, "\"%.*s\"", (int)strcspn(event->message, ";"), event->message);
    if (play.phase != PHASE_UNOBSERVED && strstr(play_field(FIELD_LOG), beginning) == NULL)
        field_add(play_field(FIELD_LOG), "%s", beginning);
}

static void play_on_fetch(mesh_test_fetch *fetch, void *context)
{
    const char *name = strrchr(fetch->url, '/') + 1;
    (void)context;
    play_note(">GET:", name);
    assert_true(play.fetch_count < FETCHES_MAX);
    play.fetches[play.fetch_count++] = fetch;
    if (play.phase != PHASE_UNOBSERVED && strcmp(name, "go") == 0)
        mesh_test_respond(fetch, 200, NULL, mesh_str(""));
}

static void play_note_client(void)
{
    for (const char *heard; play.client != NULL && (heard = mesh_test_client_next(play.client)) != NULL;)
        play_note(">client", heard[0] == ':' ? heard : "");
}

static mesh_stats play_stats(void)
{
    mesh_stats stats = {.size = sizeof stats};
    /* This fails before the capability is registered, and leaves all counts at 0. */
    (void)mesh_stats_read(play.node, "Subject", NULL, &stats);
    return stats;
}

static void play_note_counter(const char *name, uint64_t increase)
{
    if (increase > 0)
        field_add(play_field(FIELD_COUNTERS), "%s:%llu", name, (unsigned long long)increase);
}

static void play_note_counters(const mesh_stats *before)
{
    const mesh_stats now = play_stats();
    play_note_counter("crashes", now.crashes - before->crashes);
    play_note_counter("stops", now.stops - before->stops);
    play_note_counter("passivations", now.passivations - before->passivations);
    play_note_counter("refused", now.refused - before->refused);
    play_note_counter("dropped", now.dropped - before->dropped);
    play_note_counter("save_failures", now.save_failures - before->save_failures);
    play_note_counter("failed_attempts", now.failed_attempts - before->failed_attempts);
    play_note_counter("dead_letters", now.dead_letters - before->dead_letters);
}

/* ---- The subject's callbacks ---- */

static void play_queue_call(void *unused)
{
    const mesh_request to = scripted_at("Subject", "s");
    (void)unused;
    const int rc = mesh_call_asyncf(play.node, &to, play_on_reply, play_field(FIELD_QUEUED), ":queued");
    if (rc != MESH_OK)
        field_add(play_field(FIELD_QUEUED), "%s", play_error_name(rc));
}

static void play_act(const struct scripted_frame *frame)
{
    const struct action *action = play.c.action;
    play.has_acted = true;
    play_note("*", "");
    if (action->script != NULL)
        (void)scripted_run(frame, action->script);
    if (action->durable_script != NULL && play_has(IS_DURABLE))
        (void)scripted_run(frame, action->durable_script);
    if (action->queues == QUEUE_WHILE_BLOCKING)
        (void)play_on_result(frame, mesh_constant(":block"), mesh_blocking(play.node, play_queue_call, NULL));
}

/* Ends the callback as the case says, and returns its result. The error of a failed load is ignored, since it must void
 * the step all the same. */
static int play_end(const struct scripted_frame *frame)
{
    const enum ending ending = play.c.ending;
    if (ending == END_CRASH || ending == END_POISON)
        return mesh_crash(frame->self, mesh_constant(":crash"));
    if (ending == END_ROLL_BACK)
        return mesh_roll_back(frame->self, 409, mesh_constant(":no"));
    if (ending == END_OVERSIZE)
        return scripted_run(frame, ":grow");
    if (ending == END_STALE || ending == END_OUTDATED)
        stored_overwrite("Subject", "s", OTHER_COUNT);
    if (ending == END_LOAD || ending == END_OUTDATED) {
        scripted.fake.read_fails = ending == END_LOAD;
        (void)scripted_run(frame, "{:get, \"uncached\"}");
        scripted.fake.read_fails = 0;
    }
    return ending == END_BAD_VALUE ? MESH_EBADID : MESH_OK;
}

static int play_in_trigger_handler(const struct scripted_frame *frame)
{
    const bool is_first = !play.has_handled;
    play.has_handled = true;
    if (is_first && play.c.callback == SCRIPTED_HANDLER) {
        play_act(frame);
        return play_end(frame);
    }
    frame->state->count += 10;
    if (is_first && play.c.callback == SCRIPTED_TERMINATE)
        return play.c.ending == END_OK ? scripted_run(frame, ":stop") : play_end(frame);
    return play.c.ending == END_POISON ? play_end(frame) : MESH_OK;
}

static int play_in_subject(const struct scripted_frame *frame)
{
    const enum scripted_callback callback = frame->callback;
    if ((callback == SCRIPTED_INIT || callback == SCRIPTED_RESTORE) && play.c.action->start_script != NULL)
        (void)scripted_run(frame, play.c.action->start_script);
    if (mesh_process_node(frame->self) != play.node)
        return MESH_OK;
    play_note_callback(frame);
    if (play.phase == PHASE_UNOBSERVED || play.pid.number == 0)
        mesh_self(frame->self, &play.pid);
    if (play.phase == PHASE_UNOBSERVED)
        return MESH_OK;
    if (callback == SCRIPTED_HANDLER)
        return mesh_match(frame->argument, ":go") == MESH_OK ? play_in_trigger_handler(frame) : MESH_OK;
    if (callback != play.c.callback)
        return MESH_OK;
    if (play.has_acted)
        return play.c.ending == END_POISON ? play_end(frame) : MESH_OK;
    if (callback == SCRIPTED_SNAPSHOT && trigger_is_message(play.c.trigger) && !play.has_handled)
        return MESH_OK;
    play_act(frame);
    return callback == SCRIPTED_TERMINATE ? MESH_OK : play_end(frame);
}

static int play_hook(const struct scripted_frame *frame)
{
    const mesh_bytes id = mesh_id(frame->self);
    if (bytes_equal_text(id, "s"))
        return play_in_subject(frame);
    if (bytes_equal_text(id, "witness") && frame->callback == SCRIPTED_HANDLER &&
        mesh_match(frame->argument, "{:post, _, _}") != MESH_OK)
        play_note(">", play_label(frame->argument));
    return MESH_OK;
}

/* ---- Bystanders ---- */

/* Calls a bystander. Each call changes its state, so that the bystander's step would carry out any request that the
 * subject has left behind. */
static void play_call_bystander(const char *module, struct bystander *b, bool is_durable)
{
    const mesh_request to = scripted_at(module, "bystander");
    char changes[FIELD_SIZE] = "";
    mesh_result result;
    int64_t count = 0;
    if (mesh_callf(play.node, &to, &result, "{:add, 1}") == MESH_OK)
        assert_int_equal(mesh_match(result.value, "~i", &count), MESH_OK);
    if (b->count++ == 0) {
        b->pid = result.pid;
        stored_read(module, "bystander", &b->stored);
    }
    b->stored.count = is_durable ? b->count : -1;
    stored_describe_changes(module, "bystander", &b->stored, changes);
    if (count != b->count || !mesh_pid_equal(&result.pid, &b->pid) || changes[0] != '\0')
        field_add(play_field(FIELD_BROKEN), "bystander:%s(%lld %s)", module, (long long)count, changes);
    mesh_result_release(&result);
}

static void play_call_bystanders(void)
{
    for (size_t i = 0; i < BYSTANDERS; i++)
        play_call_bystander(bystander_modules[i], &play.bystanders[i], i == 0);
}

static void play_serve_other(const char *name, bool is_durable)
{
    mesh_module module = scripted_module(name);
    module.durable = is_durable;
    scripted_serve(play.node, &module);
}

static void play_start_bystanders(void)
{
    for (size_t i = 0; i < BYSTANDERS; i++)
        play_serve_other(bystander_modules[i], i == 0);
    (void)scripted_call(play.node, "Durable", "bystander", "[{:put, \"a\"}, {:remind, \"a\", 3600000, nil}]");
    play_call_bystanders();
}

/* ---- Preparation ---- */

static mesh_module play_subject_module(void)
{
    static const mesh_shape number = {.kind = MESH_SHAPE_INTEGER_, .max = INT32_MAX}, *const parts[] = {&number};
    static const mesh_module_details saved = {.state = &number};
    static const char *const labels[] = {"state"};
    static const mesh_shape typed = {
        .kind = MESH_SHAPE_MODULE_, .count = 1, .parts = parts, .labels = labels, .details.module = &saved};
    mesh_module module = scripted_module("Subject");
    module.durable = play_has(IS_DURABLE);
    module.awake = play_has(IS_AWAKE);
    module.shape = play_has(IS_TYPED) ? &typed : NULL;
    module.traits = play_has(IS_TYPED) ? MESH_MODULE_CLASS_ : 0;
    module.post_attempts = module.reminder_attempts = 2;
    module.on_purpose = "unsaved_cast, ignored_error"; /* The test records refusals, and then continues. */
    module.post_retry_ms = module.reminder_retry_ms = RETRY_MS;
    if (!play_has(HAS_SNAPSHOTS)) {
        module.snapshot = NULL;
        module.restore = module.conflict = NULL;
    }
    return module;
}

static mesh_node *play_start_node(const char *name)
{
    mesh_node *node = scripted_node((mesh_node_options){
        .name = name, .log = play_on_log, .log_level = MESH_LOG_WARN, .reloadable = play.c.trigger == BY_RELOAD});
    if (play.c.trigger == BY_MERGE)
        mesh_test_join(node);
    return node;
}

static void play_serve_subject(mesh_node *node)
{
    const mesh_module module = play_subject_module();
    scripted_serve(node, &module);
}

static void play_step(const char *script)
{
    assert_null(strstr(scripted_call(play.node, "Subject", "s", script), "MESH_E"));
    mesh_test_settle();
}

static uint64_t play_passivate(void)
{
    uint64_t count = 0;
    assert_int_equal(mesh_passivate(play.node, "Subject", 0, &count), MESH_OK);
    return count;
}

static int play_request(mesh_term script, const char *key, enum field field)
{
    const mesh_identity who = {.subject = mesh_str("ada")};
    mesh_request to = scripted_at("Subject", "s");
    to.payload = script;
    return mesh_public_request(play.node, &to, &who, mesh_str("run"), mesh_str(play_has(IS_DURABLE) ? key : ""),
                               play_on_reply, play_field(field));
}

static const char *play_join(const char *script)
{
    play.client = mesh_test_connect(play.node, "ada", NULL);
    return mesh_test_client_join(play.client, "Subject", "Subject", "s", script);
}

/* Runs the subject on both sides of a partition. Its last change is made on the peer, which will give up the shard. */
static void play_prepare_merge(void)
{
    char owner[MESH_NAME_SIZE];
    play.peer = play_start_node("a@test");
    play_serve_subject(play.peer);
    mesh_test_advance(MOVED_MS);
    assert_int_equal(mesh_owner_node(play.node, 0, "Subject", owner, sizeof owner), MESH_OK);
    assert_string_equal(owner, mesh_node_name(play.node));
    mesh_test_cut(play.node, play.peer);
    play_step("{:add, 1}");
    mesh_test_advance(MOVED_MS);
    assert_string_equal(scripted_call(play.peer, "Subject", "s", "{:add, 5000}"), "5000");
}

/* Returns whether the trigger is the start of a new node, which finds work in the store. */
static bool play_restarts(void)
{
    return play.c.situation == WHEN_SAVED && (play.c.trigger == BY_WAKE || play.c.trigger == BY_FETCH);
}

static void play_earlier_steps(void)
{
    if (play_has(IS_DURABLE)) {
        play_step("[{:put, \"old\"}, {:tag, \"old\"}, {:remind, \"old\", 8500, :old_reminder}]");
        assert_int_equal(play_passivate(), 1); /* Passivation empties the cache of rows. */
    }
    play_step("{:add, 1}");
    if (play.c.situation == WHEN_BUSY)
        play_step("{:fetch, \"old\", :old_fetch}");
    if (play.c.situation == WHEN_BUSY && play_has(IS_DURABLE))
        play_step("{:post, {\"Absent\", \"witness\"}, :old_post}");
    if (play.c.trigger == BY_TIMER)
        play_step("{:after, 100, :go}");
    if (play.c.trigger == BY_REMINDER)
        play_step("{:remind, \"go\", 100, :go}");
    if (play.c.trigger == BY_FETCH)
        play_step("{:fetch, \"go\", :go}");
    if (play.c.trigger == BY_EVENT)
        assert_string_equal(play_join(NULL), "{:ok, 1}");
}

static void play_prepare(void)
{
    play.node = play_start_node("b@test");
    play_serve_subject(play.node);
    if (play.c.trigger == BY_MERGE)
        play_prepare_merge();
    else if (play.c.situation == WHEN_DEFERRING)
        assert_int_equal(
            play_request(mesh_constant("[{:add, 1}, {:fetch, \"old\", :old_fetch}, :defer]"), "", FIELD_QUEUED),
            MESH_OK);
    else if (play.c.situation != WHEN_NEW)
        play_earlier_steps();
    if (play_restarts()) {
        assert_int_equal(mesh_node_stop(play.node), MESH_OK);
        play.node = play_start_node("b@test");
    } else if (play.c.situation == WHEN_SAVED) {
        assert_int_equal(play_passivate(), 1);
    }
    if (play.c.situation == WHEN_SAVED)
        play.pid.number = 0;
    play_start_bystanders();
    mesh_test_settle();
}

/* ---- The phases ---- */

static int play_reload(void)
{
    mesh_module module = play_subject_module();
    const mesh_module *const modules[] = {&module};
    module.state_size++;
    return mesh_replace_modules(play.node, modules, 1, NULL);
}

static int play_trigger(void)
{
    const mesh_request to = scripted_at("Subject", "s"), witness = scripted_at("Durable", "witness");
    char *reply = play_field(FIELD_REPLY);
    switch (play_restarts() ? BY_WAKE : play.c.trigger) {
    case BY_CALL:
        return mesh_call_asyncf(play.node, &to, play_on_reply, reply, ":go");
    case BY_KEY:
        return mesh_call_once_asyncf(play.node, &to, mesh_str("go"), play_on_reply, reply, ":go");
    case BY_CAST:
        return mesh_castf(play.node, &to, ":go");
    case BY_REQUEST:
        return play_request(mesh_constant(":go"), "go", FIELD_REPLY);
    case BY_POST:
        return mesh_castf(play.node, &witness, "{:post, {\"Subject\", \"s\"}, :go}");
    case BY_RELOAD:
        return play_reload();
    case BY_EVENT:
        field_add(reply, "%s", mesh_test_client_push(play.client, "run", ":go"));
        break;
    case BY_JOIN:
        field_add(reply, "%s", play_join(":go"));
        break;
    case BY_TIMER:
    case BY_REMINDER:
        mesh_test_advance(TRIGGER_MS);
        break;
    case BY_FETCH:
        mesh_test_respond(play.fetches[play.fetch_count - 1], 200, NULL, mesh_str(""));
        break;
    case BY_WAKE:
        play_serve_subject(play.node);
        break;
    case BY_MERGE:
        mesh_test_heal();
        break;
    case BY_PASSIVATION:
        field_add(reply, "%llu", (unsigned long long)play_passivate());
        break;
    }
    return MESH_OK;
}

static void play_delay_confirmation(struct fake *fake)
{
    (void)fake;
    shelf_wait_ms(POLL_MS / 4);
}

static void play_send_earlier_call(void)
{
    scripted.fake.late = 1;
    scripted.fake.meanwhile = play_delay_confirmation;
    mesh_request to = scripted_at("Subject", "s");
    to.payload = mesh_constant("[:earlier, {:add, 1}, {:fetch, \"old\", :old_fetch},"
                               " {:post, {\"Durable\", \"witness\"}, :old_post}]");
    assert_int_equal(mesh_call_async(play.node, &to, play_on_reply, play_field(FIELD_QUEUED)), MESH_OK);
}

static void play_first_phase(void)
{
    play.phase = PHASE_FIRST;
    if (play.c.situation == WHEN_SAVING)
        play_send_earlier_call();
    assert_int_equal(play_trigger(), MESH_OK);
    if (play.c.action->queues == QUEUE_BEHIND_TRIGGER)
        play_queue_call(NULL);
    mesh_test_settle();
    for (unsigned ms = 0; ms < LATER_MS && !play.has_acted && !play.has_handled; ms += POLL_MS)
        mesh_test_advance(POLL_MS);
    if (!play.has_acted && !play.has_handled)
        field_add(play_field(FIELD_BROKEN), "not_triggered");
    mesh_test_advance(POLL_MS);
    play_note_client();
}

/* Nothing calls the subject, so it must resume its saved work by itself. */
static void play_second_phase(void)
{
    play.phase = PHASE_LATER;
    play.later_ms = mesh_test_now_ms();
    if (play.c.situation == WHEN_BUSY)
        play_serve_other("Absent", true);
    mesh_test_advance(SERVER_MS);
    for (size_t i = 0; i < play.fetch_count; i++)
        mesh_test_respond(play.fetches[i], 200, NULL, mesh_str(""));
    mesh_test_advance(LATER_MS - SERVER_MS);
    play_note_client();
}

static void play_observe(void (*phase)(void), const struct stored *before, enum field changes)
{
    const uint32_t commits = scripted.fake.commits;
    phase();
    field_add(play_field(FIELD_COMMITS), "%u", scripted.fake.commits - commits);
    stored_describe_changes("Subject", "s", before, play_field(changes));
    play_call_bystanders();
}

static void play_last_call(void)
{
    const mesh_request to = scripted_at("Subject", "s");
    const mesh_pid first = play.pid;
    mesh_result result;
    const int rc = mesh_callf(play.node, &to, &result, ":last");
    field_add(play_field(FIELD_FINAL), "%s", rc == MESH_OK ? play_label(result.value) : play_error_name(rc));
    if (rc == MESH_OK && !mesh_pid_equal(&result.pid, &first))
        field_add(play_field(FIELD_FINAL), "new_pid");
    mesh_result_release(&result);
}

void play_case(const struct matrix_case *c, bool is_verbose, struct outcome *outcome)
{
    struct stored before;
    memset(outcome, 0, sizeof *outcome);
    play = (struct play){.c = *c, .outcome = outcome, .is_verbose = is_verbose};
    scripted_begin(0, play_has(IS_SHARED));
    scripted.hook = play_hook;
    scripted.on_result = play_on_result;
    mesh_test_serve(play_on_fetch, NULL);
    play_prepare();

    const mesh_stats stats = play_stats();
    stored_read("Subject", "s", &before);
    play_observe(play_first_phase, &before, FIELD_SAVED);
    stored_read("Subject", "s", &before);
    play_observe(play_second_phase, &before, FIELD_THEN);
    field_add(play_field(FIELD_SNAPSHOTS), "%u", play.snapshots);
    play_note_counters(&stats);

    play.phase = PHASE_UNOBSERVED;
    play_last_call();
    assert_int_equal(mesh_node_stop(play.peer), MESH_OK);
    assert_int_equal(mesh_node_stop(play.node), MESH_OK);
    scripted_end();
    if (scripted.states != 0)
        field_add(play_field(FIELD_FINAL), "unterminated:%d", scripted.states);
}
