/* The subjects that cause the most requests, sockets and messages, in constant memory. It uses the Misra-Gries
 * algorithm with counts that decay: a subject that causes over 1/32 of the total is always found, and its rate is never
 * overestimated. Thread-safe. */
#ifndef GATEWAY_HTTP_SUBJECTS_H
#define GATEWAY_HTTP_SUBJECTS_H

#include <pthread.h>

#include <mesh/term.h>

enum { SUBJECTS_TRACKED = 32, SUBJECTS_REPORTED = 5, SUBJECTS_NAME_MAX = 255 /* the limit in a token */ };

/* Initialize the lock, and zero the rest. */
struct subjects {
    pthread_mutex_t lock; /* a leaf lock: no other lock is taken under it */
    struct subject {
        double count; /* the decaying count, or 0 if the entry is unused */
        size_t len;
        char name[SUBJECTS_NAME_MAX]; /* empty for the anonymous clients */
    } at[SUBJECTS_TRACKED];
};

void subjects_count(struct subjects *all, mesh_bytes name, unsigned amount);

/* Builds [%{subject, per_s}], highest first, and lets the counts decay. Call it once a second. Errors: MESH_ENOMEM. */
int subjects_report(struct subjects *all, mesh_buf *out);

#endif
