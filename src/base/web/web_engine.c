/* The engine's thread, its sockets and timers, and the reuse of connections: see web_engine.h.
 *
 * Each job has a libcurl handle with a connection cache of its own, because libcurl scans a cache in every transfer. A
 * job that has succeeded stays idle for a while, and the next one with the same key takes over its handle. So requests
 * with different keys never share a connection or a TLS session, and libcurl can repeat a request only on a new socket,
 * which is refused. A connection has one transfer at a time, also with HTTP/2, so ending a transfer affects no other.
 *
 * An idle connection is closed once it is readable. Otherwise libcurl 7.88 would take a TLS close_notify for a sign of
 * life, and send a request after it. An HTTP/2 PING also closes the connection, since it looks the same from outside
 * TLS. Session tickets do not, since they precede the first response.
 *
 * libcurl starts a thread for each name that is not in its cache. While a job resolves a name, new jobs with its key
 * wait. The job outlives its transfer until the lookup ends, so a silent name server costs one thread for each key. */
#include "base/web/web_engine.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/minmax.h"
#include "base/util/os/os_clock.h"
#include "base/util/reason.h"
#include "base/util/threads/threads.h"
#include "base/web/web_address.h"
#include "base/web/web_client.h"
#include "base/web/web_curl.h"
#include "base/web/web_job.h"

enum { WEB_IDLE_MAX = 256, WEB_IDLE_MS = 30000, WEB_BATCH = 64, WEB_REFUSALS_MAX = 3, WEB_SLACK_MS = 100 };

/* A libcurl multi handle, which has its own DNS cache, and the time at which its timer is due. */
struct web_multi {
    struct web_engine *engine;
    void *handle;
    uint64_t due_ns;
};

/* A socket that libcurl uses. It can outlive its transfer, while libcurl (8.9 and later) shuts TLS down gracefully. */
struct web_socket {
    struct web_multi *multi; /* the multi handle that waits for the socket, or NULL */
    struct web_job *job;     /* the job that uses the socket, or keeps it open for reuse; may be NULL */
    struct list link;        /* its link in job->sockets */
    uint32_t events;         /* the events that epoll watches; 0 if the socket is not in the epoll set */
    int fd;
    uint32_t wanted; /* the events that libcurl last asked for */
};

struct web_engine {
    char *agent;
    int epoll, wakeup;
    pthread_t thread;
    atomic_bool is_stopping;
    atomic_bool is_asleep; /* set under the lock when the queue is empty; whoever clears it writes to `wakeup` */

    pthread_mutex_t lock; /* leaf lock for `queue` and for the `job` of each transfer */
    struct list queue;    /* jobs to begin, resume or cancel */

    struct web_multi multis[2];       /* indexed by is_untrusted, so that untrusted requests have their own handle */
    struct list all, resolving, idle; /* all jobs; those in a DNS lookup; those kept for reuse, oldest first */
    size_t idle_count, socket_count;
    struct web_socket **sockets; /* indexed by descriptor; an entry is NULL before its first use */
    uint64_t now_ns;
    struct wheel wheel;
};

/* ---- Requests from any thread ---- */

/* Queues a transfer's job for the engine's thread, and wakes that thread. Does nothing if the transfer has no job. */
static void web_engine_notify(struct web_engine *e, struct web_transfer *t, struct web_job *created, bool cancels)
{
    pthread_mutex_lock(&e->lock);
    struct web_job *job = t->job = created != NULL ? created : t->job;
    if (job != NULL && cancels)
        atomic_store_explicit(&job->is_cancelled, true, memory_order_relaxed);
    if (job != NULL && job->queued.next == NULL)
        list_append(&e->queue, &job->queued);
    pthread_mutex_unlock(&e->lock);
    if (job != NULL && atomic_exchange(&e->is_asleep, false))
        (void)eventfd_write(e->wakeup, 1);
}

void web_engine_start(void *engine, struct web_transfer *t)
{
    struct web_job *job = must_malloc(sizeof *job);
    *job = (struct web_job){.engine = engine, .transfer = t, .end.detail = ""};
    /* Large bodies use HTTP/1.1, since libcurl 7.88 spins if a 2xx arrives while HTTP/2 flow control blocks a body. */
    job->offers_http2 = t->request.allows_http2 && t->request.body.len <= UINT16_MAX;
    mesh_buf_init(&job->key);
    mesh_buf_init(&job->head);
    list_init(&job->waiters);
    list_init(&job->sockets);
    web_engine_notify(engine, t, job, false);
}

