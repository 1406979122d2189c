/* Tests of fetches on a real node, with its workers, the engine's thread and a file store, so that the sanitizers see
 * the whole path. Each test runs with durable processes and with others. The test kit covers the rules in detail. */
#include <stdio.h>

#include "base/util/bytes.h"
#include "support/agent.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/files.h"
#include "support/fixtures/setup.h"
#include "support/net/web_server.h"
#include "support/store/folder.h"
#include "support/workers.h"

enum { READERS = 48, MAX_TRANSFERS = 16, LINES = 40, LINES_PER_CHUNK = 5, LINE_BYTES = 400, PACKED_LINES = 100 };
enum { STOP_DRAIN_MS = 1000 }; /* open transfers delay a stop by half of this time */

/* Each line that the server sends is its number, padded with zeros. This gzip file has PACKED_LINES copies of line
 * 0. */
static const uint8_t packed[] = {
    0x1f, 0x8b, 0x08, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02, 0x03, 0xed, 0xd1, 0x31, 0x01, 0x00, 0x00, 0x0c, 0xc2,
    0xb0, 0x7f, 0x6a, 0xf0, 0xaf, 0x6e, 0x32, 0xe0, 0x48, 0x25, 0x34, 0x89, 0x86, 0x3a, 0x0b, 0x78, 0x88, 0x07,
    0x0f, 0xf1, 0xe0, 0x21, 0x1e, 0x3c, 0xc4, 0x83, 0x87, 0x78, 0x88, 0x07, 0x0f, 0xf1, 0xe0, 0x21, 0x1e, 0x3c,
    0xc4, 0x83, 0x87, 0x78, 0x88, 0x07, 0x0f, 0xf1, 0xe0, 0x21, 0x1e, 0x3c, 0xc4, 0x83, 0x87, 0x78, 0xf0, 0x10,
    0x0f, 0xf1, 0xe0, 0x21, 0x1e, 0x3c, 0xc4, 0x83, 0x87, 0x78, 0xf0, 0x10, 0x0f, 0xf1, 0xe0, 0x21, 0x1e, 0x3c,
    0xc4, 0x83, 0x87, 0x78, 0xf0, 0x10, 0x0f, 0x1e, 0xe2, 0x21, 0x1e, 0x3c, 0xc4, 0x83, 0x87, 0x78, 0xf0, 0x10,
    0x0f, 0x1e, 0xe2, 0x21, 0x1e, 0x3c, 0xc4, 0x83, 0x87, 0x78, 0xf0, 0x10, 0x0f, 0x1e, 0xe2, 0xc1, 0x43, 0x3c,
    0xc4, 0x83, 0x87, 0x78, 0xf0, 0x10, 0x0f, 0x1e, 0xe2, 0xc1, 0x43, 0x3c, 0xc4, 0x83, 0x87, 0x78, 0xf0, 0x10,
    0x0f, 0x1e, 0xe2, 0xc1, 0x43, 0x3c, 0x78, 0x88, 0x87, 0x78, 0xf0, 0x10, 0x0f, 0x1e, 0xe2, 0xc1, 0x43, 0x3c,
    0x78, 0xa8, 0xeb, 0xf1, 0x64, 0xd2, 0xa2, 0x8f, 0x40, 0x9c, 0x00, 0x00};

/* The instructions for one process, and its observations. Its handlers write them, and the test reads them after a
 * gate. */
struct reader {
    char id[8];
    const char *service, *url;
    mesh_fetch_stream stream;
    unsigned cancel_at; /* the number of lines after which its handler cancels; 0: never */
    bool blocks;        /* the handler of the first line waits for `released` */

    bool is_pending;
    unsigned starts, lines, outcomes, status, faults;
    size_t body_bytes;
    char error[16];
};

static struct world {
    bool is_durable;
    mesh_store *store;
    mesh_node *node;
    struct web_server *server;
    struct reader readers[READERS];
    /* These count first lines, the test's signal to continue, and outcomes or cancellations. */
    struct gate flowing, released, ended;
} world;

/* ---- The server ---- */

