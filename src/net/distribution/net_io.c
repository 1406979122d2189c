/* Start, stop and accessors of the net, a node's connections to other nodes.
 *
 * Stopping has four steps: the links close (net_write_io.c); worker 0 closes its handles; each worker closes its own
 * part; and the last worker wakes net_stop. */
#include "net/distribution/net_io.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/defs/cookie.h"
#include "base/util/defs/defaults.h"
#include "base/util/os/loopback.h"
#include "base/util/reason.h"
#include "base/util/siphash.h"
#include "base/util/threads/descriptors.h"
#include "base/util/threads/wait.h"
#include "net/distribution/codec/flags.h"

enum { LOGS_PER_SECOND = 5, NET_TICKTIME_MIN_MS = 1000 };

struct net_reason net_reason_of_error(int error, enum net_end_reason otherwise)
{
    const bool is_unresolved = error <= UV_EAI_ADDRFAMILY && error >= UV_EAI_PROTOCOL; /* getaddrinfo's errors */
    const enum net_end_reason why = is_unresolved ? NET_UNRESOLVED : otherwise;
    return (struct net_reason){.why = descriptors_exhausted(error) ? NET_DESCRIPTORS : why, .error = error};
}

bool net_reason_lacks_host(const struct net_reason *reason)
{
    return reason->why == NET_UNRESOLVED && (reason->error == UV_EAI_NONAME || reason->error == UV_EAI_NODATA);
}

const char *net_reason_text(const struct net_reason *reason)
{
    static const char *const texts[] = {
#define NET_TEXT(name, text) (text),
        NET_REASONS(NET_TEXT)
#undef NET_TEXT
    };
    if (reason->why == NET_UNRESOLVED && !net_reason_lacks_host(reason))
        return NET_RESOLVER_TEXT;
    return reason->refusal != REFUSAL_NONE ? refusal_text(reason->refusal) : texts[reason->why];
}

uint32_t net_hash(mesh_bytes name)
{
    /* Spreading names over workers needs no secret key. */
    return (uint32_t)siphash13((struct siphash_key){0, 0}, name.data, name.len);
}

void net_refused(struct net *net, mesh_bytes peer, enum refusal refusal)
{
    net_count(&net->refusals[refusal], 1);
    log_limited(&net->runtime->log, &net->log_refused, clock_now_ns(), MESH_LOG_WARN, "peer rejected",
                log_bytes("peer", peer), log_bytes("why", mesh_str(refusal_text(refusal))));
}

/* ---- worker 0: deadlines ----------------------------------------------------------------------------------------- */

static void net_on_deadline_timer(uv_timer_t *timer)
{
    struct net *net = timer->data;
    const uint64_t now_ms = clock_now_ms();
    attempt_check_deadlines(net, now_ms);
    dial_check_deadlines(net, now_ms);
    if (!resume_redial_due(net, now_ms) && net->attempts == NULL && list_is_empty(&net->dials))
        uv_timer_stop(timer);
}

void net_start_deadline_timer(struct net *net)
{
    if (uv_is_active((uv_handle_t *)&net->deadline_timer) || uv_is_closing((uv_handle_t *)&net->deadline_timer))
        return;
    uv_update_time(net->deadline_timer.loop);
    uv_timer_start(&net->deadline_timer, net_on_deadline_timer, NET_DEADLINE_CHECK_MS, NET_DEADLINE_CHECK_MS);
}

/* ---- worker 0: credentials --------------------------------------------------------------------------------------- */

static int64_t net_wall_s(void)
{
    return (int64_t)(clock_wall_ms() / 1000);
}

void net_reload_credentials(struct net *net)
{
    const uint64_t start_ns = os_now_ns();
    const uint32_t usual_ms = wait_budget_allows(&net->reload_budget, start_ns) ? NET_RELOAD_WAIT_MS : 0;
    credentials_refresh(net->credentials, net_wall_s(),
                        net->options.tls_wait_ms != 0 ? net->options.tls_wait_ms : usual_ms);
    wait_budget_spend(&net->reload_budget, start_ns);
}

