/* The mesh_admin functions saved and purge, which list and delete the stored processes of one module, page by page.
 * They run on helper threads, or without a node.
 *
 * A purge forgets each process, and then deletes the idempotency keys, which only the module's processes would expire.
 * Marks stay, and with them a sender's count of its posts: receivers would take lower numbers for duplicates. */
#include <stdlib.h>

#include "actor/durable/stored_edits.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "node/admin/arguments.h"
#include "node/admin/jobs.h"
#include "node/admin/view.h"

enum { PURGE_PAGE = 256 };

struct purge {
    struct name_argument capability, module;
    struct store_id like;
    struct store_entry after; /* the cursor; an empty of.id means the beginning */
    bool keys;                /* all states have been listed, so the pages now have idempotency keys */
    struct store_page page;
    uint64_t forgotten;
};

static void purge_on_id(void *context, const struct store_id *of)
{
    struct store_page *page = context;
    if (!store_page_is_full(page))
        store_page_add(page, &(struct store_entry){.of = *of});
}

static int purge_list_states(struct store *store, struct purge *p)
{
    p->page = (struct store_page){.entries = must_calloc(PURGE_PAGE, sizeof *p->page.entries), .limit = PURGE_PAGE};
    const int rc = store_list_ids(store, &p->like, p->after.of.id.len > 0 ? &p->after.of : NULL, PURGE_PAGE,
                                  purge_on_id, &p->page);
    return rc == MESH_OK && p->page.failed ? MESH_ENOMEM : rc;
}

/* Reads Capability, Module and a cursor: nil, an id, or {Id, Name, DueMs} of a key. */
static bool purge_begin(struct purge *p, mesh_term capability, mesh_term module, mesh_term after)
{
    struct store_entry *e = &p->after;
    if (!arguments_read_name(capability, &p->capability) || !arguments_read_name(module, &p->module))
        return false;
    e->of = p->like = (struct store_id){mesh_str(p->capability.text), mesh_str(p->module.text), {NULL, 0}};
    e->row.part = STORE_KEY;
    p->keys = mesh_match(after, "{~b, ~b, ~u}", &e->of.id, &e->row.name, &e->row.due_ms) == MESH_OK;
    return p->keys ? e->row.due_ms <= INT64_MAX
                   : mesh_match(after, "nil") == MESH_OK || mesh_match(after, "~b", &e->of.id) == MESH_OK;
}

enum spawn_outcome admin_saved(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct purge p = {.keys = false};
    mesh_term capability, module, after, list;
    if (mesh_match(args, "[~t, ~t, ~t]", &capability, &module, &after) != MESH_OK ||
        !purge_begin(&p, capability, module, after) || p.keys)
        return outcome_badarg(result);
    if (f->store == NULL)
        return outcome_no_store(result);
    LOCAL_ITEMS(ids);
    int rc = purge_list_states(f->store, &p);
    for (uint32_t i = 0; i < p.page.count; i++)
        ITEMS_ADD(&ids, "~b", p.page.entries[i].of.id);
    rc = rc ? rc : items_list(&ids, &list);
    rc = rc ? rc : mesh_build(result, "{:ok, %{node: ~s, ids: ~t}}", functions_name(f), list);
    store_page_fini(&p.page);
    return rc == MESH_OK ? SPAWN_RETURN : outcome_of_store(rc, result);
}

/* Reads the next page of states or, after the last of those, of idempotency keys. Builds the cursor that follows the
 * page. */
static int purge_read_page(struct store *store, struct purge *p, mesh_buf *next)
{
    int rc = p->keys ? MESH_OK : purge_list_states(store, p);
    if (rc == MESH_OK && p->page.count == 0) {
        const struct store_rows_query query = {p->like, STORE_KEY, UINT64_MAX, p->keys ? &p->after : NULL,
                                               STORE_PAGE_ROWS};
        store_page_fini(&p->page);
        p->keys = true;
        rc = store_list_rows(store, &query, &p->page);
    }
    if (rc != MESH_OK || p->page.count == 0)
        return rc ? rc : mesh_put_nil(next);
    const struct store_entry *last = &p->page.entries[p->page.count - 1];
    return p->keys ? mesh_build(next, "{~b, ~b, ~u}", last->of.id, last->row.name, last->row.due_ms)
                   : mesh_put_binary(next, last->of.id);
}

static int purge_compare_ids(const void *a, const void *b)
{
    return bytes_compare(((const struct store_entry *)a)->of.id, ((const struct store_entry *)b)->of.id);
}

/* Makes one edit for each process of the page. */
static int purge_delete_page(struct store *store, struct purge *p, uint64_t until_ns)
{
    struct stored_edit *edits = must_calloc(p->page.count + 1, sizeof *edits);
    size_t count = 0;
    qsort(p->page.entries, p->page.count, sizeof *p->page.entries, purge_compare_ids);
    for (const struct store_entry *e = p->page.entries; e < p->page.entries + p->page.count; e++) {
        if (count == 0 || !bytes_equal(edits[count - 1].of.id, e->of.id))
            edits[count++] = (struct stored_edit){.of = e->of, .deleted = e};
        edits[count - 1].deleted_count += p->keys;
    }
    const int rc = stored_edits_run(store, edits, count, until_ns);
    for (size_t i = 0; i < count; i++)
        p->forgotten += edits[i].had_state;
    free(edits);
    return rc;
}

enum spawn_outcome admin_purge(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct purge p = {.keys = false};
    mesh_term capability, module, after;
    uint32_t timeout_ms;
    if (mesh_match(args, "[~t, ~t, ~t, ~u]", &capability, &module, &after, &timeout_ms) != MESH_OK ||
        !arguments_is_timeout(timeout_ms) || !purge_begin(&p, capability, module, after))
        return outcome_badarg(result);
    if (f->store == NULL)
        return outcome_no_store(result);
    if (view_class(f->node, p.capability.text, p.module.text) != NULL)
        return outcome_failed(MESH_EINVAL, "this node has the module: forget its processes one by one", result);
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    LOCAL_BUF(next);
    int rc = purge_read_page(f->store, &p, &next);
    rc = rc ? rc : purge_delete_page(f->store, &p, until_ns);
    if (rc == MESH_OK && f->node != NULL && p.page.count > 0)
        log_write(&f->node->runtime.log, MESH_LOG_INFO, "data of a module deleted by operator",
                  log_name("module", p.like.module), log_name("capability", p.like.capability),
                  log_number(p.keys ? "keys" : "processes", p.page.count));
    rc = rc ? rc
            : mesh_build(result, "{:ok, %{node: ~s, processes: ~u, keys: ~u, next: ~t}}", functions_name(f),
                         p.forgotten, p.keys ? p.page.count : 0, mesh_buf_term(&next));
    store_page_fini(&p.page);
    return rc == MESH_OK ? SPAWN_RETURN : outcome_of_store(rc, result);
}
