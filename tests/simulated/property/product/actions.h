/* Random scripts for handlers, and the actions of which they consist. */
#ifndef TESTS_PROPERTY_PRODUCT_ACTIONS_H
#define TESTS_PROPERTY_PRODUCT_ACTIONS_H

#include "simulated/property/product/history.h"

#define TOPIC "news"

enum { DELAY_MAX_MS = 1200, SLOW_DELAY_MAX_MS = 40000 };

enum site { SITE_HANDLER, SITE_START, SITE_SNAPSHOT, SITE_TERMINATE }; /* SITE_START is init or restore. */

/* The context of a running callback that executes a script. */
struct script_step {
    mesh_process *self;
    mesh_node *node;
    int process;
    uint32_t *state; /* the process's state, which is the number of a version */
    const struct script *script;
    struct op *op; /* the operation being handled, or NULL */
    enum site site;
    uint32_t snapshot_of; /* the version that a snapshot was called with, or 0 */
    int failed_effect;    /* the first error of a post, a reminder, a write or a broadcast */
    bool is_reminder;     /* The step handles a reminder. */
    bool may_split;       /* A wait may split the step, since it is a handler that consumes no key, post or reminder. */
    bool has_output;      /* The step has sent output, so a wait ends it if may_split is set. */
    bool holds_output;    /* A typed step holds back output, which a call must not overtake. */
    bool has_fetched;     /* A typed handler has started a fetch, and so cannot forget its process. */
    bool is_void;         /* A load has failed, so nothing more of this step may be saved. */
};

void actions_begin(void);

/* Returns a random process of one of the kinds that the seed enables. */
int actions_pick_process(bool only_durable);

/* Returns a random script that uses only the features that the seed enables. */
struct script actions_draw_script(enum via via);

/* Replaces the state with a new version, unless the handler only reads. Returns the current version. */
struct version *step_change(struct script_step *s);

/* Runs the actions of the script. Returns the first error if the script is strict. */
int step_act(struct script_step *s);

/* Sometimes runs a new script in snapshot or terminate. It acts on a version that is never saved, so the usual checks
 * fail if a change to the saved data, or a request to stop or forget, takes effect in any process. */
void actions_run_outside_step(mesh_process *self, int process, uint32_t version, enum site site);

/* Records the result of an effect whose failure fails a typed method, and returns it. */
int step_note_effect(struct script_step *s, int result);

int step_broadcast(struct script_step *s);

#endif
