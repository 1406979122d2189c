/* mesh ids: lists the processes that have saved state. Fetches and prints page by page, so memory use is bounded. */
#include <stdio.h>
#include <string.h>

#include "base/json/convert.h"
#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "cli/client/stores.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/text.h"
#include "gateway/routes/find_text.h"

static const char cli_ids_description[] =
    "Lists the module and id of each process of CAPABILITY that has state in the store, including passivated\n"
    "ones. For a durable module, that is every process that has replied and was not forgotten; for other\n"
    "modules, every process that stopped with a snapshot. PREFIX selects the ids that begin with it.\n"
    "The modules need not be loaded.\n\n"
    "--tag lists the processes that have a tag, with its value, by module and value. It starts none. A VALUE\n"
    "such as 42, 1.5, :off, '{1, :a}' or '\"42\"' is that term, and any other text is a string. Numbers and times\n"
    "compare by value. A time is '{2, :hour}' or a number of milliseconds, for a date since 1970.\n";

enum { IDS_TAGGED_LIMIT_MAX = 9999999, IDS_TAGGED_WIDTH_MAX = 40 };

struct ids_tagged {
    const char *given_tag, *module, *from, *to, *value_prefix;
    bool reverse;
    char tag[MESH_NAME_SIZE]; /* the tag's name, or "" without --tag */
    struct find_text conditions;
    uint32_t limit; /* the most ids to list, or 0 for no limit */
};

static const struct flag cli_ids_flags[] = {
    {"tag", "NAME[=VALUE]", "the tag, and the value that it must have", FLAG_FIELD(struct ids_tagged, given_tag)},
    {"from", "VALUE", "only values from this one on", FLAG_FIELD(struct ids_tagged, from), .needs = "tag"},
    {"to", "VALUE", "only values below this one", FLAG_FIELD(struct ids_tagged, to), .needs = "tag"},
    {"value-prefix", "VALUE", "only strings or tuples that begin like this",
     FLAG_FIELD(struct ids_tagged, value_prefix), .needs = "tag"},
    {"reverse", NULL, "descending, from below --from down to --to", FLAG_FIELD(struct ids_tagged, reverse),
     .needs = "tag"},
    {"module", "NAME", "only this module", FLAG_FIELD(struct ids_tagged, module), .needs = "tag"},
    {"limit", "N", "print at most N", FLAG_FIELD(struct ids_tagged, limit), .max = IDS_TAGGED_LIMIT_MAX,
     .needs = "tag"},
    {0}};

/* ---- Output. Both formats imitate columns.h, which cannot be used here because it buffers all rows. ---- */

struct ids_listing {
    const struct ids_tagged *request;
    struct client *client;
    const char *capability, *id_prefix;
    char module[MESH_NAME_SIZE]; /* the module that the current query by tag names */
    uint64_t printed;
    bool has_warned;
    size_t module_width, id_width; /* column widths, from the first page that has a row; id_width only with --tag */
};

static void cli_ids_print_cell(mesh_bytes text, size_t width)
{
    text_write(stdout, text);
    printf("%*s", (int)(text.len < width ? width - text.len + 2 : 2), "");
}

/* Prints one row. `value` is the tag's value, as text or JSON; its data is NULL without --tag. */
static void cli_ids_print(struct ids_listing *l, mesh_bytes module, mesh_bytes id, mesh_bytes value)
{
    const bool is_first = l->printed++ == 0, has_value = value.data != NULL;
    if (l->client->json) {
        fputs(is_first ? "[" : ",\n ", stdout);
        JSON_PRINT_PART(stdout, "%{module: ~b, id: ~b, value: {:if, ~o, {:json, ~b}}}", module, id, has_value, value);
        return;
    }
    if (is_first) {
        l->module_width = module.len > strlen("MODULE") ? module.len : strlen("MODULE");
        printf("%-*s  %-*s%s\n", (int)l->module_width, "MODULE", (int)l->id_width, "ID", has_value ? "  VALUE" : "");
    }
    cli_ids_print_cell(module, l->module_width);
    if (has_value)
        cli_ids_print_cell(id, l->id_width);
    client_write_between(stdout, "", has_value ? value : id, "\n");
}

