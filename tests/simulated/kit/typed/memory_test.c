/* Tests of edge cases in the lifetime of strings and lists, and of doubles that are not finite.
 * property/lifetimes_test.c tests the general rule of lifetimes. */
#include <malloc.h>
#include <math.h>
#include <pthread.h>

#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { KIB = 1024, MIB = KIB * KIB };

MESH_LIST(numbers, int64_t);
MESH_LIST(matrix, struct numbers);
MESH_LIST(keys, mesh_bytes);

struct range {
    double low;
    float high;
};
MESH_FIELDS(range, low, high);

struct depot {
    struct range range;
    mesh_bytes label;
    const char *own, *names[2];
    mesh_term term;
    struct numbers numbers;
    struct matrix matrix;
};
MESH_FIELDS(depot, (struct range, range), label, (MESH_UNSAVED, own), (MESH_UNSAVED, names), (MESH_UNSAVED, term),
            (MESH_UNSAVED, numbers), (MESH_UNSAVED, matrix));
MESH_METHODS(depot, "Depot", (const char *, text, (int), const), (void, cache, (const char *, mesh_term)),
             (const char *, cached, (void)), (void, allocate, (const char *)), (void, fill, (mesh_process *, int, int)),
             (struct keys, scan, (mesh_process *, bool)), (void, pick, (mesh_process *, int, int)),
             (mesh_bytes, label, (void)), (mesh_bytes, relabel, (mesh_process *)), (int, release_all, (void)),
             (void, refill, (void)), (void, decline, (int), const),
             (struct range, swap, (mesh_process *, double, float)));

static const mesh_request ada = {.capability = "c", .id = {"ada", 3}}, bob = {.capability = "c", .id = {"bob", 3}};
static mesh_node *node;

int depot_text(const struct depot *d, int len, const char **text)
{
    (void)d;
    *text = mesh_textf("%0*d", len, len);
    return MESH_OK;
}

int depot_decline(const struct depot *d, int len)
{
    (void)d;
    return mesh_refusef(409, "~s", mesh_textf("%0*d", len, len));
}

int depot_cache(struct depot *d, const char *name, mesh_term term)
{
    assert_null(d->names[0]);
    d->names[1] = name;
    d->term = term;
    mesh_push(&d->numbers, (int64_t)strlen(name));
    return MESH_OK;
}

int depot_cached(struct depot *d, const char **text)
{
    *text = mesh_textf("%s %s %zu %s", d->names[1], mesh_inspect_text(d->term, (char[32]){0}, 32), d->numbers.count,
                       d->own != NULL ? d->own : "none");
    return MESH_OK;
}

int depot_allocate(struct depot *d, const char *text)
{
    free((void *)d->own);
    d->own = strdup(text);
    return MESH_OK;
}

int depot_fill(struct depot *d, mesh_process *self, int key, int len)
{
    (void)d;
    return mesh_table_putf(self, "t", mesh_str(mesh_textf("%02d", key)), "~s", mesh_textf("%0*d", len, key));
}

int depot_scan(struct depot *d, mesh_process *self, bool copies, struct keys *keys)
{
    mesh_cursor cursor;
    (void)d;
    assert_int_equal(mesh_table_scan(self, "t", NULL, &cursor), MESH_OK);
    for (mesh_row row; mesh_table_next(self, &cursor, &row) == MESH_OK;)
        if (keys->count < 2)
            mesh_push(keys, copies ? mesh_str(mesh_textf("%.2s", (const char *)row.key.data)) : row.key);
    return MESH_OK;
}

/* Keeps the key of one row, and ends the scan at the row `last`. Each row is compared with the one before. */
int depot_pick(struct depot *d, mesh_process *self, int picked, int last)
{
    mesh_cursor cursor;
    mesh_row row, previous = {.key = {"  ", 2}};
    assert_int_equal(mesh_table_scan(self, "t", NULL, &cursor), MESH_OK);
    for (int i = 0; i <= last && mesh_table_next(self, &cursor, &row) == MESH_OK; i++, previous = row) {
        assert_true(memcmp(previous.key.data, row.key.data, 2) < 0);
        d->label = i == picked ? row.key : d->label;
    }
    return MESH_OK;
}

