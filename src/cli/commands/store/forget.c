/* mesh forget: stops a process and deletes its saved state, or does so for all processes of a module. */
#include <inttypes.h>
#include <stdio.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/reason.h"
#include "cli/client/stores.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"

static const char cli_forget_description[] =
    "Stops the process if it is running, and deletes its state, tables, tags and reminders, even if the module\n"
    "cannot read that state or is not loaded. The next message starts it afresh with init; queued messages are\n"
    "then handled in order.\n\n"
    "A durable process keeps its undelivered posts, its returned posts that are dead letters, and the records\n"
    "that detect duplicate posts and idempotency keys. It is not an error if the process does not exist.\n\n"
    "Without ID, it counts the processes of the module that have state in a store. With --yes it forgets them\n"
    "all, and those that run and have not been saved yet. If no node has the module, it also deletes their\n"
    "idempotency keys. It reports the posts that remain, which only mesh letters deletes.\n";

struct cli_forget {
    struct client *client;
    const char *capability, *module;
    bool deletes;             /* --yes was given; otherwise the command only counts */
    uint64_t processes, keys; /* the numbers that were counted or deleted */
    uint64_t posts;           /* the posts that remain: undelivered ones, and returned ones that are dead */
};

static const struct flag cli_forget_flags[] = {
    {"yes", NULL, "confirm forgetting a whole module", FLAG_FIELD(struct cli_forget, deletes)}, {0}};

static int cli_forget_request(const struct cli_forget *f, mesh_bytes id, mesh_buf *reply)
{
    LOCAL_BUF(buf);
    const mesh_term args =
        CLIENT_ARGS(&buf, "[~s, ~s, ~b, ~u]", f->capability, f->module, id, client_work_ms(f->client));
    return stores_call_holder(f->client, "forget", args, reply);
}

static int cli_forget_process(const struct cli_forget *f, const char *id)
{
    const struct client *c = f->client;
    mesh_bytes node;
    LOCAL_BUF(reply);
    if (cli_forget_request(f, mesh_str(id), &reply) != EXIT_DONE)
        return EXIT_FAILED;
    if (mesh_match(mesh_buf_term(&reply), "{:ok, %{node: ~b}}", &node) != MESH_OK)
        return client_bad_reply(c, "forget");
    const bool existed = mesh_match(mesh_buf_term(&reply), "{:ok, %{existed: false}}") != MESH_OK;
    if (c->store != NULL && c->json)
        JSON_PRINT(stdout, "%{node: nil, existed: ~o}", existed);
    else if (c->store != NULL)
        puts(existed ? "deleted the process's state" : "the store has no state of this process");
    else if (c->json)
        JSON_PRINT(stdout, existed ? "%{node: ~b}" : "%{node: ~b, existed: false}", node);
    else
        client_write_between(stdout, "", node,
                             existed ? " has deleted the process's state\n" : " has no state of this process\n");
    return EXIT_DONE;
}

/* ---- A whole module ---- */

/* Counts the ids of a page, and forgets each if f->deletes is set. Sets *last to the cursor, whose len is 0 after the
 * last page. */
static int cli_forget_page(struct cli_forget *f, const char *function, mesh_term page, mesh_term *last)
{
    mesh_term list;
    mesh_bytes id;
    int code = EXIT_DONE;
    *last = (mesh_term){.len = 0};
    if (mesh_match(page, "{:ok, %{ids: ~t}}", &list) != MESH_OK || items_of(list).rc != MESH_OK)
        return client_bad_reply(f->client, function);
    for (struct item_cursor at = items_of(list); code == EXIT_DONE && items_next(&at, last);) {
        LOCAL_BUF(reply);
        if (mesh_match(*last, "~b", &id) != MESH_OK)
            code = client_bad_reply(f->client, function);
        else if (f->deletes)
            code = cli_forget_request(f, id, &reply);
        f->processes += code == EXIT_DONE;
    }
    return code;
}

