/* A shared object with a room that admits everybody, for tests of the public port's limits.
 *
 * The event or request "hold" is answered only by the private call "release", and the private call "held" counts those.
 * "large" is answered with as many bytes as its payload says. "flood" broadcasts [count, bytes]. "number" counts its
 * requests. "block" takes a thread until a private call "permit", and "blocked" counts those that have got one. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <mesh.h>

enum { PLAZA_MAX_HELD = 1024, PLAZA_MAX_BYTES = 1 << 20 };

struct plaza {
    uint64_t count, number;
    mesh_from held[PLAZA_MAX_HELD];
};

static _Atomic uint64_t plaza_blocked, plaza_permits;

static void plaza_block(void *arg)
{
    (void)arg;
    for (const uint64_t place = ++plaza_blocked; plaza_permits < place;)
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
}

static int plaza_reply_large(mesh_from from, size_t len)
{
    char *text = malloc(len + 1);
    if (text == NULL)
        return MESH_ENOMEM;
    const int rc = mesh_replyf(from, "{:ok, ~b}", ((mesh_bytes){memset(text, 'x', len), len}));
    free(text);
    return rc;
}

static int plaza_flood(mesh_process *self, mesh_from from, uint64_t count, size_t len)
{
    void *zeros = calloc(1, len + 1);
    int rc = zeros != NULL ? MESH_OK : MESH_ENOMEM;
    while (rc == MESH_OK && count-- > 0)
        rc = mesh_broadcastf(self, "noise", "{:binary, ~b}", ((mesh_bytes){zeros, len}));
    free(zeros);
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int plaza_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct plaza *plaza = state;
    uint64_t number, count;
    if (mesh_match(message, "{_, _, \"flood\", [~u, ~u]}", &count, &number) == MESH_OK && number <= PLAZA_MAX_BYTES)
        return plaza_flood(self, from, count, number);
    if (mesh_match(message, "{_, _, \"hold\", _}") == MESH_OK && plaza->count < PLAZA_MAX_HELD) {
        plaza->held[plaza->count++] = from;
        return MESH_OK;
    }
    if (mesh_match(message, "{_, _, \"large\", ~u}", &number) == MESH_OK && number <= PLAZA_MAX_BYTES)
        return plaza_reply_large(from, number);
    if (mesh_match(message, "{_, _, \"number\", _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, ~u}", ++plaza->number);
    if (mesh_match(message, "{_, _, \"block\", _}") == MESH_OK &&
        mesh_blocking(mesh_process_node(self), plaza_block, NULL) != MESH_OK)
        return mesh_replyf(from, ":error");
    if (mesh_match(message, "\"blocked\"") == MESH_OK)
        return mesh_replyf(from, "~u", (uint64_t)plaza_blocked);
    if (mesh_match(message, "\"permit\"") == MESH_OK)
        plaza_permits++;
    if (mesh_match(message, "\"held\"") == MESH_OK)
        return mesh_replyf(from, "~u", plaza->count);
    while (plaza->count > 0 && mesh_match(message, "\"release\"") == MESH_OK)
        (void)mesh_replyf(plaza->held[--plaza->count], ":ok");
    return mesh_replyf(from, "{:ok, %{}}");
}

static int plaza_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return MESH_OK;
}

static const mesh_module plaza_module = {.size = sizeof plaza_module,
                                         .name = "Plaza",
                                         .state_size = sizeof(struct plaza),
                                         /* Lets the node evict the process at max-processes. */
                                         .idle_timeout_ms = 3600000,
                                         .handle_call = plaza_call,
                                         .handle_info = plaza_info};

MESH_PLUGIN(&plaza_module);
