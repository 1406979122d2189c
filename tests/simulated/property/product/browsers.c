/* The callbacks of the test's endpoints: see browsers.h. */
#include "simulated/property/product/browsers.h"

#include <stdlib.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "simulated/property/product/beam.h"

/* An endpoint's record of the joins that one activation of a process has accepted. */
struct room {
    int members;
};

static struct client clients[OPS_MAX], *clients_end;
static int rooms;

void browsers_begin(void)
{
    clients_end = clients;
}

void browsers_end(void)
{
    for (const struct client *c = clients; c < clients_end; c++)
        if (c->state != CLIENT_ENDED)
            run_fail("the join op%u has outlived its endpoint", c->op->number);
    if (rooms != 0)
        run_fail("%d rooms have outlived their endpoints", rooms);
}

/* ---- Presence ---- */

static void see_ref(struct client *c, mesh_bytes ref, bool joins)
{
    uint64_t hash = 0;
    uint32_t at = 0;
    for (size_t i = 0; i < ref.len; i++)
        hash = hash * 31 + ((const uint8_t *)ref.data)[i];
    while (at < c->seen_count && c->seen[at] != hash)
        at++;
    if (at == BROWSERS_SEEN_MAX)
        run_fail("the client op%u sees too many others", c->op->number);
    if (joins && at == c->seen_count)
        c->seen[c->seen_count++] = hash;
    else if (!joins && at < c->seen_count)
        c->seen[at] = c->seen[--c->seen_count];
}

/* Applies the entries of a presence event to the client's list. The clients are anonymous, so each has its own key. */
static void see_entries(struct client *c, mesh_term entries, bool joins)
{
    mesh_reader r = mesh_reader_of(entries);
    mesh_bytes key, ref = {"", 0};
    mesh_term entry;
    uint32_t count = 0;
    EXPECT_OK(mesh_read_map(&r, &count));
    while (count-- > 0 && mesh_read_binary(&r, &key) == MESH_OK && mesh_read_term(&r, &entry) == MESH_OK) {
        EXPECT_OK(mesh_match(entry, "%{metas: [%{phx_ref: ~b}]}", &ref));
        see_ref(c, ref, joins);
    }
}

static void on_presence(struct client *c, mesh_bytes name, mesh_term payload)
{
    mesh_term joins = payload, leaves = mesh_constant("%{}");
    run_note(USES_PRESENCE);
    if (bytes_equal_text(name, "presence_state")) {
        c->seen_count = 0;
        c->has_state = true;
    } else {
        EXPECT(c->has_state, "the client op%u gets a diff before its state", c->op->number);
        EXPECT_OK(mesh_match(payload, "%{joins: ~t, leaves: ~t}", &joins, &leaves));
    }
    see_entries(c, joins, true);
    see_entries(c, leaves, false);
}

/* ---- Callbacks ---- */

void browsers_on_joined(struct client *c, mesh_term reply)
{
    EXPECT(c->state == CLIENT_WAITS, "the join op%u is accepted twice", c->op->number);
    EXPECT_OK(mesh_match(reply, "~u", &c->heard));
    run_trace("[%c] op%u has joined at v%u", letter_of(c->op->process), c->op->number, c->heard);
    run_note(USES_CLIENTS);
    history_on_output(c->heard);
    c->state = CLIENT_LISTENS;
}

static void on_joined(void *context, void *client, void **room, mesh_term reply)
{
    struct client *c = client;
    (void)context;
    browsers_on_joined(c, reply);
    if (*room == NULL) {
        *room = must_calloc(1, sizeof(struct room));
        rooms++;
    }
    c->room = *room;
    c->room->members++;
}

void browsers_on_event(struct client *c, mesh_bytes name, mesh_term payload)
{
    uint32_t version = 0;
    if (bytes_have_prefix(name, "presence_")) {
        on_presence(c, name, payload);
        return;
    }
    EXPECT_OK(mesh_match(payload, "~u", &version));
    history_on_output(version);
    if (bytes_equal_text(name, "farewell")) /* terminate sends this event, which is outside the numbered sequence. */
        return;
    EXPECT(c->state == CLIENT_LISTENS && version_descends(version, c->heard) &&
               version_at(version)->said == version_at(c->heard)->said + 1,
           "%c has sent the client op%u the event of v%u after v%u", letter_of(c->op->process), c->op->number, version,
           c->heard);
    c->heard = version;
}

static void on_message(void *context, void *client, mesh_bytes name, mesh_term payload)
{
    (void)context;
    browsers_on_event(client, name, payload);
}

static void on_broadcast(void *context, void *room, mesh_bytes name, mesh_term payload)
{
    for (struct client *c = clients; c < clients_end; c++)
        if (c->room == room)
            on_message(context, c, name, payload);
}

void browsers_on_ended(struct client *c, mesh_join_end how, int error)
{
    run_trace("[%c] the join op%u ends: %d, %s", letter_of(c->op->process), c->op->number, (int)how,
              mesh_error_name(error));
    EXPECT(c->state == CLIENT_WAITS || (c->state == CLIENT_LISTENS && how != MESH_JOIN_REFUSED),
           "the join op%u ends twice", c->op->number);
    if (c->room != NULL)
        c->room->members--;
    c->room = NULL;
    c->state = CLIENT_ENDED;
}

