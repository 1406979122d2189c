/* The report of the shared settings: see shared.h. Those that depend on a machine's size or paths are not among them.
 * Nodes with different capabilities have different roles, so most settings are compared only within a role. */
#include "cli/config/shared.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/term/items.h"
#include "base/util/bytes.h"

enum { SHARED_SHOWN_MAX = 200 }; /* bytes of a value; a finding would cut off the difference between longer ones */

static const enum setting shared_by_cluster[] = {SETTING_NET_TICKTIME, SETTING_PREVENT_OVERLAPPING, SETTING_MAX_MESSAGE,
                                                 SETTING_MAY_CALL,     SETTING_MAY_SERVE,           SETTING_PUBSUB,
                                                 SETTING_QUARANTINE_MS};
static const enum setting shared_by_role[] = {SETTING_STACK_BYTES, SETTING_MAX_MAILBOX,     SETTING_MAX_STATE,
                                              SETTING_MAX_SHARD,   SETTING_IDLE_TIMEOUT_MS, SETTING_STUCK_MS,
                                              SETTING_RELOADABLE,  SETTING_SERVICES,        SETTING_FETCH_ALLOW};
static const enum setting shared_by_public_ports[] = {
    SETTING_PUBLIC_MODULES, SETTING_PUBLIC_ORIGINS,      SETTING_PUBLIC_TOPICS,        SETTING_PUBLIC_HOOKS,
    SETTING_JWT_ISSUER,     SETTING_JWT_AUDIENCE,        SETTING_JWT_EXTRA_AUDIENCES,  SETTING_JWT_CLAIMS,
    SETTING_JWT_SCOPES,     SETTING_MAX_SUBJECT_SOCKETS, SETTING_SOCKET_MESSAGE_BYTES, SETTING_SOCKET_TOPICS,
    SETTING_SOCKET_RATE,    SETTING_SOCKET_HEARTBEAT_MS, SETTING_PUBLIC_TIMEOUT_MS};

/* Writes the value's text, with a list in sorted order. Of a service it writes only the name: its address may depend on
 * the node's zone, and its headers may be secret. */
static void shared_write(const struct settings *s, enum setting which, FILE *to)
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

static void shared_add(const struct settings *s, const enum setting *which, size_t count, uint64_t scope,
                       struct item_list *items)
{
    for (size_t i = 0; i < count; i++) {
        char *text = NULL;
        size_t len = 0;
        FILE *to = open_memstream(&text, &len);
        if (to != NULL)
            shared_write(s, which[i], to);
        if (to == NULL || fclose(to) != 0)
            abort();
        char digest[64];
        snprintf(digest, sizeof digest, "a value with the digest %08" PRIx32, mesh_phash2(mesh_str(text), UINT32_MAX));
        const bool is_secret = which[i] == SETTING_PUBLIC_HOOKS && s->values[which[i]].count > 0; /* a path may be */
        ITEMS_ADD(items, "%{name: ~s, scope: ~u, value: ~s}", setting_defs[which[i]].flag, scope,
                  is_secret || len > SHARED_SHOWN_MAX ? (const char *)digest : text);
        free(text);
    }
}

int shared_settings_build(const struct settings *s, mesh_buf *out)
{
    uint64_t role = 1; /* a hash of the capabilities in any order; for a pure gateway, of its public modules */
    mesh_term list;
    for (size_t i = 0; i < s->capability_count; i++)
        role += mesh_phash2(mesh_str(s->capabilities[i].name), UINT32_MAX);
    for (size_t i = 0; s->capability_count == 0 && i < s->values[SETTING_PUBLIC_MODULES].count; i++)
        role += mesh_phash2(mesh_str(s->values[SETTING_PUBLIC_MODULES].list[i]), UINT32_MAX);
    LOCAL_ITEMS(items);
    if (s->capability_count > 0 || settings_number(s, SETTING_MAJORITY_OF) != 0) /* a client has neither */
        shared_add(s, &(enum setting){SETTING_MAJORITY_OF}, 1, 0, &items);
    shared_add(s, shared_by_cluster, sizeof shared_by_cluster / sizeof *shared_by_cluster, 0, &items);
    shared_add(s, shared_by_role, sizeof shared_by_role / sizeof *shared_by_role, role, &items);
    if (settings_text(s, SETTING_PUBLIC) != NULL)
        shared_add(s, shared_by_public_ports, sizeof shared_by_public_ports / sizeof *shared_by_public_ports, role,
                   &items);
    const int rc = items_list(&items, &list);
    return rc ? rc : mesh_build(out, "%{settings: ~t}", list);
}
