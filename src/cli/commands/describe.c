/* mesh describe: lists the modules of a cluster or a plugin, with their fields and methods. A plugin is loaded into a
 * standalone node, which is then queried like a cluster. */
#include <inttypes.h>
#include <stdio.h>

#include "base/term/local_buf.h"
#include "cli/commands/commands.h"
#include "cli/commands/start.h"
#include "gateway/routes/catalog.h"
#include "gateway/routes/openapi.h"

static const char cli_describe_description[] =
    "Prints each module with its fields, its methods and their types. With FILE, describes the modules of that\n"
    "shared object, which it loads and so runs, and needs no cluster. --json prints OpenAPI 3.1, like\n"
    "/openapi.json. BEAM nodes describe no modules.\n";

static void cli_describe_text(const char *before, const char *text, const char *after)
{
    client_write_between(stdout, before, mesh_str(text), after);
}

static void cli_describe_type(const struct catalog_type *type);

static void cli_describe_parts(const struct catalog_type *type, uint32_t first, const char *open, const char *close)
{
    fputs(open, stdout);
    for (uint32_t i = first; i < type->count; i++) {
        fputs(i > first ? ", " : "", stdout);
        cli_describe_type(type->parts[i].type);
    }
    fputs(close, stdout);
}

static void cli_describe_type(const struct catalog_type *type)
{
    static const char *const names[MESH_SHAPE_KINDS_] = {
        [MESH_SHAPE_VOID_] = "void",         [MESH_SHAPE_NIL_] = "null",         [MESH_SHAPE_BOOL_] = "bool",
        [MESH_SHAPE_FLOAT_] = "float",       [MESH_SHAPE_STRING_] = "string",    [MESH_SHAPE_ATOM_] = "atom",
        [MESH_SHAPE_OPTIONAL_] = "optional", [MESH_SHAPE_LIST_] = "list",        [MESH_SHAPE_SET_] = "set",
        [MESH_SHAPE_TUPLE_] = "tuple",       [MESH_SHAPE_MAP_] = "map",          [MESH_SHAPE_VARIANT_] = "variant",
        [MESH_SHAPE_TIME_] = "time",         [MESH_SHAPE_DURATION_] = "duration"};
    if (type->kind == MESH_SHAPE_STRUCT_ || type->kind == MESH_SHAPE_ENUM_)
        cli_describe_text("", type->name, "");
    else if (type->kind == MESH_SHAPE_INTEGER_)
        printf("%sint%d", type->min < 0 ? "" : "u", __builtin_popcountll(type->max) + (type->min < 0));
    else
        fputs(names[type->kind] != NULL ? names[type->kind] : "any", stdout);
    if (type->kind >= MESH_SHAPE_OPTIONAL_ && type->kind <= MESH_SHAPE_VARIANT_)
        cli_describe_parts(type, 0, "<", ">");
}

static void cli_describe_method(const struct catalog_part *method)
{
    const bool is_public = method->type->kind == MESH_SHAPE_CLIENTS_;
    if (method->type->kind != MESH_SHAPE_METHOD_ && !is_public)
        return;
    cli_describe_text("  method ", method->label, "");
    cli_describe_parts(method->type, 1, "(", "): ");
    cli_describe_type(method->type->parts[0].type);
    printf("%s%s\n", method->type->min != 0 ? ", const" : "", is_public ? ", for live clients" : "");
}

static void cli_describe_definition(const struct catalog_type *type)
{
    const bool is_struct = type->kind == MESH_SHAPE_STRUCT_;
    cli_describe_text(is_struct ? "  struct " : "  enum ", type->name, " {");
    for (uint32_t i = 0; i < type->count; i++) {
        cli_describe_text(i > 0 ? ", " : "", type->parts[i].label, is_struct ? ": " : "");
        if (is_struct)
            cli_describe_type(type->parts[i].type);
    }
    puts("}");
}

/* Prints the capabilities under which nodes serve this version of a module, each once. */
static void cli_describe_capabilities(const struct catalog *catalog, const struct catalog_module *m)
{
    const char *separator = ", capabilities: ";
    for (const struct catalog_offer *o = catalog->offers; o != NULL; o = o->next) {
        for (uint32_t i = 0; i < o->capability_count; i++) {
            const struct catalog_offer *first = catalog->offers;
            const struct catalog_module *other;
            while (first != NULL && ((other = catalog_find_module(first, o->capabilities[i], m->name)) == NULL ||
                                     other->version != m->version))
                first = first->next;
            if (first != o)
                continue;
            cli_describe_text(separator, o->capabilities[i], "");
            separator = " ";
        }
    }
}