static void net_on_reload_timer(uv_timer_t *timer)
{
    net_reload_credentials(timer->data);
}

/* ---- worker 0: start --------------------------------------------------------------------------------------------- */

static void net_on_paused(void *context, int error)
{
    struct net *net = context;
    log_limited(&net->runtime->log, &net->log_accept, clock_now_ns(), MESH_LOG_ERROR,
                "cannot accept connections; pausing", log_bytes("why", mesh_str(descriptors_explain(-error).text)));
}

static const struct acceptor_fns net_acceptor_fns = {
    .accept = socket_accept, .accepted = attempt_accept, .paused = net_on_paused, .closed = net_note_closed};

/* Reports the result of the start to net_create. error is 0 or a negative errno. */
static void net_report_start(void *context, int error)
{
    struct net *net = context;
    pthread_mutex_lock(&net->lock);
    net->started = error == 0;
    net->start_error = error;
    pthread_cond_broadcast(&net->changed);
    pthread_mutex_unlock(&net->lock);
}

/* Starts accepting peers. The node ignores epmd's creation (incarnation number): its pids already have another. */
static void net_start_accepting(struct net *net)
{
    uv_loop_t *loop = &net->runtime->workers[0].loop;
    net->config.creation = net->runtime->creation;
    int error = acceptor_open(&net->acceptor, loop, net->listener, &net_acceptor_fns, net) == MESH_OK ? 0 : -EIO;
    if (error == 0) {
        net->listener = -1;
        net->open_count++;
    }
    if (error == 0 && net->ops->created != NULL)
        net->refused = net->ops->created(net->context, net);
    net_report_start(net, net->refused != MESH_OK ? -ECANCELED : error);
}

static void net_on_registered(void *context, uint32_t creation)
{
    struct net *net = context;
    (void)creation;
    if (net->config.creation == 0)
        net_start_accepting(net);
    else
        log_text(&net->runtime->log, MESH_LOG_INFO, "re-registered with epmd");
}

static void net_on_lost(void *context, int error)
{
    struct net *net = context;
    log_limited(&net->runtime->log, &net->log_epmd, clock_now_ns(), MESH_LOG_WARN, "not registered with epmd; retrying",
                log_bytes("why", mesh_str(descriptors_explain(error).text)));
}

static const struct epmd_register_fns net_register_fns = {
    .registered = net_on_registered, .failed = net_report_start, .lost = net_on_lost, .closed = net_note_closed};

static void net_run_start(struct worker *w, struct poll_callback *e)
{
    struct net *net = container_of(e, struct net, start);
    const struct net_options *o = &net->options;
    uv_timer_init(&w->loop, &net->deadline_timer);
    uv_timer_init(&w->loop, &net->reload_timer);
    uv_idle_init(&w->loop, &net->turn_idle);
    net->deadline_timer.data = net->reload_timer.data = net->turn_idle.data = net;
    net->open_count = 3;
    const uint32_t reload_ms = o->tls_reload_ms != 0 ? o->tls_reload_ms : NET_RELOAD_MS;
    if (net->credentials != NULL)
        uv_timer_start(&net->reload_timer, net_on_reload_timer, reload_ms, reload_ms);
    if (o->no_epmd || o->unregistered) {
        net_start_accepting(net);
        return;
    }
    const struct epmd_register_options registration = {.alive = {o->name, strcspn(o->name, "@")},
                                                       .port = net->port,
                                                       .hidden = o->hidden,
                                                       .epmd_port = o->epmd_port,
                                                       .serve = !o->no_epmd_server,
                                                       .addresses = o->epmd_address,
                                                       .logger = &net->runtime->log};
    net->open_count++;
    net->registration = epmd_register_start(&w->loop, &registration, &net_register_fns, net);
}

