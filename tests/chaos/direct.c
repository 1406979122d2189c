/* HTTP calls made directly to the serving nodes (direct.h). The client parses only the responses of `mesh run`. */
#include "direct.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/util/clock.h"

#include "load.h"

enum { GIVE_UP_MS = LOAD_TIMEOUT_MS + 20, ERRORS_MAX = 64 };

static void disconnect(struct direct_client *c)
{
    if (c->fd >= 0)
        close(c->fd);
    c->fd = -1;
}

void direct_init(struct direct *d, const struct fleet *f, uint32_t rate)
{
    d->count = 0;
    if (rate == 0)
        return;
    for (size_t node = 0; node < f->count; node++)
        for (size_t i = 0; i < DIRECT_PER_NODE && !f->nodes[node].here; i++)
            d->clients[d->count++] = (struct direct_client){.fd = -1, .node = (uint8_t)node, .stays = i % 2 == 0};
    d->pause_ns = d->count * UINT64_C(1000000000) / rate;
}

void direct_fini(struct direct *d)
{
    for (size_t i = 0; i < d->count; i++)
        disconnect(&d->clients[i]);
}

/* ---- outcomes ---------------------------------------------------------------------------------------------------- */

static void finish(struct load *l, struct direct_client *c, int error)
{
    struct call_record *r = c->call;
    r->node_left = !atomic_load(&l->fleet->nodes[c->node].serves);
    if (!c->stays || (error == MESH_OK && r->node != c->node))
        c->id = load_random(l) % l->id_count;
    c->call = NULL;
    c->len = 0;
    c->due_ns = clock_now_ns() + l->direct.pause_ns;
    load_record_outcome(l, r, error);
}

static void abandon(struct load *l, struct direct_client *c, int error)
{
    disconnect(c);
    if (c->call != NULL)
        finish(l, c, error);
}

/* Returns the error that a response body names. An error of HTTP itself counts as a refusal, like MESH_EBUSY. */
static int error_of(const char *body)
{
    for (int error = 1; error < ERRORS_MAX; error++) {
        char quoted[48];
        snprintf(quoted, sizeof quoted, "\"%s\"", mesh_error_name(error));
        if (strstr(body, quoted) != NULL)
            return error;
    }
    return MESH_EBUSY;
}

/* An answer that cannot be read leaves the record without an activation, which history_contradictions counts. */
static void read_answer(const struct load *l, struct call_record *r, const char *body)
{
    char node[FLEET_NAME_SIZE];
    uint64_t activation, token;
    /* NOLINTNEXTLINE(cert-err34-c): a wrong number is a wrong answer, which the checks find */
    if (sscanf(body, "[\":ok\",%" SCNd64 ",%" SCNu64 ",%" SCNu64 ",\"%47[^\"]\",%" SCNu64 ",%" SCNu32 "]", &r->value,
               &activation, &r->epoch, node, &token, &r->previous) != 6 ||
        token != history_token(&l->history, r))
        return;
    r->activation = activation;
    r->node = fleet_find(l->fleet, mesh_str(node));
}

/* Returns the body of the response, or NULL while the response is incomplete. */
static const char *body_of(const struct direct_client *c)
{
    static const char length[] = "\r\nContent-Length:", end[] = "\r\n\r\n";
    const char *field = strcasestr(c->response, length), *head_end = strstr(c->response, end);
    if (field == NULL || head_end == NULL)
        return NULL;
    const char *body = head_end + sizeof end - 1;
    return strlen(body) >= strtoul(field + sizeof length - 1, NULL, 10) ? body : NULL;
}

static void receive(struct load *l, struct direct_client *c)
{
    static const char ok[] = "HTTP/1.1 200";
    const ssize_t n = recv(c->fd, c->response + c->len, sizeof c->response - 1 - c->len, 0);
    if (n <= 0 || c->call == NULL) {
        abandon(l, c, MESH_ELOST);
        return;
    }
    c->len += (size_t)n;
    c->response[c->len] = '\0';
    const char *body = body_of(c);
    if (body == NULL)
        return;
    const bool answered = strncmp(c->response, ok, sizeof ok - 1) == 0;
    if (answered)
        read_answer(l, c->call, body);
    finish(l, c, answered ? MESH_OK : error_of(body));
}

void direct_receive(struct load *l, int timeout_ms)
{
    struct direct *d = &l->direct;
    struct pollfd fds[DIRECT_MAX];
    for (size_t i = 0; i < d->count; i++)
        fds[i] = (struct pollfd){.fd = d->clients[i].fd, .events = POLLIN};
    /* Taken before the poll, which sees every response that has arrived by this time, however late it runs. */
    const uint64_t before_ns = clock_now_ns();
    if (poll(fds, d->count, timeout_ms) < 0)
        return;
    for (size_t i = 0; i < d->count; i++) {
        struct direct_client *c = &d->clients[i];
        if (fds[i].revents != 0)
            receive(l, c);
        else if (c->call != NULL && before_ns - c->call->start_ns > (uint64_t)GIVE_UP_MS * 1000000)
            abandon(l, c, MESH_ETIMEOUT);
    }
}

/* ---- calls ------------------------------------------------------------------------------------------------------- */

/* The kernel completes the connection by the client's next turn, also for a node that is frozen. The calling thread
 * stays on the node's machine. */
static void connect_client(const struct fleet *f, struct direct_client *c)
{
    const struct fleet_node *n = &f->nodes[c->node];
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(n->http.port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    if (stage_enter(f->stage, n->machine) != 0)
        return;
    c->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd >= 0 && connect(c->fd, (const struct sockaddr *)&to, sizeof to) != 0 && errno != EINPROGRESS)
        disconnect(c);
}

static bool send_call(const struct load *l, const struct direct_client *c)
{
    const struct load_id *id = &l->ids[c->call->id];
    char name[3 * sizeof id->name] = "", key[40] = "", body[64], request[512];
    for (size_t i = 0; id->name[i] != '\0'; i++)
        snprintf(name + 3 * i, sizeof name - 3 * i, "%%%02X", (unsigned char)id->name[i]);
    if (call_has_key(c->call))
        snprintf(key, sizeof key, "Idempotency-Key: %" PRIu32 "\r\n", history_token(&l->history, c->call));
    const int body_len = snprintf(body, sizeof body, "{\"$tuple\":[\":%s\",%" PRIu32 "]}", load_operation(l, c->call),
                                  history_token(&l->history, c->call));
    const int len = snprintf(request, sizeof request,
                             "POST /call/%s/%s/%s HTTP/1.1\r\nHost: 127.0.0.1\r\nMesh-Timeout-Ms: %d\r\n%s"
                             "Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
                             id->capability, load_module(l, c->call->id), name, LOAD_TIMEOUT_MS, key, body_len, body);
    return send(c->fd, request, (size_t)len, MSG_NOSIGNAL) == len;
}

bool direct_start(struct load *l)
{
    const uint64_t now_ns = clock_now_ns();
    for (size_t i = 0; i < l->direct.count; i++) {
        struct direct_client *c = &l->direct.clients[i];
        if (c->call != NULL || c->due_ns > now_ns)
            continue;
        if (!atomic_load(&l->fleet->nodes[c->node].serves)) {
            disconnect(c);
        } else if (c->fd < 0) {
            connect_client(l->fleet, c);
            c->due_ns = now_ns + l->direct.pause_ns;
        } else {
            c->call = load_record_start(l, c->id, c->node, load_choose_kind(l));
            if (c->call == NULL)
                return false;
            if (!send_call(l, c))
                abandon(l, c, MESH_ELOST);
        }
    }
    return true;
}
