/* Local topic subscriptions, in two lock-striped hash tables: topic to subscribers, and subscriber to topics. A topic
 * exists as long as it has a subscriber, so subscribers can refer to their topics by address. */
#include "net/groups/topics.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/fanout.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/trim.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/hash_table.h"
#include "base/util/index_set.h"
#include "base/util/log/limits.h"
#include "base/util/log/log.h"
#include "net/otp/access.h"

enum { TOPICS_STRIPES = 64, TOPICS_STACK_ARRAY_MAX = 64 };

struct topics_stripe {
    pthread_mutex_t lock;
    struct hash_table table;
};

struct topic {
    struct hash_node hashed; /* must be first */
    struct index_set subscribers;
    size_t len;
    char name[];
};

struct subscriber {
    struct hash_node hashed; /* must be first */
    uint64_t number;
    struct index_set topics; /* addresses of struct topic; changed only by the process */
};

/* A message queued for the fan-out task. It has no list of subscribers, which could be far larger than itself. */
struct fanout {
    struct fanout *next;
    struct topics_origin origin; /* the publishing peer; origin.access is NULL if there is none */
    size_t topic_len, message_len;
    uint8_t bytes[]; /* the topic, the message, and the origin's name */
};

struct topics {
    struct runtime *rt;
    struct topics_stripe topics[TOPICS_STRIPES], subscribers[TOPICS_STRIPES];

    pthread_mutex_t queue_lock; /* guards the fields below */
    struct fanout *first, **last;
    uint32_t waiting;
    size_t waiting_bytes;
    bool running; /* the fan-out task is running */
    struct log_limit log;
};

struct topics *topics_create(struct runtime *rt)
{
    struct topics *t = must_calloc(1, sizeof *t);
    t->rt = rt;
    t->last = &t->first;
    t->log = (struct log_limit)LOG_LIMIT(1);
    pthread_mutex_init(&t->queue_lock, NULL);
    for (size_t i = 0; i < TOPICS_STRIPES; i++) {
        pthread_mutex_init(&t->topics[i].lock, NULL);
        pthread_mutex_init(&t->subscribers[i].lock, NULL);
    }
    return t;
}

static void topics_drop(struct hash_node *b)
{
    index_set_fini(&((struct topic *)b)->subscribers);
    free(b);
}

static void topics_drop_subscriber(struct hash_node *b)
{
    index_set_fini(&((struct subscriber *)b)->topics);
    free(b);
}

void topics_destroy(struct topics *t)
{
    for (size_t i = 0; i < TOPICS_STRIPES; i++) {
        hash_table_fini(&t->topics[i].table, topics_drop);
        hash_table_fini(&t->subscribers[i].table, topics_drop_subscriber);
        pthread_mutex_destroy(&t->topics[i].lock);
        pthread_mutex_destroy(&t->subscribers[i].lock);
    }
    pthread_mutex_destroy(&t->queue_lock);
    free(t);
}

/* Returns the stripe for a hash. It uses the high bits, because the hash table uses the low ones. */
static struct topics_stripe *topics_stripe_of(struct topics_stripe stripes[TOPICS_STRIPES], uint64_t hash)
{
    return &stripes[hash >> 58];
}

/* Locks and returns a topic's stripe, and sets *found to the topic or NULL. */
static struct topics_stripe *topics_lock_topic(struct topics *t, mesh_bytes name, struct topic **found)
{
    const uint64_t hash = siphash13(t->rt->key, name.data, name.len);
    struct topics_stripe *stripe = topics_stripe_of(t->topics, hash);
    pthread_mutex_lock(&stripe->lock);
    struct hash_node *b = hash_table_find(&stripe->table, hash);
    while (b != NULL && !bytes_equal((mesh_bytes){((struct topic *)b)->name, ((struct topic *)b)->len}, name))
        b = hash_table_find_next(b);
    *found = (struct topic *)b;
    return stripe;
}

static struct topic *topics_insert(struct topics_stripe *stripe, uint64_t hash, mesh_bytes name)
{
    struct topic *topic = malloc(sizeof *topic + name.len);
    if (topic == NULL)
        return NULL;
    *topic = (struct topic){.hashed = {.hash = hash}, .len = name.len};
    copy_bytes(topic->name, name.data, name.len);
    if (hash_table_add(&stripe->table, &topic->hashed))
        return topic;
    free(topic);
    return NULL;
}

