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

struct web_client {
    void *easy;
    struct curl_slist *headers;
    mesh_buf body;
    struct web_options options; /* a shallow copy, whose strings may have been freed and must not be used */
};

/* libcurl's write callback. Any result other than the chunk's size ends the transfer. */
static size_t web_client_on_body(const char *data, size_t size, size_t count, void *client)
{
    struct web_client *c = client;
    const size_t len = min_u64(size * count, c->options.max_body_bytes - c->body.len);
    return mesh_buf_append(&c->body, data, len) == MESH_OK ? len : 0;
}

static int web_client_on_progress(void *client, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent)
{
    const struct web_client *c = client;
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return c->options.is_cancelled(c->options.context);
}

bool web_client_add_header(struct web_client *client, const char *name, const char *value)
{
    return web_curl_add_header(client->easy, &client->headers, mesh_str(name), mesh_str(value));
}

static bool web_client_set_options(struct web_client *c, const struct web_options *o)
{
    return web_curl_configure(c->easy, o->agent, o->ca_file, o->cert_file, o->key_file, o->ignores_proxy) &&
           libcurl.easy_setopt(c->easy, CURLOPT_URL, o->url) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_TIMEOUT_MS, o->timeout_ms < INT32_MAX ? o->timeout_ms : 0L) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_WRITEFUNCTION, web_client_on_body) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_WRITEDATA, c) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_XFERINFOFUNCTION, web_client_on_progress) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_XFERINFODATA, c) == 0 &&
           libcurl.easy_setopt(c->easy, CURLOPT_NOPROGRESS, 0L) == 0;
}

int web_client_create(const struct web_options *options, struct web_client **client)
{
    struct web_client *c = must_malloc(sizeof *c);
    *c = (struct web_client){.easy = libcurl.easy_init(), .options = *options};
    mesh_buf_init(&c->body);
    CURLU *url = libcurl.url();
    /* Suppressing the Expect header keeps libcurl from waiting for "100 Continue" before a large body. */
    const bool is_set = url != NULL && c->easy != NULL && web_client_set_options(c, options) &&
                        web_client_add_header(c, "Expect", NULL);
    const int rc = !is_set                                                     ? MESH_ENOMEM
                   : libcurl.url_set(url, CURLUPART_URL, options->url, 0) == 0 ? MESH_OK
                                                                               : MESH_EINVAL;
    libcurl.url_cleanup(url);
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

static struct web_response web_client_send(struct web_client *c)
{
    const char *type = NULL;
    long status = 0;
    mesh_buf_clear(&c->body);
    const CURLcode code = libcurl.easy_perform(c->easy);
    (void)libcurl.easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &status);
    (void)libcurl.easy_getinfo(c->easy, CURLINFO_CONTENT_TYPE, &type);
    return (struct web_response){.outcome = code == 0                            ? WEB_COMPLETE
                                            : code == CURLE_ABORTED_BY_CALLBACK  ? WEB_CANCELLED
                                            : web_curl_is_connection_error(code) ? WEB_BROKEN
                                                                                 : WEB_FAILED,
                                 .failure = c->body.len == c->options.max_body_bytes ? "the response is too large"
                                                                                     : libcurl.easy_strerror(code),
                                 .status = (unsigned)status,
                                 .type = type != NULL ? type : "",
                                 .retry_after_ms = web_curl_retry_after_ms(c->easy),
                                 .body = mesh_buf_bytes(&c->body)};
}

struct web_response web_client_get(struct web_client *client)
{
    (void)libcurl.easy_setopt(client->easy, CURLOPT_HTTPGET, 1L); /* allocates nothing, so it cannot fail */
    return web_client_send(client);
}

struct web_response web_client_post(struct web_client *client, mesh_bytes body)
{
    (void)libcurl.easy_setopt(client->easy, CURLOPT_POSTFIELDSIZE, (long)body.len);
    (void)libcurl.easy_setopt(client->easy, CURLOPT_POSTFIELDS, body.data);
    return web_client_send(client);
}
