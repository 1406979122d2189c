/* The floors: the least work that moves a batch of the same bytes, without types, addresses, limits or timeouts.
 *
 *    queue    allocates and copies each message, queues it under a mutex, and then takes and frees it
 *    thread   the same, but a second thread takes the batch
 *    socket   writes the batch to a TCP connection at once; a second thread reads it, and answers. For HTTP, a
 *             batch is one message
 *    disk     the queue, and then writes one payload over a file's first bytes, and syncs it
 *
 * Threads poll while they wait. The main thread runs all else. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "width.h"

#define FILE_NAME "width.floor"

enum floor_kind { FLOOR_QUEUE, FLOOR_THREAD, FLOOR_SOCKET, FLOOR_DISK, FLOOR_KINDS };

struct parcel {
    struct parcel *next;
    char bytes[];
};

struct floor {
    mesh_bytes payload;
    int64_t batch;
    pthread_mutex_t lock;
    struct parcel *queued;
    /* The main thread sets it with a batch, and the second clears it when that is taken. The lock orders the data. */
    atomic_bool handed_over;
    atomic_bool ended;
    int fd, peer_fd;
    char *sent, *received; /* a batch each */
};

/* ---- In memory ---- */

static void put_batch(struct floor *f)
{
    for (int64_t i = 0; i < f->batch; i++) {
        struct parcel *parcel = malloc(sizeof *parcel + f->payload.len);
        WIDTH_NEED(parcel != NULL);
        memcpy(parcel->bytes, f->payload.data, f->payload.len);
        pthread_mutex_lock(&f->lock);
        parcel->next = f->queued;
        f->queued = parcel;
        pthread_mutex_unlock(&f->lock);
    }
}

static void take_batch(struct floor *f)
{
    for (int64_t i = 0; i < f->batch; i++) {
        pthread_mutex_lock(&f->lock);
        struct parcel *parcel = f->queued;
        f->queued = parcel->next;
        pthread_mutex_unlock(&f->lock);
        WIDTH_NEED(parcel->bytes[f->payload.len - 1] == WIDTH_LETTER);
        free(parcel);
    }
}

static void queue_batch(void *floor)
{
    put_batch(floor);
    take_batch(floor);
}

static void thread_batch(void *floor)
{
    struct floor *f = floor;
    put_batch(f);
    atomic_store(&f->handed_over, true);
    while (atomic_load(&f->handed_over))
        sched_yield();
}

static void *take_batches(void *floor)
{
    struct floor *f = floor;
    while (!atomic_load(&f->ended)) {
        if (atomic_load(&f->handed_over)) {
            take_batch(f);
            atomic_store(&f->handed_over, false);
        }
        sched_yield();
    }
    return NULL;
}

/* ---- Through the kernel ---- */

/* Returns false if the other side has closed the connection. */
static bool receive_all(int fd, char *to, size_t len)
{
    while (len > 0) {
        const ssize_t more = recv(fd, to, len, MSG_DONTWAIT);
        if (more == 0)
            return false;
        if (more < 0) {
            WIDTH_NEED(errno == EAGAIN);
            sched_yield();
        } else {
            to += more;
            len -= (size_t)more;
        }
    }
    return true;
}

static size_t batch_bytes(const struct floor *f)
{
    return (size_t)f->batch * f->payload.len;
}

static void socket_batch(void *floor)
{
    struct floor *f = floor;
    char answer;
    for (size_t at = 0; at < batch_bytes(f); at += f->payload.len)
        memcpy(f->sent + at, f->payload.data, f->payload.len);
    WIDTH_NEED(send(f->fd, f->sent, batch_bytes(f), 0) == (ssize_t)batch_bytes(f));
    WIDTH_NEED(receive_all(f->fd, &answer, 1) && answer == WIDTH_LETTER);
}

static void *answer_batches(void *floor)
{
    struct floor *f = floor;
    while (receive_all(f->peer_fd, f->received, batch_bytes(f)))
        WIDTH_NEED(send(f->peer_fd, f->received + batch_bytes(f) - 1, 1, 0) == 1);
    close(f->peer_fd);
    return NULL;
}

static void open_connection(struct floor *f)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    WIDTH_NEED(bind(listener, (struct sockaddr *)&at, len) == 0 && listen(listener, 1) == 0);
    WIDTH_NEED(getsockname(listener, (struct sockaddr *)&at, &len) == 0);
    f->fd = width_connect(ntohs(at.sin_port));
    f->peer_fd = accept(listener, NULL, NULL);
    close(listener);
    f->sent = malloc(batch_bytes(f));
    f->received = malloc(batch_bytes(f));
    WIDTH_NEED(f->peer_fd >= 0 && f->sent != NULL && f->received != NULL);
}

static void disk_batch(void *floor)
{
    const struct floor *f = floor;
    queue_batch(floor);
    WIDTH_NEED(pwrite(f->fd, f->payload.data, f->payload.len, 0) == (ssize_t)f->payload.len && fdatasync(f->fd) == 0);
}

/* ---- Measuring ---- */

static double measure_floor(enum floor_kind kind, mesh_bytes payload, int64_t batch)
{
    static void (*const batches[FLOOR_KINDS])(void *) = {queue_batch, thread_batch, socket_batch, disk_batch};
    static void *(*const second_threads[FLOOR_KINDS])(void *) = {NULL, take_batches, answer_batches, NULL};
    struct floor f = {.payload = payload, .batch = batch, .lock = PTHREAD_MUTEX_INITIALIZER, .fd = -1};
    pthread_t second = 0;
    if (kind == FLOOR_SOCKET) {
        open_connection(&f);
    } else if (kind == FLOOR_DISK) {
        f.fd = open(FILE_NAME, O_WRONLY | O_CREAT | O_EXCL, 0600);
        WIDTH_NEED(f.fd >= 0 && unlink(FILE_NAME) == 0);
    }
    WIDTH_NEED(second_threads[kind] == NULL || pthread_create(&second, NULL, second_threads[kind], &f) == 0);
    const double each_ns = width_time(batches[kind], &f, batch);
    atomic_store(&f.ended, true);
    if (f.fd >= 0)
        close(f.fd);
    WIDTH_NEED(second_threads[kind] == NULL || pthread_join(second, NULL) == 0);
    free(f.sent);
    free(f.received);
    return each_ns;
}

double width_floor(const struct width_row *row)
{
    static double measured_ns[FLOOR_KINDS][WIDTH_PAYLOADS][2];
    const int64_t batch = row->place == WIDTH_HTTP ? 1 : width_batch_size(row);
    const enum floor_kind kind = row->place == WIDTH_DURABLE ? FLOOR_DISK
                                 : row->place != WIDTH_LOCAL ? FLOOR_SOCKET
                                 : row->from_thread          ? FLOOR_THREAD
                                                             : FLOOR_QUEUE;
    double *each_ns = &measured_ns[kind][row->payload][batch > 1];
    if (*each_ns == 0)
        *each_ns = measure_floor(kind, width_bytes(row->payload), batch);
    return *each_ns;
}
