/* Code shared by all discovery sources: it adds a source to the roster, and calls the source's operations. */
#include "net/discovery/source.h"

#include <stdlib.h>

void source_init(struct source *s, const struct source_ops *ops, struct roster *roster, struct roster_policy policy)
{
    s->ops = ops;
    s->roster = roster;
    s->status.source = roster_add_source(roster, policy);
}

void source_destroy(struct source *s)
{
    if (s != NULL && s->ops->destroy != NULL)
        s->ops->destroy(s);
    else
        free(s);
}

bool source_list(struct source *s, mesh_bytes name, struct roster_listing listing, uint64_t now_ms)
{
    listing.source = s->status.source;
    const bool is_own = roster_list(s->roster, name, &listing, now_ms);
    s->status.has_listed_own |= is_own;
    return is_own;
}

uint64_t source_random(const struct source *s)
{
    return s->roster->options.random(s->roster->options.context);
}

bool source_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    return s->ops->next != NULL && s->ops->next(s, now_ms, out);
}

uint64_t source_next_ms(const struct source *s)
{
    return s->ops->next_ms != NULL ? s->ops->next_ms(s) : ROSTER_FOREVER;
}
