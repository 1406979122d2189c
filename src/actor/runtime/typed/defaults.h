/* The defaults of a typed actor: the snapshot with which each of its new processes starts. A durable process that still
 * has them needs no row in the store, so reads of unknown ids leave nothing behind. That holds only without `init` and
 * `restore`, because the row decides which of them runs next time.
 *
 * The defaults are computed once for each module. A C++ constructor may draw a random number or read the clock, and the
 * next activation would then differ from one that happens to equal the defaults. No compiler tells whether it does, so
 * a class has no defaults if its samples differ or contain a time. */
#ifndef ACTOR_RUNTIME_TYPED_DEFAULTS_H
#define ACTOR_RUNTIME_TYPED_DEFAULTS_H

#include <mesh/bytes.h>

struct coroutine;

/* Returns the defaults of the module of the process that c runs, which stay valid as long as the node. They are empty
 * if the module is not typed, has `init` or `restore`, or has none that are constant. May run user code. */
mesh_bytes typed_defaults_of(struct coroutine *c);

#endif
