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

PQconninfoOption *PQconninfoParse(const char *address, char **wrong);
void PQconninfoFree(PQconninfoOption *options);
void PQfreemem(void *text);
PGconn *PQconnectdbParams(const char *const *keys, const char *const *values, int expand);
int PQstatus(const PGconn *conn);
int PQbackendPID(const PGconn *conn);
void PQfinish(PGconn *conn);
char *PQerrorMessage(const PGconn *conn);
void *PQsetNoticeProcessor(PGconn *conn, void (*callback)(void *arg, const char *text), void *arg);
PGresult *PQexec(PGconn *conn, const char *statements);
int PQsendQueryParams(PGconn *conn, const char *statement, int count, const unsigned *types, const char *const *values,
                      const int *lengths, const int *formats, int result_format);
PGresult *PQgetResult(PGconn *conn);
int PQresultStatus(const PGresult *result);
char *PQresultErrorField(const PGresult *result, int field);
char *PQresultErrorMessage(const PGresult *result);
int PQntuples(const PGresult *result);
char *PQgetvalue(const PGresult *result, int row, int column);
int PQgetlength(const PGresult *result, int row, int column);
int PQgetisnull(const PGresult *result, int row, int column);
void PQclear(PGresult *result);
PGconn *PQconnectStartParams(const char *const *keys, const char *const *values, int expand);
int PQconnectPoll(PGconn *conn);
PQconninfoOption *PQconninfo(PGconn *conn);
void *PQsetNoticeReceiver(PGconn *conn, void (*callback)(void *arg, const PGresult *notice), void *arg);
int PQsetnonblocking(PGconn *conn, int on);
int PQsetErrorVerbosity(PGconn *conn, int verbosity);
int PQsocket(const PGconn *conn);
int PQsendQuery(PGconn *conn, const char *statements);
int PQflush(PGconn *conn);
int PQconsumeInput(PGconn *conn);
int PQisBusy(PGconn *conn);
int PQtransactionStatus(const PGconn *conn);

#define PQ_FUNCTIONS(X)                                                                                                \
    X(conninfoParse)                                                                                                   \
    X(conninfoFree)                                                                                                    \
    X(freemem)                                                                                                         \
    X(connectdbParams)                                                                                                 \
    X(status)                                                                                                          \
    X(backendPID)                                                                                                      \
    X(finish)                                                                                                          \
    X(errorMessage)                                                                                                    \
    X(setNoticeProcessor)                                                                                              \
    X(exec)                                                                                                            \
    X(sendQueryParams)                                                                                                 \
    X(getResult)                                                                                                       \
    X(resultStatus)                                                                                                    \
    X(resultErrorField)                                                                                                \
    X(resultErrorMessage)                                                                                              \
    X(ntuples)                                                                                                         \
    X(getvalue)                                                                                                        \
    X(getlength)                                                                                                       \
    X(getisnull)                                                                                                       \
    X(clear)                                                                                                           \
    X(connectStartParams)                                                                                              \
    X(connectPoll)                                                                                                     \
    X(conninfo)                                                                                                        \
    X(setNoticeReceiver)                                                                                               \
    X(setnonblocking)                                                                                                  \
    X(setErrorVerbosity)                                                                                               \
    X(socket)                                                                                                          \
    X(sendQuery)                                                                                                       \
    X(flush)                                                                                                           \
    X(consumeInput)                                                                                                    \
    X(isBusy)                                                                                                          \
    X(transactionStatus)

/* pq.exec is PQexec, and so on. */
struct pq_functions {
#define PQ_MEMBER(name) __typeof__(PQ##name) *(name);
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
