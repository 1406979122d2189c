/* The small subcommands that maintain a store as a whole. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include <mesh/admin.h>
#include <mesh/store.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "cli/client/stores.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"

/* ---- mesh tables: lists the largest tables of each store of a cluster ---- */

static const char cli_tables_description[] =
    "Lists the 20 largest tables of each store, largest first. BYTES counts keys and values, and is estimated\n"
    "from a sample for a table of more than 2048 rows. A table is GROWING if it has grown within an hour. At its\n"
    "first measurement, and so always with --store, the last save of its process counts as growth.\n";

static int cli_tables_add(struct client *c, const char *node, struct columns *table)
{
    mesh_term list, item;
    mesh_bytes names[5];
    int64_t counted_ms, rows, bytes;
    bool growing;
    LOCAL_BUF(reply);
    if (client_call(c, node, "largest_tables", client_no_args(), &reply) != EXIT_DONE)
        return EXIT_FAILED;
    if (mesh_match(mesh_buf_term(&reply), "%{store: ~b, counted_ms: ~i, tables: ~t}", &names[0], &counted_ms, &list) !=
        MESH_OK)
        return client_bad_reply(c, "largest_tables");
    for (struct item_cursor at = items_of(list); items_next(&at, &item);) {
        if (mesh_match(item, "%{capability: ~b, module: ~b, id: ~b, table: ~b, rows: ~i, bytes: ~i, growing: ~o}",
                       &names[1], &names[2], &names[3], &names[4], &rows, &bytes, &growing) != MESH_OK)
            return client_bad_reply(c, "largest_tables");
        for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
            columns_text(table, names[i]);
        columns_number(table, rows);
        columns_number(table, bytes);
        columns_text(table, mesh_str(growing ? "yes" : "no"));
        columns_json(table, growing ? "true" : "false");
    }
    return counted_ms != 0
               ? EXIT_DONE
               : command_fail(&command_tables, "%s has not measured its store yet: try again, or see its log", node);
}

static int cli_tables_run(struct invocation *in)
{
    static const char *const headings[] = {"store", "capability", "module", "id", "table", "rows", "bytes", "growing"};
    struct stores stores;
    int code = stores_find(&stores, in->client, NULL, NULL);
    if (code == EXIT_DONE) {
        struct columns *table = columns_create(headings, ARRAY_LENGTH(headings));
        code = stores_report(&stores, in->client);
        for (size_t i = 0; i < stores.count; i++)
            code = cli_tables_add(in->client, stores.all[i].node, table) == EXIT_DONE ? code : EXIT_FAILED;
        client_print(in->client, table);
    }
    stores_fini(&stores);
    return code;
}

const struct command command_tables = {"tables",
                                       "[FLAGS]",
                                       "List the largest tables",
                                       cli_tables_description,
                                       .traits = COMMAND_CLIENT | COMMAND_OFFLINE,
                                       .run = cli_tables_run};

/* ---- mesh backup: makes a running node copy its store to a new file ---- */

enum { CLI_BACKUP_MS = 600000 };

static const char cli_backup_description[] =
    "The node keeps running, and the copy contains everything saved before the backup began. The copy is a\n"
    "complete store: restore it with mesh run --store FILE. The node writes FILE on its own machine, and FILE\n"
    "must not exist.\n\n"
    "For this command, --timeout-ms defaults to 600000.\n";

/* Makes the path absolute, because the node has a different working directory. */
static int cli_backup_check(struct invocation *in)
{
    const struct client *c = in->client;
    const char *word = in->words[0];
    char *path = in->options;
    char folder[PATH_MAX] = "";
    if (word[0] == '\0')
        return command_usage_error(c->command, "expected the name of a new file, got an empty string");
    if (word[0] != '/' && getcwd(folder, sizeof folder) == NULL)
        return client_fail(c, "cannot determine the current directory; use an absolute path for FILE");
    const int len = snprintf(path, PATH_MAX, "%s%s%s", folder, folder[0] != '\0' ? "/" : "", word);
    return len < PATH_MAX ? EXIT_DONE : command_usage_error(c->command, "the path of FILE is too long");
}

static int cli_backup_run(struct invocation *in)
{
    struct client *c = in->client;
    const char *path = in->options;
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    if (client_call(c, c->target, "backup", CLIENT_ARGS(&args, "[~s]", path), &reply) != EXIT_DONE)
        return EXIT_FAILED;
    if (c->json)
        JSON_PRINT(stdout, "%{node: ~s, file: ~s}", c->target, path);
    else
        printf("%s has copied its store to %s\n", c->target, path);
    return EXIT_DONE;
}

