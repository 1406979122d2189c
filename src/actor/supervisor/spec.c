/* Creation and reference counting of supervisor specifications. */
#include "actor/supervisor/spec.h"

#include <stdlib.h>

#include "base/util/alloc.h"

static int spec_copy_child(const mesh_child *child, const struct supervisor_names *names, struct child_spec *entry)
{
    entry->id = must_strdup(child->id);
    entry->module = must_strdup(child->module);
    entry->name = must_strdup(child->name);
    entry->node = must_strdup(child->node);
    entry->function = must_strdup(child->function);
    entry->restart = child->restart;
    entry->shutdown_ms = child->shutdown_ms != 0 ? child->shutdown_ms : 5000;
    int rc = child->init_arg.data != NULL ? mesh_term_keep(child->init_arg, &entry->init_arg) : MESH_OK;
    if (rc == MESH_OK && child->global.data != NULL)
        rc = mesh_term_keep(child->global, &entry->global);
    if (rc == MESH_OK && child->supervisor != NULL) {
        entry->shutdown_ms = MESH_NEVER;
        entry->nested = spec_create(child->supervisor, names);
        rc = entry->nested != NULL ? MESH_OK : MESH_ENOMEM;
    }
    return rc;
}

struct spec *spec_create(const mesh_supervisor *options, const struct supervisor_names *names)
{
    struct spec *spec = must_calloc(1, sizeof *spec + options->count * sizeof *spec->children);
    atomic_init(&spec->refs, 1);
    spec->names = names;
    spec->strategy = options->strategy;
    spec->max_restarts = options->no_restarts ? 0 : options->max_restarts != 0 ? options->max_restarts : 3;
    spec->period_ms = (uint64_t)(options->max_seconds != 0 ? options->max_seconds : 5) * 1000;
    for (; spec->count < options->count; spec->count++)
        if (spec_copy_child(&options->children[spec->count], names, &spec->children[spec->count]) != MESH_OK) {
            spec->count++; /* also frees the partly copied child */
            spec_release(spec);
            return NULL;
        }
    return spec;
}

struct spec *spec_hold(struct spec *spec)
{
    atomic_fetch_add_explicit(&spec->refs, 1, memory_order_relaxed);
    return spec;
}

void spec_release(struct spec *spec)
{
    if (spec == NULL || atomic_fetch_sub_explicit(&spec->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (uint32_t i = 0; i < spec->count; i++) {
        struct child_spec *entry = &spec->children[i];
        free(entry->id);
        free(entry->module);
        free(entry->name);
        free(entry->node);
        free(entry->function);
        mesh_term_release(&entry->init_arg);
        mesh_term_release(&entry->global);
        spec_release(entry->nested);
    }
    free(spec);
}
