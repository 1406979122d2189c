/* The mesh_admin functions tagged, which finds processes by a tag and also runs without a node, and activate, which
 * starts a saved process so that its `restore` can set one. They run on helper threads. */
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/route_pid.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/admin/jobs.h"
#include "node/admin/live_process.h"
#include "node/admin/view.h"
#include "node/storage/find.h"
#include "node/storage/find_query.h"

enum { TAGGED_RETRY_MS = 20, TAGGED_PASSIVATE_MS = 100 };

/* ---- tagged ---- */

/* owner: as from job_find_store. It may be of release 0.3 and compare bytes, so a query by value takes the route of
 * mesh_find where that can answer it. */
static enum spawn_outcome tagged_read(struct functions *f, mesh_term term, const struct find_query *query,
                                      const char *owner, mesh_buf *result)
{
    const bool is_here = owner[0] == '\0';
    if (is_here && f->store == NULL)
        return outcome_no_store(result);
    LOCAL_BUF(page);
    int rc = is_here           ? find_read_page(f->store, query, f->node, functions_name(f), &page)
             : query->by_value ? find_run(f->node, term, &page)
                               : MESH_ENOSTORE;
    if (!is_here && (rc == MESH_ENOSTORE || rc == MESH_ENOMODULE || rc == MESH_ENOTDURABLE || rc == MESH_EDENIED))
        return outcome_node(owner, result);
    rc = rc ? rc : mesh_build(result, "{:ok, ~t}", mesh_buf_term(&page));
    if (rc == MESH_ENOSTORE)
        return outcome_failed(rc, store_cannot_read_tables(f->store), result);
    if (rc == MESH_ELIMIT || rc == MESH_ETIMEOUT)
        return outcome_failed(rc, rc == MESH_ELIMIT ? KEY_TOO_MANY_FORMS : NULL, result);
    return rc == MESH_OK ? outcome_of(rc, result) : outcome_of_store(rc, result);
}

enum spawn_outcome admin_tagged(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct find_query *query = must_calloc(1, sizeof *query);
    char owner[MESH_NAME_SIZE];
    mesh_term term;
    int rc = mesh_match(args, "[~t]", &term);
    rc = rc ? rc : find_query_read(term, query);
    rc = rc ? rc : job_find_store(f, query->capability, owner);
    const enum spawn_outcome outcome =
        rc != MESH_OK ? outcome_failed(rc, NULL, result) : tagged_read(f, term, query, owner, result);
    free(query);
    return outcome;
}

/* ---- activate ---- */

/* Returns false if the process declines, for example because it has got a message or joined a group. */
static bool tagged_passivate(struct runtime *rt, uint64_t number)
{
    struct process_info info;
    for (uint64_t pause_ns = NS_PER_MS / 8; route_inspect(rt, number, &info, NULL); pause_ns *= 2) {
        if (pause_ns > TAGGED_PASSIVATE_MS * NS_PER_MS)
            return false;
        (void)signal_send(rt, number, &(struct signal){.kind = MESSAGE_PASSIVATE, .last_use = info.last_use});
        wait_ns(pause_ns);
    }
    return true;
}

/* Starts a process, and waits until its step is saved. Retries while the shard is moving or the activation is stale.
 * MESH_OK with another node in `owner` is a redirect. The caller releases *started. */
static int tagged_start(struct mesh_node *node, const struct process_argument *p, uint32_t timeout_ms,
                        char owner[MESH_NAME_SIZE], mesh_result *started)
{
    const uint64_t until_ns = clock_now_ns() + timeout_ms * NS_PER_MS;
    mesh_request request = {.module = p->module.text, .capability = p->capability.text, .id = p->id};
    for (uint64_t now_ns = clock_now_ns(); now_ns < until_ns; now_ns = clock_now_ns()) {
        int rc = view_home(node, p, owner);
        if (rc != MESH_OK || strcmp(owner, node->runtime.name) != 0)
            return rc;
        const struct class *class = view_class(node, request.capability, request.module);
        if (class == NULL || !class->durable)
            return class == NULL ? MESH_ENOMODULE : MESH_ENOTDURABLE;
        request.timeout_ms = (uint32_t)((until_ns - now_ns) / NS_PER_MS) + 1;
        rc = call_start(&node->runtime, &request, 1, 0, started);
        if (rc != MESH_EMOVED && rc != MESH_ENOTSAVED)
            return rc;
        result_release(started);
        wait_ns(TAGGED_RETRY_MS * NS_PER_MS);
    }
    return MESH_ETIMEOUT;
}

enum spawn_outcome admin_activate(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    struct process_argument p;
    char owner[MESH_NAME_SIZE];
    uint32_t timeout_ms;
    mesh_result started = {.held = NULL};
    if (!arguments_process_timeout(args, &p, &timeout_ms))
        return outcome_badarg(result);
    const mesh_store_key key = {p.capability.text, p.module.text, p.id};
    const bool was_running = live_number(rt, &key) != 0;
    const int rc = tagged_start(f->node, &p, timeout_ms, owner, &started);
    enum spawn_outcome outcome;
    if (rc != MESH_OK && rc != MESH_ENOPROCESS) { /* one that was forgotten meanwhile is no failure */
        outcome = outcome_with_reason(rc, NULL, started.value, result);
    } else if (strcmp(owner, rt->name) != 0) {
        outcome = outcome_node(owner, result);
    } else {
        const bool runs = rc == MESH_OK && (was_running || !tagged_passivate(rt, live_number(rt, &key)));
        outcome = OUTCOME_BUILD(result, "{:ok, %{node: ~s, runs: ~o}}", owner, runs);
    }
    result_release(&started);
    return outcome;
}
