/* The mesh_admin functions backup, accept, show, forget, ids and tagged, which access saved state and may block on the
 * store. All but backup also run without a node, and need no module. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/fetch_record.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schema_rows.h"
#include "actor/durable/stored_edits.h"
#include "actor/runtime/call/call.h"
#include "actor/state/state.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "node/admin/arguments.h"
#include "node/admin/jobs.h"
#include "node/admin/live_process.h"
#include "node/admin/saved.h"
#include "node/admin/view.h"
#include "node/storage/find.h"
#include "node/storage/find_query.h"
#include "store/store.h"

/* ---- The whole store ---- */

enum spawn_outcome admin_backup(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct path_argument to;
    mesh_reason why = {""};
    if (!arguments_path(args, &to))
        return outcome_badarg(result);
    if (f->store == NULL)
        return outcome_no_store(result);
    const int rc = store_copy(f->store, to.text, &why);
    return rc == MESH_OK ? OUTCOME_BUILD(result, ":ok") : outcome_failed(rc, why.text, result);
}

enum spawn_outcome admin_accept(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct name_argument module;
    struct schema_id id;
    mesh_bytes file, part, next;
    mesh_term records, item;
    if (mesh_match(args, "[~b, ~t]", &file, &records) != MESH_OK || items_of(records).rc != MESH_OK)
        return outcome_badarg(result);
    if (f->store == NULL)
        return outcome_no_store(result);
    if (file.len > 0 && !bytes_equal(file, mesh_str(realpath(store_name(f->store), (char[PATH_MAX]){""}))))
        return outcome_failed(MESH_EINVAL, "this node has another store: name the right one with --node", result);
    for (struct item_cursor at = items_of(records); items_next(&at, &item);) {
        if (mesh_match(item, "{~t, ~b, ~b}", &item, &part, &next) != MESH_OK || !arguments_read_name(item, &module) ||
            !schema_identify((mesh_term){.data = part.data, .len = part.len}, &id))
            return outcome_badarg(result);
        const int rc = schema_rows_accept(f->store, module.text, &id, (mesh_term){.data = next.data, .len = next.len});
        if (rc != MESH_OK && rc != MESH_ENOROW)
            return outcome_of_store(rc, result);
    }
    return outcome_node(functions_name(f), result);
}

/* ---- Showing a process ---- */

struct persistence_state {
    mesh_buf term; /* empty if there is no saved state */
    uint64_t saved_ms;
    struct item_list reminders, crons, fetches; /* crons and fetches count only if the process has an anchor row */
    bool has_anchor, has_generation;
    struct saved_tables saved;
    int rc;
};

/* The row's value is encoded by actor/durable/delivery/reminders.c. */
static int persistence_add_reminder(struct persistence_state *s, const struct store_row *row)
{
    const mesh_term value = {.data = row->value.data, .len = row->value.len};
    uint64_t every_ms;
    mesh_term schedule, message;
    const int rc = mesh_match(value, "{~t, ~t}", &schedule, &message);
    if (rc == MESH_OK && mesh_match(schedule, "~u", &every_ms) != MESH_OK)
        ITEMS_ADD(&s->crons, "%{name: ~b, at_ms: ~u, every_ms: 0, schedule: ~t, message: ~t}", row->name, row->due_ms,
                  schedule, message);
    else if (rc == MESH_OK)
        ITEMS_ADD(&s->reminders, "%{name: ~b, at_ms: ~u, every_ms: ~u, message: ~t}", row->name, row->due_ms, every_ms,
                  message);
    return rc ? rc : s->reminders.rc;
}

