/* Tests that each hazard of a C module is reported once, and that similar correct code causes no report. */
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "till.h"

/* ---- Steps ---- */

TEST(a_refusal_with_its_own_changes_is_reported)
{
    static const char *const calls[] = {
        "{:refuse, {:add, 1}}",
        "{:refuse, {:put, \"k\"}}",
        "{:refuse, {:post, {\"Till\", \"b\"}, []}}",
        "{:refuse, {:remind, \"r\", 5000, []}}",
        "{:refuse, {:fetch, \"f\", []}}",
        "{:refuse, [{:add, 1}, {:broadcast, \"e\"}, {:call, {\"Other\", \"o\"}, {:reply, []}}]}"};
    for (size_t i = 0; i < 2 * (sizeof calls / sizeof *calls); i++) {
        till_begin(till_module(true));
        if (i % 2 == 1)
            assert_string_equal(till_call("{:reply, []}"), "0");
        for (int repeat = 0; repeat < 2; repeat++)
            (void)till_call(calls[i / 2]);
        assert_logged("WARN handler has refused, but its changes are committed method=refuse module=Till "
                      "hint=\"return mesh_roll_backf*\" hazard=committed_refusal id=\"a\"");
        till_end();
    }
}

TEST(the_changes_of_a_start_are_not_those_of_a_refusal)
{
    mesh_module module = till_module(true);
    module.restore = till_restore;
    till_begin(module);
    till_scripts.init = till_scripts.restore = "[{:add, 1}, {:put, \"k\"}, {:remind, \"r\", 5000, []}]";
    assert_string_equal(till_call("{:refuse, []}"), "{:error, :no}");
    till_passivate();
    assert_string_equal(till_call("{:refuse, [{:broadcast, \"e\"}, {:call, {\"Other\", \"o\"}, {:reply, []}}]}"),
                        "{:error, :no}");
    assert_string_equal(till_call("{:refuse, [{:add, 0}, {:get, \"k\"}]}"), "{:error, :no}");
    till_end();
}

TEST(a_failure_after_a_partial_save_is_reported)
{
    till_begin(till_module(true));
    (void)till_call("{:reply, [{:add, 1}, {:broadcast, \"e\"}, {:call, {\"Other\", \"o\"}, {:reply, []}}]}");
    (void)till_call("{:roll_back, [{:add, 1}, {:call, {\"Other\", \"o\"}, {:reply, []}}, {:broadcast, \"e\"}]}");
    assert_int_equal(logged_count("* hazard=*"), 0);
    (void)till_call("{:roll_back, [{:add, 1}, {:broadcast, \"e\"}, {:call, {\"Other\", \"o\"}, {:reply, []}}]}");
    assert_logged("WARN handler has failed after a part of its step was saved method=roll_back * hazard=split_step *");
    (void)till_call("{:reply, [{:add, 1}, {:broadcast, \"e\"}, {:call, {\"Other\", \"o\"}, {:reply, []}}, :crash]}");
    assert_logged("WARN * method=reply * hazard=split_step *");
    till_end();
}

TEST(a_crash_that_is_not_returned_is_a_crash)
{
    for (int is_durable = 0; is_durable < 2; is_durable++) {
        till_begin(till_module(is_durable));
        (void)till_call("{:no_return, {:add, 1}}");
        assert_logged("WARN process crashed * method=no_return*");
        assert_string_equal(till_call("{:reply, []}"), "0");
        till_end();
    }
}

TEST(a_fetch_that_its_own_handler_ends_is_reported)
{
    till_begin(till_module(true));
    (void)till_call("{:reply, [{:fetch, \"f\", []}, :stop]}");
    (void)till_call("{:reply, [{:fetch, \"g\", []}, {:cancel_fetch, \"g\"}, :forget]}");
    assert_int_equal(logged_count("* hazard=*"), 0);
    (void)till_call("{:reply, [{:fetch, \"h\", []}, {:cancel_fetch, \"g\"}, :forget]}");
    assert_logged("WARN fetch is never sent, since * method=reply module=Till * hazard=unsent_fetch *");
    (void)scripted_call(till_node, "Other", "o", "{:reply, [{:fetch, \"f\", []}, :stop]}");
    mesh_test_settle();
    assert_logged("WARN * module=Other * hazard=unsent_fetch *");
    till_end();
}

/* ---- The life of a process ---- */