int depot_label(struct depot *d, mesh_bytes *label)
{
    *label = d->label;
    return MESH_OK;
}

/* Keeps a view of a result that it has released, and then makes a call that could reuse that memory. */
int depot_relabel(struct depot *d, mesh_process *self, mesh_bytes *label)
{
    for (int len = 3; len <= 4; len++) {
        mesh_result result;
        assert_int_equal(mesh_callf(mesh_process_node(self), &bob, &result, mesh_message(depot_text, len)), MESH_OK);
        assert_int_equal(mesh_match(result.value, "~b", len == 3 ? &d->label : &(mesh_bytes){0}), MESH_OK);
        mesh_result_release(&result);
    }
    *label = d->label;
    return MESH_OK;
}

int depot_release_all(struct depot *d, int *error)
{
    (void)d;
    *error = mesh_release_all();
    return MESH_OK;
}

/* Saves a range in the state and in a row, and returns the previous one, which must be the same in both. */
int depot_swap(struct depot *d, mesh_process *self, double low, float high, struct range *previous)
{
    mesh_result row;
    double saved = 0;
    if (mesh_table_get(self, "r", mesh_str("k"), &row) == MESH_OK)
        assert_int_equal(mesh_match(row.value, "{~f, ~m}", &saved, mesh_struct(range_fields, previous)), MESH_OK);
    assert_memory_equal(&saved, &d->range.low, sizeof saved);
    assert_memory_equal(&previous->high, &d->range.high, sizeof(float));
    d->range = (struct range){low, high};
    return mesh_table_putf(self, "r", mesh_str("k"), "{~f, ~m}", low, mesh_struct(range_fields, &d->range));
}

static void depot_terminate(mesh_process *self, void *state, mesh_term reason)
{
    struct depot *d = state;
    (void)self;
    (void)reason;
    free((void *)d->own);
    mesh_struct_free(mesh_struct(numbers_fields, &d->numbers));
}

MESH_ACTOR(depot, .durable = true, .terminate = depot_terminate);

