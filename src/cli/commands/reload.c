/* mesh reload: makes a node, or each node of a cluster in turn, load its module files again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/journal.h"
#include "base/util/os/os_clock.h"
#include "cli/client/client.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/text.h"
#include "gateway/routes/admin_client.h"

enum { CLI_RELOAD_CANARY_MS = 10000, CLI_RELOAD_WAIT_MS = 5000, CLI_RELOAD_MAX_MS = 600000, CLI_RELOAD_FILES_MAX = 64 };
enum { CLI_RELOAD_WATCH_MS = 500 }; /* how long a node must survive the new code */

static const char cli_reload_description[] =
    "A node that runs with --reloadable reads its module files again, from its own paths. It tries the changed\n"
    "ones in a child process, and keeps the old code if one fails. Processes keep their state, and clients stay\n"
    "connected. The table counts the processes that have switched to the new code, are waiting to, have refused\n"
    "it, or switch at their next start because they have no snapshot. The exit code is 1 if a file fails, a\n"
    "process refuses or hangs while switching, or the node crashes. With --all, it is also 1 if nodes end with\n"
    "different builds of a file.\n\n"
    "Changes to the types of saved data are listed on stderr. A build that would misread such data is refused.\n\n"
    "For this command, --timeout-ms is the time that the files may take to load, and defaults to 10000.\n";

struct cli_reload {
    struct client *client;
    bool all, only_reloadable, status, strict;
    uint32_t canary_ms, wait_ms;
    size_t nodes_left;     /* the nodes still to be reloaded after the current one */
    bool has_switched;     /* a process on some node has switched to the new code */
    mesh_term differences; /* the differences of types in the current node's reply, or empty */
    struct columns *table;
};

static const struct flag cli_reload_flags[] = {
    {"all", NULL,
     "reload every node in the order of their names, and stop at the first failure. If a node does not respond, or has "
     "module files and is not reloadable, none is reloaded",
     FLAG_FIELD(struct cli_reload, all)},
    {"only-reloadable", NULL, "with --all: skip the nodes that are not reloadable",
     FLAG_FIELD(struct cli_reload, only_reloadable), .needs = "all"},
    {"status", NULL, "change nothing, and show the counts and builds", FLAG_FIELD(struct cli_reload, status)},
    {"strict", NULL, "also keep the old code if saved data is unreadable to the new",
     FLAG_FIELD(struct cli_reload, strict)},
    {"wait-ms", "N", "time to wait for the processes of each node to switch", FLAG_FIELD(struct cli_reload, wait_ms),
     .max = CLI_RELOAD_MAX_MS, .fallback = CLI_RELOAD_WAIT_MS},
    {0}};

/* A reply of mesh_admin:reload or reload_status. */
struct cli_reload_reply {
    bool reloadable, rejected;
    uint64_t changed, switched, waiting, refused, next_start;
    mesh_term refusal;
    size_t file_count;
    mesh_bytes files[CLI_RELOAD_FILES_MAX], builds[CLI_RELOAD_FILES_MAX], symbols[CLI_RELOAD_FILES_MAX];
};

static bool cli_reload_read(mesh_term term, struct cli_reload_reply *out)
{
    mesh_term files, file;
    if (mesh_match(term,
                   "{:ok, %{reloadable: ~o, changed: ~u, switched: ~u, waiting: ~u, refused: ~u, next_start: ~u, "
                   "rejected: ~o, refusal: ~t, files: ~t}}",
                   &out->reloadable, &out->changed, &out->switched, &out->waiting, &out->refused, &out->next_start,
                   &out->rejected, &out->refusal, &files) != MESH_OK)
        return false;
    struct item_cursor at = items_of(files);
    out->file_count = at.left < CLI_RELOAD_FILES_MAX ? at.left : CLI_RELOAD_FILES_MAX;
    for (size_t i = 0; i < out->file_count; i++)
        if (!items_next(&at, &file) || mesh_match(file, "%{file: ~b, build: ~b, shared_symbol: ~b}", &out->files[i],
                                                  &out->builds[i], &out->symbols[i]) != MESH_OK)
            return false;
    return at.rc == MESH_OK;
}

