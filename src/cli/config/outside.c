/* Conversion of the settings of fetches to calls of mesh/services.h: see outside.h. */
#include "cli/config/outside.h"

#include <stdlib.h>

#include <mesh/services.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/secret_file.h"
#include "base/util/reason.h"
#include "base/web/web_url.h"
#include "cli/text/secrets.h"

enum { OUTSIDE_HEADERS_MAX = 32, OUTSIDE_FILES = 3, OUTSIDE_TRANSFERS_MAX = 1000000 };

struct outside_service {
    char name[SYNTAX_TEXT_MAX_BYTES + 1]; /* the service's name, followed by its options, each with a NUL */
    const char *max_transfers, *files[OUTSIDE_FILES];
    mesh_service_header headers[OUTSIDE_HEADERS_MAX];
    mesh_service_options options;
};

static bool outside_put_option(struct outside_service *s, char *key, mesh_reason *reason)
{
    static const char *const keys[] = {"url", "bearer", "basic", "max-transfers", "ca", "cert", "key"};
    mesh_service_options *o = &s->options;
    const char **values[] = {&o->url, &o->bearer, &o->basic, &s->max_transfers, s->files, s->files + 1, s->files + 2};
    char *value = strchr(key, '='), *header = strchr(key, '.');
    if (value == NULL)
        return reason_fail(reason, "expected OPTION=VALUE after each comma; write \\, for a literal comma");
    *value++ = '\0';
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (setting_is_key(keys[i], key))
            return *values[i] == NULL ? (*values[i] = value, true) : reason_fail(reason, "%s: given twice", keys[i]);
    const bool is_text = bytes_have_prefix(mesh_str(key), "headers.");
    if (!is_text && !bytes_have_prefix(mesh_str(key), "secret-headers."))
        return reason_fail(reason,
                           "expected url, bearer, basic, max-transfers, ca, cert, key, headers.NAME or "
                           "secret-headers.NAME, got %s",
                           secrets_quote(key, strlen(key)).text);
    if (o->header_count == OUTSIDE_HEADERS_MAX)
        return reason_fail(reason, "expected at most %d headers", OUTSIDE_HEADERS_MAX);
    s->headers[o->header_count++] = (mesh_service_header){header + 1, is_text ? value : NULL, is_text ? NULL : value};
    return true;
}

/* Copies a service's name and options without their escapes, each with a NUL. Returns the last NUL. */
static const char *outside_split(const char *item, char *to)
{
    for (; *item != '\0'; item++)
        *to++ = (char)(*item == '\\' && item[1] != '\0' ? *++item : *item == ',' ? '\0' : *item);
    *to = '\0';
    return to;
}

static bool outside_parse_service(const char *item, struct outside_service *s, mesh_reason *reason)
{
    *s = (struct outside_service){.options = {.size = sizeof s->options, .headers = s->headers}};
    if (!syntax_is_text(item, strlen(item)))
        return reason_fail(reason, "expected at most %u bytes without control characters", SYNTAX_TEXT_MAX_BYTES);
    const char *end = outside_split(item, s->name);
    for (char *option = strchr(s->name, '\0') + 1, *next; option <= end; option = next) {
        next = strchr(option, '\0') + 1;
        if (!outside_put_option(s, option, reason))
            return false;
    }
    const char *limit = s->max_transfers, *url = s->options.url;
    const char *problem = url != NULL ? web_url_parse(mesh_str(url), &(struct web_url){0}) : NULL;
    if (problem != NULL)
        return reason_fail(reason, "%s", problem);
    return limit == NULL || settings_put_count("max-transfers", OUTSIDE_TRANSFERS_MAX, limit, strlen(limit),
                                               &s->options.max_transfers, reason);
}

bool outside_check_service(const char *item, mesh_reason *reason)
{
    struct outside_service s;
    return outside_parse_service(item, &s, reason);
}

/* Returns a path as resolve_path reads it, or NULL for NULL. The caller frees it. */
static char *outside_path(const struct resolved *r, enum setting which, const char *written)
{
    char *path = must_strdup(written);
    if (path != NULL)
        resolve_path(&path, r->settings.values[which].origin == FROM_FILE ? r->file : NULL);
    return path;
}

/* Prints a text that begins with NAME= and ends with the path of a secret's file. */
static void outside_print_file(const struct resolved *r, enum setting which, const char *text, FILE *to)
{
    const char *written = strchr(text, '=') + 1;
    char *path = outside_path(r, which, written);
    fprintf(to, "%.*s%s", (int)(written - text), text, secret_shown_path(path) == path ? written : SECRETS_HIDDEN);
    free(path);
}

