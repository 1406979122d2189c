/* The request and the response of one transfer, on the engine's thread.
 *
 * libcurl decompresses all that it has read, even during a pause, so this file decompresses responses itself. */
#include "base/web/web_job.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/term/items.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"
#include "base/util/threads/descriptors.h"
#include "base/web/web_curl.h"
#include "base/web/web_text.h"
#include "base/web/web_trust.h"
#include "base/web/web_url.h"

enum { WEB_GZIP_OR_ZLIB = MAX_WBITS + 32 }; /* the window bits with which inflate accepts both formats */
enum { WEB_EXPECT_BYTES = 1024 };           /* libcurl never waits for "100 Continue" before a body up to this size */

struct web_inflater {
    z_stream z;
    bool has_ended;
    size_t consumed; /* input bytes already inflated, which libcurl passes again after a pause */
    size_t out_len;  /* bytes in `out` that are not delivered yet */
    uint8_t out[4096];
};

size_t web_job_fail(struct web_job *job, enum web_error error, const char *detail)
{
    if (job->end.error == WEB_OK)
        job->end = (struct web_end){.error = error, .detail = detail};
    return 0;
}

/* ---- The body ---- */

static void web_job_begin_inflating(struct web_job *job)
{
    struct web_inflater *f = must_calloc(1, sizeof *f);
    if (libz.inflateInit2(&f->z, WEB_GZIP_OR_ZLIB) == Z_OK) {
        job->inflater = f;
        return;
    }
    free(f);
    web_job_fail(job, WEB_ERROR_BROKEN, "no memory to decompress the response");
}

/* Passes bytes of the body to on_data. Returns len, or the value that makes libcurl pause or end the transfer. */
static size_t web_job_deliver(struct web_job *job, const void *data, size_t len)
{
    if (atomic_load_explicit(&job->is_cancelled, memory_order_relaxed))
        return 0;
    job->is_paused = len > 0 && !job->transfer->callbacks->on_data(job->transfer, (mesh_bytes){data, len});
    return job->is_paused ? CURL_WRITEFUNC_PAUSE : len;
}

static size_t web_job_inflate(struct web_job *job, const char *data, size_t len)
{
    struct web_inflater *f = job->inflater;
    const size_t skipped = min_u64(f->consumed, len);
    f->consumed -= skipped;
    f->z.next_in = (const uint8_t *)data + skipped;
    f->z.avail_in = (unsigned)(len - skipped);
    do {
        const size_t taken = web_job_deliver(job, f->out, f->out_len);
        if (taken != f->out_len) {
            f->consumed += len - f->z.avail_in;
            return taken;
        }
        if (f->has_ended && f->z.avail_in > 0) /* a gzip body may consist of several concatenated streams */
            (void)libz.inflateReset(&f->z);
        f->z.next_out = f->out;
        f->z.avail_out = sizeof f->out;
        const int rc = libz.inflate(&f->z, Z_NO_FLUSH);
        if (rc != Z_OK && rc != Z_STREAM_END && rc != Z_BUF_ERROR)
            return web_job_fail(job, WEB_ERROR_BROKEN, "the compressed body is malformed");
        f->has_ended = rc == Z_STREAM_END;
        f->out_len = sizeof f->out - f->z.avail_out;
    } while (f->out_len > 0 || f->z.avail_in > 0);
    return len;
}

static size_t web_job_on_body(const char *data, size_t size, size_t count, void *context)
{
    struct web_job *job = context;
    if (!job->has_head)
        return web_job_fail(job, WEB_ERROR_BROKEN, "the response has no final head");
    return job->inflater != NULL ? web_job_inflate(job, data, size * count) : web_job_deliver(job, data, size * count);
}

/* ---- The status line and the headers ---- */

static mesh_bytes web_job_trim(const char *from, const char *to)
{
    while (to > from && (to[-1] == '\r' || to[-1] == '\n'))
        to--;
    return web_text_trim((mesh_bytes){from, (size_t)(to - from)});
}