static void start(mesh_store *store)
{
    node = new_node((mesh_node_options){.store = store, .log = logged_sink});
    assert_int_equal(mesh_register_module(node, &depot_module), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
}

static int begin(void **store)
{
    mesh_test_begin(0);
    logged_clear();
    start(*store = mesh_test_store());
    return 0;
}

static int end(void **store)
{
    (void)store;
    mesh_test_end();
    return mesh_release_all();
}

FIXTURE(begin, end)

#define assert_depot(message, reply) assert_string_equal(mesh_test_call(node, "c", "Depot", "ada", message), reply)

/* ---- Unsaved members ---- */

TEST(an_unsaved_member_is_copied_unless_the_program_has_allocated_it)
{
    assert_depot("{:cache, \"tea\", {:a, 1}}", ":ok");
    assert_depot("{:text, 3}", "\"003\"");
    assert_depot(":cached", "\"tea {:a, 1} 1 none\"");
    assert_depot("{:allocate, \"first\"}", ":ok");
    assert_depot("{:cache, \"coffee\", 2}", ":ok");
    assert_depot("{:allocate, \"second\"}", ":ok");
    assert_depot(":cached", "\"coffee 2 2 second\"");
    assert_int_equal(logged_count("WARN*"), 0);
}

/* ---- Rows and results ---- */

TEST(the_rows_of_a_scan_last_up_to_a_limit)
{
    for (int key = 0; key < 3; key++)
        assert_int_equal(mesh_invoke(node, &ada, NULL, depot_fill, key, 10), MESH_OK);
    assert_depot("{:scan, false}", "[\"00\", \"01\"]");
    for (int key = 3; key < 26; key++)
        assert_int_equal(mesh_invoke(node, &ada, NULL, depot_fill, key, MIB / 2), MESH_OK);
    assert_depot("{:scan, true}", "[\"00\", \"01\"]");
    assert_depot("{:scan, false}", "[\"00\", \"01\"]");
    assert_depot("{:pick, 19, 19}", ":ok"); /* The current row of an open scan may be kept. */
    assert_int_equal(mesh_invoke(node, &ada, NULL, depot_pick, 19, 99), MESH_ECRASHED);
    assert_logged("*{:points_into_long_scan, :label}*");
    assert_int_equal(mesh_invoke(node, &ada, NULL, depot_pick, 20, 21), MESH_ECRASHED);
    mesh_test_advance(1000);
    assert_depot(":label", "\"19\"");
}

TEST(a_handler_keeps_the_first_results_that_it_releases)
{
    assert_depot(":relabel", "\"003\"");
}

/* ---- Tasks and threads that run for long ---- */

enum round {
    RELEASES_ALL,
    RELEASES_REPLY,
    RELEASES_BATCH,
    RELEASES_MANY,
    IS_REFUSED,
    BLOCKS,
    FREES_STRUCT,
    FANS_OUT,
    SPAWNS,
    KEEPS_ALL
};
enum { ROUND_BYTES = 256 * KIB };

static size_t heap_bytes(void)
{
    return mallinfo2().uordblks + mallinfo2().hblkhd;
}

static int push_many(mesh_node *here, void *numbers)
{
    (void)here;
    for (int i = 0; i < ROUND_BYTES / 32; i++)
        mesh_push((struct numbers *)numbers, i);
    return MESH_OK;
}

static int in_task(mesh_task_fn fn, void *arg)
{
    mesh_task *task;
    int value;
    assert_int_equal(mesh_spawn(node, fn, arg, &task), MESH_OK);
    assert_int_equal(mesh_await(task, MESH_NEVER, &value), MESH_OK);
    return value;
}

static int delegate(mesh_node *here, void *numbers)
{
    (void)here;
    return in_task(push_many, numbers);
}

static int ask_text(mesh_node *here, void *text)
{
    return mesh_invoke(here, &ada, NULL, depot_text, ROUND_BYTES, (const char **)text);
}

/* Awaits tasks that allocate memory for a local list, for an element of a local list, and for a result. All of that
 * memory must be freed with the caller's own. */
static int fan_out(void)
{
    struct numbers numbers = {0};
    struct matrix matrix = {0};
    const char **text = calloc(1, sizeof *text);
    mesh_push(&matrix, numbers);
    assert_int_equal(in_task(delegate, &numbers), MESH_OK);
    assert_int_equal(in_task(delegate, &matrix.items[0]), MESH_OK);
    assert_int_equal(in_task(ask_text, text), MESH_OK);
    free(text);
    return MESH_OK;
}

static void ask_and_release(void *unused)
{
    mesh_result reply;
    const char *text;
    (void)unused;
    assert_int_equal(mesh_invoke(node, &ada, &reply, depot_text, ROUND_BYTES, &text), MESH_OK);
    mesh_result_release(&reply);
    assert_int_equal(text[0], '0');
}

static int release_batch(mesh_node *here)
{
    enum { CALLS = 70 };
    mesh_result replies[CALLS];
    const char *text;
    for (int i = 0; i < CALLS; i++)
        assert_int_equal(mesh_invoke(here, &ada, &replies[i], depot_text, i < 2 ? ROUND_BYTES : 1, &text), MESH_OK);
    for (int i = 0; i < CALLS; i++)
        mesh_result_release(&replies[i]);
    return MESH_OK;
}

static int release_many(mesh_node *here)
{
    const mesh_request both[] = {ada, bob};
    const char *texts[2];
    mesh_result reply;
    const int error = mesh_invoke_all(here, both, 2, NULL, &reply, depot_text, ROUND_BYTES / 2, texts);
    mesh_result_release(&reply);
    assert_string_equal(texts[0], texts[1]);
    return error;
}

static int play_one(mesh_node *here, void *arg)
{
    const enum round round = *(enum round *)arg;
    struct depot copy = {0};
    mesh_result reply;
    mesh_task *task;
    const char *text;
    if (round == SPAWNS)
        return mesh_spawn(here, play_one, &(enum round){KEEPS_ALL}, &task) || mesh_await(task, MESH_NEVER, NULL);
    if (round == FANS_OUT)
        return fan_out() || mesh_release_all();
    if (round == RELEASES_BATCH)
        return release_batch(here);
    if (round == RELEASES_MANY)
        return release_many(here);
    if (round == IS_REFUSED) /* The task asks for no reason of the refusal, so none may be kept. */
        return mesh_invoke_all(here, &ada, 1, NULL, NULL, depot_decline, ROUND_BYTES) != MESH_EREFUSED;
    if (round == BLOCKS)
        return mesh_blocking(here, ask_and_release, NULL);
    if (round == FREES_STRUCT) {
        (void)push_many(here, &copy.numbers);
        struct numbers moved = copy.numbers;
        mesh_push(&moved, 0);
        mesh_struct_free(mesh_struct(numbers_fields, &moved));
        return MESH_OK;
    }
    assert_int_equal(mesh_invoke(here, &ada, round == RELEASES_REPLY ? &reply : NULL, depot_text, ROUND_BYTES, &text),
                     MESH_OK);
    if (round == RELEASES_REPLY)
        mesh_result_release(&reply);
    assert_int_equal(text[0], '0');
    return round == RELEASES_ALL ? mesh_release_all() : MESH_OK;
}

/* Plays many rounds of one kind. Returns by how many MiB the heap has grown, or 0 under a sanitizer. */
static int play(mesh_node *here, void *round)
{
    const size_t before = heap_bytes();
    const int rounds = *(enum round *)round == KEEPS_ALL ? 350 : *(enum round *)round == RELEASES_BATCH ? 20 : 100;
    for (int i = 0; i < rounds; i++)
        assert_int_equal(play_one(here, round), MESH_OK);
    return heap_bytes() > before ? (int)((heap_bytes() - before) / MIB) : 0;
}

TEST(a_loop_can_bound_its_memory)
{
    for (enum round round = RELEASES_ALL; round <= FANS_OUT; round++) {
        assert_in_range(in_task(play, &round), 0, 6);
        assert_int_equal(mesh_release_all(), MESH_OK);
    }
    assert_in_range(play(node, &(enum round){FREES_STRUCT}), 0, 6);
    assert_int_equal(logged_count("WARN*"), 0);
}

/* The inner lists lie in the handler's memory. From the second call on, one of them lies in the state's memory. */
int depot_refill(struct depot *d)
{
    struct matrix local = {0};
    mesh_push(&local, (struct numbers){0});
    if (d->matrix.count == 0)
        mesh_push(&d->matrix, (struct numbers){0});
    d->matrix.items[0].count = 0;
    return in_task(push_many, &local.items[0]) || in_task(push_many, &d->matrix.items[0]);
}

TEST(a_handler_frees_what_its_tasks_push_into_the_elements_of_its_lists)
{
    const size_t before = heap_bytes();
    for (int i = 0; i < 100; i++)
        assert_depot(":refill", ":ok");
    assert_true(heap_bytes() <= before + (size_t)4 * MIB);
}

TEST(a_thread_that_spawns_in_a_loop_is_told_once_that_earlier_memory_ends)
{
    assert_in_range(play(node, &(enum round){SPAWNS}), 0, 6);
    assert_logged("WARN thread loses the memory of earlier tasks*mesh_release_all*");
    assert_int_equal(logged_count("WARN*"), 0);
}

static int push_mib(mesh_node *here, void *blocks)
{
    (void)here;
    (void)mesh_list_append(blocks, MIB / 4); /* A new list has room for four elements, so this allocates 1 MiB. */
    return MESH_OK;
}

TEST(structs_that_nobody_frees_are_reported)
{
    enum { LISTS = 70 };
    struct numbers *lists = calloc(LISTS, sizeof *lists);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(logged_count("WARN*"), 0);
        for (int i = 0; i < LISTS; i++) {
            assert_int_equal(in_task(push_mib, &lists[i]) || mesh_release_all(), MESH_OK);
            if (round == 0)
                mesh_struct_free(mesh_struct(numbers_fields, &lists[i]));
        }
    }
    assert_logged("WARN tasks have left much memory to structs*mesh_struct_free*");
    assert_int_equal(logged_count("WARN*"), 0);
    for (int i = 0; i < LISTS; i++)
        mesh_struct_free(mesh_struct(numbers_fields, &lists[i]));
    free(lists);
}

