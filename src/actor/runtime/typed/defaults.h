/* The defaults of a typed actor: the snapshot with which each of its new processes starts. A durable process that still
 * has them needs no row in the store, so reads of unknown ids leave nothing behind. That holds only without `init` and
 * `restore`, because the row decides which of them runs next time.
 *
 * They are taken once for each module, from a state of their own. A C++ constructor that draws a random number
 * therefore makes states that differ from them, and those are saved. */
#ifndef ACTOR_RUNTIME_TYPED_DEFAULTS_H
#define ACTOR_RUNTIME_TYPED_DEFAULTS_H

#include <mesh/bytes.h>

struct coroutine;

/* Returns the defaults of the module of the process that c runs, which stay valid as long as the node. They are empty
 * if the module is not typed, has `init` or `restore`, or cannot write them. May run user code. */
mesh_bytes typed_defaults_of(struct coroutine *c);

#endif
