/* Fuzz target for all input that a public client controls, against a typed module with tables and nested calls. No
 * process may crash, no join may end, and a refusal changes neither the process nor the store.
 *
 * Each line is a message of Phoenix Channels, in which `~` stands for 256 letters. Its topic is the id of a room. With
 * a join_ref it is a push to the room "den", and otherwise a request, whose ref is the idempotency key. */
#include <stdio.h>
#include <stdlib.h>

#include <mesh/endpoint.h>
#include <mesh_test.h>

#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "fuzz/fuzz.h"
#include "gateway/websocket/message.h"
#include "support/public_room.h"

enum { LINES_MAX = 8, LINE_MAX_BYTES = 20000 };

static mesh_store *store;
static mesh_node *node;
static mesh_join *join;
static enum { WAITING, ACCEPTED, REFUSED } outcome;
static bool is_closing;

static void must(bool holds, const char *problem)
{
    if (!holds) {
        fprintf(stderr, "%s\n", problem);
        abort();
    }
}

static void on_joined(void *context, void *client, void **room, mesh_term reply)
{
    (void)context, (void)reply;
    *room = client;
}

static void on_event(void *context, void *to, mesh_bytes name, mesh_term payload)
{
    enum ws_opcode opcode;
    LOCAL_BUF(frame);
    (void)context, (void)to;
    (void)ws_message_write_event(WS_VERSION_2, NULL, NULL, mesh_str("den"), name, payload, &frame, &opcode);
}

static void on_ended(void *context, void *client, mesh_join_end how, const mesh_outcome *why)
{
    (void)context, (void)client, (void)how, (void)why;
    must(is_closing, "a join has ended");
}

static void on_emptied(void *context, void *room)
{
    (void)context, (void)room;
}

static void on_done(void *context, int error, const mesh_result *result)
{
    const mesh_outcome got = mesh_outcome_of(error, result);
    must(error != MESH_ECRASHED && error != MESH_ETIMEOUT && error != MESH_EBACKOFF, mesh_error_name(error));
    outcome = error != MESH_OK || got.refused ? REFUSED : ACCEPTED;
    if (error == MESH_OK)
        on_event(context, NULL, mesh_str("reply"), got.value);
}

/* Returns whether the method has an effect before it is refused, so that its key is stored. */
static bool has_effect(mesh_bytes method)
{
    static const char *const methods[] = {"order", "buy", "call", "forward", "defer", "ask", "invite"};
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++)
        if (bytes_equal_text(method, methods[i]))
            return true;
    return false;
}

static void send_message(const struct ws_message *m)
{
    const bool is_push = m->join_ref.len > 0;
    const mesh_request to = {
        .capability = "app", .module = "Room", .id = is_push ? mesh_str("den") : m->topic, .payload = m->payload};
    const mesh_identity who = {.subject = mesh_str("eve")};
    const mesh_bytes key = {m->ref.text, is_push ? 0 : m->ref.len};
    const size_t rows = public_room_rows(store, "Room", to.id);
    char before[256];
    snprintf(before, sizeof before, "%s", mesh_test_call(node, "app", "Room", "den", ":dump"));
    if (bytes_equal_text(m->event, "note")) /* this event may end the join of its sender */
        return;
    outcome = WAITING;
    if ((is_push ? mesh_endpoint_push(join, m->event, m->payload, 0, on_done, NULL)
                 : mesh_public_request(node, &to, &who, m->event, key, on_done, NULL)) != MESH_OK)
        return;
    while (outcome == WAITING)
        mesh_test_advance(10);
    must(public_room_crashes == 0, "a process has crashed");
    if (outcome == ACCEPTED || bytes_equal_text(m->event, "deny")) /* `deny` keeps its change on purpose */
        return;
    /* Another room may have to start, and its restore sets a timer. */
    const bool may_store_key = key.len > 0 && rows > 0 && (has_effect(m->event) || !bytes_equal_text(to.id, "den"));
    must(public_room_rows(store, "Room", to.id) <= rows + may_store_key, "a refusal has added a row");
    must(strcmp(before, mesh_test_call(node, "app", "Room", "den", ":dump")) == 0, "a refusal has changed the room");
}

/* Sends the line at `at`, and returns the start of the next one. */
static size_t send_line(const uint8_t *data, size_t size, size_t at)
{
    struct ws_message m;
    mesh_reason reason;
    char letters[256];
    LOCAL_BUF(line);
    LOCAL_BUF(term);
    memset(letters, 'm', sizeof letters);
    for (; at < size && data[at] != '\n' && line.len < LINE_MAX_BYTES; at++)
        (void)(data[at] == '~' ? mesh_buf_append(&line, letters, sizeof letters)
                               : mesh_buf_append(&line, data + at, 1));
    const enum ws_opcode opcode = line.len > 0 && line.data[0] == 0 ? WS_BINARY : WS_TEXT;
    if (ws_message_read(WS_VERSION_2, opcode, mesh_buf_bytes(&line), &term, &m, &reason) == MESH_OK)
        send_message(&m);
    return at + 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_endpoint_options options = {sizeof options, NULL, on_joined, on_event, on_event, on_ended, on_emptied};
    const mesh_request den = {
        .capability = "app", .module = "Room", .id = mesh_str("den"), .payload = mesh_constant("%{}")};
    mesh_endpoint *endpoint = NULL;
    is_closing = false;
    mesh_test_begin(0);
    store = mesh_test_store();
    node = public_room_start(store, size % 2 == 0);
    must(mesh_endpoint_open(node, &options, &endpoint) == MESH_OK &&
             mesh_endpoint_join(endpoint, &den, &(mesh_identity){.subject = mesh_str("ada")}, &join, &join) == MESH_OK,
         "cannot join");
    mesh_test_advance(10);
    for (size_t at = 0, lines = 0; at < size && lines < LINES_MAX; lines++)
        at = send_line(data, size, at);
    is_closing = true;
    mesh_endpoint_close(endpoint);
    mesh_test_end();
    return 0;
}
