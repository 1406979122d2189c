/* Sets up the c-ares channel of a DNS query. That reads files and may block, so it runs on a thread of offload.h. */
#include "net/discovery/dns/dns_channel_io.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/os/offload.h"
#include "base/util/os/os_file.h"

enum {
    DNS_CHANNEL_TRY_MS = 1500,
    DNS_CHANNEL_TRIES = 2,
    DNS_CHANNEL_FILE_MAX_BYTES = 65536,
    DNS_CHANNEL_ABANDONED_MAX = 16,
};

static _Atomic unsigned dns_channel_abandoned; /* the number of abandoned set-ups still running; guards no data */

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

struct dns_channel_setup *dns_channel_start(const struct dns_question *question, ares_sock_state_cb on_socket,
                                            void *context)
{
    if (atomic_load(&dns_channel_abandoned) >= DNS_CHANNEL_ABANDONED_MAX)
        return NULL;
    struct dns_channel_setup *s = must_calloc(1, sizeof *s);
    s->call.run = dns_channel_run;
    s->call.discard = dns_channel_discard;
    s->name = must_strdup(question->name);
    s->server = question->server != NULL ? must_strdup(question->server) : NULL;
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

bool dns_channel_take(struct dns_channel_setup *setup, int *status, ares_channel *channel,
                      struct dns_search_names *names)
{
    if (!offload_await(&setup->call, 0))
        return false;
    *status = setup->status;
    *channel = setup->channel;
    *names = setup->names;
    dns_channel_free(setup);
    return true;
}

void dns_channel_abandon(struct dns_channel_setup *setup)
{
    atomic_fetch_add(&dns_channel_abandoned, 1);
    offload_abandon(&setup->call);
}