TEST(a_timer_or_name_that_only_init_sets_is_reported)
{
    static const char *const scripts[] = {"{:every, 100, []}", "{:after, 100, []}", "{:register, \"till\"}"};
    for (size_t i = 0; i < 2 * (sizeof scripts / sizeof *scripts); i++) {
        mesh_module module = till_module(false);
        module.restore = i % 2 == 1 ? till_restore : NULL;
        till_begin(module);
        till_scripts.init = scripts[i / 2];
        assert_string_equal(till_call("{:reply, []}"), "0");
        if (module.restore == NULL)
            assert_logged("WARN timer, subscription or name of init is missing after a restore method=init * "
                          "hint=\"make the same call in .restore\" hazard=only_in_init id=\"a\"");
        else
            till_passivate();
        till_end();
    }
}

TEST(a_timer_or_subscription_that_ends_with_its_process_is_reported)
{
    till_begin(till_module(true));
    for (int i = 0; i < 9; i++)
        (void)till_call("{:reply, {:after, 100, []}}");
    mesh_test_advance(200);
    till_passivate();
    assert_int_equal(logged_count("* hazard=*"), 0);
    (void)till_call("{:reply, {:after, 60000, []}}");
    till_passivate();
    assert_logged("WARN timer or subscription ends * method=reply * detail=\"passivation\" * hazard=not_renewed *");
    (void)till_call("{:subscribe, []}");
    till_end();
    assert_logged("WARN * detail=\"a topic or a group\" * hazard=not_renewed *");
}

TEST(a_long_timer_beside_a_saved_change_is_reported)
{
    till_begin(till_module(true));
    (void)till_call("{:reply, {:after, 3000, []}}");
    (void)till_call("{:reply, [{:add, 1}, {:after, 50, []}]}");
    assert_int_equal(logged_count("* hazard=*"), 0);
    (void)till_call("{:hold, [{:add, 1}, {:after, 3000, []}]}");
    assert_logged("WARN step is saved, but a kill would lose its timer method=hold * hazard=unsaved_timer id=\"a\"");
    till_end();
}

static int leave_unanswered(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    if (mesh_match(message, ":poll") == MESH_OK)
        *(mesh_from *)state = from;
    return MESH_OK;
}

TEST(a_forgotten_reply_is_reported)
{
    till_begin((mesh_module){
        .size = sizeof(mesh_module), .name = "Till", .state_size = sizeof(mesh_from), .handle_call = leave_unanswered});
    assert_string_equal(till_call(":buy"), "MESH_ETIMEOUT");
    assert_string_equal(till_call(":poll"), "MESH_ETIMEOUT");
    mesh_test_advance(1000);
    assert_logged("WARN call has expired, since * method=buy * hazard=no_reply id=\"a\"");
    till_end();
}

TEST(a_repeat_that_waits_for_a_deferred_reply_is_not_reported)
{
    struct poller {
        mesh_from from;
        int64_t count;
    };
    static const mesh_field fields[] = {MESH_UNSAVED(struct poller, from), MESH_FIELD(struct poller, count), {0}};
    const mesh_request poll = {.capability = "Till",
                               .module = "Till",
                               .id = mesh_str("a"),
                               .payload = mesh_constant(":poll"),
                               .timeout_ms = 100};
    mesh_result result;
    till_begin((mesh_module){.size = sizeof(mesh_module),
                             .name = "Till",
                             .fields = fields,
                             .durable = true,
                             .handle_call = leave_unanswered});
    for (int i = 0; i < 2; i++)
        assert_int_equal(mesh_call_once(till_node, &poll, mesh_str("k"), &result), MESH_ETIMEOUT);
    mesh_test_advance(1000000); /* The deferred call expires after 15 minutes. */
    till_end();
}

TEST(a_discarded_state_is_reported_unless_it_is_on_purpose)
{
    static const char *const lists[] = {NULL, "discarded, discarded_states", "split_step, discarded_state"};
    for (size_t i = 0; i < 3; i++) {
        mesh_module module = till_module(false);
        module.fields = NULL;
        module.snapshot = i == 1 ? snapshot_nil : NULL;
        module.on_purpose = lists[i];
        till_begin(module);
        for (int repeat = 0; repeat < 2; repeat++) {
            assert_string_equal(till_call("{:reply, {:add, 1}}"), "1");
            till_passivate();
        }
        if (i < 2)
            assert_logged("WARN state is discarded, since its module has no snapshots cause=passivation module=Till *");
        till_end();
    }
}

