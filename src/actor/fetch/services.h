/* The services and secrets of a node, and the validation of requests.
 *
 * A saved request names its service and has only a path. The address and the credentials are added by services_prepare,
 * just before a send, so they reach no store, export, log or span. No error text contains a secret or the value of a
 * header. All functions are thread-safe. */
#ifndef ACTOR_FETCH_SERVICES_H
#define ACTOR_FETCH_SERVICES_H

#include <stdint.h>

#include <mesh/services.h>
#include <mesh/term.h>

#include "base/web/web_engine.h"
#include "base/web/web_url.h"

struct logger;
struct services;

enum { SERVICES_HEADERS_BYTES_MAX = 32 << 10, SERVICES_LANE_SIZE = 320 };

/* A request as a process gives it, before its service's address and headers are added. */
struct services_request {
    mesh_bytes service; /* the service's name; if it is empty, url is absolute and untrusted */
    mesh_bytes method;
    mesh_bytes url;    /* for a service: a path that begins with "/", with an optional query; or empty */
    mesh_term headers; /* a valid term, which must be a list of {Name, Value} */
};

/* The transfers that share a limit: those of one service, or those to one origin of absolute URLs. */
struct services_lane {
    char name[SERVICES_LANE_SIZE]; /* the service's name, or else "scheme://host:port" in lower case */
    uint32_t max_transfers;        /* the service's limit on open transfers; 0 for an origin */
};

/* A request as it is sent. */
struct services_prepared {
    char *method, *url;
    mesh_buf headers;       /* the request's headers and then the service's, which replace any of the same name */
    struct web_route route; /* points into the services, and is valid as long as they are */
};

struct services *services_create(struct logger *log);
void services_destroy(struct services *services);

/* These implement the functions of mesh/services.h, which have already checked the pointers. A secret is read from
 * `path`, or is `value` if path is NULL. */
int services_add_secret(struct services *services, const char *name, const char *path, mesh_bytes value,
                        mesh_reason *why);
int services_read_secret(struct services *services, const char *name, mesh_buf *value);
int services_add(struct services *services, const char *name, const mesh_service_options *options, mesh_reason *why);
int services_allow(struct services *services, const char *const *ranges, size_t count, mesh_reason *why);

/* Validates a request, and sets *lane. Errors, which fill why: MESH_ENOSERVICE, MESH_EBADURL, MESH_EBADHEADER, and
 * MESH_EINVAL for the method. */
int services_check(struct services *services, const struct services_request *request, struct services_lane *lane,
                   mesh_reason *why);

/* Completes a request that has passed services_check. It may reread the file of a secret, so hold no lock. Errors,
 * which fill why: MESH_ENOSERVICE, MESH_ENOMEM. After a success, and only then, call services_release, which wipes the
 * credentials. */
int services_prepare(struct services *services, const struct services_request *request,
                     struct services_prepared *prepared, mesh_reason *why);
void services_release(struct services_prepared *prepared);

#endif
