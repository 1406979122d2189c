/*
 * Tests that due work takes turns. A *hog* is slow work that is due again as soon as it ends. Each kind of hog is
 * paired with each kind of other work, both in the hog's own process and in another.
 */
#include "support/check.h"

#include "actor/durable/delivery/due.h"
#include "actor/durable/keys/keys.h"
#include "base/term/local_buf.h"
#include "node/admin/functions.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/scripted.h"

enum { HANDLER_MS = 500, PATIENCE_MS = 10 * HANDLER_MS, KEY_MS = 4000, KEYS_CACHED = 4, DAY_MS = 86400000 };

enum hog {
    HOG_AT_ONCE,     /* a reminder sets itself for the time 0 */
    HOG_PAST,        /* a reminder sets one with another name for a time in 1976 */
    HOG_CALLED,      /* each cast sets the reminder for the time 0 */
    HOG_REPEAT,      /* a reminder repeats at an interval that is shorter than its handler */
    HOG_RETRY,       /* a reminder asks for a retry without a delay */
    HOG_DEAD_LETTER, /* a retried dead letter asks for a retry without a delay */
    HOG_OUTCOME,     /* the handler of a fetch's outcome asks for a retry without a delay */
    HOG_POST,        /* a post's handler posts to its own process */
    HOGS
};

enum work {
    WORK_REMINDER,
    WORK_AT_ONCE,
    WORK_RENEWED, /* each cast sets the reminder for the present time */
    WORK_DEAD_LETTER,
    WORK_FETCH,
    WORK_POST,
    WORK_KEY,
    WORK_UNCACHED_KEYS,
    WORKS
};

static struct {
    mesh_node *node;
    enum hog hog;
    enum work work;
    bool stops; /* the hog stops its process after each turn */
    bool fails; /* the handler of every reminder fails */
    bool is_done, is_over;
    uint32_t turns, handler_ms;
    uint64_t at_ms, missed; /* the scheduled time and the missed repeats of the last reminder */
} t;

static void take_time(void)
{
    mesh_request to = scripted_at("Silent", "s");
    mesh_result result;
    to.timeout_ms = t.handler_ms;
    assert_int_equal(mesh_callf(t.node, &to, &result, ":defer"), MESH_ETIMEOUT);
}

static int continue_hog(const struct scripted_frame *f)
{
    char name[16];
    snprintf(name, sizeof name, "%u", t.turns);
    switch (t.hog) {
    case HOG_AT_ONCE:
        return mesh_remindf(f->self, "hog", 0, 0, ":hog");
    case HOG_PAST:
        return mesh_remindf(f->self, name, UINT64_C(200000000000) + t.turns, 0, ":hog");
    case HOG_POST:
        return scripted_run(f, "{:post, {\"Job\", \"a\"}, :hog}");
    case HOG_CALLED:
    case HOG_REPEAT:
        return MESH_OK;
    default:
        return mesh_retry_after(f->self, 0);
    }
}

static int run_hog(const struct scripted_frame *f)
{
    t.turns++;
    take_time();
    if (t.is_over)
        return mesh_cancel_reminder(f->self, "hog");
    return t.stops && mesh_stop(f->self, (mesh_term){0}) != MESH_OK ? MESH_EINVAL : continue_hog(f);
}

static int on_callback(const struct scripted_frame *f)
{
    uint64_t at_ms, every_ms;
    mesh_term script;
    if (f->callback != SCRIPTED_HANDLER)
        return MESH_OK;
    if (t.fails && mesh_attempt(f->self) > 0)
        return MESH_EINVAL;
    if (mesh_match(f->argument, "{:set, ~u, ~u, ~t}", &at_ms, &every_ms, &script) == MESH_OK)
        return mesh_remind(f->self, mesh_match(script, ":hog") == MESH_OK ? "hog" : "work", at_ms, every_ms, script);
    if (mesh_match(f->argument, ":renew") == MESH_OK)
        return mesh_remindf(f->self, "work", mesh_now_ms(), 0, ":done");
    if (mesh_match(f->argument, ":retry") == MESH_OK && mesh_attempt(f->self) > 0 && t.at_ms++ == 0)
        return mesh_retry_after(f->self, HANDLER_MS);
    t.is_done |= mesh_match(f->argument, ":done") == MESH_OK || mesh_match(f->argument, ":retry") == MESH_OK;
    return mesh_match(f->argument, ":hog") == MESH_OK ? run_hog(f) : MESH_OK;
}

static int on_info(mesh_process *self, void *state, mesh_term message)
{
    if (t.work != WORK_FETCH)
        (void)mesh_match(message, "{:reminder, _, ~u, ~u, _}", &t.at_ms, &t.missed);
    return scripted_handle(self, state, message);
}

