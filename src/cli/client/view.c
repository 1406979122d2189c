/* Cluster-wide queries. A pool of tasks on the hidden node works through the node list. */
#include "cli/client/view.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "cli/config/command.h"
#include "cli/text/terminal.h"
#include "cli/text/text.h"

enum { VIEW_CONCURRENCY = 64 };

#define VIEW_KEEP_DEPARTED_NS (UINT64_C(60) * 1000000000)

static int view_compare_nodes(const void *a, const void *b)
{
    return strcmp(((const struct view_node *)a)->name, ((const struct view_node *)b)->name);
}

static void view_add(struct view *view, mesh_bytes name, bool beam)
{
    struct view_node *s = &view->nodes[view->count++];
    size_t len = name.len < sizeof s->name ? name.len : sizeof s->name - 1;
    memcpy(s->name, name.data, len);
    s->name[len] = '\0';
    s->beam = beam;
}

bool view_read(struct view *view, mesh_term info)
{
    mesh_term links, link;
    mesh_bytes name, kind;
    uint32_t count;
    *view = (struct view){.nodes = NULL};
    if (mesh_match(info, "%{name: ~b, links: ~t}", &name, &links) != MESH_OK)
        return false;
    mesh_reader r = mesh_reader_of(links);
    if (mesh_read_list(&r, &count) != MESH_OK || (view->nodes = calloc((size_t)count + 1, sizeof *view->nodes)) == NULL)
        return false;
    for (uint32_t i = 0; i <= count; i++)
        mesh_buf_init(&view->nodes[i].value);
    view_add(view, name, false);
    for (uint32_t i = 0; i < count; i++) {
        if (mesh_read_term(&r, &link) != MESH_OK || mesh_match(link, "%{name: ~b, kind: ~a}", &name, &kind) != MESH_OK)
            return false;
        view_add(view, name, kind.len != 1 || memcmp(kind.data, "c", 1) != 0);
    }
    qsort(view->nodes, view->count, sizeof *view->nodes, view_compare_nodes);
    for (size_t i = 0; i < view->count; i++)
        mesh_buf_init(&view->nodes[i].value); /* qsort moved the buffers */
    return true;
}

int view_begin(struct view *view, struct client *c)
{
    mesh_buf info;
    *view = (struct view){.nodes = NULL};
    if (c->store != NULL) {
        view->nodes = text_check_alloc(calloc(1, sizeof *view->nodes));
        view_add(view, mesh_str(c->target), false);
        mesh_buf_init(&view->nodes[0].value);
        return EXIT_DONE;
    }
    int code = client_call(c, "info", client_no_args(), c->timeout_ms, &info);
    if (code == EXIT_DONE && !view_read(view, mesh_buf_term(&info)))
        code = client_bad_reply(c, "info");
    mesh_buf_fini(&info);
    return code;
}

static struct view_node *view_find(const struct view *view, const char *name)
{
    for (size_t i = 0; i < view->count; i++)
        if (strcmp(view->nodes[i].name, name) == 0)
            return &view->nodes[i];
    return NULL;
}

void view_keep_departed(struct view *view, const struct view *before)
{
    const uint64_t now = terminal_now_ns();
    struct view_node *all = realloc(view->nodes, (view->count + before->count + 1) * sizeof *all);
    if (all == NULL)
        return; /* departed nodes are then not shown */
    view->nodes = all;
    for (size_t i = 0; i < before->count; i++) {
        const struct view_node *old = &before->nodes[i];
        struct view_node *s = view_find(view, old->name);
        const uint64_t last = old->answered ? old->at_ns : old->last_ns;
        if (s == NULL && last != 0 && now - last < VIEW_KEEP_DEPARTED_NS) {
            s = &view->nodes[view->count++];
            *s = (struct view_node){.gone = true, .silent = true};
            memcpy(s->name, old->name, sizeof s->name);
            text_fail(&s->why, "%s has left the cluster", s->name);
        }
        if (s != NULL)
            s->last_ns = last;
    }
    qsort(view->nodes, view->count, sizeof *view->nodes, view_compare_nodes);
    for (size_t i = 0; i < view->count; i++)
        mesh_buf_init(&view->nodes[i].value); /* qsort moved the buffers */
}

void view_copy_nodes(struct view *view, const struct view *previous)
{
    *view = (struct view){.nodes = calloc(previous->count, sizeof *view->nodes), .count = previous->count};
    if (view->nodes == NULL)
        view->count = 0;
    for (size_t i = 0; i < view->count; i++) {
        struct view_node *s = &view->nodes[i];
        memcpy(s->name, previous->nodes[i].name, sizeof s->name);
        s->beam = previous->nodes[i].beam;
        s->silent = !s->beam && !previous->nodes[i].answered;
        mesh_buf_init(&s->value);
    }
}

void view_fini(struct view *view)
{
    for (size_t i = 0; i < view->count; i++)
        mesh_buf_fini(&view->nodes[i].value);
    free(view->nodes);
}

struct view_job {
    struct view *view;
    struct client *client;
    const char *function;
    mesh_term args;
    atomic_size_t next; /* next node index; relaxed, because mesh_await publishes the results */
};

static int view_work(mesh_node *node, void *arg)
{
    struct view_job *r = arg;
    (void)node;
    for (;;) {
        size_t i = atomic_fetch_add_explicit(&r->next, 1, memory_order_relaxed);
        if (i >= r->view->count)
            return MESH_OK;
        struct view_node *s = &r->view->nodes[i];
        if (s->beam || s->silent)
            continue;
        s->answered =
            client_try_call(r->client, s->name, r->function, r->args, r->client->timeout_ms, &s->value, &s->why);
        s->at_ns = terminal_now_ns();
    }
}

void view_query(struct view *view, struct client *c, const char *function, mesh_term args)
{
    struct view_job job = {.view = view, .client = c, .function = function, .args = args};
    mesh_task *tasks[VIEW_CONCURRENCY];
    size_t count = 0;
    while (c->store == NULL && count < VIEW_CONCURRENCY && count < view->count &&
           mesh_spawn(c->node, view_work, &job, &tasks[count]) == MESH_OK)
        count++;
    if (count == 0)
        (void)view_work(c->node, &job);
    while (count > 0)
        (void)mesh_await(tasks[--count], 0, NULL);
}

bool view_lacks_capability(const struct view_node *node)
{
    return node->value.len > 0 &&
           mesh_match(mesh_buf_term(&node->value), "{:error, %{error: :MESH_ENOCAPABILITY}}") == MESH_OK;
}

int view_report_failures(const struct view *view, const struct client *c)
{
    int code = EXIT_DONE;
    for (size_t i = 0; i < view->count; i++) {
        const struct view_node *s = &view->nodes[i];
        if (!s->beam && !s->answered && !view_lacks_capability(s))
            code = client_fail(c, s->why.text);
    }
    return code;
}
