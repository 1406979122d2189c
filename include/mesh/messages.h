/* printf-style messaging: macros that build a term from a pattern (mesh/pattern.h) and send it.
 *
 *     return mesh_replyf(from, "{:ok, ~i}", count);
 *     mesh_castf(node, &log, "%{event: :paid, cents: ~i}", cents);
 *     mesh_remindf(self, "renew", mesh_now_ms() + 60000, 0, ":renew");
 *
 * Every function that takes a message, a reply or an exit reason has such a form, whose name ends in f. It takes the
 * function's other arguments in their order, and then the pattern and its arguments. The payload of a request `to` is
 * ignored. For a constant term elsewhere, such as an init_arg or a group, use mesh_constant.
 *
 * The arguments before the pattern may contain a compound literal of up to three members, or four in a call:
 *
 *     mesh_postf(self, &(mesh_request){.capability = "bank", .module = "Account", .id = id}, "{:credit, ~i}", cents);
 *
 * In C, put parentheses around a longer one, and around one that has a comma and follows the pattern. The preprocessor
 * splits them at their commas.
 *
 * Errors: those of mesh_build, then those of the sending function. If the arguments do not fit the pattern, the result
 * is MESH_EINVAL, which is logged once per call site. If building fails, nothing is sent, and the call given to
 * mesh_replyf stays open. mesh_crashf and mesh_roll_backf always return MESH_ECRASHED. */
#ifndef MESH_MESSAGES_H
#define MESH_MESSAGES_H

#include <mesh/call.h>
#include <mesh/durable.h>
#include <mesh/format.h>
#include <mesh/groups.h>
#include <mesh/pattern.h>
#include <mesh/process.h>

#pragma GCC system_header /* see mesh/format.h */

/* int mesh_replyf(mesh_from from, const char *pattern, …): see mesh_reply. */
#define mesh_replyf(from, ...) MESH_FORMAT_SHORT_(mesh_replyf_args, mesh_from, from, __VA_ARGS__)

/* int mesh_stopf(mesh_process *self, const char *pattern, …): see mesh_stop. */
#define mesh_stopf(self, ...) MESH_FORMAT_SHORT_(mesh_stopf_args, mesh_process *, self, __VA_ARGS__)

/* int mesh_crashf(mesh_process *self, const char *pattern, …): see mesh_crash. */
#define mesh_crashf(self, ...) MESH_FORMAT_SHORT_(mesh_crashf_args, mesh_process *, self, __VA_ARGS__)

/* int mesh_roll_backf(mesh_process *self, int status, const char *pattern, …): see mesh_roll_back. */
#define mesh_roll_backf(self, status, ...)                                                                             \
    MESH_FORMAT_(mesh_roll_backf_args, 2, (mesh_process *, int), void *, (self, status), __VA_ARGS__)

/* int mesh_callf(mesh_node *node, const mesh_request *to, mesh_result *result, const char *pattern, …): see mesh_call.
 */
#define mesh_callf(node, to, result, ...)                                                                              \
    MESH_FORMAT_(mesh_callf_args, 3, (mesh_node *, const mesh_request *, mesh_result *), mesh_result *,                \
                 (node, to, result), __VA_ARGS__)

/* int mesh_call_asyncf(mesh_node *node, const mesh_request *to, mesh_done_fn done, void *context, const char *pattern,
 * …): see mesh_call_async. */
#define mesh_call_asyncf(node, to, done, context, ...)                                                                 \
    MESH_FORMAT_(mesh_call_asyncf_args, 4, (mesh_node *, const mesh_request *, mesh_done_fn, void *), default,         \
                 (node, to, done, context), __VA_ARGS__)

/* int mesh_call_queuedf(mesh_node *node, const mesh_request *to, mesh_queue *queue, void *tag, const char *pattern, …):
 * see mesh_call_queued. */
#define mesh_call_queuedf(node, to, queue, tag, ...)                                                                   \
    MESH_FORMAT_(mesh_call_queuedf_args, 4, (mesh_node *, const mesh_request *, mesh_queue *, void *), default,        \
                 (node, to, queue, tag), __VA_ARGS__)

/* int mesh_call_oncef(mesh_node *node, const mesh_request *to, mesh_bytes key, mesh_result *result, const char
 * *pattern, …): see mesh_call_once. */
#define mesh_call_oncef(node, to, key, result, ...)                                                                    \
    MESH_FORMAT_(mesh_call_oncef_args, 4, (mesh_node *, const mesh_request *, mesh_bytes, mesh_result *),              \
                 mesh_result *, (node, to, key, result), __VA_ARGS__)

/* int mesh_call_once_asyncf(mesh_node *node, const mesh_request *to, mesh_bytes key, mesh_done_fn done, void *context,
 * const char *pattern, …): see mesh_call_once_async. */
