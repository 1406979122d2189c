/* The functions of mesh/reload.h. They validate their arguments and forward to the runtime. */
#include <mesh/reload.h>

#include "actor/runtime/modules.h"
#include "actor/runtime/reload/versions.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "base/util/clock.h"
#include "base/util/reason.h"
#include "base/util/threads/wait.h"
#include "node/api/check.h"
#include "node/api/reload_check.h"
#include "node/core/capabilities.h"
#include "node/core/node.h"

#define API_RELOAD_POLL_NS UINT64_C(1000000)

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
    if (module != NULL && runtime_accepts_module_size(module->size) && check_module_name(module->name) == MESH_OK)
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
    if (rc == MESH_OK)
        capabilities_announce_store(&node->capabilities);
    return rc;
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
