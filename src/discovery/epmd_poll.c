/* Discovery source that polls the epmd of each host, each on its own schedule. The caller performs the queries. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "base/alloc.h"
#include "discovery/epmd_poll.h"
#include "discovery/node_name.h"
#include "discovery/schedule.h"
#include "distribution/epmd.h"

struct epmd_poll {
    struct source source;
    uint32_t interval_ms;
    uint64_t queries, good, bad, failed, bad_lines, bad_names;
    size_t count;
    struct schedule *schedules; /* one per host */
    char *hosts[];
};

static bool epmd_poll_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    struct epmd_poll *a = (struct epmd_poll *)s;
    size_t host;
    if (!schedule_start_due(a->schedules, a->count, now_ms, &host))
        return false;
    a->queries++;
    *out = (struct source_action){.kind = ACTION_QUERY, .host = host};
    return true;
}

static uint64_t epmd_poll_next_ms(const struct source *s)
{
    const struct epmd_poll *a = (const struct epmd_poll *)s;
    return schedule_next_ms(a->schedules, a->count);
}

static size_t epmd_poll_counts(const struct source *s, struct discovery_count *out, size_t max)
{
    const struct epmd_poll *a = (const struct epmd_poll *)s;
    size_t n = source_count(out, max, 0, "questions_asked", a->queries);
    n = source_count(out, max, n, "questions_failed", a->failed);
    n = source_count(out, max, n, "answers_good", a->good);
    n = source_count(out, max, n, "answers_bad", a->bad);
    n = source_count(out, max, n, "lines_bad", a->bad_lines);
    return source_count(out, max, n, "names_bad", a->bad_names);
}

static bool epmd_poll_is_ready(const struct source *s)
{
    const struct epmd_poll *a = (const struct epmd_poll *)s;
    return schedule_all_answered(a->schedules, a->count);
}

static void epmd_poll_destroy(struct source *s)
{
    struct epmd_poll *a = (struct epmd_poll *)s;
    for (size_t i = 0; i < a->count; i++)
        free(a->hosts[i]);
    free(a->schedules);
    free(a);
}

static const struct source_ops epmd_poll_ops = {.next = epmd_poll_next,
                                                .next_ms = epmd_poll_next_ms,
                                                .ready = epmd_poll_is_ready,
                                                .counts = epmd_poll_counts,
                                                .destroy = epmd_poll_destroy};

int epmd_poll_create(const struct discovery_env *env, const mesh_bytes *hosts, size_t count, uint32_t timeout_ms,
                     uint32_t per_second, struct source **out)
{
    assert(count > 0 && count <= HOSTS_MAX);
    struct epmd_poll *a = must_calloc(1, sizeof *a + count * sizeof a->hosts[0]);
    int error = source_init(&a->source, &epmd_poll_ops, env, timeout_ms, per_second);
    if (error != MESH_OK) {
        free(a);
        return error;
    }
    a->interval_ms = timeout_ms != 0 ? timeout_ms : DISCOVERY_INTERVAL_MS;
    a->count = count;
    a->schedules = must_calloc(count, sizeof *a->schedules);
    for (size_t i = 0; i < count; i++)
        a->hosts[i] = must_copy(hosts[i].data, hosts[i].len);
    *out = &a->source;
    return MESH_OK;
}

const char *epmd_poll_host(const struct source *s, size_t host)
{
    return ((const struct epmd_poll *)s)->hosts[host];
}

static void epmd_poll_reschedule(struct epmd_poll *a, size_t host, uint64_t now_ms)
{
    const struct roster_options *o = &a->source.roster.options;
    schedule_finish(&a->schedules[host], a->interval_ms, o->random(o->context), now_ms);
    a->schedules[host].answered = true; /* a refusal or timeout counts too: the host has no epmd */
}

/* Lists NAME@HOST, if that is a valid node name. */
static void epmd_poll_list(struct epmd_poll *a, size_t host, mesh_bytes name, uint64_t now_ms)
{
    char node[NODE_NAME_MAX_BYTES + 1];
    int len = snprintf(node, sizeof node, "%.*s@%s", (int)name.len, (const char *)name.data, a->hosts[host]);
    if (len > NODE_NAME_MAX_BYTES || !node_name_valid(mesh_str(node)))
        a->bad_names++;
    else
        source_list(&a->source, mesh_str(node), (uint16_t)host, now_ms,
                    now_ms + (uint64_t)EPMD_POLL_GRACE_INTERVALS * a->interval_ms);
}

void epmd_poll_answer(struct source *s, size_t host, mesh_bytes reply, uint64_t now_ms)
{
    struct epmd_poll *a = (struct epmd_poll *)s;
    enum refusal why;
    mesh_bytes text, name;
    uint32_t bad = 0;
    uint16_t port;
    epmd_poll_reschedule(a, host, now_ms);
    if (epmd_read_names(reply, &text, &why) != EPMD_COMPLETE) {
        a->bad++;
        return;
    }
    a->good++;
    roster_unlist(&s->roster, (uint16_t)host);
    while (epmd_next_name(&text, &name, &port, &bad))
        epmd_poll_list(a, host, name, now_ms);
    a->bad_lines += bad;
}

void epmd_poll_failed(struct source *s, size_t host, uint64_t now_ms)
{
    struct epmd_poll *a = (struct epmd_poll *)s;
    a->failed++;
    epmd_poll_reschedule(a, host, now_ms);
}