#define mesh_call_once_asyncf(node, to, key, done, context, ...)                                                       \
    MESH_FORMAT_(mesh_call_once_asyncf_args, 5, (mesh_node *, const mesh_request *, mesh_bytes, mesh_done_fn, void *), \
                 default, (node, to, key, done, context), __VA_ARGS__)

/* int mesh_castf(mesh_node *node, const mesh_request *to, const char *pattern, …): see mesh_cast. */
#define mesh_castf(node, to, ...)                                                                                      \
    MESH_FORMAT_(mesh_castf_args, 2, (mesh_node *, const mesh_request *), void *, (node, to), __VA_ARGS__)

/* int mesh_cast_waitf(mesh_node *node, const mesh_request *to, const char *pattern, …): see mesh_cast_wait. */
#define mesh_cast_waitf(node, to, ...)                                                                                 \
    MESH_FORMAT_(mesh_cast_waitf_args, 2, (mesh_node *, const mesh_request *), void *, (node, to), __VA_ARGS__)

/* int mesh_postf(mesh_process *self, const mesh_request *to, const char *pattern, …): see mesh_post. */
#define mesh_postf(self, to, ...)                                                                                      \
    MESH_FORMAT_(mesh_postf_args, 2, (mesh_process *, const mesh_request *), void *, (self, to), __VA_ARGS__)

/* int mesh_gen_callf(mesh_node *node, const mesh_server *to, uint32_t timeout_ms, mesh_result *result, const char
 * *pattern, …): see mesh_gen_call. */
#define mesh_gen_callf(node, to, timeout_ms, result, ...)                                                              \
    MESH_FORMAT_(mesh_gen_callf_args, 4, (mesh_node *, const mesh_server *, uint32_t, mesh_result *), mesh_result *,   \
                 (node, to, timeout_ms, result), __VA_ARGS__)

/* int mesh_gen_castf(mesh_node *node, const mesh_server *to, const char *pattern, …): see mesh_gen_cast. */
#define mesh_gen_castf(node, to, ...)                                                                                  \
    MESH_FORMAT_(mesh_gen_castf_args, 2, (mesh_node *, const mesh_server *), default, (node, to), __VA_ARGS__)

/* int mesh_sendf(mesh_node *node, const mesh_pid *pid, const char *pattern, …): see mesh_send. */
#define mesh_sendf(node, pid, ...)                                                                                     \
    MESH_FORMAT_(mesh_sendf_args, 2, (mesh_node *, const mesh_pid *), void *, (node, pid), __VA_ARGS__)

/* int mesh_send_afterf(mesh_node *node, uint64_t delay_ms, const mesh_pid *pid, mesh_timer *timer, const char *pattern,
 * …): see mesh_send_after. */
#define mesh_send_afterf(node, delay_ms, pid, timer, ...)                                                              \
    MESH_FORMAT_(mesh_send_afterf_args, 4, (mesh_node *, uint64_t, const mesh_pid *, mesh_timer *), default,           \
                 (node, delay_ms, pid, timer), __VA_ARGS__)

/* int mesh_send_everyf(mesh_node *node, uint64_t interval_ms, const mesh_pid *pid, mesh_timer *timer,
 * const char *pattern, …): see mesh_send_every. */
#define mesh_send_everyf(node, interval_ms, pid, timer, ...)                                                           \
    MESH_FORMAT_(mesh_send_everyf_args, 4, (mesh_node *, uint64_t, const mesh_pid *, mesh_timer *), default,           \
                 (node, interval_ms, pid, timer), __VA_ARGS__)

/* int mesh_remindf(mesh_process *self, const char *name, uint64_t at_ms, uint64_t every_ms, const char *pattern, …):
 * see mesh_remind. */
#define mesh_remindf(self, name, at_ms, every_ms, ...)                                                                 \
    MESH_FORMAT_(mesh_remindf_args, 4, (mesh_process *, const char *, uint64_t, uint64_t), void *,                     \
                 (self, name, at_ms, every_ms), __VA_ARGS__)

/* int mesh_remind_everyf(mesh_process *self, const char *name, uint64_t every_ms, const char *pattern, …): see
 * mesh_remind_every. */
#define mesh_remind_everyf(self, name, every_ms, ...)                                                                  \
    MESH_FORMAT_(mesh_remind_everyf_args, 3, (mesh_process *, const char *, uint64_t), void *, (self, name, every_ms), \
                 __VA_ARGS__)

/* int mesh_publishf(mesh_node *node, mesh_bytes topic, const char *pattern, …): see mesh_publish. */
#define mesh_publishf(node, topic, ...)                                                                                \
    MESH_FORMAT_(mesh_publishf_args, 2, (mesh_node *, mesh_bytes), void *, (node, topic), __VA_ARGS__)

/* int mesh_group_sendf(mesh_node *node, const char *scope, mesh_term group, const char *pattern, …): see
 * mesh_group_send. */
