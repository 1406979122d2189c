/* The mesh_admin functions of `mesh letters`, which list, count, retry and drop saved messages, and list and release
 * quarantined ids. They run on helper threads, and all but letter_counts also without a node. */
#include "node/admin/letters.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/letter_census.h"
#include "actor/durable/delivery/letter_edits.h"
#include "actor/durable/stored_edits.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/crash/quarantine.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/admin/arguments.h"
#include "node/admin/jobs.h"
#include "node/admin/view.h"
#include "node/storage/quarantine_rows.h"
#include "node/storage/quarantine_store.h"

#define LETTERS_RETRY_NS UINT64_C(20000000)

/* ---- store ---- */

enum spawn_outcome admin_store(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct name_argument capability, module;
    char label[MESH_STORE_LABEL_SIZE];
    const bool named = arguments_name_node(args, &capability, &module);
    if (!named && mesh_match(args, "[]") != MESH_OK)
        return outcome_badarg(result);
    letters_label_store(f->store, label);
    const struct class *class = named ? view_class(f->node, capability.text, module.text) : NULL;
    const bool has_module = class != NULL, is_durable = has_module && class->module->ops.durable;
    const bool has_unsaved = named && f->node != NULL && /* arrivals first: a failed one becomes unsaved */
                             (arrivals_has_module(&f->node->runtime, capability.text, module.text) ||
                              unsaved_has_module(&f->node->runtime, capability.text, module.text));
    return OUTCOME_BUILD(result, "{:ok, %{node: ~s, store: ~s, has_module: ~o, is_durable: ~o, has_unsaved: ~o}}",
                         functions_name(f), (const char *)label, has_module, is_durable, has_unsaved);
}

void letters_label_store(struct store *store, char label[MESH_STORE_LABEL_SIZE])
{
    label[0] = '\0';
    if (store != NULL)
        snprintf(label, MESH_STORE_LABEL_SIZE, "%016llx", (unsigned long long)store_identity(store));
}

/* ---- letters ---- */

/* Whether a node is expected to run a process of this node's store. The nodes of a capability have the same modules. */
static bool letters_is_served(void *context, const struct store_id *of)
{
    struct mesh_node *node = context;
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE], owner[MESH_NAME_SIZE];
    if (of->capability.len >= sizeof capability || of->module.len >= sizeof module)
        return false;
    bytes_to_text(capability, of->capability);
    bytes_to_text(module, of->module);
    if (view_owner(node, capability, of->id, owner) != MESH_OK ||
        (strcmp(owner, node->runtime.name) != 0 && !store_is_shared(node->durable.store)))
        return false;
    const struct class *class = view_class(node, capability, module);
    return class != NULL ? class->durable : runtime_capability(&node->runtime, capability) == NULL;
}

struct letters_reply {
    struct item_list items;
    uint64_t now_ms;
};

static void letters_on_letter(void *context, const struct letter *letter)
{
    struct letters_reply *reply = context;
    items_add_built(&reply->items, letters_build(letter, reply->now_ms, &reply->items.one));
}

/* Reads nil, or a binary. */
static bool letters_read_optional(mesh_term term, mesh_bytes *bytes)
{
    return mesh_match(term, "nil") == MESH_OK || (mesh_match(term, "~b", bytes) == MESH_OK && bytes->len > 0);
}

static bool letters_read_kinds(mesh_term kind, unsigned *kinds)
{
    mesh_bytes name;
    if (mesh_match(kind, "nil") == MESH_OK)
        *kinds = (1U << LETTERS_KINDS) - 1;
    else if (mesh_match(kind, "~a", &name) == MESH_OK)
        for (enum letters_kind k = 0; k < LETTERS_KINDS; k++)
            *kinds |= (unsigned)bytes_equal_text(name, letters_kind_name(k)) << k;
    return *kinds != 0;
}

static bool letters_read_query(mesh_term args, struct letters_query *query, bool *in_transit, mesh_term *after)
{
    mesh_term capability, module, id, kind;
    return mesh_match(args, "[%{capability: ~t, module: ~t, id: ~t, kind: ~t, in_transit: ~o}, ~t]", &capability,
                      &module, &id, &kind, in_transit, after) == MESH_OK &&
           letters_read_optional(capability, &query->like.capability) &&
           letters_read_optional(module, &query->like.module) && letters_read_optional(id, &query->like.id) &&
           letters_read_kinds(kind, &query->kinds);
}

