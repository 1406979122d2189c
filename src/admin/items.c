/* List builder for replies. Elements are buffered and then appended to a header with their count. */
#include "admin/items.h"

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

int items_list(struct item_list *items, mesh_term *list)
{
    mesh_buf_clear(&items->one);
    int rc = items->rc ? items->rc : mesh_put_list(&items->one, items->count);
    rc = rc ? rc : mesh_buf_append(&items->one, items->all.data, items->all.len);
    rc = rc ? rc : mesh_put_empty(&items->one);
    if (rc == MESH_OK)
        *list = mesh_buf_term(&items->one);
    return rc;
}
