/* The parser and the help of all subcommands. An error repeats the user's text only through cli/text/secrets.h, because
 * a misplaced argument may be the URL of a database. */
#include "cli/commands/invocation.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/utf8.h"
#include "cli/config/sources.h"
#include "cli/text/secrets.h"
#include "cli/text/text.h"

enum {
    INVOCATION_FLAGS_MAX = 32,
    INVOCATION_ABSENT_WORDS = 5, /* the most positional arguments that a command reads by index */
    INVOCATION_HELP_WIDTH = 108,
};

static const struct flag invocation_store_flags[] = {
    {"store", "FILE",
     "work on this store, or postgresql:// URL, without a node or the module. A file store must not be in use",
     CLIENT_FIELD(store_name)},
    {0}};

static const struct flag invocation_client_flags[] = {
    {"node", "NAME[@HOST]",
     "node to query; without a host, a short name on this machine (default: the node in --config, else that of this "
     "folder's mesh dev unless another cookie is given, else the first local C node, by name, that accepts the cookie)",
     CLIENT_FIELD(node_name)},
    {"config", "FILE", "read the node's name, cookie and connection settings from FILE (default: $MESH_CONFIG)",
     CLIENT_FIELD(resolved.file)},
    {"cookie", "COOKIE", "cluster cookie (briefly visible in `ps`)", .kind = FLAG_SETTING},
    {"cookie-file", "FILE", "read the cookie from FILE (default: ~/.erlang.cookie)", .kind = FLAG_SETTING},
    {"old-cookie", "COOKIE", "second cookie, for nodes that have not changed yet", .kind = FLAG_SETTING},
    {"old-cookie-file", "FILE", "read the old cookie from FILE", .kind = FLAG_SETTING},
    {"epmd-port", "PORT", "epmd port on all machines (default: ERL_EPMD_PORT, else 4369)", .kind = FLAG_SETTING},
    {"no-epmd", NULL, "connect to --port directly, without epmd", .kind = FLAG_SETTING},
    {"port", "PORT", "port of the nodes, with --no-epmd", .kind = FLAG_SETTING},
    {"tls-cert", "FILE", "host certificate, if the nodes have them", .kind = FLAG_SETTING},
    {"tls-key", "FILE", "private key for --tls-cert", .kind = FLAG_SETTING},
    {"tls-ca", "FILE", "certificate of the cluster's CA", .kind = FLAG_SETTING},
    {"allow-plain", NULL, "also connect without encryption, as to Mesh 0.6", .kind = FLAG_SETTING},
    {"timeout-ms", "N", "time to wait for a reply (default: 5000)", CLIENT_FIELD(timeout_ms),
     .max = CLIENT_TIMEOUT_MAX_MS, .last_wins = true},
    {"json", NULL, "print JSON", CLIENT_FIELD(json)},
    {0}};

/* Lists a command's flags in the order of its help, and returns their number. */
static size_t invocation_list_flags(const struct command *command, const struct flag *flags[INVOCATION_FLAGS_MAX])
{
    const struct flag *const tables[] = {command->shared_flags, command->flags,
                                         command->traits & COMMAND_OFFLINE ? invocation_store_flags : NULL,
                                         command->traits & COMMAND_CLIENT ? invocation_client_flags : NULL};
    size_t count = 0;
    for (size_t i = 0; i < sizeof tables / sizeof(const struct flag *); i++)
        for (const struct flag *flag = tables[i]; flag != NULL && flag->name != NULL; flag++) {
            assert(count < INVOCATION_FLAGS_MAX);
            flags[count++] = flag;
        }
    return count;
}

/* ---- Help ---- */

static void invocation_help_flag(const struct flag *flag, FILE *to)
{
    char name[64], fallback[32] = "", line[512];
    snprintf(name, sizeof name, "--%s %s", flag->name, flag->value != NULL ? flag->value : "");
    if (flag->fallback != 0)
        snprintf(fallback, sizeof fallback, " (default: %" PRIu32 ")", flag->fallback);
    snprintf(line, sizeof line, "  %-34s %s%s\n", name, flag->help,
             flag->kind == FLAG_LIST ? " (repeatable)" : fallback);
    text_wrap(line, INVOCATION_HELP_WIDTH, to);
}

