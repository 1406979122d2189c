/* The module and the node of the tests of hazards: see till.h. */
#include "till.h"

struct till {
    struct scripted_state saved;
    int64_t scratch;
};

static const mesh_field saved_fields[] = {MESH_FIELD(struct scripted_state, count),
                                          MESH_UNSAVED(struct scripted_state, is_large),
                                          MESH_UNSAVED(struct scripted_state, defers),
                                          MESH_UNSAVED(struct scripted_state, deferred),
                                          {0}};
static const mesh_field till_fields[] = {
    MESH_STRUCT(struct till, saved, saved_fields), MESH_UNSAVED(struct till, scratch), {0}};

mesh_node *till_node;
struct till_scripts till_scripts;

static int run(mesh_process *self, void *state, enum scripted_callback callback, const char *script)
{
    const struct scripted_frame frame = {.self = self, .state = state, .callback = callback};
    return script != NULL ? scripted_run(&frame, script) : MESH_OK;
}

static int init(mesh_process *self, void *state, mesh_term argument)
{
    (void)argument;
    return run(self, state, SCRIPTED_INIT, till_scripts.init);
}

int till_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    (void)snapshot;
    return run(self, state, SCRIPTED_RESTORE, till_scripts.restore);
}

static void terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)reason;
    (void)run(self, state, SCRIPTED_TERMINATE, till_scripts.terminate);
}

static int link_to_other(mesh_process *self)
{
    const mesh_request other = scripted_at("Other", "other");
    mesh_result result;
    const int rc = mesh_callf(mesh_process_node(self), &other, &result, "{:reply, []}");
    return rc ? rc : mesh_link(self, &result.pid);
}

static void roll_back_and_wait(mesh_process *self, void *state)
{
    (void)mesh_roll_backf(self, 409, ":no");
    assert_int_equal(run(self, state, SCRIPTED_HANDLER, "{:call, {\"Other\", \"o\"}, {:reply, []}}"), MESH_OK);
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct till *till = state;
    mesh_term ending, script;
    int rc = mesh_match(message, "{~t, ~t}", &ending, &script);
    if (rc != MESH_OK || ((rc = scripted_handle(self, state, script)) != MESH_OK && mesh_match(ending, ":ignore")))
        return rc;
    if (mesh_match(ending, ":refuse") == MESH_OK)
        return mesh_replyf(from, "{:error, :no}");
    if (mesh_match(ending, ":roll_back") == MESH_OK)
        return mesh_roll_backf(self, 409, ":no");
    if (mesh_match(ending, ":scratch") == MESH_OK)
        return mesh_replyf(from, "~i", ++till->scratch);
    if (mesh_match(ending, ":defer") == MESH_OK)
        return MESH_OK;
    if (mesh_match(ending, ":link") == MESH_OK)
        assert_int_equal(link_to_other(self), MESH_OK);
    rc = mesh_replyf(from, "~i", till->saved.count);
    if (mesh_match(ending, ":roll_back_late") == MESH_OK)
        roll_back_and_wait(self, state);
    else if (mesh_match(ending, ":no_return") == MESH_OK)
        (void)mesh_crashf(self, ":bug");
    else if (mesh_match(ending, ":subscribe") == MESH_OK)
        rc = mesh_subscribe(self, mesh_str("news"));
    else if (mesh_match(ending, ":quit") == MESH_OK)
        rc = mesh_stopf(self, ":done");
    return rc;
}

static int handle_other(mesh_process *self, void *state, mesh_term message)
{
    const bool rolls_back = mesh_match(message, "{:roll_back, ~t}", &message) == MESH_OK;
    const int rc = scripted_handle(self, state, message);
    return rolls_back ? mesh_roll_back(self, 0, mesh_constant(":no")) : rc;
}

mesh_module till_module(bool durable)
{
    return (mesh_module){.size = sizeof(mesh_module),
                         .name = "Till",
                         .state_size = sizeof(struct till),
                         .fields = till_fields,
                         .durable = durable,
                         .init = init,
                         .terminate = terminate,
                         .handle_call = handle_call,
                         .handle_cast = handle_other,
                         .handle_info = handle_other};
}

void till_begin_with(mesh_module module, mesh_node_options options)
{
    mesh_module other = till_module(false);
    other.name = "Other";
    other.init = NULL;
    options.log = logged_sink;
    till_scripts = (struct till_scripts){0};
    logged_clear();
    scripted_begin(1, false);
    till_node = scripted_node(options);
    scripted_serve(till_node, &module);
    scripted_serve(till_node, &other);
}

void till_begin(mesh_module module)
{
    till_begin_with(module, (mesh_node_options){0});
}

void till_end(void)
{
    assert_int_equal(logged_count("* hazard=*"), 0);
    assert_int_equal(mesh_node_stop(till_node), MESH_OK);
    scripted_end();
}

const char *till_call(const char *message)
{
    return scripted_call(till_node, "Till", "a", message);
}

void till_passivate(void)
{
    uint64_t count = 0;
    mesh_test_settle();
    assert_int_equal(mesh_passivate(till_node, "Till", 0, &count), MESH_OK);
    assert_true(count > 0);
}
