/* The senders that wait for room in a mailbox: see lobby.h. */
#include "actor/runtime/call/lobby.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/container_of.h"
#include "base/util/minmax.h"

enum {
    LOBBY_TAKES_EACH = 2,   /* a process takes at most this many messages for each offer that it admits */
    LOBBY_RECENT_TICKS = 8, /* about a second */
};

struct lobby {
    struct lobby *next; /* the next lobby of the same stripe */
    const struct actor *actor;
    struct list places;
    uint32_t paid; /* the value of actor->taken up to which the due offers have been admitted (LOBBY_TAKES_EACH) */
};

static uint32_t lobby_max_mailbox(const struct actor *a)
{
    return atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed);
}

/* Returns a quarter of the mailbox, rounded up. The process takes at most that many messages between two admissions. So
 * its offers exceed max_mailbox by at most half of it, and leave the rest to other messages. */
static uint32_t lobby_quarter(uint32_t max)
{
    return max / 4 + (max % 4 != 0);
}

/* ---- The lists; under the stripe lock ---- */

/* Returns the link that points to a's lobby, or else the NULL at the end of its stripe's list. */
static struct lobby **lobby_link_of(struct runtime *rt, const struct actor *a)
{
    struct lobby **at = &rt->lobbies[route_stripe_of(rt, a) - rt->table.stripes];
    while (*at != NULL && (*at)->actor != a)
        at = &(*at)->next;
    return at;
}

static void lobby_free_if_empty(struct lobby **at)
{
    struct lobby *lobby = *at;
    if (!list_is_empty(&lobby->places))
        return;
    *at = lobby->next;
    free(lobby);
}

/* Takes a place out of its lobby, and returns the reference to its offer. */
static struct message *lobby_vacate(struct lobby_place *place)
{
    list_remove(&place->link);
    place->lobby = NULL;
    return place->offer;
}

/* Closes an offer's ticket. Returns false if its sender has stopped waiting for it. */
static bool lobby_claim(struct message *offer)
{
    bool deferred;
    return ticket_close(offer, ticket_value(offer), &deferred);
}

/* Appends a claimed offer, with its outcome, to a list for lobby_answer. Returns the new end of the list. */
static struct message **lobby_add_answer(struct message **end, struct message *offer, int error)
{
    offer->error = (int16_t)error;
    offer->list_next = NULL;
    *end = offer;
    return &offer->list_next;
}

void lobby_answer(struct runtime *rt, struct worker *w, struct message *offers)
{
    for (struct message *offer; (offer = offers) != NULL;) {
        offers = offer->list_next;
        ticket_refuse(rt, w, offer, offer->error);
        message_unref(rt, w, offer);
    }
}

/* ---- Senders ---- */

/* A sender is in no lobby while it refills the mailbox, so the extra room for other messages must remain after its wait
 * has ended. An actor has no space for that expiry time, so it is kept in the class. */
void lobby_announce(struct actor *a)
{
    const uint32_t until = tick_now() + LOBBY_RECENT_TICKS;
    actor_set_fact(a, ACTOR_HAS_OFFERS, true);
    if (atomic_load_explicit(&a->class->paced_until_tick, memory_order_relaxed) != until)
        atomic_store_explicit(&a->class->paced_until_tick, until, memory_order_relaxed);
}

OFF_PATH bool lobby_leaves_room(const struct actor *a, uint32_t queued)
{
    const uint32_t max = lobby_max_mailbox(a);
    if (queued >= max + max_u64(lobby_quarter(max), LOBBY_TAKES_EACH))
        return false;
    return actor_has_fact(a, ACTOR_HAS_OFFERS) ||
           tick_now() < atomic_load_explicit(&a->class->paced_until_tick, memory_order_relaxed);
}

/* Checks whether an offer may enter the lobby, under the stripe lock. It may not if the owner has cleared
 * ACTOR_HAS_OFFERS after finding no lobby, because the owner would not look again. */
static int lobby_check_offer(struct runtime *rt, struct actor *a, struct message *offer)
{
    const uint32_t queued = actor_queued(a);
    if (queued < lobby_max_mailbox(a) || !actor_has_fact(a, ACTOR_HAS_OFFERS) || actor_has_flag(a, ACTOR_CLOSED))
        return MESH_ENOPROCESS;
    if (offer->chain_count > 0 && route_is_cycle(rt, a, offer))
        return MESH_ECYCLE;
    return queued < BACKLOG_SHORT ? MESH_OK : backlog_admit(rt, a, offer);
}

