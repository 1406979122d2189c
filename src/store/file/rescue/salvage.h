/* Finds the records of b-trees in a database that may have any number of damaged pages. */
#ifndef STORE_FILE_RESCUE_SALVAGE_H
#define STORE_FILE_RESCUE_SALVAGE_H

#include "store/file/rescue/image.h"

/* The location of a record. */
struct salvage_place {
    uint32_t page, cell;
    uint64_t rowid;
};

/* Verifies and uses a record, which is valid during the call. Returns MESH_OK, MESH_EINVAL if the record is damaged, or
 * another error to end the search. */
typedef int (*salvage_record_fn)(void *context, struct salvage_place place, mesh_bytes record);

struct salvage_root {
    uint32_t page;
    bool is_index; /* as in struct btree_page */
};

struct salvage_tree {
    const struct image *image;
    const struct salvage_root *roots;
    size_t root_count;
    bool is_mixed; /* the pages are of different moments, so the tree may not lead to all of them */
    salvage_record_fn record;
    void *context;
};

/* Visits each record once, in no particular order. Those that the roots lead to come first; later ones may be older
 * versions of them, or of other trees. Adds the damaged records to *damaged, and at least one for each damaged page of
 * the trees. Returns MESH_ENOMEM, or the visitor's error. */
int salvage_run(const struct salvage_tree *tree, uint64_t *damaged);

#endif
