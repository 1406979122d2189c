/* mesh check-config: resolves the settings as a node would, and prints each value and its source. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "base/term/local_buf.h"
#include "base/util/os/address_kind.h"
#include "base/util/os/journal.h"
#include "base/util/os/secret_file.h"
#include "base/util/reason.h"
#include "cli/commands/commands.h"
#include "cli/commands/start.h"
#include "cli/config/certificate.h"
#include "cli/config/options.h"
#include "cli/config/outside.h"
#include "cli/config/resolve.h"
#include "cli/config/shown.h"
#include "cli/config/sources.h"
#include "cli/text/columns.h"
#include "cli/text/secrets.h"
#include "cli/text/terminal.h"
#include "gateway/routes/exchange.h"

static const char check_config_description[] =
    "Reads FILE (YAML), applies overrides from flags and the environment, and prints each setting with its\n"
    "value and source. Secrets are hidden. The first error is printed to stderr with FILE:LINE, and the exit\n"
    "code is 2. Modules, TLS files and other files that the settings name are checked too, with the rights of the\n"
    "current user. Their problems are warnings, since the node may run on another machine. With --strict\n"
    "they are errors, and the modules are also loaded, which runs their static constructors.\n\n"
    "Keys in FILE are named like the flags. Discovery strategies (gossip, epmd, local-epmd, erlang-hosts,\n"
    "kubernetes-dns, kubernetes-dns-srv, dns-poll) take true or a mapping of options. ${NAME} in a value expands\n"
    "an environment variable. Each setting also has its own variable, such as MESH_MAX_MAILBOX for max-mailbox.\n";

/* ---- The files that the settings name ---- */

/* Checks each path among the settings: modules, the store and TLS files by their contents, and all others for being
 * readable. None is created, and only a strict check loads the modules. */

struct check_files {
    const struct resolved *resolved;
    bool strict, usable;
};

/* Reports the outcome of a check. path is NULL if `why` names it. A passed check may have a warning. */
static void check_files_report(struct check_files *c, enum setting which, const char *path, bool passed,
                               const char *why)
{
    const size_t len = path != NULL ? strlen(path) : 0, visible = path != NULL ? secrets_visible_in_url(path, len) : 0;
    const bool is_error = !passed && c->strict;
    mesh_reason line;
    c->usable &= passed;
    if (passed && why[0] == '\0')
        return;
    reason_fail(&line, "%s: %.*s%s%s%s", is_error ? "error" : "warning", (int)visible, path != NULL ? path : "",
                visible < len ? SECRETS_HIDDEN : "", path != NULL ? ": " : "", why);
    resolve_print_problem(is_error ? MESH_LOG_ERROR : MESH_LOG_WARN, c->resolved, &command_check_config, which, 0,
                          &line);
}

/* Returns why the file cannot be read, or "". It is not opened, because it may be a pipe. */
static const char *check_files_why_unreadable(const char *path)
{
    struct stat s;
    if (stat(path, &s) != 0 || faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) != 0)
        return strerror(errno);
    return S_ISDIR(s.st_mode) ? strerror(EISDIR) : "";
}

static void check_files_path(struct check_files *c, enum setting which, const char *path)
{
    mesh_reason why;
    if (which == SETTING_STORE) {
        const bool passed = mesh_check_store_files(path, &why) == MESH_OK;
        check_files_report(c, which, NULL, passed, why.text);
    } else if (which == SETTING_MODULES) {
        const bool passed = mesh_check_plugin_file(path, &why) == MESH_OK;
        check_files_report(c, which, path, passed, why.text);
    } else if (which == SETTING_HTTP_PAGE) {
        if (!folder_route_can_serve(path, &why))
            check_files_report(c, which, NULL, false, why.text);
    } else {
        const char *unreadable = check_files_why_unreadable(path);
        check_files_report(c, which, setting_defs[which].secret_file ? secret_shown_path(path) : path,
                           unreadable[0] == '\0', unreadable);
    }
}

