/* Probes of PostgreSQL servers: see postgres_probe.h. They run on the caller's thread.
 *
 * The questions are statements, because only those pass through a pooler to the server. They use the simple protocol,
 * in which a lock_timeout can precede a query: a probe is often abandoned, and must not leave a backend waiting. */
#include "store/postgres/postgres_probe.h"

#include <assert.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/postgres/postgres.h"

enum { POSTGRES_QUESTION_BYTES = 768 };

static void postgres_probe_end(struct postgres_probe *probe, const char *state, bool is_rejected)
{
    probe->is_rejected = is_rejected;
    snprintf(probe->state, sizeof probe->state, "%s", state);
    postgres_disconnect(probe->conn);
    probe->conn = NULL;
    probe->step = POSTGRES_UNUSABLE;
}

void postgres_probe_fail(struct postgres_probe *probe, const char *problem)
{
    const struct postgres_address *address = &probe->server.address;
    snprintf(probe->error, sizeof probe->error, "server%s%.80s%s%s %s\n", address->host[0] != '\0' ? " " : "",
             address->host, address->port[0] != '\0' ? ":" : "", address->port, problem);
    postgres_probe_end(probe, "", false);
}

/* Fails the probe with the error of its connection or statement. */
static void postgres_probe_relay_error(struct postgres_probe *probe)
{
    const char *state, *message = postgres_failure(probe->conn, &state);
    snprintf(probe->error, sizeof probe->error, "%s", message);
    postgres_probe_end(probe, state, !postgres_is_away(state, message));
}

/* libpq reveals the SQLSTATE of a failed login only in a verbose message: "FATAL:  28P01: text\nLOCATION:  source\n".
 * This takes the state, and restores the usual message. libpq may have tried both with and without TLS, of which
 * pg_hba.conf often rejects one (28000); the other one then counts. */
