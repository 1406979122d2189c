/* Cluster-wide queries of the command line: see view.h. */
#include "cli/client/view.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/os/os_clock.h"
#include "base/util/reason.h"
#include "cli/config/command.h"

#define VIEW_KEEP_DEPARTED_NS (UINT64_C(60) * 1000000000)

static int view_compare_nodes(const void *a, const void *b)
{
    return strcmp(((const struct view_node *)a)->name, ((const struct view_node *)b)->name);
}

/* The nodes must have no replies yet. */
static void view_sort(struct view *view)
{
    qsort(view->nodes, view->count, sizeof *view->nodes, view_compare_nodes);
    for (size_t i = 0; i < view->count; i++)
        mesh_buf_init(&view->nodes[i].value); /* qsort moved the buffers */
}

bool view_read(struct view *view, mesh_term info)
{
    if (view_list(view, info) != MESH_OK)
        return false;
    view_sort(view);
    return true;
}

int view_begin(struct view *view, struct client *c)
{
    LOCAL_BUF(info);
    *view = (struct view){.nodes = NULL};
    if (c->store != NULL) {
        view->nodes = must_calloc(1, sizeof *view->nodes);
        view_add(view, mesh_str(c->target), false);
        return EXIT_DONE;
    }
    const int code = client_call(c, c->target, "info", client_no_args(), &info);
    return code != EXIT_DONE || view_read(view, mesh_buf_term(&info)) ? code : client_bad_reply(c, "info");
}

struct view_node *view_find(const struct view *view, const char *name)
{
    for (size_t i = 0; i < view->count; i++)
        if (strcmp(view->nodes[i].name, name) == 0)
            return &view->nodes[i];
    return NULL;
}

bool view_keep_only(struct view *view, const char *name)
{
    const struct view_node *kept = view_find(view, name);
    if (kept == NULL)
        return false;
    view->nodes[0] = *kept;
    view->count = 1;
    mesh_buf_init(&view->nodes[0].value); /* the buffer has moved */
    return true;
}

void view_keep_departed(struct view *view, const struct view *before)
{
    const uint64_t now = os_now_ns();
    struct view_node *all = realloc(view->nodes, (view->count + before->count + 1) * sizeof *all);
    if (all == NULL)
        return; /* departed nodes are then not shown */
    view->nodes = all;
    for (size_t i = 0; i < before->count; i++) {
        const struct view_node *old = &before->nodes[i];
        struct view_node *s = view_find(view, old->name);
        const uint64_t last = old->answered ? old->at_ns : old->last_ns;
        if (s == NULL && last != 0 && now - last < VIEW_KEEP_DEPARTED_NS) {
            s = view_add(view, mesh_str(old->name), false);
            s->gone = s->silent = true;
            reason_fail(&s->why, "%s has left the cluster", s->name);
        }
        if (s != NULL)
            s->last_ns = last;
    }
    view_sort(view);
}

void view_copy_nodes(struct view *view, const struct view *previous)
{
    *view = (struct view){.nodes = calloc(previous->count, sizeof *view->nodes)};
    for (size_t i = 0; view->nodes != NULL && i < previous->count; i++) {
        const struct view_node *old = &previous->nodes[i];
        view_add(view, mesh_str(old->name), old->beam)->silent = !old->beam && !old->answered;
    }
}

void view_query(struct view *view, struct client *c, const char *function, mesh_term args)
{
    const struct admin_request request = client_request(c, function, args, c->timeout_ms);
    view_call(view, &request);
}

bool view_lacks_capability(const mesh_buf *reply)
{
    return reply->len > 0 && mesh_match(mesh_buf_term(reply), "{:error, %{error: :MESH_ENOCAPABILITY}}") == MESH_OK;
}

int view_report_failures(const struct view *view, const struct client *c)
{
    int code = EXIT_DONE;
    for (size_t i = 0; i < view->count; i++) {
        const struct view_node *s = &view->nodes[i];
        if (!s->beam && !s->answered && !view_lacks_capability(&s->value))
            code = client_fail(c, s->why.text);
    }
    return code;
}