void invocation_help(const struct command *command, FILE *to)
{
    const struct flag *flags[INVOCATION_FLAGS_MAX];
    const size_t count = invocation_list_flags(command, flags);
    fprintf(to, "usage: mesh %s %s\n\n%s.\n\n%s", command->name, command->usage, command->summary,
            command->description);
    for (size_t i = 0; i < count; i++) {
        if (flags[i] == invocation_client_flags)
            fputs("\nConnects through a temporary hidden node named mesh-PID-RANDOM.\n\n", to);
        else if (i == 0)
            fputc('\n', to);
        invocation_help_flag(flags[i], to);
    }
    if (command->traits & COMMAND_LISTS_SETTINGS)
        flags_help(to, (command->traits & COMMAND_LISTS_GATEWAY) != 0);
}

/* ---- Parsing ---- */

struct invocation_parser {
    const struct command *command;
    struct invocation in;
    struct args args;
    const struct flag *flags[INVOCATION_FLAGS_MAX];
    size_t given[INVOCATION_FLAGS_MAX]; /* how often each flag has occurred */
    size_t flag_count, word_count, setting_word_count;
};

static void *invocation_field(const struct invocation_parser *p, const struct flag *flag)
{
    return (char *)(flag->in_client ? p->in.client : p->in.options) + flag->offset;
}

/* Returns the index of a flag, or flag_count. */
static size_t invocation_find(const struct invocation_parser *p, const char *name)
{
    size_t i = 0;
    while (i < p->flag_count && strcmp(p->flags[i]->name, name) != 0)
        i++;
    return i;
}

static int invocation_unknown_flag(const struct invocation_parser *p, const struct arg *arg)
{
    struct suggestion suggestion;
    if (strcmp(arg->flag, "help") == 0 && arg->value != NULL)
        return command_usage_error(p->command, "--help: takes no value");
    suggestion_init(&suggestion, arg->flag);
    for (size_t i = 0; i < p->flag_count; i++)
        suggestion_consider(&suggestion, p->flags[i]->name);
    suggestion_consider(&suggestion, "help");
    for (enum setting i = 0; (p->command->traits & COMMAND_SETTINGS) && i < SETTING_COUNT; i++)
        suggestion_consider(&suggestion, setting_defs[i].flag);
    const struct quoted flag = secrets_quote(arg->word, strcspn(arg->word, "="));
    if (suggestion.best)
        return command_usage_error(p->command, "unknown flag %s; did you mean --%s?", flag.text, suggestion.best);
    return command_usage_error(p->command, "unknown flag %s", flag.text);
}

/* Refuses a URL with credentials in the place of a path, since every error about that path would repeat it. */
static int invocation_check_path(const struct invocation_parser *p, const struct arg *arg, const char *placeholder)
{
    struct args ahead = p->args;
    const char *value = args_value(&ahead, arg);
    const bool is_path =
        placeholder != NULL &&
        (strcmp(placeholder, "FILE") == 0 || strcmp(placeholder, "FOLDER") == 0 || strcmp(placeholder, "PATH") == 0);
    const bool takes_url = strcmp(arg->flag, "store") == 0 || (p->command->traits & COMMAND_HIDES_URLS);
    if (is_path && !takes_url && value != NULL && secrets_is_private_url(value))
        return command_bad_value(p->command, value, "--%s: expected a path", arg->flag);
    return EXIT_DONE;
}

static int invocation_parse_setting(struct invocation_parser *p, enum setting which, const struct arg *arg)
{
    const int first = p->args.at - 1;
    mesh_reason reason;
    if (!flags_parse(&p->in.client->resolved.settings, which, &p->args, arg, &reason))
        return command_usage_error(p->command, "%s", reason.text);
    for (int i = first; which != SETTING_MODULES && i < p->args.at; i++)
        p->in.setting_words[p->setting_word_count++] = p->args.words[i];
    return EXIT_DONE;
}