void web_engine_cancel(void *engine, struct web_transfer *t)
{
    web_engine_notify(engine, t, NULL, true);
}

void web_engine_resume(void *engine, struct web_transfer *t)
{
    web_engine_notify(engine, t, NULL, false);
}

/* ---- Callbacks of libcurl ---- */

static int web_engine_on_timer(void *handle, long timeout_ms, void *context)
{
    struct web_multi *multi = context;
    (void)handle;
    multi->due_ns = timeout_ms < 0 ? UINT64_MAX : multi->engine->now_ns + (uint64_t)timeout_ms * NS_PER_MS;
    return 0;
}

static struct web_socket *web_engine_socket(struct web_engine *e, int fd)
{
    if ((size_t)fd >= e->socket_count) {
        const size_t count = 2 * (size_t)fd + 1;
        e->sockets = array_must_resize((void *)e->sockets, e->socket_count, count, sizeof(struct web_socket *));
        e->socket_count = count;
    }
    if (e->sockets[fd] == NULL)
        e->sockets[fd] = must_calloc(1, sizeof(struct web_socket));
    e->sockets[fd]->fd = fd;
    return e->sockets[fd];
}

static void web_socket_assign(struct web_socket *s, struct web_job *job)
{
    list_remove(&s->link);
    s->job = job;
    if (job != NULL)
        list_append(&job->sockets, &s->link);
}

/* Sets the events that epoll watches on a socket. If epoll refuses, the socket's transfer times out. */
static void web_engine_watch(struct web_engine *e, int fd, uint32_t events)
{
    struct web_socket *s = web_engine_socket(e, fd);
    const int change = events == 0 ? EPOLL_CTL_DEL : s->events != 0 ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
    if (events != s->events)
        (void)epoll_ctl(e->epoll, change, fd, &(struct epoll_event){.events = events, .data.fd = fd});
    s->events = events;
}

static int web_engine_on_close(void *engine, int fd)
{
    web_engine_watch(engine, fd, 0);
    return close(fd);
}

/* libcurl's socket callback, which updates epoll. After a response, the socket stays in epoll for its idle period. */
static int web_engine_on_socket(void *easy, int fd, int wanted, void *context, void *unused)
{
    struct web_multi *multi = context;
    struct web_job *job = NULL; /* stays NULL for libcurl's internal handles */
    (void)unused;
    (void)libcurl.easy_getinfo(easy, CURLINFO_PRIVATE, &job);
    struct web_socket *s = web_engine_socket(multi->engine, fd);
    s->wanted = (wanted & CURL_POLL_IN ? EPOLLIN : 0U) | (wanted & CURL_POLL_OUT ? EPOLLOUT : 0U);
    if (wanted != CURL_POLL_REMOVE || job == NULL || !job->has_head)
        web_engine_watch(multi->engine, fd, s->wanted);
    s->multi = wanted != CURL_POLL_REMOVE ? multi : NULL;
    web_socket_assign(s, wanted != CURL_POLL_REMOVE ? job : NULL);
    if (wanted == CURL_POLL_REMOVE && job != NULL && job->transfer != NULL && !job->has_head)
        wheel_add(&multi->engine->wheel, &job->timer, multi->engine->now_ns); /* to run web_engine_try_next_address */
    return 0;
}

static int web_engine_on_lookup(void *resolver, void *reserved, void *context)
{
    struct web_job *job = context;
    (void)resolver, (void)reserved;
    if (!job->is_resolving && !job->has_socket) {
        list_append(&job->engine->resolving, &job->link);
        job->is_resolving = true;
    }
    return 0;
}

