/* The functions of mesh/reload.h. They validate their arguments, compare the new types with those that have written
 * data, and forward to the runtime.
 *
 * The store's records name those types. For a part without a record, such as a state in memory or rows that release 0.3
 * has stored, the running code stands in. The store is searched for the data of a part only after that part has turned
 * out to differ. A difference that the running code has too refuses nothing, since keeping that code would not help. */
#include <mesh/reload.h>

#include <string.h>

#include "actor/durable/delivery/letters.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/schemas/unrecorded.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/reload/versions.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/reason.h"
#include "base/util/threads/wait.h"
#include "node/api/check.h"
#include "node/api/renames.h"
#include "node/core/capabilities.h"
#include "node/core/node.h"

#define API_RELOAD_POLL_NS UINT64_C(1000000)

/* ---- Comparing types ---- */

struct reload_check {
    mesh_node *node;
    const mesh_reload_options *options;
    const char *name;
    struct module_version *serving; /* NULL if the module is new */
    mesh_term running, next;        /* the schemas of the running and the new code */
    mesh_buf *known;                /* the texts of the differences that the running code has too, each with its NUL */
    bool may_refuse, misreads;
    int rc;
    mesh_reason *refusal; /* the reload's first refusal, or empty */
};

static void reload_check_note_known(void *context, const struct schema_difference *d)
{
    struct reload_check *c = context;
    char text[SCHEMA_TEXT_BYTES];
    schema_format(c->name, d, text, sizeof text);
    c->rc = c->rc ? c->rc : mesh_buf_append(c->known, text, strlen(text) + 1);
}

static void reload_check_report(void *context, const struct schema_difference *d)
{
    const struct reload_check *c = context;
    const mesh_reload_options *o = c->options;
    char text[SCHEMA_TEXT_BYTES];
    schema_format(c->name, d, text, sizeof text);
    const bool is_new = c->known->len == 0 || memmem(c->known->data, c->known->len, text, strlen(text) + 1) == NULL;
    const bool is_harmful = d->is_rename || d->verdict >= (o->strict ? SCHEMA_UNREADABLE : SCHEMA_MISREADS);
    const bool refuses = is_new && c->may_refuse && is_harmful;
    if (refuses && c->refusal->text[0] == '\0')
        reason_fail(c->refusal, "%.511s", text);
    if (is_new && !o->quiet && d->verdict != SCHEMA_ADVICE)
        schemas_log(&c->node->runtime, c->name, d);
    if (o->report != NULL)
        o->report(o->context, &(mesh_type_difference){sizeof(mesh_type_difference), schema_verdict_name(d->verdict),
                                                      c->name, d->path, d->effect, d->remedy, text, is_new, refuses});
}

static void reload_check_compare(struct reload_check *c, struct item_list *parts, bool may_refuse)
{
    mesh_term saved = {0};
    c->rc = c->rc ? c->rc : items_list(parts, &saved);
    c->may_refuse = may_refuse;
    if (c->rc == MESH_OK && c->serving != NULL)
        schema_compare(saved, c->running, reload_check_note_known, c);
    if (c->rc == MESH_OK)
        c->misreads |= schema_compare(saved, c->next, reload_check_report, c) == SCHEMA_MISREADS;
}

/* Without a store's records, compares with every version that has served, since any may have written a snapshot. */
static void reload_check_against_versions(struct reload_check *c)
{
    LOCAL_ITEMS(states);
    LOCAL_BUF(schema);
    for (struct module_version *v = c->serving; v != NULL && c->rc == MESH_OK; v = v->previous) {
        v = version_serving_from(v);
        c->rc = schema_of_module(&v->module.declared, &schema);
        const mesh_term state = schema_find(mesh_buf_term(&schema), SCHEMA_STATE, mesh_str(""));
        if (state.len > 0)
            ITEMS_ADD(&states, "~t", state);
    }
    reload_check_compare(c, &states, true);
}

