/* Stress test of a node with default options that keeps getting new ids. It runs in a child process whose memory is
 * bounded by an rlimit.
 *
 * The long form has a million ids with 1 KB each. The short one fills the memory with fewer and larger states, of which
 * little is saved. Sanitizers need more than the limit for themselves, so this test runs without them. */
#include "support/check.h"

#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <mesh/actor.h>

#include "actor/runtime/scheduler/task.h"
#include "base/util/os/os_usage.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/rounds.h"
#include "support/store/folder.h"

enum { LIMIT_BYTES = 256000000, TEXT_BYTES = 1000, LARGE_BYTES = 24000, PATIENCE_MS = 600000, CALLERS = 24 };
enum { FEW_IDS = 50, READERS = 20, RELAYED_CASTS = 50, LEFT_BYTES = 36000000 };

struct page {
    int64_t visits;
    const char *text;
};
MESH_FIELDS(page, visits, text);
MESH_METHODS(page, "Page", (int64_t, visit, (int)));

int page_visit(struct page *page, int more, int64_t *visits)
{
    if (page->visits == 0 && more > 0)
        page->text = mesh_textf("%*s", TEXT_BYTES, "");
    *visits = page->text != NULL && strlen(page->text) == TEXT_BYTES ? page->visits += more : -1;
    return MESH_OK;
}

MESH_ACTOR(page);

struct sheet {
    int64_t visits;
    char title[LARGE_BYTES];
};
MESH_FIELDS(sheet, visits, title);
MESH_METHODS(sheet, "Sheet", (int64_t, visit, (int)));

int sheet_visit(struct sheet *sheet, int more, int64_t *visits)
{
    *visits = sheet->visits += more;
    return MESH_OK;
}

MESH_ACTOR(sheet);

struct relay {
    int64_t steps;
};
MESH_FIELDS(relay, steps);
MESH_METHODS(relay, "Relay", (int64_t, pass_on, (int)));
MESH_ACTOR(relay);

/* ---- In the child, which reports only by its exit status ---- */

#define REQUIRE(condition) ((condition) ? (void)0 : (fprintf(stderr, "line %d: %s\n", __LINE__, #condition), _exit(1)))

static mesh_node *node;
static bool is_long;
static int ids;
static atomic_int next_id, errors;

static mesh_request request_to(int number, char id[16])
{
    snprintf(id, 16, "%d", number);
    return (mesh_request){.capability = "site", .id = mesh_str(id), .timeout_ms = PATIENCE_MS};
}

static int visit(int number, int more, int64_t *visits)
{
    char id[16];
    const mesh_request to = request_to(number, id);
    return is_long ? mesh_invoke(node, &to, NULL, page_visit, more, visits)
                   : mesh_invoke(node, &to, NULL, sheet_visit, more, visits);
}

static int cast_visit(int number, bool waits)
{
    char id[16];
    mesh_request to = request_to(number, id);
    to.module = is_long ? "Page" : "Sheet";
    return waits ? mesh_cast_waitf(node, &to, "{:visit, 1}") : mesh_castf(node, &to, "{:visit, 1}");
}

/* The casts of this method are saved with its step. */
int relay_pass_on(struct relay *relay, int first, int64_t *steps)
{
    for (int number = first; number < first + RELAYED_CASTS; number++)
        REQUIRE(cast_visit(number, false) == MESH_OK);
    *steps = ++relay->steps;
    return MESH_OK;
}

static int visit_some(mesh_node *at, void *more)
{
    (void)at;
    for (int number; (number = atomic_fetch_add(&next_id, 1)) < ids;) {
        int64_t visits = 0;
        const int rc = visit(number, *(const int *)more, &visits);
        if (rc != MESH_OK || visits != 1)
            fprintf(stderr, "id %d: %s, %lld visits\n", number, mesh_error_name(rc), (long long)visits);
        REQUIRE(rc == MESH_OK && visits == 1);
    }
    return MESH_OK;
}

/* Adds `more` visits to each id, which must then have exactly one visit. */
static void visit_all(int more)
{
    mesh_task *tasks[CALLERS];
    atomic_store(&next_id, 0);
    for (int i = 0; i < CALLERS; i++)
        REQUIRE(mesh_spawn(node, visit_some, &more, &tasks[i]) == MESH_OK);
    for (int i = 0; i < CALLERS; i++)
        REQUIRE(mesh_await(tasks[i], PATIENCE_MS, NULL) == MESH_OK);
}

static void count_errors(void *context, const mesh_log_event *event)
{
    errors += event->level == MESH_LOG_ERROR;
    mesh_log_json(context, event);
}

static void start_node(bool has_store, bool is_durable)
{
    mesh_store *store = NULL;
    mesh_module module = is_long ? page_module : sheet_module;
    module.durable = is_durable;
    REQUIRE(!has_store || mesh_store_open(folder_path("site.db"), &store, NULL) == MESH_OK);
    const mesh_node_options options = {.size = sizeof options, .workers = 2, .store = store, .log = count_errors};
    REQUIRE(mesh_node_start(&options, &node) == MESH_OK);
    REQUIRE(mesh_register_module(node, &module) == MESH_OK && mesh_register_module(node, &relay_module) == MESH_OK);
    REQUIRE(mesh_register_capability(node, "site", NULL) == MESH_OK);
}

static void serve_calls(bool is_durable)
{
    start_node(true, is_durable);
    visit_all(1);
    visit_all(0);
    REQUIRE(times_reached(node, "memory") == 0 && stats_of(node).processes < (uint64_t)ids);
}

