/* Retries, drops and lifts for `mesh letters`. The letters of one process are changed together, in one save. */
#include "cli/commands/store/letters_edit.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"

enum { CLI_EDIT_LETTERS_MAX = 1000, CLI_EDIT_HOPS_MAX = 5, CLI_EDIT_FAILURES_MAX = 3 };

struct cli_edit {
    struct client *client;
    const struct stores *stores;
    enum cli_letters_action action;
};

static int cli_edit_compare(const void *a, const void *b)
{
    const struct listed_letter *x = *(struct listed_letter *const *)a, *y = *(struct listed_letter *const *)b;
    int order = x->store == y->store ? 0 : x->store > y->store ? 1 : -1;
    order = order != 0 ? order : bytes_compare(x->capability, y->capability);
    order = order != 0 ? order : bytes_compare(x->module, y->module);
    return order != 0 ? order : bytes_compare(x->id, y->id);
}

/* Sends an edit to the node that runs the process. If that is an older one, or has another store, the node that has
 * listed the letter edits the stored rows. On success, *outcomes points into *reply. */
static int cli_edit_send(const struct cli_edit *e, const struct stores_store *store, const mesh_bytes process[3],
                         mesh_term edit, mesh_buf *reply, mesh_term *outcomes)
{
    struct client *c = e->client;
    const char *node = store->node;
    bool here = false;
    mesh_bytes holder;
    LOCAL_BUF(buf);
    for (int hops = 1;; hops++) {
        const mesh_term args = CLIENT_ARGS(&buf, "[~b, ~b, ~b, ~t, ~o, ~u]", process[0], process[1], process[2], edit,
                                           here, client_work_ms(c));
        mesh_buf_fini(reply);
        const int code = client_call(c, node, "edit", args, reply);
        if (code != EXIT_DONE || mesh_match(mesh_buf_term(reply), "{:ok, %{outcomes: ~t}}", outcomes) == MESH_OK)
            return code;
        if (here || mesh_match(mesh_buf_term(reply), "{:ok, %{node: ~b}}", &holder) != MESH_OK)
            return client_bad_reply(c, "edit");
        node = stores_member(e->stores, store, holder);
        here = node == NULL || hops == CLI_EDIT_HOPS_MAX;
        node = node != NULL ? node : store->node;
    }
}

/* A post's delay after a failed attempt is kept by its receiver. */
static int cli_edit_retry_at_receiver(const struct cli_edit *e, const struct listed_letter *l)
{
    mesh_bytes to[3];
    mesh_term outcomes;
    if (mesh_match(l->receiver_ref, "nil") == MESH_OK ||
        mesh_match(l->to, "%{capability: ~b, module: ~b, id: ~b}", &to[0], &to[1], &to[2]) != MESH_OK)
        return EXIT_DONE;
    LOCAL_BUF(edit);
    LOCAL_BUF(reply);
    return cli_edit_send(e, l->store, to, CLIENT_ARGS(&edit, "{:retry, [~t]}", l->receiver_ref), &reply, &outcomes);
}

static int cli_edit_build(enum cli_letters_action action, struct listed_letter *const *letters, size_t count,
                          mesh_buf *edit)
{
    static const char *const atoms[] = {
        [CLI_LETTERS_RETRY] = "retry", [CLI_LETTERS_DROP] = "drop", [CLI_LETTERS_DELETE] = "delete"};
    mesh_term list;
    LOCAL_ITEMS(refs);
    for (size_t i = 0; i < count; i++)
        ITEMS_ADD(&refs, "~t", letters[i]->ref);
    const int rc = items_list(&refs, &list);
    return rc ? rc : mesh_build(edit, "{~a, ~t}", atoms[action], list);
}

static const char *cli_edit_result(enum cli_letters_action action, const struct listed_letter *l, mesh_term outcome)
{
    if (mesh_match(outcome, ":gone") == MESH_OK)
        return "gone";
    if (mesh_match(outcome, ":done") != MESH_OK)
        return mesh_match(outcome, ":sending") == MESH_OK ? "sending" : "refused";
    if (action == CLI_LETTERS_RETRY)
        return "retried";
    return action == CLI_LETTERS_DROP && bytes_equal_text(l->kind, "post") ? "requested" : "deleted";
}

