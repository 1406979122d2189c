/* The transitions between the phases of a link, each checked against the tables in net_phase.h. Transitions are rare,
 * so the checks cost nothing per message. Each setter runs on the worker that owns its phase. */
#include "net/distribution/net_phase.h"

#include <assert.h>

#include "actor/runtime/scheduler/thread_slot.h"
#include "net/distribution/net_io.h"

static bool net_phase_runs_on(const struct worker *w)
{
    const struct thread_slot *thread = thread_slot_current();
    return thread != NULL && thread->worker == w;
}

static bool net_phase_is_live(const struct net_link *link)
{
    return link->phase == LINK_RUNNING || link->phase == LINK_CLOSING;
}

void link_set_phase(struct net_link *link, enum link_phase phase)
{
    assert(net_phase_runs_on(link->part->worker) && phase > link->phase);
    switch (phase) {
    case LINK_CREATED:
        break;
    case LINK_RUNNING:
        /* Release: pairs with the acquire in net_find, which then sees an initialized link. */
        atomic_store_explicit(&link->up, true, memory_order_release);
        break;
    case LINK_CLOSING:
        assert(link->phase == LINK_RUNNING && link->outbox_closed && net_is_stopping(link->net));
        break;
    case LINK_ENDED:
        assert(net_phase_is_live(link));
        atomic_store_explicit(&link->end_requested, true, memory_order_relaxed); /* makes link_schedule_end a no-op */
        atomic_store_explicit(&link->up, false, memory_order_release);
        break;
    }
    link->phase = phase;
}

void link_set_traffic(struct net_link *link, enum link_traffic traffic)
{
    assert(net_phase_runs_on(link->part->worker));
    assert(traffic == TRAFFIC_NONE ? link->poll == NULL : link->poll != NULL && net_phase_is_live(link));
    switch (traffic) {
    case TRAFFIC_NONE:
        break;
    case TRAFFIC_AWAITS_ACK:
        assert(link->traffic == TRAFFIC_NONE && link->resumable);
        break;
    case TRAFFIC_FLOWING:
        assert(link->traffic == TRAFFIC_NONE || link->traffic == TRAFFIC_AWAITS_ACK);
        break;
    case TRAFFIC_OUTPUT_ENDED:
        assert(link->traffic == TRAFFIC_FLOWING && link->phase == LINK_CLOSING);
        break;
    }
    link->traffic = traffic;
}

void link_set_resume_phase(struct net_link *link, enum link_resume_phase phase)
{
    assert(net_phase_runs_on(&link->net->runtime->workers[0]) && link->resume_phase != RESUME_UNLISTED);
    switch (phase) {
    case RESUME_CONNECTED:
        break;
    case RESUME_BROKEN:
        assert(link->resume_phase == RESUME_CONNECTED && link->resumable); /* a connection breaks only once */
        break;
    case RESUME_RETRIED:
        assert(link->resume_phase == RESUME_BROKEN);
        break;
    case RESUME_UNLISTED:
        assert(link->phase == LINK_ENDED); /* the link's worker set LINK_ENDED before it queued this callback */
        break;
    }
    link->resume_phase = phase;
}
