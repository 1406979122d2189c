/* mesh check: prints the report of mesh_check_types, and retires the records that the user accepts. */
#include <inttypes.h>
#include <stdlib.h>

#include <mesh/check.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/phrases.h"
#include "cli/client/transfer.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/secrets.h"

static const char cli_types_description[] =
    "Prints how NEW.so would read what OLD.so has saved, or what STORE holds. With a store it also decodes\n"
    "the states, the rows of declared tables, and pending posts and reminders. It runs no handler, and nodes\n"
    "may be using the store. With NEW.so alone, it prints advice and what cannot be checked.\n\n"
    "The exit code is 3 if data would be orphaned, unreadable or misread. Without --strict, a conversion\n"
    "such as upgrade_fields is trusted to handle every change within its type.\n\n"
    "Only --accept writes to the store. It needs a node only if that has the file store open.\n";

struct cli_types {
    struct transfer_run transfer;
    const char **modules, **accept, **ignore;
    bool force, strict;
};

static const struct flag cli_types_flags[] = {
    {"store", "FILE", "a store, a backup or a postgresql:// URL (default: the store in --config)",
     FLAG_FIELD(struct cli_types, transfer.options.store)},
    {"module", "NAME", "check only this module", FLAG_FIELD(struct cli_types, modules)},
    {"strict", NULL, "also fail for a harmful difference behind a conversion", FLAG_FIELD(struct cli_types, strict)},
    {"ignore", "PATH", "excuse the difference with this path, which is converted or never saved",
     FLAG_FIELD(struct cli_types, ignore)},
    {"accept", "PATH", "after a migration, retire the records of the state, table or method with this path",
     FLAG_FIELD(struct cli_types, accept), .needs = "store"},
    {"force", NULL, "accept although data remains that may have the old types", FLAG_FIELD(struct cli_types, force),
     .needs = "accept"},
    {0}};

static void cli_types_on_progress(void *context, uint64_t processes, uint64_t rows)
{
    struct transfer_run *t = context;
    t->result.processes = processes;
    t->result.records = rows;
    transfer_show_progress(t, "checking", 0, 0);
}

static int cli_types_retire(struct client *c, const char *store, mesh_term records)
{
    char path[PATH_MAX] = "";
    mesh_reason why;
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    if (mesh_store_open_existing(store, &c->store, &why) == MESH_OK)
        snprintf(c->target, sizeof c->target, "the store");
    else if (!phrase_in(why.text, PHRASE_STORE_IN_USE) || realpath(store, path) == NULL)
        return client_fail(c, why.text);
    else if (client_connect(c) != EXIT_DONE)
        return client_fail(c, "nothing was accepted: name the node that has the store open with --node, or stop it");
    client_announce(c);
    return client_call(c, c->target, "accept", CLIENT_ARGS(&args, "[~s, ~t]", path, records), &reply);
}

/* Prints the report. Returns whether anything has remained unchecked. */
static bool cli_types_print(mesh_term differences, mesh_term data, mesh_term accepted)
{
    mesh_bytes text, module, path;
    mesh_term item;
    uint64_t count;
    bool is_partial = false, is_ignored;
    for (struct item_cursor at = items_of(accepted); items_next(&at, &item);)
        if (mesh_match(item, "%{module: ~b, path: ~b}", &module, &path) == MESH_OK)
            printf("accepted: %.*s %.*s\n", (int)module.len, (const char *)module.data, (int)path.len,
                   (const char *)path.data);
    for (struct item_cursor at = items_of(data); items_next(&at, &item);)
        if (mesh_match(item, "%{verdict: \"safe\", module: ~b, path: ~b, count: ~u, reason: ~b}", &module, &path,
                       &count, &text) == MESH_OK)
            printf("%.*s %.*s: %" PRIu64 " %.*s\n", (int)module.len, (const char *)module.data, (int)path.len,
                   (const char *)path.data, count, (int)text.len, (const char *)text.data);
    for (struct item_cursor at = items_of(differences); items_next(&at, &item);) {
        is_partial |= mesh_match(item, "%{verdict: \"unchecked\"}") == MESH_OK;
        if (mesh_match(item, "%{text: ~b, ignored: ~o}", &text, &is_ignored) == MESH_OK)
            printf("%s%.*s\n", is_ignored ? "ignored: " : "", (int)text.len, (const char *)text.data);
    }
    return is_partial;
}