/* ---- All processes ---- */

/* Prints one page, and sets *last to its last {Module, Id}, if any. Returns false if the reply is malformed. */
static bool cli_ids_page(struct ids_listing *l, mesh_term reply, mesh_term *last)
{
    mesh_term list;
    mesh_bytes module, id;
    if (mesh_match(reply, "{:ok, %{ids: ~t}}", &list) != MESH_OK)
        return false;
    struct item_cursor at = items_of(list);
    while (items_next(&at, last)) {
        if (mesh_match(*last, "{~b, ~b}", &module, &id) != MESH_OK)
            return false;
        cli_ids_print(l, module, id, (mesh_bytes){NULL, 0});
    }
    return at.rc == MESH_OK;
}

static int cli_ids_list(struct ids_listing *l)
{
    struct client *c = l->client;
    LOCAL_BUF(buf);
    for (mesh_term args = CLIENT_ARGS(&buf, "[~s, ~s, nil]", l->capability, l->id_prefix); !ferror(stdout);) {
        mesh_term last = {.len = 0};
        LOCAL_BUF(reply);
        if (stores_call_holder(c, "ids", args, &reply) != EXIT_DONE)
            return EXIT_FAILED;
        if (!cli_ids_page(l, mesh_buf_term(&reply), &last))
            return client_bad_reply(c, "ids");
        if (last.len == 0)
            break;
        args = CLIENT_ARGS(&buf, "[~s, ~s, ~t]", l->capability, l->id_prefix, last);
    }
    return EXIT_DONE;
}

/* ---- --tag: flags ---- */

/* Sets `tag` and the initialized `conditions` from the flags. */
static int ids_tagged_check(struct ids_tagged *t, const struct client *c)
{
    const char *tag = t->given_tag;
    if (tag == NULL)
        return EXIT_DONE;
    const size_t len = strcspn(tag, "=<>");
    if (len == 0 || len >= sizeof t->tag || tag[len] == '<' || tag[len] == '>')
        return command_usage_error(&command_ids, "--tag: expected NAME or NAME=VALUE, with a name of 1 to 255 bytes; "
                                                 "for a range, add --from and --to");
    memcpy(t->tag, tag, len);
    if (client_check_process(c, NULL, t->module, NULL) != EXIT_DONE)
        return EXIT_USAGE;
    const char *const texts[FIND_TEXT_CONDITIONS] = {tag[len] == '=' ? tag + len + 1 : NULL, t->from, t->to,
                                                     t->value_prefix};
    static const char *const flags[FIND_TEXT_CONDITIONS] = {"tag", "from", "to", "value-prefix"};
    t->conditions.query.reverse = t->reverse;
    for (size_t i = 0; i < FIND_TEXT_CONDITIONS; i++)
        if (texts[i] != NULL && find_text_set(&t->conditions, i, mesh_str(texts[i])) != MESH_OK)
            return command_usage_error(&command_ids, "--%s: %s", flags[i], FIND_TEXT_EXPECTED);
    return find_text_is_backward(&t->conditions) ? command_usage_error(&command_ids, "%s", FIND_TEXT_BACKWARD)
                                                 : EXIT_DONE;
}

/* ---- --tag: output ---- */

static int ids_tagged_print(struct ids_listing *l, mesh_bytes id, mesh_term value)
{
    LOCAL_BUF(text);
    const int rc = l->client->json ? convert_write(value, &text) : mesh_inspect(value, &text);
    if (rc != MESH_OK)
        return client_fail(l->client, mesh_strerror(rc));
    cli_ids_print(l, mesh_str(l->module), id, mesh_buf_bytes(&text));
    return EXIT_DONE;
}

