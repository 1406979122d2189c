/* Tests that a node without checks explains why it refuses a definition, and gives no memory to a module that declares
 * no state. */
#include <mesh.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "unit/actor/runtime/child.h"

struct counter {
    int total;
};

static mesh_node *start(bool reloadable)
{
    logged_clear();
    mesh_node *node = new_node((mesh_node_options){.workers = 1, .log = logged_sink, .reloadable = reloadable});
    assert_int_equal(mesh_register_capability(node, "app", NULL), MESH_OK);
    return node;
}

TEST(a_refused_definition_is_explained)
{
    static const mesh_field twice[] = {MESH_FIELD(struct counter, total), MESH_FIELD(struct counter, total), {0}};
    const size_t size = sizeof(mesh_module);
    const struct {
        mesh_module module;
        const char *why;
    } cases[] = {{{.name = "A"}, "set .size*"},
                 {{.size = size}, "set .name"},
                 {{.size = size, .name = "A", .fields = twice}, "*total*"},
                 {{.size = size, .name = "A", .state_size = SIZE_MAX}, "*16 MiB"},
                 {{.size = size, .name = "A", .state_size = 8, .durable = true}, "*needs .fields*"}};
    mesh_node *node = start(false);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(mesh_register_module(node, &cases[i].module), MESH_EINVAL);
        assert_logged("WARN definition refused function=mesh_register_module %swhy=\"%s\"",
                      cases[i].module.name != NULL ? "name=A " : "", cases[i].why);
    }
    assert_int_equal(mesh_register_capability(node, "other", &(mesh_capability_options){.shards = 4}), MESH_EINVAL);
    assert_logged("WARN definition refused function=mesh_register_capability name=other why=\"set .size*");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(an_unknown_name_in_on_purpose_only_gets_a_notice)
{
    mesh_module module = {.size = sizeof module, .name = "A", .on_purpose = " no_reply,bygone, crash,"};
    mesh_node *node =
        new_node((mesh_node_options){.workers = 1, .log = logged_sink, .log_level = MESH_LOG_INFO, .reloadable = true});
    logged_clear();
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(logged_count("*on_purpose*"), 1);
    assert_logged("INFO name in on_purpose has no effect module=A name=bygone");
    module.on_purpose = "no_repl";
    assert_int_equal(mesh_replace_modules(node, &(const mesh_module *){&module}, 1, NULL), MESH_OK);
    assert_logged("INFO name in on_purpose has no effect module=A name=no_repl");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* Sanitizers are off here, because they would report the write instead of letting it fault. */
__attribute__((no_sanitize("address", "thread", "undefined"))) static int add(mesh_process *self, void *state,
                                                                              mesh_from from, mesh_term message)
{
    (void)self;
    if (mesh_match(message, ":add") == MESH_OK)
        ((volatile struct counter *)state)->total = 1;
    return mesh_reply(from, message);
}

static void write_undeclared_state(const char *kind)
{
    const mesh_module module = {.size = sizeof module, .name = "Counter", .handle_call = add};
    const mesh_request to = {.capability = "app", .module = "Counter", .id = mesh_str("apples")};
    mesh_result result;
    mesh_node *node = new_node((mesh_node_options){.workers = 1, .reloadable = *kind == 'r', .crash_reports = true});
    serve_module(node, &module, "app");
    if (mesh_callf(node, &to, &result, ":read") != MESH_OK || mesh_passivate(node, "app", 0, NULL) != MESH_OK)
        return;
    fputs("it has served\n", stderr);
    if (mesh_callf(node, &to, &result, ":add") != MESH_OK)
        (void)mesh_node_stop(node);
}

TEST(a_module_cannot_write_to_a_state_that_it_does_not_declare)
{
    for (int reloadable = 0; reloadable < 2; reloadable++) {
        struct end end;
        in_child(write_undeclared_state, reloadable ? "reloadable" : "fixed", &end);
        assert_killed(&end, SIGSEGV);
        assert_says(&end, "it has served");
        assert_says(&end,
                    "module=Counter id=\"apples\" hint=\"if the module uses its state, set .fields or .state_size");
    }
}
