/* The set of a node's transfers, and the engine that runs them. transfer.h describes a single transfer. */
#ifndef ACTOR_FETCH_TRANSFERS_H
#define ACTOR_FETCH_TRANSFERS_H

#include <mesh/error.h>
#include <mesh/stats.h>

struct fetches;
struct runtime;
struct services;
struct transfer_engine;

/* transfers_stop ends the engine after the last process, and transfers_destroy follows runtime_fini. */
struct fetches *transfers_create(struct runtime *rt, struct services *services);
void transfers_stop(struct fetches *fetches);
void transfers_destroy(struct fetches *fetches);

/* Replaces the engine, before the first fetch. */
void transfers_set_engine(struct fetches *fetches, const struct transfer_engine *engine);

/* Starts the engine, unless there is one. MESH_ESYSTEM fills why. Thread-safe. */
int transfers_open_engine(struct fetches *fetches, mesh_reason *why);

/* Thread-safe. */
void transfers_read_stats(struct fetches *fetches, mesh_stats *stats);

#endif
