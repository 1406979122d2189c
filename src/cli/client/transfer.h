/* Common parts of `mesh export` and `mesh import`: the flags that select a store and its processes, and the display of
 * progress. Functions that return an exit code print their errors. */
#ifndef CLI_CLIENT_TRANSFER_H
#define CLI_CLIENT_TRANSFER_H

#include <mesh/transfer.h>

#include "cli/client/client.h"
#include "cli/text/terminal.h"

/* The flags of both commands. A command's own follow them in its array of options. */
enum { TRANSFER_STORE, TRANSFER_CAPABILITY, TRANSFER_MODULE, TRANSFER_ID, TRANSFER_QUIET, TRANSFER_FLAGS };

struct transfer {
    struct client client; /* for the command line and errors; it is never connected */
    const char *file;     /* NULL: standard input or output */
    mesh_transfer_options options;
    mesh_transfer_result result;
    bool quiet;
    struct progress progress;
    uint64_t shown_ns; /* when progress was last shown */
};

/* Prints the help for the shared flags. */
void transfer_help(FILE *to);

/* Initializes t, fills in the first TRANSFER_FLAGS of `flags`, and parses the command line. */
int transfer_parse(struct transfer *t, const struct command *command, struct args *args, struct client_option *flags,
                   size_t count);

/* Whether the flags select only some processes. */
bool transfer_selects(const struct transfer *t);

/* Shows the counts of t->result if it is time: as a bar on a terminal, and otherwise as an occasional line. Call it for
 * each record. total: 0 if it is unknown. */
void transfer_show_progress(struct transfer *t, const char *doing, uint64_t done, uint64_t total);

/* Prints an error, formatted like printf. Returns EXIT_FAILED. */
int transfer_fail(struct transfer *t, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reports that nothing was selected. Returns EXIT_FAILED. */
int transfer_fail_unmatched(struct transfer *t);

/* Formats "2 processes (5 records)" from t->result, and returns text->text. */
const char *transfer_count(const struct transfer *t, mesh_reason *text);

#endif