/* Queues the jobs that have waited for this job's name lookup. If failure is not NULL, they fail with that text. */
static void web_engine_end_lookup(struct web_job *job, const char *failure)
{
    list_remove(&job->link);
    job->is_resolving = false;
    LIST_FOR_EACH_SAFE (struct web_job, waiter, &job->waiters, link) {
        list_unlink(&waiter->link);
        if (failure != NULL)
            web_job_fail(waiter, WEB_ERROR_CONNECT, failure);
        web_engine_resume(job->engine, waiter->transfer);
    }
    list_init(&job->waiters); /* a no-op that tells the static analyser that the list is empty */
}

static int web_engine_on_connect(void *context, curlsocktype purpose, const struct curl_sockaddr *to)
{
    struct web_job *job = context;
    (void)purpose;
    web_engine_end_lookup(job, NULL);
    if (job->transfer == NULL)
        return -1;
    if (web_job_has_sent(job)) {
        web_job_fail(job, WEB_ERROR_BROKEN, "the connection was closed without a response");
        return -1;
    }
    wheel_add(&job->engine->wheel, &job->timer, job->engine->now_ns); /* runs web_engine_try_next_address */
    struct web_address address = {{[10] = 0xff, 0xff}};
    const char *bytes = (const char *)to + offsetof(struct curl_sockaddr, addr); /* the address is addrlen bytes long */
    if (to->family == AF_INET)
        memcpy(address.bytes + 12, bytes + offsetof(struct sockaddr_in, sin_addr), 4);
    else if (to->family == AF_INET6)
        memcpy(address.bytes, bytes + offsetof(struct sockaddr_in6, sin6_addr), 16);
    const struct web_route *route = &job->transfer->request.route;
    if (route->is_untrusted && !web_address_is_allowed(&address, route->allowed)) {
        job->has_refused_address = true;
        return -1;
    }
    job->has_socket = true;
    job->is_refused = false; /* a GOAWAY on the previous, idle connection may have set the flag */
    job->served = 0;
    return socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
}

/* ---- The life of a job ---- */

/* Removes the sockets of a job without a response from epoll, or adds them back. They must be out of epoll while
 * libcurl removes the job: it closes a connecting socket before reporting that, and another thread may then reuse the
 * descriptor. Sockets that are still open afterwards are shared with other jobs, so they are added back. */
static void web_engine_watch_unanswered(struct web_job *job, bool watches)
{
    if (!job->has_head)
        LIST_FOR_EACH (const struct web_socket, s, &job->sockets, link)
            web_engine_watch(job->engine, s->fd, watches ? s->wanted : 0);
}

static void web_engine_detach(struct web_job *job, bool keeps_handle)
{
    web_engine_watch_unanswered(job, false);
    if (job->multi != NULL)
        (void)libcurl.multi_remove_handle(job->multi->handle, job->easy);
    web_engine_watch_unanswered(job, true);
    while (!list_is_empty(&job->sockets))
        web_socket_assign(container_of(job->sockets.next, struct web_socket, link), NULL);
    libcurl.slist_free_all(job->headers); /* the libcurl handle still points here, until its next request */
    job->headers = NULL;
    job->multi = NULL;
    if (keeps_handle)
        return;
    libcurl.easy_cleanup(job->easy);
    (void)libcurl.share_cleanup(job->share);
    job->easy = job->share = NULL;
}

/* Frees a job whose transfer has ended. */
static void web_engine_discard(struct web_engine *e, struct web_job *job)
{
    e->idle_count -= job->link.next != NULL && !job->is_resolving;
    web_engine_end_lookup(job, NULL);
    web_engine_detach(job, false);
    wheel_remove(&e->wheel, &job->timer);
    list_unlink(&job->all);
    mesh_buf_fini(&job->key);
    free(job);
}

/* Keeps a successful job's libcurl handle for reuse, and watches its connection so that a close is noticed. */
static void web_engine_make_idle(struct web_engine *e, struct web_job *job)
{
    int fd = -1;
    (void)libcurl.easy_getinfo(job->easy, CURLINFO_ACTIVESOCKET, &fd);
    web_engine_detach(job, true);
    if (fd >= 0) {
        web_socket_assign(web_engine_socket(e, fd), job);
        web_engine_watch(e, fd, EPOLLIN);
    }
    list_append(&e->idle, &job->link);
    e->idle_count++;
    wheel_add(&e->wheel, &job->timer, e->now_ns + (uint64_t)WEB_IDLE_MS * NS_PER_MS);
}

