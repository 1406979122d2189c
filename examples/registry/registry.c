/* A device registry. Each device is a durable process, which raises an alarm when it has been silent for a minute.
 *
 *    export MESH_COOKIE=secret
 *    mesh run --name iot@127.0.0.1 --module ./registry.so --capability iot --store iot.db &
 *    mesh call iot Device d1 '{:report, %{model: "T2", place: %{site: "Oslo"}, sensors: [%{name: "t", value: 21}]}}'
 *    mesh call iot Fleet all '{:offline, ""}'         a page of ids, and the cursor of the next page */
#include <mesh.h>

enum { SILENCE_MS = 60000 };

struct place {
    char site[32];
    int floor;
};
static const mesh_field place_fields[] = {MESH_FIELD(struct place, site), MESH_FIELD(struct place, floor), {0}};

struct sensor {
    char name[16];
    double value;
};
static const mesh_field sensor_fields[] = {MESH_FIELD(struct sensor, name), MESH_FIELD(struct sensor, value), {0}};

struct device {
    char model[32];
    struct place place;
    struct sensor sensors[8];
    size_t sensor_count;
};
static const mesh_field device_fields[] = {MESH_FIELD(struct device, model),
                                           MESH_STRUCT(struct device, place, place_fields),
                                           MESH_ARRAY(struct device, sensors, sensor_count, sensor_fields),
                                           {0}};

static int device_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct device *d = state;
    if (mesh_match(message, ":show") == MESH_OK)
        return mesh_replyf(from, "~m", mesh_struct(device_fields, d));
    if (mesh_match(message, "{:report, ~m}", mesh_struct(device_fields, d)) != MESH_OK)
        return mesh_replyf(from, "{:error, :invalid}");
    int error = mesh_tag(self, "status", mesh_str("online"));
    error = error ? error : mesh_remindf(self, "silence", mesh_now_ms() + SILENCE_MS, 0, "nil"); /* replaces it */
    return error ? error : mesh_replyf(from, ":ok");
}

static int device_info(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    if (mesh_match(message, "{:reminder, \"silence\", _, _, _}") != MESH_OK)
        return MESH_OK;
    const int error = mesh_publishf(mesh_process_node(self), mesh_str("alarms"), "{:offline, ~b}", mesh_id(self));
    return error ? error : mesh_tag(self, "status", mesh_str("offline"));
}

/* Asks the store for the offline devices, without starting them. */
static int fleet_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_query offline = {.capability = "iot", .module = "Device", .tag = "status", .equal = mesh_str("offline")};
    mesh_found page = {0};
    mesh_buf ids;
    (void)state;
    mesh_buf_init(&ids);
    int error = mesh_match(message, "{:offline, ~b}", &offline.cursor);
    error = error ? error : mesh_find(mesh_process_node(self), &offline, &page);
    error = error ? error : mesh_put_list(&ids, (uint32_t)page.count);
    for (size_t i = 0; i < page.count && !error; i++)
        error = mesh_put_binary(&ids, page.match[i].id);
    error = error ? error : mesh_put_empty(&ids);
    error = error ? mesh_replyf(from, "{:error, ~a}", mesh_error_name(error))
                  : mesh_replyf(from, "{:ok, ~t, ~b}", mesh_buf_term(&ids), page.next);
    mesh_buf_fini(&ids);
    mesh_found_release(&page);
    return error;
}

static const mesh_module device = {.size = sizeof device,
                                   .name = "Device",
                                   .fields = device_fields,
                                   .handle_call = device_call,
                                   .handle_info = device_info,
                                   .durable = true};
static const mesh_module fleet = {.size = sizeof fleet, .name = "Fleet", .handle_call = fleet_call};

MESH_PLUGIN(&device, &fleet);