static bool send_lines(struct web_peer *peer, int count)
{
    char chunk[LINES_PER_CHUNK * LINE_BYTES + 1];
    bool is_open = web_peer_begin_chunks(peer, 200, "");
    for (int line = 0; is_open && line < count; line += LINES_PER_CHUNK) {
        for (int i = 0; i < LINES_PER_CHUNK; i++)
            snprintf(chunk + (size_t)i * LINE_BYTES, LINE_BYTES + 1, "%0*d\n", LINE_BYTES - 1, line + i);
        is_open = web_peer_chunk(peer, mesh_str(chunk));
    }
    return is_open;
}

static void serve(struct web_peer *peer, const struct web_seen *request, void *context)
{
    (void)context;
    if (strcmp(request->path, "/packed") == 0) {
        web_peer_reply(peer, 200, "Content-Encoding: gzip\r\n", (mesh_bytes){packed, sizeof packed});
    } else if (strcmp(request->path, "/slow") == 0) {
        web_peer_delay(peer, 50);
        web_peer_reply(peer, 200, "", mesh_str(""));
    } else if (strcmp(request->path, "/silent") == 0) {
        send_lines(peer, LINES_PER_CHUNK);
        if (web_peer_await_gate(peer, 1))
            web_peer_chunk(peer, mesh_str(""));
    } else if (strcmp(request->path, "/unfinished") == 0) {
        if (send_lines(peer, 5 * LINES))
            web_peer_delay(peer, -1);
    } else if (send_lines(peer, strcmp(request->path, "/long") == 0 ? 10 * LINES : LINES)) {
        web_peer_chunk(peer, mesh_str(""));
    }
}

/* ---- The module ---- */

static struct reader *reader_of(mesh_process *self)
{
    return &world.readers[agent_number_in_id(self)];
}

static int cancel(mesh_process *self, struct reader *r)
{
    const bool was_pending = r->is_pending;
    r->faults += mesh_is_fetching(self, "f") != was_pending;
    r->is_pending = false;
    const int rc = mesh_cancel_fetch(self, "f");
    if (was_pending)
        gate_add(&world.ended);
    return rc;
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct reader *r = reader_of(self);
    (void)state;
    if (mesh_match(message, ":cancel") == MESH_OK)
        return reply_number(from, cancel(self, r));
    const mesh_fetch_request request = {.size = sizeof request,
                                        .service = r->service,
                                        .url = r->url,
                                        .stream = r->stream,
                                        .attempts = 2,
                                        .retry_ms = 1};
    r->is_pending = true;
    return reply_number(from, mesh_fetch(self, "f", &request, NULL));
}

static void await_release(void *unused)
{
    (void)unused;
    gate_await(&world.released, 1);
}

static int handle_line(mesh_process *self, struct reader *r, mesh_bytes line)
{
    char expected[LINE_BYTES];
    snprintf(expected, sizeof expected, "%0*u", LINE_BYTES - 1, strcmp(r->url, "/packed") == 0 ? 0 : r->lines);
    r->faults += r->starts == 0 || !bytes_equal(line, mesh_str(expected));
    if (++r->lines == 1)
        gate_add(&world.flowing);
    if (r->lines == 1 && r->blocks)
        return mesh_blocking(mesh_process_node(self), await_release, NULL);
    return r->lines == r->cancel_at ? cancel(self, r) : MESH_OK;
}

static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    struct reader *r = reader_of(self);
    mesh_bytes data, error;
    (void)state;
    r->faults += !r->is_pending;
    if (mesh_match(message, "{:fetch_event, _, %{data: ~b}, _}", &data) == MESH_OK)
        return handle_line(self, r, data);
    if (mesh_match(message, "{:fetched, _, %{status: ~u, body: ~b, error: ~a}, _}", &r->status, &data, &error) ==
        MESH_OK) {
        snprintf(r->error, sizeof r->error, "%.*s", (int)error.len, (const char *)error.data);
        r->body_bytes = data.len;
        r->outcomes++;
        r->is_pending = false;
        gate_add(&world.ended);
        return MESH_OK;
    }
    r->faults += mesh_match(message, "{:fetch_started, _, _, _}") != MESH_OK;
    r->starts++;
    r->lines = 0;
    return MESH_OK;
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self, (void)state;
    return mesh_match(saved, "nil");
}

