/* The casts by id of mesh/call.h. Each tries the runtime's fast path (actor/runtime/call/cast.h), and otherwise
 * validates its arguments and takes the general one. */
#include "node/api/cast.h"

#include <string.h>

#include <mesh/messages.h>
#include <mesh/pattern.h>

#include "actor/durable/step.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/cast.h"
#include "actor/runtime/call/offer.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/message/inset.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/term/block.h"
#include "base/term/frame/native.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/hot_path.h"
#include "node/api/call.h"
#include "node/api/check.h"
#include "node/core/node.h"

/* Implements mesh_cast_wait in a durable step. A receiver that does not exist is found before anything is saved. */
static int api_cast_after_commit(struct runtime *rt, struct step *s, const mesh_request *given)
{
    struct class *class;
    LOCAL_BUF(term);
    mesh_request with_term = *given, *request = &with_term;
    int rc = frame_to_term(&request->payload, &term); /* the cast may be saved */
    rc = rc ? rc : runtime_class(rt, NULL, request->module, request->capability, &class);
    if (rc != MESH_OK)
        return rc;
    const bool may_save = s->gate->runtime == rt && actor_is_typed(s->coroutine->self.actor);
    bool is_saved = false;
    rc = scratch_note_effect(may_save ? step_commit_cast(s, request, class, &is_saved) : step_commit(s));
    class_release(class);
    if (rc != MESH_OK || is_saved)
        return rc;
    s->casts_at_once = true;
    rc = offer_cast_wait(rt, request);
    s->casts_at_once = false;
    return rc;
}

static int api_cast_waiting(struct runtime *rt, const mesh_request *request)
{
    const struct coroutine *c = coroutine_here();
    return c != NULL && c->step != NULL ? api_cast_after_commit(rt, c->step, request) : offer_cast_wait(rt, request);
}

/* The general path of a cast. In this function and the next ones, `module` and the other fields of `to` make up the
 * address. */
static OFF_PATH int api_cast_slow(mesh_node *node, const mesh_request *to, const char *module, mesh_term payload,
                                  bool waits)
{
    const char *function = waits ? "mesh_cast_wait" : "mesh_cast";
    if (to == NULL)
        return scratch_note_send(api_call_check_request(node, function, NULL, NULL));
    mesh_request request = *to;
    request.module = module;
    request.payload = payload;
    int rc = api_call_check_request(node, function, &request, NULL);
    if (rc == MESH_OK)
        rc = waits ? api_cast_waiting(&node->runtime, &request) : call_cast(&node->runtime, &request, NULL);
    return rc == MESH_OK
               ? rc
               : scratch_note_send(diagnosis_check_receiver(&request, api_call_public_error(function, &request, rc)));
}

/* Whether a cast of len bytes on a live node passes all checks of its arguments, and may take the fast path. `to` may
 * be NULL only if `module` is. */
static ON_PATH bool api_cast_is_plain(const mesh_node *node, const mesh_request *to, const char *module, size_t len)
{
    return __builtin_expect(module != NULL && check_is_valid_address(to) &&
                                ((uintptr_t)to->init_arg.data | to->init_arg.len) == 0 &&
                                len - 1 < node->runtime.options.max_message,
                            1);
}

/* Casts a term or frame that the library has built, on a live node. All arguments are in registers, so that callers can
 * jump here. */
static OFF_PATH PATH_ENTRY int api_cast_sound(mesh_node *node, const mesh_request *to, const char *module,
                                              mesh_bytes body, bool waits)
{
    if (api_cast_is_plain(node, to, module, body.len) && cast_to_id(&node->runtime, to, module, body, NULL))
        return MESH_OK;
    return api_cast_slow(node, to, module, (mesh_term){body.data, body.len, MESH_TERM_SOUND}, waits);
}

static ON_PATH int api_cast_term(mesh_node *node, const mesh_request *to, const char *module, mesh_term payload,
                                 bool waits)
{
    return payload.owner == MESH_TERM_SOUND && is_live(node)
               ? api_cast_sound(node, to, module, (mesh_bytes){payload.data, payload.len}, waits)
               : api_cast_slow(node, to, module, payload, waits);
}

static ON_PATH int api_cast_request(mesh_node *node, const mesh_request *request, bool waits)
{
    return request != NULL ? api_cast_term(node, request, request->module, request->payload, waits)
                           : api_cast_slow(node, NULL, NULL, term_nil(), waits);
}

int mesh_cast(mesh_node *node, const mesh_request *request)
{
    return api_cast_request(node, request, false);
}

ON_PATH bool api_cast_cannot_wait(void)
{
    const struct coroutine *c = coroutine_here();
    return __builtin_expect(c != NULL && c->must_not_suspend, 0);
}

int mesh_cast_wait(mesh_node *node, const mesh_request *request)
{
    return api_cast_cannot_wait() ? diagnosis_result(__func__, MESH_ECONTEXT) : api_cast_request(node, request, true);
}

/* Like api_cast_sound, for the content of a buf that has outgrown its inline storage. The message takes over that
 * memory. */
static OFF_PATH PATH_ENTRY int api_cast_grown(mesh_node *node, const mesh_request *to, const char *module,
                                              mesh_buf *buf, bool waits)
{
    struct block *block = api_cast_is_plain(node, to, module, buf->len) ? block_take_from(buf) : NULL;
    if (block == NULL)
        return api_cast_slow(node, to, module, (mesh_term){buf->data, buf->len, MESH_TERM_SOUND}, waits);
    if (cast_to_id(&node->runtime, to, module, (mesh_bytes){block->bytes, block->len}, block))
        return MESH_OK;
    const int rc = api_cast_slow(node, to, module, (mesh_term){block->bytes, block->len, MESH_TERM_SOUND}, waits);
    block_release(block);
    return rc;
}

