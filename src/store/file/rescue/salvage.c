/* Search of a damaged b-tree (see salvage.h).
 *
 * The search descends from the root and steps over what it cannot read. A damaged interior page hides intact pages, so
 * all pages that were not reached are then read too. This is a last resort, and leaves out the freelist, because a free
 * page can still hold rows that were deleted. */
#include "store/file/rescue/salvage.h"

#include <stdlib.h>

#include "base/util/array.h"
#include "base/util/load.h"

enum { SALVAGE_HEAD_FREELIST = 32 }; /* the offset of the freelist's first page number in the database header */

struct salvage_step {
    uint32_t page, depth;
};

struct salvage {
    const struct salvage_tree *tree;
    bool *seen;                 /* for each slot (image.h), whether its page was reached or is free */
    struct salvage_step *steps; /* a stack of the pages to visit; each is pushed once */
    size_t step_count, step_capacity;
    bool is_index;         /* this field and the two depths describe the current tree */
    uint32_t leaf_depth;   /* the depth of the intact leaves; 0 until one is found */
    uint32_t damage_depth; /* the depth of the damaged page that is nearest to the root */
    uint64_t damaged;
};

/* Marks a page as seen. Returns false if the page is missing, or was marked before. */
static bool salvage_mark(struct salvage *s, uint32_t page)
{
    const size_t slot = image_slot_of(s->tree->image, page);
    if (slot == SIZE_MAX || s->seen[slot])
        return false;
    s->seen[slot] = true;
    return true;
}

/* Marks the free pages as seen, so that they are skipped: https://www.sqlite.org/fileformat2.html#the_freelist */
static void salvage_mark_free_pages(struct salvage *s)
{
    uint8_t page[VFS_PAGE_BYTES];
    if (image_read(s->tree->image, 1, page) == VFS_PAGE_DAMAGED)
        return;
    for (uint32_t trunk = load_be32(page + SALVAGE_HEAD_FREELIST);
         salvage_mark(s, trunk) && image_read(s->tree->image, trunk, page) != VFS_PAGE_DAMAGED; trunk = load_be32(page))
        for (size_t i = 0; i < load_be32(page + 4) && i < BTREE_USABLE_BYTES / 4 - 2; i++)
            salvage_mark(s, load_be32(page + 8 + 4 * i));
}

static void salvage_count_damage(struct salvage *s, uint32_t depth, uint64_t count)
{
    s->damaged += count;
    if (count > 0 && depth < s->damage_depth)
        s->damage_depth = depth;
}

static int salvage_push(struct salvage *s, uint32_t page, uint32_t depth)
{
    if (s->step_count == s->step_capacity && !ARRAY_GROW(s->steps, s->step_capacity, 256))
        return MESH_ENOMEM;
    if (salvage_mark(s, page))
        s->steps[s->step_count++] = (struct salvage_step){page, depth};
    else
        salvage_count_damage(s, depth, 1);
    return MESH_OK;
}

/* Pushes the last child first, so that the leaves are visited in key order. */
static int salvage_push_children(struct salvage *s, const struct btree_page *page, uint32_t depth)
{
    int error = salvage_push(s, page->right, depth);
    struct btree_cell cell;
    for (uint32_t i = page->cell_count; i > 0 && error == MESH_OK; i--)
        error = salvage_push(s, btree_read_cell(page, i - 1, &cell) ? cell.child : 0, depth);
    return error;
}

static int salvage_visit_cell(const struct salvage_tree *tree, const struct btree_page *page, uint32_t number,
                              uint32_t index)
{
    struct btree_cell cell;
    uint8_t *record = NULL;
    int error = btree_read_cell(page, index, &cell) ? image_read_record(tree->image, &cell, &record) : MESH_EINVAL;
    if (error == MESH_OK)
        error = tree->record(tree->context, (struct salvage_place){number, index, cell.rowid},
                             (mesh_bytes){record, (size_t)cell.len});
    free(record);
    return error;
}

/* Visits the records of a page, and sets *damaged to the number of damaged ones. */
static int salvage_visit_cells(const struct salvage_tree *tree, const struct btree_page *page, uint32_t number,
                               uint32_t *damaged)
{
    *damaged = 0;
    for (uint32_t i = 0; i < page->cell_count && (page->is_leaf || page->is_index); i++) {
        const int error = salvage_visit_cell(tree, page, number, i);
        if (error != MESH_OK && error != MESH_EINVAL)
            return error;
        *damaged += error != MESH_OK;
    }
    return MESH_OK;
}

static int salvage_visit(struct salvage *s, struct salvage_step step)
{
    uint8_t bytes[VFS_PAGE_BYTES];
    struct btree_page page;
    const bool intact = image_read(s->tree->image, step.page, bytes) != VFS_PAGE_DAMAGED;
    if (!btree_read_page(bytes, &page) || page.is_index != s->is_index) {
        salvage_count_damage(s, step.depth, 1);
        return MESH_OK;
    }
    uint32_t damaged;
    const int error = salvage_visit_cells(s->tree, &page, step.page, &damaged);
    salvage_count_damage(s, step.depth, damaged > 0 ? damaged : !intact);
    if (page.is_leaf && intact)
        s->leaf_depth = step.depth;
    return error || page.is_leaf ? error : salvage_push_children(s, &page, step.depth + 1);
}

/* Visits the pages that no root has led to. A page without any intact record is not counted as damage: it belongs to
 * another tree, or is part of damage that has been counted. */
static int salvage_visit_unreached(struct salvage *s)
{
    const struct image *image = s->tree->image;
    uint8_t bytes[VFS_PAGE_BYTES];
    struct btree_page page;
    int error = MESH_OK;
    for (size_t slot = 0; slot < image_slot_count(image) && error == MESH_OK; slot++) {
        const uint32_t number = image_page_at(image, slot);
        uint32_t damaged;
        if (!salvage_mark(s, number))
            continue;
        image_read(image, number, bytes);
        if (!btree_read_page(bytes, &page))
            continue;
        error = salvage_visit_cells(s->tree, &page, number, &damaged);
        s->damaged += damaged < page.cell_count ? damaged : 0;
    }
    return error;
}

/* Visits the tree below one root. Sets *hides_pages if an interior page is damaged. */
static int salvage_descend(struct salvage *s, struct salvage_root root, bool *hides_pages)
{
    const uint64_t before = s->damaged;
    s->is_index = root.is_index;
    s->leaf_depth = 0;
    s->damage_depth = UINT32_MAX;
    int error = salvage_push(s, root.page, 1);
    while (error == MESH_OK && s->step_count > 0)
        error = salvage_visit(s, s->steps[--s->step_count]);
    *hides_pages = *hides_pages || (s->damaged > before && s->damage_depth != s->leaf_depth);
    return error;
}

int salvage_run(const struct salvage_tree *tree, uint64_t *damaged)
{
    struct salvage s = {.tree = tree, .seen = calloc(image_slot_count(tree->image) + 1, sizeof(bool))};
    if (s.seen == NULL)
        return MESH_ENOMEM;
    if (!tree->is_mixed)
        salvage_mark_free_pages(&s);
    bool hides_pages = tree->is_mixed;
    int error = MESH_OK;
    for (size_t i = 0; i < tree->root_count && error == MESH_OK; i++)
        error = salvage_descend(&s, tree->roots[i], &hides_pages);
    if (error == MESH_OK && hides_pages)
        error = salvage_visit_unreached(&s);
    *damaged += s.damaged;
    free(s.steps);
    free(s.seen);
    return error;
}