static void postgres_probe_relay_login_error(struct postgres_probe *probe)
{
    const char *message = pq.errorMessage(probe->conn->pq);
    char state[6] = "";
    size_t len = 0;
    for (const char *at = message; *at != '\0';) {
        if (strncmp(at, "\nLOCATION: ", strlen("\nLOCATION: ")) == 0) {
            at += 1 + strcspn(at + 1, "\n");
            continue;
        }
        if (strncmp(at, ":  ", 3) == 0 && strspn(at + 3, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 5 && at[8] == ':') {
            if (state[0] == '\0' || strcmp(state, "28000") == 0)
                memcpy(state, at + 3, 5);
            at += strlen(":  28P01");
        }
        if (len + 1 < sizeof probe->error)
            probe->error[len++] = *at;
        at++;
    }
    probe->error[len] = '\0';
    postgres_probe_end(probe, state, !postgres_is_away(state, message));
}

static void postgres_probe_ask(struct postgres_probe *probe, enum postgres_step step, const char *question)
{
    pq.clear(probe->conn->result);
    probe->conn->result = NULL;
    probe->step = step;
    probe->events = POLLIN | POLLOUT;
    if (pq.sendQuery(probe->conn->pq, question) == 0)
        postgres_probe_relay_error(probe);
}

static void postgres_probe_accept(struct postgres_probe *probe)
{
    pq.clear(probe->conn->result);
    probe->conn->result = NULL;
    probe->step = POSTGRES_USABLE;
}

static uint64_t postgres_probe_answer(const struct postgres_probe *probe, int column)
{
    const PGresult *result = probe->conn->result;
    return pq.ntuples(result) > 0 ? strtoull(pq.getvalue(result, 0, column), NULL, 10) : 0;
}

/* ---- Questions ---- */

/* Asks whether the server is writable, and when it started. The statement also limits lock waits, so that the backend
 * of an abandoned statement ends. It lifts the role's isolation level, which would only cause retries, and its idle
 * timeout, which would fail the next commit. With row_security off, a policy that is added later fails a query instead
 * of hiding rows. These settings last for the session, so they are made only without a pooler, which reports a process
 * id of its own. */
static void postgres_ask_role(struct postgres_probe *probe)
{
    char question[POSTGRES_QUESTION_BYTES];
    const bool refuses_policies = probe->expected->has_id && !probe->store->has_policies;
    snprintf(question, sizeof question,
             "SELECT (current_setting('transaction_read_only')='off')::int,"
             " (extract(epoch FROM pg_postmaster_start_time())*1000000)::int8,"
             " CASE WHEN pg_backend_pid()=%d THEN concat(%s"
             "  set_config('default_transaction_isolation', 'read committed', false),"
             "  CASE WHEN current_setting('idle_session_timeout', true)<>'0'"
             "   THEN set_config('idle_session_timeout', '0', false) END,"
             "  CASE current_setting('lock_timeout') WHEN '0' THEN set_config('lock_timeout', '%" PRIu32
             "', false) END) END",
             pq.backendPID(probe->conn->pq), refuses_policies ? "set_config('row_security', 'off', false)," : "",
             probe->store->times.lock_ms);
    postgres_probe_ask(probe, POSTGRES_ASKING_ROLE, question);
}

/* The two ways to ask for the server's identity. Managed services withhold some functions and views, and one such call
 * fails a whole statement, so the identity and the timeline are asked in several. */
static const char postgres_identity_question[] =
    "SELECT system_identifier, (SELECT datid FROM pg_stat_get_activity(pg_backend_pid())) FROM pg_control_system()";
static const char postgres_catalog_question[] =
    "SELECT system_identifier, oid FROM pg_control_system(), pg_database WHERE datname=current_database()";

/* For any position, the name of the WAL file begins with the current timeline; a standby refuses to tell it. pg_control
 * is no substitute, because it has a new timeline only after the next checkpoint. */
static const char postgres_timeline_question[] = "SELECT ('x' || substr(pg_walfile_name('0/1'), 1, 8))::bit(32)::int8";

#define POSTGRES_HAS_BATCH "writer BETWEEN '%" PRId64 "' AND '%" PRId64 "' AND batch>=nullif(%" PRIu64 ", 0)"

/* Asks for the id of the store, and how many writers have all their confirmed batches. */
static void postgres_ask_store(struct postgres_probe *probe)
{
    _Static_assert(POSTGRES_WRITERS == 2, "the question names each writer");
    const struct postgres_expected *e = probe->expected;
    char question[POSTGRES_QUESTION_BYTES], complete[POSTGRES_QUESTION_BYTES / 2] = "0";
    if (!e->has_id) {
        postgres_probe_accept(probe);
        return;
    }
    if (e->batches[0] + e->batches[1] > 0)
        snprintf(complete, sizeof complete,
                 "(SELECT count(*) FROM mesh_writers WHERE " POSTGRES_HAS_BATCH " OR " POSTGRES_HAS_BATCH ")",
                 (int64_t)e->writers[0], (int64_t)e->writers[0] + (POSTGRES_WRITER_KEYS - 1), e->batches[0],
                 (int64_t)e->writers[1], (int64_t)e->writers[1] + (POSTGRES_WRITER_KEYS - 1), e->batches[1]);
    snprintf(question, sizeof question, "SET LOCAL lock_timeout='1s'; SELECT id, %s FROM mesh_store", complete);
    postgres_probe_ask(probe, POSTGRES_ASKING_STORE, question);
}

/* ---- Answers ---- */

static void postgres_on_role(struct postgres_probe *probe)
{
    const struct postgres_expected *expected = probe->expected;
    probe->server.writable = postgres_probe_answer(probe, 0) != 0;
    probe->server.started_us = postgres_probe_answer(probe, 1);
    probe->conn->writable = probe->server.writable;
    if (!probe->server.writable && expected->target == POSTGRES_WRITABLE)
        postgres_probe_fail(probe, "failed: session is read-only");
    else if (!expected->only_current)
        postgres_probe_ask(probe, POSTGRES_ASKING_IDENTITY, postgres_identity_question);
    else if (postgres_is_same_server(&probe->server, &expected->current))
        postgres_ask_store(probe);
    else
        postgres_probe_fail(probe, "has restarted, or has been replaced");
}

/* Timelines are comparable only within one system, so an unknown identity leaves the timeline unknown too. */
static void postgres_on_identity(struct postgres_probe *probe, bool answered)
{
    if (answered && postgres_probe_answer(probe, 0) != 0 && postgres_probe_answer(probe, 1) != 0) {
        probe->server.system = postgres_probe_answer(probe, 0);
        probe->server.database = postgres_probe_answer(probe, 1);
        postgres_probe_ask(probe, POSTGRES_ASKING_TIMELINE, postgres_timeline_question);
    } else if (probe->step == POSTGRES_ASKING_IDENTITY) {
        postgres_probe_ask(probe, POSTGRES_ASKING_CATALOG, postgres_catalog_question);
    } else {
        postgres_ask_store(probe);
    }
}

static void postgres_on_timeline(struct postgres_probe *probe, bool answered)
{
    struct postgres_server *server = &probe->server;
    const struct postgres_server *current = &probe->expected->current;
    server->timeline = answered ? postgres_probe_answer(probe, 0) : 0;
    if (server->timeline != 0 && server->system == current->system && server->timeline < current->timeline)
        postgres_probe_fail(probe, "is a former primary, on an earlier timeline: restart the node if it is to be used");
    else
        postgres_ask_store(probe);
}

static void postgres_on_store(struct postgres_probe *probe)
{
    const struct postgres_expected *expected = probe->expected;
    uint64_t writers = 0;
    for (int i = 0; i < POSTGRES_WRITERS; i++)
        writers += expected->batches[i] > 0;
    probe->server.behind = postgres_probe_answer(probe, 1) < writers;
    if (postgres_probe_answer(probe, 0) == expected->id)
        postgres_probe_accept(probe);
    else
        postgres_probe_fail(probe, POSTGRES_OTHER_STORE);
}

static void postgres_on_answer(struct postgres_probe *probe)
{
    const char *state = "";
    const bool answered = postgres_has_succeeded(probe->conn);
    if (!answered)
        (void)postgres_failure(probe->conn, &state);
    const bool is_alive = !probe->conn->lost;
    if (is_alive && (probe->step == POSTGRES_ASKING_IDENTITY || probe->step == POSTGRES_ASKING_CATALOG))
        postgres_on_identity(probe, answered);
    else if (is_alive && probe->step == POSTGRES_ASKING_TIMELINE)
        postgres_on_timeline(probe, answered);
    else if (answered && probe->step == POSTGRES_ASKING_ROLE)
        postgres_on_role(probe);
    else if (answered)
        postgres_on_store(probe);
    else if (is_alive && strcmp(state, POSTGRES_LOCK_TIMEOUT) == 0 &&
             postgres_is_same_server(&probe->server, &probe->expected->current))
        postgres_probe_accept(probe); /* a locked table is no reason to leave the server */
    else
        postgres_probe_relay_error(probe);
}

/* ---- Steps ---- */

void postgres_probe_start(struct postgres_probe *probe)
{
    assert(probe->conn == NULL);
    probe->server = (struct postgres_server){.address = probe->server.address};
    probe->step = POSTGRES_CONNECTING;
    probe->events = POLLOUT;
    PGconn *started = postgres_dial(probe->store->where, &probe->server.address, probe->expected->target);
    if (started == NULL) {
        postgres_probe_fail(probe, "failed: out of memory");
        return;
    }
    probe->conn = postgres_adopt(started);
    if (pq.status(started) == CONNECTION_BAD)
        postgres_probe_relay_error(probe);
}

void postgres_probe_continue(struct postgres_probe *probe)
{
    assert(postgres_probe_is_pending(probe));
    if (probe->step != POSTGRES_CONNECTING) {
        probe->events = postgres_pump(probe->conn);
        if (probe->events == 0)
            postgres_on_answer(probe);
        return;
    }
    pq.setErrorVerbosity(probe->conn->pq, PQERRORS_VERBOSE);
    const PostgresPollingStatusType progress = pq.connectPoll(probe->conn->pq);
    pq.setErrorVerbosity(probe->conn->pq, PQERRORS_DEFAULT);
    if (progress == PGRES_POLLING_READING || progress == PGRES_POLLING_WRITING)
        probe->events = progress == PGRES_POLLING_READING ? POLLIN : POLLOUT;
    else if (progress == PGRES_POLLING_OK && pq.setnonblocking(probe->conn->pq, 1) == 0)
        postgres_ask_role(probe);
    else
        postgres_probe_relay_login_error(probe);
}
