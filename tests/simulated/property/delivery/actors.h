/* The typed modules that carry out a program (program.h), and the functions with which the client calls them.
 *
 * The modules are written as a beginner would: they set nothing but `durable`, take no handle of a timer, and make no
 * call to pace their casts. They report each send and each handler to the ledger. */
#ifndef TESTS_PROPERTY_DELIVERY_ACTORS_H
#define TESTS_PROPERTY_DELIVERY_ACTORS_H

#include <mesh.h>

#include "simulated/property/delivery/program.h"

#define ACTORS_CAPABILITY "app"

enum { ACTORS_PATIENCE_MS = 300000 }; /* longer than all handlers of a program take together */

/* The totals in an actor's final state. */
struct outcome {
    int64_t sum;       /* the sum of the hashes of the jobs that the actor has received by id or from a timer */
    int64_t sends;     /* the number of jobs that the handlers of those jobs have sent */
    int64_t last_news; /* a bit for each channel on which the actor has received the client's final message */
    /* The number of changes by any letter. It differs between runs, since an actor may miss a channel's letters while
     * it moves. */
    int64_t changes;
};

void actors_register(mesh_node *node);

/* Sends a job as the client, and returns the result. */
int actors_send(mesh_node *node, int job, enum means means);

/* If the program lowers max_shard, starts an actor with a waiting cast that the ledger does not track. That is needed
 * because a call evicts no process from a full shard. */
void actors_make_room(mesh_node *node, int actor);

int actors_read(mesh_node *node, int actor, struct outcome *outcome);

#endif
