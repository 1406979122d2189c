/* Durability demo: a program with accounts is repeatedly killed under load, and no acknowledged deposit is lost.
 *
 *      bank [--kills N] [--ms MILLISECONDS] [--quarantine-ms MILLISECONDS] FILE
 *
 * This program starts a child that keeps the accounts in the store FILE. There, 200 customers deposit one cent at a
 * time, and count their acknowledged deposits in shared memory. Other customers, the savers, start with 100 euros each
 * and transfer money to each other. After a while the child is killed with -9 and restarted. At the end each account
 * must hold every acknowledged cent and no cent that was never deposited, and the savers' total must be unchanged.
 *
 * In every other child the module is `.short_lived`, so both kinds of posts are interrupted, and wait together.
 *
 * A transfer that was being credited during a kill is suspected of having caused it, and waits for the quarantine time
 * (30 s by default). None of them may be given up, because all are innocent. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "account.h"

enum { ACCOUNTS = 2000, CUSTOMERS = 200, SAVERS = 200, TRANSFERERS = 50, SAVINGS = 10000 };

/* Counters in memory that parent and child share. */
struct books {
    _Atomic uint64_t begun[ACCOUNTS], answered[ACCOUNTS]; /* cents */
    _Atomic uint64_t total;                               /* acknowledged deposits of all customers */
    _Atomic uint64_t transfers;                           /* acknowledged transfers between savers */
    _Atomic uint64_t failed;                              /* calls that failed unexpectedly */
    _Atomic uint64_t returned;                            /* posts that came back to their senders */
};

static struct books *shared_books;
static uint32_t quarantine_ms = 30000;
static bool short_lived;

static uint64_t now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* ---- The child, which runs the accounts ---- */

enum { ID_SIZE = 16 };

/* Returns the address of an account such as "saver7". It points into `id`. */
static mesh_request account_of(const char *who, unsigned number, char id[ID_SIZE])
{
    snprintf(id, ID_SIZE, "%s%u", who, number);
    return (mesh_request){.capability = "accounts", .id = mesh_str(id)};
}

static int read_balance(mesh_node *node, const char *who, unsigned number, int64_t *balance)
{
    char id[ID_SIZE];
    const mesh_request account = account_of(who, number, id);
    return mesh_invoke(node, &account, NULL, account_balance, balance);
}

static int deposit(mesh_node *node, const char *who, unsigned number, int64_t cents)
{
    char id[ID_SIZE];
    const mesh_request account = account_of(who, number, id);
    return mesh_invoke(node, &account, NULL, account_deposit, cents, NULL);
}

struct customer {
    struct books *books;
    unsigned number;
};

static int pay_in(mesh_node *node, void *arg)
{
    struct customer *c = arg;
    int error = MESH_OK;
    for (unsigned i = c->number; error == MESH_OK; i += CUSTOMERS) {
        const unsigned to = i % ACCOUNTS;
        atomic_fetch_add(&c->books->begun[to], 1);
        error = deposit(node, "customer", to, 1);
        if (error == MESH_OK) {
            atomic_fetch_add(&c->books->answered[to], 1);
            atomic_fetch_add(&c->books->total, 1);
        }
    }
    atomic_fetch_add(&c->books->failed, 1);
    fprintf(stderr, "bank: a customer was told %s\n", mesh_error_name(error));
    return error;
}

static int transfer(mesh_node *node, void *arg)
{
    struct customer *c = arg;
    int error = MESH_OK;
    for (unsigned i = c->number; error == MESH_OK; i = i * 7 + 1) {
        char payer_id[ID_SIZE], payee_id[ID_SIZE];
        const mesh_request payer = account_of("saver", i % SAVERS, payer_id);
        snprintf(payee_id, sizeof payee_id, "saver%u", i / SAVERS % SAVERS);
        error = mesh_invoke(node, &payer, NULL, account_transfer, payee_id, 1 + i % 100, NULL);
        if (error == MESH_OK)
            atomic_fetch_add(&c->books->transfers, 1);
        else if (error == MESH_EREFUSED) /* insufficient funds */
            error = MESH_OK;
    }
    atomic_fetch_add(&c->books->failed, 1);
    fprintf(stderr, "bank: a saver was told %s\n", mesh_error_name(error));
    return error;
}

/* An account refunds a returned post, so the balances would not show it. */
static int count_returned(mesh_process *self, void *state, mesh_term message)
{
    atomic_fetch_add(&shared_books->returned, 1);
    return account_module.handle_returned(self, state, message);
}

