/* Parsers for the arguments of functions that other nodes call. The input is a well-formed but otherwise unvalidated
 * term. Names and ids may be binaries (Elixir strings) or atoms. Stateless. Outputs are valid only on success. */
#ifndef NODE_ADMIN_ARGUMENTS_H
#define NODE_ADMIN_ARGUMENTS_H

#include <mesh/call.h>

#define ARGUMENTS_TIMEOUT_MAX_MS 3600000u

/* A name as a C string. */
struct name_argument {
    char text[MESH_NAME_SIZE];
};

/* These check a single argument, by the same rules as the parsers of lists below. */
bool arguments_read_name(mesh_term term, struct name_argument *name);
bool arguments_is_timeout(uint32_t ms);

/* Parses [Name]. A name has 1 to 255 bytes, and no NUL. */
bool arguments_name(mesh_term args, struct name_argument *name);

/* Parses [Name, Node], which are two names. */
bool arguments_name_node(mesh_term args, struct name_argument *name, struct name_argument *node);

/* The arguments [Capability, Module, Id]. The id is a view of args. */
struct process_argument {
    struct name_argument capability, module;
    mesh_bytes id;
};
bool arguments_process(mesh_term args, struct process_argument *process);

/* Parses [Capability, Module, Id, TimeoutMs]. */
bool arguments_process_timeout(mesh_term args, struct process_argument *process, uint32_t *timeout_ms);

/* Parses [Capability, Module, Id, Edit, Here, TimeoutMs]. The edit is an unchecked view of args. */
bool arguments_edit(mesh_term args, struct process_argument *process, mesh_term *edit, bool *here,
                    uint32_t *timeout_ms);

/* The arguments [Capability, Prefix, After]. Prefix is a possibly empty id prefix, and After is nil or {Module, Id}.
 * The ids are views of args. */
struct ids_argument {
    struct name_argument capability, module; /* module is empty if After is nil */
    mesh_bytes prefix, id;
};
bool arguments_ids(mesh_term args, struct ids_argument *out);

/* The arguments [Capability, Module, Id, Table, Reverse, Limit, From]. From is nil, or a key as text. */
struct table_argument {
    struct process_argument process;
    struct name_argument table;
    bool reverse;
    uint32_t limit;  /* 1 to ARGUMENTS_ROWS_MAX */
    mesh_bytes from; /* a view of args; data NULL for nil */
};
enum { ARGUMENTS_ROWS_MAX = 1000 };
bool arguments_table(mesh_term args, struct table_argument *out);

/* The argument [Path]: an absolute path, as a binary without NUL. */
struct path_argument {
    char text[4096];
};
bool arguments_path(mesh_term args, struct path_argument *path);

/* Parses [TimeoutMs] or [TimeoutMs, force]. The timeout is from 1 to ARGUMENTS_TIMEOUT_MAX_MS. */
bool arguments_timeout(mesh_term args, uint32_t *timeout_ms, bool *forced);

/* The arguments [Capability, Module, Id, Payload, InitArg]. If `timed`, TimeoutMs follows, and optionally an
 * idempotency key of 1 to MESH_KEY_MAX bytes. The terms, the id and the key are views of args. */
struct request_arguments {
    struct name_argument capability, module;
    mesh_bytes id;
    mesh_term payload, init_arg;
    mesh_bytes key;      /* the idempotency key; empty if none is given */
    uint32_t timeout_ms; /* 0 if none is given */
};
bool arguments_request(mesh_term args, bool timed, struct request_arguments *out);

/* The arguments [Id, Payload, Module, Capability], optionally followed by InitArg. Id is a binary; Module and
 * Capability are atoms of 1 to 255 bytes without NUL. "Elixir." is stripped from Module. The terms and the id are views
 * of args. */
struct owner_arguments {
    struct name_argument module, capability;
    mesh_bytes id;
    mesh_term payload, init_arg;
};
bool arguments_owner(mesh_term args, struct owner_arguments *out);

/* The arguments {Parent, [Module, InitArg]} or {Parent, [Module, InitArg, Options]}. Options is [] or [{name, Name}],
 * with any Name that GenServer.start_link accepts except {via, _, _}. "Elixir." is stripped from Module. The terms are
 * views of args. */
struct child_arguments {
    mesh_pid parent;
    struct name_argument module, name; /* name is empty if there is no local name */
    mesh_term init_arg, global;        /* global is empty if there is no cluster-wide name */
};
bool arguments_child(mesh_term args, struct child_arguments *out);

#endif
