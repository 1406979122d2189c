/* Process groups compatible with Erlang's pg: creates scopes, passes peers' messages and link events to them, and
 * implements join, leave and member queries. Thread-safe, under groups->lock. */
#include "net/groups/groups_state.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/step.h"
#include "actor/runtime/message/fanout.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/trim.h"
#include "actor/runtime/ties/ties.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/defs/defaults.h"
#include "base/util/log/limits.h"
#include "base/util/threads/wait.h"

enum { GROUPS_REF_WORD = 2 }; /* third word of this service's references; see junction.h and ref_tag.h */

static void groups_on_send(void *context, mesh_bytes peer, const struct control *message)
{
    const struct groups *g = context;
    if (g->transport.send != NULL)
        /* An error is ignored, because a peer that reconnects gets the full state. */
        (void)g->transport.send(g->transport.context, peer, message, PIDS_GROUPS);
}

static void groups_on_disconnect(void *context, mesh_bytes peer)
{
    const struct groups *g = context;
    if (g->transport.disconnect != NULL)
        g->transport.disconnect(g->transport.context, peer);
}

static const struct service_actions groups_actions = {.send = groups_on_send, .disconnect = groups_on_disconnect};

/* Releases the lock, and then reports a member that a scope has withheld from a peer. */
static void groups_unlock_and_report(struct groups *g)
{
    if (g->shared.withheld.access == NULL) {
        pthread_mutex_unlock(&g->lock);
        return;
    }
    const struct pg_withheld withheld = g->shared.withheld;
    g->shared.withheld.access = NULL;
    pthread_mutex_unlock(&g->lock);
    withheld.access->report(withheld.access, mesh_str(withheld.peer), withheld.capability, ACCESS_MEMBERS_TO);
}

static void groups_on_exit(void *context, struct worker *w, uint64_t number)
{
    struct groups *g = context;
    (void)w;
    topics_remove_all(g->topics, number);
    pthread_mutex_lock(&g->lock);
    for (struct scope *s = g->scopes; s != NULL; s = s->next) {
        trim_note_freed(g->rt, pg_count_groups_of(s->pg, number));
        pg_process_exited(s->pg, number);
    }
    pthread_mutex_unlock(&g->lock);
}

static void groups_init_service(struct groups *g)
{
    g->service = (struct service){
        .actions = &groups_actions, .context = g, .creation = g->rt->creation, .limits = g->rt->limits};
    memcpy(g->service.self, g->rt->name, g->rt->name_size);
}

struct groups *groups_create(struct runtime *rt)
{
    struct groups *g = must_calloc(1, sizeof *g);
    g->rt = rt;
    g->topics = topics_create(rt);
    groups_init_service(g);
    mesh_buf_init(&g->adapter);
    publish_set_adapter(g, DEFAULT_PUBSUB);
    pthread_mutex_init(&g->lock, NULL);
    wait_init_cond(&g->changed);
    rt->registered.watcher = (struct registered_watcher){groups_on_exit, g};
    return g;
}

void groups_destroy(struct groups *g)
{
    if (g == NULL)
        return;
    for (struct scope *next, *s = g->scopes; s != NULL; s = next) {
        next = s->next;
        pg_destroy(s->pg);
        free(s);
    }
    for (struct groups_peer *next, *p = g->peers; p != NULL; p = next) {
        next = p->next;
        free(p);
    }
    publish_fini(g);
    topics_destroy(g->topics);
    pthread_mutex_destroy(&g->lock);
    pthread_cond_destroy(&g->changed);
    free(g);
}

void groups_connect(struct groups *g, const struct groups_transport *transport, const char *pubsub)
{
    groups_init_service(g);
    g->transport = *transport;
    publish_set_adapter(g, pubsub != NULL ? pubsub : DEFAULT_PUBSUB);
    if (pubsub != NULL)
        publish_start(g);
}

/* ---- scopes; with the lock ---- */

static struct scope *groups_find_index(const struct groups *g, uint32_t index)
{
    struct scope *s = g->scopes;
    while (s != NULL && s->index != index)
        s = s->next;
    return s;
}

