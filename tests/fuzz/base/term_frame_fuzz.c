/* Fuzzes signatures and frames. The input is a signature, a newline, and the values of a frame.
 *
 * A frame that passes the check must have a valid term within its room and its limit. An empty signature selects the
 * type of a C method. Reading the frame must then give arguments that match its term. */
#include <stdlib.h>
#include <string.h>

#include <mesh/actor.h>

#include "base/containers/arena.h"
#include "base/term/fields/method.h"
#include "base/term/frame/native.h"
#include "base/term/local_buf.h"

enum { MAX_BYTES = 2000 };
enum side { LEFT, RIGHT };
static const char *const side_names[] = {"left", "right"};

struct part {
    char name[4];
    bool flags[2];
    enum side side;
    int16_t levels[2];
    uint8_t level_count;
    mesh_term term;
};
MESH_FIELDS(part, name, flags, (MESH_ENUM, side, side_names), (MESH_ARRAY, levels, level_count), term);
MESH_LIST(parts, struct part);
MESH_METHODS(store, "Store", (void, put, (struct parts, const char *, mesh_bytes, float)));

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool condition)
{
    if (!condition)
        abort();
}

static void read_arguments(mesh_term frame, mesh_term term)
{
    struct store_put_frame_ arguments = {.head.method = &store_put_method_};
    const struct native_part *part = &native_plan_of(&store_put_method_)->arguments;
    struct arena *memory = NULL;
    LOCAL_BUF(written);
    if (native_read(part, (mesh_bytes){frame.data, frame.len}, &arguments.head + 1,
                    &(struct native_memory){.arena = &memory})) {
        require(method_write_message(&arguments.head, &written, &(struct fields_fault){0}) == MESH_OK);
        require(mesh_term_equal(mesh_buf_term(&written), term));
        require(native_write(part, load_le32(frame.data), &arguments.head + 1, MAX_BYTES, &written));
        require(written.len == frame.len && memcmp(written.data, frame.data, frame.len) == 0);
    }
    arena_free(memory);
}

static void try_frame(uint32_t head, mesh_bytes values, bool is_native)
{
    if (!frame_check(head, values, MAX_BYTES))
        return;
    uint8_t *bytes = malloc(sizeof head + values.len);
    require(bytes != NULL);
    memcpy(bytes, &head, sizeof head);
    memcpy(bytes + sizeof head, values.data, values.len);
    const mesh_term frame = {bytes, sizeof head + values.len, NULL};
    uint8_t *room = malloc(frame_term_room(frame));
    require(room != NULL && frame_fits(frame, MAX_BYTES));
    const mesh_term term = {room, (size_t)(frame_write_term(frame, room) - room), NULL};
    require(mesh_term_check(term.data, term.len, &(mesh_limits){.bytes = MAX_BYTES}, NULL) == MESH_OK);
    if (is_native)
        read_arguments(frame, term);
    free(room);
    free(bytes);
}

/* Once the table of types is full, only the values vary. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint32_t native = native_plan_of(&store_put_method_)->number;
    const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
    if (newline == NULL)
        return 0;
    const mesh_bytes signature = {data, (size_t)(newline - data)}, values = {newline + 1, size - signature.len - 1};
    const uint32_t number = signature.len > 0 ? frame_intern(signature) : native;
    if (number == 0)
        return 0;
    try_frame(frame_head(FRAME_TAG_MESSAGE, number), values, number == native);
    try_frame(frame_head(FRAME_TAG_RESULT, number), values, false);
    return 0;
}
