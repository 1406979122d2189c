/* Asynchronous DNS query with c-ares. Each c-ares socket has a poll handle, and one timer drives retries and the
 * deadline. c-ares invokes its callbacks synchronously, where its channel must not be destroyed, so the result is
 * stored and reported afterwards by dns_query_settle.
 *
 * The search list is applied here, because the search of c-ares waits for a silent server again in each domain, and
 * does not tell a failure in one domain from a missing name. The names are asked in turn while the answers are prompt,
 * and otherwise all at once. The first name that has records decides. */
#include "net/discovery/dns/dns_query_io.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <ares.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/os/offload.h"
#include "base/util/os/os_file.h"
#include "base/util/utf8.h"
#include "net/discovery/dns/dns_reply_io.h"

enum {
    DNS_QUERY_IN_TURN_MS = 500, /* after this, all names are queried at once; allows for two silent servers */
    CLASS_IN = 1,
    DNS_CHANNEL_TRY_MS = 1500,
    DNS_CHANNEL_TRIES = 2,
    DNS_CHANNEL_FILE_MAX_BYTES = 65536,
    DNS_CHANNEL_ABANDONED_MAX = 16,
};

/* ---- the set-up of a channel ---- */

static _Atomic unsigned dns_channel_abandoned; /* the number of abandoned set-ups still running; guards no data */

/* The c-ares channel and the names to ask for come from /etc/resolv.conf and other files. Reading those may block, so
 * another thread does it, and the query polls for the result. */
struct dns_channel_setup {
    struct offload call;
    char *name, *server;
    enum dns_search_order search;
    struct ares_options options;

    /* The result of the set-up, which its thread writes. */
    int status;
    ares_channel channel; /* NULL unless status is ARES_SUCCESS */
    struct dns_search_names names;
};

static void dns_channel_init_library(void)
{
    ares_library_init(ARES_LIB_INIT_ALL); /* a no-op on Linux */
}

static void dns_channel_list_names(struct dns_channel_setup *s)
{
    struct dns_search_sources sources = {.file = NULL};
    char host[256] = "", *file = NULL;
    if (s->search != DNS_SEARCH_NEVER) {
        file = must_calloc(1, DNS_CHANNEL_FILE_MAX_BYTES + 1);
        (void)os_file_read("/etc/resolv.conf", file, DNS_CHANNEL_FILE_MAX_BYTES);
        (void)gethostname(host, sizeof host - 1);
        sources = (struct dns_search_sources){file, getenv("LOCALDOMAIN"), getenv("RES_OPTIONS"), host,
                                              s->search == DNS_SEARCH_LAST};
    }
    dns_search_expand(&sources, s->name, &s->names);
    free(file);
}

static void dns_channel_run(struct offload *call)
{
    static uv_once_t once = UV_ONCE_INIT;
    struct dns_channel_setup *s = container_of(call, struct dns_channel_setup, call);
    const int mask = ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_EDNSPSZ | ARES_OPT_SOCK_STATE_CB;
    ares_channel channel;
    uv_once(&once, dns_channel_init_library);
    dns_channel_list_names(s);
    s->status = ares_init_options(&channel, &s->options, mask);
    if (s->status != ARES_SUCCESS)
        return;
    if (s->server != NULL)
        s->status = ares_set_servers_ports_csv(channel, s->server);
    if (s->status == ARES_SUCCESS)
        s->channel = channel;
    else
        ares_destroy(channel);
}

static void dns_channel_free(struct dns_channel_setup *s)
{
    free(s->name);
    free(s->server);
    free(s);
}

static void dns_channel_discard(struct offload *call)
{
    struct dns_channel_setup *s = container_of(call, struct dns_channel_setup, call);
    if (s->channel != NULL)
        ares_destroy(s->channel); /* the channel has no socket, so this makes no callback */
    dns_channel_free(s);
    atomic_fetch_sub(&dns_channel_abandoned, 1);
}

/* Returns NULL while too many abandoned set-ups in this OS process are still blocked on the file system. */
static struct dns_channel_setup *dns_channel_start(const struct dns_question *question, ares_sock_state_cb on_socket,
                                                   void *context)
{
    if (atomic_load(&dns_channel_abandoned) >= DNS_CHANNEL_ABANDONED_MAX)
        return NULL;
    struct dns_channel_setup *s = must_calloc(1, sizeof *s);
    s->call.run = dns_channel_run;
    s->call.discard = dns_channel_discard;
    s->name = must_strdup(question->name);
    s->server = must_strdup(question->server);
    s->search = question->search;
    s->options = (struct ares_options){.flags = ARES_FLAG_NOALIASES | ARES_FLAG_EDNS,
                                       .timeout = DNS_CHANNEL_TRY_MS,
                                       .tries = DNS_CHANNEL_TRIES,
                                       .ednspsz = 1232, /* avoids IP fragmentation (DNS flag day 2020) */
                                       .sock_state_cb = on_socket,
                                       .sock_state_cb_data = context};
    offload_start(&s->call);
    return s;
}

