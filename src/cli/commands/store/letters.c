/* mesh letters: lists waiting posts, overdue reminders, dead letters and quarantined ids, and acts on them. It selects
 * first and then acts on exactly that selection, so a letter that fails again meanwhile is not retried twice. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "cli/client/letter_list.h"
#include "cli/client/stores.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"

enum { CLI_LETTERS_LISTED = 1000, CLI_LETTERS_MAX = 1000000, CLI_LETTERS_BYTES_MAX = 256 << 20 };
enum { CLI_LETTERS_PER_EDIT = 1000, CLI_LETTERS_HOPS_MAX = 5, CLI_LETTERS_FAILURES_MAX = 3 };

enum cli_letters_action { CLI_LETTERS_LIST, CLI_LETTERS_RETRY, CLI_LETTERS_DROP, CLI_LETTERS_DELETE, CLI_LETTERS_LIFT };

static const char cli_letters_description[] =
    "Lists the saved messages that are stuck, and the ids that may not run. The arguments select those of a\n"
    "capability, a module, a process, or the one with this NAME. KIND is one of:\n\n"
    "  post                               a post that has been failing for seconds, or is queued behind one;\n"
    "                                     it belongs to its sender, and NAME is its number\n"
    "  reminder                           a reminder that is overdue by seconds\n"
    "  fetch                              a fetch that waits for a retry, or whose outcome is overdue\n"
    "  dead                               a reminder, outcome or returned post that was given up\n"
    "  quarantine                         an id that was blamed for ATTEMPTS fatal signals\n\n"
    "An action prints its RESULT for each letter. It runs no code of the module.\n";

struct cli_letters {
    struct client *client;
    enum cli_letters_action action;
    struct stores_filter filter;
    const char *name;
    uint32_t limit;
    bool retry, drop, force, lift, confirmed;
    struct stores stores;
    const struct stores_store *store; /* the store that is being listed */
    struct letter_list list;
    bool more, malformed;
};

static const struct flag cli_letters_flags[] = {
    {"kind", "KIND", "select only this kind", FLAG_FIELD(struct cli_letters, filter.kind)},
    {"all", NULL, "also select the posts and fetches that may only be in transit (default with --store and with NAME)",
     FLAG_FIELD(struct cli_letters, filter.in_transit)},
    {"limit", "N", "select at most N (default: 1000, or 1000000 for an action)", FLAG_FIELD(struct cli_letters, limit),
     .max = CLI_LETTERS_MAX},
    {"retry", NULL, "end the delay of a post, reminder or fetch; deliver a dead letter again",
     FLAG_FIELD(struct cli_letters, retry)},
    {"drop", NULL,
     "delete a dead letter, a fetch, or a reminder even if it repeats. Have a post taken back from its receiver, and "
     "returned to its sender as :dropped",
     FLAG_FIELD(struct cli_letters, drop)},
    {"force", NULL,
     "with --drop: delete a post without returning it, for a receiver that is gone for good. It may or may not have "
     "been handled",
     FLAG_FIELD(struct cli_letters, force), .needs = "drop"},
    {"yes", NULL, "confirm a drop of more than one letter", FLAG_FIELD(struct cli_letters, confirmed), .needs = "drop"},
    {"lift", NULL, "end a quarantine, and reset the id's count of signals", FLAG_FIELD(struct cli_letters, lift)},
    {0}};

/* ---- Command line ---- */

