/* The state of a process: written by its module as a snapshot, kept for its next life, and read by that. Runs on the
 * coroutine of the process. */
#include "state/process_state.h"

#include "durable/durable.h"
#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/process.h"
#include "runtime/process_life.h"
#include "runtime/runtime.h"
#include "runtime/stats.h"
#include "runtime/worker.h"
#include "state/kept.h"
#include "state/process_meet.h"
#include "state/snapshots.h"

mesh_store_key process_key_of(struct actor *a)
{
    return (mesh_store_key){
        .capability = a->class->capability->name, .module = a->class->module->ops.name, .id = {actor_id(a), a->id_len}};
}

/* A callback that may not suspend. */
int process_take_snapshot(struct worker *w, struct coroutine *c, struct actor *a, mesh_buf *out)
{
    c->callback = true;
    user_begin(w);
    int rc = a->class->module->ops.snapshot(&c->self, actor_state(a), out);
    (void)user_end(c);
    c->callback = false;
    return rc;
}

int process_restore(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a)
{
    const mesh_module *ops = &a->class->module->ops;
    if (ops->restore == NULL || a->class->capability->supervised ||
        (rt->store.context == &rt->snapshots && snapshots_empty(&rt->snapshots)))
        return MESH_ENOPROCESS;
    mesh_buf saved;
    mesh_buf_init(&saved);
    user_begin(w);
    uint32_t changed;
    int rc = kept_load(rt, a, &saved, &changed);
    const bool found = rc == MESH_OK;
    if (found)
        rc = ops->restore(&c->self, actor_state(a), mesh_buf_term(&saved));
    if (rc != MESH_OK && (found || rc != MESH_ENOPROCESS))
        rc = MESH_EINIT; /* also for MESH_ENOPROCESS of restore: that would begin anew, and lose the snapshot */
    if (rc == MESH_OK)
        kept_restored(rt, a);
    w = process_after_user(c);
    mesh_buf_fini(&saved);
    if (rc == MESH_OK) {
        atomic_store_explicit(&a->last_use, changed, memory_order_relaxed);
        stats_count(worker_stats(w, a->class->index), COUNT_RESTORES);
    }
    return rc;
}

int process_restore_durable(struct coroutine *c, struct actor *a)
{
    mesh_buf saved;
    mesh_buf_init(&saved);
    int rc = durable_load(c, &saved);
    if (rc == MESH_OK) {
        user_begin(c->worker);
        rc = a->class->module->ops.restore(&c->self, actor_state(a), mesh_buf_term(&saved));
        struct worker *w = process_after_user(c);
        if (rc == MESH_OK)
            stats_count(worker_stats(w, a->class->index), COUNT_RESTORES);
        else
            rc = MESH_EINIT;
    }
    mesh_buf_fini(&saved);
    return rc;
}

static bool process_has_snapshots(const struct actor *a)
{
    return a->class->module->ops.snapshot != NULL && !a->class->capability->supervised && !a->class->durable;
}

static void process_report_failure(struct runtime *rt, struct coroutine *c, struct actor *a, const char *text, int rc)
{
    uint8_t space[MESSAGE_INLINE];
    stats_count(worker_stats(c->worker, a->class->index), COUNT_SAVE_FAILURES);
    process_log(rt, MESH_LOG_ERROR, text, a, process_atom_term(mesh_error_name(rc), space));
}

/* Sets *left to a view of out. */
static int process_take_state(struct runtime *rt, struct coroutine *c, struct actor *a, mesh_buf *out,
                              struct remains *left)
{
    int rc = process_take_snapshot(c->worker, c, a, out);
    if (rc == MESH_OK)
        rc = mesh_term_check(out->data, out->len, NULL, NULL);
    if (rc == MESH_OK)
        *left =
            (struct remains){.changed = process_changed(rt, a, mesh_buf_bytes(out)), .snapshot = mesh_buf_term(out)};
    return rc;
}

__attribute__((noinline)) void process_save(struct runtime *rt, struct coroutine *c, struct actor *a)
{
    if (!process_has_snapshots(a))
        return;
    struct remains left;
    mesh_buf out;
    mesh_buf_init(&out);
    int rc = process_take_state(rt, c, a, &out, &left);
    if (rc == MESH_OK) {
        user_begin(c->worker);
        rc = kept_save(rt, a, &left);
        process_after_user(c);
    }
    if (rc == MESH_OK)
        atomic_fetch_or_explicit(&a->flags, ACTOR_SAVED, memory_order_relaxed);
    else
        process_report_failure(rt, c, a, "the snapshot of a process was not saved", rc);
    mesh_buf_fini(&out);
}

struct remains process_take_leaving(struct runtime *rt, struct coroutine *c, struct actor *a, uint64_t held,
                                    mesh_buf *out)
{
    struct remains left = {.changed = 0};
    if (!process_has_snapshots(a))
        return left;
    const int rc = process_take_state(rt, c, a, out, &left);
    if (rc != MESH_OK) {
        process_report_failure(rt, c, a, "the snapshot of a process was not saved", rc);
        return left;
    }
    left.epoch = held;
    user_begin(c->worker);
    kept_leave(rt, a, &left);
    process_after_user(c);
    return left;
}

__attribute__((noinline)) void process_forget(struct runtime *rt, struct coroutine *c, struct actor *a)
{
    if (!process_has_snapshots(a) || (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_SAVED) != 0)
        return;
    user_begin(c->worker);
    const int rc = kept_forget(rt, a);
    process_after_user(c);
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        process_report_failure(rt, c, a, "the snapshot of a process was not deleted", rc);
}
