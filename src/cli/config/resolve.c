/* Merging of flags, environment and file into a node's effective configuration. */
#include "cli/config/resolve.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <mesh/cluster.h>

#include "base/util/alloc.h"
#include "base/util/defs/cookie.h"
#include "base/util/os/journal.h"
#include "base/util/os/loopback.h"
#include "base/util/reason.h"
#include "cli/config/new_secret.h"
#include "cli/config/options.h"
#include "cli/config/sources.h"
#include "cli/config/store_path.h"
#include "cli/text/notice.h"
#include "cli/text/secrets.h"
#include "gateway/http/tokens.h"
#include "gateway/ports/jwt.h"
#include "gateway/ports/jwt_keyring.h"

void resolved_fini(struct resolved *r)
{
    settings_fini(&r->settings);
    explicit_bzero(r->cookie, sizeof r->cookie);
    explicit_bzero(r->old_cookie, sizeof r->old_cookie);
}

void resolve_print_problem(mesh_log_level level, const struct resolved *r, const struct command *command,
                           enum setting which, unsigned line, const mesh_reason *reason)
{
    static const mesh_reason hidden = {"expected a path, got a URL"};
    const struct setting_def *def = &setting_defs[which];
    const struct setting_value *v = &r->settings.values[which];
    char name[64];
    if (def->syntax == SYNTAX_PATH && which != SETTING_STORE && v->text != NULL && secrets_is_private_url(v->text) &&
        strstr(reason->text, SECRETS_HIDDEN) == NULL)
        reason = &hidden; /* the reason may repeat the path, which has credentials */
    if (v->origin == FROM_FILE)
        fprintf(stderr, "%s%s:%u: %s: %s\n", journal_prefix(level), r->file, line != 0 ? line : v->line, def->key,
                reason->text);
    else if (v->origin == FROM_VARIABLE)
        fprintf(stderr, "%smesh %s: %s: %s\n", journal_prefix(level), command->name, env_name(which, name, sizeof name),
                reason->text);
    else
        fprintf(stderr, "%smesh %s: --%s: %s\n", journal_prefix(level), command->name, def->flag, reason->text);
}

static int resolve_report(const struct resolved *r, const struct command *command, enum setting which,
                          const mesh_reason *reason)
{
    resolve_print_problem(MESH_LOG_ERROR, r, command, which, 0, reason);
    return EXIT_USAGE;
}

/* Merges a file, or the environment if `file` is NULL, into the settings so far. */
static bool resolve_read(struct resolved *r, const struct command *command, const char *file)
{
    struct settings lower;
    mesh_reason reason;
    settings_init(&lower);
    lower.defers_variables = r->uses != NULL;
    const bool ok = file != NULL ? config_read(&lower, file, &reason) : env_read(&lower, &reason);
    r->file_has_cookie = file != NULL && settings_group_is_given(&lower, SETTING_COOKIE);
    if (ok)
        settings_merge(&r->settings, &lower);
    else if (file != NULL)
        fprintf(stderr, "%s%s\n", journal_prefix(MESH_LOG_ERROR), reason.text);
    else
        command_fail(command, "%s", reason.text);
    settings_fini(&lower);
    return ok;
}

/* Concatenates two strings. The caller frees the result. */
static char *resolve_join_path(const char *folder, size_t len, const char *name)
{
    char *path = must_calloc(len + strlen(name) + 1, 1);
    memcpy(path, folder, len);
    memcpy(path + len, name, strlen(name) + 1);
    return path;
}

void resolve_path(char **written, const char *config)
{
    const char *home = getenv("HOME"), *slash = config != NULL ? strrchr(config, '/') : NULL;
    char *path = NULL;
    if (strncmp(*written, "~/", 2) == 0 && home != NULL)
        path = resolve_join_path(home, strlen(home), *written + 1);
    else if ((*written)[0] != '/' && slash != NULL)
        path = resolve_join_path(config, (size_t)(slash - config) + 1, *written);
    if (path == NULL || ((*written)[0] != '~' && access(path, F_OK) != 0)) {
        free(path);
        return;
    }
    free(*written);
    *written = path;
}

