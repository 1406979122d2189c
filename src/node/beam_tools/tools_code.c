/* Emulation of the code server for monitoring tools. The available modules are the tool functions and the application's
 * exports; code cannot be loaded. */
#include "node/beam_tools/tools_internal.h"

#include <mesh/version.h>

/* Whether the module that the first argument names exists. */
static bool tools_code_has(const struct tool_call *q)
{
    mesh_bytes module;
    return mesh_match(q->first, "~a", &module) == MESH_OK && tool_exists(q, module, (mesh_bytes){NULL, 0}, 0);
}

static enum spawn_outcome tools_code_is_loaded(const struct tool_call *q, mesh_buf *result)
{
    return tools_code_has(q) ? OUTCOME_BUILD(result, "{:file, 'mesh'}") : OUTCOME_BUILD(result, "false");
}

static enum spawn_outcome tools_code_ensure_loaded(const struct tool_call *q, mesh_buf *result)
{
    return tools_code_has(q) ? OUTCOME_BUILD(result, "{:module, ~t}", q->first)
                             : OUTCOME_BUILD(result, "{:error, :nofile}");
}

static enum spawn_outcome tools_code_which(const struct tool_call *q, mesh_buf *result)
{
    return tools_code_has(q) ? OUTCOME_BUILD(result, "'mesh'") : OUTCOME_BUILD(result, ":non_existing");
}

static enum spawn_outcome tools_code_loaded(const struct tool_call *q, mesh_buf *result)
{
    return OUTCOME_BUILD(result, "~o", tools_code_has(q));
}

static enum spawn_outcome tools_code_function_exported(const struct tool_call *q, mesh_buf *result)
{
    mesh_bytes module, function;
    uint32_t arity;
    if (mesh_match(q->args, "[~a, ~a, ~u]", &module, &function, &arity) != MESH_OK)
        return outcome_badarg(result);
    return OUTCOME_BUILD(result, "~o", function.len > 0 && tool_exists(q, module, function, arity));
}

/* ---- the application --------------------------------------------------------------------------------------------- */

static enum spawn_outcome tools_code_get_key(const struct tool_call *q, mesh_buf *result)
{
    if (mesh_match(q->args, "[:mesh, :vsn]") != MESH_OK)
        return OUTCOME_BUILD(result, ":undefined");
    return OUTCOME_BUILD(result, "{:ok, '" MESH_VERSION_STRING "'}");
}

static enum spawn_outcome tools_code_spec(const struct tool_call *q, mesh_buf *result)
{
    if (mesh_match(q->args, "[:mesh, :vsn]") != MESH_OK)
        return OUTCOME_BUILD(result, "nil");
    return OUTCOME_BUILD(result, "'" MESH_VERSION_STRING "'");
}

/* There is no application environment, so this returns the default in the third argument. */
static enum spawn_outcome tools_code_default(const struct tool_call *q, mesh_buf *result)
{
    mesh_term fallback;
    if (mesh_match(q->args, "[_, _, ~t]", &fallback) != MESH_OK)
        return outcome_badarg(result);
    return outcome_of(mesh_put_term(result, fallback), result);
}

const struct tool tools_code[] = {
    {"code", "is_loaded", 1, .quick = tools_code_is_loaded},
    {"code", "ensure_loaded", 1, .quick = tools_code_ensure_loaded},
    {"code", "which", 1, .quick = tools_code_which},
    {"erlang", "module_loaded", 1, .quick = tools_code_loaded},
    {"erlang", "function_exported", 3, .quick = tools_code_function_exported},
    {"Elixir.Code", "ensure_loaded", 1, .quick = tools_code_ensure_loaded},
    {"Elixir.Code", "ensure_loaded?", 1, .quick = tools_code_loaded},
    {"Elixir.Code", "loaded?", 1, .quick = tools_code_loaded},
    {"application", "get_key", 2, .quick = tools_code_get_key},
    {"application", "get_env", 3, .quick = tools_code_default},
    {"Elixir.Application", "spec", 2, .quick = tools_code_spec},
    {"Elixir.Application", "get_env", 3, .quick = tools_code_default},
    {.module = NULL},
};
