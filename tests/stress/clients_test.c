/* Stress test of an endpoint with real threads. Each thread joins, pushes and leaves, and answers the joins that rooms
 * have deferred, while the rooms stop now and then. Every client must hear its room's count without a gap. */
#include "support/check.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <time.h>

#include <mesh.h>
#include <mesh/endpoint.h>

#include "support/fixtures/setup.h"
#include "support/rounds.h"
#include "support/workers.h"

enum { THREADS = 4, PUSHES = 3, STOP_EVERY = 101, PATIENCE_S = 60 };

static mesh_node *node;
static mesh_endpoint *endpoint;
static _Atomic uint64_t gaps, events, stalls;

/* Each thread has one client. The fields from `room` on belong to the endpoint's callbacks. */
static struct client {
    sem_t deferred, answered, pushed, ended;
    mesh_from from;
    int64_t said; /* the room's count at the time when the join was deferred */
    void *room;
    int64_t heard;
    bool is_accepted;
} clients[THREADS];

static void await(sem_t *event)
{
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += PATIENCE_S;
    stalls += sem_timedwait(event, &until) != 0;
}

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *said = state;
    size_t thread;
    if (mesh_match(message, "{:join, _, ~u}", &thread) == MESH_OK) {
        clients[thread].from = from;
        clients[thread].said = *said;
        return sem_post(&clients[thread].deferred);
    }
    if (mesh_match(message, "{:join, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, ~i}", *said);
    if (++*said % STOP_EVERY == 0)
        mesh_stopf(self, ":normal");
    mesh_replyf(from, ":ok");
    return mesh_broadcastf(self, "said", "~i", *said);
}

static void on_joined(void *context, void *client, void **room, mesh_term reply)
{
    static char rooms[2 * THREADS]; /* the address of each element identifies a room */
    struct client *c = client;
    (void)context;
    for (char *unused = rooms; *room == NULL; unused++)
        if (*unused == 0)
            *(char *)(*room = unused) = 1;
    c->room = *room;
    c->is_accepted = true;
    gaps += mesh_match(reply, "~i", &c->heard) != MESH_OK;
    sem_post(&c->answered);
}

static void on_message(void *context, void *client, mesh_bytes name, mesh_term payload)
{
    struct client *c = client;
    int64_t number = 0;
    (void)context, (void)name;
    gaps += mesh_match(payload, "~i", &number) != MESH_OK || number != ++c->heard;
    events++;
}

static void on_broadcast(void *context, void *room, mesh_bytes name, mesh_term payload)
{
    for (struct client *c = clients; c < clients + THREADS; c++)
        if (c->room == room)
            on_message(context, c, name, payload);
}

static void on_ended(void *context, void *client, mesh_join_end how, const mesh_outcome *outcome)
{
    struct client *c = client;
    (void)context, (void)how, (void)outcome;
    if (!c->is_accepted)
        sem_post(&c->answered);
    c->room = NULL;
    c->is_accepted = false;
    sem_post(&c->ended);
}

static void on_emptied(void *context, void *room)
{
    (void)context;
    *(char *)room = 0;
}

static void on_pushed(void *context, int error, const mesh_result *result)
{
    (void)error, (void)result;
    sem_post(context);
}

static void visit(struct client *c, int round)
{
    const bool defers = round % 3 == 0;
    const mesh_identity who = {.subject = mesh_str("somebody")};
    mesh_request to = {.capability = "rooms", .module = "Room", .id = mesh_str(round % 5 == 0 ? "a" : "b")};
    mesh_join *join = NULL;
    mesh_buf params;
    mesh_buf_init(&params);
    if (defers && mesh_put_int(&params, c - clients) == MESH_OK)
        to.payload = mesh_buf_term(&params);
    to.timeout_ms = PATIENCE_S * 1000;
    stalls += mesh_endpoint_join(endpoint, &to, &who, c, &join) != MESH_OK;
    if (defers) {
        await(&c->deferred);
        (void)mesh_replyf(c->from, "{:ok, ~i}", c->said);
    }
    await(&c->answered);
    for (int i = 0; i < PUSHES; i++)
        if (mesh_endpoint_push(join, mesh_str("say"), (mesh_term){0}, 0, on_pushed, &c->pushed) == MESH_OK)
            await(&c->pushed);
    mesh_endpoint_leave(join);
    await(&c->ended);
    mesh_buf_fini(&params);
}

static void *run_client(void *client)
{
    for (int round = 0; round < rounds_scaled(200, 20000, 2) && stalls == 0; round++)
        visit(client, round);
    return NULL;
}

TEST(threads_share_an_endpoint)
{
    const mesh_module room = {
        .size = sizeof room, .name = "Room", .state_size = sizeof(int64_t), .handle_call = room_call};
    const mesh_endpoint_options callbacks = {sizeof callbacks, NULL,     on_joined, on_broadcast,
                                             on_message,       on_ended, on_emptied};
    pthread_t threads[THREADS];
    node = new_node((mesh_node_options){.workers = workers_or(3)});
    serve_module(node, &room, "rooms");
    assert_int_equal(mesh_endpoint_open(node, &callbacks, &endpoint), MESH_OK);
    for (struct client *c = clients; c < clients + THREADS; c++) {
        sem_t *all[] = {&c->deferred, &c->answered, &c->pushed, &c->ended};
        for (size_t i = 0; i < 4; i++)
            sem_init(all[i], 0, 0);
        assert_int_equal(pthread_create(&threads[c - clients], NULL, run_client, c), 0);
    }
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    mesh_endpoint_close(endpoint);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_true(gaps == 0 && stalls == 0 && events > 100);
}