static struct scope *groups_create_scope(struct groups *g, const char *name)
{
    const size_t size = strlen(name) + 1;
    struct scope *s = must_calloc(1, sizeof *s + size);
    memcpy(s->name, name, size);
    while (s->index == 0 || groups_find_index(g, s->index) != NULL) /* the numbers may have wrapped around */
        s->index = ++g->last_index;
    g->scope_count++;
    const struct pg_config config = {.service = &g->service,
                                     .name = s->name,
                                     .number = (uint64_t)s->index << 32 | PIDS_GROUPS,
                                     .ref_word = GROUPS_REF_WORD,
                                     .shared = &g->shared,
                                     .max_own_groups = g->rt->max_relations,
                                     .max_message = g->rt->options.max_message,
                                     .key = g->rt->key};
    s->pg = pg_create(&config);
    s->next = g->scopes;
    g->scopes = s;
    for (const struct groups_peer *p = g->peers; p != NULL; p = p->next)
        pg_peer_up(s->pg, mesh_str(p->topics.node), p->is_c_node, p->access);
    return s;
}

static struct scope *groups_find_scope(const struct groups *g, mesh_bytes name)
{
    struct scope *s = g->scopes;
    while (s != NULL && !bytes_equal(mesh_str(s->name), name))
        s = s->next;
    return s;
}

/* Ends the least recently used scope that has no local member or query. Returns false if there is none. */
static bool groups_evict_scope(struct groups *g)
{
    struct scope **oldest = NULL;
    for (struct scope **at = &g->scopes; *at != NULL; at = &(*at)->next)
        if (*at != g->pubsub && (*at)->queries == 0 && !pg_has_local_members((*at)->pg))
            oldest = at;
    if (oldest == NULL)
        return false;
    struct scope *s = *oldest;
    *oldest = s->next;
    g->scope_count--;
    trim_note_freed(g->rt, pg_count_remote_members(s->pg));
    pg_exit(s->pg);
    pg_destroy(s->pg);
    free(s);
    return true;
}

struct scope *scope_get(struct groups *g, const char *name)
{
    struct scope **at = &g->scopes;
    while (*at != NULL && strcmp((*at)->name, name) != 0)
        at = &(*at)->next;
    struct scope *s = *at;
    if (s != NULL) {
        *at = s->next;
        s->next = g->scopes;
        return g->scopes = s;
    }
    /* The topics' scope is created even at the limit. */
    if (g->scope_count < GROUPS_SCOPES_MAX || strcmp(name, GROUPS_PUBSUB) == 0)
        return groups_create_scope(g, name);
    limit_reached(g->rt->limits, LIMIT_SCOPES);
    return groups_evict_scope(g) ? groups_create_scope(g, name) : NULL;
}

/* ---- peers ---- */

void groups_peer_up(struct groups *g, mesh_bytes peer, uint32_t creation, bool is_c_node)
{
    if (g->transport.send == NULL || peer.len > NAME_MAX_BYTES)
        return;
    struct groups_peer *p = must_calloc(1, sizeof *p);
    p->access = groups_access_of(g, peer);
    p->is_c_node = is_c_node;
    p->topics = (mesh_pid){.number = PIDS_TOPICS, .creation = creation};
    memcpy(p->topics.node, peer.data, peer.len);
    pthread_mutex_lock(&g->lock);
    p->next = g->peers;
    g->peers = p;
    for (struct scope *s = g->scopes; s != NULL; s = s->next)
        pg_peer_up(s->pg, peer, is_c_node, p->access);
    publish_refresh(g);
    pthread_mutex_unlock(&g->lock);
}

void groups_peer_down(struct groups *g, mesh_bytes peer)
{
    pthread_mutex_lock(&g->lock);
    struct groups_peer **at = &g->peers;
    while (*at != NULL && !bytes_equal(mesh_str((*at)->topics.node), peer))
        at = &(*at)->next;
    struct groups_peer *p = *at;
    if (p != NULL) {
        *at = p->next;
        for (struct scope *s = g->scopes; s != NULL; s = s->next) {
            const uint64_t members = pg_count_remote_members(s->pg);
            pg_peer_down(s->pg, peer);
            trim_note_freed(g->rt, members - pg_count_remote_members(s->pg));
        }
        publish_refresh(g);
        pthread_cond_broadcast(&g->changed);
    }
    pthread_mutex_unlock(&g->lock);
    free(p);
}

/* ---- incoming messages ---- */

static bool groups_is_message(const struct control *c)
{
    return c->kind == CONTROL_SEND || c->kind == CONTROL_SEND_NAME;
}

