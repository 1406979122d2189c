/* The record of a call from another node: its form and the data for its reply. Internal to spawn.c and spawn_job.c. */
#ifndef NET_OTP_SPAWN_JOB_H
#define NET_OTP_SPAWN_JOB_H

#include "base/util/list.h"
#include "net/otp/spawn.h"

enum form {
    FORM_ERPC,     /* the outcome is sent as a DOWN, in the form that erpc expects */
    FORM_CAST,     /* the outcome is not sent */
    FORM_PROCESS,  /* the outcome is sent as a process's exit, to the monitor or link that the caller asked for */
    FORM_REX_CALL, /* the outcome is sent as the reply to a gen_call */
    FORM_REX_INFO, /* the outcome is sent as the message {rex, Reply} */
};

/* A call from another node. While its function runs, the terms point into the request. A job whose outcome is deferred
 * is saved, and then owns its terms. */
struct spawn_job {
    struct list in;           /* the entry in the list owner->jobs */
    struct spawn_peer *owner; /* the calling peer; set only in a saved job */
    uint64_t token;
    enum form form;
    uint32_t flags; /* CONTROL_SPAWN_LINKED and CONTROL_SPAWN_MONITORED, as the caller requested */
    uint64_t pid;   /* the local pid, as a number, of the spawned process or of the rpc server `rex` */
    uint32_t arity;
    mesh_bytes peer;
    mesh_bytes module;
    mesh_bytes function;
    mesh_term args; /* the arguments; a saved job drops them */
    mesh_term from; /* the caller */
    mesh_term tag;  /* the ReqId of a spawn, or the tag of a gen_call */
    mesh_term res;  /* for FORM_ERPC, the term that the caller expects as the first element of the outcome */
};

/* Returns a token that identifies the next call. It combines an unused index of spawn->jobs and a generation number. */
uint64_t job_token(struct spawn *spawn);

/* Returns the saved job with this token, or NULL. */
struct spawn_job *job_find(const struct spawn *spawn, uint64_t token);

/* Returns whether the peer has SPAWN_PER_PEER_MAX saved jobs. */
bool job_at_limit(const struct spawn *spawn, mesh_bytes peer);

/* Saves a deep copy of job. Returns false if out of memory. */
bool job_save(struct spawn *spawn, const struct spawn_job *job);

/* Removes a saved job from the table, and frees it. */
void job_remove(struct spawn *spawn, struct spawn_job *job);

#endif
