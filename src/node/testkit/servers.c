/* The simulated HTTP engine of the test kit, and the functions of mesh_test.h that script it: see servers.h. */
#include "node/testkit/servers.h"

#include <ctype.h>
#include <stdlib.h>

#include "actor/fetch/transfer.h"
#include "actor/fetch/transfers.h"
#include "actor/runtime/runtime.h"
#include "base/term/items.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "base/web/web_url.h"
#include "node/testkit/world.h"

enum { SERVERS_PART_BYTES = 16 << 10 }; /* the most bytes that libcurl passes at once */

/* The engine of one node. */
struct servers_client {
    struct servers *servers;
    const struct mesh_node *node;
};

/* One request and its response. It lasts until the end of the test. */
struct servers_exchange {
    mesh_test_fetch seen; /* must be first; the exchange owns the memory of its views */
    struct servers_exchange *next;
    struct list open; /* links the exchange into the open ones while it has a transfer */
    struct servers_client *client;
    struct web_transfer *transfer;
    uint64_t until_ns, silent_ns; /* the deadlines of the whole request, and of a silence */
    bool has_arrived, is_paused, is_cancelled;

    unsigned status; /* the response's status; 0 until the test has sent the head */
    mesh_buf head, body;
    size_t passed; /* the bytes of the body that the node has been given */
    bool is_head_passed, has_end;
    enum web_error error;
};

struct servers {
    struct servers_exchange *first, **last, **untaken;
    struct list open;
    mesh_test_serve_fn serve;
    void *context;
    bool is_serving;
    const struct servers_observer *observer; /* may be NULL */
};

struct servers *servers_create(void)
{
    struct servers *s = must_calloc(1, sizeof *s);
    s->last = s->untaken = &s->first;
    list_init(&s->open);
    return s;
}

void servers_destroy(struct servers *s)
{
    for (struct servers_exchange *e; (e = s->first) != NULL; free(e)) {
        s->first = e->next;
        free((void *)e->seen.method);
        free((void *)e->seen.url);
        free((void *)e->seen.headers.data);
        free((void *)e->seen.body.data);
        mesh_buf_fini(&e->head);
        mesh_buf_fini(&e->body);
    }
    free(s);
}

/* ---- The engine ---- */

static struct servers_exchange *servers_exchange_of(const struct web_transfer *t)
{
    return (struct servers_exchange *)(void *)t->job;
}

static void servers_note_progress(struct servers_exchange *e)
{
    e->silent_ns = clock_now_ns() + e->transfer->request.silence_ms * UINT64_C(1000000);
}

static void servers_start(void *context, struct web_transfer *t)
{
    struct servers_client *client = context;
    const struct web_request *r = &t->request;
    struct servers_exchange *e = must_malloc(sizeof *e);
    const char *headers = must_copy(r->headers.data, r->headers.len);
    *e = (struct servers_exchange){.seen = {.method = must_strdup(r->method),
                                            .url = must_strdup(r->url),
                                            .headers = {.data = (const uint8_t *)headers, .len = r->headers.len},
                                            .body = {must_copy(r->body.data, r->body.len), r->body.len},
                                            .is_open = true},
                                   .client = client,
                                   .transfer = t,
                                   .until_ns = clock_now_ns() + r->timeout_ms * UINT64_C(1000000)};
    mesh_buf_init(&e->head);
    mesh_buf_init(&e->body);
    servers_note_progress(e);
    *client->servers->last = e;
    client->servers->last = &e->next;
    list_append(&client->servers->open, &e->open);
    t->job = (struct web_job *)(void *)e;
    if (client->servers->observer != NULL)
        client->servers->observer->on_start(&e->seen, client->node);
}

static void servers_cancel(void *context, struct web_transfer *t)
{
    (void)context;
    servers_exchange_of(t)->is_cancelled = true;
}

static void servers_resume(void *context, struct web_transfer *t)
{
    (void)context;
    servers_exchange_of(t)->is_paused = false;
    servers_note_progress(servers_exchange_of(t));
}

