/* The blocking HTTP client, on libcurl's easy interface: see web_client.h. */
#include "base/web/web_client.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "base/web/web_curl.h"

bool web_client_load(void)
{
    return web_curl_load();
}

/* ---- Preparing the requests ---- */

struct web_client {
    void *easy;
    struct curl_slist *headers;
    mesh_buf body;
    size_t max_body_bytes;
    bool (*is_cancelled)(void *context);
    void *context;
};

/* Any other result than the chunk's size ends the transfer. */
static size_t web_client_on_body(const char *data, size_t size, size_t count, void *client)
{
    struct web_client *c = client;
    const size_t len = min_u64(size * count, c->max_body_bytes - c->body.len);
    return mesh_buf_append(&c->body, data, len) == MESH_OK ? len : 0;
}

static int web_client_on_progress(void *client, int64_t to_get, int64_t got, int64_t to_send, int64_t sent)
{
    const struct web_client *c = client;
    (void)to_get;
    (void)got;
    (void)to_send;
    (void)sent;
    return c->is_cancelled(c->context);
}

static int web_client_set_url(struct web_client *c, const char *text)
{
    void *url = libcurl.url();
    if (url == NULL)
        return MESH_ENOMEM;
    const bool is_valid = libcurl.url_set(url, CURLUPART_URL, text, 0) == 0;
    libcurl.url_cleanup(url);
    return is_valid && libcurl.easy_setopt(c->easy, CURLOPT_URL, text) == 0 ? MESH_OK : MESH_EINVAL;
}

bool web_client_add_header(struct web_client *client, const char *name, const char *value)
{
    return web_curl_add_header(client->easy, &client->headers, mesh_str(name), mesh_str(value));
}

static bool web_client_set_options(struct web_client *c, const struct web_options *o)
{
    return web_curl_configure(c->easy, o->agent, o->ca_file, o->cert_file, o->key_file, o->ignores_proxy) &&
           libcurl.easy_setopt(c->easy, CURLOPT_TIMEOUT_MS, o->timeout_ms < INT32_MAX ? (long)o->timeout_ms : 0L) ==
               0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_WRITEFUNCTION, web_client_on_body) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_WRITEDATA, c) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_XFERINFOFUNCTION, web_client_on_progress) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_XFERINFODATA, c) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_NOPROGRESS, 0L) == 0;
}

int web_client_create(const struct web_options *options, struct web_client **client)
{
    struct web_client *c = must_malloc(sizeof *c);
    *c = (struct web_client){.easy = libcurl.easy_init(),
                             .max_body_bytes = options->max_body_bytes,
                             .is_cancelled = options->is_cancelled,
                             .context = options->context};
    mesh_buf_init(&c->body);
    /* Without Expect, libcurl does not wait for "100 Continue" before a large body. */
    const bool is_set =
        c->easy != NULL && web_client_set_options(c, options) && web_client_add_header(c, "Expect", NULL);
    const int rc = is_set ? web_client_set_url(c, options->url) : MESH_ENOMEM;
    if (rc == MESH_OK)
        *client = c;
    else
        web_client_destroy(c);
    return rc;
}

void web_client_destroy(struct web_client *client)
{
    if (client == NULL)
        return;
    libcurl.easy_cleanup(client->easy);
    libcurl.slist_free_all(client->headers);
    mesh_buf_fini(&client->body);
    free(client);
}

/* ---- Sending ---- */

/* Describes a transfer that has ended with libcurl's `code`. */
static struct web_response web_client_response(struct web_client *c, int code)
{
    const char *type = NULL;
    long status = 0;
    (void)libcurl.easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &status);
    (void)libcurl.easy_getinfo(c->easy, CURLINFO_CONTENT_TYPE, &type);
    return (struct web_response){.outcome = code == 0                            ? WEB_COMPLETE
                                            : code == CURLE_ABORTED_BY_CALLBACK  ? WEB_CANCELLED
                                            : web_curl_is_connection_error(code) ? WEB_BROKEN
                                                                                 : WEB_FAILED,
                                 .failure = c->body.len == c->max_body_bytes ? "the response is too large"
                                                                             : libcurl.easy_strerror(code),
                                 .status = (unsigned)status,
                                 .type = type != NULL ? type : "",
                                 .retry_after_ms = web_curl_retry_after_ms(c->easy),
                                 .body = mesh_buf_bytes(&c->body)};
}

/* `code` is the result of setting the method. */
static struct web_response web_client_send(struct web_client *c, int code)
{
    if (code != 0)
        return (struct web_response){.outcome = WEB_FAILED, .failure = libcurl.easy_strerror(code), .type = ""};
    mesh_buf_clear(&c->body);
    return web_client_response(c, libcurl.easy_perform(c->easy));
}

struct web_response web_client_get(struct web_client *client)
{
    return web_client_send(client, libcurl.easy_setopt(client->easy, CURLOPT_HTTPGET, 1L));
}

struct web_response web_client_post(struct web_client *client, mesh_bytes body)
{
    const int code = libcurl.easy_setopt(client->easy, CURLOPT_POSTFIELDSIZE, (long)body.len);
    return web_client_send(client, code != 0 ? code : libcurl.easy_setopt(client->easy, CURLOPT_POSTFIELDS, body.data));
}
