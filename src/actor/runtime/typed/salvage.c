/* Salvages a typed actor's last snapshot: see salvage.h. Runs on the process's coroutine.
 *
 * The writers of C and C++ omit the innermost field whose value has no term, such as an unlisted enum value. A value
 * whose term is not valid, such as one that is too deep, causes a whole field of the state to be dropped. */
#include "actor/runtime/typed/salvage.h"

#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/typed/typed_state.h"
#include "base/term/fields/method.h"
#include "base/term/snapshot.h"
#include "base/util/load.h"
#include "base/util/reason.h"

bool salvage_is_running(void)
{
    const struct coroutine *c = coroutine_here();
    return c != NULL && c->salvages;
}

/* Removes each field of a snapshot that would be invalid even if it were the only field. */
static void salvage_drop_invalid(mesh_process *self, mesh_buf *snapshot)
{
    const mesh_limits limits = {MESH_SNAPSHOT_MAX_BYTES, MESH_TERM_MAX_DEPTH - 1, UINT32_MAX};
    mesh_reader r = mesh_reader_of((mesh_term){.data = snapshot->data, .len = snapshot->len});
    uint32_t pairs, kept = 0;
    if (mesh_read_map(&r, &pairs) != MESH_OK)
        return;
    size_t len = (size_t)(r.at - snapshot->data);
    for (mesh_term key, value; pairs > 0; pairs--) {
        mesh_reason why;
        if (mesh_read_term(&r, &key) != MESH_OK || mesh_read_term(&r, &value) != MESH_OK) {
            typed_state_report_text(self, MESH_EBADTERM, "a field is not a term, so the later ones are lost too");
            break;
        }
        const int rc = mesh_term_check(value.data, value.len, &limits, NULL);
        if (rc == MESH_OK) {
            memmove(snapshot->data + len, key.data, key.len + value.len);
            len += key.len + value.len;
            kept++;
        } else {
            char name[100];
            reason_write(&why, "field %s: %s", mesh_inspect_text(key, name, sizeof name), mesh_strerror(rc));
            typed_state_report_text(self, rc, why.text);
        }
    }
    store_be32(snapshot->data + 1, kept);
    snapshot->len = len;
    snapshot->sound = 0;
}

/* Whether a C++ class can read a snapshot. An omission may have made two elements of a set equal, and the process would
 * then never start again. */
static bool salvage_is_readable(struct coroutine *c, const mesh_module_details *details, mesh_term snapshot)
{
    mesh_reason why = {""};
    const uint8_t outer = callback_enter_snapshot(c);
    const int rc = details->try_state(snapshot, &why);
    callback_leave_snapshot(c, outer);
    return rc == MESH_OK;
}

int salvage_snapshot(struct coroutine *c, int error, mesh_buf *out)
{
    const mesh_module *module = &actor_module(c->self.actor)->declared;
    const mesh_module_details *details = mesh_module_details_(module->shape);
    const bool is_struct = module_is_typed_c(module) && module->fields != NULL;
    if (is_struct)
        fields_trim(module->fields, actor_module_state(c->self.actor));
    else if (details == NULL || details->write_defaults == NULL)
        return error;
    mesh_buf_clear(out);
    c->salvages = true;
    int rc = callback_snapshot(c, out);
    c->salvages = false;
    if (rc != MESH_OK)
        return rc;
    salvage_drop_invalid(&c->self, out);
    rc = term_check_snapshot(mesh_buf_bytes(out));
    return rc != MESH_OK || is_struct || salvage_is_readable(c, details, mesh_buf_term(out)) ? rc : error;
}
