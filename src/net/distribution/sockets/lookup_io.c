/* Lookups of host names. A *job* is one call of getaddrinfo, which knows all of the system's sources of names, but
 * blocks and cannot be cancelled. It gets a detached thread, because uv_getaddrinfo aborts if libuv cannot start its
 * thread pool, and a loop cannot close before that call returns.
 *
 * A job may outlive its node, so it touches only the program's table of hosts. It wakes the lookups that still wait
 * there, and each of them decides on its own loop what to do next. */
#include "net/distribution/sockets/lookup_io.h"

#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/list.h"
#include "base/util/os/loopback.h"
#include "base/util/os/os_clock.h"
#include "base/util/threads/threads.h"

enum {
    LOOKUP_CHECK_MS = 50,
    LOOKUP_PATIENCE_MS = 500,    /* the wait for the resolver before the last known addresses are used */
    LOOKUP_REPEAT_MS = 2000,     /* the wait before a second getaddrinfo starts; the resolver's own wait is 5 s */
    LOOKUP_LONG_GONE_MS = 10000, /* a host unknown for this long is looked up only every LOOKUP_REPEAT_MS */
    LOOKUP_JOBS_MAX = 512,
    LOOKUP_REPEAT_JOBS_MAX = 64, /* a slow getaddrinfo is repeated only while fewer calls than this run in total */
    LOOKUP_UNTRUSTED_JOBS_MAX = 16,
    LOOKUP_HOSTS_MAX = 1024, /* the table's size; only hosts that are being looked up can exceed it */
};

struct lookup_host {
    struct lookup_host *next;
    struct list waiting;
    unsigned jobs;
    const struct lookup_job *newest; /* the call of getaddrinfo that started last; NULL once it has ended */
    uint64_t started_ms;             /* when the last call of getaddrinfo started */
    uint64_t trusted_ms;             /* when the last trusted lookup started, or 0 */
    uint64_t settled_ms; /* the start time of the last call with a definite answer: addresses, or no such host */
    uint64_t unknown_ms; /* since when every answer has been "no such host", or 0 */
    int error;           /* the result of the last call of getaddrinfo */
    struct lookup_addresses known;
    char name[];
};

struct lookup_job {
    struct lookup_host *host;
    uint64_t started_ms;
    bool untrusted;
};

struct lookup {
    const struct lookup_fns *fns;
    void *context;
    struct lookup_host *host;
    uv_timer_t timer;
    uv_async_t wake;
    unsigned handles;
    uint64_t started_ms;
    bool untrusted;
    struct list in; /* the entry in the host's list `waiting`; the table's lock guards it and `answered` */
    bool answered;
};

static struct {
    pthread_mutex_t lock; /* a leaf lock; guards the table and its hosts, and is never held while the resolver runs */
    struct lookup_host *hosts;
    unsigned count, jobs, untrusted_jobs;
} lookup_table = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* ---- the table, with its lock held ------------------------------------------------------------------------------- */

/* Finds or adds a host. A full table forgets the idle host whose last trusted lookup is the oldest. */
static struct lookup_host *lookup_get_host(const char *name)
{
    struct lookup_host **oldest = NULL, *host;
    for (struct lookup_host **at = &lookup_table.hosts; (host = *at) != NULL; at = &host->next) {
        if (strcmp(host->name, name) == 0)
            return host;
        if (list_is_empty(&host->waiting) && host->jobs == 0 &&
            (oldest == NULL || host->trusted_ms <= (*oldest)->trusted_ms))
            oldest = at;
    }
    if (lookup_table.count >= LOOKUP_HOSTS_MAX && oldest != NULL) {
        host = *oldest;
        *oldest = host->next;
        lookup_table.count--;
        free(host);
    }
    const size_t size = strlen(name) + 1;
    host = must_calloc(1, sizeof *host + size);
    memcpy(host->name, name, size);
    list_init(&host->waiting);
    host->next = lookup_table.hosts;
    lookup_table.hosts = host;
    lookup_table.count++;
    return host;
}