static void persistence_on_row(void *context, const struct store_row *row)
{
    struct persistence_state *s = context;
    if (s->rc != MESH_OK)
        return;
    if (rows_is_reminder(row))
        s->rc = persistence_add_reminder(s, row);
    struct fetch_record f;
    if (row->part == STORE_FETCH && fetch_record_decode(row->value, &f) == MESH_OK)
        ITEMS_ADD(&s->fetches, "%{name: ~b, method: ~b, server: ~b, attempts: ~u, status: ~a, reason: ~b}", row->name,
                  f.method, fetch_record_server(&f, &(struct web_url){0}), f.attempts, fetch_record_status(&f),
                  f.reason);
    s->has_anchor = s->has_anchor || rows_is_anchor(row);
    s->has_generation = s->has_generation || row->part == STORE_GENERATION;
    if (row->part != STORE_STATE)
        return;
    const uint64_t note = row->due_ms & ~STORE_TIES_NOTE;
    s->saved_ms = note != STORE_CHECKPOINT_NOTE ? note : 0;
    s->rc = mesh_buf_append(&s->term, row->value.data, row->value.len);
}

/* Loads a process's saved state from the node's store, or from the snapshots in its memory. With `confirms`, a state in
 * a database is returned only if a failover cannot undo it. */
static int persistence_load(struct functions *f, const struct process_argument *p, bool confirms,
                            struct persistence_state *s)
{
    const mesh_store_key key = {p->capability.text, p->module.text, p->id};
    if (f->store == NULL || (f->node != NULL && unsaved_has(&f->node->runtime, &key))) {
        const int rc = state_read(&f->node->runtime, &key, &s->term);
        return rc == MESH_ENOPROCESS ? MESH_OK : rc;
    }
    const struct store_id of = {mesh_str(p->capability.text), mesh_str(p->module.text), p->id};
    const uint64_t session = store_session(f->store);
    struct store_version version;
    int rc = store_load(f->store, &of, &version, persistence_on_row, s);
    rc = rc == MESH_OK ? s->rc : rc;
    if (rc == MESH_OK && s->has_generation)
        rc = saved_tables_list(f->store, &of, &s->saved);
    if (rc != MESH_OK || !confirms || !store_is_database(f->store))
        return rc;
    if (s->has_generation)
        return saved_tables_confirm(f->store, &of, version, session);
    return store_adapter_confirm(f->store, &of, version, session) == MESH_OK ? MESH_OK : MESH_ETIMEOUT;
}

#define PERSISTENCE_SHOW                                                                                               \
    "node: ~s, alive: ~o, busy: ~o, since_ms: ~u, saved_ms: ~u, states: ~t, reminders: ~t, fetches: ~t"

static int persistence_build_show(const char *node, const struct live_process *live, struct persistence_state *s,
                                  mesh_buf *out)
{
    const mesh_term state = mesh_buf_term(live->state.len > 0 ? &live->state : &s->term);
    mesh_term crons, cron, reminders, tables, tags, fetches = mesh_constant("[]");
    LOCAL_BUF(states);
    int rc = state.len > 0 ? mesh_build(&states, "[~t]", state) : mesh_put_empty(&states);
    if (rc == MESH_OK && s->has_anchor && (rc = items_list(&s->crons, &crons)) == MESH_OK)
        for (struct item_cursor at = items_of(crons); items_next(&at, &cron);)
            ITEMS_ADD(&s->reminders, "~t", cron);
    rc = rc ? rc : items_list(&s->reminders, &reminders);
    rc = rc || !s->has_anchor ? rc : items_list(&s->fetches, &fetches);
    rc = rc ? rc : items_list(&s->saved.tables, &tables);
    rc = rc ? rc : items_list(&s->saved.tags, &tags);
    if (rc == MESH_OK && s->saved.table_count + s->saved.tag_count == 0)
        rc = mesh_build(out, "{:ok, %{" PERSISTENCE_SHOW "}}", node, live->alive, live->busy, live->since_ms,
                        s->saved_ms, mesh_buf_term(&states), reminders, fetches);
    else if (rc == MESH_OK)
        rc = mesh_build(out, "{:ok, %{" PERSISTENCE_SHOW ", tables: ~t, table_count: ~u, tags: ~t, tag_count: ~u}}",
                        node, live->alive, live->busy, live->since_ms, s->saved_ms, mesh_buf_term(&states), reminders,
                        fetches, tables, s->saved.table_count, tags, s->saved.tag_count);
    return rc;
}