/* ---- the query ---- */

/* The lookup of one candidate name: the queried name, alone or with a search domain appended. */
struct dns_lookup {
    struct dns_query *query;
    bool finished; /* the lookup has ended, and the following fields are set */
    bool truncated;
    bool exists; /* the name exists, with records of any type */
    const char *error;
    mesh_buf hosts;
};

struct dns_socket {
    uv_poll_t poll;
    struct dns_query *query;
    struct dns_socket *next;
    ares_socket_t fd;
};

struct dns_query {
    const struct dns_question *question;
    const struct dns_query_fns *fns;
    void *context;
    uv_timer_t timer;
    uint64_t in_turn_until_ms, deadline_ms;
    struct dns_channel_setup *setup; /* the running set-up of the channel; NULL once it has ended */
    ares_channel channel;            /* the c-ares channel; NULL until its set-up has succeeded */
    struct dns_socket *sockets;
    unsigned handles;
    bool done; /* no further result will be reported */
    struct dns_search_names search;
    struct dns_lookup lookups[DNS_SEARCH_DOMAINS_MAX + 1]; /* one lookup for each name in `search` */
    size_t asked;                                          /* the number of lookups that have started */
};

static void dns_query_release(struct dns_query *q)
{
    assert(q->handles > 0);
    if (--q->handles > 0)
        return;
    for (size_t i = 0; i < q->asked; i++)
        mesh_buf_fini(&q->lookups[i].hosts);
    const struct dns_query_fns *fns = q->fns;
    void *context = q->context;
    free(q);
    fns->closed(context);
}

static void dns_query_on_timer_closed(uv_handle_t *handle)
{
    dns_query_release(handle->data);
}

static void dns_query_on_poll_closed(uv_handle_t *handle)
{
    struct dns_socket *s = handle->data;
    struct dns_query *q = s->query;
    free(s);
    dns_query_release(q);
}

void dns_query_cancel(struct dns_query *q)
{
    assert(!q->done);
    q->done = true;
    if (q->setup != NULL) {
        atomic_fetch_add(&dns_channel_abandoned, 1);
        offload_abandon(&q->setup->call);
    }
    if (q->channel != NULL)
        ares_destroy(q->channel); /* closes its sockets, and calls dns_query_on_socket for each */
    assert(q->sockets == NULL);
    uv_close((uv_handle_t *)&q->timer, dns_query_on_timer_closed);
}

/* Whether a failed lookup can be ignored when the earlier names had no records. That is so if one of those names exists
 * with the other address family. It is also so if the failed name has no dot, which many resolvers refuse. */
static bool dns_query_is_excused(const struct dns_query *q, size_t failed)
{
    for (size_t i = 0; i < failed; i++)
        if (q->lookups[i].exists)
            return true;
    return failed > 0 && strchr(q->search.names[failed], '.') == NULL;
}

/* Whether a relative name exists in none of the search domains. Such an answer removes no nodes from the roster: a
 * headless Kubernetes service has no DNS name while no pod is ready, and its nodes must still find each other. */
static bool dns_query_is_unknown(const struct dns_query *q)
{
    const char *name = q->question->name;
    for (size_t i = 0; i < q->search.count; i++)
        if (q->lookups[i].exists)
            return false;
    return q->question->search == DNS_SEARCH_BY_NDOTS && name[strlen(name) - 1] != '.';
}

/* Ends the query. It reports the first lookup that has records, and the first failure before that one. An unfinished
 * lookup counts as timed out. */
static void dns_query_finish(struct dns_query *q)
{
    const size_t count = q->search.count;
    char error[DNS_NAME_MAX_BYTES + 128];
    size_t found = 0, failed = 0;
    dns_query_cancel(q);
    while (found < count && q->lookups[found].hosts.len == 0)
        found++;
    while (failed < found && q->lookups[failed].finished && q->lookups[failed].error == NULL)
        failed++;
    const bool has_error = failed < found && (found < count || !dns_query_is_excused(q, failed));
    if (has_error)
        snprintf(error, sizeof error, "%s%s%s", count > 1 ? q->search.names[failed] : "", count > 1 ? ": " : "",
                 q->lookups[failed].finished ? q->lookups[failed].error : ares_strerror(ARES_ETIMEOUT));
    const mesh_bytes hosts = found < count ? mesh_buf_bytes(&q->lookups[found].hosts) : mesh_str("");
    const bool complete = failed == found && (found < count ? !q->lookups[found].truncated : !dns_query_is_unknown(q));
    q->fns->answered(q->context, has_error ? error : NULL, hosts, complete);
}