static void serve_waiting_casts(bool is_durable)
{
    start_node(true, is_durable);
    for (int number = 0; number < ids; number++)
        REQUIRE(cast_visit(number, true) == MESH_OK);
    visit_all(0);
}

static void serve_saved_casts(bool is_durable)
{
    int64_t steps;
    start_node(true, is_durable);
    for (int first = 0; first < ids; first += RELAYED_CASTS) {
        char id[16];
        const mesh_request to = request_to(first, id);
        REQUIRE(mesh_invoke(node, &to, NULL, relay_pass_on, first, &steps) == MESH_OK);
    }
    for (int tries = 0; stats_of(node).casts + stats_of(node).calls < (uint64_t)ids + (uint64_t)ids / RELAYED_CASTS;
         tries++)
        REQUIRE(tries < PATIENCE_MS && usleep(1000) == 0);
    visit_all(0);
}

/* Starts ids until they are refused, and leaves their number in `ids`. */
static void fill(void)
{
    int64_t visits = 0;
    int served = 0, rc = MESH_OK;
    for (int number = 0; number < ids; number++) {
        rc = visit(served, 1, &visits);
        REQUIRE(rc == MESH_ELIMIT || (rc == MESH_OK && visits == 1));
        served += rc == MESH_OK;
    }
    printf("%d of %d ids\n", served, ids);
    REQUIRE(rc == MESH_ELIMIT && served > ids / 20);
    ids = served;
}

static void serve_without_a_store(bool is_durable)
{
    (void)is_durable;
    start_node(false, false);
    fill();
    visit_all(0);
}

static int subscribe(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state, (void)message;
    REQUIRE(mesh_subscribe(self, mesh_str("news")) == MESH_OK);
    return mesh_replyf(from, ":ok");
}

static int get_stuck(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return task_sleep(PATIENCE_MS);
}

static const mesh_module reader_module = {.size = sizeof reader_module,
                                          .name = "Reader",
                                          .handle_call = subscribe,
                                          .handle_cast = get_stuck,
                                          .handle_info = get_stuck};

/* Sends casts, and then publications, each as large in total as the memory limit, to processes that never read them. */
static void serve_beside_stuck_readers(bool is_durable)
{
    static const char text[TEXT_BYTES - 20];
    const mesh_bytes news = {text, sizeof text};
    char id[16];
    mesh_request to = request_to(0, id);
    mesh_result result;
    (void)is_durable;
    start_node(false, false);
    to.module = "Reader";
    REQUIRE(mesh_register_module(node, &reader_module) == MESH_OK);
    for (id[0] = 'A'; id[0] < 'A' + READERS; id[0]++) {
        REQUIRE(mesh_callf(node, &to, &result, ":subscribe") == MESH_OK);
        mesh_result_release(&result);
    }
    fill();
    for (int i = 0; i < 2 * LIMIT_BYTES / TEXT_BYTES; i++) {
        id[0] = (char)('A' + i % READERS);
        const int rc = i < LIMIT_BYTES / TEXT_BYTES ? mesh_castf(node, &to, "~b", news)
                                                    : mesh_publishf(node, mesh_str("news"), "~b", news);
        REQUIRE(rc == MESH_OK || rc == MESH_EBUSY);
    }
    errors = 0; /* the lost publications are logged */
    REQUIRE(times_reached(node, "queued_bytes") > 0);
    REQUIRE(visit_some(node, &(int){0}) == MESH_OK);
}

static void serve_beside_other_memory(bool is_durable)
{
    start_node(true, is_durable);
    const size_t bytes = LIMIT_BYTES - os_memory_read().data_bytes - LEFT_BYTES;
    volatile char *own = malloc(bytes);
    REQUIRE(own != NULL);
    for (size_t at = 0; at < bytes; at += 4096)
        own[at] = 1;
    ids = FEW_IDS;
    REQUIRE(visit_some(node, &(int){1}) == MESH_OK);
    REQUIRE(times_reached(node, "memory") == 0);
    free((void *)own);
}

/* ---- The tests ---- */

static void run_limited(bool limits_addresses, void (*serve)(bool is_durable), bool is_durable)
{
    int status = -1;
    ids = rounds_of(12000, 1000000);
    is_long = ids == 1000000;
    assert_int_equal(fflush(NULL), 0);
    const pid_t child = fork();
    if (child == 0) {
        REQUIRE(setrlimit(limits_addresses ? RLIMIT_AS : RLIMIT_DATA, &(struct rlimit){LIMIT_BYTES, LIMIT_BYTES}) == 0);
        serve(is_durable);
        REQUIRE(errors == 0);
        _exit(fflush(NULL) != 0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

FIXTURE(folder_make, folder_remove)

TEST(with_a_store_every_id_is_served_and_keeps_its_state)
{
    run_limited(false, serve_calls, true);
}

TEST(so_is_every_id_that_is_not_durable)
{
    run_limited(false, serve_calls, false);
}

TEST(so_is_every_id_under_a_limit_on_addresses)
{
    run_limited(true, serve_calls, true);
}

TEST(waiting_casts_to_new_ids_arrive)
{
    run_limited(false, serve_waiting_casts, true);
}

TEST(saved_casts_to_new_ids_arrive)
{
    run_limited(false, serve_saved_casts, true);
}

TEST(without_a_store_new_ids_are_refused_and_the_others_are_served)
{
    run_limited(false, serve_without_a_store, false);
}

TEST(stuck_processes_do_not_exhaust_a_full_node)
{
    run_limited(false, serve_beside_stuck_readers, false);
}

TEST(a_small_node_serves_beside_a_program_that_takes_most_memory)
{
    run_limited(false, serve_beside_other_memory, true);
}
