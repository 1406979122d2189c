/* Runs a dashboard query on the nodes that its route's scope selects, and encodes their replies as JSON. */
#include "gateway/routes/gather.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/durations.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"
#include "gateway/routes/admin_client.h"
#include "gateway/routes/findings/findings.h"
#include "gateway/routes/findings/survey.h"
#include "gateway/routes/query_cache.h"

enum { GATHER_MESSAGE_MAX = 255, GATHER_TEXT_SIZE = 1 << 16 }; /* longer error messages and terms are truncated */

/* ---- Calls ---- */

static bool gather_explain(const struct admin_request *request, const struct admin_failure *f, mesh_reason *why)
{
    char text[GATHER_MESSAGE_MAX + 1];
    (void)request;
    switch (f->cause) {
    case ADMIN_UNDEFINED:
        return reason_fail(why, "the node's version does not support this query");
    case ADMIN_OVERLOADED:
        return reason_fail(why, "the node is overloaded");
    case ADMIN_REDIRECTED:
        return reason_fail(why, "too many redirects between nodes: the shard is moving");
    case ADMIN_RAISED:
        return reason_fail(why, "%s", mesh_inspect_text(f->reason, text, sizeof text));
    default:
        if (f->text.len == 0)
            return reason_fail(why, "%s", mesh_strerror(f->error));
        return reason_fail(why, "%.*s", f->text.len < GATHER_MESSAGE_MAX ? (int)f->text.len : GATHER_MESSAGE_MAX,
                           (const char *)f->text.data);
    }
}

static struct admin_request gather_request(const struct gather_job *w, const char *function, mesh_term args,
                                           uint32_t timeout_ms)
{
    return (struct admin_request){.node = w->node,
                                  .function = function,
                                  .args = args,
                                  .timeout_ms = timeout_ms,
                                  .is_service = true,
                                  .explain = gather_explain};
}

/* Whether a call got no reply. A node can also return MESH_ELOST and MESH_ETIMEOUT itself, for example if its store is
 * slow, but there is then a reply. */
static bool gather_is_unanswered(int rc, const mesh_buf *reply)
{
    return (rc == MESH_ELOST || rc == MESH_ETIMEOUT) && mesh_match(mesh_buf_term(reply), "{:error, _}") != MESH_OK;
}

/* Calls the target node. If that is a peer and unreachable, tries the other peers and makes the first to reply the new
 * target. They are listed with the hidden ones, because all links of a hidden node count as hidden. Mutations are not
 * retried, because they may have taken effect. */
static int gather_call_target(struct gather_job *w, const struct admin_request *request, mesh_buf *value,
                              mesh_reason *why)
{
    const bool mutates = w->route->mutates && strcmp(request->function, w->route->function) == 0;
    mesh_names *names = NULL;
    int rc = admin_client_call(request, w->target, value, why);
    if (mutates || !gather_is_unanswered(rc, value) || strcmp(w->target, mesh_node_name(w->node)) == 0 ||
        mesh_nodes(w->node, true, &names) != MESH_OK)
        return rc;
    for (size_t i = 0; i < names->count && gather_is_unanswered(rc, value); i++) {
        if (strcmp(names->name[i], w->target) == 0)
            continue;
        rc = admin_client_call(request, names->name[i], value, why);
        if (rc == MESH_OK)
            snprintf(w->target, sizeof w->target, "%s", names->name[i]);
    }
    mesh_names_free(names);
    if (gather_is_unanswered(rc, value))
        (void)reason_fail(why, "neither %s nor any other node of its cluster answers", w->target);
    return rc;
}

/* Calls the node that serves a process. `at` is the node to try first, or "" for the target, and receives the name of
 * the last node that was called. */
static int gather_call_serving(struct gather_job *w, const char *function, char at[MESH_NAME_SIZE], mesh_buf *reply,
                               mesh_reason *why)
{
    const struct admin_request request = gather_request(w, function, w->args, QUERY_ONE_TIMEOUT_MS);
    const int rc =
        at[0] == '\0' ? gather_call_target(w, &request, reply, why) : admin_client_call(&request, at, reply, why);
    if (at[0] == '\0')
        memcpy(at, w->target, MESH_NAME_SIZE);
    return rc ? rc : admin_client_follow(&request, at, reply, why);
}

/* Lists the target and all its peers. Call view_fini afterwards, even on failure. */
static int gather_list(struct gather_job *w, struct view *view, mesh_reason *why)
{
    const struct admin_request request = gather_request(w, "info", mesh_constant("[]"), QUERY_ALL_TIMEOUT_MS);
    *view = (struct view){.nodes = NULL};
    LOCAL_BUF(info);
    const int rc = gather_call_target(w, &request, &info, why);
    return rc ? rc : view_list(view, mesh_buf_term(&info));
}

