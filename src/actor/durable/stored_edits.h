/* Edits of a stored process that does not run here: without a node, or because its module is not loaded.
 *
 * Each is a load and a versioned save, which is repeated after a conflict. So it is safe while another node runs the
 * process: that activation's next save or version check is refused, and it starts again from the edited rows. */
#ifndef ACTOR_DURABLE_STORED_EDITS_H
#define ACTOR_DURABLE_STORED_EDITS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/term.h>

#include "store/page.h"

struct stored_edit {
    struct store_id of;
    /* `letters` is a valid edit of letters (letter_edits.h), and `result` receives its result. If `letters` is empty
     * (len 0), the process is forgotten instead, unless keeps_state is set. */
    mesh_term letters;
    mesh_buf *result;
    bool keeps_state;
    const struct store_entry *deleted; /* rows to delete as well, by part and name */
    size_t deleted_count;
    /* NULL, or the version that the process must have. It receives the version after the edit. */
    struct store_version *version;
    bool had_state; /* whether the process had a state; set by stored_edits_run */
};

/* Applies edits of different processes, many in one commit. Blocks. After an error, some may be applied:
 * MESH_ENOTSAVED (a process kept changing until until_ns), MESH_ETIMEOUT and MESH_ELOST (a save may still be
 * committed), MESH_ESTUCK (a process lacks the required version), MESH_ESYSTEM (a read error, which has been logged),
 * MESH_ENOMEM. */
int stored_edits_run(struct store *store, struct stored_edit *edits, size_t count, uint64_t until_ns);

#endif
