/* The terms that a process attaches to a join. They belong to the audience (audience.h) and not to the state, so a
 * reload keeps them. The terms that the restore of a reload sets are provisional, since the old code continues if
 * that restore fails. */
#ifndef ACTOR_LIVE_JOIN_DATA_H
#define ACTOR_LIVE_JOIN_DATA_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>
#include <mesh/term.h>

struct audience_client;
struct coroutine;
struct join_data;

enum join_data_kind { JOIN_DATA_PRIVATE, JOIN_DATA_PRESENCE, JOIN_DATA_KINDS };

/* Returns a view of the client's term of this kind. Its `data` is NULL if there is none. */
mesh_term join_data_get(const struct audience_client *client, enum join_data_kind kind);

/* Implements mesh_client_set_data and mesh_client_set_presence, in user code. */
int join_data_set(mesh_process *self, uint64_t id, enum join_data_kind kind, mesh_term term);

/* After a reload, keeps the provisional terms if has_switched is set, and otherwise discards them. Runs inside the
 * runtime. */
void join_data_on_reload(struct coroutine *c, bool has_switched);

/* Frees the data of a join. NULL is ignored. */
void join_data_destroy(struct join_data *data);

/* Whether this durable step has set any of the client's data. */
bool join_data_is_of_step(const struct audience_client *client, uint64_t step);

#endif