const struct command command_backup = {
    "backup",
    "FILE [FLAGS]",
    "Back up the store of a running node",
    cli_backup_description,
    .traits = COMMAND_CLIENT,
    .words = {.min = 1, .max = 1, .are_files = true, .missing = "the name of a new file"},
    .options_size = PATH_MAX, /* the options are just the absolute path */
    .timeout_ms = CLI_BACKUP_MS,
    .check = cli_backup_check,
    .run = cli_backup_run};

/* ---- mesh rescue: copies the intact records of a damaged store to a new store ---- */

enum { CLI_RESCUE_EXIT_LOSS = 3 };

static const char cli_rescue_description[] =
    "Reads the store FILE, its journal FILE.journal and their -wal files, and copies every intact state to\n"
    "the new store NEW. If the latest state of a process is damaged, the previous one is used if available.\n"
    "Files may be missing or stale; those of another store are left out. FILE is not modified, and no node\n"
    "may have it open.\n\n"
    "Prints the numbers of intact (\"whole\") and of damaged or missing rows and commits. A damaged page or a\n"
    "missing file counts as at least one. NEW appears only once it is complete.\n\n"
    "The exit code is 0 if nothing was lost, 3 if NEW was created but may lack data, and 1 if it was not created.\n";

static int cli_rescue_run(struct invocation *in)
{
    const char **files = in->words;
    uint64_t whole, damaged;
    mesh_reason why = {""};
    const int rc = mesh_store_rescue(files[0], files[1], &whole, &damaged, &why);
    if (rc != MESH_OK)
        return command_fail(&command_rescue, "%s", why.text);
    printf("%" PRIu64 " whole, %" PRIu64 " damaged: %s\n", whole, damaged, files[1]);
    fflush(stdout);
    if (why.text[0] != '\0')
        fprintf(stderr, "mesh rescue: %s\n", why.text);
    if (damaged > 0)
        fprintf(stderr, "mesh rescue: %s may lack answered changes: keep the old files, and compare it with a backup\n",
                files[1]);
    return damaged > 0 ? CLI_RESCUE_EXIT_LOSS : EXIT_DONE;
}

const struct command command_rescue = {"rescue",
                                       "FILE NEW",
                                       "Recover the intact data from a damaged store",
                                       cli_rescue_description,
                                       .words = {.min = 2,
                                                 .max = 2,
                                                 .are_files = true,
                                                 .missing = "the damaged store and a name for the new store",
                                                 .surplus = "expected only two files"},
                                       .run = cli_rescue_run};

/* ---- mesh reclaim: deletes the rows that forgotten senders of posts have left in a store that no node uses ---- */

static const char cli_reclaim_description[] =
    "A forgotten process that has sent posts leaves a mark at each receiver, which detects duplicates, and a\n"
    "record of its last number. This counts them for one module, and reads the whole store to do so. STORE is\n"
    "a file or the address of a database. Senders with undelivered posts are left out. A module with\n"
    "`.short_lived` leaves no such rows.\n\n"
    "Stop every node of the store before deleting, even one that is frozen or cut off: it could send a post\n"
    "again, which would then be handled twice.\n";

static const struct flag cli_reclaim_flags[] = {
    {"yes", NULL, "confirm that no node runs, and delete the marks", FLAG_FIELD(struct mesh_reclaim, deletes)},
    {"retired-ids", NULL,
     "also delete the senders' records. Their ids must never post again: attempt keys would repeat, and other stores "
     "would drop the posts",
     FLAG_FIELD(struct mesh_reclaim, ids_are_retired)},
    {0}};

static int cli_reclaim_run(struct invocation *in)
{
    mesh_reclaim *reclaim = in->options;
    mesh_reason why;
    reclaim->size = sizeof *reclaim;
    reclaim->capability = in->words[1];
    reclaim->module = in->words[2];
    const int rc = mesh_store_reclaim(in->words[0], reclaim, &why);
    if (rc != MESH_OK)
        return command_fail(&command_reclaim, "%s", why.text[0] != '\0' ? why.text : mesh_strerror(rc));
    printf("marks %s: %" PRIu64 "; forgotten senders %s: %" PRIu64 "\n", reclaim->deletes ? "deleted" : "kept",
           reclaim->marks, reclaim->deletes && reclaim->ids_are_retired ? "deleted" : "kept", reclaim->senders);
    fflush(stdout);
    return reclaim->deletes ? EXIT_DONE
                            : command_fail(&command_reclaim, "nothing was deleted; stop all nodes, and add --yes");
}

const struct command command_reclaim = {"reclaim",
                                        "STORE CAPABILITY MODULE [FLAGS]",
                                        "Delete what forgotten senders of posts have left",
                                        cli_reclaim_description,
                                        .words = {.min = 3,
                                                  .max = 3,
                                                  .missing = "a store, a capability and a module",
                                                  .surplus = "expected a store, a capability and a module"},
                                        .flags = cli_reclaim_flags,
                                        .options_size = sizeof(struct mesh_reclaim),
                                        .run = cli_reclaim_run};
