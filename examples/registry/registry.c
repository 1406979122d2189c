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

struct page {
    struct ids ids;
    mesh_bytes next; /* the cursor of the next page; empty after the last */
};
MESH_FIELDS(page, (struct ids, ids), next);

/* The fleet has no state, but a struct needs a member. */
struct fleet {
    char unused;
};
MESH_FIELDS(fleet, (MESH_UNSAVED, unused));
MESH_METHODS(fleet, "Fleet", (struct page, offline, (mesh_process *, mesh_bytes), later));

/* Asks the store for the offline devices, without starting them. It replies with mesh_answer, which copies the page at
 * once, so that it can release the matches before it returns. */
int fleet_offline(struct fleet *f, mesh_process *self, mesh_bytes cursor, struct fleet_offline_reply reply)
{
    (void)f;
    const mesh_query offline = {
        .capability = "iot", .module = "Device", .tag = "status", .equal = mesh_str("offline"), .cursor = cursor};
    mesh_found found;
    int error = mesh_find(mesh_process_node(self), &offline, &found);
    struct page page = {.next = found.next};
    for (size_t i = 0; i < found.count; i++)
        mesh_push(&page.ids, found.match[i].id);
    error = error ? error : mesh_answer(reply, page);
    mesh_found_release(&found);
    return error == MESH_EINVAL ? mesh_refusef(422, ":bad_cursor") : error;
}

MESH_ACTOR(fleet);