static int cli_letters_check(struct invocation *in)
{
    struct cli_letters *s = in->options;
    const char *kind = s->filter.kind;
    if (kind != NULL && strcmp(kind, "post") != 0 && strcmp(kind, "reminder") != 0 && strcmp(kind, "dead") != 0 &&
        strcmp(kind, "fetch") != 0 && strcmp(kind, "quarantine") != 0)
        return command_bad_value(&command_letters, kind, "--kind: expected post, reminder, fetch, dead or quarantine");
    if (s->retry + s->drop + s->lift > 1)
        return command_usage_error(&command_letters, "expected only one of --retry, --drop and --lift");
    if ((s->retry || s->drop || s->lift) && kind != NULL && s->lift != (strcmp(kind, "quarantine") == 0))
        return command_usage_error(&command_letters, "--lift applies to a quarantine, --retry and --drop to the rest");
    s->action = s->retry ? CLI_LETTERS_RETRY : s->lift ? CLI_LETTERS_LIFT : CLI_LETTERS_LIST;
    if (s->drop)
        s->action = s->force ? CLI_LETTERS_DELETE : CLI_LETTERS_DROP;
    if (s->limit == 0)
        s->limit = s->retry || s->drop ? CLI_LETTERS_MAX : CLI_LETTERS_LISTED;
    s->name = in->words[3];
    s->filter = (struct stores_filter){in->words[0], in->words[1], in->words[2], s->lift ? "quarantine" : kind,
                                       s->filter.in_transit || s->name != NULL};
    return EXIT_DONE;
}

/* ---- Selecting ---- */

static bool cli_letters_matches(mesh_bytes value, const char *wanted)
{
    return wanted == NULL || bytes_equal_text(value, wanted);
}

/* Keeps the letter that was added last if it is selected. Returns false if the selection has ended. */
static bool cli_letters_keep(struct cli_letters *s, const struct listed_letter *l)
{
    s->malformed = l == NULL;
    if (l == NULL)
        return false;
    const bool selected = cli_letters_matches(l->capability, s->filter.capability) &&
                          cli_letters_matches(l->module, s->filter.module) &&
                          cli_letters_matches(l->id, s->filter.id) && cli_letters_matches(l->name, s->name);
    s->more = selected && (s->list.count > s->limit || s->list.bytes > CLI_LETTERS_BYTES_MAX);
    if (!selected || s->more)
        letter_list_pop(&s->list);
    return !s->more;
}

static bool cli_letters_on_letter(void *context, mesh_term letter)
{
    struct cli_letters *s = context;
    return cli_letters_keep(s, letter_list_add(&s->list, letter, s->store));
}

static int cli_letters_select_quarantines(struct cli_letters *s)
{
    mesh_term item;
    LOCAL_BUF(reply);
    if (client_call(s->client, s->stores.any_node, "quarantined", client_no_args(), &reply) != EXIT_DONE)
        return EXIT_FAILED;
    struct item_cursor at = items_of(mesh_buf_term(&reply));
    s->malformed = at.rc != MESH_OK;
    for (bool more = true; more && items_next(&at, &item);)
        more = cli_letters_keep(s, letter_list_add_quarantine(&s->list, item));
    return EXIT_DONE;
}

/* A store that cannot be read is reported, and does not hide the others. */
static int cli_letters_select(struct cli_letters *s)
{
    const bool only_quarantines = s->filter.kind != NULL && strcmp(s->filter.kind, "quarantine") == 0;
    int code = stores_report(&s->stores, s->client);
    if ((only_quarantines || (s->filter.kind == NULL && s->action == CLI_LETTERS_LIST)) &&
        cli_letters_select_quarantines(s) != EXIT_DONE)
        code = EXIT_FAILED;
    for (size_t i = 0; i < s->stores.count && !only_quarantines && !s->more && !s->malformed; i++) {
        s->store = &s->stores.all[i];
        if (stores_list_letters(s->client, s->store, &s->filter, cli_letters_on_letter, s) != EXIT_DONE)
            code = EXIT_FAILED;
    }
    return s->malformed ? client_bad_reply(s->client, "letters") : code;
}

/* ---- Acting. The letters of one process are changed together, in one save. ---- */

static int cli_letters_compare(const void *a, const void *b)
{
    const struct listed_letter *x = *(struct listed_letter *const *)a, *y = *(struct listed_letter *const *)b;
    int order = x->store == y->store ? 0 : x->store > y->store ? 1 : -1;
    order = order != 0 ? order : bytes_compare(x->capability, y->capability);
    order = order != 0 ? order : bytes_compare(x->module, y->module);
    return order != 0 ? order : bytes_compare(x->id, y->id);
}

/* Sends an edit to the node that runs the process. If that one is silent, or has another store, the node that has
 * listed the letter edits the stored rows. On success, *outcomes points into *reply. */
