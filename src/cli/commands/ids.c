/* mesh ids: the processes that have a state in the store, page by page, so that any number can be listed. */
#include <stdio.h>
#include <string.h>

#include "cli/client/ask.h"
#include "cli/client/tables.h"

static void cli_ids_help(FILE *to)
{
    fputs(
        "\n"
        "Lists the processes of a capability whose state is in the store, by module and id, also those that sleep: of\n"
        "a durable module each that was ever answered and is not forgotten; of others, those that have ended with a\n"
        "snapshot. With PREFIX only those whose ids begin with it.\n",
        to);
    ask_help(to);
}

/* What is printed, and where the next page begins. */
struct cli_ids {
    const struct ask *ask;
    size_t width;   /* of the column with the modules; 0: nothing is printed */
    mesh_buf after; /* {Module, Id}: the last one; or nil */
};

/* Both forms are those of columns.h, which has all rows before it prints the first. */
static void cli_ids_print_json(struct cli_ids *ids, mesh_bytes module, mesh_bytes id)
{
    fputs(ids->width == 0 ? "[{\"module\": " : ",\n {\"module\": ", stdout);
    ids->width = 1;
    columns_json_string(stdout, module);
    fputs(", \"id\": ", stdout);
    columns_json_string(stdout, id);
    fputc('}', stdout);
}

static void cli_ids_print(struct cli_ids *ids, mesh_bytes module, mesh_bytes id)
{
    if (ids->width == 0) {
        ids->width = module.len > strlen("MODULE") ? module.len : strlen("MODULE");
        printf("%-*s  ID\n", (int)ids->width, "MODULE");
    }
    ask_write(stdout, module);
    printf("%*s", (int)(module.len < ids->width ? ids->width - module.len + 2 : 2), "");
    ask_write(stdout, id);
    fputc('\n', stdout);
}

static void cli_ids_end(const struct cli_ids *ids)
{
    if (ids->ask->json)
        puts(ids->width == 0 ? "[]" : "]");
    else if (ids->width == 0)
        puts("MODULE  ID");
}

/* Prints a page; *more: there may be another one. */
static int cli_ids_page(struct cli_ids *ids, mesh_term answer, bool *more)
{
    mesh_term list, item;
    mesh_bytes module, id;
    mesh_reader at;
    uint32_t left;
    if (mesh_match(answer, "{:ok, %{ids: ~t}}", &list) != MESH_OK || !table_list_begin(list, &at, &left))
        return ask_strange(ids->ask, "ids");
    *more = left > 0;
    while (table_list_next(&at, &left, &item)) {
        if (mesh_match(item, "{~b, ~b}", &module, &id) != MESH_OK)
            return ask_strange(ids->ask, "ids");
        (ids->ask->json ? cli_ids_print_json : cli_ids_print)(ids, module, id);
        if (left > 0)
            continue;
        mesh_buf_clear(&ids->after);
        if (mesh_put_term(&ids->after, item) != MESH_OK)
            return ask_fail(ids->ask, mesh_strerror(MESH_ENOMEM));
    }
    return left == 0 ? EXIT_DONE : ask_strange(ids->ask, "ids");
}

static int cli_ids_list(struct ask *a, const char *capability, const char *prefix)
{
    struct cli_ids ids = {.ask = a};
    mesh_buf args, answer;
    bool more = true;
    mesh_buf_init(&ids.after);
    mesh_buf_init(&args);
    int code = mesh_put_nil(&ids.after) == MESH_OK ? EXIT_DONE : ask_fail(a, mesh_strerror(MESH_ENOMEM));
    while (code == EXIT_DONE && more && !ferror(stdout)) {
        if (mesh_build(&args, "[~s, ~s, ~t]", capability, prefix, mesh_buf_term(&ids.after)) != MESH_OK) {
            code = ask_fail(a, mesh_strerror(MESH_ENOMEM));
            break;
        }
        code = ask_serving(a, "ids", mesh_buf_term(&args), &answer);
        if (code == EXIT_DONE)
            code = cli_ids_page(&ids, mesh_buf_term(&answer), &more);
        mesh_buf_fini(&answer);
    }
    if (code == EXIT_DONE)
        cli_ids_end(&ids);
    mesh_buf_fini(&args);
    mesh_buf_fini(&ids.after);
    return code;
}

static int cli_ids_run(struct args *args)
{
    static const char *const named[] = {"a capability"};
    const char *words[2];
    struct ask a;
    ask_init(&a, &verb_ids);
    int code = ask_words(&a, args, words, 1, 2, named);
    if (code == EXIT_DONE)
        code = ask_name(&a, words[0]);
    if (code == EXIT_DONE && words[1] != NULL && strlen(words[1]) > MESH_ID_MAX)
        code = verb_misuse(&verb_ids, "%s", mesh_strerror(MESH_EBADID));
    if (code == EXIT_DONE)
        code = ask_begin(&a);
    if (code == EXIT_DONE)
        code = cli_ids_list(&a, words[0], words[1] != NULL ? words[1] : "");
    return ask_end(&a, code);
}

const struct verb verb_ids = {"ids", "CAPABILITY [PREFIX] [FLAGS]", "List the processes whose state is saved",
                              cli_ids_help, cli_ids_run};
