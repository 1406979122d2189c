/* printf-style messaging: macros that build a term from a pattern (mesh/pattern.h) and send it.
 *
 *     return mesh_replyf(from, "{:ok, ~i}", count);
 *     mesh_castf(node, &log, "%{event: :paid, cents: ~i}", cents);
 *
 * int mesh_replyf(mesh_from from, const char *pattern, …)
 *     Like mesh_reply. A handle_call can return its result directly.
 * int mesh_callf(mesh_node *node, const mesh_request *to, mesh_result *result, const char *pattern, …)
 *     Like mesh_call; to->payload is ignored.
 * int mesh_castf(mesh_node *node, const mesh_request *to, const char *pattern, …)
 *     Like mesh_cast; to->payload is ignored.
 * int mesh_postf(mesh_process *self, const mesh_request *to, const char *pattern, …)
 *     Like mesh_post; to->payload is ignored.
 * int mesh_sendf(mesh_node *node, const mesh_pid *pid, const char *pattern, …)
 *     Like mesh_send.
 * int mesh_publishf(mesh_node *node, mesh_bytes topic, const char *pattern, …)
 *     Like mesh_publish.
 *
 * Errors: those of mesh_build, then those of the sending function. If the arguments do not fit the pattern, the result
 * is MESH_EINVAL, which is logged once per call site. If building fails, nothing is sent, and the call given to
 * mesh_replyf stays open. */
#ifndef MESH_MESSAGES_H
#define MESH_MESSAGES_H

#include <mesh/call.h>
#include <mesh/durable.h>
#include <mesh/groups.h>
#include <mesh/pattern.h>
#include <mesh/process.h>

#define mesh_replyf(from, ...)                                                                                         \
    mesh_replyf_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), from, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))
#define mesh_callf(node, to, result, ...)                                                                              \
    mesh_callf_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), node, to, result, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))
#define mesh_castf(node, to, ...)                                                                                      \
    mesh_castf_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), node, to, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))
#define mesh_postf(self, to, ...)                                                                                      \
    mesh_postf_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), self, to, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))
#define mesh_sendf(node, pid, ...)                                                                                     \
    mesh_sendf_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), node, pid, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))
#define mesh_publishf(node, topic, ...)                                                                                \
    mesh_publishf_site(MESH_SITE_(MESH_FIRST_(__VA_ARGS__, 0)), node, topic, MESH_PATTERN_AND_ARGS_(__VA_ARGS__))

#ifdef __cplusplus
extern "C" {
#endif

/* The functions behind mesh_replyf, mesh_callf and the other macros. Each builds a term from pattern and an array of
 * count arguments, and sends it. Pass NULL for site, which the macros use to cache the compiled pattern. */
MESH_API int mesh_replyf_args(struct mesh_pattern *site, mesh_from from, const char *pattern, const mesh_arg *args,
                              size_t count);
MESH_API int mesh_callf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_result *result,
                             const char *pattern, const mesh_arg *args, size_t count);
MESH_API int mesh_castf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, const char *pattern,
                             const mesh_arg *args, size_t count);
MESH_API int mesh_postf_args(struct mesh_pattern *site, mesh_process *self, const mesh_request *to, const char *pattern,
                             const mesh_arg *args, size_t count);
MESH_API int mesh_sendf_args(struct mesh_pattern *site, mesh_node *node, const mesh_pid *pid, const char *pattern,
                             const mesh_arg *args, size_t count);
MESH_API int mesh_publishf_args(struct mesh_pattern *site, mesh_node *node, mesh_bytes topic, const char *pattern,
                                const mesh_arg *args, size_t count);

#ifdef __cplusplus
}

template <class... Args>
inline int mesh_replyf_site(mesh_pattern *site, mesh_from from, const char *pattern, Args... args)
{
    static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "mesh_replyf takes at most 16 arguments");
    const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
    return mesh_replyf_args(site, from, pattern, list.begin(), list.size());
}

template <class... Args>
inline int mesh_callf_site(mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_result *result,
                           const char *pattern, Args... args)
{
    static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "mesh_callf takes at most 16 arguments");
    const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
    return mesh_callf_args(site, node, to, result, pattern, list.begin(), list.size());
}

template <class... Args>
inline int mesh_castf_site(mesh_pattern *site, mesh_node *node, const mesh_request *to, const char *pattern,
                           Args... args)
{
    static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "mesh_castf takes at most 16 arguments");
    const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
    return mesh_castf_args(site, node, to, pattern, list.begin(), list.size());
}

template <class... Args>
inline int mesh_postf_site(mesh_pattern *site, mesh_process *self, const mesh_request *to, const char *pattern,
                           Args... args)
{
    static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "mesh_postf takes at most 16 arguments");
    const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
    return mesh_postf_args(site, self, to, pattern, list.begin(), list.size());
}

template <class... Args>
inline int mesh_sendf_site(mesh_pattern *site, mesh_node *node, const mesh_pid *pid, const char *pattern, Args... args)
{
    static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "mesh_sendf takes at most 16 arguments");
    const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
    return mesh_sendf_args(site, node, pid, pattern, list.begin(), list.size());
}

template <class... Args>
inline int mesh_publishf_site(mesh_pattern *site, mesh_node *node, mesh_bytes topic, const char *pattern, Args... args)
{
    static_assert(sizeof...(args) <= MESH_PATTERN_MAX_HOLES, "mesh_publishf takes at most 16 arguments");
    const std::initializer_list<mesh_arg> list = {mesh_arg_of(args)...};
    return mesh_publishf_args(site, node, topic, pattern, list.begin(), list.size());
}
#else
#define mesh_replyf_site mesh_replyf_args
#define mesh_callf_site mesh_callf_args
#define mesh_castf_site mesh_castf_args
#define mesh_postf_site mesh_postf_args
#define mesh_sendf_site mesh_sendf_args
#define mesh_publishf_site mesh_publishf_args
#endif

#endif
