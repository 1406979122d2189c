/* A C module with declared methods, in two versions, and an untyped one that prints its message. */
#include <string.h>

#include <mesh.h>

struct place {
    char room[8];
    int16_t floor;
    int colour;
    char *note;
    uint32_t marks[2];
    int mark_count;
    bool lit; /* only in the next version */
};

static const char *const colours[] = {"red", NULL, "blue"};

static const mesh_field place_fields[] = {MESH_FIELD(struct place, room),
                                          MESH_FIELD(struct place, floor),
                                          MESH_ENUM(struct place, colour, colours),
                                          MESH_FIELD(struct place, note),
                                          MESH_ARRAY(struct place, marks, mark_count),
#ifdef BEACON_NEXT
                                          MESH_FIELD(struct place, lit),
#endif
                                          {0}};

static const mesh_method beacon_methods[] = {MESH_METHOD("move", place_fields, NULL),
                                             MESH_METHOD("where", NULL, place_fields),
#ifdef BEACON_NEXT
                                             MESH_METHOD("a \"b\"/ü", NULL, NULL),
#endif
                                             {0}};

/* For three special rooms, the beacon replies in the forms that a GenServer would use. */
static int beacon_where(mesh_from from, const struct place *place)
{
    if (strcmp(place->room, "wrapped") == 0)
        return mesh_replyf(from, "{:ok, ~m}", mesh_struct(place_fields, place));
    if (strcmp(place->room, "unknown") == 0)
        return mesh_replyf(from, ":error");
    if (strcmp(place->room, "locked") == 0)
        return mesh_replyf(from, "{:error, :door, :locked, 2}");
    return mesh_replyf(from, "~m", mesh_struct(place_fields, place));
}

static int beacon_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct place *place = state;
    mesh_term payload;
    mesh_reason why;
    (void)self;
    if (mesh_match(message, "{:join, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, nil}");
    if (mesh_match(message, "{_, _, \"move\", ~t}", &payload) == MESH_OK)
        return mesh_payload_read(payload, mesh_struct(place_fields, place), &why) == MESH_OK
                   ? mesh_replyf(from, "{:ok, :ok}")
                   : mesh_replyf(from, "{:error, %{detail: ~s}}", why.text);
    if (mesh_match(message, ":where") == MESH_OK)
        return beacon_where(from, place);
    if (mesh_match(message, "{:move, ~m}", mesh_struct(place_fields, place)) == MESH_OK)
        return mesh_replyf(from, ":ok");
    return mesh_replyf(from, "{:error, 403, :forbidden}");
}

static int printer_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    char text[1024];
    (void)self;
    (void)state;
    return mesh_replyf(from, "{:ok, ~s}", mesh_inspect_text(message, text, sizeof text));
}

static const mesh_module beacon = {.size = sizeof beacon,
                                   .name = "Beacon",
                                   .handle_call = beacon_call,
                                   .fields = place_fields,
                                   .methods = beacon_methods};
static const mesh_module printer = {.size = sizeof printer, .name = "Printer", .handle_call = printer_call};

/* A module with too many methods to describe. */
static mesh_method crowd_methods[MESH_DESCRIPTION_MAX_TYPES + 1];
static const mesh_module crowd = {
    .size = sizeof crowd, .name = "Crowd", .handle_call = printer_call, .methods = crowd_methods};

__attribute__((constructor)) static void crowd_fill(void)
{
    for (size_t i = 0; i < MESH_DESCRIPTION_MAX_TYPES; i++)
        crowd_methods[i].name = "m";
}

MESH_PLUGIN(&beacon, &printer, &crowd);
