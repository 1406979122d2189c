/* Demo modules for the shell. An unknown message crashes the process, like a GenServer without a matching clause.
 *
 *    Counter  %{action: :increment, by: 5}  %{action: :increment}  %{}  nil  %{action: :get}  %{action: :reset}
 *    Game     %{action: :join, player: "Ada"}  %{action: :score, points: 3}  %{action: :state}
 *    Chat     %{action: :say, text: "hello"}  %{action: :last}
 *
 * Each module has a snapshot, so its state survives migration to another node. */
#include "cli/shell/modules.h"

#include <mesh.h>

#include "base/util/bytes.h"

enum { TEXT_MAX = 1024 };

/* ---- Counter ---- */

static bool shell_module_counter_apply(int64_t *value, mesh_term message)
{
    int64_t by = 1;
    mesh_reader r = mesh_reader_of(message);
    uint32_t pairs = 0;
    if (mesh_read_map(&r, &pairs) != MESH_OK && mesh_match(message, "nil") != MESH_OK)
        return false;
    if (mesh_match(message, "%{action: :reset}") == MESH_OK)
        *value = 0;
    else if (pairs == 0 || (pairs == 1 && mesh_match(message, "%{action: :increment}") == MESH_OK) ||
             mesh_match(message, "%{action: :increment, by: ~i}", &by) == MESH_OK)
        *value = (int64_t)((uint64_t)*value + (uint64_t)by);
    else
        return mesh_match(message, "%{action: :get}") == MESH_OK;
    return true;
}

static int shell_module_counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *value = state;
    if (!shell_module_counter_apply(value, message))
        return mesh_crash(self, message);
    return mesh_replyf(from, "{:ok, ~i}", *value);
}

static int shell_module_counter_cast(mesh_process *self, void *state, mesh_term message)
{
    return shell_module_counter_apply(state, message) ? MESH_OK : mesh_crash(self, message);
}

static int shell_module_counter_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const int64_t *value = state;
    (void)self;
    return mesh_build(out, "~i", *value);
}

static int shell_module_counter_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    int64_t *value = state;
    (void)self;
    return mesh_match(snapshot, "~i", value);
}

/* ---- Game ---- */

struct shell_game {
    int64_t players, points;
};

static bool shell_module_game_apply(struct shell_game *g, mesh_term message)
{
    mesh_bytes player;
    int64_t points;
    if (mesh_match(message, "%{action: :join, player: ~b}", &player) == MESH_OK)
        g->players++;
    else if (mesh_match(message, "%{action: :score, points: ~i}", &points) == MESH_OK)
        g->points = (int64_t)((uint64_t)g->points + (uint64_t)points);
    else
        return mesh_match(message, "%{action: :state}") == MESH_OK;
    return true;
}

static int shell_module_game_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const struct shell_game *g = state;
    if (!shell_module_game_apply(state, message))
        return mesh_crash(self, message);
    return mesh_replyf(from, "%{players: ~i, points: ~i}", g->players, g->points);
}

static int shell_module_game_cast(mesh_process *self, void *state, mesh_term message)
{
    return shell_module_game_apply(state, message) ? MESH_OK : mesh_crash(self, message);
}

static int shell_module_game_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct shell_game *g = state;
    (void)self;
    return mesh_build(out, "%{players: ~i, points: ~i}", g->players, g->points);
}

static int shell_module_game_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    struct shell_game *g = state;
    (void)self;
    return mesh_match(snapshot, "%{players: ~i, points: ~i}", &g->players, &g->points);
}

/* ---- Chat ---- */

struct shell_chat {
    uint32_t len;
    uint8_t last[TEXT_MAX];
};

static bool shell_module_chat_keep(struct shell_chat *c, mesh_bytes text)
{
    if (text.len > TEXT_MAX)
        return false;
    bytes_put(c->last, text.data, text.len);
    c->len = (uint32_t)text.len;
    return true;
}

static bool shell_module_chat_apply(struct shell_chat *c, mesh_term message)
{
    mesh_bytes text;
    return mesh_match(message, "%{action: :say, text: ~b}", &text) == MESH_OK
               ? shell_module_chat_keep(c, text)
               : mesh_match(message, "%{action: :last}") == MESH_OK;
}

static int shell_module_chat_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const struct shell_chat *c = state;
    if (!shell_module_chat_apply(state, message))
        return mesh_crash(self, message);
    return mesh_replyf(from, "{:ok, ~b}", ((mesh_bytes){c->last, c->len}));
}

static int shell_module_chat_cast(mesh_process *self, void *state, mesh_term message)
{
    return shell_module_chat_apply(state, message) ? MESH_OK : mesh_crash(self, message);
}

static int shell_module_chat_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct shell_chat *c = state;
    (void)self;
    return mesh_build(out, "{:ok, ~b}", ((mesh_bytes){c->last, c->len}));
}

static int shell_module_chat_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    mesh_bytes text;
    (void)self;
    return mesh_match(snapshot, "{:ok, ~b}", &text) == MESH_OK && shell_module_chat_keep(state, text) ? MESH_OK
                                                                                                      : MESH_EINVAL;
}

const char *const shell_modules[SHELL_MODULES] = {"Counter", "Game", "Chat", "MyApp.Counter"};

int shell_modules_register(mesh_node *node)
{
    mesh_module modules[SHELL_MODULES] = {{.state_size = sizeof(int64_t),
                                           .handle_call = shell_module_counter_call,
                                           .handle_cast = shell_module_counter_cast,
                                           .snapshot = shell_module_counter_snapshot,
                                           .restore = shell_module_counter_restore},
                                          {.state_size = sizeof(struct shell_game),
                                           .handle_call = shell_module_game_call,
                                           .handle_cast = shell_module_game_cast,
                                           .snapshot = shell_module_game_snapshot,
                                           .restore = shell_module_game_restore},
                                          {.state_size = sizeof(struct shell_chat),
                                           .handle_call = shell_module_chat_call,
                                           .handle_cast = shell_module_chat_cast,
                                           .snapshot = shell_module_chat_snapshot,
                                           .restore = shell_module_chat_restore}};
    int error = MESH_OK;
    modules[3] = modules[0];
    for (size_t i = 0; i < SHELL_MODULES && (error == MESH_OK || error == MESH_EEXISTS); i++) {
        modules[i].size = sizeof modules[i];
        modules[i].name = shell_modules[i];
        error = mesh_register_module(node, &modules[i]);
    }
    return error == MESH_EEXISTS ? MESH_OK : error;
}
