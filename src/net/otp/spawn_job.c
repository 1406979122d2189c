/* Table of remote calls with deferred outcomes, indexed by token and by calling peer. */
#include "net/otp/spawn_job.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"

struct spawn_peer {
    struct spawn_peer *next;
    struct list jobs; /* newest first */
    uint32_t count;
    char name[NAME_MAX_BYTES + 1];
};

/* ---- tokens ------------------------------------------------------------------------------------------------------ */

uint64_t job_token(struct spawn *spawn)
{
    while (spawn->free < spawn->cap && spawn->jobs[spawn->free])
        spawn->free++;
    if (spawn->free == spawn->cap)
        ARRAY_MUST_GROW(spawn->jobs, spawn->cap, 64); /* the limit on each peer's deferred calls bounds the growth */
    if (++spawn->last == 0)
        spawn->last = 1;
    return (uint64_t)spawn->last << 32 | spawn->free;
}

struct spawn_job *job_find(const struct spawn *spawn, uint64_t token)
{
    const uint32_t place = (uint32_t)token;
    struct spawn_job *job = place < spawn->cap ? spawn->jobs[place] : NULL;
    return job && job->token == token ? job : NULL;
}

/* ---- saved jobs -------------------------------------------------------------------------------------------------- */

static struct spawn_peer *spawn_job_peer_find(const struct spawn *spawn, mesh_bytes name)
{
    for (struct spawn_peer *p = spawn->peers; p; p = p->next)
        if (bytes_equal(mesh_str(p->name), name))
            return p;
    return NULL;
}

bool job_at_limit(const struct spawn *spawn, mesh_bytes name)
{
    const struct spawn_peer *p = spawn_job_peer_find(spawn, name);
    return p && p->count >= SPAWN_PER_PEER_MAX;
}

static struct spawn_peer *spawn_job_peer_make(struct spawn *spawn, mesh_bytes name)
{
    struct spawn_peer *p = spawn_job_peer_find(spawn, name);
    if (p)
        return p;
    p = must_calloc(1, sizeof *p);
    memcpy(p->name, name.data, name.len);
    list_init(&p->jobs);
    p->next = spawn->peers;
    spawn->peers = p;
    return p;
}

static void job_free(struct spawn_job *job)
{
    mesh_term_release(&job->from);
    mesh_term_release(&job->tag);
    mesh_term_release(&job->res);
    free(job);
}

void job_remove(struct spawn *spawn, struct spawn_job *job)
{
    const uint32_t place = (uint32_t)job->token;
    assert(spawn->jobs[place] == job);
    list_unlink(&job->in);
    job->owner->count--;
    spawn->jobs[place] = NULL;
    if (place < spawn->free)
        spawn->free = place;
    job_free(job);
}

/* Replaces a view with a copy. Returns false if out of memory. */
static bool spawn_job_copy_term(mesh_term *term)
{
    mesh_term copy = {NULL, 0, NULL};
    int error = term->len > 0 ? mesh_term_keep(*term, &copy) : MESH_OK;
    *term = copy;
    return error == MESH_OK;
}

bool job_save(struct spawn *spawn, const struct spawn_job *job)
{
    /* The names follow the struct. An atom has at most 1020 bytes. */
    struct spawn_job *copy = must_calloc(1, sizeof *copy + job->module.len + job->function.len);
    uint8_t *names = (uint8_t *)(copy + 1);
    *copy = *job;
    copy->args = (mesh_term){NULL, 0, NULL};
    copy->module = bytes_pack(&names, job->module);
    copy->function = bytes_pack(&names, job->function);
    bool from = spawn_job_copy_term(&copy->from), tag = spawn_job_copy_term(&copy->tag),
         res = spawn_job_copy_term(&copy->res);
    if (!from || !tag || !res) {
        job_free(copy);
        return false;
    }
    struct spawn_peer *owner = spawn_job_peer_make(spawn, job->peer);
    assert(owner->count < SPAWN_PER_PEER_MAX && spawn->jobs[(uint32_t)copy->token] == NULL);
    copy->owner = owner;
    copy->peer = mesh_str(owner->name);
    list_append(owner->jobs.next, &copy->in);
    owner->count++;
    spawn->jobs[(uint32_t)copy->token] = copy;
    return true;
}

void spawn_peer_down(struct spawn *spawn, mesh_bytes peer)
{
    for (struct spawn_peer **at = &spawn->peers; *at; at = &(*at)->next) {
        struct spawn_peer *p = *at;
        if (bytes_equal(mesh_str(p->name), peer)) {
            *at = p->next;
            LIST_FOR_EACH_SAFE (struct spawn_job, job, &p->jobs, in)
                job_remove(spawn, job);
            free(p);
            return;
        }
    }
}

void spawn_fini(struct spawn *spawn)
{
    while (spawn->peers)
        spawn_peer_down(spawn, mesh_str(spawn->peers->name));
    spawn_table_fini(&spawn->table);
    free(spawn->jobs);
}

bool spawn_abandon(struct spawn *spawn, mesh_bytes peer, uint64_t pid, mesh_term ref)
{
    const struct spawn_peer *p = spawn_job_peer_find(spawn, peer);
    if (!p)
        return false;
    LIST_FOR_EACH (struct spawn_job, job, &p->jobs, in)
        if (job->flags & CONTROL_SPAWN_MONITORED && job->pid == pid && mesh_term_equal(job->tag, ref)) {
            job_remove(spawn, job);
            return true;
        }
    return false;
}
