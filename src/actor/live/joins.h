/* The joins of an endpoint, and the streams that serve them. endpoint.h has the rules. */
#ifndef ACTOR_LIVE_JOINS_H
#define ACTOR_LIVE_JOINS_H

#include <stdint.h>

#include <mesh/endpoint.h>
#include <mesh/term.h>

/* These functions run in the endpoint's handler. */
void joins_on_message(mesh_endpoint *e, mesh_term message);
void joins_on_gap(mesh_endpoint *e, uint64_t stream); /* stream 0 means all streams */
void joins_on_tick(mesh_endpoint *e);
void joins_end_all(mesh_endpoint *e);

/* Frees the joins and rooms of an endpoint whose process has ended. */
void joins_fini(mesh_endpoint *e);

#endif
