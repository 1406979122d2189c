/* The values of settings as `mesh check-config` prints them and `mesh run` logs and reports them, without secrets. */
#include "cli/config/shown.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/admin.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/secret_file.h"
#include "cli/config/outside.h"
#include "cli/config/resolve.h"
#include "cli/text/secrets.h"
#include "cli/text/text.h"

/* Prints a capability in flag syntax, NAME[,OPTION=VALUE]..., and adds it to a list for JSON. */
static void shown_put_capability(const struct capability_setting *c, FILE *to, struct item_list *json)
{
    fputs(c->name, to);
    if (c->strategy == MESH_MODULO)
        fputs(",strategy=modulo", to);
    if (c->shards != 0)
        fprintf(to, ",shards=%" PRIu32, c->shards);
    if (c->weight != 0)
        fprintf(to, ",weight=%" PRIu32, c->weight);
    ITEMS_ADD(json, "%{name: ~s, strategy: ~s, shards: {:if, ~o, ~u}, weight: {:if, ~o, ~u}}", (const char *)c->name,
              c->strategy == MESH_MODULO ? "modulo" : "capped", (bool)(c->shards != 0), c->shards,
              (bool)(c->weight != 0), c->weight);
}

/* Returns a valid text of a setting without its secrets. The caller frees it. */
static char *shown_hide(const struct resolved *r, enum setting which, const char *text)
{
    const struct setting_def *def = &setting_defs[which];
    const bool is_secret = def->secret || (def->secret_file && secret_shown_path(text) != text);
    const size_t len = strlen(text), visible = is_secret ? 0 : secrets_visible_in_url(text, len);
    char *shown = NULL;
    size_t shown_len;
    LOCAL_BUF(address);
    if (which == SETTING_STORE)
        return mesh_store_check_address(text, &address, NULL) == MESH_OK ? must_copy(address.data, address.len)
                                                                         : must_strdup("");
    FILE *to = text_check_alloc(open_memstream(&shown, &shown_len));
    if (which == SETTING_SECRETS || which == SETTING_SERVICES)
        outside_print(r, which, text, to);
    else
        fprintf(to, "%.*s%s", (int)visible, text, visible < len ? SECRETS_HIDDEN : "");
    fclose(to);
    return shown;
}

static struct shown_value shown_list(const struct resolved *r, enum setting which)
{
    const struct settings *s = &r->settings;
    const struct setting_value *v = &s->values[which];
    char *text = NULL, *json = NULL;
    size_t text_len, json_len;
    FILE *words = text_check_alloc(open_memstream(&text, &text_len));
    FILE *array = text_check_alloc(open_memstream(&json, &json_len));
    mesh_term list;
    LOCAL_ITEMS(items);
    for (size_t i = 0; i < v->count; i++) {
        char *shown = shown_hide(r, which, v->list[i]);
        fprintf(words, "%s%s", i > 0 ? " " : "", shown);
        ITEMS_ADD(&items, "~b", mesh_str(shown));
        free(shown);
    }
    for (size_t i = 0; which == SETTING_CAPABILITIES && i < s->capability_count; i++) {
        fputs(i > 0 ? " " : "", words);
        shown_put_capability(&s->capabilities[i], words, &items);
    }
    if (ftell(words) == 0)
        fputs("none", words);
    if (items_list(&items, &list) != MESH_OK)
        abort();
    JSON_PRINT_PART(array, "~t", list);
    fclose(words);
    fclose(array);
    return (struct shown_value){text, json};
}

static struct shown_value shown_copy(const char *text, const char *json)
{
    return (struct shown_value){must_strdup(text), must_strdup(json)};
}

struct shown_value shown_value_of(const struct resolved *r, enum setting which)
{
    const struct settings *s = &r->settings;
    const struct setting_def *def = &setting_defs[which];
    const struct setting_value *v = &s->values[which];
    char digits[24];
    if (def->kind == SETTING_KIND_LIST || def->kind == SETTING_KIND_CAPABILITIES)
        return shown_list(r, which);
    if (def->kind == SETTING_KIND_SWITCH)
        return settings_on(s, which) ? shown_copy("true", "true") : shown_copy("false", "false");
    if (def->kind == SETTING_KIND_WORD)
        return shown_copy(def->words[settings_number(s, which) - 1], NULL);
    if (v->text != NULL)
        return (struct shown_value){shown_hide(r, which, v->text), NULL};
    if (def->default_text != NULL && v->number == 0) /* the library or the system chooses the value */
        return shown_copy(def->default_text, "null");
    snprintf(digits, sizeof digits, "%" PRIu64, settings_number(s, which));
    return shown_copy(digits, digits);
}

void shown_value_fini(struct shown_value *value)
{
    free(value->text);
    free(value->json);
}

/* ---- The settings that nodes compare ---- */

/* Settings that depend on a machine's size or paths are not compared. Nodes with different capabilities have different
 * roles, so most settings are compared only within a role. */

/* The most bytes of a value; a finding would cut off the difference between longer ones. */
enum { SHOWN_SHARED_MAX = 200 };

