/* The functions of mesh/transfer.h. They validate their arguments, open the store and forward to src/node/dump. */
#include <mesh/transfer.h>

#include "base/util/reason.h"
#include "node/api/store_errors.h"
#include "node/dump/dump.h"
#include "store/address.h"
#include "store/scan.h"

enum { API_TRANSFER_CLOSE_MS = 5000 };

static int api_transfer_begin(const mesh_transfer_options *options, bool has_callback, mesh_transfer_result *result,
                              mesh_reason *why)
{
    const size_t first = offsetof(mesh_transfer_options, with_types); /* the struct's size up to release 0.3 */
    why->text[0] = '\0';
    if (options == NULL || (options->size != sizeof *options && options->size != first) || options->store == NULL ||
        (unsigned)options->existing > MESH_EXISTING_OVERWRITE || (options->id.data == NULL && options->id.len > 0) ||
        !has_callback || result == NULL || result->size != sizeof *result)
        return reason_set(why, MESH_EINVAL, "%s", mesh_strerror(MESH_EINVAL));
    *result = (mesh_transfer_result){.size = sizeof *result};
    return MESH_OK;
}

int mesh_store_export(const mesh_transfer_options *options, mesh_record_sink sink, void *context,
                      mesh_transfer_result *result, mesh_reason *why)
{
    mesh_reason own;
    struct store *store;
    why = why != NULL ? why : &own;
    int rc = api_transfer_begin(options, sink != NULL, result, why);
    rc = rc == MESH_OK ? store_open_for_export(options->store, &store, why) : rc;
    if (rc != MESH_OK)
        return rc;
    why->text[0] = '\0';
    rc = export_run(store, options, sink, context, result, why);
    store_close(store, API_TRANSFER_CLOSE_MS);
    return rc;
}

static int api_transfer_import(struct store *store, const mesh_transfer_options *options, mesh_record_source source,
                               void *context, mesh_transfer_result *result, mesh_reason *why)
{
    struct store_errors errors;
    store_errors_attach(&errors, store);
    const int rc = import_run(store, options, source, context, result, why);
    store_errors_detach(&errors, store);
    if (rc == MESH_ESYSTEM && why->text[0] == '\0')
        reason_fail(why, "%s", errors.why.text[0] != '\0' ? errors.why.text : "the store has not answered in time");
    return rc;
}

int mesh_store_import(const mesh_transfer_options *options, mesh_record_source source, void *context,
                      mesh_transfer_result *result, mesh_reason *why)
{
    mesh_reason own;
    struct store *store;
    why = why != NULL ? why : &own;
    int rc = api_transfer_begin(options, source != NULL, result, why);
    if (rc != MESH_OK)
        return rc;
    rc = store_open_for_transfer(options->store, options->dry_run, &store, why);
    if (rc == MESH_OK) {
        rc = api_transfer_import(store, options, source, context, result, why);
        store_close(store, API_TRANSFER_CLOSE_MS);
    } else if (rc == MESH_EINVAL && options->dry_run && address_check_files(options->store, why) == MESH_OK) {
        why->text[0] = '\0'; /* the store is missing, and the import would create it */
        rc = import_run(NULL, options, source, context, result, why);
    }
    if (rc == MESH_ENOMEM && why->text[0] == '\0')
        reason_fail(why, "%s", mesh_strerror(rc));
    return rc;
}