/* Takes the records from a reply. Returns an error, or NULL if the reply tells which records exist. */
static const char *dns_query_read_reply(struct dns_lookup *l, int status, mesh_bytes reply)
{
    if (status != ARES_SUCCESS && status != ARES_ENOTFOUND && status != ARES_ENODATA)
        return ares_strerror(status);
    const enum dns_reply_kind kind =
        status == ARES_SUCCESS ? dns_reply_read(reply, l->query->question->type, &l->hosts) : DNS_REPLY_EMPTY;
    l->exists = status != ARES_ENOTFOUND;
    l->truncated = kind == DNS_REPLY_TRUNCATED;
    if (kind != DNS_REPLY_EMPTY)
        return kind == DNS_REPLY_BAD ? "Malformed DNS reply" : NULL;
    if (dns_reply_is_truncated(reply)) /* c-ares has already retried over TCP, where it ignores the truncation flag */
        return "The answer is truncated and has no records";
    return status != ARES_ENOTFOUND && dns_reply_is_referral(reply) ? "The server refers to others instead of answering"
                                                                    : NULL;
}

// NOLINTNEXTLINE(readability-non-const-parameter): its type is c-ares's
static void dns_query_on_reply(void *context, int status, int timeouts, unsigned char *reply, int len)
{
    struct dns_lookup *l = context;
    struct dns_query *q = l->query;
    (void)timeouts;
    if (q->done) /* the channel is being destroyed */
        return;
    l->finished = true;
    l->error = dns_query_read_reply(l, status, (mesh_bytes){reply, reply != NULL ? (size_t)len : 0});
    if (l == q->lookups && l->exists && q->question->search == DNS_SEARCH_LAST)
        q->search.count = 1; /* the name exists, so skip the search domains, where a wildcard might match */
}

static struct dns_socket **dns_query_find(struct dns_query *q, ares_socket_t fd)
{
    struct dns_socket **s = &q->sockets;
    while (*s != NULL && (*s)->fd != fd)
        s = &(*s)->next;
    return s;
}

static void dns_query_on_event(uv_poll_t *poll, int status, int events);

static struct dns_socket *dns_query_watch(struct dns_query *q, ares_socket_t fd)
{
    struct dns_socket *s = must_calloc(1, sizeof *s);
    if (uv_poll_init_socket(q->timer.loop, &s->poll, fd) != 0) { /* the query will time out */
        free(s);
        return NULL;
    }
    s->poll.data = s;
    s->query = q;
    s->fd = fd;
    s->next = q->sockets;
    q->sockets = s;
    q->handles++;
    return s;
}

/* Called when c-ares opens a socket, changes its events, or is about to close it (no events). */
static void dns_query_on_socket(void *context, ares_socket_t fd, int readable, int writable)
{
    struct dns_query *q = context;
    struct dns_socket **slot = dns_query_find(q, fd), *s = *slot;
    if (s == NULL && (readable || writable))
        s = dns_query_watch(q, fd);
    if (s == NULL)
        return;
    if (readable || writable) {
        uv_poll_start(&s->poll, (readable ? UV_READABLE : 0) | (writable ? UV_WRITABLE : 0), dns_query_on_event);
        return;
    }
    *slot = s->next;
    uv_close((uv_handle_t *)&s->poll, dns_query_on_poll_closed);
}

static void dns_query_on_timer(uv_timer_t *timer);

/* Returns the index of the first lookup that has records or is unfinished, or else the number of lookups. */
static size_t dns_query_decisive(const struct dns_query *q)
{
    size_t i = 0;
    while (i < q->asked && i < q->search.count && q->lookups[i].finished && q->lookups[i].hosts.len == 0)
        i++;
    return i;
}

/* Starts the lookups that are due. Then reports the result if there is one, or else arms the timer for the next
 * timeout. Call it after each call into c-ares. */
