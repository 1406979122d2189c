/* The ordered set of recent_tree.h, as a treap: a search tree whose nodes also form a heap of random priorities. Unlike
 * the tree of base/tree.h it has no parent links, so versions can share nodes, and it drops a range of any size in
 * logarithmic time. The depth of its recursions is logarithmic too, whatever the names are. */
#include "store/recent_tree.h"

#include <assert.h>

#include "base/bytes.h"
#include "store/recent.h"

/* ---- Lookups ---- */

bool recent_is_ahead(struct recent_bound bound, mesh_bytes name, bool reverse)
{
    const int order = bytes_compare(name, bound.name);
    return reverse ? order < 0 : order > 0 || (order == 0 && bound.inclusive);
}

struct recent_node *recent_tree_next(struct recent_node *root, struct recent_bound bound, bool reverse)
{
    struct recent_node *found = NULL;
    for (struct recent_node *n = root; n != NULL;) {
        const bool ahead = n->is_range && !reverse ? bytes_compare(n->value, bound.name) > 0
                                                   : recent_is_ahead(bound, n->name, reverse);
        found = ahead ? n : found;
        n = ahead == reverse ? n->right : n->left;
    }
    return found;
}

struct recent_bound recent_node_end(const struct recent_node *node, bool reverse)
{
    return node->is_range && !reverse ? (struct recent_bound){node->value, true}
                                      : (struct recent_bound){node->name, false};
}

struct recent_node *recent_tree_first(struct recent_node *root)
{
    return recent_tree_next(root, (struct recent_bound){.inclusive = true}, false);
}

struct recent_node *recent_tree_after(struct recent_node *root, const struct recent_node *node)
{
    return recent_tree_next(root, recent_node_end(node, false), false);
}

struct recent_node *recent_tree_find(struct recent_node *root, mesh_bytes name)
{
    for (int order; root != NULL && (order = bytes_compare(name, root->name)) != 0;)
        root = order < 0 ? root->left : root->right;
    return root;
}

/* ---- Versions ---- */

struct recent_node *recent_tree_freeze(struct recent_tree *tree)
{
    tree->epoch++;
    tree->readers++;
    return tree->root;
}

void recent_tree_thaw(struct recent_tree *tree)
{
    assert(tree->readers > 0);
    tree->readers--;
}

/* Prepares a node for a change of its subtree. Returns it, or a copy if a reader may see it. */
static struct recent_node *recent_tree_own(struct recent *r, const struct recent_tree *tree, struct recent_node *n)
{
    if (tree->readers > 0 && n->epoch != tree->epoch) {
        const int64_t added = atomic_load_explicit(&n->added, memory_order_relaxed);
        struct recent_node *copy = recent_alloc(r, sizeof *copy);
        *copy = (struct recent_node){n->left,     n->right,    n->name,     n->value,      n->since,
                                     tree->epoch, n->priority, n->is_range, .added = added};
        n = copy;
    }
    atomic_store_explicit(&n->subtree_added, RECENT_UNCOUNTED, memory_order_relaxed);
    return n;
}

/* ---- Changes ---- */

/* Divides a subtree into the nodes that begin before a bound, and the others. */
static void recent_tree_split(struct recent *r, const struct recent_tree *tree, struct recent_node *n,
                              struct recent_bound at, struct recent_node **before, struct recent_node **after)
{
    while (n != NULL) {
        n = recent_tree_own(r, tree, n);
        if (recent_is_ahead(at, n->name, false)) {
            *after = n;
            after = &n->left;
            n = n->left;
        } else {
            *before = n;
            before = &n->right;
            n = n->right;
        }
    }
    *before = *after = NULL;
}

static struct recent_node *recent_tree_join(struct recent *r, const struct recent_tree *tree,
                                            struct recent_node *before, struct recent_node *after)
{
    if (before == NULL || after == NULL)
        return before != NULL ? before : after;
    struct recent_node *top = recent_tree_own(r, tree, before->priority > after->priority ? before : after);
    if (before->priority > after->priority)
        top->right = recent_tree_join(r, tree, top->right, after);
    else
        top->left = recent_tree_join(r, tree, before, top->left);
    return top;
}

