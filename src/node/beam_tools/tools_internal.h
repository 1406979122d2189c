/* Internal declarations shared by the tools_*.c files, which implement the functions that BEAM monitoring tools
 * call. */
#ifndef NODE_BEAM_TOOLS_TOOLS_INTERNAL_H
#define NODE_BEAM_TOOLS_TOOLS_INTERNAL_H

#include "base/term/items.h"
#include "node/admin/jobs.h"
#include "node/beam_tools/tools.h"

struct process_scan_entry;
struct process_info;

/* A call to a tool function. The views are valid until the function returns. */
struct tool_call {
    struct tools *tools;
    struct mesh_node *node;
    const struct tools_sources *sources;
    mesh_bytes peer; /* the calling node */
    uint64_t self;   /* the pid number that the caller associates with this call */
    mesh_term args;  /* a proper list of `arity` terms */
    mesh_term first; /* the first argument, if there is one */
};

typedef enum spawn_outcome (*tool_fn)(const struct tool_call *q, mesh_buf *result);

struct tool {
    const char *module, *function;
    uint32_t arity;
    tool_fn quick;        /* runs under the services' lock */
    tool_fn blocks;       /* runs on a helper thread, if quick is NULL or returns SPAWN_LATER */
    const char *constant; /* alternatively a constant result, as term text */
    const char *fails;    /* alternatively a constant error, as term text */
};

/* The function tables. Each ends with an empty entry. */
extern const struct tool tools_fixed[], tools_code[], tools_statistics[], tools_names[], tools_processes[],
    tools_states[], tools_dashboard[], tools_observer[];

/* Returns whether a tool function or an application export exists. An empty name matches any function of the module. */
bool tool_exists(const struct tool_call *q, mesh_bytes module, mesh_bytes function, uint32_t arity);

/* Returns the increase of `total` since the previous call. Requires the services' lock. */
enum tool_total { TOOL_SINCE_WALL, TOOL_SINCE_CPU, TOOL_SINCE_WORK, TOOL_TOTAL_COUNT };
uint64_t tool_since(const struct tool_call *q, enum tool_total which, uint64_t total);

/* Like outcome_of, but raises badarg for MESH_ENOMATCH, which stands for an unknown item. */
enum spawn_outcome tool_outcome(int built, mesh_buf *result);

/* Sends a message, unless `built` is an error, and returns `built`. If the receiver's node is gone, nothing happens. */
int tool_send(const struct tool_call *q, const mesh_pid *to, const mesh_buf *message, int built);

mesh_pid tool_pid(const struct tool_call *q, uint64_t number);

/* Appends text as an Erlang charlist. */
int tool_put_chars(const char *text, mesh_buf *out);

/* Handles a message to the pid q->self, which observer may use as its appmon_info server (tools_states.c). */
void tool_handle_appmon(const struct tool_call *q, mesh_term message);

/* ---- feeds (tools.c): calls that run until they are stopped, such as the one that sends observer's chart data ----
 *
 * A feed occupies a helper thread and is identified by its call's pid number. It ends when that pid receives a message
 * or exit signal, the caller's node disconnects, or this node stops. Thread-safe. */

/* Registers a call as a feed, before its pid can receive a message. Returns false if FEEDS_MAX are open. */
bool tool_open_feed(const struct tool_call *q);

/* Sleeps for ms. Returns false if the feed must end. */
bool tool_wait_feed(const struct tool_call *q, uint32_t ms);

/* Removes a feed that has ended or failed to start. */
void tool_close_feed(const struct tool_call *q);

/* ---- names (tools_names.c) ---- */

/* Looks up the name in the arguments [Name]. The result is the pid of the process, or the atom `missing`. */
enum spawn_outcome tool_whereis(const struct tool_call *q, const char *missing, mesh_buf *result);

/* ---- statistics (tools_statistics.c) ---- */

struct tool_memory {
    uint64_t total, processes, code, snapshots; /* total includes the others */
};
struct tool_memory tool_read_memory(struct mesh_node *node);

uint64_t tool_uptime_ms(const struct mesh_node *node);
uint64_t tool_queued(struct mesh_node *node); /* processes that wait for a worker */

/* Append the results of erlang:memory/0 and erlang:system_info(Item). MESH_ENOMATCH: an unknown item. */
int tool_put_memory(const struct tool_call *q, mesh_buf *out);
int tool_put_system_info(const struct tool_call *q, mesh_term item, mesh_buf *out);

/* Append {{input, Bytes}, {output, Bytes}}, and [{1, Active, Total}] with all workers as one scheduler. */
int tool_put_io(const struct tool_call *q, mesh_buf *out);
int tool_put_wall_time(const struct tool_call *q, mesh_buf *out);

/* ---- processes (tools_processes.c) ---- */

/* Returns whether the peer has the right to see the process. */
bool tool_may_see(const struct tool_call *q, const struct process_info *info);

/* Finds a live process by pid, if the peer has the right to see it. */
bool tool_find_process(const struct tool_call *q, mesh_term pid, struct process_scan_entry *p);

/* Returns the module's atom name. A capitalized name gets the prefix "Elixir.", so that Elixir prints it unchanged. */
enum { TOOL_MODULE_SIZE = MESH_NAME_SIZE + 8 };
mesh_bytes tool_module_of(const struct process_scan_entry *p, char text[TOOL_MODULE_SIZE]);

/* Adds {Item, Value} for each of the items. An unknown one gives the list the error MESH_ENOMATCH. Blocks. */
void tool_add_process_infos(const struct tool_call *q, const struct process_scan_entry *p, mesh_term items,
                            struct item_list *list);

#endif
