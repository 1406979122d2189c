/* An intrusive ordered set: an AVL tree with parent links. It never allocates, and is not thread-safe. Searches,
 * insertions and removals take O(log n), and a walk takes O(1) for each node. A zeroed tree is empty. */
#ifndef BASE_UTIL_TREE_H
#define BASE_UTIL_TREE_H

#include <stddef.h>

struct tree_node {
    struct tree_node *child[2], *parent; /* child[0] has the smaller keys */
    int height;
};

struct tree {
    struct tree_node *root;
    size_t count;
};

/* Returns < 0, 0 or > 0 as the key is less than, equal to or greater than the node's. */
typedef int (*tree_compare_fn)(const void *key, const struct tree_node *node);

/* These functions find a node, and return NULL if there is no such node. tree_first_from finds the first node whose key
 * is at least `key`, and tree_last_before the last one whose key is less. */
struct tree_node *tree_find(const struct tree *tree, const void *key, tree_compare_fn compare);
struct tree_node *tree_first_from(const struct tree *tree, const void *key, tree_compare_fn compare);
struct tree_node *tree_last_before(const struct tree *tree, const void *key, tree_compare_fn compare);
struct tree_node *tree_first(const struct tree *tree);
struct tree_node *tree_last(const struct tree *tree);
struct tree_node *tree_next(const struct tree_node *node);
struct tree_node *tree_previous(const struct tree_node *node);

/* Adds a node whose key is not in the tree. */
void tree_insert(struct tree *tree, struct tree_node *node, const void *key, tree_compare_fn compare);

/* Removes a node. Pointers to other nodes stay valid, so an iteration can continue if it got the next node first. */
void tree_remove(struct tree *tree, struct tree_node *node);

#endif