static void respond(mesh_test_fetch *fetch, void *context)
{
    (void)context;
    mesh_test_respond(fetch, 200, NULL, mesh_str(""));
}

static void begin(uint64_t seed, uint64_t key_ms)
{
    const mesh_module silent = scripted_module("Silent");
    mesh_module module = scripted_module("Job");
    module.durable = true;
    module.handle_info = on_info;
    module.reminder_attempts = 1;
    module.key_ms = key_ms;
    memset(&t, 0, sizeof t);
    t.handler_ms = HANDLER_MS;
    keys_cached = KEYS_CACHED;
    scripted_begin(seed, seed % 2 != 0);
    scripted.hook = on_callback;
    scripted.fake.keys = KEYS_CACHED;
    t.node = scripted_node((mesh_node_options){.name = "a@test", .log = ignore_log});
    scripted_serve(t.node, &module);
    scripted_serve(t.node, &silent);
    mesh_test_serve(respond, NULL);
}

static void end(void)
{
    t.is_over = true;
    mesh_test_advance(PATIENCE_MS);
    assert_int_equal(mesh_node_stop(t.node), MESH_OK);
    scripted_end();
}

static void cast(const char *id, const char *script)
{
    LOCAL_BUF(payload);
    mesh_request to = scripted_at("Job", id);
    assert_int_equal(mesh_parse(script, strlen(script), &payload, NULL), MESH_OK);
    to.payload = mesh_buf_term(&payload);
    assert_int_equal(mesh_cast(t.node, &to), MESH_OK);
}

/* ---- Dead letters ---- */

static mesh_term ask_admin(const char *function, const char *args, mesh_buf *result)
{
    LOCAL_BUF(parsed);
    assert_int_equal(mesh_parse(args, strlen(args), &parsed, NULL), MESH_OK);
    assert_int_equal(functions_call_standalone(t.node, function, mesh_buf_term(&parsed), result), MESH_OK);
    return mesh_buf_term(result);
}

/* Makes a dead letter, and writes the arguments of the edit that retries it. */
static void make_dead_letter(const char *id, const char *script, char *edit, size_t size)
{
    char text[2048];
    LOCAL_BUF(page);
    t.fails = true;
    snprintf(text, sizeof text, "{:remind, \"dead\", 0, %s}", script);
    cast(id, text);
    mesh_test_advance(PATIENCE_MS);
    t.fails = false;
    snprintf(text, sizeof text,
             "[%%{capability: \"Job\", module: \"Job\", id: \"%s\", kind: :dead, in_transit: true}, nil]", id);
    mesh_inspect_text(ask_admin("letters", text, &page), text, sizeof text);
    const char *ref = ""; /* the ref of the newest dead letter */
    for (const char *at = text; (at = strstr(at, " ref: ")) != NULL;)
        ref = at += strlen(" ref: ");
    assert_string_not_equal(ref, "");
    snprintf(edit, size, "[\"Job\", \"Job\", \"%s\", {:retry, [%.*s]}, false, 5000]", id, (int)strcspn(ref, "}") + 1,
             ref);
}

static void retry_dead_letter(const char *edit)
{
    LOCAL_BUF(result);
    char text[64];
    assert_non_null(strstr(mesh_inspect_text(ask_admin("edit", edit, &result), text, sizeof text), "[:done]"));
}

/* ---- Pairs ---- */

static void start_hog(const char *edit)
{
    static const char *const scripts[HOGS] = {[HOG_REPEAT] = "{:set, 0, 10, :hog}",
                                              [HOG_OUTCOME] = "{:fetch, \"hog\", :hog}",
                                              [HOG_POST] = "{:post, {\"Job\", \"a\"}, :hog}"};
    if (t.hog == HOG_DEAD_LETTER)
        retry_dead_letter(edit);
    else
        cast("a", scripts[t.hog] != NULL ? scripts[t.hog] : "{:set, 0, 0, :hog}");
}

static void start_work(const char *id, const char *edit)
{
    static const char *const scripts[WORKS] = {[WORK_REMINDER] = "{:remind, \"work\", 700, :done}",
                                               [WORK_AT_ONCE] = "{:set, 0, 0, :done}",
                                               [WORK_FETCH] = "{:fetch, \"work\", :retry}",
                                               [WORK_POST] = "{:post, {\"Job\", \"a\"}, :done}"};
    if (t.work == WORK_DEAD_LETTER)
        retry_dead_letter(edit);
    else if (scripts[t.work] != NULL)
        cast(id, scripts[t.work]);
}

/*
 * Calls a process with `count` idempotency keys. Returns the time that the node may need to expire them, in
 * milliseconds.
 */
