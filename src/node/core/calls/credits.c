/* The senders' side of credits: see credits.h. */
#include "node/core/calls/credits.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "node/core/calls/relay.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/rights.h"
#include "node/core/wire/credit_message.h"

/* The credit that one peer has given for one receiver. */
struct credit_account {
    struct hash_node hashed; /* must be the first field */
    struct node_link *link;  /* needs no reference, because credits_end_link ends the account */
    uint32_t count;
    bool is_whole_link;
};

/* Returns the hash of an account. `scope` is the capability for a receiver that is addressed by id, since its casts may
 * go to any node. For other receivers it is the peer's name. The two kinds use different hash keys, so that a peer
 * cannot use its name to stand for a capability to which it has no rights. */
static uint64_t credits_hash(mesh_bytes scope, bool is_capability, uint64_t key)
{
    return siphash13((struct siphash_key){key, is_capability}, scope.data, scope.len);
}

/* Returns the number of the queue (the *line* of offer.h) in which the senders to a receiver wait. The number differs
 * from every peer's slot. */
static uint16_t credits_line_of(uint64_t hash)
{
    return (uint16_t)(CLUSTER_MEMBERS_MAX + hash % (UINT16_MAX - CLUSTER_MEMBERS_MAX));
}

/* ---- Accounts; with the lock ---- */

static struct credit_account *credits_find(struct credits *credits, uint64_t hash, const struct node_link *link)
{
    struct hash_node *n = hash_table_find(&credits->accounts, hash);
    while (n != NULL && ((struct credit_account *)n)->link != link)
        n = hash_table_find_next(n);
    return (struct credit_account *)n;
}

static struct credit_account *credits_open(struct node_link *link, uint64_t hash, bool is_whole_link)
{
    struct membership *m = link->m;
    struct credit_account *account = must_calloc(1, sizeof *account);
    *account = (struct credit_account){.hashed.hash = hash, .link = link, .is_whole_link = is_whole_link};
    hash_table_must_add(&m->credits.accounts, &account->hashed);
    link->accounts++;
    atomic_fetch_add_explicit(&m->credits.whole_links, is_whole_link, memory_order_relaxed);
    atomic_fetch_add_explicit(&m->runtime->routing.accounts, 1, memory_order_relaxed);
    return account;
}

static void credits_close(struct credit_account *account)
{
    struct membership *m = account->link->m;
    assert(account->link->accounts > 0);
    hash_table_remove(&m->credits.accounts, &account->hashed);
    account->link->accounts--;
    atomic_fetch_sub_explicit(&m->credits.whole_links, account->is_whole_link, memory_order_relaxed);
    atomic_fetch_sub_explicit(&m->runtime->routing.accounts, 1, memory_order_relaxed);
    free(account);
}

static int credits_apply(struct node_link *from, uint64_t hash, const struct credit_message *message)
{
    struct credit_account *account = credits_find(&from->m->credits, hash, from);
    if (message->max == 0) {
        if (account != NULL)
            credits_close(account);
        return MESH_OK;
    }
    if (account == NULL && from->accounts > CREDITS_RECEIVERS_MAX)
        return MESH_ETOOBIG;
    if (account == NULL)
        account = credits_open(from, hash, message->capability.len == 0 && message->key == CREDIT_KEY_ALL);
    account->count = (uint32_t)min_u64((uint64_t)account->count + message->more, message->max);
    return MESH_OK;
}

/* ---- Messages from peers ---- */

int credits_receive(struct node_link *from, mesh_bytes bytes)
{
    struct membership *m = from->m;
    const mesh_bytes peer = mesh_str(from->self.node);
    struct credit_message message;
    int rc = credit_message_read(bytes, &message);
    if (rc != MESH_OK)
        return rc;
    const bool is_id = message.capability.len > 0;
    if (is_id && !rights_may_serve(m->node->rights, peer, message.capability))
        return MESH_OK;
    const uint64_t hash = credits_hash(is_id ? message.capability : peer, is_id, message.key);
    spin_lock(&m->credits.lock);
    rc = credits_apply(from, hash, &message);
    spin_unlock(&m->credits.lock);
    if (message.more > 0 || message.max == 0)
        offer_wake(m->runtime, credits_line_of(hash));
    return rc;
}

