/* The durable room of live.mjs. Its history is a table of numbers, whose keys count from 0.
 *
 *     join {"from": n}    replies with the client's id, the history from line n on, and the ids of the other clients
 *     "say" text          appends a line, broadcasts "said", and replies with the line's key
 *     "segfault"          broadcasts a line that is never saved, and ends the node
 *     :read               replies with [history, ids of the clients]
 *
 * It also broadcasts "joined" and "left". Its state is constant. */
#include <signal.h>

#include <mesh.h>

enum { ROOM_CLIENTS_MAX = 256 };

static int room_put_history(mesh_process *self, uint64_t from, mesh_buf *list)
{
    mesh_cursor cursor;
    mesh_row row;
    uint64_t count = 0;
    int error = mesh_table_count(self, "history", &count);
    error = error ? error : mesh_put_list(list, (uint32_t)(count > from ? count - from : 0));
    error = error ? error : mesh_table_scan(self, "history", &(mesh_range){.from = mesh_key_uint(from)}, &cursor);
    while (error == MESH_OK) {
        error = mesh_table_next(self, &cursor, &row);
        error = error ? error : mesh_put_term(list, row.value);
    }
    return error == MESH_ENOROW ? mesh_put_empty(list) : error;
}

static int room_put_clients(mesh_process *self, mesh_buf *list)
{
    mesh_client clients[ROOM_CLIENTS_MAX];
    size_t count = 0;
    int error = mesh_clients(self, clients, ROOM_CLIENTS_MAX, &count);
    error = error ? error : count > ROOM_CLIENTS_MAX ? MESH_ELIMIT : mesh_put_list(list, (uint32_t)count);
    for (size_t i = 0; error == MESH_OK && i < count; i++)
        error = mesh_put_uint(list, clients[i].id);
    return error ? error : mesh_put_empty(list);
}

/* Replies with the room's history and clients. `joiner` is the id of the joining client, or 0 for :read. */
static int room_describe(mesh_process *self, mesh_from from, uint64_t joiner, uint64_t first_line)
{
    mesh_buf history, clients;
    mesh_buf_init(&history);
    mesh_buf_init(&clients);
    int error = room_put_history(self, first_line, &history);
    error = error ? error : room_put_clients(self, &clients);
    if (error == MESH_OK && joiner == 0) {
        error = mesh_replyf(from, "[~t, ~t]", mesh_buf_term(&history), mesh_buf_term(&clients));
    } else if (error == MESH_OK) {
        error = mesh_replyf(from, "{:ok, %{id: ~u, lines: ~t, others: ~t}}", joiner, mesh_buf_term(&history),
                            mesh_buf_term(&clients));
        error = error ? error : mesh_broadcastf(self, "joined", "%{id: ~u}", joiner);
    }
    mesh_buf_fini(&history);
    mesh_buf_fini(&clients);
    return error;
}

static int room_say(mesh_process *self, mesh_from from, uint64_t text, bool segfaults)
{
    uint64_t key;
    int error = mesh_table_count(self, "history", &key);
    error = error ? error : mesh_table_putf(self, "history", mesh_key_uint(key), "~u", text);
    error = error ? error : mesh_broadcastf(self, "said", "%{key: ~u, text: ~u}", key, text);
    if (segfaults)
        raise(SIGSEGV);
    return error ? error : mesh_replyf(from, "{:ok, %{key: ~u}}", key);
}

static int room_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint64_t id, number;
    (void)state;
    if (mesh_match(message, "{:join, %{id: ~u}, %{\"from\" => ~u}}", &id, &number) == MESH_OK)
        return room_describe(self, from, id, number);
    if (mesh_match(message, "{:event, _, \"say\", ~u}", &number) == MESH_OK)
        return room_say(self, from, number, false);
    if (mesh_match(message, "{:event, _, \"segfault\", _}") == MESH_OK)
        return room_say(self, from, 0, true);
    return mesh_match(message, ":read") == MESH_OK ? room_describe(self, from, 0, 0) : MESH_ENOMATCH;
}

static int room_handle_info(mesh_process *self, void *state, mesh_term message)
{
    uint64_t id;
    (void)state;
    const int error = mesh_match(message, "{:left, %{id: ~u}}", &id);
    return error ? error : mesh_broadcastf(self, "left", "%{id: ~u}", id);
}

static int room_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self, (void)state;
    return mesh_put_nil(out);
}

static int room_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self, (void)state;
    return mesh_match(saved, "nil");
}

static const mesh_module room = {.size = sizeof room,
                                 .name = "Room",
                                 .handle_call = room_handle_call,
                                 .handle_info = room_handle_info,
                                 .snapshot = room_snapshot,
                                 .restore = room_restore,
                                 .durable = true};

MESH_PLUGIN(&room);