static int cli_letters_send(const struct cli_letters *s, const struct stores_store *store, const mesh_bytes process[3],
                            mesh_term edit, mesh_buf *reply, mesh_term *outcomes)
{
    struct client *c = s->client;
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
        node = stores_member(&s->stores, store, holder);
        here = node == NULL || hops == CLI_LETTERS_HOPS_MAX;
        node = node != NULL ? node : store->node;
    }
}

/* Asks the receiver of a post to retry it, because the receiver keeps the post's delay after a failed attempt. */
static int cli_letters_retry_at_receiver(const struct cli_letters *s, const struct listed_letter *l)
{
    mesh_bytes to[3];
    mesh_term outcomes;
    if (mesh_match(l->receiver_ref, "nil") == MESH_OK ||
        mesh_match(l->to, "%{capability: ~b, module: ~b, id: ~b}", &to[0], &to[1], &to[2]) != MESH_OK)
        return EXIT_DONE;
    LOCAL_BUF(edit);
    LOCAL_BUF(reply);
    return cli_letters_send(s, l->store, to, CLIENT_ARGS(&edit, "{:retry, [~t]}", l->receiver_ref), &reply, &outcomes);
}

static int cli_letters_edit_build(enum cli_letters_action action, struct listed_letter *const *letters, size_t count,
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

static const char *cli_letters_result(enum cli_letters_action action, const struct listed_letter *l, mesh_term outcome)
{
    if (mesh_match(outcome, ":gone") == MESH_OK)
        return "gone";
    if (mesh_match(outcome, ":done") != MESH_OK)
        return mesh_match(outcome, ":sending") == MESH_OK ? "sending" : "refused";
    if (action == CLI_LETTERS_RETRY)
        return "retried";
    return action == CLI_LETTERS_DROP && bytes_equal_text(l->kind, "post") ? "requested" : "deleted";
}

static int cli_letters_edit_process(const struct cli_letters *s, struct listed_letter *const *letters, size_t count)
{
    const mesh_bytes process[] = {letters[0]->capability, letters[0]->module, letters[0]->id};
    mesh_term outcomes, outcome;
    struct item_cursor at = {.left = 0};
    LOCAL_BUF(edit);
    LOCAL_BUF(reply);
    const int rc = cli_letters_edit_build(s->action, letters, count, &edit);
    int code = rc == MESH_OK ? EXIT_DONE : client_fail(s->client, mesh_strerror(rc));
    for (size_t i = 0; i < count && code == EXIT_DONE && s->action == CLI_LETTERS_RETRY; i++)
        code = cli_letters_retry_at_receiver(s, letters[i]);
    if (code == EXIT_DONE)
        code = cli_letters_send(s, letters[0]->store, process, mesh_buf_term(&edit), &reply, &outcomes);
    if (code == EXIT_DONE)
        at = items_of(outcomes);
    if (code == EXIT_DONE && at.left != count)
        code = client_bad_reply(s->client, "edit");
    for (size_t i = 0; i < count; i++)
        letters[i]->result = code == EXIT_DONE && items_next(&at, &outcome)
                                 ? cli_letters_result(s->action, letters[i], outcome)
                                 : "unknown";
    return code;
}

/* Lifts the quarantine of one id. The letters are that id's quarantines in several builds. */
static int cli_letters_lift(const struct cli_letters *s, struct listed_letter *const *letters, size_t count)
{
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    const mesh_term process =
        CLIENT_ARGS(&args, "[~b, ~b, ~b]", letters[0]->capability, letters[0]->module, letters[0]->id);
    const int code = client_call(s->client, s->stores.any_node, "lift", process, &reply);
    for (size_t i = 0; i < count; i++)
        letters[i]->result = code == EXIT_DONE ? "lifted" : "unknown";
    return code;
}

/* Explains the results that may surprise. Returns EXIT_FAILED if an edit was refused. */
static int cli_letters_explain(const struct client *c, const struct letter_list *list)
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

/* Applies an action other than CLI_LETTERS_LIST, and sets the result of each letter. After an error it continues with
 * the next process, unless several have failed in a row. Prints errors and warnings, and returns an exit code. */
static int cli_letters_edit(const struct cli_letters *s)
{
    const struct letter_list *list = &s->list;
    struct listed_letter **sorted = must_calloc(list->count, sizeof(struct listed_letter *));
    int code = EXIT_DONE, failures = 0;
    for (size_t i = 0; i < list->count; i++) {
        sorted[i] = &list->all[i];
        sorted[i]->result = "skipped";
    }
    qsort((void *)sorted, list->count, sizeof(struct listed_letter *), cli_letters_compare);
    for (size_t at = 0, n; at < list->count && failures < CLI_LETTERS_FAILURES_MAX; at += n) {
        n = 1;
        while (at + n < list->count && n < CLI_LETTERS_PER_EDIT &&
               cli_letters_compare((const void *)&sorted[at], (const void *)&sorted[at + n]) == 0)
            n++;
        const bool done = (s->action == CLI_LETTERS_LIFT ? cli_letters_lift : cli_letters_edit_process)(s, sorted + at,
                                                                                                        n) == EXIT_DONE;
        failures = done ? 0 : failures + 1;
        code = done ? code : EXIT_FAILED;
    }
    free((void *)sorted);
    return cli_letters_explain(s->client, list) == EXIT_DONE ? code : EXIT_FAILED;
}

/* Lifts an id that is not listed as quarantined. An id's fatal signals are still counted after its quarantine has
 * ended, so a lift that names the id resets that count. */
static int cli_letters_lift_unlisted(const struct cli_letters *s)
{
    struct client *c = s->client;
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    const mesh_term process = CLIENT_ARGS(&args, "[~s, ~s, ~s]", s->filter.capability, s->filter.module, s->filter.id);
    const int code = client_call(c, s->stores.any_node, "lift", process, &reply);
    if (code == EXIT_DONE)
        puts(c->json ? "[]" : "the quarantine had ended; the id's count of signals is reset");
    return code;
}

static int cli_letters_act(struct cli_letters *s)
{
    struct client *c = s->client;
    const bool drops = s->action == CLI_LETTERS_DROP || s->action == CLI_LETTERS_DELETE;
    if (s->list.count == 0 && s->action == CLI_LETTERS_LIFT && s->filter.id != NULL && s->name == NULL)
        return cli_letters_lift_unlisted(s);
    if (s->list.count == 0)
        return client_fail(c, "nothing matches");
    if (drops && s->list.count > 1 && !s->confirmed)
        return command_fail(&command_letters, "%zu letters match, and none was dropped; add --yes to drop them",
                            s->list.count);
    const int code = cli_letters_edit(s);
    client_print(c, letter_list_table(&s->list, (struct letter_format){c->json, true, drops}));
    return code;
}

static int cli_letters_run(struct invocation *in)
{
    struct cli_letters *s = in->options;
    struct client *c = in->client;
    s->client = c;
    if (s->action != CLI_LETTERS_LIST)
        client_announce(c);
    int code = stores_find(&s->stores, c, s->filter.capability, s->filter.module);
    if (code == EXIT_DONE) {
        code = cli_letters_select(s);
        if (s->action == CLI_LETTERS_LIST)
            client_print(c, letter_list_table(&s->list, (struct letter_format){.json = c->json}));
        else if (cli_letters_act(s) != EXIT_DONE)
            code = EXIT_FAILED;
    }
    if (s->more)
        fprintf(stderr, "mesh letters: more than these %zu match; see --limit\n", s->list.count);
    letter_list_fini(&s->list);
    stores_fini(&s->stores);
    return code;
}

const struct command command_letters = {"letters",
                                        "[CAPABILITY [MODULE [ID [NAME]]]] [FLAGS]",
                                        "List, retry or drop stuck messages, and lift quarantines",
                                        cli_letters_description,
                                        .traits = COMMAND_CLIENT | COMMAND_OFFLINE,
                                        .words = {.max = 4, .of_process = 3},
                                        .flags = cli_letters_flags,
                                        .options_size = sizeof(struct cli_letters),
                                        .check = cli_letters_check,
                                        .run = cli_letters_run};