static void resolve_paths(struct settings *s, const char *config)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        struct setting_value *v = &s->values[i];
        const char *config_path = v->origin == FROM_FILE && i != SETTING_STORE ? config : NULL;
        if (setting_defs[i].syntax != SYNTAX_PATH)
            continue;
        if (v->text != NULL)
            resolve_path(&v->text, config_path);
        for (size_t j = 0; j < v->count; j++)
            resolve_path(&v->list[j], config_path);
    }
}

static int resolve_store(struct resolved *r, const struct command *command)
{
    struct setting_value *v = &r->settings.values[SETTING_STORE];
    mesh_reason reason;
    if (v->origin != FROM_FILE || v->text == NULL || v->text[0] == '/')
        return EXIT_DONE;
    if (!store_path_resolve(&v->text, r->file, &reason))
        return resolve_report(r, command, SETTING_STORE, &reason);
    r->has_new_store = v->text[0] == '/' && access(v->text, F_OK) != 0;
    return EXIT_DONE;
}

/* Whether the node looks for other machines by gossip, a hosts file or DNS. With a cookie of its own, it would take the
 * nodes that the first two find for another cluster, and serve beside them. Nodes in DNS are copies of one image, so
 * each would make a different cookie. A node with a list of peers is safe, because it does not serve while they refuse
 * it. */
static bool resolve_needs_shared_cookie(const struct resolved *r)
{
    const struct settings *s = &r->settings;
    const char *listen = settings_text(s, SETTING_LISTEN);
    const bool is_local = loopback_is_host(strchr(r->node, '@') + 1) && (listen == NULL || loopback_is_host(listen));
    return !is_local && (settings_on(s, SETTING_GOSSIP) || settings_on(s, SETTING_ERLANG_HOSTS) ||
                         settings_on(s, SETTING_DNS_POLL) || settings_on(s, SETTING_KUBERNETES_DNS) ||
                         settings_on(s, SETTING_KUBERNETES_DNS_SRV));
}

static bool resolve_create_cookie(struct resolved *r, const char *home, mesh_reason *reason)
{
    if (resolve_needs_shared_cookie(r))
        return reason_fail(
            reason,
            "%.200s is missing, and a node that discovers other machines needs their cookie: copy the file "
            "from one of them, or start a cluster with (umask 077; openssl rand -hex 32 >~/.erlang.cookie)",
            r->cookie_file);
    const bool creates = r->missing_cookie == RESOLVE_COOKIE_CREATED;
    const int error = creates ? new_secret_create(r->cookie_file, 0400) : access(home, W_OK | X_OK) == 0 ? 0 : errno;
    if (error != 0 && error != EEXIST)
        return reason_fail(reason, "cannot create %.300s: %s", r->cookie_file, strerror(error));
    r->has_new_cookie = error == 0;
    return !creates || cookie_read(r->cookie_file, r->cookie, reason);
}

static bool resolve_find_cookie(struct resolved *r, mesh_reason *reason)
{
    const char *given = settings_text(&r->settings, SETTING_COOKIE), *home = getenv("HOME");
    if (!identity_cookie_file(&r->settings, home, r->cookie_file, sizeof r->cookie_file, reason))
        return false;
    const bool is_at_home = home != NULL && given == NULL && settings_text(&r->settings, SETTING_COOKIE_FILE) == NULL;
    if (is_at_home && r->missing_cookie != RESOLVE_COOKIE_NEEDED && access(r->cookie_file, F_OK) != 0)
        return resolve_create_cookie(r, home, reason);
    if (r->cookie_file[0] != '\0')
        return cookie_read(r->cookie_file, r->cookie, reason);
    snprintf(r->cookie, sizeof r->cookie, "%s", given); /* SYNTAX_COOKIE limits the length */
    return true;
}

