/* Statements on a connection of the PostgreSQL store: see postgres_connection.h. They run on the caller's thread.
 *
 * A silent server may be frozen or deposed, or may be waiting for a lock or a standby. In the last two cases a new
 * connection does not help: the old backend outlives its client and keeps its locks, so reconnecting soon would use up
 * the server's connections. So a wait continues while the monitor looks for another primary, and ends early only if one
 * is found or the node stops. Its own deadline is long, and doubles each time it passes. */
#include "store/postgres/postgres_connection.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/load.h"
#include "base/util/threads/threads.h"
#include "base/util/threads/wait.h"
#include "store/postgres/postgres.h"

enum {
    /* From this size of parameters on, postgres_send_large is used. It is more than a batch of small saves. */
    POSTGRES_LARGE_BYTES = 20 << 20,
    POSTGRES_DOUBLINGS_MAX = 4,
    POSTGRES_DOUBLED_MS = 3600000, /* a doubled deadline stays in force for this long */
};

struct postgres_times postgres_default_times = {
    .stall_ms = 2000, .silent_ms = 60000, .lock_ms = 30000, .idle_ms = 5000, .sweep_ms = 5000};

void postgres_sleep(pthread_cond_t *changed, pthread_mutex_t *lock, uint64_t until_ms)
{
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000), .tv_nsec = (long)(until_ms % 1000) * 1000000};
    pthread_cond_timedwait(changed, lock, &until);
}

/* ---- Connections ---- */

/* When a commit's wait for the standby is cancelled, the server sends a warning and then reports success. The text may
 * be translated and the SQLSTATE is generic, so the warning is recognized by its source file. Other warnings, such as
 * that of a near wraparound, accompany every commit and must not fail it. */
static void postgres_on_notice(void *arg, const PGresult *notice)
{
    struct postgres_conn *conn = arg;
    const char *severity = pq.resultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED),
               *file = pq.resultErrorField(notice, PG_DIAG_SOURCE_FILE);
    if ((severity == NULL || strcmp(severity, "WARNING") == 0) && (file == NULL || strstr(file, "syncrep") != NULL))
        conn->unconfirmed = true;
}

struct postgres_conn *postgres_adopt(PGconn *started)
{
    struct postgres_conn *conn = must_calloc(1, sizeof *conn);
    conn->pq = started;
    pq.setNoticeReceiver(started, postgres_on_notice, conn);
    return conn;
}

void postgres_disconnect(struct postgres_conn *conn)
{
    if (conn == NULL)
        return;
    pq.clear(conn->result);
    pq.finish(conn->pq);
    free(conn);
}

/* ---- Waits ---- */

struct postgres_wait postgres_wait_begin(uint32_t limit_ms)
{
    const uint64_t now_ms = os_now_ms();
    return (struct postgres_wait){now_ms, now_ms, now_ms, limit_ms};
}

/* Returns how many times the default deadline is doubled now. */
static unsigned postgres_doublings(const struct postgres *p, uint64_t now_ms)
{
    const bool recent = now_ms < atomic_load_explicit(&p->expired_ms, memory_order_relaxed) + POSTGRES_DOUBLED_MS;
    return recent ? atomic_load_explicit(&p->doublings, memory_order_relaxed) : 0;
}

int postgres_wait_check(struct postgres *p, const struct postgres_wait *wait, store_reason *why)
{
    const struct store *store = atomic_load_explicit(&p->store, memory_order_acquire);
    const uint64_t now_ms = os_now_ms();
    /* Even during a stop, a server that responds at once gets the time to do so. */
    if (now_ms - wait->began_ms >= STORE_GIVE_UP_POLL_MS &&
        (atomic_load_explicit(&p->sweeper.stopping, memory_order_relaxed) ||
         (store != NULL && store_ends_wait(store, clock_now_ns())))) {
        store_explain(why, "%s: no response before the node gave up waiting", p->name);
        return MESH_ESTOPPING;
    }
    const unsigned doublings = postgres_doublings(p, now_ms);
    const uint64_t limit_ms = wait->limit_ms != 0 ? wait->limit_ms : (uint64_t)p->times.silent_ms << doublings;
    if (now_ms - wait->heard_ms < limit_ms)
        return MESH_OK;
    store_explain_as(why, STORE_CAUSE_AWAY,
                     "%s: no response for %llu ms: check the server, its locks and its synchronous standbys", p->name,
                     (unsigned long long)limit_ms);
    return MESH_ETIMEOUT;
}

