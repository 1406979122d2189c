/* Run-time binding to libpq, loaded when the first PostgreSQL store is opened and never unloaded. Its ABI has been
 * stable since PostgreSQL 8 and is declared here, so the build needs no libpq. */
#ifndef STORE_POSTGRES_PQ_H
#define STORE_POSTGRES_PQ_H

#include "store/reason.h"

typedef struct pg_conn PGconn;
typedef struct pg_result PGresult;

/* Layout from libpq-fe.h. */
typedef struct pq_option {
    char *keyword, *envvar, *compiled, *val, *label, *dispchar;
    int dispsize;
} PQconninfoOption;

enum { PQ_CONNECTION_OK = 0, PQ_CONNECTION_BAD = 1 };
enum { PQ_POLLING_READING = 1, PQ_POLLING_WRITING = 2, PQ_POLLING_OK = 3 };
enum { PQ_COMMAND_OK = 1, PQ_TUPLES_OK = 2, PQ_PIPELINE_SYNC = 10 };
enum { PQ_TRANSACTION_ACTIVE = 1 };
enum { PQ_ERRORS_DEFAULT = 1, PQ_ERRORS_VERBOSE = 2 };
enum { PQ_SQLSTATE = 'C', PQ_SEVERITY = 'V', PQ_SOURCE = 'F' }; /* fields of a message; none is translated */

/* Each function, without the prefix PQ, and its type. */
#define PQ_FUNCTIONS(X)                                                                                                \
    X(conninfoParse, PQconninfoOption *(const char *address, char **wrong))                                            \
    X(conninfoFree, void(PQconninfoOption * options))                                                                  \
    X(freemem, void(void *text))                                                                                       \
    X(connectdbParams, PGconn *(const char *const *keys, const char *const *values, int expand))                       \
    X(status, int(const PGconn *conn))                                                                                 \
    X(backendPID, int(const PGconn *conn))                                                                             \
    X(finish, void(PGconn * conn))                                                                                     \
    X(errorMessage, char *(const PGconn *conn))                                                                        \
    X(setNoticeProcessor, void *(PGconn * conn, void (*callback)(void *arg, const char *text), void *arg))             \
    X(exec, PGresult *(PGconn * conn, const char *statements))                                                         \
    X(sendQueryParams, int(PGconn * conn, const char *statement, int count, const unsigned *types,                     \
                           const char *const *values, const int *lengths, const int *formats, int result_format))      \
    X(getResult, PGresult *(PGconn * conn))                                                                            \
    X(resultStatus, int(const PGresult *result))                                                                       \
    X(resultErrorField, char *(const PGresult *result, int field))                                                     \
    X(resultErrorMessage, char *(const PGresult *result))                                                              \
    X(ntuples, int(const PGresult *result))                                                                            \
    X(getvalue, char *(const PGresult *result, int row, int column))                                                   \
    X(getlength, int(const PGresult *result, int row, int column))                                                     \
    X(getisnull, int(const PGresult *result, int row, int column))                                                     \
    X(clear, void(PGresult * result))                                                                                  \
    X(connectStartParams, PGconn *(const char *const *keys, const char *const *values, int expand))                    \
    X(connectPoll, int(PGconn * conn))                                                                                 \
    X(conninfo, PQconninfoOption *(PGconn * conn))                                                                     \
    X(setNoticeReceiver, void *(PGconn * conn, void (*callback)(void *arg, const PGresult *notice), void *arg))        \
    X(setnonblocking, int(PGconn * conn, int on))                                                                      \
    X(setErrorVerbosity, int(PGconn * conn, int verbosity))                                                            \
    X(socket, int(const PGconn *conn))                                                                                 \
    X(sendQuery, int(PGconn * conn, const char *statements))                                                           \
    X(flush, int(PGconn * conn))                                                                                       \
    X(consumeInput, int(PGconn * conn))                                                                                \
    X(isBusy, int(PGconn * conn))                                                                                      \
    X(transactionStatus, int(const PGconn *conn))

/* pq.exec is PQexec, and so on. */
struct pq_functions {
#define PQ_MEMBER(name, type) __typeof__(type) *(name);
    PQ_FUNCTIONS(PQ_MEMBER)
#undef PQ_MEMBER
    /* From libpq 14; otherwise NULL. */
    int (*enterPipelineMode)(PGconn *conn), (*pipelineSync)(PGconn *conn), (*exitPipelineMode)(PGconn *conn);
};

/* Filled by pq_load, then immutable. */
extern struct pq_functions pq;

/* Thread-safe. MESH_ESYSTEM: the library is missing. */
int pq_load(store_reason *why);

/* Returns the value of an option, or "" if it is not set. */
const char *pq_value(const PQconninfoOption *options, const char *keyword);

#endif
