/* Built-in functions of the shell. Arguments are decoded from terms; results have the shapes of Elixir Mesh. */
#include "cli/shell/functions.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <mesh.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"

enum { PING_MS = 5000, REGISTER_WAIT_MS = 1000, NAMES_MAX = 256 };

struct shell_request {
    char module[MESH_NAME_SIZE], capability[MESH_NAME_SIZE];
    mesh_request request;
};

/* The arguments of a call, decoded by their kinds. */
struct shell_call {
    mesh_node *node;
    mesh_buf *out;
    struct shell_call_error *error;
    mesh_term args[SHELL_MAX_ARITY];
    char names[SHELL_MAX_ARITY][MESH_NAME_SIZE]; /* the texts of the arguments that are names */
    struct shell_request request;
    mesh_bytes id;
    uint32_t shard;
};

__attribute__((format(printf, 3, 4))) static int shell_function_reject(struct shell_call_error *r, unsigned argument,
                                                                       const char *format, ...)
{
    REASON_FORMAT(r->why, format);
    r->argument = argument;
    return MESH_EINVAL;
}

/* ---- Arguments ---- */

/* Copies an atom to a C string. Returns false for any other term. */
static bool shell_function_read_name(mesh_term term, char name[MESH_NAME_SIZE])
{
    mesh_reader r = mesh_reader_of(term);
    mesh_bytes atom;
    if (mesh_read_atom(&r, &atom) != MESH_OK || atom.len >= MESH_NAME_SIZE || memchr(atom.data, '\0', atom.len))
        return false;
    bytes_to_text(name, atom);
    return true;
}

static int shell_function_parse_name(mesh_term term, unsigned argument, const char *what, char name[MESH_NAME_SIZE],
                                     struct shell_call_error *r)
{
    char text[64];
    if (shell_function_read_name(term, name))
        return MESH_OK;
    return shell_function_reject(r, argument, "expected %s as an atom, got %s", what,
                                 mesh_inspect_text(term, text, sizeof text));
}

/* ---- Results ---- */

/* Converts an error to the atom that BEAM nodes see, such as busy or nocapability. */
static const char *shell_function_reason_of(int error, char name[32])
{
    const char *text = mesh_error_name(error) + strlen("MESH_E");
    size_t n = 0;
    for (; text[n] != '\0' && n < 31; n++)
        name[n] = (char)(text[n] | 32);
    name[n] = '\0';
    return name;
}

static int shell_function_return_names(int error, mesh_names *names, mesh_buf *out)
{
    LOCAL_ITEMS(atoms);
    for (size_t i = 0; !error && i < names->count; i++)
        ITEMS_ADD(&atoms, "~a", names->name[i]);
    mesh_names_free(names);
    mesh_buf_clear(out);
    return error ? error : items_finish(&atoms, out);
}

/* ---- Mesh ---- */

static int shell_function_parse_field(struct shell_request *q, mesh_bytes key, mesh_term value,
                                      struct shell_call_error *r)
{
    mesh_reader reader = mesh_reader_of(value);
    if (bytes_equal_text(key, "module")) {
        int error = shell_function_parse_name(value, 1, "the module", q->module, r);
        if (!error && strncmp(q->module, "Elixir.", 7) == 0)
            memmove(q->module, q->module + 7, strlen(q->module + 7) + 1);
        return error;
    }
    if (bytes_equal_text(key, "id"))
        return mesh_read_binary(&reader, &q->request.id) == MESH_OK
                   ? MESH_OK
                   : shell_function_reject(r, 1, "expected the id as a binary");
    if (bytes_equal_text(key, "capability"))
        return shell_function_parse_name(value, 1, "the capability", q->capability, r);
    if (bytes_equal_text(key, "payload"))
        q->request.payload = value;
    else if (bytes_equal_text(key, "init_arg"))
        q->request.init_arg = value;
    else if (!bytes_equal_text(key, "__struct__"))
        return shell_function_reject(r, 1, "%%Mesh.Request{} has no key %.*s", (int)(key.len < 64 ? key.len : 64),
                                     (const char *)key.data);
    return MESH_OK;
}