static void topics_trim(struct topics_stripe *stripe, struct topic *topic)
{
    if (topic->subscribers.count > 0)
        return;
    hash_table_remove(&stripe->table, &topic->hashed);
    hash_table_shrink(&stripe->table);
    free(topic);
}

/* Adds a process to a topic. Returns MESH_EEXISTS if it is already subscribed. */
static int topics_enter(struct topics *t, mesh_bytes name, uint64_t number, struct topic **entered)
{
    struct topic *topic;
    int rc = MESH_ENOMEM;
    struct topics_stripe *stripe = topics_lock_topic(t, name, &topic);
    if (topic == NULL)
        topic = topics_insert(stripe, siphash13(t->rt->key, name.data, name.len), name);
    if (topic != NULL) {
        if (index_set_contains(&topic->subscribers, number))
            rc = MESH_EEXISTS;
        else if (index_set_add(&topic->subscribers, number))
            rc = MESH_OK;
        if (rc != MESH_OK)
            topics_trim(stripe, topic);
    }
    *entered = topic;
    pthread_mutex_unlock(&stripe->lock);
    return rc;
}

static void topics_leave(struct topics *t, struct topic *topic, uint64_t number)
{
    struct topics_stripe *stripe = topics_stripe_of(t->topics, topic->hashed.hash);
    pthread_mutex_lock(&stripe->lock);
    index_set_remove(&topic->subscribers, number);
    topics_trim(stripe, topic);
    pthread_mutex_unlock(&stripe->lock);
}

/* ---- subscribers ---- */

/* Locks and returns a process's stripe, and sets *found to its entry or NULL. */
static struct topics_stripe *topics_lock_subscriber(struct topics *t, uint64_t number, struct subscriber **found)
{
    const uint64_t hash = siphash13(t->rt->key, &number, sizeof number);
    struct topics_stripe *stripe = topics_stripe_of(t->subscribers, hash);
    pthread_mutex_lock(&stripe->lock);
    struct hash_node *b = hash_table_find(&stripe->table, hash);
    while (b != NULL && ((struct subscriber *)b)->number != number)
        b = hash_table_find_next(b);
    *found = (struct subscriber *)b;
    return stripe;
}

/* Adds an entry for a subscribing process. Requires the stripe's lock. */
static struct subscriber *topics_insert_subscriber(struct topics *t, struct topics_stripe *stripe, uint64_t number)
{
    struct subscriber *s = calloc(1, sizeof *s);
    if (s == NULL)
        return NULL;
    s->hashed.hash = siphash13(t->rt->key, &number, sizeof number);
    s->number = number;
    if (hash_table_add(&stripe->table, &s->hashed))
        return s;
    free(s);
    return NULL;
}

static void topics_trim_subscriber(struct topics_stripe *stripe, struct subscriber *s)
{
    if (s->topics.count > 0)
        return;
    hash_table_remove(&stripe->table, &s->hashed);
    hash_table_shrink(&stripe->table);
    free(s);
}

int topics_add(struct topics *t, mesh_bytes topic, uint64_t number)
{
    struct subscriber *s;
    struct topic *entered;
    int rc = topics_enter(t, topic, number, &entered);
    if (rc != MESH_OK)
        return rc == MESH_EEXISTS ? MESH_OK : rc;
    struct topics_stripe *stripe = topics_lock_subscriber(t, number, &s);
    if (s == NULL)
        s = topics_insert_subscriber(t, stripe, number);
    const bool full = s != NULL && s->topics.count >= t->rt->max_relations;
    const bool recorded = s != NULL && !full && index_set_add(&s->topics, (uintptr_t)entered);
    if (s != NULL)
        topics_trim_subscriber(stripe, s);
    pthread_mutex_unlock(&stripe->lock);
    if (!recorded)
        topics_leave(t, entered, number);
    if (full)
        return limit_refuse(t->rt->limits, LIMIT_SUBSCRIPTIONS, MESH_ELIMIT);
    return recorded ? MESH_OK : MESH_ENOMEM;
}

void topics_remove(struct topics *t, mesh_bytes topic, uint64_t number)
{
    struct topic *found;
    struct subscriber *s;
    struct topics_stripe *stripe = topics_lock_topic(t, topic, &found);
    const bool subscribed = found != NULL && index_set_contains(&found->subscribers, number);
    pthread_mutex_unlock(&stripe->lock);
    if (!subscribed)
        return;
    stripe = topics_lock_subscriber(t, number, &s);
    if (s != NULL && index_set_remove(&s->topics, (uintptr_t)found))
        topics_trim_subscriber(stripe, s);
    pthread_mutex_unlock(&stripe->lock);
    topics_leave(t, found, number);
}

