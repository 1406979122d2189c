/* The typed form of the scripted modules (mesh/actor.h), which a seed gives to some kinds.
 *
 * Their state is a *journal*: a version, with strings, a list and an array that follow from its ancestors. Each change
 * edits the journal that it finds, and leaves the copying to the library. So a journal that differs from the history
 * has been damaged by a copy, a save, a move, a reload or a roll-back.
 *
 * A *typed op* is a message for the method `run`. All other messages reach the untyped handlers. */
#ifndef TESTS_PROPERTY_PRODUCT_JOURNALS_H
#define TESTS_PROPERTY_PRODUCT_JOURNALS_H

#include <mesh/actor.h>

#include "simulated/property/product/history.h"

enum { JOURNAL_SLOTS = 4 };

struct entry {
    uint32_t version;
    const char *text;
};
MESH_FIELDS(entry, version, text);
MESH_LIST(entries, struct entry);

struct journal {
    uint32_t version;              /* This must be the first field, as in an untyped state. */
    uint32_t slots[JOURNAL_SLOTS]; /* the latest versions, each at the index depth % JOURNAL_SLOTS */
    struct entries page;           /* the latest versions, in a list that is emptied when it is full */
    mesh_bytes previous;           /* the text of the parent version's entry */
    const char *note;              /* the name of the latest typed op that has changed the journal, or NULL */
    mesh_term ballast;             /* padding that makes the state large */
};
MESH_FIELDS(journal, version, slots, (struct entries, page), previous, note, ballast);

/* The method `run` takes the number and the name of an op. modules.c defines it. */
MESH_METHODS(journal, "Durable", (struct journal, run, (mesh_process *, uint32_t, const char *)));

/* Calls a function that takes a pattern last, such as mesh_castf, with the message of an op. */
#define SEND_OP(op, function, ...)                                                                                     \
    ((op)->is_typed ? function(__VA_ARGS__, mesh_message(journal_run, (op)->number, (op)->name))                       \
                    : function(__VA_ARGS__, "~u", (op)->number))

/* Chooses at random which kinds of process are typed in this seed. */
void journals_begin(void);

bool journals_is_typed(int process);

/* Decides at random whether a new op for a typed process is typed, and whether its handler refuses. */
void journals_draw_form(struct op *op);

/* Returns the op of a message that SEND_OP has made. */
struct op *journals_op_in(mesh_term message);

/* Adds the entry of v, which is a child of the journal's version. */
void journals_add(struct journal *j, const struct version *v);

/* Checks that a journal, as a state or a result, has the contents that the history predicts for its version. */
void journals_check(const struct journal *j);

/* Makes the call of an op, with its key if it has one, and checks its outcome. Returns MESH_OK for a refusal too. */
int journals_call(mesh_node *node, const mesh_request *to, struct op *op, mesh_result *result);

#endif