static void web_job_report_head(struct web_job *job, unsigned status)
{
    LOCAL_ITEMS(items);
    char *const end = (char *)job->head.data + job->head.len;
    for (char *line = (char *)job->head.data, *next; line < end; line = next + 1) {
        next = memchr(line, '\n', (size_t)(end - line));
        char *colon = line;
        for (; colon < next && *colon != ':'; colon++)
            *colon = (char)web_text_lower((uint8_t)*colon);
        if (line == (char *)job->head.data || colon == next) /* the status line, or a line without a colon */
            continue;
        const mesh_bytes name = web_job_trim(line, colon), value = web_job_trim(colon + 1, next);
        ITEMS_ADD(&items, "{~b, ~b}", name, value);
        if (job->inflater == NULL && bytes_equal_text(name, "content-encoding") &&
            (web_token_equal(value, mesh_str("gzip")) || web_token_equal(value, mesh_str("x-gzip")) ||
             web_token_equal(value, mesh_str("deflate"))))
            web_job_begin_inflating(job);
    }
    mesh_term headers;
    job->has_head = true;
    if (items_list(&items, &headers) != MESH_OK)
        web_job_fail(job, WEB_ERROR_TOO_BIG, "no memory for the head of the response");
    else if (!atomic_load_explicit(&job->is_cancelled, memory_order_relaxed))
        job->transfer->callbacks->on_head(job->transfer, status, headers, web_curl_retry_after_ms(job->easy));
}

static size_t web_job_on_line(const char *data, size_t size, size_t count, void *context)
{
    struct web_job *job = context;
    const size_t len = size * count;
    const mesh_bytes line = web_job_trim(data, data + len);
    job->head_bytes += len;
    if (job->head_bytes > WEB_HEAD_BYTES_MAX || mesh_buf_reserve(&job->head, len + 1) != MESH_OK)
        return web_job_fail(job, WEB_ERROR_TOO_BIG, "the head of the response is too large");
    if (job->has_head) /* a trailer, which is ignored */
        return len;
    if (data[0] == '\n' || (data[0] == '\r' && len > 1)) { /* an empty line; a lone CR (libcurl 8.23) is not one */
        long status = 0;
        (void)libcurl.easy_getinfo(job->easy, CURLINFO_RESPONSE_CODE, &status);
        if (status >= 200)
            web_job_report_head(job, (unsigned)status);
        mesh_buf_fini(&job->head);
        return job->end.error == WEB_OK ? len : 0;
    }
    if (line.data != data && job->head.len > 0) /* a folded line (RFC 9112, section 5.2) */
        job->head.data[job->head.len - 1] = ' ';
    *bytes_put(job->head.data + job->head.len, line.data, line.len) = '\n';
    job->head.len += line.len + 1;
    return len;
}

/* ---- The request and the result ---- */

/* Scans libcurl's log for an HTTP/2 request that the server has not processed (RFC 9113, section 8.7), which libcurl
 * reports nowhere else. If the log's wording changes, such a transfer fails instead of being repeated. A GOAWAY names
 * the last processed stream, and this request's stream is 2 * served + 1. */
static int web_job_on_log(void *easy, curl_infotype kind, const char *text, size_t len, void *context)
{
    struct web_job *job = context;
    char line[64];
    (void)easy;
    if (kind != CURLINFO_TEXT || len >= sizeof line)
        return 0;
    bytes_to_text(line, (mesh_bytes){text, len});
    const char *last = strstr(line, "ived GOAWAY, error=") != NULL ? strrchr(line, '=') : NULL;
    job->offers_http2 &= strstr(line, "Downgrades to HTTP/1.1") != line;
    job->is_refused |= !job->offers_http2 || strstr(line, "REFUSED_STREAM, retry") == line ||
                       (last != NULL && strtoull(last + 1, NULL, 10) <= 2 * (uint64_t)job->served);
    return 0;
}

