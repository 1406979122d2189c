/* A durable module that uses the features for which a node needs files or names. Its own code makes no system call.
 * The call "overrun" lasts until the call "release", and any other one is the name of a time zone. */
#include <stdatomic.h>
#include <stdio.h>

#include <mesh.h>

struct roamer {
    int64_t outcomes; /* the number of reminders and fetch outcomes handled */
};

static const mesh_field roamer_fields[] = {MESH_FIELD(struct roamer, outcomes), {0}};
static atomic_bool roamer_is_released;

static int roamer_roam(mesh_process *self, mesh_bytes zone)
{
    const mesh_fetch_request request = {
        .size = sizeof request, .service = "self", .url = "/live", .attempts = 1, .replace = true};
    char name[MESH_NAME_SIZE];
    snprintf(name, sizeof name, "%.*s", (int)zone.len, (const char *)zone.data);
    int rc = mesh_remind_cronf(self, "yearly", "0 0 1 1 *", name, "nil");
    rc = rc ? rc : mesh_remind(self, "now", mesh_now_ms(), 0, mesh_constant("nil"));
    rc = rc ? rc : mesh_table_put(self, "zones", zone, mesh_constant("1"));
    return rc ? rc : mesh_fetch(self, "live", &request, NULL);
}

static int roamer_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_bytes zone;
    int rc = MESH_OK;
    if (mesh_match(message, "\"release\"") == MESH_OK)
        roamer_is_released = true;
    else if (mesh_match(message, "\"overrun\"") == MESH_OK)
        while (!roamer_is_released)
            continue;
    else if (mesh_match(message, "~b", &zone) == MESH_OK)
        rc = roamer_roam(self, zone);
    return mesh_replyf(from, "[~s, ~i]", mesh_error_name(rc), ((struct roamer *)state)->outcomes);
}

static int roamer_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    ((struct roamer *)state)->outcomes++;
    return MESH_OK;
}

static const mesh_module roamer = {.size = sizeof roamer,
                                   .name = "Roamer",
                                   .fields = roamer_fields,
                                   .handle_call = roamer_call,
                                   .handle_info = roamer_info,
                                   .durable = true};

MESH_PLUGIN(&roamer);