/* ---- worker 0: stop ---------------------------------------------------------------------------------------------- */

static void net_on_handle_closed(uv_handle_t *handle)
{
    net_note_closed(handle->data);
}

/* Closes the handles and the port after the last link has ended. With the port closed, peers would give up resuming. */
static void net_continue_stop(struct net *net)
{
    if (!net->closing || net->links != NULL)
        return;
    if (!uv_is_closing((uv_handle_t *)&net->deadline_timer)) {
        uv_close((uv_handle_t *)&net->turn_idle, net_on_handle_closed);
        uv_close((uv_handle_t *)&net->reload_timer, net_on_handle_closed);
        uv_close((uv_handle_t *)&net->deadline_timer, net_on_handle_closed);
        if (net->listener >= 0)
            socket_close(net->listener);
        else
            acceptor_close(&net->acceptor);
        attempt_end_all(net);
    }
    if (net->open_count > 0)
        return;
    for (uint32_t i = 0; i < net->part_count; i++)
        worker_defer_to_poll(net->parts[i].worker, &net->parts[i].close);
}

static void net_run_stop(struct worker *w, struct poll_callback *e)
{
    struct net *net = container_of(e, struct net, stop);
    (void)w;
    assert(net_is_stopping(net) && !net->closing);
    if (net->registration != NULL)
        epmd_register_stop(net->registration);
    attempt_end_all(net);
    dial_stop(net);
    for (struct net_link *link = net->links; link != NULL; link = link->next)
        worker_defer_to_poll(link->part->worker, &net_link_hold(link)->close);
    net->closing = true;
    net_continue_stop(net);
}

void net_note_closed(void *context)
{
    struct net *net = context;
    assert(net->open_count > 0);
    net->open_count--;
    net_continue_stop(net);
}

void net_unlist_link(struct worker *w, struct poll_callback *e)
{
    struct net_link *link = container_of(e, struct net_link, unlist);
    struct net *net = link->net;
    (void)w;
    pthread_mutex_lock(&net->lock);
    struct net_link **at = &net->links;
    while (*at != link)
        at = &(*at)->next;
    *at = link->next;
    pthread_mutex_unlock(&net->lock);
    link_set_resume_phase(link, RESUME_UNLISTED);
    attempt_on_link_ended(net, link->peer, link->conn);
    net_link_release(link);
    net_continue_stop(net);
}

/* ---- create ------------------------------------------------------------------------------------------------------ */

static bool net_is_outstanding(void *context, uint32_t challenge)
{
    struct net *net = context;
    return peers_outstanding(&net->peers, challenge);
}

/* Validates the options and fills in defaults, some from the environment. */
static int net_resolve_options(struct net_options *o, mesh_reason *detail)
{
    const char *text;
    if (!names_valid_node(mesh_str(o->name)))
        return reason_set(detail, MESH_EBADNAME, "name: expected alive@host");
    if (o->cookie.len == 0)
        return reason_set(detail, MESH_EINVAL, "cookie: must not be empty");
    const bool is_exposed = (o->listen == NULL || !loopback_is_host(o->listen)) && o->tls_cert == NULL;
    if (is_exposed && !o->allow_plain && (cookie_is_short(o->cookie) || cookie_is_short(o->old_cookie)))
        return reason_set(detail, MESH_EINVAL, "%s: " COOKIE_SHORT_REFUSAL,
                          cookie_is_short(o->cookie) ? "cookie" : "old_cookie");
    if (!epmd_port(o->epmd_port, &o->epmd_port, &text))
        return reason_set(detail, MESH_EINVAL, "ERL_EPMD_PORT: expected 1 to 65535: %s", text);
    if (o->ticktime_ms == 0)
        o->ticktime_ms = DEFAULT_NET_TICKTIME_MS;
    if (o->ticktime_ms < NET_TICKTIME_MIN_MS)
        return reason_set(detail, MESH_EINVAL, "ticktime_ms: expected 1000 or more");
    if (o->probe_ms == 0)
        o->probe_ms = NET_PROBE_MS;
    if (o->probe_ms > o->ticktime_ms)
        o->probe_ms = o->ticktime_ms;
    if (o->epmd_address == NULL)
        o->epmd_address = getenv("ERL_EPMD_ADDRESS");
    return MESH_OK;
}