void topics_remove_all(struct topics *t, uint64_t number)
{
    struct subscriber *s;
    struct topics_stripe *stripe = topics_lock_subscriber(t, number, &s);
    if (s != NULL)
        hash_table_remove(&stripe->table, &s->hashed);
    hash_table_shrink(&stripe->table);
    pthread_mutex_unlock(&stripe->lock);
    if (s == NULL)
        return;
    for (uint32_t i = 0; i < s->topics.count; i++)
        topics_leave(t, (struct topic *)(uintptr_t)s->topics.numbers[i], number);
    trim_note_freed(t->rt, s->topics.count);
    topics_drop_subscriber(&s->hashed);
}

bool topics_is_subscribed(struct topics *t, mesh_bytes topic, uint64_t number)
{
    struct topic *found;
    struct topics_stripe *stripe = topics_lock_topic(t, topic, &found);
    const bool is_subscribed = found != NULL && index_set_contains(&found->subscribers, number);
    pthread_mutex_unlock(&stripe->lock);
    return is_subscribed;
}

bool topics_has_subscriber(struct topics *t, uint64_t number)
{
    struct subscriber *s;
    struct topics_stripe *stripe = topics_lock_subscriber(t, number, &s);
    pthread_mutex_unlock(&stripe->lock);
    return s != NULL;
}

/* ---- delivery ---- */

/* Copies a topic's subscribers into `few`, or into a new array that the caller frees. NULL if out of memory. */
static uint64_t *topics_copy(struct topics *t, mesh_bytes name, uint64_t few[TOPICS_STACK_ARRAY_MAX], uint32_t *count)
{
    struct topic *topic;
    uint64_t *to = few;
    *count = 0;
    struct topics_stripe *stripe = topics_lock_topic(t, name, &topic);
    if (topic != NULL) {
        *count = topic->subscribers.count;
        if (*count > TOPICS_STACK_ARRAY_MAX)
            to = malloc(*count * sizeof *to);
        if (to != NULL)
            memcpy(to, topic->subscribers.numbers, *count * sizeof *to);
    }
    pthread_mutex_unlock(&stripe->lock);
    return to;
}

/* Returns the number of a topic's subscribers. Copies up to max of them, evenly spaced, and sets *copied. */
static uint32_t topics_sample(struct topics *t, mesh_bytes name, uint64_t *samples, uint32_t max, uint32_t *copied)
{
    struct topic *topic;
    struct topics_stripe *stripe = topics_lock_topic(t, name, &topic);
    const uint32_t count = topic != NULL ? topic->subscribers.count : 0;
    *copied = count < max ? count : max;
    for (uint32_t i = 0; i < *copied; i++)
        samples[i] = topic->subscribers.numbers[(uint64_t)i * count / *copied];
    pthread_mutex_unlock(&stripe->lock);
    return count;
}

int topics_admit(struct topics *t, mesh_bytes topic)
{
    uint64_t samples[FANOUT_SAMPLES];
    uint32_t copied = 0;
    if (backlog_is_half_full(t->rt, NULL))
        topics_sample(t, topic, samples, FANOUT_SAMPLES, &copied);
    return copied > 0 ? fanout_admit(t->rt, samples, copied) : MESH_OK;
}

/* Removes the subscribers that the origin may not call, and returns how many remain. */
static uint32_t topics_withhold(struct topics *t, const struct topics_origin *origin, uint64_t *to, uint32_t count)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct process_info info;
        if (!route_inspect(t->rt, to[i], &info, NULL) || /* an ended subscriber stays, so that the fan-out counts it */
            access_admits(origin->access, origin->peer, info.class->capability->name, ACCESS_PUBLICATION_FROM))
            to[kept++] = to[i];
    }
    return kept;
}

int topics_send(struct topics *t, const struct topics_origin *origin, mesh_bytes topic, mesh_term message)
{
    uint64_t few[TOPICS_STACK_ARRAY_MAX];
    uint32_t count;
    uint64_t *to = topics_copy(t, topic, few, &count);
    if (to == NULL)
        return MESH_ENOMEM;
    if (origin != NULL)
        count = topics_withhold(t, origin, to, count);
    const int rc = count > 0 ? fanout_send(t->rt, to, count, message) : MESH_OK;
    if (to != few)
        free(to);
    return rc;
}