void credits_end_link(struct node_link *link)
{
    struct credits *credits = &link->m->credits;
    spin_lock(&credits->lock);
    for (struct hash_node *next, *n = hash_table_iterate(&credits->accounts, NULL); link->accounts > 0; n = next) {
        next = hash_table_iterate(&credits->accounts, n);
        if (((struct credit_account *)n)->link == link)
            credits_close((struct credit_account *)n);
    }
    spin_unlock(&credits->lock);
}

static void credits_free(struct hash_node *account)
{
    free(account);
}

void credits_fini(struct credits *credits)
{
    hash_table_fini(&credits->accounts, credits_free);
}

/* ---- Senders ---- */

/* Takes one credit from each account of a receiver. A refusal counts for `limit`, unless the sender waits for room. */
static int credits_spend(struct membership *m, uint64_t hash, enum limit limit, struct route_obstacle *obstacle)
{
    bool has_credit = true;
    spin_lock(&m->credits.lock);
    struct hash_node *first = hash_table_find(&m->credits.accounts, hash);
    for (struct hash_node *n = first; n != NULL; n = hash_table_find_next(n))
        has_credit = has_credit && ((struct credit_account *)n)->count > 0;
    for (struct hash_node *n = first; has_credit && n != NULL; n = hash_table_find_next(n))
        ((struct credit_account *)n)->count--;
    spin_unlock(&m->credits.lock);
    if (has_credit)
        return MESH_OK;
    if (obstacle == NULL || !obstacle->will_wait)
        return limit_refuse(m->runtime->limits, limit, MESH_EBUSY);
    obstacle->line = credits_line_of(hash);
    obstacle->needs_credit = limit == LIMIT_MAILBOX;
    return MESH_EBUSY;
}

/* Takes one credit from the account of a peer's whole link. Call it after charging the receiver's own account, so that
 * the retries for one receiver do not use up the link's credit. */
static int credits_spend_of_link(struct membership *m, mesh_bytes peer, struct route_obstacle *obstacle)
{
    return credits_spend(m, credits_hash(peer, false, CREDIT_KEY_ALL), LIMIT_WAITING_REQUESTS, obstacle);
}

static int credits_spend_of_id(struct membership *m, mesh_bytes capability, mesh_bytes module, mesh_bytes id,
                               struct route_obstacle *obstacle)
{
    return credits_spend(m, credits_hash(capability, true, credit_key_of_id(module, id)), LIMIT_MAILBOX, obstacle);
}

int credits_take_to_forward(struct node_link *to, const struct request *q)
{
    struct route_obstacle obstacle = {.will_wait = true};
    const int rc = credits_spend_of_id(to->m, q->capability, q->module, q->id, &obstacle);
    return rc == MESH_OK ? credits_spend_of_link(to->m, mesh_str(to->self.node), &obstacle) : rc;
}

int credits_take(struct membership *m, const struct route *r)
{
    int rc = credits_spend_of_id(m, r->class->capability_name, r->class->module_name, r->id, r->obstacle);
    if (rc != MESH_OK || atomic_load_explicit(&m->credits.whole_links, memory_order_relaxed) == 0)
        return rc;
    struct node_link *link = relay_find_link(m, r->class, r->id);
    if (link != NULL)
        rc = credits_spend_of_link(m, mesh_str(link->self.node), r->obstacle);
    link_drop(link);
    return rc;
}

int credits_take_for_server(void *context, const struct call_server *to)
{
    const mesh_bytes peer = call_server_node(to);
    const uint64_t key = to->pid != NULL ? credit_key_of_pid(to->pid->number) : credit_key_of_name(to->name);
    const int rc = credits_spend(context, credits_hash(peer, false, key), LIMIT_MAILBOX, NULL);
    return rc == MESH_OK ? credits_spend_of_link(context, peer, NULL) : rc;
}
