/* Publishing to topics across nodes, compatible with Phoenix.PubSub: sends one copy of a message to each subscribing
 * node, and hands received copies to the local subscribers. Runs on the publisher's thread or the link's worker. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/pending_output.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "net/groups/groups_state.h"
#include "net/remote/remote.h"

#define PUBLISH_PREFIX "Elixir."

enum { PUBLISH_NAME_MAX = 255, PUBLISH_POOL_MAX = 1024 };

bool groups_is_pubsub(const char *name)
{
    name += name[0] == ':';
    const size_t len = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.");
    return len > 0 && len <= GROUPS_PUBSUB_MAX && name[len] == '\0';
}

/* Builds the same name as Module.concat(PubSub, "Adapter"). */
void publish_set_adapter(struct groups *g, const char *pubsub)
{
    char name[2 * PUBLISH_NAME_MAX];
    pubsub += pubsub[0] == ':';
    if (strncmp(pubsub, PUBLISH_PREFIX, strlen(PUBLISH_PREFIX)) == 0)
        pubsub += strlen(PUBLISH_PREFIX);
    snprintf(name, sizeof name, PUBLISH_PREFIX "%s.Adapter", pubsub);
    mesh_buf_clear(&g->adapter);
    if (mesh_put_atom(&g->adapter, mesh_str(name)) != MESH_OK)
        abort(); /* groups_is_pubsub has validated the name */
}

static mesh_bytes publish_adapter_name(const struct groups *g)
{
    mesh_reader r = mesh_reader_of(mesh_buf_term(&g->adapter));
    mesh_bytes text = {NULL, 0};
    (void)mesh_read_atom(&r, &text);
    return text;
}

/* Returns whether the name is one of the PubSub's adapters. With its option pool_size, Phoenix has Adapter, Adapter_2,
 * Adapter_3 and so on. */
bool publish_is_adapter(const struct groups *g, mesh_bytes name)
{
    const mesh_bytes own = publish_adapter_name(g);
    const char *at = name.data;
    if (g->transport.send == NULL || name.len < own.len || memcmp(at, own.data, own.len) != 0)
        return false;
    size_t i = own.len;
    if (i < name.len && (at[i++] != '_' || i == name.len))
        return false;
    while (i < name.len && at[i] >= '0' && at[i] <= '9')
        i++;
    return i == name.len;
}

/* ---- subscriber nodes ---- */

static void publish_release(struct subscriber_nodes *a)
{
    /* Acquire-release: all reads by other owners happen before the free. */
    if (a != NULL && atomic_fetch_sub_explicit(&a->refs, 1, memory_order_acq_rel) == 1)
        free(a);
}

static struct subscriber_nodes *publish_acquire_nodes(struct groups *g)
{
    if (g->transport.send == NULL)
        return NULL;
    spin_lock(&g->nodes_lock);
    struct subscriber_nodes *a = g->subscriber_nodes;
    if (a != NULL)
        atomic_fetch_add_explicit(&a->refs, 1, memory_order_relaxed);
    spin_unlock(&g->nodes_lock);
    return a;
}

/* Rebuilds the list of the nodes that receive publications. Requires groups->lock. */
static void publish_rebuild_nodes(struct groups *g)
{
    uint32_t count = 0;
    for (const struct groups_peer *p = g->peers; p != NULL; p = p->next)
        count += !p->no_pubsub;
    struct subscriber_nodes *a = must_calloc(1, sizeof *a + count * sizeof *a->peers);
    atomic_init(&a->refs, 1);
    for (const struct groups_peer *p = g->peers; p != NULL; p = p->next)
        if (!p->no_pubsub)
            a->peers[a->count++] = *p;
    spin_lock(&g->nodes_lock);
    struct subscriber_nodes *old = g->subscriber_nodes;
    g->subscriber_nodes = a;
    spin_unlock(&g->nodes_lock);
    publish_release(old);
}

/* Joins the pool's group Adapter_<number> if it exists, and returns whether it was joined. */
static bool publish_join_pool(struct groups *g, uint32_t number)
{
    char name[2 * PUBLISH_NAME_MAX];
    const mesh_bytes own = publish_adapter_name(g);
    LOCAL_BUF(group);
    snprintf(name, sizeof name, "%.*s_%u", (int)own.len, (const char *)own.data, number);
    return number <= PUBLISH_POOL_MAX && mesh_put_atom(&group, mesh_str(name)) == MESH_OK &&
           pg_has(g->pubsub->pg, mesh_buf_term(&group)) &&
           pg_join(g->pubsub->pg, mesh_buf_term(&group), PIDS_TOPICS, NULL) == MESH_OK;
}

