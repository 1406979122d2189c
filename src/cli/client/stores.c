/* Finding the stores of a cluster, and paging through their letters: see stores.h. */
#include "cli/client/stores.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"

static bool stores_read_reply(const struct view_node *node, mesh_bytes *label, bool *has_module)
{
    return node->answered &&
           mesh_match(mesh_buf_term(&node->value), "{:ok, %{store: ~b, has_module: ~o}}", label, has_module) == MESH_OK;
}

static void stores_add(struct stores *stores, const struct view_node *node)
{
    struct stores_store found = {.node = node->name}, *store = stores->all;
    if (!stores_read_reply(node, &found.label, &found.has_module)) {
        stores->silent += !node->beam;
        return;
    }
    stores->any_node = stores->any_node != NULL ? stores->any_node : node->name;
    if (found.label.len == 0)
        return;
    while (store < stores->all + stores->count && !bytes_equal(store->label, found.label))
        store++;
    if (store == stores->all + stores->count)
        stores->all[stores->count++] = found;
    else if (found.has_module && !store->has_module)
        *store = found;
}

int stores_find(struct stores *stores, struct client *c, const char *capability, const char *module)
{
    *stores = (struct stores){.all = NULL};
    LOCAL_BUF(args);
    const int rc = module != NULL ? mesh_build(&args, "[~s, ~s]", capability, module) : mesh_build(&args, "[]");
    int code = rc == MESH_OK ? view_begin(&stores->view, c) : client_fail(c, mesh_strerror(rc));
    if (code == EXIT_DONE) {
        view_query(&stores->view, c, "store", mesh_buf_term(&args));
        stores->all = must_calloc(stores->view.count, sizeof *stores->all);
        for (size_t i = 0; i < stores->view.count; i++)
            stores_add(stores, &stores->view.nodes[i]);
    }
    if (code != EXIT_DONE || stores->any_node != NULL)
        return code;
    (void)stores_report(stores, c);
    return client_fail(c, "no node can read the store for this command; use --store");
}

void stores_fini(struct stores *stores)
{
    view_fini(&stores->view);
    free(stores->all);
}

int stores_report(const struct stores *stores, const struct client *c)
{
    for (const struct view_node *n = stores->view.nodes; n < stores->view.nodes + stores->view.count; n++)
        if (!n->beam && !n->answered)
            (void)client_fail(c, n->why.text);
    return stores->silent > 0 ? EXIT_FAILED : EXIT_DONE;
}

const char *stores_member(const struct stores *stores, const struct stores_store *store, mesh_bytes node)
{
    mesh_bytes label;
    bool has_module;
    for (const struct view_node *n = stores->view.nodes; n < stores->view.nodes + stores->view.count; n++)
        if (bytes_equal(mesh_str(n->name), node) && stores_read_reply(n, &label, &has_module) &&
            bytes_equal(label, store->label))
            return n->name;
    return NULL;
}

/* The node that replies becomes the target, for the next page. */
int stores_call_holder(struct client *c, const char *function, mesh_term args, mesh_buf *value)
{
    struct view view = {.nodes = NULL};
    mesh_reason reason;
    mesh_buf_init(value);
    bool done = client_try_holder(c, c->target, function, args, value, &reason);
    const int code = done || !view_lacks_capability(value) ? EXIT_DONE : view_begin(&view, c);
    for (size_t i = 0; code == EXIT_DONE && i < view.count && !done; i++) {
        const struct view_node *n = &view.nodes[i];
        mesh_reason other;
        if (n->beam || strcmp(n->name, c->target) == 0)
            continue;
        done = client_try_holder(c, n->name, function, args, value, &other);
        if (done)
            memcpy(c->target, n->name, sizeof c->target);
        else if (!view_lacks_capability(value))
            reason = other;
    }
    view_fini(&view);
    return done || code != EXIT_DONE ? code : client_fail(c, reason.text);
}

static int stores_build_filter(const struct stores_filter *filter, mesh_buf *out)
{
    const char *const keys[] = {"capability", "module", "id", "kind"};
    const char *const values[] = {filter->capability, filter->module, filter->id, filter->kind};
    int rc = mesh_put_map(out, ARRAY_LENGTH(keys) + 1);
    for (size_t i = 0; i < ARRAY_LENGTH(keys) && rc == MESH_OK; i++) {
        rc = mesh_put_atom(out, mesh_str(keys[i]));
        if (rc == MESH_OK && values[i] == NULL)
            rc = mesh_put_nil(out);
        else if (rc == MESH_OK)
            rc = (strcmp(keys[i], "kind") == 0 ? mesh_put_atom : mesh_put_binary)(out, mesh_str(values[i]));
    }
    rc = rc ? rc : mesh_put_atom(out, mesh_str("in_transit"));
    return rc ? rc : mesh_put_bool(out, filter->in_transit);
}

int stores_list_letters(struct client *c, const struct stores_store *store, const struct stores_filter *filter,
                        bool (*found)(void *context, mesh_term letter), void *context)
{
    mesh_term list, next, letter;
    LOCAL_BUF(like);
    LOCAL_BUF(args);
    int rc = stores_build_filter(filter, &like);
    rc = rc ? rc : mesh_build(&args, "[~t, nil]", mesh_buf_term(&like));
    for (bool more = true; more && rc == MESH_OK;) {
        LOCAL_BUF(reply);
        const int code = client_call(c, store->node, "letters", mesh_buf_term(&args), &reply);
        if (code != EXIT_DONE)
            return code;
        if (mesh_match(mesh_buf_term(&reply), "{:ok, %{letters: ~t, next: ~t}}", &list, &next) != MESH_OK ||
            items_of(list).rc != MESH_OK)
            return client_bad_reply(c, "letters");
        for (struct item_cursor at = items_of(list); more && items_next(&at, &letter);)
            more = found(context, letter);
        more = more && mesh_match(next, "nil") != MESH_OK;
        rc = mesh_build(&args, "[~t, ~t]", mesh_buf_term(&like), next);
    }
    return rc == MESH_OK ? EXIT_DONE : client_fail(c, mesh_strerror(rc));
}
