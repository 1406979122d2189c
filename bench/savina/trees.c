/* The workloads that start a process for each piece of work. A process starts with its first message, and stops when
 * it has answered. In a tree, the root has the id 1, and the children of id have those from id times their number. */
#include <string.h>

#include "savina.h"

enum { ROOT = 1 };

/* Like SAVINA_CAST, for an id that is the bytes of a number. */
#define CAST_TO(number, ...)                                                                                           \
    savina_must(                                                                                                       \
        mesh_castf(savina_node,                                                                                        \
                   (&(const mesh_request){.capability = "savina", .id = {&(const int64_t){number}, sizeof(int64_t)}}), \
                   mesh_message(__VA_ARGS__)))

static int64_t own_id(const mesh_process *self)
{
    int64_t id;
    memcpy(&id, mesh_id(self).data, sizeof id);
    return id;
}

/* ---- fjcreate: a creator sends one message to each of N new jobs ---- */

struct job {
    int64_t done;
};
MESH_FIELDS(job, done);
MESH_METHODS(job, "Job", (void, work, (mesh_process *)));

struct creator {
    int64_t created;
};
MESH_FIELDS(creator, created);
MESH_METHODS(creator, "Creator", (void, start, (void)));

int job_work(struct job *j, mesh_process *self)
{
    savina_sine();
    savina_report(++j->done);
    return mesh_stop(self, (mesh_term){0});
}

int creator_start(struct creator *c)
{
    for (; c->created < savina_n; c->created++)
        CAST_TO(c->created, job_work);
    return MESH_OK;
}

MESH_ACTOR(job);
MESH_ACTOR(creator);

static void fjcreate_start(void)
{
    savina_expect(savina_n);
    SAVINA_CAST(0, creator_start);
}

/* ---- fib: the Nth Fibonacci number, with a process for each recursive call ---- */

struct fib {
    int64_t answers, sum;
};
MESH_FIELDS(fib, answers, sum);
MESH_METHODS(fib, "Fib", (void, compute, (mesh_process *, int64_t)), (void, answer, (mesh_process *, int64_t)));

static int fib_return(mesh_process *self, int64_t value)
{
    const int64_t id = own_id(self);
    if (id == ROOT)
        savina_report(value);
    else
        CAST_TO(id / 2, fib_answer, value);
    return mesh_stop(self, (mesh_term){0});
}

int fib_compute(struct fib *f, mesh_process *self, int64_t n)
{
    (void)f;
    if (n <= 2)
        return fib_return(self, 1);
    const int64_t child = own_id(self) * 2;
    CAST_TO(child, fib_compute, n - 1);
    return CAST_TO(child + 1, fib_compute, n - 2);
}

int fib_answer(struct fib *f, mesh_process *self, int64_t value)
{
    f->sum += value;
    return ++f->answers == 2 ? fib_return(self, f->sum) : MESH_OK;
}

MESH_ACTOR(fib);

static void fib_start(void)
{
    CAST_TO(ROOT, fib_compute, savina_n);
}

/* ---- skynet: the sum of the numbers of N leaves, where N is a power of ten ---- */

struct branch {
    int64_t answers, sum;
};
MESH_FIELDS(branch, answers, sum);
MESH_METHODS(branch, "Branch", (void, compute, (mesh_process *, int64_t, int64_t)),
             (void, answer, (mesh_process *, int64_t)));

static int branch_return(mesh_process *self, int64_t value)
{
    const int64_t id = own_id(self);
    if (id == ROOT)
        savina_report(value);
    else
        CAST_TO(id / SKYNET_CHILDREN, branch_answer, value);
    return mesh_stop(self, (mesh_term){0});
}

int branch_compute(struct branch *b, mesh_process *self, int64_t first, int64_t leaves)
{
    (void)b;
    if (leaves <= 1)
        return branch_return(self, first);
    const int64_t child = own_id(self) * SKYNET_CHILDREN, each = leaves / SKYNET_CHILDREN;
    for (int64_t i = 0; i < SKYNET_CHILDREN; i++)
        CAST_TO(child + i, branch_compute, first + i * each, each);
    return MESH_OK;
}

int branch_answer(struct branch *b, mesh_process *self, int64_t value)
{
    b->sum += value;
    return ++b->answers == SKYNET_CHILDREN ? branch_return(self, b->sum) : MESH_OK;
}

MESH_ACTOR(branch);

static void skynet_start(void)
{
    CAST_TO(ROOT, branch_compute, 0, savina_n);
}

const struct savina_workload savina_trees[] = {
    {"fjcreate", fjcreate_start, {&creator_module, &job_module}},
    {"fib", fib_start, {&fib_module}},
    {"skynet", skynet_start, {&branch_module}},
    {0},
};