void outside_print(const struct resolved *r, enum setting which, const char *item, FILE *to)
{
    char options[SYNTAX_TEXT_MAX_BYTES + 1];
    if (which == SETTING_SECRETS) {
        outside_print_file(r, which, item, to);
        return;
    }
    const char *end = outside_split(item, options);
    for (const char *option = options; option <= end; option += strlen(option) + 1) {
        const mesh_bytes text = mesh_str(option);
        const size_t visible = bytes_have_prefix(text, "headers.") ? 0 : secrets_visible_before_path(option, text.len);
        fputs(option != options ? "," : "", to);
        if (bytes_have_prefix(text, "key=") || bytes_have_prefix(text, "cert=")) /* a cert file may hold the key too */
            outside_print_file(r, which, option, to);
        else
            fprintf(to, "%.*s%s", (int)visible, option, visible < text.len ? SECRETS_HIDDEN : "");
        if (visible == 0) /* an unescaped comma may have split the header */
            break;
    }
}

static bool outside_add_service(mesh_node *node, const struct resolved *r, bool reads_files, const char *item,
                                mesh_reason *reason)
{
    struct outside_service s;
    char *paths[OUTSIDE_FILES];
    if (!outside_parse_service(item, &s, reason))
        return false;
    for (size_t i = 0; i < OUTSIDE_FILES; i++)
        paths[i] = outside_path(r, SETTING_SERVICES, reads_files ? s.files[i] : NULL);
    s.options.ca_file = paths[0], s.options.cert_file = paths[1], s.options.key_file = paths[2];
    const int rc = mesh_add_service(node, s.name, &s.options, reason);
    for (size_t i = 0; i < OUTSIDE_FILES; i++)
        free(paths[i]);
    return rc == MESH_OK;
}

static bool outside_add_secret(mesh_node *node, const struct resolved *r, bool reads_files, const char *item,
                               mesh_reason *reason)
{
    const size_t len = strcspn(item, "=");
    if (item[len] == '\0' || item[len + 1] == '\0')
        return reason_fail(reason, "expected NAME=FILE");
    for (char *const *other = r->settings.values[SETTING_SECRETS].list; *other != item; other++)
        if (strncmp(*other, item, len + 1) == 0)
            return reason_fail(reason, "the name is given twice");
    char *name = must_copy(item, len), *path = outside_path(r, SETTING_SECRETS, item + len + 1);
    const int rc = reads_files ? mesh_add_secret_file(node, name, path, reason)
                               : mesh_set_secret(node, name, mesh_str("placeholder"), reason);
    free(name);
    free(path);
    return rc == MESH_OK;
}

bool outside_add(mesh_node *node, const struct resolved *r, bool reads_files, struct outside_problem *p)
{
    for (p->which = SETTING_SECRETS; p->which <= SETTING_SERVICES; p->which++) {
        const struct setting_value *v = &r->settings.values[p->which];
        for (size_t i = 0; i < v->count; i++) {
            const char *item = v->list[i];
            if (p->which == SETTING_SECRETS ? outside_add_secret(node, r, reads_files, item, &p->reason)
                                            : outside_add_service(node, r, reads_files, item, &p->reason))
                continue;
            const size_t len = strcspn(item, ",=:");
            if (strspn(item + len, "=") < strlen(item + len)) /* otherwise the item may be a secret, not its name */
                reason_write(&p->reason, "%.*s: %s", (int)len, item, p->reason.text);
            p->line = v->lines[i];
            return false;
        }
    }
    const struct setting_value *ranges = &r->settings.values[p->which = SETTING_FETCH_ALLOW];
    p->line = ranges->line;
    return ranges->count == 0 ||
           mesh_allow_fetch_ranges(node, (const char *const *)ranges->list, ranges->count, &p->reason) == MESH_OK;
}

bool outside_check(const struct resolved *r, bool reads_files, struct outside_problem *p)
{
    const struct setting_value *v = r->settings.values;
    const mesh_node_options options = {.size = sizeof options, .workers = 1, .log_level = MESH_LOG_ERROR};
    mesh_node *node;
    if (v[SETTING_SECRETS].count + v[SETTING_SERVICES].count + v[SETTING_FETCH_ALLOW].count == 0)
        return true;
    *p = (struct outside_problem){SETTING_SERVICES, v[SETTING_SERVICES].line, {"cannot start a node to check them"}};
    if (mesh_node_start(&options, &node) != MESH_OK)
        return false;
    const bool is_valid = outside_add(node, r, reads_files, p);
    (void)mesh_node_stop(node); /* the node has no process */
    return is_valid;
}