static int shell_function_parse_request(mesh_term term, struct shell_request *q, struct shell_call_error *r)
{
    mesh_reader reader = mesh_reader_of(term);
    uint32_t pairs = 0;
    *q = (struct shell_request){.request = {.module = q->module, .capability = q->capability}};
    if (mesh_match(term, "%Mesh.Request{}") != MESH_OK || mesh_read_map(&reader, &pairs) != MESH_OK)
        return shell_function_reject(r, 1, "expected %%Mesh.Request{module: M, id: ID, payload: TERM, capability: C}");
    for (uint32_t i = 0; i < pairs; i++) {
        mesh_bytes key;
        mesh_term value;
        if (mesh_read_atom(&reader, &key) != MESH_OK || mesh_read_term(&reader, &value) != MESH_OK)
            return shell_function_reject(r, 1, "expected atoms as keys of %%Mesh.Request{}");
        int error = shell_function_parse_field(q, key, value, r);
        if (error)
            return error;
    }
    if (q->module[0] == '\0' || q->capability[0] == '\0' || q->request.id.len == 0)
        return shell_function_reject(r, 1, "%%Mesh.Request{} is missing the key %s",
                                     q->module[0] == '\0'       ? "module"
                                     : q->capability[0] == '\0' ? "capability"
                                                                : "id");
    return MESH_OK;
}

/* Encodes an error as Elixir Mesh 0.1.4 returns it, where a shard owner calls the process and both are GenServers.
 * Errors without an equivalent become {:error, name}. `why` is read for MESH_ECRASHED, MESH_EINIT and MESH_EBACKOFF. */
static int shell_function_put_failure(mesh_buf *out, const struct shell_request *q, int error, const mesh_result *why)
{
    const mesh_request *to = &q->request;
    const mesh_term payload = term_or_nil(to->payload), init_arg = term_or_nil(to->init_arg);
    char name[32], module[sizeof "Elixir." + MESH_NAME_SIZE];
    snprintf(module, sizeof module, "%s%s", isupper((unsigned char)q->module[0]) ? "Elixir." : "", q->module);
    switch (error) {
    case MESH_ENOCAPABILITY:
        return mesh_build(out, "{:error, {:no_nodes_for_capability, ~a}}", to->capability);
    case MESH_ENOMODULE:
        return mesh_build(out, "{:error, {:undef, [{~a, :start_link, [~b, ~t], []}]}}", (const char *)module, to->id,
                          init_arg);
    case MESH_ETIMEOUT:
        return mesh_build(out, "{:error, {:rpc_failed, :timeout}}");
    case MESH_EINIT:
        return mesh_build(out, "{:error, ~t}", why->value);
    case MESH_ECRASHED:
        return mesh_build(out,
                          "{:error, {:rpc_failed, {:EXIT, {{~t, {GenServer, :call, [~p, ~t, 5000]}}, {GenServer, "
                          ":call, [{:via, Registry, {ActorOwnerRegistry, ~u}}, {:call, ~b, ~t, ~a, ~a, ~t}, 5000]}}}}}",
                          why->value, &why->pid, payload, mesh_shard_for(to->id), to->id, payload, (const char *)module,
                          to->capability, init_arg);
    default:
        if (error == MESH_EBACKOFF && mesh_match(term_or_nil(why->value), "nil") != MESH_OK)
            return mesh_build(out, "{:error, {~a, ~t}}", shell_function_reason_of(error, name), why->value);
        return mesh_build(out, "{:error, ~a}", shell_function_reason_of(error, name));
    }
}

static int shell_function_call(const struct shell_call *c)
{
    mesh_result result = {.fault_at = 0};
    const int error = mesh_call(c->node, &c->request.request, &result);
    const int built = error ? shell_function_put_failure(c->out, &c->request, error, &result)
                            : mesh_build(c->out, "{:ok, ~p, ~t}", &result.pid, result.value);
    mesh_result_release(&result);
    return built;
}