/* Like gather_list, and calls the nodes. */
static int gather_call_all(struct gather_job *w, const char *function, struct view *view, mesh_reason *why)
{
    const uint32_t timeout_ms = w->route->scope == ADMIN_ROUTE_WALK ? QUERY_ONE_TIMEOUT_MS : QUERY_ALL_TIMEOUT_MS;
    const struct admin_request request = gather_request(w, function, w->args, timeout_ms);
    const int rc = gather_list(w, view, why);
    if (rc == MESH_OK)
        view_call(view, &request);
    return rc;
}

int gather_each(mesh_node *node, const char *target, const char *function, gather_each_fn each, void *context,
                struct http_refusal *refusal)
{
    const struct admin_route route = {.function = function, .scope = ADMIN_ROUTE_ALL};
    struct gather_job work = {.node = node, .route = &route, .args = mesh_constant("[]")};
    struct view view;
    mesh_reason why = {""};
    snprintf(work.target, sizeof work.target, "%s", target);
    const int rc = gather_call_all(&work, function, &view, &why);
    if (rc != MESH_OK)
        refusal_set(refusal, rc, why.text);
    for (const struct view_node *n = view.nodes; rc == MESH_OK && n != view.nodes + view.count; n++)
        each(context, n->name, n->beam ? MESH_EINVAL : n->error, mesh_buf_term(&n->value));
    view_fini(&view);
    return rc;
}

/* ---- The reply of `show` ---- */

/* Appends the term's Elixir notation as a binary, which ends with a mark if it is truncated. */
static int gather_put_text(mesh_term term, mesh_buf *out)
{
    char *text = malloc(GATHER_TEXT_SIZE);
    if (text == NULL)
        return MESH_ENOMEM;
    (void)mesh_inspect_text(term, text, GATHER_TEXT_SIZE);
    const int rc = mesh_put_binary(out, utf8_mark_truncation(text, GATHER_TEXT_SIZE));
    free(text);
    return rc;
}

#define GATHER_REMINDER "%{name: ~b, at_ms: ~u, every_ms: ~u, message: ~t}"

static int gather_put_reminders(mesh_term reminders, mesh_buf *out)
{
    struct item_cursor at = items_of(reminders);
    uint64_t at_ms, every_ms;
    mesh_bytes name;
    mesh_term reminder, message;
    LOCAL_ITEMS(list);
    while (items_next(&at, &reminder)) {
        if (mesh_match(reminder, GATHER_REMINDER, &name, &at_ms, &every_ms, &message) != MESH_OK)
            return MESH_EBADTERM;
        LOCAL_BUF(text);
        const int rc = gather_put_text(message, &text);
        items_add_built(&list,
                        rc ? rc : mesh_build(&list.one, GATHER_REMINDER, name, at_ms, every_ms, mesh_buf_term(&text)));
    }
    return at.rc == MESH_OK ? items_finish(&list, out) : MESH_EBADTERM;
}

#define GATHER_MEMBERS "alive: ~o, busy: ~o, since_ms: ~u, saved_ms: ~u, state: ~t, reminders: ~t"
#define GATHER_TABLES "tables: ~t, table_count: ~u, tags: ~t, tag_count: ~u"

/* Replaces the state and the reminders' messages with their text. state is nil if the process has none. */
static int gather_format_show(mesh_term value, mesh_buf *out)
{
    bool alive, busy;
    uint64_t since_ms, saved_ms, table_count, tag_count;
    mesh_term states, reminders, state, tables, tags;
    if (mesh_match(value, "%{alive: ~o, busy: ~o, since_ms: ~u, saved_ms: ~u, states: ~t, reminders: ~t}", &alive,
                   &busy, &since_ms, &saved_ms, &states, &reminders) != MESH_OK)
        return MESH_EBADTERM;
    LOCAL_BUF(text);
    LOCAL_BUF(list);
    int rc = mesh_match(states, "[~t]", &state) == MESH_OK ? gather_put_text(state, &text) : mesh_put_nil(&text);
    rc = rc ? rc : gather_put_reminders(reminders, &list);
    if (rc == MESH_OK && mesh_match(value, "%{" GATHER_TABLES "}", &tables, &table_count, &tags, &tag_count) == MESH_OK)
        rc = mesh_build(out, "%{" GATHER_MEMBERS ", " GATHER_TABLES "}", alive, busy, since_ms, saved_ms,
                        mesh_buf_term(&text), mesh_buf_term(&list), tables, table_count, tags, tag_count);
    else if (rc == MESH_OK)
        rc = mesh_build(out, "%{" GATHER_MEMBERS "}", alive, busy, since_ms, saved_ms, mesh_buf_term(&text),
                        mesh_buf_term(&list));
    return rc;
}

/* ---- One strategy per route scope ---- */