static int net_open_listener(const struct net_options *o, int *fd, mesh_reason *detail)
{
    union socket_address address;
    if (o->listen != NULL && !socket_parse(o->listen, o->port, &address))
        return reason_set(detail, MESH_EINVAL, "listen: expected an address: %s", o->listen);
    *fd = o->listen != NULL ? socket_listen(&address) : socket_listen_all(o->port);
    if (*fd >= 0)
        return MESH_OK;
    return reason_set(detail, MESH_ESYSTEM, "cannot listen on %s%sport %u: %s", o->listen != NULL ? o->listen : "",
                      o->listen != NULL ? " " : "", (unsigned)o->port, descriptors_explain(*fd).text);
}

static int net_read_credentials(const struct net_options *o, struct logger *logger, struct credentials **out,
                                mesh_reason *detail)
{
    const struct credentials_files files = {o->tls_cert, o->tls_key, o->tls_ca};
    mesh_reason why;
    *out = NULL;
    if (files.cert == NULL && files.key == NULL && files.ca == NULL)
        return MESH_OK;
    if (files.cert == NULL || files.key == NULL || files.ca == NULL)
        return reason_set(detail, MESH_EINVAL, "TLS: expected a certificate, its key and a CA certificate");
    const int error = credentials_create(&files, names_host(mesh_str(o->name)), logger, net_wall_s(), out, &why);
    return error == MESH_OK ? MESH_OK : reason_set(detail, error, "TLS: %s", why.text);
}

static struct net *net_make(struct runtime *rt, const struct net_options *o, const struct net_ops *ops, void *context,
                            int listener, struct credentials *credentials)
{
    struct net *net = must_calloc(1, sizeof *net);
    net->runtime = rt;
    net->options = *o;
    net->options.name = must_strdup(o->name);
    net->options.cookie.data = must_copy(o->cookie.data, o->cookie.len);
    net->options.old_cookie.data = o->old_cookie.len > 0 ? must_copy(o->old_cookie.data, o->old_cookie.len) : NULL;
    net->options.listen = NULL; /* the address is not needed after the start */
    net->options.epmd_address = must_strdup(o->epmd_address);
    net->options.tls_cert = net->options.tls_key = net->options.tls_ca = NULL;
    net->credentials = credentials;
    net->terms.bytes = o->receive.max_message != 0 ? o->receive.max_message : FRAME_MAX_MESSAGE;
    net->ops = ops;
    net->context = context;
    net->listener = listener;
    net->port = socket_port(listener);
    if (o->dial_port == 0)
        net->options.dial_port = net->port;
    net->config = (struct handshake_config){.name = mesh_str(net->options.name),
                                            .cookie = net->options.cookie,
                                            .old_cookie = net->options.old_cookie,
                                            .flags = (o->hidden ? DIST_OFFERED & ~DIST_PUBLISHED : DIST_OFFERED) |
                                                     DIST_NEWER | DIST_HDR_ATOM_CACHE | DIST_MESH | DIST_RESUME |
                                                     DIST_COMPACT | DIST_COMPACT_FULL,
                                            .serving_state = HANDSHAKE_NEWCOMER,
                                            .outstanding = net_is_outstanding,
                                            .context = net};
    pthread_mutex_init(&net->lock, NULL);
    wait_init_cond(&net->changed);
    list_init(&net->dials);
    list_init(&net->turns);
    peers_init(&net->peers, mesh_str(net->options.name), o->half_open_max);
    net->log_refused = net->log_skipped = net->log_accept = net->log_epmd =
        (struct log_limit)LOG_LIMIT(LOGS_PER_SECOND);
    net->start.run = net_run_start;
    net->stop.run = net_run_stop;
    net->part_count = rt->worker_count;
    atomic_init(&net->open_parts, rt->worker_count);
    net->parts = must_calloc(net->part_count, sizeof *net->parts);
    for (uint32_t i = 0; i < net->part_count; i++)
        net_worker_init(&net->parts[i], net, &rt->workers[i]);
    return net;
}