static int cli_forget_each(struct cli_forget *f, const struct stores_store *store)
{
    LOCAL_BUF(buf);
    for (mesh_term last, args = CLIENT_ARGS(&buf, "[~s, ~s, nil]", f->capability, f->module);;) {
        LOCAL_BUF(reply);
        if (client_call(f->client, store->node, "saved", args, &reply) != EXIT_DONE ||
            cli_forget_page(f, "saved", mesh_buf_term(&reply), &last) != EXIT_DONE)
            return EXIT_FAILED;
        if (last.len == 0)
            return EXIT_DONE;
        args = CLIENT_ARGS(&buf, "[~s, ~s, ~t]", f->capability, f->module, last);
    }
}

/* Counts or forgets the processes that run on one node. A process that is not durable may be in no store until it
 * stops, so this must precede the listing of the stores. */
static int cli_forget_running(struct cli_forget *f, const struct view_node *node)
{
    if (!node->answered ||
        mesh_match(mesh_buf_term(&node->value), "{:ok, %{has_module: true, is_durable: false}}") != MESH_OK)
        return EXIT_DONE;
    for (uint64_t from = 0;;) {
        LOCAL_BUF(buf);
        LOCAL_BUF(reply);
        mesh_term last, args = CLIENT_ARGS(&buf, "[~s, ~s, ~u]", f->capability, f->module, from);
        if (client_call(f->client, node->name, "running", args, &reply) != EXIT_DONE ||
            cli_forget_page(f, "running", mesh_buf_term(&reply), &last) != EXIT_DONE)
            return EXIT_FAILED;
        if (last.len == 0)
            return EXIT_DONE;
        if (mesh_match(mesh_buf_term(&reply), "{:ok, %{next: ~u}}", &from) != MESH_OK)
            return client_bad_reply(f->client, "running");
    }
}

static int cli_forget_purge(struct cli_forget *f, const struct stores_store *store)
{
    struct client *c = f->client;
    uint64_t processes, keys;
    LOCAL_BUF(buf);
    for (mesh_term next, args = CLIENT_ARGS(&buf, "[~s, ~s, nil, ~u]", f->capability, f->module, client_work_ms(c));;) {
        LOCAL_BUF(reply);
        if (client_call(c, store->node, "purge", args, &reply) != EXIT_DONE)
            return EXIT_FAILED;
        if (mesh_match(mesh_buf_term(&reply), "{:ok, %{processes: ~u, keys: ~u, next: ~t}}", &processes, &keys,
                       &next) != MESH_OK)
            return client_bad_reply(c, "purge");
        f->processes += processes;
        f->keys += keys;
        if (mesh_match(next, "nil") == MESH_OK)
            return EXIT_DONE;
        args = CLIENT_ARGS(&buf, "[~s, ~s, ~t, ~u]", f->capability, f->module, next, client_work_ms(c));
    }
}

static bool cli_forget_on_letter(void *context, mesh_term letter)
{
    struct cli_forget *f = context;
    f->posts += mesh_match(letter, "%{kind: :post}") == MESH_OK ||
                mesh_match(letter, "%{kind: :dead, payload: {:cast, _, _, _}}") == MESH_OK ||
                mesh_match(letter, "%{kind: :dead, payload: {:returned, _, _, _}}") == MESH_OK;
    return true;
}

static int cli_forget_in_store(struct cli_forget *f, const struct stores_store *store)
{
    struct stores_filter filter = {f->capability, f->module, NULL, "post", true};
    int code = f->deletes && !store->has_module ? cli_forget_purge(f, store) : cli_forget_each(f, store);
    code = code == EXIT_DONE ? stores_list_letters(f->client, store, &filter, cli_forget_on_letter, f) : code;
    filter.kind = "dead";
    return code == EXIT_DONE ? stores_list_letters(f->client, store, &filter, cli_forget_on_letter, f) : code;
}

static void cli_forget_report(const struct cli_forget *f)
{
    if (f->client->json)
        JSON_PRINT(stdout, "%{deleted: ~o, processes: ~u, keys: ~u, posts_kept: ~u}", f->deletes, f->processes, f->keys,
                   f->posts);
    else if (f->deletes)
        printf("processes forgotten: %" PRIu64 "; idempotency keys deleted: %" PRIu64 "\n", f->processes, f->keys);
    else
        printf("processes with saved state: %" PRIu64 "\n", f->processes);
    fflush(stdout);
    if (f->posts > 0)
        fprintf(stderr,
                "mesh forget: undelivered or returned posts that are kept: %" PRIu64 ". mesh letters --all lists "
                "them, and with --drop --force deletes them\n",
                f->posts);
}