/* Replaces a result that the link to the caller would refuse with an explanation. */
static enum spawn_outcome persistence_limit_show(const struct functions *f, mesh_buf *result)
{
    char text[160];
    if (f->node == NULL)
        return SPAWN_RETURN;
    const mesh_limits limits = {.bytes = f->node->runtime.options.max_message, .elements = MESH_TERM_MAX_ELEMENTS - 64};
    if (mesh_term_check(result->data, result->len, &limits, NULL) != MESH_ETOOBIG)
        return SPAWN_RETURN;
    snprintf(
        text, sizeof text,
        "the state has about %zu bytes, and does not fit into a message; read it from the store with mesh show --store",
        result->len);
    return outcome_failed(MESH_ETOOBIG, text, result);
}

/* Builds the reply of `show`. if_absent is the error for a process without a saved state, or MESH_OK. */
static enum spawn_outcome persistence_show(struct functions *f, const struct process_argument *p, int if_absent,
                                           mesh_buf *result)
{
    struct persistence_state s = {.rc = MESH_OK};
    struct live_process live = {.alive = false};
    mesh_buf_init(&live.state);
    mesh_buf_init(&s.term);
    items_init(&s.reminders);
    items_init(&s.crons);
    items_init(&s.fetches);
    saved_tables_init(&s.saved);
    if (f->node != NULL)
        live_inspect(&f->node->runtime, p, &live);
    const bool is_in_memory = live.state.len > 0 && live.since_ms == 0; /* the process is not durable */
    int rc =
        live.state.len > 0 && f->store == NULL ? MESH_OK : persistence_load(f, p, f->node != NULL && !is_in_memory, &s);
    rc = rc == MESH_OK && s.term.len == 0 ? if_absent : rc;
    rc = rc == MESH_OK ? persistence_build_show(functions_name(f), &live, &s, result) : rc;
    const char *why = rc == MESH_ETIMEOUT  ? SAVED_TABLES_UNCONFIRMED
                      : rc == MESH_ESYSTEM ? "the store cannot be read"
                                           : NULL;
    const enum spawn_outcome outcome =
        rc == MESH_OK ? persistence_limit_show(f, result) : outcome_failed(rc, why, result);
    mesh_buf_fini(&live.state);
    saved_tables_fini(&s.saved);
    items_fini(&s.fetches);
    items_fini(&s.crons);
    items_fini(&s.reminders);
    mesh_buf_fini(&s.term);
    return outcome;
}

/* Runs on the node that serves the process; other nodes redirect to it. */
enum spawn_outcome admin_show(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct process_argument p;
    char owner[MESH_NAME_SIZE];
    if (!arguments_process(args, &p))
        return outcome_badarg(result);
    const int rc = f->node != NULL ? view_home(f->node, &p, owner) : MESH_OK;
    if (rc != MESH_OK && (rc != MESH_ENOCAPABILITY || f->store == NULL))
        return outcome_failed(rc, NULL, result);
    if (rc == MESH_OK && f->node != NULL && strcmp(owner, f->node->runtime.name) != 0)
        return outcome_node(owner, result);
    return persistence_show(f, &p, rc, result);
}

/* ---- Forgetting a process ---- */

#define PERSISTENCE_RETRY_NS UINT64_C(20000000)

/* Whether a process is alive or has a saved state. A state that cannot be read counts too. */
static bool persistence_exists(struct runtime *rt, const struct process_argument *p)
{
    const mesh_store_key key = {p->capability.text, p->module.text, p->id};
    LOCAL_BUF(state);
    return live_number(rt, &key) != 0 || state_read(rt, &key, &state) != MESH_ENOPROCESS;
}