/* Loads the modules as `mesh run` does, but into a node without a name or capabilities, so that no process runs. An
 * empty store replaces the configured one, which a running node may have open. That store needs a temporary folder,
 * which a real node does not. So if there is no such folder, the durable modules pass without being registered. */
static void check_files_load_modules(struct check_files *c)
{
    const struct setting_value *files = &c->resolved->settings.values[SETTING_MODULES];
    const bool has_store = settings_text(&c->resolved->settings, SETTING_STORE) != NULL;
    struct start_scratch scratch = {.store = NULL};
    mesh_node *node = NULL;
    mesh_reason why;
    if (has_store && start_open_scratch(&scratch, &why) != MESH_OK)
        check_files_report(c, SETTING_MODULES, "durable modules are only partly checked", true, why.text);
    const mesh_node_options options = {
        .size = sizeof options, .workers = 1, .log_level = MESH_LOG_ERROR, .store = scratch.store};
    int rc = mesh_node_start(&options, &node);
    if (rc != MESH_OK)
        check_files_report(c, SETTING_MODULES, "cannot start a node to load them", false, mesh_strerror(rc));
    for (size_t i = 0; node != NULL && i < files->count; i++) {
        rc = mesh_load_modules(node, files->list[i], NULL, &why);
        if (rc != MESH_OK && (rc != MESH_ENOSTORE || !has_store))
            check_files_report(c, SETTING_MODULES, files->list[i], false, why.text);
    }
    if (node != NULL && (rc = mesh_node_stop(node)) != MESH_OK)
        check_files_report(c, SETTING_MODULES, "cannot stop the node that loaded them", false, mesh_strerror(rc));
    start_close_scratch(&scratch);
}

/* Checks the TLS files together, unless one has been reported as unreadable. */
static void check_files_tls(struct check_files *c)
{
    static const enum setting settings[] = {SETTING_TLS_CERT, SETTING_TLS_KEY, SETTING_TLS_CA};
    const char *paths[3];
    enum setting blamed = SETTING_TLS_CERT;
    mesh_reason why;
    for (size_t i = 0; i < 3; i++) {
        paths[i] = settings_text(&c->resolved->settings, settings[i]);
        if (paths[i] == NULL || check_files_why_unreadable(paths[i])[0] != '\0' || c->resolved->node[0] == '\0')
            return;
    }
    const bool passed = mesh_check_tls_files(c->resolved->node, paths[0], paths[1], paths[2], &why) == MESH_OK;
    for (size_t i = 3; i-- > 0;)
        if (strncmp(why.text, paths[i], strlen(paths[i])) == 0 && why.text[strlen(paths[i])] == ':')
            blamed = settings[i];
    check_files_report(c, blamed, NULL, passed, why.text);
}

/* Checks that a setting's file has a certificate or, if key_of is not NULL, the key of that certificate. Returns false
 * also if there is no regular file to read. */
static bool check_files_collector_file(struct check_files *c, enum setting which, const char *key_of)
{
    const char *path = settings_text(&c->resolved->settings, which);
    struct stat s;
    if (path == NULL || check_files_why_unreadable(path)[0] != '\0' || stat(path, &s) != 0 || !S_ISREG(s.st_mode))
        return false;
    const char *why = key_of != NULL ? certificate_why_unusable(key_of, path) : certificate_why_unusable(path, NULL);
    if (why != NULL)
        check_files_report(c, which, path, true, why);
    return why == NULL;
}

/* Checks the TLS files for the trace collector. A node would start with faulty ones, but each export would fail. */
static void check_files_collector(struct check_files *c)
{
    const struct settings *s = &c->resolved->settings;
    const enum setting key = settings_text(s, SETTING_OTLP_KEY) != NULL ? SETTING_OTLP_KEY : SETTING_OTLP_CERT;
    (void)check_files_collector_file(c, SETTING_OTLP_CA, NULL);
    if (check_files_collector_file(c, SETTING_OTLP_CERT, NULL))
        (void)check_files_collector_file(c, key, settings_text(s, SETTING_OTLP_CERT));
}

/* Prints every problem to stderr, and returns false if one would keep the node from starting. Such a problem is
 * labelled an error if `strict` is set; all others are warnings. */