/* Fails if a node has snapshots of the module that its store has not confirmed. Such a snapshot appears in no listing,
 * and would be saved after the deletion. */
static int cli_forget_check_saved(const struct client *c, const struct view *view)
{
    for (const struct view_node *n = view->nodes; n < view->nodes + view->count; n++) {
        if (!n->answered || mesh_match(mesh_buf_term(&n->value), "{:ok, %{has_unsaved: true}}") != MESH_OK)
            continue;
        mesh_reason why;
        reason_fail(&why, "%s has snapshots of this module that its store has not confirmed; try again", n->name);
        return client_fail(c, why.text);
    }
    return EXIT_DONE;
}

/* Checks that a store has no processes of the module left. A process is forgotten by the node that serves it, so a copy
 * in another store remains. */
static int cli_forget_check_empty(const struct cli_forget *f, const struct stores_store *store)
{
    struct cli_forget rest = {f->client, f->capability, f->module, .deletes = false};
    const int code = cli_forget_each(&rest, store);
    if (code != EXIT_DONE || rest.processes == 0)
        return code;
    return command_fail(&command_forget,
                        "the store of %s still has processes (%" PRIu64 "): unless they are new, stop that node and "
                        "use --store",
                        store->node, rest.processes);
}

static int cli_forget_module(struct cli_forget *f)
{
    struct client *c = f->client;
    struct stores stores;
    int code = stores_find(&stores, c, f->capability, f->module);
    code = code == EXIT_DONE ? stores_report(&stores, c) : code;
    code = code == EXIT_DONE ? cli_forget_check_saved(c, &stores.view) : code;
    if (code == EXIT_DONE && stores.count == 0)
        code = client_fail(c, "no node has a store");
    for (size_t i = 0; i < stores.view.count && code == EXIT_DONE; i++)
        code = cli_forget_running(f, &stores.view.nodes[i]);
    if (!f->deletes && f->processes > 0) { /* those that were saved are counted again below */
        fprintf(stderr, "mesh forget: running processes that would be forgotten, saved or not: %" PRIu64 "\n",
                f->processes);
        f->processes = 0;
    }
    size_t with_module = 0;
    for (size_t i = 0; i < stores.count && code == EXIT_DONE; i++) {
        code = cli_forget_in_store(f, &stores.all[i]);
        with_module += stores.all[i].has_module;
    }
    for (size_t i = 0; f->deletes && with_module > 1 && i < stores.count && code == EXIT_DONE; i++)
        code = cli_forget_check_empty(f, &stores.all[i]);
    stores_fini(&stores);
    if (code == EXIT_DONE || (f->deletes && f->processes > 0))
        cli_forget_report(f);
    return code != EXIT_DONE || f->deletes ? code
                                           : client_fail(c, "nothing was deleted; add --yes to forget the module");
}

static int cli_forget_check(struct invocation *in)
{
    const struct cli_forget *f = in->options;
    /* If a script could pass --yes with an id, an empty variable for that id would forget the whole module. */
    if (in->words[2] != NULL && f->deletes)
        return command_usage_error(&command_forget, "--yes is only for a whole module, without an id");
    return EXIT_DONE;
}

static int cli_forget_run(struct invocation *in)
{
    struct cli_forget *f = in->options;
    f->client = in->client;
    f->capability = in->words[0];
    f->module = in->words[1];
    client_announce(f->client);
    return in->words[2] != NULL ? cli_forget_process(f, in->words[2]) : cli_forget_module(f);
}

const struct command command_forget = {"forget",
                                       "CAPABILITY MODULE [ID] [FLAGS]",
                                       "Delete the state of a process, or of a whole module",
                                       cli_forget_description,
                                       .traits = COMMAND_CLIENT | COMMAND_OFFLINE,
                                       .words = {.min = 2, .max = 3, .of_process = 3},
                                       .flags = cli_forget_flags,
                                       .options_size = sizeof(struct cli_forget),
                                       .check = cli_forget_check,
                                       .run = cli_forget_run};
