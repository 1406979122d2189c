/* One request and its answer; and what server.c, exchange.c and visit.c know of a server. */
#ifndef HTTP_EXCHANGE_H
#define HTTP_EXCHANGE_H

#include <microhttpd.h>
#include <pthread.h>
#include <stdatomic.h>

#include <mesh/call.h>

#include "http/head.h"
#include "http/listener.h"
#include "http/numbers.h"
#include "http/page.h"
#include "http/reply.h"
#include "http/server.h"
#include "http/survey.h"

enum http_state { HTTP_STARTING, HTTP_READY, HTTP_DRAINING, HTTP_CLOSED };

/* A connection, in the list of its server. */
struct guest {
    struct guest *prev, *next;
    int fd;
    bool waits;        /* for a process: what takes long is not the client */
    bool idle;         /* it has its answer, and may ask again */
    bool too_many;     /* there are enough others */
    uint64_t since_ms; /* when the client's turn began: to send a request, or to read an answer */
};

struct http_server {
    mesh_node *node;
    struct survey *survey;
    bool dashboard_only;
    char *token, *read_token; /* NULL: none */
    bool local_hosts;         /* nobody has to show a token: hosts are looked at instead */
    const char *const *hosts;
    size_t host_count;
    uint32_t idle_s, slow_ms;
    size_t max_connections;
    struct listener listener;
    struct MHD_Daemon *daemon;
    atomic_size_t open;    /* exchanges; counted by the thread of the daemon, read by http_stop */
    atomic_size_t waiting; /* calls under way: up in that thread, down (release) when its completion has no more to do
                              with the server; http_stop reads it (acquire) before it frees that */
    uint64_t answered[NUMBERS_STATUSES]; /* the daemon's thread alone */
    size_t bodies_bytes;                 /* likewise: in the bodies of exchanges */

    pthread_mutex_t lock; /* below, and every use of the node. Nothing else is locked or waited for under it, but what
                             the node's functions do */
    enum http_state state;
    struct guest *guests;
    size_t guest_count;
    size_t arriving;                  /* connections that the daemon was given, and that are not guests yet */
    atomic_uint_fast64_t turned_away; /* a number to be read at any time */
};

struct exchange {
    struct http_server *server;
    struct MHD_Connection *connection;
    bool called;
    uint32_t timeout_ms;
    size_t received;
    struct http_refusal refusal; /* status 0: none so far */
    mesh_buf body;
    struct target target;
    mesh_bytes key; /* Idempotency-Key, a view of the head; len 0: none */

    /* TARGET_DASHBOARD: one of the first two. */
    const struct page_file *file;
    const struct question *question;
    struct survey_guest asker;

    /* Written by the completion. */
    int error;
    mesh_term value; /* owned */
    mesh_pid pid;
};

/* Milliseconds of a clock that only goes forward. */
uint64_t http_now_ms(void);

/* libmicrohttpd's: the server is their first argument. */
enum MHD_Result exchange_run(void *server, struct MHD_Connection *connection, const char *path, const char *method,
                             const char *version, const char *data, size_t *size, void **exchange);
void exchange_end(void *server, struct MHD_Connection *connection, void **exchange,
                  enum MHD_RequestTerminationCode how);

/* ---- For visit.c, in the daemon's thread ---- */

/* A header of the request; NULL: there is none. */
const char *exchange_header(const struct exchange *x, const char *name);

/* Sets the refusal; answers with it. */
void exchange_refuse(struct exchange *x, unsigned status, const char *name, const char *message);
enum MHD_Result exchange_answer_refusal(struct exchange *x);

/* Answers. The response is taken; NULL closes the connection. */
enum MHD_Result exchange_queue(struct exchange *x, unsigned status, struct MHD_Response *response, const char *type);

/* Sets the connection aside, until any thread resumes it, once: then exchange_run is called again. */
void exchange_suspend(struct exchange *x);
void exchange_resume(struct exchange *x);

/* ---- Of visit.c ---- */

/* Sets the refusal of a request for the dashboard whose head is not as it has to be. */
void visit_check(struct exchange *x, bool is_get, bool is_post);

/* Answers one that is complete and was not refused, or suspends it. */
enum MHD_Result visit_run(struct exchange *x, const char *path);

#endif
