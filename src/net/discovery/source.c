/* Code shared by all discovery sources. A source's own actions come before the events of its roster. */
#include <stdlib.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/defs/defaults.h"
#include "net/discovery/node_name.h"
#include "net/discovery/source.h"

/* Initial back-off for a node that is not yet connected. */
#define FIRST_RETRY_MS 500u

int source_init(struct source *s, const struct source_ops *ops, const struct discovery_env *env, uint32_t interval_ms,
                uint32_t per_second)
{
    if (!node_name_valid(mesh_str(env->node)))
        return MESH_EBADNAME;
    s->ops = ops;
    s->own = must_strdup(env->node);
    uint32_t max_ms = interval_ms != 0 ? interval_ms : DEFAULT_DISCOVERY_MS;
    roster_init(&s->roster, &(struct roster_options){.own = s->own,
                                                     .first_ms = max_ms < FIRST_RETRY_MS ? max_ms : FIRST_RETRY_MS,
                                                     .max_ms = max_ms,
                                                     .per_second = per_second != 0 ? per_second : DISCOVERY_PER_SECOND,
                                                     .connected = env->connected,
                                                     .random = env->random,
                                                     .context = env->context,
                                                     .limits = env->limits});
    return MESH_OK;
}

void source_destroy(struct source *s)
{
    if (s == NULL)
        return;
    roster_fini(&s->roster);
    free(s->own);
    if (s->ops->destroy != NULL)
        s->ops->destroy(s);
    else
        free(s);
}

bool source_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    if (s->ops->next != NULL && s->ops->next(s, now_ms, out))
        return true;
    enum roster_event event = roster_next(&s->roster, now_ms, &out->name);
    out->kind = event == ROSTER_GONE ? ACTION_GONE : ACTION_SEEN;
    return event != ROSTER_NOTHING;
}

bool source_is_ready(const struct source *s)
{
    return s->ops->ready == NULL || s->ops->ready(s);
}

uint64_t source_next_ms(const struct source *s)
{
    uint64_t roster_ms = roster_next_ms(&s->roster);
    uint64_t own_ms = s->ops->next_ms != NULL ? s->ops->next_ms(s) : ROSTER_FOREVER;
    return own_ms < roster_ms ? own_ms : roster_ms;
}
