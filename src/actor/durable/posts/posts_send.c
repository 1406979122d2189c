/* Sends one copy of a post, and turns its outcome into a MESSAGE_POSTS for the sender. posts_receive.c has the forms of
 * the message. The completion callbacks run on any thread. */
#include "actor/durable/posts/posts.h"

#include "actor/durable/posts/posts_rows.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"

#define POSTS_TIMEOUT_NS UINT64_C(30000000000) /* an unacknowledged post is resent after this time */

bool posts_is_not_taken(uint64_t event)
{
    const uint64_t error = event - POSTS_COMPLETED;
    return error == MESH_EBUSY || error == MESH_ELIMIT || error == MESH_ENOCAPABILITY || error == MESH_ENOMODULE ||
           error == MESH_ENOQUORUM || error == MESH_EDENIED || error == MESH_ESUSPENDED || error == MESH_EINIT;
}

/* Sends the outcome of a copy to its sender. `tags` has the sender's process number and the post's number. */
static void posts_report(struct runtime *rt, const uint64_t tags[2], uint64_t event, const mesh_result *result)
{
    struct signal signal = {.kind = MESSAGE_POSTS, .event = event, .subject = tags[1]};
    if (event == POSTS_COMPLETED + MESH_EBACKOFF ||
        (event == POSTS_COMPLETED && mesh_match(result->value, ":more") == MESH_OK)) {
        signal.term = result->value;
    } else if (event == POSTS_COMPLETED && mesh_match(result->value, "{:reserved, _}") == MESH_OK) {
        signal.event = POSTS_NONCE;
        signal.term = result->value;
    } else if (event == POSTS_COMPLETED && mesh_match(result->value, ":skipped") == MESH_OK) {
        signal.event = POSTS_SKIPPED;
    } else if (event == POSTS_COMPLETED && mesh_match(result->value, ":refused") == MESH_OK) {
        signal.event = POSTS_REFUSED;
    }
    (void)signal_push_reliably(rt, NULL, tags[0], signal);
}

static void posts_on_completed(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    posts_report(context, tags, POSTS_COMPLETED + (uint64_t)error, result);
}

static int posts_build_message(struct actor *a, struct posts_copy copy, const struct posts_view *v, mesh_buf *out)
{
    const char *capability = a->class->capability->name, *module = a->class->module->ops.name;
    const mesh_bytes id = {actor_id(a), a->id_len};
    const uint64_t number = v->tag != 0 ? v->tag : copy.number;
    const bool withdrawn = v->crashes >= POSTS_CRASHES;
    if (posts_phase_of(v) != POSTS_DELIVERING)
        return mesh_build(out, "{~s, ~s, ~b, ~u, false, nil, ~a}", capability, module, id, number,
                          posts_phase_of(v) == POSTS_RESERVING ? "reserve" : "release");
    return mesh_build(out, "{~s, ~s, ~b, ~u, ~o, ~t, ~u, ~u, ~o}", capability, module, id, number, withdrawn,
                      v->payload, v->nonce, copy.predecessor, copy.is_first);
}

int posts_send_request(struct runtime *rt, struct worker *w, const char *capability, const char *module,
                       bool is_awaited, struct incoming_request *request)
{
    request->once = MESSAGE_ONCE_POST;
    request->deadline_ns = (w != NULL ? worker_clock(w) : clock_now_ns()) + POSTS_TIMEOUT_NS;
    int rc = runtime_class(rt, w, module, capability, &request->class);
    if (rc != MESH_OK)
        return rc;
    const bool is_postponed = !is_awaited && capability_is_closing(request->class->capability);
    rc = is_postponed ? MESH_ENOCAPABILITY : incoming_send_to_id(rt, w, request);
    class_release(request->class);
    return rc;
}

int posts_send_copy(struct worker *w, struct actor *a, struct posts_copy copy, const struct posts_view *v)
{
    char module[MESH_NAME_SIZE], capability[MESH_NAME_SIZE];
    struct runtime *rt = w->runtime;
    const bool delivers = posts_phase_of(v) == POSTS_DELIVERING;
    struct incoming_request s = {.id = v->id,
                                 .trace = delivers ? v->trace : NULL,
                                 .done = posts_on_completed,
                                 .context = rt,
                                 .tags = {actor_number(a), copy.number}};
    /* The names come from a stored row, and so may be too long. */
    if (v->module.len >= sizeof module || v->capability.len >= sizeof capability)
        return MESH_EBADNAME;
    bytes_to_text(module, v->module);
    bytes_to_text(capability, v->capability);
    LOCAL_BUF(payload);
    const int rc = posts_build_message(a, copy, v, &payload);
    s.payload = mesh_buf_term(&payload);
    if (delivers && mesh_match(v->init_arg, "nil") != MESH_OK)
        s.init_arg = v->init_arg;
    return rc == MESH_OK ? posts_send_request(rt, w, capability, module, false, &s) : rc;
}
