/* The module of the WebSocket rows. A room accepts every client, counts, and broadcasts numbered events.
 * A hall is a durable room. */
#include <mesh.h>
#include <mesh/clients.h>

#include "gateway_ws.h"

struct room {
    int64_t count, ticks;
};

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct room *room = state;
    int64_t n;
    int rc = MESH_OK;
    if (mesh_match(message, "{:event, _, \"add\", %{\"add\" => ~i}}", &n) == MESH_OK)
        return mesh_replyf(from, "{:ok, ~i}", room->count += n);
    if (mesh_match(message, "{:event, _, \"tick\", _}") == MESH_OK)
        rc = mesh_broadcastf(self, "tick", "%{n: ~i, text: ~s}", TICK_FIRST + room->ticks++, TICK_TEXT);
    return rc == MESH_OK ? mesh_replyf(from, "{:ok, nil}") : rc;
}

#ifdef DURABLE
static const mesh_field room_fields[] = {MESH_FIELD(struct room, count), MESH_FIELD(struct room, ticks), {0}};
static const mesh_module room_module = {
    .size = sizeof room_module, .name = "Hall", .handle_call = room_call, .fields = room_fields, .durable = true};
#else
static const mesh_module room_module = {
    .size = sizeof room_module, .name = "Room", .state_size = sizeof(struct room), .handle_call = room_call};
#endif

MESH_PLUGIN(&room_module);
