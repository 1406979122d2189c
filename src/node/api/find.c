/* The functions of mesh/find.h. They validate their arguments, and convert between structs and the terms of
 * node/storage/find.h. */
#include <mesh/find.h>
#include <mesh/table.h>

#include <stdlib.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "node/api/check.h"
#include "node/storage/find.h"
#include "node/storage/find_query.h"

/* The memory behind a page's field `held`. The bytes of the matches follow the array in the same allocation. */
struct api_find_page {
    mesh_query next; /* the query of the next page */
    bool has_warning;
    mesh_tagged match[];
};

static int api_find_check(const mesh_node *node, const mesh_query *q)
{
    if (!is_live(node) || q == NULL || (q->cursor.data == NULL && q->cursor.len > 0))
        return check_error(node);
    const mesh_bytes values[] = {q->equal, q->from, q->to, q->prefix};
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
        if (values[i].data == NULL && values[i].len > 0)
            return MESH_EINVAL;
    int rc = check_name(q->capability);
    rc = rc ? rc : check_module_name(q->module);
    return rc ? rc : check_name(q->tag);
}

/* Replaces a bound that is longer than any key with the next higher possible key. If there is none, clears the bound
 * and returns false. */
static bool api_find_shorten(mesh_bytes *bound, uint8_t space[MESH_TABLE_KEY_MAX])
{
    size_t len = MESH_TABLE_KEY_MAX;
    if (bound->len <= len)
        return true;
    memcpy(space, bound->data, len);
    while (len > 0 && ++space[len - 1] == 0)
        len--;
    *bound = (mesh_bytes){len > 0 ? space : NULL, len};
    return len > 0;
}

/* Writes a query that has the same results as q, and no value longer than MESH_TABLE_KEY_MAX. */
static int api_find_write(mesh_query q, mesh_buf *request)
{
    uint8_t lower[MESH_TABLE_KEY_MAX], upper[MESH_TABLE_KEY_MAX];
    (void)api_find_shorten(q.reverse ? &q.from : &q.to, upper);
    if (!api_find_shorten(q.reverse ? &q.to : &q.from, lower) || q.equal.len > MESH_TABLE_KEY_MAX ||
        q.prefix.len > MESH_TABLE_KEY_MAX) {
        q.equal = q.prefix = (mesh_bytes){0};
        q.from = q.to = mesh_str("-"); /* an empty range */
    }
    return find_query_write(&q, request);
}

/* Lays out a page in two passes. The first has no memory, and only measures. */
struct api_find_layout {
    uint8_t *bytes;
    size_t size;
};

/* Copies bytes into the page, with a NUL. In the first pass it only counts them. */
static mesh_bytes api_find_keep(struct api_find_layout *layout, mesh_bytes bytes)
{
    uint8_t *to = layout->bytes != NULL && bytes.data != NULL ? layout->bytes + layout->size : NULL;
    if (to != NULL)
        bytes_to_text((char *)to, bytes);
    layout->size += bytes.len + 1;
    return (mesh_bytes){to, bytes.len};
}

static mesh_query api_find_keep_query(struct api_find_layout *layout, mesh_query q)
{
    q.capability = api_find_keep(layout, mesh_str(q.capability)).data;
    q.module = api_find_keep(layout, mesh_str(q.module)).data;
    q.tag = api_find_keep(layout, mesh_str(q.tag)).data;
    q.equal = api_find_keep(layout, q.equal);
    q.from = api_find_keep(layout, q.from);
    q.to = api_find_keep(layout, q.to);
    q.prefix = api_find_keep(layout, q.prefix);
    q.cursor = api_find_keep(layout, q.cursor);
    return q;
}

/* Converts a page's matches into `kept`, which is NULL in the first pass. */
static int api_find_keep_matches(struct api_find_layout *layout, struct item_cursor at, mesh_tagged *kept)
{
    LOCAL_BUF(key);
    for (mesh_term item, value; items_next(&at, &item);) {
        mesh_tagged match;
        int rc = mesh_match(item, "{~b, ~t}", &match.id, &value);
        rc = rc ? rc : mesh_key_from_term(value, &key);
        if (rc != MESH_OK)
            return rc;
        match.id = api_find_keep(layout, match.id);
        match.value = api_find_keep(layout, mesh_buf_bytes(&key));
        if (kept != NULL)
            *kept++ = match;
    }
    return at.rc;
}

static int api_find_convert(mesh_term term, mesh_query next, mesh_found *found)
{
    struct api_find_layout layout = {NULL, 0};
    mesh_term matches;
    if (mesh_match(term, "%{next: ~b}", &next.cursor) != MESH_OK)
        next.cursor = mesh_str("");
    int rc = mesh_match(term, "%{matches: ~t}", &matches);
    const struct item_cursor at = items_of(rc == MESH_OK ? matches : term);
    const uint32_t count = at.left;
    rc = rc ? rc : api_find_keep_matches(&layout, at, NULL);
    if (rc != MESH_OK)
        return rc == MESH_ENOMEM ? rc : MESH_ELOST; /* a peer has sent a malformed page */
    (void)api_find_keep_query(&layout, next);
    struct api_find_page *page = malloc(sizeof *page + count * sizeof *page->match + layout.size);
    if (page == NULL)
        return MESH_ENOMEM;
    layout = (struct api_find_layout){(uint8_t *)(page->match + count), 0};
    page->has_warning = mesh_match(term, "%{warning: _}") == MESH_OK;
    page->next = api_find_keep_query(&layout, next);
    rc = api_find_keep_matches(&layout, at, page->match);
    if (rc == MESH_OK)
        *found = (mesh_found){page->match, count, page->next.cursor, page};
    else
        free(page);
    return rc;
}

int mesh_find(mesh_node *node, const mesh_query *query, mesh_found *found)
{
    if (found == NULL)
        return MESH_EINVAL;
    int rc = api_find_check(node, query);
    mesh_found result = {0};
    LOCAL_BUF(request);
    LOCAL_BUF(page);
    rc = rc ? rc : api_find_write(*query, &request);
    rc = rc ? rc : find_run(node, mesh_buf_term(&request), &page);
    rc = rc ? rc : api_find_convert(mesh_buf_term(&page), *query, &result);
    *found = result;
    return rc;
}

int mesh_find_next(mesh_node *node, mesh_found *found)
{
    mesh_found next = {0};
    if (node == NULL || found == NULL)
        return MESH_EINVAL;
    const struct api_find_page *page = found->held;
    const int rc = page != NULL && page->next.cursor.len > 0 ? mesh_find(node, &page->next, &next) : MESH_OK;
    if (rc != MESH_OK)
        return rc;
    mesh_found_release(found);
    *found = next;
    return MESH_OK;
}

const char *mesh_found_warning(const mesh_found *found)
{
    const struct api_find_page *page = found != NULL ? found->held : NULL;
    return page != NULL && page->has_warning ? FIND_WARNING : NULL;
}

void mesh_found_release(mesh_found *found)
{
    if (found == NULL)
        return;
    free(found->held);
    *found = (mesh_found){0};
}
