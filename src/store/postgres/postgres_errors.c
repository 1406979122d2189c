/* Error messages of the PostgreSQL store. They name the server, its message and a remedy, and never a password. */
#include <string.h>

#include "store/postgres/postgres.h"

#define POSTGRES_DISK_FULL "53100"
#define POSTGRES_NO_SPACE "No space left"
#define POSTGRES_NO_DATABASE "create it with createdb, or use another database"
#define POSTGRES_TOO_MANY "raise max_connections, or use a pooler such as pgbouncer: a node needs two connections"

/* Remedies, matched by SQLSTATE or by message text: libpq's own failures have no SQLSTATE, and a pooler uses one for
 * everything. */
static const struct postgres_advice {
    const char *state, *words, *remedy;
} postgres_advices[] = {
    {"42501", "permission denied",
     "grant this node's role all privileges on the mesh_* tables, or the privilege to create them: GRANT CREATE ON "
     "SCHEMA public TO ROLE, or CREATE SCHEMA AUTHORIZATION ROLE"},
    {"3F000", "no schema has been selected", "create a schema that the search_path names, and let this role use it"},
    {"25006", "read-only", "this server is read-only, like a standby: use the primary's address, or list all servers"},
    {POSTGRES_LOCK_TIMEOUT, "lock timeout",
     "look for a transaction that holds a lock, or that waits for a synchronous standby"},
    {"", POSTGRES_OTHER_STORE, "correct the address, or restart the node to use that store"},
    {POSTGRES_DISK_FULL, POSTGRES_NO_SPACE, "free disk space on the server"},
    {"53300", "too many clients", POSTGRES_TOO_MANY},
    {"53300", "connection slots", POSTGRES_TOO_MANY},
    {"XX000", "client connections", "raise the pooler's limit on clients: a node needs two connections"},
    {"53200", "out of memory", "give the server more memory, or save less in one step"},
    {"08P01", "query_wait_timeout",
     "the pooler has no free connection: a node needs two with pool_mode session, and one with transaction"},
    {"08P01", "statement pooling", "set pool_mode to transaction"},
    {"", "server does not support SSL",
     "turn on TLS in the server, or write sslmode=disable in the store's address to send the data in plain text"},
    {"", "does not match host name",
     "use a host name that the certificate has, or write sslmode=verify-ca in the store's address to accept any name"},
    {"", "certificate verify failed", "set sslrootcert to the certificate of the server's authority"},
    {"", "could not load private key file", "if the key is encrypted, set sslpassword or remove its password"},
    {"28P01", "password", "set the password in the URL, in PGPASSWORD or in ~/.pgpass"},
    {"3D000", "database \"", POSTGRES_NO_DATABASE},
    {"3D000", "no such database", POSTGRES_NO_DATABASE},
    {"42P01", "relation \"mesh_", "the store's tables were dropped, or the search_path has changed: undo that"},
    {"42883", "function mesh_",
     "a function of the store was dropped, or the search_path has changed: restart the node"},
};

bool postgres_lacks_state(const char *state)
{
    static const char *const generic[] = {"08P01", "58000", "XX000", NULL};
    return state[0] == '\0' || postgres_state_is_among(state, generic);
}

bool postgres_state_is_among(const char *state, const char *const *states)
{
    while (*states != NULL && strncmp(state, *states, strlen(*states)) != 0)
        states++;
    return *states != NULL;
}

static bool postgres_mentions_any(const char *message, const char *const *phrases)
{
    while (*phrases != NULL && strstr(message, *phrases) == NULL)
        phrases++;
    return *phrases != NULL;
}

/* libpq has no codes for its own failures, and a pooler has one code for all, so these are recognized by their words.
 * Neither's messages are translated in the mesh program. */