/* Parses a flag into its field. `before` is the number of times that the flag has already occurred. */
static int invocation_parse_field(struct invocation_parser *p, const struct flag *flag, const struct arg *arg,
                                  size_t before)
{
    void *field = invocation_field(p, flag);
    uint64_t number;
    if (flag->kind == FLAG_SWITCH) {
        *(bool *)field = true;
        return arg->value == NULL ? EXIT_DONE : command_usage_error(p->command, "--%s: takes no value", flag->name);
    }
    if (before > 0 && flag->kind != FLAG_LIST && !flag->last_wins)
        return command_usage_error(p->command, "--%s: given twice", flag->name);
    const char *value = args_value(&p->args, arg);
    if (value == NULL)
        return command_usage_error(p->command, "--%s: expected a value", flag->name);
    if (flag->kind == FLAG_TEXT)
        *(const char **)field = value;
    else if (flag->kind == FLAG_LIST)
        (*(const char ***)field)[before] = value;
    else if (utf8_parse_digits(value, strlen(value), &number) && number >= 1 && number <= flag->max)
        *(uint32_t *)field = (uint32_t)number;
    else
        return command_bad_value(p->command, value, "--%s: expected %s from 1 to %" PRIu32, flag->name,
                                 strcmp(flag->value, "SECONDS") == 0 ? "seconds" : "a number", flag->max);
    return EXIT_DONE;
}

static int invocation_parse_flag(struct invocation_parser *p, const struct arg *arg)
{
    const size_t i = invocation_find(p, arg->flag);
    const struct flag *flag = i < p->flag_count ? p->flags[i] : NULL;
    const enum setting which = setting_by_flag(arg->flag);
    if (flag == NULL && (which == SETTING_COUNT || !(p->command->traits & COMMAND_SETTINGS)))
        return invocation_unknown_flag(p, arg);
    if (invocation_check_path(p, arg, flag != NULL ? flag->value : setting_defs[which].value) != EXIT_DONE)
        return EXIT_USAGE;
    if (flag == NULL || flag->kind == FLAG_SETTING)
        return invocation_parse_setting(p, which, arg);
    return invocation_parse_field(p, flag, arg, p->given[i]++);
}

static int invocation_refuse_word(const struct command *command, const char *word, const struct arg *previous)
{
    const char *text = command->words.surplus != NULL ? command->words.surplus : "unexpected argument %s";
    const char *place = strstr(text, "%s");
    if (place == NULL)
        return command_usage_error(command, "%s", text);
    if ((command->traits & COMMAND_SETTINGS) && flags_has_secret(previous))
        return command_usage_error(command, "--%s: expected one value; put quotes around it", previous->flag);
    return command_usage_error(command, "%.*s%s%s", (int)(place - text), text, secrets_quote(word, strlen(word)).text,
                               place + strlen("%s"));
}

static int invocation_check_words(const struct invocation_parser *p)
{
    const struct command_words *rule = &p->command->words;
    const char *const next = p->word_count == 0 ? "a capability" : p->word_count == 1 ? "a module" : "an id";
    const char *process[3] = {NULL};
    if (p->word_count < rule->min)
        return command_usage_error(p->command, "expected %s", rule->missing != NULL ? rule->missing : next);
    for (size_t i = 0; rule->are_files && i < p->word_count; i++)
        if (secrets_is_private_url(p->in.words[i]))
            return command_bad_value(p->command, p->in.words[i], "expected a path");
    memcpy(process, p->in.words, rule->of_process * sizeof *process);
    return client_check_process(p->in.client, process[0], process[1], process[2]);
}