void publish_refresh(struct groups *g)
{
    while (g->pubsub != NULL && publish_join_pool(g, g->pool + 1))
        g->pool++;
    for (struct groups_peer *p = g->peers; p != NULL; p = p->next)
        p->no_pubsub = !p->is_c_node && g->pubsub != NULL &&
                       !pg_may_have(g->pubsub->pg, mesh_buf_term(&g->adapter), mesh_str(p->topics.node));
    publish_rebuild_nodes(g);
}

void publish_fini(struct groups *g)
{
    publish_release(g->subscriber_nodes);
    mesh_buf_fini(&g->adapter);
}

void publish_start(struct groups *g)
{
    /* Relaxed: the state that the flag stands for is read under the lock. */
    if (g->transport.send == NULL || atomic_load_explicit(&g->started, memory_order_relaxed))
        return;
    pthread_mutex_lock(&g->lock);
    if (g->pubsub == NULL && (g->pubsub = scope_get(g, GROUPS_PUBSUB)) != NULL) {
        (void)pg_join(g->pubsub->pg, mesh_buf_term(&g->adapter), PIDS_TOPICS, NULL);
        g->pool = 1;
        publish_refresh(g);
    }
    atomic_store_explicit(&g->started, true, memory_order_relaxed);
    pthread_mutex_unlock(&g->lock);
}

/* ---- publishing ---- */

/* A message on its way to the peers. Its terms are made for the first peer that needs them. */
struct publication {
    uint64_t sender; /* the publishing process, or 0 */
    mesh_bytes topic;
    mesh_term message;
    mesh_buf *from, *body;
};

static int publish_make_terms(const struct groups *g, const struct publication *pub)
{
    LOCAL_BUF(term);
    mesh_term message = pub->message;
    int rc = service_put_pid(&g->service, pub->from, pub->sender != 0 ? pub->sender : PIDS_ANONYMOUS);
    rc = rc ? rc : frame_to_term(&message, &term);
    return rc ? rc
              : mesh_build(pub->body, "{:forward_to_local, ~b, ~t, ~a}", pub->topic, message,
                           mesh_str(GROUPS_PUBSUB)); /* Phoenix's default dispatcher */
}

static bool publish_as_frame(const struct groups *g, const struct groups_peer *p, const struct publication *pub,
                             uint64_t order)
{
    const struct typed_signal signal = {.number = PIDS_TOPICS, .name = pub->topic, .values = pub->message};
    return frame_is(pub->message) && p->is_c_node && pub->topic.len <= UINT8_MAX && g->transport.send_typed != NULL &&
           g->transport.send_typed(g->transport.context, mesh_str(p->topics.node), p->topics.creation, &signal, order);
}

static int publish_as_term(const struct groups *g, const struct groups_peer *p, const struct publication *pub,
                           uint64_t order)
{
    LOCAL_BUF(to);
    int rc = pub->body->len == 0 ? publish_make_terms(g, pub) : MESH_OK;
    if (rc == MESH_OK && p->is_c_node)
        rc = mesh_put_pid(&to, &p->topics);
    const struct control c = {.kind = p->is_c_node ? CONTROL_SEND : CONTROL_SEND_NAME,
                              .from = mesh_buf_term(pub->from),
                              .to = mesh_buf_term(p->is_c_node ? &to : &g->adapter),
                              .message = mesh_buf_term(pub->body)};
    if (rc == MESH_OK) /* a peer whose link has just ended is skipped */
        (void)g->transport.send(g->transport.context, mesh_str(p->topics.node), &c, order);
    return rc;
}

static int publish_to_peer(const struct groups *g, const struct groups_peer *p, const struct publication *pub)
{
    const uint64_t order = pub->sender != 0 ? pub->sender : PIDS_TOPICS;
    const int rc = publish_as_frame(g, p, pub, order) ? MESH_OK : publish_as_term(g, p, pub, order);
    routing_note_sent(&g->rt->routing);
    return rc;
}

/* Checks that the local subscribers and every link have room, before any of them gets the message. A publisher can
 * therefore safely repeat a publication that is refused. */
static int publish_admit(struct groups *g, const char *capability, mesh_bytes topic, mesh_term message)
{
    struct subscriber_nodes *a = publish_acquire_nodes(g);
    int rc = topics_admit(g->topics, topic);
    for (uint32_t i = 0; rc == MESH_OK && a != NULL && i < a->count; i++)
        if (access_allows(a->peers[i].access, capability))
            rc = signal_admit_message(g->rt, mesh_str(a->peers[i].topics.node), message, topic.len, SEND_ONE_WAY);
    publish_release(a);
    return rc;
}