/* ---- Output ---- */

/* Prints the differences of types, and adds them to a row of JSON. It omits mere advice, which is for those who edit
 * the code. */
static void cli_reload_add_differences(struct cli_reload *r, const char *node)
{
    mesh_term one;
    mesh_bytes text;
    LOCAL_BUF(json);
    for (struct item_cursor at = items_of(r->differences); items_next(&at, &one);) {
        if (mesh_match(one, "%{verdict: \"advice\"}") == MESH_OK || mesh_match(one, "%{text: ~b}", &text) != MESH_OK)
            continue;
        fprintf(stderr, "%smesh reload: ", journal_prefix(MESH_LOG_WARN));
        text_write(stderr, mesh_str(node));
        client_write_between(stderr, ": ", text, "\n");
    }
    if (!r->client->json)
        return;
    const bool is_known = r->differences.len > 0 && JSON_PUT(&json, "{:plain, ~t}", r->differences) == MESH_OK &&
                          mesh_buf_append(&json, "", 1) == MESH_OK;
    columns_text(r->table, mesh_str(""));
    columns_json(r->table, is_known ? (const char *)json.data : "null");
}

/* Adds a node's row. reply and why may be NULL. The reason is a column only in JSON: people read it on stderr. */
static void cli_reload_add_row(struct cli_reload *r, const char *node, const char *result,
                               const struct cli_reload_reply *reply, const char *why)
{
    columns_text(r->table, mesh_str(node));
    columns_text(r->table, mesh_str(result));
    if (reply != NULL) {
        const uint64_t counts[] = {reply->switched, reply->waiting, reply->refused, reply->next_start};
        for (size_t i = 0; i < ARRAY_LENGTH(counts); i++)
            columns_number(r->table, (int64_t)counts[i]);
        columns_texts(r->table, reply->builds, reply->file_count);
    }
    for (int i = 0; reply == NULL && i < 5; i++)
        columns_none(r->table);
    if (r->client->json)
        columns_text_or_none(r->table, why != NULL, mesh_str(why));
    cli_reload_add_differences(r, node);
    r->differences = (mesh_term){0};
}

static int cli_reload_fail(struct cli_reload *r, const char *node, const char *result,
                           const struct cli_reload_reply *reply, const char *why)
{
    char text[MESH_NAME_SIZE + 2 * sizeof(mesh_reason)];
    const bool named = strstr(why, node) != NULL;
    snprintf(text, sizeof text, "%s%s%s", named ? "" : node, named ? "" : ": ", why);
    cli_reload_add_row(r, node, result, reply, why);
    return client_fail(r->client, text);
}

static int cli_reload_fail_refused(struct cli_reload *r, const char *node, const struct cli_reload_reply *reply)
{
    mesh_bytes capability, module, id, reason;
    mesh_reason why = {"processes refused the new code, and keep the old"};
    const size_t len = strlen(why.text);
    if (mesh_match(reply->refusal, "%{capability: ~b, module: ~b, id: ~b, reason: ~b}", &capability, &module, &id,
                   &reason) == MESH_OK)
        snprintf(why.text + len, sizeof why.text - len, "; the first is %.*s %.*s %.*s: %.*s", (int)capability.len,
                 (const char *)capability.data, (int)module.len, (const char *)module.data, (int)id.len,
                 (const char *)id.data, (int)reason.len, (const char *)reason.data);
    return cli_reload_fail(r, node, "refused", reply, why.text);
}

static void cli_reload_warn(const char *node, const struct cli_reload_reply *reply)
{
    for (size_t i = 0; i < reply->file_count; i++) {
        if (reply->symbols[i].len == 0)
            continue;
        fprintf(stderr, "%smesh reload: warning: ", journal_prefix(MESH_LOG_WARN));
        text_write(stderr, mesh_str(node));
        client_write_between(stderr, ": all versions of ", reply->files[i], " share C++ statics");
        client_write_between(stderr, " such as ", reply->symbols[i], "; build it with -fno-gnu-unique\n");
    }
}

/* ---- Reloading ---- */