/* Discards an idle job if its connection is readable, which counts as closed. It polls, as epoll's events may lag. */
static bool web_engine_discard_if_closed(struct web_engine *e, struct web_job *job)
{
    const int fd = list_is_empty(&job->sockets) ? -1 : container_of(job->sockets.next, struct web_socket, link)->fd;
    if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) == 0)
        return false;
    web_engine_discard(e, job);
    return true;
}

static void web_engine_end(struct web_engine *e, struct web_job *job, CURLcode code)
{
    struct web_transfer *t = job->transfer;
    pthread_mutex_lock(&e->lock);
    t->job = NULL;
    list_remove(&job->queued);
    pthread_mutex_unlock(&e->lock);
    web_job_conclude(job, code);
    const struct web_end end = job->end;
    const size_t idle_max = job->lacks_descriptors ? 0 : WEB_IDLE_MAX;
    job->transfer = NULL;
    wheel_remove(&e->wheel, &job->timer);
    if (end.error == WEB_OK) {
        web_engine_make_idle(e, job);
    } else if (job->is_resolving) {
        (void)libcurl.easy_setopt(job->easy, CURLOPT_CONNECTTIMEOUT_MS, 0L); /* so libcurl lets the lookup finish */
    } else {
        list_remove(&job->link);
        web_engine_discard(e, job);
    }
    while (e->idle_count > idle_max)
        web_engine_discard(e, container_of(e->idle.next, struct web_job, link));
    t->callbacks->on_end(t, &end);
}

/* Lets libcurl serve a socket or its timers, and ends the transfers that it has finished. */
static void web_engine_drive(struct web_multi *multi, int fd, int events)
{
    int count;
    if (fd == CURL_SOCKET_TIMEOUT)
        multi->due_ns = UINT64_MAX;
    (void)libcurl.multi_socket_action(multi->handle, fd, events, &count);
    for (const CURLMsg *m; (m = libcurl.multi_info_read(multi->handle, &count)) != NULL;) {
        struct web_job *job;
        (void)libcurl.easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &job);
        web_engine_end_lookup(job, job->is_resolving ? libcurl.easy_strerror(m->data.result) : NULL);
        if (job->transfer == NULL) {
            web_engine_discard(multi->engine, job);
        } else if (job->is_refused && job->head_bytes == 0 && job->refusals++ < WEB_REFUSALS_MAX) {
            web_engine_detach(job, false); /* the transfer restarts on a new connection */
            job->is_refused = job->has_socket = false;
            job->end = (struct web_end){.detail = ""};
            web_engine_resume(multi->engine, job->transfer);
        } else {
            web_engine_end(multi->engine, job, m->data.result);
        }
    }
}

static bool web_engine_make_key(struct web_job *job)
{
    const struct web_request *r = &job->transfer->request;
    const size_t scheme_len = min_u64(strcspn(r->url, "/") + 2, strlen(r->url));
    const struct web_ranges *allowed = r->route.allowed;
    const mesh_bytes origin = {r->url, scheme_len + strcspn(r->url + scheme_len, "/?#")};
    const mesh_bytes ranges = {allowed ? allowed->range : NULL, allowed ? allowed->count * sizeof *allowed->range : 0};
    return mesh_build(&job->key, "{~b, ~o, ~o, ~b, ~b, ~b, ~b}", origin, job->offers_http2, r->route.is_untrusted,
                      ranges, mesh_str(r->route.ca_file), mesh_str(r->route.cert_file),
                      mesh_str(r->route.key_file)) == MESH_OK;
}

/* Returns the last job in the list with the same key (origin and route) as `job`, or NULL. */
static struct web_job *web_engine_find(struct list *jobs, const struct web_job *job)
{
    for (struct list *at = jobs->prev; at != jobs; at = at->prev)
        if (bytes_equal(mesh_buf_bytes(&container_of(at, struct web_job, link)->key), mesh_buf_bytes(&job->key)))
            return container_of(at, struct web_job, link);
    return NULL;
}

/* Returns a job's deadline, which activity postpones. The job's timer is not moved, but rechecks this when it fires. */
static uint64_t web_engine_deadline_ns(const struct web_job *job)
{
    const uint64_t silence_ns = (uint64_t)job->transfer->request.silence_ms * NS_PER_MS;
    return job->is_paused ? job->deadline_ns : min_u64(job->deadline_ns, job->active_ns + silence_ns);
}

