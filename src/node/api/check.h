/* Argument validation shared by the public functions: nodes, names, terms and requests. Thread-safe. */
#ifndef NODE_API_CHECK_H
#define NODE_API_CHECK_H

#include <stdbool.h>

#include <mesh/call.h>
#include <mesh/describe.h>

#include "actor/runtime/handler/check_arguments.h"
#include "base/term/nil.h"
#include "node/core/running_nodes.h"

/* Returns whether node points to a node that has been stopped (MESH_ESTOPPED). False for NULL. */
static inline bool is_stopped(const mesh_node *node)
{
    return node != NULL && __builtin_expect(!running_nodes_contains(node), 0);
}

static inline bool is_live(const mesh_node *node)
{
    return node != NULL && !is_stopped(node);
}

/* Returns the error of a function whose node is not live, or that has another invalid argument. */
static inline int check_error(const mesh_node *node)
{
    return is_stopped(node) ? MESH_ESTOPPED : MESH_EINVAL;
}

/* Requires 1 to 255 bytes of UTF-8. Returns MESH_EBADNAME otherwise, or MESH_EINVAL for NULL. */
int check_name(const char *name);

/* Like check_name, but allows at most 248 characters, so that the name is still an atom with "Elixir." prefixed. */
int check_module_name(const char *name);

/* Returns MESH_EEXISTS if a module or capability name is reserved for supervisors or endpoints. */
int check_not_reserved(const char *name);

/* Validates a module before registration. Errors, which set *why unless it is NULL: MESH_EINVAL, MESH_EBADNAME,
 * MESH_EEXISTS, MESH_ENOSTORE. */
int check_module(const mesh_node *node, const mesh_module *module, mesh_reason *why);

/* Logs a notice for each name in a valid module's on_purpose that has no effect. The module is not refused, since the
 * name may belong to a hazard of an earlier release. */
void check_note_purposes(mesh_node *node, const mesh_module *module);

/* The location of the fault in a request's rejected term. */
struct term_fault {
    size_t at;
    bool in_init_arg;
};

/* Validates a request without looking up its names, and sets *fault. Errors: MESH_ESTOPPED, MESH_EINVAL, MESH_EBADID,
 * MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int check_request(const mesh_node *node, const char *function, const mesh_request *r, struct term_fault *fault);

/* Returns the module of a request whose payload has these arguments: its own, or else that of a mesh_message. */
static inline const char *check_module_of(const mesh_request *to, const mesh_arg *args, size_t count)
{
    return to->module == NULL && count == 1 && args->type == MESH_ARG_MESSAGE
               ? ((const mesh_frame_ *)args->as.from)->method->module
               : to->module;
}

/* Builds a message for a handler like mesh_build_compiled, and sets *message to it. A mesh_message becomes a frame if
 * possible, which may lie in the argument instead of in `space`. Messages may share the memory of `space`. */
int check_build_message(const mesh_node *node, struct mesh_pattern *site, mesh_buf *space, const char *pattern,
                        const mesh_arg *args, size_t count, mesh_term *message);

/* Fills in the result, if there is one, for a call that was rejected before it was sent. Returns rc. */
static inline int check_reject_call(int rc, mesh_result *result, size_t fault_at, bool in_init_arg)
{
    if (result != NULL)
        *result = (mesh_result){.value = term_nil(), .fault_at = fault_at, .fault_in_init_arg = in_init_arg};
    return rc;
}

/* Fast path: returns true if check_request would succeed without having to parse a term. */
bool check_is_trusted_request(const mesh_node *node, const mesh_request *r);

/* The part of check_is_trusted_request that checks everything except a request's module and terms. */
bool check_is_valid_address(const mesh_request *r);

#endif
