/* mesh reclaim: deletes the rows that forgotten senders of posts have left in a store that no node uses. */
#include <inttypes.h>
#include <stdio.h>

#include <mesh/admin.h>

#include "cli/commands/invocation.h"

static const char cli_reclaim_description[] =
    "A forgotten process that has sent posts leaves a mark at each receiver, which detects duplicates, and a\n"
    "record of its last number. This counts them for one module, and reads the whole store to do so. STORE is\n"
    "a file or the address of a database. Senders with undelivered posts are left out. A module with\n"
    "`.short_lived` leaves no such rows.\n\n"
    "Stop every node of the store before deleting, even one that is frozen or cut off: it could send a post\n"
    "again, which would then be handled twice.\n";

static const struct flag cli_reclaim_flags[] = {
    {"yes", NULL, "confirm that no node runs, and delete the marks", FLAG_FIELD(struct mesh_reclaim, deletes)},
    {"retired-ids", NULL,
     "also delete the senders' records. Their ids must never post again: attempt keys would repeat, and other stores "
     "would drop the posts",
     FLAG_FIELD(struct mesh_reclaim, ids_are_retired)},
    {0}};

static int cli_reclaim_run(struct invocation *in)
{
    mesh_reclaim *reclaim = in->options;
    mesh_reason why;
    reclaim->size = sizeof *reclaim;
    reclaim->capability = in->words[1];
    reclaim->module = in->words[2];
    const int rc = mesh_store_reclaim(in->words[0], reclaim, &why);
    if (rc != MESH_OK)
        return command_fail(&command_reclaim, "%s", why.text[0] != '\0' ? why.text : mesh_strerror(rc));
    printf("marks %s: %" PRIu64 "; forgotten senders %s: %" PRIu64 "\n", reclaim->deletes ? "deleted" : "kept",
           reclaim->marks, reclaim->deletes && reclaim->ids_are_retired ? "deleted" : "kept", reclaim->senders);
    fflush(stdout);
    return reclaim->deletes ? EXIT_DONE
                            : command_fail(&command_reclaim, "nothing was deleted; stop all nodes, and add --yes");
}

const struct command command_reclaim = {"reclaim",
                                        "STORE CAPABILITY MODULE [FLAGS]",
                                        "Delete what forgotten senders of posts have left",
                                        cli_reclaim_description,
                                        .words = {.min = 3,
                                                  .max = 3,
                                                  .missing = "a store, a capability and a module",
                                                  .surplus = "expected a store, a capability and a module"},
                                        .flags = cli_reclaim_flags,
                                        .options_size = sizeof(struct mesh_reclaim),
                                        .run = cli_reclaim_run};
