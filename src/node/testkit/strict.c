/* The verdict of a strict test on each warning and error of its nodes. Runs on the test's thread, under any lock.
 *
 * Every one fails the test, hazards included, unless strict.def lists it as a fault. So a new message needs no code
 * to be caught. After a fault, a mistake is also excused if it only passes on an error that faults cause. */
#include "node/testkit/strict.h"

#include <stdio.h>
#include <string.h>

#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/runtime.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/threads/simulation.h"
#include "node/testkit/world.h"

static const char *const strict_faults[] = {
#define FAULTS(...) __VA_ARGS__,
#define MISTAKE(...)
#include "node/testkit/strict.def"
};

static const struct strict_mistake {
    const char *message, *name;
    bool may_follow_fault;
    const char *remedy;
} strict_mistakes[] = {
#define FAULTS(...)
#define MISTAKE(...) {__VA_ARGS__},
#include "node/testkit/strict.def"
    {0}};

bool strict_has_name(mesh_bytes name)
{
    const struct strict_mistake *m = strict_mistakes;
    while (m->name != NULL && !bytes_equal_text(name, m->name))
        m++;
    return m->name != NULL;
}

static mesh_bytes strict_field(const mesh_log_event *event, const char *key)
{
    for (size_t i = 0; i < event->count; i++)
        if (strcmp(event->fields[i].key, key) == 0 && event->fields[i].bytes.len > 0)
            return event->fields[i].bytes;
    return mesh_str("");
}

/* Whether a cause names an error that faults produce. "crashed" and "dropped" are the reasons of returned posts. */
static bool strict_names_fault(mesh_bytes cause)
{
    static const char *const names[] = {"MESH_ETIMEOUT",  "MESH_ELOST",      "MESH_EMOVED",     "MESH_ESTOPPING",
                                        "MESH_ENOQUORUM", "MESH_ENOTSAVED",  "MESH_ESYSTEM",    "MESH_EBUSY",
                                        "MESH_ELIMIT",    "MESH_ESUSPENDED", "MESH_EBACKOFF",   "MESH_ECRASHED",
                                        "MESH_EINIT",     "MESH_ENOMEM",     "MESH_ENOPROCESS", "MESH_ENOCAPABILITY",
                                        "MESH_ENOREPLY",  "crashed",         "dropped"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (memmem(cause.data, cause.len, names[i], strlen(names[i])) != NULL)
            return true;
    return false;
}

static bool strict_is_excused(const struct simulation *s, const mesh_log_event *event, const struct strict_mistake *m)
{
    const mesh_bytes error = strict_field(event, "error");
    const bool follows_fault = (m->may_follow_fault && !bytes_equal_text(error, "MESH_ENOMODULE")) ||
                               strict_names_fault(error) || strict_names_fault(strict_field(event, "reason"));
    const struct runtime *rt;
    for (uint32_t i = 0; (rt = world_runtime_at((const struct world *)s, i)) != NULL; i++)
        if ((follows_fault && (s->has_faults || runtime_is_leaving(rt) || limits_are_unreported(rt->limits))) ||
            hazard_is_intended(rt->modules, strict_field(event, "module"), m->name))
            return true;
    return false;
}

/* Fails the test for a log event. It prints the event's line itself, since the test may have turned the node's log
 * off. */
static void strict_fail(const struct simulation *s, const mesh_log_event *event, const struct strict_mistake *m)
{
    const struct coroutine *c = coroutine_here();
    const mesh_bytes name = m->name != NULL ? mesh_str(m->name) : strict_field(event, "hazard");
    char line[LOG_LINE_MAX_BYTES];
    (void)fwrite(line, 1, log_line(event, false, line, sizeof line), stderr);
    if (c != NULL && c->self.actor != NULL)
        fprintf(stderr, "  in: %s %.*s\n", c->self.actor->class->module->ops.name, (int)diagnosis_method(c).len,
                (const char *)diagnosis_method(c).data);
    if ((m->remedy != NULL || name.len == 0) && strict_field(event, "hint").len == 0)
        fprintf(stderr, "  remedy: %s\n", m->remedy != NULL ? m->remedy : "see docs/reference/log-messages.md");
    if (name.len > 0)
        fprintf(stderr, "  if it is intended: list %.*s in the module's on_purpose\n", (int)name.len,
                (const char *)name.data);
    s->fail(s, "a strict test has met the mistake above");
}

void strict_check_log(struct simulation *s, const mesh_log_event *event)
{
    const struct strict_mistake *m = strict_mistakes;
    bool is_fault = false;
    while (m->message != NULL && strcmp(m->message, event->message) != 0)
        m++;
    for (size_t i = 0; i < sizeof strict_faults / sizeof *strict_faults; i++)
        is_fault = is_fault || bytes_have_prefix(mesh_str(event->message), strict_faults[i]);
    const bool is_hazard = strict_field(event, "hazard").len > 0;
    if (is_hazard || (!is_fault && (m->message == NULL || !strict_is_excused(s, event, m))))
        strict_fail(s, event, m);
    s->has_faults = true;
}
