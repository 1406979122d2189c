/* The rule of docs/reference/plain-modules.md for a handler that returns an error: whether its process crashes. */
#ifndef TESTS_PROPERTY_PRODUCT_ENDINGS_VERDICT_H
#define TESTS_PROPERTY_PRODUCT_ENDINGS_VERDICT_H

#include <mesh.h>

enum verdict {
    VERDICT_CRASHES,
    VERDICT_EITHER,   /* the test cannot tell whether the process is marked yet */
    VERDICT_SURVIVES, /* it keeps its state or, if it is durable, ends with :shutdown */
};

/* may_be_signalled: an exit signal may be waiting for the process. */
enum verdict verdict_on_error(const mesh_process *self, int error, bool may_be_signalled);

#endif
