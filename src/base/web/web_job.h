/* The engine's state for one transfer. Only the engine's thread uses it, unless a field says otherwise. */
#ifndef BASE_WEB_WEB_JOB_H
#define BASE_WEB_WEB_JOB_H

#include <stdatomic.h>

#include "base/containers/wheel.h"
#include "base/web/web_engine.h"

struct web_job {
    struct web_engine *engine;
    struct web_transfer *transfer; /* NULL once the transfer has ended */
    struct list queued;            /* link in the engine's queue; under the engine's lock */
    atomic_bool is_cancelled;      /* relaxed: it publishes nothing, and the job is also queued under the lock */
    struct list all, link;         /* link: among the idle or the resolving jobs, or in another job's waiters */
    struct list waiters;           /* the jobs that wait for this one's name lookup */
    struct list sockets;           /* the sockets that libcurl waits on for this job, or its idle connection */
    struct timer timer;
    uint64_t deadline_ns, active_ns;
    mesh_buf key; /* the origin and the route; jobs with equal keys may use the same connection */
    void *easy, *share;
    struct web_multi *multi; /* set only while libcurl runs the transfer */
    bool is_resolving, is_paused, has_head, has_socket, has_refused_address, lacks_descriptors;
    bool offers_http2, is_refused; /* is_refused: by an HTTP/2 server, which has not processed the request */
    uint32_t refusals, served;     /* served: earlier transfers on the connection */
    struct curl_slist *headers;
    mesh_buf head;     /* the response's header lines so far, each ended by LF */
    size_t head_bytes; /* all header bytes, including 1xx responses and trailers */
    struct web_inflater *inflater;
    struct web_end end; /* the first failure */
};

/* Sets the request and the response's callbacks on the job's handle, which it may create. False: out of memory. */
bool web_job_prepare(struct web_job *job, const char *agent);

/* Records the job's first failure. Returns 0, with which a write callback makes libcurl end the transfer. */
size_t web_job_fail(struct web_job *job, enum web_error error, const char *detail);

bool web_job_has_sent(const struct web_job *job);

/* Completes job->end from libcurl's result, and frees the state of the response. */
void web_job_conclude(struct web_job *job, int code);

/* Makes a new handle verify with the shared CA stores, if libcurl uses the same OpenSSL as Mesh. */
void web_trust_attach(void *easy);

#endif