static bool lookup_needs_job(const struct lookup *l, uint64_t now_ms)
{
    if (l->untrusted && lookup_table.untrusted_jobs >= LOOKUP_UNTRUSTED_JOBS_MAX)
        return false;
    if (l->host->newest == NULL)
        return lookup_table.jobs < LOOKUP_JOBS_MAX;
    return !l->untrusted && now_ms >= l->host->started_ms + LOOKUP_REPEAT_MS &&
           lookup_table.jobs < LOOKUP_REPEAT_JOBS_MAX;
}

static struct lookup_job *lookup_add_job(const struct lookup *l, uint64_t now_ms)
{
    struct lookup_job *job = must_calloc(1, sizeof *job);
    *job = (struct lookup_job){.host = l->host, .started_ms = now_ms, .untrusted = l->untrusted};
    l->host->newest = job;
    l->host->started_ms = now_ms;
    l->host->jobs++;
    lookup_table.jobs++;
    lookup_table.untrusted_jobs += l->untrusted;
    return job;
}

/* Records a job's result and wakes the lookups. After a failure of the resolver, the host keeps its addresses. */
static void lookup_record(const struct lookup_job *job, int error, const struct lookup_addresses *addresses)
{
    struct lookup_host *host = job->host;
    const bool is_unknown = error == UV_EAI_NONAME || error == UV_EAI_NODATA;
    host->error = error;
    host->unknown_ms = !is_unknown ? 0 : host->unknown_ms != 0 ? host->unknown_ms : job->started_ms;
    if (error == 0 || is_unknown) {
        host->known = *addresses;
        host->settled_ms = job->started_ms;
    }
    LIST_FOR_EACH (struct lookup, l, &host->waiting, in) {
        l->answered = true;
        uv_async_send(&l->wake);
    }
}

/* ---- a job's thread ---------------------------------------------------------------------------------------------- */

static void lookup_end_job(struct lookup_job *job, int error, const struct lookup_addresses *addresses)
{
    struct lookup_host *host = job->host;
    pthread_mutex_lock(&lookup_table.lock);
    if (job->started_ms >= host->settled_ms) /* otherwise a later call has already answered */
        lookup_record(job, error, addresses);
    if (host->newest == job)
        host->newest = NULL;
    assert(host->jobs > 0 && lookup_table.jobs > 0);
    host->jobs--;
    lookup_table.jobs--;
    lookup_table.untrusted_jobs -= job->untrusted;
    pthread_mutex_unlock(&lookup_table.lock);
    free(job);
}

static void lookup_add_family(struct lookup_addresses *to, const struct addrinfo *found, int family, unsigned max)
{
    for (const struct addrinfo *a = found; a != NULL && to->count < max; a = a->ai_next)
        if (a->ai_family == family && a->ai_addrlen <= sizeof *to->list)
            memcpy(&to->list[to->count++], a->ai_addr, a->ai_addrlen);
}

static int lookup_translate_error(int error)
{
    if (errno == EMFILE || errno == ENFILE) /* glibc may report a lack of descriptors as an unknown host */
        return -errno;
    switch (error) {
    case EAI_AGAIN:
        return UV_EAI_AGAIN;
    case EAI_NODATA:
        return UV_EAI_NODATA;
    case EAI_NONAME:
        return UV_EAI_NONAME;
    default:
        return UV_EAI_FAIL;
    }
}

static void *lookup_run_job(void *arg)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct lookup_job *job = arg;
    struct lookup_addresses addresses = {.count = 0};
    struct addrinfo *found = NULL;
    pthread_detach(pthread_self());
    pthread_setname_np(pthread_self(), "mesh-lookup");
    errno = 0;
    const int result = getaddrinfo(job->host->name, NULL, &hints, &found);
    const int error = result != 0 ? lookup_translate_error(result) : UV_EAI_NODATA;
    lookup_add_family(&addresses, found, AF_INET, LOOKUP_ADDRESSES_MAX / 2); /* IPv4 first: BEAM nodes listen there */
    lookup_add_family(&addresses, found, AF_INET6, LOOKUP_ADDRESSES_MAX - 1);
    uv_freeaddrinfo(found);
    lookup_end_job(job, addresses.count > 0 ? 0 : error, &addresses);
    return NULL;
}

/* ---- the loop's thread ------------------------------------------------------------------------------------------- */