static bool web_job_create_handle(struct web_job *job, const char *agent)
{
    static const struct {
        CURLoption option;
        long value;
    } numbers[] = {{CURLOPT_PROTOCOLS, CURLPROTO_HTTP | CURLPROTO_HTTPS},
                   {CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1},
                   {CURLOPT_DISALLOW_USERNAME_IN_URL, 1},
                   {CURLOPT_PATH_AS_IS, 1},
                   {CURLOPT_SUPPRESS_CONNECT_HEADERS, 1},
                   {CURLOPT_HTTP_CONTENT_DECODING, 0},
                   {CURLOPT_UPLOAD_BUFFERSIZE, 16 << 10}};
    const struct web_route *r = &job->transfer->request.route;
    void *easy = job->easy = libcurl.easy_init();
    job->share = libcurl.share_init();
    bool is_set = easy != NULL && job->share != NULL &&
                  libcurl.share_setopt(job->share, CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT) == 0 &&
                  libcurl.share_setopt(job->share, CURLSHOPT_SHARE, CURL_LOCK_DATA_SSL_SESSION) == 0 &&
                  libcurl.easy_setopt(easy, CURLOPT_SHARE, job->share) == 0 &&
                  web_curl_configure(easy, agent, r->ca_file, r->cert_file, r->key_file, r->is_untrusted) &&
                  libcurl.easy_setopt(easy, CURLOPT_ACCEPT_ENCODING, "gzip") == 0 &&
                  libcurl.easy_setopt(easy, CURLOPT_HEADERFUNCTION, web_job_on_line) == 0 &&
                  libcurl.easy_setopt(easy, CURLOPT_WRITEFUNCTION, web_job_on_body) == 0;
    for (size_t i = 0; is_set && i < sizeof numbers / sizeof numbers[0]; i++)
        is_set = libcurl.easy_setopt(easy, numbers[i].option, numbers[i].value) == 0;
    if (!is_set || strncasecmp(job->transfer->request.url, "https:", 6) != 0)
        return is_set;
    web_trust_attach(easy);
    /* A small receive buffer saves memory (a paused transfer keeps two), and adds no system call, since TLS buffers a
     * whole record anyway. */
    if (!job->offers_http2)
        return libcurl.easy_setopt(easy, CURLOPT_BUFFERSIZE, 2048L) == 0;
    /* This takes effect only if libcurl supports HTTP/2. */
    (void)libcurl.easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2TLS);
    /* This RTSP option stops libcurl from logging a refused stream on a reused connection as a disconnect, which would
     * hide it from web_job_on_log. It does not affect HTTP otherwise. */
    (void)libcurl.easy_setopt(easy, CURLOPT_RTSP_REQUEST, (long)CURL_RTSPREQ_RECEIVE);
    return libcurl.easy_setopt(easy, CURLOPT_DEBUGFUNCTION, web_job_on_log) == 0 &&
           libcurl.easy_setopt(easy, CURLOPT_VERBOSE, 1L) == 0;
}

bool web_job_prepare(struct web_job *job, const char *agent)
{
    static const CURLoption contexts[] = {CURLOPT_PRIVATE,      CURLOPT_HEADERDATA,     CURLOPT_WRITEDATA,
                                          CURLOPT_SSL_CTX_DATA, CURLOPT_OPENSOCKETDATA, CURLOPT_RESOLVER_START_DATA,
                                          CURLOPT_DEBUGDATA};
    static const char *const with_length[] = {"POST", "PUT", "PATCH"}; /* these send a Content-Length even if it is 0 */
    const struct web_request *r = &job->transfer->request;
    if (job->easy == NULL && !web_job_create_handle(job, agent))
        return false;
    void *easy = job->easy;
    for (size_t i = 0; i < sizeof contexts / sizeof contexts[0]; i++)
        (void)libcurl.easy_setopt(easy, contexts[i], job);
    /* The order matters: each of the following options overrides the HTTP method that the earlier ones imply. */
    (void)libcurl.easy_setopt(easy, CURLOPT_HTTPGET, 1L);
    (void)libcurl.easy_setopt(easy, CURLOPT_NOBODY, (long)(strcmp(r->method, "HEAD") == 0));
    const bool has_length = r->body.len > 0 || bytes_text_is_among(r->method, with_length, 3);
    if (has_length) {
        (void)libcurl.easy_setopt(easy, CURLOPT_POSTFIELDSIZE, (long)r->body.len);
        (void)libcurl.easy_setopt(easy, CURLOPT_POSTFIELDS, r->body.len > 0 ? r->body.data : "");
    }
    bool is_set = libcurl.easy_setopt(easy, CURLOPT_CUSTOMREQUEST, r->method) == 0 &&
                  libcurl.easy_setopt(easy, CURLOPT_URL, r->url) == 0 &&
                  libcurl.easy_setopt(easy, CURLOPT_HTTPHEADER, job->headers) == 0 &&
                  (r->body.len <= WEB_EXPECT_BYTES ||
                   web_curl_add_header(easy, &job->headers, mesh_str("Expect"), mesh_str(NULL)));
    mesh_term header;
    mesh_bytes name, value;
    for (struct item_cursor at = items_of(r->headers); is_set && items_next(&at, &header);)
        is_set = mesh_match(header, "{~b, ~b}", &name, &value) == MESH_OK &&
                 web_curl_add_header(easy, &job->headers, name, web_text_trim(value));
    return is_set && (!has_length || web_find_header(r->headers, "content-type").data != NULL ||
                      web_curl_add_header(easy, &job->headers, mesh_str("Content-Type"), mesh_str(NULL)));
}