#define mesh_group_sendf(node, scope, group, ...)                                                                      \
    MESH_FORMAT_(mesh_group_sendf_args, 3, (mesh_node *, const char *, mesh_term), void *, (node, scope, group),       \
                 __VA_ARGS__)

/* int mesh_exitf(mesh_node *node, const mesh_pid *pid, const char *pattern, …): see mesh_exit. */
#define mesh_exitf(node, pid, ...)                                                                                     \
    MESH_FORMAT_(mesh_exitf_args, 2, (mesh_node *, const mesh_pid *), void *, (node, pid), __VA_ARGS__)

/* int mesh_rpcf(mesh_node *node, const char *target, const char *module, const char *function, uint32_t timeout_ms,
 * mesh_buf *value, const char *pattern, …): see mesh_rpc. */
#define mesh_rpcf(node, target, module, function, timeout_ms, value, ...)                                              \
    MESH_FORMAT_(mesh_rpcf_args, 6, (mesh_node *, const char *, const char *, const char *, uint32_t, mesh_buf *),     \
                 mesh_buf *, (node, target, module, function, timeout_ms, value), __VA_ARGS__)

#ifdef __cplusplus
extern "C" {
#endif

/* The functions behind the macros. Each builds a term from pattern and an array of count arguments, and sends it. Pass
 * NULL for site, which the macros use to cache the compiled pattern. */
MESH_API int mesh_replyf_args(struct mesh_pattern *site, mesh_from from, const char *pattern, const mesh_arg *args,
                              size_t count);
MESH_API int mesh_stopf_args(struct mesh_pattern *site, mesh_process *self, const char *pattern, const mesh_arg *args,
                             size_t count);
MESH_API int mesh_crashf_args(struct mesh_pattern *site, mesh_process *self, const char *pattern, const mesh_arg *args,
                              size_t count);
MESH_API int mesh_roll_backf_args(struct mesh_pattern *site, mesh_process *self, int status, const char *pattern,
                                  const mesh_arg *args, size_t count);
MESH_API int mesh_callf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_result *result,
                             const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_call_asyncf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to,
                                   mesh_done_fn done, void *context, const char *pattern, const mesh_arg *args,
                                   size_t count);
MESH_API int mesh_call_queuedf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to,
                                    mesh_queue *queue, void *tag, const char *pattern, const mesh_arg *args,
                                    size_t count);
MESH_API int mesh_call_oncef_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_bytes key,
                                  mesh_result *result, const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_call_once_asyncf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to,
                                        mesh_bytes key, mesh_done_fn done, void *context, const char *pattern,
                                        const mesh_arg *args, size_t count);
MESH_API int mesh_castf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, const char *pattern,
                             const mesh_arg *args, size_t count);
MESH_API int mesh_cast_waitf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to,
                                  const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_postf_args(struct mesh_pattern *site, mesh_process *self, const mesh_request *to, const char *pattern,
                             const mesh_arg *args, size_t count);
MESH_API int mesh_gen_callf_args(struct mesh_pattern *site, mesh_node *node, const mesh_server *to, uint32_t timeout_ms,
                                 mesh_result *result, const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_gen_castf_args(struct mesh_pattern *site, mesh_node *node, const mesh_server *to, const char *pattern,
                                 const mesh_arg *args, size_t count);
MESH_API int mesh_sendf_args(struct mesh_pattern *site, mesh_node *node, const mesh_pid *pid, const char *pattern,
                             const mesh_arg *args, size_t count);
MESH_API int mesh_send_afterf_args(struct mesh_pattern *site, mesh_node *node, uint64_t delay_ms, const mesh_pid *pid,
                                   mesh_timer *timer, const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_send_everyf_args(struct mesh_pattern *site, mesh_node *node, uint64_t interval_ms,
                                   const mesh_pid *pid, mesh_timer *timer, const char *pattern, const mesh_arg *args,
                                   size_t count);
MESH_API int mesh_remindf_args(struct mesh_pattern *site, mesh_process *self, const char *name, uint64_t at_ms,
                               uint64_t every_ms, const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_remind_everyf_args(struct mesh_pattern *site, mesh_process *self, const char *name, uint64_t every_ms,
                                     const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_publishf_args(struct mesh_pattern *site, mesh_node *node, mesh_bytes topic, const char *pattern,
                                const mesh_arg *args, size_t count);
MESH_API int mesh_group_sendf_args(struct mesh_pattern *site, mesh_node *node, const char *scope, mesh_term group,
                                   const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_exitf_args(struct mesh_pattern *site, mesh_node *node, const mesh_pid *pid, const char *pattern,
                             const mesh_arg *args, size_t count);
MESH_API int mesh_rpcf_args(struct mesh_pattern *site, mesh_node *node, const char *target, const char *module,
                            const char *function, uint32_t timeout_ms, mesh_buf *value, const char *pattern,
                            const mesh_arg *args, size_t count);

#ifdef __cplusplus
}
#endif

#endif