static void servers_end(struct servers_exchange *e, enum web_error error)
{
    static const char *const details[] = {[WEB_OK] = "",
                                          [WEB_ERROR_CONNECT] = "the test has refused the connection",
                                          [WEB_ERROR_TIMEOUT] = "the test has not responded in time",
                                          [WEB_ERROR_BROKEN] = "the test has cut the connection",
                                          [WEB_ERROR_CANCELLED] = "cancelled"};
    const struct web_end end = {error, details[error]};
    list_unlink(&e->open);
    e->seen.is_open = false;
    e->has_end = true;
    if (e->client->servers->observer != NULL)
        e->client->servers->observer->on_end(&e->seen, error, e->is_head_passed ? e->status : 0);
    e->transfer->callbacks->on_end(e->transfer, &end);
}

static void servers_detach(void *context)
{
    struct servers_client *client = context;
    LIST_FOR_EACH_SAFE (struct servers_exchange, e, &client->servers->open, open)
        if (e->client == client)
            servers_end(e, WEB_ERROR_CANCELLED);
    free(client);
}

void servers_attach(struct servers *servers, struct runtime *rt)
{
    if (rt->fetches.context == NULL)
        return;
    struct servers_client *client = must_malloc(sizeof *client);
    *client = (struct servers_client){servers, rt->owner};
    transfers_set_engine(rt->fetches.context, &(struct transfer_engine){servers_start, servers_cancel, servers_resume,
                                                                        servers_detach, client});
}

/* ---- Steps ---- */

static uint64_t servers_deadline_ns(const struct servers_exchange *e)
{
    return e->is_paused ? e->until_ns : min_u64(e->until_ns, e->silent_ns);
}

/* Only the form of Retry-After in seconds is understood. */
static uint64_t servers_retry_after_ms(mesh_term headers)
{
    const mesh_bytes wait = web_find_header(headers, "retry-after");
    char *text = must_copy(wait.data != NULL ? wait.data : "", wait.len);
    const uint64_t seconds = min_u64(strtoull(text, NULL, 10), UINT32_MAX);
    free(text);
    return seconds * 1000;
}

static void servers_pass_data(struct servers_exchange *e)
{
    const mesh_bytes part = {e->body.data + e->passed, min_u64(e->body.len - e->passed, SERVERS_PART_BYTES)};
    e->is_paused = !e->transfer->callbacks->on_data(e->transfer, part);
    e->passed += e->is_paused ? 0 : part.len;
    servers_note_progress(e);
}

static bool servers_advance(struct servers *s, struct servers_exchange *e)
{
    if (!e->has_arrived) {
        e->has_arrived = s->is_serving = true;
        if (s->serve != NULL)
            s->serve(&e->seen, s->context);
        s->is_serving = false;
    } else if (world_has_killed(e->client->node)) {
        return e->seen.is_open = false;
    } else if (e->is_cancelled) {
        servers_end(e, WEB_ERROR_CANCELLED);
    } else if (e->status != 0 && !e->is_head_passed) {
        e->is_head_passed = true;
        servers_note_progress(e);
        e->transfer->callbacks->on_head(e->transfer, e->status, mesh_buf_term(&e->head),
                                        servers_retry_after_ms(mesh_buf_term(&e->head)));
    } else if (e->passed < e->body.len && !e->is_paused) {
        servers_pass_data(e);
    } else if (e->has_end && e->passed == e->body.len) {
        servers_end(e, e->error);
    } else if (servers_deadline_ns(e) <= clock_now_ns()) {
        servers_end(e, WEB_ERROR_TIMEOUT);
    } else {
        return false;
    }
    return true;
}

bool servers_step(struct servers *s)
{
    LIST_FOR_EACH (struct servers_exchange, e, &s->open, open)
        if (servers_advance(s, e))
            return true;
    if (s->observer != NULL)
        s->observer->on_idle();
    return false;
}

uint64_t servers_next_ns(const struct servers *s)
{
    uint64_t next_ns = UINT64_MAX;
    LIST_FOR_EACH (const struct servers_exchange, e, &s->open, open)
        if (!world_has_killed(e->client->node))
            next_ns = min_u64(next_ns, servers_deadline_ns(e));
    return next_ns;
}