/* Returns whether a part has data that matters to the new code. A one-way change concerns future data too. */
static enum unrecorded_data reload_check_find_data(const struct reload_check *c, mesh_term part,
                                                   const struct schema_id *id, bool is_recorded)
{
    struct store *store = c->node->durable.store;
    const enum schema_verdict verdict =
        schema_compare_parts(part, schema_find(c->next, id->kind, id->name), NULL, NULL);
    if (verdict != SCHEMA_SAFE && id->kind == SCHEMA_METHOD)
        return letters_may_call(store, c->name, id->name) ? UNRECORDED_SOME : UNRECORDED_NONE;
    const bool may_be_in_memory =
        id->kind == SCHEMA_STATE && c->serving != NULL && !c->serving->module.declared.durable;
    if (is_recorded || may_be_in_memory || verdict <= SCHEMA_ONE_WAY)
        return UNRECORDED_SOME;
    return unrecorded_find(store, &c->serving->module.declared, id);
}

static void reload_check_against_store(void *context)
{
    struct reload_check *c = context;
    struct schema_id id;
    mesh_term part;
    LOCAL_BUF(records);
    LOCAL_ITEMS(saved);
    LOCAL_ITEMS(doubtful);
    c->rc = schemas_read(&c->node->runtime, c->name, &records);
    for (struct item_cursor at = items_of(mesh_buf_term(&records)); c->rc == MESH_OK && items_next(&at, &part);)
        if (schema_identify(part, &id) && reload_check_find_data(c, part, &id, true) != UNRECORDED_NONE)
            ITEMS_ADD(&saved, "~t", part);
    for (struct item_cursor at = items_of(c->running); c->rc == MESH_OK && items_next(&at, &part);) {
        if (!schema_identify(part, &id) || schema_find(mesh_buf_term(&records), id.kind, id.name).len > 0)
            continue;
        const enum unrecorded_data data = reload_check_find_data(c, part, &id, false);
        if (data != UNRECORDED_NONE)
            ITEMS_ADD(data == UNRECORDED_SOME ? &saved : &doubtful, "~t", part);
    }
    reload_check_compare(c, &saved, true);
    reload_check_compare(c, &doubtful, false);
}

/* Checks one module. If none of its types has changed, the store is not read. */
static int reload_check_module(struct reload_check c, const mesh_module *definition)
{
    LOCAL_BUF(running);
    LOCAL_BUF(next);
    LOCAL_BUF(known);
    const struct module *m = runtime_module(&c.node->runtime, definition->name);
    c.name = definition->name;
    c.serving = m != NULL && m->versions != NULL ? version_serving_from(versions_newest(m)) : NULL;
    int rc = schema_of_module(definition, &next);
    rc = rc                  ? rc
         : c.serving != NULL ? schema_of_module(&c.serving->module.declared, &running)
                             : mesh_build(&running, "[]");
    if (rc != MESH_OK || (!c.options->dry_run && bytes_equal(mesh_buf_bytes(&running), mesh_buf_bytes(&next))))
        return rc;
    c.running = mesh_buf_term(&running);
    c.next = mesh_buf_term(&next);
    c.known = &known;
    if (c.node->durable.store != NULL)
        rc = task_blocking(&c.node->runtime, reload_check_against_store, &c);
    else
        reload_check_against_versions(&c);
    schema_advise(c.running, reload_check_note_known, &c);
    if (rc == MESH_OK && c.rc == MESH_OK && !c.misreads) /* after a misread, advice would pin the wrong tags */
        schema_advise(c.next, reload_check_report, &c);
    return rc ? rc : c.rc;
}

/* Reports and logs the differences of valid modules, and may wait for the store. Errors, which set *why: MESH_ENOMATCH
 * (a difference refuses the reload), and those of schemas_read and task_blocking. */
