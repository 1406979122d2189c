/* The Savina workloads that compute: a pipeline, and a pool of workers. */
#include "savina.h"

/* ---- sieve: the sum of the primes up to N; a filter keeps its first numbers, and passes on the later ones that none
 * of those divides ---- */

struct filter {
    uint32_t primes[SIEVE_PRIMES_EACH];
    size_t count;
    bool has_next;
};

static int filter_end(mesh_process *self, const struct filter *filter, int64_t sum)
{
    for (size_t i = 0; i < filter->count; i++)
        sum += filter->primes[i];
    if (filter->has_next)
        return SAVINA_CAST("Filter", savina_id(self) + 1, "{:end, ~i}", sum);
    savina_report(sum);
    return MESH_OK;
}

static int filter_cast(mesh_process *self, void *state, mesh_term message)
{
    struct filter *filter = state;
    uint32_t number;
    int64_t sum;
    if (mesh_match(message, "{:candidate, ~u}", &number) != MESH_OK) {
        savina_must(mesh_match(message, "{:end, ~i}", &sum));
        return filter_end(self, filter, sum);
    }
    if (savina_has_factor(filter->primes, filter->count, number))
        return MESH_OK;
    if (filter->count < SIEVE_PRIMES_EACH) {
        filter->primes[filter->count++] = number;
        return MESH_OK;
    }
    filter->has_next = true;
    return SAVINA_CAST("Filter", savina_id(self) + 1, "{:candidate, ~u}", number);
}

static int source_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    savina_must(mesh_match(message, ":start"));
    for (int64_t number = 3; number <= savina_n; number += 2)
        SAVINA_CAST("Filter", 0, "{:candidate, ~u}", number);
    return SAVINA_CAST("Filter", 0, "{:end, ~i}", 2);
}

static const mesh_module sieve_source = {.name = "Source", .handle_cast = source_cast};
static const mesh_module sieve_filter = {.name = "Filter",
                                         .state_size = sizeof(struct filter),
                                         .handle_cast = filter_cast,
                                         .max_mailbox = SAVINA_LARGE_MAILBOX};

static void sieve_start(void)
{
    SAVINA_CAST("Source", 0, ":start");
}

/* ---- nqueens: the solutions for N queens; a master deals out boards, which a worker extends by a row or solves ----
 */

struct master {
    int64_t dealt, finished, solutions;
};

static int master_cast(mesh_process *self, void *state, mesh_term message)
{
    struct master *master = state;
    mesh_bytes board;
    int64_t solutions;
    (void)self;
    if (mesh_match(message, "{:board, ~b}", &board) == MESH_OK) {
        const int64_t worker = master->dealt++ % QUEENS_WORKERS;
        return SAVINA_CAST("Solver", worker, "{:board, ~b}", board);
    }
    savina_must(mesh_match(message, "{:finished, ~i}", &solutions));
    master->solutions += solutions;
    if (++master->finished == master->dealt)
        savina_report(master->solutions);
    return MESH_OK;
}

static int solver_cast(mesh_process *self, void *state, mesh_term message)
{
    uint8_t columns[QUEENS_MAX_ROWS];
    mesh_bytes board;
    (void)self, (void)state;
    savina_must(mesh_match(message, "{:board, ~b}", &board));
    memcpy(columns, board.data, board.len);
    if (board.len == QUEENS_SPLIT_ROWS) {
        const int64_t solutions = savina_count_solutions(columns, board.len);
        return SAVINA_CAST("Master", 0, "{:finished, ~i}", solutions);
    }
    const mesh_bytes extended = {columns, board.len + 1};
    for (uint8_t column = 0; column < (uint8_t)savina_n; column++) {
        columns[board.len] = column;
        if (savina_is_safe(columns, board.len, column))
            SAVINA_CAST("Master", 0, "{:board, ~b}", extended);
    }
    return SAVINA_CAST("Master", 0, "{:finished, ~i}", 0);
}

static const mesh_module nqueens_master = {.name = "Master",
                                           .state_size = sizeof(struct master),
                                           .handle_cast = master_cast,
                                           .max_mailbox = SAVINA_LARGE_MAILBOX};
static const mesh_module nqueens_solver = {.name = "Solver", .handle_cast = solver_cast};

static void nqueens_start(void)
{
    if (savina_n < QUEENS_SPLIT_ROWS || savina_n > QUEENS_MAX_ROWS)
        savina_die("nqueens takes an N from 4 to 16");
    SAVINA_CAST("Master", 0, "{:board, ~s}", "");
}

const struct savina_workload savina_computing[] = {
    {"sieve", sieve_start, {&sieve_source, &sieve_filter}},
    {"nqueens", nqueens_start, {&nqueens_master, &nqueens_solver}},
    {0},
};
