/* Plays the server of fetches: see provider.h. Each request is answered by a simulated thread. */
#include "simulated/property/product/fetches/provider.h"

#include <stdlib.h>

#include <mesh_test.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "node/testkit/servers.h"
#include "node/testkit/world.h"
#include "simulated/property/product/fetches/causes.h"
#include "simulated/property/product/fetches/fetches.h"

#define SECRET "s3cr3t-of-the-provider"

enum { PADDING_BYTES = 9000 }; /* two padded events pause the transfer of a busy process */

enum conduct { ANSWERS, REJECTS, IS_SLOW, REFUSES, FAILS, THROTTLES, CONFLICTS, CUTS, FALLS_SILENT, CONDUCTS };

struct response {
    mesh_test_fetch *request;
    struct fetch *fetch;
    uint32_t send;
    enum conduct conduct;
};

void provider_add_service(mesh_node *node, uint32_t max_transfers)
{
    const mesh_service_options options = {
        .size = sizeof options, .url = "http://provider.test", .bearer = "key", .max_transfers = max_transfers};
    EXPECT_OK(mesh_set_secret(node, "key", mesh_str(SECRET), NULL));
    EXPECT_OK(mesh_add_service(node, PROVIDER_SERVICE, &options, NULL));
}

void provider_check_secret(mesh_bytes bytes, const char *where)
{
    EXPECT(bytes.len == 0 || memmem(bytes.data, bytes.len, SECRET, strlen(SECRET)) == NULL, "the secret is in %s",
           where);
    EXPECT(bytes.len == 0 || memmem(bytes.data, bytes.len, PROVIDER_SIGNATURE, strlen(PROVIDER_SIGNATURE)) == NULL,
           "a signature is in %s", where);
}

/* ---- Responses ---- */

struct provider_event provider_read_event(mesh_bytes data)
{
    const uint8_t *digits = data.data;
    if (data.len != 2 && data.len != 2 + PADDING_BYTES)
        run_fail("an event has %zu bytes", data.len);
    return (struct provider_event){(uint32_t)digits[0] - '0', (uint32_t)digits[1] - '0'};
}

/* Sometimes delays the response. Returns whether the node still waits for it. */
static bool linger(const struct response *r)
{
    if (r->conduct == IS_SLOW || run_one_in(2))
        run_sleep(run_duration(r->conduct == IS_SLOW ? PROVIDER_TIMEOUT_MS : 500));
    return run.phase != PHASE_OVER && r->request->is_open;
}

static void send_event(const struct response *r, uint32_t index)
{
    static char padding[PADDING_BYTES];
    const bool is_line = r->fetch->stream == MESH_FETCH_LINES;
    char text[32];
    snprintf(text, sizeof text, "%s%u%u", is_line ? "" : "data: ", r->send, index);
    servers_send_data(r->request, mesh_str(text));
    if (run_one_in(6))
        servers_send_data(r->request, (mesh_bytes){memset(padding, '.', sizeof padding), sizeof padding});
    servers_send_data(r->request, mesh_str(is_line ? "\n" : "\n\n"));
}

static void send_body(const struct response *r)
{
    const bool is_complete = r->conduct != CUTS && r->conduct != FALLS_SILENT;
    const uint32_t events = is_complete ? r->fetch->events : run_below(r->fetch->events + 1);
    for (uint32_t i = 0; i < events; i++) {
        send_event(r, i);
        if (!linger(r))
            return;
    }
    if (r->conduct != FALLS_SILENT)
        servers_send_end(r->request, is_complete ? WEB_OK : WEB_ERROR_BROKEN);
}

static void send_response(const struct response *r)
{
    static const unsigned errors[CONDUCTS] = {[REJECTS] = 404, [FAILS] = 503, [THROTTLES] = 429, [CONFLICTS] = 409};
    if (r->conduct == REFUSES) {
        servers_send_end(r->request, WEB_ERROR_CONNECT);
    } else if (errors[r->conduct] == 0) {
        servers_send_head(r->request, 200, mesh_constant("[]"));
        send_body(r);
    } else {
        servers_send_head(r->request, errors[r->conduct],
                          r->conduct == THROTTLES ? mesh_constant("[{\"retry-after\", \"5\"}]") : mesh_constant("[]"));
        servers_send_end(r->request, WEB_OK);
    }
}

static void respond(void *arg)
{
    struct response *r = arg;
    if (run.phase != PHASE_OVER && linger(r))
        send_response(r);
    free(r);
}

/* ---- Requests ---- */

/* Checks that a request has the signature of the latest claimed attempt. In a partition, the other side may already
 * have made a later claim. */