ON_PATH int api_cast_built(mesh_node *node, const mesh_request *to, const char *module, mesh_buf *buf, bool waits)
{
    return buf->data != buf->local ? api_cast_grown(node, to, module, buf, waits)
                                   : api_cast_sound(node, to, module, (mesh_bytes){buf->data, buf->len}, waits);
}

/* Casts the term of a pattern, or of a mesh_message that has no frame. */
static OFF_PATH int api_cast_pattern(struct mesh_pattern *site, mesh_node *node, const mesh_request *to,
                                     const char *pattern, const mesh_arg *args, size_t count, bool waits)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    const char *module = to != NULL ? check_module_of(to, args, count) : NULL;
    if (__builtin_expect(rc != MESH_OK, 0))
        return scratch_note_effect(rc);
    if (waits && api_cast_cannot_wait())
        return diagnosis_result("mesh_cast_wait", MESH_ECONTEXT);
    const mesh_term message = mesh_buf_term(&buf);
    return message.owner == MESH_TERM_SOUND && is_live(node) ? api_cast_built(node, to, module, &buf, waits)
                                                             : api_cast_slow(node, to, module, message, waits);
}

/* Casts the frame in buf, which has an inset. If that needs the general path, it fills the inset first. */
static int api_cast_with_inset(mesh_node *node, const mesh_request *to, const char *module, mesh_buf *buf,
                               const struct inset *inset, bool waits)
{
    struct block *block = api_cast_is_plain(node, to, module, buf->len) ? block_take_from(buf) : NULL;
    if (block != NULL && cast_with_inset(&node->runtime, to, module, block, inset))
        return MESH_OK;
    uint8_t *frame = block != NULL ? block->bytes : buf->data;
    memcpy(frame + inset->at, inset->content.data, inset->content.len);
    const mesh_term message = {frame, block != NULL ? block->len : buf->len, MESH_TERM_SOUND};
    const int rc = api_cast_slow(node, to, module, message, waits);
    block_release(block);
    return rc;
}

/* Like api_cast_method, in a handler whose message has bytes that the cast may share. */
static OFF_PATH int api_cast_sharing(mesh_node *node, const mesh_request *to, const char *module,
                                     const mesh_arg *message, struct block *source, bool waits)
{
    struct native_ranges ranges = {.shared = {source->bytes, source->len}};
    LOCAL_BUF(buf);
    if (!native_write_arguments(message->as.from, node->runtime.options.max_message, &buf, &ranges))
        return api_cast_pattern(NULL, node, to, "~m", message, 1, waits);
    const struct inset inset = {ranges.inset_at, ranges.inset_content, source};
    return inset.at != 0 ? api_cast_with_inset(node, to, module, &buf, &inset, waits)
                         : api_cast_built(node, to, module, &buf, waits);
}

/* Casts a mesh_message whose argument does not already contain its frame. The node is live, and `to` is not NULL. */
static OFF_PATH PATH_ENTRY int api_cast_method(mesh_node *node, const mesh_request *to, const char *module,
                                               const mesh_arg *message, bool waits)
{
    struct block *source = inset_find_source();
    if (source != NULL)
        return api_cast_sharing(node, to, module, message, source, waits);
    LOCAL_BUF(buf);
    return native_write_arguments(message->as.from, node->runtime.options.max_message, &buf, NULL)
               ? api_cast_built(node, to, module, &buf, waits)
               : api_cast_pattern(NULL, node, to, "~m", message, 1, waits);
}

static ON_PATH bool api_cast_is_method(const mesh_request *to, const mesh_arg *args, size_t count)
{
    return __builtin_expect(count == 1 && args->type == MESH_ARG_MESSAGE && to != NULL, 1);
}

/* Casts a mesh_message on a live node. */
static ON_PATH int api_cast_message(mesh_node *node, const mesh_request *to, const mesh_arg *message, bool waits)
{
    const mesh_frame_ *arguments = message->as.from;
    const char *module = to->module != NULL ? to->module : arguments->method->module;
    const mesh_term flat = native_find_message(arguments, node->runtime.options.max_message);
    return flat.len > 0 ? api_cast_sound(node, to, module, (mesh_bytes){flat.data, flat.len}, waits)
                        : api_cast_method(node, to, module, message, waits);
}

static OFF_PATH int api_cast_formatted(struct mesh_pattern *site, mesh_node *node, const mesh_request *to,
                                       const char *pattern, const mesh_arg *args, size_t count)
{
    return api_cast_is_method(to, args, count) && is_live(node)
               ? api_cast_message(node, to, args, false)
               : api_cast_pattern(site, node, to, pattern, args, count, false);
}

/* Every branch ends in a jump, so this function needs no stack frame. */
int mesh_castf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, const char *pattern,
                    const mesh_arg *args, size_t count)
{
    return api_cast_is_method(to, args, count) && node != NULL && running_nodes_is_first(node)
               ? api_cast_message(node, to, args, false)
               : api_cast_formatted(site, node, to, pattern, args, count);
}

int mesh_cast_waitf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, const char *pattern,
                         const mesh_arg *args, size_t count)
{
    return api_cast_is_method(to, args, count) && is_live(node) && !api_cast_cannot_wait()
               ? api_cast_message(node, to, args, true)
               : api_cast_pattern(site, node, to, pattern, args, count, true);
}
