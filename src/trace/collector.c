/* HTTP client that posts spans to an OpenTelemetry collector. libcurl reuses the connection, verifies certificates
 * against the system's, and honors the proxy variables. Redirects are not followed, because headers may hold
 * secrets.
 *
 * libcurl is loaded when the first node exports traces, and never unloaded. Its ABI is declared here, so the build does
 * not need it, and programs without traces do not load it and its many dependencies. */
#include "trace/collector.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/clock.h"

struct curl_slist;

enum {
    CURLOPT_NOPROGRESS = 43,
    CURLOPT_POSTFIELDSIZE = 60,
    CURLOPT_NOSIGNAL = 99,
    CURLOPT_TIMEOUT_MS = 155,
    CURLOPT_URL = 10002,
    CURLOPT_POSTFIELDS = 10015,
    CURLOPT_USERAGENT = 10018,
    CURLOPT_HTTPHEADER = 10023,
    CURLOPT_XFERINFODATA = 10057,
    CURLOPT_WRITEFUNCTION = 20011,
    CURLOPT_XFERINFOFUNCTION = 20219,
    CURLINFO_RESPONSE_CODE = 0x200002,
    CURLUPART_URL = 0,
    CURLUPART_PATH = 7,
    CURLE_ABORTED_BY_CALLBACK = 42,
    CURL_GLOBAL_DEFAULT = 3,
};

/* The member easy_init is curl_easy_init, and so on. An int result is 0 on success. Immutable once loaded. */
static struct {
    int (*global_init)(long flags);
    void (*free)(void *text);
    void *(*easy_init)(void);
    int (*easy_setopt)(void *easy, int option, ...);
    int (*easy_perform)(void *easy);
    int (*easy_getinfo)(void *easy, int info, ...);
    const char *(*easy_strerror)(int code);
    void (*easy_cleanup)(void *easy);
    struct curl_slist *(*slist_append)(struct curl_slist *list, const char *text);
    void (*slist_free_all)(struct curl_slist *list);
    void *(*url)(void);
    int (*url_set)(void *url, int part, const char *text, unsigned flags);
    int (*url_get)(void *url, int part, char **text, unsigned flags);
    void (*url_cleanup)(void *url);
} trace_curl;

static pthread_once_t trace_curl_once = PTHREAD_ONCE_INIT;
static bool trace_curl_is_loaded;

static bool trace_curl_find(void *library, const char *name, void *place)
{
    void *function = dlsym(library, name);
    memcpy(place, &function, sizeof function);
    return function != NULL;
}

static void trace_curl_open(void)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
#define LIBCURL_FIND(name) trace_curl_find(library, "curl_" #name, &trace_curl.name)
    trace_curl_is_loaded = library != NULL && LIBCURL_FIND(global_init) && LIBCURL_FIND(free) &&
                           LIBCURL_FIND(easy_init) && LIBCURL_FIND(easy_setopt) && LIBCURL_FIND(easy_perform) &&
                           LIBCURL_FIND(easy_getinfo) && LIBCURL_FIND(easy_strerror) && LIBCURL_FIND(easy_cleanup) &&
                           LIBCURL_FIND(slist_append) && LIBCURL_FIND(slist_free_all) && LIBCURL_FIND(url) &&
                           LIBCURL_FIND(url_set) && LIBCURL_FIND(url_get) && LIBCURL_FIND(url_cleanup) &&
                           trace_curl.global_init(CURL_GLOBAL_DEFAULT) == 0;
#undef LIBCURL_FIND
}

enum { COLLECTOR_HEADERS_MAX = 16 };

struct collector {
    void *easy;
    struct curl_slist *headers;
    _Atomic uint64_t deadline_ns; /* deadline of all posts; relaxed, as it orders no other data */
};

static int collector_fail(mesh_reason *why, int error, const char *text)
{
    snprintf(why->text, sizeof why->text, "%s", text);
    return error;
}

static size_t collector_discard_response(const char *data, size_t size, size_t count, void *context)
{
    (void)data;
    (void)context;
    return size * count;
}

static int collector_on_progress(void *context, int64_t to_get, int64_t got, int64_t to_send, int64_t sent)
{
    (void)to_get;
    (void)got;
    (void)to_send;
    (void)sent;
    return collector_is_expired(context);
}

static bool collector_is_http(const char *text)
{
    return text != NULL && (strncasecmp(text, "http://", 7) == 0 || strncasecmp(text, "https://", 8) == 0);
}

static int collector_set_url(struct collector *c, const char *text, mesh_reason *why)
{
    char *path = NULL, *whole = NULL;
    void *url = trace_curl.url();
    if (url == NULL)
        return MESH_ENOMEM;
    bool good = collector_is_http(text) && trace_curl.url_set(url, CURLUPART_URL, text, 0) == 0 &&
                trace_curl.url_get(url, CURLUPART_PATH, &path, 0) == 0;
    if (good && strcmp(path, "/") == 0)
        good = trace_curl.url_set(url, CURLUPART_PATH, "/v1/traces", 0) == 0;
    good = good && trace_curl.url_get(url, CURLUPART_URL, &whole, 0) == 0 &&
           trace_curl.easy_setopt(c->easy, CURLOPT_URL, whole) == 0;
    trace_curl.free(whole);
    trace_curl.free(path);
    trace_curl.url_cleanup(url);
    return good ? MESH_OK : collector_fail(why, MESH_EINVAL, "expected a URL such as http://127.0.0.1:4318");
}

