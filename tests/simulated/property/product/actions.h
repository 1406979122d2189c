/* Random scripts for handlers, and the actions of which they consist. */
#ifndef TESTS_PROPERTY_PRODUCT_ACTIONS_H
#define TESTS_PROPERTY_PRODUCT_ACTIONS_H

#include "simulated/property/product/history.h"

#define TOPIC "news"

enum { DELAY_MAX_MS = 1200, SLOW_DELAY_MAX_MS = 40000 };

enum site { SITE_HANDLER, SITE_START, SITE_SNAPSHOT, SITE_TERMINATE }; /* a start is init or restore */

/* A running callback. */
struct script_step {
    mesh_process *self;
    mesh_node *node;
    int process;
    uint32_t *state; /* a version */
    const struct script *script;
    struct op *op; /* or NULL */
    enum site site;
    uint32_t snapshot_of; /* the version that a snapshot was called with, or 0 */
    int failed_effect;    /* the first error of a post, a reminder, a write or a broadcast */
    bool is_reminder;     /* it handles one */
    bool may_split;       /* it is a handler, and consumes no key, post or reminder */
    bool has_output;      /* so that a wait ends the step, if it may */
    bool holds_output;    /* of a typed step, which a call must not overtake */
    bool has_fetched;     /* as a typed handler, which then cannot forget its process */
    bool is_void;         /* a load has failed, so that nothing more of it may be saved */
};

void actions_begin(void);

/* Returns a process of one of the seed's kinds. */
int actions_pick_process(bool only_durable);

/* Returns a script that uses the seed's features. */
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
