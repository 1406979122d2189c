/* Turns for the clients of a process that has fallen behind, so that one subject's flood does not make the calls of
 * all others time out. The anonymous clients count as one subject.
 *
 * Each subject's first few calls keep their places in the mailbox, and its further ones move behind those of the other
 * subjects. A subject's calls keep their order. A call only moves back, as if its client had
 * sent it later, and never behind a signal that ends its join or its process.
 *
 * A subject has a share of requests at each gateway, and together those can exceed a mailbox. So in the last quarter of
 * a mailbox, each subject has a *ration* of requests per second. */
#include "actor/live/turns.h"

#include <stdlib.h>

#include "actor/live/audience.h"
#include "actor/live/clients.h"
#include "actor/live/hook_terms.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/load.h"
#include "base/util/minmax.h"
#include "base/util/siphash.h"

enum {
    TURNS_CALLS = 2,             /* this many calls of each subject keep their places */
    TURNS_LATE_NS = 250000000,   /* a process counts as behind when a call has waited this long */
    TURNS_PERIOD_NS = 100000000, /* the interval between two reorderings of one mailbox */
    TURNS_MAX_MESSAGES = 8192,   /* the most messages that one reordering looks at */
    TURNS_CELLS = 2 * TURNS_MAX_MESSAGES,
    TURNS_RATION = 16,
    TURNS_RATION_NS = 1000000000,
    /* The smallest mailbox that has rations. In a smaller one, a few rations would fill the last quarter. */
    TURNS_RATIONED_MAILBOX = 256,
};

/* ---- Tenants ---- */

static mesh_client turns_read_client(mesh_term term)
{
    mesh_client client = {.subject = {"", 0}};
    (void)clients_read_client(term, &client); /* a malformed call fails when it is served */
    return client;
}

/* Returns a client's *tenant*, the hash of its subject. The top bit is set, to tell it from 0 and from a client's
 * id. */
static uint64_t turns_tenant_of(const struct runtime *rt, mesh_client client)
{
    return siphash13(rt->key, client.subject.data, client.subject.len) | UINT64_C(1) << 63;
}

static uint64_t turns_tenant_of_member(const struct runtime *rt, const struct actor *a, uint64_t id)
{
    const struct audience_client *member = audience_find(a, id);
    return member != NULL ? turns_tenant_of(rt, turns_read_client(audience_term_of(member))) : 0;
}

/* Whether `body` is a public request, with or without an idempotency key, or the request of a hook. If so, sets
 * *client. A hook's route counts as its subject. */
static bool turns_is_request(mesh_term body, mesh_client *client)
{
    mesh_term term;
    mesh_hook_request hook;
    if (mesh_match(body, "{:request, ~t, _, _}", &term) == MESH_OK ||
        mesh_match(body, "{_, {:request, ~t, _, _}}", &term) == MESH_OK)
        *client = turns_read_client(term);
    else if (hook_terms_read_request(body, &hook))
        *client = (mesh_client){.subject = hook.route};
    else
        return false;
    return true;
}

uint64_t turns_tenant(const struct actor *a, const struct message *m)
{
    const mesh_term body = message_term(m);
    mesh_term joining;
    mesh_client client;
    uint64_t id;
    if (mesh_match(body, "{:event, ~u, _, _}", &id) == MESH_OK)
        return turns_tenant_of_member(m->runtime, a, id);
    if (mesh_match(body, "{:join, ~t, _, _}", &joining) == MESH_OK)
        return turns_tenant_of(m->runtime, turns_read_client(joining));
    return turns_is_request(body, &client) ? turns_tenant_of(m->runtime, client) : 0;
}

/* Returns how often this function has been called before with the same arguments, up to 255. The count is kept in the
 * low byte of two hashed cells, and restarts only if other keys have overwritten both. */
static uint64_t turns_count(const struct runtime *rt, const struct actor *a, uint64_t tenant, uint64_t period)
{
    const uint64_t key[] = {actor_number(a), tenant, period}, hash = siphash13(rt->key, key, sizeof key) >> 8;
    _Atomic uint64_t *all = clients_of(rt)->turns;
    _Atomic uint64_t *const cells[] = {&all[hash % CLIENTS_TURN_CELLS], &all[(hash >> 32) % CLIENTS_TURN_CELLS]};
    uint64_t count = 0;
    for (size_t i = 0; i < 2; i++) {
        const uint64_t cell = atomic_load_explicit(cells[i], memory_order_relaxed);
        count = cell >> 8 == hash ? cell & UINT8_MAX : count;
    }
    for (size_t i = 0; i < 2; i++)
        atomic_store_explicit(cells[i], hash << 8 | min_u64(count + 1, UINT8_MAX), memory_order_relaxed);
    return count;
}

/* ---- Rations ---- */

void turns_note_subject(struct runtime *rt)
{
    if (!atomic_load_explicit(&clients_of(rt)->has_subjects, memory_order_relaxed))
        atomic_store_explicit(&clients_of(rt)->has_subjects, true, memory_order_relaxed);
}

/* Joins and pushes need no ration, since their windows at the gateways are much smaller. */
bool turns_may_queue(const struct actor *a, const struct message *m)
{
    struct runtime *rt = m->runtime;
    mesh_client client;
    if (a->class->max_mailbox < TURNS_RATIONED_MAILBOX || !turns_is_request(message_term(m), &client))
        return true;
    if (client.subject.len > 0)
        turns_note_subject(rt);
    return !atomic_load_explicit(&clients_of(rt)->has_subjects, memory_order_relaxed) ||
           turns_count(rt, a, turns_tenant_of(rt, client), clock_now_ns() / TURNS_RATION_NS) < TURNS_RATION;
}

/* ---- Reordering ---- */

