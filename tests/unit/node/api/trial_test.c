/* Tests that the tallies of `mesh check` stay exact when its children are killed at arbitrary instructions, as slow
 * ones are (canary.h). */
#include "support/check.h"

#include <signal.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <mesh/check.h>

#include "actor/loader/canary.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "node/api/type_check/trial.h"

enum { KILLS = 300, VALUES_PER_MODULE = 2, FIRST_LIFETIME_NS = 100000, SECOND_NS = 1000000000 };

static int kills;

static _Noreturn void run_child(canary_fn fn, void *context, long lifetime_ns)
{
    struct canary_result result;
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    const struct itimerspec when = {.it_value = {lifetime_ns / SECOND_NS, lifetime_ns % SECOND_NS}};
    timer_t timer;
    if (timer_create(CLOCK_MONOTONIC, &event, &timer) != 0 || timer_settime(timer, 0, &when, NULL) != 0)
        _exit(MESH_ESYSTEM);
    _exit(fn(context, &result));
}

int __wrap_canary_run(canary_fn fn, void *context, uint32_t timeout_ms, const _Atomic bool *stopping,
                      struct canary_result *result);

/* Gives each child about the time that it needs to load the build and try a few values. */
int __wrap_canary_run(canary_fn fn, void *context, uint32_t timeout_ms, const _Atomic bool *stopping,
                      struct canary_result *result)
{
    static long lifetime_ns = FIRST_LIFETIME_NS;
    const struct trial *t = context;
    int status = 0;
    (void)stopping;
    *result = (struct canary_result){.at = 0};
    do {
        const size_t before = t->shared->next;
        assert_true(lifetime_ns / 1000000 < timeout_ms);
        const pid_t child = fork();
        if (child == 0)
            run_child(fn, context, lifetime_ns);
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFEXITED(status) || WTERMSIG(status) == SIGKILL);
        const bool has_advanced = t->shared->next > before;
        lifetime_ns += has_advanced ? -lifetime_ns / 8 : lifetime_ns / 8;
        kills += has_advanced && WIFSIGNALED(status);
    } while (WIFSIGNALED(status));
    return WEXITSTATUS(status);
}

static void count_values_of_missing_modules(void)
{
    static const char *const ids[VALUES_PER_MODULE] = {"ann", "bob"};
    struct trial t = {0};
    mesh_reason why;
    char module[16];
    assert_int_equal(trial_open(&t, MESH_PLUGIN_SO, &why), MESH_OK);
    for (unsigned i = 0; i < TRIAL_TALLIES * VALUES_PER_MODULE; i++) {
        snprintf(module, sizeof module, "M%u", i / VALUES_PER_MODULE);
        const struct trial_value value = {.number = i + 1,
                                          .part.kind = SCHEMA_STATE,
                                          .module = mesh_str(module),
                                          .id = mesh_str(ids[i % VALUES_PER_MODULE])};
        assert_int_equal(trial_add(&t, &value, &why), MESH_OK);
    }
    assert_int_equal(trial_flush(&t, &why), MESH_OK);
    assert_int_equal(t.shared->tally_count, TRIAL_TALLIES);
    for (unsigned i = 0; i < TRIAL_TALLIES; i++) {
        const struct trial_tally *y = &t.shared->tallies[i];
        snprintf(module, sizeof module, "M%u", i);
        assert_string_equal(y->module, module);
        assert_string_equal(y->path, "state");
        assert_int_equal(y->outcome, TRIAL_NO_MODULE);
        assert_int_equal(y->count, VALUES_PER_MODULE);
        for (size_t k = 0; k < VALUES_PER_MODULE; k++)
            assert_true(bytes_equal_text(y->examples[k], ids[k]));
    }
    trial_close(&t);
}

TEST(killed_children_leave_exact_tallies)
{
    for (int round = 0; round < KILLS && kills < KILLS; round++)
        count_values_of_missing_modules();
    assert_true(kills > 0);
}
