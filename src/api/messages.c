/* The functions behind the macros of mesh/messages.h, which build a term from a pattern and send it. */
#include <mesh/messages.h>

#include "term/nil.h"

int mesh_replyf_args(struct mesh_pattern *site, mesh_from from, const char *pattern, const mesh_arg *args, size_t count)
{
    mesh_buf value;
    mesh_buf_init(&value);
    int rc = mesh_build_compiled(site, NULL, &value, pattern, args, count);
    if (rc == MESH_OK)
        rc = mesh_reply(from, mesh_buf_term(&value));
    mesh_buf_fini(&value);
    return rc;
}

/* Copies *to into *request, with a payload built from the pattern. The caller frees payload, even after an error. */
static int api_messages_fill(struct mesh_pattern *site, const mesh_request *to, const char *pattern,
                             const mesh_arg *args, size_t count, mesh_buf *payload, mesh_request *request)
{
    mesh_buf_init(payload);
    const int rc = mesh_build_compiled(site, NULL, payload, pattern, args, count);
    *request = *to;
    request->payload = mesh_buf_term(payload);
    return rc;
}

int mesh_callf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, mesh_result *result,
                    const char *pattern, const mesh_arg *args, size_t count)
{
    mesh_buf payload;
    mesh_request request;
    if (to == NULL || result == NULL)
        return MESH_EINVAL;
    int rc = api_messages_fill(site, to, pattern, args, count, &payload, &request);
    if (rc == MESH_OK)
        rc = mesh_call(node, &request, result);
    else
        *result = (mesh_result){.value = term_nil()};
    mesh_buf_fini(&payload);
    return rc;
}

int mesh_castf_args(struct mesh_pattern *site, mesh_node *node, const mesh_request *to, const char *pattern,
                    const mesh_arg *args, size_t count)
{
    mesh_buf payload;
    mesh_request request;
    if (to == NULL)
        return MESH_EINVAL;
    int rc = api_messages_fill(site, to, pattern, args, count, &payload, &request);
    if (rc == MESH_OK)
        rc = mesh_cast(node, &request);
    mesh_buf_fini(&payload);
    return rc;
}

int mesh_postf_args(struct mesh_pattern *site, mesh_process *self, const mesh_request *to, const char *pattern,
                    const mesh_arg *args, size_t count)
{
    mesh_buf payload;
    mesh_request request;
    if (to == NULL)
        return MESH_EINVAL;
    int rc = api_messages_fill(site, to, pattern, args, count, &payload, &request);
    if (rc == MESH_OK)
        rc = mesh_post(self, &request);
    mesh_buf_fini(&payload);
    return rc;
}

int mesh_sendf_args(struct mesh_pattern *site, mesh_node *node, const mesh_pid *pid, const char *pattern,
                    const mesh_arg *args, size_t count)
{
    mesh_buf message;
    mesh_buf_init(&message);
    int rc = mesh_build_compiled(site, NULL, &message, pattern, args, count);
    if (rc == MESH_OK)
        rc = mesh_send(node, pid, mesh_buf_term(&message));
    mesh_buf_fini(&message);
    return rc;
}

int mesh_publishf_args(struct mesh_pattern *site, mesh_node *node, mesh_bytes topic, const char *pattern,
                       const mesh_arg *args, size_t count)
{
    mesh_buf message;
    mesh_buf_init(&message);
    int rc = mesh_build_compiled(site, NULL, &message, pattern, args, count);
    if (rc == MESH_OK)
        rc = mesh_publish(node, topic, mesh_buf_term(&message));
    mesh_buf_fini(&message);
    return rc;
}
