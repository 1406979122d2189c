/* The versions of modules, and the progress of their processes: see versions.h. */
#include "actor/runtime/reload/versions.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/modules.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"

struct version_refusal {
    uint64_t number; /* orders the refusals of all modules */
    const struct class *class;
    size_t id_len;
    char id[MESH_RELOAD_ID_SIZE];
    mesh_reason reason;
};

struct reloads *reloads_create(void)
{
    struct reloads *reloads = must_calloc(1, sizeof *reloads);
    reloads->log_refusals = (struct log_limit)LOG_LIMIT(10);
    list_init(&reloads->switches);
    return reloads;
}

/* ---- Versions ---- */

void versions_add(struct runtime *rt, struct module *m, const mesh_module *definition)
{
    struct module_version *v = must_calloc(1, sizeof *v);
    module_init(&v->module, rt, definition);
    if (m->versions == NULL)
        m->versions = must_calloc(1, sizeof *m->versions);
    v->previous = versions_newest(m);
    v->reload = rt->reloads->count;
    spin_lock(&m->versions->lock);
    atomic_store_explicit(&m->versions->newest, v, memory_order_release);
    spin_unlock(&m->versions->lock);
}

void versions_free(struct module_versions *versions)
{
    if (versions == NULL)
        return;
    for (struct module_version *previous, *v = versions->newest; v != NULL; v = previous) {
        previous = v->previous;
        module_fini(&v->module);
        free(v->refusal);
        free(v);
    }
    free(versions);
}

/* Relaxed: the flags order no other data. */
static bool version_is_rejected(const struct module_version *v)
{
    return atomic_load_explicit(&v->has_refused, memory_order_relaxed) &&
           !atomic_load_explicit(&v->has_accepted, memory_order_relaxed);
}

struct module_version *version_serving_from(struct module_version *v)
{
    while (version_is_rejected(v))
        v = v->previous; /* the first version replaces none, so it is never rejected */
    return v;
}

const struct module *versions_latest(const struct module *m)
{
    return m->versions != NULL ? &versions_newest(m)->module : m;
}

bool versions_can_switch(const struct module *m)
{
    return m->given.snapshot != NULL && m->given.restore != NULL;
}

/* ---- Counts ---- */

bool versions_have_refusal(const struct module *m)
{
    spin_lock(&m->versions->lock);
    const struct module_version *newest = versions_newest(m);
    const bool has_refusal = newest->refusing > 0 || version_is_rejected(newest);
    spin_unlock(&m->versions->lock);
    return has_refusal;
}

/* Adds a process to the counts of its versions (change is 1), or subtracts it (UINT64_MAX). The lock is held. */
static void versions_add_use(struct module_versions *versions, struct version_use use, uint64_t change)
{
    if (use.runs != NULL) {
        versions->processes += change;
        use.runs->processes += change;
    }
    if (use.refused != NULL)
        use.refused->refusing += change;
}

struct module_version *versions_count(const struct module *m, struct version_use *use, struct version_use to)
{
    assert(to.refused == NULL || (to.runs != NULL && to.runs != to.refused));
    spin_lock(&m->versions->lock);
    versions_add_use(m->versions, *use, UINT64_MAX);
    versions_add_use(m->versions, to, 1);
    if (use->runs != NULL && to.runs != NULL && to.runs != use->runs)
        to.runs->switched++;
    struct module_version *newest = versions_newest(m);
    spin_unlock(&m->versions->lock);
    *use = to;
    return newest;
}

/* ---- Reports ---- */

void versions_note_refusal(struct runtime *rt, struct module_version *v, struct actor *a, mesh_term reason)
{
    struct version_refusal *r = must_calloc(1, sizeof *r);
    r->class = a->class;
    r->id_len = a->id_len < sizeof r->id ? a->id_len : sizeof r->id - 1;
    memcpy(r->id, actor_id(a), r->id_len);
    mesh_inspect_text(reason, r->reason.text, sizeof r->reason.text);
    log_limited(&rt->log, &rt->reloads->log_refusals, clock_now_ns(), MESH_LOG_WARN, "process stays on the old code",
                log_name("module", a->class->module_name), log_name("capability", a->class->capability_name),
                log_bytes("id", (mesh_bytes){actor_id(a), a->id_len}), log_bytes("reason", mesh_str(r->reason.text)));
    pthread_mutex_lock(&rt->lock);
    const bool is_first = v->refusal == NULL;
    if (is_first) {
        r->number = rt->reloads->refusals++;
        v->refusal = r;
    }
    pthread_mutex_unlock(&rt->lock);
    if (!is_first)
        free(r);
}

/* Adds the processes of one module. The caller holds runtime->lock. */
static void versions_report_module(const struct module *m, mesh_reload_report *report)
{
    const struct module_version *newest = versions_newest(m);
    spin_lock(&m->versions->lock);
    const uint64_t behind = m->versions->processes - newest->processes, refused = newest->refusing;
    report->switched += newest->reload == report->reloads ? newest->switched : 0;
    spin_unlock(&m->versions->lock);
    *(versions_can_switch(m) ? &report->waiting : &report->next_start) += behind - refused;
    report->refused += refused;
    report->rejected = report->rejected || version_is_rejected(newest);
}

void versions_report(struct runtime *rt, mesh_reload_report *report)
{
    const struct version_refusal *first = NULL;
    *report = (mesh_reload_report){.size = report->size};
    pthread_mutex_lock(&rt->lock);
    report->reloads = rt->reloads->count;
    for (const struct module *m = rt->modules; m != NULL; m = m->next) {
        if (m->versions == NULL)
            continue;
        const struct version_refusal *r = versions_newest(m)->refusal;
        versions_report_module(m, report);
        if (r != NULL && (first == NULL || r->number < first->number))
            first = r;
    }
    if (first != NULL) {
        (void)snprintf(report->module, sizeof report->module, "%s", first->class->module->ops.name);
        (void)snprintf(report->capability, sizeof report->capability, "%s", first->class->capability->name);
        memcpy(report->id, first->id, sizeof report->id);
        report->id_len = first->id_len;
        report->reason = first->reason;
    }
    pthread_mutex_unlock(&rt->lock);
}
