/* Setup, timeline and teardown of a running chaos scenario. See run.h. */
#include "run.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/util/clock.h"
#include "support/workers.h"

enum { LOOK_NS = 100000000 };

/* ---- beginning and end ------------------------------------------------------------------------------------------- */

/* Creates the run's folder, and removes the nodes' files from an earlier run. */
bool run_folder(struct run *r)
{
    static const char *const kinds[] = {"log", "lives"};
    if (mkdir(r->folder, 0755) != 0 && errno != EEXIST) {
        fprintf(stderr, "chaos: %s: %s\n", r->folder, strerror(errno));
        return false;
    }
    for (size_t i = 0; i < r->fleet.count; i++) {
        for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++) {
            char path[RUN_FOLDER_SIZE + 32];
            snprintf(path, sizeof path, "%s/%s.%s", r->folder, r->fleet.nodes[i].alias, kinds[k]);
            unlink(path);
        }
    }
    return true;
}

uint32_t run_seed(void)
{
    const char *text = getenv("MESH_TEST_SEED");
    return text != NULL ? (uint32_t)strtoul(text, NULL, 10) : 0;
}

uint32_t run_workers(size_t variant)
{
    static const uint32_t choices[] = {1, 2, 3, 8, 32};
    return workers_or(choices[(variant + run_seed()) % (sizeof choices / sizeof choices[0])]);
}

bool run_init(struct run *r, const struct run_options *options, const char *title, enum stage_network network,
              size_t machines, uint32_t workers)
{
    *r = (struct run){.options = options, .title = title};
    snprintf(r->folder, sizeof r->folder, "%s/%s", options->folder, title);
    progress_init(&r->progress, stderr);
    fleet_init(&r->fleet, &r->stage, options->program, options->module, r->folder);
    r->fleet.workers = workers;
    r->fleet.clock = options->clock;
    return stage_init(&r->stage, network, machines);
}

/* The nodes reach the database through the router if there is one, and otherwise through a pool if that is
 * installed. */
bool run_database(struct run *r)
{
    struct database *d = &r->database;
    if (!database_create(d, false))
        return false;
    if (r->stage.router != NULL)
        r->fleet.store = database_listen(d, STAGE_OWN_HOST);
    else
        r->fleet.store = database_address(d, database_can_pool() ? DATABASE_TRANSACTION_POOL : DATABASE_DIRECT);
    return r->fleet.store != NULL;
}

/* Drops the template databases, which would make up two thirds of each base backup. */
static bool drop_templates(struct database *d)
{
    return database_query(d, "UPDATE pg_database SET datistemplate=false") != NULL &&
           database_query(d, "DROP DATABASE template0") != NULL && database_query(d, "DROP DATABASE template1") != NULL;
}

bool run_replicated_database(struct run *r, enum database_route way)
{
    struct database *primary = &r->database;
    if (!database_create(primary, false) || !drop_templates(primary) ||
        !database_set(primary, "synchronous_commit", "local") ||
        !database_set(primary, "synchronous_standby_names", "standby") || !database_replicate(&r->standby, primary))
        return false;
    const char *address = database_address_of_both(primary, &r->standby, way);
    if (address == NULL)
        return false;
    snprintf(r->store, sizeof r->store, "%s", address); /* the next query overwrites `address` */
    r->fleet.store = r->store;
    return true;
}

bool run_load(struct run *r, const struct load_options *load)
{
    load_init(&r->load, load, &r->fleet);
    for (size_t i = 0; i < r->fleet.count; i++)
        if (r->fleet.nodes[i].here && !load_join(&r->load, i))
            return false;
    return true;
}

/* Removes a database, after copying the output of its programs to the run's folder. */
static void remove_database(const struct run *r, struct database *d, const char *log)
{
    char path[RUN_FOLDER_SIZE + 32], block[4096];
    snprintf(path, sizeof path, "%s/out", d->folder);
    FILE *from = d->folder[0] != '\0' ? fopen(path, "re") : NULL;
    snprintf(path, sizeof path, "%s/%s", r->folder, log);
    FILE *to = from != NULL ? fopen(path, "we") : NULL;
    for (size_t len; to != NULL && (len = fread(block, 1, sizeof block, from)) > 0;)
        fwrite(block, 1, len, to);
    if (to != NULL)
        fclose(to);
    if (from != NULL)
        fclose(from);
    database_remove(d);
}

void run_fini(struct run *r)
{
    progress_clear(&r->progress);
    load_fini(&r->load);
    fleet_fini(&r->fleet);
    remove_database(r, &r->database, "database.log");
    remove_database(r, &r->standby, "standby.log");
    stage_fini(&r->stage);
}

/* ---- time -------------------------------------------------------------------------------------------------------- */

static void show(struct run *r)
{
    progress_show(&r->progress, r->step, r->steps, "%s %" PRIu32 "/%" PRIu32 ": %" PRIu64 " calls, %" PRIu64 " failed",
                  r->title, r->step, r->steps, atomic_load(&r->load.answered) + atomic_load(&r->load.failed),
                  atomic_load(&r->load.failed));
}

void run_wait(struct run *r, uint32_t ms)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)ms * 1000000;
    for (uint64_t now = clock_now_ns(); now < until_ns; now = clock_now_ns()) {
        const uint64_t left_ns = until_ns - now;
        const long turn_ns = left_ns < LOOK_NS ? (long)left_ns : LOOK_NS;
        const struct timespec t = {0, turn_ns};
        nanosleep(&t, NULL);
        fleet_poll_exits(&r->fleet);
        show(r);
    }
}

void run_change_from(struct run *r, enum change_kind kind, size_t node, uint64_t from_ns)
{
    if (r->changing)
        r->changes[r->change_count - 1].until_ns = from_ns;
    if (r->change_count == RUN_CHANGES_MAX)
        abort(); /* the scenario has too many changes */
    r->changes[r->change_count++] = (struct change){from_ns, UINT64_MAX, kind, (uint8_t)node};
    r->changing = true;
}

void run_change(struct run *r, enum change_kind kind, size_t node)
{
    run_change_from(r, kind, node, clock_now_ns());
}

void run_settled(struct run *r)
{
    if (r->changing)
        r->changes[r->change_count - 1].until_ns = clock_now_ns();
    r->changing = false;
}

struct stable_period *run_begin_stable_period(struct run *r, uint32_t after_ms)
{
    if (r->stable_period_count == RUN_CHANGES_MAX)
        abort();
    const uint64_t now = clock_now_ns();
    r->stable_periods[r->stable_period_count] =
        (struct stable_period){now, now + (uint64_t)after_ms * 1000000, UINT64_MAX, false};
    return &r->stable_periods[r->stable_period_count++];
}

void run_end_stable_period(struct run *r)
{
    r->stable_periods[r->stable_period_count - 1].until_ns = clock_now_ns();
}
