/* Admin client: its calls to one node or to all, the explanations of their failures, and its output. */
#include "cli/client/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/admin.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/os/journal.h"
#include "base/util/os/os_clock.h"
#include "base/util/reason.h"
#include "cli/config/command.h"
#include "cli/text/screen.h"
#include "cli/text/terminal.h"
#include "cli/text/text.h"

void client_init(struct client *c, const struct command *command)
{
    *c = (struct client){
        .command = command, .timeout_ms = CLIENT_TIMEOUT_MS, .failure = {.lock = PTHREAD_MUTEX_INITIALIZER}};
}

void client_fini(struct client *c)
{
    (void)mesh_node_stop(c->node);
    (void)mesh_store_close(c->store);
    resolved_fini(&c->resolved);
}

/* ---- Command line ---- */

/* Whether a text has 1 to max_bytes bytes. An absent text, NULL, is also accepted. */
static bool client_fits(const char *text, size_t max_bytes)
{
    return text == NULL || (text[0] != '\0' && strlen(text) <= max_bytes);
}

int client_check_process(const struct client *c, const char *capability, const char *module, const char *id)
{
    if (!client_fits(capability, MESH_NAME_SIZE - 1) || !client_fits(module, MESH_NAME_SIZE - 1))
        return command_usage_error(c->command, "%s", mesh_strerror(MESH_EBADNAME));
    return client_fits(id, MESH_ID_MAX) ? EXIT_DONE : command_usage_error(c->command, "%s", mesh_strerror(MESH_EBADID));
}

/* ---- Errors ---- */

void client_write_between(FILE *to, const char *before, mesh_bytes text, const char *after)
{
    fputs(before, to);
    text_write(to, text);
    fputs(after, to);
}

int client_fail(const struct client *c, const char *text)
{
    fprintf(stderr, "%smesh %s", journal_prefix(MESH_LOG_ERROR), c->command->name);
    client_write_between(stderr, ": ", mesh_str(text), "\n");
    return EXIT_FAILED;
}

/* ---- Calls ---- */

bool client_get_failure(struct client *c, const char *node, char *why, size_t size)
{
    struct failure *t = &c->failure;
    pthread_mutex_lock(&t->lock);
    bool known = strcmp(t->peer, node) == 0;
    if (known)
        snprintf(why, size, "%s", t->why);
    pthread_mutex_unlock(&t->lock);
    return known;
}

static bool client_explain_no_reply(const struct admin_request *request, const struct admin_failure *f,
                                    mesh_reason *reason)
{
    char why[256];
    if (f->error == MESH_ELOST && client_get_failure(request->context, f->node, why, sizeof why))
        return reason_fail(reason, "cannot connect to %s: %s", f->node, why);
    if (f->error == MESH_ELOST)
        return reason_fail(reason, "cannot connect to %s, or the connection was lost", f->node);
    if (f->error == MESH_ETIMEOUT)
        return reason_fail(reason, "%s did not respond within %" PRIu32 " ms", f->node, request->timeout_ms);
    return reason_fail(reason, "%s: %s", f->node, mesh_strerror(f->error));
}

static bool client_explain_refusal(const struct admin_failure *f, mesh_reason *reason)
{
    const char *name = f->name.data, *text = f->text.data;
    const int cut = f->text.len < 256 ? (int)f->text.len : 256;
    char shown[CLIENT_REASON_SIZE];
    if (f->store_error.text[0] != '\0')
        return reason_fail(reason, "%.*s: %s", cut, text, f->store_error.text);
    if (mesh_match(f->reason, "nil") == MESH_OK)
        return reason_fail(reason, "%.*s: %.*s", (int)f->name.len, name, cut, text);
    return reason_fail(reason, "%.*s: %.*s: %s", (int)f->name.len, name, cut, text,
                       mesh_inspect_text(f->reason, shown, sizeof shown));
}

