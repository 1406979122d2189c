/* The interface of the job service. Each tenant is a capability, with a Queue and a Report of the id "main". */
#ifndef JOBS_JOBS_H
#define JOBS_JOBS_H

#include <mesh/actor.h>

enum {
    JOBS_QUOTA = 32, /* a tenant's jobs that may be unfinished */
    JOB_MAX_MS = 1000,
};

struct queue {
    int64_t accepted, finished, failed;
};
MESH_FIELDS(queue, accepted, finished, failed);

struct usage {
    int64_t jobs, ms;
};
MESH_FIELDS(usage, jobs, ms);

// clang-format off
MESH_METHODS(queue, "Queue",
    (int64_t, submit, (mesh_process *, int)), /* takes the job's length in ms, and returns its number */
    (void, finish, (void)),                   /* for the workers */
    (struct queue, show, (void), const));

MESH_METHODS(report, "Report",
    (struct usage, next, (mesh_process *))); /* the usage since the previous report */
// clang-format on

#endif
