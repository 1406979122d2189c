/* The HTTP client for outside services, on libcurl. A client sends one request at a time to one URL, and reuses its
 * connection. It always verifies certificates. It follows no redirect, because headers may hold secrets, and the caller
 * has checked only this URL. One thread at a time uses a client. */
#ifndef BASE_WEB_WEB_CLIENT_H
#define BASE_WEB_WEB_CLIENT_H

#include <mesh/term.h>

/* Names the library that is missing or too old, for the end of an error message. */
#define WEB_CLIENT_LIBRARY "libcurl.so.4, version 7.76 or later: install Debian's libcurl4 or its equivalent, and zlib"

struct web_client;

struct web_options {
    const char *url; /* the URL of all requests; the caller has checked its scheme */
    const char *agent;
    const char *ca_file;                 /* a file of CA certificates that replaces the system's; may be NULL */
    const char *cert_file, *key_file;    /* the client's certificate and key; may be NULL */
    bool ignores_proxy;                  /* ignores the proxy environment variables, which libcurl otherwise obeys */
    uint32_t timeout_ms;                 /* the time limit for a whole request */
    size_t max_body_bytes;               /* a response with a longer body fails */
    bool (*is_cancelled)(void *context); /* called at least once a second during a request; true cancels it */
    void *context;
};

enum web_outcome {
    WEB_COMPLETE, /* the response is complete, with any HTTP status */
    WEB_BROKEN,   /* the connection has failed or timed out */
    WEB_CANCELLED,
    WEB_FAILED, /* the request failed in a way that a retry does not fix, such as a refused certificate */
};

/* A response, or as much of it as has arrived. Its pointers stay valid until the client's next request. */
struct web_response {
    enum web_outcome outcome;
    const char *failure;     /* a constant text that says why the response is not complete */
    unsigned status;         /* the HTTP status, or 0 if none has arrived */
    const char *type;        /* the value of Content-Type, or "" */
    uint64_t retry_after_ms; /* the delay that the Retry-After header asks for, or 0 */
    mesh_bytes body;
};

/* Loads libcurl, if it is not loaded yet. The other functions require that this has returned true. Thread-safe. */
bool web_client_load(void);

/* Creates a client with a copy of the options, without connecting. Errors: MESH_EINVAL (a bad URL), MESH_ENOMEM. */
int web_client_create(const struct web_options *options, struct web_client **client);

/* Closes the connection and frees the client. client may be NULL. */
void web_client_destroy(struct web_client *client);

/* Adds a header, which the caller has checked, to all later requests. Returns false if memory is exhausted. */
bool web_client_add_header(struct web_client *client, const char *name, const char *value);

/* These send a request, and block until it has ended. */
struct web_response web_client_get(struct web_client *client);
struct web_response web_client_post(struct web_client *client, mesh_bytes body);

#endif