/* Appends a place to the process's lobby, which it creates if necessary. Under the stripe lock. */
static int lobby_add_place(struct runtime *rt, struct actor *a, struct lobby_place *place)
{
    struct lobby **at = lobby_link_of(rt, a);
    if (*at == NULL) {
        if ((*at = malloc(sizeof **at)) == NULL)
            return MESH_ENOMEM;
        **at = (struct lobby){.actor = a, .paid = atomic_load_explicit(&a->taken, memory_order_relaxed)};
        list_init(&(*at)->places);
    }
    list_append(&(*at)->places, &place->link);
    place->lobby = *at;
    return MESH_OK;
}

int lobby_enter(struct runtime *rt, struct worker *w, uint64_t number, struct lobby_place *place, struct message *offer)
{
    struct id_table_stripe *stripe;
    struct actor *a = route_lock_slot(rt, (uint32_t)number, &stripe);
    if (a == NULL)
        return MESH_ENOPROCESS;
    offer->class_index = class_index_of(a->class);
    int rc = actor_number(a) == number ? lobby_check_offer(rt, a, offer) : MESH_ENOPROCESS;
    if (rc == MESH_OK) {
        assert(place->lobby == NULL || place->lobby->actor == a);
        if (place->lobby != NULL)
            message_unref(rt, w, place->offer);
        else
            rc = lobby_add_place(rt, a, place);
    }
    if (rc == MESH_OK) {
        place->stripe = stripe;
        place->offer = offer;
    }
    id_table_unlock(stripe);
    return rc;
}

void lobby_leave(struct runtime *rt, struct lobby_place *place)
{
    struct id_table_stripe *stripe = place->stripe;
    if (stripe == NULL)
        return;
    struct worker *w = worker_enter();
    id_table_lock(stripe);
    if (place->lobby != NULL) {
        struct lobby **at = lobby_link_of(rt, place->lobby->actor);
        message_unref(rt, NULL, lobby_vacate(place));
        lobby_free_if_empty(at);
    }
    id_table_unlock(stripe);
    worker_leave(w);
    place->stripe = NULL;
}

/* ---- Admitting and dismissing ---- */

/* Pushes the cast of a claimed offer, under the stripe lock. Sets *queue if the caller must enqueue the actor. */
static int lobby_push_cast(struct worker *w, struct actor *a, struct message *offer, bool *queue)
{
    struct message *cast = message_get(&w->runtime->messages, worker_messages(w));
    if (cast == NULL)
        return MESH_ENOMEM;
    cast->kind = MESSAGE_CAST;
    cast->class_index = offer->class_index;
    cast->ref = offer->ref;
    cast->traced = offer->traced;
    cast->trace = offer->trace;
    cast->traced_ns = offer->traced_ns;
    cast->init_arg = offer->init_arg;
    cast->charged_bytes = offer->charged_bytes;
    if (offer->body.block != NULL)
        cast->body = offer->body;
    else /* the body is short, so copying it cannot fail */
        (void)payload_set(&cast->body, cast->inline_body, payload_value(&offer->body));
    offer->body = offer->init_arg = (struct payload){0};
    offer->charged_bytes = 0;
    backlog_count(w->runtime, a->class, cast);
    *queue |= pack_push(w, a, cast);
    return MESH_OK;
}

/* Pushes the casts that are due, under the stripe lock, and returns the offers to answer. It skips a sender that is
 * between two offers, and will itself look for room. */
static struct message *lobby_admit_locked(struct worker *w, struct actor *a, struct lobby *lobby, bool *queue)
{
    const uint32_t taken = atomic_load_explicit(&a->taken, memory_order_relaxed);
    struct message *offers = NULL, **end = &offers;
    LIST_FOR_EACH_SAFE (struct lobby_place, place, &lobby->places, link) {
        const bool is_owed = (int32_t)(taken - lobby->paid) >= LOBBY_TAKES_EACH;
        if (!is_owed && actor_queued(a) >= lobby_max_mailbox(a))
            return offers;
        if (!lobby_claim(place->offer))
            continue;
        struct message *offer = lobby_vacate(place);
        end = lobby_add_answer(end, offer, lobby_push_cast(w, a, offer, queue));
        lobby->paid = is_owed ? lobby->paid + LOBBY_TAKES_EACH : taken;
    }
    lobby->paid = taken;
    return offers;
}

