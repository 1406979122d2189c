/* For sound_test.cpp: a module with a field table, into whose state a call can put an invalid term. */
#include <mesh.h>

struct note {
    int64_t count;
    mesh_term attached;
};

static const mesh_field note_fields[] = {MESH_FIELD(struct note, count), MESH_FIELD(struct note, attached), {0}};

static int note_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    static const uint8_t no_such_tag[] = {1};
    struct note *note = state;
    (void)self;
    if (mesh_match(message, ":spoil") == MESH_OK)
        note->attached = (mesh_term){no_such_tag, sizeof no_such_tag, NULL};
    return mesh_replyf(from, "~i", ++note->count);
}

extern const mesh_module note_module;
const mesh_module note_module = {
    .size = sizeof note_module, .name = "Note", .handle_call = note_call, .fields = note_fields, .durable = true};