static bool check_config_files(const struct resolved *r, bool strict)
{
    struct check_files c = {r, strict, true};
    for (enum setting which = 0; which < SETTING_COUNT; which++) {
        const struct setting_def *def = &setting_defs[which];
        const struct setting_value *v = &r->settings.values[which];
        const bool is_off = def->section != NULL && !settings_on(&r->settings, setting_by_key(NULL, def->section));
        if (def->syntax != SYNTAX_PATH || is_off)
            continue;
        if (v->text != NULL)
            check_files_path(&c, which, v->text);
        for (size_t i = 0; i < v->count; i++)
            check_files_path(&c, which, v->list[i]);
    }
    if (strict && c.usable && r->settings.values[SETTING_MODULES].count > 0)
        check_files_load_modules(&c);
    mesh_reason why;
    const enum setting short_cookie = resolve_find_short_cookie(r, &why);
    if (short_cookie != SETTING_COUNT)
        check_files_report(&c, short_cookie, NULL, false, why.text);
    check_files_tls(&c);
    check_files_collector(&c);
    struct outside_problem problem;
    if (!outside_check(r, true, &problem))
        check_files_report(&c, problem.which, NULL, false, problem.reason.text);
    return c.usable;
}

/* ---- The settings ---- */

static void check_config_add_row(struct columns *table, const char *name, const char *value, const char *from)
{
    columns_text(table, mesh_str(name));
    columns_text(table, mesh_str(value));
    columns_text(table, mesh_str(from));
}

static const char *check_config_origin(const struct settings *s, enum setting which, const char *file, char *out,
                                       size_t size)
{
    const struct setting_value *v = &s->values[which];
    if (v->origin == FROM_FILE)
        snprintf(out, size, "%s:%u", file, v->line);
    else if (v->origin == FROM_VARIABLE)
        env_name(which, out, size);
    else if (v->origin == FROM_FLAG)
        snprintf(out, size, "--%s", setting_defs[which].flag);
    return v->origin != FROM_DEFAULT ? out : "default";
}

static void check_config_add_setting(struct columns *table, const struct resolved *r, enum setting which)
{
    char name[64], from[4200];
    struct shown_value value = shown_value_of(r, which);
    columns_text(table, mesh_str(setting_path(which, name, sizeof name)));
    columns_text(table, mesh_str(value.text));
    if (value.json != NULL)
        columns_json(table, value.json);
    shown_value_fini(&value);
    columns_text(table, mesh_str(check_config_origin(&r->settings, which, r->file, from, sizeof from)));
}

/* Hides unset strings and the options of disabled sections. */
static bool check_config_is_shown(const struct settings *s, enum setting which)
{
    const struct setting_def *def = &setting_defs[which];
    bool nothing = def->kind == SETTING_KIND_TEXT && s->values[which].text == NULL && def->default_text == NULL;
    return !nothing && (def->section == NULL || settings_on(s, setting_by_key(NULL, def->section)));
}

/* Returns a common mistake in a store's URL, which needs no libpq to find, or NULL. */
static const char *check_config_url_mistake(const char *where)
{
    const char *rest = where + strcspn(where, ":="), *at = strchr(rest, '@');
    if (strncmp(rest, "://", 3) != 0)
        return NULL;
    if (address_classify(where, &(mesh_reason){""}) != ADDRESS_URL)
        return "expected a file path or a postgresql:// URL";
    return at != NULL && strchr(at + 1, '@') != NULL ? "an @ in the password must be written as %40" : NULL;
}

/* Checks the address of the store without connecting. */
static int check_config_validate_store(const struct settings *s)
{
    const char *where = settings_text(s, SETTING_STORE);
    if (where == NULL)
        return EXIT_DONE;
    const char *mistake = check_config_url_mistake(where);
    mesh_reason why = {"out of memory"};
    LOCAL_BUF(shown);
    if (mistake == NULL && mesh_store_check_address(where, &shown, &why) != MESH_OK)
        mistake = why.text;
    if (mistake != NULL)
        command_fail(&command_check_config, "store: %s", mistake);
    return mistake == NULL ? EXIT_DONE : EXIT_USAGE;
}