/* Retries while the shard is moving, because its previous holder may still modify the process. */
static int persistence_forget(struct functions *f, const struct process_argument *p, uint32_t timeout_ms,
                              char owner[MESH_NAME_SIZE], bool *existed)
{
    struct runtime *rt = &f->node->runtime;
    const uint64_t until = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    for (;;) {
        int rc = view_home(f->node, p, owner);
        if (rc != MESH_OK || strcmp(owner, rt->name) != 0)
            return rc;
        *existed = *existed || persistence_exists(rt, p);
        const uint64_t now = clock_now_ns();
        const mesh_request request = {.module = p->module.text,
                                      .capability = p->capability.text,
                                      .id = p->id,
                                      .timeout_ms = until > now ? (uint32_t)((until - now) / 1000000) + 1 : 1};
        rc = call_forget(rt, &request);
        if (rc == MESH_OK)
            live_log_end(rt, p, "forget");
        if ((rc != MESH_EMOVED && rc != MESH_ENOTSAVED) || now + 2 * PERSISTENCE_RETRY_NS > until)
            return rc;
        wait_ns(PERSISTENCE_RETRY_NS);
    }
}

/* Waits until a snapshot of the process that is on its way into the store is saved, since it would otherwise undo a
 * deletion there. Returns false if it is still unsaved at until_ns. */
static bool persistence_settle(struct runtime *rt, const struct process_argument *p, uint64_t until_ns)
{
    const mesh_store_key key = {p->capability.text, p->module.text, p->id};
    while (arrivals_has(rt, &key) || unsaved_settle(rt, &key) != MESH_OK) {
        if (clock_now_ns() + 2 * PERSISTENCE_RETRY_NS > until_ns)
            return false;
        wait_ns(PERSISTENCE_RETRY_NS);
    }
    return true;
}

/* Forgets a process that this node cannot run. if_absent: the error if the store has no state of it, or MESH_OK. */
static enum spawn_outcome persistence_forget_stored(struct functions *f, const struct process_argument *p,
                                                    uint32_t timeout_ms, int if_absent, mesh_buf *result)
{
    struct stored_edit edit = {.of = {mesh_str(p->capability.text), mesh_str(p->module.text), p->id}};
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    const bool settled = f->node == NULL || persistence_settle(&f->node->runtime, p, until_ns);
    const int rc = settled ? stored_edits_run(f->store, &edit, 1, until_ns) : MESH_ETIMEOUT;
    if (rc != MESH_OK)
        return outcome_of_store(rc, result);
    if (!edit.had_state && if_absent != MESH_OK)
        return outcome_failed(if_absent, NULL, result);
    if (f->node != NULL)
        live_log_end(&f->node->runtime, p, "forget");
    return OUTCOME_BUILD(result, "{:ok, %{node: ~s, existed: ~o}}", functions_name(f), edit.had_state);
}

enum spawn_outcome admin_forget(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct process_argument p;
    char owner[MESH_NAME_SIZE];
    uint32_t timeout_ms;
    bool existed = false;
    if (!arguments_process_timeout(args, &p, &timeout_ms))
        return outcome_badarg(result);
    const int rc = f->node != NULL ? persistence_forget(f, &p, timeout_ms, owner, &existed) : MESH_OK;
    if (f->node == NULL || ((rc == MESH_ENOMODULE || rc == MESH_ENOCAPABILITY) && f->store != NULL))
        return persistence_forget_stored(f, &p, timeout_ms, rc, result);
    if (rc == MESH_OK && unsaved_has(&f->node->runtime, &(mesh_store_key){p.capability.text, p.module.text, p.id}))
        return outcome_of_store(MESH_ETIMEOUT, result); /* the deletion is unsaved, and waits for a retry */
    if (rc == MESH_ECRASHED)
        return outcome_of_store(rc, result);
    if (rc == MESH_EINVAL)
        return outcome_failed(rc, "processes of this module save no state, or the store cannot delete it", result);
    if (rc == MESH_OK && strcmp(owner, functions_name(f)) == 0)
        return OUTCOME_BUILD(result, "{:ok, %{node: ~s, existed: ~o}}", (const char *)owner, existed);
    return rc == MESH_OK ? outcome_node(owner, result) : outcome_failed(rc, NULL, result);
}

