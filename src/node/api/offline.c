/* The functions of mesh/admin.h and mesh/transfer.h that use a store without a node. They validate their arguments,
 * and forward to src/node/admin, src/node/dump and posts_reclaim. */
#include <mesh/admin.h>
#include <mesh/transfer.h>

#include <pthread.h>
#include <string.h>

#include "actor/durable/posts/posts_reclaim.h"
#include "base/util/log/log.h"
#include "base/util/reason.h"
#include "node/admin/functions.h"
#include "node/dump/dump.h"
#include "node/dump/serving.h"
#include "store/address.h"
#include "store/scan.h"
#include "store/store.h"

enum { API_OFFLINE_CLOSE_MS = 5000 };

/* Captures the errors that a store logs. */
struct api_offline_errors {
    struct logger logger;
    pthread_mutex_t lock; /* guards why, which the caller's thread and the store's may write; a leaf lock */
    mesh_reason why;      /* the latest error, or ""; read it after api_offline_detach */
};

static void api_offline_on_log(void *context, const mesh_log_event *event)
{
    struct api_offline_errors *errors = context;
    pthread_mutex_lock(&errors->lock);
    for (const mesh_log_field *f = event->fields; f < event->fields + event->count; f++)
        if (strcmp(f->key, "why") == 0)
            reason_write(&errors->why, "%.*s", (int)f->bytes.len, (const char *)f->bytes.data);
    pthread_mutex_unlock(&errors->lock);
}

static void api_offline_attach(struct api_offline_errors *errors, struct store *store)
{
    errors->why.text[0] = '\0';
    pthread_mutex_init(&errors->lock, NULL);
    log_init(&errors->logger, MESH_LOG_ERROR, api_offline_on_log, errors);
    store_attach(store, &errors->logger);
}

static void api_offline_detach(struct api_offline_errors *errors, struct store *store)
{
    store_detach(store, &errors->logger);
    pthread_mutex_destroy(&errors->lock);
}

int mesh_store_admin(const mesh_store *store, const char *function, mesh_term args, mesh_buf *value, mesh_reason *why)
{
    struct api_offline_errors errors;
    if (value == NULL)
        return MESH_EINVAL;
    mesh_buf_init(value);
    if (store_of(store) == NULL || function == NULL || args.data == NULL || store_is_used(store_of(store)))
        return MESH_EINVAL;
    if (mesh_term_check(args.data, args.len, NULL, NULL) != MESH_OK)
        return MESH_EBADTERM;
    api_offline_attach(&errors, store_of(store));
    const int rc = functions_call_offline(store, function, args, value);
    api_offline_detach(&errors, store_of(store));
    if (why != NULL)
        *why = errors.why;
    return rc;
}

static bool api_offline_is_name(const char *name)
{
    return name != NULL && name[0] != '\0' && strlen(name) < MESH_NAME_SIZE;
}

int mesh_store_reclaim(const char *where, mesh_reclaim *reclaim, mesh_reason *why)
{
    mesh_reason own;
    struct store *store;
    why = why != NULL ? why : &own;
    why->text[0] = '\0';
    if (where == NULL || reclaim == NULL || reclaim->size != sizeof *reclaim ||
        !api_offline_is_name(reclaim->capability) || !api_offline_is_name(reclaim->module))
        return MESH_EINVAL;
    int rc = store_open_for_transfer(where, true, &store, why);
    if (rc != MESH_OK)
        return rc;
    struct posts_reclaim_request request = {mesh_str(reclaim->capability), mesh_str(reclaim->module),
                                            .with_numbers = reclaim->ids_are_retired, .deletes = reclaim->deletes,
                                            .require_no_nodes = serving_require_none};
    if (reclaim->deletes) /* refuse now if nodes are serving, and not only after the long scan */
        rc = serving_require_none(store, why);
    if (rc == MESH_OK)
        rc = posts_reclaim(store, &request, why);
    store_close(store, 0); /* every save has ended, or has timed out */
    if (rc == MESH_OK) {
        reclaim->marks = request.marks;
        reclaim->senders = request.numbers;
    }
    return rc;
}

/* ---- Export and import ---- */

static int api_offline_begin_transfer(const mesh_transfer_options *options, bool has_callback,
                                      mesh_transfer_result *result, mesh_reason *why)
{
    why->text[0] = '\0';
    if (options != NULL && options->size != sizeof *options)
        return reason_set(why, MESH_EINVAL, REASON_WRONG_SIZE(mesh_transfer_options));
    if (options == NULL || options->store == NULL || (unsigned)options->existing > MESH_EXISTING_OVERWRITE ||
        (options->id.data == NULL && options->id.len > 0) || !has_callback || result == NULL ||
        result->size != sizeof *result)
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
    int rc = api_offline_begin_transfer(options, sink != NULL, result, why);
    rc = rc == MESH_OK ? store_open_for_export(options->store, &store, why) : rc;
    if (rc != MESH_OK)
        return rc;
    why->text[0] = '\0';
    rc = export_run(store, options, sink, context, result, why);
    store_close(store, API_OFFLINE_CLOSE_MS);
    return rc;
}

static int api_offline_import(struct store *store, const mesh_transfer_options *options, mesh_record_source source,
                              void *context, mesh_transfer_result *result, mesh_reason *why)
{
    struct api_offline_errors errors;
    api_offline_attach(&errors, store);
    const int rc = import_run(store, options, source, context, result, why);
    api_offline_detach(&errors, store);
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
    int rc = api_offline_begin_transfer(options, source != NULL, result, why);
    if (rc != MESH_OK)
        return rc;
    rc = store_open_for_transfer(options->store, options->dry_run, &store, why);
    if (rc == MESH_OK) {
        rc = api_offline_import(store, options, source, context, result, why);
        store_close(store, API_OFFLINE_CLOSE_MS);
    } else if (rc == MESH_EINVAL && options->dry_run && address_check_files(options->store, why) == MESH_OK) {
        why->text[0] = '\0'; /* the store is missing, and the import would create it */
        rc = import_run(NULL, options, source, context, result, why);
    }
    if (rc == MESH_ENOMEM && why->text[0] == '\0')
        reason_fail(why, "%s", mesh_strerror(rc));
    return rc;
}