/* Finds a scope by its pid's number or, if that is 0, by name. */
static struct scope *groups_find_target(const struct groups *g, uint64_t number, mesh_bytes name)
{
    if (number == 0)
        return name.len > 0 ? groups_find_scope(g, name) : NULL;
    return (uint32_t)number == PIDS_GROUPS ? groups_find_index(g, (uint32_t)(number >> 32)) : NULL;
}

/* Returns whether a message is `discover`, the only one that pg sends to a name. A process that shares a scope's name
 * gets all other messages. */
static bool groups_is_discovery(const struct control *c)
{
    return groups_is_message(c) && (mesh_match(c->message, "{:discover, _}") == MESH_OK ||
                                    mesh_match(c->message, "{:discover, _, _}") == MESH_OK);
}

/* Links and monitors are accepted without a record, except for the monitors that the pg protocol needs. */
bool groups_deliver(struct groups *g, struct worker *w, mesh_bytes peer, uint64_t number, const struct control *c)
{
    mesh_bytes name = {NULL, 0};
    mesh_reader r = mesh_reader_of(c->to);
    if (number == 0 && mesh_read_atom(&r, &name) != MESH_OK)
        return false;
    if (number == PIDS_TOPICS || (number == 0 && publish_is_adapter(g, name))) {
        if (groups_is_message(c))
            publish_deliver(g, w, peer, c->message);
        return true;
    }
    if (number == 0 && !groups_is_discovery(c) && registered_find(g->rt, name) != 0)
        return false;
    pthread_mutex_lock(&g->lock);
    const struct scope *s = groups_find_target(g, number, name);
    if (s != NULL && groups_is_message(c))
        pg_message(s->pg, peer, c->message);
    else if (s != NULL && c->kind == CONTROL_DOWN)
        pg_down(s->pg, peer, c);
    else if (s != NULL && c->kind == CONTROL_MONITOR)
        pg_monitored(s->pg, peer, c);
    if (s != NULL && s == g->pubsub)
        publish_refresh(g);
    if (s != NULL)
        pthread_cond_broadcast(&g->changed);
    groups_unlock_and_report(g);
    return s != NULL;
}

/* ---- local processes ---- */

/* Sets ACTOR_MEMBER if the process is in any group or topic, and otherwise clears it. */
static void groups_update_member_flag(struct groups *g, struct mesh_process *self)
{
    const uint64_t number = actor_number(self->actor);
    bool member = ties_prevent_passivation(self->actor) || topics_has_subscriber(g->topics, number);
    pthread_mutex_lock(&g->lock);
    for (const struct scope *s = g->scopes; !member && s != NULL; s = s->next)
        member = pg_is_member(s->pg, number);
    pthread_mutex_unlock(&g->lock);
    if (member)
        atomic_fetch_or_explicit(&self->actor->flags, ACTOR_MEMBER, memory_order_relaxed);
    else
        atomic_fetch_and_explicit(&self->actor->flags, (uint16_t)~ACTOR_MEMBER, memory_order_relaxed);
}

int groups_join(struct groups *g, struct mesh_process *self, const char *scope, mesh_term group)
{
    const char *capability = self->actor->class->capability->name;
    pthread_mutex_lock(&g->lock);
    const struct scope *s = scope_get(g, scope);
    const int rc = s != NULL ? pg_join(s->pg, group, actor_number(self->actor), capability) : MESH_ELIMIT;
    groups_unlock_and_report(g);
    groups_update_member_flag(g, self);
    return rc;
}

int groups_leave(struct groups *g, struct mesh_process *self, const char *scope, mesh_term group)
{
    pthread_mutex_lock(&g->lock);
    const struct scope *s = groups_find_scope(g, mesh_str(scope));
    if (s != NULL)
        pg_leave(s->pg, group, actor_number(self->actor));
    pthread_mutex_unlock(&g->lock);
    groups_update_member_flag(g, self);
    return MESH_OK;
}

int groups_subscribe(struct groups *g, struct mesh_process *self, mesh_bytes topic)
{
    publish_start(g);
    const int rc = topics_add(g->topics, topic, actor_number(self->actor));
    groups_update_member_flag(g, self);
    return rc;
}

void groups_unsubscribe(struct groups *g, struct mesh_process *self, mesh_bytes topic)
{
    topics_remove(g->topics, topic, actor_number(self->actor));
    groups_update_member_flag(g, self);
}

