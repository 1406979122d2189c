/* Bursts that fill a link: see bursts.h. */
#include "simulated/property/product/bursts.h"

#include <mesh_test.h>

#include "base/util/log/limits.h"
#include "net/distribution/outbox.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"

enum {
    BURSTS_MAX = 2,
    BODY_BYTES = 30000,
    TINY_BODY_BYTES = 16, /* With its envelope, such a body is still below the smallest limit. */
    TINY_LIMIT_MAX_BYTES = 1024,
};

static uint32_t bursts;

void bursts_begin(void)
{
    bursts = 0;
}

static bool are_linked(const struct node *from, const struct node *to)
{
    struct node_link *const *links = from->handle->membership->links;
    for (int slot = 0; slot < CLUSTER_MEMBERS_MAX && !nodes.is_cut; slot++)
        if (links[slot] != NULL && !links[slot]->is_down &&
            strcmp(links[slot]->self.node, to->handle->runtime.name) == 0)
            return true;
    return false;
}

static int send_one(mesh_node *node, const mesh_pid *pid, mesh_bytes body)
{
    return run_one_in(2) ? mesh_sendf(node, pid, "~b", body) : mesh_publishf(node, mesh_str("burst"), "~b", body);
}

bool bursts_fill_link(const struct node *from, const struct node *to)
{
    static const uint8_t zeros[BODY_BYTES];
    const mesh_bytes body = {zeros, run.has[TINY_BACKLOG] ? TINY_BODY_BYTES : BODY_BYTES};
    const size_t limit_bytes = run.has[TINY_BACKLOG] ? TINY_LIMIT_MAX_BYTES : OUTBOX_BYTES;
    mesh_test_settle();
    if (bursts == BURSTS_MAX || from->life > NODE_DRAINING || to->life > NODE_DRAINING || !are_linked(from, to))
        return false;
    bursts++;
    mesh_pid nobody;
    runtime_pid(&to->handle->runtime, UINT32_MAX / 2, &nobody);
    const struct limits *limits = from->handle->runtime.limits;
    const uint64_t refusals = limit_count(limits, LIMIT_SEND_QUEUE);
    size_t bytes = 0;
    for (; send_one(from->handle, &nobody, body) == MESH_OK; bytes += body.len)
        EXPECT(bytes < limit_bytes, "n%d queues %zu bytes for n%d", from->number, bytes, to->number);
    run_trace("n%d sends a burst of %zu bytes to n%d", from->number, bytes, to->number);
    EXPECT(limit_count(limits, LIMIT_SEND_QUEUE) == refusals + 1, "n%d does not count a refusal", from->number);
    if (bytes == 0) /* calls may have filled the link */
        return false;
    const mesh_server server = mesh_server_pid(&nobody);
    mesh_result result;
    const int rc = mesh_gen_callf(from->handle, &server, 1, &result, "nil");
    mesh_result_release(&result);
    EXPECT(rc != MESH_EBUSY, "n%d refuses a call behind a burst", from->number);
    return true;
}