enum spawn_outcome admin_letters(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct letters_reply reply = {.now_ms = clock_wall_ms()};
    struct letters_query query = {
        .now_ms = reply.now_ms, .node = f->node, .found = letters_on_letter, .context = &reply};
    bool in_transit;
    mesh_term after, list;
    if (!letters_read_query(args, &query, &in_transit, &after))
        return outcome_badarg(result);
    if (f->store == NULL)
        return outcome_no_store(result);
    query.is_served = in_transit || f->node == NULL ? NULL : letters_is_served;
    items_init(&reply.items);
    LOCAL_BUF(cursor);
    int rc = mesh_put_term(&cursor, after);
    rc = rc ? rc : letters_list(f->store, &query, &cursor);
    rc = rc ? rc : items_list(&reply.items, &list);
    rc = rc ? rc
            : mesh_build(result, "{:ok, %{node: ~s, letters: ~t, next: ~t}}", functions_name(f), list,
                         mesh_buf_term(&cursor));
    items_fini(&reply.items);
    return rc == MESH_OK ? SPAWN_RETURN : rc == MESH_EBADTERM ? outcome_badarg(result) : outcome_of_store(rc, result);
}

/* ---- Counts ---- */

static int letters_count(struct background *job)
{
    struct mesh_node *node = job->runtime->owner;
    const struct letters_query query = {.is_served = letters_is_served, .node = node};
    const int rc = letter_census_count(node->census, node->durable.store, query, &node->runtime.stopping);
    /* A watermark in the future is renewed, so that it expires even if no reminder is set. */
    if (letter_census_has_future_watermark(node->census))
        watermark_note(&node->durable.watermark);
    return rc;
}

const struct background_type letters_census = {.name = "letter census", .run = letters_count};

void letters_read_stats(struct mesh_node *node, mesh_letter_stats *stats)
{
    (void)background_refresh(&node->letter_count, UINT32_MAX);
    letter_census_read(node->census, stats);
    letters_label_store(node->durable.store, stats->store);
}

enum spawn_outcome admin_letter_counts(struct functions *f, mesh_term args, mesh_buf *result)
{
    char label[MESH_STORE_LABEL_SIZE];
    (void)args;
    if (f->store != NULL && background_refresh(&f->node->letter_count, UINT32_MAX))
        (void)background_await(&f->node->letter_count, clock_now_ns() + HELPERS_WAIT_MS * NS_PER_MS);
    letters_label_store(f->store, label);
    LOCAL_BUF(census);
    int rc = f->store != NULL ? letter_census_build(f->node->census, &census) : mesh_put_nil(&census);
    rc = rc ? rc : mesh_build(result, "%{store: ~s, census: ~t}", (const char *)label, mesh_buf_term(&census));
    return outcome_of(rc, result);
}

/* ---- edit ---- */

struct letters_edit {
    struct process_argument process;
    mesh_term edit;
    bool here; /* never redirect to another node */
    uint64_t until_ns;
    char redirect[MESH_NAME_SIZE];
    mesh_buf outcomes;
};

static int letters_edit_in_process(struct runtime *rt, struct letters_edit *e)
{
    const mesh_request request = {.module = e->process.module.text,
                                  .capability = e->process.capability.text,
                                  .id = e->process.id,
                                  .payload = e->edit,
                                  .timeout_ms = (uint32_t)duration_ms_between(clock_now_ns(), e->until_ns) + 1};
    mesh_result reply = {.held = NULL};
    int rc = call_edit(rt, &request, &reply);
    rc = rc ? rc : mesh_put_term(&e->outcomes, reply.value);
    result_release(&reply);
    return rc;
}

/* Chooses between a step of the process, a redirect to its node, and an edit of the stored rows. */
static int letters_try_edit(struct functions *f, struct letters_edit *e)
{
    const struct process_argument *p = &e->process;
    char owner[MESH_NAME_SIZE];
    if (f->node != NULL && view_home(f->node, p, owner) == MESH_OK) {
        const struct class *class = view_class(f->node, p->capability.text, p->module.text);
        const bool is_owner = strcmp(owner, f->node->runtime.name) == 0;
        if (is_owner && class != NULL && class->durable)
            return letters_edit_in_process(&f->node->runtime, e);
        if (!is_owner && !e->here && store_is_shared(f->store)) {
            memcpy(e->redirect, owner, sizeof owner);
            return MESH_OK;
        }
    }
    struct stored_edit stored = {.of = {mesh_str(p->capability.text), mesh_str(p->module.text), p->id},
                                 .letters = e->edit,
                                 .result = &e->outcomes};
    return stored_edits_run(f->store, &stored, 1, e->until_ns);
}