static void web_engine_begin(struct web_engine *e, struct web_job *job)
{
    struct web_job *other = job->refusals == 0 ? web_engine_find(&e->idle, job) : NULL;
    while (other != NULL && web_engine_discard_if_closed(e, other))
        other = web_engine_find(&e->idle, job);
    if (other != NULL) {
        job->easy = other->easy;
        job->share = other->share;
        job->served = other->served + 1;
        other->easy = other->share = NULL;
        web_engine_discard(e, other);
    } else if ((other = web_engine_find(&e->resolving, job)) != NULL) {
        list_append(&other->waiters, &job->link);
        return;
    }
    job->multi = &e->multis[job->transfer->request.route.is_untrusted];
    /* libcurl gives each address half of this connect timeout. With WEB_SLACK_MS added, the job's timer fires first. */
    const uint64_t left_ms = (max_u64(web_engine_deadline_ns(job), e->now_ns) - e->now_ns) / NS_PER_MS + WEB_SLACK_MS;
    if (!web_job_prepare(job, e->agent) ||
        libcurl.easy_setopt(job->easy, CURLOPT_CONNECTTIMEOUT_MS, (long)min_u64(left_ms, INT32_MAX)) != 0 ||
        libcurl.easy_setopt(job->easy, CURLOPT_OPENSOCKETFUNCTION, web_engine_on_connect) != 0 ||
        libcurl.easy_setopt(job->easy, CURLOPT_CLOSESOCKETFUNCTION, web_engine_on_close) != 0 ||
        libcurl.easy_setopt(job->easy, CURLOPT_CLOSESOCKETDATA, e) != 0 ||
        libcurl.easy_setopt(job->easy, CURLOPT_RESOLVER_START_FUNCTION, web_engine_on_lookup) != 0 ||
        libcurl.multi_add_handle(job->multi->handle, job->easy) != 0)
        web_engine_end(e, job, CURLE_FAILED_INIT);
    else /* starts at once, before a reused connection can close, and so that later jobs can share its DNS lookup */
        web_engine_drive(job->multi, CURL_SOCKET_TIMEOUT, 0);
}

/* Begins, resumes or cancels a job that was taken from the queue. */
static void web_engine_serve(struct web_engine *e, struct web_job *job)
{
    const bool is_new = job->all.next == NULL, resumes = job->is_paused;
    CURLcode code = is_new && !web_engine_make_key(job) ? CURLE_OUT_OF_MEMORY : CURLE_OK;
    if (is_new) {
        list_append(&e->all, &job->all);
        job->deadline_ns = e->now_ns + (uint64_t)job->transfer->request.timeout_ms * NS_PER_MS;
    }
    if (resumes && job->offers_http2)
        LIST_FOR_EACH (const struct web_socket, s, &job->sockets, link)
            web_engine_watch(e, s->fd, s->wanted);
    if (is_new || resumes) {
        job->is_paused = false;
        job->active_ns = e->now_ns;
        wheel_add(&e->wheel, &job->timer, web_engine_deadline_ns(job));
    }
    if (code != 0 || job->end.error != WEB_OK || atomic_load_explicit(&job->is_cancelled, memory_order_relaxed) ||
        (resumes && (code = libcurl.easy_pause(job->easy, 0)) != 0))
        web_engine_end(e, job, code);
    else if (job->multi == NULL && job->link.next == NULL)
        web_engine_begin(e, job);
}

/* After an address has failed, libcurl 7.88 waits without a socket or a timer. Pausing and resuming the transfer makes
 * it try the next address. */
static void web_engine_try_next_address(struct web_job *job)
{
    if (job->multi != NULL && list_is_empty(&job->sockets) && !web_job_has_sent(job) &&
        libcurl.easy_pause(job->easy, CURLPAUSE_SEND) == 0)
        (void)libcurl.easy_pause(job->easy, 0);
}

/* Whether a job has really timed out. It asks the kernel about recent activity on the job's sockets, since libcurl also
 * reads on its timers, and this thread may have stalled. */