TEST(a_task_that_keeps_everything_is_reported)
{
    (void)in_task(play, &(enum round){KEEPS_ALL});
    assert_logged("WARN task holds much memory until it returns*mesh_release_all*");
    assert_int_equal(logged_count("WARN*"), 0);
}

TEST(a_handler_cannot_release_all)
{
    int error;
    assert_int_equal(mesh_invoke(node, &ada, NULL, depot_release_all, &error), MESH_OK);
    assert_int_equal(error, MESH_ECONTEXT);
}

static int push_to(mesh_node *here, void *numbers)
{
    (void)here;
    mesh_push((struct numbers *)numbers, 7);
    return MESH_OK;
}

TEST(a_struct_outside_a_detached_task_keeps_its_list)
{
    struct numbers numbers = {0};
    assert_int_equal(mesh_spawn(node, push_to, &numbers, NULL), MESH_OK);
    mesh_test_advance(1);
    (void)play(node, &(enum round){FREES_STRUCT}); /* This frees any memory that has been abandoned. */
    assert_int_equal(numbers.items[0], 7);
    mesh_struct_free(mesh_struct(numbers_fields, &numbers));
}

/* Both structs outlive the handler that awaits their task. */
struct job {
    mesh_task *task;
    struct numbers numbers;
};
static struct matrix loaded;