bool postgres_is_away(const char *state, const char *message)
{
    static const char *const of_libpq[] = {"Is the server running",
                                           "closed the connection",
                                           "has been closed",
                                           "could not receive",
                                           "could not send",
                                           "no connection to the server",
                                           "SYSCALL error",
                                           "unexpected eof",
                                           "error response during",
                                           "could not fork",
                                           "could not create socket",
                                           "could not translate host",
                                           "session is",
                                           "hot standby",
                                           NULL};
    static const char *const refusals[] = {"authentication",
                                           "password",
                                           "no such",
                                           "does not exist",
                                           "SSL required",
                                           "unsupported",
                                           "login rejected",
                                           "statement pooling",
                                           "not found",
                                           "is required",
                                           "allow_list",
                                           "not allowed",
                                           NULL};
    /* The SQLSTATE classes for connection, rollback, resources and operator intervention, and the states for read-only
     * and lock timeout. */
    static const char *const states[] = {"08", "40", "53", "57", "25006", POSTGRES_LOCK_TIMEOUT, NULL};
    if (state[0] == '\0')
        return message[0] == '\0' || postgres_mentions_any(message, of_libpq);
    if (postgres_lacks_state(state))
        return !postgres_mentions_any(message, refusals);
    if (postgres_state_is_among(state, states))
        return true;
    return strstr(message, "not currently accepting connections") != NULL; /* its SQLSTATE is generic */
}

/* Whether an error comes from the rows that a statement writes. Other errors, such as those of the schema and of
 * privileges, hit all saves until an operator repairs them. A trigger can raise any SQLSTATE, and is recognized as the
 * innermost function of the message's context. */
static bool postgres_is_of_content(const char *state, const char *message)
{
    /* The SQLSTATEs for: unsupported feature, cardinality, data, constraint, triggered change, external routines, check
     * option, temp_file_limit, program limit, PL/pgSQL; a corrupt row or index. */
    static const char *const states[] = {"0A", "21", "22",    "23", "27", "2F", "38",
                                         "39", "44", "53400", "54", "P0", "XX", NULL};
    static const char function[] = "PL/pgSQL function ";
    if (postgres_lacks_state(state))
        return false;
    if (postgres_state_is_among(state, states))
        return true;
    if (postgres_is_away(state, message))
        return false;
    const char *innermost = strstr(message, function);
    return strstr(message, "violates " POSTGRES_ROW_SECURITY) != NULL ||
           (innermost != NULL && strncmp(innermost + strlen(function), "mesh_", strlen("mesh_")) != 0);
}

static const char *postgres_advise(const char *state, const char *line)
{
    if (strstr(line, POSTGRES_ROW_SECURITY) != NULL) /* this error has the SQLSTATE of a missing privilege */
        return "disable that on the mesh_* tables, or give this role BYPASSRLS or a policy with USING (true)";
    if (strcmp(state, "42501") == 0 && strstr(line, " pg_") != NULL)
        return "Mesh needs this part of PostgreSQL: grant it to this node's role";
    for (size_t i = 0; i < sizeof postgres_advices / sizeof *postgres_advices; i++) {
        const struct postgres_advice *a = &postgres_advices[i];
        if (postgres_lacks_state(state) ? strstr(line, a->words) != NULL : strcmp(state, a->state) == 0)
            return a->remedy;
    }
    return NULL;
}

int postgres_explain(const struct postgres *p, const char *state, const char *message, store_reason *why)
{
    char line[250];
    size_t len = 0;
    const char *statement = message != NULL ? strstr(message, "\nLINE ") : NULL; /* omit the SQL excerpt */
    const bool is_of_content = message != NULL && postgres_is_of_content(state, message);
    /* The detail of a constraint violation contains the row, and so the process's state. It is omitted. */
    if (message != NULL && statement == NULL)
        statement = strstr(message, strncmp(state, "23", 2) == 0 ? "\n" : "\nCONTEXT: ");
    for (; message != NULL && *message != '\0' && message != statement && len + 1 < sizeof line; message++)
        if (*message != '\n' && *message != '\t')
            line[len++] = *message;
        else if (message[1] != '\0' && message[1] != '\t')
            line[len++] = ' ';
    line[len] = '\0';
    const char *remedy = postgres_advise(state, line);
    /* Without a SQLSTATE, the server's strerror(ENOSPC) is the only evidence. */
    const bool is_full =
        postgres_lacks_state(state) ? strstr(line, POSTGRES_NO_SPACE) != NULL : strcmp(state, POSTGRES_DISK_FULL) == 0;
    const enum store_cause cause = is_full                         ? STORE_CAUSE_SPACE
                                   : is_of_content                 ? STORE_CAUSE_CONTENT
                                   : postgres_is_away(state, line) ? STORE_CAUSE_AWAY
                                                                   : STORE_CAUSE_OTHER;
    return store_explain_as(why, cause, "%s: %s%s%s", p->name, len > 0 ? line : "the connection broke",
                            remedy != NULL ? ": " : "", remedy != NULL ? remedy : "");
}
