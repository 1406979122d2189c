/* Common parts of `mesh export` and `mesh import`: the flags that select a store and its processes, and the display of
 * progress. Functions that return an exit code print their errors. */
#ifndef CLI_CLIENT_TRANSFER_H
#define CLI_CLIENT_TRANSFER_H

#include <mesh/transfer.h>

#include "cli/client/client.h"
#include "cli/text/terminal.h"

struct transfer_run {
    const struct client *client; /* used only to print errors; it is never connected */
    const char *id;              /* the value of --id, or NULL */
    const char *file;            /* the file, or NULL for standard input or output */
    mesh_transfer_options options;
    mesh_transfer_result result;
    bool quiet;
    struct progress progress;
    uint64_t shown_ns; /* when progress was last shown */
};

/* The flags of both commands, whose options must begin with a struct transfer_run. */
extern const struct flag transfer_flags[];

#define TRANSFER_SURPLUS "unexpected argument %s: select processes with --capability, --module and --id"

/* Validates the flags in t, and initializes the rest. `file` may be NULL. */
int transfer_begin(struct transfer_run *t, const struct client *c, const char *file);

/* Whether the flags select only some processes. */
bool transfer_selects(const struct transfer_run *t);

/* Shows the counts of t->result if it is time: as a bar on a terminal, and otherwise as an occasional line. Call it for
 * each record. total: 0 if it is unknown. */
void transfer_show_progress(struct transfer_run *t, const char *doing, uint64_t done, uint64_t total);

/* Prints an error, formatted like printf. Returns EXIT_FAILED. */
int transfer_fail(struct transfer_run *t, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reports that nothing was selected. Returns EXIT_FAILED. */
int transfer_fail_unmatched(struct transfer_run *t);

/* Formats "2 processes (5 records)" from t->result, and returns text->text. */
const char *transfer_count(const struct transfer_run *t, mesh_reason *text);

#endif
