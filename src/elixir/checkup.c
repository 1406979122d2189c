/* What a change leaves behind on a node with Mesh 0.1.4, which it would find after a minute, or never:
 *
 *   - Actors that it started while its table was behind, or wrong. They live beside the processes of the true owner.
 *   - A node that died while others still told of it. It stays in the table, and its ids have no owner.
 *   - The rebalancing mode of a registration whose node died. Every call is refused in it.
 *
 * So when nothing has changed for CHECKUP_MS, each peer is asked who has each capability of this node. Where it agrees
 * with this node it stops the actors that are not its own. A node too many is struck out if the peer itself says that
 * it is not connected. Any other difference may be news on its way: the peer is asked again, a few times. */
#include <string.h>

#include "elixir/state.h"

void checkup_plan(struct elixir *e, bool lost, uint64_t now_ms)
{
    for (struct elixir_peer *p = e->peers; p != NULL; p = p->next) {
        p->checkup = (struct elixir_checkup){
            .tries = CHECKUP_TRIES, .due_ms = now_ms + CHECKUP_MS, .own = e->own, .lost = p->checkup.lost || lost};
        if (p->call == CALL_CHECKUP)
            p->call = CALL_NONE; /* its answer is of the time before */
    }
}

bool checkup_go_on(struct elixir *e, struct elixir_peer *p, uint64_t now_ms)
{
    struct elixir_checkup *c = &p->checkup;
    if (c->tries == 0 || now_ms < c->due_ms || e->present == 0)
        return false;
    while (c->own != NULL && c->own->count == 0)
        c->own = c->own->next;
    if (c->own == NULL && !c->lost) {
        *c = (struct elixir_checkup){
            .tries = c->differs ? c->tries - 1 : 0, .due_ms = now_ms + CHECKUP_MS, .own = e->own};
        return false;
    }
    if (c->own == NULL)
        c->step = CHECKUP_RELEASE;
    call_checkup(e, p, now_ms);
    return true;
}

static void checkup_next(struct elixir_checkup *c, bool differs)
{
    c->differs |= differs;
    c->own = c->own->next;
    c->step = CHECKUP_COMPARE;
}

static void checkup_compare(const struct elixir *e, struct elixir_peer *p, mesh_term list)
{
    struct elixir_checkup *c = &p->checkup;
    struct elixir_names theirs = {.count = 0};
    bool listed;
    if (elixir_read_listed(list, e->self, &listed) && !listed && p->told == e->version)
        p->told = TOLD_WRONG;
    (void)elixir_read_names(list, &theirs); /* what is no such list differs */
    for (size_t i = 0; i < theirs.count; i++) {
        memcpy(c->stranger, theirs.at[i].data, theirs.at[i].len);
        c->stranger[theirs.at[i].len] = '\0';
        if (moves_find(c->own->nodes, c->own->count, c->stranger) < c->own->count)
            continue;
        if (strcmp(c->stranger, p->name) == 0)
            checkup_next(c, true); /* it is registering */
        else
            c->step = CHECKUP_CONNECTED;
        return;
    }
    if (theirs.count == c->own->count)
        moves_plan_all(p, c->own);
    checkup_next(c, theirs.count != c->own->count);
}

void checkup_answered(const struct elixir *e, struct elixir_peer *p, bool ok, mesh_term value)
{
    struct elixir_checkup *c = &p->checkup;
    bool connected;
    if (!ok) {
        c->tries = value.len == 0 ? c->tries - 1 : 0; /* one that was only slow is asked again */
        c->step = CHECKUP_COMPARE;
    } else if (c->step == CHECKUP_COMPARE) {
        checkup_compare(e, p, value);
    } else if (c->step == CHECKUP_RELEASE) {
        c->lost = false;
    } else if (c->step == CHECKUP_CONNECTED && elixir_read_listed(value, c->stranger, &connected) && !connected) {
        c->step = CHECKUP_STRIKE;
    } else {
        checkup_next(c, true);
    }
}
