/* The process of the scenario `restarts`. The stations a7, b7 and c7 form lane 7. On each tick, a station casts to the
 * next one and calls it, and that one passes on both. Each counts what it sends and receives, and returns the errors of
 * its API calls, as the manual's examples do.
 *
 * A call ["order", n] is answered with the counts and the node's name:
 *
 *     order      effect
 *     "visit"    adds n to the visits
 *     "burst"    casts n large messages to the next station
 *     "ballast"  pads the snapshot with n bytes
 *     "pause"    sends nothing on ticks while n is 1 */
#include <string.h>

#include <mesh.h>

enum {
    STATION_TICK_MS = 200,
    STATION_LARGE_BYTES = 1000000,
    STATION_LARGE_EVERY = 600, /* in every 600th tick, one cast, one call and one reply are large */
    STATION_ID_MAX = 8,
};

/* Casts are numbered from 1, and cast_sum adds the numbers received, so that a repeat cannot hide a loss. */
struct station {
    uint32_t lane, ticks, visits, ballast, paused;
    uint64_t casts_sent, casts_received, cast_sum;
    uint64_t calls_sent, calls_received;
    uint64_t large_received;
};

static const mesh_field station_fields[] = {
    MESH_FIELD(struct station, lane),           MESH_FIELD(struct station, ticks),
    MESH_FIELD(struct station, visits),         MESH_FIELD(struct station, ballast),
    MESH_FIELD(struct station, paused),         MESH_FIELD(struct station, casts_sent),
    MESH_FIELD(struct station, casts_received), MESH_FIELD(struct station, cast_sum),
    MESH_FIELD(struct station, calls_sent),     MESH_FIELD(struct station, calls_received),
    MESH_FIELD(struct station, large_received), {0},
};

static char station_zeros[8 * STATION_LARGE_BYTES];

static mesh_bytes station_padding(bool large)
{
    return (mesh_bytes){station_zeros, large ? STATION_LARGE_BYTES : 0};
}

/* Addresses the next station of the lane, with its id in `id`. Returns false at the last station. */
static bool station_next(const mesh_process *self, char id[STATION_ID_MAX], mesh_request *to)
{
    const mesh_bytes own = mesh_id(self);
    memcpy(id, own.data, own.len);
    id[0]++;
    *to = (mesh_request){.capability = "lanes", .module = "Station", .id = {id, own.len}};
    return id[0] <= 'c';
}

/* Logs an error and returns it. The log keeps the failure even if the state is lost. */
static int station_checked(const mesh_process *self, int error)
{
    if (error == MESH_OK)
        return MESH_OK;
    const mesh_log_field fields[] = {{"id", MESH_LOG_BYTES, mesh_id(self), 0},
                                     {"error", MESH_LOG_NAME, mesh_str(mesh_error_name(error)), 0}};
    mesh_log(mesh_process_node(self), MESH_LOG_WARN, "station got an error", fields, 2);
    return error;
}

static int station_cast(mesh_process *self, struct station *s, bool large)
{
    char id[STATION_ID_MAX];
    mesh_request to;
    if (!station_next(self, id, &to))
        return MESH_OK;
    const int error = mesh_castf(mesh_process_node(self), &to, "{~u, ~b}", s->casts_sent + 1, station_padding(large));
    s->casts_sent += error == MESH_OK;
    return station_checked(self, error);
}

static int station_call(mesh_process *self, struct station *s, bool large, bool large_reply)
{
    char id[STATION_ID_MAX];
    mesh_request to;
    mesh_result result;
    if (!station_next(self, id, &to))
        return MESH_OK;
    s->calls_sent++;
    const int error =
        mesh_callf(mesh_process_node(self), &to, &result, "{~i, ~b}", (int)large_reply, station_padding(large));
    return station_checked(self, error);
}

static int station_tick(mesh_process *self, void *state, mesh_term message)
{
    struct station *s = state;
    (void)message;
    if (s->paused)
        return MESH_OK;
    const uint32_t phase = (++s->ticks + s->lane * 37) % STATION_LARGE_EVERY;
    const int error = station_cast(self, s, phase == 0);
    return error ? error
                 : station_call(self, s, phase == STATION_LARGE_EVERY / 3, phase == STATION_LARGE_EVERY * 2 / 3);
}

static int station_handle_cast(mesh_process *self, void *state, mesh_term message)
{
    struct station *s = state;
    uint64_t number;
    mesh_bytes padding;
    const int error = mesh_match(message, "{~u, ~b}", &number, &padding);
    if (error)
        return error;
    s->casts_received++;
    s->cast_sum += number;
    s->large_received += padding.len == STATION_LARGE_BYTES;
    return station_cast(self, s, false);
}

static int station_handle_order(mesh_process *self, struct station *s, mesh_from from, mesh_term message)
{
    uint32_t n;
    int error = MESH_OK;
    if (mesh_match(message, "[\"visit\", ~u]", &n) == MESH_OK) {
        s->visits += n;
    } else if (mesh_match(message, "[\"burst\", ~u]", &n) == MESH_OK) {
        for (; n > 0 && !error; n--)
            error = station_cast(self, s, true);
    } else if (mesh_match(message, "[\"ballast\", ~u]", &n) == MESH_OK && n <= sizeof station_zeros) {
        s->ballast = n;
    } else {
        error = mesh_match(message, "[\"pause\", ~u]", &s->paused);
    }
    const char *node = mesh_node_name(mesh_process_node(self));
    return error ? error : mesh_replyf(from, "[~m, ~s]", mesh_struct(station_fields, s), node);
}

static int station_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct station *s = state;
    int large_reply;
    mesh_bytes padding;
    if (mesh_match(message, "{~i, ~b}", &large_reply, &padding) != MESH_OK)
        return station_handle_order(self, s, from, message);
    s->calls_received++;
    s->large_received += padding.len == STATION_LARGE_BYTES;
    const int error = station_call(self, s, false, false);
    return error ? error : mesh_replyf(from, "~b", station_padding(large_reply != 0));
}

static int station_start_timer(mesh_process *self)
{
    mesh_pid me;
    mesh_self(self, &me);
    return station_checked(self, mesh_send_everyf(mesh_process_node(self), STATION_TICK_MS, &me, NULL, ":tick"));
}

static int station_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct station *s = state;
    const mesh_bytes id = mesh_id(self);
    (void)init_arg;
    if (id.len > STATION_ID_MAX)
        return MESH_EBADID;
    for (size_t i = 1; i < id.len; i++)
        s->lane = s->lane * 10 + (uint32_t)(((const char *)id.data)[i] - '0');
    return station_start_timer(self);
}

static int station_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct station *s = state;
    (void)self;
    return mesh_build(out, "{~m, ~b}", mesh_struct(station_fields, s), ((mesh_bytes){station_zeros, s->ballast}));
}

static int station_restore(mesh_process *self, void *state, mesh_term saved)
{
    struct station *s = state;
    const int error = mesh_match(saved, "{~m, _}", mesh_struct(station_fields, s));
    return error ? error : station_start_timer(self);
}

static const mesh_module station_module = {.size = sizeof station_module,
                                           .name = "Station",
                                           .state_size = sizeof(struct station),
                                           .init = station_init,
                                           .handle_call = station_handle_call,
                                           .handle_cast = station_handle_cast,
                                           .handle_info = station_tick,
                                           .snapshot = station_snapshot,
                                           .restore = station_restore,
                                           .awake = true};

MESH_PLUGIN(&station_module);