/* Removes the nodes that begin at `from` or later, and before `to`. */
static void recent_tree_cut(struct recent *r, struct recent_tree *tree, mesh_bytes from, struct recent_bound to)
{
    struct recent_node *before, *rest, *removed, *after;
    recent_tree_split(r, tree, tree->root, (struct recent_bound){from, true}, &before, &rest);
    recent_tree_split(r, tree, rest, to, &removed, &after);
    tree->root = recent_tree_join(r, tree, before, after);
}

/* Sets *found to the node of a name, which it adds if necessary. Returns the new top of the subtree. */
static struct recent_node *recent_tree_reach(struct recent *r, const struct recent_tree *tree, struct recent_node *n,
                                             mesh_bytes name, struct recent_node **found)
{
    if (n == NULL) {
        const uint32_t priority = (uint32_t)siphash13(r->key, &r->nodes, sizeof r->nodes);
        r->nodes++;
        n = recent_alloc(r, sizeof *n);
        *n = (struct recent_node){
            .name = name, .epoch = tree->epoch, .priority = priority, .subtree_added = RECENT_UNCOUNTED};
        return *found = n;
    }
    n = recent_tree_own(r, tree, n);
    const int order = bytes_compare(name, n->name);
    if (order == 0)
        return *found = n;
    struct recent_node **link = order < 0 ? &n->left : &n->right;
    struct recent_node *child = *link = recent_tree_reach(r, tree, *link, name, found);
    if (child->priority <= n->priority)
        return n;
    struct recent_node **inner = order < 0 ? &child->right : &child->left;
    *link = *inner;
    *inner = n;
    return child;
}

/* Adds a node, or replaces the one that begins at the same name. */
static struct recent_node *recent_tree_set(struct recent *r, struct recent_tree *tree, mesh_bytes name,
                                           mesh_bytes value, bool is_range)
{
    struct recent_node *n;
    tree->root = recent_tree_reach(r, tree, tree->root, name, &n);
    n->value = value;
    n->is_range = is_range;
    atomic_store_explicit(&n->added, RECENT_UNCOUNTED, memory_order_relaxed);
    return n;
}

/* Takes a name out of the range that covers it, if there is one. */
static void recent_tree_uncover(struct recent *r, struct recent_tree *tree, mesh_bytes name)
{
    const struct recent_node *range = recent_tree_next(tree->root, (struct recent_bound){name, true}, false);
    if (range == NULL || !range->is_range || bytes_compare(range->name, name) > 0)
        return;
    const mesh_bytes first = range->name, to = range->value;
    uint8_t *bytes = recent_alloc(r, name.len + 1);
    *bytes_put(bytes, name.data, name.len) = 0;
    const mesh_bytes successor = {bytes, name.len + 1};
    if (!bytes_equal(first, name))
        recent_tree_set(r, tree, first, (mesh_bytes){bytes, name.len}, true);
    if (!bytes_equal(successor, to))
        recent_tree_set(r, tree, successor, to, true);
}

struct recent_node *recent_tree_put(struct recent *r, struct recent_tree *tree, mesh_bytes name, mesh_bytes value)
{
    if (tree->has_ranges)
        recent_tree_uncover(r, tree, name);
    return recent_tree_set(r, tree, name, value, false);
}

void recent_tree_delete_range(struct recent *r, struct recent_tree *tree, mesh_bytes from, mesh_bytes to)
{
    assert(bytes_compare(from, to) < 0);
    const struct recent_node *first = recent_tree_next(tree->root, (struct recent_bound){from, false}, true);
    const struct recent_node *last = recent_tree_next(tree->root, (struct recent_bound){to, false}, true);
    if (first != NULL && first->is_range && bytes_compare(first->value, from) >= 0)
        from = first->name;
    if (last != NULL && last->is_range && bytes_compare(last->value, to) > 0)
        to = last->value;
    recent_tree_cut(r, tree, from, (struct recent_bound){to, true});
    recent_tree_set(r, tree, from, to, true);
    tree->has_ranges = true;
}

void recent_tree_remove(struct recent *r, struct recent_tree *tree, mesh_bytes name)
{
    assert(!tree->has_ranges);
    recent_tree_cut(r, tree, name, (struct recent_bound){name, false});
}
