/* mesh tables: lists the largest tables of each store of a cluster. */
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "cli/client/stores.h"
#include "cli/commands/invocation.h"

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
