/* Discovery source that polls the epmd of each host, each on its own schedule. The caller performs the queries. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "base/alloc.h"
#include "discovery/ask.h"
#include "discovery/node_name.h"
#include "discovery/turn.h"
#include "distribution/epmd.h"

struct discovery_ask {
    struct source source;
    uint32_t interval_ms;
    uint64_t asked, good, bad, failed, bad_lines, bad_names;
    size_t count;
    struct turn *turns; /* one per host */
    char *hosts[];
};

static bool discovery_ask_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    struct discovery_ask *a = (struct discovery_ask *)s;
    size_t host;
    if (!turn_begins(a->turns, a->count, now_ms, &host))
        return false;
    a->asked++;
    *out = (struct source_action){.kind = ACTION_ASK, .host = host};
    return true;
}

static uint64_t discovery_ask_next_ms(const struct source *s)
{
    const struct discovery_ask *a = (const struct discovery_ask *)s;
    return turn_next_ms(a->turns, a->count);
}

static size_t discovery_ask_counts(const struct source *s, struct discovery_count *out, size_t max)
{
    const struct discovery_ask *a = (const struct discovery_ask *)s;
    size_t n = source_count(out, max, 0, "questions_asked", a->asked);
    n = source_count(out, max, n, "questions_failed", a->failed);
    n = source_count(out, max, n, "answers_good", a->good);
    n = source_count(out, max, n, "answers_bad", a->bad);
    n = source_count(out, max, n, "lines_bad", a->bad_lines);
    return source_count(out, max, n, "names_bad", a->bad_names);
}

static bool discovery_ask_heard(const struct source *s)
{
    const struct discovery_ask *a = (const struct discovery_ask *)s;
    return turns_heard(a->turns, a->count);
}

static void discovery_ask_destroy(struct source *s)
{
    struct discovery_ask *a = (struct discovery_ask *)s;
    for (size_t i = 0; i < a->count; i++)
        free(a->hosts[i]);
    free(a->turns);
    free(a);
}

static const struct source_ops discovery_ask_ops = {.next = discovery_ask_next,
                                                    .next_ms = discovery_ask_next_ms,
                                                    .heard = discovery_ask_heard,
                                                    .counts = discovery_ask_counts,
                                                    .destroy = discovery_ask_destroy};

int ask_create(const struct discovery_env *env, const mesh_bytes *hosts, size_t count, uint32_t timeout_ms,
               uint32_t per_second, struct source **out)
{
    assert(count > 0 && count <= HOSTS_MAX);
    struct discovery_ask *a = must_calloc(1, sizeof *a + count * sizeof a->hosts[0]);
    int error = source_init(&a->source, &discovery_ask_ops, env, timeout_ms, per_second);
    if (error != MESH_OK) {
        free(a);
        return error;
    }
    a->interval_ms = timeout_ms != 0 ? timeout_ms : DISCOVERY_INTERVAL_MS;
    a->count = count;
    a->turns = must_calloc(count, sizeof *a->turns);
    for (size_t i = 0; i < count; i++)
        a->hosts[i] = must_copy(hosts[i].data, hosts[i].len);
    *out = &a->source;
    return MESH_OK;
}

const char *ask_host(const struct source *s, size_t host)
{
    return ((const struct discovery_ask *)s)->hosts[host];
}

static void discovery_ask_again(struct discovery_ask *a, size_t host, uint64_t now_ms)
{
    const struct roster_options *o = &a->source.roster.options;
    turn_ends(&a->turns[host], a->interval_ms, o->random(o->context), now_ms);
    a->turns[host].heard = true; /* a refusal or timeout counts too: the host has no epmd */
}

/* Lists NAME@HOST, if that is a valid node name. */
static void discovery_ask_list(struct discovery_ask *a, size_t host, mesh_bytes name, uint64_t now_ms)
{
    char whole[NODE_NAME_MAX_BYTES + 1];
    int len = snprintf(whole, sizeof whole, "%.*s@%s", (int)name.len, (const char *)name.data, a->hosts[host]);
    if (len > NODE_NAME_MAX_BYTES || !node_name_valid(mesh_str(whole)))
        a->bad_names++;
    else
        source_list(&a->source, mesh_str(whole), (uint16_t)host, now_ms,
                    now_ms + (uint64_t)ASK_KEPT_INTERVALS * a->interval_ms);
}

void ask_answer(struct source *s, size_t host, mesh_bytes reply, uint64_t now_ms)
{
    struct discovery_ask *a = (struct discovery_ask *)s;
    enum refusal why;
    mesh_bytes text, name;
    uint32_t bad = 0;
    uint16_t port;
    discovery_ask_again(a, host, now_ms);
    if (epmd_read_names(reply, &text, &why) != EPMD_COMPLETE) {
        a->bad++;
        return;
    }
    a->good++;
    roster_unlist(&s->roster, (uint16_t)host);
    while (epmd_next_name(&text, &name, &port, &bad))
        discovery_ask_list(a, host, name, now_ms);
    a->bad_lines += bad;
}

void ask_failed(struct source *s, size_t host, uint64_t now_ms)
{
    struct discovery_ask *a = (struct discovery_ask *)s;
    a->failed++;
    discovery_ask_again(a, host, now_ms);
}
