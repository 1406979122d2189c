/* Run-time binding to libpq, which is loaded when the first PostgreSQL store is opened, and never unloaded. */
#ifndef STORE_POSTGRES_PQ_H
#define STORE_POSTGRES_PQ_H

#include <libpq-fe.h>

#include "store/reason.h"

/* The functions that Mesh and its tests call, without the prefix PQ. */
/* clang-format off */
#define PQ_FUNCTIONS(X) \
    X(backendPID) X(clear) X(connectdbParams) X(connectPoll) X(connectStartParams) X(conninfo) X(conninfoFree) \
    X(conninfoParse) X(consumeInput) X(enterPipelineMode) X(errorMessage) X(exec) X(exitPipelineMode) X(finish) \
    X(flush) X(freemem) X(getisnull) X(getlength) X(getResult) X(getvalue) X(isBusy) X(ntuples) X(pipelineSync) \
    X(resultErrorField) X(resultErrorMessage) X(resultStatus) X(sendQuery) X(sendQueryParams) X(setErrorVerbosity) \
    X(setnonblocking) X(setNoticeProcessor) X(setNoticeReceiver) X(socket) X(status) X(transactionStatus)
/* clang-format on */

/* pq.exec is PQexec, and so on. */
struct pq_functions {
#define PQ_MEMBER(name) __typeof__(PQ##name) *(name);
    PQ_FUNCTIONS(PQ_MEMBER)
#undef PQ_MEMBER
};

/* Filled by pq_load, then immutable. */
extern struct pq_functions pq;

/* Loads libpq, unless that is done. Returns MESH_ESYSTEM if the library is missing or too old. Thread-safe. */
int pq_load(store_reason *why);

/* Returns the value of an option, or "" if it is not set. */
const char *pq_value(const PQconninfoOption *options, const char *keyword);

#endif
