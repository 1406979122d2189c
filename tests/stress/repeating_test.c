/* Stress test of repeating timers on several workers: processes cancel theirs while ticks are sent or queued, and end
 * with one running. The messages are too large to be inline, so each tick shares a block with its timer. */
#include <semaphore.h>
#include <stdatomic.h>
#include <time.h>

#include <mesh.h>

#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"

enum { WORKERS = 4, ROOMS = 64, PATIENCE_S = 60 };

static const char padding[200];
static _Atomic int wrong_ticks;
static sem_t finished;

struct room {
    mesh_pid pid;
    mesh_timer timer;
    int generation;
};

static int room_start_timer(mesh_process *self, struct room *room)
{
    return mesh_send_everyf(mesh_process_node(self), 1, &room->pid, &room->timer, "{~i, ~b}", ++room->generation,
                            ((mesh_bytes){padding, sizeof padding}));
}

static int room_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct room *room = state;
    (void)init_arg;
    mesh_self(self, &room->pid);
    return room_start_timer(self, room);
}

/* On a tick, the process sends itself a request to replace the timer. The handler of that request waits briefly, so
 * that the next tick races with the cancellation. */
static int room_info(mesh_process *self, void *state, mesh_term message)
{
    struct room *room = state;
    mesh_node *node = mesh_process_node(self);
    int generation = 0;
    if (mesh_match(message, "{:replace, ~i}", &generation) != MESH_OK) {
        wrong_ticks += mesh_match(message, "{~i, _}", &generation) != MESH_OK || generation != room->generation;
        return mesh_sendf(node, &room->pid, "{:replace, ~i}", generation);
    }
    if (generation != room->generation)
        return MESH_OK;
    if (generation == rounds_of(40, 2000)) {
        sem_post(&finished);
        return mesh_stopf(self, ":normal");
    }
    int rc = mesh_blocking(node, do_nothing, NULL);
    rc = rc != MESH_OK ? rc : mesh_cancel_timer(node, room->timer);
    return rc != MESH_OK ? rc : room_start_timer(self, room);
}

TEST(no_tick_follows_a_cancel)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Room",
                                       .state_size = sizeof(struct room),
                                       .init = room_init,
                                       .handle_info = room_info};
    mesh_node *node;
    assert_int_equal(sem_init(&finished, 0, 0), 0);
    node = new_node((mesh_node_options){.workers = WORKERS});
    serve_module(node, &module, "game");
    for (int i = 0; i < ROOMS; i++)
        assert_int_equal(mesh_cast(node, &(mesh_request){.capability = "game", .module = "Room", .id = {&i, sizeof i}}),
                         MESH_OK);
    const struct timespec deadline = {.tv_sec = time(NULL) + PATIENCE_S};
    for (int i = 0; i < ROOMS; i++)
        assert_int_equal(sem_timedwait(&finished, &deadline), 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(wrong_ticks, 0);
    sem_destroy(&finished);
}
