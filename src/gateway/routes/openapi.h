/* Writes a catalog of methods (catalog.h) as OpenAPI. */
#ifndef GATEWAY_ROUTES_OPENAPI_H
#define GATEWAY_ROUTES_OPENAPI_H

#include <stdbool.h>

#include <mesh/term.h>

struct catalog;

enum { OPENAPI_MAX_OBJECTS = 200000 /* the most schemas and fields in a document */ };

/* Appends the catalog as an OpenAPI 3.1 document. Where nodes describe a method differently, it has the version of the
 * first. any_capability: the capability is a parameter of each path, for modules that no node serves. Thread-safe.
 * Errors: MESH_ETOOBIG, MESH_ENOMEM. */
int openapi_write(const struct catalog *catalog, bool any_capability, mesh_buf *out);

#endif