static int load(mesh_node *here, void *unused)
{
    (void)here;
    (void)unused;
    mesh_push(&loaded, (struct numbers){0});
    return MESH_OK;
}

static int jobs_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct job **job = state;
    (void)self;
    if (mesh_match(message, ":load") == MESH_OK)
        assert_int_equal(in_task(load, NULL) || in_task(push_to, &loaded.items[0]), MESH_OK);
    else if (*job != NULL)
        assert_int_equal(mesh_await((*job)->task, MESH_NEVER, NULL), MESH_OK);
    else if ((*job = calloc(1, sizeof **job)) != NULL)
        assert_int_equal(mesh_spawn(node, push_to, &(*job)->numbers, &(*job)->task), MESH_OK);
    if (mesh_match(message, ":run") == MESH_OK)
        assert_int_equal(mesh_await((*job)->task, MESH_NEVER, NULL), MESH_OK);
    return mesh_replyf(from, "~u", (uint64_t)(uintptr_t)*job);
}

static const char *ask_jobs(const char *message)
{
    const mesh_module jobs = {
        .size = sizeof jobs, .name = "Jobs", .state_size = sizeof(struct job *), .handle_call = jobs_call};
    assert_int_equal(mesh_register_module(node, &jobs), MESH_OK);
    return mesh_test_call(node, "c", "Jobs", "j", message);
}

/* Checks that a list from push_to is intact, after other lists have had the chance to reuse its memory. */
static void assert_pushed(const struct numbers *numbers)
{
    struct numbers others[16] = {0};
    for (size_t i = 0; i < 16; i++)
        mesh_push(&others[i], 0);
    for (size_t i = 0; i < 16; i++)
        assert_ptr_not_equal(others[i].items, numbers->items);
    assert_int_equal(numbers->items[0], 7);
    for (size_t i = 0; i < 16; i++)
        mesh_struct_free(mesh_struct(numbers_fields, &others[i]));
}

TEST(a_static_struct_keeps_the_lists_of_an_awaited_task)
{
    (void)ask_jobs(":load");
    assert_pushed(&loaded.items[0]);
    mesh_struct_free(mesh_struct(matrix_fields, &loaded));
}

static void finish_job(const char *message)
{
    struct job *job = (struct job *)(uintptr_t)strtoull(ask_jobs(message), NULL, 10);
    assert_pushed(&job->numbers);
    mesh_struct_free(mesh_struct(numbers_fields, &job->numbers));
    free(job);
}