static int resolve_old_cookie(struct resolved *r, const struct command *command)
{
    const char *given = settings_text(&r->settings, SETTING_OLD_COOKIE);
    const char *path = settings_text(&r->settings, SETTING_OLD_COOKIE_FILE);
    mesh_reason reason;
    snprintf(r->old_cookie, sizeof r->old_cookie, "%s", given != NULL ? given : "");
    return path == NULL || cookie_read(path, r->old_cookie, &reason)
               ? EXIT_DONE
               : resolve_report(r, command, SETTING_OLD_COOKIE_FILE, &reason);
}

int resolve_cookie(struct resolved *r, const struct command *command)
{
    mesh_reason reason;
    if (resolve_find_cookie(r, &reason))
        return resolve_old_cookie(r, command);
    if (r->settings.values[SETTING_COOKIE_FILE].origin != FROM_DEFAULT)
        return resolve_report(r, command, SETTING_COOKIE_FILE, &reason);
    command_fail(command, "without --cookie or --cookie-file: %s", reason.text);
    return EXIT_USAGE;
}

/* Checks a file of tokens. It keeps nothing, since the gateway reads the file itself. */
static bool resolve_tokens(const struct resolved *r, enum setting which, mesh_reason *reason)
{
    const char *path = settings_text(&r->settings, which);
    struct tokens *tokens = path != NULL ? tokens_open(path, reason) : NULL;
    const bool usable = path == NULL || tokens != NULL;
    tokens_destroy(tokens);
    return usable;
}

struct jwt_keys *resolve_keys(const struct resolved *r, const struct command *command)
{
    const struct settings *s = &r->settings;
    struct settings_options options;
    struct jwt_options jwt;
    mesh_reason reason;
    options_init(&options, s);
    jwt_options_init(&jwt, &options.gateway);
    struct jwt_keys *keys = jwt_file_read(settings_text(s, SETTING_JWT_KEY_FILE), &jwt.rules, &reason);
    jwt_options_fini(&jwt);
    if (keys == NULL)
        resolve_print_problem(MESH_LOG_ERROR, r, command, SETTING_JWT_KEY_FILE, 0, &reason);
    return keys;
}

static bool resolve_has_usable_keys(const struct resolved *r, const struct command *command)
{
    struct settings_options options;
    mesh_reason reason;
    options_init(&options, &r->settings);
    const char *flag = options.gateway.public_address != NULL ? jwt_options_check(&options.gateway, &reason) : NULL;
    if (flag != NULL) {
        resolve_print_problem(MESH_LOG_ERROR, r, command, setting_by_flag(flag), 0, &reason);
        return false;
    }
    if (options.gateway.jwt_key_file == NULL)
        return true;
    struct jwt_keys *keys = resolve_keys(r, command);
    const bool usable = keys != NULL;
    jwt_keys_destroy(keys);
    return usable;
}

int resolve_sources(struct resolved *r, const struct command *command)
{
    if (!resolve_read(r, command, NULL) || (r->file != NULL && !resolve_read(r, command, r->file)))
        return EXIT_USAGE;
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        const struct setting_value *v = &r->settings.values[i];
        if (r->uses != NULL && v->origin != FROM_FLAG && !r->uses(&r->settings, i)) {
            r->has_unused_store |= i == SETTING_STORE && (v->text != NULL || v->problem != NULL);
            settings_reset(&r->settings, i);
        } else if (v->problem != NULL) {
            mesh_reason reason;
            reason_fail(&reason, "%s", v->problem);
            return resolve_report(r, command, i, &reason);
        }
    }
    resolve_paths(&r->settings, r->file);
    return resolve_store(r, command);
}

void resolve_default_file(struct resolved *r)
{
    const char *file = getenv("MESH_CONFIG");
    if (r->file == NULL && file != NULL && file[0] != '\0')
        r->file = file;
}

