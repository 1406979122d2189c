/* Checks the files that a store's address names, without opening the store. See address_check_files in address.h. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/term/local_buf.h"
#include "base/util/reason.h"
#include "store/address.h"
#include "store/file/file.h"
#include "store/file/journal.h"
#include "store/file/sqlite/sqlite.h"
#include "store/postgres/pq.h"

static bool address_may_access(const char *path, int mode)
{
    return faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0;
}

/* The directory must be writable even if the store exists, because SQLite creates its logs there. */
static int address_check_file_store(const char *where, store_reason *why)
{
    static const char *const suffixes[] = {"", JOURNAL_SUFFIX, "-wal", JOURNAL_SUFFIX "-wal"};
    char path[PATH_MAX], name[PATH_MAX + sizeof JOURNAL_SUFFIX "-wal"];
    if (sqlite_load(why) != MESH_OK || file_resolve(where, path, why) != MESH_OK)
        return MESH_EINVAL;
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        snprintf(name, sizeof name, "%s%s", path, suffixes[i]);
        if (!address_may_access(name, R_OK | W_OK) && errno != ENOENT)
            return store_refuse(why, "%s: cannot read and write it: %s", name, strerror(errno));
    }
    snprintf(name, sizeof name, "%.*s", (int)(strrchr(path, '/') + 1 - path), path);
    if (!address_may_access(name, W_OK | X_OK))
        return store_refuse(why, "%s: cannot write in its directory: %s", where, strerror(errno));
    if (!address_may_access(path, F_OK))
        store_explain(why, "%s does not exist; a node would create an empty store", path);
    return MESH_OK;
}

/* libpq does without most of these files, depending on the server and sslmode, so a missing one is only a warning. */
static int address_check_database(const char *where, mesh_reason *why)
{
    static const char *const keywords[] = {"sslrootcert", "sslcert", "sslkey", "sslcrl", "passfile"};
    LOCAL_BUF(shown);
    store_reason failure = {0};
    const bool valid =
        store_pass_reason(pq_load(&failure), &failure, why) == MESH_OK && address_check(where, &shown, why) == MESH_OK;
    PQconninfoOption *options = valid ? pq.conninfoParse(where, NULL) : NULL;
    if (options == NULL)
        return MESH_EINVAL;
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++) {
        const char *path = pq_value(options, keywords[i]);
        const bool is_path = path[0] != '\0' && strcmp(path, "system") != 0 && strchr(path, ':') == NULL;
        if (is_path && !address_may_access(path, R_OK)) {
            reason_fail(why, "%s: %s: %s", keywords[i], path, strerror(errno));
            break;
        }
    }
    pq.conninfoFree(options);
    return MESH_OK;
}

int address_check_files(const char *where, mesh_reason *why)
{
    const enum address_kind kind = address_classify(where, why);
    if (kind == ADDRESS_INVALID)
        return MESH_EINVAL;
    store_reason failure = {0};
    return kind == ADDRESS_FILE ? store_pass_reason(address_check_file_store(where, &failure), &failure, why)
                                : address_check_database(where, why);
}
