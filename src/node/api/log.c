/* mesh_log, which validates a program's own log event and passes it to the node's logger. */
#include <mesh/node.h>

#include "base/util/log/log.h"
#include "node/api/check.h"
#include "node/core/node.h"

static bool api_log_is_field(const mesh_log_field *field)
{
    return field->key != NULL && field->kind <= MESH_LOG_NUMBER && (field->bytes.data != NULL || field->bytes.len == 0);
}

int mesh_log(mesh_node *node, mesh_log_level level, const char *message, const mesh_log_field *fields, size_t count)
{
    if (!is_live(node) || level < MESH_LOG_ERROR || level > MESH_LOG_DEBUG || message == NULL ||
        count > MESH_LOG_FIELDS_MAX)
        return check_error(node);
    for (size_t i = 0; i < count; i++)
        if (fields == NULL || !api_log_is_field(&fields[i]))
            return MESH_EINVAL;
    log_forward(&node->runtime.log, level, message, fields, count);
    return MESH_OK;
}
