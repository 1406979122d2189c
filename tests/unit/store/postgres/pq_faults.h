/* Fault injection for libpq: wraps the table of store/postgres/pq.h, so that the n-th call that can fail does.
 *
 * A connection is broken by replacing its socket, so the store sees libpq's real behavior afterwards. The wrappers are
 * thread-safe. pq_faults_begin and pq_faults_end need all stores to be closed, and between them only stores may use the
 * table. */
#ifndef TESTS_UNIT_STORE_PQ_FAULTS_H
#define TESTS_UNIT_STORE_PQ_FAULTS_H

#include <stdbool.h>

enum pq_fault {
    /*
     * For these two faults, n counts every call that can fail. A call that does no I/O fails as if it were out of
     * memory.
     */
    PQ_FAULT_BEFORE, /* the connection breaks before the call, so a statement does not reach the server */
    PQ_FAULT_AFTER,  /* the server runs the statement, and the response is lost */
    /* For the remaining faults, n counts only statements. */
    PQ_FAULT_LATE,     /* the connection breaks, and the statement reaches the server just before its retry */
    PQ_FAULT_REJECTED, /* the server responds with an error */
};

struct pq_plan {
    enum pq_fault fault;
    const char *condition; /* the error that PQ_FAULT_REJECTED raises, such as "disk_full" */
    bool lasts;            /* all later calls fail too */
    unsigned n;            /* the number of the call that fails, counted from 1 */
};

struct pq_report {
    const char *failed;       /* the name of the function of the n-th call; NULL if there were fewer calls */
    int connections, results; /* the numbers of connections and results that were not freed */
};

/* Begin, arm and end a run with faults. Calls are counted only after pq_faults_arm. */
void pq_faults_begin(const struct pq_plan *given);
void pq_faults_arm(void);
struct pq_report pq_faults_end(void);

/*
 * Loses the response to the next commit, in addition to the planned fault. That fault can then hit the calls of the
 * recovery.
 */
void pq_faults_lose_commit(void);

#endif
