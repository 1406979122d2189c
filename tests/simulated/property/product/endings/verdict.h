/* The rule of docs/reference/plain-modules.md for a handler that returns an error: whether its process crashes. */
#ifndef TESTS_PROPERTY_PRODUCT_ENDINGS_VERDICT_H
#define TESTS_PROPERTY_PRODUCT_ENDINGS_VERDICT_H

#include <mesh.h>

enum verdict {
    VERDICT_CRASHES,
    VERDICT_EITHER,   /* The test cannot tell whether the process is already marked as ending. */
    VERDICT_SURVIVES, /* The process keeps its state or, if it is durable, ends with :shutdown. */
};

/* Returns whether the process must crash if its handler returns `error`. may_be_signalled means that an exit signal may
 * be waiting for it. */
enum verdict verdict_on_error(const mesh_process *self, int error, bool may_be_signalled);

#endif