/* Prints the OpenTelemetry variables that a node would ignore. Returns false if the settings themselves are invalid. */
static bool check_config_validate_traces(const struct settings *s)
{
    struct settings_options options;
    options_init(&options, s);
    mesh_reason why;
    LOCAL_BUF(warnings);
    const bool is_valid = mesh_trace_check(&options.trace, &warnings, &why) == MESH_OK;
    for (size_t at = 0, len; is_valid && at < warnings.len; at += len) {
        const uint8_t *line = warnings.data + at;
        len = (size_t)((const uint8_t *)memchr(line, '\n', warnings.len - at) - line) + 1;
        fprintf(stderr, "%smesh check-config: warning: ignoring %.*s", journal_prefix(MESH_LOG_WARN), (int)len,
                (const char *)line);
    }
    if (!is_valid)
        command_fail(&command_check_config, "otlp: %s", why.text);
    return is_valid;
}

struct check_config_options {
    bool json, quiet, strict;
};

static const struct flag check_config_flags[] = {
    {"json", NULL, "print JSON", FLAG_FIELD(struct check_config_options, json)},
    {"quiet", NULL, "print only the problems", FLAG_FIELD(struct check_config_options, quiet)},
    {"strict", NULL, "exit with 2 if a file would keep the node from starting",
     FLAG_FIELD(struct check_config_options, strict)},
    {0}};

static void check_config_print(const struct resolved *r, bool json)
{
    static const char *const headings[] = {"setting", "value", "from"};
    struct columns *table = columns_create(headings, 3);
    if (r->node[0] != '\0')
        check_config_add_row(table, "node", r->node, settings_text(&r->settings, SETTING_NAME) ? "name" : "sname");
    if (r->cookie_file[0] != '\0')
        check_config_add_row(table, "cookie", r->has_new_cookie ? "(created at the start)" : "(not shown)",
                             r->cookie_file);
    for (enum setting i = 0; i < SETTING_COUNT; i++)
        if (check_config_is_shown(&r->settings, i))
            check_config_add_setting(table, r, i);
    if (json)
        columns_print_json(table, stdout);
    else
        columns_print(table, stdout, terminal_colours(stdout));
    columns_destroy(table);
}

static int check_config_run(struct invocation *in)
{
    struct check_config_options *c = in->options;
    struct resolved *r = &in->client->resolved;
    r->file = in->words[0];
    resolve_default_file(r);
    if (r->file == NULL)
        return command_usage_error(&command_check_config, "expected a file");
    r->missing_cookie = RESOLVE_COOKIE_CHECKED;
    int code = resolve(r, &command_check_config);
    resolve_warn_mistakes(&r->settings, command_check_config.name);
    if (code == EXIT_DONE)
        code = check_config_validate_store(&r->settings);
    struct outside_problem problem;
    if (code == EXIT_DONE && !outside_check(r, false, &problem)) {
        resolve_print_problem(MESH_LOG_ERROR, r, &command_check_config, problem.which, problem.line, &problem.reason);
        code = EXIT_USAGE;
    }
    if (code == EXIT_DONE && c->strict)
        code = resolve_start(r, &command_check_config);
    const bool can_start =
        code == EXIT_DONE && check_config_files(r, c->strict) && check_config_validate_traces(&r->settings);
    if (code == EXIT_DONE && !can_start && c->strict)
        code = EXIT_USAGE;
    if (code == EXIT_DONE && !c->quiet)
        check_config_print(r, c->json);
    return code;
}

const struct command command_check_config = {"check-config",
                                             "FILE [FLAGS]",
                                             "Validate a configuration file and print the effective settings",
                                             check_config_description,
                                             .traits = COMMAND_SETTINGS | COMMAND_LISTS_SETTINGS |
                                                       COMMAND_LISTS_GATEWAY | COMMAND_HIDES_URLS,
                                             .words = {.max = 1, .surplus = "expected only one file"},
                                             .flags = check_config_flags,
                                             .options_size = sizeof(struct check_config_options),
                                             .run = check_config_run};
