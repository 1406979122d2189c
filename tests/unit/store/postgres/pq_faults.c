/*
 * Fault injection for libpq: see pq_faults.h. Each function in the table of store/postgres/pq.h needs a rule,
 * pq_rule_NAME, or else this file does not compile.
 */
#include "unit/store/postgres/pq_faults.h"

#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "store/postgres/pq.h"

enum { PQ_FAULTS_WAIT_MS = 100000, PQ_FAULTS_STATEMENT_BYTES = 1 << 16 };

static struct pq_functions real;
static __typeof__(PQmakeEmptyPGresult) *make_result;
static struct pq_plan plan;
static _Atomic unsigned calls;
static const char *_Atomic failed;
static _Atomic int connections, results;
static _Atomic bool armed, loses_commit;

/* The arguments of sendQueryParams, or of sendQuery if `simple` is set. */
struct statement {
    const char *text;
    bool simple;
    int count, result_format;
    const unsigned *types;
    const char *const *values;
    const int *lengths, *formats;
};

/* The statement that PQ_FAULT_LATE has delayed. */
static struct {
    pthread_mutex_t lock;
    int fd; /* the connection to the server; -1 if no statement is delayed */
    unsigned long name;
    ssize_t len;
    char bytes[PQ_FAULTS_STATEMENT_BYTES];
} late = {.lock = PTHREAD_MUTEX_INITIALIZER, .fd = -1};

/* Aborts unless the condition holds. cmocka's assertions cannot be used, since they work only in the main thread. */
static void require(bool condition, const char *what)
{
    if (condition)
        return;
    fprintf(stderr, "fault injection: %s\n", what);
    abort();
}

/* Counts a call, and returns whether it is to fail. */
static bool is_due(const char *function, bool sends)
{
    if (!armed || (!sends && plan.fault != PQ_FAULT_BEFORE && plan.fault != PQ_FAULT_AFTER))
        return false;
    const unsigned n = ++calls;
    if (n == plan.n)
        failed = function;
    return n == plan.n || (plan.lasts && n > plan.n);
}

/* ---- Sockets ---- */

static void await_input(int fd)
{
    struct pollfd watched = {.fd = fd, .events = POLLIN};
    require(fd < 0 || poll(&watched, 1, PQ_FAULTS_WAIT_MS) > 0, "the server does not respond");
}

/* Disconnects libpq from the server, and returns the other end of its new socket. */
static int divert(PGconn *conn)
{
    int pair[2];
    require(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0 && dup2(pair[0], real.socket(conn)) >= 0,
            "a socket cannot be replaced");
    close(pair[0]);
    return pair[1];
}

static void cut(PGconn *conn)
{
    if (real.socket(conn) >= 0)
        close(divert(conn));
}

/* Cuts the connection once the response has arrived. The server flushes its response only after the commit. */
static void cut_after_response(PGconn *conn)
{
    if (real.isBusy(conn) != 0)
        await_input(real.socket(conn));
    cut(conn);
}

/* Breaks an established connection, and has libpq notice it. */
static void break_connection(PGconn *conn)
{
    (plan.fault == PQ_FAULT_AFTER ? cut_after_response : cut)(conn);
    (void)real.consumeInput(conn);
}

/* ---- Statements ---- */

static int send_really(PGconn *conn, const struct statement *s)
{
    return s->simple ? real.sendQuery(conn, s->text)
                     : real.sendQueryParams(conn, s->text, s->count, s->types, s->values, s->lengths, s->formats,
                                            s->result_format);
}

/*
 * Returns a hash that is the same for a statement and its retry. It includes the first parameter, which tells the
 * writers apart.
 */
static unsigned long name_of(const struct statement *s)
{
    unsigned long hash = 0;
    for (const char *c = s->text; *c != '\0'; c++)
        hash = hash * 31 + (unsigned char)*c;
    for (int i = 0; s->count > 0 && s->values[0] != NULL && i < s->lengths[0]; i++)
        hash = hash * 31 + (unsigned char)s->values[0][i];
    return hash;
}

