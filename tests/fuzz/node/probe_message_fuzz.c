/* Fuzz target for deadlock probe messages. An accepted message must round-trip, and be safe to evaluate against a
 * process. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "node/core/wire/probe_message.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static bool same_wait(const struct probe_wait *a, const struct probe_wait *b)
{
    return a->pid == b->pid && a->call == b->call && a->since_us == b->since_us;
}

static void must_be_same(const struct deadlock_probe *a, const struct deadlock_probe *b)
{
    const struct probe *x = &a->probe, *y = &b->probe;
    must(x->stage == y->stage && x->left == y->left && x->steps == y->steps && x->span == y->span);
    must(x->node == y->node && x->age_us == y->age_us && x->sum == y->sum && x->counted_sum == y->counted_sum);
    must(same_wait(&x->at, &y->at) && same_wait(&x->tortoise, &y->tortoise) && same_wait(&x->victim, &y->victim) &&
         same_wait(&x->initiator, &y->initiator));
    must(a->hops == b->hops && a->named == b->named && a->names_len == b->names_len &&
         memcmp(a->names, b->names, a->names_len) == 0);
}

/* Forwards the probe through processes that all wait for each other, so that it travels as far as it may. */
static void walk(struct probe q)
{
    enum probe_next next = PROBE_FORWARD;
    for (uint32_t i = 0; next == PROBE_FORWARD; i++) {
        const struct probe_observation sight = {
            .waits = true, .wait = {.pid = i % 7 + 1, .call = i % 7 + 1}, .age_us = UINT64_MAX, .call = PROBE_QUEUED};
        must(i < 16 * PROBE_CYCLE_MAX);
        next = probe_step(&q, &sight);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct probe_message message, again;
    if (probe_message_read((mesh_bytes){data, size}, &message) != MESH_OK)
        return 0;
    mesh_buf out;
    mesh_buf_init(&out);
    must(probe_message_write(&message, &out) == MESH_OK);
    must(probe_message_read(mesh_buf_bytes(&out), &again) == MESH_OK);
    must_be_same(&message.probe, &again.probe);
    mesh_buf_fini(&out);
    walk(message.probe.probe);
    return 0;
}
