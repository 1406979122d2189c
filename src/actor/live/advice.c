/* Warns of payloads that are no objects: see advice.h. */
#include "actor/live/advice.h"

#include <mesh/pattern.h>

#include "actor/live/clients.h"
#include "actor/live/serve.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/reload/versions.h"
#include "actor/runtime/runtime.h"

static bool advice_is_on(const struct runtime *rt)
{
    return rt->options.reloadable && rt->options.guard_states && rt->options.check_read_only;
}

void advice_check(struct runtime *rt, const struct class *class, const char *kind, mesh_bytes name, mesh_term payload)
{
    if (!advice_is_on(rt) || class == NULL || mesh_match(payload, "%{}") == MESH_OK ||
        mesh_match(payload, "nil") == MESH_OK || mesh_match(payload, "{:binary, _}") == MESH_OK)
        return;
    const struct hazard_site site = {.module = &versions_latest(class->module)->declared,
                                     .place = log_bytes(kind, name)};
    hazard_report_at(rt, HAZARD_PLAIN_PAYLOAD, &site);
}

/* serve.c does not watch these calls. */
static bool advice_is_push(const struct message *m, mesh_bytes *name)
{
    uint64_t id;
    return mesh_match(payload_term(&m->body), "{:event, ~u, ~b, _}", &id, name) == MESH_OK;
}

static int advice_run(struct coroutine *c, struct actor *a, struct message *m, mesh_term term)
{
    mesh_bytes name;
    if (advice_is_push(m, &name))
        m->watched = true;
    return serve_run(c, a, m, term);
}

/* A refusal always becomes an object, and the reply to a request may be any JSON. */
static void advice_on_reply(struct runtime *rt, struct worker *w, struct message *m)
{
    const mesh_term reply = payload_term(&m->reply);
    const mesh_outcome outcome = clients_read_outcome(reply);
    mesh_bytes name;
    mesh_term welcome;
    if (advice_is_push(m, &name)) {
        m->watched = false;
        if (m->error == MESH_OK && !outcome.refused)
            advice_check(rt, runtime_class_at(rt, m->class_index), "reply", name, outcome.value);
        return;
    }
    if (m->error == MESH_OK && mesh_match(payload_term(&m->body), "{:join, _, _, _}") == MESH_OK &&
        clients_is_acceptance(reply, &welcome))
        advice_check(rt, runtime_class_at(rt, m->class_index), "reply", mesh_str("join"), welcome);
    serve_on_reply(rt, w, m);
}

void advice_init(struct runtime *rt)
{
    if (advice_is_on(rt)) {
        rt->clients.run = advice_run;
        rt->clients.on_reply = advice_on_reply;
    }
}