/*
 * Breaks the connection, and keeps the statement for deliver_late. Only one statement is kept, and further ones are
 * lost.
 */
static int send_late(PGconn *conn, const struct statement *s)
{
    pthread_mutex_lock(&late.lock);
    const bool delays = late.fd < 0 && real.socket(conn) >= 0;
    if (delays)
        late.fd = dup(real.socket(conn));
    else
        cut(conn);
    const int tap = delays ? divert(conn) : -1, sent = send_really(conn, s);
    if (delays) {
        late.name = name_of(s);
        late.len = read(tap, late.bytes, sizeof late.bytes);
        require(late.len > 0 && late.len < (ssize_t)sizeof late.bytes, "a statement cannot be delayed");
        close(tap);
    }
    pthread_mutex_unlock(&late.lock);
    return sent;
}

/* Sends the delayed statement to the server, if `retry` is the retry of that statement or is NULL. */
static void deliver_late(const struct statement *retry)
{
    pthread_mutex_lock(&late.lock);
    if (late.fd >= 0 && (retry == NULL || name_of(retry) == late.name)) {
        require(write(late.fd, late.bytes, (size_t)late.len) == late.len, "a delayed statement cannot be sent");
        await_input(late.fd);
        close(late.fd);
        late.fd = -1;
    }
    pthread_mutex_unlock(&late.lock);
}

static int send_error(PGconn *conn)
{
    char text[128];
    snprintf(text, sizeof text, "DO $$ BEGIN RAISE %s; END $$", plan.condition);
    return real.sendQuery(conn, text);
}

static int send_by_plan(PGconn *conn, const struct statement *s, const char *function)
{
    if (!is_due(function, true)) {
        deliver_late(s);
        const int sent = send_really(conn, s);
        if (strstr(s->text, " FROM mesh_commit") != NULL && atomic_exchange(&loses_commit, false))
            cut_after_response(conn);
        return sent;
    }
    if (plan.fault == PQ_FAULT_LATE)
        return send_late(conn, s);
    if (plan.fault == PQ_FAULT_REJECTED)
        return send_error(conn);
    if (plan.fault == PQ_FAULT_AFTER)
        (void)send_really(conn, s);
    break_connection(conn);
    return 0;
}

/* ---- Rules for the functions that can fail ---- */

static int pq_rule_sendQuery(PGconn *conn, const char *text)
{
    return send_by_plan(conn, &(struct statement){.text = text, .simple = true}, "sendQuery");
}

static int pq_rule_sendQueryParams(PGconn *conn, const char *text, int count, const unsigned *types,
                                   const char *const *values, const int *lengths, const int *formats, int result_format)
{
    const struct statement s = {text, false, count, result_format, types, values, lengths, formats};
    return send_by_plan(conn, &s, "sendQueryParams");
}

static int pq_rule_flush(PGconn *conn)
{
    if (!is_due("flush", false))
        return real.flush(conn);
    break_connection(conn);
    return -1;
}

/* Waits for the response, so that the number of calls does not depend on the speed of the server. */
static int pq_rule_consumeInput(PGconn *conn)
{
    if (is_due("consumeInput", false)) {
        break_connection(conn);
        return 0;
    }
    if (real.isBusy(conn) != 0)
        await_input(real.socket(conn));
    return real.consumeInput(conn);
}

/* With PQ_FAULT_AFTER the connection stays intact, as when there is no memory for the rows. */
static PGresult *pq_rule_getResult(PGconn *conn)
{
    PGresult *result = real.getResult(conn);
    if (result != NULL && is_due("getResult", false)) {
        if (plan.fault == PQ_FAULT_BEFORE)
            break_connection(conn);
        real.clear(result);
        result = make_result(conn, PGRES_FATAL_ERROR);
    }
    results += result != NULL;
    return result;
}