static void ids_tagged_measure(struct ids_listing *l, struct item_cursor at)
{
    mesh_term item;
    mesh_bytes id;
    l->id_width = strlen("ID");
    while (items_next(&at, &item) && mesh_match(item, "{~b, _}", &id) == MESH_OK)
        if (id.len > l->id_width && id.len <= IDS_TAGGED_WIDTH_MAX)
            l->id_width = id.len;
}

static bool ids_tagged_is_done(const struct ids_listing *l)
{
    return ferror(stdout) || (l->request->limit != 0 && l->printed == l->request->limit);
}

/* Prints a page, and sets *next to its cursor, which is empty at the end. */
static int ids_tagged_print_page(struct ids_listing *l, mesh_term reply, mesh_bytes *next)
{
    mesh_term list, item, value;
    mesh_bytes id, warning;
    int code = EXIT_DONE;
    if (mesh_match(reply, "{:ok, %{matches: ~t}}", &list) != MESH_OK || items_of(list).rc != MESH_OK)
        return client_bad_reply(l->client, "tagged");
    struct item_cursor at = items_of(list);
    if (!l->has_warned && mesh_match(reply, "{:ok, %{warning: ~b}}", &warning) == MESH_OK) {
        l->has_warned = true;
        client_write_between(stderr, "mesh ids: ", warning, "\n");
    }
    if (l->printed == 0)
        ids_tagged_measure(l, at);
    while (code == EXIT_DONE && !ids_tagged_is_done(l) && items_next(&at, &item)) {
        if (mesh_match(item, "{~b, ~t}", &id, &value) != MESH_OK)
            code = client_bad_reply(l->client, "tagged");
        else if (bytes_have_prefix(id, l->id_prefix))
            code = ids_tagged_print(l, id, value);
    }
    if (mesh_match(reply, "{:ok, %{next: ~b}}", next) != MESH_OK)
        *next = mesh_str("");
    return code;
}

/* ---- --tag: queries ---- */

static int ids_tagged_put_pair(mesh_buf *args, const char *key, mesh_bytes value)
{
    const int rc = mesh_put_atom(args, mesh_str(key));
    return rc ? rc : mesh_put_binary(args, value);
}

static int ids_tagged_build_args(const struct ids_listing *l, mesh_bytes cursor, mesh_buf *args)
{
    const mesh_query *q = &l->request->conditions.query;
    const mesh_bytes values[FIND_TEXT_CONDITIONS] = {q->equal, q->from, q->to, q->prefix};
    const uint32_t limit = l->id_prefix[0] == '\0' ? l->request->limit : 0;
    uint32_t pairs = 6;
    for (size_t i = 0; i < FIND_TEXT_CONDITIONS; i++)
        pairs += values[i].data != NULL;
    mesh_buf_clear(args);
    int rc = mesh_put_list(args, 1);
    rc = rc ? rc : mesh_put_map(args, pairs);
    for (size_t i = 0; i < FIND_TEXT_CONDITIONS && rc == MESH_OK; i++)
        rc = values[i].data != NULL ? ids_tagged_put_pair(args, find_text_names[i], values[i]) : rc;
    rc = rc ? rc : ids_tagged_put_pair(args, "capability", mesh_str(l->capability));
    rc = rc ? rc : ids_tagged_put_pair(args, "module", mesh_str(l->module));
    rc = rc ? rc : ids_tagged_put_pair(args, "tag", mesh_str(l->request->tag));
    rc = rc ? rc : ids_tagged_put_pair(args, "cursor", cursor);
    rc = rc ? rc : mesh_put_atom(args, mesh_str("reverse"));
    rc = rc ? rc : mesh_put_atom(args, mesh_str(q->reverse ? "true" : "false"));
    rc = rc ? rc : mesh_put_atom(args, mesh_str("limit"));
    rc = rc ? rc : mesh_put_uint(args, limit != 0 && limit < MESH_FIND_LIMIT_MAX ? limit : MESH_FIND_LIMIT_MAX);
    return rc ? rc : mesh_put_empty(args);
}