static bool web_engine_is_overdue(const struct web_engine *e, struct web_job *job)
{
    LIST_FOR_EACH (const struct web_socket, s, &job->sockets, link) {
        struct tcp_info tcp = {0};
        (void)getsockopt(s->fd, IPPROTO_TCP, TCP_INFO, &tcp, &(socklen_t){sizeof tcp});
        if (poll(&(struct pollfd){.fd = s->fd, .events = (short)s->events}, 1, 0) > 0)
            job->active_ns = e->now_ns;
        else if (tcp.tcpi_state == TCP_ESTABLISHED)
            job->active_ns = max_u64(job->active_ns, os_now_ns() - (uint64_t)tcp.tcpi_last_data_recv * NS_PER_MS);
    }
    return web_engine_deadline_ns(job) <= e->now_ns;
}

static void web_engine_expire(struct web_engine *e, struct web_job *job)
{
    if (job->transfer == NULL) {
        web_engine_discard(e, job);
    } else if (web_engine_deadline_ns(job) > e->now_ns || !web_engine_is_overdue(e, job)) {
        wheel_add(&e->wheel, &job->timer, web_engine_deadline_ns(job));
        web_engine_try_next_address(job);
    } else {
        const bool is_late = job->deadline_ns <= e->now_ns;
        web_job_fail(job, WEB_ERROR_TIMEOUT,
                     is_late ? "the transfer took too long" : "the server was silent for too long");
        web_engine_end(e, job, CURLE_OK);
    }
}

/* ---- The thread ---- */

/* Removes and returns the first job of the queue, or NULL. */
static struct web_job *web_engine_take(struct web_engine *e)
{
    pthread_mutex_lock(&e->lock);
    struct web_job *job = list_is_empty(&e->queue) ? NULL : container_of(e->queue.next, struct web_job, queued);
    if (job != NULL)
        list_unlink(&job->queued);
    pthread_mutex_unlock(&e->lock);
    return job;
}

static void web_engine_on_event(struct web_engine *e, int fd, uint32_t events)
{
    const struct web_socket *s = e->sockets[fd];
    const int ready = (events & ~(uint32_t)EPOLLOUT ? CURL_POLL_IN : 0) | (events & EPOLLOUT ? CURL_POLL_OUT : 0);
    if (s->job != NULL)
        s->job->active_ns = e->now_ns;
    /* A paused transfer that may use HTTP/2 is not read, because libcurl would buffer a whole flow-control window. */
    const bool must_not_read = s->job != NULL && s->job->is_paused && s->job->offers_http2;
    if (s->multi != NULL && !must_not_read)
        web_engine_drive(s->multi, fd, ready);
    else if (s->multi == NULL && s->job != NULL)
        (void)web_engine_discard_if_closed(e, s->job);
    else
        web_engine_watch(e, fd, 0);
}

static void web_engine_poll(struct web_engine *e)
{
    struct epoll_event events[WEB_BATCH];
    for (int i = 0; i < 2; i++)
        if (e->multis[i].due_ns <= e->now_ns)
            web_engine_drive(&e->multis[i], CURL_SOCKET_TIMEOUT, 0);
    pthread_mutex_lock(&e->lock);
    const bool sleeps = list_is_empty(&e->queue);
    atomic_store(&e->is_asleep, sleeps);
    pthread_mutex_unlock(&e->lock);
    const uint64_t due_ns = min_u64(wheel_next_ns(&e->wheel), min_u64(e->multis[0].due_ns, e->multis[1].due_ns));
    const uint64_t wait_ms = !sleeps || due_ns <= e->now_ns ? 0 : (due_ns - e->now_ns - 1) / NS_PER_MS + 1;
    const int count = epoll_wait(e->epoll, events, WEB_BATCH, (int)min_u64(wait_ms, INT32_MAX));
    e->now_ns = os_now_ns();
    atomic_store(&e->is_asleep, false);
    for (int i = 0; i < count; i++)
        if (events[i].data.fd != e->wakeup)
            web_engine_on_event(e, events[i].data.fd, events[i].events);
    wheel_advance(&e->wheel, e->now_ns);
    for (struct timer *timer; (timer = wheel_pop(&e->wheel)) != NULL;)
        web_engine_expire(e, container_of(timer, struct web_job, timer));
}