static PQconninfoOption *pq_rule_conninfoParse(const char *address, char **wrong)
{
    if (wrong != NULL)
        *wrong = NULL;
    return is_due("conninfoParse", false) ? NULL : real.conninfoParse(address, wrong);
}

static PQconninfoOption *pq_rule_conninfo(PGconn *conn)
{
    return is_due("conninfo", false) ? NULL : real.conninfo(conn);
}

static PGconn *pq_rule_connectStartParams(const char *const *keys, const char *const *values, int expand)
{
    PGconn *conn = is_due("connectStartParams", false) ? NULL : real.connectStartParams(keys, values, expand);
    connections += conn != NULL;
    return conn;
}

static PostgresPollingStatusType pq_rule_connectPoll(PGconn *conn)
{
    if (is_due("connectPoll", false))
        cut(conn);
    return real.connectPoll(conn);
}

static int pq_rule_setnonblocking(PGconn *conn, int on)
{
    return is_due("setnonblocking", false) ? -1 : real.setnonblocking(conn, on);
}

/* ---- Rules for the others ---- */

static void pq_rule_finish(PGconn *conn)
{
    connections -= conn != NULL;
    real.finish(conn);
}

static void pq_rule_clear(PGresult *result)
{
    results -= result != NULL;
    real.clear(result);
}

/* These functions only free memory, or read or set a field, so no fault is injected. */
#define pq_rule_conninfoFree real.conninfoFree
#define pq_rule_freemem real.freemem
#define pq_rule_status real.status
#define pq_rule_transactionStatus real.transactionStatus
#define pq_rule_backendPID real.backendPID
#define pq_rule_socket real.socket
#define pq_rule_isBusy real.isBusy
#define pq_rule_errorMessage real.errorMessage
#define pq_rule_setErrorVerbosity real.setErrorVerbosity
#define pq_rule_setNoticeProcessor real.setNoticeProcessor
#define pq_rule_setNoticeReceiver real.setNoticeReceiver
#define pq_rule_resultStatus real.resultStatus
#define pq_rule_resultErrorField real.resultErrorField
#define pq_rule_resultErrorMessage real.resultErrorMessage
#define pq_rule_ntuples real.ntuples
#define pq_rule_getvalue real.getvalue
#define pq_rule_getlength real.getlength
#define pq_rule_getisnull real.getisnull

/*
 * These functions change the mode of a connection, or queue a marker. A broken connection shows in the calls that
 * follow.
 */
#define pq_rule_enterPipelineMode real.enterPipelineMode
#define pq_rule_pipelineSync real.pipelineSync
#define pq_rule_exitPipelineMode real.exitPipelineMode

/* These functions wait without a deadline, so a store must not call them. */
#define pq_rule_connectdbParams NULL
#define pq_rule_exec NULL

/* ---- Runs ---- */

void pq_faults_begin(const struct pq_plan *given)
{
    store_reason why;
    require(pq_load(&why) == MESH_OK, "libpq is missing");
    void *library = dlopen("libpq.so.5", RTLD_NOW | RTLD_NOLOAD), *function = dlsym(library, "PQmakeEmptyPGresult");
    require(function != NULL, "libpq lacks PQmakeEmptyPGresult");
    memcpy(&make_result, &function, sizeof function);
    dlclose(library);
    plan = *given;
    calls = 0;
    failed = NULL;
    connections = results = 0;
    armed = loses_commit = false;
    real = pq;
#define PQ_WRAP(name) pq.name = pq_rule_##name;
    PQ_FUNCTIONS(PQ_WRAP)
#undef PQ_WRAP
}

void pq_faults_arm(void)
{
    armed = true;
}

struct pq_report pq_faults_end(void)
{
    deliver_late(NULL);
    pq = real;
    return (struct pq_report){failed, connections, results};
}

void pq_faults_lose_commit(void)
{
    loses_commit = true;
}