/* ---- Listing processes by id or tag ---- */

static void persistence_on_id(void *context, const struct store_id *of)
{
    struct item_list *ids = context;
    ITEMS_ADD(ids, "{~b, ~b}", of->module, of->id);
}

static void persistence_on_any_id(void *context, const struct store_id *of)
{
    (void)of;
    *(bool *)context = true;
}

/* Whether the store has a state of a capability. After a read error it is assumed to, so that the listing reports it.
 */
static bool persistence_has_capability(struct store *store, const char *capability)
{
    const struct store_id like = {.capability = mesh_str(capability)};
    bool found = false;
    return store != NULL && (store_list_ids(store, &like, NULL, 1, persistence_on_any_id, &found) != MESH_OK || found);
}

/* Sets `owner` to the node whose store has a capability's processes, or to "" for f->store. Blocks. Errors:
 * MESH_ENOCAPABILITY. */
static int persistence_find_store(struct functions *f, const char *capability, char owner[MESH_NAME_SIZE])
{
    const int rc = f->node != NULL ? view_owner(f->node, capability, (mesh_bytes){NULL, 0}, owner) : MESH_OK;
    const bool is_here = f->node == NULL || (rc == MESH_OK && strcmp(owner, f->node->runtime.name) == 0) ||
                         (rc == MESH_ENOCAPABILITY && persistence_has_capability(f->store, capability));
    if (is_here)
        owner[0] = '\0';
    return is_here ? MESH_OK : rc;
}

enum spawn_outcome admin_ids(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct ids_argument a;
    char owner[MESH_NAME_SIZE];
    if (!arguments_ids(args, &a))
        return outcome_badarg(result);
    int rc = persistence_find_store(f, a.capability.text, owner);
    if (rc != MESH_OK)
        return outcome_failed(rc, NULL, result);
    if (owner[0] != '\0')
        return outcome_node(owner, result);
    if (f->store == NULL)
        return outcome_no_store(result);
    const struct store_id like = {.capability = mesh_str(a.capability.text), .id = a.prefix};
    const struct store_id after = {like.capability, mesh_str(a.module.text), a.id};
    mesh_term list;
    LOCAL_ITEMS(ids);
    rc = store_list_ids(f->store, &like, after.module.len > 0 ? &after : NULL, FUNCTIONS_IDS_MAX, persistence_on_id,
                        &ids);
    rc = rc ? rc : items_list(&ids, &list);
    return rc == MESH_OK ? OUTCOME_BUILD(result, "{:ok, %{node: ~s, ids: ~t}}", functions_name(f), list)
                         : outcome_failed(rc, NULL, result);
}

/* Replies with a page of tagged processes, or with a redirect. `owner` is as from persistence_find_store. */
static enum spawn_outcome persistence_read_tagged(struct functions *f, const struct find_query *query,
                                                  const char *owner, mesh_buf *result)
{
    if (owner[0] != '\0')
        return outcome_node(owner, result);
    if (f->store == NULL)
        return outcome_no_store(result);
    LOCAL_BUF(page);
    int rc = find_read_page(f->store, query, f->node, functions_name(f), &page);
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
    rc = rc ? rc : persistence_find_store(f, query->capability, owner);
    const enum spawn_outcome outcome =
        rc != MESH_OK ? outcome_failed(rc, NULL, result) : persistence_read_tagged(f, query, owner, result);
    free(query);
    return outcome;
}
