/* The set of a node's transfers, and the engine that runs them. transfer.h describes a single transfer. */
#ifndef ACTOR_FETCH_TRANSFERS_H
#define ACTOR_FETCH_TRANSFERS_H

#include <mesh/error.h>
#include <mesh/stats.h>

struct fetches;
struct runtime;
struct services;
struct transfer_engine;

/* Call transfers_stop, which ends the engine, after the last process has ended, and transfers_destroy after
 * runtime_fini. */
struct fetches *transfers_create(struct runtime *rt, struct services *services);
void transfers_stop(struct fetches *fetches);
void transfers_destroy(struct fetches *fetches);

/* Replaces the HTTP engine. Call it before the first fetch. */
void transfers_set_engine(struct fetches *fetches, const struct transfer_engine *engine);

/* Starts the HTTP engine, unless there is one. The error MESH_ESYSTEM is explained in `why`. Thread-safe. */
int transfers_open_engine(struct fetches *fetches, mesh_reason *why);

/* Sets the numbers of open and waiting transfers in *stats. Thread-safe. */
void transfers_read_stats(struct fetches *fetches, mesh_stats *stats);

#endif
