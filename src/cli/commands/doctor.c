/* mesh doctor: prints the findings of a cluster, each with its culprit, its remedy and the next command. */
#include <stdio.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "cli/client/view.h"
#include "cli/commands/invocation.h"
#include "gateway/routes/findings/findings.h"

static const char cli_doctor_description[] =
    "Queries the selected node, and through it each of its peers, and prints what is wrong now, causes first:\n"
    "each finding with its culprit, its remedy, the command to run next, and its section of the runbook. The\n"
    "dashboard and mesh top show the same findings. The exit code is 1 if there are any, or if the selected node\n"
    "cannot be reached. Nodes of earlier releases are checked as far as they report.\n";

static void cli_doctor_print(mesh_term findings, mesh_term older, size_t nodes)
{
    mesh_bytes level, kind, who, what, remedy, next, runbook;
    uint64_t of_kind, total = 0, run = 0;
    mesh_term item;
    for (struct item_cursor at = items_of(findings); items_next(&at, &item);) {
        (void)mesh_match(item,
                         "%{level: ~b, kind: ~b, who: ~b, what: ~b, remedy: ~b, next: ~b, runbook: ~b, of_kind: ~u}",
                         &level, &kind, &who, &what, &remedy, &next, &runbook, &of_kind);
        client_write(stdout, level);
        client_write_between(stdout, ": ", kind, "");
        client_write_between(stdout, ": ", who, "\n");
        client_write_between(stdout, "    ", what, "\n");
        client_write_between(stdout, "    fix:  ", remedy, "\n");
        client_write_between(stdout, "    next: ", next, "\n");
        client_write_between(stdout, "    see:  ", runbook, "\n\n");
        if (++run == FINDINGS_PER_KIND_MAX && of_kind > run)
            printf("... and %ju more of this kind\n\n", (uintmax_t)(of_kind - run));
        if (run == FINDINGS_PER_KIND_MAX || run == of_kind)
            total += of_kind, run = 0;
    }
    printf("%ju finding%s on %zu node%s\n", (uintmax_t)total, total == 1 ? "" : "s", nodes, nodes == 1 ? "" : "s");
    for (struct item_cursor at = items_of(older); items_next(&at, &item) && mesh_match(item, "~b", &who) == MESH_OK;)
        client_write_between(stdout, "only partly checked, because of its earlier release: ", who, "\n");
}

static int cli_doctor_run(struct invocation *in)
{
    struct client *c = in->client;
    const struct admin_request request = client_request(c, "info", client_no_args(), c->timeout_ms);
    struct survey survey = {.info.nodes = NULL};
    mesh_term findings, older;
    LOCAL_BUF(result);
    int code = view_begin(&survey.info, c);
    if (code == EXIT_DONE) {
        survey_take(&survey, &request);
        int rc = findings_build(&survey, &result);
        rc = rc ? rc : mesh_match(mesh_buf_term(&result), "%{findings: ~t, older: ~t}", &findings, &older);
        if (rc == MESH_OK && c->json)
            JSON_PRINT(stdout, "{:term, ~t}", mesh_buf_term(&result));
        else if (rc == MESH_OK)
            cli_doctor_print(findings, older, survey.info.count);
        code = rc != MESH_OK                 ? client_fail(c, mesh_strerror(rc))
               : items_of(findings).left > 0 ? EXIT_FAILED
                                             : EXIT_DONE;
    }
    survey_fini(&survey);
    return code;
}

const struct command command_doctor = {"doctor",
                                       "[FLAGS]",
                                       "Find what is wrong with a cluster",
                                       cli_doctor_description,
                                       .traits = COMMAND_CLIENT,
                                       .run = cli_doctor_run};