static int net_explain(const struct net *net, int error, mesh_reason *detail)
{
    static const char no_loopback[] =
        "this machine has no loopback address, and the node cannot run an epmd of its own";
    if (error == -ECANCELED)
        return net->refused;
    if (error == -EEXIST)
        return reason_set(detail, MESH_EEXISTS, "the name %s: already registered with epmd by another node",
                          net->options.name);
    return reason_set(detail, MESH_ESYSTEM, "cannot register with epmd, port %u: %s", (unsigned)net->options.epmd_port,
                      error == -ENETDOWN ? no_loopback : descriptors_explain(error).text);
}

int net_create(struct runtime *rt, const struct net_options *options, const struct net_ops *ops, void *context,
               struct net **out, mesh_reason *detail)
{
    struct net_options filled = *options;
    struct credentials *credentials;
    int listener;
    detail->text[0] = '\0';
    if (thread_slot_current() != NULL)
        return MESH_ECONTEXT;
    int error = net_resolve_options(&filled, detail);
    if (error == MESH_OK)
        error = net_read_credentials(&filled, &rt->log, &credentials, detail);
    if (error != MESH_OK)
        return error;
    error = net_open_listener(&filled, &listener, detail);
    if (error != MESH_OK) {
        credentials_destroy(credentials);
        return error;
    }
    struct net *net = net_make(rt, &filled, ops, context, listener, credentials);
    *out = net;
    for (uint32_t i = 0; i < net->part_count; i++)
        worker_defer_to_poll(net->parts[i].worker, &net->parts[i].open);
    worker_defer_to_poll(&rt->workers[0], &net->start);
    pthread_mutex_lock(&net->lock);
    while (!net->started && net->start_error == 0)
        pthread_cond_wait(&net->changed, &net->lock);
    error = net->start_error;
    pthread_mutex_unlock(&net->lock);
    if (error == 0)
        return MESH_OK;
    error = net_explain(net, error, detail);
    *out = NULL;
    net_stop(net, 0);
    net_destroy(net);
    return error;
}

int net_stop(struct net *net, uint64_t until_ns)
{
    if (thread_slot_current() != NULL)
        return MESH_ECONTEXT;
    pthread_mutex_lock(&net->lock);
    assert(!net->stopping);
    net->stop_until_ns = until_ns;
    atomic_store_explicit(&net->stopping, true, memory_order_release);
    /* The callback runs after the dials that are queued so far. */
    worker_defer_to_poll(&net->runtime->workers[0], &net->stop);
    while (!net->stopped)
        pthread_cond_wait(&net->changed, &net->lock);
    pthread_mutex_unlock(&net->lock);
    return MESH_OK;
}

void net_destroy(struct net *net)
{
    assert(net->stopped && net->links == NULL && net->attempts == NULL && list_is_empty(&net->dials));
    peers_fini(&net->peers);
    credentials_destroy(net->credentials);
    SSL_CTX_free(net->key_context);
    for (uint32_t i = 0; i < net->part_count; i++)
        free(net->parts[i].buffer);
    free(net->parts);
    pthread_mutex_destroy(&net->lock);
    pthread_cond_destroy(&net->changed);
    free((void *)(uintptr_t)net->options.name);
    free((void *)(uintptr_t)net->options.cookie.data);
    free((void *)(uintptr_t)net->options.old_cookie.data);
    free((void *)(uintptr_t)net->options.epmd_address);
    free(net);
}

/* ---- from any thread --------------------------------------------------------------------------------------------- */

