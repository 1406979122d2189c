/* The table of waiters, and their wake-ups: see waiters.h. The alarm rings on worker 0. */
#include "actor/fetch/waiters.h"

#include <stdlib.h>

#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/durable/rows.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/state/state.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

enum { WAITERS_BATCH = 64 }; /* the most wake-ups each time the alarm rings */
enum { WAITERS_ROUND_MS = 5 * 60 * 1000 };

struct waiters_entry {
    struct hash_node hashed; /* the node in fetches->waiters, hashed by the process's id */
    /* Waits in a queue of its lane. Once it has a place, it is in fetches->offers, and then in fetches->woken. */
    struct lanes_ticket ticket;
    struct class *class;
    struct transfer *orphan; /* the orphaned transfer, or NULL; the ticket of an orphan's waiter takes no place */
    uint64_t woken_ns;
    uint64_t next_ms; /* the Unix time of the process's next other work; 0 if unknown */
    uint32_t round;   /* next_ms is valid only while waiters_round returns this number */
    uint16_t rows;    /* the number of rows that wait for this lane; an upper bound while the process is loaded */
    uint16_t shard, id_len;
    bool is_noticed; /* the process knows of the offer */
    char id[];
};

/* ---- The table of waiters. These functions need fetches->lock ---- */

static mesh_bytes waiters_id_of(struct actor *a)
{
    return (mesh_bytes){actor_id(a), a->id_len};
}

/* Returns the next waiter of a process. `after` is NULL at the beginning, and so is the result at the end. */
static struct waiters_entry *waiters_find(const struct fetches *f, const struct class *class, mesh_bytes id,
                                          const struct waiters_entry *after)
{
    struct hash_node *n = after != NULL ? hash_table_find_next(&after->hashed)
                                        : hash_table_find(&f->waiters, siphash13(f->runtime->key, id.data, id.len));
    for (; n != NULL; n = hash_table_find_next(n)) {
        struct waiters_entry *each = container_of(n, struct waiters_entry, hashed);
        if (each->class == class && bytes_equal((mesh_bytes){each->id, each->id_len}, id))
            return each;
    }
    return NULL;
}

static struct waiters_entry *waiters_find_in_lane(const struct fetches *f, struct actor *a,
                                                  const struct transfer_lane *lane)
{
    struct waiters_entry *each = NULL;
    while ((each = waiters_find(f, a->class, waiters_id_of(a), each)) != NULL && each->ticket.lane != lane)
        ;
    return each;
}

static struct waiters_entry *waiters_add(struct fetches *f, struct actor *a, struct transfer_lane *lane)
{
    struct waiters_entry *added = must_calloc(1, sizeof *added + a->id_len);
    *added = (struct waiters_entry){.hashed.hash = siphash13(f->runtime->key, actor_id(a), a->id_len),
                                    .ticket = {.lane = lane, .pool = LANES_CLAIMS},
                                    .class = a->class,
                                    .shard = a->shard,
                                    .id_len = a->id_len};
    memcpy(added->id, actor_id(a), a->id_len);
    lanes_hold(lane);
    hash_table_must_add(&f->waiters, &added->hashed);
    atomic_store_explicit(&f->runtime->fetches.has_waiters, true, memory_order_relaxed);
    return added;
}

static void waiters_set_rows(struct fetches *f, struct waiters_entry *waiter, uint64_t rows)
{
    f->waiting -= waiter->rows;
    waiter->rows = (uint16_t)min_u64(rows, UINT16_MAX);
    f->waiting += waiter->rows;
}

static void waiters_announce(struct fetches *f)
{
    if (!list_is_empty(&f->offers))
        alarm_set(f->runtime, &f->alarm, 0);
}

void waiters_pass_on(struct fetches *f, struct lanes_ticket *claim)
{
    lanes_leave(f, claim, &f->offers);
    waiters_announce(f);
}

/* Removes and frees a waiter. Returns its orphaned transfer, or NULL. */
static struct transfer *waiters_remove(struct fetches *f, struct waiters_entry *waiter)
{
    struct transfer *orphan = waiter->orphan;
    waiters_pass_on(f, &waiter->ticket);
    waiters_set_rows(f, waiter, 0);
    lanes_release(f, waiter->ticket.lane);
    hash_table_remove(&f->waiters, &waiter->hashed);
    atomic_store_explicit(&f->runtime->fetches.has_waiters, f->waiters.count > 0, memory_order_relaxed);
    free(waiter);
    return orphan;
}

/* Ends an offer. The waiter queues again if it has more rows. */
static void waiters_end_offer(struct fetches *f, struct waiters_entry *waiter)
{
    if (waiter->rows == 0 && waiter->orphan == NULL) {
        (void)waiters_remove(f, waiter);
        return;
    }
    waiter->is_noticed = false;
    lanes_leave(f, &waiter->ticket, &f->offers);
    if (waiter->orphan != NULL)
        list_append(&f->offers, &waiter->ticket.link);
    else
        lanes_advance(f, &waiter->ticket, &f->offers);
    waiters_announce(f);
}

