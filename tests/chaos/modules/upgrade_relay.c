/* The module of upgrade/posts.sh. The processes 1 to RELAYS post numbered messages to each other, and a receiver
 * always fails on every POISON-th one.
 *
 *    {:burst, N}  posts N messages to each process
 *    :report      returns {Sent, Handled, Returned, Misordered}
 *    :host        returns the name of its node */
#include <stdlib.h>
#include <string.h>

#include <mesh.h>

enum { RELAYS = 8, POISON = 97 };

struct relay {
    int64_t numbered; /* the number of posts sent to each receiver */
    int64_t handled, returned, misordered;
    int64_t last[RELAYS]; /* the last number received from each sender */
};

static int burst(mesh_process *self, struct relay *relay, int64_t count)
{
    const int me = *(const char *)mesh_id(self).data - '1';
    int error = MESH_OK;
    for (; count > 0; count--) {
        relay->numbered++;
        for (char id = '1'; id < '1' + RELAYS && !error; id++) {
            const mesh_request to = {.capability = "relay", .module = "Relay", .id = {&id, 1}};
            error = mesh_postf(self, &to, "{~i, ~i}", me, relay->numbered);
        }
    }
    return error;
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct relay *r = state;
    int64_t count;
    if (mesh_match(message, ":host") == MESH_OK)
        return mesh_replyf(from, "~s", mesh_node_name(mesh_process_node(self)));
    if (mesh_match(message, "{:burst, ~i}", &count) != MESH_OK)
        return mesh_replyf(from, "{~i, ~i, ~i, ~i}", r->numbered * RELAYS, r->handled, r->returned, r->misordered);
    const int error = burst(self, r, count);
    return error ? error : mesh_replyf(from, ":ok");
}

static int handle_post(mesh_process *self, void *state, mesh_term message)
{
    struct relay *r = state;
    int64_t sender, number;
    (void)self;
    if (mesh_match(message, "{~i, ~i}", &sender, &number) != MESH_OK || number % POISON == 0)
        return MESH_EINVAL;
    r->misordered += number != r->last[sender] + (number % POISON == 1 && number > 1 ? 2 : 1);
    r->last[sender] = number;
    r->handled++;
    return MESH_OK;
}

static int handle_return(mesh_process *self, void *state, mesh_term message)
{
    struct relay *r = state;
    int64_t number;
    (void)self;
    const int error = mesh_match(message, "{:returned, :crashed, _, {_, ~i}}", &number);
    r->misordered += error || number % POISON != 0;
    r->returned++;
    return MESH_OK;
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~b", ((mesh_bytes){state, sizeof(struct relay)}));
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    mesh_bytes bytes;
    (void)self;
    if (mesh_match(saved, "~b", &bytes) != MESH_OK || bytes.len != sizeof(struct relay))
        return MESH_EINVAL;
    memcpy(state, bytes.data, bytes.len);
    return MESH_OK;
}

static const mesh_module relay = {.size = sizeof relay,
                                  .name = "Relay",
                                  .state_size = sizeof(struct relay),
                                  .handle_call = handle_call,
                                  .handle_cast = handle_post,
                                  .handle_info = handle_return,
                                  .snapshot = snapshot,
                                  .restore = restore,
                                  .post_attempts = 2,
                                  .durable = true};

MESH_PLUGIN(&relay);
