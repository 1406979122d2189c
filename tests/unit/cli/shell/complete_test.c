/* Tests of tab completion in the shell. */
#include "support/check.h"

#include "cli/shell/complete.h"

static struct shell_tree tree;

/* Starts a session that has the variables `pid` and `player`. */
static void begin(struct shell_session *s)
{
    static const char line[] = "{pid, player} = {1, 2}";
    struct shell_diagnostic diag;
    mesh_buf value;
    mesh_buf_init(&value);
    shell_session_init(s, NULL);
    assert_int_equal(shell_parse(&tree, line, strlen(line), &diag), MESH_OK);
    assert_int_equal(shell_eval(s, &tree, &value, &diag), MESH_OK);
    shell_tree_fini(&tree);
    mesh_buf_fini(&value);
}

/* Checks that completion after `text` shows the words in `label`, and completes the last word to `word`. */
static void offers(const char *text, const char *label, const char *word)
{
    static const char *capabilities[] = {"chat", "game", "größe"}, *nodes[] = {"a@127.0.0.1", "a@my-host", "b@host"};
    static const char *const modules[] = {"Counter", "Game"};
    static const mesh_names capability_names = {3, capabilities}, node_names = {3, nodes};
    const struct shell_names known = {&capability_names, &node_names, modules, 2};
    struct shell_session session;
    struct shell_candidates found;
    char all[1024] = "", common[256] = "";
    begin(&session);
    shell_complete(&session, &known, &tree, text, strlen(text), &found);
    for (size_t i = 0; i < found.count; i++)
        snprintf(all + strlen(all), sizeof all - strlen(all), "%s%s", i > 0 ? " " : "", found.list[i].label);
    if (found.count > 0)
        snprintf(common, sizeof common, "%.*s%.*s", (int)found.at, text, (int)found.common, found.list[0].text);
    shell_candidates_fini(&found);
    shell_session_fini(&session);
    if (strcmp(all, label) != 0 || strcmp(common, word) != 0)
        fail_msg("%s: \"%s\", \"%s\"", text, all, common);
}

TEST(completes_functions_and_modules)
{
    offers("Me", "Mesh", "Mesh.");
    offers("Mesh.",
           "all_capabilities/0 call/1 cast/1 nodes_for/1 owner_node/2 register_capabilities/1 shard_for/1 shard_for/2",
           "Mesh.");
    offers("Mesh.ca", "call/1 cast/1", "Mesh.ca");
    offers("x = Mesh.sh", "shard_for/1 shard_for/2", "x = Mesh.shard_for(");
    offers("Node.s", "self/0", "Node.self()");
    offers("{1, :rp", ":rpc", "{1, :rpc.");
    offers(":rpc.", "call/4", ":rpc.call(");
    offers("Mesh.zzz", "", "");
}

TEST(completes_modules_variables_and_commands)
{
    offers("", ":rpc Counter Game Mesh Node exit h help pid player", "");
    offers("[", ":rpc Counter Game Mesh Node pid player", "[");
    offers("Co", "Counter", "Counter");
    offers("{:ok, p", "pid player", "{:ok, p");
    offers("pl", "player", "player");
    offers("exi", "exit", "exit");
    offers("h Mesh.no", "nodes_for/1", "h Mesh.nodes_for");
    offers("h No", "Node", "h Node.");
}

TEST(completes_atoms_with_quotes)
{
    offers("[:ga", ":game", "[:game");
    offers(":gr", ":größe", ":größe");
    offers(":b", ":b@host", ":b@host");
    offers(":a", ":\"a@127.0.0.1\" :\"a@my-host\"", ":\"a@");
    offers(":\"a@", ":\"a@127.0.0.1\" :\"a@my-host\"", ":\"a@");
    offers("{\"x:\", :\"a@my-", ":\"a@my-host\"", "{\"x:\", :\"a@my-host\"");
    offers("{\"x:\", :\"b", ":b@host", "{\"x:\", :b@host");
}

TEST(completes_arguments_by_kind)
{
    offers("Mesh.nodes_for(", ":chat :game :größe pid player", "Mesh.nodes_for(");
    offers("Mesh.owner_node(Mesh.shard_for(\"x\"), :g", ":game :größe", "Mesh.owner_node(Mesh.shard_for(\"x\"), :g");
    offers("Node.ping(:", ":\"a@127.0.0.1\" :\"a@my-host\" :b@host :rpc", "Node.ping(:");
    offers("Mesh.call(%", "%Mesh.Request{}", "Mesh.call(%Mesh.Request{");
}

TEST(completes_request_fields)
{
    offers("%Mesh.Request{", "capability id init_arg module payload", "%Mesh.Request{");
    offers("%Mesh.Request{\nmodule: Game,\n  i", "id init_arg", "%Mesh.Request{\nmodule: Game,\n  i");
    offers("%Mesh.Request{id: \"a\", ca", "capability", "%Mesh.Request{id: \"a\", capability: ");
    offers("%Mesh.Request{module: ", "Counter Game pid player", "%Mesh.Request{module: ");
    offers("%Mesh.Request{capability: :ch", ":chat", "%Mesh.Request{capability: :chat");
    offers("%{", ":rpc Counter Game Mesh Node pid player", "%{");
}

TEST(offers_nothing_where_no_value_fits)
{
    offers("\"Me", "", "");
    offers("1 Me", "", "");
    offers("{1 Me", "", "");
    offers("x ", "", "");
}
