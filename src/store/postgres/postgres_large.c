/* Sends a statement with many megabytes of parameters, in time proportional to its size.
 * Without blocking, libpq moves all unsent bytes to the front of its buffer whenever the socket is full, which takes 20
 * seconds for 256 MiB. So a large statement is sent in blocking mode, on a temporary thread. The caller keeps the
 * deadlines meanwhile, and ends that thread's wait by shutting the socket down. */
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/util/threads/threads.h"
#include "base/util/threads/wait.h"
#include "store/postgres/postgres.h"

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

/* The thread's progress is not visible, so the time that the transfer may need counts as progress. */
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

int postgres_send_large(struct postgres *p, struct postgres_conn *conn, const char *statement,
                        const struct params *params, store_reason *why)
{
    struct postgres_sender s = {conn->pq, statement, params, .lock = PTHREAD_MUTEX_INITIALIZER};
    const int fd = fcntl(pq.socket(conn->pq), F_DUPFD_CLOEXEC, 0); /* libpq may close its own at any time */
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