OFF_PATH struct message *lobby_empty(struct runtime *rt, struct worker *w, struct actor *a)
{
    struct lobby **at = lobby_link_of(rt, a);
    struct message *offers = NULL, **end = &offers;
    actor_set_fact(a, ACTOR_HAS_OFFERS, false);
    if (*at == NULL)
        return NULL;
    LIST_FOR_EACH_SAFE (struct lobby_place, place, &(*at)->places, link) {
        struct message *offer = lobby_vacate(place);
        if (lobby_claim(offer))
            end = lobby_add_answer(end, offer, MESH_ENOPROCESS);
        else
            message_unref(rt, w, offer);
    }
    lobby_free_if_empty(at);
    return offers;
}

OFF_PATH void lobby_dismiss(struct runtime *rt, struct worker *w, struct actor *a)
{
    struct id_table_stripe *stripe = route_stripe_of(rt, a);
    id_table_lock(stripe);
    struct message *offers = lobby_empty(rt, w, a);
    id_table_unlock(stripe);
    lobby_answer(rt, w, offers);
}

/* Whether a cast must be routed again, because a move or a stop may refuse it or send it elsewhere. */
static bool lobby_must_reroute(struct runtime *rt, const struct actor *a)
{
    return actor_has_flag(a, ACTOR_CLOSED | ACTOR_PAUSED | ACTOR_SUPERSEDED) ||
           (runtime_is_leaving(rt) && capability_is_closing(a->class->capability));
}

/* Admits offers to whichever process is in this slot of the pid table. */
static void lobby_admit(struct worker *w, uint32_t slot)
{
    struct runtime *rt = w->runtime;
    struct id_table_stripe *stripe;
    struct actor *a = route_lock_slot(rt, slot, &stripe);
    if (a == NULL)
        return;
    struct lobby **at = lobby_link_of(rt, a);
    bool queue = false;
    struct message *offers;
    if (*at == NULL || lobby_must_reroute(rt, a)) {
        offers = lobby_empty(rt, w, a);
    } else {
        offers = lobby_admit_locked(w, a, *at, &queue);
        actor_set_fact(a, ACTOR_HAS_OFFERS, !list_is_empty(&(*at)->places));
        lobby_free_if_empty(at);
    }
    id_table_unlock(stripe);
    if (queue)
        worker_queue(rt, w, (struct work){.actor = a});
    lobby_answer(rt, w, offers);
}

static void lobby_on_callback(struct worker *w, struct deferred *p)
{
    struct lobby_callback *callback = (struct lobby_callback *)p;
    callback->is_queued = false;
    lobby_admit(w, callback->slot);
}

/* A deferred callback runs when the process suspends or its turn ends, and also if its handler overruns. */
OFF_PATH void lobby_note_room(struct worker *w, struct actor *a)
{
    struct lobby_callback *callback = &w->admission;
    const uint32_t max = lobby_max_mailbox(a), quarter = lobby_quarter(max);
    const bool is_due =
        actor_queued(a) <= max - quarter || atomic_load_explicit(&a->taken, memory_order_relaxed) % quarter == 0;
    if (is_due || (callback->is_queued && callback->slot != a->slot)) {
        lobby_admit(w, a->slot);
    } else if (!callback->is_queued) {
        *callback = (struct lobby_callback){.item.deliver = lobby_on_callback, .slot = a->slot, .is_queued = true};
        worker_defer(w, &callback->item);
    }
}

struct message *lobby_find(struct runtime *rt, struct actor *a, bool (*matches)(struct message *m, const void *key),
                           const void *key)
{
    struct id_table_stripe *stripe = route_stripe_of(rt, a);
    struct message *found = NULL;
    id_table_lock(stripe);
    const struct lobby *lobby = *lobby_link_of(rt, a);
    if (lobby != NULL)
        LIST_FOR_EACH (const struct lobby_place, place, &lobby->places, link)
            if (found == NULL && matches(place->offer, key))
                found = place->offer;
    if (found != NULL) /* relaxed, because the lobby's reference keeps the offer alive meanwhile */
        atomic_fetch_add_explicit(&found->refs, 1, memory_order_relaxed);
    id_table_unlock(stripe);
    return found;
}
