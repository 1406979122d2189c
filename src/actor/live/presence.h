/* Presence: the events presence_state and presence_diff, in the form that Phoenix's clients read.
 *
 * Each accepted client has an *entry*, which never changes: new metadata makes a new one. Changes are collected in a
 * *batch*. A joining client gets the state as of the last batch at once, so all clients apply the same diffs to the
 * same state. That state is built once for each batch, and sent once to each gateway with many clients.
 *
 * A batch is sent after the messages that are in the mailbox. In a large room a pause follows, which grows with the
 * room like the cost of a batch. A client that joins during the pause gets its own entry ahead of the batch.
 *
 * The rules for threads and the parameters c and w are as in audience.h. The functions do nothing for a module without
 * `presence`. */
#ifndef ACTOR_LIVE_PRESENCE_H
#define ACTOR_LIVE_PRESENCE_H

#include "actor/live/audience.h"

/* Gives a client an entry with this metadata, in place of any that it has. metadata.data is NULL if there is no
 * metadata. The errors MESH_ELIMIT and MESH_ENOMEM change nothing. */
int presence_track(struct coroutine *c, struct worker *w, struct audience_client *client, mesh_term metadata);

/* Removes a client's entry, if it has one. */
void presence_untrack(struct coroutine *c, struct worker *w, struct audience_client *client);

/* Sends presence_state to a client that has just been accepted. */
void presence_send_state(struct coroutine *c, struct worker *w, struct audience_client *client);

/* Handles a CLIENTS_TICK: sends the batch if it is due. */
void presence_on_tick(struct coroutine *c);

/* After a reload, starts or ends presence for the current clients if the module's new version has switched it on or
 * off. */
void presence_on_reload(struct coroutine *c);

/* Frees the presence of a process. NULL is ignored. */
void presence_destroy(struct presence *p);

/* Appends a copy of a map without the keys phx_ref and phx_ref_prev. The caller appends `more` further pairs. Runs on
 * any thread. Errors: MESH_ENOMATCH (the term is not a map), MESH_ENOMEM. */
int presence_put_metadata(mesh_buf *out, mesh_term map, uint32_t more);

#endif