static int reload_check_types(mesh_node *node, const mesh_module *const *modules, size_t count,
                              const mesh_reload_options *options, mesh_reason *why)
{
    for (size_t i = 0; i < count; i++) {
        const int rc = reload_check_module((struct reload_check){node, options, .refusal = why}, modules[i]);
        if (rc != MESH_OK)
            return reason_set(why, rc, "module %s: cannot compare its types with those of the saved data: %s",
                              modules[i]->name, mesh_strerror(rc));
    }
    return why->text[0] == '\0' ? MESH_OK : MESH_ENOMATCH;
}

/* ---- Replacing modules ---- */

static bool api_reload_is_ending(struct runtime *rt)
{
    return atomic_load_explicit(&rt->stopping, memory_order_relaxed) || crash_has_happened(rt);
}

static int api_reload_check_module(const mesh_node *node, const mesh_module *module, size_t index, mesh_reason *why)
{
    mesh_reason fault;
    const int rc = check_module(node, module, &fault);
    if (rc == MESH_OK)
        return MESH_OK;
    if (module != NULL && module->size == sizeof *module && check_module_name(module->name) == MESH_OK)
        return reason_set(why, rc, "module %.255s: %.240s", module->name, fault.text);
    return reason_set(why, rc, "modules[%zu]: %.240s", index, fault.text);
}

int mesh_replace_modules(mesh_node *node, const mesh_module *const *modules, size_t count, mesh_reason *reason)
{
    return mesh_replace_modules_with(node, modules, count, NULL, reason);
}

int mesh_replace_modules_with(mesh_node *node, const mesh_module *const *modules, size_t count,
                              const mesh_reload_options *options, mesh_reason *reason)
{
    static const mesh_reload_options defaults = {.size = sizeof defaults};
    options = options != NULL ? options : &defaults;
    mesh_reason ignored, *why = reason != NULL ? reason : &ignored;
    why->text[0] = '\0';
    if (!is_live(node) || (modules == NULL && count > 0) || options->size != sizeof *options)
        return reason_set(why, check_error(node), "%s", mesh_strerror(check_error(node)));
    if (node->runtime.reloads == NULL)
        return reason_set(why, MESH_EINVAL, "the node is not reloadable");
    if (api_reload_is_ending(&node->runtime))
        return reason_set(why, MESH_ESTOPPING, "the node is stopping");
    int rc = MESH_OK;
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = api_reload_check_module(node, modules[i], i, why);
    rc = rc ? rc : reload_check_types(node, modules, count, options, why);
    if (rc != MESH_OK || options->dry_run)
        return rc;
    rc = modules_replace(&node->runtime, modules, count, why);
    if (rc != MESH_OK)
        return rc;
    for (size_t i = 0; i < count; i++)
        check_note_purposes(node, modules[i]);
    renames_note_modules(node);
    capabilities_announce_store(&node->capabilities);
    return MESH_OK;
}

struct api_reload_wait {
    struct runtime *runtime;
    uint64_t until_ns;
    mesh_reload_report *report;
};

static void api_reload_poll(void *arg)
{
    const struct api_reload_wait *wait = arg;
    while (wait->report->waiting > 0 && clock_now_ns() < wait->until_ns && !api_reload_is_ending(wait->runtime)) {
        wait_ns(API_RELOAD_POLL_NS);
        versions_report(wait->runtime, wait->report);
    }
}

int mesh_await_reload(mesh_node *node, uint32_t timeout_ms, mesh_reload_report *report)
{
    if (!is_live(node) || report == NULL || report->size != sizeof *report || node->runtime.reloads == NULL)
        return check_error(node);
    struct api_reload_wait wait = {&node->runtime, clock_now_ns() + (uint64_t)timeout_ms * 1000000, report};
    versions_report(wait.runtime, report);
    const int rc =
        report->waiting > 0 && timeout_ms > 0 ? task_blocking(wait.runtime, api_reload_poll, &wait) : MESH_OK;
    if (timeout_ms > 0 && crash_has_happened(wait.runtime))
        return MESH_ECRASHED;
    return rc == MESH_OK && report->waiting > 0 ? MESH_ETIMEOUT : rc;
}

bool mesh_is_reloading(const mesh_process *self)
{
    return self != NULL && self->is_reloading;
}
