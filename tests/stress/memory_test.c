/* A default node that gets ever new ids, in a child process whose data segment is limited to 256 MB.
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
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/rounds.h"
#include "support/store/folder.h"

enum { LIMIT_BYTES = 256000000, TEXT_BYTES = 1000, LARGE_BYTES = 24000, PATIENCE_MS = 600000, CALLERS = 24 };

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

/* ---- In the child, which reports only by its exit status ---- */

#define REQUIRE(condition) ((condition) ? (void)0 : (fprintf(stderr, "line %d: %s\n", __LINE__, #condition), _exit(1)))

static mesh_node *node;
static bool is_long;
static int ids;
static atomic_int next_id;

static int visit(int number, int more, int64_t *visits)
{
    char id[16];
    snprintf(id, sizeof id, "%d", number);
    const mesh_request to = {.capability = "site", .id = mesh_str(id), .timeout_ms = PATIENCE_MS};
    return is_long ? mesh_invoke(node, &to, NULL, page_visit, more, visits)
                   : mesh_invoke(node, &to, NULL, sheet_visit, more, visits);
}

static int visit_some(mesh_node *at, void *more)
{
    (void)at;
    int64_t visits = 0;
    for (int number; (number = atomic_fetch_add(&next_id, 1)) < ids;) {
        int rc; /* on a busy machine, callers can outrun the passivations for a moment */
        for (int tries = 0; (rc = visit(number, *(const int *)more, &visits)) == MESH_ELIMIT && tries < 1000; tries++)
            REQUIRE(task_sleep(10) == MESH_OK);
        if (rc != MESH_OK || visits != 1)
            fprintf(stderr, "id %d: %s, %lld visits\n", number, mesh_error_name(rc), (long long)visits);
        REQUIRE(rc == MESH_OK && visits == 1);
    }
    return MESH_OK;
}

static void visit_all(int callers, int more)
{
    mesh_task *tasks[CALLERS];
    atomic_store(&next_id, 0);
    for (int i = 0; i < callers; i++)
        REQUIRE(mesh_spawn(node, visit_some, &more, &tasks[i]) == MESH_OK);
    for (int i = 0; i < callers; i++)
        REQUIRE(mesh_await(tasks[i], PATIENCE_MS, NULL) == MESH_OK);
}

static void start_node(const char *store_path)
{
    mesh_store *store = NULL;
    REQUIRE(store_path == NULL || mesh_store_open(store_path, &store, NULL) == MESH_OK);
    const mesh_node_options options = {.size = sizeof options, .workers = 2, .store = store};
    REQUIRE(mesh_node_start(&options, &node) == MESH_OK);
    REQUIRE(mesh_register_module(node, is_long ? &page_module : &sheet_module) == MESH_OK);
    REQUIRE(mesh_register_capability(node, "site", NULL) == MESH_OK);
}

static void serve_with_a_store(const char *store_path)
{
    start_node(store_path);
    visit_all(CALLERS, 1);
    visit_all(CALLERS / 6, 0); /* a load waits on a second stack, and each takes up to 2 MiB of the limit */
    const uint64_t refusals = times_reached(node, "memory");
    printf("%d ids, %llu refusals, %llu running\n", ids, (unsigned long long)refusals,
           (unsigned long long)stats_of(node).processes);
    REQUIRE(refusals < (uint64_t)ids / 20);
}

static void serve_without_a_store(const char *store_path)
{
    (void)store_path;
    int64_t visits = 0;
    int served = 0, rc = MESH_OK;
    start_node(NULL);
    for (int number = 0; number < ids; number++) {
        rc = visit(served, 1, &visits);
        REQUIRE(rc == MESH_ELIMIT || (rc == MESH_OK && visits == 1));
        served += rc == MESH_OK;
    }
    printf("%d of %d ids\n", served, ids);
    REQUIRE(rc == MESH_ELIMIT && served > ids / 20);
    for (int number = 0; number < served; number++)
        REQUIRE(visit(number, 1, &visits) == MESH_OK && visits == 2);
}

/* ---- The tests ---- */

static void run_limited(void (*serve)(const char *store_path))
{
    int status = -1;
    ids = rounds_of(12000, 1000000);
    is_long = ids == 1000000;
    assert_int_equal(fflush(NULL), 0);
    const pid_t child = fork();
    if (child == 0) {
        REQUIRE(setrlimit(RLIMIT_DATA, &(struct rlimit){LIMIT_BYTES, LIMIT_BYTES}) == 0);
        serve(folder_path("site.db"));
        _exit(fflush(NULL) != 0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

FIXTURE(folder_make, folder_remove)

TEST(with_a_store_every_id_is_served_and_keeps_its_state)
{
    run_limited(serve_with_a_store);
}

TEST(without_a_store_new_ids_are_refused_and_the_others_are_served)
{
    run_limited(serve_without_a_store);
}
