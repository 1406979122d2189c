/* The part of a listing of rows that all engines share: the page, and the walk over capabilities. See page.h. */
#include "store/page.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "store/engine.h"

bool store_page_is_full(const struct store_page *page)
{
    return page->failed || page->count == page->limit || page->bytes >= STORE_PAGE_BYTES;
}

/* An entry's bytes are one allocation, which begins with the capability. */
void store_page_add(struct store_page *page, const struct store_entry *entry)
{
    assert(!store_page_is_full(page));
    const struct store_id *of = &entry->of;
    const struct store_row *row = &entry->row;
    uint8_t *to = malloc(of->capability.len + of->module.len + of->id.len + row->name.len + row->value.len + 1);
    page->failed = to == NULL;
    if (page->failed)
        return;
    struct store_entry *copy = &page->entries[page->count++];
    copy->of = store_pack_id(&to, *of);
    copy->row = store_pack_row(&to, store_unpark(row));
    page->bytes += row->value.len;
}

void store_page_fini(struct store_page *page)
{
    for (uint32_t i = 0; i < page->count; i++)
        free((void *)(uintptr_t)page->entries[i].of.capability.data);
    free(page->entries);
    *page = (struct store_page){0};
}

/* Lists the due rows of one capability, and then its parked ones. */
static int store_page_fill_capability(const struct store_engine *engine, void *context,
                                      const struct store_rows_query *query, mesh_bytes capability,
                                      struct store_page *page, store_reason *why)
{
    const uint64_t ranges[][2] = {{STORE_DUE_AT_ONCE, store_before_parked(query->until_ms)},
                                  {STORE_DUE_PARKED, STORE_DUE_PARKED}};
    struct store_entry after = {.row.due_ms = 0};
    int error = MESH_OK;
    if (query->after != NULL && bytes_equal(query->after->of.capability, capability)) {
        after = *query->after;
        after.row.due_ms = store_stored_due_ms(&after.row);
    }
    for (int i = 0; i <= store_parks_part(query->part) && error == MESH_OK && !store_page_is_full(page); i++) {
        const struct store_range range = {.like = {capability, query->like.module, query->like.id},
                                          .part = query->part,
                                          .from_ms = after.row.due_ms > ranges[i][0] ? after.row.due_ms : ranges[i][0],
                                          .until_ms = ranges[i][1],
                                          .after = after.row.due_ms >= ranges[i][0] ? &after : NULL};
        if (range.from_ms <= range.until_ms)
            error = engine->list_rows(context, &range, page, why);
    }
    return error;
}

/* The capabilities that a listing has yet to visit. */
struct store_page_names {
    const struct store_entry *after;
    mesh_bytes *all; /* the names; owned */
    size_t count, capacity;
};

static void store_page_on_capability(void *context, mesh_bytes name)
{
    struct store_page_names *names = context;
    if (names->after != NULL && bytes_compare(name, names->after->of.capability) < 0)
        return;
    if (names->count == names->capacity)
        ARRAY_MUST_GROW(names->all, names->capacity, 8);
    names->all[names->count++] = (mesh_bytes){must_copy(name.data, name.len), name.len};
}

static int store_page_fill_all(const struct store_engine *engine, void *context, const struct store_rows_query *query,
                               struct store_page *page, store_reason *why)
{
    struct store_page_names names = {.after = query->after};
    int error = engine->list_capabilities(context, store_page_on_capability, &names, why);
    for (size_t i = 0; i < names.count; i++) {
        if (error == MESH_OK)
            error = store_page_fill_capability(engine, context, query, names.all[i], page, why);
        free((void *)(uintptr_t)names.all[i].data);
    }
    free(names.all);
    return error;
}

int store_page_fill(const struct store_engine *engine, void *context, const struct store_rows_query *query,
                    struct store_page *page, store_reason *why)
{
    assert(query->limit > 0 && query->limit <= STORE_PAGE_ROWS && query->part != STORE_STATE);
    *page = (struct store_page){.entries = must_calloc(query->limit, sizeof *page->entries), .limit = query->limit};
    if (engine->list_rows == NULL || (query->like.capability.data == NULL && engine->list_capabilities == NULL))
        return store_explain(why, "this store cannot list rows");
    const int error = query->like.capability.data != NULL
                          ? store_page_fill_capability(engine, context, query, query->like.capability, page, why)
                          : store_page_fill_all(engine, context, query, page, why);
    return error == MESH_OK && page->failed ? store_explain(why, "out of memory for a list of rows") : error;
}
