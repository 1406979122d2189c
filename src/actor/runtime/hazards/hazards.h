/* Hazards: valid code that probably loses data or work. hazards.def is their table.
 *
 * A report changes no behaviour. A node logs each hazard once for a module and a place in it, unless the module has it
 * on purpose; a strict test fails instead. A check that is not nearly free runs only if the node checks its handlers.
 * Reports are thread-safe, and the caller holds no lock. */
#ifndef ACTOR_RUNTIME_HAZARDS_HAZARDS_H
#define ACTOR_RUNTIME_HAZARDS_HAZARDS_H

#include <stdatomic.h>

#include <mesh/log.h>
#include <mesh/module.h>

struct coroutine;
struct module;
struct runtime;

enum hazard {
#define HAZARD(constant, name, message, in_c, in_cpp) HAZARD_##constant,
#include "actor/runtime/hazards/hazards.def"
};

enum { HAZARDS_MAX = 256 };

/* The hashes of the hazards that a node has reported, followed by zeros. Relaxed: they publish nothing. */
struct hazards {
    _Atomic uint64_t reported[HAZARDS_MAX];
    _Atomic uint64_t held_results; /* as in struct module, for calls to an unknown or remote module */
};

struct hazard_site {
    const mesh_module *module; /* for a module that the node lacks, only the name is needed */
    mesh_log_field place;      /* a text, such as the name of a method, a type or a capability */
    mesh_bytes detail, id;     /* these describe this occurrence; may be empty */
};

void hazard_report_at(struct runtime *rt, enum hazard hazard, const struct hazard_site *site);

/* Whether a module lists `name` in on_purpose. If the list that begins with `newest` lacks the module, any module's
 * listing counts. hazard_report_named reports a hazard by the name of a module, which the node may lack. */
bool hazard_is_intended(const struct module *newest, mesh_bytes module, const char *name);
void hazard_report_named(struct runtime *rt, enum hazard hazard, const char *module, mesh_log_field place,
                         mesh_bytes id);

/* Report a hazard of the process on c: at a place, or in its running method. detail may be NULL. */
void hazard_report_in(const struct coroutine *c, enum hazard hazard, mesh_log_field place, const char *detail);
void hazard_report(const struct coroutine *c, enum hazard hazard, const char *detail);

/* Returns what to write instead, in the module's language. */
const char *hazard_remedy(enum hazard hazard, const mesh_module *module);

/* Whether a module is a C++ class. One compiled before release 0.5 has no traits, but most have another sign. */
static inline bool hazard_is_of_class(const mesh_module *module)
{
    return (module->traits & MESH_MODULE_CLASS_) != 0 || module->shape != NULL || module->ignores_init_arg;
}

#endif