/* Starts the timeout of an offer that the process is about to see. */
static void waiters_note_woken(struct fetches *f, struct waiters_entry *waiter)
{
    waiter->woken_ns = clock_now_ns();
    list_unlink(&waiter->ticket.link);
    list_append(&f->woken, &waiter->ticket.link);
    alarm_set(f->runtime, &f->alarm, waiter->woken_ns + WAITERS_OFFER_MS * NS_PER_MS);
}

/* ---- For the process ---- */

enum waiters_answer waiters_ask(struct fetches *f, struct actor *a, const struct services_lane *wanted, size_t bytes,
                                bool is_due_work)
{
    pthread_mutex_lock(&f->lock);
    struct transfer_lane *lane = lanes_find(f, wanted);
    struct waiters_entry *waiter = waiters_find_in_lane(f, a, lane);
    const bool is_new = waiter == NULL;
    if (is_new) {
        waiter = waiters_add(f, a, lane);
        waiter->ticket.is_due_work = is_due_work;
        lanes_resize(&waiter->ticket, bytes);
        lanes_advance(f, &waiter->ticket, &f->offers);
    }
    enum waiters_answer answer = waiter->ticket.is_queued ? WAITERS_QUEUED : WAITERS_OFFERED;
    if (answer == WAITERS_OFFERED) {
        waiter->is_noticed = true;
        waiters_note_woken(f, waiter);
    } else if (is_new && f->waiters.count > f->waiters_max) {
        answer = WAITERS_FULL;
        limit_reached(f->runtime->limits, LIMIT_FETCH_WAITERS);
        (void)waiters_remove(f, waiter);
    } else {
        waiters_set_rows(f, waiter, waiter->rows + 1U);
    }
    lanes_release(f, lane);
    pthread_mutex_unlock(&f->lock);
    return answer;
}

void waiters_use_offer(struct actor *a, struct transfer *t)
{
    struct fetches *f = t->fetches;
    pthread_mutex_lock(&f->lock);
    struct waiters_entry *waiter = waiters_find_in_lane(f, a, t->claim.lane);
    if (waiter != NULL && !waiter->ticket.is_queued) {
        lanes_resize(&waiter->ticket, t->bytes);
        t->claim.bytes = waiter->ticket.bytes;
        t->claim.places = waiter->ticket.places;
        waiter->ticket.places = 0;
        waiters_end_offer(f, waiter);
    }
    pthread_mutex_unlock(&f->lock);
}

bool waiters_next_offer(struct fetches *f, struct actor *a, char lane[SERVICES_LANE_SIZE])
{
    struct waiters_entry *waiter = NULL;
    pthread_mutex_lock(&f->lock);
    while ((waiter = waiters_find(f, a->class, waiters_id_of(a), waiter)) != NULL &&
           (waiter->ticket.is_queued || waiter->is_noticed))
        ;
    if (waiter != NULL) {
        waiter->is_noticed = true;
        waiters_note_woken(f, waiter);
        waiters_set_rows(f, waiter, waiter->rows - (waiter->rows > 0 ? 1U : 0U));
        bytes_to_text(lane, mesh_str(lanes_name(waiter->ticket.lane)));
    }
    pthread_mutex_unlock(&f->lock);
    return waiter != NULL;
}

void waiters_add_orphan(struct actor *a, struct transfer *t, bool is_delayed)
{
    pthread_mutex_lock(&t->fetches->lock);
    struct waiters_entry *waiter = waiters_add(t->fetches, a, t->claim.lane);
    waiter->orphan = t;
    waiters_end_offer(t->fetches, waiter);
    if (is_delayed)
        waiters_note_woken(t->fetches, waiter);
    pthread_mutex_unlock(&t->fetches->lock);
}

struct transfer *waiters_take_orphan(struct fetches *f, struct actor *a)
{
    struct waiters_entry *waiter = NULL;
    pthread_mutex_lock(&f->lock);
    while ((waiter = waiters_find(f, a->class, waiters_id_of(a), waiter)) != NULL && waiter->orphan == NULL)
        ;
    struct transfer *orphan = waiter != NULL ? waiters_remove(f, waiter) : NULL;
    pthread_mutex_unlock(&f->lock);
    return orphan;
}

bool waiters_has(struct fetches *f, struct actor *a)
{
    pthread_mutex_lock(&f->lock);
    const bool has = waiters_find(f, a->class, waiters_id_of(a), NULL) != NULL;
    pthread_mutex_unlock(&f->lock);
    return has;
}

/* Returns the number of the current *round*, which changes whenever another node may have changed the process's rows. A
 * lost peer may do that at any time, so rounds then also end periodically, at a different moment for each id. */
static uint32_t waiters_round(struct runtime *rt, const struct waiters_entry *waiter)
{
    const bool has_lost_peer = quarantine_since_unclean_ms(rt) != UINT64_MAX && store_is_shared(rt->durable->store);
    const uint64_t shifted_ms = clock_now_ms() + waiter->hashed.hash % WAITERS_ROUND_MS;
    return due_round(rt) + (has_lost_peer ? (uint32_t)(1 + shifted_ms / WAITERS_ROUND_MS) : 0);
}

