/* Front end of the operations for exports and imports: see scan.h. They run on the caller's thread. */
#include "store/scan.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/reason.h"
#include "store/address.h"
#include "store/file/directory.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/front.h"

enum { SCAN_CLOSE_MS = 60000 };

struct scan_visitor {
    store_scan_fn visit;
    void *context;
};

static int scan_deliver(void *context, const struct store_scanned *stored)
{
    const struct scan_visitor *visitor = context;
    const struct store_scanned found = {stored->of, stored->index, stored->version, store_unpark(&stored->row)};
    return visitor->visit(visitor->context, &found);
}

int store_scan(struct store *store, const struct store_scan_query *query, store_scan_fn visit, void *context,
               mesh_reason *why)
{
    struct scan_visitor visitor = {visit, context};
    const struct store_engine *engine = store->engine;
    if (engine->scan == NULL)
        return reason_set(why, MESH_ESYSTEM, "%s: this kind of store cannot be scanned", store_name(store));
    store_reason failure = {0};
    return store_pass_reason(engine->scan(store->context, query, scan_deliver, &visitor, &failure), &failure, why);
}

int store_settle(struct store *store, mesh_reason *why)
{
    const struct store_engine *engine = store->engine;
    store_reason failure = {0};
    return engine->settle != NULL ? store_pass_reason(engine->settle(store->context, &failure), &failure, why)
                                  : MESH_OK;
}

int store_count_clients(struct store *store, struct store_clients *clients, mesh_reason *why)
{
    const struct store_engine *engine = store->engine;
    *clients = (struct store_clients){0};
    store_reason failure = {0};
    const int error =
        engine->count_clients != NULL ? engine->count_clients(store->context, clients, &failure) : MESH_OK;
    return store_pass_reason(error, &failure, why);
}

/* Returns the separator for appending a parameter to a URL. A password may contain a question mark. */
static const char *scan_separator(const char *url)
{
    const char *host = strstr(url, "://") + strlen("://"), last = url[strlen(url) - 1];
    const char *at = host + strcspn(host, "@/");
    return last == '?' || last == '&' ? "" : strchr(*at == '@' ? at : host, '?') != NULL ? "&" : "?";
}

/* The application_name is appended to the address, since libpq takes the last value of a parameter. */
int store_open_for_transfer(const char *where, bool existing, struct store **store, mesh_reason *why)
{
    static const char parameter[] = "application_name=" STORE_TRANSFER_NAME;
    const size_t len = strlen(where), size = len + 1 + sizeof parameter;
    const enum address_kind kind = address_classify(where, why);
    char *named = must_calloc(1, size);
    if (kind == ADDRESS_URL || kind == ADDRESS_KEYWORDS)
        snprintf(named, size, "%s%s%s", where, kind == ADDRESS_URL ? scan_separator(where) : " ", parameter);
    else
        snprintf(named, size, "%s", where);
    const int error = (existing ? store_open_existing : store_open)(named, store, why);
    free(named);
    return error;
}

static int scan_make_folder(char folder[PATH_MAX], mesh_reason *why)
{
    const char *parent = secure_getenv("TMPDIR");
    snprintf(folder, PATH_MAX, "%s/mesh-export-XXXXXX", parent != NULL && parent[0] != '\0' ? parent : "/tmp");
    return mkdtemp(folder) != NULL ? MESH_OK : reason_set(why, MESH_ESYSTEM, "%s: %s", folder, strerror(errno));
}

/* Recovers a file store into a copy in TMPDIR, opens the copy, and unlinks it. A rescue writes nothing to its
 * source. */
static int scan_open_copy(const char *where, struct store **store, mesh_reason *why)
{
    char folder[PATH_MAX], copy[PATH_MAX + 16];
    struct store_rescued found = {0};
    mesh_reason failure = {""};
    int error = scan_make_folder(folder, &failure);
    if (error == MESH_OK) {
        snprintf(copy, sizeof copy, "%s/copy.db", folder);
        error = store_rescue(where, copy, &found, &failure);
        if (error == MESH_OK && found.damaged_rows + found.damaged_commits == 0)
            error = store_open_as(&file_closed_engine, copy, store, &failure);
        directory_remove_database(copy);
        rmdir(folder);
    }
    if (error)
        return reason_set(why, MESH_ESYSTEM,
                          "%s has no room for its recovery: set TMPDIR to a directory with room for a copy (%s)", where,
                          failure.text);
    store_reason damage;
    const bool is_intact = found.damaged_rows + found.damaged_commits == 0;
    return is_intact ? MESH_OK : store_pass_reason(sqlite_report_damage(where, &damage), &damage, why);
}

int store_open_for_export(const char *where, struct store **store, mesh_reason *why)
{
    if (address_classify(where, why) != ADDRESS_FILE)
        return store_open_for_transfer(where, true, store, why);
    if (store_open_as(&file_closed_engine, where, store, why) == MESH_OK)
        return MESH_OK;
    struct store *recovered = NULL;
    store_reason failure = {0};
    int error = store_open_file(where, true, &recovered, &failure);
    if (error == MESH_OK && (error = file_settle(recovered->context, &failure)) != MESH_OK)
        store_close(recovered, SCAN_CLOSE_MS);
    if (error)
        return failure.cause == STORE_CAUSE_SPACE ? scan_open_copy(where, store, why)
                                                  : store_pass_reason(error, &failure, why);
    *store = recovered;
    return MESH_OK;
}

int store_open_unchanged(const char *where, struct store **store, mesh_reason *why)
{
    char path[PATH_MAX], folder[PATH_MAX], copy[PATH_MAX + 16];
    store_reason failure = {0};
    mesh_reason cause = {""};
    sigset_t all, before;
    struct stat s;
    /* store_open_for_transfer opens a database, and refuses a file that is missing, empty or not regular. */
    if (address_classify(where, why) != ADDRESS_FILE || realpath(where, path) == NULL || stat(path, &s) != 0 ||
        !S_ISREG(s.st_mode) || s.st_size == 0)
        return store_open_for_transfer(where, true, store, why);
    if (store_open_as(&file_closed_engine, where, store, why) == MESH_OK)
        return MESH_OK;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    int error = scan_make_folder(folder, &cause);
    if (error == MESH_OK) {
        snprintf(copy, sizeof copy, "%s/copy.db", folder);
        error = store_pass_reason(file_replicate(path, copy, &failure), &failure, &cause);
        if (error == MESH_OK && (error = store_open_as(&file_closed_engine, copy, store, &cause)) != MESH_OK)
            reason_fail(&cause, "the copy's journal was not merged: the disk may be full");
        directory_remove_database(copy);
        rmdir(folder);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error ? reason_set(why, error, "cannot read %s through a copy in TMPDIR: %s", where, cause.text) : MESH_OK;
}
