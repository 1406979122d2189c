/* The receiver's side of credits: see crowds.h. */
#include "node/core/calls/crowds.h"

#include <stdlib.h>

#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "base/placement/phash2.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "node/core/calls/credits.h"
#include "node/core/calls/relay.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/wire/credit_message.h"

enum {
    CROWD_POLL_MS = 5,
    /* A process counts as stalled after this many polls without progress. Their time is well below
     * DEADLOCK_PROBE_MS. */
    CROWD_STILL_LOOKS = 10,
    /* A process with a long mailbox gives one credit each time it has taken this many messages. The mailbox therefore
     * shrinks even if credit is given three times: for the process's id, its pid and its name. */
    CROWD_SHRINKING_RATIO = 4,
    /* Fewer waiting requests than this do not make a crowd, since several ids share one counter. */
    CROWD_WAITING_MIN = 64,
};

/* A receiver, as its peer addresses it. Without an id and a number, it is the whole link. */
struct crowd_address {
    uint64_t key;                      /* the receiver's key, as in struct credit_message */
    mesh_bytes capability, module, id; /* empty unless the receiver is addressed by id */
    uint64_t number;                   /* the number in the receiver's pid, if it is addressed by pid or by name */
};

struct crowd_load {
    uint64_t number;             /* the number of the receiving process, or 0 if it does not run here */
    uint32_t queued, max_queued; /* the length of its mailbox, and the length at which that is crowded */
    /* The requests that wait for the receiver in the cluster layer, and the number at which they are a crowd. */
    uint32_t waiting, max_waiting;
    uint32_t taken;  /* the number of messages that the receiver has taken; may wrap around */
    bool is_blocked; /* for the whole link: the table of crowds is nearly full */
};

struct crowd {
    struct hash_node hashed; /* must be the first field */
    struct list in;          /* links the crowd into crowds->fresh or crowds->seen */
    struct node_link *link;  /* holds a reference */
    struct crowd_address address;

    /* Only the alarm changes these. */
    bool is_told;       /* the peer knows that it needs credit */
    uint64_t number;    /* the number of the process that the next two fields refer to */
    uint32_t seen;      /* the process's crowd_load.taken at the last poll */
    uint32_t unmatched; /* the messages that the process has taken, and for which no credit was given yet */
    uint32_t still;     /* the number of polls since the receiver's last progress; at most CROWD_STILL_LOOKS + 1 */

    uint8_t bytes[]; /* the address's names and id */
};

/* ---- Loads ---- */

static void crowd_read_mailbox(struct runtime *rt, uint64_t number, struct crowd_load *load)
{
    struct process_info info;
    if (number == 0 || !route_inspect(rt, number, &info, NULL))
        return;
    load->number = number;
    load->queued = info.messages;
    load->max_queued = backlog_crowded_length(rt, info.class);
    load->taken = info.taken;
    if (info.messages >= info.class->max_mailbox)
        route_note_crowd((struct class *)info.class);
}

/* Returns the number of waiting casts at which a receiver is crowded: `max`, or fewer if the node is short of
 * memory. */
static uint32_t crowd_max_waiting(struct runtime *rt, uint32_t max)
{
    return backlog_is_crowded(rt, NULL) ? (uint32_t)min_u64(max, BACKLOG_SHORT) : max;
}

/* Returns the load of a receiver that is addressed by id. If the id has no process here, its casts wait for room to
 * start one, or to be forwarded. The casts that end this wait then count as the receiver's progress. */
static struct crowd_load crowd_load_of_id(struct membership *m, const struct crowd_address *a)
{
    struct runtime *rt = m->runtime;
    const uint32_t hash = phash2_binary(a->id);
    struct crowd_load load = {
        .max_queued = request_places_max(m),
        .waiting = request_count_ahead(m, hash),
        .taken = atomic_load_explicit(&m->requests.delivered_by_hash[hash % REQUEST_CELLS], memory_order_relaxed)};
    struct class *class;
    if (relay_find_class(m, a->module, a->capability, &class) == MESH_OK) {
        load.max_queued = backlog_crowded_length(rt, class);
        crowd_read_mailbox(rt, route_number(rt, class, a->id), &load);
    }
    load.max_waiting = (uint32_t)max_u64(crowd_max_waiting(rt, load.max_queued), CROWD_WAITING_MIN);
    return load;
}