static const enum setting shown_by_cluster[] = {SETTING_NET_TICKTIME, SETTING_PREVENT_OVERLAPPING, SETTING_MAX_MESSAGE,
                                                SETTING_MAY_CALL,     SETTING_MAY_SERVE,           SETTING_PUBSUB,
                                                SETTING_QUARANTINE_MS};
static const enum setting shown_by_role[] = {SETTING_STACK_BYTES, SETTING_MAX_MAILBOX,     SETTING_MAX_STATE,
                                             SETTING_MAX_SHARD,   SETTING_IDLE_TIMEOUT_MS, SETTING_STUCK_MS,
                                             SETTING_RELOADABLE,  SETTING_SERVICES,        SETTING_FETCH_ALLOW};
static const enum setting shown_by_public_ports[] = {
    SETTING_PUBLIC_MODULES, SETTING_PUBLIC_ORIGINS,      SETTING_PUBLIC_TOPICS,        SETTING_PUBLIC_HOOKS,
    SETTING_JWT_ISSUER,     SETTING_JWT_AUDIENCE,        SETTING_JWT_EXTRA_AUDIENCES,  SETTING_JWT_CLAIMS,
    SETTING_JWT_SCOPES,     SETTING_MAX_SUBJECT_SOCKETS, SETTING_SOCKET_MESSAGE_BYTES, SETTING_SOCKET_TOPICS,
    SETTING_SOCKET_RATE,    SETTING_SOCKET_HEARTBEAT_MS, SETTING_PUBLIC_TIMEOUT_MS};

/* Writes the value's text, with a list in sorted order. Of a service it writes only the name: its address may depend on
 * the node's zone, and its headers may be secret. */
static void shown_write_shared(const struct settings *s, enum setting which, FILE *to)
{
    const struct setting_value *v = &s->values[which];
    const enum setting_kind kind = setting_defs[which].kind;
    const char *sorted[SETTING_LIST_MAX];
    if (kind == SETTING_KIND_SWITCH)
        fputs(settings_on(s, which) ? "true" : "false", to);
    else if (kind == SETTING_KIND_NUMBER && settings_number(s, which) != 0)
        fprintf(to, "%" PRIu64, settings_number(s, which));
    else if (kind == SETTING_KIND_TEXT && settings_text(s, which) != NULL)
        fputs(settings_text(s, which), to);
    else if (v->count == 0)
        fputs(setting_defs[which].default_text != NULL ? setting_defs[which].default_text : "none", to);
    for (size_t i = 0; i < v->count; i++)
        sorted[i] = v->list[i];
    qsort((void *)sorted, v->count, sizeof *sorted, bytes_compare_texts);
    for (size_t i = 0; i < v->count; i++)
        fprintf(to, "%s%.*s", i > 0 ? " " : "", (int)strcspn(sorted[i], which == SETTING_SERVICES ? "," : ""),
                sorted[i]);
}

static void shown_add_shared(const struct settings *s, const enum setting *which, size_t count, uint64_t scope,
                             struct item_list *items)
{
    for (size_t i = 0; i < count; i++) {
        char *text = NULL;
        size_t len = 0;
        FILE *to = text_check_alloc(open_memstream(&text, &len));
        shown_write_shared(s, which[i], to);
        if (fclose(to) != 0)
            abort();
        char digest[64];
        snprintf(digest, sizeof digest, "a value with the digest %08" PRIx32, mesh_phash2(mesh_str(text), UINT32_MAX));
        /* The path of a hook may be secret. */
        const bool is_secret = which[i] == SETTING_PUBLIC_HOOKS && s->values[which[i]].count > 0;
        ITEMS_ADD(items, "%{name: ~s, scope: ~u, value: ~s}", setting_defs[which[i]].flag, scope,
                  is_secret || len > SHOWN_SHARED_MAX ? (const char *)digest : text);
        free(text);
    }
}

int shown_report_shared(const struct settings *s, mesh_buf *out)
{
    uint64_t role = 1; /* a hash of the capabilities in any order; for a pure gateway, of its public modules */
    mesh_term list;
    for (size_t i = 0; i < s->capability_count; i++)
        role += mesh_phash2(mesh_str(s->capabilities[i].name), UINT32_MAX);
    for (size_t i = 0; s->capability_count == 0 && i < s->values[SETTING_PUBLIC_MODULES].count; i++)
        role += mesh_phash2(mesh_str(s->values[SETTING_PUBLIC_MODULES].list[i]), UINT32_MAX);
    LOCAL_ITEMS(items);
    if (s->capability_count > 0 || settings_number(s, SETTING_MAJORITY_OF) != 0) /* a mere client has neither */
        shown_add_shared(s, &(enum setting){SETTING_MAJORITY_OF}, 1, 0, &items);
    shown_add_shared(s, shown_by_cluster, sizeof shown_by_cluster / sizeof *shown_by_cluster, 0, &items);
    shown_add_shared(s, shown_by_role, sizeof shown_by_role / sizeof *shown_by_role, role, &items);
    if (settings_text(s, SETTING_PUBLIC) != NULL)
        shown_add_shared(s, shown_by_public_ports, sizeof shown_by_public_ports / sizeof *shown_by_public_ports, role,
                         &items);
    const int rc = items_list(&items, &list);
    return rc ? rc : mesh_build(out, "%{settings: ~t}", list);
}