TEST(a_struct_keeps_the_list_of_a_task_that_a_later_handler_awaits)
{
    (void)ask_jobs(":start");
    finish_job(":finish");
}

TEST(a_struct_keeps_the_list_of_a_task_that_its_spawner_awaits)
{
    finish_job(":run");
}

static int delegate_push(mesh_node *here, void *numbers)
{
    (void)here;
    return in_task(push_to, numbers);
}

static int tally_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const struct numbers *numbers = state;
    int64_t sum = 0;
    (void)self;
    (void)message;
    assert_int_equal(in_task(numbers->count == 0 ? delegate_push : push_to, state), MESH_OK);
    for (size_t i = 0; i < numbers->count; i++)
        sum += numbers->items[i];
    return mesh_replyf(from, "~i", sum);
}

static void tally_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self;
    (void)reason;
    mesh_struct_free(mesh_struct(numbers_fields, (struct numbers *)state));
}

TEST(a_state_without_fields_keeps_the_list_of_an_awaited_task)
{
    const mesh_module tally = {.size = sizeof tally,
                               .name = "Tally",
                               .state_size = sizeof(struct numbers),
                               .handle_call = tally_call,
                               .terminate = tally_terminate};
    assert_int_equal(mesh_register_module(node, &tally), MESH_OK);
    assert_string_equal(mesh_test_call(node, "c", "Tally", "t", ":add"), "7");
    assert_string_equal(mesh_test_call(node, "c", "Tally", "t", ":add"), "14");
}

TEST(freeing_a_copy_that_has_grown_leaves_the_original)
{
    struct numbers original = {0};
    mesh_push(&original, 7);
    for (int round = 0; round < 2; round++) {
        struct numbers copy = original;
        mesh_push(&copy, 8);
        mesh_struct_free(mesh_struct(numbers_fields, &copy));
    }
    (void)play(node, &(enum round){FREES_STRUCT});
    assert_int_equal(original.items[0], 7);
    mesh_struct_free(mesh_struct(numbers_fields, &original));
}

static int call_bob(mesh_node *here, void *unused)
{
    mesh_result result;
    (void)unused;
    return mesh_callf(here, &bob, &result, mesh_message(depot_text, 100));
}

static void *await_and_exit(void *task)
{
    return mesh_await(task, MESH_NEVER, NULL) == MESH_OK ? task : NULL;
}

TEST(a_task_with_results_may_be_awaited_after_its_node_has_stopped)
{
    mesh_task *awaited, *detached;
    pthread_t thread;
    void *outcome;
    assert_int_equal(mesh_spawn(node, call_bob, NULL, &awaited), MESH_OK);
    assert_int_equal(mesh_spawn(node, call_bob, NULL, &detached), MESH_OK);
    assert_int_equal(in_task(call_bob, NULL), MESH_OK);
    mesh_test_advance(100);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    mesh_detach(detached);
    assert_int_equal(pthread_create(&thread, NULL, await_and_exit, awaited), 0);
    assert_int_equal(pthread_join(thread, &outcome), 0);
    assert_non_null(outcome);
}

/* ---- Doubles that are not finite ---- */

TEST(infinities_and_nan_are_sent_and_saved)
{
    struct range previous;
    assert_int_equal(mesh_invoke(node, &ada, NULL, depot_swap, HUGE_VAL, -HUGE_VAL, &previous), MESH_OK);
    mesh_test_crash(node);
    start(*state);
    assert_depot("{:swap, :nan, :nan}", "%{high: :neg_infinity, low: :infinity}");
    mesh_test_crash(node);
    start(*state);
    assert_int_equal(mesh_invoke(node, &ada, NULL, depot_swap, 1, 2, &previous), MESH_OK);
    assert_true(isnan(previous.low) && isnan(previous.high));
    assert_depot("{:swap, 0, 1.0e300}",
                 "{:error, {:bad_argument, :swap, \"argument 2: 1.0e300 is out of range or would be rounded\"}}");
    assert_depot("{:swap, :large, 0}", "{:error, {:bad_argument, :swap, \"argument 1: expected float, got :large\"}}");
}
