/* Whether nodes serve a capability: see serving.h. */
#include "node/dump/serving.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/util/os/os_clock.h"
#include "base/util/quote.h"
#include "base/util/reason.h"
#include "node/storage/quarantine_rows.h"
#include "store/scan.h"

enum { SERVING_PAUSE_MS = 200 };

int serving_attempts = 5;

static void serving_on_capability(void *context, mesh_bytes name)
{
    struct serving *s = context;
    s->is_incomplete = s->is_incomplete || mesh_put_binary(&s->capabilities, name) != MESH_OK;
}

int serving_init(struct serving *s, struct store *store)
{
    s->store = store != NULL && store_is_database(store) ? store : NULL;
    s->is_incomplete = false;
    mesh_buf_init(&s->capabilities);
    return s->store != NULL ? store_list_capabilities(store, serving_on_capability, s) : MESH_OK;
}

void serving_fini(struct serving *s)
{
    mesh_buf_fini(&s->capabilities);
}

static bool serving_was_stored(const struct serving *s, mesh_bytes capability)
{
    mesh_reader r = mesh_reader_of(mesh_buf_term(&s->capabilities));
    for (mesh_bytes name; mesh_read_binary(&r, &name) == MESH_OK;)
        if (bytes_equal(name, capability))
            return true;
    return s->is_incomplete;
}

/* The evidence in a database that nodes use it. */
struct serving_evidence {
    struct store_clients clients;
    struct quarantine_rows rows;
};

/* Decides from the evidence whether nodes serve a capability, or any capability if its data is NULL. */
static int serving_judge(const struct serving *s, mesh_bytes capability, const struct serving_evidence *e,
                         mesh_reason *why)
{
    const struct store_clients *clients = &e->clients;
    const struct quarantine_holders *holders = &e->rows.holders;
    const char *store = store_name(s->store);
    const bool is_any = capability.data == NULL;
    char quoted[QUOTE_JSON_SIZE(16)], what[sizeof quoted + 32] = "a capability";
    bool is_held = false;
    for (uint32_t i = 0; i < holders->count; i++)
        is_held = is_held || is_any || bytes_equal_text(capability, holders->at[i].capability);
    if (!is_any)
        snprintf(what, sizeof what, "the capability %.*s", (int)quote_json(capability, quoted, sizeof quoted), quoted);
    if (is_any && clients->pooled)
        reason_fail(why, "%s: a pooler hides whether nodes are connected: use the server's own address", store);
    else if (clients->hidden && (is_any || is_held || serving_was_stored(s, capability)))
        reason_fail(why, "%s: nodes may serve %s, and this role cannot read pg_stat_activity to find out", store, what);
    else if (is_held && clients->nodes > 0)
        reason_fail(why, "%s: nodes serve %s: stop them first", store, what);
    else if (is_held && (clients->all > 0 || clients->pooled))
        reason_fail(why, "%s: a node serves %s, or was killed while it did: stop it first", store, what);
    else if (clients->nodes > 0 && (holders->count == 0 || serving_was_stored(s, capability)))
        reason_fail(why,
                    "%s: nodes may serve %s, since Mesh has connections to the database (%" PRIu64 "): stop them first",
                    store, what, clients->nodes);
    else
        return MESH_OK;
    return MESH_ESTUCK;
}

static int serving_check_once(const struct serving *s, const struct store_id *processes, uint32_t count,
                              mesh_reason *why)
{
    struct serving_evidence e;
    int rc = store_count_clients(s->store, &e.clients, why);
    if (rc != MESH_OK)
        return rc;
    rc = quarantine_rows_load(s->store, &e.rows);
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++)
        if (i == 0 || !bytes_equal(processes[i].capability, processes[i - 1].capability))
            rc = serving_judge(s, processes[i].capability, &e, why);
    quarantine_rows_fini(&e.rows);
    return rc;
}

int serving_check(const struct serving *s, const struct store_id *processes, uint32_t count, mesh_reason *why)
{
    int rc = s->store != NULL ? serving_check_once(s, processes, count, why) : MESH_OK;
    for (int attempts = 1; rc == MESH_ESTUCK && attempts < serving_attempts; attempts++) {
        os_sleep_ns(SERVING_PAUSE_MS * NS_PER_MS);
        why->text[0] = '\0';
        rc = serving_check_once(s, processes, count, why);
    }
    return rc;
}

int serving_require_none(struct store *store, mesh_reason *why)
{
    const struct serving s = {.store = store_is_database(store) ? store : NULL};
    return serving_check(&s, &(struct store_id){.capability.data = NULL}, 1, why);
}
