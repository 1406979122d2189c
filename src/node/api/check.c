/* Validation of the names, terms and requests that programs pass to public functions. */
#include "node/api/check.h"

#include <string.h>

#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/runtime.h"
#include "actor/supervisor/supervisor.h"
#include "base/schema/unlisted.h"
#include "base/term/block.h"
#include "base/term/frame/native.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/utf8.h"
#include "node/core/node.h"
#include "node/testkit/strict.h"

static int api_check_text(const char *name, size_t max_chars)
{
    if (name == NULL)
        return MESH_EINVAL;
    size_t len = strnlen(name, MESH_NAME_SIZE);
    size_t chars = 0;
    if (len == 0 || len >= MESH_NAME_SIZE || !utf8_count((const uint8_t *)name, len, &chars) || chars > max_chars)
        return MESH_EBADNAME;
    return MESH_OK;
}

int check_name(const char *name)
{
    return api_check_text(name, 255);
}

int check_module_name(const char *name)
{
    return api_check_text(name, 248);
}

int check_not_reserved(const char *name)
{
    return strcmp(name, SUPERVISED_CAPABILITY) == 0 || strcmp(name, SUPERVISOR_MODULE) == 0 ||
                   strcmp(name, ENDPOINT_MODULE) == 0
               ? MESH_EEXISTS
               : MESH_OK;
}

void check_note_purposes(mesh_node *node, const mesh_module *module)
{
    const char *list = module->on_purpose;
    for (mesh_bytes name; hazard_next_name(&list, &name);)
        if (!hazard_has_name(name) && !strict_has_name(name) && !bytes_equal_text(name, UNLISTED_MARKER))
            log_write(&node->runtime.log, MESH_LOG_INFO, "name in on_purpose has no effect",
                      log_name("module", mesh_str(module->name)), log_name("name", name));
}

ON_PATH bool check_is_valid_address(const mesh_request *r)
{
    return r->capability != NULL && r->reserved == 0 && r->id.data != NULL && r->id.len - 1 < MESH_ID_MAX;
}

ON_PATH bool check_is_trusted_request(const mesh_node *node, const mesh_request *r)
{
    return r != NULL && is_live(node) && r->module != NULL && check_is_valid_address(r) &&
           check_is_trusted(r->payload, node->runtime.options.max_message) &&
           check_is_trusted(r->init_arg, node->runtime.options.max_message);
}

ON_PATH int check_build_message(const mesh_node *node, struct mesh_pattern *site, mesh_buf *space, const char *pattern,
                                const mesh_arg *args, size_t count, mesh_term *message)
{
    if (count == 1 && args->type == MESH_ARG_MESSAGE && is_live(node) &&
        native_write_message(args->as.from, node->runtime.options.max_message, space, message)) {
        if (message->data == space->data)
            *message = block_lend(space);
        return MESH_OK;
    }
    const int rc = mesh_build_compiled(site, NULL, space, pattern, args, count);
    *message = mesh_buf_term(space);
    return rc;
}

int check_request(const mesh_node *node, const char *function, const mesh_request *r, struct term_fault *fault)
{
    *fault = (struct term_fault){0};
    if (!is_live(node) || r == NULL || r->module == NULL || r->capability == NULL || r->reserved != 0 ||
        (r->id.data == NULL && r->id.len > 0))
        return check_error(node);
    if (r->id.len == 0 || r->id.len > MESH_ID_MAX)
        return MESH_EBADID;
    const size_t max = node->runtime.options.max_message;
    int rc = check_term(r->payload, max, &fault->at);
    if (rc == MESH_OK) {
        rc = check_term(r->init_arg, max, &fault->at);
        fault->in_init_arg = rc != MESH_OK;
    }
    if (__builtin_expect(rc != MESH_OK, 0))
        log_rejected_term((struct runtime *)&node->runtime, function, fault->in_init_arg ? "init_arg" : "payload", rc,
                          fault->at);
    return rc;
}