/* ---- The fixture ---- */

static void write_secret(const char *value)
{
    write_text_to(folder_path("new"), value);
    assert_int_equal(rename(folder_path("new"), folder_path("key")), 0);
}

static void start_node(uint32_t drain_ms)
{
    const mesh_service_options service = {
        .size = sizeof service, .url = web_server_url(world.server), .bearer = "key", .max_transfers = MAX_TRANSFERS};
    const mesh_module module = {.size = sizeof module,
                                .name = "Reader",
                                .handle_call = handle_call,
                                .handle_info = handle_info,
                                .snapshot = snapshot_nil,
                                .restore = restore,
                                .durable = world.is_durable};
    world.node = new_node(
        (mesh_node_options){.workers = workers_or(4), .store = world.store, .drain_ms = drain_ms, .log = ignore_log});
    assert_int_equal(mesh_add_secret_file(world.node, "key", folder_path("key"), NULL), MESH_OK);
    assert_int_equal(mesh_add_service(world.node, "web", &service, NULL), MESH_OK);
    serve_module(world.node, &module, "test");
}

static int set_up(void **state)
{
    assert_int_equal(folder_make(state), 0);
    world =
        (struct world){.is_durable = world.is_durable, .flowing = GATE_INIT, .released = GATE_INIT, .ended = GATE_INIT};
    for (int i = 0; i < READERS; i++) {
        world.readers[i] = (struct reader){.service = "web", .url = "/lines", .stream = MESH_FETCH_LINES};
        snprintf(world.readers[i].id, sizeof world.readers[i].id, "r%d", i);
    }
    world.server = web_server_start(serve, NULL);
    write_secret("first\n");
    if (world.is_durable)
        assert_int_equal(mesh_store_open(folder_path("a.db"), &world.store, NULL), MESH_OK);
    start_node(PATIENCE_MS);
    return 0;
}

static int tear_down(void **state)
{
    assert_int_equal(mesh_node_stop(world.node), MESH_OK);
    if (world.is_durable)
        assert_int_equal(mesh_store_close(world.store), MESH_OK);
    web_server_stop(world.server);
    for (int i = 0; i < READERS; i++) {
        assert_int_equal(world.readers[i].faults, 0);
        assert_false(world.readers[i].is_pending);
    }
    return folder_remove(state);
}

FIXTURE(set_up, tear_down)

static void tell(const struct reader *r, mesh_term message)
{
    const mesh_request request = {
        .module = "Reader", .capability = "test", .id = mesh_str(r->id), .payload = message, .timeout_ms = PATIENCE_MS};
    mesh_result result;
    assert_int_equal(mesh_call(world.node, &request, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "0"), MESH_OK);
    mesh_result_release(&result);
}

static void start(const struct reader *r)
{
    tell(r, mesh_constant(":fetch"));
}

static void fetch_to_the_end(const struct reader *r)
{
    const int ended = gate_count(&world.ended);
    start(r);
    gate_await(&world.ended, ended + 1);
}

static void assert_streamed(const struct reader *r, unsigned lines)
{
    assert_int_equal(r->status, 200);
    assert_int_equal(r->lines, lines);
    assert_int_equal(r->outcomes, 1);
}

/* ---- Tests ---- */

TEST(concurrent_streams_arrive_in_order)
{
    for (int i = 0; i < READERS; i++)
        start(&world.readers[i]);
    gate_await(&world.ended, READERS);
    for (int i = 0; i < READERS; i++)
        assert_streamed(&world.readers[i], LINES);
    assert_int_equal(web_server_requests(world.server), READERS);
}

/* A third of the processes cancel in a handler. The others are cancelled by a call while their fetch waits, streams or
 * ends. */
TEST(nothing_follows_a_cancellation)
{
    for (unsigned i = 0; i < READERS; i++) {
        world.readers[i].url = i % 3 == 2 ? "/lines" : "/unfinished";
        world.readers[i].cancel_at = i % 3 == 0 ? i + 1 : 0;
        start(&world.readers[i]);
    }
    gate_await(&world.flowing, 1);
    for (int i = READERS - 1; i >= 0; i--)
        if (i % 3 != 0)
            tell(&world.readers[i], mesh_constant(":cancel"));
    gate_await(&world.ended, READERS);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; stats_of(world.node).open_transfers > 0;)
        assert_true(keep_polling(until_ms));
    for (unsigned i = 0; i < READERS; i += 3)
        assert_int_equal(world.readers[i].lines, i + 1);
}