static struct fanout *topics_dequeue(struct topics *t)
{
    pthread_mutex_lock(&t->queue_lock);
    struct fanout *l = t->first;
    if (l != NULL) {
        t->first = l->next;
        t->waiting--;
        t->waiting_bytes -= l->topic_len + l->message_len;
    } else {
        t->running = false;
    }
    if (t->first == NULL)
        t->last = &t->first;
    pthread_mutex_unlock(&t->queue_lock);
    return l;
}

/* The fan-out task. It ends when the queue is empty, and only then may other messages bypass the queue. */
static int topics_run_fanout(mesh_node *node, void *arg)
{
    struct topics *t = arg;
    (void)node;
    for (struct fanout *l; (l = topics_dequeue(t)) != NULL;) {
        const mesh_term message = {l->bytes + l->topic_len, l->message_len, MESH_TERM_SOUND};
        const struct topics_origin *origin = l->origin.access != NULL ? &l->origin : NULL;
        if (topics_send(t, origin, (mesh_bytes){l->bytes, l->topic_len}, message) != MESH_OK)
            discard_message(t->rt, NULL, CLASS_UNLISTED, DISCARD_INFO, DISCARD_LIMIT);
        free(l);
    }
    return MESH_OK;
}

/* Queues a message for the task, and starts the task if necessary. Returns false if the queue is full, or if out of
 * memory. */
static bool topics_enqueue(struct topics *t, struct worker *w, const struct topics_origin *origin, mesh_bytes topic,
                           mesh_term message)
{
    struct fanout *l = malloc(sizeof *l + topic.len + message.len + (origin != NULL ? origin->peer.len : 0));
    if (l == NULL)
        return false;
    *l = (struct fanout){.topic_len = topic.len, .message_len = message.len};
    copy_bytes(l->bytes, topic.data, topic.len);
    memcpy(l->bytes + topic.len, message.data, message.len);
    if (origin != NULL) {
        uint8_t *name = l->bytes + topic.len + message.len;
        memcpy(name, origin->peer.data, origin->peer.len);
        l->origin = (struct topics_origin){origin->access, {name, origin->peer.len}};
    }
    pthread_mutex_lock(&t->queue_lock);
    const bool full = t->waiting == TOPICS_QUEUE_MAX || t->waiting_bytes >= TOPICS_QUEUE_MAX_BYTES;
    const bool begin = !full && !t->running;
    if (!full) {
        *t->last = l;
        t->last = &l->next;
        t->waiting++;
        t->waiting_bytes += topic.len + message.len;
        t->running = true;
    }
    pthread_mutex_unlock(&t->queue_lock);
    if (full)
        free(l);
    if (begin)
        task_start_on(t->rt, w, topics_run_fanout, t);
    return !full;
}

static bool topics_is_fanout_running(struct topics *t)
{
    pthread_mutex_lock(&t->queue_lock);
    const bool running = t->running;
    pthread_mutex_unlock(&t->queue_lock);
    return running;
}

void topics_deliver(struct topics *t, struct worker *w, const struct topics_origin *origin, mesh_bytes topic,
                    mesh_term message)
{
    uint64_t few[TOPICS_STACK_ARRAY_MAX];
    uint32_t copied, count = topics_sample(t, topic, few, TOPICS_STACK_ARRAY_MAX, &copied);
    if (count == 0)
        return;
    if (count <= TOPICS_INLINE_MAX && !topics_is_fanout_running(t)) {
        uint64_t *to = copied == count ? few : topics_copy(t, topic, few, &count);
        if (to != NULL && origin != NULL)
            count = topics_withhold(t, origin, to, count);
        if (to == NULL || fanout_push(t->rt, w, to, count, message) != MESH_OK)
            discard_message(t->rt, NULL, CLASS_UNLISTED, DISCARD_INFO, DISCARD_LIMIT);
        if (to != few)
            free(to);
    } else if (!topics_enqueue(t, w, origin, topic, message)) {
        limit_reached(t->rt->limits, LIMIT_PUBLISH_QUEUE);
        discard_message(t->rt, NULL, CLASS_UNLISTED, DISCARD_INFO, DISCARD_LIMIT);
        log_limited(&t->rt->log, &t->log, clock_now_ns(), MESH_LOG_WARN, "published message dropped: queue is full",
                    log_number("subscribers", count));
    }
}