static void lookup_on_closed(uv_handle_t *handle)
{
    struct lookup *l = handle->data;
    if (--l->handles > 0)
        return;
    const struct lookup_fns *fns = l->fns;
    void *context = l->context;
    free(l);
    fns->closed(context);
}

void lookup_cancel(struct lookup *l)
{
    pthread_mutex_lock(&lookup_table.lock);
    list_unlink(&l->in);
    pthread_mutex_unlock(&lookup_table.lock);
    uv_close((uv_handle_t *)&l->timer, lookup_on_closed);
    uv_close((uv_handle_t *)&l->wake, lookup_on_closed);
}

/* Whether host is this machine's name. Loopback is then tried last, because the name may have no address, or one
 * where local nodes do not listen: Debian gives it 127.0.1.1. */
static bool lookup_is_self(const char *host)
{
    char self[256] = "";
    const size_t len = strlen(host);
    return gethostname(self, sizeof self - 1) == 0 && strncasecmp(host, self, len) == 0 &&
           (self[len] == '\0' || self[len] == '.');
}

static void lookup_finish(struct lookup *l, int error, struct lookup_addresses *addresses)
{
    const char *loopback = lookup_is_self(l->host->name) ? loopback_address() : NULL;
    assert(addresses->count < LOOKUP_ADDRESSES_MAX); /* lookup_run_job leaves room for loopback */
    if (loopback != NULL && socket_parse(loopback, 0, &addresses->list[addresses->count]))
        addresses->count++;
    lookup_cancel(l);
    l->fns->found(l->context, addresses->count > 0 ? 0 : error, addresses);
}

static void lookup_check(struct lookup *l)
{
    const struct lookup_host *host = l->host;
    const uint64_t now_ms = os_now_ms();
    pthread_t thread;
    pthread_mutex_lock(&lookup_table.lock);
    const bool is_long_gone = host->unknown_ms != 0 && now_ms >= host->unknown_ms + LOOKUP_LONG_GONE_MS;
    const bool answered = l->answered || (is_long_gone && now_ms < host->settled_ms + LOOKUP_REPEAT_MS);
    const int error = answered ? host->error : UV_EAI_AGAIN;
    struct lookup_addresses addresses = host->known;
    const bool done =
        answered || now_ms >= l->started_ms + (addresses.count > 0 ? LOOKUP_PATIENCE_MS : LOOKUP_TIMEOUT_MS);
    struct lookup_job *job = !done && lookup_needs_job(l, now_ms) ? lookup_add_job(l, now_ms) : NULL;
    pthread_mutex_unlock(&lookup_table.lock);
    if (job != NULL && !threads_start(&thread, NULL, lookup_run_job, job))
        lookup_end_job(job, UV_EAI_AGAIN, &addresses);
    if (done)
        lookup_finish(l, error, &addresses);
}

static void lookup_on_timer(uv_timer_t *timer)
{
    lookup_check(timer->data);
}

static void lookup_on_wake(uv_async_t *wake)
{
    lookup_check(wake->data);
}

bool lookup_parse(const char *host, struct lookup_addresses *out)
{
    if (!socket_parse(host, 0, &out->list[0]))
        return false;
    out->count = 1;
    return true;
}

struct lookup *lookup_start(uv_loop_t *loop, const char *host, bool untrusted, const struct lookup_fns *fns,
                            void *context)
{
    struct lookup *l = must_calloc(1, sizeof *l);
    *l = (struct lookup){
        .fns = fns, .context = context, .handles = 2, .started_ms = os_now_ms(), .untrusted = untrusted};
    l->timer.data = l->wake.data = l;
    const int error = uv_async_init(loop, &l->wake, lookup_on_wake);
    assert(error == 0); /* uv_async_init needs only a descriptor that uv_loop_init has opened */
    (void)error;
    uv_timer_init(loop, &l->timer);
    uv_timer_start(&l->timer, lookup_on_timer, 0, LOOKUP_CHECK_MS);
    pthread_mutex_lock(&lookup_table.lock);
    l->host = lookup_get_host(host);
    list_append(&l->host->waiting, &l->in);
    if (!untrusted)
        l->host->trusted_ms = l->started_ms;
    pthread_mutex_unlock(&lookup_table.lock);
    return l;
}
