/* Hides the secrets in the address of a store, and checks its files. See address.h. */
#include "store/address.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/term/local_buf.h"
#include "base/util/reason.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/postgres/postgres.h"

#define ADDRESS_HIDDEN "(not shown)"

/* ---- Secrets ---- */

/* Whether a keyword names a secret. It matches parts of keywords, so that it finds sslpassword and scram_client_key,
 * and misspelt or encoded keywords too. */
static bool address_is_secret_keyword(const char *keyword, size_t len)
{
    static const char *const parts[] = {"pas", "pwd", "secret", "_key", "%"};
    static const char *const harmless[] = {"passfile", "?passfile", "&passfile", NULL};
    if (address_is_one_of(keyword, len, harmless))
        return false;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        for (size_t at = 0; at + strlen(parts[i]) <= len; at++)
            if (strncasecmp(keyword + at, parts[i], strlen(parts[i])) == 0)
                return true;
    return false;
}

bool address_mentions_secret(const char *text)
{
    for (const char *at = text; *at != '\0';) {
        const size_t len = strspn(at, ADDRESS_WORD "%");
        if (at[len + strspn(at + len, ADDRESS_BLANKS)] == '=' && address_is_secret_keyword(at, len))
            return true;
        at += len > 0 ? len : 1;
    }
    return false;
}

/* Appends the text from `from` to `to`, and then `hidden`. */
static int address_put(mesh_buf *shown, const char *from, const char *to, const char *hidden)
{
    const int rc = mesh_buf_append(shown, from, (size_t)(to - from));
    return rc == MESH_OK ? mesh_buf_append(shown, hidden, strlen(hidden)) : rc;
}

/* Appends a keyword, its "=" and its value, which ends at `end`. An empty value makes libpq take the next pair for the
 * value, so one that mentions a secret is hidden too. */
static int address_put_pair(mesh_buf *shown, const char *keyword, const char *value, const char *end)
{
    const char *equals = memrchr(value, '=', (size_t)(end - value));
    const bool secret = address_is_secret_keyword(keyword, strcspn(keyword, "=" ADDRESS_BLANKS)) ||
                        (equals != NULL && address_is_secret_keyword(value, (size_t)(equals - value)));
    return address_put(shown, keyword, secret ? value : end, secret ? ADDRESS_HIDDEN : "");
}

/* Appends a URL with its secrets hidden. The password may be unescaped, so it counts as extending to the last "@". If
 * that "@" is among the options, the whole rest of the URL is hidden. */
static int address_show_url(const char *where, mesh_buf *shown)
{
    const char *colon = strchr(strstr(where, "://") + 3, ':'), *last = strrchr(where, '@'), *at = where;
    int rc = MESH_OK;
    if (colon != NULL && last != NULL && colon < last) {
        const char *options = strchr(where, '?');
        if (options != NULL && options < last)
            return address_put(shown, where, (options < colon ? options : colon) + 1, ADDRESS_HIDDEN);
        rc = address_put(shown, where, colon + 1, ADDRESS_HIDDEN);
        at = last;
    }
    for (const char *end = at + strcspn(at, "?"); rc == MESH_OK; end = at + 1 + strcspn(at + 1, "&")) {
        const char *equals = *at == '?' || *at == '&' ? memchr(at, '=', (size_t)(end - at)) : NULL;
        rc = equals != NULL ? address_put_pair(shown, at, equals + 1, end) : address_put(shown, at, end, "");
        at = end;
        if (*at == '\0')
            break;
    }
    return rc;
}

/* Returns the end of a value in libpq's syntax: 'quoted' or up to a blank, and a backslash escapes. */
static const char *address_skip_value(const char *at)
{
    const bool quoted = *at == '\'';
    for (at += quoted; *at != '\0' && strchr(quoted ? "'" : ADDRESS_BLANKS, *at) == NULL; at++)
        at += at[0] == '\\' && at[1] != '\0';
    return at + (quoted && *at == '\'');
}

static int address_show_keywords(const char *at, mesh_buf *shown)
{
    int rc = MESH_OK;
    while (rc == MESH_OK && *at != '\0') {
        const char *keyword = at + strspn(at, ADDRESS_BLANKS), *value = keyword + strspn(keyword, ADDRESS_WORD);
        value += strspn(value, ADDRESS_BLANKS);
        if (*value != '=') /* This may be the rest of a password that lacks its quotes, so it is hidden. */
            return address_put(shown, at, keyword, *keyword != '\0' ? ADDRESS_HIDDEN : "");
        value += 1 + strspn(value + 1, ADDRESS_BLANKS);
        rc = address_put(shown, at, keyword, "");
        at = address_skip_value(value);
        if (rc == MESH_OK)
            rc = address_put_pair(shown, keyword, value, at);
    }
    return rc;
}

int address_check(const char *where, mesh_buf *shown, mesh_reason *why)
{
    const enum address_kind kind = address_classify(where, why);
    if (kind == ADDRESS_INVALID)
        return MESH_EINVAL;
    if (kind == ADDRESS_FILE)
        return mesh_buf_append(shown, where, strlen(where));
    struct postgres p = {.where = postgres_copy_address(where)};
    store_reason failure = {0};
    const int error = pq_load(&failure) == MESH_OK ? postgres_read_address(&p, &failure) : MESH_OK;
    free(p.where);
    if (store_pass_reason(error, &failure, why) != MESH_OK)
        return MESH_EINVAL;
    return kind == ADDRESS_URL ? address_show_url(where, shown) : address_show_keywords(where, shown);
}

/* ---- Files ---- */

static bool address_may_access(const char *path, int mode)
{
    return faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0;
}

/* The directory must be writable even if the store exists, because SQLite creates its logs there. */
static int address_check_file_store(const char *where, store_reason *why)
{
    static const char *const suffixes[] = {"", JOURNAL_SUFFIX, "-wal", JOURNAL_SUFFIX "-wal"};
    char path[PATH_MAX], name[PATH_MAX + sizeof JOURNAL_SUFFIX "-wal"];
    if (sqlite_init(why) != MESH_OK || file_resolve(where, path, why) != MESH_OK)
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

/* Checks that the files named in a database's address are readable. Depending on the server and sslmode, libpq can do
 * without most of them, so a missing one is only a warning. */
static int address_check_database(const char *where, mesh_reason *why)
{
    static const char *const keywords[] = {"sslrootcert", "sslcert", "sslkey", "sslcrl", "passfile"};
    LOCAL_BUF(shown);
    store_reason failure = {0};
    const bool valid =
        store_pass_reason(pq_load(&failure), &failure, why) == MESH_OK && address_check(where, &shown, why) == MESH_OK;
    char *copy = postgres_copy_address(where);
    PQconninfoOption *options = valid ? pq.conninfoParse(copy, NULL) : NULL;
    free(copy);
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
