/* Traces and checks the log lines of the nodes: see logs.h. */
#include "simulated/property/product/logs.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/util/bytes.h"
#include "simulated/property/product/faults.h"
#include "simulated/property/product/fetches/provider.h"
#include "simulated/property/product/nodes.h"
#include "simulated/property/product/plan.h"

/* Records that a peer has not taken some output of a stopping node. All those bytes count as one undelivered
 * message. */
static void note_untaken_output(struct node *node)
{
    node->undelivered++;
    node->is_late |= !plan_is_smooth();
}

/* Records the undelivered messages that a stopping node logs. A peer's name is "n" followed by its number. */
static void on_undelivered(struct node *node, const mesh_log_event *event)
{
    for (const mesh_log_field *f = event->fields; f < event->fields + event->count; f++) {
        if (strcmp(f->key, "casts") == 0 || strcmp(f->key, "replies") == 0)
            node->undelivered += (uint64_t)f->number;
        else if (strcmp(f->key, "bytes") == 0 && f->number > 0)
            note_untaken_output(node);
        else if (strcmp(f->key, "peer") == 0 && f->bytes.len > 0)
            node->owes_stopped_peer =
                nodes.all[strtol((const char *)f->bytes.data + 1, NULL, 10)].life >= NODE_STOPPING;
    }
}

static mesh_bytes field_of(const mesh_log_event *event, const char *key)
{
    for (const mesh_log_field *f = event->fields; f < event->fields + event->count; f++)
        if (strcmp(f->key, key) == 0)
            return f->bytes;
    return mesh_str("");
}

/* Whether the scripts of this seed can have the hazard at that place. */
static bool may_have_hazard(mesh_bytes hazard, mesh_bytes module, mesh_bytes place)
{
    const bool *has = run.has;
    const bool has_steps = bytes_equal_text(module, "Durable") || bytes_equal_text(module, "ShortLived");
    const bool is_counter = bytes_equal_text(module, "Counter"); /* A counter's builds omit some fields, or all. */
    const bool is_stateless = is_counter || bytes_equal_text(module, "Stateless");
    /* A cart rolls back, sets timers, and casts to an empty id. */
    const bool is_cart = bytes_equal_text(module, "Cart");
    const struct {
        const char *name;
        bool is_possible;
    } hazards[] = {
        {"plain_payload", !is_counter && has[USES_RELOADS]},
        {"discarded_state", is_stateless},
        /* schedules.c keeps the handle of its repeating timer. */
        {"not_renewed", is_stateless || is_cart || bytes_equal_text(place, "every")},
        {"not_durable", is_cart},
        {"invalid_request", is_cart},
        {"committed_refusal", has_steps && (has[USES_PUBLIC] || has[USES_PUBLIC_KEYS] || has[USES_CLIENTS])},
        {"split_step", has_steps && (has[USES_NESTED_CALLS] || has[USES_TASKS] || has[USES_BLOCKING])},
        {"unsaved_cast", has_steps || is_counter},
        {"unsent_fetch", has[USES_FETCHES] && has[USES_FORGETTING]},
        {"work_in_terminate", has[USES_BUSY_ENDS]},
        {"ignored_error", true}, /* a script records the error of a call, and goes on */
        {"missing_module", has[USES_UPGRADES]},
        {"unserved_states", has[USES_UPGRADES]},
    };
    for (size_t i = 0; i < sizeof hazards / sizeof hazards[0]; i++)
        if (bytes_equal_text(hazard, hazards[i].name))
            return hazards[i].is_possible;
    return false;
}

/* Checks that a logged hazard is expected, and is logged only once. The event's first field says where it occurred. */
static void check_hazard(struct node *node, const mesh_log_event *event)
{
    const mesh_bytes hazard = field_of(event, "hazard"), module = field_of(event, "module");
    const mesh_log_field *place = event->fields;
    char entry[160];
    if (hazard.len == 0)
        return;
    snprintf(entry, sizeof entry, "(%.*s of %.*s, %s=%.*s)", (int)hazard.len, (const char *)hazard.data,
             (int)module.len, (const char *)module.data, place->key, (int)place->bytes.len,
             (const char *)place->bytes.data);
    EXPECT(may_have_hazard(hazard, module, place->bytes), "n%d logs a hazard that no script has %s", node->number,
           entry);
    EXPECT(strstr(node->hazards, entry) == NULL, "n%d logs a hazard twice %s", node->number, entry);
    const size_t at = strlen(node->hazards), room = sizeof node->hazards - at;
    EXPECT((size_t)snprintf(node->hazards + at, room, "%s", entry) < room, "n%d logs too many hazards", node->number);
}

void logs_on_event(void *context, const mesh_log_event *event)
{
    char line[1024] = "";
    if (strcmp(event->message, "stopping with undelivered messages") == 0)
        on_undelivered(context, event);
    if (strcmp(event->message, "stopping before handover is complete") == 0)
        ((struct node *)context)->is_late = true;
    if (strstr(event->message, "claim timed out") != NULL)
        faults_on_forced_claim();
    for (const mesh_log_field *f = event->fields; f < event->fields + event->count; f++)
        provider_check_secret(f->kind != MESH_LOG_NUMBER ? f->bytes : mesh_str(""), "the log");
    for (const mesh_log_field *f = event->fields; run_is_traced() && f < event->fields + event->count; f++) {
        const size_t at = strlen(line);
        if (f->kind == MESH_LOG_NUMBER)
            snprintf(line + at, sizeof line - at, " %s=%" PRId64, f->key, f->number);
        else
            snprintf(line + at, sizeof line - at, " %s=%.*s", f->key, (int)f->bytes.len, (const char *)f->bytes.data);
    }
    run_trace("n%d logs: %s%s", ((struct node *)context)->number, event->message, line);
    check_hazard(context, event);
}
