/* The last snapshot of a typed actor whose state is only in memory, and has a value that no snapshot can hold.
 *
 * A durable step fails at once over such a value. A state in memory is not written until it moves or ends, and then has
 * no other copy. So that snapshot gives up only the invalid fields, which get their defaults when it is restored. */
#ifndef ACTOR_RUNTIME_TYPED_SALVAGE_H
#define ACTOR_RUNTIME_TYPED_SALVAGE_H

#include <mesh/term.h>

struct coroutine;

/* Replaces `out` with a valid snapshot, after the usual one has failed with `error`. Runs user code. Returns `error` if
 * the module writes its snapshots by hand, and any error of the second attempt. The loss is logged. */
int salvage_snapshot(struct coroutine *c, int error, mesh_buf *out);

/* Whether the calling code runs in that second attempt. */
bool salvage_is_running(void);

#endif
