/* The functions of mesh/services.h. Most validate their pointers and forward to src/actor/fetch. */
#include <mesh/services.h>

#include "actor/fetch/services.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"
#include "node/api/check.h"
#include "node/core/node.h"

static int api_services_check(const mesh_node *node, bool has_arguments, mesh_reason *why)
{
    const int rc = is_stopped(node) ? MESH_ESTOPPED : node == NULL || !has_arguments ? MESH_EINVAL : MESH_OK;
    return rc == MESH_OK ? rc : reason_set(why, rc, "%s", mesh_strerror(rc));
}

int mesh_add_secret_file(mesh_node *node, const char *name, const char *path, mesh_reason *why)
{
    const int rc = api_services_check(node, name != NULL && path != NULL, why);
    return rc == MESH_OK ? services_add_secret(node->services, name, path, mesh_str(NULL), why) : rc;
}

int mesh_set_secret(mesh_node *node, const char *name, mesh_bytes value, mesh_reason *why)
{
    const int rc = api_services_check(node, name != NULL && (value.data != NULL || value.len == 0), why);
    return rc == MESH_OK ? services_add_secret(node->services, name, NULL, value, why) : rc;
}

int mesh_secret(const mesh_process *self, const char *name, mesh_buf *value)
{
    if (self == NULL || name == NULL || value == NULL)
        return MESH_EINVAL;
    const int rc = services_read_secret(mesh_process_node(self)->services, name, value);
    if (rc == MESH_ENOSECRET)
        return diagnosis_explain(__func__, rc, "this node has no secret %.64s: add it with --secret NAME=FILE", name);
    return diagnosis_result(__func__, rc);
}

int mesh_add_service(mesh_node *node, const char *name, const mesh_service_options *options, mesh_reason *why)
{
    const int rc = api_services_check(node, name != NULL && options != NULL && options->size == sizeof *options, why);
    return rc == MESH_OK ? services_add(node->services, name, options, why) : rc;
}

int mesh_allow_fetch_ranges(mesh_node *node, const char *const *ranges, size_t count, mesh_reason *why)
{
    const int rc = api_services_check(node, ranges != NULL || count == 0, why);
    return rc == MESH_OK ? services_allow(node->services, ranges, count, why) : rc;
}

int mesh_url_check(const char *url, mesh_reason *why)
{
    const char *problem = url != NULL ? web_url_parse(mesh_str(url), &(struct web_url){0}) : "the URL is NULL";
    return problem == NULL ? MESH_OK : reason_set(why, url != NULL ? MESH_EBADURL : MESH_EINVAL, "%s", problem);
}

int mesh_url_encode(mesh_bytes text, mesh_buf *out)
{
    static const char digits[] = "0123456789ABCDEF";
    if (out == NULL || (text.data == NULL && text.len > 0))
        return MESH_EINVAL;
    int rc = text.len <= MESH_BUF_MAX_BYTES ? mesh_buf_reserve(out, 3 * text.len + 1) : MESH_ETOOBIG;
    for (size_t i = 0; i < text.len && rc == MESH_OK; i++) {
        const char c = ((const char *)text.data)[i], escape[] = {'%', digits[(uint8_t)c >> 4], digits[c & 15]};
        const bool is_plain = utf8_is_ascii_alnum(c) || (c != '\0' && strchr("-._~", c) != NULL);
        rc = is_plain ? mesh_buf_append(out, &c, 1) : mesh_buf_append(out, escape, sizeof escape);
    }
    if (rc == MESH_OK)
        out->data[out->len] = '\0';
    return rc;
}
