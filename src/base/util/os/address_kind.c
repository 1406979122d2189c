/* Tells a database's address from a file's path. See address_kind.h.
 *
 * Almost any text is a valid path, and a missing file is created. So an address that is mistaken for a path starts an
 * empty store, which looks like the loss of all data. Whatever resembles an address is therefore given to libpq or
 * refused, unless such a file or directory exists. The same holds for a variable that nothing has expanded. */
#include "base/util/os/address_kind.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/util/bytes.h"
#include "base/util/reason.h"

bool address_is_one_of(const char *text, size_t len, const char *const *words)
{
    while (*words != NULL && (strlen(*words) != len || strncasecmp(text, *words, len) != 0))
        words++;
    return *words != NULL;
}

/* Whether the path exists up to the end of the component in which `at` lies. The root of an absolute path always
 * exists. */
static bool address_is_on_disk(const char *where, const char *at)
{
    char path[PATH_MAX];
    struct stat s;
    const size_t len = (size_t)(at - where) + strcspn(at, "/");
    if (len == 0 || len >= sizeof path)
        return len == 0;
    snprintf(path, sizeof path, "%.*s", (int)len, where);
    return lstat(path, &s) == 0;
}

/* Whether text at `at` was meant for a shell, Kubernetes, systemd or a template: $X, ${X}, $(X), %S, {{ x }}, #{x} or
 * `x`, and at the beginning also ~ or a quote. */
static bool address_is_unexpanded(const char *where, const char *at)
{
    const bool opens = at[1] != '\0' && strchr(ADDRESS_WORD "({", at[1]) != NULL && strchr("0123456789", at[1]) == NULL;
    if (*at == '$' || *at == '%')
        return opens;
    if (*at == '{' || *at == '#')
        return at[1] == '{';
    return *at == '`' || (at == where && strchr("~\"'", *at) != NULL);
}

static enum address_kind address_classify_path(const char *where, mesh_reason *why)
{
    for (const char *at = where; *at != '\0'; at++) {
        if (!address_is_unexpanded(where, at) || address_is_on_disk(where, at))
            continue;
        /* The message shows only the variable's name, since its default value may contain a password. */
        const int len = 2 + (at[1] != '\0' ? (int)strspn(at + 2, ADDRESS_WORD ")}") : 0);
        reason_fail(why,
                    "invalid store address: nothing has expanded %.*s: expected a path or a postgresql:// URL; to use "
                    "a file with this name, create it first",
                    *at == '$' || *at == '%' ? len : 1, at);
        return ADDRESS_INVALID;
    }
    return ADDRESS_FILE;
}

/* Whether any word is a keyword followed by "=". The list includes those of other drivers, which libpq then rejects. */
static bool address_has_keyword(const char *where)
{
    static const char *const keywords[] = {"host",
                                           "hostaddr",
                                           "port",
                                           "dbname",
                                           "user",
                                           "password",
                                           "passfile",
                                           "service",
                                           "sslmode",
                                           "application_name",
                                           "connect_timeout",
                                           "target_session_attrs",
                                           "options",
                                           "server",
                                           "database",
                                           "pwd",
                                           NULL};
    for (const char *at = where; *at != '\0'; at += strcspn(at, ADDRESS_BLANKS ";")) {
        at += strspn(at, ADDRESS_BLANKS ";\"'");
        const size_t len = strspn(at, ADDRESS_WORD);
        if (at[len + strspn(at + len, ADDRESS_BLANKS)] == '=' && address_is_one_of(at, len, keywords))
            return true;
    }
    return false;
}

/* Whether an address is a URL with a typo in its "://", or one that lacks the scheme but has USER:PASSWORD@. */
static bool address_resembles_url(const char *where)
{
    static const char *const schemes[] = {"postgres", "postgresql", "postgre", "pg",   "pgsql", "psql", "jdbc",
                                          "ecto",     "sqlite",     "sqlite3", "file", "mysql", NULL};
    where += strspn(where, ADDRESS_BLANKS "\"'");
    const char *end = where + strspn(where, ADDRESS_WORD), *rest = *end == '+' ? end + 1 : end;
    rest += strspn(rest, ADDRESS_WORD); /* skips the name of a driver, as in postgresql+psycopg */
    const bool separated = *rest == ':' || *rest == ';' || bytes_have_prefix(mesh_str(rest), "//");
    if (separated && address_is_one_of(where, (size_t)(end - where), schemes))
        return true;
    const char *colon = where + strcspn(where, ":/");
    return *colon == ':' && strchr(colon, '@') != NULL;
}

static enum address_kind address_refuse(const char *where, mesh_reason *why)
{
    /* The message shows only the scheme, since a password may follow. */
    const size_t scheme = strspn(where, ADDRESS_WORD "+.:-");
    if (scheme > 1 && bytes_have_prefix(mesh_str(where + scheme - 1), "://"))
        reason_fail(why, "%.*s: unknown kind of store: expected a path or a postgresql:// URL", (int)scheme - 1, where);
    else
        reason_fail(
            why,
            "invalid store address: expected a path or a postgresql:// URL, such as postgresql://USER@HOST/DATABASE%s",
            strstr(where, "://") == NULL ? "; to create a file with this name, put ./ before it" : "");
    return ADDRESS_INVALID;
}

enum address_kind address_classify(const char *where, mesh_reason *why)
{
    const bool has_scheme = strstr(where, "://") != NULL;
    if (bytes_have_prefix(mesh_str(where), "postgresql://") || bytes_have_prefix(mesh_str(where), "postgres://") ||
        bytes_have_prefix(mesh_str(where), ADDRESS_ECTO))
        return ADDRESS_URL;
    if (!has_scheme && address_is_on_disk(where, where))
        return address_classify_path(where, why);
    /* The first of these decides, since a keyword's value may contain "://", and a URL may contain "=". */
    const size_t first = strcspn(where, "=:");
    if (where[first] == '=' && address_has_keyword(where))
        return ADDRESS_KEYWORDS;
    if (has_scheme || address_resembles_url(where) || address_has_keyword(where))
        return address_refuse(where, why);
    return address_classify_path(where, why);
}