/* Sends a publication to the peers. sender is the publishing process, or 0. capability is that of the process on whose
 * behalf the publisher runs, or NULL. publish_admit has already checked the links, and none refuses a message of this
 * rank. */
static int publish_to_peers(struct groups *g, uint64_t sender, const char *capability, mesh_bytes topic,
                            mesh_term message, enum send_rank rank)
{
    struct subscriber_nodes *a = publish_acquire_nodes(g);
    if (a == NULL)
        return MESH_OK;
    int rc = MESH_OK;
    LOCAL_BUF(from);
    LOCAL_BUF(body);
    const struct publication pub = {sender, topic, message, &from, &body};
    for (uint32_t i = 0; rc == MESH_OK && i < a->count; i++) {
        const struct groups_peer *p = &a->peers[i];
        const mesh_bytes peer = mesh_str(p->topics.node);
        if (access_admits(p->access, peer, capability, ACCESS_PUBLICATION_TO) &&
            signal_link_admits(g->rt, peer, topic.len + message.len, rank))
            rc = publish_to_peer(g, p, &pub);
    }
    publish_release(a);
    return rc;
}

/* A durable process's message, pending until its step is committed. */
struct publish_pending {
    struct pending_message message; /* must be first */
    struct groups *groups;
    uint64_t sender;
    const char *capability;
    size_t topic_len, message_len;
    uint8_t bytes[];
};

static void publish_send_pending(struct runtime *rt, struct worker *w, struct pending_message *m)
{
    const struct publish_pending *p = (struct publish_pending *)m;
    const mesh_bytes topic = {p->bytes, p->topic_len};
    const mesh_term message = {p->bytes + p->topic_len, p->message_len, MESH_TERM_SOUND};
    if (publish_to_peers(p->groups, p->sender, p->capability, topic, message, SEND_OF_STEP) != MESH_OK)
        discard_message(rt, NULL, CLASS_UNLISTED, DISCARD_INFO, DISCARD_LIMIT);
    topics_deliver(p->groups->topics, w, NULL, topic, message);
}

/* Returns whether a pending publication will reach this local process. Only this node's subscribers are known. */
static bool publish_reaches(const struct pending_message *m, uint64_t number)
{
    const struct publish_pending *p = (const struct publish_pending *)m;
    return topics_is_subscribed(p->groups->topics, (mesh_bytes){p->bytes, p->topic_len}, number);
}

static int publish_defer(struct groups *g, struct coroutine *c, mesh_bytes topic, mesh_term message)
{
    if (output_check_room(c->step) != MESH_OK)
        return MESH_ELIMIT;
    struct publish_pending *p = malloc(sizeof *p + topic.len + message.len);
    if (p == NULL)
        return MESH_ENOMEM;
    *p = (struct publish_pending){{.send = publish_send_pending, .reaches = publish_reaches},
                                  g,
                                  actor_number(c->self.actor),
                                  c->self.actor->class->capability->name,
                                  topic.len,
                                  message.len};
    bytes_put(p->bytes, topic.data, topic.len);
    memcpy(p->bytes + topic.len, message.data, message.len);
    output_hold_publication(c->step, &p->message, topic, sizeof *p + topic.len + message.len);
    return MESH_OK;
}

int groups_publish(struct groups *g, mesh_bytes topic, mesh_term message)
{
    struct coroutine *c = coroutine_here();
    coroutine_note_send(c);
    publish_start(g);
    const char *capability = g->transport.access_of != NULL ? state_pins_caller_capability() : NULL;
    int rc = publish_admit(g, capability, topic, message);
    if (rc != MESH_OK)
        return rc;
    if (c != NULL && c->step != NULL && c->self.runtime == g->rt)
        return publish_defer(g, c, topic, message);
    rc = publish_to_peers(g, signal_running(g->rt), capability, topic, message, SEND_FORCED);
    return rc == MESH_OK ? topics_send(g->topics, NULL, topic, message) : rc;
}

void groups_deliver_publication(struct groups *g, struct worker *w, mesh_bytes peer, mesh_bytes topic,
                                mesh_term message)
{
    const struct topics_origin origin = {groups_access_of(g, peer), peer};
    topics_deliver(g->topics, w, origin.access != NULL ? &origin : NULL, topic, message);
}

void publish_deliver(struct groups *g, struct worker *w, mesh_bytes peer, mesh_term message)
{
    mesh_bytes topic;
    mesh_term payload;
    if (mesh_match(message, "{:forward_to_local, ~b, ~t, _}", &topic, &payload) == MESH_OK)
        groups_deliver_publication(g, w, peer, topic, payload);
}