static void cli_describe_module(const struct catalog *catalog, const struct catalog_module *m)
{
    cli_describe_text("module ", m->name, m->durable ? ", durable" : "");
    if (m->version > 1)
        printf(", version %" PRIu32, m->version);
    cli_describe_capabilities(catalog, m);
    putchar('\n');
    if (m->problem != NULL)
        cli_describe_text("  not described: ", m->problem, "\n");
    for (uint32_t i = 0; m->state != NULL && i < m->state->count; i++) {
        cli_describe_text("  field ", m->state->parts[i].label, ": ");
        cli_describe_type(m->state->parts[i].type);
        putchar('\n');
    }
    for (uint32_t i = 0; i < m->method_count; i++)
        cli_describe_method(&m->methods[i]);
    for (uint32_t i = 0; i < m->type_count; i++)
        if (&m->types[i] != m->state &&
            (m->types[i].kind == MESH_SHAPE_STRUCT_ || m->types[i].kind == MESH_SHAPE_ENUM_))
            cli_describe_definition(&m->types[i]);
}

static int cli_describe_print(const struct client *c, const struct catalog *catalog, bool is_file)
{
    for (const struct catalog_offer *o = catalog->offers; o != NULL && !c->json; o = o->next)
        for (uint32_t i = 0; i < o->module_count; i++)
            if (!o->modules[i].is_repeated)
                cli_describe_module(catalog, &o->modules[i]);
    LOCAL_BUF(json);
    const int rc = c->json ? openapi_write(catalog, is_file, &json) : MESH_OK;
    if (rc == MESH_OK)
        fwrite(json.data, 1, json.len, stdout);
    return rc == MESH_OK ? EXIT_DONE : client_fail(c, mesh_strerror(rc));
}

static int cli_describe_show(const struct client *c, mesh_node *node, const char *target, bool is_file)
{
    struct catalog *catalog = catalog_create();
    struct http_refusal refusal = {.status = 0};
    const int rc = catalog_gather(catalog, node, target, &refusal);
    int code = rc == MESH_OK ? cli_describe_print(c, catalog, is_file)
                             : client_fail(c, refusal.status != 0 ? refusal.message.text : mesh_strerror(rc));
    if (catalog->undescribed > 0)
        fprintf(stderr, "mesh describe: BEAM nodes describe no modules (%" PRIu32 " of the nodes)\n",
                catalog->undescribed);
    if (catalog->missing.text[0] != '\0')
        code = client_fail(c, catalog->missing.text);
    catalog_release(catalog);
    return code;
}

static int cli_describe_file(const struct client *c, const char *path)
{
    mesh_node_options options = {.size = sizeof options, .workers = 1, .log_level = MESH_LOG_ERROR};
    struct start_scratch scratch;
    mesh_node *node = NULL;
    mesh_reason reason = {""};
    char text[2 * sizeof reason];
    int rc = start_open_scratch(&scratch, &reason);
    options.store = scratch.store;
    rc = rc ? rc : mesh_node_start(&options, &node);
    rc = rc ? rc : mesh_load_modules(node, path, NULL, &reason);
    snprintf(text, sizeof text, "%.256s: %s", path, reason.text[0] != '\0' ? reason.text : mesh_strerror(rc));
    const int code = rc == MESH_OK ? cli_describe_show(c, node, mesh_node_name(node), true) : client_fail(c, text);
    if (node != NULL)
        (void)mesh_node_stop(node);
    start_close_scratch(&scratch);
    return code;
}

static int cli_describe_run(struct invocation *in)
{
    struct client *c = in->client;
    if (in->words[0] != NULL)
        return c->node_name != NULL ? command_usage_error(c->command, "expected FILE or --node, not both")
                                    : cli_describe_file(c, in->words[0]);
    const int code = client_connect(c);
    return code == EXIT_DONE ? cli_describe_show(c, c->node, c->target, false) : code;
}

const struct command command_describe = {"describe",
                                         "[FILE] [FLAGS]",
                                         "List modules with their fields and methods",
                                         cli_describe_description,
                                         .traits = COMMAND_CLIENT | COMMAND_CONNECTS_ITSELF,
                                         .words = {.max = 1, .are_files = true},
                                         .run = cli_describe_run};