/* The state of one pass over a mailbox. Its table maps each tenant to its number of calls, and the client id of each
 * queued join to its tenant. */
struct turns {
    const struct runtime *runtime;
    const struct actor *actor;
    size_t used;
    struct {
        uint64_t key, value;
    } cells[TURNS_CELLS];           /* a hash table with open addressing */
    bool waits[TURNS_MAX_MESSAGES]; /* for each position in the mailbox, whether its message moves back */
};

enum turns_verdict { TURNS_STAYS, TURNS_IS_DUE, TURNS_WAITS, TURNS_ENDS_PASS };

/* Returns the value for a key in the pass's table, and adds the key if it is missing. */
static uint64_t *turns_value_of(struct turns *t, uint64_t key)
{
    size_t at = siphash13(t->runtime->key, &key, sizeof key) % TURNS_CELLS;
    while (t->cells[at].value != 0 && t->cells[at].key != key)
        at = (at + 1) % TURNS_CELLS;
    t->used += t->cells[at].value == 0;
    t->cells[at].key = key;
    return &t->cells[at].value;
}

/* Whether the table has room for this many more clients, each of which takes at most two cells. */
static bool turns_has_room_for(const struct turns *t, size_t clients)
{
    return t->used + 2 * clients < TURNS_CELLS - TURNS_CELLS / 4;
}

/* Returns the counter of calls for the tenant of the client `id`. Clients that have neither joined nor a queued join
 * share the tenant 0. */
static uint64_t *turns_calls_of_client(struct turns *t, uint64_t id)
{
    const uint64_t tenant = turns_tenant_of_member(t->runtime, t->actor, id);
    return turns_value_of(t, tenant != 0 ? tenant : *turns_value_of(t, id));
}

/* Decides whether a leave moves back. It must not overtake the calls of its subjects. Nor may their later calls
 * overtake it, or a room that lists its users by subject would drop one who has joined again. */
static enum turns_verdict turns_judge_leave(struct turns *t, mesh_bytes ids)
{
    const uint8_t *bytes = ids.data;
    const size_t count = ids.len / sizeof(uint64_t);
    bool waits = false;
    if (!turns_has_room_for(t, count))
        return TURNS_ENDS_PASS;
    for (size_t i = 0; i < count && !waits; i++)
        waits = *turns_calls_of_client(t, load_le64(bytes + i * sizeof(uint64_t))) > TURNS_CALLS;
    for (size_t i = 0; i < count && waits; i++)
        *turns_calls_of_client(t, load_le64(bytes + i * sizeof(uint64_t))) = TURNS_CALLS + 1;
    return waits ? TURNS_WAITS : TURNS_STAYS;
}

static void turns_note_join(struct turns *t, const struct message *m)
{
    uint64_t id;
    if (mesh_match(message_term(m), "{:join, %{id: ~u}, _, _}", &id) == MESH_OK)
        *turns_value_of(t, id) = turns_tenant(t->actor, m);
}

static enum turns_verdict turns_judge(struct turns *t, const struct message *m)
{
    mesh_bytes ids;
    uint64_t id;
    if (m->kind != MESSAGE_CALL || !m->client)
        return TURNS_STAYS;
    if (!turns_has_room_for(t, 1))
        return TURNS_ENDS_PASS;
    const mesh_term body = message_term(m);
    if (mesh_match(body, "{:event, ~u, _, _}", &id) == MESH_OK)
        return ++*turns_calls_of_client(t, id) > TURNS_CALLS ? TURNS_WAITS : TURNS_IS_DUE;
    const uint64_t tenant = turns_tenant(t->actor, m);
    if (tenant == 0)
        return mesh_match(body, "{:leave, ~b}", &ids) == MESH_OK ? turns_judge_leave(t, ids) : TURNS_STAYS;
    turns_note_join(t, m);
    return ++*turns_value_of(t, tenant) > TURNS_CALLS ? TURNS_WAITS : TURNS_IS_DUE;
}

/* Moves the calls that must wait to just behind the last call that is due, and no further, so that a subject that is
 * alone loses nothing. Returns the new head of the list. */
static struct deferred *turns_reorder(struct turns *t, struct deferred *first)
{
    size_t count = 0, end = 0;
    for (const struct deferred *d = first;
         d != NULL && count < TURNS_MAX_MESSAGES && message_has_trait((const struct message *)d, MAY_BE_PASSED);
         d = d->next) {
        const enum turns_verdict verdict = turns_judge(t, (const struct message *)d);
        if (verdict == TURNS_ENDS_PASS)
            break;
        t->waits[count++] = verdict == TURNS_WAITS;
        end = verdict == TURNS_IS_DUE ? count : end;
    }
    struct deferred *lists[2] = {NULL, NULL}, **ends[2] = {&lists[0], &lists[1]};
    for (size_t i = 0; i < end; i++, first = first->next) {
        *ends[t->waits[i]] = first;
        ends[t->waits[i]] = &first->next;
    }
    *ends[1] = first;
    *ends[0] = lists[1];
    return lists[0];
}

void turns_arrange(struct worker *w, struct actor *a, const struct message *m)
{
    if (w->now_ns < m->since_ns + TURNS_LATE_NS || actor_queued(a) < BACKLOG_SHORT ||
        turns_count(w->runtime, a, 0, w->now_ns / TURNS_PERIOD_NS) > 0)
        return;
    struct turns *t = calloc(1, sizeof *t);
    if (t == NULL) /* the mailbox keeps its order until the next period */
        return;
    t->runtime = w->runtime;
    t->actor = a;
    turns_note_join(t, m);
    actor_take_all(a);
    a->pending = (struct message *)turns_reorder(t, (struct deferred *)a->pending);
    free(t);
}