static int shell_function_cast(const struct shell_call *c)
{
    const int error = mesh_cast(c->node, &c->request.request);
    const mesh_result none = {0}; /* a cast never returns a crash reason */
    return error ? shell_function_put_failure(c->out, &c->request, error, &none) : mesh_build(c->out, ":ok");
}

static bool shell_function_has_capability(mesh_node *node, const char *name)
{
    mesh_names *nodes = NULL;
    const bool found = mesh_nodes_for(node, name, &nodes) == MESH_OK &&
                       bytes_text_is_among(mesh_node_name(node), nodes->name, nodes->count);
    mesh_names_free(nodes);
    return found;
}

void shell_await_capabilities(mesh_node *node, const char *const *names, size_t count)
{
    const struct timespec nap = {.tv_nsec = 1000000};
    for (size_t i = 0, naps = 0; i < count && naps < REGISTER_WAIT_MS;)
        if (shell_function_has_capability(node, names[i]))
            i++;
        else if (nanosleep(&nap, NULL) == 0)
            naps++;
}

static bool shell_function_has_other_capability(mesh_node *node, const char *const *names, size_t count)
{
    mesh_names *all = NULL;
    bool found = false;
    if (mesh_all_capabilities(node, &all) != MESH_OK)
        return false;
    for (size_t i = 0; i < all->count && !found; i++)
        found = !bytes_text_is_among(all->name[i], names, count) && shell_function_has_capability(node, all->name[i]);
    mesh_names_free(all);
    return found;
}

/* Waits until the node's view of the cluster lists it for no other capabilities than these. */
static void shell_await_removals(mesh_node *node, const char *const *names, size_t count)
{
    const struct timespec nap = {.tv_nsec = 1000000};
    for (size_t naps = 0; naps < REGISTER_WAIT_MS && shell_function_has_other_capability(node, names, count); naps++)
        (void)nanosleep(&nap, NULL);
}

static int shell_function_register_capabilities(const struct shell_call *c)
{
    char names[NAMES_MAX][MESH_NAME_SIZE];
    const char *given[NAMES_MAX];
    mesh_reader reader = mesh_reader_of(c->args[0]);
    mesh_term name;
    uint32_t count = 0;
    if (mesh_read_list(&reader, &count) != MESH_OK || count > NAMES_MAX)
        return shell_function_reject(c->error, 1, "expected a list of at most %d capabilities", NAMES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        given[i] = names[i];
        if (mesh_read_term(&reader, &name) != MESH_OK || !shell_function_read_name(name, names[i]))
            return shell_function_reject(c->error, 1, "expected a list of atoms, such as [:game, :chat]");
    }
    if (mesh_read_empty(&reader) != MESH_OK)
        return shell_function_reject(c->error, 1, "expected a list without a tail");
    const int error = mesh_set_capabilities(c->node, given, count);
    if (error == MESH_OK) {
        shell_await_capabilities(c->node, given, count);
        shell_await_removals(c->node, given, count);
    }
    return error ? error : mesh_build(c->out, ":ok");
}

static int shell_function_nodes_for(const struct shell_call *c)
{
    mesh_names *names = NULL;
    const int error = mesh_nodes_for(c->node, c->names[0], &names);
    return shell_function_return_names(error, names, c->out);
}

static int shell_function_all_capabilities(const struct shell_call *c)
{
    mesh_names *names = NULL;
    const int error = mesh_all_capabilities(c->node, &names);
    return shell_function_return_names(error, names, c->out);
}

static int shell_function_shard_for(const struct shell_call *c)
{
    return mesh_build(c->out, "~u", mesh_shard_for(c->id));
}

static int shell_function_shard_for_capability(const struct shell_call *c)
{
    uint32_t shard = 0;
    const int error = mesh_shard_for_capability(c->node, c->names[1], c->id, &shard);
    return error ? error : mesh_build(c->out, "~u", shard);
}