bool net_is_stopping(const struct net *net)
{
    return atomic_load_explicit(&net->stopping, memory_order_acquire);
}

bool net_certificate_matches(const struct net *net, mesh_bytes name)
{
    return net->credentials != NULL && credentials_match_host(credentials_certificate(net->credentials), name);
}

uint16_t net_listen_port(const struct net *net)
{
    return net->port;
}

void net_set_serving_state(struct net *net, enum serving_state serving_state)
{
    net->config.serving_state = serving_state;
}

void net_set_joining(struct net *net, bool is_joining)
{
    net->config.is_joining = is_joining;
}

void net_ask_for_serving_state(struct net *net, bool ask)
{
    net->needs_serving_state = ask;
}

/* A call of net_dial, deferred to worker 0. */
struct net_dial_call {
    struct poll_callback deferred;
    struct net *net;
    struct net_dial_options options;
    char name[];
};

static void net_run_dial(struct worker *w, struct poll_callback *e)
{
    struct net_dial_call *d = (struct net_dial_call *)e;
    (void)w;
    dial_add(d->net, d->name, d->options);
    free(d);
}

int net_dial(struct net *net, const char *name)
{
    return net_dial_with(net, name, (struct net_dial_options){0});
}

int net_dial_with(struct net *net, const char *name, struct net_dial_options options)
{
    const size_t len = strlen(name);
    struct net_dial_call *d = must_calloc(1, sizeof *d + len + 1);
    d->deferred.run = net_run_dial;
    d->net = net;
    d->options = options;
    memcpy(d->name, name, len);
    pthread_mutex_lock(&net->lock); /* the lock ensures that no dial is queued after net_stop's callback */
    bool stopping = net_is_stopping(net);
    if (!stopping)
        worker_defer_to_poll(&net->runtime->workers[0], &d->deferred);
    pthread_mutex_unlock(&net->lock);
    if (!stopping)
        return MESH_OK;
    free(d);
    return MESH_ESTOPPED;
}

struct net_link *net_find(struct net *net, mesh_bytes name)
{
    const uint32_t hash = net_hash(name);
    pthread_mutex_lock(&net->lock);
    struct net_link *link = net->links;
    while (link != NULL && !(link->hash == hash && bytes_equal_text(name, link->peer) &&
                             /* Acquire: pairs with the release in link_set_phase, so the link is initialized. */
                             atomic_load_explicit(&link->up, memory_order_acquire)))
        link = link->next;
    if (link != NULL)
        net_link_hold(link);
    pthread_mutex_unlock(&net->lock);
    return link;
}

static uint64_t net_load_counter(_Atomic uint64_t *n)
{
    return atomic_load_explicit(n, memory_order_relaxed);
}

void net_read_stats(struct net *net, struct net_stats *out)
{
    *out = (struct net_stats){.accepted = net_load_counter(&net->accepted),
                              .dialled = net_load_counter(&net->dialled),
                              .rejected = net_load_counter(&net->rejected),
                              .ups = net_load_counter(&net->ups),
                              .resumptions = net_load_counter(&net->resumptions),
                              .bytes_in = net_load_counter(&net->bytes_in),
                              .bytes_out = net_load_counter(&net->bytes_out),
                              .messages_in = net_load_counter(&net->messages_in)};
    pthread_mutex_lock(&net->lock);
    out->twin = net->twin;
    out->plain_peer = net->plain_peer;
    pthread_mutex_unlock(&net->lock);
    for (size_t i = 0; i < REFUSAL_KINDS; i++)
        out->refusals[i] = net_load_counter(&net->refusals[i]);
    if (net->credentials == NULL)
        return;
    const struct credentials_status tls = credentials_read_status(net->credentials);
    for (int i = 0; i < EXPIRY_PARTS; i++)
        out->expires_ms[i] = (uint64_t)tls.expires_s[i] * 1000;
    out->tls_files_refused = tls.refused;
}
