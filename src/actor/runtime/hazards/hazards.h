/* Hazards: valid code that probably loses data or work. hazards.def is their table.
 *
 * A report changes no behaviour. A node logs each hazard once per module and place, unless the module lists it in
 * on_purpose; a strict test fails instead. Checks that cost time run only if the node *checks its handlers*, that is,
 * has the option guard_states. Reports are thread-safe, and the caller must hold no lock. */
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

/* The hashes of the hazards that a node has reported; unused entries are 0. Relaxed: they publish no other data. */
struct hazards {
    _Atomic uint64_t reported[HAZARDS_MAX];
    _Atomic uint64_t held_results; /* counts the unreleased results of calls to unknown or remote modules */
};

struct hazard_site {
    const mesh_module *module; /* the module at fault; if the node lacks it, only the name is needed */
    mesh_log_field place;      /* a log field that says where: the name of a method, a type or a capability */
    mesh_bytes detail, id;     /* details of this occurrence, and the process's id; both may be empty */
};

void hazard_report_at(struct runtime *rt, enum hazard hazard, const struct hazard_site *site);

/* These read the on_purpose of a module, which may be NULL. hazard_next_name sets *name to a view of the first name in
 * *list and advances *list, or returns false at the end. */
bool hazard_next_name(const char **list, mesh_bytes *name);
bool hazard_is_listed(const char *list, const char *name);

/* Whether a hazard has this name. */
bool hazard_has_name(mesh_bytes name);

/* hazard_is_intended tells whether `module` lists the hazard `name` in on_purpose. If the list of modules at `newest`
 * lacks `module`, it tells whether any module does. hazard_report_named reports a hazard of a module that the node may
 * lack. */
bool hazard_is_intended(const struct module *newest, mesh_bytes module, const char *name);
void hazard_report_named(struct runtime *rt, enum hazard hazard, const char *module, mesh_log_field place,
                         mesh_bytes id);

/* Report a hazard of the process on c: at a place, or in its running method. detail may be NULL. */
void hazard_report_in(const struct coroutine *c, enum hazard hazard, mesh_log_field place, const char *detail);
void hazard_report(const struct coroutine *c, enum hazard hazard, const char *detail);

/* Whether a module lists a hazard in on_purpose. */
bool hazard_is_on_purpose(const mesh_module *module, enum hazard hazard);

/* Returns the advice on how to avoid a hazard, for C or for C++, whichever the module is written in. */
const char *hazard_remedy(enum hazard hazard, const mesh_module *module);

/* Whether a module is a C++ class. */
static inline bool hazard_is_of_class(const mesh_module *module)
{
    return (module->traits & MESH_MODULE_CLASS_) != 0;
}

#endif