static mesh_node *open_bank(const char *file, mesh_store **store)
{
    mesh_reason why;
    mesh_node *node = NULL;
    if (mesh_store_open(file, store, &why) != MESH_OK) {
        fprintf(stderr, "bank: %s\n", why.text);
        return NULL;
    }
    const mesh_node_options options = {
        .size = sizeof options, .store = *store, .quarantine_ms = quarantine_ms, .log_level = MESH_LOG_ERROR};
    mesh_module counting = account_module;
    counting.handle_returned = count_returned;
    counting.short_lived = short_lived;
    int error = mesh_node_start(&options, &node);
    error = error ? error : mesh_register_module(node, &counting);
    error = error ? error : mesh_register_capability(node, "accounts", NULL);
    if (error == MESH_OK)
        return node;
    fprintf(stderr, "bank: %s\n", mesh_strerror(error));
    return NULL;
}

static int serve(const char *file, struct books *books)
{
    static struct customer customers[CUSTOMERS + TRANSFERERS];
    mesh_store *store;
    mesh_node *node = open_bank(file, &store);
    for (unsigned i = 0; node != NULL && i < CUSTOMERS + TRANSFERERS; i++) {
        customers[i] = (struct customer){books, i};
        if (mesh_spawn(node, i < CUSTOMERS ? pay_in : transfer, &customers[i], NULL) != MESH_OK)
            return 1;
    }
    while (node != NULL)
        pause(); /* until it is killed */
    return 1;
}

/* ---- The parent, which kills the child and audits the accounts ---- */

static bool kill_once(const char *file, struct books *books, unsigned number, unsigned ms)
{
    const uint64_t before = atomic_load(&books->total), start_us = now_us();
    short_lived = number % 2 == 0;
    const pid_t child = fork();
    if (child == 0)
        _exit(serve(file, books));
    while (child > 0 && atomic_load(&books->total) == before && waitpid(child, NULL, WNOHANG) == 0 &&
           now_us() - start_us < 60000000)
        usleep(100);
    const uint64_t first_us = now_us();
    usleep(ms * 1000);
    int status = 0;
    if (child <= 0 || kill(child, SIGKILL) != 0 || waitpid(child, &status, 0) != child || !WIFSIGNALED(status)) {
        fprintf(stderr, "bank: the program with the accounts has ended by itself\n");
        return false;
    }
    const uint64_t answered = atomic_load(&books->total) - before;
    printf("  Run %2u: serving after %4.0f ms, killed after %7" PRIu64 " deposits (%.0f a second)\n", number,
           (double)(first_us - start_us) / 1000, answered, (double)answered * 1e6 / (double)(now_us() - first_us));
    fflush(stdout);
    return true;
}

static bool close_bank(mesh_node *node, mesh_store *store)
{
    return node != NULL && mesh_node_stop(node) == MESH_OK && mesh_store_close(store) == MESH_OK;
}

/* Deposits the savers' initial balances. */
static bool found(const char *file)
{
    mesh_store *store;
    mesh_node *node = open_bank(file, &store);
    for (unsigned i = 0; node != NULL && i < SAVERS; i++)
        if (deposit(node, "saver", i, SAVINGS) != MESH_OK)
            return false;
    return close_bank(node, store);
}

/* Returns the savers' total balance. Transfers that were in flight at the last kill arrive after the restart, or
 * after the quarantine time. */
static int64_t sum_up(mesh_node *node)
{
    const uint64_t start_us = now_us(), limit_us = (60000 + 2 * (uint64_t)quarantine_ms) * 1000;
    int64_t sum;
    do {
        sum = 0;
        for (unsigned i = 0; i < SAVERS; i++) {
            int64_t balance = 0;
            if (read_balance(node, "saver", i, &balance) != MESH_OK)
                return -1;
            sum += balance;
        }
    } while (sum < (int64_t)SAVERS * SAVINGS && now_us() - start_us < limit_us && usleep(50000) == 0);
    return sum;
}

/* Returns the number of dead letters in a store that no node uses, or -1. */
static int64_t count_dead_letters(const mesh_store *store)
{
    mesh_buf args, page;
    int64_t count = 0;
    mesh_buf_init(&page);
    int error;
    mesh_term letters, next = mesh_constant("nil");
    do {
        mesh_buf_init(&args);
        error =
            mesh_build(&args, "[%{capability: nil, module: nil, id: nil, kind: :dead, in_transit: false}, ~t]", next);
        mesh_buf_fini(&page);
        mesh_buf_init(&page);
        error = error ? error : mesh_store_admin(store, "letters", mesh_buf_term(&args), &page, NULL);
        error = error ? error : mesh_match(mesh_buf_term(&page), "{:ok, %{letters: ~t, next: ~t}}", &letters, &next);
        while (error == MESH_OK && mesh_match(letters, "[_ | ~t]", &letters) == MESH_OK)
            count++;
        mesh_buf_fini(&args);
    } while (error == MESH_OK && mesh_match(next, "nil") != MESH_OK);
    mesh_buf_fini(&page);
    return error == MESH_OK ? count : -1;
}

