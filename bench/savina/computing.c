/* The Savina workloads that compute: a pipeline, and a pool of workers. */
#include <string.h>

#include "savina.h"

/* ---- sieve: the sum of the primes up to N; a sieve keeps its first numbers, and passes on the later ones that none
 * of those divides ---- */

struct sieve {
    uint32_t primes[SIEVE_PRIMES_EACH];
    size_t count;
    int64_t next; /* 0 until it has passed a number on */
};
MESH_FIELDS(sieve, primes, count, next);
MESH_METHODS(sieve, "Sieve", (void, sift, (mesh_process *, uint32_t)), (void, end, (int64_t)));

struct feeder {
    uint32_t number;
};
MESH_FIELDS(feeder, number);
MESH_METHODS(feeder, "Feeder", (void, start, (void)));

int sieve_sift(struct sieve *s, mesh_process *self, uint32_t number)
{
    if (savina_has_factor(s->primes, s->count, number))
        return MESH_OK;
    if (s->count < SIEVE_PRIMES_EACH) {
        s->primes[s->count++] = number;
        return MESH_OK;
    }
    if (s->next == 0 && (s->next = savina_number(self) + 1) == SAVINA_IDS)
        savina_die("sieve has too few ids for this N");
    return SAVINA_CAST(s->next, sieve_sift, number);
}

int sieve_end(struct sieve *s, int64_t sum)
{
    for (size_t i = 0; i < s->count; i++)
        sum += s->primes[i];
    return s->next != 0 ? SAVINA_CAST(s->next, sieve_end, sum) : savina_done(sum);
}

int feeder_start(struct feeder *f)
{
    for (f->number = 3; f->number <= savina_n; f->number += 2)
        SAVINA_CAST(0, sieve_sift, f->number);
    return SAVINA_CAST(0, sieve_end, 2);
}

MESH_ACTOR(sieve, .max_mailbox = SAVINA_LARGE_MAILBOX);
MESH_ACTOR(feeder);

static void sieve_start(void)
{
    SAVINA_CAST(0, feeder_start);
}

/* ---- nqueens: the solutions for N queens; a master deals out boards, which a solver extends by a row or solves ----
 */

struct master {
    int64_t dealt, finished, solutions;
};
MESH_FIELDS(master, dealt, finished, solutions);
MESH_METHODS(master, "Master", (void, deal, (mesh_bytes)), (void, finish, (int64_t)));

struct solver {
    uint8_t columns[QUEENS_MAX_ROWS];
};
MESH_FIELDS(solver, columns);
MESH_METHODS(solver, "Solver", (void, solve, (mesh_bytes)));

int master_deal(struct master *m, mesh_bytes board)
{
    const int64_t solver = m->dealt++ % QUEENS_WORKERS;
    return SAVINA_CAST(solver, solver_solve, board);
}

int master_finish(struct master *m, int64_t solutions)
{
    m->solutions += solutions;
    return ++m->finished == m->dealt ? savina_done(m->solutions) : MESH_OK;
}

int solver_solve(struct solver *s, mesh_bytes board)
{
    memcpy(s->columns, board.data, board.len);
    if (board.len == QUEENS_SPLIT_ROWS) {
        const int64_t solutions = savina_count_solutions(s->columns, board.len);
        return SAVINA_CAST(0, master_finish, solutions);
    }
    const mesh_bytes extended = {s->columns, board.len + 1};
    for (uint8_t column = 0; column < (uint8_t)savina_n; column++) {
        s->columns[board.len] = column;
        if (savina_is_safe(s->columns, board.len, column))
            SAVINA_CAST(0, master_deal, extended);
    }
    return SAVINA_CAST(0, master_finish, 0);
}

MESH_ACTOR(master, .max_mailbox = SAVINA_LARGE_MAILBOX);
MESH_ACTOR(solver);

static void nqueens_start(void)
{
    if (savina_n < QUEENS_SPLIT_ROWS || savina_n > QUEENS_MAX_ROWS)
        savina_die("nqueens takes an N from 4 to 16");
    SAVINA_CAST(0, master_deal, mesh_str(""));
}

const struct savina_workload savina_computing[] = {
    {"sieve", sieve_start, {&feeder_module, &sieve_module}},
    {"nqueens", nqueens_start, {&master_module, &solver_module}},
    {0},
};
