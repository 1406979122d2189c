/* Tool functions with constant results. For features that a C node lacks, they return an empty result or OTP's error:
 * code cannot be loaded, there are no tables or ports, and messages to OTP's logger are dropped. */
#include <mesh/version.h>
#include <stddef.h>

#include "node/beam_tools/tools_internal.h"

#define TOOLS_MESH "{:mesh, 'Mesh, virtual actors by capability', '" MESH_VERSION_STRING "'}"

#define TOOLS_IS(module, function, arity, value)                                                                       \
    {                                                                                                                  \
        module, function, arity, .constant = (value)                                                                   \
    }

/* A log level's functions: a text or report, optionally with arguments or metadata. */
#define TOOLS_LEVEL(module, level) TOOLS_IS(module, level, 1, ":ok"), TOOLS_IS(module, level, 2, ":ok")

const struct tool tools_fixed[] = {
    TOOLS_IS("code", "load_binary", 3, "{:error, :badfile}"), /* tools try to load their own modules */
    TOOLS_IS("code", "load_file", 1, "{:error, :nofile}"),
    TOOLS_IS("code", "load_abs", 1, "{:error, :nofile}"),
    TOOLS_IS("code", "get_object_code", 1, ":error"),
    TOOLS_IS("code", "all_loaded", 0, "[]"),
    TOOLS_IS("code", "get_path", 0, "[]"),
    TOOLS_IS("code", "get_mode", 0, ":embedded"),
    TOOLS_IS("code", "lib_dir", 1, "{:error, :bad_name}"),
    TOOLS_IS("code", "priv_dir", 1, "{:error, :bad_name}"),
    TOOLS_IS("code", "purge", 1, "false"),
    TOOLS_IS("code", "soft_purge", 1, "true"),
    TOOLS_IS("code", "delete", 1, "false"),

    TOOLS_IS("application", "which_applications", 0, "[" TOOLS_MESH "]"),
    TOOLS_IS("application", "which_applications", 1, "[" TOOLS_MESH "]"),
    TOOLS_IS("application", "loaded_applications", 0, "[" TOOLS_MESH "]"),
    TOOLS_IS("application", "get_application", 1, ":undefined"),
    TOOLS_IS("application", "get_env", 2, ":undefined"),
    TOOLS_IS("application", "get_all_env", 1, "[]"),
    TOOLS_IS("application_controller", "get_master", 1, ":undefined"),
    TOOLS_IS("Elixir.Application", "started_applications", 0, "[" TOOLS_MESH "]"),
    TOOLS_IS("Elixir.Application", "started_applications", 1, "[" TOOLS_MESH "]"),
    TOOLS_IS("Elixir.Application", "loaded_applications", 0, "[" TOOLS_MESH "]"),
    TOOLS_IS("Elixir.Application", "get_application", 1, "nil"),
    TOOLS_IS("Elixir.Application", "get_env", 2, "nil"),
    TOOLS_IS("Elixir.Application", "get_all_env", 1, "[]"),

    TOOLS_IS("ets", "all", 0, "[]"),
    TOOLS_IS("ets", "i", 0, ":ok"),
    TOOLS_IS("ets", "info", 1, ":undefined"),
    TOOLS_IS("ets", "info", 2, ":undefined"),
    TOOLS_IS("ets", "whereis", 1, ":undefined"),
    {"ets", "lookup", 2, .fails = ":badarg"},
    {"ets", "lookup_element", 3, .fails = ":badarg"},
    {"ets", "member", 2, .fails = ":badarg"},
    {"ets", "tab2list", 1, .fails = ":badarg"},
    {"ets", "first", 1, .fails = ":badarg"},
    {"ets", "next", 2, .fails = ":badarg"},
    {"ets", "match", 2, .fails = ":badarg"},
    {"ets", "match", 3, .fails = ":badarg"},
    {"ets", "match_object", 2, .fails = ":badarg"},
    {"ets", "select", 2, .fails = ":badarg"},
    {"ets", "select", 3, .fails = ":badarg"},
    {"ets", "select_count", 2, .fails = ":badarg"},
    {"ets", "insert", 2, .fails = ":badarg"},
    {"ets", "delete", 1, .fails = ":badarg"},
    {"ets", "delete", 2, .fails = ":badarg"},
    TOOLS_IS("dets", "all", 0, "[]"),
    TOOLS_IS("dets", "info", 1, ":undefined"),
    TOOLS_IS("persistent_term", "get", 0, "[]"),
    TOOLS_IS("persistent_term", "info", 0, "%{count: 0, memory: 0}"),

    TOOLS_IS("erlang", "is_alive", 0, "true"),
    TOOLS_IS("erlang", "loaded", 0, "[]"),
    TOOLS_IS("erlang", "ports", 0, "[]"),
    TOOLS_IS("erlang", "port_info", 1, ":undefined"),
    TOOLS_IS("erlang", "port_info", 2, ":undefined"),
    TOOLS_IS("erlang", "garbage_collect", 0, "true"),
    TOOLS_IS("erlang", "garbage_collect", 1, "true"),
    TOOLS_IS("Elixir.Port", "list", 0, "[]"),
    TOOLS_IS("Elixir.Port", "info", 1, "nil"),
    TOOLS_IS("Elixir.Port", "info", 2, "nil"),
    TOOLS_IS("Elixir.Node", "alive?", 0, "true"),

    TOOLS_IS("os", "type", 0, "{:unix, :linux}"),
    TOOLS_IS("init", "get_status", 0, "{:started, :started}"),
    TOOLS_IS("init", "get_arguments", 0, "[]"),
    TOOLS_IS("init", "get_plain_arguments", 0, "[]"),
    TOOLS_IS("init", "get_argument", 1, ":error"),

    TOOLS_IS("gen_event", "which_handlers", 1, "[]"),
    TOOLS_LEVEL("error_logger", "error_msg"),
    TOOLS_LEVEL("error_logger", "warning_msg"),
    TOOLS_LEVEL("error_logger", "info_msg"),
    TOOLS_LEVEL("error_logger", "error_report"),
    TOOLS_LEVEL("error_logger", "warning_report"),
    TOOLS_LEVEL("error_logger", "info_report"),
    TOOLS_IS("logger", "log", 2, ":ok"),
    TOOLS_IS("logger", "log", 3, ":ok"),
    TOOLS_IS("logger", "log", 4, ":ok"),
    TOOLS_LEVEL("logger", "emergency"),
    TOOLS_LEVEL("logger", "alert"),
    TOOLS_LEVEL("logger", "critical"),
    TOOLS_LEVEL("logger", "error"),
    TOOLS_LEVEL("logger", "warning"),
    TOOLS_LEVEL("logger", "notice"),
    TOOLS_LEVEL("logger", "info"),
    TOOLS_LEVEL("logger", "debug"),
    {.module = NULL},
};
