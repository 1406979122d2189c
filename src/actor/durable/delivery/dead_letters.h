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

enum { DEAD_LETTERS_MAX = 10000 }; /* per process */

/* Gives up the message of c->step->delivery, and stores `info` as a dead letter. The caller then deletes the message.
 * repeating: the name of a repeating reminder, whose earlier dead letter is replaced; else empty. stopped: its
 * Every if it is stopped; else empty. Errors: MESH_ELIMIT, MESH_ENOMEM. */
int dead_letters_add(struct coroutine *c, mesh_term info, mesh_bytes repeating, mesh_term stopped);

/* Stores a saved cast that has failed as a dead letter, whose retry sends it again. At the limit it is lost instead,
 * since it would hold up its sender for ever. */
void dead_letters_add_cast(struct coroutine *c, const mesh_request *cast, const char *reason);

/* Returns why the process can take no returned post, or no reminder; or NULL if it can. */
const char *dead_letters_lack_of_handler(const struct actor *a, bool is_return);

/* A source of the agenda: the dead letters whose retry is requested. */
uint64_t dead_letters_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row);
enum fate dead_letters_retry(struct step *s, struct message *m, const struct store_row *row);

/* The outcome of a fetch counts as a reminder: it has the same retries, and ends with the state. */
bool dead_letters_is_reminder(const struct store_row *row);

#endif