/* ---- queries ---- */

struct groups_first_query {
    struct groups *groups;
    struct scope *scope;
};

static void groups_settle(void *arg)
{
    const struct groups_first_query *q = arg;
    struct groups *g = q->groups;
    const uint64_t until_ns = clock_now_ns() + (uint64_t)GROUPS_SETTLE_MS * 1000000;
    pthread_mutex_lock(&g->lock);
    while (!q->scope->settled)
        q->scope->settled = pg_is_settled(q->scope->pg) || clock_now_ns() >= until_ns ||
                            (wait_for_change(&g->changed, &g->lock, until_ns) != 0 && clock_now_ns() >= until_ns);
    pthread_mutex_unlock(&g->lock);
}

/* Removes the members on nodes that may not call the caller's capability. */
static void groups_withhold_parts(struct pg_view *view)
{
    const char *capability = state_pins_caller_capability();
    uint32_t kept = 0;
    for (uint32_t i = 0; i < view->count; i++)
        if (access_admits(view->parts[i].access, mesh_str(view->parts[i].pid.node), capability, ACCESS_MEMBERS_FROM))
            view->parts[kept++] = view->parts[i];
    view->count = kept;
}

int groups_members(struct groups *g, const char *scope, mesh_term group, struct pg_view **view)
{
    pthread_mutex_lock(&g->lock);
    struct scope *s = scope_get(g, scope);
    int rc = s != NULL ? MESH_OK : MESH_ELIMIT;
    if (s != NULL && !s->settled && !pg_is_settled(s->pg)) {
        struct groups_first_query q = {g, s};
        s->queries++;
        pthread_mutex_unlock(&g->lock);
        const struct coroutine *c = coroutine_here();
        step_begin_load(c); /* a handler cannot foresee this wait, so it does not end a durable step */
        rc = task_blocking(g->rt, groups_settle, &q);
        step_end_load(c);
        pthread_mutex_lock(&g->lock);
        s->queries--;
    }
    if (rc == MESH_OK && (*view = pg_get_members(s->pg, group)) == NULL)
        rc = MESH_ENOMEM;
    pthread_mutex_unlock(&g->lock);
    if (rc == MESH_OK && g->transport.access_of != NULL)
        groups_withhold_parts(*view);
    return rc;
}

/* ---- sending ---- */

static bool groups_is_local(const struct groups *g, const struct pg_part *part)
{
    return strcmp(part->pid.node, g->rt->name) == 0;
}

/* Sends a message to a group's members on one node. The messages of a durable handler wait until its step is committed,
 * so they are sent one by one. */
static int groups_send_to_part(struct groups *g, const struct pg_part *part, mesh_term message)
{
    const struct coroutine *c = coroutine_here();
    if (groups_is_local(g, part) && (c == NULL || c->step == NULL))
        return fanout_send(g->rt, part->numbers, part->count, message);
    mesh_pid pid = part->pid;
    for (uint32_t i = 0; i < part->count; i++) {
        pid.number = part->numbers[i];
        const int rc = signal_info(g->rt, &pid, message, SEND_ACCEPTED);
        if (rc == MESH_ELIMIT && c != NULL && c->step != NULL) /* the step holds too many messages */
            return rc;
        if (rc == MESH_ENOMEM)
            discard_message(g->rt, NULL, CLASS_UNLISTED, DISCARD_INFO, DISCARD_LIMIT);
    }
    return MESH_OK;
}

static int groups_admit_part(struct groups *g, const struct pg_part *part, mesh_term message)
{
    return groups_is_local(g, part) ? fanout_admit(g->rt, part->numbers, part->count)
                                    : signal_admit_message(g->rt, mesh_str(part->pid.node), message, 0, SEND_ONE_WAY);
}

int groups_send(struct groups *g, const char *scope, mesh_term group, mesh_term message)
{
    struct pg_view *view;
    coroutine_note_send(coroutine_here());
    int rc = groups_members(g, scope, group, &view);
    if (rc != MESH_OK)
        return rc;
    for (uint32_t i = 0; rc == MESH_OK && i < view->count; i++)
        rc = groups_admit_part(g, &view->parts[i], message);
    for (uint32_t i = 0; rc == MESH_OK && i < view->count; i++)
        rc = groups_send_to_part(g, &view->parts[i], message);
    free(view);
    return rc;
}
