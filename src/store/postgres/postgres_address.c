/* Validates the address of a PostgreSQL store, and explains what is wrong with it. Thread-safe.
 *
 * libpq's message cannot simply be passed on: if a password is not escaped, as in "password=a&b=c", an unknown option
 * is a piece of it. So a name is shown only if its position rules that out, or if it is recognizably an option's. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/util/alloc.h"
#include "store/address.h"
#include "store/postgres/postgres.h"

#define POSTGRES_SEPARATORS "?& \t\n"

/* Whether the words are equal, or are long and differ in at most two adjacent letters. */
static bool postgres_resembles(const char *a, const char *b)
{
    size_t a_len = strlen(a), b_len = strlen(b);
    const size_t tolerance = b_len >= 6 ? 2 : 0;
    for (; a_len > 0 && b_len > 0 && strncasecmp(a, b, 1) == 0; a++, b++)
        a_len--, b_len--;
    while (a_len > 0 && b_len > 0 && a[a_len - 1] == b[b_len - 1])
        a_len--, b_len--;
    return a_len <= tolerance && b_len <= tolerance;
}

/* Whether a name resembles an option of this libpq, of a later one, or of another driver. */
static bool postgres_is_familiar(const char *name)
{
    static const char *const others[] = {"channel_binding",
                                         "load_balance_hosts",
                                         "require_auth",
                                         "sslnegotiation",
                                         "connection_limit",
                                         "currentSchema",
                                         "database",
                                         "pgbouncer",
                                         "pool_size",
                                         "pool_timeout",
                                         "pwd",
                                         "schema",
                                         "search_path",
                                         "ssl",
                                         "timezone",
                                         "username"};
    PQconninfoOption *known = pq.conninfoParse("", NULL);
    bool found = false;
    for (const PQconninfoOption *o = known; o != NULL && o->keyword != NULL; o++)
        found = found || postgres_resembles(name, o->keyword);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        found = found || postgres_resembles(name, others[i]);
    pq.conninfoFree(known);
    return found;
}

/* Whether the value before `at` may be a secret. libpq decides: it parses the text up to there with a marker added. */
static bool postgres_follows_secret(const char *where, const char *at)
{
    size_t len = (size_t)(at - where);
    while (len > 0 && strchr(POSTGRES_SEPARATORS, where[len - 1]) != NULL)
        len--;
    char *before = must_calloc(1, len + 2);
    memcpy(before, where, len);
    before[len] = '\1';
    const bool is_quoted = len > 0 && where[len - 1] == '\'' && strchr(at, '\'') == NULL;
    PQconninfoOption *options = pq.conninfoParse(before, NULL);
    bool follows = options == NULL && !is_quoted && address_mentions_secret(before);
    for (const PQconninfoOption *o = options; o != NULL && o->keyword != NULL; o++)
        if (o->val != NULL && strchr(o->val, '\1') != NULL)
            follows = follows || o->dispchar[0] == '*' || strstr(o->keyword, "_key") != NULL ||
                      address_mentions_secret(o->val);
    pq.conninfoFree(options);
    free(before);
    return follows;
}

static bool postgres_may_be_secret(const char *where, const char *name)
{
    bool found = false;
    for (const char *at = where; (at = strstr(at, name)) != NULL; at++) {
        const char *end = at + strlen(name);
        if (end[strspn(end, " \t\n")] != '=' || (at > where && strchr(POSTGRES_SEPARATORS, at[-1]) == NULL))
            continue;
        if ((strstr(where, "://") != NULL && strchr(at, '@') != NULL) || postgres_follows_secret(where, at))
            return true;
        found = true;
    }
    return !found || strcasestr(name, "pass") != NULL; /* A name with "pass" may be a password whose "=" is missing. */
}

