/* Discovery source that polls the epmd of each host, each on its own schedule. The caller performs the queries. */
#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "net/discovery/epmd_poll.h"
#include "net/discovery/poller.h"
#include "net/distribution/epmd/epmd.h"

struct epmd_poll {
    struct poller poller;
    char *hosts[];
};

static void epmd_poll_destroy(struct source *s)
{
    struct epmd_poll *a = (struct epmd_poll *)s;
    for (size_t i = 0; i < a->poller.count; i++)
        free(a->hosts[i]);
    free(a->poller.queries);
    free(a);
}

static const struct source_ops epmd_poll_ops = {
    .next = poller_next, .next_ms = poller_next_ms, .ready = poller_is_ready, .destroy = epmd_poll_destroy};

int epmd_poll_create(const struct discovery_env *env, const mesh_bytes *hosts, size_t count, uint32_t timeout_ms,
                     uint32_t per_second, struct source **out)
{
    assert(count > 0 && count <= HOSTS_MAX);
    struct epmd_poll *a = must_calloc(1, sizeof *a + count * sizeof a->hosts[0]);
    int error = poller_init(&a->poller, &epmd_poll_ops, env, timeout_ms, per_second,
                            must_calloc(count, sizeof(struct poller_query)), count);
    if (error != MESH_OK) {
        free(a->poller.queries);
        free(a);
        return error;
    }
    for (size_t i = 0; i < count; i++)
        a->hosts[i] = must_copy(hosts[i].data, hosts[i].len);
    *out = &a->poller.source;
    return MESH_OK;
}

const char *epmd_poll_host(const struct source *s, size_t host)
{
    return ((const struct epmd_poll *)s)->hosts[host];
}

static void epmd_poll_finish(struct epmd_poll *a, size_t host, uint64_t now_ms)
{
    poller_finish(&a->poller, host, now_ms);
    a->poller.queries[host].answered = true; /* a refusal or timeout counts too: the host has no epmd */
}

void epmd_poll_answer(struct source *s, size_t host, mesh_bytes reply, uint64_t now_ms)
{
    struct epmd_poll *a = (struct epmd_poll *)s;
    enum refusal why;
    mesh_bytes text, name;
    uint16_t port;
    epmd_poll_finish(a, host, now_ms);
    if (epmd_read_names(reply, &text, &why) != EPMD_COMPLETE)
        return;
    roster_unlist(&s->roster, (uint16_t)host);
    while (epmd_next_name(&text, &name, &port))
        poller_list(&a->poller, host, name, a->hosts[host], now_ms,
                    now_ms + (uint64_t)EPMD_POLL_GRACE_INTERVALS * a->poller.interval_ms);
}

void epmd_poll_failed(struct source *s, size_t host, uint64_t now_ms)
{
    epmd_poll_finish((struct epmd_poll *)s, host, now_ms);
}