/* Requires "Name: value" on one line, because libcurl does not validate headers. */
static bool collector_is_header(const char *text)
{
    const size_t name = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_");
    return name > 0 && text[name] == ':' && strpbrk(text, "\r\n") == NULL;
}

static bool collector_add_header(struct collector *c, const char *text)
{
    struct curl_slist *longer = trace_curl.slist_append(c->headers, text);
    if (longer != NULL)
        c->headers = longer;
    return longer != NULL;
}

static int collector_set_headers(struct collector *c, const char *const *headers, size_t count, mesh_reason *why)
{
    if (count > COLLECTOR_HEADERS_MAX)
        return collector_fail(why, MESH_EINVAL, "expected at most 16 headers");
    /* The empty Expect stops libcurl from waiting for "100 Continue" before a large body. */
    bool added = collector_add_header(c, "Content-Type: application/json") && collector_add_header(c, "Expect:");
    for (size_t i = 0; added && i < count; i++) {
        if (headers == NULL || headers[i] == NULL || !collector_is_header(headers[i]))
            return collector_fail(why, MESH_EINVAL, "expected each header as NAME: VALUE, on one line");
        added = collector_add_header(c, headers[i]);
    }
    return added && trace_curl.easy_setopt(c->easy, CURLOPT_HTTPHEADER, c->headers) == 0 ? MESH_OK : MESH_ENOMEM;
}

static bool collector_set_options(struct collector *c, uint32_t timeout_ms)
{
    return trace_curl.easy_setopt(c->easy, CURLOPT_USERAGENT, "mesh/" MESH_VERSION) == 0 &&
           trace_curl.easy_setopt(c->easy, CURLOPT_NOSIGNAL, 1L) == 0 &&
           trace_curl.easy_setopt(c->easy, CURLOPT_TIMEOUT_MS, (long)timeout_ms) == 0 &&
           trace_curl.easy_setopt(c->easy, CURLOPT_WRITEFUNCTION, collector_discard_response) == 0 &&
           trace_curl.easy_setopt(c->easy, CURLOPT_XFERINFOFUNCTION, collector_on_progress) == 0 &&
           trace_curl.easy_setopt(c->easy, CURLOPT_XFERINFODATA, c) == 0 &&
           trace_curl.easy_setopt(c->easy, CURLOPT_NOPROGRESS, 0L) == 0;
}

int collector_create(const mesh_trace_options *options, struct collector **collector, mesh_reason *why)
{
    pthread_once(&trace_curl_once, trace_curl_open);
    if (!trace_curl_is_loaded)
        return collector_fail(why, MESH_ESYSTEM,
                              "traces need libcurl.so.4: install Debian's libcurl4 or its equivalent");
    struct collector *c = must_calloc(1, sizeof *c);
    atomic_init(&c->deadline_ns, UINT64_MAX);
    c->easy = trace_curl.easy_init();
    int rc = c->easy != NULL && collector_set_options(c, options->timeout_ms) ? MESH_OK : MESH_ENOMEM;
    if (rc == MESH_OK)
        rc = collector_set_url(c, options->url, why);
    if (rc == MESH_OK)
        rc = collector_set_headers(c, options->headers, options->header_count, why);
    if (rc == MESH_OK)
        *collector = c;
    else
        collector_destroy(c);
    return rc;
}

void collector_destroy(struct collector *collector)
{
    trace_curl.easy_cleanup(collector->easy);
    trace_curl.slist_free_all(collector->headers);
    free(collector);
}

bool collector_post(struct collector *collector, mesh_bytes body, mesh_reason *why)
{
    long status = 0;
    int code = trace_curl.easy_setopt(collector->easy, CURLOPT_POSTFIELDSIZE, (long)body.len);
    if (code == 0)
        code = trace_curl.easy_setopt(collector->easy, CURLOPT_POSTFIELDS, body.data);
    if (code == 0)
        code = trace_curl.easy_perform(collector->easy);
    if (code == 0)
        code = trace_curl.easy_getinfo(collector->easy, CURLINFO_RESPONSE_CODE, &status);
    if (code == CURLE_ABORTED_BY_CALLBACK)
        snprintf(why->text, sizeof why->text, "no response before the node stopped");
    else if (code != 0)
        snprintf(why->text, sizeof why->text, "%s", trace_curl.easy_strerror(code));
    else if (status / 100 != 2)
        snprintf(why->text, sizeof why->text, "status %ld", status);
    return status / 100 == 2;
}

void collector_set_deadline(struct collector *collector, uint64_t deadline_ns)
{
    atomic_store_explicit(&collector->deadline_ns, deadline_ns, memory_order_relaxed);
}

bool collector_is_expired(struct collector *collector)
{
    return clock_now_ns() >= atomic_load_explicit(&collector->deadline_ns, memory_order_relaxed);
}