/* If libpq's complaint is an unknown option, fills why without any secret, and returns true. */
static bool postgres_explain_option(const char *where, const char *complaint, store_reason *why)
{
    char name[64], quote[2];
    if (sscanf(complaint, "invalid URI query parameter: \"%63[A-Za-z0-9_.-]%1[\"]", name, quote) != 2 &&
        sscanf(complaint, "invalid connection option \"%63[A-Za-z0-9_.-]%1[\"]", name, quote) != 2)
        return false;
    if (postgres_is_familiar(name) || !postgres_may_be_secret(where, name))
        store_explain(why, "invalid store address: libpq has no option \"%s\": correct or remove it", name);
    else
        store_explain(why, "invalid store address: libpq does not know an option after the password, which is not "
                           "shown because it may be a part of it: remove the option, or escape the password (in a URL, "
                           "& as %%26, @ as %%40 and / as %%2F; otherwise with single quotes)");
    return true;
}

/* Detects a password that libpq would take for part of another option, and print in errors: one that is not escaped in
 * a URL, or follows an empty value as in "user= password=x". */
static bool postgres_is_well_formed(const PQconninfoOption *options, bool is_url)
{
    for (const PQconninfoOption *o = options; o->keyword != NULL; o++)
        if (o->val != NULL && o->dispchar[0] != '*' && strcmp(o->keyword, "options") != 0 &&
            address_mentions_secret(o->val))
            return false;
    const char *host = pq_value(options, "host"), *database = pq_value(options, "dbname");
    const char *port = pq_value(options, "port");
    if (port[strspn(port, "0123456789,")] != '\0')
        return false;
    if (is_url)
        return strchr(host, '@') == NULL && strchr(database, '@') == NULL;
    return strstr(host, "://") == NULL && strstr(database, "://") == NULL;
}

/* Explains an invalid address. `wrong` is libpq's complaint, which may quote a password, or NULL. */
static void postgres_explain_address(const char *where, bool is_url, const char *wrong, store_reason *why)
{
    if (wrong != NULL && strchr(where, '@') == NULL && strstr(where, "pass") == NULL &&
        !address_mentions_secret(where)) {
        store_explain(why, "invalid store address: %.*s", (int)strcspn(wrong, "\n"), wrong);
        return;
    }
    if (wrong != NULL && postgres_explain_option(where, wrong, why))
        return;
    if (!is_url) {
        store_explain(why, "invalid store address: expected libpq's keywords, as in host=HOST dbname=DATABASE "
                           "user=USER, with single quotes around a value that is empty or has a space");
    } else {
        store_explain(why, "invalid store URL: expected "
                           "postgresql://USER:PASSWORD@HOST:PORT/DATABASE?OPTION=VALUE, with @ escaped as %%40, : as "
                           "%%3A, / as %%2F, ? as %%3F and %% as %%25");
    }
}

char *postgres_copy_address(const char *where)
{
    const bool is_ecto = strncmp(where, ADDRESS_ECTO, strlen(ADDRESS_ECTO)) == 0;
    const char *scheme = is_ecto ? "postgresql://" : "", *rest = is_ecto ? where + strlen(ADDRESS_ECTO) : where;
    const size_t size = strlen(scheme) + strlen(rest) + 1;
    char *copy = must_malloc(size);
    snprintf(copy, size, "%s%s", scheme, rest);
    return copy;
}

int postgres_read_address(struct postgres *p, store_reason *why)
{
    char *wrong = NULL;
    PQconninfoOption *options = pq.conninfoParse(p->where, &wrong);
    if (options == NULL && wrong == NULL)
        return store_explain(why, "PostgreSQL: out of memory");
    const bool is_url = strncmp(p->where, "postgres", strlen("postgres")) == 0;
    const bool ok = options != NULL && postgres_is_well_formed(options, is_url);
    if (ok) {
        const char *host = pq_value(options, "host"), *port = pq_value(options, "port");
        const char *database = pq_value(options, "dbname");
        snprintf(p->name, sizeof p->name, "PostgreSQL%s%.60s%s%.80s%s%.12s", database[0] != '\0' ? " database " : "",
                 database, host[0] != '\0' ? " at " : "", host, port[0] != '\0' ? ":" : "", port);
    } else {
        postgres_explain_address(p->where, is_url, wrong, why);
    }
    pq.conninfoFree(options);
    pq.freemem(wrong);
    return ok ? MESH_OK : MESH_EINVAL;
}
