/* Restarts the awake processes that have a stored beacon (awake_beacon.h), as their shards arrive.
 *
 * A background job scans the store for beacons, and due.h wakes their processes. The scan is repeated until all those
 * processes run, since a start can fail. A quarantined process is left out. A durable process changes its beacon in its
 * own steps, so the beacon is saved with the state that a caller has seen. */
#ifndef ACTOR_DURABLE_AWAKE_RESTART_H
#define ACTOR_DURABLE_AWAKE_RESTART_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/process/fate.h"
#include "actor/runtime/scheduler/background.h"

struct coroutine;
struct gate;
struct message;
struct module;
struct rows;
struct runtime;
struct step;
struct store_row;

struct awake_scans {
    struct background job;
    _Atomic uint32_t passes; /* the number of scans since the last request; sequentially consistent */
};

void awake_init_scans(struct awake_scans *scans, struct runtime *rt);

/* Whether a module has snapshots, and is `.awake` or can have ties. */
bool awake_may_have_beacon(const struct module *module);

/* Requests a scan, because shards have arrived or a process has crashed. Thread-safe. */
void awake_request_scan(struct runtime *rt, uint32_t delay_ms);

/* ---- In a step of a durable process ---- */

/* Deletes the beacon and the ties. rows may be NULL, and need not be a step's. Errors: MESH_ENOMEM. */
int awake_drop_rows(struct rows *rows);

/* Updates the beacon before a step saves the state of a process that is `.awake` or has had ties. Errors:
 * MESH_ENOMEM. */
int awake_end_step(struct coroutine *c);

/* Deletes the beacon of a dormant process that is forgotten, or is no longer awake. */
void awake_drop_stale_beacon(struct step *s);

/* A source of due work for the agenda (delivery/agenda.h): starts the module of a dormant process that has a beacon. */
uint64_t awake_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row);
enum fate awake_restart(struct step *s, struct message *m, const struct store_row *row);

#endif