/* The engine's thread. At shutdown it closes the connections itself, because SIGPIPE is blocked on this thread. */
static void *web_engine_run(void *engine)
{
    struct web_engine *e = engine;
    struct web_job *job;
    while (!atomic_load(&e->is_stopping)) {
        for (int i = 0; i < WEB_BATCH && (job = web_engine_take(e)) != NULL; i++)
            web_engine_serve(e, job);
        web_engine_poll(e);
    }
    while ((job = web_engine_take(e)) != NULL || !list_is_empty(&e->all)) {
        job = job != NULL ? job : container_of(e->all.next, struct web_job, all);
        atomic_store_explicit(&job->is_cancelled, true, memory_order_relaxed);
        (job->transfer != NULL ? web_engine_serve : web_engine_discard)(e, job);
    }
    return NULL;
}

static void web_engine_free(struct web_engine *e)
{
    for (int i = 0; i < 2; i++)
        (void)libcurl.multi_cleanup(e->multis[i].handle);
    close(e->epoll);
    close(e->wakeup);
    pthread_mutex_destroy(&e->lock);
    for (size_t fd = 0; fd < e->socket_count; fd++)
        free(e->sockets[fd]);
    free(e->sockets);
    free(e->agent);
    free(e);
}

static bool web_engine_init_multi(struct web_engine *e, struct web_multi *multi)
{
    *multi = (struct web_multi){.engine = e, .handle = libcurl.multi_init(), .due_ns = UINT64_MAX};
    /* libcurl 8.20 and later share 20 threads among DNS lookups. This lifts that limit, because hanging lookups would
     * use up the threads and block the cleanup. */
    (void)libcurl.multi_setopt(multi->handle, CURLMOPT_RESOLVE_THREADS_MAX, (long)INT32_MAX);
    (void)libcurl.multi_setopt(multi->handle, CURLMOPT_QUICK_EXIT, 1L);
    return multi->handle != NULL &&
           libcurl.multi_setopt(multi->handle, CURLMOPT_SOCKETFUNCTION, web_engine_on_socket) == 0 &&
           libcurl.multi_setopt(multi->handle, CURLMOPT_SOCKETDATA, multi) == 0 &&
           libcurl.multi_setopt(multi->handle, CURLMOPT_TIMERFUNCTION, web_engine_on_timer) == 0 &&
           libcurl.multi_setopt(multi->handle, CURLMOPT_TIMERDATA, multi) == 0;
}

int web_engine_create(const char *agent, struct web_engine **engine, mesh_reason *why)
{
    if (!web_curl_load())
        return reason_set(why, MESH_ESYSTEM, "fetches need " WEB_CLIENT_LIBRARY);
    struct web_engine *e = must_calloc(1, sizeof *e);
    e->agent = must_strdup(agent);
    e->epoll = epoll_create1(EPOLL_CLOEXEC);
    e->wakeup = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    e->now_ns = os_now_ns();
    pthread_mutex_init(&e->lock, NULL);
    list_init(&e->queue);
    list_init(&e->all);
    list_init(&e->resolving);
    list_init(&e->idle);
    wheel_init(&e->wheel, WHEEL_FINE, e->now_ns);
    struct epoll_event wakeup = {.events = EPOLLIN | EPOLLET, .data.fd = e->wakeup}; /* edge-triggered, so never read */
    if (epoll_ctl(e->epoll, EPOLL_CTL_ADD, e->wakeup, &wakeup) != 0 || !web_engine_init_multi(e, &e->multis[0]) ||
        !web_engine_init_multi(e, &e->multis[1]) || !threads_start(&e->thread, NULL, web_engine_run, e)) {
        web_engine_free(e);
        return reason_set(why, MESH_ESYSTEM, "no file descriptor or thread is available for fetches");
    }
    pthread_setname_np(e->thread, "mesh-fetch");
    *engine = e;
    return MESH_OK;
}

void web_engine_destroy(void *engine)
{
    struct web_engine *e = engine;
    atomic_store(&e->is_stopping, true);
    (void)eventfd_write(e->wakeup, 1);
    pthread_join(e->thread, NULL);
    web_engine_free(e);
}