/* Reports a call that failed. If the node did not reply, it may have reloaded all the same. */
static int cli_reload_fail_call(struct cli_reload *r, const char *node, mesh_term value, mesh_reason *why)
{
    mesh_bytes text;
    (void)mesh_match(value, "{:error, %{reason: ~t}}", &r->differences);
    if (mesh_match(value, "{:error, %{error: :MESH_ENOMATCH}}") == MESH_OK)
        *why = (mesh_reason){"the node keeps the old code, because the new types do not fit the saved data"};
    else if (mesh_match(value, "{:error, %{text: ~b}}", &text) == MESH_OK)
        snprintf(why->text, sizeof why->text, "%.*s", (int)text.len, (const char *)text.data);
    else if (!admin_client_is_undefined(value)) /* a BEAM node lacks the function, so it has not reloaded */
        return cli_reload_fail(r, node, "unknown", NULL, why->text);
    return cli_reload_fail(r, node, "failed", NULL, why->text);
}

/* Checks that a node is still well after it has run the new code for a moment. Its handlers may crash. */
static int cli_reload_watch(struct cli_reload *r, const char *node)
{
    mesh_reason why;
    LOCAL_BUF(value);
    os_sleep_ns(CLI_RELOAD_WATCH_MS * NS_PER_MS);
    return client_try_call(r->client, node, "reload_status", client_no_args(), CLIENT_TIMEOUT_MS, &value, &why)
               ? EXIT_DONE
               : cli_reload_fail_call(r, node, mesh_buf_term(&value), &why);
}

static int cli_reload_show(struct cli_reload *r, const char *node, mesh_term value)
{
    struct cli_reload_reply reply;
    if (!cli_reload_read(value, &reply))
        return cli_reload_fail(r, node, "unknown", NULL, "unexpected reply (incompatible version?)");
    if (!r->status)
        (void)mesh_match(value, "{:ok, %{differences: ~t}}", &r->differences);
    if (reply.changed > 0)
        cli_reload_warn(node, &reply);
    if (reply.refused > 0 || reply.rejected)
        return cli_reload_fail_refused(r, node, &reply);
    const bool is_watched = reply.changed > 0 && (r->all || reply.waiting > 0);
    if (is_watched && cli_reload_watch(r, node) != EXIT_DONE)
        return EXIT_FAILED;
    r->has_switched = r->has_switched || reply.switched > 0;
    if (reply.changed > 0 && reply.waiting > 0 && !r->has_switched && r->nodes_left > 0)
        return cli_reload_fail(r, node, "waiting", &reply,
                               "no process has tried the new code yet; repeat the command to go on");
    const char *result = reply.changed > 0 || reply.switched > 0 ? "reloaded" : "unchanged";
    if (r->status)
        result = reply.reloadable ? "reloadable" : "not reloadable";
    cli_reload_add_row(r, node, result, &reply, NULL);
    return EXIT_DONE;
}

static int cli_reload_node(struct cli_reload *r, const char *node)
{
    const bool status = r->status;
    const uint32_t timeout_ms = CLIENT_TIMEOUT_MS + (status ? 0 : 2 * r->canary_ms + r->wait_ms);
    mesh_reason why;
    LOCAL_BUF(args);
    LOCAL_BUF(value);
    const mesh_term request =
        status ? client_no_args()
        : r->strict
            ? CLIENT_ARGS(&args, "[~u, ~u, %{strict: true, dry_run: false, quiet: false}]", r->canary_ms, r->wait_ms)
            : CLIENT_ARGS(&args, "[~u, ~u]", r->canary_ms, r->wait_ms);
    if (client_try_call(r->client, node, status ? "reload_status" : "reload", request, timeout_ms, &value, &why))
        return cli_reload_show(r, node, mesh_buf_term(&value));
    return cli_reload_fail_call(r, node, mesh_buf_term(&value), &why);
}

/* ---- A cluster ---- */

enum cli_reload_kind { CLI_RELOAD_READY, CLI_RELOAD_SKIPPED, CLI_RELOAD_OBSTACLE };

