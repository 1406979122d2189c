/* The list of a node's modules: their registration and their replacement. classes.h declares the functions that most
 * callers need. Unless noted, these are thread-safe, and the caller must not hold runtime->lock. */
#ifndef ACTOR_RUNTIME_MODULES_H
#define ACTOR_RUNTIME_MODULES_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/error.h>
#include <mesh/module.h>

#include "base/schema/type_graph.h"

struct module;
struct runtime;

/* Whether a valid definition leaves `durable` unset, and so becomes durable on a node with a built-in store. */
bool module_defaults_to_durable(const mesh_module *definition);

/* Whether a valid definition is durable on a node that has a built-in store, or on one that has none. */
bool module_is_durable(const mesh_module *definition, bool has_store);

/* Whether the module handles its returned posts. The handle_info of a typed module does not count, because it serves
 * other purposes and ignores unknown messages. */
bool module_takes_returns(const struct module *m);

/* Fills a zeroed module from a definition, and installs the wrappers that the node's options need. */
void module_init(struct module *m, struct runtime *rt, const mesh_module *definition);
void module_fini(struct module *m);

/* Returns the module of this name, or NULL. The caller holds runtime->lock. */
struct module *modules_find(struct runtime *rt, const char *name);

/* Returns the head of the list, which grows only at its head and is never freed, so walking it needs no lock. */
const struct module *modules_newest(struct runtime *rt);

/* Returns the definition with which new processes start: m itself, unless a reload has replaced it. Takes no lock. */
const struct module *module_serving(const struct module *m);

/* Adds a module of the library itself, unless it exists. It has no versions, even on a reloadable node. */
void modules_add_builtin(struct runtime *rt, const mesh_module *definition);

/* Implements mesh_replace_modules on a reloadable node, for valid modules. Sets *why after MESH_EINVAL and
 * MESH_ELIMIT. */
int modules_replace(struct runtime *rt, const mesh_module *const *modules, size_t count, mesh_reason *why);

/* Frees the modules of a stopped runtime. */
void modules_fini(struct runtime *rt);

/* Checks that the type of a table's row, which m is about to write, has no unlisted members. The module's registration
 * may not have seen this type. `identity` is a constant address that identifies the type. MESH_EINVAL is recorded as an
 * error of `function`. */
int module_check_row(const struct module *m, const void *identity, enum type_graph_form form, const void *type,
                     const char *function);

/* Registers all the modules, or none. MESH_EEXISTS: modules[*clash] redefines a name in use. clash may be NULL.
 * Thread-safe. The caller must not hold runtime->lock. */
int runtime_add_modules(struct runtime *rt, const mesh_module *const *modules, size_t count, size_t *clash);

/* Looks up a module by name; NULL if there is none. Thread-safe. The caller must not hold runtime->lock. */
const struct module *runtime_module(struct runtime *rt, const char *name);

#endif