/* Retries while the shard is moving, or the activation is stale. */
static int letters_run_edit(struct functions *f, struct letters_edit *e)
{
    for (;;) {
        const int rc = letters_try_edit(f, e);
        if ((rc != MESH_EMOVED && rc != MESH_ENOTSAVED && rc != MESH_EBACKOFF) ||
            clock_now_ns() + 2 * LETTERS_RETRY_NS > e->until_ns)
            return rc;
        wait_ns(LETTERS_RETRY_NS);
    }
}

static void letters_log_edit(struct runtime *rt, const struct letters_edit *e)
{
    mesh_bytes action;
    const struct item_cursor outcomes = items_of(mesh_buf_term(&e->outcomes));
    if (mesh_match(e->edit, "{~a, _}", &action) == MESH_OK && outcomes.rc == MESH_OK)
        log_write(&rt->log, MESH_LOG_INFO, "saved messages changed by operator",
                  log_name("module", mesh_str(e->process.module.text)),
                  log_name("capability", mesh_str(e->process.capability.text)), log_bytes("id", e->process.id),
                  log_name("how", action), log_number("count", outcomes.left));
}

enum spawn_outcome admin_edit(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct letters_edit e = {.redirect = ""};
    uint32_t timeout_ms;
    if (!arguments_edit(args, &e.process, &e.edit, &e.here, &timeout_ms) || !letter_edits_is_valid(e.edit))
        return outcome_badarg(result);
    if (f->store == NULL)
        return outcome_no_store(result);
    e.until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    mesh_buf_init(&e.outcomes);
    int rc = letters_run_edit(f, &e);
    if (rc == MESH_OK && e.redirect[0] == '\0' && f->node != NULL)
        letters_log_edit(&f->node->runtime, &e);
    if (rc == MESH_OK && e.redirect[0] != '\0')
        rc = mesh_build(result, "{:ok, %{node: ~s}}", (const char *)e.redirect);
    else if (rc == MESH_OK)
        rc = mesh_build(result, "{:ok, %{node: ~s, outcomes: ~t}}", functions_name(f), mesh_buf_term(&e.outcomes));
    mesh_buf_fini(&e.outcomes);
    return rc == MESH_OK ? SPAWN_RETURN : outcome_of_store(rc, result);
}

/* ---- quarantined and lift ---- */

enum { QUARANTINED_STORE_MS = 5000 }; /* the timeout of a lift without a node */

enum spawn_outcome admin_quarantined(struct functions *f, mesh_term args, mesh_buf *result)
{
    mesh_quarantined_ids *ids;
    (void)args;
    const int rc = f->node != NULL ? quarantine_list(&f->node->runtime, &ids) : quarantine_rows_list(f->store, &ids);
    if (rc != MESH_OK)
        return outcome_of_store(rc, result);
    LOCAL_ITEMS(items);
    for (const mesh_quarantined_id *q = ids->id; q < ids->id + ids->count; q++)
        ITEMS_ADD(&items, "%{capability: ~s, module: ~s, id: ~b, build: ~u, signal: ~s, signals: ~u, remaining_ms: ~u}",
                  q->capability, q->module, q->id, q->build, q->signal, q->signals, q->remaining_ms);
    free(ids);
    return outcome_of(items_finish(&items, result), result);
}

enum spawn_outcome admin_lift(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct process_argument p;
    if (!arguments_process(args, &p))
        return outcome_badarg(result);
    const struct quarantine_key key = {
        .capability = mesh_str(p.capability.text), .module = mesh_str(p.module.text), .id = p.id};
    const int rc = f->node != NULL ? quarantine_spread_lift(f->node, &key)
                                   : quarantine_rows_lift(f->store, &key, QUARANTINED_STORE_MS);
    if (rc == MESH_OK)
        return OUTCOME_BUILD(result, ":ok");
    const char *text = rc == MESH_ENOPROCESS ? "this id is not in quarantine"
                       : rc == MESH_ETIMEOUT && f->node != NULL
                           ? "lifted on this node; another node or the store has yet to confirm it"
                           : NULL;
    return outcome_failed(rc, text, result);
}