/* Classifies a node by its reply to reload_status. Sets *why unless it is ready. */
static enum cli_reload_kind cli_reload_classify(const struct cli_reload *r, const struct view_node *node,
                                                const char **why)
{
    struct cli_reload_reply reply;
    const bool skips = r->only_reloadable || r->status;
    *why = node->beam ? "it is a BEAM node" : node->why.text;
    if (node->beam)
        return CLI_RELOAD_SKIPPED;
    if (!node->answered)
        return CLI_RELOAD_OBSTACLE;
    if (r->status || !cli_reload_read(mesh_buf_term(&node->value), &reply))
        return CLI_RELOAD_READY; /* cli_reload_show reports a reply that it cannot read */
    if (reply.file_count == 0) {
        *why = "it has no module files";
        return CLI_RELOAD_SKIPPED;
    }
    *why = "the node is not reloadable; --only-reloadable skips it";
    return reply.reloadable ? CLI_RELOAD_READY : skips ? CLI_RELOAD_SKIPPED : CLI_RELOAD_OBSTACLE;
}

/* Begins only if every node can take part, so that a foreseeable failure does not leave the cluster half reloaded. */
static int cli_reload_each(struct cli_reload *r, const struct view *view)
{
    const char *why;
    int code = EXIT_DONE;
    for (size_t i = 0; i < view->count; i++) {
        const enum cli_reload_kind kind = cli_reload_classify(r, &view->nodes[i], &why);
        r->nodes_left += kind == CLI_RELOAD_READY;
        if (kind == CLI_RELOAD_OBSTACLE)
            code = EXIT_FAILED;
    }
    for (size_t i = 0; i < view->count; i++) {
        const struct view_node *node = &view->nodes[i];
        const enum cli_reload_kind kind = cli_reload_classify(r, node, &why);
        r->nodes_left -= kind == CLI_RELOAD_READY;
        if (kind == CLI_RELOAD_OBSTACLE)
            cli_reload_fail(r, node->name, "failed", NULL, why);
        else if (kind == CLI_RELOAD_SKIPPED)
            cli_reload_add_row(r, node->name, "skipped", NULL, why);
        else if (r->status)
            code = cli_reload_show(r, node->name, mesh_buf_term(&node->value)) == EXIT_DONE ? code : EXIT_FAILED;
        else if (code == EXIT_DONE)
            code = cli_reload_node(r, node->name);
        else
            cli_reload_add_row(r, node->name, "not tried", NULL, NULL);
    }
    return code;
}

/* The files and modules that a node runs after the reload. */
struct cli_reload_outcome {
    const char *node;
    struct cli_reload_reply reply;
    mesh_term modules; /* the modules from mesh_admin:builds, or empty if the node has not reported them */
};

static mesh_bytes cli_reload_base_name(mesh_bytes path)
{
    const char *slash = memrchr(path.data, '/', path.len), *end = (const char *)path.data + path.len;
    return slash != NULL ? (mesh_bytes){slash + 1, (size_t)(end - slash - 1)} : path;
}

/* Whether file i of a and file k of b have a module in common, or may have. Unrelated files can have the same name. */
static bool cli_reload_shares_module(const struct cli_reload_outcome *a, size_t i, const struct cli_reload_outcome *b,
                                     size_t k)
{
    mesh_term x, y;
    mesh_bytes names[2], builds[2];
    for (struct item_cursor in_a = items_of(a->modules); items_next(&in_a, &x);)
        for (struct item_cursor in_b = items_of(b->modules); items_next(&in_b, &y);)
            if (mesh_match(x, "%{name: ~b, build: ~b}", &names[0], &builds[0]) == MESH_OK &&
                mesh_match(y, "%{name: ~b, build: ~b}", &names[1], &builds[1]) == MESH_OK &&
                bytes_equal(names[0], names[1]) && bytes_equal(builds[0], a->reply.builds[i]) &&
                bytes_equal(builds[1], b->reply.builds[k]))
                return true;
    return a->modules.len == 0 || b->modules.len == 0;
}