static int ids_tagged_list_module(struct ids_listing *l)
{
    mesh_bytes cursor = mesh_str("");
    int code = EXIT_DONE;
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    do {
        const int rc = ids_tagged_build_args(l, cursor, &args);
        mesh_buf_fini(&reply); /* only now, because the cursor points into the reply */
        code = rc == MESH_OK ? stores_call_holder(l->client, "tagged", mesh_buf_term(&args), &reply)
                             : client_fail(l->client, mesh_strerror(rc));
        code = code == EXIT_DONE ? ids_tagged_print_page(l, mesh_buf_term(&reply), &cursor) : code;
    } while (code == EXIT_DONE && cursor.len > 0 && !ids_tagged_is_done(l));
    return code;
}

/* Advances l->module to the next module that has saved state, by listing from its last possible id. Sets it to "" if
 * there is none. */
static int ids_tagged_next_module(struct ids_listing *l)
{
    char last[MESH_ID_MAX];
    mesh_bytes module = {"", 0};
    memset(last, 0xff, sizeof last);
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    const mesh_bytes after = {last, sizeof last};
    const mesh_term request = l->module[0] != '\0'
                                  ? CLIENT_ARGS(&args, "[~s, \"\", {~s, ~b}]", l->capability, l->module, after)
                                  : CLIENT_ARGS(&args, "[~s, \"\", nil]", l->capability);
    int code = stores_call_holder(l->client, "ids", request, &reply);
    if (code == EXIT_DONE && mesh_match(mesh_buf_term(&reply), "{:ok, %{ids: [{~b, _} | _]}}", &module) != MESH_OK &&
        mesh_match(mesh_buf_term(&reply), "{:ok, %{ids: []}}") != MESH_OK)
        code = client_bad_reply(l->client, "ids");
    snprintf(l->module, sizeof l->module, "%.*s", (int)module.len, (const char *)module.data);
    return code;
}

/* A query names one module, so without --module each module that has saved state is queried in turn. */
static int ids_tagged_list(struct ids_listing *l)
{
    int code = EXIT_DONE;
    if (l->request->module != NULL) {
        snprintf(l->module, sizeof l->module, "%s", l->request->module);
        return ids_tagged_list_module(l);
    }
    while (code == EXIT_DONE && !ids_tagged_is_done(l) && (code = ids_tagged_next_module(l)) == EXIT_DONE &&
           l->module[0] != '\0')
        code = ids_tagged_list_module(l);
    return code;
}

/* ---- The command ---- */

static int cli_ids_run(struct invocation *in)
{
    struct client *c = in->client;
    struct ids_tagged *tagged = in->options;
    struct ids_listing l = {tagged, c, in->words[0], .id_prefix = in->words[1] != NULL ? in->words[1] : ""};
    if (strlen(l.id_prefix) > MESH_ID_MAX)
        return command_usage_error(&command_ids, "%s", mesh_strerror(MESH_EBADID));
    find_text_init(&tagged->conditions);
    int code = ids_tagged_check(tagged, c);
    if (code == EXIT_DONE)
        code = client_connect(c);
    if (code == EXIT_DONE)
        code = tagged->given_tag != NULL ? ids_tagged_list(&l) : cli_ids_list(&l);
    if (code == EXIT_DONE && c->json)
        puts(l.printed == 0 ? "[]" : "]");
    else if (code == EXIT_DONE && l.printed == 0)
        puts(tagged->given_tag != NULL ? "MODULE  ID  VALUE" : "MODULE  ID");
    find_text_fini(&tagged->conditions);
    return code;
}

const struct command command_ids = {"ids",
                                    "CAPABILITY [PREFIX] [FLAGS]",
                                    "List the processes that have saved state",
                                    cli_ids_description,
                                    .traits = COMMAND_CLIENT | COMMAND_OFFLINE | COMMAND_CONNECTS_ITSELF,
                                    .words = {.min = 1, .max = 2, .of_process = 1},
                                    .flags = cli_ids_flags,
                                    .options_size = sizeof(struct ids_tagged),
                                    .run = cli_ids_run};