static struct crowd_load crowd_load_of_link(struct membership *m)
{
    const uint32_t max = crowd_max_waiting(m->runtime, 2 * request_places_max(m));
    return (struct crowd_load){.max_queued = max,
                               .waiting = atomic_load_explicit(&m->requests.spread, memory_order_relaxed),
                               .max_waiting = max,
                               .taken = atomic_load_explicit(&m->requests.delivered, memory_order_relaxed)};
}

static struct crowd_load crowd_load_of_process(struct runtime *rt, uint64_t number)
{
    struct crowd_load load = {.max_queued = 1, .max_waiting = 1};
    crowd_read_mailbox(rt, number, &load);
    return load;
}

static bool crowd_is_crowded(const struct crowd_load *load)
{
    return load->is_blocked || load->queued >= load->max_queued || load->waiting >= load->max_waiting;
}

/* Whether the receiver's senders no longer need credit. `progress` is the number of messages that the receiver has
 * taken since the last poll. With a shorter mailbox than that, it would be idle before the next credit is given. */
static bool crowd_is_gone(const struct crowd_load *load, uint32_t progress)
{
    return !load->is_blocked && load->waiting <= load->max_waiting / 2 &&
           load->queued <= max_u64(load->max_queued / 8, progress);
}

/* ---- Recording ---- */

static uint64_t crowd_hash(const struct crowd_address *a)
{
    return a->key + (a->capability.len > 0 ? phash2_binary(a->capability) : 0);
}

/* Whether the link has a crowd with this hash. Requires the lock. */
static bool crowds_contain(struct crowds *crowds, const struct node_link *link, uint64_t hash)
{
    const struct hash_node *n = hash_table_find(&crowds->table, hash);
    while (n != NULL && ((const struct crowd *)n)->link != link)
        n = hash_table_find_next(n);
    return n != NULL;
}

/* Adds a crowd for a link. Returns false if out of memory. Requires the lock. */
static bool crowds_add(struct node_link *link, const struct crowd_address *a, const struct crowd_load *load)
{
    struct crowds *crowds = &link->m->crowds;
    struct crowd *c = malloc(sizeof *c + a->capability.len + a->module.len + a->id.len);
    if (c == NULL)
        return false;
    *c = (struct crowd){.hashed.hash = crowd_hash(a), .address = *a, .number = load->number, .seen = load->taken};
    uint8_t *at = c->bytes;
    c->address.capability = bytes_pack(&at, a->capability);
    c->address.module = bytes_pack(&at, a->module);
    c->address.id = bytes_pack(&at, a->id);
    if (!hash_table_add(&crowds->table, &c->hashed)) {
        free(c);
        return false;
    }
    c->link = link_hold(link);
    list_append(&crowds->fresh, &c->in);
    return true;
}

/* Records a crowd, or the whole link if the table is full. After a lack of memory, the next message tries again. */
static void crowds_record(struct node_link *link, const struct crowd_address *address, const struct crowd_load *load)
{
    static const struct crowd_address whole_link = {.key = CREDIT_KEY_ALL};
    struct membership *m = link->m;
    struct crowds *crowds = &m->crowds;
    spin_lock(&crowds->lock);
    if (crowds->table.count >= CREDITS_RECEIVERS_MAX && !crowds_contain(crowds, link, crowd_hash(address)))
        address = &whole_link;
    const bool is_new = !crowds_contain(crowds, link, crowd_hash(address)) && crowds_add(link, address, load);
    spin_unlock(&crowds->lock);
    if (is_new)
        alarm_set(m->runtime, &crowds->alarm, 0);
}

