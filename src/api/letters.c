/* The functions of mesh/admin.h that concern a store: mesh_store_admin and mesh_letter_stats_read. */
#include <mesh/admin.h>

#include <stdio.h>
#include <string.h>

#include <mesh/pattern.h>

#include "admin/functions.h"
#include "admin/letters.h"
#include "api/check.h"
#include "base/log.h"
#include "node/node.h"
#include "store/store.h"

int mesh_letter_stats_read(mesh_node *node, mesh_letter_stats *stats)
{
    if (is_stopped(node))
        return MESH_ESTOPPED;
    if (node == NULL || stats == NULL || stats->size != sizeof *stats)
        return MESH_EINVAL;
    if (node->durable.store == NULL)
        return MESH_ENOSTORE;
    letters_read_stats(node, stats);
    return MESH_OK;
}

/* The latest error that the store has logged. The caller's thread and the store's may write it. */
struct api_store_log {
    pthread_mutex_t lock;
    mesh_reason why;
};

static void api_store_on_log(void *context, const mesh_log_event *event)
{
    struct api_store_log *log = context;
    pthread_mutex_lock(&log->lock);
    for (const mesh_log_field *f = event->fields; f < event->fields + event->count; f++)
        if (strcmp(f->key, "why") == 0)
            snprintf(log->why.text, sizeof log->why.text, "%.*s", (int)f->bytes.len, (const char *)f->bytes.data);
    pthread_mutex_unlock(&log->lock);
}

int mesh_store_admin(const mesh_store *store, const char *function, mesh_term args, mesh_buf *value, mesh_reason *why)
{
    struct api_store_log log = {.lock = PTHREAD_MUTEX_INITIALIZER};
    struct logger logger;
    if (value == NULL)
        return MESH_EINVAL;
    mesh_buf_init(value);
    if (store_of(store) == NULL || function == NULL || args.data == NULL || store_is_used(store_of(store)))
        return MESH_EINVAL;
    if (mesh_term_check(args.data, args.len, NULL, NULL) != MESH_OK)
        return MESH_EBADTERM;
    log_init(&logger, MESH_LOG_ERROR, api_store_on_log, &log);
    store_attach(store_of(store), &logger);
    const int rc = functions_call_offline(store, function, args, value);
    store_detach(store_of(store), &logger);
    if (why != NULL)
        *why = log.why;
    return rc;
}