TEST(a_busy_process_pauses_only_its_own_stream)
{
    struct reader *busy = &world.readers[0], *other = &world.readers[1];
    busy->url = other->url = "/long";
    busy->blocks = true;
    start(busy);
    gate_await(&world.flowing, 1);
    fetch_to_the_end(other);
    const uint64_t open = stats_of(world.node).open_transfers;
    gate_add(&world.released);
    gate_await(&world.ended, 2);
    assert_int_equal(open, 1);
    assert_streamed(busy, 10 * LINES);
    assert_streamed(other, 10 * LINES);
}

TEST(gzip_is_decoded_whole_and_across_a_pause)
{
    struct reader *streamed = &world.readers[0], *whole = &world.readers[1];
    streamed->url = whole->url = "/packed";
    streamed->blocks = true;
    whole->stream = MESH_FETCH_WHOLE;
    start(streamed);
    gate_await(&world.flowing, 1);
    fetch_to_the_end(whole);
    gate_add(&world.released);
    gate_await(&world.ended, 2);
    assert_int_equal(whole->body_bytes, PACKED_LINES * LINE_BYTES);
    assert_streamed(streamed, PACKED_LINES);
}

/* Some transfers are open and some wait. A durable process continues after the restart, and any other is interrupted.
 */
TEST(a_node_stops_with_open_transfers)
{
    assert_int_equal(mesh_node_stop(world.node), MESH_OK);
    start_node(STOP_DRAIN_MS);
    for (int i = 0; i < READERS; i++) {
        world.readers[i].url = "/silent";
        start(&world.readers[i]);
    }
    gate_await(&world.flowing, MAX_TRANSFERS);
    int rc = MESH_ESTUCK; /* the stop is retried while a busy machine makes it fail */
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; rc == MESH_ESTUCK && now_ms() < until_ms;)
        rc = mesh_node_stop(world.node);
    assert_int_equal(rc, MESH_OK);
    web_server_open_gate(world.server, 1);
    start_node(PATIENCE_MS);
    gate_await(&world.ended, READERS);
    for (int i = 0; i < READERS; i++)
        if (world.is_durable)
            assert_streamed(&world.readers[i], LINES_PER_CHUNK);
        else
            assert_string_equal(world.readers[i].error, "interrupted");
}

TEST(an_absolute_url_reaches_loopback_only_if_allowed)
{
    struct reader *refused = &world.readers[0], *allowed = &world.readers[1];
    refused->service = allowed->service = NULL;
    refused->url = allowed->url = web_server_url(world.server);
    fetch_to_the_end(refused);
    assert_string_equal(refused->error, "address");
    assert_int_equal(web_server_connections(world.server), 0);
    assert_int_equal(mesh_allow_fetch_ranges(world.node, (const char *[]){"127.0.0.1"}, 1, NULL), MESH_OK);
    fetch_to_the_end(allowed);
    assert_streamed(allowed, LINES);
    assert_null(strstr(web_server_await(world.server, 0)->head, "Bearer"));
}

TEST(a_bearer_secret_is_read_again)
{
    struct reader *r = &world.readers[0];
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    unsigned last = 0;
    r->url = "/slow";
    fetch_to_the_end(r);
    write_secret("second\n");
    for (; strstr(web_server_await(world.server, last)->head, ": Bearer first\r\n") != NULL; last++) {
        assert_true(now_ms() < until_ms);
        fetch_to_the_end(r);
    }
    assert_non_null(strstr(web_server_await(world.server, last)->head, ": Bearer second\r\n"));
}

int main(void)
{
    (void)setenv("no_proxy", "*", 1);
    print_message("not durable:\n");
    const int failed = cases_run(NULL, NULL);
    world.is_durable = true;
    print_message("durable:\n");
    return failed + cases_run(NULL, NULL);
}