TEST(a_state_that_a_move_discards_is_reported)
{
    mesh_module module = till_module(false);
    mesh_node *nodes[2];
    module.fields = NULL;
    logged_clear();
    mesh_test_begin(1);
    for (size_t i = 0; i < 2; i++) {
        nodes[i] = new_joined_node((mesh_node_options){.name = i == 0 ? "a@test" : "b@test", .log = logged_sink});
        scripted_serve(nodes[i], &module);
        (void)scripted_call(nodes[i], "Till", "a", "{:reply, {:add, 1}}");
    }
    assert_int_equal(mesh_node_stop(nodes[0]), MESH_OK);
    assert_logged("WARN * cause=move module=Till * hazard=discarded_state id=\"a\"");
    assert_string_equal(scripted_call(nodes[1], "Till", "a", "{:reply, []}"), "0");
    /* Without a store, no state can outlive the last node, so this stop reports no hazard. */
    assert_int_equal(mesh_node_stop(nodes[1]), MESH_OK);
    assert_int_equal(logged_count("* hazard=*"), 0);
    mesh_test_end();
}

TEST(a_link_to_a_passivated_process_loses_no_state)
{
    till_begin(till_module(false));
    assert_string_equal(till_call("{:link, {:add, 77}}"), "77");
    mesh_test_settle();
    assert_int_equal(mesh_passivate(till_node, "Other", 0, &(uint64_t){0}), MESH_OK);
    assert_string_equal(till_call("{:link, {:add, 1}}"), "78");
    assert_int_equal(logged_count("* hazard=*"), 0);
    (void)scripted_call(till_node, "Other", "other", "{:quit, []}");
    mesh_test_settle();
    assert_string_equal(till_call("{:reply, []}"), "77");
    assert_logged("WARN state is discarded, since a linked process has ended * hazard=linked_exit id=\"a\"");
    till_end();
}

/* ---- Reminders and posts ---- */

static int remind_hourly(mesh_process *self, void *state, mesh_term argument)
{
    (void)state, (void)argument;
    return mesh_remindf(self, "r", mesh_now_ms() + 3600000, 3600000, "{:add, 1}");
}

TEST(a_repeating_reminder_that_each_start_sets_keeps_its_times)
{
    mesh_module module = till_module(true);
    module.init = module.restore = remind_hourly;
    till_begin(module);
    for (int i = 0; i < 3; i++) {
        assert_string_equal(till_call("{:reply, []}"), "0");
        till_passivate();
        mesh_test_advance(1300000);
    }
    assert_string_equal(till_call("{:reply, []}"), "1");
    till_end();
}

TEST(a_message_without_a_handler_is_reported)
{
    mesh_module module = till_module(true);
    module.handle_cast = module.handle_info = NULL;
    for (int reloadable = 0; reloadable < 2; reloadable++) {
        till_begin_with(module, (mesh_node_options){.reloadable = reloadable});
        (void)till_call("{:reply, {:fetch, \"f\", []}}");
        mesh_test_respond(mesh_test_next_fetch(), 200, NULL, mesh_str(""));
        assert_int_equal(logged_count("* hazard=*"), 0);
        (void)till_call("{:reply, [{:post, {\"Till\", \"b\"}, []}, {:remind, \"r\", 10, []}]}");
        mesh_test_advance(100);
        assert_logged("WARN message is dropped, since * method=handle_cast * hazard=no_handler id=\"b\"");
        assert_logged("WARN message is dropped, since * method=handle_info * hazard=no_handler id=\"a\"");
        till_end();
    }
}

TEST(a_call_without_a_handler_is_reported)
{
    mesh_module module = till_module(true);
    module.handle_call = NULL;
    for (int reloadable = 0; reloadable < 2; reloadable++) {
        till_begin_with(module, (mesh_node_options){.reloadable = reloadable});
        assert_string_equal(till_call("{:reply, []}"), "MESH_ENOREPLY");
        assert_logged("WARN message is dropped, since * method=handle_call * hazard=no_handler id=\"a\"");
        till_end();
    }
}

TEST(each_returned_post_is_logged)
{
    till_begin(till_module(true));
    for (int i = 0; i < 2; i++) {
        (void)till_call("{:reply, {:post, {\"Other\", \"o\"}, []}}");
        mesh_test_advance(100);
        assert_logged(
            "WARN post returned to its sender module=Till id=\"a\" to_module=Other to_id=\"o\" reason=not_durable *");
    }
    (void)till_call("{:reply, {:post, {\"Nobody\", \"n\"}, []}}");
    assert_logged("WARN cast or post names * to_module=Nobody module=Till * hazard=unknown_module id=\"a\"");
    mesh_test_advance(10000);
    assert_logged("WARN a post waits for its receiver * from_module=Till from_id=\"a\" hint=\"correct the *\"");
    till_end();
}