static int gather_put_node(mesh_buf *out, const struct view_node *n)
{
    if (n->beam)
        return JSON_PUT(out, "%{node: ~s, beam: true}", n->name);
    if (!n->answered)
        return JSON_PUT(out, "%{node: ~s, error: ~s, message: ~s}", n->name, mesh_error_name(n->error), n->why.text);
    return JSON_PUT(out, "%{node: ~s, at_ms: ~u, value: {:term, ~t}}", n->name, n->at_ns / NS_PER_MS,
                    mesh_buf_term(&n->value));
}

/* Encodes the nodes one by one, since their replies together may exceed the limits of a term. */
static int gather_do_all(struct gather_job *w, mesh_buf *out, mesh_reason *why)
{
    struct view view;
    int rc = gather_call_all(w, w->route->function, &view, why);
    for (size_t i = 0; i < view.count && rc == MESH_OK; i++) {
        rc = convert_put_raw(out, i == 0 ? "{\"nodes\":[" : ",");
        rc = rc ? rc : gather_put_node(out, &view.nodes[i]);
    }
    view_fini(&view);
    return rc ? rc : convert_put_raw(out, "]}\n");
}

static int gather_put_one(mesh_buf *out, const char *node, mesh_term value)
{
    return JSON_PUT_LINE(out, "%{node: ~s, value: {:term, ~t}}", node, value);
}

static int gather_do_survey(struct gather_job *w, mesh_buf *out, mesh_reason *why)
{
    const struct admin_request request = gather_request(w, "info", w->args, QUERY_ALL_TIMEOUT_MS);
    struct survey survey = {.info.nodes = NULL};
    LOCAL_BUF(findings);
    int rc = gather_list(w, &survey.info, why);
    if (rc == MESH_OK)
        survey_take(&survey, &request);
    rc = rc ? rc : findings_build(&survey, &findings);
    survey_fini(&survey);
    return rc ? rc : gather_put_one(out, w->target, mesh_buf_term(&findings));
}

static int gather_do_one(struct gather_job *w, mesh_buf *out, mesh_reason *why)
{
    const struct admin_request request = gather_request(w, w->route->function, w->args, QUERY_ONE_TIMEOUT_MS);
    LOCAL_BUF(value);
    const int rc = gather_call_target(w, &request, &value, why);
    return rc ? rc : gather_put_one(out, w->target, mesh_buf_term(&value));
}

/* A process that blocks its shard's hand-off still runs on the old node, and is the one that an operator wants to
 * inspect. So if the shard's owner does not run the process, all nodes are searched. */
static void gather_find_home(struct gather_job *w, char at[MESH_NAME_SIZE])
{
    mesh_reason ignored; /* the query itself reports a node that does not answer */
    struct view view;
    LOCAL_BUF(reply);
    if (gather_call_serving(w, "look", at, &reply, &ignored) != MESH_OK ||
        mesh_match(mesh_buf_term(&reply), "{:ok, %{doing: nil}}") != MESH_OK)
        return;
    const int rc = gather_call_all(w, "look", &view, &ignored);
    for (size_t i = 0; rc == MESH_OK && i < view.count; i++)
        if (mesh_match(mesh_buf_term(&view.nodes[i].value), "{:ok, %{mailbox: _}}") == MESH_OK)
            memcpy(at, view.nodes[i].name, MESH_NAME_SIZE);
    view_fini(&view);
}

static int gather_do_serving(struct gather_job *w, mesh_buf *out, mesh_reason *why)
{
    char at[MESH_NAME_SIZE] = "";
    mesh_bytes node;
    mesh_term value;
    if (w->route->scope == ADMIN_ROUTE_HOME)
        gather_find_home(w, at);
    LOCAL_BUF(reply);
    int rc = gather_call_serving(w, w->route->function, at, &reply, why);
    if (rc != MESH_OK)
        return rc;
    if (mesh_match(mesh_buf_term(&reply), "{:ok, ~t}", &value) != MESH_OK ||
        mesh_match(value, "%{node: ~b}", &node) != MESH_OK || !bytes_equal_text(node, at))
        return MESH_EBADTERM;
    if (strcmp(w->route->function, "show") != 0)
        return gather_put_one(out, at, value);
    LOCAL_BUF(formatted);
    rc = gather_format_show(value, &formatted);
    return rc ? rc : gather_put_one(out, at, mesh_buf_term(&formatted));
}

int gather_run(struct gather_job *work, mesh_buf *out, mesh_reason *why)
{
    const enum admin_route_scope scope = work->route->scope;
    if (scope == ADMIN_ROUTE_ALL || scope == ADMIN_ROUTE_WALK)
        return gather_do_all(work, out, why);
    if (scope == ADMIN_ROUTE_SURVEY)
        return gather_do_survey(work, out, why);
    return scope == ADMIN_ROUTE_ONE ? gather_do_one(work, out, why) : gather_do_serving(work, out, why);
}