static uint64_t use_keys(const char *id, int count)
{
    const mesh_request to = scripted_at("Job", id);
    for (int i = 0; i < count; i++) {
        const char key = (char)('a' + i);
        mesh_result result;
        assert_int_equal(mesh_call_once(t.node, &to, (mesh_bytes){&key, 1}, &result), MESH_OK);
        mesh_result_release(&result);
    }
    return count > KEYS_CACHED ? KEY_MS + DUE_POLL_MS : count > 0 ? KEY_MS : 0;
}

static bool work_is_done(void)
{
    return t.work >= WORK_KEY ? fake_count_due(&scripted.fake, STORE_KEY, UINT64_MAX) == 0 : t.is_done;
}

static void play(enum hog hog, enum work work, const char *id, bool stops)
{
    char hog_edit[256], work_edit[256];
    begin((uint64_t)hog + work, KEY_MS);
    t.hog = hog, t.work = work, t.stops = stops;
    if (hog == HOG_DEAD_LETTER)
        make_dead_letter("a", ":hog", hog_edit, sizeof hog_edit);
    if (work == WORK_DEAD_LETTER)
        make_dead_letter(id, ":done", work_edit, sizeof work_edit);
    const uint64_t delay_ms = use_keys(id, work == WORK_UNCACHED_KEYS ? KEYS_CACHED + 1 : work == WORK_KEY);
    start_hog(hog_edit);
    mesh_test_advance(HANDLER_MS + 1);
    start_work(id, work_edit);
    const uint64_t until_ms = mesh_test_now_ms() + delay_ms + (stops ? 3 : 1) * (uint64_t)PATIENCE_MS;
    while (!work_is_done()) {
        if (mesh_test_now_ms() > until_ms)
            fail_msg("hog %d%s starves work %d of \"%s\"", hog, stops ? ", which stops," : "", work, id);
        if (hog == HOG_CALLED)
            cast("a", "{:set, 0, 0, :hog}");
        if (work == WORK_RENEWED)
            cast(id, ":renew");
        mesh_test_advance(HANDLER_MS / 2);
    }
    assert_true(t.turns > 0);
    end();
}

TEST(no_work_starves_in_its_process)
{
    for (enum hog hog = 0; hog < HOGS; hog++)
        for (enum work work = 0; work < WORKS; work++)
            play(hog, work, "a", false);
}

TEST(no_work_starves_in_another_process)
{
    for (enum hog hog = 0; hog < HOGS; hog++)
        for (enum work work = 0; work < WORKS; work++)
            play(hog, work, "b", false);
}

/*
 * Renewed reminders, posts and fetches are left out, because they need an activation that outlasts a turn. When the
 * process stops, a renewed reminder loses its turn, and the queued events of posts and fetches are lost.
 */
TEST(the_agenda_takes_turns_across_activations)
{
    for (enum hog hog = 0; hog < HOGS; hog++)
        for (enum work work = 0; work < WORKS; work++)
            if (work != WORK_RENEWED && work != WORK_FETCH && work != WORK_POST)
                play(hog, work, "a", true);
}

/* Each save that sets a reminder wakes the process, and so does each poll. The handler that is slower than the
 * polls also outlasts the timeout of the post. */
TEST(wakeups_do_not_pile_up)
{
    for (int is_polled = 0; is_polled < 2; is_polled++) {
        begin(1, KEY_MS);
        t.hog = HOG_REPEAT;
        t.handler_ms = is_polled ? 2 * DUE_POLL_MS : HANDLER_MS;
        start_hog(NULL);
        for (int i = 0; i < 20; i++) {
            if (!is_polled)
                cast("a", "{:remind, \"later\", 3600000, nil}");
            mesh_test_advance(t.handler_ms);
        }
        cast("a", "{:post, {\"Job\", \"a\"}, :done}");
        mesh_test_advance(6 * (uint64_t)t.handler_ms);
        assert_true(t.is_done);
        t.is_over = true;
        mesh_test_advance(2 * (uint64_t)t.handler_ms);
        end();
    }
}

/* ---- The time 0 ---- */

TEST(a_series_from_the_time_0_begins_now)
{
    begin(0, KEY_MS);
    mesh_test_advance(12345);
    const uint64_t set_ms = mesh_now_ms();
    cast("a", "{:set, 0, 86400000, nil}");
    for (uint64_t day = 0; day < 2; day++) {
        mesh_test_advance(day * DAY_MS + 1);
        assert_int_equal(t.at_ms, set_ms + day * DAY_MS);
        assert_int_equal(t.missed, 0);
    }
    end();
}

/* If the reminder were replaced by a new one, the delay of its retry would be lost. */
TEST(setting_that_series_again_changes_nothing_while_it_is_due)
{
    begin(0, KEY_MS);
    const uint64_t set_ms = mesh_now_ms();
    for (int i = 0; i < 2; i++) {
        cast("a", "{:set, 0, 86400000, {:retry_after, 5000}}");
        mesh_test_advance(1000);
    }
    assert_int_equal(t.at_ms, set_ms);
    end();
}
