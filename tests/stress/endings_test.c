/* Stress test: the cases of simulated/endings/endings.h on real threads, links and file stores.
 *
 * Each case has hundreds of groups, which together call every function, while tasks start new processes. That finds
 * the races between an ending and a process that is just starting or running. The short form plays each ending once,
 * with brief holds and a long drain_ms, so that no deadline decides it.
 *
 *   DURATION=SECONDS   plays random cases of the long form for so long; with LONG_TESTS, the default is a minute
 *   CASE=PATTERN       plays only cases that match
 *   SEED=N             the seed of the first case */
#include "simulated/endings/endings.h"

#include <time.h>

#include "base/util/threads/perturb.h"
#include "support/check.h"
#include "support/port.h"
#include "support/random.h"
#include "support/store/folder.h"

enum { QUIET_MS = 10, BLOCKS_PER_HOLD = 200 };

static mesh_store *file_store;
static uint16_t port; /* all nodes use this port, each on its own loopback address */
static const char *program;

static void sleep_us(uint64_t us)
{
    nanosleep(&(struct timespec){.tv_sec = (time_t)(us / 1000000), .tv_nsec = (long)(us % 1000000 * 1000)}, NULL);
}

static void pass_time(uint32_t ms)
{
    sleep_us(ms * UINT64_C(1000));
}

/* Blocks for a fraction of the hold time, so that with few threads all groups together take about that time. */
static void block(void *hold_ms)
{
    sleep_us(*(const uint32_t *)hold_ms * UINT64_C(1000) / BLOCKS_PER_HOLD);
}

static const mesh_store *open_store(void)
{
    assert_int_equal(folder_make(NULL), 0);
    MUST(mesh_store_open(folder_path("endings.db"), &file_store, NULL));
    return file_store;
}

static void end(void)
{
    perturb_seed(0);
    if (file_store == NULL)
        return;
    MUST(mesh_store_close(file_store));
    file_store = NULL;
    assert_int_equal(folder_remove(NULL), 0);
}

static void join(mesh_node *node, mesh_node *const *others, size_t count)
{
    const mesh_cluster_options options = {.size = sizeof options,
                                          .cookie = "endings",
                                          .no_epmd = true,
                                          .port = port,
                                          .quiet_ms = QUIET_MS,
                                          .claim_ms = 30000,
                                          .suspect_ms = 30000};
    MUST(mesh_cluster_join(node, &options, NULL));
    for (size_t i = 0; i < count; i++)
        if (others[i] != NULL)
            MUST(mesh_connect(node, mesh_node_name(others[i]), PATIENCE_MS));
}

/* The long hold exceeds the 4 s after which a stop interrupts a handler by default. */
static struct world threads = {.is_real = true,
                               .workers = 16,
                               .shards = 8,
                               .hold_ms = {100, 4500},
                               .tick_ms = 100,
                               .scan_ms = 300,
                               .begin = perturb_seed,
                               .end = end,
                               .open_store = open_store,
                               .join = join,
                               .pass_time = pass_time,
                               .block = block};

struct round {
    uint64_t seed;
    bool was_played, has_failed;
};

/* Most groups call the case's function, so it must be one that any number of processes may call at once. */
static bool play_if_for_crowds(const struct ending_case *c, void *context)
{
    struct round *round = context;
    if ((functions[c->is[FUNCTION]].traits & WAITS) == 0)
        return true;
    round->was_played = true;
    round->has_failed = !play(&threads, c, round->seed, program);
    return false;
}

static bool play_one(const char *pattern, uint64_t seed)
{
    struct round round = {.seed = seed};
    case_each(&threads, pattern, SIZE_MAX, random_next(&seed), play_if_for_crowds, &round);
    assert_true(round.was_played);
    return !round.has_failed;
}

static uint64_t number_or(const char *variable, uint64_t otherwise)
{
    const char *text = getenv(variable);
    return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

TEST(no_ending_loses_anything_silently)
{
    static const char *const short_form[] = {"/stop//peer////brief/exported", "/drain//peer//memory//brief/backlog",
                                             "/removal//outside////brief/cast", "/join//last//memory//brief/call",
                                             "/passivation//outside/awake///brief/cast"};
    const char *pattern = getenv("CASE");
    const uint64_t duration_s = number_or("DURATION", (uint64_t)rounds_of(0, 60));
    const uint64_t until_ms = mesh_now_ms() + duration_s * 1000, seed = number_or("SEED", 1);
    const bool is_short = duration_s == 0 && pattern == NULL;
    unsigned played = 0, failed = 0;
    port = free_port();
    threads.groups = is_short ? 150 : 1000;
    threads.drain_ms = is_short ? 30000 : 0;
    threads.starts = is_short ? 100 : 1000;
    do
        failed += !play_one(is_short ? short_form[played] : pattern != NULL ? pattern : "", seed + played);
    while (++played < (is_short ? COUNT_OF(short_form) : 0) || mesh_now_ms() < until_ms);
    printf("%u of %u cases failed\n", failed, played);
    assert_int_equal(failed, 0);
}

int main(int argc, char **argv)
{
    (void)argc;
    program = argv[0];
    setvbuf(stdout, NULL, _IOLBF, 0);
    return cases_run(NULL, NULL);
}