struct findings {
    uint64_t missing; /* acknowledged cents */
    uint64_t surplus; /* cents that were never deposited */
    int64_t savings, dead_letters;
};

static bool audit(const char *file, const struct books *books, struct findings *seen)
{
    mesh_store *store;
    mesh_node *node = open_bank(file, &store);
    for (unsigned i = 0; node != NULL && i < ACCOUNTS; i++) {
        int64_t balance = 0;
        const int64_t least = (int64_t)atomic_load(&books->answered[i]), most = (int64_t)atomic_load(&books->begun[i]);
        if (read_balance(node, "customer", i, &balance) != MESH_OK)
            return false;
        seen->missing += balance < least ? (uint64_t)(least - balance) : 0;
        seen->surplus += balance > most ? (uint64_t)(balance - most) : 0;
    }
    if (node == NULL)
        return false;
    seen->savings = sum_up(node);
    if (mesh_node_stop(node) != MESH_OK)
        return false;
    seen->dead_letters = count_dead_letters(store);
    return mesh_store_close(store) == MESH_OK && seen->dead_letters >= 0;
}

/* Returns whether the books balance. */
static bool report(const struct books *books, const struct findings *seen)
{
    const uint64_t given_up = atomic_load(&books->returned) + (uint64_t)seen->dead_letters;
    const bool balanced = seen->missing + seen->surplus + given_up + atomic_load(&books->failed) == 0 &&
                          seen->savings == (int64_t)SAVERS * SAVINGS;
    printf("  Of %" PRIu64 " confirmed deposits, %" PRIu64 " are missing, and %" PRIu64 " cents came from nowhere.\n",
           atomic_load(&books->total), seen->missing, seen->surplus);
    printf("  Of %" PRIu64 " confirmed transfers, %" PRIu64 " were returned or given up.\n",
           atomic_load(&books->transfers), given_up);
    printf("  The savers had %d cents between them, and now have %" PRId64 ".\n", SAVERS * SAVINGS, seen->savings);
    puts(balanced ? "\nEverything that the bank confirmed has survived the kills." : "\nThe audit has failed.");
    return balanced;
}

int main(int argc, char **argv)
{
    unsigned kills = 10, ms = 500;
    const char *file = NULL;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--kills") == 0 && i + 1 < argc)
            kills = (unsigned)strtoul(argv[++i], NULL, 10);
        else if (strcmp(argv[i], "--ms") == 0 && i + 1 < argc)
            ms = (unsigned)strtoul(argv[++i], NULL, 10);
        else if (strcmp(argv[i], "--quarantine-ms") == 0 && i + 1 < argc)
            quarantine_ms = (uint32_t)strtoul(argv[++i], NULL, 10);
        else
            file = argv[i];
    }
    if (file == NULL || file[0] == '-') {
        fprintf(stderr, "usage: bank [--kills N] [--ms MILLISECONDS] [--quarantine-ms MILLISECONDS] FILE\n");
        return 2;
    }
    if (access(file, F_OK) == 0) {
        fprintf(stderr, "bank: %s is there already; a new file is needed\n", file);
        return 2;
    }
    struct books *books = mmap(NULL, sizeof *books, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (books == MAP_FAILED) {
        fprintf(stderr, "bank: %s\n", strerror(errno));
        return 1;
    }
    struct findings seen = {0};
    shared_books = books;
    if (!found(file))
        return 1;
    printf("\nA bank runs on one node, with a durable process for each account: every change\n"
           "is saved before its reply. While customers deposit and savers transfer money,\n"
           "the node is killed with -9 and restarted, %u times.\n\n",
           kills);
    fflush(stdout);
    for (unsigned i = 1; i <= kills; i++)
        if (!kill_once(file, books, i, ms))
            return 1;
    puts("\nThe accounts are audited, once the interrupted transfers have arrived.");
    fflush(stdout);
    if (!audit(file, books, &seen)) {
        fprintf(stderr, "bank: the accounts do not answer\n");
        return 1;
    }
    return report(books, &seen) ? 0 : 1;
}
