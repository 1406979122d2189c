#include "cli/config/resolve.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/cluster.h>

#include "cli/config/config.h"
#include "cli/config/paths.h"
#include "cli/config/variables.h"
#include "cli/text/words.h"

void resolved_init(struct resolved *r)
{
    *r = (struct resolved){.file = NULL};
    settings_init(&r->settings);
}

void resolved_fini(struct resolved *r)
{
    settings_fini(&r->settings);
    explicit_bzero(r->cookie, sizeof r->cookie);
    explicit_bzero(r->http_token, sizeof r->http_token);
    explicit_bzero(r->http_read_token, sizeof r->http_read_token);
}

/* Tells a fault that is no value's alone, where its setting is. */
static int resolve_blame(const struct resolved *r, const struct verb *verb, enum setting which,
                         const mesh_reason *reason)
{
    const struct setting_row *row = &setting_rows[which];
    const struct setting_value *v = &r->settings.values[which];
    char name[64];
    if (v->origin == FROM_FILE)
        fprintf(stderr, "%s:%u: %s: %s\n", r->file, v->line, row->key, reason->text);
    else if (v->origin == FROM_VARIABLE)
        fprintf(stderr, "mesh %s: %s: %s\n", verb->name, variable_name(which, name, sizeof name), reason->text);
    else
        fprintf(stderr, "mesh %s: --%s: %s\n", verb->name, row->flag, reason->text);
    return EXIT_USAGE;
}

static int resolve_read_file(struct resolved *r)
{
    struct settings file;
    mesh_reason reason;
    settings_init(&file);
    bool ok = config_read(&file, r->file, &reason);
    if (ok)
        settings_merge(&r->settings, &file);
    else
        fprintf(stderr, "%s\n", reason.text);
    settings_fini(&file);
    return ok ? EXIT_DONE : EXIT_USAGE;
}

static int resolve_read_variables(struct resolved *r, const struct verb *verb)
{
    struct settings variables;
    mesh_reason reason;
    settings_init(&variables);
    const bool ok = variables_read(&variables, &reason);
    if (ok)
        settings_merge(&r->settings, &variables);
    else
        fprintf(stderr, "mesh %s: %s\n", verb->name, reason.text);
    settings_fini(&variables);
    return ok ? EXIT_DONE : EXIT_USAGE;
}

static bool resolve_find_cookie(struct resolved *r, mesh_reason *reason)
{
    const char *given = settings_text(&r->settings, SETTING_COOKIE);
    if (!identity_cookie_file(&r->settings, getenv("HOME"), r->cookie_file, sizeof r->cookie_file, reason))
        return false;
    if (r->cookie_file[0] != '\0')
        return cookie_read(r->cookie_file, r->cookie, reason);
    snprintf(r->cookie, sizeof r->cookie, "%s", given); /* its form has seen to the length */
    return true;
}

int resolve_cookie(struct resolved *r, const struct verb *verb)
{
    mesh_reason reason;
    if (resolve_find_cookie(r, &reason))
        return EXIT_DONE;
    if (r->settings.values[SETTING_COOKIE_FILE].origin != FROM_DEFAULT)
        return resolve_blame(r, verb, SETTING_COOKIE_FILE, &reason);
    fprintf(stderr, "mesh %s: without --cookie or --cookie-file: %s\n", verb->name, reason.text);
    return EXIT_USAGE;
}

static bool resolve_token(const struct resolved *r, enum setting which, char token[COOKIE_SIZE], mesh_reason *reason)
{
    const char *path = settings_text(&r->settings, which);
    return path == NULL || identity_read_token(path, token, reason);
}

int resolve(struct resolved *r, const struct verb *verb)
{
    struct host host = {"", ""};
    enum setting which;
    mesh_reason reason;
    if (resolve_read_variables(r, verb) != EXIT_DONE || (r->file != NULL && resolve_read_file(r) != EXIT_DONE))
        return EXIT_USAGE;
    paths_resolve(&r->settings, r->file);
    const char *name = settings_text(&r->settings, SETTING_NAME);
    if (!settings_check(&r->settings, &which, &reason))
        return resolve_blame(r, verb, which, &reason);
    if (!resolve_token(r, SETTING_HTTP_TOKEN_FILE, r->http_token, &reason))
        return resolve_blame(r, verb, SETTING_HTTP_TOKEN_FILE, &reason);
    if (!resolve_token(r, SETTING_HTTP_READ_TOKEN_FILE, r->http_read_token, &reason))
        return resolve_blame(r, verb, SETTING_HTTP_READ_TOKEN_FILE, &reason);
    host_read(&host, name && !strchr(name, '@'));
    if (!identity_name(&r->settings, &host, r->node, &which, &reason))
        return resolve_blame(r, verb, which, &reason);
    if (r->node[0] != '\0' && r->settings.capability_count > MESH_CLUSTER_CAPABILITIES_MAX) {
        words_fail(&reason, "expected at most %d for a node in a cluster, got %zu", MESH_CLUSTER_CAPABILITIES_MAX,
                   r->settings.capability_count);
        return resolve_blame(r, verb, SETTING_CAPABILITIES, &reason);
    }
    return r->node[0] != '\0' ? resolve_cookie(r, verb) : EXIT_DONE;
}

int resolve_start(const struct resolved *r, const struct verb *verb)
{
    const enum setting which = r->node[0] == '\0' ? settings_of_cluster(&r->settings) : SETTING_COUNT;
    mesh_reason reason;
    if (which == SETTING_COUNT)
        return EXIT_DONE;
    words_fail(&reason, "expected name or sname as well: without one a node is in no cluster");
    return resolve_blame(r, verb, which, &reason);
}
