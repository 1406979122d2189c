/* Creation and reference counting of supervisor specifications. */
#include "supervisor/plan.h"

#include <stdlib.h>

#include "base/alloc.h"

static int plan_copy_term(mesh_buf *to, mesh_term term)
{
    mesh_buf_init(to);
    return term.data != NULL ? mesh_put_term(to, term) : MESH_OK;
}

static int plan_copy_part(const mesh_child *child, const struct supervisor_names *names, struct part *part)
{
    part->id = must_strdup(child->id);
    part->module = must_strdup(child->module);
    part->name = must_strdup(child->name);
    part->node = must_strdup(child->node);
    part->function = must_strdup(child->function);
    part->restart = child->restart;
    part->shutdown_ms = child->shutdown_ms != 0 ? child->shutdown_ms : 5000;
    int rc = plan_copy_term(&part->init_arg, child->init_arg);
    int global_rc = plan_copy_term(&part->global, child->global);
    if (rc == MESH_OK)
        rc = global_rc;
    if (rc == MESH_OK && child->supervisor != NULL) {
        part->shutdown_ms = MESH_NEVER;
        part->below = plan_create(child->supervisor, names);
        rc = part->below != NULL ? MESH_OK : MESH_ENOMEM;
    }
    return rc;
}

struct plan *plan_create(const mesh_supervisor *options, const struct supervisor_names *names)
{
    struct plan *plan = must_calloc(1, sizeof *plan + options->count * sizeof *plan->parts);
    atomic_init(&plan->refs, 1);
    plan->names = names;
    plan->strategy = options->strategy;
    plan->max_restarts = options->no_restarts ? 0 : options->max_restarts != 0 ? options->max_restarts : 3;
    plan->period_ms = (uint64_t)(options->max_seconds != 0 ? options->max_seconds : 5) * 1000;
    for (; plan->count < options->count; plan->count++)
        if (plan_copy_part(&options->children[plan->count], names, &plan->parts[plan->count]) != MESH_OK) {
            plan->count++; /* also frees the partly copied child */
            plan_release(plan);
            return NULL;
        }
    return plan;
}

struct plan *plan_hold(struct plan *plan)
{
    atomic_fetch_add_explicit(&plan->refs, 1, memory_order_relaxed);
    return plan;
}

void plan_release(struct plan *plan)
{
    if (plan == NULL || atomic_fetch_sub_explicit(&plan->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (uint32_t i = 0; i < plan->count; i++) {
        struct part *part = &plan->parts[i];
        free(part->id);
        free(part->module);
        free(part->name);
        free(part->node);
        free(part->function);
        mesh_buf_fini(&part->init_arg);
        mesh_buf_fini(&part->global);
        plan_release(part->below);
    }
    free(plan);
}
