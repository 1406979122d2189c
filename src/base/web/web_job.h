/* The engine's state for one transfer. Only the engine's thread uses it, unless a field says otherwise. */
#ifndef BASE_WEB_WEB_JOB_H
#define BASE_WEB_WEB_JOB_H

#include <stdatomic.h>

#include "base/containers/wheel.h"
#include "base/web/web_curl.h"
#include "base/web/web_engine.h"

struct web_job {
    struct web_engine *engine;
    struct web_transfer *transfer; /* NULL once the transfer has ended */
    struct list queued;            /* its link in the engine's queue; protected by the engine's lock */
    atomic_bool is_cancelled;      /* relaxed, because queuing the job under the lock provides the ordering */
    struct list all, link;         /* its links in the list of all jobs, and in `idle`, `resolving` or `waiters` */
    struct list waiters;           /* the jobs that wait for this job's DNS lookup */
    struct list sockets;           /* the sockets that libcurl waits on for this job, or its idle connection */
    struct timer timer;
    uint64_t deadline_ns, active_ns;
    mesh_buf key; /* the encoded origin and route; jobs with equal keys may reuse each other's connection */
    void *easy, *share;
    struct web_multi *multi; /* the multi handle that runs the transfer; NULL while libcurl is not running it */
    bool is_resolving, is_paused, has_head, has_socket, has_refused_address, lacks_descriptors;
    bool offers_http2, is_refused; /* is_refused: an HTTP/2 server has refused the request without processing it */
    uint32_t refusals, served;     /* the number of retries after refusals, and of earlier uses of the connection */
    struct curl_slist *headers;
    mesh_buf head;     /* the response's header lines so far, each ended by LF */
    size_t head_bytes; /* the size of all headers so far, including those of 1xx responses and trailers */
    struct web_inflater *inflater;
    struct web_end end; /* the transfer's result, which keeps the first failure */
};

/* Sets the request and callbacks on the job's libcurl handle, which it may create. Returns false if out of memory. */
bool web_job_prepare(struct web_job *job, const char *agent);

/* Records a failure, unless the job has one. Returns 0, which a write callback returns to make libcurl abort. */
size_t web_job_fail(struct web_job *job, enum web_error error, const char *detail);

bool web_job_has_sent(const struct web_job *job);

/* Completes job->end from libcurl's result, and frees the state of the response. */
void web_job_conclude(struct web_job *job, CURLcode code);

#endif
