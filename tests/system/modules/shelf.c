/* A durable module with fields, which elixir/typed.exs calls.
 *
 *    {:add, Item}    the shelf, or {:error, Text}. The tag "items" has their number
 *    :trace          the traceparent of the call, or of the last cast
 *    :never          no reply
 *    other calls     :ok */
#include <mesh.h>

enum kind { FOOD, TOOL };
static const char *const kind_names[] = {"food", "tool"};

struct item {
    char sku[8];
    enum kind kind;
    double price;
};
static const mesh_field item_fields[] = {
    MESH_FIELD(struct item, sku), MESH_ENUM(struct item, kind, kind_names), MESH_FIELD(struct item, price), {0}};

struct shelf {
    struct item items[4];
    size_t count;
    char trace[MESH_TRACE_TEXT_SIZE];
};
static const mesh_field shelf_fields[] = {
    MESH_ARRAY(struct shelf, items, count, item_fields), MESH_UNSAVED(struct shelf, trace), {0}};

static int shelf_note_trace(mesh_process *self, void *state, mesh_term message)
{
    mesh_trace trace;
    (void)self, (void)message;
    return mesh_trace_get(&trace) ? mesh_trace_format(&trace, ((struct shelf *)state)->trace) : MESH_OK;
}

static int shelf_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct shelf *s = state;
    mesh_reason why;
    mesh_term item;
    if (mesh_match(message, ":never") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, ":trace") == MESH_OK && shelf_note_trace(self, state, message) == MESH_OK)
        return mesh_replyf(from, "~s", s->trace);
    if (mesh_match(message, "{:add, ~t}", &item) != MESH_OK || s->count == 4)
        return mesh_replyf(from, ":ok");
    if (mesh_struct_read(item, mesh_struct(item_fields, &s->items[s->count]), &why) != MESH_OK)
        return mesh_replyf(from, "{:error, ~s}", why.text);
    const int rc = mesh_tag(self, "items", mesh_key_uint(++s->count));
    return rc == MESH_OK ? mesh_replyf(from, "~m", mesh_struct(shelf_fields, s)) : rc;
}

static const mesh_module shelf = {.size = sizeof shelf,
                                  .name = "Shelf",
                                  .fields = shelf_fields,
                                  .handle_call = shelf_call,
                                  .handle_cast = shelf_note_trace,
                                  .durable = true};

MESH_PLUGIN(&shelf);