/* Doubles the default deadline, so that a statement that needs longer succeeds in the end. */
static void postgres_extend_deadline(struct postgres *p)
{
    const uint64_t now_ms = os_now_ms();
    const unsigned doublings = postgres_doublings(p, now_ms);
    atomic_store_explicit(&p->doublings, doublings + (doublings < POSTGRES_DOUBLINGS_MAX), memory_order_relaxed);
    atomic_store_explicit(&p->expired_ms, now_ms, memory_order_relaxed);
}

/* Makes the checks of postgres_poll, without its wait. It does not call libpq. */
static int postgres_watch(struct postgres *p, struct postgres_conn *conn, struct postgres_wait *wait, store_reason *why)
{
    const uint64_t now_ms = os_now_ms();
    if (now_ms - wait->asked_ms >= p->times.stall_ms) {
        wait->asked_ms = now_ms;
        postgres_request_search(p);
    }
    int error = postgres_wait_check(p, wait, why);
    if (error == MESH_ETIMEOUT && wait->limit_ms == 0)
        postgres_extend_deadline(p);
    if (error == MESH_OK && !postgres_is_current(p, conn)) {
        store_explain_as(why, STORE_CAUSE_AWAY, "%s: the primary has changed", p->name);
        error = MESH_EMOVED;
    }
    conn->lost = conn->lost || error != MESH_OK;
    return error;
}

int postgres_poll(struct postgres *p, struct postgres_conn *conn, short events, struct postgres_wait *wait, bool *ready,
                  store_reason *why)
{
    struct pollfd watched = {.fd = pq.socket(conn->pq), .events = events};
    *ready = watched.fd < 0 || poll(&watched, 1, STORE_GIVE_UP_POLL_MS) > 0;
    if (*ready && watched.fd >= 0)
        wait->heard_ms = wait->asked_ms = os_now_ms();
    return postgres_watch(p, conn, wait, why);
}

/* ---- Results ---- */

mesh_bytes postgres_bytes(const PGresult *result, int row, int column)
{
    if (pq.getisnull(result, row, column) != 0)
        return (mesh_bytes){NULL, 0};
    return (mesh_bytes){pq.getvalue(result, row, column), (size_t)pq.getlength(result, row, column)};
}

uint64_t postgres_number(const PGresult *result, int row, int column)
{
    return load_be64((const uint8_t *)pq.getvalue(result, row, column));
}

static bool postgres_is_success(const PGresult *result)
{
    const ExecStatusType status = result != NULL ? pq.resultStatus(result) : PGRES_FATAL_ERROR;
    return status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK;
}

/* Takes the results that have arrived, and returns whether they were the last. The server sends rows before it commits,
 * so an error can follow them; later errors only report the disconnect. */
static bool postgres_collect(struct postgres_conn *conn)
{
    while (pq.isBusy(conn->pq) == 0) {
        PGresult *next = pq.getResult(conn->pq);
        if (next == NULL) {
            const bool is_active = pq.transactionStatus(conn->pq) == PQTRANS_ACTIVE;
            if (is_active && conn->is_pipelined) /* only one of its statements has ended */
                continue;
            conn->lost = conn->lost || conn->result == NULL || pq.status(conn->pq) != CONNECTION_OK || is_active ||
                         conn->is_pipelined;
            return true;
        }
        if (conn->is_pipelined && pq.resultStatus(next) == PGRES_PIPELINE_SYNC) {
            pq.clear(next);
            conn->is_pipelined = pq.exitPipelineMode(conn->pq) == 0;
            continue;
        }
        const bool replaces = conn->result == NULL || postgres_is_success(conn->result);
        pq.clear(replaces ? conn->result : next);
        conn->result = replaces ? next : conn->result;
    }
    return false;
}

short postgres_pump(struct postgres_conn *conn)
{
    const int unsent = pq.flush(conn->pq);
    /* Reads twice: libpq may leave a part of a TLS record in OpenSSL's buffer, where poll does not see it. */
    for (int i = 0; i < 2; i++) {
        if (unsent < 0 || pq.consumeInput(conn->pq) == 0) {
            conn->lost = true;
            return 0;
        }
        if (postgres_collect(conn))
            return 0;
    }
    return unsent > 0 ? POLLIN | POLLOUT : POLLIN;
}

bool postgres_has_succeeded(const struct postgres_conn *conn)
{
    return !conn->lost && postgres_is_success(conn->result);
}

