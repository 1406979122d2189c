/* The report of a hazard: see hazards.h. */
#include "actor/runtime/hazards/hazards.h"

#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/runtime.h"
#include "base/util/threads/simulation.h"

static const struct hazard_row {
    const char *name, *message, *in_c, *in_cpp;
} hazard_rows[] = {
#define HAZARD(constant, name, message, in_c, in_cpp) {name, message, in_c, in_cpp},
#include "actor/runtime/hazards/hazards.def"
};

const char *hazard_remedy(enum hazard hazard, const mesh_module *module)
{
    const struct hazard_row *row = &hazard_rows[hazard];
    return hazard_is_of_class(module) && row->in_cpp != NULL ? row->in_cpp : row->in_c;
}

bool hazard_next_name(const char **list, mesh_bytes *name)
{
    if (*list == NULL)
        return false;
    const char *begin = *list + strspn(*list, ", ");
    *name = (mesh_bytes){begin, strcspn(begin, ", ")};
    *list = begin + name->len;
    return name->len > 0;
}

bool hazard_is_listed(const char *list, const char *name)
{
    for (mesh_bytes listed; hazard_next_name(&list, &listed);)
        if (bytes_equal_text(listed, name))
            return true;
    return false;
}

bool hazard_has_name(mesh_bytes name)
{
    for (size_t i = 0; i < sizeof hazard_rows / sizeof *hazard_rows; i++)
        if (bytes_equal_text(name, hazard_rows[i].name))
            return true;
    return false;
}

bool hazard_is_on_purpose(const mesh_module *module, enum hazard hazard)
{
    return hazard_is_listed(module->on_purpose, hazard_rows[hazard].name);
}

bool hazard_is_intended(const struct module *newest, mesh_bytes module, const char *name)
{
    bool is_listed = false;
    for (const struct module *m = newest; m != NULL; m = m->next) {
        const bool lists = hazard_is_listed(module_serving(m)->declared.on_purpose, name);
        if (bytes_equal(mesh_str(m->ops.name), module))
            return lists;
        is_listed = is_listed || lists;
    }
    return is_listed;
}

/* Records a hazard at a site, and returns how many are recorded. Returns 0 if it is known, or the table is full. */
static uint32_t hazard_add(struct hazards *hazards, enum hazard hazard, const struct hazard_site *site)
{
    const mesh_bytes module = mesh_str(site->module->name), place = site->place.bytes;
    const struct siphash_key kind = {hazard, (uint8_t)site->place.key[0]};
    const struct siphash_key scope = {siphash13(kind, module.data, module.len), 0};
    const uint64_t hash = siphash13(scope, place.data, place.len) | 1;
    for (uint32_t at = 0; at < HAZARDS_MAX; at++) {
        uint64_t known = atomic_load_explicit(&hazards->reported[at], memory_order_relaxed);
        if (known == 0 && atomic_compare_exchange_strong_explicit(&hazards->reported[at], &known, hash,
                                                                  memory_order_relaxed, memory_order_relaxed))
            return at + 1;
        if (known == hash)
            break;
    }
    return 0;
}

OFF_PATH void hazard_report_at(struct runtime *rt, enum hazard hazard, const struct hazard_site *site)
{
    const struct simulation *test = rt->simulation;
    if (hazard_is_listed(site->module->on_purpose, hazard_rows[hazard].name) ||
        (test != NULL && test->is_ending && !test->is_strict))
        return;
    const uint32_t count = log_enabled(&rt->log, MESH_LOG_WARN) ? hazard_add(&rt->hazards, hazard, site) : 0;
    if (count == 0)
        return;
    const char *hint = count < HAZARDS_MAX ? hazard_remedy(hazard, site->module)
                                           : "further hazards are not reported until the node restarts";
    /* The id comes last, because a long log line is truncated. */
    mesh_log_field fields[] = {site->place,
                               log_name("module", mesh_str(site->module->name)),
                               log_bytes("detail", site->detail),
                               log_bytes("hint", mesh_str(hint)),
                               log_name("hazard", mesh_str(hazard_rows[hazard].name)),
                               log_bytes("id", site->id)};
    log_emit_filled(&rt->log, MESH_LOG_WARN, hazard_rows[hazard].message, fields, sizeof fields / sizeof *fields);
}

void hazard_report_named(struct runtime *rt, enum hazard hazard, const char *module, mesh_log_field place,
                         mesh_bytes id)
{
    if (!hazard_is_intended(modules_newest(rt), mesh_str(""), hazard_rows[hazard].name))
        hazard_report_at(rt, hazard, &(struct hazard_site){&(mesh_module){.name = module}, place, .id = id});
}

OFF_PATH void hazard_report_in(const struct coroutine *c, enum hazard hazard, mesh_log_field place, const char *detail)
{
    struct actor *a = c->self.actor;
    const struct hazard_site site = {&actor_module(a)->declared, place, mesh_str(detail), {actor_id(a), a->id_len}};
    hazard_report_at(c->self.runtime, hazard, &site);
}

OFF_PATH void hazard_report(const struct coroutine *c, enum hazard hazard, const char *detail)
{
    hazard_report_in(c, hazard, log_name("method", diagnosis_method(c)), detail);
}