int resolve_node(struct resolved *r, const struct command *command)
{
    struct host host = {"", ""};
    enum setting which;
    mesh_reason reason;
    const char *name = settings_text(&r->settings, SETTING_NAME);
    if (!settings_check(&r->settings, &which, &reason))
        return resolve_report(r, command, which, &reason);
    if (!resolve_tokens(r, SETTING_HTTP_TOKEN_FILE, &reason))
        return resolve_report(r, command, SETTING_HTTP_TOKEN_FILE, &reason);
    if (!resolve_tokens(r, SETTING_HTTP_READ_TOKEN_FILE, &reason))
        return resolve_report(r, command, SETTING_HTTP_READ_TOKEN_FILE, &reason);
    if (!resolve_has_usable_keys(r, command))
        return EXIT_USAGE;
    host_read(&host, name && !strchr(name, '@'));
    if (!identity_name(&r->settings, &host, r->node, &which, &reason))
        return resolve_report(r, command, which, &reason);
    if (r->node[0] != '\0' && r->settings.capability_count > MESH_CLUSTER_CAPABILITIES_MAX) {
        reason_fail(&reason, "expected at most %d for a node in a cluster, got %zu", MESH_CLUSTER_CAPABILITIES_MAX,
                    r->settings.capability_count);
        return resolve_report(r, command, SETTING_CAPABILITIES, &reason);
    }
    return r->node[0] != '\0' ? resolve_cookie(r, command) : EXIT_DONE;
}

int resolve(struct resolved *r, const struct command *command)
{
    return resolve_sources(r, command) == EXIT_DONE ? resolve_node(r, command) : EXIT_USAGE;
}

enum setting resolve_find_short_cookie(const struct resolved *r, mesh_reason *reason)
{
    const struct settings *s = &r->settings;
    const char *listen = settings_text(s, SETTING_LISTEN);
    if (r->node[0] == '\0' || loopback_is_host(listen != NULL ? listen : strchr(r->node, '@') + 1) ||
        settings_text(s, SETTING_TLS_CERT) != NULL || settings_on(s, SETTING_ALLOW_PLAIN))
        return SETTING_COUNT;
    reason_fail(reason, COOKIE_SHORT_REFUSAL);
    if (cookie_is_short(mesh_str(r->old_cookie)))
        return settings_text(s, SETTING_OLD_COOKIE) != NULL ? SETTING_OLD_COOKIE : SETTING_OLD_COOKIE_FILE;
    if (!cookie_is_short(mesh_str(r->cookie)))
        return SETTING_COUNT;
    if (r->cookie_file[0] == '\0')
        return SETTING_COOKIE;
    reason_fail(reason, "%.300s: " COOKIE_SHORT_REFUSAL, r->cookie_file);
    return SETTING_COOKIE_FILE;
}

int resolve_start(const struct resolved *r, const struct command *command)
{
    mesh_reason reason = {"requires name or sname: an unnamed node cannot join a cluster"};
    const enum setting which =
        r->node[0] == '\0' ? settings_find_cluster_only(&r->settings) : resolve_find_short_cookie(r, &reason);
    return which == SETTING_COUNT ? EXIT_DONE : resolve_report(r, command, which, &reason);
}

void resolve_note_new_cookie(const struct resolved *r, const struct command *command)
{
    if (r->has_new_cookie)
        notice_print(MESH_LOG_INFO, command->name, "created %s; nodes on other machines need a copy of it",
                     r->cookie_file);
}

void resolve_warn_mistakes(const struct settings *s, const char *command)
{
    env_warn_typos(command, stderr);
    for (size_t i = 0; i < s->capability_count; i++) {
        const char *name = s->capabilities[i].name;
        if (name[0] == ':' && name[1] != '\0')
            fprintf(stderr, "%smesh %s: the colon in %s is part of the capability name; for Elixir's %s, write %s\n",
                    journal_prefix(MESH_LOG_WARN), command, name, name, name + 1);
        if (strchr(name, '=') != NULL)
            fprintf(stderr,
                    "%smesh %s: %s is a capability name, not an option; write \"NAME,OPTION=VALUE\" with the quotes\n",
                    journal_prefix(MESH_LOG_WARN), command, secrets_quote_value(name).text);
    }
}