static bool cli_types_uses_setting(const struct settings *s, enum setting which)
{
    (void)s;
    return which == SETTING_STORE;
}

/* Selects the store that a node with the configuration file would open. */
static int cli_types_read_config(struct client *c, const char **store)
{
    c->resolved.uses = cli_types_uses_setting;
    const int code = resolve_sources(&c->resolved, c->command);
    *store = settings_text(&c->resolved.settings, SETTING_STORE);
    if (code == EXIT_DONE && *store == NULL)
        (void)client_fail(c, "the file names no store, so no saved data is checked; name one with --store");
    return code;
}

static int cli_types_run(struct invocation *in)
{
    struct cli_types *o = in->options;
    struct client *c = in->client;
    resolve_default_file(&c->resolved);
    if (c->resolved.file != NULL && o->transfer.options.store == NULL && in->words[1] == NULL &&
        cli_types_read_config(c, &o->transfer.options.store) != EXIT_DONE)
        return EXIT_USAGE;
    const char *store = o->transfer.options.store;
    const mesh_check_options options = {sizeof options, in->words[0], in->words[1], store,
                                        o->modules,     o->accept,    o->force,     cli_types_on_progress,
                                        &o->transfer,   o->strict,    o->ignore};
    mesh_term differences, data, accepted, retire;
    mesh_reason why;
    bool ok;
    LOCAL_BUF(report);
    if (store != NULL && options.old_file != NULL)
        return command_usage_error(c->command, "expected either OLD.so or --store");
    if (o->accept[0] == NULL && c->node_name != NULL)
        return command_usage_error(c->command, "--node is only for --accept: name a store with --store");
    for (const char **name = o->modules; *name != NULL; name++)
        if (secrets_is_private_url(*name))
            return command_bad_value(c->command, *name, "--module: expected a name");
    for (const char **path = o->ignore; *path != NULL; path++)
        if (secrets_is_private_url(*path))
            return command_bad_value(c->command, *path, "--ignore: expected the path of a difference");
    if (store != NULL && transfer_begin(&o->transfer, c, NULL) != EXIT_DONE)
        return EXIT_USAGE;
    const int rc = mesh_check_types(&options, &report, &why);
    progress_clear(&o->transfer.progress);
    if (rc || mesh_match(mesh_buf_term(&report), "%{ok: ~o, differences: ~t, data: ~t, accepted: ~t, retire: ~t}", &ok,
                         &differences, &data, &accepted, &retire) != MESH_OK)
        return client_fail(c, why.text);
    if (store != NULL && o->accept[0] != NULL && cli_types_retire(c, store, retire) != EXIT_DONE)
        return EXIT_FAILED;
    if (c->json) {
        JSON_PRINT(stdout, "%{ok: ~o, differences: ~t, data: ~t, accepted: ~t}", ok, differences, data, accepted);
    } else {
        const bool is_partial = cli_types_print(differences, data, accepted);
        if (store != NULL && items_of(data).left == 0)
            puts("The store has no data of these modules.");
        printf("The check has %s%s.\n", ok ? "found no problem" : "failed",
               ok && is_partial ? ", but does not cover what is unchecked" : "");
    }
    return ok ? EXIT_DONE : EXIT_DIFFERENCES;
}

const struct command command_check = {"check",
                                      "NEW.so [OLD.so | --store STORE] [FLAGS]",
                                      "Check that a build can read the saved data",
                                      cli_types_description,
                                      .traits = COMMAND_CLIENT | COMMAND_CONNECTS_ITSELF,
                                      .words = {.min = 1, .max = 2, .are_files = true, .missing = "a module file"},
                                      .flags = cli_types_flags,
                                      .options_size = sizeof(struct cli_types),
                                      .run = cli_types_run};