/* ---- Functions without an effect, and the causes of crashes ---- */

static const struct {
    const char *script, *function;
} durable_actions[] = {{"{:post, {\"Till\", \"b\"}, []}", "mesh_post"},
                       {"{:remind, \"r\", 10, []}", "mesh_remind"},
                       {"{:put, \"k\"}", "mesh_table_put"},
                       {"{:delete, \"k\"}", "mesh_table_delete"},
                       {"{:tag, \"t\"}", "mesh_tag"}};

TEST(a_function_without_an_effect_is_reported)
{
    for (size_t i = 0; i < sizeof durable_actions / sizeof *durable_actions; i++) {
        const char *function = durable_actions[i].function;
        char call[64];
        snprintf(call, sizeof call, "{:ignore, %s}", durable_actions[i].script);
        till_begin(till_module(false));
        assert_string_equal(till_call(call), "0");
        assert_logged(
            "WARN function has no effect, * detail=\"%s\" hint=\"give the node a store, *\" hazard=not_durable *",
            function);
        till_end();

        till_begin(till_module(true));
        till_scripts.terminate = durable_actions[i].script;
        (void)till_call("{:reply, []}");
        till_passivate();
        assert_logged("WARN function has no effect in terminate function=%s * hazard=work_in_terminate *", function);
        till_end();
    }
}

TEST(a_crash_names_its_method_function_and_cause)
{
    mesh_module module = till_module(false);
    module.on_purpose = "not_durable";
    till_begin(module);
    (void)till_call("{:pay, {:post, {\"Till\", \"b\"}, []}}");
    assert_logged("WARN process crashed * reason=\":MESH_EINVAL\" method=pay function=mesh_post "
                  "why=\"it needs a durable process: give the node a store, and set .durable = true\"");
    (void)scripted_call(till_node, "Till", "b", "{:ignore, {:call, {\"Nobody\", \"n\"}, []}}");
    assert_logged("WARN function has failed * function=mesh_call module=Till detail=\"module Nobody*=ignored_error *");
    (void)scripted_call(till_node, "Till", "b", "%{secret: 1}");
    assert_logged("WARN process crashed * method=handle_call why=\"%s\" hint=\"correct the pattern*\"",
                  mesh_strerror(MESH_ENOMATCH));
    (void)scripted_call(till_node, "Till", "c", "{:ask, {:call, {\"Nobody\", \"n\"}, []}}");
    assert_logged("WARN process crashed * method=ask function=mesh_call why=\"module Nobody, capability Nobody: *\"");
    till_scripts.init = "{:tag, \"t\"}";
    (void)scripted_call(till_node, "Till", "d", "{:reply, []}");
    assert_logged("WARN process failed to start * method=init function=mesh_tag why=\"it needs a durable *\"");
    till_end();
}

TEST(a_cast_that_should_be_a_post_is_reported)
{
    till_begin(till_module(true));
    (void)till_call("{:reply, {:cast, {\"Till\", \"b\"}, {:add, 1}}}");
    (void)till_call("{:reply, [{:add, 1}, {:cast, {\"Other\", \"o\"}, []}, {:post, {\"Till\", \"b\"}, []}]}");
    assert_int_equal(logged_count("* hazard=*"), 0);
    (void)till_call("{:pay, [{:add, 1}, {:cast, {\"Till\", \"b\"}, {:add, 1}}]}");
    assert_logged("WARN step is saved, but a kill could lose its cast * method=pay * hazard=unsaved_cast *");
    till_end();
}

struct guest {
    char *name, *note;
};

static int name_guest(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    static char vip[] = "vip";
    struct guest *guest = state;
    (void)self;
    free(guest->name);
    guest->name = strdup("ada");
    guest->note = mesh_match(message, ":vip") == MESH_OK ? vip : NULL;
    return mesh_replyf(from, ":ok");
}

TEST(a_string_that_cannot_be_freed_is_reported)
{
    static const mesh_field fields[] = {MESH_FIELD(struct guest, name), MESH_FIELD(struct guest, note), {0}};
    till_begin((mesh_module){
        .size = sizeof(mesh_module), .name = "Till", .fields = fields, .durable = true, .handle_call = name_guest});
    (void)till_call(":vip");
    (void)till_call(":plain");
    assert_logged("WARN string of the state is not allocated, * member=note * hazard=static_string *");
    till_end();
}