/* Reports the files of which two nodes have different builds. Returns whether there is one. */
static bool cli_reload_report_pair(const struct cli_reload *r, const struct cli_reload_outcome *a,
                                   const struct cli_reload_outcome *b)
{
    char text[(size_t)2 * MESH_NAME_SIZE + sizeof(mesh_reason)] = "";
    for (size_t i = 0; i < a->reply.file_count; i++)
        for (size_t k = 0; k < b->reply.file_count; k++) {
            const mesh_bytes file = cli_reload_base_name(a->reply.files[i]);
            const mesh_bytes x = a->reply.builds[i], y = b->reply.builds[k];
            if (!bytes_equal(file, cli_reload_base_name(b->reply.files[k])) || bytes_equal(x, y) ||
                !cli_reload_shares_module(a, i, b, k))
                continue;
            snprintf(text, sizeof text, "the builds of %.*s differ: %s has %.*s, but %s has %.*s", (int)file.len,
                     (const char *)file.data, a->node, (int)x.len, (const char *)x.data, b->node, (int)y.len,
                     (const char *)y.data);
            client_fail(r->client, text);
        }
    return text[0] != '\0';
}

/* Each node reads its own files, so one that lacks the new build just stays unchanged. Reports each reloadable node
 * against the first one from which it differs, and each node that has stopped responding. */
static int cli_reload_compare(const struct cli_reload *r, const struct view *view)
{
    struct view files, builds;
    struct cli_reload_outcome *all = must_calloc(view->count + 1, sizeof *all);
    int code = EXIT_DONE;
    view_copy_nodes(&files, view);
    view_copy_nodes(&builds, view);
    view_query(&files, r->client, "reload_status", client_no_args());
    view_query(&builds, r->client, "builds", client_no_args());
    for (size_t i = 0; i < files.count && i < builds.count; i++) {
        all[i].node = files.nodes[i].name;
        if (view->nodes[i].answered && !files.nodes[i].answered)
            code = client_fail(r->client, files.nodes[i].why.text);
        if (!cli_reload_read(mesh_buf_term(&files.nodes[i].value), &all[i].reply) || !all[i].reply.reloadable)
            all[i].reply.file_count = 0;
        (void)mesh_match(mesh_buf_term(&builds.nodes[i].value), "%{modules: ~t}", &all[i].modules);
        size_t first = 0;
        while (first < i && !cli_reload_report_pair(r, &all[first], &all[i]))
            first++;
        code = first < i ? EXIT_FAILED : code;
    }
    view_fini(&files);
    view_fini(&builds);
    free(all);
    return code;
}

static int cli_reload_cluster(struct cli_reload *r)
{
    struct view view;
    int code = view_begin(&view, r->client);
    if (code == EXIT_DONE) {
        view_query(&view, r->client, "reload_status", client_no_args());
        code = cli_reload_each(r, &view);
    }
    if (code == EXIT_DONE && !r->status)
        code = cli_reload_compare(r, &view);
    view_fini(&view);
    return code;
}

/* ---- The command ---- */

static int cli_reload_check(struct invocation *in)
{
    struct client *c = in->client;
    struct cli_reload *r = in->options;
    r->client = c;
    r->canary_ms = c->timeout_ms;
    c->timeout_ms = CLIENT_TIMEOUT_MS;
    if (in->words[0] != NULL && c->node_name != NULL)
        return command_usage_error(c->command, "expected NODE or --node, not both");
    return EXIT_DONE;
}

static int cli_reload_run(struct invocation *in)
{
    static const char *const headings[] = {"node",       "result", "switched", "waiting",    "refused",
                                           "next_start", "builds", "why",      "differences"};
    struct cli_reload *r = in->options;
    r->table = columns_create(headings, ARRAY_LENGTH(headings) - (r->client->json ? 0 : 2));
    const int code = r->all ? cli_reload_cluster(r) : cli_reload_node(r, r->client->target);
    client_print(r->client, r->table);
    return code;
}

const struct command command_reload = {"reload",
                                       "[NODE] [FLAGS]",
                                       "Load new builds of modules without a restart",
                                       cli_reload_description,
                                       .traits = COMMAND_CLIENT,
                                       .words = {.max = 1, .is_node = true},
                                       .timeout_ms = CLI_RELOAD_CANARY_MS,
                                       .flags = cli_reload_flags,
                                       .options_size = sizeof(struct cli_reload),
                                       .check = cli_reload_check,
                                       .run = cli_reload_run};