static bool client_explain(const struct admin_request *request, const struct admin_failure *f, mesh_reason *reason)
{
    char text[128];
    switch (f->cause) {
    case ADMIN_NO_REPLY:
        return client_explain_no_reply(request, f, reason);
    case ADMIN_REFUSED:
        return client_explain_refusal(f, reason);
    case ADMIN_UNDEFINED:
        return reason_fail(reason, "%s has no function %s:%s: not a Mesh C node, or an incompatible version", f->node,
                           ADMIN_MODULE, request->function);
    case ADMIN_OVERLOADED:
        return reason_fail(reason, "%s is overloaded; try again later", f->node);
    case ADMIN_REDIRECTED:
        return reason_fail(reason, "too many redirects: the shard is moving between nodes; try again");
    default:
        return reason_fail(reason, "%s: %s:%s failed: %s", f->node, ADMIN_MODULE, request->function,
                           mesh_inspect_text(f->reason, text, sizeof text));
    }
}

struct admin_request client_request(struct client *c, const char *function, mesh_term args, uint32_t timeout_ms)
{
    return (struct admin_request){.node = c->node,
                                  .store = c->store,
                                  .through = c->target,
                                  .function = function,
                                  .args = args,
                                  .timeout_ms = timeout_ms,
                                  .explain = client_explain,
                                  .context = c};
}

bool client_try_call(struct client *c, const char *node, const char *function, mesh_term args, uint32_t timeout_ms,
                     mesh_buf *value, mesh_reason *reason)
{
    const struct admin_request request = client_request(c, function, args, timeout_ms);
    return admin_client_call(&request, node, value, reason) == MESH_OK;
}

int client_call(struct client *c, const char *node, const char *function, mesh_term args, mesh_buf *value)
{
    mesh_reason reason;
    mesh_buf_init(value);
    return client_try_call(c, node, function, args, c->timeout_ms, value, &reason) ? EXIT_DONE
                                                                                   : client_fail(c, reason.text);
}

uint32_t client_work_ms(const struct client *c)
{
    return c->timeout_ms - c->timeout_ms / 10;
}

bool client_try_holder(struct client *c, const char *node, const char *function, mesh_term args, mesh_buf *value,
                       mesh_reason *reason)
{
    const struct admin_request request = client_request(c, function, args, c->timeout_ms);
    char at[MESH_NAME_SIZE];
    snprintf(at, sizeof at, "%s", node);
    return admin_client_call(&request, at, value, reason) == MESH_OK &&
           admin_client_follow(&request, at, value, reason) == MESH_OK;
}

int client_bad_reply(const struct client *c, const char *function)
{
    return command_fail(c->command, "%s: unexpected reply from %s:%s (incompatible version?)", c->target, ADMIN_MODULE,
                        function);
}

mesh_term client_built_args(const mesh_buf *buf, int rc)
{
    if (rc == MESH_OK)
        return mesh_buf_term(buf);
    fprintf(stderr, "mesh: %s\n", mesh_strerror(rc));
    abort();
}

mesh_term client_no_args(void)
{
    return mesh_constant("[]");
}

void client_announce(const struct client *c)
{
    if (c->store != NULL)
        return;
    fprintf(stderr, "mesh %s", c->command->name);
    client_write_between(stderr, ": connected to ", mesh_str(c->target), "\n");
}

void client_print(const struct client *c, struct columns *table)
{
    const size_t width = terminal_is(stdout) ? screen_size().width : SIZE_MAX;
    if (c->json)
        columns_print_json(table, stdout);
    else
        columns_print_parts(table, stdout, terminal_colours(stdout), width);
    columns_destroy(table);
}

/* ---- Cluster-wide queries ---- */

#define VIEW_KEEP_DEPARTED_NS (UINT64_C(60) * 1000000000)

static int client_compare_nodes(const void *a, const void *b)
{
    return strcmp(((const struct view_node *)a)->name, ((const struct view_node *)b)->name);
}

/* Sorts a view by node name. The nodes must have no replies yet. */
static void client_sort_view(struct view *view)
{
    qsort(view->nodes, view->count, sizeof *view->nodes, client_compare_nodes);
    for (size_t i = 0; i < view->count; i++)
        mesh_buf_init(&view->nodes[i].value); /* qsort moved the buffers */
}

bool view_read(struct view *view, mesh_term info)
{
    if (view_list(view, info) != MESH_OK)
        return false;
    client_sort_view(view);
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
    client_sort_view(view);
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
