/* Dead letters: reminders, returned posts and saved casts that were given up, and stay in the store with their reason.
 *
 * A dead letter is a row of its process (letter_rows.h) with the message that its handler would have received. When an
 * operator requests a retry, the row becomes due, and is delivered like any saved message, with new attempts and its
 * old key. All functions need ownership of the process, and those that take a coroutine run in a step. */
#ifndef ACTOR_DURABLE_DELIVERY_DEAD_LETTERS_H
#define ACTOR_DURABLE_DELIVERY_DEAD_LETTERS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/call.h>
#include <mesh/term.h>

#include "actor/runtime/process/fate.h"

struct actor;
struct coroutine;
struct gate;
struct message;
struct step;
struct store_row;

enum { DEAD_LETTERS_MAX = 10000 }; /* the most dead letters that a process may have */

/* Gives up the message of c->step->delivery, and stores `info` as a dead letter. The caller then deletes the message.
 * For a repeating reminder, `repeating` is its name, and its earlier dead letter is replaced. If that reminder is being
 * stopped, `stopped` is its schedule (Every). Both are empty otherwise. Errors: MESH_ELIMIT, MESH_ENOMEM. */
int dead_letters_add(struct coroutine *c, mesh_term info, mesh_bytes repeating, mesh_term stopped);

/* Stores a saved cast that has failed as a dead letter, whose retry sends the cast again. At the limit on dead letters
 * the cast is lost instead, since it would otherwise hold up its sender for ever. */
void dead_letters_add_cast(struct coroutine *c, const mesh_request *cast, const char *reason);

/* Returns a text that says why the process has no handler for a returned post (is_return) or for a reminder, or NULL if
 * it has one. */
const char *dead_letters_lack_of_handler(const struct actor *a, bool is_return);

/* A source of due work for the agenda (agenda.h): the dead letters whose retry is requested. */
uint64_t dead_letters_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row);
enum fate dead_letters_retry(struct step *s, struct message *m, const struct store_row *row);

/* Whether a dead letter is that of a reminder. The outcome of a fetch counts as one: it has the same retries, and is
 * deleted with the state. */
bool dead_letters_is_reminder(const struct store_row *row);

#endif