static void crowds_check_id(struct node_link *from, const struct envelope *cast)
{
    const struct crowd_address id = {credit_key_of_id(cast->module, cast->id), cast->capability, cast->module, cast->id,
                                     0};
    const struct crowd_load load = crowd_load_of_id(from->m, &id);
    if (crowd_is_crowded(&load))
        crowds_record(from, &id, &load);
}

/* The process is looked up only if it may be crowded: a mailbox has become crowded since the link's previous cast, or
 * many requests wait for the id. */
OFF_PATH void crowds_check_cast(struct node_link *from, const struct envelope *cast)
{
    struct membership *m = from->m;
    struct runtime *rt = m->runtime;
    const uint32_t crowdings = backlog_count_crowdings(&rt->backlog);
    if (crowdings != from->crowdings ||
        (routing_has_waiting(&rt->routing) && request_count_ahead(m, phash2_binary(cast->id)) >= CROWD_WAITING_MIN))
        crowds_check_id(from, cast);
    from->crowdings = crowdings;
    const struct crowd_load load = crowd_load_of_link(m);
    if (crowd_is_crowded(&load))
        crowds_record(from, &(struct crowd_address){.key = CREDIT_KEY_ALL}, &load);
}

void crowds_check_process(void *context, mesh_bytes peer, uint64_t number, mesh_bytes name)
{
    struct membership *m = context;
    const struct crowd_load load = crowd_load_of_process(m->runtime, number);
    struct node_link *from = crowd_is_crowded(&load) ? relay_find_node(m, peer) : NULL;
    if (from == NULL)
        return;
    const uint64_t key = name.data != NULL ? credit_key_of_name(name) : credit_key_of_pid(number);
    crowds_record(from, &(struct crowd_address){.key = key, .number = number}, &load);
    link_drop(from);
}

/* ---- The alarm ---- */

static struct crowd_load crowd_read_load(const struct crowd *c)
{
    struct membership *m = c->link->m;
    if (c->address.id.len > 0)
        return crowd_load_of_id(m, &c->address);
    if (c->address.number != 0)
        return crowd_load_of_process(m->runtime, c->address.number);
    struct crowd_load load = crowd_load_of_link(m);
    spin_lock(&m->crowds.lock);
    load.is_blocked = m->crowds.table.count > CREDITS_RECEIVERS_MAX / 4 * 3;
    spin_unlock(&m->crowds.lock);
    return load;
}

/* Returns how many messages the receiver has taken since the last poll. `taken` may fall, because a process can put a
 * message back; the result is then 0. */
static uint32_t crowd_take_progress(struct crowd *c, const struct crowd_load *load)
{
    const int32_t progress = load->number == c->number ? (int32_t)(load->taken - c->seen) : 0;
    c->number = load->number;
    c->seen = load->taken;
    return progress > 0 ? (uint32_t)progress : 0;
}

/* Returns how many messages the receiver must take for one credit. The links that send to it get equal shares. */
static uint32_t crowd_price(const struct crowd *c, const struct crowd_load *load)
{
    struct crowds *crowds = &c->link->m->crowds;
    uint32_t links = 0;
    spin_lock(&crowds->lock);
    for (struct hash_node *n = hash_table_find(&crowds->table, c->hashed.hash); n != NULL; n = hash_table_find_next(n))
        links++;
    spin_unlock(&crowds->lock);
    const bool is_long = (uint64_t)load->queued + load->waiting > load->max_queued - load->max_queued / 4;
    return (uint32_t)max_u64(links, 1) * (is_long ? CROWD_SHRINKING_RATIO : 1);
}

/* Returns the free room in the mailbox of a process that has just stalled, and otherwise 0. Such a process may be
 * waiting for the very sender that waits for credit. The room is given as credit only once, because the peer keeps
 * credit that it does not use. */
static uint32_t crowd_idle_room(const struct crowd *c, const struct crowd_load *load)
{
    const uint64_t used = (uint64_t)load->queued + load->waiting;
    const bool is_due = c->still == CROWD_STILL_LOOKS && load->number != 0;
    return is_due && used < load->max_queued ? (uint32_t)(load->max_queued - used) : 0;
}