static int invocation_set_target(const struct invocation_parser *p)
{
    struct client *c = p->in.client;
    const char *name = c->node_name == NULL && p->command->words.is_node ? p->in.words[0] : c->node_name;
    if (name == NULL)
        return EXIT_DONE;
    mesh_reason reason;
    const char *at = strchr(name, '@');
    const enum setting which = at != NULL && strchr(at, '.') != NULL ? SETTING_NAME : SETTING_SNAME;
    if (settings_begin(&c->resolved.settings, which, FROM_FLAG, 0, &reason) &&
        settings_put(&c->resolved.settings, which, name, strlen(name), &reason))
        return EXIT_DONE;
    return command_usage_error(p->command, "%s%s", c->node_name != NULL ? "--node: " : "", reason.text);
}

/* A switch that follows the last positional argument counts even after `--`. */
static void invocation_accept_late_switch(const struct invocation_parser *p, struct arg *arg)
{
    const size_t i = strncmp(arg->word, "--", 2) == 0 ? invocation_find(p, arg->word + 2) : p->flag_count;
    if (i < p->flag_count && p->flags[i]->kind == FLAG_SWITCH && p->word_count == p->command->words.max)
        snprintf(arg->flag, sizeof arg->flag, "%s", p->flags[i]->name);
}

static int invocation_parse(struct invocation_parser *p)
{
    for (struct arg arg, previous = {.word = ""}; args_next(&p->args, &arg); previous = arg) {
        invocation_accept_late_switch(p, &arg);
        if (arg.flag[0] == '\0' && p->word_count == p->command->words.max)
            return invocation_refuse_word(p->command, arg.word, &previous);
        if (arg.flag[0] == '\0')
            p->in.words[p->word_count++] = arg.word;
        else if (invocation_parse_flag(p, &arg) != EXIT_DONE)
            return EXIT_USAGE;
    }
    if (invocation_set_target(p) != EXIT_DONE || invocation_check_words(p) != EXIT_DONE)
        return EXIT_USAGE;
    for (size_t i = 0; i < p->flag_count; i++) {
        const struct flag *flag = p->flags[i];
        if (p->given[i] > 0 && flag->needs != NULL && p->given[invocation_find(p, flag->needs)] == 0)
            return command_usage_error(p->command, "--%s requires --%s", flag->name, flag->needs);
    }
    return p->command->check != NULL ? p->command->check(&p->in) : EXIT_DONE;
}

/* ---- Running ---- */

/* Sets the defaults. Each list gets room for the whole command line, in one allocation that begins at in.words. */
static void invocation_init(struct invocation_parser *p)
{
    const size_t room = (size_t)p->args.count + INVOCATION_ABSENT_WORDS;
    p->flag_count = invocation_list_flags(p->command, p->flags);
    p->in.options = must_calloc(1, p->command->options_size + 1);
    p->in.words = must_calloc((2 + p->flag_count) * room, sizeof *p->in.words);
    p->in.setting_words = p->in.words + room;
    for (size_t i = 0; i < p->flag_count; i++) {
        if (p->flags[i]->kind == FLAG_LIST)
            *(const char ***)invocation_field(p, p->flags[i]) = p->in.words + (2 + i) * room;
        else if (p->flags[i]->fallback != 0)
            *(uint32_t *)invocation_field(p, p->flags[i]) = p->flags[i]->fallback;
    }
    if (p->command->timeout_ms != 0)
        p->in.client->timeout_ms = p->command->timeout_ms;
}

int invocation_run(const struct command *command, int count, char **words)
{
    struct client client;
    struct invocation_parser p = {.command = command, .in.client = &client};
    client_init(&client, command);
    args_init(&p.args, count, words);
    invocation_init(&p);
    int code = invocation_parse(&p);
    if (code == EXIT_DONE && (command->traits & COMMAND_CLIENT) && !(command->traits & COMMAND_CONNECTS_ITSELF))
        code = client_connect(&client);
    if (code == EXIT_DONE && (command->traits & COMMAND_VIEWS_CLUSTER))
        code = view_begin(&p.in.view, &client);
    if (code == EXIT_DONE)
        code = command->run(&p.in);
    view_fini(&p.in.view);
    client_fini(&client);
    free(p.in.options);
    free(p.in.words);
    return command->traits & COMMAND_UNCHECKED_OUTPUT ? code : command_finish(command, code);
}
