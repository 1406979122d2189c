/* The admission of public requests: see quota.h. */
#include "gateway/http/quota.h"

#include <assert.h>

enum { QUOTA_WHOLE = 2 /* the halves of a whole request */, QUOTA_MANY = 8 * QUOTA_WHOLE };

void quota_init(struct quota *q, size_t requests, size_t reserve, size_t body_bytes)
{
    q->requests = (struct shares){.capacity = QUOTA_WHOLE * requests, .reserve = QUOTA_WHOLE * reserve};
    q->bodies = (struct shares){.capacity = body_bytes, .reserve = body_bytes};
    pthread_mutex_init(&q->lock, NULL);
}

void quota_fini(struct quota *q)
{
    assert(q->requests.total == 0 && q->bodies.total == 0);
    pthread_mutex_destroy(&q->lock);
}

bool quota_enter(struct quota *q, struct quota_ticket *ticket, mesh_bytes tenant)
{
    pthread_mutex_lock(&q->lock);
    assert(ticket->halves == 0);
    struct share *share = ticket->request = shares_take(&q->requests, tenant, QUOTA_WHOLE);
    ticket->halves = share != NULL ? QUOTA_WHOLE : 0;
    pthread_mutex_unlock(&q->lock);
    return share != NULL;
}

bool quota_add_body(struct quota *q, struct quota_ticket *ticket, mesh_bytes tenant, size_t bytes)
{
    pthread_mutex_lock(&q->lock);
    struct share *share = shares_take(&q->bodies, tenant, bytes);
    if (share != NULL) {
        ticket->body = share;
        ticket->body_bytes += bytes;
    }
    pthread_mutex_unlock(&q->lock);
    return share != NULL;
}

bool quota_halve(struct quota *q, struct quota_ticket *ticket)
{
    pthread_mutex_lock(&q->lock);
    if (ticket->halves == QUOTA_WHOLE) {
        shares_release(&q->requests, ticket->request, 1);
        ticket->halves = 1;
    }
    const bool has_many = ticket->halves > 0 && ticket->request->held > QUOTA_MANY;
    pthread_mutex_unlock(&q->lock);
    return has_many;
}

void quota_leave(struct quota *q, struct quota_ticket *ticket)
{
    pthread_mutex_lock(&q->lock);
    if (ticket->halves > 0)
        shares_release(&q->requests, ticket->request, ticket->halves);
    if (ticket->body_bytes > 0)
        shares_release(&q->bodies, ticket->body, ticket->body_bytes);
    *ticket = (struct quota_ticket){0};
    pthread_mutex_unlock(&q->lock);
}

size_t quota_surplus(struct quota *q)
{
    pthread_mutex_lock(&q->lock);
    const size_t requests = q->requests.total / QUOTA_WHOLE, tenants = q->requests.tenants;
    pthread_mutex_unlock(&q->lock);
    return requests > tenants ? requests - tenants : 0;
}

bool quota_is_open(struct quota *q, bool is_anonymous)
{
    pthread_mutex_lock(&q->lock);
    const bool is_open = shares_allow(&q->requests, is_anonymous ? q->requests.anonymous.held : 0, QUOTA_WHOLE);
    pthread_mutex_unlock(&q->lock);
    return is_open;
}
