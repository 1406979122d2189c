/* An operator's edits of the letters (letters.h) of one process. They change only its rows, and run no user code.
 *
 * An edit is the term {Action, [{Part, Name, Subject}]}, with the fields of struct letter_ref:
 *
 *     :retry     ends the delay of a post or reminder, or makes a dead letter due
 *     :drop      deletes a reminder or dead letter. For a post it only requests the take-back (posts.h), since the
 *                receiver may have handled it
 *     :delete    like :drop, but also deletes a post, which is then neither delivered nor returned
 *
 * Its result is a list with an atom for each letter: :done; :gone if it no longer exists; :returning for a post that
 * cannot be taken back, because it is already being returned; :sending for a fetch that is not retried, because its
 * attempt may be in progress; :unreadable if only :delete applies to it.
 *
 * A node that runs the process applies an edit in a step of it. If no node runs it, stored_edits.h applies the edit. */
#ifndef ACTOR_DURABLE_DELIVERY_LETTER_EDITS_H
#define ACTOR_DURABLE_DELIVERY_LETTER_EDITS_H

#include <stdbool.h>

#include <mesh/term.h>

#include "actor/runtime/process/fate.h"

struct coroutine;
struct message;
struct rows;

enum { LETTER_EDITS_MAX = 1000 }; /* the most letters in one edit */

bool letter_edits_is_valid(mesh_term edit);

/* Applies a valid edit to the rows, which may be NULL, and replaces the content of `result`. After MESH_ENOMEM, a part
 * of it may be applied. */
int letter_edits_apply(struct rows *rows, mesh_term edit, mesh_buf *result);

/* Handles and consumes a MESSAGE_EDIT, in a step of the process. The reply is sent when the edit is saved. */
enum fate letter_edits_handle(struct coroutine *c, struct message *m);

#endif
