/* A device registry. Each device is a process, which raises an alarm when it has been silent for a minute.
 *
 *    mesh run --name iot@127.0.0.1 --module ./registry.so --capability iot --store iot.db &
 *    mesh call iot Device d1 '{:report, %{model: "T2", place: %{site: "Oslo"}, sensors: [%{name: "t", value: 21}]}}'
 *    mesh call iot Fleet all '{:offline, ""}'         a page of ids, and the cursor of the next page */
#include <mesh/actor.h>

enum { SILENCE_MS = 60000 };

struct place {
    const char *site;
    int floor;
};
MESH_FIELDS(place, site, floor);

struct sensor {
    const char *name;
    double value;
};
MESH_FIELDS(sensor, name, value);
MESH_LIST(sensors, struct sensor);

struct device {
    const char *model;
    struct place place;
    struct sensors sensors;
};
MESH_FIELDS(device, model, (struct place, place), (struct sensors, sensors));

MESH_METHODS(device, "Device", (void, report, (mesh_process *, struct device)), /* replaces the previous report */
             (void, raise_alarm, (mesh_process *)),                             /* for the reminder */
             (struct device, show, (void), const));

int device_report(struct device *d, mesh_process *self, struct device report)
{
    *d = report;
    mesh_tag(self, "status", mesh_str("online"));
    /* A reminder replaces the one of the same name. */
    return mesh_remindf(self, "silence", mesh_now_ms() + SILENCE_MS, 0, mesh_message(device_raise_alarm));
}

int device_raise_alarm(struct device *d, mesh_process *self)
{
    (void)d;
    mesh_tag(self, "status", mesh_str("offline"));
    return mesh_publishf(mesh_process_node(self), mesh_str("alarms"), "{:offline, ~b}", mesh_id(self));
}

int device_show(const struct device *d, struct device *shown)
{
    *shown = *d;
    return MESH_OK;
}

MESH_ACTOR(device);

MESH_LIST(ids, mesh_bytes);

/* Asks the store for the offline devices, without starting them. A module without a state needs only a handler. */
static int fleet_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_query offline = {.capability = "iot", .module = "Device", .tag = "status", .equal = mesh_str("offline")};
    mesh_found page = {0};
    struct ids ids = {0};
    (void)state;
    int error = mesh_match(message, "{:offline, ~b}", &offline.cursor);
    error = error ? error : mesh_find(mesh_process_node(self), &offline, &page);
    for (size_t i = 0; i < page.count; i++)
        mesh_push(&ids, page.match[i].id);
    error = error ? mesh_replyf(from, "{:error, ~a}", mesh_error_name(error))
                  : mesh_replyf(from, "{:ok, ~m, ~b}", mesh_struct(ids_fields, &ids), page.next);
    mesh_found_release(&page);
    return error;
}

static const mesh_module fleet = {.size = sizeof fleet, .name = "Fleet", .handle_call = fleet_call};

MESH_PLUGIN(&fleet);
