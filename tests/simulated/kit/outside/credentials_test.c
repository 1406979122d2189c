/* Tests that a node reports a service that refuses its credentials, and no other answer of a healthy server. */
#include "simulated/kit/outside/fetcher.h"

#include <stdio.h>

#include "actor/fetch/report.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "support/logged.h"

/* Answers a fetch with a status, and checks that this is the fetch's outcome without a retry. */
static void answer(unsigned status)
{
    char outcome[32];
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), status, "no");
    snprintf(outcome, sizeof outcome, "done %u no after 1", status);
    assert_string_equal(heard(), outcome);
}

/* Returns whether the list of failing servers, which `mesh doctor` reads, matches a pattern. */
static bool failing_servers_match(const char *pattern)
{
    LOCAL_BUF(reply);
    assert_int_equal(fetch_report_servers(scene.node->runtime.fetches.context, clock_now_ns(), &reply), MESH_OK);
    return mesh_match(mesh_buf_term(&reply), pattern) == MESH_OK;
}

TEST_RUNS(refused_credentials_are_reported_without_a_retry, RUN("", NULL, NULL, "Saved"), RUN("", NULL, NULL, "Plain"))
{
    scene_begin(*state);
    answer(401);
    assert_logged("WARN fetch failed * fetch=\"a\" server=\"api\" attempts=1 why=\"status 401\"");
    answer(403);
    answer(407);
    assert_true(failing_servers_match("[%{server: \"api\", why: \"status 407\", errors: 3, streak: 3}]"));
    const mesh_stats stats = scene_stats();
    assert_true(stats.fetch_attempts == 3 && stats.fetch_errors == 3 && stats.failed_fetches == 3);
    answer(200);
    assert_true(failing_servers_match("[%{server: \"api\", streak: 0}]"));
    scene_end();
}

TEST_RUNS(other_answers_and_absolute_urls_are_not_reported, RUN("", NULL, NULL, "Saved"))
{
    scene_begin(*state);
    answer(400);
    answer(402);
    answer(404);
    scene.request.service = NULL;
    scene.request.url = "https://customer.test/hook";
    answer(401);
    answer(403);
    assert_true(failing_servers_match("[]"));
    assert_int_equal(scene_stats().fetch_errors, 0);
    scene_end();
}