static int shell_function_owner_node(const struct shell_call *c)
{
    char name[MESH_NAME_SIZE];
    const int error = mesh_owner_node(c->node, c->shard, c->names[1], name, sizeof name);
    if (error == MESH_EINVAL)
        return shell_function_reject(c->error, 1, "%s has no shard %u", c->names[1], (unsigned)c->shard);
    if (error == MESH_ENOCAPABILITY)
        return mesh_build(c->out, "{:error, :no_nodes}");
    return error ? error : mesh_build(c->out, "{:ok, ~a}", (const char *)name);
}

/* ---- Node, :rpc ---- */

static int shell_function_self(const struct shell_call *c)
{
    return mesh_build(c->out, "~a", mesh_node_name(c->node));
}

static int shell_function_list(const struct shell_call *c)
{
    mesh_names *names = NULL;
    const int error = mesh_nodes(c->node, false, &names);
    return shell_function_return_names(error, names, c->out);
}

static bool shell_function_reaches(mesh_node *node, const char *name)
{
    return strcmp(name, mesh_node_name(node)) == 0 || mesh_connect(node, name, PING_MS) == MESH_OK;
}

static int shell_function_ping(const struct shell_call *c)
{
    return mesh_build(c->out, "~a", shell_function_reaches(c->node, c->names[0]) ? "pong" : "pang");
}

static int shell_function_connect_to(const struct shell_call *c)
{
    return mesh_build(c->out, "~o", shell_function_reaches(c->node, c->names[0]));
}

static int shell_function_rpc(const struct shell_call *c)
{
    const char *target = c->names[0];
    char name[32];
    LOCAL_BUF(value);
    if (items_of(c->args[3]).rc != MESH_OK)
        return shell_function_reject(c->error, 4, "expected the arguments as a list");
    const int error = mesh_rpc(c->node, target, c->names[1], c->names[2], c->args[3], MESH_DEFAULT_TIMEOUT_MS, &value);
    if (error == MESH_EINVAL && strcmp(target, mesh_node_name(c->node)) == 0)
        return shell_function_reject(c->error, 1, "this node needs a name for RPC: mesh shell --name NAME");
    if (error == MESH_OK)
        return mesh_put_term(c->out, mesh_buf_term(&value));
    if (error == MESH_ECRASHED)
        return mesh_build(c->out, "{:badrpc, ~t}", mesh_buf_term(&value));
    /* MESH_EINVAL means that this node has joined no cluster. */
    const bool is_down = error == MESH_ELOST || error == MESH_EINVAL;
    return mesh_build(c->out, "{:badrpc, ~a}", is_down ? "nodedown" : shell_function_reason_of(error, name));
}

/* ---- Function table ---- */

const struct shell_function shell_functions[] = {
    {"Mesh", "call", 1, "r", "Mesh.call(%Mesh.Request{module: M, id: ID, payload: TERM, capability: C})",
     "Calls the process ID and waits for its reply. Starts it on a node with capability C if necessary. Returns "
     "{:ok, pid, reply} or {:error, reason}.",
     shell_function_call},
    {"Mesh", "cast", 1, "r", "Mesh.cast(%Mesh.Request{module: M, id: ID, payload: TERM, capability: C})",
     "Sends a message to the process ID without waiting for a reply. Returns :ok or {:error, reason}.",
     shell_function_cast},
    {"Mesh", "register_capabilities", 1, "-", "Mesh.register_capabilities([:game, :chat])",
     "Replaces this node's set of capabilities.", shell_function_register_capabilities},
    {"Mesh", "nodes_for", 1, "c", "Mesh.nodes_for(:game)", "Lists the nodes that have a capability.",
     shell_function_nodes_for},
    {"Mesh", "all_capabilities", 0, "", "Mesh.all_capabilities()", "Lists all capabilities in the cluster.",
     shell_function_all_capabilities},
    {"Mesh", "shard_for", 1, "i", "Mesh.shard_for(\"player_123\")", "Returns the shard of an id, from 0 to 4095.",
     shell_function_shard_for},
    {"Mesh", "shard_for", 2, "ic", "Mesh.shard_for(\"player_123\", :game)",
     "Returns the shard of an id, using the capability's shard count.", shell_function_shard_for_capability},
    {"Mesh", "owner_node", 2, "sc", "Mesh.owner_node(Mesh.shard_for(\"player_123\"), :game)",
     "Returns the node that owns a shard of a capability: {:ok, node} or {:error, :no_nodes}.",
     shell_function_owner_node},
    {"Node", "self", 0, "", "Node.self()", "Returns the name of this node.", shell_function_self},
    {"Node", "list", 0, "", "Node.list()", "Lists the connected nodes.", shell_function_list},
    {"Node", "ping", 1, "n", "Node.ping(:\"b@host\")",
     "Connects to a node. Returns :pong, or :pang if it is unreachable.", shell_function_ping},
    {"Node", "connect", 1, "n", "Node.connect(:\"b@host\")", "Connects to a node. Returns true or false.",
     shell_function_connect_to},
    {":rpc", "call", 4, "nmf-", ":rpc.call(:\"b@host\", :mesh_admin, :info, [])",
     "Calls a function on a node. Returns its result or {:badrpc, reason}. A C node provides :mesh_admin and the "
     "functions that its program exports.",
     shell_function_rpc},
};
const size_t shell_function_count = sizeof shell_functions / sizeof shell_functions[0];