const char *postgres_failure(const struct postgres_conn *conn, const char **state)
{
    const bool has_error = conn->result != NULL && !postgres_is_success(conn->result);
    const char *code = has_error ? pq.resultErrorField(conn->result, PG_DIAG_SQLSTATE) : NULL;
    *state = code != NULL ? code : "";
    return has_error ? pq.resultErrorMessage(conn->result) : pq.errorMessage(conn->pq);
}

/* ---- Large statements ----
 *
 * Without blocking, libpq moves all unsent bytes to the front of its buffer whenever the socket is full, which takes 20
 * seconds for 256 MiB. So a large statement is sent in blocking mode, on a temporary thread. The caller keeps the
 * deadlines meanwhile, and ends that thread's wait by shutting the socket down. */

enum { POSTGRES_BYTES_PER_MS = 4000 }; /* a transfer at this rate is not taken for silence */

struct postgres_sender {
    PGconn *pq;
    const char *statement;
    const struct params *params;
    pthread_mutex_t lock; /* guards the fields below; a leaf lock */
    pthread_cond_t changed;
    bool ended, sent;
};

static void *postgres_run_sender(void *arg)
{
    struct postgres_sender *s = arg;
    const struct params *params = s->params;
    const bool sent = pq.setnonblocking(s->pq, 0) == 0 &&
                      pq.sendQueryParams(s->pq, s->statement, params->count, params->types, params->values,
                                         params->lengths, params->formats, 1) != 0 &&
                      pq.setnonblocking(s->pq, 1) == 0;
    pthread_mutex_lock(&s->lock);
    s->ended = true;
    s->sent = sent;
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

/* Waits briefly, and returns whether the thread is done. */
static bool postgres_sender_has_ended(struct postgres_sender *s)
{
    pthread_mutex_lock(&s->lock);
    if (!s->ended)
        postgres_sleep(&s->changed, &s->lock, os_now_ms() + STORE_GIVE_UP_POLL_MS);
    const bool ended = s->ended;
    pthread_mutex_unlock(&s->lock);
    return ended;
}

/* Waits for the sending thread. Its progress is not visible, so the time that the transfer may need counts as
 * progress. */
static int postgres_await_sender(struct postgres *p, struct postgres_conn *conn, struct postgres_sender *s,
                                 store_reason *why)
{
    struct postgres_wait wait = postgres_wait_begin(conn->limit_ms);
    const uint64_t allowed_ms = wait.began_ms + s->params->total_bytes / POSTGRES_BYTES_PER_MS;
    int error = MESH_OK;
    while (error == MESH_OK && !postgres_sender_has_ended(s)) {
        const uint64_t now_ms = os_now_ms();
        if (now_ms < allowed_ms)
            wait.heard_ms = now_ms;
        error = postgres_watch(p, conn, &wait, why);
    }
    return error;
}

/* Sends many megabytes of parameters, in time proportional to their size. Errors, which fill why and lose the
 * connection: those of postgres_poll, and MESH_ESYSTEM. */
static int postgres_send_large(struct postgres *p, struct postgres_conn *conn, const char *statement,
                               const struct params *params, store_reason *why)
{
    struct postgres_sender s = {conn->pq, statement, params, .lock = PTHREAD_MUTEX_INITIALIZER};
    /* Use a duplicate of the socket, since libpq may close its own descriptor at any time. */
    const int fd = fcntl(pq.socket(conn->pq), F_DUPFD_CLOEXEC, 0);
    pthread_t thread;
    int error;
    wait_init_cond(&s.changed);
    if (fd >= 0 && threads_start(&thread, NULL, postgres_run_sender, &s)) {
        error = postgres_await_sender(p, conn, &s, why);
        if (error)
            shutdown(fd, SHUT_RDWR);
        pthread_join(thread, NULL);
        if (error == MESH_OK && !s.sent)
            error = postgres_explain(p, "", pq.errorMessage(conn->pq), why);
    } else {
        error = store_explain(why, "%s: no thread or file descriptor for sending a large statement", p->name);
    }
    if (fd >= 0)
        close(fd);
    pthread_cond_destroy(&s.changed);
    conn->lost = conn->lost || error != MESH_OK;
    return error;
}

/* ---- Statements ---- */

static void postgres_set_state(char state[6], const char *code)
{
    if (state != NULL)
        snprintf(state, 6, "%s", code);
}

/* Waits until the statement is sent. The server can then run it while the caller sends another one elsewhere. */
static int postgres_flush(struct postgres *p, struct postgres_conn *conn, bool queued, char state[6], store_reason *why)
{
    struct postgres_wait wait = postgres_wait_begin(conn->limit_ms);
    queued = queued && (!conn->is_pipelined || pq.pipelineSync(conn->pq) != 0);
    int unsent = queued ? pq.flush(conn->pq) : -1, error = MESH_OK;
    bool ready;
    while (unsent > 0 && (error = postgres_poll(p, conn, POLLIN | POLLOUT, &wait, &ready, why)) == MESH_OK)
        unsent = pq.consumeInput(conn->pq) != 0 ? pq.flush(conn->pq) : -1;
    postgres_set_state(state, error == MESH_OK || error == MESH_EMOVED ? "" : POSTGRES_ABANDONED);
    if (unsent == 0)
        return MESH_OK;
    conn->lost = true;
    return error ? MESH_ESYSTEM : postgres_explain(p, "", pq.errorMessage(conn->pq), why);
}

void postgres_lift_timeout(struct postgres_conn *conn)
{
    static const char statement[] = "SELECT set_config('statement_timeout', '0', true)";
    conn->is_pipelined = !conn->lost && pq.enterPipelineMode(conn->pq) != 0;
    if (conn->is_pipelined && pq.sendQueryParams(conn->pq, statement, 0, NULL, NULL, NULL, NULL, 1) == 0)
        conn->lost = true;
}

int postgres_begin_run(struct postgres *p, struct postgres_conn *conn, const char *statement,
                       const struct params *params, char state[6], store_reason *why)
{
    conn->unconfirmed = false;
    if (params->failed) {
        conn->lost = conn->lost || conn->is_pipelined;
        postgres_set_state(state, "54000");
        return store_explain(why, "%s: out of memory, or the statement is too large", p->name);
    }
    if (!conn->lost && params->total_bytes >= POSTGRES_LARGE_BYTES) {
        const int error = postgres_send_large(p, conn, statement, params, why);
        postgres_set_state(state, error == MESH_ETIMEOUT || error == MESH_ESTOPPING ? POSTGRES_ABANDONED : "");
        return error ? MESH_ESYSTEM : postgres_flush(p, conn, true, state, why);
    }
    const bool queued = !conn->lost && pq.sendQueryParams(conn->pq, statement, params->count, params->types,
                                                          params->values, params->lengths, params->formats, 1) != 0;
    return postgres_flush(p, conn, queued, state, why);
}

PGresult *postgres_end_run(struct postgres *p, struct postgres_conn *conn, char state[6], store_reason *why)
{
    struct postgres_wait wait = postgres_wait_begin(conn->limit_ms);
    int error = MESH_OK;
    bool ready;
    /* The response may have been read while the statement was sent. */
    short events = postgres_collect(conn) ? 0 : POLLIN;
    while (events != 0 && (error = postgres_poll(p, conn, events, &wait, &ready, why)) == MESH_OK)
        events = postgres_pump(conn);
    PGresult *result = NULL;
    if (error) {
        postgres_set_state(state, error == MESH_EMOVED ? "" : POSTGRES_ABANDONED);
    } else if (postgres_has_succeeded(conn)) {
        postgres_set_state(state, "");
        result = conn->result;
    } else {
        const char *code, *message = postgres_failure(conn, &code);
        postgres_explain(p, code, message, why);
        /* A pooler disconnects after its queue timeout, but a new connection would wait in the same queue. */
        postgres_set_state(state, conn->lost && strstr(message, "query_wait_timeout") == NULL ? "" : code);
    }
    if (result == NULL)
        pq.clear(conn->result);
    conn->result = NULL;
    return result;
}

PGresult *postgres_run(struct postgres *p, struct postgres_conn *conn, const char *statement,
                       const struct params *params, char state[6], store_reason *why)
{
    static const struct params none = {0};
    if (postgres_begin_run(p, conn, statement, params != NULL ? params : &none, state, why) != MESH_OK)
        return NULL;
    return postgres_end_run(p, conn, state, why);
}

PGresult *postgres_run_script(struct postgres *p, struct postgres_conn *conn, const char *statements, char state[6],
                              store_reason *why)
{
    /* The script may wait for another node that runs it, so the store's own lock_timeout does not apply. */
    static const char prefix[] = "SET LOCAL lock_timeout TO DEFAULT;";
    const size_t size = sizeof prefix + strlen(statements);
    char *script = must_calloc(1, size);
    snprintf(script, size, "%s%s", prefix, statements);
    const bool queued = !conn->lost && pq.sendQuery(conn->pq, script) != 0;
    free(script);
    return postgres_flush(p, conn, queued, state, why) == MESH_OK ? postgres_end_run(p, conn, state, why) : NULL;
}