static void check_signature(const mesh_test_fetch *request, const struct fetch *f)
{
    const mesh_bytes header = mesh_http_header(request->headers, "x-signature");
    const char id = letter_of(f->process);
    char text[64], *end;
    EXPECT(f->is_signed == (header.len > 0), "%c sends fetch%u %s a signature", id, f->number,
           f->is_signed ? "without" : "with");
    if (!f->is_signed)
        return;
    snprintf(text, sizeof text, "%.*s", (int)header.len, (const char *)header.data);
    const uint32_t number = (uint32_t)strtoul(text + strlen(PROVIDER_SIGNATURE), &end, 10);
    const uint32_t signer = (uint32_t)strtoul(end, NULL, 10);
    EXPECT(number == f->claims || (number < f->claims && nodes_were_split(version_at(f->origin)->made_ms)),
           "%c sends attempt %u of fetch%u with the signature of attempt %u", id, f->claims, f->number, number);
    history_on_output(signer);
    run_note(USES_SIGNATURES);
}

/* Checks the number, time, key and credentials of a request. A durable process saves Retry-After as a time of the wall
 * clock, so a clock fault excuses an early request. */
static void check_request(const mesh_test_fetch *request, struct fetch *f)
{
    const char id = letter_of(f->process);
    const mesh_bytes key = mesh_http_header(request->headers, "idempotency-key");
    const mesh_bytes credentials = mesh_http_header(request->headers, "authorization");
    history_on_output(f->origin);
    EXPECT(++f->sends <= f->attempts, "%c sends fetch%u more than %u times", id, f->number, f->attempts);
    EXPECT(!is_durable(f->process) || f->sends <= f->claims, "%c sends fetch%u without a saved claim", id, f->number);
    EXPECT(mesh_test_now_ms() >= f->not_before_ms || (is_durable(f->process) && run.occurred[FAULT_CLOCK]),
           "%c sends fetch%u before Retry-After", id, f->number);
    if (f->sends == 1)
        snprintf(f->key, sizeof f->key, "%.*s", (int)key.len, (const char *)key.data);
    EXPECT(key.len == 32 && bytes_equal_text(key, f->key), "%c has changed the key of fetch%u", id, f->number);
    EXPECT(f->is_absolute ? credentials.len == 0 : bytes_equal_text(credentials, "Bearer " SECRET),
           "%c sends fetch%u with the wrong credentials", id, f->number);
}

static struct fetch *fetch_in(const mesh_test_fetch *request)
{
    return fetch_at((uint32_t)strtoul(strrchr(request->url, '/') + 1, NULL, 10));
}

/* Picks how the provider responds. A repeated request may get a conflict, because an earlier one is still in
 * progress. */
static enum conduct draw_conduct(const struct fetch *f)
{
    if (run.phase != PHASE_FAULTS)
        return ANSWERS;
    if (run.has[USES_CONFLICTS] && f->conflicts_at_most_ms != 0 && !run_one_in(4)) {
        run_note(USES_CONFLICTS);
        return CONFLICTS;
    }
    if (!run.has[FAULT_BAD_SERVER] || run_one_in(3))
        return run.has[USES_SLOW_ANSWERS] && run_one_in(2) ? IS_SLOW : ANSWERS;
    run_note(FAULT_BAD_SERVER);
    return (enum conduct)run_below(CONDUCTS);
}

static void serve(mesh_test_fetch *request, void *context)
{
    (void)context;
    if (run.phase == PHASE_OVER)
        return;
    struct fetch *f = fetch_in(request);
    const struct response r = {request, f, f->sends + 1, draw_conduct(f)};
    run_trace("[%c] fetch%u arrives as send %u, and meets the conduct %d", letter_of(f->process), f->number, r.send,
              (int)r.conduct);
    check_request(request, f);
    check_signature(request, f);
    run.occurred[USES_SLOW_ANSWERS] |= run.has[USES_SLOW_ANSWERS] && r.conduct == IS_SLOW;
    run_spawn(respond, must_copy(&r, sizeof r));
}

static void on_start(const mesh_test_fetch *request, const mesh_node *sender)
{
    if (run.phase != PHASE_OVER)
        causes_on_request(fetch_in(request), nodes_find(sender), request);
}

static void on_end(const mesh_test_fetch *request, enum web_error error, unsigned status)
{
    if (run.phase == PHASE_OVER)
        return;
    struct fetch *f = fetch_in(request);
    run_trace("[%c] a request of fetch%u %s with the status %u and the error %d", letter_of(f->process), f->number,
              error == WEB_ERROR_CANCELLED ? "is cancelled" : "ends", status, (int)error);
    causes_on_end(f, request, error, status);
}

void provider_begin(void)
{
    static const struct servers_observer observer = {on_start, on_end, causes_watch_nodes};
    servers_observe(world_servers(world_here(__func__)), &observer);
    mesh_test_serve(serve, NULL);
}