static void dns_query_settle(struct dns_query *q)
{
    const uint64_t now_ms = uv_now(q->timer.loop);
    size_t decisive;
    while ((decisive = dns_query_decisive(q)) < q->search.count && !q->lookups[decisive].finished &&
           q->asked < q->search.count && (decisive == q->asked || now_ms >= q->in_turn_until_ms)) {
        struct dns_lookup *l = &q->lookups[q->asked];
        l->query = q;
        mesh_buf_init(&l->hosts);
        ares_query(q->channel, q->search.names[q->asked++], CLASS_IN, (int)q->question->type, dns_query_on_reply, l);
    }
    if (decisive == q->search.count || q->lookups[decisive].finished || now_ms >= q->deadline_ms) {
        dns_query_finish(q);
        return;
    }
    const uint64_t left_ms = (q->asked < q->search.count ? q->in_turn_until_ms : q->deadline_ms) - now_ms;
    struct timeval max = {.tv_sec = (time_t)(left_ms / 1000), .tv_usec = (suseconds_t)(left_ms % 1000 * 1000)}, wait;
    const struct timeval *t = ares_timeout(q->channel, &max, &wait);
    uv_timer_start(&q->timer, dns_query_on_timer, (uint64_t)t->tv_sec * 1000 + ((uint64_t)t->tv_usec + 999) / 1000, 0);
}

static void dns_query_on_event(uv_poll_t *poll, int status, int events)
{
    struct dns_socket *s = poll->data;
    struct dns_query *q = s->query;
    bool readable = status != 0 || (events & UV_READABLE) != 0; /* the read reports any error */
    bool writable = (events & UV_WRITABLE) != 0;
    ares_process_fd(q->channel, readable ? s->fd : ARES_SOCKET_BAD, writable ? s->fd : ARES_SOCKET_BAD);
    dns_query_settle(q);
}

/* Polls for the channel, at growing intervals, and starts the search once it is ready. */
static void dns_query_await_channel(struct dns_query *q)
{
    const uint64_t now_ms = uv_now(q->timer.loop), waited_ms = now_ms + DNS_QUERY_MS - q->deadline_ms;
    int status = ARES_SUCCESS;
    if (q->setup != NULL && offload_await(&q->setup->call, 0)) {
        status = q->setup->status;
        q->channel = q->setup->channel;
        q->search = q->setup->names;
        dns_channel_free(q->setup);
        q->setup = NULL;
    }
    if (q->channel != NULL) {
        dns_query_settle(q);
    } else if (q->setup != NULL && now_ms < q->deadline_ms) {
        uv_timer_start(&q->timer, dns_query_on_timer, 1 + waited_ms / 4, 0);
    } else {
        const char *error = status != ARES_SUCCESS ? ares_strerror(status) : "/etc/resolv.conf: " OFFLOAD_STALLED_TEXT;
        dns_query_cancel(q);
        q->fns->answered(q->context, error, mesh_str(""), false);
    }
}

/* Polls for the c-ares channel until it is ready, and then handles retries and the deadline. */
static void dns_query_on_timer(uv_timer_t *timer)
{
    struct dns_query *q = timer->data;
    if (q->channel == NULL) {
        dns_query_await_channel(q);
        return;
    }
    ares_process_fd(q->channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
    dns_query_settle(q);
}

struct dns_query *dns_query_start(uv_loop_t *loop, const struct dns_question *question, const struct dns_query_fns *fns,
                                  void *context)
{
    struct dns_query *q = must_calloc(1, sizeof *q);
    q->question = question;
    q->fns = fns;
    q->context = context;
    q->timer.data = q;
    uv_timer_init(loop, &q->timer);
    uv_update_time(loop);
    q->in_turn_until_ms = uv_now(loop) + DNS_QUERY_IN_TURN_MS;
    q->deadline_ms = uv_now(loop) + DNS_QUERY_MS;
    q->setup = dns_channel_start(question, dns_query_on_socket, q);
    uv_timer_start(&q->timer, dns_query_on_timer, 1, 0);
    q->handles = 1;
    return q;
}

static bool dns_query_is_port(const char *text)
{
    uint16_t port;
    return utf8_parse_port(text, strlen(text), &port) && port != 0;
}

static bool dns_query_is_address(int family, const char *text, size_t len)
{
    char copy[INET6_ADDRSTRLEN];
    struct in6_addr parsed;
    if (len >= sizeof copy)
        return false;
    memcpy(copy, text, len);
    copy[len] = 0;
    return uv_inet_pton(family, copy, &parsed) == 0;
}

bool dns_server_valid(const char *text)
{
    const char *colon = strchr(text, ':'), *bracket = strchr(text, ']');
    if (text[0] == '[')
        return bracket != NULL && dns_query_is_address(AF_INET6, text + 1, (size_t)(bracket - text) - 1) &&
               bracket[1] == ':' && dns_query_is_port(bracket + 2);
    if (dns_query_is_address(AF_INET6, text, strlen(text)) || dns_query_is_address(AF_INET, text, strlen(text)))
        return true;
    return colon != NULL && dns_query_is_address(AF_INET, text, (size_t)(colon - text)) && dns_query_is_port(colon + 1);
}