/* ---- Responses ---- */

void servers_observe(struct servers *s, const struct servers_observer *observer)
{
    s->observer = observer;
}

static void servers_append(mesh_buf *to, mesh_bytes bytes)
{
    if (mesh_buf_append(to, bytes.data, bytes.len) != MESH_OK)
        world_fail(NULL, "mesh_test", "out of memory for a response");
}

void servers_send_head(mesh_test_fetch *fetch, unsigned status, mesh_term headers)
{
    struct servers_exchange *e = (struct servers_exchange *)fetch;
    if (e->has_end || e->status != 0)
        return;
    e->status = status;
    servers_append(&e->head, (mesh_bytes){headers.data, headers.len});
}

void servers_send_data(mesh_test_fetch *fetch, mesh_bytes data)
{
    struct servers_exchange *e = (struct servers_exchange *)fetch;
    if (!e->has_end)
        servers_append(&e->body, data);
}

void servers_send_end(mesh_test_fetch *fetch, enum web_error error)
{
    struct servers_exchange *e = (struct servers_exchange *)fetch;
    e->error = e->has_end ? e->error : error;
    e->has_end = true;
}

/* ---- The functions of mesh_test.h ---- */

static void servers_settle(const struct servers *s)
{
    if (!s->is_serving)
        (void)mesh_test_settle();
}

mesh_test_fetch *mesh_test_next_fetch(void)
{
    struct servers *s = world_servers(world_here(__func__));
    servers_settle(s);
    struct servers_exchange *e = *s->untaken;
    if (e == NULL)
        return NULL;
    s->untaken = &e->next;
    return &e->seen;
}

void mesh_test_serve(mesh_test_serve_fn serve, void *context)
{
    struct servers *s = world_servers(world_here(__func__));
    s->serve = serve;
    s->context = context;
}

/* Returns the servers of the calling thread's test. Aborts if the fetch is NULL. */
static struct servers *servers_of(const mesh_test_fetch *fetch, const char *function)
{
    const struct world *world = world_here(function);
    if (fetch == NULL)
        world_fail(world, function, "the fetch is NULL: no process has sent a request");
    return world_servers(world);
}

static void servers_send(mesh_test_fetch *fetch, unsigned status, const mesh_fetch_header *headers, mesh_bytes body)
{
    mesh_term list;
    LOCAL_ITEMS(items);
    for (const mesh_fetch_header *h = headers; h != NULL && h->name != NULL; h++) {
        char *name = must_strdup(h->name);
        for (char *at = name; *at != '\0'; at++)
            *at = (char)tolower((unsigned char)*at);
        ITEMS_ADD(&items, "{~s, ~s}", (const char *)name, h->value);
        free(name);
    }
    if (status < 200 || status > 999 || items_list(&items, &list) != MESH_OK)
        world_fail(world_here("mesh_test_respond"), "mesh_test_respond", "the status or a header is invalid");
    servers_send_head(fetch, status, list);
    servers_send_data(fetch, body);
}

void mesh_test_respond(mesh_test_fetch *fetch, unsigned status, const mesh_fetch_header *headers, mesh_bytes body)
{
    const struct servers *s = servers_of(fetch, __func__);
    servers_send(fetch, status, headers, body);
    servers_send_end(fetch, WEB_OK);
    servers_settle(s);
}

void mesh_test_stream(mesh_test_fetch *fetch, mesh_bytes part)
{
    const struct servers *s = servers_of(fetch, __func__);
    servers_send(fetch, 200, NULL, part);
    servers_settle(s);
}

void mesh_test_end_fetch(mesh_test_fetch *fetch, mesh_test_ending ending)
{
    const struct servers *s = servers_of(fetch, __func__);
    if (ending == MESH_TEST_COMPLETE)
        servers_send(fetch, 200, NULL, mesh_str(""));
    servers_send_end(fetch, ending == MESH_TEST_COMPLETE  ? WEB_OK
                            : ending == MESH_TEST_REFUSED ? WEB_ERROR_CONNECT
                                                          : WEB_ERROR_BROKEN);
    servers_settle(s);
}