static void on_ended(void *context, void *client, mesh_join_end how, const mesh_outcome *outcome)
{
    (void)context;
    browsers_on_ended(client, how, outcome->error);
}

static void on_emptied(void *context, void *room)
{
    (void)context;
    EXPECT(((struct room *)room)->members == 0, "a room is emptied before its last join has ended");
    rooms--;
    free(room);
}

/* ---- Endpoints and joins ---- */

void browsers_open(struct node *node)
{
    const mesh_endpoint_options options = {sizeof options, NULL,     on_joined, on_broadcast,
                                           on_message,     on_ended, on_emptied};
    if (run.has[USES_CLIENTS])
        EXPECT_OK(mesh_endpoint_open(node->handle, &options, &node->endpoint));
    beam_connect(node);
}

void browsers_close(struct node *node)
{
    mesh_endpoint_close(node->endpoint);
    node->endpoint = NULL;
}

void browsers_join(struct node *node, struct op *op, const mesh_request *to)
{
    struct client *c = clients_end;
    *c = (struct client){.op = op, .node = node, .index = (uint32_t)(c - clients)};
    c->is_beam = run.has[USES_BEAM_CLIENTS] && !run_one_in(3);
    if (c->is_beam)
        beam_join(clients_end++, to);
    else if (mesh_endpoint_join(node->endpoint, to, &(mesh_identity){.subject = {"", 0}}, c, &c->join) == MESH_OK)
        clients_end++;
}

struct client *browsers_at(uint32_t index)
{
    return clients + index < clients_end ? &clients[index] : NULL;
}

static bool is_present(const struct client *c)
{
    return c->state != CLIENT_ENDED && c->node->life < NODE_STOPPING;
}

struct client *browsers_pick(void)
{
    struct client *picked = NULL;
    uint32_t count = 0;
    for (struct client *c = clients; c < clients_end; c++)
        if (!c->has_left && is_present(c) && run_one_in(++count))
            picked = c;
    return picked;
}

void browsers_leave(struct client *client)
{
    run_trace("[%c] op%u leaves", letter_of(client->op->process), client->op->number);
    if (client->is_beam)
        beam_leave(client);
    else
        mesh_endpoint_leave(client->join);
    client->has_left = true;
}

static bool has_heard(const struct client *c, uint32_t version)
{
    return version_descends(version, c->heard) && version_at(version)->said == version_at(c->heard)->said;
}

/* Whether the client has received every event up to its process's current version. In a partition, a process that is
 * not durable has a version on each side, and either will do. */
static bool is_current(const struct client *c)
{
    const struct process *p = &history.processes[c->op->process];
    if (is_durable(c->op->process))
        return has_heard(c, p->stored);
    for (int node = 0; node < nodes.started; node++)
        if (has_heard(c, p->running[node]))
            return true;
    return false;
}

const struct client *browsers_find_behind(void)
{
    for (const struct client *c = clients; c < clients_end; c++)
        if (is_present(c) && (c->state == CLIENT_WAITS || !is_current(c)))
            return c;
    return NULL;
}

size_t browsers_count(int process)
{
    size_t count = 0;
    for (const struct client *c = clients; c < clients_end; c++)
        count += c->op->process == process && is_present(c);
    return count;
}

static uint64_t digest_of(const struct client *c)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < c->seen_count; i++)
        sum += c->seen[i];
    return sum;
}

bool browsers_agree(int process)
{
    const struct client *first = NULL;
    for (const struct client *c = clients; c < clients_end; c++) {
        if (c->op->process != process || !is_present(c))
            continue;
        first = first != NULL ? first : c;
        if (digest_of(c) != digest_of(first))
            return false;
    }
    return first == NULL || first->seen_count == (run.has[USES_PRESENCE] ? browsers_count(process) : 0) ||
           (first->seen_count == 0 && run.has[USES_RELOADS]);
}

void browsers_use_join_data(mesh_process *self, mesh_term message)
{
    mesh_term term, payload;
    uint64_t id = 0, kept = 0;
    if (mesh_match(message, "{:join, %{id: ~t}, _}", &term) == MESH_OK) {
        EXPECT_OK(mesh_match(term, "~u", &id));
        EXPECT_OK(mesh_client_set_data(self, id, term));
    } else if (mesh_match(message, "{:event, %{id: ~u}, _, ~t}", &id, &payload) == MESH_OK) {
        LOCAL_BUF(metadata);
        EXPECT(mesh_client_data(self, id, &term) == MESH_OK && mesh_match(term, "~u", &kept) == MESH_OK && kept == id,
               "a join has lost its data");
        EXPECT_OK(mesh_build(&metadata, "%{op: ~t}", payload));
        EXPECT_OK(mesh_client_set_presence(self, id, mesh_buf_term(&metadata)));
    }
}