/* Sends the peer a `credit` message. It is urgent, so that it does not wait behind a flood in the other direction. */
static bool crowd_send(const struct crowd *c, uint32_t more, uint32_t max)
{
    const struct credit_message message = {c->address.capability, c->address.key, more, max};
    const struct send_options opts = {.rank = SEND_FORCED, .urgent = true};
    LOCAL_BUF(out);
    return credit_message_write(&message, &out) == MESH_OK &&
           c->link->m->transport.ops->send(c->link->peer, mesh_buf_bytes(&out), NULL, opts) == MESH_OK;
}

/* Polls a crowd, sends its peer any credit that is due, and returns whether the crowd remains. A failed send is
 * repeated at the next poll. */
static bool crowd_look(struct crowd *c)
{
    if (atomic_load_explicit(&c->link->is_down, memory_order_relaxed))
        return false;
    const struct crowd_load load = crowd_read_load(c);
    const uint32_t progress = crowd_take_progress(c, &load);
    if (crowd_is_gone(&load, progress))
        return c->is_told && !crowd_send(c, 0, 0);
    c->unmatched += progress;
    c->still = progress > 0 ? 0 : c->still;
    const uint32_t price = crowd_price(c, &load), more = c->unmatched / price + crowd_idle_room(c, &load);
    if ((more > 0 || !c->is_told) && !crowd_send(c, more, load.max_queued))
        return true;
    c->is_told = true;
    c->unmatched %= price;
    c->still += c->still <= CROWD_STILL_LOOKS;
    return true;
}

static void crowd_free(struct hash_node *hashed)
{
    link_drop(((struct crowd *)hashed)->link);
    free(hashed);
}

static void crowds_look_at(struct crowds *crowds, struct list *list)
{
    LIST_FOR_EACH_SAFE (struct crowd, c, list, in) {
        if (crowd_look(c))
            continue;
        list_remove(&c->in);
        spin_lock(&crowds->lock);
        hash_table_remove(&crowds->table, &c->hashed);
        spin_unlock(&crowds->lock);
        crowd_free(&c->hashed);
    }
}

static void crowds_on_alarm(struct worker *w, struct alarm *alarm)
{
    struct membership *m = container_of(alarm, struct membership, crowds.alarm);
    struct crowds *crowds = &m->crowds;
    const uint64_t now_ns = clock_now_ns();
    struct list fresh;
    (void)w;
    list_init(&fresh);
    pthread_mutex_lock(&crowds->alarm_lock);
    spin_lock(&crowds->lock);
    list_prepend_all(&fresh, &crowds->fresh);
    spin_unlock(&crowds->lock);
    if (now_ns >= crowds->due_ns) {
        crowds->due_ns = now_ns + CROWD_POLL_MS * NS_PER_MS;
        crowds_look_at(crowds, &crowds->seen);
    }
    crowds_look_at(crowds, &fresh);
    list_prepend_all(&crowds->seen, &fresh);
    if (!list_is_empty(&crowds->seen))
        alarm_set(m->runtime, alarm, crowds->due_ns);
    pthread_mutex_unlock(&crowds->alarm_lock);
}

void crowds_init(struct crowds *crowds)
{
    list_init(&crowds->fresh);
    list_init(&crowds->seen);
    pthread_mutex_init(&crowds->alarm_lock, NULL);
    alarm_init(&crowds->alarm, crowds_on_alarm);
    crowds->alarm.is_prompt = true;
}

void crowds_close(struct crowds *crowds)
{
    pthread_mutex_lock(&crowds->alarm_lock);
    hash_table_fini(&crowds->table, crowd_free);
    list_init(&crowds->fresh);
    list_init(&crowds->seen);
    pthread_mutex_unlock(&crowds->alarm_lock);
}

void crowds_fini(struct crowds *crowds)
{
    pthread_mutex_destroy(&crowds->alarm_lock);
}
