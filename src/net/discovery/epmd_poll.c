/* Discovery source that polls the epmd of each host, each on its own schedule. The caller performs the queries. */
#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "net/discovery/epmd_sources.h"
#include "net/discovery/hosts_file.h"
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
    .next = poller_next, .next_ms = poller_next_ms, .destroy = epmd_poll_destroy};

struct source *epmd_poll_create(struct roster *roster, const mesh_bytes *hosts, size_t count, uint32_t timeout_ms,
                                uint32_t per_second)
{
    _Static_assert(HOSTS_MAX <= UINT8_MAX, "the index of a host is a group of the roster");
    assert(count > 0 && count <= HOSTS_MAX);
    struct epmd_poll *a = must_calloc(1, sizeof *a + count * sizeof a->hosts[0]);
    poller_init(&a->poller, &epmd_poll_ops, roster, (struct roster_policy){.per_second = per_second}, timeout_ms,
                must_calloc(count, sizeof(struct poller_query)), count);
    for (size_t i = 0; i < count; i++)
        a->hosts[i] = must_copy(hosts[i].data, hosts[i].len);
    return &a->poller.source;
}

const char *epmd_poll_host(const struct source *s, size_t host)
{
    return ((const struct epmd_poll *)s)->hosts[host];
}

void epmd_poll_answer(struct source *s, size_t host, mesh_bytes reply, uint64_t now_ms)
{
    struct epmd_poll *a = (struct epmd_poll *)s;
    enum refusal why;
    mesh_bytes text, name;
    uint16_t port;
    bool has_listed = false;
    if (epmd_read_names(reply, &text, &why) != EPMD_COMPLETE) {
        epmd_poll_failed(s, host, DIAL_CLOSED, now_ms);
        return;
    }
    roster_unlist(s->roster, s->status.source, (uint8_t)host, now_ms);
    while (epmd_next_name(&text, &name, &port))
        has_listed |= poller_list(&a->poller, host, name, a->hosts[host], now_ms,
                                  now_ms + (uint64_t)EPMD_POLL_GRACE_INTERVALS * a->poller.interval_ms);
    poller_finish(&a->poller, host, DIAL_NO_FAILURE, has_listed, now_ms);
}

void epmd_poll_failed(struct source *s, size_t host, enum dial_verdict verdict, uint64_t now_ms)
{
    poller_finish((struct poller *)s, host, verdict, false, now_ms);
}
