/* The mesh_admin functions reload and reload_status. A reload takes no path and no code from its caller. */

#include <mesh/plugin.h>
#include <mesh/reload.h>

#include "actor/runtime/reload/reload.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/reason.h"
#include "base/util/threads/wait.h"
#include "node/admin/arguments.h"
#include "node/admin/jobs.h"

#define RELOADING_STUCK_NS UINT64_C(2000000000) /* how long a switch may outlast the wait for it */
#define RELOADING_POLL_NS UINT64_C(1000000)

static int reloading_build_refusal(const mesh_reload_report *report, mesh_buf *out)
{
    const mesh_bytes id = {report->id, report->id_len};
    if (report->module[0] == '\0')
        return mesh_put_nil(out);
    return mesh_build(out, "%{capability: ~s, module: ~s, id: ~b, reason: ~s}", report->capability, report->module, id,
                      report->reason.text);
}

/* Builds the reply of a reload. A node that is ending returns an error instead, because its processes leave, and the
 * counts would then look like a success. */
static enum spawn_outcome reloading_reply(struct mesh_node *node, size_t changed, const mesh_reload_report *report,
                                          mesh_term differences, mesh_buf *result)
{
    mesh_term list;
    if (crash_has_happened(&node->runtime))
        return outcome_failed(MESH_ECRASHED, "the node has crashed and is exiting; its log has the stack", result);
    if (atomic_load_explicit(&node->runtime.stopping, memory_order_relaxed))
        return outcome_failed(MESH_ESTOPPING, "the node is stopping", result);
    LOCAL_ITEMS(files);
    LOCAL_BUF(refusal);
    mesh_plugin_info info = {.size = sizeof info};
    for (size_t i = 0; i < FUNCTIONS_MODULES_MAX && node->files.read(node, i, &info) == MESH_OK; i++)
        ITEMS_ADD(&files, "%{file: ~s, build: ~s, shared_symbol: ~s}", info.path, info.build, info.shared_symbol);
    int rc = items_list(&files, &list);
    rc = rc ? rc : reloading_build_refusal(report, &refusal);
    rc = rc ? rc
            : mesh_build(result,
                         "{:ok, %{reloadable: ~o, changed: ~u, reloads: ~u, switched: ~u, waiting: ~u, refused: ~u, "
                         "next_start: ~u, rejected: ~o, refusal: ~t, files: ~t, differences: ~t}}",
                         node->runtime.options.reloadable, (uint64_t)changed, report->reloads, report->switched,
                         report->waiting, report->refused, report->next_start, report->rejected,
                         mesh_buf_term(&refusal), list, differences);
    return outcome_of(rc, result);
}

enum spawn_outcome admin_reload_status(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_reload_report report = {.size = sizeof report};
    (void)args;
    (void)f->node->files.await_reload(f->node, MESH_NO_WAIT, &report); /* stays empty if the node is not reloadable */
    return reloading_reply(f->node, 0, &report, mesh_constant("[]"), result);
}

/* Waits for the processes that are now switching to new code. Returns true if one of them does not finish, and *why
 * then names it. */
static bool reloading_is_stuck(struct runtime *rt, mesh_reason *why)
{
    const uint64_t began_ns = clock_now_ns();
    mesh_reason process;
    while (!crash_has_happened(rt) && reload_find_switch(rt, began_ns, &process)) {
        if (clock_now_ns() - began_ns >= RELOADING_STUCK_NS) {
            reason_fail(why, "snapshot, restore or terminate has not returned for %.310s", process.text);
            return true;
        }
        wait_ns(RELOADING_POLL_NS);
    }
    return false;
}

static void reloading_add_difference(void *context, const mesh_type_difference *d)
{
    struct item_list *differences = context;
    ITEMS_ADD(differences,
              "%{verdict: ~s, module: ~s, path: ~s, effect: ~s, remedy: ~s, text: ~s, new: ~o, refuses: ~o}",
              d->verdict, d->module, d->path, d->effect, d->remedy, d->text, d->is_new, d->refuses);
}

enum spawn_outcome admin_reload(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_reload_report report = {.size = sizeof report};
    uint32_t canary_ms, wait_ms;
    mesh_reason why;
    size_t changed;
    mesh_term list;
    LOCAL_ITEMS(differences);
    mesh_reload_options o = {.size = sizeof o, .report = reloading_add_difference, .context = &differences};
    const bool matches = mesh_match(args, "[~u, ~u]", &canary_ms, &wait_ms) == MESH_OK ||
                         mesh_match(args, "[~u, ~u, %{strict: ~o, dry_run: ~o, quiet: ~o}]", &canary_ms, &wait_ms,
                                    &o.strict, &o.dry_run, &o.quiet) == MESH_OK;
    if (!matches || !arguments_is_timeout(canary_ms) || !arguments_is_timeout(wait_ms))
        return outcome_badarg(result);
    (void)f->node->files.await_reload(f->node, MESH_NO_WAIT, &report);
    const uint64_t reloads_before = report.reloads;
    int rc = f->node->files.reload(f->node, canary_ms, &o, &changed, &why);
    if (items_list(&differences, &list) != MESH_OK)
        return outcome_of(MESH_ENOMEM, result);
    if (rc != MESH_OK)
        return outcome_with_reason(rc, why.text, differences.count > 0 ? list : (mesh_term){0}, result);
    rc = f->node->files.await_reload(f->node, wait_ms, &report);
    if (rc == MESH_ETIMEOUT && reloading_is_stuck(&f->node->runtime, &why))
        return outcome_failed(rc, why.text, result);
    if (rc == MESH_ETIMEOUT)
        rc = f->node->files.await_reload(f->node, MESH_NO_WAIT, &report);
    if (rc != MESH_OK && rc != MESH_ETIMEOUT && rc != MESH_ECRASHED)
        return outcome_failed(rc, NULL, result);
    if (report.reloads == reloads_before)
        report.switched = 0; /* the count belongs to an earlier reload */
    return reloading_reply(f->node, changed, &report, list, result);
}