bool web_job_has_sent(const struct web_job *job)
{
    long bytes = 0;
    return job->multi != NULL && (libcurl.easy_getinfo(job->easy, CURLINFO_REQUEST_SIZE, &bytes) != 0 || bytes > 0);
}

static char web_job_proxy_details[600][40]; /* a text for each status of a refusing proxy; outlives the jobs */

static void web_job_write_proxy_details(void)
{
    for (unsigned status = 300; status < 600; status++)
        snprintf(web_job_proxy_details[status], sizeof *web_job_proxy_details, "the proxy refused with the status %u",
                 status);
}

static size_t web_job_explain(struct web_job *job, CURLcode code)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    long status = 0;
    (void)libcurl.easy_getinfo(job->easy, CURLINFO_HTTP_CONNECTCODE, &status);
    if (status >= 300 && status < 600) {
        pthread_once(&once, web_job_write_proxy_details);
        return web_job_fail(job, WEB_ERROR_CONNECT, web_job_proxy_details[status]);
    }
    if (web_job_has_sent(job) && !web_curl_is_certificate_error(code)) { /* a proxy's CONNECT counts as sent */
        if (code == CURLE_OUT_OF_MEMORY || code == CURLE_TOO_LARGE)      /* a header exceeded libcurl's own limit */
            return web_job_fail(job, WEB_ERROR_TOO_BIG, "the head of the response is too large");
        return web_job_fail(job, WEB_ERROR_BROKEN, code ? libcurl.easy_strerror(code) : "the response is incomplete");
    }
    if (job->has_refused_address && !job->has_socket)
        return web_job_fail(job, WEB_ERROR_ADDRESS, "the address of the host is not public");
    job->lacks_descriptors = descriptors_exhausted(descriptors_probe(2)); /* a DNS lookup needs two descriptors */
    if (job->lacks_descriptors)
        return web_job_fail(job, WEB_ERROR_CONNECT, "out of file descriptors: raise the limit (ulimit -n)");
    return web_job_fail(job, web_curl_is_certificate_error(code) ? WEB_ERROR_TLS : WEB_ERROR_CONNECT,
                        libcurl.easy_strerror(code));
}

void web_job_conclude(struct web_job *job, CURLcode code)
{
    struct web_inflater *f = job->inflater;
    if (atomic_load_explicit(&job->is_cancelled, memory_order_relaxed))
        job->end = (struct web_end){.error = WEB_ERROR_CANCELLED, .detail = "cancelled"};
    if (job->end.error == WEB_OK && (code != 0 || !job->has_head || (f != NULL && f->z.total_in > 0 && !f->has_ended)))
        web_job_explain(job, code);
    if (f != NULL)
        (void)libz.inflateEnd(&f->z);
    free(f);
    mesh_buf_fini(&job->head);
}
