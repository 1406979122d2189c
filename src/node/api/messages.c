/* The functions behind the macros of mesh/messages.h, which build a term from a pattern and send it. */
#include <mesh/clients.h>
#include <mesh/cluster.h>
#include <mesh/cron.h>
#include <mesh/messages.h>

#include "actor/runtime/typed/scratch.h"
#include "base/term/local_buf.h"
#include "node/api/check.h"

/* Copies *to into *copy with another payload, and returns copy. Returns NULL for NULL, which the sender rejects. */
static const mesh_request *api_messages_request(const mesh_request *to, mesh_term payload, const mesh_arg *args,
                                                size_t count, mesh_request *copy)
{
    if (to == NULL)
        return NULL;
    *copy = *to;
    copy->module = check_module_of(to, args, count);
    copy->payload = payload;
    return copy;
}

int mesh_stopf_args(struct mesh_pattern *site, mesh_process *self, const char *pattern, const mesh_arg *args,
                    size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return rc == MESH_OK ? mesh_stop(self, mesh_buf_term(&buf)) : rc;
}

int mesh_roll_backf_args(struct mesh_pattern *site, mesh_process *self, int status, const char *pattern,
                         const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    /* If the build fails, this term makes the step fail, even if the handler ignores the result. */
    const mesh_term malformed = {.len = 1};
    return mesh_roll_back(self, status, rc == MESH_OK ? mesh_buf_term(&buf) : malformed);
}

int mesh_callf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_result *result,
                    const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_request request;
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_call(node, api_messages_request(to, message, args, count, &request), result)
                         : check_reject_call(rc, result, 0, false);
}

int mesh_call_asyncf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_done_fn done,
                          void *context, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_request request;
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK
               ? mesh_call_async(node, api_messages_request(to, message, args, count, &request), done, context)
               : rc;
}

int mesh_call_queuedf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_queue *queue,
                           void *tag, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_request request;
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_call_queued(node, api_messages_request(to, message, args, count, &request), queue, tag)
                         : rc;
}

int mesh_call_oncef_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_bytes key,
                         mesh_result *result, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_request request;
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return rc == MESH_OK
               ? mesh_call_once(node, api_messages_request(to, mesh_buf_term(&buf), args, count, &request), key, result)
               : check_reject_call(rc, result, 0, false);
}

int mesh_call_once_asyncf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_bytes key,
                               mesh_done_fn done, void *context, const char *pattern, const mesh_arg *args,
                               size_t count)
{
    LOCAL_BUF(buf);
    mesh_request request;
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return rc == MESH_OK
               ? mesh_call_once_async(node, api_messages_request(to, mesh_buf_term(&buf), args, count, &request), key,
                                      done, context)
               : rc;
}

int mesh_postf_args(struct mesh_pattern *site, mesh_process *self, const mesh_request *to, const char *pattern,
                    const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_request request;
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return scratch_note_effect(
        rc == MESH_OK ? mesh_post(self, api_messages_request(to, mesh_buf_term(&buf), args, count, &request)) : rc);
}

int mesh_gen_callf_args(struct mesh_pattern *site, mesh_node *node, const mesh_server *to, uint32_t timeout_ms,
                        mesh_result *result, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_gen_call(node, to, message, timeout_ms, result)
                         : check_reject_call(rc, result, 0, false);
}

int mesh_gen_castf_args(struct mesh_pattern *site, mesh_node *node, const mesh_server *to, const char *pattern,
                        const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_gen_cast(node, to, message) : scratch_note_effect(rc);
}

int mesh_sendf_args(struct mesh_pattern *site, mesh_node *node, const mesh_pid *pid, const char *pattern,
                    const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_send(node, pid, message) : scratch_note_effect(rc);
}

int mesh_send_afterf_args(struct mesh_pattern *site, mesh_node *node, uint64_t delay_ms, const mesh_pid *pid,
                          mesh_timer *timer, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_send_after(node, delay_ms, pid, message, timer) : scratch_note_effect(rc);
}

int mesh_send_everyf_args(struct mesh_pattern *site, mesh_node *node, uint64_t interval_ms, const mesh_pid *pid,
                          mesh_timer *timer, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_send_every(node, interval_ms, pid, message, timer) : scratch_note_effect(rc);
}

int mesh_remindf_args(struct mesh_pattern *site, mesh_process *self, const char *name, uint64_t at_ms,
                      uint64_t every_ms, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return scratch_note_effect(rc == MESH_OK ? mesh_remind(self, name, at_ms, every_ms, mesh_buf_term(&buf)) : rc);
}

int mesh_remind_everyf_args(struct mesh_pattern *site, mesh_process *self, const char *name, uint64_t every_ms,
                            const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return scratch_note_effect(rc == MESH_OK ? mesh_remind_every(self, name, every_ms, mesh_buf_term(&buf)) : rc);
}

int mesh_remind_cronf_args(struct mesh_pattern *site, mesh_process *self, const char *name, const char *expression,
                           const char *zone, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return scratch_note_effect(rc ? rc : mesh_remind_cron(self, name, expression, zone, mesh_buf_term(&buf)));
}

int mesh_publishf_args(struct mesh_pattern *site, mesh_node *node, mesh_bytes topic, const char *pattern,
                       const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_publish(node, topic, message) : scratch_note_effect(rc);
}

int mesh_group_sendf_args(struct mesh_pattern *site, mesh_node *node, const char *scope, mesh_term group,
                          const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    mesh_term message;
    const int rc = check_build_message(node, site, &buf, pattern, args, count, &message);
    return rc == MESH_OK ? mesh_group_send(node, scope, group, message) : scratch_note_effect(rc);
}

int mesh_exitf_args(struct mesh_pattern *site, mesh_node *node, const mesh_pid *pid, const char *pattern,
                    const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return rc == MESH_OK ? mesh_exit(node, pid, mesh_buf_term(&buf)) : scratch_note_effect(rc);
}

int mesh_rpcf_args(struct mesh_pattern *site, mesh_node *node, const char *target, const char *module,
                   const char *function, uint32_t timeout_ms, mesh_buf *value, const char *pattern,
                   const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    if (rc != MESH_OK && value != NULL)
        mesh_buf_init(value);
    return rc == MESH_OK ? mesh_rpc(node, target, module, function, mesh_buf_term(&buf), timeout_ms, value) : rc;
}

int mesh_broadcastf_args(struct mesh_pattern *site, mesh_process *self, const char *name, const char *pattern,
                         const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return scratch_note_effect(rc == MESH_OK ? mesh_broadcast(self, name, mesh_buf_term(&buf)) : rc);
}

int mesh_client_sendf_args(struct mesh_pattern *site, mesh_process *self, uint64_t id, const char *name,
                           const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return rc == MESH_OK ? mesh_client_send(self, id, name, mesh_buf_term(&buf)) : scratch_note_effect(rc);
}
