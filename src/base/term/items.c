/* Builds and reads lists one element at a time. The builder buffers the elements until their count is known. */
#include "base/term/items.h"

void items_init(struct item_list *items)
{
    *items = (struct item_list){.rc = MESH_OK};
    mesh_buf_init(&items->all);
    mesh_buf_init(&items->one);
}

void items_fini(struct item_list *items)
{
    mesh_buf_fini(&items->one);
    mesh_buf_fini(&items->all);
}

void items_add_built(struct item_list *items, int built)
{
    if (items->rc == MESH_OK)
        items->rc = built ? built : mesh_buf_append(&items->all, items->one.data, items->one.len);
    items->count++;
}

static int items_put(const struct item_list *items, mesh_buf *out)
{
    int rc = items->rc ? items->rc : mesh_put_list(out, items->count);
    rc = rc ? rc : mesh_buf_append(out, items->all.data, items->all.len);
    return rc ? rc : mesh_put_empty(out);
}

int items_list(struct item_list *items, mesh_term *list)
{
    mesh_buf_clear(&items->one);
    const int rc = items_put(items, &items->one);
    if (rc == MESH_OK)
        *list = mesh_buf_term(&items->one);
    return rc;
}

int items_finish(struct item_list *items, mesh_buf *out)
{
    const int rc = items_put(items, out);
    items_fini(items);
    return rc;
}

struct item_cursor items_of(mesh_term list)
{
    struct item_cursor at = {.reader = mesh_reader_of(list)};
    at.rc = mesh_read_list(&at.reader, &at.left);
    return at;
}

bool items_next(struct item_cursor *at, mesh_term *item)
{
    if (at->rc != MESH_OK || at->left == 0)
        return false;
    at->left--;
    at->rc = mesh_read_term(&at->reader, item);
    return at->rc == MESH_OK;
}

bool items_ended(struct item_cursor at)
{
    return at.rc == MESH_OK && at.left == 0 && mesh_read_empty(&at.reader) == MESH_OK;
}

bool items_find(mesh_term map, const char *key, mesh_term *value)
{
    mesh_reader r = mesh_reader_of(map);
    uint32_t pairs;
    if (mesh_read_map(&r, &pairs) != MESH_OK)
        return false;
    for (; pairs > 0 && mesh_read_atom_named(&r, key) != MESH_OK; pairs--)
        if (mesh_read_skip(&r) != MESH_OK || mesh_read_term(&r, value) != MESH_OK)
            return false;
    return pairs > 0 && mesh_read_term(&r, value) == MESH_OK;
}
