/* An intrusive AVL tree: see tree.h. An insertion or removal rebalances the nodes on its path to the root. */
#include "base/util/tree.h"

#include <assert.h>

struct tree_node *tree_find(const struct tree *tree, const void *key, tree_compare_fn compare)
{
    struct tree_node *node = tree->root;
    for (int order; node != NULL && (order = compare(key, node)) != 0;)
        node = node->child[order > 0];
    return node;
}

/* Returns the nearest node before the key (side 0), or at or after it (side 1). */
static struct tree_node *tree_nearest(const struct tree *tree, const void *key, tree_compare_fn compare, int side)
{
    struct tree_node *nearest[2] = {NULL, NULL};
    for (struct tree_node *node = tree->root; node != NULL;) {
        const int is_before = compare(key, node) > 0;
        nearest[!is_before] = node;
        node = node->child[is_before];
    }
    return nearest[side];
}

struct tree_node *tree_first_from(const struct tree *tree, const void *key, tree_compare_fn compare)
{
    return tree_nearest(tree, key, compare, 1);
}

struct tree_node *tree_last_before(const struct tree *tree, const void *key, tree_compare_fn compare)
{
    return tree_nearest(tree, key, compare, 0);
}

static struct tree_node *tree_outermost(struct tree_node *node, int side)
{
    while (node != NULL && node->child[side] != NULL)
        node = node->child[side];
    return node;
}

struct tree_node *tree_first(const struct tree *tree)
{
    return tree_outermost(tree->root, 0);
}

struct tree_node *tree_last(const struct tree *tree)
{
    return tree_outermost(tree->root, 1);
}

static struct tree_node *tree_neighbour(const struct tree_node *node, int side)
{
    if (node->child[side] != NULL)
        return tree_outermost(node->child[side], !side);
    while (node->parent != NULL && node->parent->child[side] == node)
        node = node->parent;
    return node->parent;
}

struct tree_node *tree_next(const struct tree_node *node)
{
    return tree_neighbour(node, 1);
}

struct tree_node *tree_previous(const struct tree_node *node)
{
    return tree_neighbour(node, 0);
}

static int tree_height(const struct tree_node *node)
{
    return node != NULL ? node->height : 0;
}

static void tree_update_height(struct tree_node *node)
{
    const int lesser = tree_height(node->child[0]), greater = tree_height(node->child[1]);
    node->height = 1 + (lesser > greater ? lesser : greater);
}

static void tree_set_child(struct tree_node *parent, int side, struct tree_node *child)
{
    parent->child[side] = child;
    if (child != NULL)
        child->parent = parent;
}

/* Puts `heir`, which may be NULL, in the place of `node` under that node's parent, or at the root. */
static void tree_replace(struct tree *tree, const struct tree_node *node, struct tree_node *heir)
{
    if (node->parent != NULL) {
        tree_set_child(node->parent, node->parent->child[1] == node, heir);
        return;
    }
    tree->root = heir;
    if (heir != NULL)
        heir->parent = NULL;
}

/* Rotates the tree so that the child on `side` takes the node's place, and returns that child. */
static struct tree_node *tree_rotate(struct tree *tree, struct tree_node *node, int side)
{
    struct tree_node *lifted = node->child[side];
    assert(lifted != NULL);
    tree_replace(tree, node, lifted);
    tree_set_child(node, side, lifted->child[!side]);
    tree_set_child(lifted, !side, node);
    tree_update_height(node);
    tree_update_height(lifted);
    return lifted;
}

static void tree_rebalance(struct tree *tree, struct tree_node *node)
{
    for (; node != NULL; node = node->parent) {
        const int before = node->height, side = tree_height(node->child[1]) > tree_height(node->child[0]);
        struct tree_node *higher = node->child[side];
        tree_update_height(node);
        if (higher != NULL && higher->height > tree_height(node->child[!side]) + 1) {
            if (tree_height(higher->child[!side]) > tree_height(higher->child[side]))
                tree_rotate(tree, higher, !side);
            node = tree_rotate(tree, node, side);
        }
        if (node->height == before)
            return;
    }
}

void tree_insert(struct tree *tree, struct tree_node *node, const void *key, tree_compare_fn compare)
{
    struct tree_node *parent = NULL, **link = &tree->root;
    while (*link != NULL) {
        parent = *link;
        const int order = compare(key, parent);
        assert(order != 0);
        link = &parent->child[order > 0];
    }
    *node = (struct tree_node){.parent = parent, .height = 1};
    *link = node;
    tree->count++;
    tree_rebalance(tree, parent);
}

void tree_remove(struct tree *tree, struct tree_node *node)
{
    struct tree_node *lowest = node->parent; /* the lowest node that loses a descendant */
    if (node->child[0] == NULL || node->child[1] == NULL) {
        tree_replace(tree, node, node->child[node->child[0] == NULL]);
    } else {
        struct tree_node *successor = tree_outermost(node->child[1], 0);
        lowest = successor->parent != node ? successor->parent : successor;
        tree_replace(tree, successor, successor->child[1]);
        tree_replace(tree, node, successor);
        tree_set_child(successor, 0, node->child[0]);
        tree_set_child(successor, 1, node->child[1]);
        successor->height = node->height;
    }
    tree->count--;
    tree_rebalance(tree, lowest);
}
