/* The users of regions_test.sh: players and tenants on a node that only calls, each on a thread of its own.
 *
 * The promises:
 * - No call fails until the script announces losses. After that, a repeat with the same key is safe.
 * - Two players who are meant for each other get the two sides of one match, and a lobby makes no other match.
 * - A board has exactly the acknowledged moves.
 * - Each acknowledged job has the next number of its tenant, runs, and is counted once.
 *
 * Each line of input is a command, which is answered with a line once every load has made progress:
 *     wait REGION     some players begin a search, and wait in that region's lobby
 *     match REGION    their opponents come, and all must be seated in that region
 *     expect_losses   calls may fail from now on
 *     end             ends the load, and checks what is saved */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "../../../examples/game/arena.h"
#include "../../../examples/jobs/jobs.h"

enum { PATIENCE_MS = 60000, PACE_MS = 20, WAITERS = 4, SQUARES = BOARD_SIZE * BOARD_SIZE };

#define REQUIRE(condition, ...)                                                                                        \
    ((condition) ? (void)0 : (fprintf(stderr, __VA_ARGS__), fprintf(stderr, " (%s)\n", #condition), _Exit(1)))

static mesh_node *node;
static atomic_bool expects_losses, is_over; /* sequentially consistent, like all atomics here */

/* Sleeps briefly between two steps of a load or a poll. Fails if PATIENCE_MS have passed since since_ms. */
static void pause_since(uint64_t since_ms, const char *what)
{
    REQUIRE(mesh_now_ms() < since_ms + PATIENCE_MS, "in vain: %s", what);
    nanosleep(&(struct timespec){.tv_nsec = PACE_MS * 1000000L}, NULL);
}

/* Returns whether a call must be repeated. It ends the test unless the outcome is a success, or a kill explains it. */
static bool must_repeat(int error, uint64_t since_ms, const char *what)
{
    if (error == MESH_OK)
        return false;
    REQUIRE(expects_losses && (error == MESH_ELOST || error == MESH_ENOCAPABILITY || error == MESH_ENOTSAVED), "%s: %s",
            what, mesh_error_name(error));
    pause_since(since_ms, what);
    return true;
}

static mesh_request request_to(const char *capability, const char *id)
{
    return (mesh_request){.capability = capability, .id = mesh_str(id), .timeout_ms = PATIENCE_MS};
}

/* ---- Searches ---- */

struct search {
    const char *const *regions;
    uint16_t rating;
    char name[24];
    pthread_t thread;
    mesh_result reply;
    struct seat seat;
};

static atomic_long matches_in_eu, matches_in_us, last_in_eu, last_in_us;

static void *search_run(void *argument)
{
    struct search *s = argument;
    const struct player player = {s->name, s->rating};
    const uint64_t since_ms = mesh_now_ms();
    while (must_repeat(arena_find(node, s->regions, player, mesh_str(s->name), &s->reply, &s->seat), since_ms, s->name))
        mesh_result_release(&s->reply);
    return NULL;
}

static void search_begin(struct search *s, const char *const *regions, int rating)
{
    static atomic_int players;
    *s = (struct search){.regions = regions, .rating = (uint16_t)rating};
    snprintf(s->name, sizeof s->name, "player-%d", ++players);
    REQUIRE(pthread_create(&s->thread, NULL, search_run, s) == 0, "no thread");
}

/* Starts the search of a waiting player's opponent, and checks both seats. */
static void search_match(struct search *first, const char *region)
{
    struct search second;
    search_begin(&second, first->regions, first->rating);
    pthread_join(first->thread, NULL);
    pthread_join(second.thread, NULL);
    const struct seat a = first->seat, b = second.seat;
    REQUIRE(strcmp(a.region, region) == 0 && strcmp(b.region, region) == 0, "seats in %s and %s", a.region, b.region);
    REQUIRE(strcmp(a.match, b.match) == 0 && a.side + b.side == 3, "seats in %s and %s", a.match, b.match);
    REQUIRE(strcmp(a.opponent, second.name) == 0 && strcmp(b.opponent, first->name) == 0,
            "%s meets %s, and %s meets %s", first->name, a.opponent, second.name, b.opponent);

    const bool is_eu = strcmp(region, "eu") == 0;
    atomic_long *last = is_eu ? &last_in_eu : &last_in_us;
    const long number = strtol(strchr(a.match, '-') + 1, NULL, 10);
    for (long seen = *last; seen < number && !atomic_compare_exchange_weak(last, &seen, number);)
        ;
    ++*(is_eu ? &matches_in_eu : &matches_in_us);
    mesh_result_release(&first->reply);
    mesh_result_release(&second.reply);
}

static void await_waiters(const char *region)
{
    const mesh_request lobby = request_to(region, "duel");
    size_t count = 0;
    for (const uint64_t since_ms = mesh_now_ms(); count < WAITERS; pause_since(since_ms, "players wait"))
        (void)must_repeat(mesh_invoke(node, &lobby, NULL, lobby_count_waiting, &count), since_ms, "the lobby");
}

/* ---- The loads ---- */

struct load {
    const char *capability;
    void (*step)(struct load *); /* repeats its call until that is acknowledged */
    void (*check)(const struct load *);
    int job_ms;      /* the minimum duration of a job */
    bool may_vanish; /* the script removes the last node of this capability */
    pthread_t thread;
    atomic_long steps;
    long ms, refusals;
};

static void pair_step(struct load *l)
{
    struct search first;
    search_begin(&first, (const char *[]){l->capability, NULL}, 0);
    search_match(&first, l->capability);
}

static void pair_check(const struct load *l)
{
    (void)l;
    REQUIRE(last_in_eu == matches_in_eu && last_in_us == matches_in_us,
            "the lobbies have made %ld and %ld matches for %ld and %ld pairs", (long)last_in_eu, (long)last_in_us,
            (long)matches_in_eu, (long)matches_in_us);
}

/* Returns the square of a board's nth move. 5 is coprime to the number of squares, so the moves cover all of them. */
static int square_of(long move)
{
    return (int)(move * 5 % SQUARES);
}

static void move_step(struct load *l)
{
    char id[32], key[32];
    const long move = l->steps % SQUARES;
    snprintf(id, sizeof id, "practice-%ld", l->steps / SQUARES);
    snprintf(key, sizeof key, "%ld", move);
    const mesh_request match = request_to(l->capability, id);
    const int side = (int)(move % 2) + 1;
    const uint8_t row = (uint8_t)(square_of(move) / BOARD_SIZE), column = (uint8_t)(square_of(move) % BOARD_SIZE);
    const uint64_t since_ms = mesh_now_ms();
    while (
        must_repeat(mesh_invoke_once(node, &match, mesh_str(key), NULL, match_take, side, row, column), since_ms, id))
        ;
}

static void move_check(const struct load *l)
{
    for (long first = 0; first < l->steps; first += SQUARES) {
        char id[32];
        struct match wanted = {0}, board;
        for (; wanted.moves < SQUARES && first + wanted.moves < l->steps; wanted.moves++) {
            const int square = square_of(wanted.moves);
            wanted.grid[square / BOARD_SIZE][square % BOARD_SIZE] = wanted.moves % 2 + 1;
        }
        snprintf(id, sizeof id, "practice-%ld", first / SQUARES);
        const mesh_request match = request_to(l->capability, id);
        REQUIRE(mesh_invoke(node, &match, NULL, match_show, &board) == MESH_OK, "%s", id);
        REQUIRE(memcmp(&board, &wanted, sizeof board) == 0, "%s in %s has another board", id, l->capability);
    }
}

static void job_step(struct load *l)
{
    char key[32];
    snprintf(key, sizeof key, "%ld", (long)l->steps);
    const mesh_request queue = request_to(l->capability, "main");
    const int ms = l->job_ms + (int)(l->steps % 7);
    const uint64_t since_ms = mesh_now_ms();
    int64_t number = 0;
    for (;;) {
        const int error = mesh_invoke_once(node, &queue, mesh_str(key), NULL, queue_submit, ms, &number);
        if (error == MESH_EREFUSED) { /* the tenant's quota has refused the job */
            l->refusals++;
            pause_since(since_ms, "room in the quota");
        } else if (!must_repeat(error, since_ms, l->capability)) {
            break;
        }
    }
    REQUIRE(number == l->steps + 1, "job %s of %s has the number %ld", key, l->capability, (long)number);
    l->ms += ms;
}

static void job_check(const struct load *l)
{
    const mesh_request to = request_to(l->capability, "main");
    struct queue queue = {0};
    struct usage usage;
    for (const uint64_t since_ms = mesh_now_ms(); queue.finished + queue.failed < l->steps;
         pause_since(since_ms, "the jobs finish"))
        REQUIRE(mesh_invoke(node, &to, NULL, queue_show, &queue) == MESH_OK, "the queue of %s", l->capability);
    REQUIRE(queue.accepted == l->steps && queue.finished == l->steps, "%s has accepted %ld jobs, and finished %ld",
            l->capability, (long)queue.accepted, (long)queue.finished);
    REQUIRE(mesh_invoke(node, &to, NULL, report_next, &usage) == MESH_OK, "the report of %s", l->capability);
    REQUIRE(usage.jobs == l->steps && usage.ms == l->ms, "%s has run %ld jobs of %ld ms", l->capability,
            (long)usage.jobs, (long)usage.ms);
}

static struct load loads[] = {
    {.capability = "us", .step = pair_step, .check = pair_check},
    {.capability = "us", .step = move_step, .check = move_check},
    {.capability = "eu", .step = move_step, .check = move_check, .may_vanish = true},
    {.capability = "acme", .step = job_step, .check = job_check, .job_ms = 300, .may_vanish = true},
    {.capability = "bakery", .step = job_step, .check = job_check},
    {.capability = "library", .step = job_step, .check = job_check},
};
enum { LOADS = sizeof loads / sizeof loads[0] };

static void *load_run(void *argument)
{
    for (struct load *l = argument; !is_over; l->steps++) {
        l->step(l);
        pause_since(mesh_now_ms(), "the next step");
    }
    return NULL;
}

/* Waits until each load whose capability is served has begun and finished another step. */
static void await_progress(void)
{
    long before[LOADS];
    for (int i = 0; i < LOADS; i++)
        before[i] = loads[i].steps;
    const uint64_t since_ms = mesh_now_ms();
    for (int i = 0; i < LOADS; i++)
        while (loads[i].steps < before[i] + 2 && !(expects_losses && loads[i].may_vanish))
            pause_since(since_ms, loads[i].capability);
}

/* ---- The commands ---- */

static void join_cluster(void)
{
    const mesh_epmd_list_options peers = {.hosts = (const char *[]){"a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"},
                                          .count = 3};
    const mesh_discovery discovery = {"epmd", &peers};
    const mesh_node_options options = {.size = sizeof options, .name = "users@127.0.0.1", .log_level = MESH_LOG_ERROR};
    const mesh_cluster_options cluster = {
        .size = sizeof cluster, .cookie = getenv("MESH_COOKIE"), .discovery = &discovery, .discovery_count = 1};
    int error = mesh_node_start(&options, &node);
    error = error ? error : mesh_cluster_join(node, &cluster, NULL);
    error = error ? error : mesh_wait_for(node, 4, PATIENCE_MS);
    REQUIRE(error == MESH_OK, "cannot join: %s", mesh_error_name(error));
}

int main(void)
{
    static const char *const from_europe[] = {"eu", "us", NULL};
    struct search waiters[WAITERS];
    char line[64], region[8];
    join_cluster();
    for (int i = 0; i < LOADS; i++)
        REQUIRE(pthread_create(&loads[i].thread, NULL, load_run, &loads[i]) == 0, "no thread");

    while (fgets(line, sizeof line, stdin) != NULL && strcmp(line, "end\n") != 0) {
        if (sscanf(line, "wait %7s", region) == 1) {
            for (int i = 0; i < WAITERS; i++)
                search_begin(&waiters[i], from_europe, 1000 * (i + 1)); /* ratings too far apart to match each other */
            await_waiters(region);
        } else if (sscanf(line, "match %7s", region) == 1) {
            for (int i = 0; i < WAITERS; i++)
                search_match(&waiters[i], region);
        } else {
            REQUIRE(strcmp(line, "expect_losses\n") == 0, "unknown command %s", line);
            expects_losses = true;
        }
        await_progress();
        puts("done");
        fflush(stdout);
    }

    is_over = true;
    for (int i = 0; i < LOADS; i++)
        pthread_join(loads[i].thread, NULL);
    for (struct load *l = loads; l < loads + LOADS; l++) {
        l->check(l);
        fprintf(stderr, "%s: %ld steps, %ld refusals\n", l->capability, (long)l->steps, l->refusals);
    }
    puts("done");
    return mesh_node_stop(node);
}
