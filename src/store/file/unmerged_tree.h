/* An ordered set of unmerged changes: puts and deletions of single names, and deletions of ranges. Its nodes never
 * overlap, so a range that is deleted replaces the changes in it, and a later put splits the range.
 *
 * A reader can freeze the tree, and then read that version without the lock, while it waits for the disk. Only during
 * that time do changes copy the nodes on their path. Nodes come from the arena of a `struct unmerged`, and names and
 * values must live as long. The caller's lock must cover all calls but those that take a frozen root. */
#ifndef STORE_FILE_UNMERGED_TREE_H
#define STORE_FILE_UNMERGED_TREE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct unmerged;

#define UNMERGED_UNCOUNTED INT64_MIN

struct unmerged_node {
    struct unmerged_node *left, *right;
    mesh_bytes name; /* the changed name; for a range, its first name */
    /* The new value, whose data is NULL if the name is deleted. For a range, the name before which it ends. */
    mesh_bytes value;
    uint64_t since; /* for the caller's use; 0 in a new node, and kept when its name is put again */
    uint64_t epoch; /* the tree's epoch when the node was made */
    uint32_t priority;
    bool is_range;
    /* Readers cache here the net number of rows that this node, and its subtree, add to the older layers. A change
     * resets both to UNMERGED_UNCOUNTED. They are relaxed, since all readers compute the same numbers. */
    _Atomic int64_t added, subtree_added;
};

/* A zeroed tree is empty. */
struct unmerged_tree {
    struct unmerged_node *root;
    uint64_t epoch; /* increases with each freeze */
    uint32_t readers;
    bool has_ranges;
};

/* A position between names, for a walk in either direction. */
struct unmerged_bound {
    mesh_bytes name;
    bool inclusive; /* the name itself is still ahead of the position; never set in a reverse walk */
};

bool unmerged_is_ahead(struct unmerged_bound bound, mesh_bytes name, bool reverse);

/* Sets the value of a name. Returns its node, which may be changed until the next freeze. */
struct unmerged_node *unmerged_tree_put(struct unmerged *r, struct unmerged_tree *tree, mesh_bytes name,
                                        mesh_bytes value);

/* Deletes the names from `from` up to but not including `to`. `from` must precede `to`. */
void unmerged_tree_delete_range(struct unmerged *r, struct unmerged_tree *tree, mesh_bytes from, mesh_bytes to);

/* Removes the node of a name from a tree without ranges, as if it had never been put. */
void unmerged_tree_remove(struct unmerged *r, struct unmerged_tree *tree, mesh_bytes name);

/* Returns the root of a version that stays unchanged until unmerged_tree_thaw. */
struct unmerged_node *unmerged_tree_freeze(struct unmerged_tree *tree);
void unmerged_tree_thaw(struct unmerged_tree *tree);

/* Returns the nearest node that is ahead of a bound, in whole or in part, or NULL. */
struct unmerged_node *unmerged_tree_next(struct unmerged_node *root, struct unmerged_bound bound, bool reverse);

/* Returns the bound just past a node. */
struct unmerged_bound unmerged_node_end(const struct unmerged_node *node, bool reverse);

/* These iterate over the nodes in the order of their names. */
struct unmerged_node *unmerged_tree_first(struct unmerged_node *root);
struct unmerged_node *unmerged_tree_after(struct unmerged_node *root, const struct unmerged_node *node);

/* Returns the node that begins at this name, or NULL. */
struct unmerged_node *unmerged_tree_find(struct unmerged_node *root, mesh_bytes name);

#endif