void waiters_on_agenda(struct gate *g, uint64_t next_ms, bool is_idle)
{
    struct fetches *f = g->runtime->fetches.context;
    const mesh_bytes id = gate_id(g).id;
    const uint32_t rows = g->rows != NULL ? g->rows->waiting : 0; /* g->rows is NULL after a failed load */
    pthread_mutex_lock(&f->lock);
    for (struct waiters_entry *waiter, *next = waiters_find(f, g->class, id, NULL); (waiter = next) != NULL;) {
        next = waiters_find(f, g->class, id, waiter);
        waiter->next_ms = rows > 0 ? next_ms : 0;
        waiter->round = waiters_round(g->runtime, waiter);
        waiters_set_rows(f, waiter, min_u64(waiter->rows, rows));
        if (is_idle && waiter->is_noticed)
            waiters_end_offer(f, waiter);
    }
    pthread_mutex_unlock(&f->lock);
}

uint64_t waiters_next_ms(struct runtime *rt, const struct class *class, mesh_bytes id)
{
    struct fetches *f = rt->fetches.context;
    pthread_mutex_lock(&f->lock);
    const struct waiters_entry *waiter = waiters_find(f, class, id, NULL);
    const uint64_t next_ms = waiter != NULL && waiter->round == waiters_round(rt, waiter) ? waiter->next_ms : 0;
    pthread_mutex_unlock(&f->lock);
    return next_ms;
}

/* ---- Wake-ups ---- */

static struct waiters_entry *waiters_first(const struct list *list)
{
    return list_is_empty(list) ? NULL : container_of(list->next, struct waiters_entry, ticket.link);
}

/* Whether the process has left the node, or will not be woken before the node stops. A poll finds it again. */
static bool waiters_is_obsolete(struct runtime *rt, const struct waiters_entry *waiter)
{
    const mesh_bytes id = {waiter->id, waiter->id_len};
    return (!shard_is_held(waiter->class->capability, waiter->shard) && route_number(rt, waiter->class, id) == 0) ||
           (state_stop_began_ns(rt) != 0 && closing_delays_wakeup(rt, waiter->class, id));
}

/* Ends one offer that has lapsed, or wakes one process for a new offer. Returns false if there was nothing to do. */
static bool waiters_serve_one(struct fetches *f)
{
    char space[MESH_ID_MAX];
    struct class *class = NULL;
    struct transfer *dropped = NULL;
    mesh_bytes id = {0};
    pthread_mutex_lock(&f->lock);
    struct waiters_entry *oldest = waiters_first(&f->woken), *offered = waiters_first(&f->offers);
    const uint64_t lapse_ns = oldest != NULL ? oldest->woken_ns + WAITERS_OFFER_MS * NS_PER_MS : UINT64_MAX;
    const bool has_lapsed = oldest != NULL && lapse_ns <= clock_now_ns();
    if (has_lapsed) {
        waiters_end_offer(f, oldest);
    } else if (offered != NULL && waiters_is_obsolete(f->runtime, offered)) {
        dropped = waiters_remove(f, offered);
    } else if (offered != NULL) {
        waiters_note_woken(f, offered);
        class = offered->class;
        id = (mesh_bytes){memcpy(space, offered->id, offered->id_len), offered->id_len};
    } else {
        hash_table_shrink(&f->waiters);
        alarm_set(f->runtime, &f->alarm, lapse_ns);
    }
    pthread_mutex_unlock(&f->lock);
    if (class != NULL)
        due_wake(f->runtime, class, id);
    transfer_abandon(dropped);
    return has_lapsed || offered != NULL;
}

static void waiters_on_alarm(struct worker *w, struct alarm *alarm)
{
    struct fetches *f = container_of(alarm, struct fetches, alarm);
    (void)w;
    for (int i = 0; i < WAITERS_BATCH; i++)
        if (!waiters_serve_one(f))
            return;
    alarm_set(f->runtime, alarm, 0);
}

void waiters_init(struct fetches *f)
{
    f->waiters_max = WAITERS_MAX;
    list_init(&f->offers);
    list_init(&f->woken);
    alarm_init(&f->alarm, waiters_on_alarm);
    f->alarm.is_prompt = true;
}

void waiters_fini(struct fetches *f)
{
    atomic_store(&f->alarm.at_ns, 0); /* marks the alarm as due, so that nothing sets it on a worker that is gone */
    for (struct hash_node *n, *next = hash_table_iterate(&f->waiters, NULL); (n = next) != NULL;) {
        struct waiters_entry *waiter = container_of(n, struct waiters_entry, hashed);
        next = hash_table_iterate(&f->waiters, n);
        transfer_abandon(waiters_remove(f, waiter));
    }
    hash_table_fini(&f->waiters, NULL);
}
