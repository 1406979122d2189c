/* Plays the cases of endings.h in the test kit, with one group each. There are millions, so each function gets a
 * control and a sample of its cases.
 *
 *   CASE=PATTERN   plays all cases that match, such as mesh_call/drain or /stop//peer; see case_each
 *   SEEDS=N        the size of each function's sample
 *   SEED=N         chooses the sample, and the order of events
 *   TRACE=1        prints the nodes' logs and discards */
#include "simulated/endings/endings.h"

#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/random.h"

enum { VALUES_MAX = 256 };

static const mesh_store *open_store(void)
{
    return mesh_test_store();
}

static void join(mesh_node *node, mesh_node *const *others, size_t count)
{
    (void)others, (void)count;
    mesh_test_join(node);
}

static void pass_time(uint32_t ms)
{
    if (ms > 0)
        mesh_test_advance(ms);
}

/* The long hold exceeds the 30 s after which a drain interrupts a handler. */
static const struct world kit = {.groups = 1,
                                 .shards = 2,
                                 .hold_ms = {2000, 40000},
                                 .tick_ms = 1000,
                                 .starts = 1,
                                 .begin = mesh_test_begin,
                                 .end = mesh_test_end,
                                 .open_store = open_store,
                                 .join = join,
                                 .kill = mesh_test_crash,
                                 .pass_time = pass_time,
                                 .block = do_nothing};

static const char *program;

struct sample {
    uint64_t seed, left, played, failed;
    bool was_played[DIMENSIONS][VALUES_MAX];
};

static bool play_next(const struct ending_case *c, void *context)
{
    struct sample *sample = context;
    sample->failed += !play(&kit, c, sample->seed, program);
    sample->played++;
    for (enum dimension d = 0; d < DIMENSIONS; d++)
        sample->was_played[d][c->is[d]] = true;
    return --sample->left > 0;
}

static void play_sample(struct sample *sample, const char *pattern, size_t function, uint64_t size)
{
    uint64_t random = sample->seed << 16 | function;
    sample->left = size;
    case_each(&kit, pattern, function, random_next(&random), play_next, sample);
}

/* Values that need a network are exempt, because the stress test covers them. */
static void assert_every_value_was_played(const struct sample *sample)
{
    for (enum dimension d = 0; d < DIMENSIONS; d++)
        for (size_t v = 0; case_value_name(d, v) != NULL; v++) {
            const bool needs_network = d == FUNCTION ? functions[v].traits & NEEDS_NETWORK : d == WORK && v == EXPORTED;
            if (!sample->was_played[d][v] && !needs_network)
                fail_msg("no case has the value %s", case_value_name(d, v));
        }
}

TEST(no_ending_loses_anything_silently)
{
    const char *pattern = getenv("CASE"), *seed = getenv("SEED");
    const uint64_t size = pattern != NULL && getenv("SEEDS") == NULL ? UINT64_MAX : random_seeds(5);
    struct sample sample = {.seed = seed != NULL ? strtoull(seed, NULL, 10) : 1};
    assert_true(function_count <= VALUES_MAX);
    for (size_t f = 0; f < function_count; f++) {
        if (pattern == NULL)
            play_sample(&sample, "/none//[!s]*////brief", f, 1);
        play_sample(&sample, pattern != NULL ? pattern : "/[!n]*", f, size);
    }
    printf("%llu of %llu cases failed\n", (unsigned long long)sample.failed, (unsigned long long)sample.played);
    assert_true(sample.played > 0);
    assert_int_equal(sample.failed, 0);
    if (pattern == NULL)
        assert_every_value_was_played(&sample);
}

int main(int argc, char **argv)
{
    (void)argc;
    program = argv[0];
    setvbuf(stdout, NULL, _IOLBF, 0);
    return cases_run(NULL, NULL);
}
