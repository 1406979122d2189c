/* Completion queues: see queue.h.
 *
 * The descriptor is an eventfd whose counter is 1 while the queue has completions, and 0 otherwise. Both change under
 * the queue's lock, and only the transitions cost a system call.
 *
 * A completion is a message that is allocated when the call is made, so that only copying a large reply can fail later.
 * mesh_result_release frees it like the message of any call. */
#include "actor/runtime/call/queue.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/log/limits.h"

uint32_t queue_waiting_max = CALL_ASYNC_MAX;

struct mesh_queue {
    struct runtime *runtime; /* this field and fd never change */
    int fd;
    pthread_mutex_t lock; /* guards the fields below */
    struct message *oldest, **newest;
    uint32_t refs;  /* one for the user, and one for each call in flight */
    size_t waiting; /* calls whose completion has not been taken */
    bool destroyed;
};

int queue_create(struct runtime *rt, struct mesh_queue **queue)
{
    int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (fd < 0)
        return MESH_ESYSTEM;
    struct mesh_queue *q = must_calloc(1, sizeof *q);
    q->runtime = rt;
    q->fd = fd;
    q->newest = &q->oldest;
    q->refs = 1;
    pthread_mutex_init(&q->lock, NULL);
    *queue = q;
    return MESH_OK;
}

/* Drops a reference and releases the lock, which the caller holds. The last reference frees the queue. */
static void queue_unref_locked(struct mesh_queue *q)
{
    bool last = --q->refs == 0;
    pthread_mutex_unlock(&q->lock);
    if (!last)
        return;
    pthread_mutex_destroy(&q->lock);
    free(q);
}

void queue_destroy(struct mesh_queue *q)
{
    pthread_mutex_lock(&q->lock);
    struct message *left = q->oldest;
    q->oldest = NULL;
    q->destroyed = true;
    close(q->fd);
    struct runtime *rt = q->runtime;
    queue_unref_locked(q);
    while (left != NULL) {
        struct message *next = left->list_next;
        message_put(&rt->messages, NULL, left);
        left = next;
    }
}

int queue_fd(const struct mesh_queue *q)
{
    return q->fd;
}

/* ---- Completions ---- */

bool queue_take(struct mesh_queue *q, mesh_completion *completion)
{
    pthread_mutex_lock(&q->lock);
    struct message *m = q->oldest;
    if (m != NULL) {
        q->oldest = m->list_next;
        q->waiting--;
        if (q->oldest == NULL) {
            q->newest = &q->oldest;
            (void)eventfd_read(q->fd, &(eventfd_t){0});
        }
    }
    pthread_mutex_unlock(&q->lock);
    if (m == NULL)
        return false;
    completion->tag = m->done_context;
    result_hold(q->runtime, m, NULL);
    completion->error = m->error;
    completion->result.value = payload_value(&m->reply);
    completion->result.held = m;
    completion->result.fault_at = 0;
    completion->result.fault_in_init_arg = false;
    if (m->init_arg.block != NULL)
        result_remote_pid(m, &completion->result.pid);
    else
        runtime_pid(q->runtime, m->pid, &completion->result.pid);
    if (m->pid == 0)
        completion->result.pid = (mesh_pid){0};
    return true;
}

/* Adds a finished call's outcome to its queue. This is the call's mesh_done_fn, and runs as user code on a worker. */
static void queue_arrived(void *context, int error, const mesh_result *result)
{
    struct message *m = context;
    struct mesh_queue *q = m->queue;
    m->error = (int16_t)error;
    m->pid = result->pid.number;
    m->class_index = result_message(result)->class_index; /* tells a typed caller which module has replied */
    if (m->pid != 0 && runtime_number(q->runtime, &result->pid) == 0) {
        struct block *place = result_encode_node(mesh_str(result->pid.node), result->pid.creation);
        if (place != NULL)
            result_set_node(m, place);
        else
            m->pid = 0;
    }
    if (payload_set(&m->reply, m->inline_reply, result->value) != MESH_OK && error == MESH_OK)
        m->error = MESH_ENOREPLY; /* the call was handled, but its reply is lost. A failed call keeps its error */
    m->list_next = NULL;
    struct runtime *rt = q->runtime;
    pthread_mutex_lock(&q->lock);
    bool discarded = q->destroyed;
    if (!discarded) {
        if (q->oldest == NULL)
            (void)eventfd_write(q->fd, 1); /* cannot fail: the counter is 0 */
        *q->newest = m;
        q->newest = &m->list_next;
    }
    queue_unref_locked(q);
    if (discarded)
        message_put(&rt->messages, NULL, m);
}

size_t queue_waiting(struct mesh_queue *q)
{
    pthread_mutex_lock(&q->lock);
    const size_t waiting = q->waiting;
    pthread_mutex_unlock(&q->lock);
    return waiting;
}

/* Reserves a place and a reference for a new call. Returns false if the queue is full. */
static bool queue_add_call(struct mesh_queue *q)
{
    pthread_mutex_lock(&q->lock);
    const bool has_room = q->waiting < queue_waiting_max;
    q->refs += has_room;
    q->waiting += has_room;
    pthread_mutex_unlock(&q->lock);
    return has_room;
}

static int queue_start_call(struct runtime *rt, const mesh_request *request, struct mesh_queue *q, void *tag,
                            const struct mesh_typed_method_ *method)
{
    struct message *m = message_get(&rt->messages, NULL);
    if (m == NULL)
        return MESH_ENOMEM;
    m->waiter = WAITER_THREAD; /* makes mesh_result_release treat the result as a plain thread's */
    m->queue = q;
    m->done_context = tag;
    m->method = method;
    const int rc = call_async(rt, request, queue_arrived, m);
    if (rc != MESH_OK)
        message_put(&rt->messages, NULL, m);
    return rc;
}

int queue_call(struct runtime *rt, const mesh_request *request, struct mesh_queue *q, void *tag,
               const struct mesh_typed_method_ *method)
{
    if (q->runtime != rt)
        return MESH_EINVAL;
    if (!queue_add_call(q))
        return limit_refuse(rt->limits, LIMIT_ASYNC_CALLS, MESH_EBUSY);
    const int rc = queue_start_call(rt, request, q, tag, method);
    if (rc != MESH_OK) {
        pthread_mutex_lock(&q->lock);
        q->waiting--;
        queue_unref_locked(q);
    }
    return rc;
}