/* Compares a module name in shell syntax ("Mesh", ":rpc") with an atom's text. */
static bool shell_function_is_module(const char *text, mesh_bytes atom)
{
    const char *prefix = text[0] == ':' ? "" : "Elixir.";
    const char *name = text[0] == ':' ? text + 1 : text;
    size_t n = strlen(prefix), m = strlen(name);
    return atom.len == n + m && memcmp(atom.data, prefix, n) == 0 && memcmp((const char *)atom.data + n, name, m) == 0;
}

const struct shell_function *shell_function_find(mesh_bytes module, mesh_bytes name, uint32_t arity)
{
    for (const struct shell_function *f = shell_functions; f < shell_functions + shell_function_count; f++)
        if ((arity == SHELL_ANY_ARITY || f->arity == arity) && shell_function_is_module(f->module, module) &&
            bytes_equal_text(name, f->name))
            return f;
    return NULL;
}

static int shell_function_parse_argument(struct shell_call *c, unsigned i, char kind)
{
    const mesh_term term = c->args[i];
    char text[64];
    if (kind == 'r')
        return shell_function_parse_request(term, &c->request, c->error);
    if (kind == 'i' && (mesh_match(term, "~b", &c->id) != MESH_OK || c->id.len == 0 || c->id.len > MESH_ID_MAX))
        return shell_function_reject(c->error, i + 1, "expected an id of 1 to %d bytes, got %s", MESH_ID_MAX,
                                     mesh_inspect_text(term, text, sizeof text));
    if (kind == 's' && mesh_match(term, "~u", &c->shard) != MESH_OK)
        return shell_function_reject(c->error, i + 1, "expected a shard number, got %s",
                                     mesh_inspect_text(term, text, sizeof text));
    const char *what = kind == 'c'   ? "a capability"
                       : kind == 'n' ? "a node name"
                       : kind == 'm' ? "a module"
                       : kind == 'f' ? "a function"
                                     : NULL;
    return what != NULL ? shell_function_parse_name(term, i + 1, what, c->names[i], c->error) : MESH_OK;
}

int shell_function_run(const struct shell_function *f, mesh_node *node, const mesh_buf *given, mesh_buf *out,
                       struct shell_call_error *call_error)
{
    struct shell_call call = {.node = node, .out = out, .error = call_error};
    mesh_reader r = mesh_reader_of(mesh_buf_term(given));
    int error = MESH_OK;
    for (uint32_t i = 0; i < f->arity && !error; i++) {
        mesh_read_term(&r, &call.args[i]);
        error = shell_function_parse_argument(&call, i, f->arg_kinds[i]);
    }
    return error ? error : f->run(&call);
}