static int cli_edit_process(const struct cli_edit *e, struct listed_letter *const *letters, size_t count)
{
    const mesh_bytes process[] = {letters[0]->capability, letters[0]->module, letters[0]->id};
    mesh_term outcomes, outcome;
    struct item_cursor at = {.left = 0};
    LOCAL_BUF(edit);
    LOCAL_BUF(reply);
    const int rc = cli_edit_build(e->action, letters, count, &edit);
    int code = rc == MESH_OK ? EXIT_DONE : client_fail(e->client, mesh_strerror(rc));
    for (size_t i = 0; i < count && code == EXIT_DONE && e->action == CLI_LETTERS_RETRY; i++)
        code = cli_edit_retry_at_receiver(e, letters[i]);
    if (code == EXIT_DONE)
        code = cli_edit_send(e, letters[0]->store, process, mesh_buf_term(&edit), &reply, &outcomes);
    if (code == EXIT_DONE)
        at = items_of(outcomes);
    if (code == EXIT_DONE && at.left != count)
        code = client_bad_reply(e->client, "edit");
    for (size_t i = 0; i < count; i++)
        letters[i]->result = code == EXIT_DONE && items_next(&at, &outcome)
                                 ? cli_edit_result(e->action, letters[i], outcome)
                                 : "unknown";
    return code;
}

/* The letters are the quarantines of one id, in several builds. */
static int cli_edit_lift(const struct cli_edit *e, struct listed_letter *const *letters, size_t count)
{
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    const mesh_term process =
        CLIENT_ARGS(&args, "[~b, ~b, ~b]", letters[0]->capability, letters[0]->module, letters[0]->id);
    const int code = client_call(e->client, e->stores->any_node, "lift", process, &reply);
    for (size_t i = 0; i < count; i++)
        letters[i]->result = code == EXIT_DONE ? "lifted" : "unknown";
    return code;
}

/* Explains the results that may surprise. Returns EXIT_FAILED if an edit was refused. */
static int cli_edit_explain(const struct client *c, const struct letter_list *list)
{
    bool requested = false, deleted = false, refused = false;
    for (const struct listed_letter *l = list->all; l < list->all + list->count; l++) {
        requested = requested || strcmp(l->result, "requested") == 0;
        deleted = deleted || (strcmp(l->result, "deleted") == 0 && bytes_equal_text(l->kind, "post"));
        refused = refused || strcmp(l->result, "refused") == 0;
    }
    if (requested)
        (void)client_fail(c, "a post is taken back once its sender runs and reaches the receiver. It is then returned "
                             "as :dropped, unless it was handled");
    if (deleted)
        (void)client_fail(c, "a deleted post is not returned to its sender. It may or may not have been handled");
    return refused ? client_fail(c, "a letter is unreadable, or is a post that is already being returned; --drop "
                                    "--force deletes it")
                   : EXIT_DONE;
}

int cli_letters_edit(struct client *c, const struct stores *stores, struct letter_list *list,
                     enum cli_letters_action action)
{
    const struct cli_edit e = {c, stores, action};
    struct listed_letter **sorted = must_calloc(list->count, sizeof(struct listed_letter *));
    int code = EXIT_DONE, failures = 0;
    for (size_t i = 0; i < list->count; i++) {
        sorted[i] = &list->all[i];
        sorted[i]->result = "skipped";
    }
    qsort((void *)sorted, list->count, sizeof(struct listed_letter *), cli_edit_compare);
    for (size_t at = 0, n; at < list->count && failures < CLI_EDIT_FAILURES_MAX; at += n) {
        n = 1;
        while (at + n < list->count && n < CLI_EDIT_LETTERS_MAX &&
               cli_edit_compare((const void *)&sorted[at], (const void *)&sorted[at + n]) == 0)
            n++;
        const bool done =
            (action == CLI_LETTERS_LIFT ? cli_edit_lift : cli_edit_process)(&e, sorted + at, n) == EXIT_DONE;
        failures = done ? 0 : failures + 1;
        code = done ? code : EXIT_FAILED;
    }
    free((void *)sorted);
    return cli_edit_explain(c, list) == EXIT_DONE ? code : EXIT_FAILED;
}
